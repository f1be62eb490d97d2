/* A deterministic world: loops and pools of many hosts in one thread, on one virtual clock.
 *
 * Everything random comes from one seed: the delay of each posted task, the duration of each pool
 * work, and the results of loop_random. A loop runs its tasks in order of posting, and a pool with
 * one thread runs its works in order. Between loops and pools any order may occur. A work's `run`
 * happens as one step at the end of its delay, and then `done` is posted. A host is a group of
 * loops and pools. sim_crash drops everything that it has pending, as a killed process would; the
 * caller frees its memory. Thread: one; not re-entrant. */
#ifndef TESSERA_TESTS_SIM_LOOP_H
#define TESSERA_TESTS_SIM_LOOP_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/sys/loop.h"

struct sim;

struct sim *sim_new(uint64_t seed);
/* Also frees loops and pools. Nothing that owns memory may be pending. */
void sim_free(struct sim *sim);

uint64_t sim_now_ms(const struct sim *sim);
#define SIM_START_US INT64_C(1767225600000000) /* the wall clock begins with 2026 */
uint64_t sim_now_ns(const struct sim *sim);
/* The host whose event runs, or ran last. For log lines. */
unsigned sim_running_group(const struct sim *sim);
/* The world's own randomness (network, faults, schedules). */
uint64_t sim_random(struct sim *sim);
/* 0 to limit - 1; limit > 0. */
uint64_t sim_below(struct sim *sim, uint64_t limit);
/* True in @percent of 100 cases. */
bool sim_chance(struct sim *sim, unsigned percent);

/* @group: the host (from 1 on); 0 = the world itself, which never crashes. */
struct loop *sim_loop_new(struct sim *sim, unsigned group);
/* Each work takes @min_us to @max_us, and @threads run at a time. */
struct pool *sim_pool_new(struct sim *sim, unsigned group, unsigned threads, uint64_t min_us,
                          uint64_t max_us);
/* Changes the duration from now on, for example for a stall. */
void sim_pool_delay(struct pool *pool, uint64_t min_us, uint64_t max_us);
/* From now on, @percent of 100 works take up to @max_us. */
void sim_pool_tail(struct pool *pool, unsigned percent, uint64_t max_us);
/* No work of the pool ends before @until_ms, unless its host crashes. */
void sim_pool_freeze(struct pool *pool, uint64_t until_ms);
/* @take_us returns how much time simulated disks have used since its last call. What they use
 * during a work delays its `done`, and keeps its thread busy. */
void sim_pool_charge(struct pool *pool, uint64_t (*take_us)(void *arg), void *arg);
/* How far this loop's wall clock is off the world's. */
void sim_loop_wall(struct loop *loop, int64_t offset_us);
/* From now on loop_wall_us follows @anchor, like the cluster's time on a host. */
struct clock_anchor;
void sim_loop_anchor(struct loop *loop, const struct clock_anchor *anchor);
/* What the loop's wall clock would show without an anchor. */
int64_t sim_loop_own_clock_us(struct loop *loop);
/* The loops of one process share @state. Without one, a loop trusts its wall clock. */
void sim_loop_share_expiry(struct loop *loop, struct expiry_state *state);
/* From now on the loop's wall clock runs @ppm millionths too fast, or too slow if negative. */
void sim_loop_drift(struct loop *loop, int64_t ppm);
/* Pauses the host's process: nothing of it runs until then. */
void sim_group_pause(struct sim *sim, unsigned group, uint64_t until_ms);

/* Drops all tasks, timers and works of @group. Its loops and pools can be used again at once. */
void sim_crash(struct sim *sim, unsigned group);

/* Runs one event. False: nothing is pending. */
bool sim_step(struct sim *sim);
/* Runs all events up to @ms, and sets the clock to that time. */
void sim_run_until(struct sim *sim, uint64_t ms);
void sim_run_for(struct sim *sim, uint64_t ms);

/* Calls @fn after @delay_us, for example to deliver a message or cause a fault. Dropped if @group
 * crashes. */
typedef void (*sim_fn)(void *arg);
void sim_after(struct sim *sim, unsigned group, uint64_t delay_us, sim_fn fn, sim_fn drop,
               void *arg);

#endif
