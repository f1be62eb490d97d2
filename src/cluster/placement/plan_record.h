/* An image's record, in the form that a plan needs. Private to cluster/. */
#ifndef CLUSTER_PLACEMENT_PLAN_RECORD_H
#define CLUSTER_PLACEMENT_PLAN_RECORD_H

#include "cluster/placement/plan.h"
#include "tessera/meta.h"

/* An image that has data. */
struct plan_record {
    char id[64], manifest[2 * sizeof(struct chunk_id) + 1];
    char series[64];
    int64_t version;
    struct plan_image image;
};

/* Decodes a record (tessera/repair/image_data.h). False: the image has no data. */
bool plan_record_read(const struct meta_text *text, struct plan_record *out);

#endif
