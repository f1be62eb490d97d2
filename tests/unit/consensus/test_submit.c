/* Commands that many hosts send at once, long ones among them: who waits for whom, and whether what
 * a request is told is true. */
#include "cluster.h"

#include "consensus/submit.h"
#include "tessera/consensus.h"

enum { LONG = 300 * 1024, SHORT = 100, COMMANDS_MAX = 400 };

struct command {
    struct consensus_submit submit;
    struct cluster *world;
    unsigned n;
    bool ended, unsettled;
    int status;
    uint64_t at_ms;  /* when it ended */
    unsigned behind; /* how many had ended then */
};
static struct command commands[COMMANDS_MAX];
static unsigned command_count, command_ended;
static char noise[COMMAND_BYTES_MAX];

static void command_cb(struct consensus_submit *req, int status, int code, const char *result,
                       size_t size)
{
    struct command *c = req->arg;
    (void)code;
    (void)result;
    (void)size;
    check(!c->ended);
    c->ended = true;
    c->status = status;
    c->unsettled = status != 0 && consensus_unsettled(req);
    c->at_ms = sim_now_ms(c->world->sim);
    c->behind = command_ended++;
}

static void begin(void)
{
    memset(commands, 0, sizeof commands);
    memset(noise, 'x', sizeof noise);
    command_count = command_ended = 0;
    log_set_sink(no_log, NULL);
}

static struct command *command(struct cluster *w, unsigned host, size_t size, uint64_t timeout_ms)
{
    check(command_count < COMMANDS_MAX);
    struct command *c = &commands[command_count];
    *c = (struct command){.world = w, .n = command_count++};
    c->submit = (struct consensus_submit){
        .data = noise, .size = size, .timeout_ms = timeout_ms, .cb = command_cb, .arg = c};
    memcpy(c->submit.id, &c->n, sizeof c->n);
    c->submit.id[15] = 7;
    consensus_submit(w->hosts[host].c, &c->submit);
    return c;
}

static bool applied(struct cluster *w, const struct command *c)
{
    return map_get(&w->hosts[1].store.by_id, c->submit.id, COMMAND_ID_SIZE) != NULL;
}

static bool commands_ended(struct cluster *w)
{
    (void)w;
    return command_ended == command_count;
}

static struct cluster *three(uint64_t seed)
{
    struct cluster *w = cluster_new(seed, 3);
    cluster_form(w, 3);
    begin();
    return w;
}

/* Ten seconds of work at once from three hosts: all of it is done, and none twice. */
static void many_long_commands_are_served_once_each(void **state)
{
    (void)state;
    struct cluster *w = three(1);
    uint64_t before = status_of(cluster_leader(w)).last_index;
    w->bytes_per_s = 4 << 20;
    for (unsigned i = 0; i < 150; i++) {
        command(w, 1 + i % 3, LONG, 0);
    }
    check(cluster_wait(w, commands_ended, 60000));
    for (unsigned i = 0; i < command_count; i++) {
        check_code(commands[i].status, 0);
    }
    check(sim_now_ms(w->sim) > 10000); /* else nobody had to wait */
    check(cluster_wait(w, all_equal, 10000));
    check(status_of(cluster_leader(w)).last_index - before < 150 + 5);
    cluster_free(w);
}

static void short_commands_pass_long_ones(void **state)
{
    (void)state;
    struct cluster *w = three(2);
    w->bytes_per_s = 4 << 20;
    for (unsigned i = 0; i < 180; i++) {
        command(w, 1 + i % 3, LONG, 0);
    }
    sim_run_for(w->sim, 500);
    unsigned first = command_count;
    for (unsigned i = 0; i < 9; i++) {
        unsigned ended = command_ended;
        struct command *c = command(w, 1 + i % 3, SHORT, 0);
        while (!c->ended) {
            sim_run_for(w->sim, 1);
        }
        check(c->behind - ended < 30); /* not behind all that came before */
    }
    check(command_ended < first); /* the long ones still wait */
    check(cluster_wait(w, commands_ended, 60000));
    cluster_free(w);
}

static void what_is_too_much_is_refused_at_once(void **state)
{
    (void)state;
    struct cluster *w = three(3);
    unsigned host = cluster_leader(w)->n == 1 ? 2 : 1, refused = 0, fits = 64;
    net_isolate(w, host, true);
    for (unsigned i = 0; i < fits + 10; i++) {
        command(w, host, 1 << 20, 500);
    }
    command(w, host, SHORT, 500);
    sim_run_for(w->sim, 1);
    for (unsigned i = 0; i < command_count; i++) {
        refused += commands[i].ended;
        check(!commands[i].ended || commands[i].status == TSR_EBUSY);
        check(!commands[i].unsettled);
    }
    check_int(refused, 10);
    check(!commands[command_count - 1].ended); /* a short one still waits */
    check(cluster_wait(w, commands_ended, 1000));
    cluster_free(w);
}

