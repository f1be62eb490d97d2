/* The work goes in rounds over all images, until a round has had nothing to send. So the last round
 * confirms all that the earlier ones have sent, also if a host has died meanwhile. A round works on
 * several images at once. */
#include "agents/backup/fill.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "agents/backup/backup_objects.h"
#include "agents/backup/fill_send.h"
#include "agents/batch/batch.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/observer.h"
#include "tessera/client/retry.h"
#include "tessera/model/image_status.h"
#include "tessera/model/reason.h"
#include "tessera/model/warning_codes.h"

enum { ROUNDS = 5, PAUSE_MS = 2000 };
enum { LOOK_MS = 100, STATUS_WAIT_MS = 30000 };
enum { PASSED_ON_MS = 1000 }; /* a report reaches the leader, and from there the other hosts */

/* An image of the present round. Only the thread that works on it changes it. */
struct image {
    struct fill *f;
    const char *id;
    json_t *listed; /* {name, size, deleted, cause}; the cause is that of a failure in this round */
    int64_t size, done;
    const char *earlier_cause;
    struct site_link *link;
    struct fill_attempt attempt;
    bool alone;
    bool ended, has_data, unserved;
    struct err err; /* why it is unserved, or why the cluster could not be asked */
};

struct fill {
    const struct backup_dir *dir;
    struct site_link links[BATCH_IMAGES]; /* between the batches, the first one serves */
    bool quick;
    uint32_t run;   /* random for each round: a host hashes a shared chunk once in it */
    bool last;      /* this round only looks */
    json_t *listed; /* the images of this round, by id */
    struct image *images;
    json_t *unserved, *unchecked; /* of this round */
    bool counted;                 /* a round has listed all images */
    int64_t with_data;
    int64_t deleted; /* those of `with_data` that can only be undeleted */
    struct batch batch;
    struct turns turns;
    struct fill_refused refused; /* only for an image that is alone */
    struct progress progress;
    atomic_llong images_left, bytes_left;

    pthread_mutex_t lock; /* for all that follows */
    bool sent;            /* this round has sent something, so another one must follow */
    bool busy;            /* the cluster has refused something for now */
    bool no_room;         /* an image did not fit */
    bool lacks_data;      /* the directory lacks data of an image */
    json_t *hashed;       /* its keys are manifests whose data a host has hashed during this run */
    json_t *hopeless;     /* by manifest: why sending it again would not help */
    json_t *filled;       /* by manifest: how much of its image came from the backup */
    int failure;
    struct err err; /* why the cluster could not be asked */
};

static void show(void *arg)
{
    struct fill *f = arg;
    observer_work_left(&f->progress, atomic_load(&f->images_left), atomic_load(&f->bytes_left));
}

static void note_progress(void *arg, int64_t done)
{
    struct image *i = arg;
    (void)atomic_fetch_sub(&i->f->bytes_left, done - i->done);
    i->done = done;
}

/* --- what the hosts have -------------------------------------------------------------------- */

/* 1: the replica on @host is whole. 0: it is not, or the host cannot tell. The check goes on after
 * a bad chunk, because the host must know of all before it is asked which ones it lacks. */
static int check_replica(struct image *i, const char *host, bool quick)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/verify", i->id);
    bool whole = true;
    for (int64_t next = 0, count = 1; next < count;) {
        json_auto_t *answer = NULL, *body = json_pack("{s:s,s:I,s:b}", "host", host, "from",
                                                      (json_int_t)next, "quick", quick);
        if (!quick) {
            json_set_int(body, "run", i->f->run);
        }
        i->link->impatient = true; /* a host that has just died is not waited for */
        int status = site_call(i->link, "POST", path, body, &answer, &i->err);
        i->link->impatient = false;
        if (status != 200) {
            return status < 0 ? status : 0;
        }
        whole = whole && json_int(answer, "bad", 1) == 0 && json_int(answer, "gone", 1) == 0;
        next = json_int(answer, "next", 0);
        count = json_int(answer, "chunks", 0);
    }
    return whole;
}

/* A host skips only the chunks that it has finished, so images that share one take turns. */
static int hash_replica(struct image *i, const char *host, const char *manifest)
{
    turn_auto_t turn = {0};
    struct chunk_id name;
    struct manifest m = {0};
    if (hex_decode(manifest, strlen(manifest), name.bytes, sizeof(name.bytes)) == 0 &&
        backup_objects_read_manifest(i->f->dir, &name, &m, NULL) == 0) {
        turn_take(&turn, &i->f->turns, m.chunks, m.count);
        manifest_free(&m);
    }
    return check_replica(i, host, false);
}

