/* Whether a host may give up its log and store: only while a majority of all voters is there
 * without it, and healthy. The store is real; the log, the hosts' reports and the other parts of
 * the cluster service are played here. */
#include "../meta/fixture.h"
#include "cluster/internal.h"
#include "cluster/members/duplicate_process.h"
#include "cluster/members/pair.h"
#include "cluster/members/private.h"
#include "cluster/members/rejoin_private.h"
#include "cluster/send.h"
#include "cluster/probes/belonging.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"

enum { SELF = 1, HOSTS = 5, SUSPECT_MS = 1500 };

static struct store s;
static struct cluster c;
static struct rejoin rejoin;
static struct members_parts members = {.rejoin = &rejoin};
static struct host_seen heard[HOSTS];
static struct consensus_status group;
static uint64_t now_ms;
static int64_t later_us; /* how far the clock is ahead of the store's last change */
static unsigned host_count;

static int64_t played_wall(struct loop *loop)
{
    (void)loop;
    return s.now + later_us;
}

static const struct loop_ops played_ops = {.wall_us = played_wall};
static struct loop loop = {.ops = &played_ops};

bool pair_goes_on_without(struct cluster_op *op)
{
    (void)op;
    return false;
}

uint64_t cluster_now(struct cluster *cluster)
{
    (void)cluster;
    return now_ms;
}

uint64_t cluster_leader_host(struct cluster *cluster)
{
    (void)cluster;
    return SELF;
}

int belonging_check_member(struct cluster *cluster, uint64_t id, uint64_t raft_id)
{
    (void)cluster, (void)id, (void)raft_id;
    return 0;
}

void cluster_kick(struct cluster *cluster)
{
    (void)cluster;
}

void cluster_unpend(struct cluster *cluster)
{
    cluster->pending--;
}

bool duplicate_process_rejoin_refused(struct cluster *cluster, uint64_t host)
{
    (void)cluster;
    return host == 0;
}

/* --- the log ------------------------------------------------------------------------------------
 */

void consensus_status(struct consensus *consensus, struct consensus_status *out)
{
    (void)consensus;
    *out = group;
}

uint64_t consensus_applied(const struct consensus *consensus)
{
    (void)consensus;
    return s.index;
}

/* It is committed and applied at once. */
void cluster_submit_as(struct cluster *cluster, const uint8_t *id, json_t *command,
                       cluster_submit_cb cb, void *arg)
{
    struct err err = {0};
    check(id != NULL);
    char *text = json_text(command, NULL);
    int code = run(&s, "%s", text);
    free(text);
    json_decref(command);
    cb(cluster, arg, code, s.result, &err);
}

/* --- the hosts ----------------------------------------------------------------------------------
 */

struct host_seen *health_seen(struct cluster *cluster, uint64_t id)
{
    check(id >= 1 && id <= HOSTS);
    (void)cluster;
    heard[id - 1].slot = (unsigned)id - 1;
    return &heard[id - 1];
}

bool health_fresh(struct cluster *cluster, uint64_t id)
{
    return id == SELF || now_ms - health_seen(cluster, id)->report_ms < SUSPECT_MS;
}

size_t health_hosts(struct cluster *cluster, struct placement_host out[CLUSTER_HOSTS_MAX])
{
    (void)cluster;
    for (unsigned i = 0; i < host_count; i++) {
        out[i] = (struct placement_host){.id = i + 1, .up = true};
    }
    return host_count;
}

static void reports(uint64_t id, int damaged_records)
{
    struct host_seen *seen = health_seen(&c, id);
    seen->id = id;
    json_auto_t *report = json_pack("{s:i}", "damaged_records", damaged_records);
    host_report_keep(&seen->report, report);
    seen->report_ms = now_ms;
    rejoin_heard(&c, seen);
}

static void falls_silent(uint64_t id)
{
    health_seen(&c, id)->report_ms = now_ms - SUSPECT_MS;
}

/* --- what is asked, and answered ----------------------------------------------------------------
 */

static int outcome;
static char reason[ERR_MSG_SIZE];

void op_done(struct cluster_op *op, int status, json_t *result, const struct err *err)
{
    (void)err;
    outcome = status;
    json_decref(result);
    json_decref(op->args);
    free(op);
}

void op_fail(struct cluster_op *op, int status, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(reason, sizeof(reason), fmt, args);
    va_end(args);
    op_done(op, status, NULL, NULL);
}

static int64_t incarnation(uint64_t id)
{
    json_t *record = NULL;
    struct meta_view *v = view(&s);
    check_ok(meta_host_get(v, id, &record));
    meta_view_close(v);
    int64_t out = json_int(record, "incarnation", 0);
    json_decref(record);
    return out;
}

