/* What a migration needs beside the calls for members in tessera/image.h. */
#ifndef TESSERA_IMAGE_MEMBER_H
#define TESSERA_IMAGE_MEMBER_H

#include "tessera/image.h"

/* As image_member_remove, but the other versions of the image's name keep the member. */
void member_remove_from_one(struct image_ctx *ctx, const struct caller *caller, const char *id,
                            const char *project, image_cb cb, void *arg);

#endif
