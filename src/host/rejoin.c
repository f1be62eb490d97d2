/* A host of a cluster that cannot trust its log, vote or store asks to come back.
 *
 * It runs no consensus, so it has no vote, and a daemon only serves its local socket.
 * hosts.json, which is kept up to date in good times, tells whom to ask. It also tells a host that
 * starts without a majority how old its state may be. The host asks the others in turn, over the
 * peer port. The leader shows the damage in `status` on every host, and says whether the others can
 * do without this host. If they can, this host makes a nonce durable and asks the leader to really
 * let it rejoin. The answer is this host's next incarnation, and damage_finish and a fresh start
 * follow. If the others were recovered meanwhile, the host learns their generation first (meet.c).
 *
 * While there is no leader, or while this host is needed for a majority, nothing is discarded. The
 * host asks again and again, and an operator may join it with a token or restore the right files.
 * If hosts.json names no other host, nobody can ever confirm, and the process ends with
 * EXIT_DAMAGED. */
#include "tessera/host/rejoin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "host/parts.h"
#include "tessera/host/former_history.h"
#include "tessera/host/meet.h"
#include "host/recheck.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/base/version.h"
#include "tessera/cluster/last_answers.h"
#include "tessera/cluster/returning.h"
#include "tessera/sys/fs.h"
#include "tessera/base/raft_id.h"
#include "tessera/sys/expiry.h"
#include "tessera/model/warning_codes.h"

enum {
    ASK_TIMEOUT_MS = 12000, /* a command may take 10 s */
    NEXT_MS = 200,          /* to the next host */
    ROUND_MS = 2000,        /* after all hosts were asked without success */
    KEEP_EVERY_MS = 1000,
    CONTACT_EVERY_S = 30,  /* the noted time may be too early by this much */
    STORE_BEHIND_S = 5,    /* the store of a killed process lacks less than this */
    EXACT_FOR_MS = 120000, /* after a start with an impossible clock */
    EXACT_LAG_S = 2,       /* the rounding to seconds, and the time until the next write */
    /* after this time another process of this host is really alive, and not a late message */
    TWICE_MS = 6000,
};

struct rejoin {
    struct local_host *h;
    json_t *hosts; /* of hosts.json, without this one */
    struct peer_call call;
    char *text; /* of the call */
    struct timer timer;
    size_t at; /* the host to ask next */
    bool asking, stopped;
    char *why; /* for the local socket */
    size_t why_size;
    char said[ERR_MSG_SIZE]; /* last answer that was logged */
    /* since when the only answer is "another process is alive"; 0 = it is not */
    uint64_t twice_ms;
    void (*done)(void *arg);
    void *arg;
};

/* --- hosts.json ----------------------------------------------------------------------------- */

struct keep {
    struct work work;
    struct local_host *h;
    char *text;
    size_t size;
    int rv;
};

static void keep_run(struct work *work)
{
    struct keep *k = container_of(work, struct keep, work);
    char path[PATH_BYTES];
    path_join(path, k->h->cfg->data_dir, "hosts.json");
    k->rv = fs_write_file(k->h->env.fs, path, k->text, k->size);
}

static void keep_done(struct work *work)
{
    struct keep *k = container_of(work, struct keep, work);
    struct local_host *h = k->h;
    h->hosts_writing = false;
    if (k->rv == 0) {
        free(h->hosts_text);
        h->hosts_text = k->text;
    } else {
        free(k->text); /* it will be tried again */
    }
    free(k);
}

/* When a majority was last in contact, in seconds since 1970 by this host's own clock; 0:
 * unknown. */
static int64_t contact_at(struct local_host *h)
{
    struct cluster_health health;
    cluster_health(h->cluster, &health);
    if (!health.met) {
        return h->contact_s;
    }
    int64_t own_s = h->env.ops->own_clock_us(h) / 1000000;
    int64_t at = own_s - (int64_t)(health.stale_ms / 1000) - STORE_BEHIND_S;
    return at - at % CONTACT_EVERY_S;
}

