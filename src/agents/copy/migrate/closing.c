#include "agents/copy/migrate/closing.h"

#include <string.h>

#include "agents/copy/migrate/pairs.h"
#include "agents/copy/migrate/state.h"
#include "tessera/base/assert.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/client/retry.h"
#include "tessera/sys/clock.h"

enum { NAP_MS = 20 };

struct pass {
    struct closing *c;
    struct worker w;
    json_t *ids;    /* of all copies */
    json_t *copies; /* {id: what the list shows of its access}, until the source has listed it */
    json_t *open;   /* [id]: the lists show that these are too open */
    json_t *shared; /* [id]: only their members can show it */
};

static json_t *access_of(const json_t *image, const json_t *projects)
{
    json_auto_t *listed = tsr_need(json_pack("{s:n,s:n,s:n}", "owner", "status", "visibility"));
    json_object_update_existing(listed, (json_t *)(uintptr_t)image);
    return merge_state(listed, projects);
}

static int note_copy(void *arg, const json_t *image)
{
    struct pass *p = arg;
    const char *id = json_str_or(image, "id", "");
    if (json_object_get(p->ids, id) != NULL) {
        json_object_set_new(p->copies, id, access_of(image, NULL));
    }
    return 0;
}

static int note_original(void *arg, const json_t *image)
{
    struct pass *p = arg;
    const char *id = json_str_or(image, "id", "");
    const json_t *have = json_obj(p->copies, id);
    if (have == NULL) {
        return 0;
    }
    json_auto_t *theirs = access_of(image, p->w.projects), *closed = merge_closed(have, theirs);
    if (!json_equal(have, closed)) {
        json_array_append_new(p->open, json_string(id));
    } else if (merge_is_shared(have)) {
        json_array_append_new(p->shared, json_string(id));
    }
    json_object_del(p->copies, id);
    return 0;
}

static int compare_lists(struct pass *p, struct err *err)
{
    const char *id;
    json_t *have;
    int rv = p->c->list_copies(&p->w, p->ids, err);
    if (rv != 0 || json_object_size(p->ids) == 0) {
        return rv;
    }
    if ((rv = pairs_refresh(&p->w, err)) != 0 ||
        (rv = site_each_image(&p->w.target, note_copy, p, err)) != 0 ||
        (rv = migration_each_original(&p->w, note_original, p, err)) != 0) {
        return rv;
    }
    json_object_foreach(p->copies, id, have)
    {
        if (p->c->follows_deletions && image_status_in(have, IMAGE_ACTIVE)) {
            json_array_append_new(p->open, json_string(id));
        }
    }
    return 0;
}

/* Most shared images have no members, and then the source need not be asked. */
static int close_if_member_left(struct worker *w, const struct closing *c, const char *id,
                                struct err *err)
{
    json_auto_t *ours = NULL, *theirs = NULL;
    const char *project;
    json_t *answer;
    int rv = state_read_members(&w->target, id, &ours, err);
    if (rv != 0 || json_object_size(ours) == 0) {
        return rv;
    }
    (void)state_read_members(&w->source, id, &theirs, err); /* `close` meets a failure again */
    json_object_foreach(theirs, project, answer)
    {
        json_object_del(ours, metadata_project(w->projects, project));
    }
    return json_object_size(ours) > 0 ? c->close(w, id, err) : 0;
}

/* A repeated pass does not wait for a side, so its failures are no reason to end the run. */
static bool is_side_gone(struct pass *p, int failure, struct err *why)
{
    struct migration *m = p->c->m;
    if (p->w.source.impatient) {
        return failure == TSR_ECONNECT || failure == TSR_ETIMEOUT;
    }
    migration_stop_without_sites(&p->w);
    if (atomic_load(&m->stopped)) {
        (void)err_set(why, TSR_EUNAVAILABLE, "%s", m->stopped_by.msg);
    }
    return atomic_load(&m->stopped);
}

/* A failure of one image must not leave the others open, unless a side does not answer at all. */
static int close_each(struct pass *p, const json_t *ids, struct err *err)
{
    for (size_t n = 0; n < json_array_size(ids) && !atomic_load(&p->c->ended); n++) {
        const char *id = json_string_value(json_array_get(ids, n));
        struct err why = {0};
        int rv = ids == p->shared ? close_if_member_left(&p->w, p->c, id, &why)
                                  : p->c->close(&p->w, id, &why);
        if (rv != 0 && is_side_gone(p, rv, &why)) {
            *err = why;
            return why.code;
        }
    }
    return 0;
}

static int run_pass(struct closing *c, bool impatient, struct err *err)
{
    json_auto_t *ids = json_object(), *copies = json_object();
    json_auto_t *open = json_array(), *shared = json_array();
    struct pass p = {.c = c,
                     .w = migration_worker(c->m),
                     .ids = ids,
                     .copies = copies,
                     .open = open,
                     .shared = shared};
    p.w.source.impatient = p.w.target.impatient = impatient;
    int rv = compare_lists(&p, err);
    if (rv == 0 && (rv = close_each(&p, open, err)) == 0) {
        rv = close_each(&p, shared, err);
    }
    migration_worker_free(&p.w);
    return rv;
}

int closing_pass(struct closing *c, struct err *err)
{
    return run_pass(c, false, err);
}

/* If a pass fails, the run's own requests fail too, or the next pass succeeds. */
static void repeat(struct work *work)
{
    struct closing *c = container_of(work, struct closing, work);
    for (uint64_t last = clock_now_ms(); !atomic_load(&c->ended); retry_pause(NAP_MS)) {
        if (clock_now_ms() - last >= (uint64_t)c->every_ms) {
            struct err ignored = {0};
            (void)run_pass(c, true, &ignored);
            last = clock_now_ms();
        }
    }
}

void closing_start(struct closing *c)
{
    tsr_assert(c->pool == NULL);
    tsr_assert(thread_pool_new("closing", 1, &c->pool) == 0);
    c->work = (struct work){.run = repeat};
    pool_submit(c->pool, &c->work);
}

void closing_stop(struct closing *c)
{
    if (c->pool == NULL) {
        return;
    }
    atomic_store(&c->ended, true);
    thread_pool_free(c->pool);
    c->pool = NULL;
    atomic_store(&c->ended, false);
}
