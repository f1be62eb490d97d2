/* The source that assembles the pieces of an upload, which clients see as its check. It reads the
 * pieces in their order into a pipeline, which sends each host the data that it lacks.
 *
 *   state      what happens                    leaves when                       to
 *   WAITING    a pause, then a list of pieces  it has pieces and a slot          READING
 *   READING    pieces go into the pipeline     the listed ones are read          POLLING
 *                                              the same, if it began sealed      FINISHING
 *   POLLING    the pieces are listed again     the next one is there             READING
 *                                              all are read, and sealed          FINISHING
 *                                              one was replaced, or none comes   WAITING
 *   FINISHING  the pipeline seals, activates   the image is active               RECORDING
 *   RECORDING  the upload gets the outcome     the log has decided               (freed)
 *
 * It begins ahead of the seal and follows the client, so little is left to do after the last piece.
 * Until the seal it changes nothing but the hosts' disks: the session begins before the first byte
 * if the upload is sealed already, and otherwise after the last one.
 *
 * Its host is the first choice for the upload's pieces, and wakes it as soon as it has kept the one
 * that is needed next. The pauses between lists only matter for a piece that went to other hosts.
 *
 * Until the seal it lists only a window of pieces around the next one, so that a late piece costs
 * no more than an early one. The list after the seal has all, and shows whether any was replaced.
 *
 * A failure leads to WAITING if it may pass, or if the upload is not sealed. Otherwise it leads to
 * RECORDING. The upload then says why, and its pieces stay, so that the client can remove the cause
 * or send some pieces again, and seal once more. */
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/pieces/pieces.h"
#include "image/upload/ledger.h"
#include "image/upload/pipeline.h"
#include "image/upload/reclaim.h"
#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"
#include "tessera/base/log.h"
#include "tessera/base/metric.h"
#include "tessera/model/reason.h"
#include "tessera/base/str.h"
#include "tessera/model/image_status.h"
#include "tessera/replica.h"

enum {
    POLL_FIRST_MS = 40, /* a fast client's next piece is nearly there */
    POLL_MS = 300,
    RETRY_MS = 2000,
    RETRY_MAX_MS = 30000,
    LOST_AFTER_MS = 60000, /* by then, restarted hosts have answered */
    IDLE_MS = 60000,       /* how long it polls for the next piece before it frees its memory */
    READ_ATTEMPTS = 4,     /* then the client must send the piece again */
    WINDOW = 16,
    WINDOW_BEHIND = 4, /* a client that repeats a piece usually does so at once */
};

enum assembly_state { WAITING, READING, POLLING, FINISHING, RECORDING };

/* One pass over the pieces. It ends on the way to WAITING or RECORDING. */
struct pass {
    struct check_slot *slot;
    uint8_t session[SESSION_ID_SIZE]; /* of the pipeline */
    struct piece_fanout *listing;
    struct piece_set set; /* before `next`: the pieces as they were read, whatever hosts list now */
    uint32_t next;
    uint64_t poll_ms; /* the last pause before a list; 0: none since the last piece */
    struct replica_reader *reader;
    struct pipeline *pipeline;
    struct pipeline_image *image; /* what the pipeline was opened for */
    bool owns_image;              /* the session has begun */
};

struct assembly {
    struct image_ctx *ctx;
    struct check_slots *slots;
    struct assembly **handle;
    enum assembly_state state;
    struct pieces_upload upload;
    struct pass pass;
    unsigned attempt;    /* of the activation */
    uint32_t min_pieces; /* how many must be there for a pass ahead of the seal */
    uint32_t ready;      /* how many were there without a gap, as far as WAITING has looked */
    uint64_t active_ms;  /* when it was made, or began to read its last piece */
    uint64_t missing_ms; /* since when pieces are missing; 0: none are */
    uint64_t backoff_ms;
    bool awaits_piece;             /* the timer's pause may end as soon as the next one is here */
    struct chunk_piece unreadable; /* the last piece that could not be read */
    unsigned read_failures;        /* how often in a row */
    struct room_wait room;
    struct timer timer;
    struct resend *outcome;
};

