/* Counts images and remembers the first few, so that a message can name them. */
#ifndef CLUSTER_PLACEMENT_IMAGE_LIST_H
#define CLUSTER_PLACEMENT_IMAGE_LIST_H

#include "tessera/base/id.h"
#include "tessera/base/json.h"

enum { IMAGE_LIST_NAMED = 20 };

struct image_list {
    uint64_t count;
    char ids[IMAGE_LIST_NAMED][UUID_TEXT + 1];
};

void image_list_add(struct image_list *list, const char *id);
/* Returns the ids that are remembered, as a new reference. */
json_t *image_list_json(const struct image_list *list);

#endif
