/* A setting's value can come from each host's own file, and whether a new value is valid can depend
 * on that file. So the host that lists or changes settings asks all hosts at once: which values
 * they use, and whether they would accept a change. After a change it asks again, to wait until
 * they have applied it.
 *
 * The answers contain secrets, which list.c hides before a client sees them. */
#include <stdlib.h>

#include "cluster/endpoint/endpoint.h"
#include "cluster/health.h"
#include "cluster/members/hosts.h"
#include "cluster/send.h"
#include "cluster/settings/settings.h"
#include "cluster/text.h"
#include "tessera/base/assert.h"
#include "tessera/model/config.h"
#include "tessera/base/need.h"

enum { ANSWER_MS = 2500, APPLY_MS = 2000, APPLY_PAUSE_MS = 10 };

/* --- every host ----------------------------------------------------------------------------- */

/* The settings that this host uses and, if it would not accept the `changes` in @question, its
 * reason as `refusal`. */
static json_t *own_answer(struct cluster *c, const json_t *question)
{
    const struct settings_user *user = c->o.settings_user;
    json_t *answer = tsr_need(json_object()), *changes = json_obj(question, "changes");
    struct err err = {0};
    if (user == NULL) {
        return answer;
    }
    settings_follow(c);
    json_object_set_new(answer, "settings", user->describe(c->o.arg));
    if (changes != NULL && user->check(c->o.arg, changes, &err) != 0) {
        text_end_whole(err.msg);
        /* The message may quote a part of the value that ends within a UTF-8 character, and JSON
         * cannot hold such a text. */
        if (json_set_str(answer, "refusal", err.msg) != 0) {
            json_set_str(answer, "refusal", "the value is not valid");
        }
    }
    return answer;
}

struct address_probe {
    struct cluster *c;
    json_t *answer;
    cluster_peer_cb cb;
    void *arg;
};

static void probed(void *arg, int status, const struct err *err)
{
    struct address_probe *p = arg;
    if (status == TSR_EEXIST) {
        json_set_str(p->answer, "address_taken", err->msg);
    }
    json_set_bool(p->answer, "address_free", status == 0);
    p->cb(p->c, p->arg, 0, p->answer);
    json_decref(p->answer);
    free(p);
}

/* Answers @question for this host. If it proposes a virtual IP, this host first probes whether
 * another machine on its network already has that address. @cb may run inside this call. */
static void answer_here(struct cluster *c, const json_t *question, cluster_peer_cb cb, void *arg)
{
    json_auto_t *answer = own_answer(c, question);
    const char *ips = json_str(json_obj(question, "changes"), "virtual_ip");
    if (ips == NULL || json_str(answer, "refusal") != NULL) {
        cb(c, arg, 0, answer);
        return;
    }
    struct address_probe *p = tsr_need(malloc(sizeof(*p)));
    *p = (struct address_probe){c, json_incref(answer), cb, arg};
    struct config cfg;
    struct err err = {0};
    tsr_assert(config_init_defaults(&cfg) == 0);
    (void)config_set(&cfg, "virtual_ip", ips, &err); /* otherwise the list stays empty */
    endpoint_probe(c->o.endpoint, &cfg.virtual_ip, probed, p);
    config_free(&cfg);
}

static void send_answer(struct cluster *c, void *arg, int status, json_t *answer)
{
    (void)c;
    op_done(arg, status, json_incref(answer), NULL);
}

struct catching_up {
    struct timer timer;
    struct cluster_op *op;
    uint64_t until_ms;
};

/* After a change, the question has the `index` of the log that includes it. This host answers when
 * it has applied the log up to there, and gives up after APPLY_MS. */
static void answer_when_applied(struct timer *timer)
{
    struct catching_up *w = container_of(timer, struct catching_up, timer);
    struct cluster *c = w->op->c;
    if (c->closing || cluster_now(c) > w->until_ms) {
        op_fail(w->op, TSR_ETIMEOUT, "this host has not applied the change yet");
    } else if ((int64_t)consensus_applied(c->o.consensus) >= json_int(w->op->args, "index", 0)) {
        answer_here(c, w->op->args, send_answer, w->op);
    } else {
        timer_start(timer, APPLY_PAUSE_MS);
        return;
    }
    free(w);
}

void settings_op_answer(struct cluster_op *op)
{
    struct catching_up *w = tsr_need(calloc(1, sizeof(*w)));
    w->op = op;
    w->until_ms = cluster_now(op->c) + APPLY_MS;
    timer_init(&w->timer, op->c->o.loop, answer_when_applied);
    answer_when_applied(&w->timer);
}

/* --- the host that asks --------------------------------------------------------------------- */

struct round {
    struct cluster_op *op;
    settings_answers_cb cb;
    struct hosts *hosts;
    json_t *answers;
    size_t awaited;
};

struct asked {
    struct round *round;
    const char *host;
};

/* Counts one answer, and calls back after the last. settings_ask_hosts counts as one itself, so
 * that an immediate answer cannot end the round before all hosts have been asked. */
static void count_answer(struct round *r)
{
    if (--r->awaited > 0) {
        return;
    }
    if (r->op->c->closing) {
        op_fail(r->op, TSR_ENOTLEADER, "leadership changed meanwhile");
    } else {
        r->cb(r->op, r->answers);
    }
    json_decref(r->answers);
    hosts_free(r->hosts);
    free(r);
}

static void answered(struct cluster *c, void *arg, int status, json_t *result)
{
    struct asked *asked = arg;
    (void)c;
    if (status == 0 && json_is_object(result)) {
        json_object_set(asked->round->answers, asked->host, result);
    }
    count_answer(asked->round);
    free(asked);
}

/* A host's answer is null until it arrives. A host that is not recorded as up and has not reported
 * lately is not asked, because every request would then wait for the timeout. */
static void ask(struct round *r, const struct host *host, json_t *question)
{
    struct cluster *c = r->op->c;
    bool here = host->id == c->o.self;
    json_object_set_new(r->answers, host->name, json_null());
    if (!here &&
        (c->o.settings_user == NULL || (host->state != HOST_UP && !health_fresh(c, host->id)))) {
        return;
    }
    struct asked *asked = tsr_need(malloc(sizeof(*asked)));
    *asked = (struct asked){r, host->name};
    r->awaited++;
    if (here) {
        answer_here(c, question, answered, asked);
        return;
    }
    cluster_peer(c, host->id, PEER_CONTROL,
                 json_pack("{s:s,s:O}", "method", "setting.ask", "args", question), ANSWER_MS,
                 answered, asked);
}

void settings_ask_hosts(struct cluster_op *op, json_t *question, settings_answers_cb cb)
{
    struct hosts *hosts = hosts_read_for(op);
    if (hosts == NULL) {
        json_decref(question);
        return;
    }
    struct round *r = tsr_need(malloc(sizeof(*r)));
    *r = (struct round){.op = op, .cb = cb, .hosts = hosts, .answers = json_object(), .awaited = 1};
    hosts_each(host, hosts) {
        ask(r, host, question);
    }
    json_decref(question);
    count_answer(r);
}