static bool is_sealed(const struct assembly *a)
{
    return a->upload.state == PIECES_CHECKING;
}

static bool has_piece(const struct piece_set *set, uint32_t number)
{
    return number >= set->first && number - set->first < set->count &&
           set->found[number - set->first].hosts != 0;
}

/* --- the end of a pass ----------------------------------------------------------------------- */

static void end_pass(struct assembly *a, enum session_outcome outcome)
{
    struct pass *p = &a->pass;
    timer_stop(&a->timer);
    a->awaits_piece = false;
    pieces_list_cancel(&p->listing);
    replica_reader_close(p->reader);
    if (p->pipeline != NULL) {
        upload_session_close(p->pipeline, outcome, NULL);
    }
    check_slot_release(a->slots, p->slot);
    piece_set_free(&p->set);
    free(p->image);
    *p = (struct pass){0};
}

static void retry(struct assembly *a)
{
    uint64_t first_ms = is_sealed(a) ? RETRY_MS : POLL_MS;
    end_pass(a, SESSION_FAILED);
    a->state = WAITING;
    timer_start(&a->timer, backoff_next(&a->backoff_ms, first_ms, RETRY_MAX_MS));
}

static bool on_recorded(void *arg, const struct attempt *attempt)
{
    if (change_undecided(attempt->status) && attempt->status != TSR_ECANCELED) {
        return true;
    }
    assembly_stop(arg); /* it is done, or the upload belongs to another host by now */
    return false;
}

static void record(struct assembly *a, struct pieces_transition to)
{
    log_info("image", "upload in pieces id=%s image=%s is %s%s%s", a->upload.id, a->upload.image,
             pieces_state_name(to.state), to.error != NULL ? ": " : "",
             to.error != NULL ? to.error->msg : "");
    end_pass(a, SESSION_FAILED);
    a->state = RECORDING;
    resend_start(a->ctx, NULL, pieces_change(a->ctx, &a->upload, to), on_recorded, a, &a->outcome);
}

/* Did a process activate this upload before it died? The log knows, because the command ids are
 * derived from the upload's id. Refused attempts are counted, as each new one needs its own id. */
static bool was_activated(struct assembly *a)
{
    struct meta_view *view = NULL;
    int code = -1, rv = meta_view_open(a->ctx->meta, &view);
    for (a->attempt = 0; rv == 0 && a->attempt < IMAGE_UPLOAD_ATTEMPTS; a->attempt++) {
        uint8_t id[COMMAND_ID_SIZE];
        json_t *result = NULL;
        image_upload_attempt(a->upload.key, a->attempt, id);
        rv = meta_outcome(view, id, &code, &result);
        json_decref(result);
        if (rv != 0 || code == 0) {
            break;
        }
    }
    meta_view_close(view);
    return rv == 0 && code == 0;
}

/* Does the session of a host that died still own the image? That ends soon. */
static bool has_stale_session(const struct assembly *a)
{
    json_t *image = NULL;
    int rv = change_read(a->ctx, a->upload.image, &image);
    bool saving = image_status_in(image, a->upload.stages ? IMAGE_UPLOADING : IMAGE_SAVING) &&
                  json_obj(image, "session") != NULL;
    json_decref(image);
    return rv == 0 ? saving : rv != TSR_ENOENT;
}

static void on_reclaimed(void *arg, int status, json_t *result, const struct err *err)
{
    (void)arg, (void)status, (void)result, (void)err; /* the next pass sees the outcome */
}

/* Nobody gives way for a pass ahead of the seal. */
static bool waits_for_room(void *arg)
{
    struct assembly *a = arg;
    return is_sealed(a) && room_wait_more(&a->room, a->ctx, a->upload.image);
}