/* Whatever happens to the network: what was refused for good is never done. */
static void a_refusal_is_true(void **state)
{
    (void)state;
    unsigned refused = 0, unsettled = 0, done_yet = 0;
    for (uint64_t seed = 100; seed < 112; seed += test_stride()) {
        struct cluster *w = three(seed);
        w->bytes_per_s = 8 << 20;
        for (unsigned i = 0; i < 200; i++) {
            if (i % 20 == 0) {
                net_heal(w);
                net_isolate(w, 1 + (unsigned)sim_below(w->sim, 3), true);
            }
            command(w, 1 + (unsigned)sim_below(w->sim, 3), sim_chance(w->sim, 20) ? LONG : SHORT,
                    1 + sim_below(w->sim, 1500));
            sim_run_for(w->sim, sim_below(w->sim, 60));
        }
        net_heal(w);
        check(cluster_wait(w, commands_ended, 20000));
        check(cluster_wait(w, has_leader, 20000));
        sim_run_for(w->sim, 3000);
        check(cluster_wait(w, all_equal, 20000));
        for (unsigned i = 0; i < command_count; i++) {
            const struct command *c = &commands[i];
            bool done = applied(w, c);
            check(c->status != 0 || done);
            check(c->status == 0 || c->unsettled || !done);
            refused += c->status != 0 && !c->unsettled;
            unsettled += c->status != 0 && c->unsettled;
            done_yet += c->status != 0 && done;
        }
        cluster_free(w);
    }
    check(refused > 100 && unsettled > 100 && done_yet > 10); /* each case was seen */
}

/* The first request is given up, the second has the same id: it hears how the first one ended, and
 * until then it is not told that nothing happens. */
static void the_same_id_settles_it(void **state)
{
    (void)state;
    struct cluster *w = three(5);
    unsigned leader = cluster_leader(w)->n, host = leader == 1 ? 2 : 1;
    w->cut[leader][host] = true; /* it hears nothing */
    struct command *first = command(w, host, SHORT, 200);
    sim_run_for(w->sim, 201);
    check(first->ended && first->status != 0 && first->unsettled);
    struct command again = *first;
    again.ended = false;
    again.submit.arg = &again;
    again.submit.timeout_ms = 1;
    consensus_submit(w->hosts[host].c, &again.submit);
    sim_run_for(w->sim, 2);
    check(again.ended && again.status != 0 && again.unsettled);
    net_heal(w);
    again.ended = false;
    again.submit.timeout_ms = 0;
    consensus_submit(w->hosts[host].c, &again.submit);
    sim_run_for(w->sim, 5000);
    check(again.ended);
    check_code(again.status, 0);
    check(cluster_wait(w, all_equal, 5000));
    check_int(store_ops(&w->hosts[host].store), 1);
    cluster_free(w);
}

static bool drop_forwards(struct cluster *w, struct host *from, struct host *to,
                          const struct message *m)
{
    (void)w;
    (void)from;
    (void)to;
    return m->kind == MESSAGE_FORWARD;
}

/* The commands of the others are applied here, but that says nothing about the turn of our own. */
static void an_unheard_host_does_not_wait_for_its_turn(void **state)
{
    (void)state;
    struct cluster *w = three(6);
    unsigned leader = cluster_leader(w)->n, host = leader == 1 ? 2 : 1;
    w->drop = drop_forwards;
    uint64_t began_ms = sim_now_ms(w->sim);
    const struct command *own = command(w, host, SHORT, 0);
    while (!own->ended) {
        command(w, leader, SHORT, 0);
        sim_run_for(w->sim, 500);
    }
    check(store_ops(&w->hosts[host].store) > 10);
    check(own->status != 0 && own->unsettled);
    check_int(own->at_ms - began_ms, 10000);
    cluster_free(w);
}

TEST_MAIN(cmocka_unit_test(an_unheard_host_does_not_wait_for_its_turn),
          cmocka_unit_test(many_long_commands_are_served_once_each),
          cmocka_unit_test(short_commands_pass_long_ones),
          cmocka_unit_test(what_is_too_much_is_refused_at_once),
          cmocka_unit_test(a_refusal_is_true), cmocka_unit_test(the_same_id_settles_it))
