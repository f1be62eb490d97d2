/* What a leader answers to hosts that ask for a read index, and what they make of its answers. The
 * messages of one side are made by hand. */
#include "cluster.h"

enum { ANSWERS_MAX = 16 };

struct answer {
    unsigned to;
    uint64_t seq, index;
    bool ok;
};
static struct answer answers[ANSWERS_MAX];
static unsigned answer_count, taken;
static unsigned asked[HOSTS_MAX + 1];  /* how often the leader asked a host whether it follows */
static unsigned questions, questioned; /* how many a follower sent, and the last one: to whom */
static uint64_t question;

static void set_flag(void *arg)
{
    *(bool *)arg = true;
}

/* None of these messages arrives, so each host says only what a test makes it say. */
static bool notes(struct cluster *w, struct host *from, struct host *to, const struct message *m)
{
    (void)w, (void)from;
    if (m->kind == MESSAGE_READ_REPLY) {
        check(answer_count < ANSWERS_MAX);
        answers[answer_count++] =
            (struct answer){to->n, m->read_reply.seq, m->read_reply.index, m->read_reply.ok};
    }
    asked[to->n] += m->kind == MESSAGE_CONFIRM;
    if (m->kind == MESSAGE_READ_ASK) {
        questions++;
        questioned = to->n;
        question = m->read_ask.seq;
    }
    return m->kind == MESSAGE_READ_REPLY || m->kind == MESSAGE_CONFIRM ||
           m->kind == MESSAGE_READ_ASK;
}

static void leader_moves(struct cluster *w, unsigned to)
{
    check_ok(consensus_transfer(cluster_leader(w)->c, w->hosts[to].id, on_change, w));
    for (unsigned ms = 0; cluster_leader(w) == NULL || cluster_leader(w)->n != to; ms++) {
        check(ms < 5000);
        sim_run_for(w->sim, 1);
    }
}

/* Hosts 1 to 5 vote, 6 does not, and host 1 leads. */
static struct cluster *begin(void)
{
    struct cluster *w = cluster_new(49, 6);
    cluster_form(w, 5);
    host_start(w, 6);
    check(cluster_add(w, 6));
    check(cluster_wait(w, all_equal, 5000));
    check_int(cluster_leader(w)->n, 1);
    w->drop = notes;
    answer_count = taken = questions = 0;
    memset(asked, 0, sizeof(asked));
    return w;
}

static void says(struct cluster *w, unsigned to, unsigned from, const struct message *m)
{
    struct buf b = {0};
    check_ok(message_encode(m, &b));
    check_ok(consensus_receive(w->hosts[to].c, w->hosts[from].id, b.data, b.size));
    buf_free(&b);
    sim_run_for(w->sim, 1);
}

static void asks(struct cluster *w, unsigned from, uint64_t seq)
{
    says(w, 1, from, &(struct message){.kind = MESSAGE_READ_ASK, .read_ask.seq = seq});
}

/* Host @from confirms the round at hand. */
static void follows(struct cluster *w, unsigned from)
{
    const struct consensus *c = w->hosts[1].c;
    says(w, 1, from,
         &(struct message){.kind = MESSAGE_CONFIRM_REPLY,
                           .confirm = {.term = core_term(c->core), .seq = c->reads.round_seq}});
}

/* The next answer is this one; the index is what is committed. */
static void check_answer(struct cluster *w, unsigned to, uint64_t seq)
{
    check(taken < answer_count);
    const struct answer *a = &answers[taken++];
    check_int(a->to, to);
    check_int(a->seq, seq);
    check(a->ok);
    check_int(a->index, core_commit(w->hosts[1].c->core));
}

static void check_no_answer(void)
{
    check_int(answer_count, taken);
}

