/* Copies one image: creates it, transfers its data, merges its state, and last records its origin
 * and age. If a run ends early, the next one continues with that image at the same step. */
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/data.h"
#include "agents/copy/migrate/pairs.h"
#include "agents/copy/migrate/state.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/client/checksum.h"
#include "tessera/client/format.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/retry.h"
#include "tessera/model/image_status.h"
#include "tessera/sys/clock.h"

enum { SENDING_MS = 35000, POLL_MS = 250, LISTED_MS = 600000 };
enum { CLOCK_SKEW_US = 300 * 1000 * 1000 };
enum { RESERVE_BYTES = 64 << 20 /* each host keeps them free */ };

int migration_code(int status)
{
    return status < 0 ? status : status < 300 ? 0 : TSR_EINVAL;
}

int migration_read(struct site_link *link, const char *id, json_t **image_out, struct err *err)
{
    char path[128];
    struct err why = {0};
    *image_out = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    int status = site_call(link, "GET", path, NULL, image_out, &why);
    if (status >= 0 && status < 300 && !str_ieq(json_str_or(*image_out, "id", ""), id)) {
        status = err_set(&why, TSR_EPROTO, "%s does not answer with the image", link->site->name);
    }
    if (status < 0 || status >= 300) {
        json_decref(*image_out);
        *image_out = NULL;
        if (status != 404 && err != NULL) {
            *err = why;
        }
    }
    return status == 404 ? 0 : migration_code(status);
}

/* --- data ----------------------------------------------------------------------------------- */

/* An upload that was interrupted a moment ago may still count as running. */
static int await_end(struct worker *w, const char *id, struct err *err)
{
    for (unsigned ms = 0; ms < SENDING_MS; ms += POLL_MS) {
        json_auto_t *image = NULL;
        int rv = migration_read(&w->target, id, &image, err);
        bool waits = rv == 0 && !image_status_in(image, IMAGE_QUEUED);
        if (!waits) {
            return rv;
        }
        retry_pause(POLL_MS);
    }
    return err_set(err, TSR_ECONFLICT, "another client is sending its data to Tessera");
}

static int bring_data(struct worker *w, const json_t *image, bool created, struct err *err)
{
    const char *id = json_str_or(image, "id", "");
    bool again = true;
    struct retry retry = retry_begin(RETRY_WHOLE_IMAGE);
    int rv;
    do {
        *err = (struct err){0};
        rv = retry.repeated > 0 || !created ? await_end(w, id, err) : 0;
        if (rv == 0) {
            rv = data_copy(&w->source, &w->target, image, &w->m->sent, &again, err);
        }
    } while (rv != 0 && again && !interrupt_came() && retry_again(&retry, rv));
    return rv;
}

/* --- all else ------------------------------------------------------------------------------- */

static int create(struct worker *w, const json_t *original, json_t **out, struct err *err)
{
    int rv = pairs_refresh(w, err);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *copied = state_to_copy(original, original, NULL);
    json_auto_t *body = metadata_of(copied, w->projects);
    (void)json_object_set(body, "id", json_object_get(original, "id"));
    (void)json_object_del(body, ""); /* only a patch can add a nameless property */
    int status = site_call(&w->target, "POST", "/v2/images?stored_before=true", body, out, err);
    if (status != 201) {
        json_decref(*out);
        *out = NULL;
        return status == 409 ? TSR_EEXIST : migration_code(status);
    }
    /* The defaults that Tessera has filled in are no changes of its users. */
    json_auto_t *made = merge_state(*out, NULL);
    json_object_update_existing(made, copied);
    json_set_str(made, "created_at", json_str(original, "created_at"));
    json_set_str(made, STATE_GENERATION, json_str(w->m->history, "generation"));
    state_complete_base(made, w->projects, NULL);
    json_auto_t *record = json_pack("{s:s,s:O}", "source", w->m->source_id, "image", made);
    return state_store_base(&w->target, json_str_or(original, "id", ""), record, err);
}

