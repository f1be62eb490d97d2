/* The command for an image's origin stops hosts of the first release: it waits until there are
 * none. */
#include "service.h"

static void say_origin(void)
{
    ask("image.origin", "{'id':'%s','from':'g','created_at':1,'updated_at':2}", uuid(1));
}

static void older_hosts_are_never_sent_an_origin(void **state)
{
    (void)state;
    service_open(3, 3);
    create(&w.s, uuid(1));
    passes(2000);
    say_origin();
    check_code(answered(9000), TSR_ECONFLICT);
    check_str(last.why, "Host host2 runs an older version, which does not know where images come "
                        "from: upgrade it first.");
    w.hosts[2].told = json_pack("{s:b}", "origins", 1);
    passes(2000);
    say_origin();
    check_code(answered(9000), TSR_ECONFLICT);
    check(command("image.origin") == NULL);
    w.hosts[3].told = json_pack("{s:b}", "origins", 1);
    passes(2000);
    say_origin();
    check_ok(answered(9000));
    check_str(json_str_or(command("image.origin"), "from", ""), "g");
    service_close();
}

static void a_host_that_was_never_heard_may_be_an_older_one(void **state)
{
    (void)state;
    service_open(1, 1);
    create(&w.s, uuid(1));
    passes(2000);
    check_ok(run(&w.s, "{'op':'host.add','name':'late','roles':['image'],'zone':'','api_url':'u',"
                       "'peer_address':'p','raft_address':'r','version':'0'}"));
    say_origin();
    check_code(answered(9000), TSR_EUNAVAILABLE);
    check(command("image.origin") == NULL);
    service_close();
}

static void a_dead_host_of_this_version_holds_up_no_new_leader(void **state)
{
    (void)state;
    service_open(3, 3);
    create(&w.s, uuid(1));
    w.hosts[3].silent = true;
    leads(true); /* which forgets the reports before */
    passes(1000);
    say_origin();
    check_code(answered(9000), TSR_ECONFLICT); /* host2's report outweighs its record */
    w.hosts[2].told = json_pack("{s:b}", "origins", 1);
    passes(2000);
    say_origin();
    check_ok(answered(9000));
    service_close();
}

static void no_image_is_queued_again_while_a_host_is_older(void **state)
{
    (void)state;
    service_open(3, 3);
    create(&w.s, uuid(1));
    w.hosts[2].told = json_pack("{s:b,s:b}", "origins", 1, "requeue", 1);
    w.hosts[3].told = json_pack("{s:b}", "origins", 1);
    passes(2000);
    ask("image.requeue", "{'id':'%s'}", uuid(1));
    check_code(answered(9000), TSR_ECONFLICT);
    check(strstr(last.why, "host3 runs an older version") != NULL);
    check(command("image.requeue") == NULL);
    service_close();
}

static int mirror_creates(unsigned n)
{
    ask("image.mirror",
        "{'id':'%s','create':true,'mirror':{'cluster':'c','generation':'','from':'u'}}", uuid(n));
    return answered(9000);
}

static void a_mirror_needs_all_hosts_only_for_its_first_image(void **state)
{
    (void)state;
    service_open(3, 3);
    w.hosts[2].told = json_pack("{s:b}", "mirrors", 1);
    passes(2000);
    check_code(mirror_creates(1), TSR_ECONFLICT);
    check(strstr(last.why, "host3 runs an older version") != NULL);
    w.hosts[3].told = json_pack("{s:b}", "mirrors", 1);
    check_ok(run(&w.s, "{'op':'host.update','id':3,'set':{'version':'0'}}"));
    for (int first = 1; first >= 0; first--) {
        w.hosts[3].silent = true;
        leads(true); /* which forgets the reports before */
        passes(1000);
        check_code(mirror_creates(2), first ? TSR_EUNAVAILABLE : 0);
        if (first) {
            w.hosts[3].silent = false;
            passes(9000);
            check_ok(mirror_creates(1));
        }
    }
    ask("image.promote", "{'id':'%s'}", uuid(2));
    check_ok(answered(9000));
    service_close();
}

/* The table of hosts tells the workers whether they may use a newer command. */
static void what_all_hosts_know_is_told_to_the_workers(void **state)
{
    (void)state;
    static const struct {
        int second, third; /* 1: reports the ability; 0: reports without it; -1: is silent */
        enum hosts_know know;
    } rows[] = {{0, 0, HOSTS_LACK},     {1, 0, HOSTS_LACK},     {0, 1, HOSTS_LACK},
                {1, 1, HOSTS_KNOW},     {1, -1, HOSTS_UNHEARD}, {0, -1, HOSTS_LACK},
                {-1, -1, HOSTS_UNHEARD}};
    for (size_t i = 0; i < array_len(rows); i++) {
        service_open(3, 3);
        leads(true); /* which forgets the reports before */
        for (unsigned id = 2; id <= 3; id++) {
            int has = id == 2 ? rows[i].second : rows[i].third;
            w.hosts[id].told = json_pack("{s:b}", "metadef_entries", has == 1);
            w.hosts[id].silent = has < 0;
        }
        passes(1000);
        check_int(cluster_hosts_know(w.load, ABILITY_METADEF_ENTRIES), rows[i].know);
        check_ok(run(&w.s, "{'op':'host.remove','id':3}"));
        passes(1000); /* one that left need not know it */
        check_int(cluster_hosts_know(w.load, ABILITY_METADEF_ENTRIES),
                  rows[i].second == 1   ? HOSTS_KNOW
                  : rows[i].second == 0 ? HOSTS_LACK
                                        : HOSTS_UNHEARD);
        service_close();
    }
}

TEST_MAIN(cmocka_unit_test(a_dead_host_of_this_version_holds_up_no_new_leader),
          cmocka_unit_test(a_mirror_needs_all_hosts_only_for_its_first_image),
          cmocka_unit_test(no_image_is_queued_again_while_a_host_is_older),
          cmocka_unit_test(older_hosts_are_never_sent_an_origin),
          cmocka_unit_test(what_all_hosts_know_is_told_to_the_workers),
          cmocka_unit_test(a_host_that_was_never_heard_may_be_an_older_one))
