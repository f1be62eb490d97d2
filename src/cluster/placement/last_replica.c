/* Finds images of which one host has the only replica, because they are lost when that host is
 * removed. It looks in slices, because the control loop has other things to do. A million images
 * take a second or two. */
#include "cluster/members/hosts.h"
#include "cluster/placement/last_replica.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"
#include "tessera/repair/image_data.h"

enum { SOLE_SLICE = 4096 /* a few milliseconds */ };

/* Lists the other hosts whose replicas count. The records of images may still name a host that has
 * left, but its data is gone. */
static int read_others(struct sole *s, struct meta_view *view)
{
    hosts_auto_t *hosts = NULL;
    int rv = hosts_load_in(view, &hosts);
    if (rv != 0) {
        return rv;
    }
    s->other_count = 0;
    hosts_each(h, hosts) {
        if (s->other_count < CLUSTER_HOSTS_MAX && h->id != s->host) {
            s->others[s->other_count++] = h->id;
        }
    }
    return 0;
}

static bool is_only_there(const struct sole *s, const struct image_data *image)
{
    if (!image_data_is_present(image, s->host)) {
        return false;
    }
    for (size_t i = 0; i < s->other_count; i++) {
        if (image_data_is_present(image, s->others[i])) {
            return false;
        }
    }
    return true;
}

static bool count_image(void *arg, const struct meta_text *record)
{
    struct sole *s = arg;
    struct image_data image;
    if (image_data_decode(record, &image) == 0 && is_only_there(s, &image) && s->count++ == 0) {
        (void)str_copy(s->first, sizeof(s->first), image.id);
    }
    return true;
}

void last_replica_begin(struct sole *s, uint64_t host)
{
    *s = (struct sole){.host = host};
}

int last_replica_step(struct sole *s, struct meta *meta)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = read_others(s, view);
    if (rv != 0) {
        return rv;
    }
    rv = meta_walk_step_in(&s->walk, view, SOLE_SLICE, count_image, s);
    return rv == 0 && !s->walk.ended ? TSR_EAGAIN : rv;
}
