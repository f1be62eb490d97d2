/* What a cluster can lose: the pure computation, against a model that knows nothing of sets and
 * groups. An operator follows its advice through random clusters, and every promise must hold. */
#include "test.h"

#include "sim_loop.h"
#include "tessera/cluster/tolerance.h"

enum { SEEDS = 3000, HOSTS = 7, IMAGES = 6, STEPS = 12 };

struct model {
    struct sim *sim;
    unsigned count;
    struct model_host {
        bool up, votes, image, in_maintenance, removed, address, hands_over, fences;
        char zone[2];
        bool has[IMAGES];
    } hosts[HOSTS];
    struct image_group groups[IMAGES];
};

static unsigned draw(struct model *m, unsigned below)
{
    return (unsigned)(sim_random(m->sim) % below);
}

static void model_draw(struct model *m)
{
    m->count = 1 + draw(m, HOSTS);
    bool address = draw(m, 2) == 0, pair = draw(m, 2) == 0;
    for (unsigned i = 0; i < m->count; i++) {
        struct model_host *h = &m->hosts[i];
        *h = (struct model_host){.up = draw(m, 8) > 0, .votes = i < 2 || draw(m, 4) > 0};
        h->image = i == 0 || draw(m, 5) > 0;
        h->address = address && h->image && draw(m, 4) > 0;
        h->hands_over = pair;
        h->fences = pair && draw(m, 2) == 0;
        h->zone[0] = (char)('a' + draw(m, 3));
        for (unsigned k = 0; k < IMAGES; k++) {
            h->has[k] = h->image && draw(m, 4) > 0;
        }
    }
}

static bool has_majority(const struct model *m)
{
    unsigned votes = 0, up = 0;
    for (unsigned i = 0; i < m->count; i++) {
        votes += m->hosts[i].votes;
        up += m->hosts[i].votes && m->hosts[i].up;
    }
    return 2 * up > votes;
}

/* @image IMAGES stands for the virtual IP. */
static bool is_served(const struct model *m, unsigned image)
{
    for (unsigned i = 0; i < m->count; i++) {
        if (m->hosts[i].up && (image < IMAGES ? m->hosts[i].has[image] : m->hosts[i].address)) {
            return true;
        }
    }
    return false;
}

/* The facts take the same way as in a cluster: through records and reports. */
static void model_read(struct model *m, struct tolerance *t)
{
    json_t *hosts = json_array();
    memset(m->groups, 0, sizeof(m->groups));
    for (unsigned i = 0; i < m->count; i++) {
        const struct model_host *h = &m->hosts[i];
        json_array_append_new(hosts, json_pack("{s:i,s:s,s:s,s:[s],s:s,s:b,s:{s:b,s:b,s:{s:b}}}",
                                               "id", i + 1, "zone", h->zone, "state",
                                               h->removed ? "left"
                                               : h->up    ? "up"
                                                          : "down",
                                               "roles", h->image ? "image" : "witness", "raft_role",
                                               h->votes ? "voter" : "standby", "maintenance",
                                               h->in_maintenance, "report",
                                               h->hands_over ? "applied" : "rejoins", 1, "fences",
                                               h->fences, "endpoint", "unfit", !h->address));
    }
    tolerance_read(t, hosts, 2, 0);
    json_decref(hosts);
    for (unsigned k = 0; k < IMAGES; k++) {
        m->groups[k].count = 1;
        for (unsigned i = 0; i < m->count; i++) {
            m->groups[k].whole |= m->hosts[i].has[k] ? tolerance_host(t, i + 1) : 0;
        }
    }
    t->groups = m->groups;
    t->group_count = IMAGES;
    t->stalled = !has_majority(m);
}

static void lose(struct model *m, unsigned index, enum loss loss)
{
    struct model_host *h = &m->hosts[index], *other = NULL;
    unsigned others = 0;
    for (unsigned i = 0; i < m->count; i++) {
        if (i != index && m->hosts[i].votes) {
            other = &m->hosts[i];
            others++;
        }
    }
    bool pair = h->up && h->votes && others == 1 && other->up;
    if (loss == LOSS_REMOVE || (pair && (loss == LOSS_STOP ? h->hands_over : other->fences))) {
        h->votes = false;
    }
    h->removed = loss == LOSS_REMOVE;
    h->up = false;
}

