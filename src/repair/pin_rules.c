/* Compares pins with the store: whether the image still exists, whether it is here only because of
 * the pin, and which pins are removed first when room is short. */
#include "repair/pin_rules.h"

#include <stdlib.h>
#include <string.h>

#include "repair/wanted.h"
#include "tessera/chunk/packing.h"
#include "tessera/repair.h"
#include "tessera/replica/evict.h"

enum pin_state pin_check(struct meta_view *view, const struct chunk_pin *pin,
                         struct image_data *image)
{
    struct meta_text record;
    struct chunk_id manifest;
    int rv = meta_image_text(view, pin->name, &record);
    if (rv == TSR_ENOENT) {
        return PIN_VOID;
    }
    if (rv != 0 || image_data_decode(&record, image) != 0) {
        return PIN_UNKNOWN;
    }
    bool same = image_data_manifest(image, &manifest) && chunk_id_equal(&manifest, &pin->manifest);
    return same ? PIN_STANDS : PIN_VOID;
}

int replica_pins_void(struct chunks *chunks, struct meta_view *view, struct chunk_pin **out,
                      size_t *count_out)
{
    size_t count, kept = 0;
    int rv = chunk_pins(chunks, out, &count);
    for (size_t i = 0; rv == 0 && i < count; i++) {
        struct image_data image;
        if (pin_check(view, &(*out)[i], &image) == PIN_VOID) {
            (*out)[kept++] = (*out)[i];
        }
    }
    *count_out = kept;
    return rv;
}

/* --- what goes first ------------------------------------------------------------------------ */

/* A host that has never had a packed file takes it that the others have none either. */
struct stored_bytes pin_room(const struct replica_ctx *ctx, const struct image_data *image)
{
    struct space_data data =
        image_data_space(image, chunks_have_packed(ctx->chunks) ? SPACE_EITHER : SPACE_PLAIN);
    return space_cost(&data, (struct space_host){.form = chunks_form(ctx->chunks)}).high;
}

/* A copy that is here may be compressed, although the host stores new chunks plain. */
static struct stored_bytes pin_room_taken(const struct image_data *image)
{
    struct space_data data = image_data_space(image, SPACE_EITHER);
    return space_cost(&data, (struct space_host){.form = SPACE_PACKED}).high;
}

struct sizes {
    struct plain_bytes bytes;
    struct stored_bytes room;
};

struct kept {
    struct chunk_pin pin;
    struct sizes sizes;
    struct evict_rank rank;
};

static bool take_size(void *arg, const struct image_data *image)
{
    struct sizes *sizes = arg;
    sizes->bytes.n = image->size;
    sizes->room = pin_room_taken(image);
    return false;
}

/* Whether the replica is here and would be dropped without the pin. */
static bool only_pinned(struct replica_ctx *ctx, struct meta_view *view,
                        const struct chunk_pin *pin, struct sizes *out)
{
    enum verdict verdict;
    *out = (struct sizes){.bytes = {-1}}; /* no image has this data */
    return chunk_manifest_here(ctx->chunks, &pin->manifest) &&
           image_data_scan(view, &pin->manifest, take_size, out) == 0 && out->bytes.n >= 0 &&
           wanted_verdict_all(view, &pin->manifest, ctx->self, &verdict) == 0 &&
           verdict != VERDICT_KEEP;
}

static int by_use(const void *a, const void *b)
{
    const struct kept *x = a, *y = b;
    return evict_compare(&x->rank, &y->rank);
}

static struct kept kept_of(const struct chunk_pin *pin, struct sizes sizes)
{
    int64_t since = pin->here_us > pin->asked_us ? pin->here_us : pin->asked_us;
    return (struct kept){
        .pin = *pin, .sizes = sizes, .rank.used_us = pin->read_us > since ? pin->read_us : since};
}

/* By how much @total exceeds the limits. */
static int64_t excess_of(struct replica_ctx *ctx, int64_t total)
{
    struct chunks_stats stats;
    chunks_stats(ctx->chunks, &stats);
    return evict_excess(&ctx->pin_limits, total, stats.available_bytes);
}

int replica_pins_excess(struct replica_ctx *ctx, struct meta_view *view, struct chunk_pin **out,
                        size_t *count_out, int64_t *bytes_out)
{
    struct chunk_pin *pins;
    size_t count, n = 0, taken = 0;
    int64_t total = 0, freed = 0, bytes = 0;
    int rv = chunk_pins(ctx->chunks, &pins, &count);
    struct kept *kept = rv == 0 && count > 0 ? calloc(count, sizeof(*kept)) : NULL;
    for (size_t i = 0; kept != NULL && i < count; i++) {
        struct sizes sizes;
        if (only_pinned(ctx, view, &pins[i], &sizes)) {
            kept[n++] = kept_of(&pins[i], sizes);
            total += sizes.room.n;
        }
    }
    int64_t excess = n > 0 ? excess_of(ctx, total) : 0;
    if (n > 1) {
        qsort(kept, n, sizeof(*kept), by_use);
    }
    while (taken < n && freed < excess) {
        pins[taken] = kept[taken].pin;
        freed += kept[taken].sizes.room.n;
        bytes += kept[taken++].sizes.bytes.n;
    }
    free(kept);
    *out = pins;
    *count_out = taken;
    *bytes_out = bytes;
    return rv;
}

bool pin_has_room(struct replica_ctx *ctx, struct stored_bytes room)
{
    const struct replica_pin_limits *l = &ctx->pin_limits;
    struct chunks_stats stats;
    chunks_stats(ctx->chunks, &stats);
    /* This keeps some distance from the point at which pins are removed at once. */
    return (l->bytes_max <= 0 || room.n <= l->bytes_max) &&
           (stats.available_bytes < 0 ||
            stats.available_bytes - room.n >= l->free_min + l->free_min / 4);
}
