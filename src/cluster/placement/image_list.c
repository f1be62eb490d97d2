#include "cluster/placement/image_list.h"

#include "tessera/base/str.h"

void image_list_add(struct image_list *list, const char *id)
{
    if (list->count < IMAGE_LIST_NAMED) {
        (void)str_copy(list->ids[list->count], sizeof(list->ids[0]), id);
    }
    list->count++;
}

json_t *image_list_json(const struct image_list *list)
{
    json_t *ids = json_array();
    for (size_t i = 0; i < list->count && i < IMAGE_LIST_NAMED; i++) {
        (void)json_array_append_new(ids, json_string(list->ids[i]));
    }
    return ids;
}
