/* Returns freed memory that the C library keeps to the system. */
#ifndef DAEMON_MEMORY_H
#define DAEMON_MEMORY_H

struct pool;

/* Limits the free memory that each thread's arena keeps. Call it once, when the program starts. */
void memory_limit_arenas(void);

/* Returns free memory to the system if there is much of it, on a thread of @pool. Call it every few
 * seconds, because each thread's arena would otherwise stay as large as it was after the largest
 * request. */
void memory_shrink(struct pool *pool);

#endif
