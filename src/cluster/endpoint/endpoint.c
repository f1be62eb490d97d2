/* Does what holding.c decides, one job at a time, on a thread of its own. The kernel usually
 * answers at once, but not while it changes many interfaces.
 *
 * A process that was stopped may continue at any point. So the thread checks the clock right before
 * it sets the address, and again afterwards. If it set the address too late, it removes it. */
#include "cluster/endpoint/endpoint.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/endpoint/clients.h"
#include "cluster/endpoint/finish.h"
#include "cluster/endpoint/holding.h"
#include "cluster/endpoint/hook.h"
#include "cluster/internal.h"
#include "cluster/lease.h"
#include "tessera/base/assert.h"
#include "tessera/model/config.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/model/silence.h"

_Static_assert((int)ENDPOINT_IPS <= (int)VIRTUAL_IPS_MAX, "the network follows each address");

enum {
    NEW_MS = 6 * REPORT_EVERY_MS, /* all hosts have reported on a new address by then */
    TAKEN_REPORTED = 3 /* after so many times in a row, it is certainly not the previous holder */
};

struct waiter {
    struct waiter *next;
    void (*cb)(void *arg);
    void *arg;
};

struct endpoint {
    struct endpoint_options o;      /* it changes only while no job runs and no address is set */
    struct endpoint_options wanted; /* the newest */
    uint64_t new_until_ms;
    uint16_t port;         /* of the API */
    atomic_bool a_has_ips; /* of @wanted */
    struct holding h;
    struct timer timer;
    struct hook hook;
    struct clients clients;
    struct waiter *waiters; /* callers that wait until the address is gone */
    void (*changed)(void *arg);
    void *changed_arg;
    struct endpoint_record record;
    struct finish finish;
    atomic_uint_fast64_t a_kept_ms; /* the holder has the address until then; 0: it has not */
    bool was_on, was_borrowed, ran_out, closing;
    void (*close_cb)(void *arg);
    void *close_arg;
    /* the job; the pool's thread uses it while it runs */
    struct work work;
    enum holding_job job;
    /* the address is set before the first time, and gone by the second */
    uint64_t until_ms, end_ms;
    uint64_t sent_ms;     /* of the renewal that allows it */
    uint64_t grace_ms;    /* a drop waits for running requests until then */
    uint64_t announce_ms; /* it is announced only before then, while it is certainly set */
    bool reset;
    struct virtual_ip_question question;
    bool unasked; /* an interface has no neighbours, so their silence means nothing */
    int status;
    struct err err;
    char trouble[ERR_MSG_SIZE + VIRTUAL_IP_TEXT]; /* from the last job that failed */
};

static uint16_t api_port(const struct endpoint_options *o)
{
    const char *colon = strrchr(o->url, ':');
    return colon != NULL ? (uint16_t)strtoul(colon + 1, NULL, 10) : 0;
}

/* --- the pool's thread ---------------------------------------------------------------------- */

static int ip_set(struct endpoint *e, const struct network *ip, const struct virtual_ip_place *at,
                  struct err *err)
{
    struct virtual_ip_net *net = e->o.net;
    uint64_t now = loop_now_ms(e->o.loop);
    if (now >= e->until_ms) {
        return TSR_ETIMEOUT;
    }
    int rv = net->ops->set(net, ip, at, holding_life_s(e->sent_ms, now), err);
    if (rv == 0 && loop_now_ms(e->o.loop) >= e->end_ms) {
        (void)net->ops->withdraw(net, ip, NULL);
        return TSR_ETIMEOUT;
    }
    return rv;
}

static int ip_job(struct endpoint *e, const struct network *ip, struct virtual_ip_place *at,
                  struct err *err)
{
    struct virtual_ip_net *net = e->o.net;
    if (e->job == HOLDING_DROP) {
        return e->reset ? net->ops->drop(net, ip, err) : net->ops->withdraw(net, ip, err);
    }
    if (e->o.never) {
        return TSR_ENOENT;
    }
    int rv = net->ops->find(net, ip, e->o.interface, at, err);
    if (rv != 0 || e->job == HOLDING_LOOK) {
        return rv;
    }
    e->unasked = e->unasked || !at->ethernet;
    return e->job == HOLDING_SET ? ip_set(e, ip, at, err)
                                 : net->ops->probe(net, ip, at, &e->question, err);
}

static void await_requests(struct endpoint *e)
{
    struct virtual_ip_net *net = e->o.net;
    uint64_t now = loop_now_ms(e->o.loop);
    if (now < e->grace_ms && e->o.ip_count > 0 && net->ops->finish != NULL) {
        net->ops->finish(net, e->o.ips, e->o.ip_count, e->grace_ms - now);
    }
}

