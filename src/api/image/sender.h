/* Sends the body of a download: plain, or as records (model/chunk_stream.h) to a command that asks
 * for them. Thread: the request's loop. */
#ifndef API_IMAGE_SENDER_H
#define API_IMAGE_SENDER_H

#include "api/image/face.h"

/* Whether the request says that its client knows encoded chunks. */
bool sender_client_decodes(const struct api_req *r);
/* Whether this download will consist of records. */
bool sender_encodes(const struct api_req *r);
/* Begins the reply, whose other headers are set, and completes it. Takes over the open @download of
 * @length bytes, and the request's `state` and `on_dead`. */
void sender_start(struct api_req *r, struct image_download *download, int status, int64_t length);

#endif
