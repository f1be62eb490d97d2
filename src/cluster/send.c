/* How the parts of the cluster service send commands to the log and calls to other hosts, and how
 * they answer requests. Each command and each call under way has memory of its own and counts as
 * pending, so that the service ends only after the last one (cluster_unpend). */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/internal.h"
#include "cluster/leading.h"
#include "cluster/send.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/raft_id.h"

struct submit {
    struct meta_submit req;
    struct cluster *c;
    cluster_submit_cb cb;
    void *arg;
};

static void submit_cb(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct submit *s = req->arg;
    struct cluster *c = s->c;
    if (s->cb != NULL) {
        s->cb(c, s->arg, status, result, err);
    } else if (status != 0) {
        log_warn("cluster", "command refused code=%s detail=%s", err_name(status), err->msg);
    }
    free(s);
    cluster_unpend(c);
}

static void submit(struct cluster *c, const uint8_t *id, uint64_t term, json_t *command,
                   cluster_submit_cb cb, void *arg)
{
    struct submit *s = tsr_need(calloc(1, sizeof(*s)));
    (void)tsr_need(command);
    if (id != NULL) {
        memcpy(s->req.id, id, sizeof(s->req.id));
    }
    s->c = c;
    s->cb = cb;
    s->arg = arg;
    s->req.loop = c->o.loop;
    s->req.command = command;
    s->req.term = term;
    s->req.cb = submit_cb;
    s->req.arg = s;
    cluster_pend(c);
    meta_submit(c->o.meta, &s->req);
}

void cluster_submit(struct cluster *c, json_t *command, cluster_submit_cb cb, void *arg)
{
    submit(c, NULL, 0, command, cb, arg);
}

void cluster_submit_as(struct cluster *c, const uint8_t *id, json_t *command, cluster_submit_cb cb,
                       void *arg)
{
    submit(c, id, 0, command, cb, arg);
}

void cluster_submit_verdict(struct cluster *c, json_t *command, cluster_submit_cb cb, void *arg)
{
#ifndef TSR_BREAK_PAUSED_JUDGE
    submit(c, NULL, c->leader_term, command, cb, arg);
#else
    submit(c, NULL, 0, command, cb, arg);
#endif
}

/* The mark makes it routine, so that it does not count as a change by a user. */
json_t *cluster_mark_command(uint64_t host, const char *key, bool value)
{
    json_t *update = json_pack("{s:s,s:I,s:{s:b}}", "op", "host.update", "id", (json_int_t)host,
                               "set", key, value);
    return meta_mark_routine(json_pack("{s:s,s:[o]}", "op", "batch", "commands", update));
}

bool op_keyed(const struct cluster_op *op)
{
    return json_obj(op->args, "key") != NULL;
}

void cluster_submit_for(struct cluster_op *op, json_t *command, cluster_submit_cb cb, void *arg)
{
    const json_t *key = json_obj(op->args, "key");
    const char *text = json_str_or(key, "id", "");
    json_t *who = json_obj(op->args, "who");
    uint8_t id[COMMAND_ID_SIZE];
    bool keyed = hex_decode(text, strlen(text), id, sizeof(id)) == 0;
    if (keyed) {
        (void)json_set_str(command, "fp", json_str_or(key, "fp", ""));
    }
    if (who != NULL) { /* who asked for it, for events */
        (void)json_object_set(command, "who", who);
    }
    cluster_submit_as(op->c, keyed ? id : NULL, command, cb, arg);
}

struct peer_json {
    struct peer_call call;
    struct cluster *c;
    char *text;
    cluster_peer_cb cb;
    void *arg;
};

static void peer_json_cb(struct peer_call *call, int status, struct peer_bytes head,
                         struct peer_bytes body)
{
    struct peer_json *p = call->arg;
    struct cluster *c = p->c;
    (void)body;
    json_auto_t *result = head.size > 0 ? json_parse(head.data, head.size) : NULL;
    if (p->cb != NULL) {
        p->cb(c, p->arg, status, result);
    }
    free(p->text);
    free(p);
    cluster_unpend(c);
}

void cluster_peer(struct cluster *c, uint64_t host, enum peer_call_type type, json_t *head,
                  uint64_t timeout_ms, cluster_peer_cb cb, void *arg)
{
    struct peer_json *p = tsr_need(calloc(1, sizeof(*p)));
    size_t size = 0;
    if (type == PEER_CONTROL) { /* the other host's record of this one may be outdated */
        (void)json_set_int(head, "raft_id", (int64_t)c->o.raft_id);
    }
    p->text = tsr_need(json_text(head, &size));
    json_decref(head);
    p->c = c;
    p->cb = cb;
    p->arg = arg;
    p->call.host_id = host;
    p->call.type = type;
    p->call.head = (struct peer_bytes){p->text, size};
    p->call.timeout_ms = timeout_ms;
    p->call.cb = peer_json_cb;
    p->call.arg = p;
    cluster_pend(c);
    peer_call_start(c->o.peers, &p->call);
}

void op_done(struct cluster_op *op, int status, json_t *result, const struct err *err)
{
    struct err none = {.code = status};
    if (err == NULL) {
        err = &none;
    }
    op->done(op, status, result, err);
    json_decref(result);
    json_decref(op->args);
    free(op);
}

void op_fail(struct cluster_op *op, int status, const char *fmt, ...)
{
    struct err err = {.code = status};
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(err.msg, sizeof(err.msg), fmt, args);
    va_end(args);
    op_done(op, status, NULL, &err);
}

uint64_t cluster_leader_host(struct cluster *c)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(c->o.consensus, st);
    uint64_t leader = raft_id_host(st->leader);
    free(st);
    return leader;
}
