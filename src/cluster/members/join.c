/* Joining: one-time tokens, and the admission of a host that brings one.
 *
 * token.create makes a secret. The store keeps its SHA-256, an expiry time, and the role that the
 * new host will have. The operator carries the token to the new host. It contains the addresses of
 * some hosts, the fingerprint of the cluster's authority, and the secret.
 *
 * The new host connects to the first address that answers. It trusts only a chain that ends in that
 * authority, and sends the secret with a certificate request. host.admit sends one batch that uses
 * the token up and records the host. If a host with that name is known and down, the new one gets
 * its record with a new incarnation, so that the old log and vote can never count. Then the leader
 * signs the certificate. Later its members_duty adds the host to the consensus group. */
#include <stdlib.h>
#include <string.h>

#include "cluster/members/hosts.h"
#include "cluster/internal.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/cluster/authority.h"
#include "tessera/cluster/orders.h"
#include "tessera/cluster/token.h"
#include "tessera/sys/cert.h"

enum {
    SECRET_BYTES = 24,
    HOST_CERT_DAYS = 3650,
    ALT_NAMES_MAX = 32,
    TOKEN_MAX = 2048,     /* bytes of a token; older versions accept no more, either */
    OTHERS_MAX = 1000,    /* bytes of the other hosts' addresses in it */
    OTHERS_COUNT_MAX = 7, /* and their number, because each may cost a time-out */
};

/* A token that came by mail or chat may have line breaks, spaces and quotes. */
static size_t token_clean(const char *text, char out[TOKEN_MAX])
{
    size_t size = 0;
    for (const char *p = text; *p != 0; p++) {
        bool passed_over = (unsigned char)*p >= 0x80 || strchr(" \t\r\n\"'`", *p) != NULL;
        if (!passed_over && size == TOKEN_MAX) {
            return 0;
        }
        if (!passed_over) {
            out[size++] = *p;
        }
    }
    return size;
}

/* The JSON in a token, or NULL. */
static json_t *token_open(const char *text)
{
    char clean[TOKEN_MAX], json[TOKEN_MAX];
    size_t size = token_clean(text, clean);
    long n = size > 0 ? base64url_decode(clean, size, json, sizeof(json)) : -1;
    return n > 0 ? json_parse(json, (size_t)n) : NULL;
}

json_t *join_token_addresses(const char *text)
{
    json_t *t = token_open(text), *out = NULL, *v;
    const char *address = json_str(t, "address");
    size_t i;
    if (address != NULL) {
        out = json_pack("[s]", address);
        json_array_foreach(json_arr(t, "others"), i, v)
        {
            if (json_is_string(v)) {
                (void)json_array_append(out, v);
            }
        }
    }
    json_decref(t);
    return out;
}

int join_token_parse(const char *text, struct join_token *out)
{
    memset(out, 0, sizeof(*out));
    json_t *t = token_open(text);
    const char *address = json_str(t, "address"), *ca = json_str(t, "ca"),
               *next = json_str_or(t, "next", ""), *secret = json_str(t, "secret");
    int rv = TSR_EINVAL;
    if (address != NULL && ca != NULL && secret != NULL && strlen(address) < sizeof(out->address) &&
        strlen(secret) < sizeof(out->secret) && hex_decode(ca, strlen(ca), out->ca, 32) == 0) {
        strcpy(out->address, address);
        strcpy(out->secret, secret);
        out->has_next = hex_decode(next, strlen(next), out->next, 32) == 0;
        rv = 0;
    }
    json_decref(t);
    return rv;
}

/* --- token.create --------------------------------------------------------------------------- */

static void secret_id(const char *secret, char out[65])
{
    uint8_t hash[DIGEST_MAX];
    digest_of(DIGEST_SHA256, secret, strlen(secret), hash);
    hex_encode(hash, 32, out);
}

/* Random. Under an Idempotency-Key it is derived from that and the cluster's key, so that every
 * host makes the same one again, and none is stored. */