static int check_replicas(struct image *i, const json_t *replicas, const char *manifest, bool quick)
{
    int whole = 0;
    for (size_t n = 0; n < json_array_size(replicas) && whole == 0; n++) {
        const json_t *replica = json_array_get(replicas, n);
        const char *host = json_str_or(replica, "host", "");
        /* The mark of damage outlasts a repair by a moment. */
        bool recorded = strcmp(json_str_or(replica, "state", ""), "present") == 0 ||
                        json_bool(replica, "damaged", false);
        if (recorded && strcmp(json_str_or(replica, "host_state", ""), "down") != 0) {
            whole = quick ? check_replica(i, host, true) : hash_replica(i, host, manifest);
        }
    }
    return whole;
}

/* @about: the answer of GET /v1/images/ID/replicas. Returns as check_replica. */
static int check_image(struct image *i, const json_t *about)
{
    struct fill *f = i->f;
    const char *manifest = json_str_or(about, "manifest", "");
    (void)pthread_mutex_lock(&f->lock);
    bool quick = f->quick || json_object_get(f->hashed, manifest) != NULL;
    (void)pthread_mutex_unlock(&f->lock);
    int whole = check_replicas(i, json_arr(about, "replicas"), manifest, quick);
    if (whole == 0) {
        whole = check_replicas(i, json_arr(about, "other_replicas"), manifest, quick);
    }
    if (whole == 1) {
        (void)pthread_mutex_lock(&f->lock);
        json_set_bool(f->hashed, manifest, true);
        (void)pthread_mutex_unlock(&f->lock);
    }
    return whole;
}

/* --- one image ------------------------------------------------------------------------------ */

static void note_sent(struct image *i, const struct fill_send *send, enum fill_sent outcome)
{
    struct fill *f = i->f;
    (void)pthread_mutex_lock(&f->lock);
    f->sent = f->sent || outcome == FILL_STORED || outcome == FILL_NOT_NOW;
    f->busy = f->busy || outcome == FILL_NOT_NOW;
    f->lacks_data = f->lacks_data || outcome == FILL_NOT_IN_BACKUP;
    f->no_room = f->no_room || outcome == FILL_NO_ROOM;
    if (outcome == FILL_STORED || send->sent_bytes > 0) {
        int64_t sent = json_int(f->filled, send->manifest, 0) + send->sent_bytes;
        json_set_int(f->filled, send->manifest, send->sent_all ? i->size : sent);
    }
    if (outcome == FILL_STORED) {
        json_set_bool(f->hashed, send->manifest, true);
    } else if (outcome != FILL_NOT_NOW) {
        json_set_str(f->hopeless, send->manifest, send->err.msg);
    }
    (void)pthread_mutex_unlock(&f->lock);
}

static enum batch_result stop(struct image *i, int failure)
{
    struct fill *f = i->f;
    (void)pthread_mutex_lock(&f->lock);
    if (f->failure == 0) {
        f->failure = failure;
        f->err = i->err;
    }
    (void)pthread_mutex_unlock(&f->lock);
    return BATCH_STOP;
}

/* A refusal says how much room there is only if no other image was taking some. */
static enum batch_result send_image(struct image *i, const char *manifest)
{
    struct fill_refused in_company = {0};
    struct fill_send send = {.link = i->link,
                             .dir = i->f->dir,
                             .image = i->id,
                             .manifest = manifest,
                             .refused = i->alone ? &i->f->refused : &in_company,
                             .attempt = &i->attempt,
                             .turns = &i->f->turns,
                             .progress = note_progress,
                             .arg = i};
    enum fill_sent outcome = fill_send(&send);
    i->err = send.err;
    if (outcome == FILL_NO_ANSWER || (outcome != FILL_STORED && interrupt_came())) {
        return stop(i, TSR_EUNAVAILABLE);
    }
    if (outcome == FILL_NO_ROOM && !i->alone) {
        return BATCH_NO_ROOM;
    }
    note_sent(i, &send, outcome);
    if (outcome != FILL_STORED) {
        i->unserved = true;
        json_set_str(i->listed, "cause", send.err.msg);
    }
    return outcome == FILL_NO_ROOM ? BATCH_NO_ROOM : BATCH_DONE;
}

/* Whether nothing more is sent for the image, which is then unserved. */
static bool gives_up(struct image *i, const char *manifest)
{
    struct fill *f = i->f;
    (void)pthread_mutex_lock(&f->lock);
    const char *cause = json_str(f->hopeless, manifest);
    i->unserved = cause != NULL || f->last;
    (void)str_copy(i->err.msg, sizeof(i->err.msg), cause != NULL ? cause : i->earlier_cause);
    (void)pthread_mutex_unlock(&f->lock);
    return i->unserved;
}

