/* Commands that other hosts send to the leader, message by message: which ones it takes, what waits
 * for what, and what it answers. Host 2 is played. */
#include "cluster.h"

#include "consensus/batch.h"
#include "consensus/submit.h"

enum { LONG = LONG_BYTES + 1, REPLIES_MAX = 64, LEADER = 1, PLAYED = 2 };

static char noise[COMMAND_BYTES_MAX];
static struct message replies[REPLIES_MAX]; /* to host 2 */
static unsigned reply_count;

static bool take_replies(struct cluster *w, struct host *from, struct host *to,
                         const struct message *m)
{
    (void)w;
    (void)from;
    if (m->kind == MESSAGE_FORWARD_REPLY && to->n == PLAYED) {
        check(reply_count < REPLIES_MAX);
        replies[reply_count++] = *m;
        return true;
    }
    return false;
}

/* Host 1 leads alone, and host 2 is a member that has no part in decisions. */
static struct cluster *leading(void)
{
    struct cluster *w = cluster_new(9, 2);
    log_set_sink(no_log, NULL);
    check(cluster_wait(w, has_leader, 5000));
    host_start(w, PLAYED);
    check(cluster_add(w, PLAYED));
    check(cluster_wait(w, all_equal, 5000));
    memset(noise, 'x', sizeof noise);
    w->drop = take_replies;
    reply_count = 0;
    return w;
}

/* @count commands of @size bytes, numbered from @first on, in message @seq. */
static void forward(struct cluster *w, uint64_t from, uint64_t seq, unsigned first, unsigned count,
                    size_t size)
{
    struct message m = {.kind = MESSAGE_FORWARD, .forward = {.seq = seq, .count = count}};
    struct buf b;
    buf_init(&b);
    m.forward.commands = calloc(count, sizeof *m.forward.commands);
    assert_non_null(m.forward.commands);
    for (unsigned i = 0; i < count; i++) {
        struct message_command *c = &m.forward.commands[i];
        unsigned n = first + i;
        memcpy(c->id, &n, sizeof n);
        c->data = noise;
        c->size = size;
    }
    check_ok(message_encode(&m, &b));
    check_ok(consensus_receive(w->hosts[LEADER].c, from, b.data, b.size));
    free(m.forward.commands);
    buf_free(&b);
}

static const struct message *reply_to(uint64_t seq)
{
    for (unsigned i = 0; i < reply_count; i++) {
        if (replies[i].forward_reply.seq == seq) {
            return &replies[i];
        }
    }
    return NULL;
}

static void check_accepted(uint64_t seq, uint64_t index)
{
    const struct message *m = reply_to(seq);
    assert_non_null(m);
    check(m->forward_reply.accepted);
    check_int(m->forward_reply.index, index);
    check_int(m->forward_reply.leader, 0); /* itself */
}

static void check_refused(uint64_t seq)
{
    const struct message *m = reply_to(seq);
    assert_non_null(m);
    check(!m->forward_reply.accepted);
    check_int(m->forward_reply.index, 0);
}

static void settle(struct cluster *w)
{
    sim_run_for(w->sim, 500);
    check_int(w->hosts[LEADER].c->submits.forward_bytes, 0);
}

/* The first command is on its way into the log, and the others wait for it. */
static void a_long_command_that_is_sent_again_keeps_its_place(void **state)
{
    (void)state;
    struct cluster *w = leading();
    const struct submits *s = &w->hosts[LEADER].c->submits;
    uint64_t from = w->hosts[PLAYED].id, before = status_of(&w->hosts[LEADER]).last_index;
    forward(w, from, 1, 1, 1, 10);
    check_accepted(1, before + 1);
    forward(w, from, 2, 2, 1, LONG);
    forward(w, from, 3, 2, 1, LONG); /* again */
    check_int(s->forward_bytes, LONG);
    check_refused(2); /* the newer message will have the answer */
    check(reply_to(3) == NULL);
    forward(w, from, 4, 3, 1, LONG); /* another one */
    check_int(s->forward_bytes, 2 * LONG);
    forward(w, from, 5, 4, 1, LONG_BYTES); /* short ones are not looked for */
    forward(w, from, 6, 4, 1, LONG_BYTES);
    check_int(s->forward_bytes, 2 * LONG + 2 * LONG_BYTES);
    settle(w);
    for (uint64_t seq = 3; seq <= 6; seq++) {
        check_accepted(seq, before + 2); /* all in the next batch */
    }
    check_int(store_ops(&w->hosts[LEADER].store), 4);
    cluster_free(w);
}

static int own_status;

static void own_cb(struct consensus_submit *req, int status, int code, const char *result,
                   size_t size)
{
    (void)req;
    check_int(code, 0);
    check_int(size, 1);
    check_int(result[0], '0'); /* it was the first */
    own_status = status;
}

/* Once there is enough for another batch, it does not wait for the first. */
static void what_is_in_the_log_is_not_proposed_again(void **state)
{
    (void)state;
    struct cluster *w = leading();
    struct host *leader = &w->hosts[LEADER];
    uint64_t from = w->hosts[PLAYED].id, before = status_of(leader).last_index;
    forward(w, from, 1, 1, 1, 10);
    forward(w, from, 2, 1, 1, 10);
    struct consensus_submit own = {.id = {1}, .data = noise, .size = 10, .cb = own_cb};
    own_status = 1;
    consensus_submit(leader->c, &own);
    check(reply_to(2) == NULL);
    forward(w, from, 3, 2, 1, BATCH_BYTES_MAX);
    check_accepted(2, before + 1);
    check_accepted(3, before + 2);
    check_int(own_status, 1);
    sim_run_for(w->sim, 500);
    check_int(own_status, 0);
    check_int(status_of(leader).last_index, before + 2);
    forward(w, from, 4, 1, 1, 10); /* it is applied, and may have been lost */
    check_accepted(4, before + 3);
    settle(w);
    check_int(store_ops(&leader->store), 2);
    cluster_free(w);
}

