/* A cache joins as a host does, but gets only a certificate and the hosts' addresses. It may join
 * again, and serves its clients meanwhile: the cluster refuses that while a cache of this name is
 * up. Afterwards the process starts again from what is on the disk. */
#include <stdlib.h>

#include "daemon/cache/role.h"
#include "daemon/forming/form.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/version.h"
#include "tessera/model/ports.h"
#include "tessera/sys/cert.h"

enum { REQUEST_MAX = 64 << 10 };

struct join {
    struct work work;
    struct cache_role *role;
    struct http_req *req; /* NULL: the client has left */
    json_t *args, *identity;
    bool has_ports; /* this cache joins again, and listens already */
    int status;
    struct err err;
};

static int ask(const struct daemon *d, const char *text, const char *key, json_t **reply_out,
               struct err *err)
{
    struct join_token token;
    char_auto_t *csr = NULL;
    if (text == NULL || join_token_parse(text, &token) != 0) {
        return err_set(err, TSR_EINVAL, "this is not a join token");
    }
    int rv = cert_request_new(key, "cache", &csr);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *request =
        json_pack("{s:s,s:s,s:s,s:s,s:s,s:s}", "cache_secret", token.secret, "csr", csr, "name",
                  d->host.addresses.name, "zone", d->cfg.zone, "peer_address",
                  d->host.addresses.peer_address, "version", tsr_version);
    return form_ask_hosts(d->control, &token, text, request, reply_out, err);
}

static int join_cluster(struct join *j)
{
    const struct daemon *d = j->role->d;
    json_auto_t *reply = NULL;
    char_auto_t *key = NULL;
    int rv = j->has_ports ? 0 : ports_check_free(j->role->cfg, &j->err);
    if (rv != 0) {
        return rv;
    }
    rv = cert_key_new(&key);
    if (rv != 0) {
        return rv;
    }
    rv = ask(d, json_str(j->args, "token"), key, &reply, &j->err);
    if (rv != 0) {
        return rv;
    }
    j->identity = role_identity_merge(NULL, reply, key);
    if (j->identity == NULL) {
        return err_set(&j->err, TSR_EPROTO, "the cluster's answer is incomplete");
    }
    rv = role_identity_write(d->cfg.data_dir, j->identity);
    return rv == 0 ? 0
                   : err_set(&j->err, rv, "the certificate cannot be stored in data_dir: %s",
                             err_text(rv));
}

static void join_run(struct work *work)
{
    struct join *j = container_of(work, struct join, work);
    j->status = join_cluster(j);
}

static void join_done(struct work *work)
{
    struct join *j = container_of(work, struct join, work);
    const char *why = j->err.msg[0] != '\0' ? j->err.msg : err_text(j->status);
    j->role->joining = false;
    if (j->req != NULL && j->status != 0) {
        role_reply_error(j->req, j->status, why);
    } else if (j->req != NULL) {
        role_reply_json(j->req, 200,
                        json_pack("{s:s,s:s?,s:I}", "cluster_id",
                                  json_str(j->identity, "cluster_id"), "host",
                                  json_str(j->identity, "name"), "cache_id",
                                  (json_int_t)json_int(j->identity, "cache_id", 0)));
    }
    if (j->status != 0) {
        log_warn("cache", "join failed: %s", why);
    } else if (!j->role->stopping) {
        role_stop(j->role, true);
    }
    json_decref(j->args);
    json_decref(j->identity);
    free(j);
}

static void on_abort(struct http_req *req)
{
    struct join *j = http_data(req);
    j->req = NULL;
}

static void on_body(struct http_req *req, int status, const char *data, size_t size)
{
    struct cache_role *r = http_data(req);
    if (status == TSR_EEOF) {
        return;
    }
    if (status != 0) {
        role_reply_error(req, TSR_EINVAL, "this is not a join token");
    } else if (r->joining) {
        role_reply_error(req, TSR_ECONFLICT, "this cache is joining a cluster already");
    } else {
        struct join *j = tsr_need(malloc(sizeof(*j)));
        *j = (struct join){.work = {.loop = r->loop, .run = join_run, .done = join_done},
                           .role = r,
                           .req = req,
                           .has_ports = r->identity != NULL,
                           .args = json_parse(data, size)};
        r->joining = true;
        http_set_data(req, j);
        http_on_abort(req, on_abort);
        pool_submit(r->identity_pool, &j->work);
    }
}

void role_join(struct cache_role *r, struct http_req *req)
{
    http_set_data(req, r);
    http_body_collect(req, REQUEST_MAX, on_body);
}