/* Rounded down, so that the file does not change every second. */
static json_int_t rough_s(int64_t us)
{
    return us / 1000000 - us / 1000000 % CONTACT_EVERY_S;
}

/* A host whose clock is impossible adds to the stored time what the rounding may have taken. If it
 * restarted again and again, its time would run ahead. So at first it stores every second. */
static bool needs_exact_time(struct local_host *h)
{
    return h->env.ops->own_clock_us(h) < h->env.built_us &&
           loop_now_ms(h->env.control) - h->started_ms < EXACT_FOR_MS;
}

/* The other hosts and the times, as text. NULL if the store knows no host, or cannot be read.
 * `ran_as` tells the next start that it is not the first of this version. */
static char *others(struct local_host *h, size_t *size_out)
{
    hosts_auto_t *hosts = NULL;
    if (hosts_load(h->meta, &hosts) != 0 || hosts->record_count == 0) {
        return NULL;
    }
    json_t *out = json_array();
    hosts_each(host, hosts) {
        if (host->id != h->files.me.host_id) {
            json_t *contact = host_contact(host);
            json_set_int(contact, "answered_us", last_answers_to_store(h->cluster, host->id));
            json_array_append_new(out, contact);
        }
    }
    struct time_trust time = expiry_trust(h->env.control);
    json_auto_t *file = json_pack("{s:s,s:o,s:I,s:I,s:I}", "ran_as", tsr_version, "hosts", out,
                                  "contact_s", (json_int_t)contact_at(h), "agreed_s",
                                  rough_s(time.agreed_us), "proven_s", rough_s(time.proven_us));
    if (needs_exact_time(h)) {
        json_set_int(file, "agreed_s", time.agreed_us / 1000000);
        json_set_bool(file, "exact", true);
    }
    return json_text(file, size_out);
}

static void on_keep(struct timer *timer)
{
    struct local_host *h = container_of(timer, struct local_host, hosts_timer);
    if (atomic_load(&h->stopping)) {
        return;
    }
    timer_start(&h->hosts_timer, KEEP_EVERY_MS);
    damage_forget_rebuilt(h);
    former_history_watch(h);
    size_t size = 0;
    char *text = h->hosts_writing ? NULL : others(h, &size);
    if (text == NULL || (h->hosts_text != NULL && strcmp(text, h->hosts_text) == 0)) {
        free(text);
        return;
    }
    struct keep *k = tsr_need(calloc(1, sizeof(*k)));
    *k = (struct keep){.work = {.loop = h->env.control, .run = keep_run, .done = keep_done},
                       .h = h,
                       .text = text,
                       .size = size};
    h->hosts_writing = true;
    pool_submit(h->env.pools.files, &k->work);
}

/* hosts.json, or NULL. */
static json_t *read_hosts(const struct local_host *h)
{
    return host_files_read_json(h->env.fs, h->cfg->data_dir, "hosts.json");
}

void rejoin_keep_hosts(struct local_host *h)
{
    json_auto_t *file = read_hosts(h);
    size_t i;
    json_t *host;
    json_array_foreach(json_arr(file, "hosts"), i, host)
    {
        last_answers_restore(h->cluster, (uint64_t)json_int(host, "id", 0),
                             json_int(host, "answered_us", 0));
    }
    former_history_find(h);
    timer_init(&h->hosts_timer, h->env.control, on_keep);
    timer_start(&h->hosts_timer, 1);
}

int64_t rejoin_contact(const struct local_host *h)
{
    json_auto_t *file = read_hosts(h);
    return json_int(file, "contact_s", 0);
}

static int64_t stored_us(const json_t *file, const char *name)
{
    int64_t seconds = json_int(file, name, 0);
    return seconds > 0 && seconds < INT64_MAX / 4000000 ? seconds * 1000000 : 0;
}

