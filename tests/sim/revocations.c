/* When one of two hosts acknowledges a revocation, its store says which projects may no longer
 * download the image. These then ask the other host as the API does: a read barrier, and the
 * policy. Often the link breaks first, so that this host never learns of the commit. */
#include "revocations.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster/members/pair.h"
#include "fault.h"

struct revocation {
    struct sim_host *asked;
    const char *image;
    uint64_t index; /* of the store that has acknowledged it */
    bool denied[SIM_PROJECTS];
    struct meta_barrier barrier;
};

static struct caller member_of(unsigned project)
{
    struct caller caller = *sim_caller();
    caller.local_admin = false;
    caller.roles = ROLE_MEMBER | ROLE_READER;
    (void)snprintf(caller.project_id, sizeof(caller.project_id), "m%u", project);
    return caller;
}

/* By the applied records alone. */
static bool records_deny(struct meta_view *view, const char *id, unsigned project)
{
    struct caller caller = member_of(project);
    json_auto_t *image = NULL, *member = NULL;
    if (meta_image_get(view, id, &image) != 0) {
        return true;
    }
    bool is_member = meta_member_get(view, id, caller.project_id, &member) == 0;
    return policy_image(&caller, ACT_DOWNLOAD, image, is_member, NULL) != 0;
}

static void check_denials(const struct revocation *r)
{
    struct sim_host *h = r->asked;
    meta_view_auto_t *view = NULL;
    if (meta_view_open(h->meta, &view) != 0 || meta_view_index(view) > r->index) {
        return; /* a later change may have given the right back */
    }
    for (unsigned project = 0; project < SIM_PROJECTS; project++) {
        struct caller caller = member_of(project);
        json_auto_t *image = NULL;
        if (r->denied[project] &&
            image_find(view, &caller, r->image, ACT_DOWNLOAD, &image, NULL) == 0) {
            world_fail(h->w,
                       "host %u is in step, and gives image %s to %s, which lost it by index %llu",
                       h->n, r->image, caller.project_id, (unsigned long long)r->index);
        }
        h->w->pair_events[PAIR_denial] +=
            r->denied[project] && !records_deny(view, r->image, project);
    }
}

static void barrier_ended(struct meta_barrier *barrier, int status)
{
    struct revocation *r = barrier->arg;
    struct cluster *cluster = r->asked->cluster;
    if (status == 0 || (survivor_enabled(cluster) && pair_in_step(cluster))) {
        check_denials(r);
    }
    free(r);
}

static void link_returns(void *arg)
{
    net_heal(arg);
}

static void lose_commit(struct world *w, unsigned from, unsigned to)
{
    world_note(w, "the link breaks right after a revocation");
    net_cut(w, from, to, true);
    net_cut(w, to, from, true);
    w->lost[from][to] = w->connection[from][to];
    fault_later(w, 1200, 2000, link_returns, w);
}

void revocations_acknowledged(struct sim_host *h, enum sim_op op, const char *image)
{
    struct world *w = h->w;
    bool revokes =
        op == OP_member_remove || op == OP_visibility || op == OP_deactivate || op == OP_delete;
    if (!w->pair || !revokes) {
        return;
    }
    struct sim_host *other = &w->hosts[3 - h->n];
    meta_view_auto_t *view = NULL;
    if (!host_runs(other) || meta_view_open(h->meta, &view) != 0) {
        return;
    }
    struct revocation *r = calloc(1, sizeof(*r)); /* left behind if the host dies */
    tsr_assert(r != NULL);
    *r = (struct revocation){.asked = other, .image = image, .index = meta_view_index(view)};
    for (unsigned project = 0; project < SIM_PROJECTS; project++) {
        r->denied[project] = records_deny(view, image, project);
    }
    struct consensus_pair pair;
    consensus_pair(other->consensus, &pair);
    bool unaware = pair.current && consensus_applied(other->consensus) < r->index;
    if (!w->calm && unaware && survivor_enabled(other->cluster) && world_below(w, 2) == 0) {
        lose_commit(w, h->n, other->n);
    }
    r->barrier = (struct meta_barrier){.loop = other->worker, .cb = barrier_ended, .arg = r};
    meta_barrier(other->meta, &r->barrier);
}

/* Some runs with a virtual IP keep the rules of upgraded clusters. */
void revocations_start(struct world *w)
{
    if (w->hosts[1].endpoint == NULL || w->seed % 4 != 0) {
        (void)fault_order(&w->hosts[1], "setting.put",
                          json_pack("{s:s,s:s}", "name", SURVIVOR_SETTING, "value", "yes"));
    }
}
