/* What the leader does with the group behind the log: members follow the hosts' records, and
 * leadership goes to a host that can bear it. */
#include "service.h"
#include "cluster/fitness/judge.h"

static unsigned voters(void)
{
    unsigned n = 0;
    for (unsigned i = 0; i < w.group.member_count; i++) {
        n += w.group.members[i].role == CONSENSUS_VOTER;
    }
    return n;
}

static void told(uint64_t id, const char *key, int64_t value)
{
    json_decref(w.hosts[id].told);
    w.hosts[id].told = key != NULL ? json_pack("{s:I}", key, (json_int_t)value) : NULL;
}

static void hosts_get_votes_until_there_are_enough(void **state)
{
    (void)state;
    service_open(4, 1); /* the leader looks at them as soon as it leads */
    check_int(voters(), 3);
    w.group.members[3].role = CONSENSUS_VOTER;
    passes(1000);
    check_int(voters(), 3);
    check_int(w.group.members[0].role, CONSENSUS_VOTER);
    service_close();
}

static void a_lost_voter_is_replaced_after_the_time_for_repairs(void **state)
{
    (void)state;
    service_open(4, 3);
    w.hosts[2].silent = true;
    passes(REPAIR_MS - 2000);
    check_int(member_of(2 << 16 | 1)->role, CONSENSUS_VOTER);
    passes(4000);
    check_int(member_of(2 << 16 | 1)->role, CONSENSUS_STANDBY);
    check_int(member_of(4 << 16 | 1)->role, CONSENSUS_VOTER);
    service_close();
}

static void members_whose_host_left_or_came_back_anew_go(void **state)
{
    (void)state;
    service_open(3, 3);
    check_ok(run(&w.s, "{'op':'host.remove','id':3}"));
    passes(1000);
    check(member_of(3 << 16 | 1) == NULL);
    w.hosts[2].silent = true;
    passes(DOWN_MS + 1000);
    check_ok(run(&w.s, "{'op':'host.add','rejoin':2,'name':'host2','zone':'z','roles':['image'],"
                       "'api_url':'https://h2:9292','peer_address':'h2:9293',"
                       "'raft_address':'h2:9394','version':'1'}"));
    passes(1000);
    check(member_of(2 << 16 | 1) == NULL);
    check_str(member_of(2 << 16 | 2)->address, "h2:9394");
    service_close();
}

/* A host dies, or is removed, while it is to get a vote: others need not wait for it. */
static void a_host_that_never_catches_up_holds_up_nobody(void **state)
{
    (void)state;
    for (int removed = 0; removed < 2; removed++) {
        service_open(4, 2);
        w.behind = 3 << 16 | 1;
        w.group.members[2].role = w.group.members[3].role = CONSENSUS_STANDBY;
        passes(2000);
        check(w.behind_cb != NULL); /* it still catches up, and keeps its turn */
        check_int(voters(), 2);
        if (removed) {
            check_ok(run(&w.s, "{'op':'host.remove','id':3}"));
        } else {
            w.hosts[3].silent = true;
        }
        passes(DOWN_MS + 3000);
        check(w.behind_cb == NULL);
        check_int(member_of(4 << 16 | 1)->role, CONSENSUS_VOTER);
        check((member_of(3 << 16 | 1) == NULL) == removed);
        service_close();
    }
}

/* Whom the leader hands over to; 0: it leads on. */
static uint64_t handed_to(uint64_t ms)
{
    passes(ms);
    uint64_t to = w.transfers > 0 ? w.transfer_to >> 16 : 0;
    if (w.transfer_cb != NULL) {
        handed_over_as(TSR_ETIMEOUT);
    }
    w.transfers = 0;
    return to;
}

static void a_leader_with_a_full_disk_hands_over_to_one_with_room(void **state)
{
    (void)state;
    service_open(3, 3);
    check_int(handed_to(1000), 0);
    json_decref(w.hosts[2].told);
    w.hosts[2].told = json_pack("{s:s}", "disk_full", "log");
    w.group.log_full = true;
    check_int(handed_to(1000), 0); /* with two full disks nobody could begin */
    told(2, NULL, 0);
    w.hosts[2].stays_at = w.s.index - 1; /* host 2 lacks what is committed */
    passes(500);
    check_int(handed_to(1000), 3);
    check_int(handed_to(3000), 0); /* not again at once */
    check_int(handed_to(3000), 3);
    service_close();
}

static void a_leader_that_is_a_witness_or_was_removed_hands_over(void **state)
{
    (void)state;
    service_open(3, 3);
    check_ok(run(&w.s, "{'op':'host.update','id':2,'set':{'roles':['witness']}}"));
    check_int(handed_to(1000), 0);
    check_ok(run(&w.s, "{'op':'host.update','id':1,'set':{'roles':['witness']}}"));
    check_int(handed_to(1000), 3); /* never to another witness */
    json_decref(w.hosts[3].told);
    w.hosts[3].told = json_pack("{s:b}", "draining", 1);
    check_int(handed_to(7000), 0); /* nor to one that is about to end */
    service_close();
    service_open(3, 3);
    check_ok(run(&w.s, "{'op':'endpoint.grant','host':2,'epoch':2,'address':'','reason':'x'}"));
    check_ok(run(&w.s, "{'op':'host.remove','id':1}"));
    check(handed_to(1000) > 1);
    service_close();
}

