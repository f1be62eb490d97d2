/* What Keystone's catalog has of the image service: calls of a job, and finding what it works on.
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "identity/keystone/catalog.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

/* --- calls of a job ------------------------------------------------------------------------- */

int catalog_ask(struct keystone_job *job, const char *method, const char *path, json_t *body,
                const char *key, json_t **out)
{
    json_auto_t *answer = NULL;
    struct keystone_request q = {.method = method,
                                 .path = path,
                                 .token = job->token,
                                 .for_client = !job->move,
                                 .body = body,
                                 .large = true,
                                 .deadline_ms = keystone_deadline(job->keystone)};
    int rv = keystone_ask(job->keystone, &q, key, &answer, &job->err);
    if (rv == 0 && out != NULL) {
        *out = json_incref(json_object_get(answer, key));
    }
    return rv;
}

int catalog_list(struct keystone_job *job, const char *path, const char *key, json_t **out)
{
    struct keystone_list list = {
        .token = job->token, .for_client = !job->move, .path = path, .key = key};
    if (strcmp(key, "endpoints") == 0) {
        list.part_by = "interface";
        list.parts = keystone_interfaces;
        list.part_count = KEYSTONE_INTERFACES;
    }
    int rv = keystone_list_read(job->keystone, &list, &job->err);
    *out = list.items;
    return rv;
}

void catalog_say(struct keystone_job *job, const char *key, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    (void)json_array_append_new(json_arr(job->result, key), json_vsprintf(fmt, args));
    va_end(args);
}

int catalog_send(struct keystone_job *job, const char *method, const char *path, const char *kind,
                 json_t *fields, json_t **out)
{
    json_auto_t *body = json_pack("{s:o}", kind, fields);
    return body != NULL ? catalog_ask(job, method, path, body, kind, out) : TSR_ENOMEM;
}

/* --- finding -------------------------------------------------------------------------------- */

/* The query of a list names what we look for, because Keystone cuts long lists (its list_limit). */

json_t *catalog_best_service(json_t *list)
{
    json_t *service, *found = NULL;
    int best = 0;
    size_t i;
    json_array_foreach(list, i, service)
    {
        int worth = 1 + (strcmp(json_str_or(service, "name", ""), "glance") == 0 ? 1 : 0) +
                    (json_bool(service, "enabled", true) ? 2 : 0);
        if (json_str(service, "id") != NULL && worth > best) {
            best = worth;
            found = service;
        }
    }
    return found;
}

int catalog_service(struct keystone_job *job, json_t **out)
{
    static const char *const paths[] = {"/services?type=image&name=glance", "/services?type=image"};
    int rv = 0;
    *out = NULL;
    for (size_t i = 0; rv == 0 && i < array_len(paths); i++) {
        json_auto_t *list = NULL;
        json_t *service;
        rv = catalog_ask(job, "GET", paths[i], NULL, "services", &list);
        service = catalog_best_service(list);
        if (service != NULL && (*out == NULL || json_bool(service, "enabled", true))) {
            json_decref(*out);
            *out = json_incref(service);
        }
        if (*out != NULL && json_bool(*out, "enabled", true)) {
            break;
        }
    }
    return rv;
}

int catalog_second_service(struct keystone_job *job, json_t **out)
{
    json_auto_t *list = NULL;
    int rv = catalog_list(job, "/services?type=image-cluster", "services", &list);
    *out = json_incref(catalog_best_service(list));
    return rv;
}

/* The endpoints of that service in the token's own catalog, if one of them keeps its epoch in the
 * old way. Keystone 2025.1 shows these nowhere else, and refuses to list the others beside them. */
static json_t *endpoints_in_catalog(struct keystone_job *job, const char *service_id)
{
    struct err why = job->err;
    json_auto_t *catalog = NULL;
    json_t *service, *e, *list = json_array();
    bool old = false;
    size_t i, n;
    (void)catalog_ask(job, "GET", "/auth/catalog", NULL, "catalog", &catalog);
    json_array_foreach(catalog, i, service)
    {
        bool ours = strcmp(json_str_or(service, "id", ""), service_id) == 0;
        json_array_foreach(ours ? json_arr(service, "endpoints") : NULL, n, e)
        {
            if (strcmp(json_str_or(e, "region_id", ""), job->region) != 0) {
                continue; /* another cluster's */
            }
            old = old || keystone_epoch_is_old(e);
            (void)json_set_str(e, "service_id", service_id);
            (void)json_array_append(list, e);
        }
    }
    job->err = why;
    if (!old) {
        json_decref(list);
    }
    return old ? list : NULL;
}