/* A host whose clock is impossible counts on from the agreed time. The stored one is rounded down,
 * and what expired just before the restart must stay expired. So such a host begins at the latest
 * time that it can have reached without storing a newer one. */
void rejoin_times(const struct local_host *h, struct cluster_options *options)
{
    json_auto_t *file = read_hosts(h);
    options->agreed_us = stored_us(file, "agreed_s");
    options->proven_us = stored_us(file, "proven_s");
    if (options->agreed_us != 0 && loop_wall_us(h->env.control) < options->built_us) {
        bool exact = json_bool(file, "exact", false);
        int64_t lag_s = exact ? EXACT_LAG_S : CONTACT_EVERY_S + STORE_BEHIND_S;
        options->agreed_us += lag_s * 1000000;
    }
}

bool rejoin_possible(const struct local_host *h)
{
    json_auto_t *file = read_hosts(h);
    return json_array_size(json_arr(file, "hosts")) > 0 || h->damage.contact.id != 0;
}

/* Adds a host to those that are asked, or replaces its addresses. The next incarnation needs them
 * too (arrive.c), so they go into hosts.json, with the other fields of @file. */
static void store_contact(struct rejoin *r, const struct generation_contact *contact, json_t *file)
{
    size_t i = 0;
    if (contact->id == 0 || contact->id == r->h->files.me.host_id) {
        return;
    }
    while (i < json_array_size(r->hosts) &&
           (uint64_t)json_int(json_array_get(r->hosts, i), "id", 0) != contact->id) {
        i++;
    }
    if (i < json_array_size(r->hosts)) {
        (void)json_array_set_new(r->hosts, i, generation_contact_json(contact));
    } else {
        (void)json_array_append_new(r->hosts, generation_contact_json(contact));
    }
    int rv = json_object_set(file, "hosts", r->hosts) == 0
                 ? host_files_write_json(r->h->env.fs, r->h->cfg->data_dir, "hosts.json", file)
                 : TSR_EIO;
    if (rv != 0) {
        log_warn("rejoin", "hosts.json cannot be written: %s", err_text(rv));
    }
}

/* The host that the other generation has named may have moved, or may be unknown here. */
static void take_contact(struct rejoin *r)
{
    json_auto_t *file = json_pack("{s:s,s:I}", "ran_as", tsr_version, "contact_s",
                                  (json_int_t)rejoin_contact(r->h));
    store_contact(r, &r->h->damage.contact, file);
}

/* The same holds for the leader that a follower names in its refusal. */
static void take_leader(struct rejoin *r, const json_t *refusal)
{
    struct generation_contact leader;
    char known[sizeof(leader.peer_address)] = "";
    generation_contact_parse(json_obj(refusal, "leader_contact"), &leader);
    (void)rejoin_address(r, leader.id, known, sizeof(known));
    if (leader.peer_address[0] != '\0' && strcmp(known, leader.peer_address) != 0) {
        json_auto_t *file = read_hosts(r->h);
        store_contact(r, &leader, file);
    }
}

bool rejoin_address(const struct rejoin *r, uint64_t host_id, char *out, size_t size)
{
    size_t i;
    json_t *host;
    json_array_foreach(r->hosts, i, host)
    {
        if ((uint64_t)json_int(host, "id", 0) == host_id) {
            return str_copy(out, size, json_str_or(host, "peer_address", ""));
        }
    }
    return false;
}

/* --- asking --------------------------------------------------------------------------------- */

static void ask(struct rejoin *r);

static const char *name_at(const struct rejoin *r)
{
    return json_str_or(json_array_get(r->hosts, r->at), "name", "?");
}

/* Logs refusals that say more than "I am not the leader", each once. */
static void say(struct rejoin *r, int status, const char *text)
{
    if (status == TSR_ENOTLEADER || status == TSR_ECONNECT || status == TSR_ETIMEOUT) {
        return;
    }
    (void)snprintf(r->why, r->why_size, "%s: %s. %s answers: %s", r->h->damage.code,
                   r->h->damage.reason, name_at(r), text);
    if (strcmp(r->said, text) != 0) {
        (void)str_copy(r->said, sizeof(r->said), text);
        log_warn("rejoin", "%s does not confirm: %s", name_at(r), text);
    }
}

