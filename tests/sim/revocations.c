/* When one of two hosts acknowledges a revocation, those who have lost a right ask the other host
 * as the API does: a read barrier, and the checks of tokens and of the policy. Often the link
 * breaks first, so that this host never learns of the commit. */
#include "revocations.h"

#include <stdio.h>
#include <stdlib.h>

#include "accounts.h"
#include "cluster/members/pair.h"
#include "fault.h"

struct revocation {
    struct world *w;
    struct sim_host *acknowledging, *asked;
    uint64_t index; /* of the store that has acknowledged it */
    struct meta_barrier barrier;
    void (*check)(const struct revocation *r, struct meta_view *view);
    /* of an image */
    const char *image;
    bool denied[SIM_PROJECTS];
    /* of an account */
    unsigned account;
    const struct account_loss *loss;
    struct meta_submit submit;
    struct identity *identity; /* of the host that is asked */
    bool had_right;            /* there, when the revocation was acknowledged */
};

/* It is left behind if a host dies. */
static struct revocation *revocation_new(struct sim_host *h)
{
    struct revocation *r = calloc(1, sizeof(*r));
    tsr_assert(r != NULL);
    *r = (struct revocation){.w = h->w, .acknowledging = h, .asked = &h->w->hosts[3 - h->n]};
    return r;
}

static void revocation_free(struct revocation *r)
{
    identity_free(r->identity);
    free(r);
}

/* --- asking the other host ------------------------------------------------------------------ */

static void barrier_ended(struct meta_barrier *barrier, int status)
{
    struct revocation *r = barrier->arg;
    struct cluster *cluster = r->asked->cluster;
    meta_view_auto_t *view = NULL;
    if ((status == 0 || (survivor_enabled(cluster) && pair_knows_rights(cluster))) &&
        meta_view_open(r->asked->meta, &view) == 0) {
        r->check(r, view);
    }
    revocation_free(r);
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

static void ask_other(struct revocation *r)
{
    struct world *w = r->w;
    struct sim_host *other = r->asked;
    struct consensus_pair pair;
    consensus_pair(other->consensus, &pair);
    bool unaware = pair.current && consensus_applied(other->consensus) < r->index;
    if (!w->calm && unaware && survivor_enabled(other->cluster) && world_below(w, 2) == 0) {
        lose_commit(w, r->acknowledging->n, other->n);
    }
    r->barrier = (struct meta_barrier){.loop = other->worker, .cb = barrier_ended, .arg = r};
    meta_barrier(other->meta, &r->barrier);
}

/* --- images --------------------------------------------------------------------------------- */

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

static void check_image(const struct revocation *r, struct meta_view *view)
{
    struct sim_host *h = r->asked;
    if (meta_view_index(view) > r->index) {
        return; /* a later change may have given the right back */
    }
    for (unsigned project = 0; project < SIM_PROJECTS; project++) {
        struct caller caller = member_of(project);
        json_auto_t *image = NULL;
        if (r->denied[project] &&
            image_find(view, &caller, r->image, ACT_DOWNLOAD, &image, NULL) == 0) {
            world_fail(h->w,
                       "host %u relies on its rights, and gives image %s to %s, which lost it by "
                       "index %llu",
                       h->n, r->image, caller.project_id, (unsigned long long)r->index);
        }
        h->w->pair_events[PAIR_denial] +=
            r->denied[project] && !records_deny(view, r->image, project);
    }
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
    struct revocation *r = revocation_new(h);
    r->check = check_image;
    r->image = image;
    r->index = meta_view_index(view);
    for (unsigned project = 0; project < SIM_PROJECTS; project++) {
        r->denied[project] = records_deny(view, image, project);
    }
    ask_other(r);
}

/* --- accounts ------------------------------------------------------------------------------- */

static void check_account(const struct revocation *r, struct meta_view *view)
{
    unsigned kept = account_rights(r->identity, view, r->account) & r->loss->rights;
    if (kept != 0) {
        world_fail(r->w,
                   "host %u relies on its rights, and ignores %s: account %u keeps the rights %#x",
                   r->asked->n, r->loss->name, r->account, kept);
    }
    r->w->pair_events[PAIR_lost_right] += r->had_right && meta_view_index(view) < r->index;
}

/* The acknowledging host shows that the commands do what the table says. False: its store fails. */
static bool expect_rights(struct revocation *r, unsigned expected)
{
    struct sim_host *h = r->acknowledging;
    meta_view_auto_t *view = NULL;
    if (meta_view_open(h->meta, &view) != 0) {
        return false;
    }
    struct identity *identity = account_identity(h->meta);
    unsigned rights = account_rights(identity, view, r->account) & r->loss->rights;
    identity_free(identity);
    if (rights != expected) {
        world_fail(r->w, "host %u gives account %u the rights %#x instead of %#x (%s)", h->n,
                   r->account, rights, expected, r->loss->name);
    }
    r->index = meta_view_index(view);
    return true;
}

static void account_revoked(struct meta_submit *req, int status, json_t *result,
                            const struct err *err)
{
    (void)result, (void)err;
    struct revocation *r = req->arg;
    meta_view_auto_t *view = NULL;
    if (status != 0 || !expect_rights(r, 0) || !host_runs(r->asked) ||
        meta_view_open(r->asked->meta, &view) != 0) {
        revocation_free(r);
        return;
    }
    world_note(r->w, "account %u loses rights by %s", r->account, r->loss->name);
    /* The other host accepts the tokens once more, and must not rely on that later. */
    r->identity = account_identity(r->asked->meta);
    r->had_right = (account_rights(r->identity, view, r->account) & r->loss->rights) != 0;
    ask_other(r);
}

static void submit(struct revocation *r, json_t *command, meta_submit_cb cb)
{
    struct sim_host *h = r->acknowledging;
    r->submit = (struct meta_submit){.loop = h->worker, .command = command, .cb = cb, .arg = r};
    meta_submit(h->meta, &r->submit);
}

static void account_created(struct meta_submit *req, int status, json_t *result,
                            const struct err *err)
{
    (void)result, (void)err;
    struct revocation *r = req->arg;
    if (status != 0 || !expect_rights(r, r->loss->rights)) {
        revocation_free(r);
        return;
    }
    submit(r, account_revoke(r->account, r->loss), account_revoked);
}

static void next_account(void *arg)
{
    struct world *w = arg;
    struct sim_host *h = &w->hosts[1 + world_below(w, 2)];
    if (w->calm) {
        return;
    }
    if (host_runs(h)) {
        struct revocation *r = revocation_new(h);
        r->check = check_account;
        r->account = (unsigned)world_ms(w);
        r->loss = &account_losses[world_below(w, account_loss_count)];
        submit(r, account_create(r->account, r->loss), account_created);
    }
    fault_later(w, 200, 1500, next_account, w);
}

/* Some runs with a virtual IP keep the rules of upgraded clusters. */
void revocations_start(struct world *w)
{
    if (!address_in_use(w) || choice_draw(w->seed, "survivor", 3) != 0) {
        (void)fault_order(&w->hosts[1], "setting.put",
                          json_pack("{s:s,s:s}", "name", SURVIVOR_SETTING, "value", "yes"));
    }
    fault_later(w, 200, 1500, next_account, w);
}
