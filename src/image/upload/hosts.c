#include "image/upload/hosts.h"

#include <string.h>

#include "image/upload/ledger.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/cluster.h"
#include "tessera/model/image_form.h"

enum { SPARES_MAX = 4 };

size_t upload_hosts_up(const struct placement_host *hosts, size_t count)
{
    size_t up = 0;
    for (size_t i = 0; i < count; i++) {
        up += placement_receives(&hosts[i]);
    }
    return up;
}

static size_t bounded(int wanted)
{
    return wanted < 1 ? 1 : wanted > REPLICA_HOSTS_MAX ? REPLICA_HOSTS_MAX : (size_t)wanted;
}

/* An upload makes at least as many replicas as must be written. Surplus ones are deleted later. */
static size_t replicas_wanted(const struct image_ctx *ctx, const char *image_id)
{
    size_t least = bounded(ctx->limits->write_replicas);
    size_t wanted =
        cluster_image_replicas(ctx->meta, image_id, (unsigned)bounded(ctx->limits->replicas));
    return wanted > least ? wanted : least;
}

bool upload_hosts_add(uint64_t *hosts, size_t *count, uint64_t id)
{
    if (*count < REPLICA_HOSTS_MAX && !hosts_contain(hosts, *count, id)) {
        hosts[(*count)++] = id;
    }
    return hosts_contain(hosts, *count, id);
}

/* Whether the host is chosen only because the upload needs it. One of last choice would soon have
 * to give its replica to another host, and one with little room may run full. */
static bool is_makeshift(const struct placement_host *hosts, size_t count, uint64_t id,
                         const struct space_data *data)
{
    for (size_t i = 0; i < count; i++) {
        if (hosts[i].id == id) {
            return placement_is_last_choice(&hosts[i]) || !placement_fits(&hosts[i], data);
        }
    }
    return false;
}

/* Data of unknown length may be more than the @n chosen hosts and their spares can store. So one
 * with about the most room has to be among them. Returns the host that is missing for that, or
 * NULL. */
static const struct placement_host *roomier_host(const struct image_ctx *ctx,
                                                 const struct placement_host *hosts, size_t count,
                                                 const uint64_t *chosen, size_t n)
{
    enum { LIKE_PERCENT = 90 }; /* such differences are no reason to send the data elsewhere */
    const struct placement_host *most = NULL;
    int64_t room = 0, cap = ctx->limits->image_size_cap;
    const struct space_data largest =
        space_of_length((struct plain_bytes){cap > 0 ? cap : INT64_MAX});
    for (size_t i = 0; i < count; i++) {
        const struct placement_host *h = &hosts[i];
        bool takes = placement_receives(h) && !h->cannot.store && !placement_is_last_choice(h);
        if (takes && (most == NULL || h->available_bytes > most->available_bytes)) {
            most = h;
        }
        if (hosts_contain(chosen, n, h->id)) {
            if (placement_fits(h, &largest)) {
                return NULL;
            }
            room = h->available_bytes > room ? h->available_bytes : room;
        }
    }
    return most == NULL || room >= most->available_bytes / 100 * LIKE_PERCENT ? NULL : most;
}

/* Puts @host in the place of the worst chosen one of its zone, or else of the worst of all. */
static void swap_in(const struct placement_host *host, const struct placement_host *hosts,
                    size_t count, uint64_t *chosen, size_t n)
{
    size_t at = n - 1;
    for (size_t k = 0; k < n; k++) {
        for (size_t i = 0; i < count; i++) {
            at = hosts[i].id == chosen[k] && strcmp(hosts[i].zone, host->zone) == 0 ? k : at;
        }
    }
    chosen[at] = host->id;
}

/* What the data costs is only known at its end. So if too few hosts have room for all of its
 * length, hosts with less room are taken too. The writer replaces one that runs full. */
static size_t choose(struct image_ctx *ctx, const struct placement_host *hosts, size_t count,
                     const char *image_id, const struct space_data *data, uint64_t *out)
{
    size_t replicas = replicas_wanted(ctx, image_id), seals = bounded(ctx->limits->write_replicas);
    size_t n = placement_choose(hosts, count, image_id, data, ctx->self, replicas, out);
    const struct placement_host *roomier =
        data->length.n < 0 && n > 0 ? roomier_host(ctx, hosts, count, out, n) : NULL;
    if (roomier != NULL) {
        swap_in(roomier, hosts, count, out, n);
    }
    while (n > seals && is_makeshift(hosts, count, out[n - 1], data)) {
        n--;
    }
    return n;
}

