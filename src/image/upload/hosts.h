/* What uploads, imports and downloads share: the choice of hosts. */
#ifndef IMAGE_UPLOAD_HOSTS_H
#define IMAGE_UPLOAD_HOSTS_H

#include "tessera/image.h"

struct upload_hosts {
    uint64_t ids[REPLICA_HOSTS_MAX];
    size_t count;
    size_t seals_min;
    uint64_t spares[REPLICA_HOSTS_MAX]; /* they stand in if one of the others fails, hangs or runs
                                           full */
    size_t spare_count;
};

/* Adds @id to a set of at most REPLICA_HOSTS_MAX hosts. Returns whether the set has it now. */
bool upload_hosts_add(uint64_t *hosts, size_t *count, uint64_t id);
/* Chooses hosts for an image of @size bytes (-1: unknown). Returns TSR_EUNAVAILABLE if too few
 * hosts are up, and TSR_ENOSPC if they have no room. */
int upload_hosts_choose(struct image_ctx *ctx, const char *image_id, int64_t size,
                        struct upload_hosts *out, struct err *err);
/* The same for a caller that knows what the hosts have of the data, and has noted that in its copy
 * of cluster_load_get. This may change @hosts. */
int upload_hosts_choose_among(struct image_ctx *ctx, struct placement_host *hosts, size_t count,
                              const char *image_id, const struct space_data *data,
                              struct upload_hosts *out, struct err *err);
/* Adds those of @hosts to the spares that are up, may have room for @data, and were not chosen. */
void upload_hosts_add_spares(struct upload_hosts *chosen, const struct placement_host *hosts,
                             size_t count, const char *image_id, const struct space_data *data);
/* The upload begins. Those that choose their hosts next allow for its @size (-1: unknown). */
void upload_hosts_expect(struct image_ctx *ctx, const struct upload_hosts *chosen, int64_t size);
/* Returns TSR_ENOSPC if fewer hosts were chosen than the image needs, because the others have no
 * room, so that no client sends its data in vain. */
int upload_hosts_suffice(const struct image_ctx *ctx, const struct upload_hosts *chosen,
                         struct err *err);
/* Counts the hosts that take images if they have room. */
size_t upload_hosts_up(const struct placement_host *hosts, size_t count);
/* Counts the hosts that surely have room for data of @size bytes, and are not among the @count in
 * @without. */
size_t upload_hosts_beside(struct image_ctx *ctx, int64_t size, const uint64_t *without,
                           size_t count);
/* Returns the hosts that should keep the sealed data, and their count. */
size_t upload_hosts_placement(struct image_ctx *ctx, const char *image_id,
                              const struct upload_hosts *chosen,
                              const struct replica_result *sealed, uint64_t out[REPLICA_HOSTS_MAX]);

/* Builds image.activate, image.stage or import.finish for sealed data, without write_replicas.
 * Returns NULL if there is no memory. @virtual_size -1: null. */
json_t *upload_hosts_seal_command(struct image_ctx *ctx, const char *op, const char *image_id,
                                  const char *session, const struct upload_hosts *chosen,
                                  const struct replica_result *sealed, int64_t virtual_size);

/* What an image's @record says about the cost of its data. */
struct space_data upload_hosts_data_of(const json_t *record);
/* Returns the hosts with a replica of the data, the best first. After them come the other hosts of
 * the placement, which may have it by now. */
size_t upload_hosts_holding(struct image_ctx *ctx, const json_t *record,
                            uint64_t hosts[REPLICA_HOSTS_MAX]);

#endif
