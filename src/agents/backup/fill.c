/* The work goes in rounds over all images, until a round has had nothing to send. So the last round
 * confirms all that the earlier ones have sent, also if a host has died meanwhile. */
#include "agents/backup/fill.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "agents/backup/fill_send.h"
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

struct fill {
    const struct backup_dir *dir;
    struct site_link link;
    bool quick;
    uint32_t run;     /* random for each round: a host hashes a shared chunk once in it */
    bool last;        /* this round only looks */
    bool sent;        /* this round has sent something, so another one must follow */
    bool busy;        /* the cluster has refused something for now */
    bool no_room;     /* an image did not fit */
    bool lacks_data;  /* the directory lacks data of an image */
    json_t *images;   /* of this round, by id: {name, size, deleted} */
    json_t *hashed;   /* its keys are manifests whose data a host has hashed during this run */
    json_t *hopeless; /* by manifest: why sending it again would not help */
    json_t *filled;   /* by manifest: how much of its image came from the backup */
    json_t *unserved; /* of this round */
    struct fill_refused refused;
    struct progress progress;
    int64_t with_data, images_left, bytes_left;
    int64_t deleted; /* those of `with_data` that can only be undeleted */
    struct err err;  /* why the cluster could not be asked */
};

static void show(void *arg, int64_t done)
{
    struct fill *f = arg;
    observer_work_left(&f->progress, f->images_left, f->bytes_left - done);
}

/* --- what the hosts have -------------------------------------------------------------------- */

/* 1: the replica on @host is whole. 0: it is not, or the host cannot tell. The check goes on after
 * a bad chunk, because the host must know of all before it is asked which ones it lacks. */
static int check_replica(struct fill *f, const char *id, const char *host, bool quick)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/verify", id);
    bool whole = true;
    for (int64_t next = 0, count = 1; next < count;) {
        json_auto_t *answer = NULL, *body = json_pack("{s:s,s:I,s:b}", "host", host, "from",
                                                      (json_int_t)next, "quick", quick);
        if (!quick) {
            json_set_int(body, "run", f->run);
        }
        f->link.impatient = true; /* a host that has just died is not waited for */
        int status = site_call(&f->link, "POST", path, body, &answer, &f->err);
        f->link.impatient = false;
        if (status != 200) {
            return status < 0 ? status : 0;
        }
        whole = whole && json_int(answer, "bad", 1) == 0 && json_int(answer, "gone", 1) == 0;
        next = json_int(answer, "next", 0);
        count = json_int(answer, "chunks", 0);
        show(f, 0);
    }
    return whole;
}

static int check_replicas(struct fill *f, const char *id, const json_t *replicas, bool quick)
{
    int whole = 0;
    for (size_t i = 0; i < json_array_size(replicas) && whole == 0; i++) {
        const json_t *replica = json_array_get(replicas, i);
        /* The mark of damage outlasts a repair by a moment. */
        bool recorded = strcmp(json_str_or(replica, "state", ""), "present") == 0 ||
                        json_bool(replica, "damaged", false);
        if (recorded && strcmp(json_str_or(replica, "host_state", ""), "down") != 0) {
            whole = check_replica(f, id, json_str_or(replica, "host", ""), quick);
        }
    }
    return whole;
}

/* @about: the answer of GET /v1/images/ID/replicas. Returns as check_replica. */
static int check_image(struct fill *f, const char *id, const json_t *about)
{
    const char *manifest = json_str_or(about, "manifest", "");
    bool quick = f->quick || json_object_get(f->hashed, manifest) != NULL;
    int whole = check_replicas(f, id, json_arr(about, "replicas"), quick);
    if (whole == 0) {
        whole = check_replicas(f, id, json_arr(about, "other_replicas"), quick);
    }
    if (whole == 1) {
        json_set_bool(f->hashed, manifest, true);
    }
    return whole;
}

/* --- one image ------------------------------------------------------------------------------ */

static void note_unserved(struct fill *f, const char *id, const char *cause)
{
    json_t *entry =
        json_pack("{s:s,s:s?}", "id", id, "name", json_str(json_obj(f->images, id), "name"));
    json_set_str(entry, "cause",
                 utf8_valid(cause, strlen(cause)) ? cause : "its backup cannot be read");
    json_array_append_new(f->unserved, entry);
}

static int send_image(struct fill *f, const char *id, const char *manifest, int64_t size)
{
    struct fill_send send = {.link = &f->link,
                             .dir = f->dir,
                             .image = id,
                             .manifest = manifest,
                             .refused = &f->refused,
                             .progress = show,
                             .arg = f};
    enum fill_sent outcome = fill_send(&send);
    if (outcome == FILL_NO_ANSWER) {
        f->err = send.err;
        return TSR_EUNAVAILABLE;
    }
    f->sent = f->sent || outcome == FILL_STORED || outcome == FILL_NOT_NOW;
    f->busy = f->busy || outcome == FILL_NOT_NOW;
    f->lacks_data = f->lacks_data || outcome == FILL_NOT_IN_BACKUP;
    if (outcome == FILL_STORED || send.sent_bytes > 0) {
        int64_t sent = json_int(f->filled, manifest, 0) + send.sent_bytes;
        json_set_int(f->filled, manifest, send.sent_all ? size : sent);
    }
    if (outcome == FILL_STORED) {
        json_set_bool(f->hashed, manifest, true);
        return 0;
    }
    f->no_room = f->no_room || outcome == FILL_NO_ROOM;
    if (outcome != FILL_NOT_NOW) {
        json_set_str(f->hopeless, manifest, send.err.msg);
    }
    json_set_str(json_obj(f->images, id), "cause", send.err.msg);
    note_unserved(f, id, send.err.msg);
    return 0;
}

