/* An operator who does whatever the cluster's advice allows, and checks nothing else: destroys
 * a disk or a host as soon as the cluster can do without it, and removes the orphans that it lists.
 * The operator also adds each disk that its host does not know, as after a rollback. */
#include <stdlib.h>
#include <string.h>

#include "fault.h"
#include "owed.h"
#include "tessera/chunk/disks.h"

enum { LOOK_MS = 400, PATIENCE_MS = 6000 };

/* --- asking --------------------------------------------------------------------------------- */

typedef void (*answer_fn)(void *arg, int status, json_t *result);

struct question {
    struct cluster_call call;
    struct sim_host *via;
    answer_fn answer;
    void *arg;
};

static void answered(struct cluster_call *call, int status, json_t *result, const struct err *err)
{
    struct question *q = call->arg;
    world_note(q->via->w, "%s on host %u: %s", call->method, q->via->n,
               status == 0 ? "answered" : err->msg);
    q->answer(q->arg, status, result);
    free(q);
}

/* Takes @args. There is no answer if the host dies. */
static void ask(struct sim_host *via, const char *method, json_t *args, answer_fn answer, void *arg)
{
    struct question *q = malloc(sizeof(*q));
    tsr_assert(q != NULL);
    *q = (struct question){.via = via, .answer = answer, .arg = arg};
    q->call = (struct cluster_call){
        .loop = via->worker, .method = method, .args = args, .cb = answered, .arg = q};
    cluster_call(via->cluster, &q->call);
}

struct awaited {
    bool came;
    json_t *result;
};

static void note_answer(void *arg, int status, json_t *result)
{
    *(struct awaited *)arg = (struct awaited){true, status == 0 ? json_incref(result) : NULL};
}

json_t *operator_ask(struct sim_host *via, const char *method, json_t *args)
{
    enum { ANSWER_MS = 20000 };
    struct awaited *a = calloc(1, sizeof(*a)); /* an answer may come at any time, so it stays */
    unsigned life = via->life;
    tsr_assert(a != NULL);
    if (!host_runs(via)) {
        json_decref(args);
        return NULL;
    }
    ask(via, method, args, note_answer, a);
    for (uint64_t end_ms = world_ms(via->w) + ANSWER_MS;
         !a->came && via->up && via->life == life && world_ms(via->w) < end_ms;) {
        world_step(via->w);
    }
    return a->result;
}

bool operator_decides(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        each_disk(d, &w->hosts[n])
        {
            if (!d->h->gone && d->plan == SIM_DISK_LEAVES) {
                return true;
            }
        }
    }
    return w->retiring;
}

/* --- disks ---------------------------------------------------------------------------------- */

static void disk_changed(void *arg, int status, json_t *result)
{
    struct sim_disk *d = arg;
    (void)status;
    (void)result;
    d->asked_life = 0;
}

static void disk_removed(void *arg, int status, json_t *result)
{
    struct sim_disk *d = arg;
    disk_changed(d, status, result);
    if (status == 0 && d->plan == SIM_DISK_LEAVES) {
        d->plan = SIM_DISK_STAYS;
        d->in_settings = false;
        owed_destroy(d, "disk.remove");
    }
}

static void change_disk(struct sim_disk *d, const char *method, const char *flag, answer_fn answer)
{
    json_t *args = json_pack("{s:s}", "path", d->root);
    if (flag != NULL) {
        json_object_set_new(args, flag, json_true());
    }
    d->asked_life = d->h->life;
    ask(d->h, method, args, answer, d);
}

/* After many refusals the operator may accept the loss, but keeps the disk, and adds it again when
 * it works. */
static void retire_disk(struct sim_disk *d, const struct disk_info *info)
{
    struct world *w = d->h->w;
    if (info == NULL || world_ms(w) > d->plan_ms + PATIENCE_MS) {
        d->plan = SIM_DISK_STAYS;
        if (info != NULL && info->state >= DISK_MISSING && world_below(w, 2) == 0) {
            change_disk(d, "disk.remove", "accept_data_loss", disk_changed);
        }
    } else if (info->state >= DISK_DRAINED) {
        change_disk(d, "disk.remove", NULL, disk_removed);
    } else if (!info->draining) {
        change_disk(d, "disk.drain", NULL, disk_changed);
    }
}

static void tend_disk(struct sim_disk *d)
{
    const struct disk_info *info = sim_disk_listed(d);
    if (d->gone && info != NULL) {
        change_disk(d, "disk.remove", "accept_data_loss", disk_changed);
    } else if (d->plan == SIM_DISK_LEAVES) {
        retire_disk(d, info);
    } else if (!d->gone && !d->away && info == NULL) {
        change_disk(d, d->adopted ? "disk.adopt" : "disk.add", "host_is_off", disk_changed);
    } else if (!d->gone && info != NULL && info->draining) {
        change_disk(d, "disk.drain", "cancel", disk_changed);
    }
}

void operator_tend_disks(void *arg)
{
    struct world *w = arg;
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        for (unsigned i = 0; host_runs(h) && i < h->disk_count; i++) {
            if (h->disks[i].asked_life != h->life) {
                tend_disk(&h->disks[i]);
            }
        }
    }
    fault_later(w, LOOK_MS / 2, LOOK_MS, operator_tend_disks, w);
}