static void fail(struct assembly *a, int status, const struct err *err)
{
    struct err why = {0};
    const char *message = err != NULL ? err->msg : "";
    bool has_text = message[0] != '\0' && utf8_valid(message, strlen(message));
    (void)reason_set(&why, status, reason_of(status, err), "%s",
                     has_text ? message : err_text(status));
    if (status == TSR_ECONFLICT && was_activated(a)) { /* by a host that was taken for dead */
        record(a, (struct pieces_transition){.state = PIECES_COMPLETE});
    } else if (!is_sealed(a)) { /* the client hears of it after the seal, if it is still so */
        a->backoff_ms = RETRY_MAX_MS;
        retry(a);
    } else if (err_may_retry(status) || status == TSR_EIO || status == TSR_ENOMEM ||
               (status == TSR_ECONFLICT && has_stale_session(a)) ||
               (status == TSR_ENOSPC && waits_for_room(a))) {
        log_info("image", "the check of upload id=%s begins again: %s", a->upload.id, why.msg);
        (void)reclaim_image(a->ctx, NULL, a->upload.image, on_reclaimed, NULL);
        retry(a);
    } else {
        record(a, (struct pieces_transition){.state = PIECES_FAILED, .error = &why});
    }
}

static void on_fail(void *arg, int status, const struct err *err)
{
    metric_add(METRIC_uploads_failed_total, 1);
    fail(arg, status, err);
}

/* --- FINISHING ------------------------------------------------------------------------------- */

static void advance(struct assembly *a);

/* The supervisor reports that only in its next round. cancel.c relies on this look. */
static bool was_canceled(const struct assembly *a)
{
    meta_view_auto_t *view = NULL;
    struct pieces_upload stored = {0};
    bool gone = meta_view_open(a->ctx->meta, &view) == 0 &&
                pieces_get(view, a->upload.id, &stored) == TSR_ENOENT;
    pieces_release(&stored);
    return gone;
}

/* The image's formats are fixed now, but may have changed since the pipeline was opened. */
static int on_begun(void *arg, const struct pipeline_image *image, struct err *err)
{
    struct assembly *a = arg;
    if (was_canceled(a)) {
        return err_set(err, TSR_EGONE, "The upload was canceled.");
    }
    if (!a->upload.stages && !pipeline_image_equal(image, a->pass.image)) {
        return err_set(err, TSR_EUNAVAILABLE, "The image was changed while its data was checked.");
    }
    a->pass.owns_image = true;
    advance(a);
    return 0;
}

/* All pieces were read. One of them may have been replaced after the seal had compared them. */
static void finish(struct assembly *a)
{
    char digest[PIECES_DIGEST_TEXT];
    struct err why = {0};
    a->state = FINISHING;
    piece_set_digest(&a->pass.set, digest);
    if (a->upload.digest != NULL && strcmp(digest, a->upload.digest) != 0) {
        (void)err_set(&why, TSR_ECONFLICT,
                      "A piece was replaced, so the pieces do not have the digest of the seal.");
        record(a, (struct pieces_transition){.state = PIECES_UPLOADING, .error = &why});
    } else if (a->pass.owns_image) {
        pipeline_finish(a->pass.pipeline);
    } else {
        upload_session_begin(a->pass.pipeline, a->upload.image_size, a->upload.size, false);
    }
}

static void on_active(void *arg)
{
    struct assembly *a = arg;
    char digest[PIECES_DIGEST_TEXT];
    piece_set_digest(&a->pass.set, digest);
    end_pass(a, SESSION_ACTIVATED);
    record(a, (struct pieces_transition){.state = PIECES_COMPLETE, .digest = digest});
}

/* --- READING --------------------------------------------------------------------------------- */