static enum batch_result fill_image(struct image *i)
{
    char path[128];
    json_auto_t *about = NULL;
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/replicas", i->id);
    int status = site_call(i->link, "GET", path, NULL, &about, &i->err);
    if (status != 200 && status != 404) {
        return stop(i, status < 0 ? status : i->err.code);
    }
    const char *manifest = json_str(about, "manifest");
    i->has_data = status == 200 && manifest != NULL;
    if (!i->has_data) {
        return BATCH_DONE; /* it was deleted, or its data is still to come */
    }
    int whole = check_image(i, about);
    if (whole < 0) {
        return stop(i, whole);
    }
    return whole == 1 || gives_up(i, manifest) ? BATCH_DONE : send_image(i, manifest);
}

static enum batch_result work(void *arg, struct batch_item item)
{
    struct fill *f = arg;
    struct image *i = &f->images[item.number];
    i->link = &f->links[item.thread];
    i->alone = item.alone;
    enum batch_result result = fill_image(i);
    bool ended = result == BATCH_DONE || item.alone;
    i->ended = ended && result != BATCH_STOP;
    note_progress(i, ended ? i->size : 0);
    (void)atomic_fetch_sub(&f->images_left, ended);
    return result;
}

/* --- rounds --------------------------------------------------------------------------------- */

static int list_image(void *arg, const json_t *image)
{
    struct fill *f = arg;
    const char *id = json_str(image, "id");
    bool complete = image_status_in(image, IMAGE_COMPLETE);
    bool staged = image_status_in(image, IMAGE_UPLOADING | IMAGE_IMPORTING);
    if (id != NULL && (complete || staged) && json_obj(f->listed, id) == NULL) {
        int64_t size = json_int(image, "size", 0);
        json_object_set_new(f->listed, id,
                            tsr_need(json_pack("{s:s?,s:I}", "name", json_str(image, "name"),
                                               "size", (json_int_t)size)));
        f->images_left++;
        f->bytes_left += size;
    }
    return 0;
}

static int list_deleted(struct fill *f)
{
    json_auto_t *path = json_string("/v1/deleted-images");
    while (json_is_string(path)) {
        json_auto_t *page = NULL;
        int status = site_call(&f->links[0], "GET", json_string_value(path), NULL, &page, &f->err);
        if (status != 200) {
            return status < 0 ? status : f->err.code;
        }
        const json_t *entries = json_arr(page, "deleted_images");
        for (size_t i = 0; i < json_array_size(entries); i++) {
            const json_t *image = json_obj(json_array_get(entries, i), "image");
            (void)list_image(f, image);
            json_t *listed = json_obj(f->listed, json_str_or(image, "id", ""));
            if (listed != NULL) {
                json_set_bool(listed, "deleted", true);
            }
        }
        json_decref(path);
        path = json_incref(json_object_get(page, "next"));
    }
    return 0;
}

static void count_image(struct fill *f, const struct image *i)
{
    const char *cause =
        i->ended ? i->err.msg : "the command was interrupted, so its state is unknown";
    bool counts = i->has_data || !i->ended;
    f->with_data += counts;
    f->deleted += counts && json_bool(i->listed, "deleted", false);
    if (i->unserved || !i->ended) {
        json_t *entry = json_pack("{s:s,s:s?}", "id", i->id, "name", json_str(i->listed, "name"));
        json_set_str(entry, "cause",
                     utf8_valid(cause, strlen(cause)) ? cause : "its backup cannot be read");
        json_array_append_new(i->ended ? f->unserved : f->unchecked, entry);
    }
}

/* @before: the list of the last round. */
static int fill_listed(struct fill *f, const json_t *before)
{
    const char *id;
    json_t *listed;
    f->images = tsr_need(calloc(json_object_size(f->listed) + 1, sizeof(*f->images)));
    f->batch.count = 0;
    json_object_foreach(f->listed, id, listed)
    {
        f->images[f->batch.count++] =
            (struct image){.f = f,
                           .id = id,
                           .listed = listed,
                           .size = json_int(listed, "size", 0),
                           .earlier_cause = json_str_or(json_obj(before, id), "cause",
                                                        "no running host has kept its data")};
    }
    batch_run(&f->batch);
    (void)json_array_clear(f->unserved);
    f->with_data = f->deleted = 0;
    f->counted = true;
    for (size_t n = 0; n < f->batch.count; n++) {
        count_image(f, &f->images[n]);
    }
    free(f->images);
    return f->failure;
}

