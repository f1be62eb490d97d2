/* Begins an import: POST import, an administrator's task, or a location. It makes the checks in the
 * order in which Glance reports errors, looks the URL's name up, and sends import.start. */
#include <stdlib.h>

#include "image/change.h"
#include "image/import/job.h"
#include "image/location.h"
#include "tessera/base/str.h"
#include "tessera/image/ceph.h"
#include "tessera/meta.h"
#include "tessera/model/import_task.h"

/* A name without an address is no reason to refuse the request, because Glance accepts it, too
 * (Tempest checks that). The name is looked up and checked again for the download, and the task
 * reports the result. */
static int resolve(struct import_job *job, struct err *err)
{
    int rv = http_client_resolve(job->host, import_guard_allows, &job->download.guard);
    share_give(job->ctx->lookups, job->project);
    if (rv != TSR_EFORBIDDEN) {
        return 0;
    }
    return err_blame(
        err, import_guard_setting(job->rules),
        err_set(err, TSR_EINVAL,
                "URI for web-download does not pass filtering: the address of %.100s is not "
                "allowed",
                job->host));
}

/* A name that no server answers for keeps its thread for 10 s and more. */
static int resolve_begin(struct import_job *job, struct err *err)
{
    (void)err;
    if (share_take(job->ctx->lookups, job->project)) {
        import_guard_init(&job->download.guard, job->rules, job->ctx->meta);
        import_job_work(job, job->ctx->resolve_pool, resolve, import_job_start);
    } else {
        import_job_delay(job, SHARE_MS, resolve_begin);
    }
    return 0;
}

/* --- the request ---------------------------------------------------------------------------- */

/* A host that takes over reads the checksum here. The value is empty if a list of checksums has
 * it. */
static json_t *task_input(const struct image_import_options *o, const struct import_request *q)
{
    const char *algo = q->checksum_url != NULL ? "sha256" : q->checksum.algo;
    json_t *validation = algo == NULL ? NULL
                                      : json_pack("{s:s, s:s}", "os_hash_algo", algo,
                                                  "os_hash_value", q->checksum.hex);
    return json_pack("{s:s, s:O, s:[s], s:o*}", "image_id", o->id, "import_req", o->body, "backend",
                     o->store_id, "validation_data", validation);
}

/* Takes @input. The log calls all downloads by one method, and the input has the difference. */
static json_t *start_command(const struct import_job *job, const struct image_import_options *o,
                             json_t *input)
{
    const char *project = o->caller->project_id, *user = o->caller->user_id;
    const char *method = import_staged_is_own(job) ? "glance-direct" : "web-download";
    json_t *task =
        json_pack("{s:s, s:s, s:s?, s:s?, s:s, s:o}", "id", job->task, "type", o->task_type,
                  "owner", project[0] != 0 ? project : NULL, "user_id", user[0] != 0 ? user : NULL,
                  "request_id", o->request_id, "input", input);
    return json_pack("{s:s, s:s, s:s, s:I, s:s, s:s, s:o, s:O*}", "op", "import.start", "id",
                     job->id, "session", job->session_hex, "host", (json_int_t)job->ctx->self,
                     "method", method, "store", o->store_id, "task", task, "location", o->listed);
}

/* IMPORT_REMOTE: where the image is, and who asks. The operator chose the address, not a user. */
static int remote_prepare(struct import_job *job, const char *token, const struct import_request *q)
{
    struct buf url = {0}, header = {0};
    if (q->remote_error != NULL) {
        (void)err_set(&job->invalid, TSR_EINVAL, "%s", q->remote_error);
        bool known = import_rules_region(job->rules, q->region) != NULL;
        job->invalid.setting = known ? NULL : "glance_regions";
        return 0;
    }
    const char *service = import_rules_region(job->rules, q->region);
    (void)buf_printf(&url, "%s/v2/images/%s", service, q->remote_id);
    (void)buf_printf(&header, "X-Auth-Token: %s", token != NULL ? token : "");
    job->url = url.data;
    job->token = header.data;
    return url.failed || header.failed ? TSR_ENOMEM : 0;
}

