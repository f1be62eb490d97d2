/* How many replicas each image should have. This is a separate file, because every upload needs
 * it. */
#include "tessera/cluster.h"
#include "tessera/meta.h"
#include "tessera/meta/soft_delete.h"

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
    static const char *const members[] = {"replicas_wanted", NULL};
    meta_view_auto_t *view = NULL;
    struct meta_text text;
    if (meta_view_open(meta, &view) != 0) {
        return bounded(own);
    }
    json_auto_t *image = soft_delete_any_text(view, image_id, &text) == 0
                             ? json_parse_members(text.text, text.size, members)
                             : NULL;
    int64_t replicas = json_int(image, "replicas_wanted", 0);
    return bounded(replicas > 0 ? replicas : set_for_all(view, own));
}