static int run_round(struct fill *f)
{
    json_auto_t *before = f->listed;
    f->listed = tsr_need(json_object());
    f->sent = f->busy = false;
    tsr_assert(getrandom(&f->run, sizeof(f->run), 0) == sizeof(f->run));
    atomic_store(&f->images_left, 0);
    atomic_store(&f->bytes_left, 0);
    int rv = list_deleted(f);
    if (rv == 0) {
        rv = site_each_image(&f->links[0], list_image, f, &f->err);
    }
    return rv != 0 ? rv : fill_listed(f, before);
}

static int run_rounds(struct fill *f)
{
    for (unsigned round = 1;; round++) {
        f->last = round == ROUNDS;
        int rv = run_round(f);
        if (rv != 0 || !f->sent) {
            return rv;
        }
        if (f->busy) {
            retry_pause((int64_t)round * PAUSE_MS);
        }
    }
}

/* --- the status ----------------------------------------------------------------------------- */

static bool denies_data(const json_t *status)
{
    const json_t *warnings = json_arr(status, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *code = json_str_or(json_array_get(warnings, i), "code", "");
        if (strcmp(code, WARNING_DATA_LOST) == 0 || strcmp(code, WARNING_IMAGES_UNAVAILABLE) == 0) {
            return true;
        }
    }
    return false;
}

/* The status rests on the hosts' reports, which may be older than the fill. The replicas were just
 * checked, so a status that does not follow is no failure. */
static void await_status(struct fill *f)
{
    bool changed = json_object_size(f->filled) > 0;
    for (int waited_ms = 0, calm_ms = 0; waited_ms < STATUS_WAIT_MS; waited_ms += LOOK_MS) {
        json_auto_t *status = NULL;
        f->links[0].impatient = true;
        int code = site_call(&f->links[0], "GET", "/v1/status", NULL, &status, NULL);
        f->links[0].impatient = false;
        if (code != 200) {
            break;
        }
        bool spreads = changed && json_array_size(json_arr(status, "hosts")) > 1;
        if (denies_data(status)) {
            changed = true;
            calm_ms = 0;
        } else if (!spreads || (calm_ms += LOOK_MS) > PASSED_ON_MS) {
            return;
        }
        retry_pause(LOOK_MS);
    }
    observer_problem(
        "warning: every image has a whole replica, but the status does not confirm that yet");
}

/* --- the result ----------------------------------------------------------------------------- */

static struct fill_result make_result(const struct fill *f)
{
    const char *manifest;
    json_t *size;
    json_int_t bytes = 0;
    json_object_foreach(f->filled, manifest, size)
    {
        bytes += json_integer_value(size);
    }
    return (struct fill_result){.images = f->with_data,
                                .deleted = f->deleted,
                                .bytes = bytes,
                                .unserved = json_incref(f->unserved),
                                .unchecked = json_incref(f->unchecked),
                                .no_room = f->no_room,
                                .lacks_data = f->lacks_data};
}

int fill_run(struct site *cluster, const struct backup_dir *dir, bool quick,
             struct fill_result *out, struct err *err)
{
    struct fill f = {
        .dir = dir, .quick = quick, .turns = TURNS_INIT, .lock = PTHREAD_MUTEX_INITIALIZER};
    json_auto_t *hashed = json_object(), *hopeless = json_object(), *filled = json_object();
    json_auto_t *unserved = json_array(), *unchecked = json_array();
    for (unsigned n = 0; n < BATCH_IMAGES; n++) {
        f.links[n] = site_link_new(cluster);
    }
    f.batch = (struct batch){
        .name = "fill", .threads = BATCH_IMAGES, .work = work, .show = show, .arg = &f};
    f.hashed = hashed;
    f.hopeless = hopeless;
    f.filled = filled;
    f.unserved = unserved;
    f.unchecked = unchecked;
    int rv = run_rounds(&f);
    observer_work_end(&f.progress);
    if (rv == 0 && json_array_size(f.unserved) == 0) {
        await_status(&f);
    }
    if (interrupt_came() && f.counted) {
        rv = 0;
    }
    if (rv == 0) {
        *out = make_result(&f);
    } else {
        (void)err_set(err, rv, "%s", f.err.msg);
    }
    json_decref(f.listed);
    for (unsigned n = 0; n < BATCH_IMAGES; n++) {
        site_link_free(&f.links[n]);
    }
    return rv;
}
