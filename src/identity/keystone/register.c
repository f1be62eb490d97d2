/* The image service in Keystone's catalog: registering it, and moving its admin endpoint.
 *
 * Both look first and change only what differs, so they can be repeated at any time, also after an
 * interruption. An admin endpoint that we make or move carries the epoch of the cluster's admin
 * endpoint (description.c). A leader that has been replaced sees a later epoch than its own there,
 * and leaves the endpoint alone.
 *
 * Platform9 has a second service, image-cluster, with an admin endpoint for each of its image
 * hosts. Its hypervisors take image data from these, so they are registered and moved, too. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "identity/keystone/catalog.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/identity/keystone_registration.h"

const char *const keystone_interfaces[KEYSTONE_INTERFACES] = {"public", "internal", "admin"};
enum { INTERFACE_ADMIN = 2 };

static bool is_enabled(const json_t *entry)
{
    return entry != NULL && json_bool(entry, "enabled", true);
}

static bool has_interface(const json_t *endpoint, size_t i)
{
    return strcmp(json_str_or(endpoint, "interface", ""), keystone_interfaces[i]) == 0;
}

/* Clients only see enabled endpoints. */
static bool leads_to(const json_t *endpoint, const char *url)
{
    return is_enabled(endpoint) && strcmp(json_str_or(endpoint, "url", ""), url) == 0;
}

/* Sends @fields, which it takes, as a change of @endpoint (NULL: a new one) with our notes. */
static int send_endpoint(struct keystone_job *job, const json_t *endpoint, size_t i, json_t *fields,
                         json_t **out)
{
    char path[128];
    bool only_epoch = leads_to(endpoint, job->urls[i]) && keystone_epoch(endpoint) != 0;
    int rv = job->move || only_epoch ? 0 : keystone_before_set(fields, endpoint);
    if (rv == 0 && i == INTERFACE_ADMIN) {
        rv = keystone_epoch_set(fields, endpoint, job->epoch);
    }
    if (rv != 0) {
        json_decref(fields);
        return rv;
    }
    if (endpoint == NULL) {
        return catalog_send(job, "POST", "/endpoints", "endpoint", fields, out);
    }
    (void)snprintf(path, sizeof(path), "/endpoints/%.64s", json_str_or(endpoint, "id", ""));
    return catalog_send(job, "PATCH", path, "endpoint", fields, out);
}

static int change_endpoint(struct keystone_job *job, const json_t *endpoint, size_t i)
{
    return send_endpoint(job, endpoint, i,
                         json_pack("{s:s,s:b}", "url", job->urls[i], "enabled", 1), NULL);
}

/* The second service and its endpoints. Both are NULL if the cloud does not use one. */
static int read_second(struct keystone_job *job, json_t **service_out, json_t **list_out)
{
    json_auto_t *service = NULL;
    int rv = catalog_second_service(job, &service);
    if (rv == 0 && is_enabled(service)) {
        *service_out = json_incref(service);
        rv = catalog_endpoints(job, json_str_or(service, "id", ""), list_out);
    }
    return rv;
}

/* --- registering ---------------------------------------------------------------------------- */

static bool has_role(const json_t *list, const char *name)
{
    const json_t *role;
    size_t i;
    json_array_foreach(list, i, role)
    {
        if (str_ieq(json_str_or(role, "name", ""), name) && json_str(role, "domain_id") == NULL) {
            return true;
        }
    }
    return false;
}

/* The first list also finds a role in other letter case, unless Keystone cuts the list. */
static int ensure_role(struct keystone_job *job, const json_t *first, const char *name)
{
    char path[64];
    json_auto_t *list = NULL;
    if (has_role(first, name)) {
        return 0;
    }
    (void)snprintf(path, sizeof(path), "/roles?name=%s", name);
    int rv = catalog_ask(job, "GET", path, NULL, "roles", &list);
    bool found = has_role(list, name);
    if (rv != 0 || found) {
        return rv;
    }
    rv = catalog_send(job, "POST", "/roles", "role", json_pack("{s:s}", "name", name), NULL);
    if (rv == 0) {
        catalog_say(job, "done", "created role %s", name);
    }
    return rv == TSR_EEXIST ? 0 : rv;
}

static int ensure_roles(struct keystone_job *job)
{
    json_auto_t *list = NULL;
    int rv = catalog_ask(job, "GET", "/roles", NULL, "roles", &list);
    for (size_t n = 0; rv == 0 && n < IDENTITY_ROLES; n++) {
        rv = ensure_role(job, list, identity_role_table[n].name);
    }
    return rv;
}