/* Hosts list the next piece, and none of them delivers it. */
static void read_failed(struct assembly *a, int status)
{
    const struct chunk_piece *piece = &a->pass.set.found[a->pass.next].piece;
    struct err why = {0};
    if (is_sealed(a) && status != TSR_ENOMEM && status != TSR_EBUSY) {
        bool same = a->unreadable.number == piece->number && a->unreadable.at_us == piece->at_us;
        a->read_failures = same ? a->read_failures + 1 : 1;
        a->unreadable = *piece;
    }
    if (a->read_failures < READ_ATTEMPTS) {
        fail(a, err_may_retry(status) ? status : TSR_EUNAVAILABLE, NULL);
        return;
    }
    (void)err_set(&why, TSR_EUNAVAILABLE,
                  "No host can read piece %u. Send it again, and then seal the upload.",
                  piece->number);
    record(a, (struct pieces_transition){
                  .state = PIECES_UPLOADING, .error = &why, .unreadable = &a->unreadable});
}

static bool pass_on(struct pass *p, const struct replica_piece *data)
{
    if (data->chunk == NULL) {
        return pipeline_write(p->pipeline, data->data, data->size);
    }
    pipeline_next_is(p->pipeline, data->chunk, data->frame, data->frame_size);
    return pipeline_trade(p->pipeline, replica_reader_buffer(p->reader), data->size);
}

static void on_data(void *arg, int status, const struct replica_piece *data)
{
    struct assembly *a = arg;
    struct pass *p = &a->pass;
    if (status != 0) {
        read_failed(a, status);
    } else if (data->size == 0) {
        replica_reader_close(p->reader);
        p->reader = NULL;
        p->next++;
        advance(a);
    } else {
        check_slot_advance(a->slots, p->slot, data->size, loop_now_ms(a->ctx->loop));
        if (pass_on(p, data)) {
            replica_reader_next(p->reader, on_data, a);
        }
    }
}

static void on_drain(void *arg)
{
    struct assembly *a = arg;
    replica_reader_next(a->pass.reader, on_data, a);
}

static void on_opened(void *arg, int status, uint64_t size)
{
    struct assembly *a = arg;
    if (status != 0 || size != a->pass.set.found[a->pass.next].piece.size) {
        read_failed(a, status != 0 ? status : TSR_ECORRUPT);
    } else {
        replica_reader_next(a->pass.reader, on_data, a);
    }
}

static void read_piece(struct assembly *a)
{
    struct pass *p = &a->pass;
    const struct piece_found *f = &p->set.found[p->next];
    uint64_t hosts[REPLICA_HOSTS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < p->set.host_count && count < REPLICA_HOSTS_MAX; i++) {
        if ((f->hosts >> i & 1) != 0) {
            hosts[count++] = p->set.hosts[i];
        }
    }
    cluster_read_order(a->ctx->load, a->ctx->self, a->ctx->zone, hosts, count);
    a->state = READING;
    a->active_ms = loop_now_ms(a->ctx->loop);
    p->poll_ms = 0;
    if (replica_reader_open(a->ctx->replica, &f->piece.manifest, 0, UINT64_MAX, hosts, count, false,
                            on_opened, a, &p->reader) != 0) {
        fail(a, TSR_EUNAVAILABLE, NULL);
        return;
    }
    replica_reader_in_memory(p->reader);
    replica_reader_with_frames(p->reader);
    replica_reader_counts_for(p->reader, p->session);
}

static void advance(struct assembly *a)
{
    if (has_piece(&a->pass.set, a->pass.next)) {
        read_piece(a);
    } else if (a->pass.owns_image) { /* the session only begins with a complete list */
        finish(a);
    } else {
        a->state = POLLING;
        timer_start(&a->timer, 0); /* more pieces have probably arrived meanwhile */
    }
}

/* --- POLLING --------------------------------------------------------------------------------- */

/* Takes a new list of pieces. TSR_ECONFLICT: it has another version of one that was read. A piece
 * that no host has any more was read in time. */