/* Returns the model after the loss, in which all hosts in maintenance have stopped, too. */
static struct model after(const struct model *m, unsigned chosen, enum loss loss)
{
    struct model then = *m;
    for (unsigned i = 0; i < m->count; i++) {
        if ((chosen >> i & 1) != 0) {
            lose(&then, i, loss);
        }
    }
    for (unsigned i = 0; i < m->count && loss != LOSS_REMOVE; i++) {
        if (then.hosts[i].in_maintenance && then.hosts[i].up) {
            lose(&then, i, LOSS_STOP);
        }
    }
    return then;
}

static unsigned images_lost(const struct model *m, const struct model *then, unsigned chosen)
{
    unsigned lost = 0;
    for (unsigned k = 0; k < IMAGES; k++) {
        bool concerned = false;
        for (unsigned i = 0; i < m->count; i++) {
            concerned =
                concerned || ((chosen >> i & 1) != 0 && m->hosts[i].up && m->hosts[i].has[k]);
        }
        lost += concerned && !is_served(then, k);
    }
    return lost;
}

/* Returns whether the advice allowed the loss. */
static bool take_step(struct model *m, unsigned seed)
{
    struct tolerance t;
    enum loss loss = (enum loss)draw(m, 3);
    unsigned chosen = 0, first = draw(m, m->count), kind = loss == LOSS_REMOVE ? 0 : draw(m, 3);
    uint64_t lost = 0;
    model_read(m, &t);
    for (unsigned i = 0; i < m->count; i++) {
        bool same_zone = m->hosts[i].zone[0] == m->hosts[first].zone[0];
        if (!m->hosts[i].removed &&
            (i == first || (kind == 1 && same_zone) || (kind == 2 && draw(m, 4) == 0))) {
            chosen |= 1u << i;
            lost |= tolerance_host(&t, i + 1);
        }
    }
    struct loss_cost cost = tolerance_cost(&t, lost, loss);
    struct model then = after(m, chosen, loss);
    bool majority = has_majority(m) && has_majority(&then);
    bool address = !is_served(m, IMAGES) || (majority && is_served(&then, IMAGES));
    /* Only of two voters may the advice be more careful than the model. */
    bool exact = !m->hosts[0].hands_over;
    if ((cost.majority && !majority) || (cost.address && !address) ||
        cost.unavailable != images_lost(m, &then, chosen) ||
        (exact && (cost.majority != majority || cost.address != address))) {
        fail_msg("seed %u: the advice for hosts %#x and loss %d is wrong", seed, chosen, loss);
    }
    if (loss_is_harmless(&cost)) {
        *m = then;
    }
    return loss_is_harmless(&cost);
}

static void what_the_advice_allows_keeps_its_promise(void **state)
{
    (void)state;
    unsigned allowed = 0;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        struct model m = {.sim = sim_new(seed)};
        model_draw(&m);
        for (unsigned step = 0; step < STEPS; step++) {
            struct model_host *h = &m.hosts[draw(&m, m.count)];
            h->up = h->up || (!h->removed && draw(&m, 2) == 0);
            h->in_maintenance = draw(&m, 4) == 0;
            allowed += take_step(&m, seed);
        }
        sim_free(m.sim);
    }
    check(allowed > SEEDS && allowed < SEEDS * (STEPS - 1));
}

static void two_voters_survive_what_they_can_hand_over_or_fence(void **state)
{
    (void)state;
    struct tolerance t = {
        .count = 2, .voters = 3, .up = 3, .writable = 3, .addressable = 3, .endpoint = 1};
    check(!tolerance_cost(&t, 2, LOSS_STOP).majority && !tolerance_cost(&t, 2, LOSS_STOP).address);
    check(tolerance_cost(&t, 2, LOSS_REMOVE).majority);
    t.hands_over = 3;
    check(tolerance_cost(&t, 1, LOSS_STOP).majority && tolerance_cost(&t, 1, LOSS_STOP).address);
    check(!tolerance_cost(&t, 3, LOSS_STOP).majority);
    check(!tolerance_cost(&t, 2, LOSS_CRASH).majority && tolerance_cost(&t, 2, LOSS_CRASH).address);
    check(!tolerance_cost(&t, 1, LOSS_CRASH).address);
    t.borrows = true;
    check(tolerance_cost(&t, 1, LOSS_CRASH).address);
    t.borrows = false;
    t.fences = 1;
    check(tolerance_cost(&t, 2, LOSS_CRASH).majority &&
          !tolerance_cost(&t, 1, LOSS_CRASH).majority);
    t.hosts[1].flaws = FLAW_NO_COMMIT;
    check(!tolerance_cost(&t, 2, LOSS_STOP).majority);
}

