/* What leaves for a follower when libraft wants to send: how much at a time, again after how long,
 * and from where when the log was cut. */
#include "one_core.h"

enum { BIG = 300 * 1024, FOLLOWER = 2, THIN_BYTES_PER_MS = 200 };

static struct one *t;
static uint64_t first; /* what the follower has */

static void begin(void)
{
    t = one_with(SELF, 3, 0, 3, 4);
    lead(t);
    first = core_last_index(t->core);
}

/* Commands of @size bytes each; the last index. */
static uint64_t submit(unsigned count, size_t size)
{
    static char data[BIG];
    uint64_t index = 0;
    struct batch_command cmd = {
        .id = (const uint8_t *)"0123456789abcdef", .data = data, .size = size};
    for (unsigned i = 0; i < count; i++) {
        check_ok(core_submit(t->core, t->now, batch_encode(1, &cmd, 1), &index));
    }
    return index;
}

/* libraft wants to send @count entries after @prev; the only message that comes of it, or NULL. */
static const struct message *wants(uint64_t prev, unsigned count)
{
    struct raft_message m = {.type = RAFT_APPEND_ENTRIES, .server_id = FOLLOWER};
    m.append_entries.prev_log_index = prev;
    m.append_entries.n_entries = count;
    clear(t);
    t->core->now_ms = t->now;
    flow_append(t->core, &m);
    check(t->count <= 1);
    return t->count == 0 ? NULL : &t->sent[0].m;
}

/* Whether those entries leave now. Otherwise a heartbeat leaves, behind all that is under way. */
static bool leaves(uint64_t prev, unsigned count)
{
    const struct message *m = wants(prev, count);
    assert_non_null(m);
    check_int(m->append.prev_index, m->append.count > 0 ? prev : prev + count);
    check(m->append.count == 0 || m->append.count == count);
    return m->append.count > 0;
}

/* Each time they get twice as long, five times. */
static void entries_under_way_are_sent_again_after_their_time(void **state)
{
    (void)state;
    begin();
    t->now += 1000; /* the core heard nothing meanwhile */
    (void)submit(1, BIG);
    uint64_t ms = MESSAGE_SPLIT / THIN_BYTES_PER_MS;
    check(ms > 300);
    for (unsigned tries = 0; tries < 8; tries++) {
        uint64_t wait = ms << (tries < 5 ? tries : 5);
        t->now += wait - 1;
        check(!leaves(first, 1));
        t->now += 1;
        check(leaves(first, 1));
    }
    flow_lost(t->core, FOLLOWER); /* its connection ended: at once */
    check(leaves(first, 1));
    check(!leaves(first, 1));
    one_free(t);
}

static void a_follower_that_moves_on_gets_its_time_anew(void **state)
{
    (void)state;
    begin();
    (void)submit(2, MESSAGE_SPLIT / 3);
    uint64_t ms = core_bytes(t->core, first + 1, first + 2) / THIN_BYTES_PER_MS;
    t->now += ms;
    check(leaves(first, 2)); /* now they have twice the time */
    t->now += ms;
    receive(t, FOLLOWER, result_of(core_term(t->core), 0, first + 1));
    ms = core_bytes(t->core, first + 2, first + 2) / THIN_BYTES_PER_MS;
    check(!leaves(first + 1, 1));
    t->now += ms - 1;
    check(!leaves(first + 1, 1));
    t->now += 1;
    check(leaves(first + 1, 1));
    one_free(t);
}

static void a_flow_that_has_gone_back_waits_for_its_first_message(void **state)
{
    (void)state;
    begin();
    (void)submit(3, BIG);
    flow_lost(t->core, FOLLOWER);
    t->now += 10000;
    const struct message *m = wants(first, 3);
    assert_non_null(m);
    check_int(m->append.count, 1);
    clear(t);
    receive(t, FOLLOWER, result_of(core_term(t->core), 0, first + 1));
    unsigned entries = 0;
    for (unsigned i = 0; i < t->count; i++) {
        entries += t->sent[i].to == FOLLOWER ? t->sent[i].m.append.count : 0;
    }
    check_int(entries, 2);
    one_free(t);
}

