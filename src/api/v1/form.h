/* Which form of a mapped image a request gets (ADR 0030). The stored form has bytes that are not
 * part of the image, so only administrators get it, and only by asking for it. */
#ifndef API_V1_FORM_H
#define API_V1_FORM_H

#include "api/face.h"

/* Whether the request has `form=stored`. */
bool form_stored_is_asked(struct api_req *r);
/* Returns a record that describes the stored form of @record as if that were the image, as a new
 * reference. */
json_t *form_stored_record(const json_t *record);
/* The same if the request asks for the stored form, and otherwise @record. NULL after a refusal. */
json_t *form_asked_record(struct api_req *r, json_t *record);
/* False: @text, which may be NULL, is no SHA-512 in hexadecimal digits. */
bool form_take_sha512(struct image_stored_form *form, const char *text);

#endif
