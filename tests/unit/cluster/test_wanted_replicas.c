/* How many replicas an upload makes: what its image says, else what the cluster says, else what
 * this host's file says, and never none or too many. */
#include "../meta/fixture.h"
#include "tessera/cluster.h"

enum { OWN = 2 };

static struct store s;

static void set_for_all(const char *value)
{
    check_ok(run(&s, "{'op':'setting.put','name':'replicas','value':%s}", value));
}

static void set_for_image(const char *count)
{
    check_ok(run(&s, "{'op':'image.replicas','id':'%s','count':%s}", uuid(1), count));
}

static void the_nearest_word_counts(void **state)
{
    (void)state;
    static const struct {
        const char *all, *image;
        unsigned others, wanted;
    } rows[] = {
        {"null", "null", OWN, OWN}, {"3", "null", 3, 3},
        {"3", "1", 3, 1},           {"null", "4", OWN, 4},
        {"0", "null", 1, 1},        {"-1", "null", 1, 1},
        {"'x'", "null", OWN, OWN},  {"1000", "null", REPLICA_HOSTS_MAX, REPLICA_HOSTS_MAX},
    };
    store_open(&s);
    create(&s, uuid(1));
    for (size_t i = 0; i < array_len(rows); i++) {
        set_for_all(rows[i].all);
        set_for_image(rows[i].image);
        check_int(cluster_replicas(s.m, OWN), rows[i].others);
        check_int(cluster_image_replicas(s.m, uuid(1), OWN), rows[i].wanted);
        check_int(cluster_image_replicas(s.m, uuid(2), OWN), rows[i].others); /* there is none */
    }
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(the_nearest_word_counts))