void upload_hosts_add_spares(struct upload_hosts *chosen, const struct placement_host *hosts,
                             size_t count, const char *image_id, const struct space_data *data)
{
    struct placement_host others[CLUSTER_HOSTS_MAX];
    size_t other_count = 0, room = REPLICA_HOSTS_MAX - chosen->count - chosen->spare_count;
    for (size_t i = 0; i < count; i++) {
        if (!hosts_contain(chosen->ids, chosen->count, hosts[i].id)) {
            others[other_count++] = hosts[i];
        }
    }
    room = room < SPARES_MAX ? room : SPARES_MAX;
    chosen->spare_count += placement_choose(others, other_count, image_id, data, 0, room,
                                            chosen->spares + chosen->spare_count);
}

static int too_few_have_room(size_t count, size_t up, size_t needed, struct err *err)
{
    log_warn("image", "an upload is refused: %zu of %zu hosts have room for it, %zu must store it",
             count, up, needed);
    char hosts_text[COUNT_TEXT];
    return err_set(err, TSR_ENOSPC,
                   "There is not enough space to store the image: %s must store it, and %zu "
                   "of %zu have room for it.",
                   str_count(hosts_text, (int64_t)needed, "host"), count, up);
}

int upload_hosts_choose(struct image_ctx *ctx, const char *image_id, int64_t size,
                        struct upload_hosts *out, struct err *err)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(ctx->load, hosts);
    const struct space_data data = space_of_length((struct plain_bytes){size});
    return upload_hosts_choose_among(ctx, hosts, count, image_id, &data, out, err);
}

int upload_hosts_choose_among(struct image_ctx *ctx, struct placement_host *hosts, size_t count,
                              const char *image_id, const struct space_data *data,
                              struct upload_hosts *out, struct err *err)
{
    size_t up = upload_hosts_up(hosts, count), seals = bounded(ctx->limits->write_replicas);
    if (up == 0) {
        return err_set(err, TSR_EUNAVAILABLE, "No host can take image data at present.");
    }
    if (ctx->limits->strict_write_replicas && up < seals) {
        return err_blame(err, "strict_write_replicas",
                         err_set(err, TSR_EUNAVAILABLE,
                                 "Only %zu of the %zu hosts that must store an image are up.", up,
                                 seals));
    }
    out->count = choose(ctx, hosts, count, image_id, data, out->ids);
    struct meta_view *view = NULL;
    if (out->count < seals && out->count < up && meta_view_open(ctx->meta, &view) == 0 &&
        room_returning(ctx, view)) {
        for (size_t i = 0; i < count; i++) {
            hosts[i].available_bytes = -1; /* the writer finds out, and waits for the room */
            hosts[i].cannot.store = hosts[i].cannot.commit;
        }
        out->count = choose(ctx, hosts, count, image_id, data, out->ids);
    }
    meta_view_close(view);
    if (out->count == 0 || (out->count < seals && ctx->limits->strict_write_replicas)) {
        int rv = too_few_have_room(out->count, up, seals < up ? seals : up, err);
        return err_blame(err, out->count > 0 ? "strict_write_replicas" : NULL, rv);
    }
    out->spare_count = 0;
    upload_hosts_add_spares(out, hosts, count, image_id, data);
    /* How many replicas are enough depends on the hosts that are up at the end, and `apply` decides
     * that. So an upload survives the loss of any host except the one that receives it. */
    out->seals_min = ctx->limits->strict_write_replicas ? seals : 1;
    return 0;
}

void upload_hosts_expect(struct image_ctx *ctx, const struct upload_hosts *chosen, int64_t size)
{
    enum { GUESSED_PART = 1000 }; /* of a disk, for data of unknown length */
    if (size < 0) {
        struct placement_host hosts[CLUSTER_HOSTS_MAX];
        int64_t total = 0;
        (void)placement_room(hosts, cluster_load_get(ctx->load, hosts), 1, &total);
        size = total / GUESSED_PART;
    }
    for (size_t i = 0; i < chosen->count; i++) {
        cluster_load_expect(ctx->load, chosen->ids[i], size);
    }
}

int upload_hosts_suffice(const struct image_ctx *ctx, const struct upload_hosts *chosen,
                         struct err *err)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    size_t count = cluster_load_get(ctx->load, hosts), up = upload_hosts_up(hosts, count);
    size_t needed = placement_needed(hosts, count, bounded(ctx->limits->write_replicas),
                                     ctx->limits->strict_write_replicas);
    return chosen->count >= needed ? 0 : too_few_have_room(chosen->count, up, needed, err);
}

