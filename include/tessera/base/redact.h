/* Replaces the user name and password of URLs with stars. The name is hidden too, because some
 * servers take a token in its place, and so are the secrets of links and of download tickets.
 * Thread: any. */
#ifndef TESSERA_BASE_REDACT_H
#define TESSERA_BASE_REDACT_H

#include <stdbool.h>
#include <stddef.h>

#include "tessera/base/json.h"

/* For a value that was given as a URL, however malformed it is. It also hides the query, which has
 * the signature of a signed URL. In doubt it hides too much, so the result is only for messages. It
 * is cut to fit @size bytes, and returned. */
const char *redact_url(const char *url, char *out, size_t size);

/* For all URLs in a text, in place. The text never grows. A text that is only a valid URL without a
 * login stays as it is, because programs may use it. Returns whether it changed. */
bool redact_text(char *text);

/* Hides the @size bytes at @secret in @text, in place, and every part of them that has four bytes
 * or more, because a text may have cut or quoted them. The text never grows. */
void redact_secret(char *text, const char *secret, size_t size);

/* As redact_text, for all strings in @value, whose reference it takes. Values that others share
 * stay as they are. NULL: @value was NULL, or there is no memory. */
json_t *redact_json(json_t *value);

/* As redact_text and redact_json, for logs and for what leaves the cluster. They also hide what
 * else may grant access: the query and the fragment. */
bool redact_access(char *text);
json_t *redact_json_access(json_t *value);

#endif