static void secret_make(const struct cluster_op *op, char out[SECRET_BYTES * 2 + 1])
{
    struct cluster *c = op->c;
    uint8_t bytes[32];
    _Static_assert((int)SECRET_BYTES <= (int)sizeof(bytes), "one digest is enough");
    if (op_keyed(op)) {
        const char *key = json_str_or(json_obj(op->args, "key"), "id", "");
        hmac_sha256(c->o.cluster_key, 32, key, strlen(key), bytes);
    } else {
        loop_random(c->o.loop, bytes, SECRET_BYTES);
    }
    hex_encode(bytes, SECRET_BYTES, out);
}

/* While the cluster's authority is being replaced, the hosts may soon show the next one. Adds its
 * fingerprint, unless the API shows a certificate of the operator's own. */
static void put_next(const struct cluster *c, json_t *token)
{
    json_t *record = authority_stored(c->o.meta);
    const char *cert = json_str(record, "cert"), *next = json_str(json_obj(record, "next"), "cert");
    uint8_t print[32];
    char text[65];
    if (cert != NULL && next != NULL && cert_fingerprint(cert, print) == 0 &&
        memcmp(print, c->o.ca_fingerprint, sizeof(print)) == 0 &&
        cert_fingerprint(next, print) == 0) {
        hex_encode(print, sizeof(print), text);
        json_set_str(token, "next", text);
    }
    json_decref(record);
}

/* What the operator gives to the joining host. */
static json_t *token_json(const struct cluster *c, const char *secret, const json_t *made)
{
    char ca[65];
    size_t size = 0;
    hex_encode(c->o.ca_fingerprint, 32, ca);
    json_t *inner = json_pack("{s:s,s:s,s:s}", "address", json_str_or(made, "address", ""), "ca",
                              ca, "secret", secret);
    if (json_array_size(json_arr(made, "others")) > 0) {
        json_object_set(inner, "others", json_arr(made, "others"));
    }
    put_next(c, inner);
    char *text = inner != NULL ? json_text(inner, &size) : NULL;
    char *encoded = malloc(4 * ((size + 2) / 3) + 1);
    tsr_assert(text != NULL && encoded != NULL);
    base64url_encode(text, size, encoded);
    json_t *token =
        json_pack("{s:s,s:s,s:I}", "token", encoded, "role", json_str_or(made, "role", ""),
                  "expires_at_us", (json_int_t)json_int(made, "expires_at", 0));
    json_decref(inner);
    free(text);
    free(encoded);
    return token;
}

/* The answer is what the store recorded. Of two requests under one key, this is the first one's
 * token. */
static void token_stored(struct cluster *c, void *arg, int status, json_t *result,
                         const struct err *err)
{
    struct cluster_op *op = arg;
    char *secret = op->state;
    json_t *token = status == 0 ? token_json(c, secret, json_obj(result, "answer")) : NULL;
    free(secret);
    op_done(op, status, token, err);
}

/* Whom a joining host can ask when this one is down: the APIs of the others, beginning with those
 * that are up, and as many as fit. */
static json_t *other_addresses(struct cluster *c)
{
    json_t *out = json_array(), *hosts = hosts_read(c), *h;
    size_t i, size = 0;
    tsr_assert(out != NULL);
    for (int up = 1; up >= 0; up--) {
        json_array_foreach(hosts, i, h)
        {
            const char *url = json_str(h, "api_url");
            bool is_up = strcmp(json_str_or(h, "state", ""), "up") == 0;
            if (url != NULL && is_up == (up == 1) && !hosts_left(h) &&
                (uint64_t)json_int(h, "id", 0) != c->o.self && size + strlen(url) < OTHERS_MAX &&
                json_array_size(out) < OTHERS_COUNT_MAX) {
                size += strlen(url) + 3;
                (void)json_array_append_new(out, json_string(url));
            }
        }
    }
    json_decref(hosts);
    return out;
}

