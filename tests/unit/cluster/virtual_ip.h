/* The kernel's part of a virtual IP: an address is there for two seconds after it was set. And the
 * operator's program. */
#ifndef TEST_CLUSTER_VIRTUAL_IP_H
#define TEST_CLUSTER_VIRTUAL_IP_H

#include "sim_loop.h"
#include "tessera/cluster/endpoint.h"
#include "tessera/sys/process.h"
#include "test.h"

enum { IPS = 2, CALLS_MAX = 16 };

static struct kernel {
    struct virtual_ip_net net;
    struct loop *loop;
    struct network ips[IPS];
    uint64_t until_ms[IPS]; /* the address is there before that time */
    unsigned finds, probes, sets, drops, resets, announces, questions;
    int find_status, probe_status, set_status, drop_status;
    unsigned fails_for; /* the ip that the statuses are for; IPS: for all */
    uint64_t late_ms;   /* the process stands still for so long while it sets the address */
    struct virtual_ip_question question; /* of the last probe */
    bool tunnel;                         /* the interface has no neighbours */
} kernel;

static struct program {
    unsigned calls;
    char text[CALLS_MAX][512]; /* event, epoch, host, URL of the host, ips, URL, cluster */
    int status;
    uint64_t runs_ms; /* each call */
} program;

/* --- a clock that can jump while a step runs ------------------------------------------------ */

static uint64_t jumped_ms;
static const struct loop_ops *usual;

static inline uint64_t jumping_now(struct loop *loop)
{
    return usual->now_ns(loop) + jumped_ms * 1000000;
}

static inline void clock_may_jump(struct loop *loop)
{
    static struct loop_ops ops;
    usual = loop->ops;
    ops = *usual;
    ops.now_ns = jumping_now;
    loop->ops = &ops;
    jumped_ms = 0;
}

/* --- the network ---------------------------------------------------------------------------- */

static inline unsigned ip_of(const struct network *ip)
{
    for (unsigned i = 0; i < IPS; i++) {
        if (memcmp(ip, &kernel.ips[i], sizeof(*ip)) == 0) {
            return i;
        }
    }
    fail_msg("a foreign address");
    return IPS;
}

static inline int answers(const struct network *ip, int status, struct err *err)
{
    bool fails = status != 0 && (kernel.fails_for == IPS || kernel.fails_for == ip_of(ip));
    return fails ? err_set(err, status, "%s", err_name(status)) : 0;
}

static inline int kernel_find(struct virtual_ip_net *net, const struct network *ip,
                              const char *interface, struct virtual_ip_place *out, struct err *err)
{
    check(net == &kernel.net);
    check_str(interface, "eth7");
    kernel.finds++;
    *out = (struct virtual_ip_place){.index = 7, .ethernet = !kernel.tunnel};
    return answers(ip, kernel.find_status, err);
}

static inline int kernel_probe(struct virtual_ip_net *net, const struct network *ip,
                               const struct virtual_ip_place *place,
                               const struct virtual_ip_question *question, struct err *err)
{
    (void)net;
    check_int(place->index, 7);
    kernel.probes++;
    kernel.questions = question->times;
    kernel.question = *question;
    return answers(ip, kernel.probe_status, err);
}

static inline int kernel_set(struct virtual_ip_net *net, const struct network *ip,
                             const struct virtual_ip_place *place, unsigned seconds,
                             struct err *err)
{
    (void)net;
    check_int(place->index, 7);
    check(seconds == 1 || seconds == 2);
    kernel.sets++;
    int rv = answers(ip, kernel.set_status, err);
    if (rv == 0) {
        kernel.until_ms[ip_of(ip)] = loop_now_ms(kernel.loop) + 1000ull * seconds;
    }
    jumped_ms += kernel.late_ms;
    return rv;
}

static inline void kernel_announce(struct virtual_ip_net *net, const struct network *ip,
                                   const struct virtual_ip_place *place)
{
    (void)net;
    check_int(place->index, 7);
    check(loop_now_ms(kernel.loop) < kernel.until_ms[ip_of(ip)]);
    kernel.announces++;
}

static inline int kernel_withdraw(struct virtual_ip_net *net, const struct network *ip,
                                  struct err *err)
{
    (void)net;
    kernel.drops++;
    int rv = answers(ip, kernel.drop_status, err);
    if (rv == 0) {
        kernel.until_ms[ip_of(ip)] = 0;
    }
    return rv;
}

static inline int kernel_drop(struct virtual_ip_net *net, const struct network *ip, struct err *err)
{
    kernel.resets++;
    return kernel_withdraw(net, ip, err);
}

/* How many of the addresses are there. */
static inline unsigned there(void)
{
    unsigned n = 0;
    for (unsigned i = 0; i < IPS; i++) {
        n += loop_now_ms(kernel.loop) < kernel.until_ms[i];
    }
    return n;
}

/* --- the operator's program ----------------------------------------------------------------- */

int process_run(const struct process_options *o, struct err *err)
{
    char *out = program.text[program.calls % CALLS_MAX];
    size_t used = 0;
    check_str(o->argv[0], "/hook");
    check(o->argv[1] == NULL && o->network && !o->stop(o->arg));
    program.calls++;
    for (size_t i = 0; o->environment[i] != NULL; i++) {
        const char *value = strchr(o->environment[i], '=');
        assert_non_null(value);
        used += (size_t)snprintf(out + used, sizeof(program.text[0]) - used, "%s%s",
                                 i > 0 ? " " : "", value + 1);
    }
    for (uint64_t ms = 0; ms < program.runs_ms; ms += 100) {
        if (o->stop(o->arg)) {
            return err_set(err, TSR_ECANCELED, "stopped after %llu ms", (unsigned long long)ms);
        }
        jumped_ms += 100;
    }
    return program.status != 0 ? err_set(err, program.status, "no such zone") : 0;
}

/* --- both ----------------------------------------------------------------------------------- */

static inline struct endpoint_options kernel_open(struct sim *sim, struct loop *loop,
                                                  const char *hook)
{
    static const struct virtual_ip_ops ops = {.find = kernel_find,
                                              .probe = kernel_probe,
                                              .set = kernel_set,
                                              .announce = kernel_announce,
                                              .drop = kernel_drop,
                                              .withdraw = kernel_withdraw};
    kernel = (struct kernel){.net = {.ops = &ops}, .loop = loop, .fails_for = IPS};
    program = (struct program){0};
    check(network_parse("10.0.0.10/24", &kernel.ips[0]));
    check(network_parse("fd00::10/64", &kernel.ips[1]));
    struct endpoint_options o = {.loop = loop,
                                 .pool = sim_pool_new(sim, 1, 1, 1000, 1000),
                                 .net = &kernel.net,
                                 .ip_count = IPS,
                                 .interface = "eth7",
                                 .url = "https://vip:9292",
                                 .hook = hook,
                                 .hook_pool = sim_pool_new(sim, 1, 1, 1000, 1000),
                                 .host_name = "host1",
                                 .host_url = "https://h1:9292",
                                 .cluster_id = "c1"};
    memcpy(o.ips, kernel.ips, sizeof(kernel.ips));
    return o;
}

#endif
