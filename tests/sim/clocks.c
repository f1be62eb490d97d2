/* The simulator knows the true time, and no run lasts an hour. So whatever the hosts' clocks show,
 * nothing may be erased that has a day or more to live. */
#include "clocks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "accounts.h"
#include "cluster/clock/clock.h"
#include "fault.h"
#include "identity/internal.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/sys/expiry.h"

enum { DAY_S = 86400, YEAR_S = 365 * DAY_S, LOOK_EVERY_MS = 250, NEAR_ENOUGH_S = 600 };
static const int64_t second_us = 1000000, day_us = DAY_S * INT64_C(1000000);

const char clocks_deleted_image[] = "00000000-0000-4000-8000-00000000dead";
static const char planted[] = "planted";

static bool tampered[SIM_HOSTS_MAX + 1]; /* a fault has touched that host's clock */

static int64_t true_us(const struct world *w)
{
    return SIM_START_US + (int64_t)(sim_now_ns(w->sim) / 1000);
}

/* --- records that must last ----------------------------------------------------------------- */

static void plant(json_t *commands, enum dir_kind kind, const char *id, json_t *value)
{
    json_array_append_new(commands, json_pack("{s:s,s:s,s:s,s:o}", "op", "dir.put", "kind",
                                              dir_kind_name(kind), "id", id, "value", value));
}

static json_t *lasting(int days)
{
    return json_pack("{s:I,s:I}", "created_at", (json_int_t)SIM_START_US, "expires_at",
                     (json_int_t)(SIM_START_US + days * day_us));
}

void clocks_plant(json_t *commands)
{
    const char *image = clocks_deleted_image;
    plant(commands, DIR_LINK, planted, lasting(300));
    plant(commands, DIR_REVOCATION, planted, lasting(1));
    plant(commands, DIR_CACHE_TOKEN, planted, lasting(1));
    plant(commands, DIR_TOKEN_KEY, planted,
          json_pack("{s:I}", "created_at", (json_int_t)(SIM_START_US - day_us)));
    plant(commands, DIR_TOKEN_KEY, "successor",
          json_pack("{s:I}", "created_at", (json_int_t)SIM_START_US));
    /* An image without data can be undeleted only if Nova has posted its data to Ceph. */
    plant(commands, DIR_CEPH, image, json_pack("{s:s}", "state", "posted"));
    json_array_append_new(commands,
                          json_pack("{s:s,s:{s:s}}", "op", "image.create", "image", "id", image));
    json_array_append_new(commands, json_pack("{s:s,s:s,s:i}", "op", "image.soft_delete", "id",
                                              image, "seconds", DAY_S));
}

static void fail_early(struct sim_host *h, const char *what)
{
    world_fail(h->w, "host %u erases before the true time: %s; its time is off by %lld s", h->n,
               what, (long long)((loop_wall_us(h->control) - true_us(h->w)) / second_us));
}

/* Asks the real housekeeping what it would delete. Nothing is submitted, because sealing a new key
 * takes random bytes that are not the seed's. */
void clocks_check_housekeeping(struct sim_host *h)
{
    struct identity *identity = account_identity(h->meta);
    unsigned failing = kv_mem_fail_after(h->meta_kv, 0);
    json_auto_t *commands = housekeeping_commands(identity, h->control);
    (void)kv_mem_fail_after(h->meta_kv, failing);
    identity_free(identity);
    for (size_t i = 0; i < json_array_size(commands); i++) {
        const json_t *command = json_array_get(commands, i);
        if (strcmp(json_str(command, "op"), "dir.delete") == 0 &&
            strcmp(json_str(command, "id"), planted) == 0) {
            fail_early(h, json_str(command, "kind"));
        }
    }
}