/* Takes @fields, and returns them with the way back to @service. NULL: out of memory. */
static json_t *noted(json_t *fields, const json_t *service)
{
    if (keystone_before_set(fields, service) != 0) {
        json_decref(fields);
        return NULL;
    }
    return fields;
}

static int enable_service(struct keystone_job *job, const json_t *service)
{
    char path[128];
    if (json_bool(service, "enabled", true)) {
        return 0;
    }
    (void)snprintf(path, sizeof(path), "/services/%.64s", json_str_or(service, "id", ""));
    int rv = catalog_send(job, "PATCH", path, "service",
                          noted(json_pack("{s:b}", "enabled", 1), service), NULL);
    if (rv == 0) {
        catalog_say(job, "done", "enabled service image, named %.100s",
                    json_str_or(service, "name", ""));
    }
    return rv;
}

static int ensure_service(struct keystone_job *job, char id_out[IDENTITY_ID_MAX + 1])
{
    json_auto_t *service = NULL;
    int rv = catalog_service(job, &service);
    if (rv != 0) {
        return rv;
    }
    if (service == NULL) {
        rv = catalog_send(job, "POST", "/services", "service",
                          noted(json_pack("{s:s,s:s,s:s,s:b}", "type", "image", "name", "glance",
                                          "description", "Images", "enabled", 1),
                                NULL),
                          &service);
        if (rv != 0) {
            return rv;
        }
        catalog_say(job, "done", "created service image, named glance");
    }
    rv = enable_service(job, service);
    if (rv != 0) {
        return rv;
    }
    if (!str_copy(id_out, IDENTITY_ID_MAX + 1, json_str_or(service, "id", "")) ||
        id_out[0] == '\0') {
        return err_set(&job->err, TSR_EPROTO, "Keystone's service has no id");
    }
    return 0;
}

static int ensure_region(struct keystone_job *job)
{
    buf_auto_t path = {0};
    (void)buf_append_str(&path, "/regions/");
    (void)percent_encode(&path, job->region, false);
    int rv = path.failed ? TSR_ENOMEM : catalog_ask(job, "GET", path.data, NULL, "region", NULL);
    if (rv != TSR_ENOENT) {
        return rv;
    }
    rv = catalog_send(job, "POST", "/regions", "region", json_pack("{s:s}", "id", job->region),
                      NULL);
    if (rv == 0) {
        catalog_say(job, "done", "created region %s", job->region);
        catalog_say(job, "warnings",
                    "Keystone had no region %s, so it was created. The names of regions are "
                    "case-sensitive.",
                    job->region);
    }
    return rv == TSR_EEXIST ? 0 : rv;
}

/* @of: what follows "the admin endpoint" in sentences. */
static int make_endpoint(struct keystone_job *job, const char *service_id, size_t i, const char *of,
                         json_t **out)
{
    json_t *fields =
        json_pack("{s:s,s:s,s:s,s:s,s:b}", "service_id", service_id, "region_id", job->region,
                  "interface", keystone_interfaces[i], "url", job->urls[i], "enabled", 1);
    int rv = send_endpoint(job, NULL, i, fields, out);
    if (rv == 0) {
        catalog_say(job, "done", "created the %s endpoint%s: %s", keystone_interfaces[i], of,
                    job->urls[i]);
    }
    return rv;
}

static int correct_endpoint(struct keystone_job *job, const json_t *endpoint, size_t i,
                            const char *of)
{
    const char *interface = keystone_interfaces[i], *old = json_str_or(endpoint, "url", "?");
    if (leads_to(endpoint, job->urls[i]) &&
        (i != INTERFACE_ADMIN || keystone_epoch(endpoint) == job->epoch)) {
        return 0;
    }
    int rv = change_endpoint(job, endpoint, i);
    if (rv != 0) {
        return rv;
    }
    if (!is_enabled(endpoint)) {
        catalog_say(job, "done", "enabled the %s endpoint%s", interface, of);
    }
    if (strcmp(old, job->urls[i]) != 0) {
        catalog_say(job, "done", "changed the %s endpoint%s from %s to %s", interface, of, old,
                    job->urls[i]);
    }
    return 0;
}

static void note_other(struct keystone_job *job, const json_t *endpoint)
{
    const char *url = json_str_or(endpoint, "url", "");
    if (job->others != NULL && !keystone_registration_has_url(job->others, url)) {
        (void)json_array_append_new(job->others, json_string(url));
    }
}

