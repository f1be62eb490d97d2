/* /v1/scrub, the check of one replica of an image, and data that no image has. */
#include <stdlib.h>
#include <string.h>

#include "api/face.h"
#include "tessera/image/recover.h"
#include "tessera/base/hosts.h"
#include "tessera/meta/soft_delete.h"

/* POST /v1/scrub: makes all hosts read and hash everything that they store, beginning now. */
static void scrub_start(struct api_req *r)
{
    api_cluster_call(r, "scrub.start", NULL, 204);
}

/* The id of a host that has not left; 0: there is none of that name. */
static json_int_t host_named(struct meta_view *view, const char *name)
{
    json_auto_t *list = NULL;
    json_t *h;
    json_int_t id = 0;
    size_t i;
    if (meta_host_list(view, &list) == 0) {
        json_array_foreach(list, i, h)
        {
            if (strcmp(json_str_or(h, "name", ""), name) == 0 && !hosts_left(h)) {
                id = (json_int_t)json_int(h, "id", 0);
            }
        }
    }
    return id;
}

/* POST /v1/images/{id}/verify {"host": name, "from": chunk, "quick": bool, "job"?}: verifies a part
 * of a replica. `job` says to which verification that belongs: {id, kind, subject, bytes_done}.
 * Calls with the same number `run` read a chunk once on each host. */
static void replica_verify(struct api_req *r)
{
    const char *host = json_str(r->body, "host");
    if (!json_is_object(r->body) || host == NULL) {
        api_errorf(r, TSR_EINVAL, "The request body must be an object that names a host.");
        return;
    }
    struct meta_view *view = api_view(r);
    json_auto_t *image = NULL;
    if (view == NULL) {
        return;
    }
    int rv = meta_image_get(view, r->args[0], &image);
    if (rv == TSR_ENOENT) {
        rv = soft_delete_get(view, r->args[0], &image);
    }
    json_int_t id = host_named(view, host);
    meta_view_close(view);
    const char *manifest = json_str(image, "manifest");
    json_t *job = json_obj(r->body, "job");
    if (job != NULL && json_str(job, "subject") == NULL) {
        (void)json_set_str(job, "subject", json_str_or(image, "name", r->args[0]));
    }
    if (rv != 0) {
        api_errorf(r, rv, "No image found with ID %s", r->args[0]);
    } else if (id == 0) {
        api_errorf(r, TSR_ENOENT, "No host is named %.200s.", host);
    } else if (manifest == NULL) {
        api_errorf(r, TSR_ECONFLICT, "The image has no data yet.");
    } else {
        api_cluster_call(r, "replica.check",
                         json_pack("{s:s,s:I,s:I,s:b,s:O?,s:I}", "manifest", manifest, "host", id,
                                   "from", (json_int_t)json_int(r->body, "from", 0), "quick",
                                   json_bool(r->body, "quick", false), "job", job, "walk",
                                   (json_int_t)json_int(r->body, "run", 0)),
                         200);
    }
}

/* The id of the host that the path names; 0: the request was answered. */
static json_int_t host_of_path(struct api_req *r)
{
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return 0;
    }
    json_int_t id = host_named(view, r->args[0]);
    meta_view_close(view);
    if (id == 0) {
        api_errorf(r, TSR_ENOENT, "No host is named %.200s.", r->args[0]);
    }
    return id;
}

/* GET /v1/hosts/{name}/orphans: how much orphaned data the host has. With ?after=MANIFEST,
 * which may be empty, the answer also names the next orphans. */
static void orphans_show(struct api_req *r)
{
    json_int_t id = host_of_path(r);
    if (id == 0) {
        return;
    }
    const char *after = api_param(r, "after");
    if (after != NULL && after[strspn(after, "0123456789abcdef")] != '\0') {
        api_errorf(r, TSR_EINVAL, "The parameter after must be a manifest's id, or empty.");
        return;
    }
    api_cluster_call(r, "orphans.list", json_pack("{s:I,s:s*}", "host", id, "after", after), 200);
}

static void recover_dead(struct api_req *r)
{
    image_recover_stop(r->state);
}

