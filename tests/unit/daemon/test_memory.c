/* What a thread has freed goes back to the system, also after a large block. */
#include "test.h"

#include <malloc.h>
#include <pthread.h>

#include "daemon/memory.h"

enum { MIB = 1024 * 1024, CHUNKS = 7 };

static void *use_a_large_block_and_then_chunks(void *argument)
{
    void *volatile blocks[CHUNKS] = {malloc((size_t)24 * MIB)};
    free(blocks[0]);
    for (int i = 0; i < CHUNKS; i++) {
        blocks[i] = malloc((size_t)4 * MIB);
    }
    *(size_t *)argument = mallinfo2().arena;
    for (int i = 0; i < CHUNKS; i++) {
        free(blocks[i]);
    }
    return NULL;
}

static void an_arena_shrinks_when_its_chunks_are_freed(void **state)
{
    (void)state;
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    skip(); /* a sanitizer has its own heap */
#endif
    pthread_t thread;
    size_t while_in_use = 0;
    memory_limit_arenas();
    check_ok(pthread_create(&thread, NULL, use_a_large_block_and_then_chunks, &while_in_use));
    check_ok(pthread_join(thread, NULL));
    check(while_in_use >= (size_t)CHUNKS * 4 * MIB); /* no chunk needed a mapping of its own */
    check(mallinfo2().arena < (size_t)10 * MIB);
}

TEST_MAIN(cmocka_unit_test(an_arena_shrinks_when_its_chunks_are_freed))
