#include "agents/backup/backup_threads.h"

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include "tessera/base/cores.h"
#include "tessera/base/digest_batch.h"

/* Some threads wait for the disk or the host, so there are more than cores. Each needs about
 * 20 MiB. */
enum { THREADS_MAX = 6, THREADS_WAITING = 2, NICE = 15 };

struct task_for_all {
    void (*work)(void *arg);
    void *arg;
};

static void *run_thread(void *arg)
{
    const struct task_for_all *t = arg;
    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), NICE); /* on Linux, only this thread's */
    t->work(t->arg);
    return NULL;
}

void backup_threads_run(void (*work)(void *arg), void *arg)
{
    struct task_for_all t = {.work = work, .arg = arg};
    pthread_t threads[THREADS_MAX];
    long wanted = (long)cores_usable() + THREADS_WAITING, count = 0;
    digest_batch_setup();
    while (count < wanted && count < THREADS_MAX &&
           pthread_create(&threads[count], NULL, run_thread, &t) == 0) {
        count++;
    }
    if (count == 0) {
        work(arg);
    }
    for (long i = 0; i < count; i++) {
        (void)pthread_join(threads[i], NULL);
    }
}
