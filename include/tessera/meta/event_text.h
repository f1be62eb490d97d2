/* The texts of the events of images of which a reader may see only a part. They are made from the
 * event's fields, when it is noted and again when a field is hidden. Thread: any; no state. */
#ifndef TESSERA_META_EVENT_TEXT_H
#define TESSERA_META_EVENT_TEXT_H

#include "tessera/base/json.h"

/* Each returns a new reference, or NULL without memory. @object has the image's id and name. */

/* image.updated. @change has the event's `changed`, and maybe its `old`, `new` and `version`. */
json_t *event_text_updated(const json_t *object, const json_t *change);
/* image.upload_failed, without its detail. */
json_t *event_text_no_data(const json_t *object);

/* Which of the fields that users set differ between two records of an image. */
json_t *event_text_changed(const json_t *old, const json_t *next);

#endif
