#include "agents/ceph/catalog.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/connection.h"
#include "tessera/model/warning_codes.h"

enum { PATH = 1024 };

static int call(struct connection *conn, const char *method, const char *path, const json_t *body,
                json_t **out, struct err *err)
{
    json_auto_t *answer = NULL;
    int status = connection_try(conn, method, path, body, &answer);
    if (status < 0 || status >= 300) {
        bool late = strcmp(method, "GET") != 0 && (status == 404 || status == 409);
        return err_set(err, late ? TSR_ECONFLICT : TSR_EUNAVAILABLE, "%s",
                       connection_trouble(conn, status, answer));
    }
    if (out == NULL) {
        return 0;
    }
    if (!json_is_object(answer)) {
        return err_set(err, TSR_EUNAVAILABLE, "the host's answer to %s is no JSON object", path);
    }
    json_decref(*out);
    *out = json_incref(answer);
    return 0;
}

int ceph_catalog_ask(struct connection *conn, struct ceph_catalog *c, struct err *err)
{
    int rv = call(conn, "GET", "/v1/ceph", NULL, &c->service, err);
    if (rv == 0 && conn->stale) {
        return err_set(err, TSR_EUNAVAILABLE, "this host has no quorum");
    }
    return rv;
}

bool ceph_catalog_is_current(const struct ceph_catalog *c)
{
    return json_equal(c->service, c->read_at);
}

/* An old page could lack the entry that keeps a temporary name from being removed. */
static int read_all(struct connection *conn, const char *what, json_t *by_id, struct err *err)
{
    json_auto_t *page = NULL;
    do {
        char path[PATH];
        char_auto_t *marker = connection_encode(json_str_or(page, "next", ""));
        (void)snprintf(path, sizeof(path), "/v1/ceph/%s%s%s", what, page != NULL ? "?marker=" : "",
                       marker);
        int rv = call(conn, "GET", path, NULL, &page, err);
        if (rv != 0) {
            return rv;
        }
        const json_t *list = json_arr(page, what);
        if (conn->stale || list == NULL) {
            return err_set(err, TSR_EUNAVAILABLE, "this host has no current list of %s", what);
        }
        for (size_t i = 0; i < json_array_size(list); i++) {
            json_t *item = json_array_get(list, i);
            if (uuid_valid(json_str_or(item, "id", ""))) { /* it becomes a word for rbd */
                (void)json_object_set(by_id, json_str(item, "id"), item);
            }
        }
    } while (json_str(page, "next") != NULL);
    return 0;
}

int ceph_catalog_read(struct connection *conn, struct ceph_catalog *c, struct err *err)
{
    json_decref(c->images);
    json_decref(c->entries);
    json_decref(c->read_at);
    c->images = tsr_need(json_object());
    c->entries = tsr_need(json_object());
    c->read_at = NULL;
    int rv = read_all(conn, "entries", c->entries, err);
    if (rv != 0) {
        return rv;
    }
    rv = read_all(conn, "images", c->images, err);
    c->read_at = rv == 0 ? json_incref(c->service) : NULL;
    return rv;
}

bool ceph_catalog_has_used(const struct ceph_catalog *c, const char *fsid, const char *pool)
{
    json_auto_t *setting = tsr_need(json_sprintf("%s/%s", fsid, pool));
    const char *id;
    json_t *entry;
    json_object_foreach(c->entries, id, entry)
    {
        if (json_equal(json_object_get(entry, "pool"), setting) ||
            json_bool(json_obj(entry, "former_pools"), json_string_value(setting), false)) {
            return true;
        }
    }
    return false;
}

void ceph_catalog_free(struct ceph_catalog *c)
{
    json_decref(c->service);
    json_decref(c->images);
    json_decref(c->entries);
    json_decref(c->read_at);
}

int ceph_catalog_put(struct connection *conn, const char *id, json_t **entry, json_t *fields,
                     struct err *err)
{
    char path[PATH];
    json_auto_t *body = tsr_need(fields);
    (void)json_set_int(body, "version", json_int(*entry, "version", 0));
    (void)snprintf(path, sizeof(path), "/v1/ceph/entries/%s", id);
    return call(conn, "PUT", path, body, entry, err);
}

int ceph_catalog_delete(struct connection *conn, const char *id, const json_t *entry,
                        struct err *err)
{
    char path[PATH];
    (void)snprintf(path, sizeof(path), "/v1/ceph/entries/%s?version=%lld", id,
                   (long long)json_int(entry, "version", 0));
    return call(conn, "DELETE", path, NULL, NULL, err);
}

int ceph_catalog_check_not_split(struct connection *conn, struct err *err)
{
    json_auto_t *status = NULL;
    int rv = call(conn, "GET", "/v1/status", NULL, &status, err);
    if (rv != 0) {
        return rv;
    }
    const json_t *warnings = json_arr(status, "warnings");
    if (conn->stale || warnings == NULL) {
        return err_set(err, TSR_EUNAVAILABLE, "this host has no current status");
    }
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        if (strcmp(json_str_or(json_array_get(warnings, i), "code", ""),
                   WARNING_GENERATION_SPLIT) == 0) {
            return err_set(
                err, TSR_EAGAIN,
                "its copy stays in the pool while the cluster is split (GENERATION_SPLIT)");
        }
    }
    return 0;
}

void ceph_catalog_temporary(const struct ceph_catalog *c, char *out, size_t size)
{
    uint8_t random[12];
    char hex[2 * sizeof(random) + 1];
    tsr_assert(getrandom(random, sizeof(random), 0) == sizeof(random));
    hex_encode(random, sizeof(random), hex);
    (void)snprintf(out, size, "%s%s", json_str_or(c->service, "temp_prefix", ""), hex);
}
