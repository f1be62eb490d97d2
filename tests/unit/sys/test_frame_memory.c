/* Large frames use their memory again, and an idle process keeps none of it. */
#include "test.h"

#include <sys/mman.h>

#include "tessera/base/poison.h"
#include "tessera/sys/file_cache.h"
#include "tessera/sys/frame_memory.h"

enum { MIB = 1 << 20 };

static bool is_mapped(void *data)
{
    unsigned char resident;
    return mincore(data, 1, &resident) == 0;
}

static void each_size_gets_what_it_costs(void **state)
{
    (void)state;
    for (size_t size = 1; size <= (size_t)8 * MIB; size *= 2) {
        for (size_t near = size - 1; near <= size + 1; near++) {
            frame_auto_t frame = frame_memory_get(near);
            check(frame_memory_cost(near) >= near);
            memset(frame.data, 1, POISON_WORKS ? near : frame_memory_cost(near));
        }
    }
}

static void a_buffer_is_used_again_until_it_is_idle(void **state)
{
    (void)state;
    struct chunk_frame frame = frame_memory_get(MIB);
    void *first = frame.data;
    check_int((uintptr_t)first % FILE_CACHE_ALIGN, 0);
    frame_memory_put(&frame);
    frame_memory_shrink();
    check(is_mapped(first));
    frame = frame_memory_get(MIB / 2);
    check(frame.data == first);
    frame_memory_put(&frame);
    frame_memory_shrink();
    frame_memory_shrink();
    check(!is_mapped(first));
}

static void free_buffers_take_at_most_64_mib(void **state)
{
    (void)state;
    enum { COUNT = 80 };
    struct chunk_frame frames[COUNT];
    size_t kept = 0;
    for (size_t i = 0; i < COUNT; i++) {
        frames[i] = frame_memory_get((1 + i % 4) * MIB);
    }
    for (size_t i = 0; i < COUNT; i++) {
        struct chunk_frame was = frames[i];
        frame_memory_put(&frames[i]);
        kept += is_mapped(was.data) ? frame_memory_cost(was.size) : 0;
    }
    assert_in_range(kept, 1, 64 * MIB);
}

TEST_MAIN(cmocka_unit_test(each_size_gets_what_it_costs),
          cmocka_unit_test(a_buffer_is_used_again_until_it_is_idle),
          cmocka_unit_test(free_buffers_take_at_most_64_mib))