/* Of six entries three fit into the window. A heartbeat that named the last one would be refused,
 * and the follower sent everything again. */
static void a_heartbeat_names_only_what_has_left(void **state)
{
    (void)state;
    begin();
    uint64_t last = submit(6, BIG);
    const struct message *m = wants(last, 0);
    assert_non_null(m);
    check_int(m->append.count, 0);
    check_int(m->append.prev_index, first + 3);
    m = wants(first + 1, 0); /* that one has left */
    check_int(m->append.prev_index, first + 1);
    clear(t);
    receive(t, FOLLOWER, result_of(core_term(t->core), 0, last));
    check_int(t->count, 0); /* it has everything */
    m = wants(last, 0);
    check_int(m->append.prev_index, last);
    one_free(t);
}

/* What a new leader sends first fits the end of its log. */
static void a_follower_is_first_asked_for_the_newest_entry(void **state)
{
    (void)state;
    t = one_with(SELF, 3, 0, 3, 4);
    elect(t);
    write_all(t);
    unsigned appends = 0;
    for (unsigned i = 0; i < t->count; i++) {
        if (t->sent[i].m.kind == MESSAGE_APPEND) {
            check_int(t->sent[i].m.append.prev_index, 3);
            appends++;
        }
    }
    check(appends >= 2);
    one_free(t);
}

static void what_libraft_did_not_ask_for_stays_here(void **state)
{
    (void)state;
    begin();
    (void)submit(3, MESSAGE_SPLIT / 3);
    flow_reset(t->core); /* as if nothing had left */
    check(leaves(first, 2));
    const struct message *m = wants(first, 1); /* that one is under way */
    assert_non_null(m);
    check_int(m->append.count, 0);
    check_int(m->append.prev_index, first + 2);
    one_free(t);
}

static void a_message_holds_five_hundred_and_twelve_entries(void **state)
{
    (void)state;
    begin();
    for (unsigned i = 0; i < 40; i++) {
        (void)submit(15, 1);
        clear(t);
    }
    flow_reset(t->core); /* as if nothing had left */
    const uint64_t sent[] = {512, 88};
    struct raft_message rm = {.type = RAFT_APPEND_ENTRIES, .server_id = FOLLOWER};
    rm.append_entries.prev_log_index = first;
    rm.append_entries.n_entries = 600;
    clear(t);
    flow_append(t->core, &rm);
    check_int(t->count, 2);
    for (unsigned i = 0; i < 2; i++) {
        check_int(t->sent[i].m.append.count, sent[i]);
        check_int(t->sent[i].m.append.prev_index, first + (i == 0 ? 0 : 512));
    }
    one_free(t);
}

/* The other follower is quick, and a snapshot covers eight entries. The log keeps those from
 * @keep_from on (0: the newest three). Returns the last one. */
static uint64_t cut_log(uint64_t keep_from)
{
    receive(t, 3, result_of(core_term(t->core), 0, first));
    uint64_t last = submit(8, BIG);
    write_all(t);
    for (uint64_t i = first + 3; i <= last + 2; i += 3) {
        receive(t, 3, result_of(core_term(t->core), 0, i < last ? i : last));
    }
    check_int(core_commit(t->core), last);
    struct conf conf = conf_of(3, 0);
    struct buf b;
    buf_init(&b);
    check_ok(conf_encode(&conf, &b));
    struct marker m = {.index = last,
                       .term = core_term(t->core),
                       .conf_index = 1,
                       .conf = b.data,
                       .conf_size = b.size};
    check_ok(core_snapshot(t->core, t->now, &m, keep_from));
    check_int(core_first_index(t->core), keep_from > 0 ? keep_from : last - 2);
    buf_free(&b);
    return last;
}

/* The log no longer has what this follower waits for. It gets a snapshot, and behind it the entries
 * must flow again. */