static void finish(struct rejoin *r, uint64_t raft_id)
{
    struct local_host *h = r->h;
    int rv = raft_id_host(raft_id) == h->files.me.host_id && raft_id > h->files.me.raft_id
                 ? damage_finish(h, raft_id)
                 : TSR_EPROTO;
    if (rv != 0) {
        say(r, rv, err_text(rv));
        timer_start(&r->timer, ROUND_MS);
        return;
    }
    log_warn("rejoin",
             "confirmed by %s: a new log and store as incarnation %llu; the old files are"
             " in damaged/, blobs stay",
             name_at(r), (unsigned long long)raft_id_incarnation(raft_id));
    r->stopped = true;
    r->done(r->arg);
}

/* 0: the nonce is durable. */
static int make_nonce(struct rejoin *r)
{
    struct local_host *h = r->h;
    uint8_t random[16];
    loop_random(h->env.control, random, sizeof(random));
    hex_encode(random, sizeof(random), h->damage.nonce);
    int rv = damage_store(h, &h->damage);
    if (rv != 0) {
        h->damage.nonce[0] = '\0';
        say(r, rv, "damage.json cannot be written");
    }
    return rv;
}

/* The other process has a working state, and this one would take its place as soon as it
 * restarts. */
static void check_twice(struct rejoin *r, int status)
{
    uint64_t now = loop_now_ms(r->h->env.control);
    if (status == 0) {
        r->twice_ms = 0;
    } else if (status == TSR_EEXIST && r->twice_ms == 0) {
        r->twice_ms = now;
    } else if (status == TSR_EEXIST && now - r->twice_ms >= TWICE_MS) {
        local_host_twice(r->h);
    }
}

/* The hosts.json of an older release has no `api_url`, but the store may be readable. */
static void ask_generation(struct rejoin *r)
{
    const json_t *host = json_array_get(r->hosts, r->at);
    struct meta_view *view = NULL;
    json_auto_t *record = NULL;
    if (json_str(host, "api_url") == NULL && r->h->meta != NULL &&
        meta_view_open(r->h->meta, &view) == 0) {
        (void)meta_host_get(view, (uint64_t)json_int(host, "id", 0), &record);
        meta_view_close(view);
    }
    meet_ask(r->h, record != NULL ? record : host);
}

void rejoin_heard_of(struct rejoin *r, const struct generation_statement *follow, const char *text)
{
    struct local_host *h = r->h;
    struct err err = {0};
    if (r->stopped) {
        return;
    }
    /* A refusal is cut at 255 bytes, so the remedy comes first. */
    (void)snprintf(r->why, r->why_size, "%s%s: %s. %s: %.200s",
                   follow != NULL ? ""
                                  : "To join the other cluster, run `tessera cluster join TOKEN`. ",
                   follow != NULL ? WARNING_NEW_GENERATION : WARNING_GENERATION_SPLIT, text,
                   h->damage.code, h->damage.reason);
    if (follow == NULL) {
        return;
    }
    log_warn("rejoin", "%s", text);
    h->files.lineage = h->damage.lineage = follow->lineage;
    h->damage.follows = true;
    h->damage.contact = follow->contact;
    take_contact(r);
    h->damage.nonce[0] = '\0'; /* it named a request to the other generation */
    if (h->env.ops->enter_generation(h, &err) != 0) {
        log_error("rejoin", "this host stops: %s", err.msg);
        local_host_exit(h, EXIT_RESOURCES);
    }
}

