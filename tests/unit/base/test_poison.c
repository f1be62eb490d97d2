/* All that a pool lends can be written, also the second time. Under the address sanitizer, a write
 * behind it or after its release ends the program. */
#include "test.h"

#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "image/compare/step_buffers.h"
#include "meta/apply/writeset.h"
#include "peer/memory.h"
#include "tessera/base/poison.h"
#include "tessera/replica/shared_chunks.h"
#include "tessera/sys/frame_memory.h"

enum { MIB = 1 << 20, ROUNDS = 2 };

/* Writes to that byte in a child, and reads what the sanitizer says. */
static bool write_is_reported(void *memory, size_t offset)
{
    char report[512] = "";
    FILE *errors = tmpfile();
    check(errors != NULL);
    pid_t child = fork();
    if (child == 0) {
        (void)dup2(fileno(errors), STDERR_FILENO);
        ((volatile char *)memory)[offset] = 1;
        _exit(0);
    }
    check_int(waitpid(child, NULL, 0), child);
    check(pread(fileno(errors), report, sizeof(report) - 1, 0) >= 0);
    (void)fclose(errors);
    return strstr(report, "AddressSanitizer: use-after-poison") != NULL;
}

static void check_lent(void *memory, size_t size)
{
    memset(memory, 1, size);
    if (POISON_WORKS) {
        check(write_is_reported(memory, size));
    }
}

static void check_released(void *memory, size_t size)
{
    if (POISON_WORKS) {
        check(write_is_reported(memory, 0));
        check(write_is_reported(memory, size - 1));
    }
}

static struct bufpool *pool_of_one_buffer(void)
{
    struct bufpool *pool = NULL;
    const struct bufpool_options options = {.buffer_bytes = MIB, .count_max = 1, .cached_max = 1};
    check_ok(bufpool_new(&options, &pool));
    return pool;
}

static void frames_are_guarded(void **state)
{
    (void)state;
    static const int sizes[] = {MIB + 3, 2 * MIB, 2 * MIB + 1, 4 * MIB};
    for (size_t i = 0; i < array_len(sizes); i++) {
        struct chunk_frame frame = frame_memory_get((size_t)sizes[i]), was = frame;
        check_lent(frame.data, frame.size);
        frame_memory_put(&frame);
        frame_memory_shrink(); /* walks over the buffer, and keeps it */
        check_released(was.data, was.size);
    }
}

static void buffers_are_guarded_until_they_are_unmapped(void **state)
{
    (void)state;
    struct bufpool *pool = pool_of_one_buffer();
    void *buffer = NULL;
    for (int round = 0; round < ROUNDS; round++) {
        buffer = bufpool_get(pool);
        check_lent(buffer, MIB);
        bufpool_put(pool, buffer);
        check_released(buffer, MIB);
    }
    bufpool_free(pool);
    void *other = mmap(buffer, MIB, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    check(other == buffer);
    memset(other, 1, MIB);
    check_int(munmap(other, MIB), 0);
}

static void payloads_of_peers_are_guarded(void **state)
{
    (void)state;
    struct payload_memory memory;
    check_ok(payload_memory_init(&memory));
    for (size_t size = MIB; size < MIB + ROUNDS; size++) {
        void *payload = payload_get(&memory, size);
        check_lent(payload, size);
        payload_put(&memory, payload, size);
        check_released(payload, size);
    }
    payload_memory_close(&memory);
}

static void shared_chunks_are_guarded(void **state)
{
    (void)state;
    struct bufpool *pool = pool_of_one_buffer();
    struct replica_ctx ctx = {.shared_chunks = shared_chunks_new(MIB, 1)};
    check_ok(uv_loop_create("test", &ctx.loop));
    void *buffer = bufpool_get(pool);
    for (int round = 0; round < ROUNDS; round++) {
        struct shared_key key = {0};
        struct shared_use use = {0};
        void *filled = buffer;
        check_int(shared_chunks_find(ctx.shared_chunks, &key, true, &use, NULL), SHARED_MISSING);
        check(shared_chunks_fill(ctx.shared_chunks, &use, &buffer, MIB));
        check_lent(buffer, MIB);
        shared_chunks_release(&ctx, &use, false);
        check_released(filled, MIB);
    }
    bufpool_put(pool, buffer);
    shared_chunks_free(ctx.shared_chunks);
    uv_loop_free(ctx.loop);
    bufpool_free(pool);
}

static void buffers_of_a_comparison_are_guarded(void **state)
{
    (void)state;
    struct replica_ctx replica = {.upload_buffers = pool_of_one_buffer()};
    struct image_ctx ctx = {.replica = &replica};
    struct step_buffers step = {.ctx = &ctx, .state = STEP_HELD};
    for (int round = 0; round < ROUNDS; round++) {
        uint8_t *buffer = step_buffers_take(&step), *was = buffer;
        check_lent(buffer, MIB);
        step_buffers_give(&step, &buffer);
        check_released(was, MIB);
    }
    step_buffers_trim(&step, false);
    bufpool_free(replica.upload_buffers);
}

static void the_memory_of_a_command_is_guarded(void **state)
{
    (void)state;
    struct writeset set;
    writeset_init(&set, NULL, NULL);
    for (size_t size = 64; size < 64 + ROUNDS; size++) {
        void *first = writeset_alloc(&set, size), *second = writeset_alloc(&set, size);
        check_lent(first, size);
        check_lent(second, size);
        writeset_reset(&set);
        check_released(second, size);
    }
    writeset_free(&set);
}

TEST_MAIN(cmocka_unit_test(frames_are_guarded),
          cmocka_unit_test(buffers_are_guarded_until_they_are_unmapped),
          cmocka_unit_test(payloads_of_peers_are_guarded),
          cmocka_unit_test(shared_chunks_are_guarded),
          cmocka_unit_test(buffers_of_a_comparison_are_guarded),
          cmocka_unit_test(the_memory_of_a_command_is_guarded))