/* The first disk stays, because a host whose list of disks is rolled back may need it to start. */
bool operator_retire_disk(struct sim_disk *d)
{
    if (d == d->h->disks || d->plan != SIM_DISK_STAYS || d->h->w->retiring) {
        return false;
    }
    d->plan = SIM_DISK_LEAVES;
    d->plan_ms = world_ms(d->h->w);
    return true;
}

/* --- hosts ---------------------------------------------------------------------------------- */

void operator_destroy_host(struct sim_host *h, const char *advice)
{
    each_disk(d, h)
    {
        owed_destroy(d, advice);
    }
}

static bool may_lose_host(struct world *w)
{
    return w->host_count < SIM_HOSTS_MAX && hosts_live(w) >= 3 && w->damaged == 0 &&
           fault_all_run(w);
}

struct draining {
    struct sim_host *h;
    uint64_t until_ms;
    bool over;
};

/* The disks of a host that may merely stop can still have orphans, and the command says so. */
static void drain_shown(void *arg, int status, json_t *result)
{
    struct draining *d = arg;
    struct world *w = d->h->w;
    if (!d->over && status == 0 && json_bool(result, "may_stop", false) &&
        json_bool(result, "may_remove", false) && may_lose_host(w)) {
        d->over = true;
        w->retiring = false;
        operator_destroy_host(d->h, "host.drain.show");
        host_replace(d->h);
    }
}

static void watch_drain(void *arg)
{
    struct draining *d = arg;
    struct world *w = d->h->w;
    struct sim_host *via = host_any(w);
    if (d->over) {
        return;
    }
    d->over = world_ms(w) > d->until_ms;
    w->retiring = !d->over;
    if (via != NULL && d->over) {
        (void)fault_order(via, "host.drain",
                          json_pack("{s:s,s:b}", "host", d->h->name, "drain", 0));
    } else if (via != NULL) {
        ask(via, "host.drain.show", json_pack("{s:s}", "host", d->h->name), drain_shown, d);
    }
    fault_later(w, LOOK_MS, LOOK_MS, watch_drain, d);
}

static bool drain_host(struct sim_host *h)
{
    struct draining *d = malloc(sizeof(*d)); /* an answer may come at any time, so it stays */
    tsr_assert(d != NULL);
    *d = (struct draining){.h = h, .until_ms = world_ms(h->w) + PATIENCE_MS};
    (void)fault_order(h, "host.drain", json_pack("{s:s,s:b}", "host", h->name, "drain", 1));
    watch_drain(d);
    return true;
}

static void stop_checked(void *arg, int status, json_t *result)
{
    struct sim_host *h = arg;
    if (status == 0 && json_bool(result, "ok", false) && !h->w->calm) {
        (void)fault_crash(h, SIM_FS_KEEP);
    }
}

bool fault_advice(struct sim_host *h)
{
    struct world *w = h->w;
    unsigned way = (unsigned)world_below(w, 6);
    if (!host_runs(h) || operator_decides(w)) {
        return false;
    }
    if (way == 0) {
        ask(h, "host.stop_check", json_pack("{s:s}", "host", h->name), stop_checked, h);
        return true;
    }
    if (way <= 3 && may_lose_host(w)) {
        return way == 1 ? fault_retire(h) : drain_host(h);
    }
    return operator_retire_disk(sim_disk_any(h));
}

/* --- orphans -------------------------------------------------------------------------------- */

struct listing {
    struct sim_host *h;
    uint64_t began_ms;
    json_t *result;
};

static void remove_orphans(void *arg)
{
    struct listing *l = arg;
    struct sim_host *via = host_any(l->h->w);
    json_t *orphan;
    size_t i;
    if (via != NULL) {
        json_array_foreach(json_arr(l->result, "manifests"), i, orphan)
        {
            owed_release(via->w, json_str_or(orphan, "manifest", "?"), l->began_ms);
        }
        if (json_int(l->result, "chunks", 0) > 0) {
            owed_release_loose(l->h);
        }
        (void)fault_order(via, "orphans.remove_listed",
                          json_pack("{s:i,s:s}", "host", (int)l->h->n, "listing",
                                    json_str_or(l->result, "listing", "")));
    }
    json_decref(l->result);
    free(l);
}

/* `orphans --remove --force` for a host that is off. */
static bool order_removal(struct sim_host *h)
{
    struct sim_host *via = host_leader(h->w);
    if (via == NULL || h->up) {
        return false;
    }
    owed_release_all(h);
    return fault_order(via, "orphans.remove", json_pack("{s:[i]}", "hosts", (int)h->n));
}

/* Some time passes, in which disks may return and the same bytes may be uploaded again. */
static void orphans_listed(void *arg, int status, json_t *result)
{
    struct listing *l = arg;
    if (status != 0 || json_bool(result, "stale", false)) {
        free(l);
        return;
    }
    l->result = json_incref(result);
    fault_later(l->h->w, 1, 3000, remove_orphans, l);
}

bool fault_orphans(struct sim_host *h)
{
    if (!host_runs(h)) {
        return order_removal(h);
    }
    struct listing *l = malloc(sizeof(*l)); /* left behind if the host dies */
    tsr_assert(l != NULL);
    *l = (struct listing){.h = h, .began_ms = world_ms(h->w)};
    ask(h, "orphans.list", json_pack("{s:i,s:s}", "host", (int)h->n, "after", ""), orphans_listed,
        l);
    return true;
}
