/* A visit at the virtual IP only gets on while its host has the address and clients reach it. As
 * with TCP, it outlasts a gap. It ends if the host resets it, or if another one takes the address.
 *
 * Hosts ask sys/transfers.h about their transfers, and a real process has one list of them. The
 * linker sends those calls here (CMakeLists.txt), where each host gets its own. */
#include "visits.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/internal.h"
#include "descriptors.h"
#include "ports.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"
#include "tessera/model/image_form.h"
#include "tessera/sys/transfers.h"

enum {
    TICK_MS = 250,
    SLOW_BYTES = 100, /* in each tick */
    /* as in api/face.c, api/image/change.c and sys/virtual_ip/transfers.c */
    READ_BARRIER_MS = 1000,
    CHANGE_BARRIER_MS = 10000,
    PROGRESS_MS = 2000,
};

static struct world *visited;

/* --- the end -------------------------------------------------------------------------------- */

static void conclude(struct world *w, struct visit *v, const char *failure)
{
    static const char *const kinds[] = {"login", "download", "upload", "change"};
    if (v->state != VISIT_OPEN) {
        return;
    }
    v->state = failure == NULL ? VISIT_SERVED : VISIT_FAILED;
    v->ended_ms = world_ms(w);
    v->slow = false; /* what its host has begun runs to its end, and nobody listens */
    if (failure != NULL && failure != v->why) {
        (void)str_copy(v->why, sizeof(v->why), failure);
    }
    world_note(w, "%s of %llu at host %u: %s", kinds[v->kind], (unsigned long long)v->began_ms,
               v->h != NULL ? v->h->n : 0, failure != NULL ? failure : "served");
}

static bool is_connected(const struct visit *v)
{
    return !v->h->api_closed && (!v->at_address || address_reached(v->h->w) == v->h);
}

static void deliver(struct visit *v)
{
    if (v->answered && is_connected(v)) {
        v->h->answered_ms = v->at_address ? world_ms(v->h->w) : v->h->answered_ms;
        conclude(v->h->w, v, v->why[0] != '\0' ? v->why : NULL);
    }
}

static void answer(struct visit *v, int status, const struct err *err)
{
    if (status != 0 && v->state == VISIT_OPEN) {
        (void)str_copy(v->why, sizeof(v->why),
                       err != NULL && err->msg[0] != '\0' ? err->msg : err_name(status));
    }
    v->answered = true;
    v->waits = false;
    deliver(v);
}

/* --- downloads ------------------------------------------------------------------------------ */

static void download_ends(struct visit *v, int status, const struct err *err)
{
    struct err why = err != NULL ? *err : (struct err){0}; /* it belongs to the download */
    image_download_close(v->download);
    answer(v, status, &why);
}

static void download_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct visit *v = arg;
    size_t size = content_size(v->content);
    if (status != 0 || (piece->size == 0 && v->at == size)) {
        download_ends(v, status, NULL);
        return;
    }
    const void *data = descriptors_read(v->h->w, piece);
    if (piece->file && data == NULL) {
        download_ends(v, TSR_EIO, NULL);
        return;
    }
    if (piece->size == 0 || v->at + piece->size > size ||
        memcmp(data, content_data(v->content) + v->at, piece->size) != 0) {
        world_fail(v->h->w, "download of image %s on host %u: wrong bytes at %zu", v->image,
                   v->h->n, v->at);
    }
    v->at += piece->size;
    v->unread = piece->size;
    v->waits = v->slow;
    if (!v->waits) {
        image_download_next(v->download, download_piece, v);
    }
}

static void download_opened(void *arg, int status, const struct image_download_info *info,
                            const struct err *err)
{
    struct visit *v = arg;
    (void)info;
    if (status != 0) {
        download_ends(v, status, err);
    } else {
        image_download_next(v->download, download_piece, v);
    }
}

static void download_begin(struct visit *v)
{
    struct meta_view *view = NULL;
    json_auto_t *image = NULL;
    struct err err = {0};
    int rv = meta_view_open(v->h->meta, &view);
    if (rv == 0) {
        rv = image_find(view, sim_caller(), v->image, ACT_DOWNLOAD, &image, &err);
        meta_view_close(view);
    }
    if (rv == 0 && !record_has_data(image)) {
        rv = err_set(&err, TSR_ENOENT, "the image has no data");
    }
    if (rv == 0) {
        v->content = record_content(image);
        rv = image_download_open(v->h->image, sim_caller(), image, NULL, false, download_opened, v,
                                 &v->download);
    }
    if (rv != 0) {
        answer(v, rv, &err);
    }
}

static void read_barrier_ended(struct meta_barrier *barrier, int status)
{
    struct visit *v = barrier->arg;
    struct cluster_health health;
    cluster_health(v->h->cluster, &health);
    struct stale_access may = cluster_stale_access(&health, &v->h->cluster->o.stale);
    bool allowed = status == 0 || (may.private_images && (v->kind != VISIT_LOGIN || may.logins));
    if (allowed && health.applied == 0) { /* an empty store has no users */
        answer(v, TSR_ENOENT, NULL);
    } else if (allowed && v->kind == VISIT_DOWNLOAD) {
        download_begin(v);
    } else {
        answer(v, allowed ? 0 : TSR_ENOQUORUM, NULL);
    }
}

