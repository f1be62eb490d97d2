/* What a list may show of images. Each list that names images asks here about each of its items, so
 * that it hides what GET /v2/images/{id} hides from the same caller.
 *
 * The functions that return an int give 1 if the caller sees the item, 0 if not, or an error of the
 * store. Thread: any, on a view. */
#ifndef TESSERA_IMAGE_VISIBLE_H
#define TESSERA_IMAGE_VISIBLE_H

#include "tessera/identity.h"
#include "tessera/meta.h"

/* Whether the visibility, owner and members of an image are all that decides. Otherwise an index
 * over them does not replace image_visible. */
bool image_visible_without_policy(const struct caller *caller);
/* Whether the caller is an administrator whom no rule restricts. */
bool image_all_visible(const struct caller *caller);
/* Costs nothing for such an administrator, who gets 1 for any id. Others get 0
 * for an image that does not exist. */
int image_visible(struct meta_view *view, const struct caller *caller, const char *id);
/* Takes the items whose member "id" names an image that the caller does not see out of @items.
 * Returns 0 or an error. */
int image_visible_filter(struct meta_view *view, const struct caller *caller, json_t *items);
/* Removes the members of @fields that are properties which the caller may not read. @image is a
 * record or rendered, and may be @fields itself. */
void image_protect(const struct caller *caller, const json_t *image, json_t *fields);
/* Replaces the images that the caller does not see by "[hidden]" in the text of a warning or of its
 * event, and takes them out of its `images`. Returns 0 or an error. */
int image_warning_protect(struct meta_view *view, const struct caller *caller, json_t *warning);
/* The same for a `text` that comes without fields, such as a refusal that another host has made. */
int image_text_protect(struct meta_view *view, const struct caller *caller, json_t *object);

/* Tasks and events outlast their image. The caller sees those of a deleted image if the rules
 * certainly allow that by what is still known of it. */

/* @task needs only its owner and image_id. */
int image_task_is_visible(struct meta_view *view, const struct caller *caller, const json_t *task);
/* Removes the properties that the caller may not read from the input of a rendered task. Returns 0
 * or an error. */
int image_task_protect(struct meta_view *view, const struct caller *caller, json_t *rendered);
/* For a stored event of any kind. It also takes what the caller may not read out of its text. */
int image_event_visible(struct meta_view *view, const struct caller *caller, json_t *event);

#endif
