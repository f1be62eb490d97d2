/* What an image's record says about the form in which its data is stored. The record of a mapped
 * image (model/image_map.h) has the member
 *
 *   "map": {"length": of the stored form, "series": an id, "added": room}
 *
 * Its `manifest` is then the stored one, while `size` and the checksums remain the image's own.
 * Images of one series share chunks. The series has the id of the plain image with which it began.
 * `added` is the room of the chunks that this image did not take from its base. Pure. */
#ifndef TESSERA_MODEL_IMAGE_FORM_H
#define TESSERA_MODEL_IMAGE_FORM_H

#include "tessera/base/json.h"

#define IMAGE_FORM_MAP "map"
/* The property by which Nova names the server of a snapshot. */
#define IMAGE_FORM_SERVER "instance_uuid"

static inline bool image_form_is_mapped(const json_t *record)
{
    return json_obj(record, IMAGE_FORM_MAP) != NULL;
}

/* How many bytes the record's manifest has. */
static inline int64_t image_form_length(const json_t *record)
{
    return json_int(json_obj(record, IMAGE_FORM_MAP), "length", json_int(record, "size", 0));
}

static inline const char *image_form_series(const json_t *record)
{
    return json_str_or(json_obj(record, IMAGE_FORM_MAP), "series", json_str_or(record, "id", ""));
}

#endif