static void a_vote_that_is_full_emptied_or_replaced_is_not_counted_on(void **state)
{
    (void)state;
    struct image_group group = {.whole = 7, .count = 1};
    struct tolerance t = {.count = 3,
                          .voters = 7,
                          .up = 7,
                          .writable = 7,
                          .leaving = 1,
                          .groups = &group,
                          .group_count = 1};
    check(tolerance_cost(&t, 4, LOSS_STOP).majority);
    group.whole = 6;
    check(!tolerance_cost(&t, 4, LOSS_STOP).majority);
    t.leaving = 0;
    t.hosts[0].flaws = FLAW_NO_COMMIT;
    check(!tolerance_cost(&t, 4, LOSS_STOP).majority);
    t.hosts[0].flaws = 0;
    t.former_voters = 1;
    check(!tolerance_cost(&t, 4, LOSS_STOP).majority);
}

static bool may_stop(const struct tolerance *t, uint64_t hosts)
{
    struct loss_cost cost = tolerance_cost(t, hosts, LOSS_STOP);
    return loss_is_harmless(&cost);
}

static void strict_copies_need_enough_hosts_that_receive(void **state)
{
    (void)state;
    struct tolerance t = {.count = 3, .image_hosts = 3, .voters = 7, .up = 7};
    check(!tolerance_cost(&t, 1, LOSS_CRASH).too_few_copies);
    t.strict_copies = 2;
    check(tolerance_cost(&t, 1, LOSS_CRASH).too_few_copies && may_stop(&t, 1));
    check(!tolerance_cost(&t, 4, LOSS_CRASH).too_few_copies);
    t.image_hosts = 7;
    check(!tolerance_cost(&t, 1, LOSS_CRASH).too_few_copies);
    t.hosts[2].flaws = FLAW_NO_IMAGE_DISK;
    check(tolerance_cost(&t, 1, LOSS_CRASH).too_few_copies);
    check(!tolerance_cost(&t, 4, LOSS_CRASH).too_few_copies);
}

/* Two hosts and a witness, with and without a virtual IP. */
static void no_stop_leaves_clients_with_a_worse_host(void **state)
{
    (void)state;
    for (unsigned bit = 0; bit < 2 * 31; bit++) {
        unsigned flaw = 1u << bit / 2, rank = fitness_rank(DUTY_SERVE, flaw);
        struct tolerance t = {.count = 3,
                              .image_hosts = 3,
                              .voters = 7,
                              .up = 7,
                              .addressable = bit % 2 == 0 ? 3 : 0,
                              .endpoint = 1};
        if (rank == 0 || rank == FITNESS_EXCLUDED) {
            continue;
        }
        assert_non_null(fitness_describe(flaw));
        t.hosts[1].flaws = flaw;
        check(!may_stop(&t, 1));
        check(may_stop(&t, 2));
        t.hosts[0].flaws = flaw; /* a shared fault forbids nothing, if it is known to be shared */
        bool unknown = flaw == FLAW_UNCONFIRMED && t.addressable != 0;
        check_int(may_stop(&t, 1), fitness_allows(DUTY_COMMIT, flaw) && !unknown);
    }
}

static void the_replica_of_a_closed_host_does_not_serve_the_clients_of_others(void **state)
{
    (void)state;
    struct image_group group = {.whole = 3, .count = 1};
    struct tolerance t = {.count = 3,
                          .image_hosts = 7,
                          .voters = 7,
                          .up = 7,
                          .serving = 7,
                          .groups = &group,
                          .group_count = 1};
    check(may_stop(&t, 1));
    t.hosts[1].flaws = FLAW_CLOSED;
    check(!may_stop(&t, 1));
}

TEST_MAIN(cmocka_unit_test(strict_copies_need_enough_hosts_that_receive),
          cmocka_unit_test(no_stop_leaves_clients_with_a_worse_host),
          cmocka_unit_test(the_replica_of_a_closed_host_does_not_serve_the_clients_of_others),
          cmocka_unit_test(what_the_advice_allows_keeps_its_promise),
          cmocka_unit_test(two_voters_survive_what_they_can_hand_over_or_fence),
          cmocka_unit_test(a_vote_that_is_full_emptied_or_replaced_is_not_counted_on))
