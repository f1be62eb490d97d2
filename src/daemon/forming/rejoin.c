/* A host of a cluster that cannot trust its log, vote or store asks to come back.
 *
 * It runs no consensus, so it has no vote, and it only serves the local socket (form.c).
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
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "daemon/forming/form.h"
#include "daemon/forming/meet.h"
#include "daemon/storage/recheck.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/base/version.h"
#include "tessera/cluster/returning.h"
#include "tessera/sys/fs.h"
#include "tessera/base/raft_id.h"
#include "tessera/sys/built.h"
#include "tessera/sys/clock.h"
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
    struct daemon *d;
    json_t *hosts; /* of hosts.json, without this one */
    struct peer_client *peers;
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
    struct daemon *d;
    char *text;
    size_t size;
    int rv;
};

static void keep_run(struct work *work)
{
    struct keep *k = container_of(work, struct keep, work);
    char path[PATH_BYTES];
    path_join(path, k->d->cfg.data_dir, "hosts.json");
    k->rv = fs_write_file(fs_real(), path, k->text, k->size);
}

static void keep_done(struct work *work)
{
    struct keep *k = container_of(work, struct keep, work);
    struct daemon *d = k->d;
    d->hosts_writing = false;
    if (k->rv == 0) {
        free(d->hosts_text);
        d->hosts_text = k->text;
    } else {
        free(k->text); /* it will be tried again */
    }
    free(k);
}

/* When a majority was last in contact, in seconds since 1970 by this host's own clock; 0:
 * unknown. */