static int adopt(struct pass *p, const struct piece_set *set)
{
    uint32_t end = set->first + set->count;
    if (end > p->set.count) {
        struct piece_found *found = realloc(p->set.found, end * sizeof(*found));
        if (found == NULL) {
            return TSR_ENOMEM;
        }
        p->set.found = found;
    }
    tsr_assert(set->first <= p->next);
    for (uint32_t i = set->first; i < end; i++) {
        const struct piece_found *listed = &set->found[i - set->first];
        if (i >= p->next) {
            p->set.found[i] = *listed;
        } else if (listed->hosts != 0 &&
                   !chunk_id_equal(&p->set.found[i].piece.manifest, &listed->piece.manifest)) {
            return TSR_ECONFLICT;
        }
    }
    memcpy(p->set.hosts, set->hosts, sizeof(set->hosts));
    p->set.host_count = set->host_count;
    p->set.count = end;
    return 0;
}

static void on_polled(void *arg, int status, struct piece_set *set)
{
    struct assembly *a = arg;
    uint32_t next = a->pass.next, count = a->upload.count;
    bool may_come = !is_sealed(a) && loop_now_ms(a->ctx->loop) - a->active_ms <= IDLE_MS;
    a->pass.listing = NULL;
    status = status != 0 ? status : adopt(&a->pass, set);
    if (status == TSR_ECONFLICT) {
        log_info("image", "the check of upload id=%s begins again: a piece was replaced",
                 a->upload.id);
        retry(a);
    } else if (has_piece(&a->pass.set, next)) {
        read_piece(a);
    } else if (status != 0 || may_come) {
        a->awaits_piece = status == 0;
        timer_start(&a->timer, backoff_next(&a->pass.poll_ms, POLL_FIRST_MS, POLL_MS));
    } else if (!is_sealed(a)) {
        /* The next pass reads everything again. So it begins when there is more than twice as much,
         * or all, and a slow client does not make this host read the beginning for each piece. */
        uint32_t most = a->upload.open || next == count ? UINT32_MAX : count;
        a->min_pieces = next < most / 2 && (a->upload.open || next < count) ? 2 * next + 1 : most;
        a->backoff_ms = RETRY_MAX_MS;
        retry(a);
    } else if (next == count) {
        finish(a);
    } else { /* a piece was lost with its hosts */
        retry(a);
    }
}

/* --- WAITING --------------------------------------------------------------------------------- */

static int read_image(struct assembly *a, struct pipeline_image *out, struct err *err)
{
    json_t *image = NULL;
    int rv;
    if ((rv = change_read(a->ctx, a->upload.image, &image)) == 0 &&
        (rv = upload_check_record(image, a->upload.stages, err)) == 0 &&
        (rv = upload_check_cap(a->ctx, (uint64_t)a->upload.image_size, err)) == 0) {
        rv = pipeline_image_of(a->ctx, image, out, err);
    }
    json_decref(image);
    return rv;
}

static struct plain_bytes pieces_on(const struct piece_set *set, uint64_t host)
{
    struct plain_bytes sum = {0};
    for (size_t at = 0; at < set->host_count; at++) {
        for (uint32_t i = 0; set->hosts[at] == host && i < set->count; i++) {
            sum.n += (set->found[i].hosts >> at & 1) != 0 ? set->found[i].piece.size : 0;
        }
    }
    return sum;
}

/* The upload has reserved the quota, and a host needs no more room for the pieces that it has. */
static int place(struct assembly *a, struct err *err)
{
    struct placement_host known[CLUSTER_HOSTS_MAX];
    struct upload_hosts hosts;
    const struct space_data data = space_of_length((struct plain_bytes){a->upload.size});
    size_t count = cluster_load_get(a->ctx->load, known);
    for (size_t i = 0; i < count; i++) {
        known[i].space.has = pieces_on(&a->pass.set, known[i].id);
#ifdef TSR_BREAK_UNEQUAL_PIECES
        known[i].space.has = data.length;
#endif
    }
    int rv = upload_hosts_choose_among(a->ctx, known, count, a->upload.image, &data, &hosts, err);
#ifdef TSR_BREAK_UNEQUAL_PIECES
    hosts.spare_count = 0;
#endif
    if (rv != 0 || (rv = upload_hosts_suffice(a->ctx, &hosts, err)) != 0) {
        return rv;
    }
    pipeline_place_on(a->pass.pipeline, &hosts);
    return 0;
}