static int ensure_endpoint(struct keystone_job *job, const json_t *list, const char *service_id,
                           size_t i)
{
    const char *interface = keystone_interfaces[i], *url = job->urls[i];
    json_auto_t *made = NULL;
    json_t *endpoint = catalog_pick(list, service_id, job->region, interface);
    int rv = endpoint != NULL ? correct_endpoint(job, endpoint, i, "")
                              : make_endpoint(job, service_id, i, "", &made);
    if (rv == 0) {
        const char *id = json_str_or(endpoint != NULL ? endpoint : made, "id", "");
        (void)json_object_set_new(json_obj(job->result, "endpoints"), interface,
                                  json_pack("{s:s,s:s}", "id", id, "url", url));
    }
    for (size_t n = 0; n < json_array_size(list); n++) {
        const json_t *other = json_array_get(list, n);
        if (other != endpoint && is_enabled(other) && has_interface(other, i) &&
            !leads_to(other, url)) {
            note_other(job, other);
            catalog_say(job, "notes",
                        "Clients may also choose the %s endpoint %s, at %s. Disable it unless it "
                        "leads to Tessera.",
                        interface, json_str_or(other, "id", "?"), json_str_or(other, "url", "?"));
        }
    }
    return rv;
}

/* A hypervisor may choose any enabled endpoint, so none may stay with Glance. */
static int register_second(struct keystone_job *job, const json_t *service, const json_t *list)
{
    static const char of[] = " of image-cluster";
    const char *id = json_str_or(service, "id", "");
    int rv = 0;
    for (size_t n = 0; n < json_array_size(list); n++) {
        const json_t *endpoint = json_array_get(list, n);
        for (size_t i = 0; rv == 0 && i < KEYSTONE_INTERFACES; i++) {
            if (is_enabled(endpoint) && has_interface(endpoint, i)) {
                rv = correct_endpoint(job, endpoint, i, of);
            }
        }
    }
    if (rv != 0) {
        return rv;
    }
    if (!is_enabled(catalog_pick(list, id, job->region, "admin"))) {
        rv = make_endpoint(job, id, INTERFACE_ADMIN, of, NULL);
    }
    if (rv != 0) {
        return rv;
    }
    return json_set_str(job->result, "image_cluster_service_id", id);
}

/* A mistyped region looks like a success, although all clients stay where they were. So this warns
 * about the other regions' image services if ours had none before, or differs only in case. It also
 * notes the endpoints of further image services in ours. */
static int warn_of_other_regions(struct keystone_job *job, bool region_was_empty)
{
    json_auto_t *catalog = NULL;
    json_t *service, *e;
    size_t i, n;
    int rv = catalog_ask(job, "GET", "/auth/catalog", NULL, "catalog", &catalog);
    json_array_foreach(catalog, i, service)
    {
        bool is_image = strcmp(json_str_or(service, "type", ""), "image") == 0;
        bool is_other_service =
            strcmp(json_str_or(service, "id", ""), json_str_or(job->result, "service_id", "")) != 0;
        json_array_foreach(is_image ? json_arr(service, "endpoints") : NULL, n, e)
        {
            const char *region = json_str_or(e, "region_id", job->region);
            if (is_other_service && strcmp(region, job->region) == 0) {
                note_other(job, e);
            }
            if (has_interface(e, 0) && !leads_to(e, job->urls[0]) &&
                strcmp(region, job->region) != 0 &&
                (region_was_empty || str_ieq(region, job->region))) {
                catalog_say(job, "warnings",
                            "Tessera is registered in region %s, but the clients of region %s "
                            "still use %s. "
                            "If you meant that region, repeat this command with --undo, and then "
                            "register with --region %s.",
                            job->region, region, json_str_or(e, "url", "?"), region);
            }
        }
    }
    return rv == TSR_EUNAVAILABLE ? rv : 0; /* Keystone shows no catalog to some kinds of token */
}

