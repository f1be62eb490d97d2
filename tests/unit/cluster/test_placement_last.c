/* Hosts that will be switched off, or are away: when they get an image all the same. */
#include "space_data.h"
#include "tessera/cluster.h"
#include "test.h"

enum { RESERVE = 64 << 20, HOSTS = 4 };

static struct placement_host hosts[HOSTS];

static void begin(void)
{
    for (unsigned i = 0; i < HOSTS; i++) {
        hosts[i] = (struct placement_host){.id = i + 1,
                                           .up = true,
                                           .image_role = true,
                                           .weight = 100,
                                           .available_bytes = RESERVE + 1000,
                                           .total_bytes = 1 << 30};
    }
}

/* "1 3" for a placement on hosts 1 and 3. */
static const char *text_of(const uint64_t *ids, size_t count)
{
    static char text[64];
    size_t used = 0;
    text[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        used += (size_t)snprintf(text + used, sizeof(text) - used, "%s%llu", i > 0 ? " " : "",
                                 (unsigned long long)ids[i]);
    }
    return text;
}

static const char *chosen(uint64_t prefer, size_t replicas)
{
    uint64_t out[HOSTS];
    return text_of(out, placement_choose(hosts, HOSTS, "i", NOISE(1000), prefer, replicas, out));
}

static void a_host_of_last_choice_gets_what_nobody_else_can_take(void **state)
{
    (void)state;
    begin();
    hosts[0].flaws = FLAW_MAINTENANCE; /* also when it receives the upload */
    for (unsigned i = 0; i < 2; i++) {
        (void)snprintf(hosts[0].zone, sizeof(hosts[0].zone), "%s", i == 0 ? "" : "its own");
        check(strstr(chosen(1, 3), "1") == NULL);
    }
    check_int(chosen(1, 4)[6], '1'); /* at the end */
    hosts[0].flaws = 0;
    check_int(chosen(1, 2)[0], '1');
    hosts[0].flaws = FLAW_NO_IMAGE_DISK;
    check(strstr(chosen(1, 4), "1") == NULL);
    check_str(chosen(1, 0), "");
    check_str(chosen(2, 1), "2");
    hosts[1].available_bytes--; /* one byte too little */
    check(strstr(chosen(2, 4), "2") == NULL);
    hosts[1].available_bytes = -1; /* unknown: it refuses by itself */
    check_str(chosen(2, 1), "2");
}

static const char *repaired(const uint64_t *have, size_t count, size_t replicas, size_t max)
{
    uint64_t out[2 * HOSTS];
    return text_of(
        out, placement_repair(hosts, HOSTS, "i", NOISE(1000), have, count, replicas, out, max));
}

static void an_image_is_not_placed_on_hosts_that_are_about_to_go(void **state)
{
    (void)state;
    const uint64_t one[] = {1}, all[] = {1, 2, 3, 4};
    begin();
    hosts[1].flaws = hosts[2].flaws = FLAW_MAINTENANCE;
    check_str(repaired(one, 1, 3, 4), "1 4"); /* rather a replica less */
    hosts[1].up = false;
    check_str(repaired(one, 1, 3, 4), "1 4");
    hosts[1].flaws = 0;
    check_str(repaired(one, 1, 3, 4), "1 4 2"); /* it fetches its replica when it is back */
    hosts[1].lost = true;
    check_str(repaired(one, 1, 3, 4), "1 4");
    hosts[1].lost = false;
    hosts[1].image_role = false;
    check_str(repaired(one, 1, 3, 4), "1 4");
    hosts[1].image_role = true;
    hosts[1].available_bytes--;
    check_str(repaired(one, 1, 3, 4), "1 4");
    check_str(repaired(all, 4, 1, 4), "1 2 3 4"); /* the host that has it keeps it */
    hosts[2].image_role = false;                  /* but a witness */
    check_str(repaired(all, 4, 1, 4), "1 2 4");
}

static void no_more_hosts_are_named_than_there_is_room_for(void **state)
{
    (void)state;
    const uint64_t all[] = {1, 2, 3, 4};
    begin();
    check_str(repaired(all, 4, 4, 2), "1 2");
    check_int(strlen(repaired(all, 1, 4, 3)), strlen("1 2 3"));
    hosts[0].lost = hosts[1].lost = true; /* they stay listed, and do not count */
    check_int(strlen(repaired(all, 2, 2, 4)), strlen("1 2 3 4"));
    check_int(strlen(repaired(all, 2, 2, 3)), strlen("1 2 3"));
    check_int(strlen(repaired(all, 2, 1, 4)), strlen("1 2 3"));
}

/* Lower is better: this host, the same zone, another one, hosts that are down, unknown ones. */
static void hosts_are_read_from_in_that_order_and_equals_stay_as_they_are(void **state)
{
    (void)state;
    struct cluster_load *load = cluster_load_new();
    uint64_t ids[] = {9, 3, 4, 2, 1, 8};
    begin();
    hosts[0].up = false; /* nobody else serves this host's requests faster than it does itself */
    hosts[2].up = false;
    (void)snprintf(hosts[3].zone, sizeof(hosts[3].zone), "far");
    cluster_load_set(load, hosts, HOSTS);
    cluster_read_order(load, 1, "", ids, 6);
    check_str(text_of(ids, 6), "1 2 4 3 9 8");
    cluster_read_order(load, 7, "far", ids, 6);
    check_str(text_of(ids, 6), "4 2 1 3 9 8");
    cluster_load_free(load);
}

TEST_MAIN(cmocka_unit_test(a_host_of_last_choice_gets_what_nobody_else_can_take),
          cmocka_unit_test(an_image_is_not_placed_on_hosts_that_are_about_to_go),
          cmocka_unit_test(no_more_hosts_are_named_than_there_is_room_for),
          cmocka_unit_test(hosts_are_read_from_in_that_order_and_equals_stay_as_they_are))