/* Takes created_at from the image @made, and updated_at from @changed. */
static int set_origin(struct worker *w, const json_t *made, const json_t *changed, struct err *err)
{
    char path[128];
    json_auto_t *body = json_pack("{s:s}", "from", w->m->source.origin);
    json_set_str(body, "created_at", json_str(made, "created_at"));
    json_set_str(body, "updated_at", json_str(changed, "updated_at"));
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/origin", json_str_or(made, "id", ""));
    return migration_code(site_call(&w->target, "PUT", path, body, NULL, err));
}

/* --- merging -------------------------------------------------------------------------------- */

/* A Glance does not say that it was restored, but one image proves it for all. The survey compares
 * the changed images before the run merges any. */
static int plan_with_record(struct worker *w, const json_t *original, const json_t *local,
                            const json_t *record, struct state_merge *out, struct err *err)
{
    const json_t *base = json_obj(record, "image");
    bool merged_before = json_str(base, "updated_at") != NULL;
    struct rewind rewind = state_rewind(base, w->m->history, original);
    if (rewind.older) {
        atomic_store(&w->m->rolled_back, true);
    } else if (merged_before && atomic_load(&w->m->rolled_back)) {
        rewind.restored = true;
    }
    int rv = state_merge_plan(w, original, local, base, rewind, out, err);
    if (rv != 0 || !merged_before || rewind.restored || rewind.older) {
        return rv;
    }
    rv = state_find_returned_member(&w->source, json_str_or(original, "id", ""), base, out->copied,
                                    json_int(record, "at", 0) - CLOCK_SKEW_US, &rewind.restored,
                                    err);
    if (rv != 0 || !rewind.restored) {
        return rv;
    }
    state_merge_free(out);
    return state_merge_plan(w, original, local, base, rewind, out, err);
}

/* *record_out is the record of the merge base. It is NULL unless an earlier run has copied this
 * very image. */
static int plan_merge(struct worker *w, const json_t *original, const json_t *local,
                      json_t **record_out, struct state_merge *out, struct err *err)
{
    json_auto_t *record = NULL;
    int rv = state_read_base(&w->target, json_str_or(original, "id", ""), &record, err);
    bool copied = !json_bool(record, "promoted", false) &&
                  step_same_text(json_obj(record, "image"), original, "created_at");
    json_decref(*record_out);
    *record_out = copied ? json_incref(record) : NULL;
    return rv == 0 ? plan_with_record(w, original, local, *record_out, out, err) : rv;
}

int migration_close(struct worker *w, const char *id, struct err *err)
{
    json_auto_t *original = NULL, *local = NULL, *record = NULL;
    state_merge_auto_t merge = {0};
    int rv;
    if ((rv = migration_read(&w->target, id, &local, err)) != 0 ||
        (rv = migration_read_original(w, id, &original, err)) != 0 || local == NULL ||
        original == NULL) {
        return rv;
    }
    rv = plan_merge(w, original, local, &record, &merge, err);
    return rv == 0 && record != NULL ? state_merge_close(w, local, &merge, record, err) : rv;
}

static void note_merge(struct item *i, const json_t *original, const json_t *local,
                       const struct state_merge *merge)
{
    if (merge->conflict != MERGE_CLEAN) {
        i->conflict = merge->conflict;
    }
    if (i->step == STEP_NEW || i->step == STEP_DATA) {
        return;
    }
    i->widened = merge_widens(merge->unclosed, merge->want);
    bool differs =
        !json_equal(merge->have, merge->want) || !json_equal(merge->unclosed, merge->want);
    bool same_age = step_same_text(original, local, "created_at") &&
                    step_same_text(original, local, "updated_at");
    if (differs || !(merge->ours_later || same_age)) {
        i->step = STEP_CHANGED;
    } else {
        i->step = same_age && json_equal(merge->have, merge->theirs) ? STEP_SAME : STEP_KEPT;
    }
}

