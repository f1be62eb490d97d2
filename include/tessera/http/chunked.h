/* A streamed reply whose length is not known at its beginning (RFC 9112 section 7.1). The request
 * must be a GET of HTTP/1.1. http_end ends the reply. */
#ifndef TESSERA_HTTP_CHUNKED_H
#define TESSERA_HTTP_CHUNKED_H

#include "tessera/http.h"

void http_begin_chunked(struct http_req *req, int status, const char *content_type);
/* Begins the next part of the body, after the last one was written. It consists of @prefix, which
 * is copied, and of the @size > 0 bytes that the following writes bring. */
void http_begin_part(struct http_req *req, const void *prefix, size_t prefix_size, size_t size);

#endif