static int job_prepare(struct import_job *job, const struct image_import_options *o,
                       const struct import_request *q, const json_t *original)
{
    uint8_t random[16];
    loop_random(job->ctx->loop, random, sizeof(random));
    uuid_format(random, job->task);
    (void)str_copy(job->request, sizeof(job->request), o->request_id);
    (void)str_copy(job->project, sizeof(job->project), o->caller->project_id);
    job->by_admin = caller_is_admin(o->caller);
    job->kind = q->kind;
    json_t *input = o->task_input != NULL ? json_deep_copy(o->task_input) : task_input(o, q);
    bool own_input = o->task_input == NULL || o->location; /* that of POST tasks is free-form */
    int rv = import_job_configure(job, q->kind == IMPORT_WEB ? q->uri : NULL,
                                  json_obj(o->body, "method"),
                                  own_input ? json_obj(input, "validation_data") : NULL);
    if (rv == 0 && original != NULL) {
        rv = import_copy_prepare(job, o->caller, original);
    }
    json_t *command = start_command(job, o, input);
    (void)change_key(o->caller, 0, command, job->start_id); /* otherwise it is random */
    command = import_record_start(job->id, json_obj(o->body, "method"), q->had_record, command);
    job->start = quota_guard(job->ctx, job->id, q->staged_size, command);
    rv = job->start != NULL ? rv : TSR_ENOMEM;
    return rv == 0 && q->kind == IMPORT_REMOTE ? remote_prepare(job, o->token, q) : rv;
}

/* All hosts store it with the task, until two days after the task's end. */
static int size_check(const struct image_import_options *o, struct err *err)
{
    enum { REQUEST_MAX = 32 * 1024 };
    size_t size = 0;
    char *text = json_text(o->task_input != NULL ? o->task_input : o->body, &size);
    free(text);
    if (text == NULL) {
        return TSR_ENOMEM;
    }
    return size <= REQUEST_MAX
               ? 0
               : err_set(err, TSR_ETOOBIG, "The request of an import has at most %d bytes.",
                         REQUEST_MAX);
}

/* Only a caller who could import the staged data into its own image may import it elsewhere. */
static int staged_image_check(struct image_ctx *ctx, const struct caller *caller, const char *id,
                              const json_t *image, struct err *err)
{
    json_auto_t *source = NULL;
    int rv = import_staged_check_hosts(ctx, err);
    if (rv != 0 || (rv = change_find(ctx, caller, id, ACT_SHOW, NULL, err)) != 0 ||
        (rv = change_find(ctx, caller, id, ACT_UPLOAD, &source, err)) != 0) {
        return rv;
    }
    return import_staged_check_source(source, image, err);
}

static int source_check(struct image_ctx *ctx, const struct caller *caller,
                        const struct import_request *q, const json_t *image,
                        struct http_client_url *url, struct err *err)
{
    if (q->staged_image != NULL) {
        return staged_image_check(ctx, caller, q->staged_image, image, err);
    }
    int rv = q->checksum_url != NULL ? import_rules_url(ctx->import, q->checksum_url, url, err) : 0;
    if (rv != 0) {
        return err_wrap(err, rv, "checksum_url");
    }
    return q->kind == IMPORT_WEB ? import_rules_url(ctx->import, q->uri, url, err) : 0;
}

/* Locations and administrators' tasks bring their own input, and can only name web servers. */
static bool asks_for_copy(const struct image_import_options *o, const struct import_request *q)
{
    return o->task_input == NULL && q->kind == IMPORT_WEB &&
           str_starts(q->uri, IMPORT_TASK_OWN_SCHEME);
}

/* In this order: form, visibility, status, formats, store, rights, source. */
static int start_checks(struct image_ctx *ctx, const struct image_import_options *o,
                        struct import_request *q, struct http_client_url *url,
                        json_t **original_out, struct err *err)
{
    json_auto_t *image = NULL;
    int rv = import_request_parse(ctx->importer != NULL ? ctx->import : NULL, o->body,
                                  o->header_store, o->store_id, q, err);
    if (rv != 0) {
        return rv;
    }
    rv = size_check(o, err);
    if (rv != 0) {
        return rv;
    }
    rv = change_find(ctx, o->caller, o->id, o->location ? o->location_action : ACT_SHOW, &image,
                     err);
    if (rv != 0) {
        return rv;
    }
    rv = import_request_check(q, image, err);
    if (rv != 0) {
        return rv;
    }
    q->had_record = json_str(json_obj(image, "props"), IMPORT_RECORD) != NULL;
    rv = upload_check_free(ctx, o->caller, o->id, err);
    if (rv != 0) {
        return rv;
    }
    if (!o->location) {
        enum image_action action = q->kind == IMPORT_COPY ? ACT_COPY : ACT_UPLOAD;
        rv = change_find(ctx, o->caller, o->id, action, NULL, err);
    }
    if (rv != 0) {
        return rv;
    }
    if (q->kind != IMPORT_COPY) {
        q->staged_size = q->kind == IMPORT_DIRECT ? json_int(image, "size", 0) : 0;
        rv = quota_check(ctx, o->id, q->staged_size, err);
    }
    if (rv != 0) {
        return rv;
    }
    if (q->kind == IMPORT_COPY && !q->all_stores) {
        return err_set(err, TSR_EINVAL, "The image's data is in the store %s already.",
                       o->store_id);
    }
    if (ctx->importer->closing) {
        return err_set(err, TSR_ECANCELED, "%s", err_text(TSR_ECANCELED));
    }
    return asks_for_copy(o, q) ? import_copy_check(ctx, o, q->uri, image, original_out, err)
                               : source_check(ctx, o->caller, q, image, url, err);
}

