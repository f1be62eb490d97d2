/* How many replicas each image should have. This is a separate file, because every upload needs
 * it. */
#include "tessera/cluster.h"
#include "tessera/meta.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/repair/image_data.h"

static unsigned bounded(int64_t replicas)
{
    return replicas < 1 ? 1 : replicas > REPLICA_HOSTS_MAX ? REPLICA_HOSTS_MAX : (unsigned)replicas;
}

static int64_t set_for_all(struct meta_view *view, unsigned own)
{
    json_auto_t *setting = NULL;
    int64_t replicas = own;
    if (meta_setting_get(view, "replicas", &setting) == 0 && json_is_integer(setting)) {
        replicas = json_integer_value(setting);
    }
    return replicas;
}

unsigned cluster_replicas(struct meta *meta, unsigned own)
{
    meta_view_auto_t *view = NULL;
    return bounded(meta_view_open(meta, &view) == 0 ? set_for_all(view, own) : own);
}

unsigned cluster_image_replicas(struct meta *meta, const char *image_id, unsigned own)
{
    meta_view_auto_t *view = NULL;
    struct meta_text text;
    struct image_data image;
    if (meta_view_open(meta, &view) != 0) {
        return bounded(own);
    }
    if (soft_delete_any_text(view, image_id, &text) == 0 && image_data_decode(&text, &image) == 0 &&
        image.replicas_wanted > 0) {
        return image.replicas_wanted;
    }
    return bounded(set_for_all(view, own));
}
