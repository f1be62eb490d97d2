#include "cluster/placement/plan_record.h"

#include "tessera/base/str.h"
#include "tessera/repair/image_data.h"

static void add_present(struct plan_image *image, uint64_t host)
{
    for (size_t i = 0; i < image->count; i++) {
        if (image->copies[i].host == host) {
            image->copies[i].present = true;
            return;
        }
    }
    if (image->count < PLAN_COPIES_MAX) {
        image->copies[image->count++] = (struct plan_copy){.host = host, .present = true};
    }
}

bool plan_record_read(const struct meta_text *text, struct plan_record *out)
{
    struct image_data data;
    struct plan_image *image = &out->image;
    int rv = image_data_decode(text, &data);
    (void)str_copy(out->id, sizeof(out->id), data.id);
    (void)str_copy(out->manifest, sizeof(out->manifest), data.manifest_hex);
    (void)str_copy(out->series, sizeof(out->series), data.series);
    out->version = data.version;
    image->series = NULL;
    image->unit = NULL;
    image->shares_manifest = false;
    image->data = image_data_space(&data, SPACE_EITHER);
    image->size = image->data.measured.n;
    image->refusals = NULL;
    image->refusal_count = 0;
    image->replicas = data.replicas_wanted;
    image->placed = 0;
    while (image->placed < data.placement.count && image->placed < REPLICA_HOSTS_MAX) {
        image->copies[image->placed] =
            (struct plan_copy){.host = data.placement.ids[image->placed]};
        image->placed++;
    }
    image->count = image->placed;
    for (size_t i = 0; i < data.present.count; i++) {
        add_present(image, data.present.ids[i]);
    }
    return rv == 0 && data.has_manifest;
}