/* A host whose log is damaged asks: with @nonce for good, else only whether it may. */
static int asks(uint64_t id, const char *nonce)
{
    struct cluster_op *op = calloc(1, sizeof(*op));
    assert_non_null(op);
    *op = (struct cluster_op){.c = &c,
                              .from = id,
                              .args = json_pack("{s:s,s:s,s:I,s:s?}", "code", "LOG_DAMAGED",
                                                "reason", "a test", "raft_id",
                                                (json_int_t)(id << 16 | (uint64_t)incarnation(id)),
                                                "nonce", nonce)};
    outcome = 1;
    reason[0] = '\0';
    rejoin_op(op);
    return outcome;
}

/* Whether a host that reports damaged records is told to rebuild its store. */
static bool told_to_rebuild(uint64_t id)
{
    json_t *answer = json_object();
    reports(id, 1);
    rejoin_answer(&c, health_seen(&c, id), answer);
    bool told = json_obj(answer, "rebuild") != NULL;
    json_decref(answer);
    return told;
}

/* Refused with that reason, in both ways of asking, and nothing is recorded. */
static void check_refused(uint64_t id, const char *why)
{
    uint64_t index = s.index;
    int64_t before = incarnation(id);
    check_code(asks(id, NULL), TSR_ENOQUORUM);
    check_str(reason, why);
    check_code(asks(id, "n1"), TSR_ENOQUORUM);
    check_str(reason, why);
    check_int(s.index, index);
    check_int(incarnation(id), before);
}

static void check_rejoins(uint64_t id)
{
    uint64_t index = s.index;
    int64_t before = incarnation(id);
    check_ok(asks(id, NULL));
    check_int(s.index, index); /* it asked only whether it may */
    check_ok(asks(id, "n1"));
    check_int(incarnation(id), before + 1);
}

/* Five hosts, all healthy. The first @voters of them vote, the others stand by. */
static void open_group(unsigned voters)
{
    store_open(&s);
    add_hosts(&s, HOSTS);
    now_ms = 100000;
    later_us = 3600 * 1000000ll; /* every host joined long ago */
    host_count = HOSTS;
    c = (struct cluster){
        .o = {.loop = &loop, .meta = s.m, .self = SELF}, .leader = true, .members = &members};
    rejoin = (struct rejoin){0};
    memset(heard, 0, sizeof(heard));
    group = (struct consensus_status){.member_count = HOSTS};
    for (uint64_t id = 1; id <= HOSTS; id++) {
        group.members[id - 1].id = id << 16 | 1;
        group.members[id - 1].role = id <= voters ? CONSENSUS_VOTER : CONSENSUS_STANDBY;
        reports(id, 0);
    }
}

static void close_group(void)
{
    for (uint64_t id = 1; id <= HOSTS; id++) {
        json_decref(health_seen(&c, id)->report.json);
    }
    store_close(&s);
}

/* --- tests --------------------------------------------------------------------------------------
 */

/* The last voter asks; of the others some are silent, or have damaged records themselves. */
static void a_majority_of_all_voters_must_be_healthy_without_the_host(void **state)
{
    (void)state;
    static const struct {
        unsigned voters, silent, damaged;
        const char *refused; /* NULL: it may */
    } cases[] = {
        {5, 0, 0, NULL},
        {5, 1, 0, NULL},
        {5, 0, 1, NULL},
        {5, 1, 1, "2 of 5 voters answer without it and are healthy, 3 are needed"},
        {5, 0, 2, "2 of 5 voters answer without it and are healthy, 3 are needed"},
        {5, 0, 3, "1 of 5 voters answer without it and are healthy, 3 are needed"},
        {4, 0, 0, NULL},
        {4, 1, 0, "2 of 4 voters answer without it and are healthy, 3 are needed"},
        {3, 0, 0, NULL},
        {3, 1, 0, "1 of 3 voters answer without it and are healthy, 2 are needed"},
        {3, 0, 1, "1 of 3 voters answer without it and are healthy, 2 are needed"},
        {2, 0, 0, "1 of 2 voters answer without it and are healthy, 2 are needed"},
    };
    for (size_t i = 0; i < array_len(cases); i++) {
        uint64_t id = 2, last = cases[i].voters;
        char why[128];
        open_group(cases[i].voters);
        for (unsigned n = 0; n < cases[i].silent; n++) {
            falls_silent(id++);
        }
        for (unsigned n = 0; n < cases[i].damaged; n++) {
            reports(id++, 1);
        }
        check_int(told_to_rebuild(last), cases[i].refused == NULL);
        falls_silent(last);
        if (cases[i].refused == NULL) {
            check_rejoins(last);
        } else {
            (void)snprintf(why, sizeof(why), "%s: nothing is discarded", cases[i].refused);
            check_refused(last, why);
        }
        close_group();
    }
}

