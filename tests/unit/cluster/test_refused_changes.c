/* What the leader cannot do at once, it does a little later: the group refuses changes of its
 * members, or the other hosts have not reported yet. Nothing of the attempts is left. */
#include "service.h"
#include "cluster/members/membership.h"

static unsigned voters(void)
{
    unsigned n = 0;
    for (unsigned i = 0; i < w.group.member_count; i++) {
        n += w.group.members[i].role == CONSENSUS_VOTER;
    }
    return n;
}

/* Calls under way, when those of the last beat have ended. */
static size_t pending(void)
{
    sim_run_for(w.sim, 50);
    return w.c->pending;
}

static void refuse_changes(void)
{
    w.change_refused = TSR_EBUSY;
}

static void what_was_refused_is_tried_again(void **state)
{
    (void)state;
    service_prepare = refuse_changes;
    service_open(4, 1);
    service_prepare = NULL;
    check_int(voters(), 1);
    check(!membership_is_changing(w.c));
    size_t before = pending();
    passes(20000);
    check_int(pending(), before); /* however often */
    w.change_refused = 0;
    passes(2000);
    check_int(voters(), 3); /* promoted */

    w.change_refused = TSR_ENOTLEADER;
    check_ok(run(&w.s, "{'op':'host.remove','id':3}"));
    check_ok(run(&w.s, "{'op':'host.add','name':'new','zone':'z','roles':['image'],'api_url':'u',"
                       "'peer_address':'p','raft_address':'r:1','version':'1'}"));
    passes(3000);
    check(member_of(3 << 16 | 1) != NULL && member_of(5 << 16 | 1) == NULL);
    check_int(pending(), before);
    w.change_refused = 0;
    passes(3000);
    check(member_of(3 << 16 | 1) == NULL);             /* removed */
    check_str(member_of(5 << 16 | 1)->address, "r:1"); /* added */
    check_int(voters(), 3);

    w.change_refused = TSR_EBUSY;
    w.hosts[2].silent = true;
    passes(REPAIR_MS + 3000);
    check_int(member_of(2 << 16 | 1)->role, CONSENSUS_VOTER);
    service_close(); /* in the middle of it */
}

static void a_transfer_that_is_refused_is_tried_again(void **state)
{
    (void)state;
    service_open(3, 3);
    w.transfer_refused = TSR_EBUSY;
    w.group.log_full = true;
    passes(3000);
    check_int(w.transfers, 0);
    w.transfer_refused = 0;
    passes(6000);
    check_int(w.transfers, 1);
    handed_over_as(0);
    service_close();
}

static void questions_to_a_new_leader_wait_for_the_reports(void **state)
{
    (void)state;
    static const struct {
        const char *method, *args;
    } rows[] = {{"host.stop_check", "{'host':'host2'}"},
                {"host.drain.show", "{'host':'host2'}"},
                {"rebalance.show", "{}"}};
    service_open(3, 3);
    for (unsigned n = 1; n <= 6; n++) {
        image_on(n, n, "[1,2]");
    }
    for (size_t i = 0; i < array_len(rows); i++) {
        leads(false);
        passes(500);
        leads(true);
        ask(rows[i].method, "%s", rows[i].args);
        sim_run_for(w.sim, 1500); /* nobody reports */
        check(!last.done);
        for (unsigned beat = 0; beat < 20 && !last.done; beat++) {
            passes(BEAT_MS);
        }
        check_ok(answered(0));
        check(json_object_size(last.result) > 0);
    }
    service_close();
}

TEST_MAIN(cmocka_unit_test(what_was_refused_is_tried_again),
          cmocka_unit_test(questions_to_a_new_leader_wait_for_the_reports),
          cmocka_unit_test(a_transfer_that_is_refused_is_tried_again))