static void after_the_log_was_cut_the_flow_begins_anew(void **state)
{
    (void)state;
    for (unsigned kept = 0; kept < 2; kept++) {
        begin();
        uint64_t last = cut_log(kept * (first + 4)); /* three have left */
        const struct message *heartbeat = wants(last - 1, 0);
        assert_non_null(heartbeat);
        check_int(heartbeat->append.prev_index, last - 1);
        clear(t);
        flow_flush(t->core, FOLLOWER); /* nothing waits any more */
        check_int(t->count, 0);
        check(kept == 1 || leaves(last - 1, 1)); /* else the window has no room for it */
        one_free(t);
    }
}

/* What is under way may be the first entries that the log still has. */
static void the_first_entries_of_a_cut_log_have_their_time_too(void **state)
{
    (void)state;
    begin();
    (void)cut_log(first + 1);
    check(!leaves(first, 3));
    one_free(t);
}

/* What a follower has takes no room in its window, also where the log begins with it. */
static void the_window_of_a_cut_log_holds_as_much(void **state)
{
    (void)state;
    begin();
    (void)cut_log(first + 3);
    clear(t);
    receive(t, FOLLOWER, result_of(core_term(t->core), 0, first + 3));
    unsigned entries = 0;
    for (unsigned i = 0; i < t->count; i++) {
        entries += t->sent[i].to == FOLLOWER ? t->sent[i].m.append.count : 0;
    }
    check_int(entries, 3);
    one_free(t);
}

static unsigned sent_count(uint64_t to, enum message_kind kind)
{
    unsigned count = 0;
    for (unsigned i = 0; i < t->count; i++) {
        count += t->sent[i].to == to && t->sent[i].m.kind == kind;
    }
    return count;
}

/* A follower's host may have forwarded the command, and waits for it. */
static void each_commit_is_told_once_to_those_who_have_it(void **state)
{
    (void)state;
    begin();
    receive(t, 3, result_of(core_term(t->core), 0, first));
    uint64_t last = submit(1, 1);
    write_all(t);
    core_tell_commit(t->core);
    clear(t);
    core_tell_commit(t->core); /* nothing new */
    check_int(t->count, 0);
    for (uint64_t id = 3; id >= 2; id--) {
        receive(t, id, result_of(core_term(t->core), 0, last));
        check_int(core_commit(t->core), last);
        clear(t);
        core_tell_commit(t->core);
        check_int(t->count, 1);
        check_int(t->sent[0].to, id);
        check_int(t->sent[0].m.append.count, 0);
        check_int(t->sent[0].m.append.prev_index, last);
        check_int(t->sent[0].m.append.commit, last);
        core_tell_commit(t->core);
        check_int(t->count, 1);
    }
    one_free(t);
}

/* Another host may lead by then. */
static void who_does_not_lead_tells_no_commit(void **state)
{
    (void)state;
    begin();
    uint64_t last = submit(1, 1), term = core_term(t->core);
    write_all(t);
    receive(t, 3, result_of(term, 0, last));
    clear(t);
    receive(t, 3, append_of(term + 1, last, term, last, 0, NULL));
    check(core_state(t->core) != CONSENSUS_LEADER);
    core_tell_commit(t->core);
    vote_done(t);
    core_tell_commit(t->core);
    check_int(sent_count(2, MESSAGE_APPEND) + sent_count(3, MESSAGE_APPEND), 0);
    one_free(t);
}

/* A change of the members waits until this host's disk has it. */
static void what_waited_for_the_disk_leaves_for_all(void **state)
{
    (void)state;
    begin();
    receive(t, 3, result_of(core_term(t->core), 0, first));
    struct conf next = *core_conf(t->core);
    uint64_t index;
    check_ok(conf_add(core_conf(t->core), 4, "h4:1", &next));
    check_ok(core_change(t->core, t->now, &next, &index));
    clear(t);
    write_all(t);
    for (uint64_t id = 2; id <= 3; id++) {
        const struct sent *s = sent_to(t, id, MESSAGE_APPEND);
        assert_non_null(s);
        check_int(sent_count(id, MESSAGE_APPEND), 1);
        check_int(s->m.append.count, 1);
        check_int(s->types[0], ENTRY_CHANGE);
        check_int(s->m.append.prev_index, index - 1);
    }
    one_free(t);
}