size_t upload_hosts_beside(struct image_ctx *ctx, int64_t size, const uint64_t *without,
                           size_t count)
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    const struct space_data data = space_of_length((struct plain_bytes){size});
    size_t known = cluster_load_get(ctx->load, hosts);
    for (size_t i = 0; i < known; i++) {
        hosts[i].up = hosts[i].up && !hosts_contain(without, count, hosts[i].id) &&
                      placement_fits(&hosts[i], &data);
    }
    return upload_hosts_up(hosts, known);
}

size_t upload_hosts_placement(struct image_ctx *ctx, const char *image_id,
                              const struct upload_hosts *chosen,
                              const struct replica_result *sealed, uint64_t out[REPLICA_HOSTS_MAX])
{
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    uint64_t have[REPLICA_HOSTS_MAX];
    size_t have_count = sealed->sealed_count;
    memcpy(have, sealed->sealed, sizeof(have));
    size_t replicas = replicas_wanted(ctx, image_id);
    for (size_t i = 0; i < chosen->count && have_count < replicas; i++) {
        if (!hosts_contain(sealed->full, sealed->full_count, chosen->ids[i])) {
            upload_hosts_add(have, &have_count, chosen->ids[i]); /* it may have most of the data */
        }
    }
    size_t count = cluster_load_get(ctx->load, hosts);
    for (size_t i = 0; i < count; i++) { /* their reports may not show it yet */
        hosts[i].cannot.store =
            hosts[i].cannot.store || hosts_contain(sealed->full, sealed->full_count, hosts[i].id);
    }
    size_t placed = placement_repair(hosts, count, image_id, &sealed->data, have, have_count,
                                     replicas, out, REPLICA_HOSTS_MAX);
    for (size_t i = 0; i < sealed->full_count && placed < replicas; i++) {
        upload_hosts_add(out, &placed, sealed->full[i]); /* the replica waits there for room */
    }
    for (size_t i = 0; i < sealed->sealed_count; i++) {
        /* a host with a replica always belongs to the placement */
        upload_hosts_add(out, &placed, sealed->sealed[i]);
    }
    return placed;
}

static json_t *ids_json(const uint64_t *ids, size_t count)
{
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append_new(array, json_integer((json_int_t)ids[i]));
    }
    return array;
}

json_t *upload_hosts_seal_command(struct image_ctx *ctx, const char *op, const char *image_id,
                                  const char *session, const struct upload_hosts *chosen,
                                  const struct replica_result *sealed, int64_t virtual_size)
{
    char manifest[2 * 32 + 1];
    uint64_t placement[REPLICA_HOSTS_MAX];
    hex_encode(sealed->manifest.bytes, 32, manifest);
    size_t count = upload_hosts_placement(ctx, image_id, chosen, sealed, placement);
    return json_pack(
        "{s:s, s:s, s:s, s:s, s:I, s:o, s:s, s:s, s:s, s:o, s:o}", "op", op, "id", image_id,
        "session", session, "manifest", manifest, "size", (json_int_t)sealed->size, "virtual_size",
        virtual_size >= 0 ? json_integer((json_int_t)virtual_size) : json_null(), "checksum",
        sealed->checksum, "os_hash_algo", "sha512", "os_hash_value", sealed->sha512, "replicas",
        ids_json(sealed->sealed, sealed->sealed_count), "placement", ids_json(placement, count));
}

/* --- reading -------------------------------------------------------------------------------- */

struct space_data upload_hosts_data_of(const json_t *record)
{
    int64_t size = json_int(record, "size", SPACE_UNKNOWN);
    return space_of_record((struct plain_bytes){size >= 0 ? image_form_length(record) : size},
                           (struct stored_bytes){json_int(record, "stored", SPACE_UNKNOWN)},
                           SPACE_EITHER);
}

size_t upload_hosts_holding(struct image_ctx *ctx, const json_t *record,
                            uint64_t hosts[REPLICA_HOSTS_MAX])
{
    const char *name;
    json_t *state;
    size_t count = 0, i;
    json_object_foreach(json_obj(record, "replicas"), name, state)
    {
        int64_t id;
        const char *text = json_string_value(state);
        if (text != NULL && strcmp(text, "present") == 0 &&
            str_to_i64(name, 1, INT64_MAX, &id) == 0) {
            upload_hosts_add(hosts, &count, (uint64_t)id);
        }
    }
    cluster_read_order(ctx->load, ctx->self, ctx->zone, hosts, count);
    size_t present = count;
    json_t *id;
    json_array_foreach(json_arr(record, "placement"), i, id)
    {
        if (json_is_integer(id)) {
            upload_hosts_add(hosts, &count, (uint64_t)json_integer_value(id));
        }
    }
    cluster_read_order(ctx->load, ctx->self, ctx->zone, hosts + present, count - present);
    return count;
}