static void answered(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct rejoin *r = call->arg;
    (void)body;
    free(r->text);
    r->text = NULL;
    r->asking = false;
    if (r->stopped) {
        return;
    }
    json_auto_t *answer = head.size > 0 ? json_parse(head.data, head.size) : NULL;
    check_twice(r, status);
    if (status == TSR_ECONNECT) {
        ask_generation(r);
    } else if (status == TSR_ENOTLEADER) {
        take_leader(r, answer);
    }
    if (status == 0 && r->h->damage.nonce[0] != '\0') {
        finish(r, (uint64_t)json_int(answer, "raft_id", 0));
    } else if (status == 0 && make_nonce(r) == 0) {
        ask(r);
    } else {
        say(r, status, json_str_or(answer, "error", err_text(status)));
        r->at = (r->at + 1) % json_array_size(r->hosts);
        timer_start(&r->timer, r->at == 0 ? ROUND_MS : NEXT_MS);
    }
}

static void ask(struct rejoin *r)
{
    struct local_host *h = r->h;
    size_t size = 0;
    const char *nonce = h->damage.nonce;
    json_auto_t *head =
        json_pack("{s:s,s:{s:s,s:s,s:I,s:s,s:s?,s:b}}", "method", "host.rejoin", "args", "code",
                  h->damage.code, "reason", h->damage.reason, "raft_id",
                  (json_int_t)h->files.me.raft_id, "version", tsr_version, "nonce",
                  nonce[0] != '\0' ? nonce : NULL, "notices_rollbacks", true);
    r->text = tsr_need(head != NULL ? json_text(head, &size) : NULL);
    r->call = (struct peer_call){
        .host_id = (uint64_t)json_int(json_array_get(r->hosts, r->at), "id", 0),
        .type = PEER_CONTROL,
        .head = {r->text, size},
        .timeout_ms = ASK_TIMEOUT_MS,
        .cb = answered,
        .arg = r,
    };
    r->asking = true;
    peer_call_start(h->peers, &r->call);
}

static void on_timer(struct timer *timer)
{
    struct rejoin *r = container_of(timer, struct rejoin, timer);
    if (!r->stopped && !r->asking) {
        ask(r);
    }
}

/* --- life ----------------------------------------------------------------------------------- */

int rejoin_start(struct local_host *h, char *why, size_t why_size, void (*done)(void *arg),
                 void *arg)
{
    struct rejoin *r = tsr_need(calloc(1, sizeof(*r)));
    *r = (struct rejoin){.h = h, .why = why, .why_size = why_size, .done = done, .arg = arg};
    json_auto_t *file = read_hosts(h);
    r->hosts = json_incref(json_arr(file, "hosts"));
    r->hosts = r->hosts != NULL ? r->hosts : tsr_need(json_array());
    take_contact(r);
    int rv = json_array_size(r->hosts) > 0 ? h->env.ops->open_peers(h, &h->peers) : TSR_ENOENT;
    if (rv != 0) {
        json_decref(r->hosts);
        free(r);
        return rv;
    }
    if (h->damage.nonce[0] == '\0') {
        recheck_reset(h);
    }
    log_error("rejoin",
              "%s: %s: this host does not vote and asks the others to rejoin; or an operator joins "
              "it with `tessera cluster join TOKEN`",
              h->damage.code, h->damage.reason);
    (void)snprintf(why, why_size,
                   "%s: %s. This host asks the others to rejoin; none has answered yet.",
                   h->damage.code, h->damage.reason);
    timer_init(&r->timer, h->env.control, on_timer);
    timer_start(&r->timer, 1);
    h->rejoin = r;
    return 0;
}

static void closed(void *arg)
{
    struct rejoin *r = arg;
    json_decref(r->hosts);
    free(r->text);
    free(r);
}

void rejoin_stop(struct local_host *h)
{
    struct rejoin *r = h->rejoin;
    if (r != NULL) {
        h->rejoin = NULL;
        r->stopped = true;
        timer_stop(&r->timer);
        h->env.ops->close_peers(h, closed, r);
    }
}