static int merge_image(struct worker *w, struct item *i, const json_t *original,
                       const json_t *local, struct err *err)
{
    json_auto_t *record = NULL, *newer = NULL;
    state_merge_auto_t merge = {0};
    int rv = plan_merge(w, original, local, &record, &merge, err);
    /* @original may be from before the change that has closed the copy, and would open it again. */
    if (rv == 0 && merge.unclosed != merge.have &&
        (rv = migration_read_original(w, i->id, &newer, err)) == 0) {
        if (newer == NULL) {
            return err_set(err, TSR_ENOENT, "it was deleted in Glance meanwhile");
        }
        original = newer;
        state_merge_free(&merge);
        rv = plan_merge(w, original, local, &record, &merge, err);
    }
    if (rv != 0) {
        return rv;
    }
    note_merge(i, original, local, &merge);
    rv = state_merge_apply(w, i->id, &merge, json_obj(record, "image"), err);
    bool unchanged = (i->step == STEP_SAME || i->step == STEP_KEPT) && !i->old_origin;
    bool awaits_data = metadata_has_data(original) && !metadata_has_data(local);
    if (rv != 0 || unchanged || awaits_data) {
        return rv;
    }
    bool changed_here = i->step == STEP_KEPT || !json_equal(merge.want, merge.theirs);
    return set_origin(w, original, changed_here && merge.ours_later ? local : original, err);
}

static int tell_differences(const struct item *i, const struct state_merge *merge, struct err *err)
{
    char names[160];
    json_auto_t *patch = metadata_patch(merge->have, merge->want);
    metadata_differences(patch, names, sizeof(names));
    if (merge->conflict != MERGE_CLEAN) {
        return err_set(err, TSR_ECONFLICT, "%s", merge_conflict_text(merge->conflict));
    }
    if (merge_is_shared(merge->have) && merge_is_shared(merge->want) &&
        !json_equal(json_obj(merge->have, STATE_MEMBERS), json_obj(merge->want, STATE_MEMBERS))) {
        return err_set(err, TSR_ECONFLICT, "its members differ");
    }
    if (i->step != STEP_CHANGED) {
        return 0;
    }
    return err_set(err, TSR_ECONFLICT, "it differs: %s",
                   names[0] != '\0' ? names : "when it was made or changed");
}

/* --- an image ------------------------------------------------------------------------------- */

/* Makes an empty copy take data again. *local: the image as it is afterwards. */
static int requeue(struct worker *w, const struct item *i, json_t **local, struct err *err)
{
    char path[128];
    if (!i->data_seen) {
        return err_set(err, TSR_ECONFLICT,
                       "it is empty in Tessera, and Glance sends no valid data");
    }
    json_auto_t *body = json_pack("{s:i}", "size", 0);
    (void)snprintf(path, sizeof(path), "/v1/images/%s/requeue", i->id);
    int rv = migration_code(site_call(&w->target, "POST", path, body, NULL, err));
    if (rv != 0) {
        return err_wrap(err, rv, "its empty copy cannot be replaced");
    }
    json_decref(*local);
    return migration_read(&w->target, i->id, local, err);
}

