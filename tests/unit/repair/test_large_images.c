/* Images with more chunks than one question or one list of the replicator has room for. */
#include "replicators.h"

enum { CHUNKS = 1500, ZEROS = CHUNKS / 4, SLICE = 1024 };
_Static_assert((int)CHUNKS - (int)ZEROS > (int)SLICE, "one question is not enough");

static void a_large_image_is_repaired_whole(void **state)
{
    (void)state;
    uint64_t good;
    saving(1);
    struct chunk_id id = cluster_store(&c, 1, 1, CHUNKS * TEST_CHUNK, two, 2);
    activate(1, &id, "[1,2]", "[1,2,3]");
    start(3);
    virtual_sleep(&c.v, 10000);
    check_str(replica_state(1, 3), "present");
    check_int(stats(3).fetched_bytes, (CHUNKS - ZEROS) * TEST_CHUNK);
    check_int(stats(3).failed, 0);
    check_ok(cluster_read(&c, 3, &id, 1, 0, UINT64_MAX, NULL, 0, false, &good));
    check_int(good, CHUNKS * TEST_CHUNK);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
TEST_MAIN(CASE(a_large_image_is_repaired_whole))