static void job_run(struct work *work)
{
    struct endpoint *e = container_of(work, struct endpoint, work);
    struct virtual_ip_place places[ENDPOINT_IPS];
    e->status = 0;
    e->unasked = false;
    if (e->job == HOLDING_DROP) {
        await_requests(e);
        clients_read(&e->clients, e->o.net); /* before they are reset, which they may not hear */
    }
    for (size_t i = 0; i < e->o.ip_count; i++) {
        struct err err = {0};
        int rv = ip_job(e, &e->o.ips[i], &places[i], &err);
        if (rv != 0 && e->status == 0) {
            char text[VIRTUAL_IP_TEXT];
            virtual_ip_text(&e->o.ips[i], text);
            e->status = rv;
            (void)err_set(&e->err, rv, "%s: %.200s", text, err.msg);
        }
    }
    bool announce = e->status == 0 && loop_now_ms(e->o.loop) < e->announce_ms;
    /* After all are set, because this takes the kernel some time. */
    for (size_t i = 0; i < e->o.ip_count && announce; i++) {
        e->o.net->ops->announce(e->o.net, &e->o.ips[i], &places[i]);
    }
    if (e->job == HOLDING_SET && e->status == 0) {
        clients_remind(&e->clients, &e->o);
        clients_read(&e->clients, e->o.net);
    }
}

/* --- the control loop ----------------------------------------------------------------------- */

static void endpoint_step(struct endpoint *e);

uint64_t endpoint_expired_ms(const struct endpoint *e)
{
    if (e == NULL || e->h.address != HOLDING_ON || holding_is_borrower(&e->h)) {
        return 0;
    }
    uint64_t now = loop_now_ms(e->o.loop);
    return now >= e->h.kept_ms ? now - e->h.kept_ms + 1 : 0;
}

static void note_run_out(struct endpoint *e)
{
    bool ran_out = endpoint_expired_ms(e) > 0;
    if (ran_out && !e->ran_out) {
        log_warn("cluster",
                 "the virtual IP has expired on this host, because renewals of its role take more "
                 "than %d ms: look for an overloaded host or a slow network",
                 LEASE_ANSWER_MS);
    } else if (!ran_out && e->ran_out && e->h.address == HOLDING_ON) {
        log_info("cluster", "the virtual IP is set on this host again");
    }
    e->ran_out = ran_out;
}

static void note_loan(struct endpoint *e)
{
    bool borrowed = e->h.address == HOLDING_ON && holding_is_borrower(&e->h);
    if (borrowed && !e->was_borrowed) {
        log_warn(
            "cluster",
            "this host borrows the virtual IP, because %s and no machine answers for the address",
            e->h.loan_rank == VIRTUAL_IP_LAST_RESORT ? "no quorum confirms a holder"
                                                     : "the other host is silent");
    } else if (e->was_borrowed && e->h.address != HOLDING_ON) {
        bool forced = e->h.taken > 0 || e->h.trouble != 0;
        log_info("cluster", "this host gives the borrowed virtual IP up: %s",
                 forced ? e->trouble : "it no longer serves alone");
    }
    e->was_borrowed = borrowed;
}

static void note_change(struct endpoint *e)
{
    bool on = e->h.address == HOLDING_ON && !holding_is_borrower(&e->h);
    atomic_store(&e->a_kept_ms, on && !e->h.outdated ? e->h.kept_ms : 0);
    note_run_out(e);
    note_loan(e);
    if (on != e->was_on) {
        e->was_on = on;
        log_info("cluster", "the virtual IP is %s this host epoch=%llu",
                 on ? "set on" : "gone from", (unsigned long long)e->h.epoch);
    }
    hook_tell(&e->hook, on, e->h.epoch);
}

static void job_done(struct work *work)
{
    struct endpoint *e = container_of(work, struct endpoint, work);
    int trouble = e->h.trouble;
    unsigned taken = e->h.taken;
    holding_done(&e->h, loop_now_ms(e->o.loop), e->status);
    if (e->unasked) {
        holding_unheard(&e->h);
    }
    clients_job_done(&e->clients, e->reset, loop_now_ms(e->o.loop));
    if (e->status != 0 && e->status != TSR_ETIMEOUT) {
        (void)str_copy(e->trouble, sizeof(e->trouble), e->err.msg);
    }
    bool reported =
        (e->h.taken >= TAKEN_REPORTED) != (taken >= TAKEN_REPORTED) || e->h.trouble != trouble;
    /* Otherwise the leader could move the role to a host whose loan is over. */
    bool gave_back = e->job == HOLDING_DROP && e->status == 0 && holding_is_borrower(&e->h);
    /* The hosts may have met while this one was asking its neighbours. */
    bool borrows_next = e->job == HOLDING_PROBE && e->status == 0 && e->h.right == HOLDING_LOAN &&
                        !holding_may_be_set(&e->h);
    if ((reported || gave_back || borrows_next) && e->changed != NULL && !e->closing) {
        e->changed(e->changed_arg);
    }
    endpoint_step(e);
}

