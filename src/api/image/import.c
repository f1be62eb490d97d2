/* Starts imports: POST /v2/images/{id}/import, /v2/images/{id}/locations and /v2/tasks. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/image/face.h"
#include "api/v1/ceph.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/image/ceph.h"
#include "tessera/image/import.h"
#include "tessera/image/visible.h"
#include "tessera/model/import_task.h"

/* --- import --------------------------------------------------------------------------------- */

void image_import_headers(struct api_req *r)
{
    const struct import_rules *rules = r->o->image->import;
    char text[256] = "";
    for (size_t i = 0; rules != NULL && i < rules->methods->count; i++) {
        size_t size = strlen(text);
        (void)snprintf(text + size, sizeof(text) - size, "%s%s", i > 0 ? "," : "",
                       rules->methods->items[i]);
    }
    if (text[0] != 0) {
        http_set_header(r->http, "OpenStack-image-import-methods", text);
    }
}

/* Of two requests under one key at a time, the second finds the image as the first left it. */
static void refused(struct api_req *r, int status, const struct err *err)
{
    if (status != TSR_ECONFLICT || !api_replay(r)) {
        api_error(r, status, err);
    }
}

static void accepted_cb(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    (void)result;
    if (api_release(r)) {
        return;
    }
    if (status != 0) {
        refused(r, status, err);
        return;
    }
    api_empty(r, 202);
}

static bool is_copy_to_ceph(const json_t *body)
{
    const char *store = json_string_value(json_array_get(json_arr(body, "stores"), 0));
    return store != NULL && strcmp(store, CEPH_STORE) == 0 &&
           strcmp(json_str_or(json_obj(body, "method"), "name", ""), "copy-image") == 0;
}

static void import_run(struct api_req *r)
{
    struct image_import_options options = {
        .caller = &r->caller,
        .id = r->args[0],
        .body = r->body,
        .header_store = http_header(r->http, "X-Image-Meta-Store"),
        .store_id = r->o->store_id,
        .request_id = http_request_id(r->http),
        .task_type = "api_image_import",
        .token = http_header(r->http, "X-Auth-Token"),
        .cb = accepted_cb,
        .arg = r,
    };
    if (is_copy_to_ceph(r->body)) {
        api_ceph_note_service(r, TOKEN_OF_NOVA);
    }
    /* These methods fetch the data, whereas glance-direct would need what is being staged. */
    const char *method = json_str_or(json_obj(r->body, "method"), "name", "");
    bool fetches = strcmp(method, "web-download") == 0 || strcmp(method, "glance-download") == 0;
    if (fetches && image_awaits_abort(r, r->args[0], import_run)) {
        return;
    }
    const char *original = import_task_original_of(json_obj(r->body, "method"));
    if (original == NULL) {
        original = json_str(json_obj(r->body, "method"), "staged_image");
    }
    if (original != NULL) {
        http_note_image(r->http, original);
    }
    api_hold(r);
    image_import_start(r->o->image, &options);
}

void image_import_post(struct api_req *r)
{
    static const struct image_step step = {import_run};
    image_change(r, &step);
}

/* Newer versions of Nova post the location that older ones add with a patch. */
static void post_snapshot(struct api_req *r)
{
    json_auto_t *operations =
        tsr_need(json_pack("[{s:s,s:s,s:O}]", "op", "add", "path", "locations", "value", r->body));
    api_ceph_note_service(r, TOKEN_OF_NOVA);
    api_hold(r);
    image_patch(r->o->image, &r->caller, r->args[0], operations, false, http_request_id(r->http),
                accepted_cb, r);
}

static void location_run(struct api_req *r)
{
    if (ceph_is_location(&r->o->image->limits->shown, json_str_or(r->body, "url", ""))) {
        post_snapshot(r);
        return;
    }
    struct image_import_options options = {
        .caller = &r->caller,
        .id = r->args[0],
        .body = r->body,
        .store_id = r->o->store_id,
        .request_id = http_request_id(r->http),
        .task_type = "location_import",
        .cb = accepted_cb,
        .arg = r,
    };
    if (image_awaits_abort(r, r->args[0], location_run)) {
        return;
    }
    api_hold(r);
    image_location_add(r->o->image, &options);
}