static int open_pipeline(struct assembly *a, struct err *err)
{
    struct pass *p = &a->pass;
    int rv;
    p->image = malloc(sizeof(*p->image));
    if (p->image == NULL) {
        return TSR_ENOMEM;
    }
    if ((rv = read_image(a, p->image, err)) != 0 || (rv = place(a, err)) != 0) {
        return rv;
    }
    return pipeline_open(p->pipeline, a->upload.stages ? NULL : p->image, NULL);
}

/* The right to upload was checked when the client sealed the upload. */
static void begin_pass(struct assembly *a, struct piece_set *set)
{
    struct pass *p = &a->pass;
    struct err err = {0};
    struct image_stored_form form;
    pipeline_session_id(a->ctx, p->session);
    const struct pipeline_options o = {
        .session = p->session,
        .data = a->upload.stages ? PIPELINE_STAGED : PIPELINE_IMAGE,
        .stored_form = pieces_stored_form(&a->upload, &form),
        .image_id = a->upload.image,
        .project = a->upload.stages || a->upload.mapped ? a->upload.project : NULL,
        .on_drain = on_drain,
        .on_full = waits_for_room,
        .on_begun = on_begun,
        .on_active = on_active,
        .on_fail = on_fail,
        .arg = a};
    a->state = READING;
    a->missing_ms = 0;
    a->ready = 0;
    if (set->first == 0) { /* otherwise the pass lists its first pieces itself */
        p->set = *set;
        set->found = NULL;
    }
    struct activation how = {
        .asker = pieces_asker(&a->upload), .key = a->upload.key, .attempt = a->attempt};
    p->pipeline = upload_session_new(a->ctx, o, how);
    int rv = open_pipeline(a, &err);
    if (rv != 0) {
        pipeline_fail(p->pipeline, rv, &err);
    } else if (is_sealed(a)) {
        upload_session_begin(p->pipeline, a->upload.image_size, a->upload.size, false);
    } else {
        advance(a);
    }
}

static void on_listed_sealed(void *arg, int status, struct piece_set *set)
{
    struct assembly *a = arg;
    struct err why = {0};
    char missing[160];
    uint64_t now = loop_now_ms(a->ctx->loop);
    a->pass.listing = NULL;
    if (status != 0) {
        retry(a);
    } else if (piece_set_missing(set, missing, sizeof(missing)) == 0) {
        begin_pass(a, set);
    } else if (a->missing_ms == 0 || now - a->missing_ms < LOST_AFTER_MS) {
        a->missing_ms = a->missing_ms != 0 ? a->missing_ms : now;
        retry(a);
    } else {
        (void)err_set(&why, TSR_EUNAVAILABLE,
                      "Pieces were lost with their hosts: %s. Send them again, and then seal.",
                      missing);
        record(a, (struct pieces_transition){.state = PIECES_UPLOADING, .error = &why});
    }
}

static bool acquire_slot(struct assembly *a)
{
    a->pass.slot = check_slot_acquire(a->slots, a->upload.key, a->upload.project, !is_sealed(a));
    return a->pass.slot != NULL;
}

static void on_listed_ahead(void *arg, int status, struct piece_set *set)
{
    struct assembly *a = arg;
    a->pass.listing = NULL;
    while (status == 0 && has_piece(set, a->ready)) {
        a->ready++;
    }
    if (status == 0 && a->ready == set->first + WINDOW) { /* there may be more */
        timer_start(&a->timer, 0);
        return;
    }
    if (status == 0 && a->ready >= a->min_pieces && acquire_slot(a)) {
        a->min_pieces = a->ready + 1;
        begin_pass(a, set);
        return;
    }
    bool client_sends = status == 0 && loop_now_ms(a->ctx->loop) - a->active_ms < IDLE_MS;
    if (client_sends) {
        a->backoff_ms = 0;
    }
    retry(a);
    a->awaits_piece = client_sends && a->ready < a->min_pieces;
}