/* Creates the image if necessary. *local: the image as it is afterwards. */
static int bring(struct worker *w, struct item *i, const json_t *original, json_t **local,
                 struct err *err)
{
    int rv = i->step == STEP_NEW ? create(w, original, local, err) : 0;
    bool created = i->step == STEP_NEW && rv == 0;
    if (rv == TSR_EEXIST) { /* an earlier attempt of this call has made it, or it was deleted */
        struct err why = *err;
        rv = migration_read(&w->target, i->id, local, err);
        if (rv == 0 && *local == NULL) {
            *err = why;
            return TSR_EEXIST;
        }
        i->step = step_decide(original, *local, w->projects);
        if (rv != 0) {
            return rv;
        }
        rv = step_refuse(i->step, err);
    }
    if (rv != 0) {
        return rv;
    }
    if (i->step == STEP_DATA && metadata_has_data(*local)) {
        rv = requeue(w, i, local, err);
        if (rv != 0) {
            return rv;
        }
    }
    bool data = metadata_has_data(original) && *local != NULL && !metadata_has_data(*local);
    /* The owner and the readers must be right before the data arrives. */
    if (data && !created && (rv = merge_image(w, i, original, *local, err)) != 0) {
        return rv;
    }
    /* The origin tells the hosts to keep data that is odd but safe. */
    if (data && (rv = set_origin(w, *local, *local, err)) != 0) {
        return rv;
    }
    if (data) {
        rv = bring_data(w, original, created, err);
        if (rv != 0) {
            return rv;
        }
        json_decref(*local);
        rv = migration_read(&w->target, i->id, local, err);
        if (rv != 0) {
            return rv;
        }
    }
    if (*local == NULL) {
        return err_set(err, TSR_ENOENT, "somebody deleted it in Tessera meanwhile");
    }
    if (data && !(metadata_has_data(*local) && checksum_same(original, *local))) {
        return err_set(err, TSR_ECONFLICT, "Tessera does not show the data that was sent");
    }
    return 0;
}

/* A Glance answers only some fifty calls a second. So the list serves for an image that is still
 * the same in Tessera, and for a while for one whose data is missing. */
static int read_original(struct worker *w, struct item *i, const json_t *local, json_t **out,
                         struct err *err)
{
    json_auto_t *listed = i->listed != NULL ? json_parse(i->listed, strlen(i->listed)) : NULL;
    bool recent = i->step != STEP_SAME && clock_now_ms() - w->m->listed_ms < LISTED_MS;
    if (listed != NULL && (recent || step_decide(listed, local, w->projects) == STEP_SAME)) {
        *out = json_incref(listed);
        return 0;
    }
    return migration_read_original(w, i->id, out, err);
}

int migration_compare(struct worker *w, struct item *i, struct err *err)
{
    json_auto_t *original = NULL, *local = NULL, *record = NULL;
    state_merge_auto_t merge = {0};
    int rv;
    if ((rv = migration_read(&w->target, i->id, &local, err)) != 0 ||
        (rv = read_original(w, i, local, &original, err)) != 0 || original == NULL ||
        local == NULL) {
        return rv;
    }
    rv = plan_merge(w, original, local, &record, &merge, err);
    if (rv != 0) {
        return rv;
    }
    note_merge(i, original, local, &merge);
    return tell_differences(i, &merge, err);
}

static int take_step(struct worker *w, struct item *i, const json_t *original, json_t **local,
                     struct err *err)
{
    i->step = step_decide(original, *local, w->projects);
    int rv = step_refuse(i->step, err);
    if (rv != 0) {
        return rv;
    }
    rv = bring(w, i, original, local, err);
    if (rv != 0) {
        return rv;
    }
    return merge_image(w, i, original, *local, err);
}

/* Removes a new image without data again, if the reason is that Glance has deleted it. The upload
 * of this run must have ended, or it would count as a user's. */
static bool undo_creation(struct worker *w, const char *id)
{
    json_auto_t *original = NULL;
    return migration_read_original(w, id, &original, NULL) == 0 && original == NULL &&
           await_end(w, id, NULL) == 0 && migration_remove(w, id, NULL) == 0;
}

static int copy_once(struct worker *w, struct item *i, struct err *err)
{
    json_auto_t *original = NULL, *local = NULL;
    int rv = i->step != STEP_NEW ? migration_read(&w->target, i->id, &local, err) : 0;
    if (rv != 0 || (rv = read_original(w, i, local, &original, err)) != 0) {
        return rv;
    }
    if (original == NULL) {
        return err_set(err, TSR_ENOENT, "it was deleted in Glance meanwhile");
    }
    rv = take_step(w, i, original, &local, err);
    if (rv != 0 && local != NULL && !metadata_has_data(local) && i->conflict != MERGE_OWNER) {
        if (i->step == STEP_NEW && undo_creation(w, i->id)) {
            rv = err_set(err, TSR_ENOENT, "it was deleted in Glance meanwhile");
        } else {
            /* When Glance deletes it, a later run knows that it came from there. */
            (void)set_origin(w, local, local, NULL);
        }
    }
    return rv;
}

