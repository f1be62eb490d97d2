/* Runs a function in several threads, which give way to a host on the same machine. */
#ifndef AGENTS_BACKUP_BACKUP_THREADS_H
#define AGENTS_BACKUP_BACKUP_THREADS_H

/* Returns when all have ended. They take their work from @arg, so any number of them finishes it.
 */
void backup_threads_run(void (*work)(void *arg), void *arg);

#endif
