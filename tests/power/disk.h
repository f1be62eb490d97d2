/* A disk whose power can be cut, under one folder of files.
 *
 * The program's own fsync, fdatasync, pwrite, writev, ftruncate, rename and unlink stand before the
 * C library's, also for LMDB. So every such call on a file of the folder is known, and what each
 * file held when it was last synced is kept. At any of these calls the process can be "killed" or
 * the power "cut": another folder then gets what the next process would find, and the program goes
 * on in the old one, which no longer counts.
 *
 * After a power cut a file has the length that was synced or a later one, and of the pages written
 * since the sync any that chance chooses; names are as after any of the changes since the folder
 * was synced. After a kill everything is there, and yet no more of it is durable than before. */
#ifndef POWER_DISK_H
#define POWER_DISK_H

#include <stdbool.h>
#include <stdint.h>

enum disk_end { DISK_RUNS, DISK_KILLED, DISK_CUT };

/* From now on @folder is watched. What it holds is durable, unless it was made by an end. */
void disk_observe(const char *folder);
/* The end comes at the @calls-th watched call from now (0: now). @target is a folder that does not
 * exist. @on_end is called at that moment, on any thread. */
void disk_end_at(unsigned calls, enum disk_end how, uint64_t seed, const char *target,
                 void (*on_end)(void));
/* Whether it came; if not it never will. */
bool disk_ended(void);
/* The @calls-th watched call from now and the @count - 1 after it fail with @error; 0: none. */
void disk_fail_at(unsigned calls, unsigned count, int error);
bool disk_failed(void);
/* Watched calls so far. */
unsigned disk_calls(void);

#endif