/* Args: role (image) of the host that will join with it. */
void token_op_create(struct cluster_op *op)
{
    struct cluster *c = op->c;
    const char *role = hosts_role_known(json_str_or(op->args, "role", "image"));
    if (role == NULL) {
        op_fail(op, TSR_EINVAL, "a host's role is image or witness");
        return;
    }
    char secret[SECRET_BYTES * 2 + 1], id[65];
    secret_make(op, secret);
    secret_id(secret, id);
    op->state = strdup(secret);
    tsr_assert(op->state != NULL);
    json_int_t expires = loop_wall_us(c->o.loop) + c->o.join_token_life_us;
    cluster_submit_for(op,
                       json_pack("{s:s,s:s,s:s,s:{s:I,s:s},s:s,s:{s:s,s:o,s:s,s:I}}", "op",
                                 "dir.put", "kind", "join_token", "id", id, "value", "expires_at",
                                 expires, "role", role, "if", "absent", "answer", "address",
                                 c->o.api_url, "others", other_addresses(c), "role", role,
                                 "expires_at", expires),
                       token_stored, op);
}

/* --- host.admit ----------------------------------------------------------------------------- */

static int sign(struct cluster *c, json_t *args, uint64_t host_id, char **cert_out, char **ca_out,
                struct err *err)
{
    const char *names[ALT_NAMES_MAX];
    char common_name[128];
    struct authority a;
    size_t count = 0, i;
    json_t *v;
    json_array_foreach(json_arr(args, "alt_names"), i, v)
    {
        if (count < ALT_NAMES_MAX && json_is_string(v)) {
            names[count++] = json_string_value(v);
        }
    }
    peer_cert_name(host_id, c->o.cluster_id, common_name);
    int rv = authority_read(c->o.meta, c->o.cluster_key, &a);
    if (rv != 0) {
        return err_set(err, rv, "the cluster's authority cannot be read on this host");
    }
    rv = cert_sign(json_str_or(args, "csr", ""), common_name, names, count, HOST_CERT_DAYS, a.cert,
                   a.key, cert_out, err);
    *ca_out = strdup(a.trusted);
    tsr_assert(*ca_out != NULL);
    authority_free(&a);
    return rv;
}

/* Whom the new host can ask before it has a store: {id, name, peer_address}. */
static json_t *members_told(struct cluster *c, uint64_t without)
{
    json_t *out = json_array(), *hosts = hosts_read(c), *h;
    size_t i;
    tsr_assert(out != NULL);
    json_array_foreach(hosts, i, h)
    {
        if (!hosts_left(h) && (uint64_t)json_int(h, "id", 0) != without) {
            (void)json_array_append_new(out, json_pack("{s:I,s:s,s:s}", "id", json_int(h, "id", 0),
                                                       "name", json_str_or(h, "name", ""),
                                                       "peer_address",
                                                       json_str_or(h, "peer_address", "")));
        }
    }
    json_decref(hosts);
    return out;
}

