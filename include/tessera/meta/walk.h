/* Goes through all images in order of id, a slice at a time, so that the loop stays free and no
 * view stays open between the slices. It meets each image that exists all the while exactly once.
 * Thread: the caller's. */
#ifndef TESSERA_META_WALK_H
#define TESSERA_META_WALK_H

#include "tessera/meta.h"

/* All zeros: at the beginning. */
struct meta_walk {
    char after[64]; /* the id of the last image that it met */
    uint64_t index; /* of the view that the present or last slice reads */
    size_t looked;  /* at how many images the last slice looked */
    bool ended;     /* the last slice found no more images; never after an error */
};

/* False ends the slice after this image. */
typedef bool (*meta_walk_cb)(void *arg, const struct meta_text *record);

void meta_walk_begin(struct meta_walk *walk);
/* Calls @cb for the next images, at most @max. After an error the walk stands behind the last image
 * that @cb got. */
int meta_walk_step(struct meta_walk *walk, struct meta *meta, size_t max, meta_walk_cb cb,
                   void *arg);
/* The same for a caller that reads more of the same moment. */
int meta_walk_step_in(struct meta_walk *walk, struct meta_view *view, size_t max, meta_walk_cb cb,
                      void *arg);

#endif
