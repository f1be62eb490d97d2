/* Dates in headers (RFC 9110 section 5.6.7), as seconds since 1970. Pure. Thread: any. */
#ifndef TESSERA_HTTP_DATE_H
#define TESSERA_HTTP_DATE_H

#include <stdbool.h>
#include <stdint.h>

enum { HTTP_DATE_TEXT = sizeof("Thu, 01 Jan 1970 00:00:00 GMT") };

/* Times before 1970 and after 9999 become these limits. */
void http_date_format(int64_t seconds, char out[HTTP_DATE_TEXT]);
/* Takes the usual form and the two obsolete ones. */
bool http_date_parse(const char *text, int64_t *seconds_out);

#endif
