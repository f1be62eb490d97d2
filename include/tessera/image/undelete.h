/* What clients can do with deleted images while delete_delay keeps them. Only the image's project
 * and administrators see one. Undeleting and purging need the right to delete it. Thread: the
 * context's loop. */
#ifndef TESSERA_IMAGE_UNDELETE_H
#define TESSERA_IMAGE_UNDELETE_H

#include "tessera/image.h"

enum { UNDELETE_PAGE = 200 };

/* The record. TSR_ENOENT: the caller sees no such deleted image. A new reference. */
int undelete_find(struct meta_view *view, const struct caller *caller, const char *id,
                  enum image_action action, json_t **image_out, struct err *err);
/* As image_find, but it also finds such a deleted image. It is for the administrators' routes that
 * look after image data, such as those of backups. */
int undelete_find_any(struct meta_view *view, const struct caller *caller, const char *id,
                      enum image_action action, json_t **image_out, struct err *err);
/* One page of at most @limit after the id @marker: {deleted_images, delete_delay, next}. A page may
 * be short or empty without being the last one, which has no `next`. */
int undelete_list(const struct image_ctx *ctx, struct meta_view *view, const struct caller *caller,
                  const char *marker, size_t limit, json_t **out, struct err *err);
/* The result is the image. TSR_ETOOBIG: it does not fit into the project's quota. */
void undelete_image(struct image_ctx *ctx, const struct caller *caller, const char *id, image_cb cb,
                    void *arg);
void undelete_purge(struct image_ctx *ctx, const struct caller *caller, const char *id, image_cb cb,
                    void *arg);

#endif