/* The pause of WAITING or POLLING is over. */
static void on_timer(struct timer *timer)
{
    struct assembly *a = container_of(timer, struct assembly, timer);
    a->awaits_piece = false;
    if (a->state == POLLING && !is_sealed(a)) {
        uint32_t first = a->pass.next > WINDOW_BEHIND ? a->pass.next - WINDOW_BEHIND : 0;
        a->pass.listing = pieces_list_range(a->ctx, &a->upload, first, WINDOW, on_polled, a);
    } else if (a->state == POLLING) {
        a->pass.listing = pieces_list(a->ctx, &a->upload, on_polled, a);
    } else if (was_activated(a)) {
        record(a, (struct pieces_transition){.state = PIECES_COMPLETE});
    } else if (!is_sealed(a)) {
        a->pass.listing =
            pieces_list_range(a->ctx, &a->upload, a->ready, WINDOW, on_listed_ahead, a);
    } else if (acquire_slot(a)) {
        a->pass.listing = pieces_list(a->ctx, &a->upload, on_listed_sealed, a);
    } else {
        timer_start(&a->timer, POLL_MS);
    }
}

/* --- the supervisor's calls ------------------------------------------------------------------ */

int assembly_start(struct image_ctx *ctx, struct check_slots *slots, const struct pieces_upload *u,
                   struct assembly **handle)
{
    struct assembly *a = malloc(sizeof(*a));
    if (a == NULL) {
        return TSR_ENOMEM;
    }
    *a = (struct assembly){
        .ctx = ctx, .slots = slots, .handle = handle, .upload = pieces_retain(u), .min_pieces = 1};
    a->active_ms = loop_now_ms(ctx->loop);
    timer_init(&a->timer, ctx->loop, on_timer);
    timer_start(&a->timer, 0);
    *handle = a;
    return 0;
}

void assembly_update(struct assembly *a, const struct pieces_upload *u)
{
    bool sealed_here = u->state == PIECES_CHECKING && u->host == a->ctx->self;
    bool still_ahead = u->state == PIECES_UPLOADING && !is_sealed(a);
    if (a->state == RECORDING) {
        return;
    }
    if (u->expired || !(sealed_here || still_ahead)) {
        log_info("image", "the check of upload id=%s is not this host's any more", u->id);
        assembly_stop(a);
    } else if (sealed_here && !is_sealed(a)) {
        pieces_release(&a->upload);
        a->upload = pieces_retain(u);
        a->backoff_ms = 0;
        check_slot_sealed(a->slots, a->pass.slot);
        if (a->state != READING) { /* a list from before the seal may lack the last change */
            pieces_list_cancel(&a->pass.listing);
            timer_start(&a->timer, 0);
        }
    } else if (still_ahead) { /* a stream grows */
        pieces_release(&a->upload);
        a->upload = pieces_retain(u);
    }
}

void assembly_wake(struct assembly *a)
{
    struct chunks *chunks = a->ctx->replica->chunks;
    struct chunk_piece *kept = NULL;
    size_t count = 0;
    uint32_t next = a->state == POLLING ? a->pass.next : a->ready;
    if (a->awaits_piece &&
        chunk_pieces_range(chunks, a->upload.key, next, next + 1, &kept, &count) == 0 &&
        count > 0) {
        timer_start(&a->timer, 0);
    }
    free(kept);
}

void assembly_stop(struct assembly *a)
{
    if (a != NULL) {
        end_pass(a, SESSION_FAILED);
        resend_cancel(&a->outcome);
        room_wait_end(&a->room);
        pieces_release(&a->upload);
        *a->handle = NULL;
        free(a);
    }
}