static int register_all(struct keystone_job *job)
{
    char service_id[IDENTITY_ID_MAX + 1];
    json_auto_t *list = NULL, *second = NULL, *second_list = NULL;
    job->result = json_pack("{s:s,s:{},s:[],s:[],s:[]}", "region", job->region, "endpoints", "done",
                            "notes", "warnings");
    int rv = job->result != NULL ? ensure_roles(job) : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    if ((rv = ensure_service(job, service_id)) == 0 && (rv = ensure_region(job)) == 0) {
        (void)json_set_str(job->result, "service_id", service_id);
        rv = catalog_endpoints(job, service_id, &list);
    }
    if (rv != 0) {
        return rv;
    }
    rv = read_second(job, &second, &second_list);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; rv == 0 && i < KEYSTONE_INTERFACES; i++) {
        rv = ensure_endpoint(job, list, service_id, i);
    }
    if (rv != 0) {
        return rv;
    }
    if (second != NULL) {
        rv = register_second(job, second, second_list);
    }
    if (rv != 0) {
        return rv;
    }
    return warn_of_other_regions(job, json_array_size(list) == 0);
}

/* --- moving --------------------------------------------------------------------------------- */

static bool is_ours(const json_t *hosts, const char *url)
{
    size_t i;
    const json_t *host;
    json_array_foreach(hosts, i, host)
    {
        if (strcmp(json_string_value(host), url) == 0) {
            return true;
        }
    }
    return false;
}

static int move_endpoint(struct keystone_job *job, json_t *endpoint, const char **state)
{
    const char *url = job->urls[INTERFACE_ADMIN], *now = json_str_or(endpoint, "url", "");
    if (strcmp(now, url) == 0) {
        *state = "current";
        return 0;
    }
    if (!is_ours(job->hosts, now)) {
        *state = "foreign";
        return 0;
    }
    if (keystone_epoch(endpoint) > job->epoch) {
        return err_set(
            &job->err, TSR_EVERSION,
            "its epoch there is a later one; if this cluster was formed again, register it");
    }
    *state = "moved";
    return change_endpoint(job, endpoint, INTERFACE_ADMIN);
}

/* @image_url: of the image service's admin endpoint. */
static int move_second(struct keystone_job *job, const char *image_url)
{
    json_auto_t *service = NULL, *list = NULL;
    int rv = read_second(job, &service, &list);
    for (size_t n = 0; rv == 0 && n < json_array_size(list); n++) {
        json_t *endpoint = json_array_get(list, n);
        const char *state = "";
        if (is_enabled(endpoint) && has_interface(endpoint, INTERFACE_ADMIN)) {
            rv = move_endpoint(job, endpoint, &state);
        }
        if (strcmp(state, "foreign") == 0 && is_ours(job->hosts, image_url)) {
            rv = json_set_str(job->result, "stray", json_str_or(endpoint, "url", "?"));
        }
    }
    return rv;
}

static int move(struct keystone_job *job)
{
    const char *state = "unregistered";
    json_auto_t *service = NULL, *list = NULL;
    job->result = json_pack("{s:s}", "url", job->urls[INTERFACE_ADMIN]);
    int rv = job->result != NULL ? catalog_service(job, &service) : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    if (is_enabled(service)) {
        const char *id = json_str_or(service, "id", "");
        rv = catalog_endpoints(job, id, &list);
        json_t *endpoint = rv == 0 ? catalog_pick(list, id, job->region, "admin") : NULL;
        if (is_enabled(endpoint)) {
            rv = move_second(job, json_str_or(endpoint, "url", ""));
            if (rv != 0) {
                return rv;
            }
            rv = move_endpoint(job, endpoint, &state);
        }
    }
    if (rv != 0) {
        return rv;
    }
    return json_set_str(job->result, "state", state);
}

/* --- jobs ----------------------------------------------------------------------------------- */

static void job_run(struct work *work)
{
    struct keystone_job *job = container_of(work, struct keystone_job, work);
    job->err = (struct err){0};
    job->err.code = job->move ? move(job) : job->undo ? catalog_undo(job) : register_all(job);
    if (job->err.code == 0 && job->token == NULL) {
        keystone_note(job->keystone, true, "");
    }
}

static void job_done(struct work *work)
{
    struct keystone_job *job = container_of(work, struct keystone_job, work);
    job->cb(job, job->err.code);
}

static void job_start(struct keystone *k, struct keystone_job *job, bool is_move)
{
    job->keystone = k;
    job->move = is_move;
    job->result = NULL;
    job->work = (struct work){.loop = job->loop, .run = job_run, .done = job_done};
    pool_submit(k->o.duty_pool, &job->work);
}

void keystone_register(struct keystone *k, struct keystone_job *job)
{
    job_start(k, job, false);
}

void keystone_move(struct keystone *k, struct keystone_job *job)
{
    job_start(k, job, true);
}