static void a_question_is_answered_by_the_round_that_began_after_it(void **state)
{
    (void)state;
    struct cluster *w = begin();
    asks(w, 2, 100);
    asks(w, 2, 100); /* the same one again, as it got no answer */
    asks(w, 3, 50);  /* too late for this round */
    follows(w, 4);
    follows(w, 4); /* counts once */
    follows(w, 6); /* has no vote */
    check_no_answer();
    follows(w, 5);
    check_answer(w, 2, 100);
    check_no_answer();
    follows(w, 2); /* the next round began by itself */
    follows(w, 4);
    check_answer(w, 3, 50);
    asks(w, 2, 101);
    asks(w, 2, 102); /* of a host that does not wait for 101 any more */
    follows(w, 4);
    follows(w, 5);
    check_no_answer();
    follows(w, 4);
    follows(w, 5);
    check_answer(w, 2, 102);
    sim_run_for(w->sim, 1000);
    check_no_answer();
    cluster_free(w);
}

static void a_host_whose_connection_broke_gets_no_answer(void **state)
{
    (void)state;
    struct cluster *w = begin();
    asks(w, 6, 1); /* its round takes the next ones in */
    for (unsigned n = 2; n <= 5; n++) {
        asks(w, n, n);
    }
    follows(w, 2);
    follows(w, 3);
    check_answer(w, 6, 1);
    consensus_disconnected(w->hosts[1].c, w->hosts[3].id);
    consensus_disconnected(w->hosts[1].c, w->hosts[6].id); /* had no question */
    follows(w, 2);
    follows(w, 3);
    check_answer(w, 2, 2);
    check_answer(w, 5, 5); /* the last one took the free place */
    check_answer(w, 4, 4);
    check_no_answer();
    cluster_free(w);
}

/* Each tick it asks those who did not answer yet. */
static void only_voters_that_said_nothing_are_asked_again(void **state)
{
    (void)state;
    struct cluster *w = begin();
    asks(w, 2, 1);
    follows(w, 4);
    for (unsigned n = 2; n <= 6; n++) {
        check_int(asked[n], n <= 5);
    }
    sim_run_for(w->sim, 10 * TICK_MS);
    for (unsigned n = 2; n <= 6; n++) {
        unsigned again = n == 4 || n == 6 ? 0 : 9;
        assert_in_range(asked[n], (n <= 5) + again, (n <= 5) + again + (again > 0));
    }
    unsigned before = asked[2];
    follows(w, 3);
    check_answer(w, 2, 1);
    sim_run_for(w->sim, 10 * TICK_MS);
    check_int(asked[2], before); /* the round is over */
    cluster_free(w);
}

static void who_does_not_lead_any_more_says_so(void **state)
{
    (void)state;
    struct cluster *w = begin();
    asks(w, 2, 7);
    asks(w, 4, 8);
    leader_moves(w, 3);
    asks(w, 5, 9);
    check_int(answer_count, 3);
    for (unsigned i = 0; i < 3; i++) {
        check(!answers[i].ok);
        check_int(answers[i].index, 0);
        check_int(answers[i].seq, 7 + i);
        check_int(answers[i].to, i == 0 ? 2 : 3 + i);
    }
    cluster_free(w);
}

/* --- the others ------------------------------------------------------------------------------- */

/* Host @from answers the question @seq of host 2. */
static void answers_2(struct cluster *w, unsigned from, uint64_t seq, bool ok, uint64_t index)
{
    says(w, 2, from,
         &(struct message){.kind = MESSAGE_READ_REPLY,
                           .read_reply = {.seq = seq, .ok = ok, .index = index}});
}

static struct request *reads_at_2(struct cluster *w)
{
    struct request *read = read_at(w, 2);
    sim_run_for(w->sim, 1);
    return read;
}

