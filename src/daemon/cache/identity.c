/* What a cache keeps about itself and its cluster. All of it is in one file, so that key,
 * certificate and authorities fit together after a crash. A disk that takes no writes stops
 * nothing: the cache works with what it has in memory, and stores it after a later report. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "daemon/cache/role.h"
#include "daemon/cache/run.h"
#include "daemon/forming/form.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/kv_fence.h"

enum { FORMAT = 1, FILE_MAX = 4 << 20 };

static const char file_name[] = "certs/cache.json";

/* --- whose data_dir is it? ------------------------------------------------------------------ */

static bool has(const char *data_dir, const char *name)
{
    char path[PATH_BYTES];
    struct fs_stat st;
    path_join(path, data_dir, name);
    return fs_stat(fs_real(), path, &st) == 0;
}

int role_check(const struct config *cfg, struct err *err)
{
    const char *dir = cfg->data_dir;
    json_auto_t *host = host_files_read_json(fs_real(), dir, "host.json");
    bool of_cache = has(dir, file_name) || strcmp(json_str_or(host, "role", ""), "cache") == 0;
    bool of_host = !of_cache && (has(dir, "host.json") || has(dir, "meta/data.mdb") ||
                                 has(dir, "blobs") || has(dir, "disks.json"));
    if (config_is_cache(cfg) ? of_host : of_cache) {
        const char *owner = of_host ? "host" : "cache";
        return err_set(err, TSR_EINVAL,
                       "data_dir %.140s belongs to a %s: set role = %s, or choose another data_dir",
                       dir, owner, owner);
    }
    if (config_is_cache(cfg) && cfg->disks.count > 0) {
        return err_set(err, TSR_EINVAL, "disks: a cache keeps its images in data_dir only");
    }
    return 0;
}

/* --- writing -------------------------------------------------------------------------------- */

static int write_text(const char *data_dir, const char *name, const char *text)
{
    char path[PATH_BYTES];
    path_join(path, data_dir, name);
    return fs_write_file(fs_real(), path, text, strlen(text));
}

/* A release without caches would take the directory for a new host's. These files look to it like a
 * host with a store of a newer version, so it exits with EXIT_VERSION. */
static int write_fence(const char *data_dir)
{
    char path[PATH_BYTES], no_key[65] = "";
    if (has(data_dir, "host.json")) {
        return 0;
    }
    memset(no_key, '0', sizeof(no_key) - 1);
    path_join(path, data_dir, "meta");
    int rv = kv_fence(path);
    if (rv != 0) {
        return rv;
    }
    rv = write_text(data_dir, "certs/cluster.key", no_key);
    if (rv != 0) {
        return rv;
    }
    return write_text(data_dir, "host.json",
                      "{\"role\":\"cache\",\"host_id\":1,\"raft_id\":1,\"chunk_bytes\":4096}");
}

/* Nova runs as another user and reads the file for each connection, so it is never unreadable. */
static int write_authorities(const char *data_dir, const json_t *identity)
{
    char next[PATH_BYTES], path[PATH_BYTES];
    path_join(next, data_dir, "certs/ca.pem.next");
    path_join(path, data_dir, "certs/ca.pem");
    int rv = write_text(data_dir, "certs/ca.pem.next",
                        json_str_or(json_obj(identity, "authority"), "trusted", ""));
    if (rv != 0) {
        return rv;
    }
    return chmod(next, 0644) != 0 ? err_from_errno(errno) : fs_rename(fs_real(), next, path);
}

int role_identity_write(const char *data_dir, const json_t *identity)
{
    char certs[PATH_BYTES];
    path_join(certs, data_dir, "certs");
    int rv = fs_mkdirs(fs_real(), certs);
    if (rv != 0) {
        return rv;
    }
    if (chmod(certs, 0755) != 0) { /* only ca.pem in it is readable for others */
        return err_from_errno(errno);
    }
    rv = write_authorities(data_dir, identity);
    if (rv != 0) {
        return rv;
    }
    rv = fs_sync_dir(fs_real(), data_dir);
    if (rv != 0) {
        return rv;
    }
    rv = host_files_write_json(fs_real(), data_dir, file_name, identity);
    return rv != 0 ? rv : write_fence(data_dir);
}

struct store {
    struct work work;
    struct cache_role *role;
    json_t *identity;
    int status;
};

static void store_run(struct work *work)
{
    struct store *s = container_of(work, struct store, work);
    s->status = role_identity_write(s->role->d->cfg.data_dir, s->identity);
}