static int fill_image(struct fill *f, const char *id, int64_t size, const char *earlier_cause)
{
    char path[128];
    json_auto_t *about = NULL;
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/replicas", id);
    int status = site_call(&f->link, "GET", path, NULL, &about, &f->err);
    if (status == 404 || (status == 200 && json_str(about, "manifest") == NULL)) {
        return 0; /* it was deleted, or its data is still to come */
    }
    if (status != 200) {
        return status < 0 ? status : f->err.code;
    }
    f->with_data++;
    f->deleted += json_bool(json_obj(f->images, id), "deleted", false);
    int whole = check_image(f, id, about);
    if (whole != 0) {
        return whole < 0 ? whole : 0;
    }
    const char *manifest = json_str_or(about, "manifest", "");
    const char *cause = json_str(f->hopeless, manifest);
    if (cause == NULL && !f->last) {
        return send_image(f, id, manifest, size);
    }
    note_unserved(f, id, cause != NULL ? cause : earlier_cause);
    return 0;
}

/* --- rounds --------------------------------------------------------------------------------- */

static int list_image(void *arg, const json_t *image)
{
    struct fill *f = arg;
    const char *id = json_str(image, "id");
    bool complete = image_status_in(image, IMAGE_COMPLETE);
    bool staged = image_status_in(image, IMAGE_UPLOADING | IMAGE_IMPORTING);
    if (id != NULL && (complete || staged) && json_obj(f->images, id) == NULL) {
        int64_t size = json_int(image, "size", 0);
        json_object_set_new(f->images, id,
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
        int status = site_call(&f->link, "GET", json_string_value(path), NULL, &page, &f->err);
        if (status != 200) {
            return status < 0 ? status : f->err.code;
        }
        const json_t *entries = json_arr(page, "deleted_images");
        for (size_t i = 0; i < json_array_size(entries); i++) {
            const json_t *image = json_obj(json_array_get(entries, i), "image");
            (void)list_image(f, image);
            json_t *listed = json_obj(f->images, json_str_or(image, "id", ""));
            if (listed != NULL) {
                json_set_bool(listed, "deleted", true);
            }
        }
        json_decref(path);
        path = json_incref(json_object_get(page, "next"));
    }
    return 0;
}

static int run_round(struct fill *f)
{
    json_auto_t *before = f->images;
    const char *id;
    json_t *image;
    f->images = tsr_need(json_object());
    (void)json_array_clear(f->unserved);
    f->sent = f->busy = false;
    tsr_assert(getrandom(&f->run, sizeof(f->run), 0) == sizeof(f->run));
    f->with_data = f->deleted = f->images_left = f->bytes_left = 0;
    int rv = list_deleted(f);
    if (rv == 0) {
        rv = site_each_image(&f->link, list_image, f, &f->err);
    }
    if (rv != 0) {
        return rv;
    }
    json_object_foreach(f->images, id, image)
    {
        int64_t size = json_int(image, "size", 0);
        const char *cause =
            json_str_or(json_obj(before, id), "cause", "no running host has kept its data");
        if ((rv = fill_image(f, id, size, cause)) != 0) {
            return rv;
        }
        f->images_left--;
        f->bytes_left -= size;
    }
    return 0;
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
        f->link.impatient = true;
        int code = site_call(&f->link, "GET", "/v1/status", NULL, &status, NULL);
        f->link.impatient = false;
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
                                .no_room = f->no_room,
                                .lacks_data = f->lacks_data};
}

int fill_run(struct site *cluster, const struct backup_dir *dir, bool quick,
             struct fill_result *out, struct err *err)
{
    struct fill f = {.dir = dir, .quick = quick};
    json_auto_t *hashed = json_object(), *hopeless = json_object(), *filled = json_object();
    json_auto_t *unserved = json_array();
    f.link = site_link_new(cluster);
    f.hashed = hashed;
    f.hopeless = hopeless;
    f.filled = filled;
    f.unserved = unserved;
    int rv = run_rounds(&f);
    observer_work_end(&f.progress);
    if (rv == 0 && json_array_size(f.unserved) == 0) {
        await_status(&f);
    }
    if (rv == 0) {
        *out = make_result(&f);
    } else {
        (void)err_set(err, rv, "%s", f.err.msg);
    }
    json_decref(f.images);
    site_link_free(&f.link);
    return rv;
}