static int find_endpoints(struct keystone_job *job, const char *service_id, json_t **list_out)
{
    char path[KEYSTONE_PATH_MAX];
    buf_auto_t region = {0};
    (void)percent_encode(&region, job->region, false);
    int n = snprintf(path, sizeof(path), "/endpoints?service_id=%.64s&region_id=%s", service_id,
                     region.data != NULL ? region.data : "");
    int rv = n > 0 && (size_t)n < sizeof(path) ? catalog_list(job, path, "endpoints", list_out)
                                               : TSR_EINVAL;
    if (rv == TSR_EFORBIDDEN) {
        *list_out = endpoints_in_catalog(job, service_id);
        rv = *list_out != NULL ? 0 : rv;
    }
    return rv;
}

json_t *catalog_pick(const json_t *list, const char *service_id, const char *region,
                     const char *interface)
{
    size_t i;
    json_t *e, *found = NULL;
    json_array_foreach(list, i, e)
    {
        if (strcmp(json_str_or(e, "interface", ""), interface) == 0 &&
            strcmp(json_str_or(e, "service_id", ""), service_id) == 0 &&
            strcmp(json_str_or(e, "region_id", ""), region) == 0 && json_str(e, "id") != NULL &&
            (found == NULL ||
             (json_bool(e, "enabled", true) && !json_bool(found, "enabled", true)))) {
            found = e;
        }
    }
    return found;
}

/* The endpoint whose epoch is kept in the old way. *twin: whether its replacement is there already,
 * after an interruption. */
static json_t *find_old(const json_t *list, bool *twin)
{
    json_t *e, *old = NULL;
    size_t i;
    json_array_foreach(list, i, e)
    {
        old = keystone_epoch_is_old(e) ? e : old;
    }
    *twin = false;
    json_array_foreach(list, i, e)
    {
        *twin = *twin ||
                (old != NULL && !keystone_epoch_is_old(e) &&
                 strcmp(json_str_or(e, "interface", ""), json_str_or(old, "interface", "")) == 0);
    }
    return old;
}

static json_t *copy_of(const json_t *endpoint, uint64_t epoch)
{
    static const char *const kept[] = {"service_id", "region_id", "interface", "url", "enabled"};
    json_t *fields = json_object();
    for (size_t i = 0; i < array_len(kept); i++) {
        json_t *value = json_object_get(endpoint, kept[i]);
        if (value != NULL) {
            (void)json_object_set(fields, kept[i], value);
        }
    }
    (void)keystone_epoch_set(fields, endpoint, epoch);
    return fields;
}

/* Replaces an endpoint whose epoch is kept in the old way, because no change of it takes that away.
 * *list: the endpoints of the service, which are read again. */
static int renew(struct keystone_job *job, const char *service_id, json_t **list)
{
    char path[128];
    bool twin;
    int rv = 0;
    json_t *old = find_old(*list, &twin);
    if (old == NULL || (job->move && keystone_epoch(old) > job->epoch)) {
        return 0;
    }
    if (!twin) {
        rv = catalog_send(job, "POST", "/endpoints", "endpoint", copy_of(old, job->epoch), NULL);
    }
    if (rv != 0) {
        return rv;
    }
    (void)snprintf(path, sizeof(path), "/endpoints/%.64s", json_str_or(old, "id", ""));
    rv = catalog_ask(job, "DELETE", path, NULL, NULL, NULL);
    if (rv != 0) {
        return rv;
    }
    json_decref(*list);
    *list = NULL;
    return find_endpoints(job, service_id, list);
}

int catalog_endpoints(struct keystone_job *job, const char *service_id, json_t **list_out)
{
    int rv = find_endpoints(job, service_id, list_out);
    return rv == 0 ? renew(job, service_id, list_out) : rv;
}
