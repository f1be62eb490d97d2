/* In which order a host fetches the replicas that it lacks. */
#include "replicators.h"

#include "repair/urgency.h"

static void the_rank_is_the_number_of_good_copies(void **state)
{
    (void)state;
    static const struct {
        const char *holders; /* g: good, -: down, d: being drained, D: both, s: this host */
        unsigned write_replicas, rank;
        bool damaged, stops_at_line;
    } rows[] = {
        {"---", 2, 0, false, false},
        {"g--", 2, 1, false, false},
        {"g--", 1, 1, false, false},
        {"gg-", 2, 2, false, true},
        {"gg-", 3, 2, false, false},
        {"gg-", 2, 2, true, false},
        {"gg", 2, 2, false, false},
        {"ggD", 2, 2, false, false},
        {"gggs", 2, 3, true, false},
        {"ggg", 2, URGENCY_MOVE, true, false},
        {"ggd", 2, URGENCY_DRAIN, false, false},
        {"ggg", 2, URGENCY_MOVE, false, false},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct urgency_facts facts = {
            .self = 9, .replicas = 3, .write_replicas = rows[i].write_replicas};
        struct image_data image = {0};
        for (uint64_t id = 1; id <= strlen(rows[i].holders); id++) {
            image.present.ids[image.present.count++] =
                rows[i].holders[id - 1] == 's' ? facts.self : id;
            if (strchr("gd", rows[i].holders[id - 1]) != NULL) {
                facts.serving.ids[facts.serving.count++] = id;
            }
            if (strchr("dD", rows[i].holders[id - 1]) != NULL) {
                facts.leaving.ids[facts.leaving.count++] = id;
            }
        }
        struct urgency got = urgency_of(&facts, &image, rows[i].damaged);
        check_int(got.rank, rows[i].rank);
        check_int(got.stops_at_line, rows[i].stops_at_line);
    }
}

enum { IMAGES = 5, IMAGE_MS = 14000, IMAGE_BYTES = 13 * TEST_CHUNK + 99 }; /* without its zeros */
static struct chunk_id ids[IMAGES + 1];

/* Images move to host 3, slowly. Only the last one has a replica on host 4. */
static void begin_moves(void)
{
    start(3);
    replicator_set_yielding(replicators[3], false, 2);
    replicator_set_rate(replicators[3], 2 * TEST_CHUNK);
    for (unsigned n = 1; n <= IMAGES; n++) {
        saving(n);
        ids[n] = cluster_store(&c, 1, n, image_size, (uint64_t[]){1, n < IMAGES ? 2 : 4}, 2);
        activate(n, &ids[n], n < IMAGES ? "[1,2]" : "[1,4]", n < IMAGES ? "[1,3,2]" : "[1,3,4]");
    }
    virtual_sleep(&c.v, 2000);
}

static void check_that_the_last_overtakes(void)
{
    for (unsigned ms = 0; env_manifest_has(&c.envs[3], &ids[IMAGES]) != 0; ms += 100) {
        check(ms < IMAGES * IMAGE_MS);
        virtual_sleep(&c.v, 100);
    }
    check_int(stats(3).present, 2); /* the other one has kept its place */
    virtual_sleep(&c.v, IMAGES * IMAGE_MS);
    for (unsigned n = 1; n <= IMAGES; n++) {
        check(whole(3, &ids[n], n));
    }
    check_int(stats(3).fetched_bytes, IMAGES * IMAGE_BYTES);
    check_int(stats(3).failed, 0);
}

static void a_move_gives_way_when_a_host_goes_down(void **state)
{
    (void)state;
    begin_moves();
    command("{'op':'host.state','id':4,'state':'down'}");
    check_that_the_last_overtakes();
}

static void a_move_gives_way_when_a_host_loses_its_disk(void **state)
{
    (void)state;
    begin_moves();
    replicator_set_unreadable(replicators[3], (uint64_t[]){4}, 1);
    check_that_the_last_overtakes();
}

static void a_suspended_move_that_is_called_off_leaves_nothing(void **state)
{
    (void)state;
    struct chunks_stats chunks;
    begin_moves();
    command("{'op':'host.state','id':4,'state':'down'}");
    virtual_sleep(&c.v, 3000);
    for (unsigned n = 1; n < IMAGES; n++) {
        command("{'op':'image.place','id':'%s','placement':[1,2]}", image_id(n));
    }
    virtual_sleep(&c.v, IMAGES * IMAGE_MS);
    chunks_stats(c.envs[3].chunks, &chunks);
    check_int(chunks.reserved_count, 0);
    check_int(chunks.chunk_count, IMAGE_BYTES / TEST_CHUNK + 1);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(cmocka_unit_test(the_rank_is_the_number_of_good_copies),
          CASE(a_move_gives_way_when_a_host_goes_down),
          CASE(a_move_gives_way_when_a_host_loses_its_disk),
          CASE(a_suspended_move_that_is_called_off_leaves_nothing))
