/* Loops share the cores with threads that hash for milliseconds at a time.
 *
 * Since Linux 6.12, a thread with a shorter time slice preempts others when it wakes up. Older
 * kernels ignore the slice. But a loop that has used up its slice, or its fair share, may wait
 * until the next timer tick, which is often 4 ms away, and all its requests wait with it. So the
 * slice is long enough to receive a chunk, and the threads that hash have a smaller share. */
#include "tessera/sys/scheduling.h"

#include <sched.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    INTERACTIVE_SLICE_NS = 1300 * 1000, /* the default is 1.4 ms or more with several cores */
    BATCH_SLICE_NS = 1500 * 1000,
    BATCH_NICE_INCREMENT = 5,
    BACKGROUND_NICE_INCREMENT = 15,
};

/* struct sched_attr, which older C libraries lack. */
struct attributes {
    uint32_t size, policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t slice_ns, deadline_ns, period_ns;
};

/* False: the thread's attributes are unknown, or are not ours to change. */
static bool get_attributes(struct attributes *out)
{
    *out = (struct attributes){0};
    return syscall(SYS_sched_getattr, 0, out, sizeof(*out), 0) == 0 && out->policy == SCHED_OTHER;
}

void scheduling_set_interactive(void)
{
    struct attributes a;
    if (get_attributes(&a)) {
        a.slice_ns = INTERACTIVE_SLICE_NS;
        (void)syscall(SYS_sched_setattr, 0, &a, 0);
    }
}

static void set_batch(int nice_increment)
{
    struct attributes a;
    if (get_attributes(&a)) {
        a.policy = SCHED_BATCH;
        a.nice += nice_increment; /* the kernel limits it to 19 */
        a.slice_ns = BATCH_SLICE_NS;
        (void)syscall(SYS_sched_setattr, 0, &a, 0);
    }
}

void scheduling_set_batch(void)
{
    set_batch(BATCH_NICE_INCREMENT);
}

void scheduling_set_background(void)
{
    set_batch(BACKGROUND_NICE_INCREMENT);
}