/* All stores have the image, so there is nothing to copy. A client that waits for the end looks for
 * stores that are left or have failed, and finds none. */
static void copy_nothing(struct image_ctx *ctx, const struct image_import_options *o)
{
    change_submit(ctx,
                  json_pack("{s:s, s:s, s:{}, s:{s:s, s:s}}", "op", "image.update", "id", o->id,
                            "set", "props_set", "os_glance_importing_to_stores", "",
                            "os_glance_failed_import", ""),
                  NULL, RESULT_NONE, o->cb, o->arg);
}

/* Nova asks this for an image that it cannot clone yet, and then waits for `stores` to change. */
static bool asks_for_ceph(const struct image_ctx *ctx, const struct image_import_options *o)
{
    struct import_request q;
    struct err err = {0};
    bool named = o->header_store != NULL || json_array_size(json_arr(o->body, "stores")) > 0;
    return ctx->limits->shown.ceph_pool != NULL && named &&
           import_request_parse(ctx->import, o->body, o->header_store, CEPH_STORE, &q, &err) == 0 &&
           q.kind == IMPORT_COPY && q.unknown_store == NULL;
}

static void copy_to_ceph(struct image_ctx *ctx, const struct image_import_options *o)
{
    meta_view_auto_t *view = NULL;
    struct err err = {0};
    int rv = meta_view_open(ctx->meta, &view);
    if (rv == 0) {
        rv = ceph_check_copy(view, o->caller, o->id, &err);
    }
    change_answer(ctx, rv, NULL, &err, o->cb, o->arg);
}

void image_import_start(struct image_ctx *ctx, const struct image_import_options *options)
{
    if (asks_for_ceph(ctx, options)) {
        copy_to_ceph(ctx, options);
        return;
    }
    struct import_request q;
    struct http_client_url url = {0};
    struct err err = {0};
    json_auto_t *original = NULL;
    int rv = start_checks(ctx, options, &q, &url, &original, &err);
    if (rv == 0 && q.kind == IMPORT_COPY) {
        copy_nothing(ctx, options);
        return;
    }
    struct import_job *job = rv == 0 ? import_job_new(ctx, options->id) : NULL;
    if (job != NULL && (rv = job_prepare(job, options, &q, original)) != 0) {
        import_job_end(job);
    }
    if (job == NULL || rv != 0) {
        change_answer(ctx, rv != 0 ? rv : TSR_ENOMEM, NULL, &err, options->cb, options->arg);
        return;
    }
    job->cb = options->cb;
    job->cb_arg = options->arg;
    job->wait_ms = options->wait_ms;
    (void)str_copy(job->host, sizeof(job->host), url.host);
    import_job_run(job, job->kind == IMPORT_WEB ? resolve_begin : import_job_start);
}

void image_location_add(struct image_ctx *ctx, const struct image_import_options *options)
{
    struct image_import_options o = *options;
    struct err err = {0};
    struct expected_digests digests = {0};
    const char *url = json_str_or(o.body, "url", "");
    const json_t *validation = json_object_get(o.body, "validation_data");
    int rv = url[0] != 0 ? import_validation_parse(validation, &digests, &err)
                         : err_set(&err, TSR_EINVAL, "A location needs a 'url'.");
    if (rv == 0) {
        rv = location_check_scheme(o.body, &err);
    }
    if (rv != 0) {
        change_answer(ctx, rv, NULL, &err, o.cb, o.arg);
        return;
    }
    json_auto_t *input = json_pack("{s:s, s:s, s:O?}", "image_id", o.id, "loc_url", url,
                                   "validation_data", validation);
    json_auto_t *request =
        json_pack("{s:{s:s, s:s}}", "method", "name", "web-download", "uri", url);
    o.location = true;
    bool by_owner = ctx->limits->locations_by_owners &&
                    policy_image(o.caller, ACT_LOCATIONS_ADD, NULL, false, &err) != 0;
    o.location_action = o.listed != NULL ? ACT_LOCATIONS_PATCH
                        : by_owner       ? ACT_UPLOAD
                                   /* for a service or an administrator */
                                   : ACT_LOCATIONS_ADD;
    o.body = request;
    o.task_input = input;
    image_import_start(ctx, &o);
}