static void job_start(struct endpoint *e, enum holding_job job)
{
    e->job = job;
    e->sent_ms = e->h.sent_ms;
    e->until_ms = holding_set_deadline(&e->h);
    e->end_ms = e->h.sent_ms + LEASE_VALID_MS;
    e->grace_ms = holding_grace_end(&e->h, loop_now_ms(e->o.loop));
    uint64_t kept_ms = job == HOLDING_SET ? e->end_ms : e->h.kept_ms;
    e->announce_ms = e->h.announces ? kept_ms : 0;
    e->reset = e->h.resets;
    e->question = holding_question(&e->h);
    e->question.port = e->port;
    if (job == HOLDING_SET) {
        clients_job_start(&e->clients, e->h.sets);
    }
    e->work = (struct work){.loop = e->o.loop, .run = job_run, .done = job_done};
    pool_submit(e->o.pool, &e->work);
}

static void waiters_run(struct endpoint *e)
{
    while (e->waiters != NULL && !holding_may_be_set(&e->h) && e->h.job == HOLDING_IDLE) {
        struct waiter *w = e->waiters;
        e->waiters = w->next;
        w->cb(w->arg);
        free(w);
    }
}

static void close_finish(struct endpoint *e)
{
    void (*cb)(void *) = e->close_cb;
    void *arg = e->close_arg;
    timer_stop(&e->timer);
    clients_close(&e->clients);
    free(e);
    cb(arg);
}

static void take_addresses(struct endpoint_options *o, const struct endpoint_options *from)
{
    memcpy(o->ips, from->ips, sizeof(o->ips));
    o->ip_count = from->ip_count;
    o->interface = from->interface;
    o->never = from->never;
    o->url = from->url;
}

static void use_wanted(struct endpoint *e)
{
    for (size_t i = 0; i < e->o.ip_count && e->o.net->ops->forget != NULL; i++) {
        e->o.net->ops->forget(e->o.net, &e->o.ips[i]);
    }
    take_addresses(&e->o, &e->wanted);
    holding_start_over(&e->h);
    hook_outdate(&e->hook);
    e->trouble[0] = '\0';
}

static void endpoint_step(struct endpoint *e)
{
    uint64_t wait = UINT64_MAX;
    if (e->h.outdated && !e->closing && holding_is_clear(&e->h)) {
        use_wanted(e);
    }
    bool rests = (e->closing || !endpoint_in_use(e)) && holding_is_clear(&e->h);
    enum holding_job job =
        rests ? HOLDING_IDLE : holding_next(&e->h, loop_now_ms(e->o.loop), &wait);
    timer_stop(&e->timer);
    note_change(e); /* /health/admin must say no before the address goes */
    if (job != HOLDING_IDLE) {
        job_start(e, job);
    } else if (wait != UINT64_MAX) {
        timer_start(&e->timer, wait);
    }
    waiters_run(e);
    if (e->closing && holding_is_clear(&e->h) && hook_close(&e->hook)) {
        close_finish(e);
    }
}

static void on_timer(struct timer *timer)
{
    endpoint_step(container_of(timer, struct endpoint, timer));
}

static void hook_ended(void *arg)
{
    struct endpoint *e = arg;
    if (e->changed != NULL && !e->closing) {
        e->changed(e->changed_arg);
    }
    endpoint_step(e);
}

/* --- calls ---------------------------------------------------------------------------------- */

int endpoint_new(const struct endpoint_options *options, struct endpoint **out)
{
    struct endpoint *e = calloc(1, sizeof(*e));
    if (e == NULL) {
        return TSR_ENOMEM;
    }
    e->o = e->wanted = *options;
    e->port = api_port(options);
    atomic_store(&e->a_has_ips, options->ip_count > 0);
    e->finish.timeout_ms = options->drain_timeout_ms;
    timer_init(&e->timer, e->o.loop, on_timer);
    hook_init(&e->hook, &e->o, hook_ended, e);
    *out = e;
    return 0;
}

