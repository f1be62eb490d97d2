/* Reads the head of an image's map. manifests.c shares the result. Thread: the loop's. */
#ifndef REPLICA_MAP_LOAD_H
#define REPLICA_MAP_LOAD_H

#include "replica/stored_image.h"

struct map_load;
/* The load is gone. With status 0 the callback takes over what @map points to. */
typedef void (*map_load_cb)(void *arg, int status, struct image_map *map);
/* @image must have its manifest. @cb runs later. NULL: out of memory. */
struct map_load *map_load_start(struct stored_image *image, map_load_cb cb, void *arg);
void map_load_cancel(struct map_load *load);

#endif