/* Three of six entries fit into the window of each follower. */
static void a_reply_makes_room_for_its_sender_only(void **state)
{
    (void)state;
    begin();
    receive(t, 3, result_of(core_term(t->core), 0, first));
    (void)submit(6, BIG);
    clear(t);
    receive(t, 3, result_of(core_term(t->core), 0, first + 2));
    check_int(sent_count(FOLLOWER, MESSAGE_APPEND), 0);
    unsigned entries = 0;
    for (unsigned i = 0; i < t->count; i++) {
        check_int(t->sent[i].m.append.prev_index, first + 3 + entries);
        entries += t->sent[i].m.append.count;
    }
    check_int(entries, 2);
    one_free(t);
}

/* It may have them from an earlier leader, or from a snapshot. */
static void what_a_follower_has_already_does_not_leave(void **state)
{
    (void)state;
    begin();
    uint64_t last = submit(6, BIG); /* three have left */
    clear(t);
    receive(t, FOLLOWER, result_of(core_term(t->core), 0, first + 4));
    uint64_t next = first + 4;
    for (unsigned i = 0; i < t->count; i++) {
        check_int(t->sent[i].to, FOLLOWER);
        check_int(t->sent[i].m.append.prev_index, next);
        next += t->sent[i].m.append.count;
    }
    check_int(next, last);
    one_free(t);
}

static uint64_t change(const struct conf *next)
{
    uint64_t index;
    check_ok(core_change(t->core, t->now, next, &index));
    write_all(t);
    for (uint64_t id = 2; id <= 3; id++) {
        receive(t, id, result_of(core_term(t->core), 0, index));
    }
    check_int(core_commit(t->core), index);
    return index;
}

/* Three of six entries have left for host 4 when it is removed. */
static void who_comes_back_is_asked_for_the_newest_entry(void **state)
{
    (void)state;
    t = one_with(SELF, 3, 1, 3, 4);
    lead(t);
    first = core_last_index(t->core);
    receive(t, 4, result_of(core_term(t->core), 0, first));
    (void)submit(6, BIG);
    struct conf with = *core_conf(t->core), without;
    check_ok(conf_remove(&with, 4, &without));
    (void)change(&without);
    clear(t);
    uint64_t added = change(&with);
    const struct sent *s = sent_to(t, 4, MESSAGE_APPEND);
    assert_non_null(s);
    check_int(s->m.append.prev_index, added);
    one_free(t);
}

TEST_MAIN(cmocka_unit_test(entries_under_way_are_sent_again_after_their_time),
          cmocka_unit_test(a_follower_that_moves_on_gets_its_time_anew),
          cmocka_unit_test(a_flow_that_has_gone_back_waits_for_its_first_message),
          cmocka_unit_test(a_heartbeat_names_only_what_has_left),
          cmocka_unit_test(a_follower_is_first_asked_for_the_newest_entry),
          cmocka_unit_test(what_libraft_did_not_ask_for_stays_here),
          cmocka_unit_test(a_message_holds_five_hundred_and_twelve_entries),
          cmocka_unit_test(after_the_log_was_cut_the_flow_begins_anew),
          cmocka_unit_test(the_first_entries_of_a_cut_log_have_their_time_too),
          cmocka_unit_test(the_window_of_a_cut_log_holds_as_much),
          cmocka_unit_test(each_commit_is_told_once_to_those_who_have_it),
          cmocka_unit_test(who_does_not_lead_tells_no_commit),
          cmocka_unit_test(what_waited_for_the_disk_leaves_for_all),
          cmocka_unit_test(who_comes_back_is_asked_for_the_newest_entry),
          cmocka_unit_test(what_a_follower_has_already_does_not_leave),
          cmocka_unit_test(a_reply_makes_room_for_its_sender_only))
