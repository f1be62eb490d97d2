/* Tells the kernel's scheduler which threads must answer quickly, and which only need throughput.
 * Neither needs a privilege. A thread stays as it is if the kernel refuses, or if the operator has
 * chosen another scheduling policy than the default one. */
#ifndef TESSERA_SYS_SCHEDULING_H
#define TESSERA_SYS_SCHEDULING_H

struct pool;

/* The calling thread preempts others when it wakes up. Its share of the processor stays the same.
 */
void scheduling_set_interactive(void);
/* The calling thread preempts nobody, and gets a quarter of a core that it shares with a normal
 * thread. This cannot be undone. */
void scheduling_set_batch(void);
/* The same, but it gets a tenth of a core that it shares with a batch thread. */
void scheduling_set_background(void);

/* Like thread_pool_new, for long computations: its threads are batch threads. */
int thread_pool_new_batch(const char *name, unsigned threads, struct pool **pool_out);

#endif