/* --- uploads -------------------------------------------------------------------------------- */

static void upload_ended(void *arg, int status, json_t *result, const struct err *err)
{
    (void)result;
    answer(arg, status, err);
}

static void upload_failed(void *arg, int status, const struct err *err)
{
    answer(arg, status, err);
}

static void upload_send(struct visit *v, size_t most)
{
    size_t left = content_size(v->content) - v->at, size = left < most ? left : most;
    v->at += size;
    v->waits =
        size > 0 && image_upload_write(v->upload, content_data(v->content) + v->at - size, size);
    if (size == 0 || (v->waits && size == left)) {
        v->waits = false;
        image_upload_finish(v->upload, upload_ended, v);
    }
}

static void upload_drained(void *arg)
{
    struct visit *v = arg;
    v->waits = v->slow;
    if (!v->waits) {
        upload_send(v, SIZE_MAX);
    }
}

static void upload_ready(void *arg, int status, json_t *result, const struct err *err)
{
    struct visit *v = arg;
    (void)result;
    if (status != 0) {
        answer(v, status, err);
    } else { /* a slow one begins with whole chunks, so that it has its hosts */
        upload_send(v, v->slow ? 2 * v->h->w->chunk_bytes : SIZE_MAX);
    }
}

static void change_barrier_ended(struct meta_barrier *barrier, int status)
{
    struct visit *v = barrier->arg;
    if (status != 0) {
        answer(v, status, NULL);
        return;
    }
    if (!v->is_snapshot) {
        v->content = content_fresh(v->h->w, v->slow ? SIM_CHUNKS_MAX : 1);
    }
    struct image_upload_options options = {.caller = sim_owner(v->h->w, v->server),
                                           .id = v->image,
                                           .content_length = (int64_t)content_size(v->content),
                                           .size_header = -1,
                                           .on_ready = upload_ready,
                                           .on_drain = upload_drained,
                                           .on_fail = upload_failed,
                                           .arg = v};
    image_upload_start(v->h->image, &options, &v->upload);
}

static void await_barrier(struct visit *v, uint64_t ms, void (*cb)(struct meta_barrier *, int))
{
    v->barrier = (struct meta_barrier){.loop = v->h->worker, .timeout_ms = ms, .cb = cb, .arg = v};
    meta_barrier(v->h->meta, &v->barrier);
}

static void created(void *arg, int status, json_t *result, const struct err *err)
{
    struct visit *v = arg;
    if (status != 0 || v->kind == VISIT_CHANGE) {
        answer(v, status, err);
        return;
    }
    (void)str_copy(v->image, sizeof(v->image), record_id(result));
    await_barrier(v, CHANGE_BARRIER_MS, change_barrier_ended);
}

static void create(struct visit *v)
{
    json_auto_t *body = json_pack("{s:s,s:s,s:s,s:s}", "name", "visit", "disk_format", "raw",
                                  "container_format", "bare", "visibility", "private");
    if (v->is_snapshot) {
        json_object_set_new(body, IMAGE_FORM_SERVER, json_sprintf("server%u", v->server));
    }
    image_create(v->h->image, sim_owner(v->h->w, v->server), body, NULL, created, v);
}

/* --- time ----------------------------------------------------------------------------------- */

/* A slow client sends or takes a few bytes. The rest of a transfer that nobody waits for any more
 * passes at once. */
static void trickle(struct visit *v)
{
    size_t most = v->slow ? SLOW_BYTES : SIZE_MAX;
    v->moved_ms = world_ms(v->h->w);
    if (v->kind == VISIT_UPLOAD) {
        upload_send(v, most);
        return;
    }
    v->unread -= v->unread < most ? v->unread : most;
    if (v->unread == 0) {
        v->waits = false;
        image_download_next(v->download, download_piece, v);
    }
}

/* Returns whether anything is left to do for it. */
static bool tend(struct world *w, struct visit *v)
{
    struct sim_host *reached = v->at_address ? address_reached(w) : NULL;
    if (!v->h->up || v->h->life != v->life) {
        conclude(w, v, "its host is gone");
        return false;
    }
    if (reached != NULL && reached != v->h) {
        conclude(w, v, "another host has the address");
    }
    if (v->waits && host_runs(v->h) && (is_connected(v) || v->state != VISIT_OPEN)) {
        trickle(v);
    }
    deliver(v);
    uint64_t last_ms = v->moved_ms > v->began_ms ? v->moved_ms : v->began_ms;
    if (!v->slow && world_ms(w) - last_ms >= VISIT_PATIENCE_MS) {
        conclude(w, v, "no answer");
    }
    return v->state == VISIT_OPEN || !v->answered;
}