static bool same_addresses(const struct endpoint_options *a, const struct endpoint_options *b)
{
    if (a->ip_count != b->ip_count) {
        return false;
    }
    for (size_t i = 0; i < a->ip_count; i++) {
        if (a->ips[i].bits != b->ips[i].bits ||
            memcmp(a->ips[i].bytes, b->ips[i].bytes, NETWORK_ADDRESS) != 0) {
            return false;
        }
    }
    return a->ip_count == 0 || (a->never == b->never && strcmp(a->interface, b->interface) == 0);
}

void endpoint_reconfigure(struct endpoint *e, const struct endpoint_options *options)
{
    if (e->closing || same_addresses(&e->wanted, options)) {
        return;
    }
    take_addresses(&e->wanted, options);
    e->port = api_port(options);
    atomic_store(&e->a_kept_ms, 0);
    atomic_store(&e->a_has_ips, options->ip_count > 0);
    holding_outdate(&e->h);
    e->new_until_ms = loop_now_ms(e->o.loop) + NEW_MS;
    endpoint_step(e);
}

bool endpoint_in_use(const struct endpoint *e)
{
    return e != NULL && (e->wanted.ip_count > 0 || e->o.hook[0] != '\0');
}

const struct endpoint_options *endpoint_network(const struct endpoint *e)
{
    return e != NULL && !e->closing && e->o.ip_count > 0 && !e->o.never ? &e->o : NULL;
}

bool endpoint_is_new(const struct endpoint *e)
{
    return e != NULL && loop_now_ms(e->o.loop) < e->new_until_ms;
}

void endpoint_start(struct endpoint *e, void (*changed)(void *arg), void *arg)
{
    if (e != NULL) {
        e->changed = changed;
        e->changed_arg = arg;
        timer_start(&e->timer, 1);
    }
}

void endpoint_renewed(struct endpoint *e, uint64_t epoch, uint64_t sent_ms, bool handed_over)
{
    if (e != NULL && !e->closing) {
        holding_renew(&e->h, epoch, sent_ms, handed_over);
        endpoint_step(e);
    }
}

void endpoint_lost(struct endpoint *e)
{
    if (e != NULL && !e->closing) {
        holding_lose(&e->h);
        endpoint_step(e);
    }
}

void endpoint_consider(struct endpoint *e, const struct holding_facts *facts)
{
    if (!e->closing) {
        holding_consider(&e->h, facts, loop_now_ms(e->o.loop));
        endpoint_step(e);
    }
}

bool endpoint_has_connections(const struct endpoint *e)
{
    return e != NULL && e->h.address != HOLDING_AWAY;
}

bool endpoint_has_transfers(const struct endpoint *e, uint64_t age_ms)
{
    return endpoint_has_connections(e) && e->o.net->ops->has_transfers != NULL &&
           e->o.net->ops->has_transfers(e->o.net, age_ms);
}

enum address_state endpoint_seen(const struct endpoint *e)
{
    if (e == NULL || e->o.ip_count == 0) {
        return ADDRESS_NONE;
    }
    if (e->h.address == HOLDING_ON && loop_now_ms(e->o.loop) < e->h.kept_ms) {
        return holding_is_borrower(&e->h) ? ADDRESS_BORROWED : ADDRESS_HELD;
    }
    if (e->h.answer == NEIGHBOURS_UNASKED) {
        return ADDRESS_UNKNOWN;
    }
    return e->h.answer == NEIGHBOURS_ANSWER ? ADDRESS_ELSEWHERE : ADDRESS_GONE;
}

void endpoint_release(struct endpoint *e, uint64_t epoch, void (*cb)(void *arg), void *arg)
{
    if (e == NULL) {
        cb(arg);
        return;
    }
    struct waiter *w = tsr_need(malloc(sizeof(*w)));
    *w = (struct waiter){.next = e->waiters, .cb = cb, .arg = arg};
    e->waiters = w;
    holding_release(&e->h, epoch);
    endpoint_step(e);
}

struct probe {
    struct work work;
    struct endpoint_options o; /* a copy, because the settings may change meanwhile */
    struct virtual_ip_question question;
    int status;
    struct err err;
    endpoint_probe_cb cb;
    void *arg;
};

static void probe_run(struct work *work)
{
    struct probe *p = container_of(work, struct probe, work);
    struct virtual_ip_net *net = p->o.net;
    for (size_t i = 0; i < p->o.ip_count && p->status != TSR_EEXIST; i++) {
        struct virtual_ip_place at;
        struct err err = {0};
        const struct network *ip = &p->o.ips[i];
        int rv = net->ops->find(net, ip, p->o.never ? "" : p->o.interface, &at, &err);
        if (rv == 0) {
            rv = net->ops->probe(net, ip, &at, &p->question, &err);
        }
        if (rv == 0 && !at.ethernet) {
            rv = err_set(&err, TSR_ENOTSUP, "its interface has no neighbours to ask");
        }
        if (rv != 0) {
            char text[VIRTUAL_IP_TEXT];
            virtual_ip_text(ip, text);
            p->status = err_set(&p->err, rv, "%s: %s", text, err.msg);
        }
    }
}