static void admitted(struct cluster *c, void *arg, int status, json_t *result,
                     const struct err *err)
{
    struct cluster_op *op = arg;
    if (status == TSR_ENOQUORUM || status == TSR_ETIMEOUT) { /* the command may still be applied */
        op_fail(op, status, "%s. Try again later; if the token counts as used then, make a new one",
                err_text(status));
        return;
    }
    if (status != 0) {
        op_done(op, status, NULL, err);
        return;
    }
    json_t *added = json_array_get(json_arr(result, "results"), 1);
    uint64_t id = (uint64_t)json_int(added, "id", 0),
             raft_id = (uint64_t)json_int(added, "raft_id", 0);
    char *cert = NULL, *ca = NULL, key[64];
    struct err why = {0};
    int rv = sign(c, op->args, id, &cert, &ca, &why);
    if (rv != 0) {
        free(ca);
        op_done(op, rv, NULL, &why);
        return;
    }
    struct meta_view *view = NULL;
    json_t *cluster = NULL;
    if (meta_view_open(c->o.meta, &view) == 0) {
        (void)meta_cluster_get(view, &cluster);
        meta_view_close(view);
    }
    base64url_encode(c->o.cluster_key, 32, key);
    log_info("cluster", "host %s admitted id=%llu", json_str_or(op->args, "name", "?"),
             (unsigned long long)id);
    json_t *reply =
        json_pack("{s:s,s:I,s:I,s:I,s:s,s:s,s:s,s:o}", "cluster_id", c->o.cluster_id, "host_id",
                  (json_int_t)id, "raft_id", (json_int_t)raft_id, "chunk_bytes",
                  (json_int_t)json_int(cluster, "chunk_bytes", CHUNK_BYTES_DEFAULT), "ca", ca,
                  "cert", cert, "cluster_key", key, "hosts", members_told(c, id));
    json_decref(cluster);
    free(cert);
    free(ca);
    cluster_kick(c);
    op_done(op, 0, reply, NULL);
}

/* 0 = the name is new; *rejoin_out: the id of a known host that is down. TSR_EEXIST: it is up. */
static int check_name(struct meta_view *view, const char *name, uint64_t *rejoin_out)
{
    json_t *hosts = NULL, *h;
    size_t i;
    int rv = meta_host_list(view, &hosts);
    json_array_foreach(hosts, i, h)
    {
        const char *state = json_str_or(h, "state", "");
        if (strcmp(json_str_or(h, "name", ""), name) != 0) {
            continue;
        }
        *rejoin_out = (uint64_t)json_int(h, "id", 0);
        rv = strcmp(state, "up") == 0 ? TSR_EEXIST : 0;
    }
    json_decref(hosts);
    return rv;
}

/* The leader has room for so many hosts in its tables. It would never hear of another one, and so
 * plan no repairs any more. A host that joins again has its place. */
static bool is_full(struct cluster *c, uint64_t rejoin)
{
    json_t *hosts = hosts_read(c), *h;
    size_t i, others = 0;
    json_array_foreach(hosts, i, h)
    {
        others += !hosts_left(h) && (uint64_t)json_int(h, "id", 0) != rejoin;
    }
    json_decref(hosts);
    return others >= CLUSTER_HOSTS_MAX;
}

/* The name of another member of the group that has that address, or had it when it joined. The
 * group would then refuse the new host. To be freed, or NULL. */
static char *address_taken(struct cluster *c, const char *address, uint64_t rejoin)
{
    char *name = NULL;
    struct consensus_status *st = malloc(sizeof(*st));
    tsr_assert(st != NULL);
    consensus_status(c->o.consensus, st);
    json_t *hosts = hosts_read(c);
    for (unsigned i = 0; i < st->member_count && name == NULL; i++) {
        uint64_t id = st->members[i].id >> 16;
        if (id != rejoin && strcmp(st->members[i].address, address) == 0) {
            name = strdup(json_str_or(hosts_by_id(hosts, id), "name", "?"));
        }
    }
    json_decref(hosts);
    free(st);
    return name;
}

/* False: the refusal was answered. */
static bool has_place(struct cluster_op *op, uint64_t rejoin)
{
    struct cluster *c = op->c;
    if (is_full(c, rejoin)) {
        op_fail(op, TSR_ECONFLICT,
                "the cluster has %d hosts, and takes no more: remove those that are gone for good, "
                "with `tessera host remove`",
                CLUSTER_HOSTS_MAX);
        return false;
    }
    char *other = address_taken(c, json_str(op->args, "raft_address"), rejoin);
    if (other != NULL) {
        op_fail(op, TSR_EEXIST,
                "%s is the address of host %s: join under that name, remove that host first, or "
                "use another port",
                json_str(op->args, "raft_address"), other);
        free(other);
        return false;
    }
    return true;
}

