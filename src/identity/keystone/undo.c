/* Undoes a registration, from the notes that it left in the catalog (description.c).
 *
 * Each entry loses its note in the call that restores it, so an interrupted run can be repeated.
 * Roles and regions stay, because others may have begun to use them. */
#include <stdio.h>
#include <string.h>

#include "identity/keystone/catalog.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/identity/keystone_registration.h"

/* Why the way back is not whole. */
struct remains {
    bool of_older;                /* a release that left no notes has registered an endpoint */
    char id[IDENTITY_ID_MAX + 1]; /* of the first endpoint that still names this cluster, or "" */
    char interface[16];
};

/* @kind: "endpoint" or "service". */
static int restore(struct keystone_job *job, const char *kind, const json_t *entry,
                   const struct keystone_before *before)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/%ss/%.64s", kind, json_str_or(entry, "id", ""));
    if (!before->existed) {
        return catalog_ask(job, "DELETE", path, NULL, NULL, NULL);
    }
    return catalog_send(job, "PATCH", path, kind,
                        json_pack("{s:b,s:s*,s:s%}", "enabled", before->enabled, "url",
                                  before->url[0] != '\0' ? before->url : NULL, "description",
                                  json_str(entry, "description"), before->description_size),
                        NULL);
}

/* A deployment tool may have written this cluster's URL before the registration did. */
static void check_end_state(const struct keystone_job *job, const json_t *endpoint, bool enabled,
                            const char *url, struct remains *remains)
{
    if (enabled && remains->id[0] == '\0' && keystone_registration_has_url(job->hosts, url)) {
        (void)str_copy(remains->id, sizeof(remains->id), json_str_or(endpoint, "id", "?"));
        (void)str_copy(remains->interface, sizeof(remains->interface),
                       json_str_or(endpoint, "interface", "?"));
    }
}

static int undo_endpoint(struct keystone_job *job, const char *type, const json_t *endpoint,
                         struct remains *remains)
{
    struct keystone_before before;
    const char *interface = json_str_or(endpoint, "interface", "?");
    if (!keystone_before_get(endpoint, &before)) {
        remains->of_older = remains->of_older || keystone_epoch(endpoint) != 0;
        check_end_state(job, endpoint, json_bool(endpoint, "enabled", true),
                        json_str_or(endpoint, "url", ""), remains);
        catalog_say(job, "notes", "The %s endpoint of %s stays at %s.", interface, type,
                    json_str_or(endpoint, "url", "?"));
        return 0;
    }
    int rv = restore(job, "endpoint", endpoint, &before);
    if (rv != 0) {
        return rv;
    }
    if (before.existed) {
        check_end_state(job, endpoint, before.enabled, before.url, remains);
        catalog_say(job, "done", "set the %s endpoint of %s back to %s%s", interface, type,
                    before.url, before.enabled ? "" : ", disabled");
    } else {
        catalog_say(job, "done", "deleted the %s endpoint of %s", interface, type);
    }
    return 0;
}

static int list_of(struct keystone_job *job, const json_t *service, const char *key, json_t **out)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/%s?service_id=%.64s", key, json_str_or(service, "id", ""));
    return catalog_list(job, path, key, out);
}

/* Whether other regions or limits depend on what the registration did to the service. */
static int find_needed(struct keystone_job *job, const json_t *service, bool existed, bool *out)
{
    json_auto_t *endpoints = NULL, *limits = NULL;
    struct keystone_before unused;
    int rv = list_of(job, service, "endpoints", &endpoints);
    if (rv == 0 && !existed) {
        rv = list_of(job, service, "registered_limits", &limits);
    }
    *out = json_array_size(limits) > 0;
    for (size_t i = 0; i < json_array_size(endpoints); i++) {
        *out = *out || !existed || keystone_before_get(json_array_get(endpoints, i), &unused);
    }
    return rv;
}

static int undo_service(struct keystone_job *job, const json_t *service, struct remains *remains)
{
    const char *type = json_str_or(service, "type", "?");
    struct keystone_before before;
    json_auto_t *list = NULL;
    bool needed = false;
    int rv = catalog_endpoints(job, json_str_or(service, "id", ""), &list);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; rv == 0 && i < json_array_size(list); i++) {
        rv = undo_endpoint(job, type, json_array_get(list, i), remains);
    }
    if (rv != 0 || !keystone_before_get(service, &before)) {
        return rv;
    }
    rv = find_needed(job, service, before.existed, &needed);
    if (rv != 0) {
        return rv;
    }
    if (needed) {
        catalog_say(job, "notes", "The service %s stays, because it has other endpoints or limits.",
                    type);
    } else if ((rv = restore(job, "service", service, &before)) == 0) {
        catalog_say(job, "done", "%s service %s", before.existed ? "disabled" : "deleted", type);
    }
    return rv;
}

/* In a mistyped region there is nothing to undo, although the clients still come here. Keystone's
 * database may find a region in any case of letters, but its clients do not. */
static int check_region(struct keystone_job *job)
{
    buf_auto_t path = {0};
    json_auto_t *region = NULL;
    (void)buf_append_str(&path, "/regions/");
    (void)percent_encode(&path, job->region, false);
    int rv = path.failed ? TSR_ENOMEM : catalog_ask(job, "GET", path.data, NULL, "region", &region);
    if (rv == TSR_ENOENT || (rv == 0 && strcmp(json_str_or(region, "id", ""), job->region) != 0)) {
        return err_set(&job->err, TSR_EINVAL,
                       "Keystone has no region %.100s, so nothing was undone. The names of regions "
                       "are case-sensitive, and `openstack region list` shows them.",
                       job->region);
    }
    return rv;
}

int catalog_undo(struct keystone_job *job)
{
    json_auto_t *image = NULL, *second = NULL;
    struct remains remains = {0};
    job->result = json_pack("{s:s,s:[],s:[]}", "region", job->region, "done", "notes");
    int rv = job->result != NULL ? catalog_service(job, &image) : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    rv = catalog_second_service(job, &second);
    if (rv != 0 || (!job->was_registered && (rv = check_region(job)) != 0)) {
        return rv;
    }
    if (image != NULL) {
        rv = undo_service(job, image, &remains);
    }
    if (rv != 0) {
        return rv;
    }
    if (second != NULL) {
        rv = undo_service(job, second, &remains);
        catalog_say(job, "notes",
                    "If nova_override.conf or cinder_override.conf names Tessera on a host, change "
                    "it back, too.");
    }
    if (rv != 0) {
        return rv;
    }
    if (remains.of_older) {
        return err_set(
            &job->err, TSR_ECONFLICT,
            "An older Tessera registered the service and did not note its former URLs, so "
            "only %zu later changes were undone. Register these URLs with --public-url, "
            "--internal-url and --admin-url.",
            json_array_size(json_arr(job->result, "done")));
    }
    if (remains.id[0] != '\0') {
        return err_set(&job->err, TSR_ECONFLICT,
                       "The %s endpoint still names this cluster, and no note has its former URL. "
                       "Set that with `openstack endpoint set --url URL %s` or in your deployment "
                       "tool, and repeat this command.",
                       remains.interface, remains.id);
    }
    return 0;
}