static void a_leader_with_a_slow_disk_hands_over_to_a_much_faster_one(void **state)
{
    (void)state;
    service_open(3, 3);
    told(2, "sync_ms", 101);
    told(3, "sync_ms", 101);
    w.group.sync_ms = 400;
    check_int(handed_to(3000), 0); /* theirs are not four times as fast */
    told(3, "sync_ms", 100);
    check_int(handed_to(750), 0); /* the difference must last */
    check_int(handed_to(1000), 3);
    check_int(handed_to(28000), 0); /* half a minute between two tries */
    check_int(handed_to(3000), 3);
    w.group.sync_ms = SYNC_SLOW_MS - 1;
    told(3, "sync_ms", 1);
    check_int(handed_to(40000), 0);
    w.group.sync_ms = SYNC_SLOW_MS;
    passes(750); /* once slow is not slow */
    w.group.sync_ms = 0;
    check_int(handed_to(1000), 0);
    service_close();
}

static void one_of_two_hands_over_only_if_its_disk_is_stuck(void **state)
{
    (void)state;
    service_open(2, 2);
    told(2, "sync_ms", 1);
    w.group.sync_ms = 59000;
    check_int(handed_to(3000), 0);
    w.group.sync_ms = 60000;
    check_int(handed_to(2000), 2);
    service_close();
}

/* How often it tried to hand over to anybody within that time. */
static unsigned tries(uint64_t ms)
{
    w.transfers = 0;
    for (uint64_t passed = 0; passed < ms; passed += 500) {
        passes(500);
        if (w.transfer_cb != NULL) {
            check_int(w.transfer_to >> 16, 2);
            handed_over_as(TSR_ETIMEOUT);
        }
    }
    return w.transfers;
}

static void a_leader_whose_state_differs_from_most_hands_over(void **state)
{
    (void)state;
    char digest[65];
    service_open(3, 3);
    memset(digest, '0', 64);
    digest[64] = '\0';
    w.hosts[2].told =
        json_pack("{s:I,s:s}", "check_index", (json_int_t)w.s.index, "check_digest", digest);
    check_int(tries(2000), 0);
    w.hosts[3].told = json_deep_copy(w.hosts[2].told);
    check_int(tries(1000), 1);
    check_int(tries(3000), 0); /* one try in five seconds */
    check_int(tries(3000), 1);
    service_close();
}

/* What a host reports about itself when it starts elsewhere. */
static void records_follow_what_hosts_tell_of_themselves(void **state)
{
    (void)state;
    service_open(3, 3);
    json_array_clear(w.commands);
    w.hosts[2].told =
        json_pack("{s:{s:s,s:s,s:s,s:s,s:s}}", "host", "api_url", "https://h2:9292", "peer_address",
                  "h2:9293", "raft_address", "moved:9294", "zone", "z", "version", "2");
    passes(3000);
    check_str(w.address, "2 moved:9294");
    check_int(applied("host.update"), 1);
    char *set = json_text(json_object_get(command("host.update"), "set"), NULL);
    check_str(set, "{\"raft_address\":\"moved:9294\",\"version\":\"2\"}");
    free(set);
    /* The host itself may say so before it reports. */
    arrives(3, PEER_CONTROL,
            json_pack("{s:s,s:{s:I,s:s}}", "method", "host.moved", "args", "raft_id",
                      (json_int_t)(3 << 16 | 2), "raft_address", "far:1"));
    passes(500);
    check_ok(w.hosts[3].refused);         /* the report after it */
    check_int(applied("host.update"), 1); /* another incarnation has no say */
    arrives(3, PEER_CONTROL,
            json_pack("{s:s,s:{s:I,s:s}}", "method", "host.moved", "args", "raft_id",
                      (json_int_t)(3 << 16 | 1), "raft_address", "far:1"));
    passes(500);
    check_int(applied("host.update"), 2);
    check_str(w.address, "2 moved:9294"); /* told again with each report */
    service_close();
}

static void a_host_takes_another_name_that_fits(void **state)
{
    (void)state;
    char name[65];
    service_open(3, 3);
    memset(name, 'n', 64);
    name[64] = '\0';
    ask("host.rename", "{'name':'%s'}", name);
    check_code(answered(100), TSR_EINVAL);
    check_str(last.why, "A host's name has 1 to 63 bytes.");
    ask("host.rename", "{'name':''}");
    check_code(answered(100), TSR_EINVAL);
    ask("host.rename", "{'name':'host2'}");
    check_code(answered(100), TSR_EEXIST);
    ask("host.rename", "{'name':'%s'}", name + 1);
    check_ok(answered(100));
    service_close();
}

TEST_MAIN(cmocka_unit_test(hosts_get_votes_until_there_are_enough),
          cmocka_unit_test(a_lost_voter_is_replaced_after_the_time_for_repairs),
          cmocka_unit_test(members_whose_host_left_or_came_back_anew_go),
          cmocka_unit_test(a_host_that_never_catches_up_holds_up_nobody),
          cmocka_unit_test(a_leader_with_a_full_disk_hands_over_to_one_with_room),
          cmocka_unit_test(a_leader_that_is_a_witness_or_was_removed_hands_over),
          cmocka_unit_test(a_leader_with_a_slow_disk_hands_over_to_a_much_faster_one),
          cmocka_unit_test(one_of_two_hands_over_only_if_its_disk_is_stuck),
          cmocka_unit_test(a_leader_whose_state_differs_from_most_hands_over),
          cmocka_unit_test(records_follow_what_hosts_tell_of_themselves),
          cmocka_unit_test(a_host_takes_another_name_that_fits))
