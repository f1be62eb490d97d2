#include "agents/volume/host.h"

#include <libgen.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/disk_host.h"
#include "tessera/client/observer.h"
#include "tessera/model/installed.h"
#include "tessera/model/reason.h"

/* --- the daemon ----------------------------------------------------------------------------- */

/* Takes the reference to @body. A good answer replaces *@out. */
static int call(struct volume_host *h, const char *method, const char *path, json_t *body,
                json_t **out, struct err *err)
{
    json_auto_t *answer = NULL;
    int status = connection_try_checked(h->conn, method, path, body, &answer), rv = 0;
    const char *message = json_str_or(json_obj(answer, "error"), "message", "tesserad refused");
    if (status < 0) {
        rv = err_set(err, TSR_EUNAVAILABLE, "%s: %s", h->conn->socket,
                     connection_trouble(h->conn, status, answer));
    } else if (status != 200) {
        int code = status == 404 ? TSR_ENOENT : status >= 500 ? TSR_EUNAVAILABLE : TSR_ECONFLICT;
        rv = reason_set(err, code, reason_of_reply(status, answer), "%s", message);
    } else {
        json_decref(*out);
        *out = json_incref(answer);
    }
    json_decref(body);
    return rv;
}

static void greet_daemon(struct volume_host *h)
{
    int rv = call(h, "GET", "/v1/host/disks", NULL, &h->daemon, &h->silent);
    enum reason reason = reason_of(rv, &h->silent);
    if (reason == REASON_NO_CLUSTER || reason == REASON_NEW_HOST) {
        h->silent.code = TSR_EAGAIN;
    }
    (void)str_copy(h->cluster, sizeof(h->cluster), json_str_or(h->daemon, "cluster_id", ""));
    (void)snprintf(h->id, sizeof(h->id), "%lld", (long long)json_int(h->daemon, "host_id", 0));
}

int host_need_daemon(const struct volume_host *h, struct err *err)
{
    return h->daemon != NULL ? 0 : err_set(err, TSR_EUNAVAILABLE, "%s", h->silent.msg);
}

int host_disk_call(struct volume_host *h, const struct volume *v, const char *verb,
                   const char *flag, struct err *err)
{
    char path[64];
    json_t *body = json_pack("{s:s}", "path", v->dir);
    if (flag != NULL) {
        (void)json_set_bool(body, flag, true);
    }
    (void)snprintf(path, sizeof(path), "/v1/host/disks/%s", verb);
    return call(h, "POST", path, body, &h->daemon, err);
}

const json_t *host_disk(const struct volume_host *h, const struct volume *v)
{
    return disk_host_find(h->daemon, v->dir);
}

void host_await_disk(struct volume_host *h, const struct volume *v)
{
    disk_host_await_report(h->conn, json_int(h->daemon, "host_id", 0), v->dir);
    (void)call(h, "GET", "/v1/host/disks", NULL, &h->daemon, NULL);
}

bool host_disk_is(const struct volume_host *h, const struct volume *v, const char *state)
{
    return strcmp(json_str_or(host_disk(h, v), "state", ""), state) == 0;
}

int host_tell(struct volume_host *h, const char *key, json_t *value, struct err *err)
{
    return call(h, "PUT", "/v1/host/volumes", json_pack("{s:o}", key, value), &h->daemon, err);
}

int host_member(struct volume_host *h, const char *id, json_t **out, struct err *err)
{
    json_auto_t *status = NULL;
    json_t *host;
    int64_t number = -1;
    size_t i;
    (void)str_to_i64(id, 1, INT64_MAX, &number);
    int rv = call(h, "GET", "/v1/status", NULL, &status, err);
    *out = NULL;
    json_array_foreach(json_arr(status, "hosts"), i, host)
    {
        if (*out == NULL && json_int(host, "id", 0) == number) {
            *out = json_incref(host);
        }
    }
    return rv;
}

/* --- ownership ------------------------------------------------------------------------------ */

/* The id counts, because a host can be renamed, and a new host can get a dead one's name. */
json_t *host_metadata(const struct volume_host *h, const char *state)
{
    return tsr_need(json_pack("{s:s,s:s,s:s,s:s}", "tessera_cluster", h->cluster, "tessera_host",
                              h->id, "tessera_host_name", json_str_or(h->daemon, "host", ""),
                              "tessera_state", state));
}

bool host_owns(const struct volume_host *h, const json_t *volume)
{
    return h->daemon != NULL &&
           strcmp(cinder_metadata(volume, "tessera_cluster"), h->cluster) == 0 &&
           strcmp(cinder_metadata(volume, "tessera_host"), h->id) == 0;
}

/* --- the run -------------------------------------------------------------------------------- */

/* A clouds.yaml beside volumes.conf comes before the usual places. */
static void prefer_own_clouds(const char *config)
{
    char beside[VOLUME_PATH], path[VOLUME_PATH];
    (void)str_copy(beside, sizeof(beside), config);
    (void)snprintf(path, sizeof(path), "%.1000s/clouds.yaml", dirname(beside));
    if (access(path, F_OK) == 0) {
        (void)setenv("OS_CLIENT_CONFIG_FILE", path, 0);
    }
}

static int load(struct volume_host *h, bool lock, struct err *err)
{
    int rv = volume_settings_load(h->config, &h->settings, err);
    if (rv != 0) {
        return rv;
    }
    rv = records_prepare(&h->settings, err);
    if (rv != 0) {
        return rv;
    }
    if (lock) {
        h->lock = records_lock(&h->settings, err);
        if (h->lock < 0) {
            return h->lock;
        }
    }
    return records_load(&h->settings, &h->volumes, err);
}

int host_open(struct volume_host *h, struct connection *conn, const char *config, bool lock,
              struct err *err)
{
    *h = (struct volume_host){.conn = conn, .lock = -1, .cinder.cloud_name = h->settings.cloud};
    config = config != NULL ? config : installed_path(INSTALLED_VOLUME_SETTINGS);
    h->config = config;
    prefer_own_clouds(config);
    int rv = load(h, lock, err);
    greet_daemon(h);
    return rv;
}

void host_close(struct volume_host *h)
{
    cinder_close(&h->cinder);
    records_free(&h->volumes);
    json_decref(h->daemon);
    if (h->lock >= 0) {
        (void)close(h->lock);
    }
}

void volume_say(const struct volume *v, const char *fmt, ...)
{
    char_auto_t *text = NULL;
    va_list args;
    va_start(args, fmt);
    int size = vasprintf(&text, fmt, args);
    va_end(args);
    observer_tell(NOTICE_DONE, "volume %s %s", v->id, (char *)tsr_need(size >= 0 ? text : NULL));
}