/* The leader reads a record that fails its checksum. */
static void damage_own_store(void)
{
    struct kv_txn *txn;
    json_t *out = NULL;
    check_ok(kv_begin(s.kv, true, &txn));
    check_ok(kv_put(s.kv, txn, 0, kv_val_of(uuid(1), 36), kv_val_of("damaged", 7)));
    check_ok(kv_commit(s.kv, txn));
    struct meta_view *v = view(&s);
    check_code(meta_image_get(v, uuid(1), &out), TSR_ECORRUPT);
    meta_view_close(v);
}

static void the_only_voter_never_goes_and_others_need_only_it(void **state)
{
    (void)state;
    open_group(1);
    check_code(asks(SELF, "n1"), TSR_EEXIST);
    check_int(incarnation(SELF), 1);
    check_rejoins(2);
    damage_own_store();
    check_refused(3, "0 of 1 voters answer without it and are healthy, 1 are needed: nothing is "
                     "discarded");
    close_group();
}

static void a_leader_with_damaged_records_does_not_count(void **state)
{
    (void)state;
    open_group(3);
    damage_own_store();
    check(!told_to_rebuild(3));
    check_refused(3, "1 of 3 voters answer without it and are healthy, 2 are needed: nothing is "
                     "discarded");
    close_group();
}

static void a_host_whose_state_differs_does_not_count(void **state)
{
    (void)state;
    open_group(3);
    *host_note(&rejoin.diverged, health_seen(&c, 2)) = true;
    check(!told_to_rebuild(3));
    check_refused(3, "1 of 3 voters answer without it and are healthy, 2 are needed: nothing is "
                     "discarded");
    close_group();
}

/* Its store is healthy by itself. What the leader holds is right only if most hosts hold the same;
 * one that is silent, or has said nothing of its state yet, does not speak for the leader. */
static void a_host_rebuilds_a_differing_state_when_most_hosts_agree(void **state)
{
    (void)state;
    static const struct {
        unsigned agree, silent, differ; /* besides the leader and host 5 */
        const char *code;
    } cases[] = {
        {3, 0, 0, "STATE_DIVERGED"},
        {2, 0, 0, "STATE_DIVERGED"},
        {2, 1, 0, "STATE_DIVERGED"},
        {2, 0, 1, "STATE_DIVERGED"},
        {1, 0, 0, NULL},
        {1, 2, 0, NULL},
        {1, 0, 2, NULL},
        {0, 0, 0, NULL},
    };
    for (size_t i = 0; i < array_len(cases); i++) {
        open_group(1);
        unsigned agree = cases[i].agree, known = agree + cases[i].silent, id = 2;
        for (; id < 2 + known + cases[i].differ; id++) {
            health_seen(&c, id)->report.check_digest = "the same";
            *host_note(&rejoin.diverged, health_seen(&c, id)) = id >= 2 + known;
            if (id >= 2 + agree && id < 2 + known) {
                falls_silent(id);
            }
        }
        *host_note(&rejoin.diverged, health_seen(&c, 5)) = true;
        json_t *answer = json_object();
        rejoin_answer(&c, health_seen(&c, 5), answer);
        const char *code = json_str_or(json_obj(answer, "rebuild"), "code", "none");
        check_str(code, cases[i].code != NULL ? cases[i].code : "none");
        json_decref(answer);
        close_group();
    }
}

/* A witness has the whole log and store as well: what counts is the vote, not the role. */
static void a_witness_counts_when_it_votes_and_a_standby_never(void **state)
{
    (void)state;
    open_group(3);
    check_ok(run(&s, "{'op':'host.update','id':2,'set':{'roles':['witness']}}"));
    check_rejoins(3);
    close_group();

    open_group(3);
    check_ok(run(&s, "{'op':'host.update','id':4,'set':{'roles':['witness']}}"));
    falls_silent(2); /* hosts 4 and 5 stand by, and are healthy */
    check(!told_to_rebuild(3));
    check_refused(3, "1 of 3 voters answer without it and are healthy, 2 are needed: nothing is "
                     "discarded");
    reports(3, 0);
    check_rejoins(5); /* without a standby both healthy voters are there */
    close_group();
}

/* Its log counts no more from the moment at which its removal is recorded, although the group keeps
 * it as a voter a little longer. */
static void a_removed_host_does_not_count(void **state)
{
    (void)state;
    open_group(3);
    check_ok(run(&s, "{'op':'host.remove','id':2}"));
    check(!told_to_rebuild(3));
    check_refused(3, "1 of 3 voters answer without it and are healthy, 2 are needed: nothing is "
                     "discarded");
    group.members[1].role = CONSENSUS_STANDBY;
    group.members[3].role = CONSENSUS_VOTER; /* host 4 took its place */
    check(told_to_rebuild(3));
    check_rejoins(3);
    close_group();
}