/* These two are erased by the cluster service itself. */
static void check_records(struct sim_host *h)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *cluster = NULL, *image = NULL, *token = NULL;
    if (meta_view_open(h->meta, &view) != 0 || meta_cluster_get(view, &cluster) != 0) {
        return;
    }
    if (soft_delete_get(view, clocks_deleted_image, &image) == TSR_ENOENT) {
        fail_early(h, "a deleted image");
    }
    if (meta_dir_get(view, DIR_CACHE_TOKEN, planted, &token) == TSR_ENOENT) {
        fail_early(h, "a cache's join token");
    }
}

void clocks_check(struct world *w)
{
    if (world_ms(w) / LOOK_EVERY_MS == w->last_check_ms / LOOK_EVERY_MS) {
        return;
    }
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        if (h->up) {
            if (expiry_horizon_us(h->worker, day_us) > true_us(w) + NEAR_ENOUGH_S * second_us) {
                fail_early(h, "the trash, uploads and tasks");
            }
            unsigned failing = kv_mem_fail_after(h->meta_kv, 0);
            check_records(h);
            (void)kv_mem_fail_after(h->meta_kv, failing);
        }
    }
}

bool clocks_settled(struct world *w, char *why, size_t size)
{
    unsigned wrong = 0;
    for (unsigned n = 1; n <= w->host_count; n++) {
        wrong += tampered[n];
    }
    int64_t off_s = (loop_wall_us(host_leader(w)->control) - true_us(w)) / second_us;
    if (wrong == 1 && llabs(off_s) > NEAR_ENOUGH_S) {
        (void)snprintf(why, size, "one wrong clock has moved the cluster's time by %lld s",
                       (long long)off_s);
        return false;
    }
    return true;
}

/* --- faults --------------------------------------------------------------------------------- */

static void set_clock(struct sim_host *h, int64_t off_s)
{
    world_note(h->w, "host %u: clock is off by %lld s", h->n, (long long)off_s);
    tampered[h->n] = true;
    int64_t before_us = loop_wall_us(h->worker);
    sim_loop_wall(h->control, off_s * second_us);
    sim_loop_wall(h->worker, off_s * second_us);
    int64_t step_ms = (loop_wall_us(h->worker) - before_us) / 1000;
    if (host_runs(h) && h->w->host_count > 1 && clock_is_compared(h->cluster) &&
        llabs(step_ms) > 2 * CLOCK_SKEW_MS) {
        world_fail(h->w, "the time of host %u steps with its clock by %lld ms", h->n,
                   (long long)step_ms);
    }
}

static void set_right(void *arg)
{
    set_clock(arg, 0);
}

/* The host finds itself in 1970, or decades ahead: while it runs, after its own restart, or after a
 * power cut of all hosts. Often a time service corrects it soon. */
static void lose_battery(struct sim_host *h)
{
    struct world *w = h->w;
    int64_t ahead_s = (int64_t)fault_between(w, 10, 40) * YEAR_S;
    set_clock(h, world_below(w, 3) == 0 ? DAY_S - SIM_START_US / second_us : ahead_s);
    uint64_t restarts = world_below(w, 4);
    for (unsigned n = 1; n <= w->host_count && restarts > 1; n++) {
        if (n != h->n) {
            (void)fault_crash(&w->hosts[n], SIM_FS_DROP);
        }
    }
    if (restarts > 0 && fault_crash(h, SIM_FS_KEEP)) {
        host_restart_after(h, 50); /* it is back first, and so is likely to lead */
    }
    if (world_below(w, 2) == 0) {
        fault_later(w, 2000, 12000, set_right, h);
    }
}

bool clocks_jump(struct sim_host *h)
{
    if (world_below(h->w, 2) == 0) {
        lose_battery(h);
    } else {
        set_clock(h, (int64_t)world_below(h->w, 2 * DAY_S) - DAY_S);
    }
    return true;
}

/* Up to a tenth too fast or too slow. */
bool clocks_drift(struct sim_host *h)
{
    int64_t ppm = (int64_t)world_below(h->w, 200001) - 100000;
    world_note(h->w, "host %u: clock drifts by %lld ppm", h->n, (long long)ppm);
    sim_loop_drift(h->control, ppm);
    sim_loop_drift(h->worker, ppm);
    return true;
}