void image_locations_post(struct api_req *r)
{
    static const struct image_step step = {location_run};
    image_change(r, &step);
}

/* --- POST /v2/tasks: create an image and import into it ------------------------------------- */

/* The task was refused, so its image is deleted again before anybody sees it. */
static void undone_cb(void *arg, int status, json_t *result, const struct err *err)
{
    (void)arg;
    (void)status;
    (void)result;
    (void)err;
}

static void task_started_cb(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    if (status != 0 && !(r->caller.keyed && status == TSR_ECONFLICT)) {
        image_delete(r->o->image, &r->caller, json_str_or(r->body, "image_id", ""), undone_cb,
                     NULL);
    }
    if (api_release(r)) {
        return;
    }
    if (status != 0) {
        refused(r, status, err);
        return;
    }
    image_task_made(r, json_str_or(result, "task", ""));
}

static void task_image_cb(void *arg, int status, json_t *result, const struct err *err)
{
    struct api_req *r = arg;
    if (status != 0) {
        if (!api_release(r)) {
            api_error(r, status, err);
        }
        return;
    }
    const json_t *input = json_obj(r->body, "input");
    (void)json_set_str(r->body, "image_id", json_str_or(result, "id", ""));
    json_auto_t *body = json_pack("{s:{s:s, s:s}}", "method", "name", "web-download", "uri",
                                  json_str_or(input, "import_from", ""));
    struct image_import_options options = {
        .caller = &r->caller,
        .id = json_str_or(r->body, "image_id", ""),
        .body = body,
        .store_id = r->o->store_id,
        .request_id = json_str_or(r->body, "request_id", ""),
        .task_type = "import",
        .task_input = input,
        .cb = task_started_cb,
        .arg = r,
    };
    image_import_start(r->o->image, &options);
}

static void task_run(struct api_req *r)
{
    const json_t *input = json_obj(r->body, "input");
    json_auto_t *image = json_deep_copy(json_obj(input, "image_properties"));
    const char *format = json_str(input, "import_from_format");
    if (image != NULL && json_object_get(image, "disk_format") == NULL) {
        (void)json_set_str(image, "disk_format", format);
    }
    if (image != NULL && json_object_get(image, "container_format") == NULL) {
        (void)json_set_str(image, "container_format", "bare");
    }
    (void)json_set_str(r->body, "request_id", http_request_id(r->http));
    /* There are two commands. The second one has the key's own id, so it shows that everything was
     * done. */
    enum { FIRST = 8 }; /* stored results have this id */
    uint8_t first[COMMAND_ID_SIZE];
    image_key_attempt(&r->caller, FIRST, first);
    api_hold(r);
    image_create(r->o->image, &r->caller, image, r->caller.keyed ? first : NULL, task_image_cb, r);
}

void image_task_post(struct api_req *r)
{
    static const struct image_step step = {task_run};
    struct http_client_url url;
    struct err err = {0};
    const json_t *input = json_obj(r->body, "input");
    const char *type = json_str(r->body, "type"), *from = json_str(input, "import_from");
    if (!image_task_right(r)) {
        return;
    }
    if (type == NULL || strcmp(type, "import") != 0) {
        api_errorf(r, TSR_EINVAL, "A task needs the type import.");
        return;
    }
    if (from == NULL || json_str(input, "import_from_format") == NULL ||
        json_obj(input, "image_properties") == NULL) {
        api_errorf(r, TSR_EINVAL,
                   "The input of an import task needs import_from, "
                   "import_from_format and image_properties.");
        return;
    }
    const struct import_rules *rules = r->o->image->import;
    if (!import_rules_method(rules, "web-download")) {
        api_error_setting(r, TSR_EINVAL, "import_methods", "Imports from a URL are not enabled.");
        return;
    }
    int rv = import_rules_url(rules, from, &url, &err);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    image_change(r, &step);
}