static void a_batch_has_bounds(void **state)
{
    (void)state;
    enum {
        MOST = (BATCH_BYTES_MAX - BATCH_HEAD) / BATCH_COMMAND_HEAD,
        SPACE = BATCH_BYTES_MAX - BATCH_HEAD - 2 * BATCH_COMMAND_HEAD
    };
    static const struct {
        unsigned count;
        size_t size;
        unsigned entries;
    } rows[] = {{MOST, 0, 1}, {2, SPACE / 2, 1}, {2, SPACE / 2 + 8, 2}};
    for (size_t i = 0; i < array_len(rows); i++) {
        struct cluster *w = leading();
        uint64_t from = w->hosts[PLAYED].id, before = status_of(&w->hosts[LEADER]).last_index;
        forward(w, from, 1, 1, 1, 10);
        forward(w, from, 2, 2, rows[i].count, rows[i].size);
        settle(w);
        check_accepted(2, before + 1 + rows[i].entries);
        check_int(store_ops(&w->hosts[LEADER].store), rows[i].count + 1);
        if (rows[i].count == MOST) { /* one more than that */
            forward(w, from, 3, 5000, 1, 10);
            forward(w, from, 4, 5001, MOST, 0);
            forward(w, from, 5, 9999, 1, 0);
            settle(w);
            check_accepted(4, before + 4);
            check_accepted(5, before + 5);
        }
        cluster_free(w);
    }
}

static void who_may_not_change_anything_is_refused_at_once(void **state)
{
    (void)state;
    struct cluster *w = leading();
    struct host *leader = &w->hosts[LEADER], *played = &w->hosts[PLAYED];
    uint64_t before = status_of(leader).last_index;
    check(cluster_remove(w, PLAYED));
    reply_count = 0;
    forward(w, played->id, 1, 1, 1, 10);
    check_refused(1);
    sim_run_for(w->sim, 500);
    check_int(status_of(leader).last_index, before + 1); /* its removal */
    check_int(store_ops(&leader->store), 0);
    cluster_free(w);
}

/* The log is slow, so everything waits. */
static void too_much_is_refused(void **state)
{
    (void)state;
    struct cluster *w = leading();
    struct host *leader = &w->hosts[LEADER];
    const struct submits *s = &leader->c->submits;
    uint64_t from = w->hosts[PLAYED].id, seq = 1;
    unsigned n = 1;
    sim_pool_delay(leader->log_pool, 5000000, 5000000);
    while (s->forward_bytes + 2 * COMMAND_BYTES_MAX <= FORWARD_BYTES_MAX) {
        forward(w, from, seq++, n++, 1, COMMAND_BYTES_MAX);
    }
    size_t left = FORWARD_BYTES_MAX - s->forward_bytes;
    check(left > COMMAND_BYTES_MAX);
    forward(w, from, seq, n++, 1, left - COMMAND_BYTES_MAX);
    forward(w, from, ++seq, n, 1, COMMAND_BYTES_MAX + 0); /* exactly as much as fits */
    check(reply_to(seq) == NULL);
    check_int(s->forward_bytes, FORWARD_BYTES_MAX);
    forward(w, from, ++seq, n + 1, 1, 1);
    check_refused(seq);
    check_int(s->forward_bytes, FORWARD_BYTES_MAX);
    sim_pool_delay(leader->log_pool, 100, 1000);
    sim_run_for(w->sim, 10000);
    check_int(s->forward_bytes, 0);
    check_int(store_ops(&leader->store), n);
    cluster_free(w);
}

static bool drop_appends_too(struct cluster *w, struct host *from, struct host *to,
                             const struct message *m)
{
    return take_replies(w, from, to, m) || m->kind == MESSAGE_APPEND;
}

static void what_waits_is_refused_when_the_leader_is_replaced(void **state)
{
    (void)state;
    struct cluster *w = leading();
    struct host *leader = &w->hosts[LEADER];
    check(cluster_promote(w, PLAYED));
    check(cluster_wait(w, all_equal, 5000));
    check_int(leader->led_term > 0, 1);
    w->drop = drop_appends_too; /* nothing is decided */
    reply_count = 0;
    forward(w, w->hosts[PLAYED].id, 1, 1, 1, 10);
    forward(w, w->hosts[PLAYED].id, 2, 2, 3, 10);
    check(reply_to(1) != NULL && reply_to(2) == NULL);
    for (unsigned ms = 0; ms < 5000 && reply_to(2) == NULL; ms++) {
        sim_run_for(w->sim, 1);
    }
    check_refused(2);
    check_int(leader->c->submits.forward_bytes, 0);
    forward(w, w->hosts[PLAYED].id, 3, 5, 1, 10); /* it does not lead any more */
    check_refused(3);
    cluster_free(w);
}

TEST_MAIN(cmocka_unit_test(a_long_command_that_is_sent_again_keeps_its_place),
          cmocka_unit_test(what_is_in_the_log_is_not_proposed_again),
          cmocka_unit_test(a_batch_has_bounds),
          cmocka_unit_test(who_may_not_change_anything_is_refused_at_once),
          cmocka_unit_test(too_much_is_refused),
          cmocka_unit_test(what_waits_is_refused_when_the_leader_is_replaced))