static void of_two_hosts_that_ask_at_once_none_goes_when_both_are_needed(void **state)
{
    (void)state;
    open_group(3);
    falls_silent(2);
    falls_silent(3);
    for (uint64_t id = 2; id <= 3; id++) {
        check_refused(id, "1 of 3 voters answer without it and are healthy, 2 are needed: nothing "
                          "is discarded");
    }
    close_group();

    open_group(5);
    falls_silent(2);
    falls_silent(3);
    check_rejoins(2);
    check_rejoins(3);
    close_group();
}

/* The host is back with an empty log, and its old member, which nobody is any more, still votes. */
static void a_host_that_has_just_rejoined_counts_when_it_votes_again(void **state)
{
    (void)state;
    open_group(3);
    falls_silent(2);
    check_rejoins(2);
    reports(2, 0);
    check(!told_to_rebuild(3));
    check_refused(3, "1 of 3 voters answer without it and are healthy, 2 are needed: nothing is "
                     "discarded");
    group.members[1].id = 2 << 16 | 2;
    group.members[1].role = CONSENSUS_VOTER;
    check(told_to_rebuild(3));
    check_rejoins(3);
    close_group();
}

static unsigned told;

static void count_lines(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    told += level == LOG_ERROR && strstr(line, "STATE_DIVERGED") != NULL;
}

/* With each report it is compared again. */
static void a_state_that_differs_is_told_once(void **state)
{
    (void)state;
    static const unsigned lines[] = {1, 1, 1, 2}; /* by then */
    uint8_t digest[FSM_DIGEST_SIZE];
    char own[2 * FSM_DIGEST_SIZE + 1];
    open_group(3);
    told = 0;
    log_set_sink(count_lines, NULL);
    check_ok(meta_digest_at(s.m, s.index, digest));
    hex_encode(digest, sizeof(digest), own);
    for (unsigned i = 0; i < 4; i++) {
        struct host_seen *seen = health_seen(&c, 2);
        seen->report.check_index = s.index;
        seen->report.check_digest = i == 2 ? own : "another";
        rejoin_heard(&c, seen);
        check_int(*host_note(&rejoin.diverged, seen), i != 2);
        check_int(told, lines[i]);
    }
    log_set_sink(NULL, NULL);
    close_group();
}

/* Something that breaks it again and again would else keep it from ever having all data. */
static void a_host_that_came_back_has_time_before_it_goes_again(void **state)
{
    (void)state;
    enum { SECOND = 1000000 };
    static const struct {
        int64_t later_us;
        bool rebuilds;
        int rejoins;
    } rows[] = {
        {0, false, TSR_EBUSY},  {2 * SECOND - 1, false, TSR_EBUSY},
        {2 * SECOND, false, 0}, {20 * SECOND - 1, false, 0},
        {20 * SECOND, true, 0}, {-1, true, 0}, /* the clock was set back */
    };
    open_group(3);
    falls_silent(3);
    check_rejoins(3);
    group.members[2].id = 3 << 16 | 2;
    for (size_t i = 0; i < array_len(rows); i++) {
        later_us = rows[i].later_us;
        check_int(told_to_rebuild(3), rows[i].rebuilds);
        falls_silent(3);
        check_code(asks(3, NULL), rows[i].rejoins);
    }
    later_us = 0;
    reports(3, 0);
    check(told_to_rebuild(2)); /* it has been there from the beginning */
    close_group();
}

/* With two hosts, leadership would only go to one that may be no better. */
static void a_leader_with_damaged_records_hands_over_among_three(void **state)
{
    (void)state;
    open_group(3);
    check(!rejoin_needs_leader(&c));
    damage_own_store();
    host_count = 2;
    check(!rejoin_needs_leader(&c));
    host_count = 3;
    check(rejoin_needs_leader(&c));
    close_group();
}

TEST_MAIN(cmocka_unit_test(a_state_that_differs_is_told_once),
          cmocka_unit_test(a_host_that_came_back_has_time_before_it_goes_again),
          cmocka_unit_test(a_leader_with_damaged_records_hands_over_among_three),
          cmocka_unit_test(a_majority_of_all_voters_must_be_healthy_without_the_host),
          cmocka_unit_test(the_only_voter_never_goes_and_others_need_only_it),
          cmocka_unit_test(a_leader_with_damaged_records_does_not_count),
          cmocka_unit_test(a_host_whose_state_differs_does_not_count),
          cmocka_unit_test(a_host_rebuilds_a_differing_state_when_most_hosts_agree),
          cmocka_unit_test(a_witness_counts_when_it_votes_and_a_standby_never),
          cmocka_unit_test(a_removed_host_does_not_count),
          cmocka_unit_test(of_two_hosts_that_ask_at_once_none_goes_when_both_are_needed),
          cmocka_unit_test(a_host_that_has_just_rejoined_counts_when_it_votes_again))
