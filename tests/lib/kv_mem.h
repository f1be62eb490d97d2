/* A store in memory, for tests and the simulator. Readers see copy-on-write snapshots. */
#ifndef TEST_KV_MEM_H
#define TEST_KV_MEM_H

#include "tessera/sys/kv.h"

int kv_mem_open(unsigned count, struct kv **kv_out);
/* From now on kv_close leaves the store as it is, like one in a file, and it is never freed. */
void kv_mem_outlast_close(struct kv *kv);
/* A power cut: returns to the state of the last kv_sync. No write transaction may be open, and
 * readers keep what they see. */
void kv_mem_crash(struct kv *kv);
/* How many transactions were committed since the last kv_sync; and a power cut that keeps the first
 * @keep of them. */
unsigned kv_mem_unsynced(struct kv *kv);
void kv_mem_crash_keep(struct kv *kv, unsigned keep);
/* The @n-th call from now (begin, get, put, append, del, drop, cursor, count, commit, sync, stat)
 * fails once with TSR_EIO; 0 = none. Returns what was left of an earlier countdown. */
unsigned kv_mem_fail_after(struct kv *kv, unsigned n);
/* False while the countdown is still running. A loop over n ends when a run did not reach the n-th
 * call. */
bool kv_mem_failed(struct kv *kv);

#endif
