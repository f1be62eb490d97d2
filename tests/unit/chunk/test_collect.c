/* Collections of many chunks, of files that cannot be deleted, and of a chunk that is put again. */
#include "one_host.h"

enum { SLICE = 64 };

static uint64_t chunk_count(void)
{
    struct chunks_stats s;
    chunks_stats(e.chunks, &s);
    check_int(s.deleting_count, 0);
    return s.chunk_count;
}

static void leave(unsigned session, unsigned first, unsigned count)
{
    for (unsigned n = first; n < first + count; n++) {
        check_ok(env_put(&e, session, n));
    }
    check_ok(env_session_end(&e, session));
}

static void everything_loose_goes_at_once(void **state)
{
    (void)state;
    static const unsigned counts[] = {1, SLICE - 1, SLICE, SLICE + 1, 2 * SLICE, 3 * SLICE + 5};
    unsigned first = 0;
    for (unsigned i = 0; i < array_len(counts); i++) {
        check_ok(env_put(&e, 1000, 5000)); /* still in use */
        leave(i + 1, first, counts[i]);
        check_int(chunk_count(), counts[i] + 1);
        check_int(env_collect(&e), counts[i]);
        check_int(chunk_count(), 1);
        check_int(env_collect(&e), 0);
        first += counts[i];
    }
    check_ok(env_get(&e, 5000));
}

/* They stay in the books, and do not keep others from being deleted. */
static void files_that_cannot_be_deleted_are_tried_again(void **state)
{
    (void)state;
    leave(1, 0, 2 * SLICE + 10);
    sim_fs_fail(e.fs, SIM_FS_NAME, 0, TSR_EIO, SLICE + 6);
    size_t removed = env_collect(&e);
    check_int(removed, SLICE + 4);
    check_int(chunk_count(), SLICE + 6);
    check_int(env_collect(&e), SLICE + 6);
    check_int(chunk_count(), 0);
}

/* The put comes after each step of the collection in turn, and the steps of both mix at random. */
static void a_chunk_that_is_put_while_it_is_collected_stays(void **state)
{
    (void)state;
    enum { ROUNDS = 200, COLLECTION_STEPS = 10 };
    for (unsigned n = 0; n < ROUNDS; n++) {
        struct waiting collected = {0};
        struct chunk_collect collect = {0};
        leave(2 * n + 1, n, 1);
        start_call(&e, chunk_collect, &collect, &collected);
        for (unsigned step = 0; step < n % COLLECTION_STEPS; step++) {
            (void)virtual_ready_step(&v);
        }
        check_ok(env_put(&e, 2 * n + 2, n));
        virtual_until(&v, &collected.done);
        check_ok(collected.status);
        check(env_has_file(&e, n));
        check_int(env_collect(&e), 0);
        check_int(chunk_count(), n + 1);
    }
}

TEST_MAIN(CASE(everything_loose_goes_at_once), CASE(files_that_cannot_be_deleted_are_tried_again),
          CASE(a_chunk_that_is_put_while_it_is_collected_stays))