static void probe_done(struct work *work)
{
    struct probe *p = container_of(work, struct probe, work);
    p->cb(p->arg, p->status, &p->err);
    free(p);
}

static bool is_configured(const struct endpoint *e, const struct network *ip)
{
    for (size_t i = 0; i < e->o.ip_count; i++) {
        if (memcmp(e->o.ips[i].bytes, ip->bytes, NETWORK_ADDRESS) == 0) {
            return true;
        }
    }
    return false;
}

void endpoint_probe(struct endpoint *e, const struct config_list *new_ips, endpoint_probe_cb cb,
                    void *arg)
{
    if (new_ips != NULL ? e == NULL || e->o.never : !endpoint_in_use(e)) {
        cb(arg, TSR_ENOENT, NULL);
        return;
    }
    struct probe *p = tsr_need(malloc(sizeof(*p)));
    *p = (struct probe){.work = {.loop = e->o.loop, .run = probe_run, .done = probe_done},
                        .o = e->o,
                        .question = {.times = HOLDING_QUESTIONS, .port = e->port},
                        .cb = cb,
                        .arg = arg};
    p->o.ip_count = new_ips != NULL ? 0 : e->o.ip_count;
    for (size_t i = 0; new_ips != NULL && i < new_ips->count && i < ENDPOINT_IPS; i++) {
        struct network ip;
        if (network_parse(new_ips->items[i], &ip) && !is_configured(e, &ip)) {
            p->o.ips[p->o.ip_count++] = ip;
        }
    }
    pool_submit(e->o.pool, &p->work);
}

void endpoint_close(struct endpoint *e, void (*cb)(void *arg), void *arg)
{
    if (e == NULL) {
        cb(arg);
        return;
    }
    if (e->record.meta != NULL) {
        meta_watch_remove(e->record.meta, &e->record.watch);
        timer_stop(&e->record.again);
    }
    if (e->finish.c != NULL) {
        timer_stop(&e->finish.timer);
    }
    e->closing = true;
    e->close_cb = cb;
    e->close_arg = arg;
    holding_lose(&e->h);
    holding_outdate(&e->h);
    endpoint_step(e);
}

struct endpoint_record *endpoint_record(struct endpoint *e)
{
    return &e->record;
}

struct finish *endpoint_finish(struct endpoint *e)
{
    return &e->finish;
}

void endpoint_heard(struct endpoint *e, uint64_t host, const json_t *report)
{
    const json_t *part = json_obj(report, "endpoint");
    if (e != NULL && part != NULL) {
        clients_heard(&e->clients, host, part);
    }
}

const json_t *endpoint_heard_clients(const struct endpoint *e)
{
    return e != NULL ? e->clients.heard : NULL;
}

void endpoint_inherit_clients(struct endpoint *e, json_t *heard)
{
    clients_inherit(&e->clients, heard);
}

const char *endpoint_url(const struct endpoint *e)
{
    return e != NULL ? e->wanted.url : "";
}

bool endpoint_on(const struct endpoint *e)
{
    return e == NULL || !atomic_load(&e->a_has_ips) ||
           loop_now_ms(e->o.loop) < atomic_load(&e->a_kept_ms);
}

json_t *endpoint_trouble(const struct endpoint *e)
{
    if (!endpoint_in_use(e)) {
        return NULL;
    }
    bool unfit = holding_is_unfit(&e->h);
    json_t *out = tsr_need(json_object());
    json_set_bool(out, "unfit", unfit);
    if (endpoint_has_transfers(e, LEASE_RENEW_MS)) { /* a shorter one is over before it is known */
        json_set_bool(out, "transfers", true);
    }
    if (holding_awaits_role(&e->h, loop_now_ms(e->o.loop))) {
        json_set_bool(out, "borrowed", true);
    }
    /* A borrower expects the holder to have the address. */
    bool taken = e->h.taken >= TAKEN_REPORTED && !holding_is_borrower(&e->h);
    if ((unfit || taken) && !e->o.never) { /* else the operator knows */
        json_set_str(out, "text", e->trouble);
    }
    if (e->hook.status != 0) {
        json_set_str(out, "hook", e->hook.err.msg);
    }
    clients_report(&e->clients, loop_now_ms(e->o.loop), out);
    return out;
}