static void store_done(struct work *work)
{
    struct store *s = container_of(work, struct store, work);
    struct cache_role *r = s->role;
    r->storing = false;
    r->store_failure = s->status;
    if (s->status == 0) {
        json_decref(r->stored);
        r->stored = json_incref(s->identity);
        role_report_soon(r); /* a rotation of the authority waits for this */
    }
    json_decref(s->identity);
    free(s);
}

static void store_start(struct cache_role *r)
{
    struct store *s = tsr_need(malloc(sizeof(*s)));
    *s = (struct store){.work = {.loop = r->loop, .run = store_run, .done = store_done},
                        .role = r,
                        .identity = json_deep_copy(r->identity)};
    r->storing = true;
    pool_submit(r->identity_pool, &s->work);
}

/* --- reading -------------------------------------------------------------------------------- */

static bool is_complete(const json_t *identity)
{
    return peer_is_cache((uint64_t)json_int(identity, "cache_id", 0)) &&
           json_str(identity, "cluster_id") != NULL && json_str(identity, "cert") != NULL &&
           json_str(identity, "key") != NULL && json_str(identity, "grant_key") != NULL &&
           json_str(json_obj(identity, "authority"), "trusted") != NULL &&
           json_array_size(json_arr(identity, "hosts")) > 0;
}

int role_identity_load(struct cache_role *r, struct err *err)
{
    const char *data_dir = r->cfg->data_dir;
    char_auto_t *text = NULL;
    char path[PATH_BYTES];
    size_t size = 0;
    path_join(path, data_dir, file_name);
    int rv = fs_read_file(fs_real(), path, FILE_MAX, &text, &size);
    if (rv != 0) {
        return err_set(err, rv, "%s cannot be read: %s", path, err_text(rv));
    }
    json_auto_t *identity = json_parse(text, size);
    if (json_int(identity, "format", 0) > FORMAT) {
        rv = err_set(err, TSR_ENOTSUP, "%s was written by a newer version", path);
    } else if (!is_complete(identity)) {
        rv = err_set(err, TSR_ECORRUPT, "%s is damaged", path);
    } else {
        r->identity = json_incref(identity);
        r->stored = json_incref(identity);
        (void)str_copy(r->cluster_id, sizeof(r->cluster_id), json_str(identity, "cluster_id"));
        if (!has(data_dir, "certs/ca.pem") || !has(data_dir, "host.json")) {
            r->store_failure = role_identity_write(data_dir, identity);
        }
    }
    return rv;
}

/* --- following the cluster ------------------------------------------------------------------ */

static int64_t authority_version(const json_t *object)
{
    return json_int(json_obj(object, "authority"), "version", 0);
}

json_t *role_identity_merge(const json_t *identity, const json_t *reply, const char *key_pem)
{
    static const char *const kept[] = {"cluster_id", "cache_id",  "name",  "cert",   "grant_key",
                                       "generation", "authority", "hosts", "removed"};
    json_t *next = identity != NULL ? json_deep_copy(identity) : json_object();
    for (size_t i = 0; i < array_len(kept); i++) {
        json_t *value = json_object_get(reply, kept[i]);
        if (value != NULL) {
            (void)json_object_set(next, kept[i], value);
        }
    }
    (void)json_set_int(next, "format", FORMAT);
    if (key_pem != NULL) {
        (void)json_set_str(next, "key", key_pem);
    }
    if (!is_complete(next)) {
        json_decref(next);
        return NULL;
    }
    return next;
}

int role_identity_update(struct cache_role *r, const json_t *reply, const char *key_pem)
{
    struct err err = {0};
    bool same_history = json_equal(json_object_get(reply, "generation"),
                                   json_object_get(r->identity, "generation"));
    if (same_history && authority_version(reply) < authority_version(r->identity)) {
        return TSR_EVERSION; /* this host lags behind */
    }
    json_t *next = role_identity_merge(r->identity, reply, key_pem);
    if (next == NULL) {
        return TSR_EPROTO;
    }
    bool same = json_equal(next, r->identity) && !r->reporter.hinted;
    int rv = same ? 0 : role_tls_open(r, next, NULL, &err);
    if (rv != 0) {
        log_warn("cache", "the certificates of an image host's reply cannot be used: %s", err.msg);
        json_decref(next);
        return rv;
    }
    json_decref(r->identity);
    r->identity = next;
    if (!r->storing && !r->joining && (r->store_failure != 0 || !json_equal(next, r->stored))) {
        store_start(r);
    }
    return 0;
}