static void a_read_waits_for_the_index_that_the_leader_names(void **state)
{
    (void)state;
    struct cluster *w = begin();
    struct request *read = reads_at_2(w);
    check_int(questions, 1);
    check_int(questioned, 1);
    uint64_t seq = question, applied = consensus_applied(w->hosts[2].c);
    answers_2(w, 3, seq, true, applied); /* was not asked */
    answers_2(w, 1, seq - 1, true, applied);
    answers_2(w, 1, seq, true, 0);
    answers_2(w, 1, seq, false, applied);
    check_int(read->state, REQUEST_WAITING);
    answers_2(w, 1, seq, true, applied + 1);
    check_int(read->state, REQUEST_WAITING);
    struct request *next = reads_at_2(w);
    check_int(questions, 2);
    check_int(question, seq + 1);
    answers_2(w, 1, question, true, applied);
    check_int(next->state, REQUEST_DONE);
    check_ok(next->status);
    check_int(read->state, REQUEST_WAITING);
    (void)submit(w, 1);
    check(cluster_wait(w, all_ended, 100));
    check_ok(read->status);
    cluster_free(w);
}

static void a_question_is_repeated_every_second_tick(void **state)
{
    (void)state;
    struct cluster *w = begin();
    (void)reads_at_2(w);
    uint64_t first = question;
    sim_run_for(w->sim, 10 * TICK_MS);
    assert_in_range(questions, 5, 6);
    for (unsigned i = 0; i < 5; i++) { /* the leader says that it does not lead yet */
        unsigned before = questions;
        sim_run_for(w->sim, TICK_MS);
        answers_2(w, 1, question, false, 0);
        check(i == 0 || questions == before);
    }
    check_int(question, first);
    host_crash(w, 2, SIM_FS_KILL);
    host_start(w, 2);
    sim_run_for(w->sim, 200);
    (void)reads_at_2(w);
    check(question != first); /* an old answer does not fit after a restart */
    cluster_free(w);
}

/* One waits for its index, one for the answer, and one for the next question. */
static void reads_end_in_time_wherever_they_are(void **state)
{
    (void)state;
    for (int closes = 0; closes < 2; closes++) {
        struct cluster *w = begin();
        struct request *reads[3];
        bool closed = false;
        for (unsigned i = 0; i < 3; i++) {
            reads[i] = reads_at_2(w);
            if (i == 0) {
                answers_2(w, 1, question, true, consensus_applied(w->hosts[2].c) + 100);
            }
        }
        sim_run_for(w->sim, CATCH_UP_MS - 10);
        check_int(w->ended, 0);
        if (closes) {
            consensus_close(w->hosts[2].c, set_flag, &closed);
            w->hosts[2].c = NULL;
        }
        sim_run_for(w->sim, 10 + TICK_MS);
        check(closed == closes);
        for (unsigned i = 0; i < 3; i++) {
            check_int(reads[i]->state, REQUEST_DONE);
            check_code(reads[i]->status, closes ? TSR_ECANCELED : TSR_ETIMEOUT);
        }
        cluster_free(w);
    }
}

/* Also those of the leader itself, and when it leads again. */
static void reads_begin_again_with_a_new_leader(void **state)
{
    (void)state;
    struct cluster *w = begin();
    struct request *reads[] = {read_at(w, 1), reads_at_2(w), reads_at_2(w)};
    leader_moves(w, 3);
    w->drop = NULL;
    check(cluster_wait(w, all_ended, 3 * TICK_MS));
    leader_moves(w, 1);
    struct request *more[] = {read_at(w, 1), read_at(w, 2), read_at(w, 3)};
    check(cluster_wait(w, all_ended, 3 * TICK_MS));
    for (unsigned i = 0; i < 3; i++) {
        check_ok(reads[i]->status);
        check_ok(more[i]->status);
    }
    cluster_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_question_is_answered_by_the_round_that_began_after_it),
        cmocka_unit_test(a_host_whose_connection_broke_gets_no_answer),
        cmocka_unit_test(only_voters_that_said_nothing_are_asked_again),
        cmocka_unit_test(who_does_not_lead_any_more_says_so),
        cmocka_unit_test(a_read_waits_for_the_index_that_the_leader_names),
        cmocka_unit_test(a_question_is_repeated_every_second_tick),
        cmocka_unit_test(reads_end_in_time_wherever_they_are),
        cmocka_unit_test(reads_begin_again_with_a_new_leader),
    };
    log_set_sink(no_log, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