/* --- trouble -------------------------------------------------------------------------------- */

int64_t migration_room(struct migration *m, struct site_link *target)
{
    json_auto_t *status = NULL;
    json_t *host;
    int64_t room = 0, hosts = 0;
    size_t i;
    int got = site_call(target, "GET", "/v1/status", NULL, &status, NULL);
    json_array_foreach(got == 200 ? json_arr(status, "hosts") : NULL, i, host)
    {
        int64_t available = json_int(host, "available_bytes", -1);
        room += available > RESERVE_BYTES ? available - RESERVE_BYTES : 0;
        hosts += available >= 0;
    }
    int64_t replicas = m->replicas < hosts ? m->replicas : hosts;
    return replicas > 0 ? room / replicas : -1;
}

/* Does the service fail whatever it is asked for? Then the image is not the reason. */
static bool is_gone(struct site_link *link, const char *path, struct err *err)
{
    int status = site_call(link, "GET", path, NULL, NULL, err);
    return status < 0 || status >= 500 || status == 429;
}

static bool target_is_gone(const struct worker *w, struct err *err)
{
    struct site_link link = w->target;
    link.impatient = true; /* comes_back does the waiting */
    return is_gone(&link, "/health/write", err);
}

/* Tessera takes no changes for a moment when its leader dies. */
static bool comes_back(struct worker *w, struct err *err)
{
    struct retry retry = retry_begin(RETRY_FAILOVER);
    while (!interrupt_came() && retry_again(&retry, TSR_EUNAVAILABLE)) {
        if (!target_is_gone(w, err)) {
            return true;
        }
    }
    return false;
}

static void stop(struct migration *m, const struct err *why)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    (void)pthread_mutex_lock(&lock);
    if (!atomic_load(&m->stopped)) {
        m->stopped_by = *why;
        atomic_store(&m->stopped, true);
    }
    (void)pthread_mutex_unlock(&lock);
}

void migration_stop_without_source(struct worker *w)
{
    struct err why = {0};
    if (is_gone(&w->source, "/v2/images?limit=1", &why)) {
        stop(w->m, &why);
    }
}

void migration_stop_without_sites(struct worker *w)
{
    struct err why = {0};
    if (target_is_gone(w, &why) && !comes_back(w, &why)) {
        stop(w->m, &why);
    } else {
        migration_stop_without_source(w);
    }
}

/* Says so if there is no room for an image. It is asked only after one was too large. */
static bool lacks_room(struct worker *w, const struct item *i, struct err *err)
{
    char size[32], left[32];
    int64_t room = migration_room(w->m, &w->target);
    atomic_store(&w->m->room_left, room >= 0 ? room : INT64_MAX);
    if (room < 0 || i->size <= room) {
        return false;
    }
    format_bytes(i->size, size);
    format_bytes(room, left);
    (void)err_set(err, TSR_ETOOBIG, "it has %s, and Tessera has room for %s", size, left);
    return true;
}

int migration_copy(struct worker *w, struct item *i, struct err *err)
{
    struct err why = {0};
    if (migration_to_copy(i) && i->size > atomic_load(&w->m->room_left) && lacks_room(w, i, err)) {
        return TSR_ETOOBIG; /* no trace of it is left in Tessera */
    }
    int rv = copy_once(w, i, err);
    if (rv != 0 && target_is_gone(w, &why)) {
        if (comes_back(w, &why)) {
            *err = (struct err){0};
            rv = copy_once(w, i, err);
        } else {
            stop(w->m, &why);
        }
    }
    if (rv != 0) {
        migration_stop_without_source(w);
    }
    if (rv != 0 && !atomic_load(&w->m->stopped) && migration_to_copy(i)) {
        (void)lacks_room(w, i, err);
    }
    return rv;
}
