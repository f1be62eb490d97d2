/* Inside of the faults. Only the files in tests/sim use this. Each kind of fault is a function that
 * returns whether it happened; what hits later only counts by itself (fault_happened). */
#ifndef TESSERA_TESTS_SIM_FAULT_H
#define TESSERA_TESTS_SIM_FAULT_H

#include "disks.h"

/* fault.c */
uint64_t fault_between(struct world *w, uint64_t min, uint64_t max);
void fault_later(struct world *w, uint64_t min_ms, uint64_t max_ms, sim_fn fn, void *arg);
void fault_happened(struct world *w, enum sim_fault fault);
bool fault_crash(struct sim_host *h, enum sim_fs_crash_mode mode);
bool fault_all_run(struct world *w);

/* Ask a host's cluster service for something, as an operator does; false: it does not run. Takes
 * the reference. */
bool fault_order(struct sim_host *h, const char *method, json_t *args);

/* fault_net.c */
bool fault_isolate(struct world *w, unsigned n);
bool fault_split(struct world *w);
bool fault_one_way(struct world *w, unsigned a);
bool fault_one_port(struct sim_host *h);
bool fault_firewall(struct sim_host *h);
bool fault_lose(struct world *w);
bool fault_slow_links(struct world *w);
bool fault_thin_links(struct world *w);
bool fault_large_loss(struct sim_host *h);
bool fault_flap(struct world *w);
void fault_speed_back(void *arg); /* @arg: the world */

/* fault_copies.c */
bool fault_shared_rot(struct world *w);
bool fault_rot_trim(struct world *w);
bool fault_wipe_surplus(struct world *w);
bool fault_slow_repair(struct world *w);
bool fault_comeback(struct sim_host *h);
bool fault_scrub(struct world *w);
bool fault_own_replicas(struct world *w);
void fault_copies_heal(struct world *w);

/* fault_guards.c */
bool fault_may_stop(struct sim_host *h);
bool fault_retire(struct sim_host *h);

/* fault_place.c */
bool fault_drain(struct sim_host *h);
bool fault_rest(struct sim_host *h);
bool fault_fewer(struct world *w);
bool fault_packing(struct world *w);
/* Call all of these off, until it is so; @arg: the world. And whether it is. */
void fault_place_heal(void *arg);
bool fault_place_healed(struct world *w);

/* fault_disk_set.c */
bool fault_disk_add(struct sim_host *h);
bool fault_disk_drain(struct sim_host *h);
bool fault_disk_dead(struct sim_host *h);
/* A disk that the host does not use as the operator wants. NULL: there is none. */
const struct sim_disk *fault_disk_unsettled(struct sim_host *h);

/* blind_spots.c */
bool blind_spots_inflict(struct sim_host *h, enum sim_fault fault);

/* fault_rollback.c */
bool fault_old_host(struct sim_host *h);
bool fault_old_disk(struct sim_host *h);
bool fault_old_data_dir(struct sim_host *h);
bool fault_old_cluster(struct sim_host *h);

/* fault_unseen.c */
bool fault_late_disk(struct sim_host *h);
bool fault_moved_disk(struct sim_host *h);
bool fault_bad_manifest(struct sim_host *h);
bool fault_read_burst(struct sim_host *h);
void fault_unseen_heal(struct sim_host *h);

/* operator.c */
bool fault_advice(struct sim_host *h);
bool fault_orphans(struct sim_host *h);
void operator_tend_disks(void *arg); /* from now on; @arg: the world */
bool operator_retire_disk(struct sim_disk *d);
void operator_destroy_host(struct sim_host *h, const char *advice); /* all of its disks */
/* Whether advice is awaited. Faults destroy nothing meanwhile, because that would outdate it. */
bool operator_decides(struct world *w);

/* fault_disk.c */
/* Whether the cluster promises to survive the loss of this host's disks now. */
bool fault_may_hurt(struct sim_host *h);
/* No other host is hurt until the cluster has come to rest again. */
void fault_hurt(struct sim_host *h);
bool fault_slow_disk(struct sim_host *h);
bool fault_slow_syncs(struct world *w);
bool fault_frozen_disk(struct sim_host *h);
void fault_sync_takes(struct sim_host *h, uint64_t ms); /* on all of its disks, from now on */
void fault_freeze(struct sim_host *h, uint64_t ms);
bool fault_log_error(struct sim_host *h);
bool fault_log_full(struct sim_host *h);
bool fault_blob_error(struct sim_host *h);
bool fault_blob_full(struct sim_host *h);
bool fault_blob_away(struct sim_host *h);
bool fault_disk_stuck(struct sim_host *h);
bool fault_store_error(struct sim_host *h);
bool fault_index_error(struct sim_host *h);
bool fault_wipe(struct sim_host *h);
bool fault_replace(struct sim_host *h);
bool fault_log_rot(struct sim_host *h);
bool fault_log_gone(struct sim_host *h);
bool fault_log_bad(struct sim_host *h, enum sim_fault kind); /* log_lost, log_astray */
bool fault_blob_rot(struct sim_host *h);
bool fault_blob_lost(struct sim_host *h);
/* The disks of @h work again, as far as they were only ordered to fail. */
void fault_disks_heal(struct sim_host *h);

#endif