static void recovered(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    r->state = NULL;
    r->on_dead = NULL;
    if (api_release(r)) {
        return;
    }
    if (status != 0) {
        api_error(r, status, err);
    } else {
        api_json(r, 200, json_incref(result));
    }
}

/* POST /v1/orphans/{manifest}/recover {"hosts": [names]}: makes an image of an orphan. The named
 * hosts are asked for its data first. The answer comes when the image is active. */
static void orphan_recover(struct api_req *r)
{
    struct image_recovery_options o = {.caller = &r->caller, .cb = recovered, .arg = r};
    const json_t *names = json_arr(r->body, "hosts");
    if (hex_decode(r->args[0], strlen(r->args[0]), o.manifest.bytes, sizeof(o.manifest)) != 0) {
        api_errorf(r, TSR_EINVAL, "That is not the id of a manifest.");
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    for (size_t i = 0; i < json_array_size(names) && o.host_count < REPLICA_HOSTS_MAX; i++) {
        const char *name = json_string_value(json_array_get(names, i));
        o.hosts[o.host_count] = name != NULL ? (uint64_t)host_named(view, name) : 0;
        o.host_count += o.hosts[o.host_count] != 0;
    }
    meta_view_close(view);
    api_hold(r);
    r->state = image_recover(r->o->image, &o);
    r->on_dead = recover_dead;
}

/* DELETE /v1/hosts/{name}/orphans?listing=DIGEST: removes the orphans that the host has listed. */
static void orphans_remove_listed(struct api_req *r)
{
    json_int_t id = host_of_path(r);
    if (id == 0) {
        return;
    }
    const char *listing = api_param(r, "listing");
    if (listing == NULL || strlen(listing) != 64 || strspn(listing, "0123456789abcdef") != 64) {
        api_errorf(r, TSR_EINVAL,
                   "The parameter listing must be the one from the list of orphans.");
        return;
    }
    api_cluster_call(r, "orphans.remove_listed",
                     json_pack("{s:I,s:s}", "host", id, "listing", listing), 204);
}

/* Reads numbers with commas between them. NULL: the text has something else. */
static json_t *parse_ids(const char *text)
{
    json_auto_t *ids = json_array();
    while (*text != '\0') {
        size_t digits = strspn(text, "0123456789");
        if (digits == 0 || digits > 9 || (text[digits] != ',' && text[digits] != '\0')) {
            return NULL;
        }
        (void)json_array_append_new(ids, json_integer(strtoll(text, NULL, 10)));
        text += digits + (text[digits] == ',');
    }
    return json_incref(ids);
}

/* DELETE /v1/orphans[?hosts=ID,ID]: orders all hosts, or these, to remove the orphans that they
 * have, listed or not. */
static void orphans_remove(struct api_req *r)
{
    const char *named = api_param(r, "hosts");
    json_t *hosts = named != NULL ? parse_ids(named) : NULL;
    if (named != NULL && hosts == NULL) {
        api_errorf(r, TSR_EINVAL, "The parameter hosts must be ids of hosts, separated by commas.");
        return;
    }
    api_cluster_call(r, "orphans.remove", json_pack("{s:o*}", "hosts", hosts), 204);
}

const struct api_route api_scrub_routes[] = {
    {HTTP_METHOD_GET, "/v1/hosts/{}/orphans", orphans_show, API_ADMIN | API_READ | API_NO_BODY},
    {HTTP_METHOD_DELETE, "/v1/hosts/{}/orphans", orphans_remove_listed, API_ADMIN | API_NO_BODY},
    {HTTP_METHOD_DELETE, "/v1/orphans", orphans_remove, API_ADMIN | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/orphans/{}/recover", orphan_recover, API_ADMIN | API_JSON_OPTIONAL},
    {HTTP_METHOD_POST, "/v1/scrub", scrub_start, API_ADMIN | API_NO_BODY},
    {HTTP_METHOD_POST, "/v1/images/{}/verify", replica_verify, API_ADMIN | API_READ | API_JSON},
    {0},
};
