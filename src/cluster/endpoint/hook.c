#include "cluster/endpoint/hook.h"

#include <stdio.h>

#include "tessera/base/assert.h"
#include "tessera/base/log.h"

enum {
    HOOK_MS = 30 * 1000,  /* the longest time that the program may run */
    AGAIN_MS = 10 * 1000, /* after a failure */
    CLOSING_MS = 5 * 1000 /* when this process stops */
};

static void hook_next(struct hook *h);

/* --- the pool's thread ---------------------------------------------------------------------- */

int hook_run(const char *program, struct process_options p, struct err *err)
{
    const char *argv[] = {program, NULL};
    p.argv = argv;
    p.dir = "/";
    p.network = true;
    p.memory_max = p.file_max = UINT64_MAX;
    return process_run(&p, err);
}

/* The program normally has HOOK_MS. But if the daemon begins to stop meanwhile, it cannot wait that
 * long, and hook_close sets end_ms to CLOSING_MS from then. */
static bool is_late(void *arg)
{
    struct hook *h = arg;
    return loop_now_ms(h->o->loop) >= atomic_load(&h->end_ms);
}

/* Runs endpoint_hook with the variables that describe_call has prepared. call_done takes the result
 * on the control loop. */
static void call_run(struct work *work)
{
    struct hook *h = container_of(work, struct hook, work);
    const char *environment[HOOK_VARIABLES + 1] = {NULL};
    for (size_t i = 0; i < HOOK_VARIABLES; i++) {
        environment[i] = h->variables[i];
    }
    struct process_options p = {
        .environment = environment, .timeout_ms = HOOK_MS, .stop = is_late, .arg = h};
    h->err = (struct err){0};
    h->status = hook_run(h->o->hook, p, &h->err);
}

/* --- the control loop ----------------------------------------------------------------------- */

static void call_done(struct work *work)
{
    struct hook *h = container_of(work, struct hook, work);
    const char *event = h->calling_on ? "take" : "drop";
    h->busy = false;
    if (h->status == 0) {
        log_info("cluster", "endpoint_hook has run: %s epoch=%llu", event,
                 (unsigned long long)h->calling_epoch);
        h->applied_on = h->calling_on;
        h->applied_epoch = h->calling_epoch;
        hook_next(h);
    } else {
        log_warn("cluster", "endpoint_hook failed: %s epoch=%llu: %s", event,
                 (unsigned long long)h->calling_epoch, h->err.msg);
        if (!h->closing) {
            timer_start(&h->again, AGAIN_MS);
        }
    }
    h->ended(h->arg);
}

static void describe_call(struct hook *h)
{
    const struct endpoint_options *o = h->o;
    char ips[ENDPOINT_IPS * (VIRTUAL_IP_TEXT + 1)] = "", ip[VIRTUAL_IP_TEXT];
    size_t used = 0;
    for (size_t i = 0; i < o->ip_count; i++) {
        virtual_ip_text(&o->ips[i], ip);
        used += (size_t)snprintf(ips + used, sizeof(ips) - used, "%s%s", i > 0 ? "," : "", ip);
    }
    (void)snprintf(h->variables[0], HOOK_TEXT, "TESSERA_EVENT=%s", h->calling_on ? "take" : "drop");
    (void)snprintf(h->variables[1], HOOK_TEXT, "TESSERA_EPOCH=%llu",
                   (unsigned long long)h->calling_epoch);
    (void)snprintf(h->variables[2], HOOK_TEXT, "TESSERA_HOST=%s", o->host_name);
    (void)snprintf(h->variables[3], HOOK_TEXT, "TESSERA_HOST_URL=%s", o->host_url);
    (void)snprintf(h->variables[4], HOOK_TEXT, "TESSERA_VIRTUAL_IP=%s", ips);
    (void)snprintf(h->variables[5], HOOK_TEXT, "TESSERA_URL=%s", o->url);
    (void)snprintf(h->variables[6], HOOK_TEXT, "TESSERA_CLUSTER_ID=%s", o->cluster_id);
}

static void hook_next(struct hook *h)
{
    bool current = h->wanted_epoch == h->applied_epoch && !h->outdated;
    bool same = h->wanted_on == h->applied_on && (!h->wanted_on || current);
    if (h->busy || same || h->o->hook[0] == '\0') {
        return;
    }
    timer_stop(&h->again);
    h->busy = true;
    h->outdated = false;
    h->calling_on = h->wanted_on;
    h->calling_epoch = h->wanted_epoch;
    describe_call(h);
    atomic_store(&h->end_ms, loop_now_ms(h->o->loop) + (h->closing ? CLOSING_MS : HOOK_MS));
    h->work = (struct work){.loop = h->o->loop, .run = call_run, .done = call_done};
    pool_submit(h->o->hook_pool, &h->work);
}

static void on_again(struct timer *timer)
{
    hook_next(container_of(timer, struct hook, again));
}

void hook_init(struct hook *h, const struct endpoint_options *o, void (*ended)(void *arg),
               void *arg)
{
    h->o = o;
    h->ended = ended;
    h->arg = arg;
    timer_init(&h->again, o->loop, on_again);
}

void hook_tell(struct hook *h, bool on, uint64_t epoch)
{
    if (on != h->wanted_on || (on && epoch != h->wanted_epoch)) {
        h->wanted_on = on;
        h->wanted_epoch = epoch;
        hook_next(h);
    }
}

void hook_outdate(struct hook *h)
{
    h->outdated = true;
}

bool hook_close(struct hook *h)
{
    if (!h->closing) {
        h->closing = true;
        timer_stop(&h->again);
        atomic_store(&h->end_ms, loop_now_ms(h->o->loop) + CLOSING_MS);
    }
    return !h->busy;
}