/* The command that uses up the token @id and records the host, in the record @rejoin unless that is
 * 0. A host that joins is there to take images, so an earlier order to empty it ends. */
static json_t *admission(struct cluster *c, const json_t *args, const char *id, const char *role,
                         uint64_t rejoin)
{
    json_t *add = json_pack(
        "{s:s,s:s,s:s,s:[s],s:s,s:s,s:s,s:s}", "op", "host.add", "name", json_str(args, "name"),
        "zone", json_str_or(args, "zone", ""), "roles", role, "api_url", json_str(args, "api_url"),
        "peer_address", json_str(args, "peer_address"), "raft_address",
        json_str(args, "raft_address"), "version", json_str_or(args, "version", ""));
    if (rejoin != 0) {
        json_set_int(add, "rejoin", (int64_t)rejoin);
    }
    json_t *commands =
        json_pack("[{s:s,s:s,s:s},o]", "op", "dir.delete", "kind", "join_token", "id", id, add);
    json_t *hosts = hosts_read(c), *host, *end;
    size_t i;
    json_array_foreach(hosts, i, host)
    {
        end = (uint64_t)json_int(host, "id", 0) == rejoin ? host_orders_end(host, false) : NULL;
        if (end != NULL) {
            (void)json_array_append_new(commands, end);
        }
    }
    json_decref(hosts);
    return json_pack("{s:s,s:o}", "op", "batch", "commands", commands);
}

void host_op_admit(struct cluster_op *op)
{
    struct cluster *c = op->c;
    static const char *const needed[] = {"secret",  "csr",          "name",
                                         "api_url", "peer_address", "raft_address"};
    for (size_t i = 0; i < array_len(needed); i++) {
        const char *v = json_str(op->args, needed[i]);
        if (v == NULL || v[0] == '\0' || strlen(v) > 4096) {
            op_fail(op, TSR_EINVAL, "the request to join lacks %s", needed[i]);
            return;
        }
    }
    char id[65];
    uint64_t rejoin = 0;
    secret_id(json_str(op->args, "secret"), id);
    struct meta_view *view = NULL;
    json_t *token = NULL;
    int rv = meta_view_open(c->o.meta, &view);
    if (rv != 0) {
        op_fail(op, rv, "the store cannot be read");
        return;
    }
    rv = meta_dir_get(view, "join_token", id, &token);
    int name_rv = check_name(view, json_str(op->args, "name"), &rejoin);
    meta_view_close(view);
    int64_t expires_us = json_int(token, "expires_at", 0);
    const char *role = hosts_role_known(json_str_or(token, "role", "image"));
    json_decref(token);
    if (rv != 0 || role == NULL) {
        op_fail(op, TSR_EFORBIDDEN,
                "the join token was used already, or is not of this cluster: a token works once, "
                "make a new one with `tessera cluster token create`");
        return;
    }
    if (expires_us < loop_wall_us(c->o.loop)) {
        char when[TIME_TEXT];
        time_format_seconds(expires_us, when);
        op_fail(op, TSR_EFORBIDDEN,
                "the join token expired at %s: make a new one with `tessera cluster token create`",
                when);
        return;
    }
    if (name_rv != 0 && cluster_leader_host(c) == 0) { /* so nobody records that it is down */
        op_fail(op, TSR_ENOQUORUM,
                "no majority of voters can be reached, so no host can join: `tessera status` on a "
                "host of the cluster says what to do");
        return;
    }
    if (name_rv != 0) {
        op_fail(op, name_rv,
                "a host named %s is up in this cluster: give the new one another host_name. If it "
                "is the same host, emptied, try again in some seconds, when it is recorded as down",
                json_str(op->args, "name"));
        return;
    }
    if (!has_place(op, rejoin)) {
        return;
    }
    cluster_submit(c, admission(c, op->args, id, role, rejoin), admitted, op);
}