static int64_t contact_at(struct daemon *d)
{
    struct cluster_health health;
    cluster_health(d->cluster, &health);
    if (!health.met) {
        return d->contact_s;
    }
    int64_t own_s = clock_system_us() / 1000000;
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
static bool needs_exact_time(const struct daemon *d)
{
    return clock_system_us() / 1000000 < built_s() &&
           loop_now_ms(d->control) - d->hosts_since_ms < EXACT_FOR_MS;
}

/* The other hosts and the times, as text. NULL if the store knows no host, or cannot be read. */
static char *others(struct daemon *d, size_t *size_out)
{
    hosts_auto_t *hosts = NULL;
    if (hosts_load(d->meta, &hosts) != 0 || hosts->record_count == 0) {
        return NULL;
    }
    json_t *out = json_array();
    hosts_each(h, hosts) {
        if (h->id != d->files.me.host_id) {
            json_array_append_new(out, host_contact(h));
        }
    }
    struct time_trust time = expiry_trust(d->control);
    json_auto_t *file =
        json_pack("{s:o,s:I,s:I,s:I}", "hosts", out, "contact_s", (json_int_t)contact_at(d),
                  "agreed_s", rough_s(time.agreed_us), "proven_s", rough_s(time.proven_us));
    if (needs_exact_time(d)) {
        json_set_int(file, "agreed_s", time.agreed_us / 1000000);
        json_set_bool(file, "exact", true);
    }
    return json_text(file, size_out);
}

static void on_keep(struct timer *timer)
{
    struct daemon *d = container_of(timer, struct daemon, hosts_timer);
    if (atomic_load(&d->stopping)) {
        return;
    }
    timer_start(&d->hosts_timer, KEEP_EVERY_MS);
    size_t size = 0;
    char *text = d->hosts_writing ? NULL : others(d, &size);
    if (text == NULL || (d->hosts_text != NULL && strcmp(text, d->hosts_text) == 0)) {
        free(text);
        return;
    }
    struct keep *k = tsr_need(calloc(1, sizeof(*k)));
    *k = (struct keep){.work = {.loop = d->control, .run = keep_run, .done = keep_done},
                       .d = d,
                       .text = text,
                       .size = size};
    d->hosts_writing = true;
    pool_submit(d->files_pool, &k->work);
}

void rejoin_keep_hosts(struct daemon *d)
{
    d->hosts_since_ms = loop_now_ms(d->control);
    timer_init(&d->hosts_timer, d->control, on_keep);
    timer_start(&d->hosts_timer, 1);
}

/* hosts.json, or NULL. */
static json_t *read_hosts(const struct daemon *d)
{
    return form_read_json(d->cfg.data_dir, "hosts.json");
}

int64_t rejoin_contact(const struct daemon *d)
{
    json_auto_t *file = read_hosts(d);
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
void rejoin_times(const struct daemon *d, struct cluster_options *options)
{
    json_auto_t *file = read_hosts(d);
    options->agreed_us = stored_us(file, "agreed_s");
    options->proven_us = stored_us(file, "proven_s");
    if (options->agreed_us != 0 && loop_wall_us(d->control) < options->built_us) {
        bool exact = json_bool(file, "exact", false);
        int64_t lag_s = exact ? EXACT_LAG_S : CONTACT_EVERY_S + STORE_BEHIND_S;
        options->agreed_us += lag_s * 1000000;
    }
}

bool rejoin_possible(const struct daemon *d)
{
    json_auto_t *file = read_hosts(d);
    return json_array_size(json_arr(file, "hosts")) > 0 || d->damage.contact.id != 0;
}

/* The host that the other generation has named may have moved, or may be unknown here. The next
 * incarnation needs it too (arrive.c). */
static void take_contact(struct rejoin *r)
{
    const struct generation_contact *contact = &r->d->damage.contact;
    size_t i = 0;
    if (contact->id == 0 || contact->id == r->d->files.me.host_id) {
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
    json_auto_t *file =
        json_pack("{s:O,s:I}", "hosts", r->hosts, "contact_s", (json_int_t)rejoin_contact(r->d));
    int rv = form_write_json(r->d->cfg.data_dir, "hosts.json", file);
    if (rv != 0) {
        log_warn("rejoin", "hosts.json cannot be written: %s", err_text(rv));
    }
}

static bool address_of(void *arg, uint64_t host_id, char *out, size_t size)
{
    const struct rejoin *r = arg;
    size_t i;
    json_t *h;
    json_array_foreach(r->hosts, i, h)
    {
        if ((uint64_t)json_int(h, "id", 0) == host_id) {
            return str_copy(out, size, json_str_or(h, "peer_address", ""));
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
    (void)snprintf(r->why, r->why_size, "%s: %s. %s answers: %s", r->d->damage.code,
                   r->d->damage.reason, name_at(r), text);
    if (strcmp(r->said, text) != 0) {
        (void)str_copy(r->said, sizeof(r->said), text);
        log_warn("rejoin", "%s does not confirm: %s", name_at(r), text);
    }
}

static void finish(struct rejoin *r, uint64_t raft_id)
{
    struct daemon *d = r->d;
    int rv = raft_id_host(raft_id) == d->files.me.host_id && raft_id > d->files.me.raft_id
                 ? damage_finish(d, raft_id)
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
    struct daemon *d = r->d;
    uint8_t random[16];
    loop_random(d->control, random, sizeof(random));
    hex_encode(random, sizeof(random), d->damage.nonce);
    int rv = damage_store(d->cfg.data_dir, &d->damage);
    if (rv != 0) {
        d->damage.nonce[0] = '\0';
        say(r, rv, "damage.json cannot be written");
    }
    return rv;
}

/* The other process has a working state, and this one would take its place as soon as it
 * restarts. */
static void check_twice(struct rejoin *r, int status)
{
    uint64_t now = loop_now_ms(r->d->control);
    if (status == 0) {
        r->twice_ms = 0;
    } else if (status == TSR_EEXIST && r->twice_ms == 0) {
        r->twice_ms = now;
    } else if (status == TSR_EEXIST && now - r->twice_ms >= TWICE_MS) {
        daemon_twice();
    }
}

/* The hosts.json of an older release has no `api_url`, but the store may be readable. */
static void ask_generation(struct rejoin *r)
{
    const json_t *host = json_array_get(r->hosts, r->at);
    struct meta_view *view = NULL;
    json_auto_t *record = NULL;
    if (json_str(host, "api_url") == NULL && r->d->meta != NULL &&
        meta_view_open(r->d->meta, &view) == 0) {
        (void)meta_host_get(view, (uint64_t)json_int(host, "id", 0), &record);
        meta_view_close(view);
    }
    meet_ask(r->d, record != NULL ? record : host);
}

void rejoin_heard_of(struct rejoin *r, const struct generation_statement *follow, const char *text)
{
    struct daemon *d = r->d;
    struct err err = {0};
    if (r->stopped) {
        return;
    }
    /* A refusal is cut at 255 bytes, so the remedy comes first. */
    (void)snprintf(r->why, r->why_size, "%s%s: %s. %s: %.200s",
                   follow != NULL ? ""
                                  : "To join the other cluster, run `tessera cluster join TOKEN`. ",
                   follow != NULL ? WARNING_NEW_GENERATION : WARNING_GENERATION_SPLIT, text,
                   d->damage.code, d->damage.reason);
    if (follow == NULL) {
        return;
    }
    log_warn("rejoin", "%s", text);
    d->files.lineage = d->damage.lineage = follow->lineage;
    d->damage.follows = true;
    d->damage.contact = follow->contact;
    take_contact(r);
    d->damage.nonce[0] = '\0'; /* it named a request to the other generation */
    host_tls_close(d);
    if (host_tls_open(d, &err) != 0) {
        log_error("rejoin", "this host stops: %s", err.msg);
        log_exit(EXIT_RESOURCES);
    }
    peer_client_set_tls(r->peers, d->link_tls.peer_client);
    peer_client_disconnect(r->peers); /* from hosts of the earlier generation */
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
    }
    if (status == 0 && r->d->damage.nonce[0] != '\0') {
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
    struct daemon *d = r->d;
    size_t size = 0;
    const char *nonce = d->damage.nonce;
    json_auto_t *head =
        json_pack("{s:s,s:{s:s,s:s,s:I,s:s,s:s?,s:b}}", "method", "host.rejoin", "args", "code",
                  d->damage.code, "reason", d->damage.reason, "raft_id",
                  (json_int_t)d->files.me.raft_id, "version", tsr_version, "nonce",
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
    peer_call_start(peer_client_net(r->peers), &r->call);
}

static void on_timer(struct timer *timer)
{
    struct rejoin *r = container_of(timer, struct rejoin, timer);
    if (!r->stopped && !r->asking) {
        ask(r);
    }
}

/* --- life ----------------------------------------------------------------------------------- */

int rejoin_start(struct daemon *d, char *why, size_t why_size, void (*done)(void *arg), void *arg,
                 struct rejoin **out)
{
    struct rejoin *r = tsr_need(calloc(1, sizeof(*r)));
    *r = (struct rejoin){.d = d, .why = why, .why_size = why_size, .done = done, .arg = arg};
    json_auto_t *file = read_hosts(d);
    r->hosts = json_incref(json_arr(file, "hosts"));
    r->hosts = r->hosts != NULL ? r->hosts : tsr_need(json_array());
    take_contact(r);
    int rv = json_array_size(r->hosts) > 0
                 ? peer_client_new(d->control, d->link_tls.peer_client, d->files.me.cluster_id,
                                   address_of, r, &r->peers)
                 : TSR_ENOENT;
    if (rv != 0) {
        json_decref(r->hosts);
        free(r);
        return rv;
    }
    if (d->damage.nonce[0] == '\0') {
        recheck_reset(d);
    }
    log_error("rejoin",
              "%s: %s: this host does not vote and asks the others to rejoin; or an operator joins "
              "it with `tessera cluster join TOKEN`",
              d->damage.code, d->damage.reason);
    (void)snprintf(why, why_size,
                   "%s: %s. This host asks the others to rejoin; none has answered yet.",
                   d->damage.code, d->damage.reason);
    timer_init(&r->timer, d->control, on_timer);
    timer_start(&r->timer, 1);
    *out = r;
    return 0;
}

static void closed(void *arg)
{
    struct rejoin *r = arg;
    json_decref(r->hosts);
    free(r->text);
    free(r);
}

void rejoin_stop(struct rejoin *r)
{
    if (r != NULL) {
        r->stopped = true;
        timer_stop(&r->timer);
        peer_client_close(r->peers, closed, r);
    }
}