static void tick(void *arg)
{
    struct world *w = arg;
    list_each(node, &w->visits)
    {
        if (!tend(w, container_of(node, struct visit, node))) {
            list_remove(node);
        }
    }
    sim_after(w->sim, 0, TICK_MS * 1000, tick, NULL, w);
}

static struct visit *start(struct world *w, struct sim_host *h, struct visit wish,
                           const char *image)
{
    struct visit *v = malloc(sizeof(*v));
    tsr_assert(v != NULL);
    *v = wish;
    v->began_ms = world_ms(w);
    v->at_address = h == NULL;
    v->h = h != NULL ? h : address_reached(w);
    (void)str_copy(v->image, sizeof(v->image), image != NULL ? image : "");
    if (visited == NULL) {
        visited = w;
        tick(w);
    }
    if (v->h == NULL || !v->h->up || !is_connected(v) || !ports_admit_client(v->h, v->at_address)) {
        conclude(w, v, "no connection");
        return v;
    }
    v->life = v->h->life;
    list_push(&w->visits, &v->node);
    if (v->kind == VISIT_LOGIN || v->kind == VISIT_DOWNLOAD) {
        await_barrier(v, READ_BARRIER_MS, read_barrier_ended);
    } else {
        create(v);
    }
    return v;
}

struct visit *visit_start(struct world *w, struct sim_host *h, enum visit_kind kind,
                          const char *image)
{
    return start(w, h, (struct visit){.kind = kind}, image);
}

struct visit *visit_start_slowly(struct world *w, enum visit_kind kind, const char *image)
{
    return start(w, NULL, (struct visit){.kind = kind, .slow = true}, image);
}

struct visit *visit_start_snapshot(struct sim_host *h, unsigned server, uint32_t content)
{
    struct visit wish = {
        .kind = VISIT_UPLOAD, .is_snapshot = true, .server = server, .content = content};
    return start(h->w, h, wish, NULL);
}

bool visit_await(struct world *w, struct visit *v)
{
    if (v->slow) {
        v->slow = false;
        v->moved_ms = world_ms(w); /* its patience counts from here */
    }
    while (v->state == VISIT_OPEN) {
        world_step(w);
    }
    return v->state == VISIT_SERVED;
}

/* --- what a host knows of its connections --------------------------------------------------- */

static const struct visit *transfer_of(const struct list *node, unsigned host)
{
    const struct visit *v = container_of(node, struct visit, node);
    bool transfers = v->kind == VISIT_DOWNLOAD || v->kind == VISIT_UPLOAD;
    bool runs = v->state == VISIT_OPEN && v->content != 0 && v->life == v->h->life;
    return transfers && runs && v->at_address && v->h->n == host ? v : NULL;
}

bool visits_transfer(const struct sim_host *h, uint64_t age_ms)
{
    list_each(node, &h->w->visits)
    {
        const struct visit *v = transfer_of(node, h->n);
        if (v != NULL && world_ms(h->w) - v->began_ms >= age_ms) {
            return true;
        }
    }
    return false;
}

void visits_reset(struct sim_host *h)
{
    list_each(node, &h->w->visits)
    {
        struct visit *v = container_of(node, struct visit, node);
        if (v->h == h && v->at_address) {
            conclude(h->w, v, "its host has reset the connection");
        }
    }
}

size_t __wrap_transfers_list(bool virtual_ip_only, struct transfer *out, size_t room);
bool __wrap_transfers_progress(void);
bool __wrap_transfers_answered_within(uint64_t ms);

size_t __wrap_transfers_list(bool virtual_ip_only, struct transfer *out, size_t room)
{
    size_t count = 0;
    (void)virtual_ip_only;
    if (visited == NULL) {
        return 0;
    }
    list_each(node, &visited->visits)
    {
        const struct visit *v = transfer_of(node, sim_running_group(visited->sim));
        if (v != NULL && count < room) {
            out[count] = (struct transfer){.upload = v->kind == VISIT_UPLOAD,
                                           .virtual_ip = true,
                                           .client = "192.0.2.99",
                                           .age_ms = world_ms(visited) - v->began_ms};
            (void)str_copy(out[count].image, sizeof(out[count].image), v->image);
        }
        count += v != NULL;
    }
    return count;
}

bool __wrap_transfers_progress(void)
{
    if (visited == NULL) {
        return false;
    }
    list_each(node, &visited->visits)
    {
        const struct visit *v = transfer_of(node, sim_running_group(visited->sim));
        if (v != NULL && v->moved_ms != 0 && world_ms(visited) - v->moved_ms < PROGRESS_MS) {
            return true;
        }
    }
    return false;
}

bool __wrap_transfers_answered_within(uint64_t ms)
{
    uint64_t at_ms =
        visited != NULL ? visited->hosts[sim_running_group(visited->sim)].answered_ms : 0;
    return at_ms != 0 && world_ms(visited) - at_ms < ms;
}
