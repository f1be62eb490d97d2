/* What `tessera host reset` says that it costs. */
#include "cli/host/reset_cost.h"

#include "test.h"

/* @hosts has a letter for each host, and the first one answers: V a voter that is up, v one that is
 * down, S a standby. */
static json_t *status_of(const char *hosts, bool ready)
{
    json_t *list = json_array();
    for (const char *h = hosts; *h != '\0'; h++) {
        json_array_append_new(list, json_pack("{s:s,s:s,s:s}", "name", h == hosts ? "me" : "other",
                                              "raft_role", *h == 'S' ? "standby" : "voter", "state",
                                              *h == 'v' ? "down" : "up"));
    }
    return json_pack("{s:s,s:b,s:o}", "answered_by", "me", "ready", ready, "hosts", list);
}

static void the_cost_follows_the_majority_that_is_left(void **state)
{
    (void)state;
    static const struct {
        const char *hosts;
        bool ready, voter;
        const char *says;
    } cases[] = {
        {"V", true, true, "only voter"},
        {"VS", true, true, "only voter"},
        {"V", false, true, "only voter"},
        {"VV", true, true, "no quorum without"},
        {"VVv", true, true, "no quorum without"},
        {"VVvS", true, true, "no quorum without"},
        {"VVV", true, true, "one voter less"},
        {"VVVVv", true, true, "one voter less"},
        {"VVVvv", true, true, "no quorum without"},
        {"SVVV", true, false, "cannot read"},
        {"VVV", false, true, "may be the newest"},
        {"SVVV", false, false, "may be the newest"},
    };
    for (size_t i = 0; i < array_len(cases); i++) {
        json_t *status = status_of(cases[i].hosts, cases[i].ready);
        struct reset_cost cost = reset_cost_of(status, NULL, false);
        check_int(cost.working_voter, cases[i].voter);
        check(strstr(cost.text, cases[i].says) != NULL);
        json_decref(status);
    }
}

static void a_removed_host_costs_nothing(void **state)
{
    (void)state;
    json_t *status = status_of("VVV", false);
    json_object_set_new(status, "warnings", json_pack("[{s:s}]", "code", "HOST_REMOVED"));
    check_str(reset_cost_of(status, NULL, false).text, "");
    json_decref(status);
}

static void a_stopped_host_goes_by_the_hosts_that_it_knew(void **state)
{
    (void)state;
    json_t *none = json_pack("{s:[]}", "hosts"), *one = json_pack("{s:[{}]}", "hosts");
    check(strstr(reset_cost_of(NULL, none, false).text, "only from a backup") != NULL);
    check(strstr(reset_cost_of(NULL, one, false).text, "majority") != NULL);
    check(strstr(reset_cost_of(NULL, NULL, false).text, "majority") != NULL);
    json_decref(none);
    json_decref(one);
}

TEST_MAIN(cmocka_unit_test(the_cost_follows_the_majority_that_is_left),
          cmocka_unit_test(a_removed_host_costs_nothing),
          cmocka_unit_test(a_stopped_host_goes_by_the_hosts_that_it_knew))
