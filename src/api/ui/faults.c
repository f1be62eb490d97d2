/* In the Image API, an image stays active although its data is lost or out of reach, and one whose
 * upload has failed is queued like a new one. A list cannot ask about each of its images, so this
 * call names them. Clients take every item of `images` for a lasting fault, so the images that are
 * only unavailable have a list of their own. */
#include "api/ui/faults.h"

#include <string.h>

#include "api/v1/cluster.h"
#include "tessera/cluster/data_faults.h"
#include "tessera/image.h"
#include "tessera/image/visible.h"

enum { FAILED_UPLOADS_MAX = 1000, UNAVAILABLE_MAX = 20000 /* as many as the web UI lists */ };

struct answer {
    const struct caller *caller;
    struct meta_view *view;
    const char *only; /* the id of the one image that the caller asks about, or NULL */
    struct data_faults faults;
    json_t *out;
    int error; /* of a scan, whose callback cannot return it */
};

/* An image that the caller does not see is left out. */
static int add_fault(struct answer *a, const char *id, const char *fault)
{
    struct err refusal = {0};
    json_auto_t *image = NULL;
    if (a->only != NULL && strcmp(id, a->only) != 0) {
        return 0;
    }
    int rv = image_find(a->view, a->caller, id, ACT_SHOW, &image, &refusal);
    if (rv != 0) {
        return rv == TSR_EFORBIDDEN || rv == TSR_ENOENT ? 0 : rv;
    }
    json_t *entry = json_pack("{s:s,s:s}", "id", id, "fault", fault);
    return json_array_append_new(json_arr(a->out, "images"), entry) == 0 ? 0 : TSR_ENOMEM;
}

/* --- lost data ------------------------------------------------------------------------------ */

static bool add_if_lost(void *arg, const struct meta_text *record)
{
    struct answer *a = arg;
    char id[UUID_TEXT + 1];
    if (data_faults_judge(&a->faults, record, id) == DATA_FAULT_LOST) {
        a->error = add_fault(a, id, "data_lost");
    }
    return a->error == 0;
}

static int add_lost(struct answer *a)
{
    const char *manifest;
    json_t *value;
    json_object_foreach(a->faults.lost, manifest, value)
    {
        int rv = meta_manifest_scan(a->view, manifest, add_if_lost, a);
        if (rv != 0 || a->error != 0) {
            return rv != 0 ? rv : a->error;
        }
    }
    return 0;
}

/* --- unavailable data ----------------------------------------------------------------------- */

/* Whether the image is unavailable, and the caller sees it: 1, 0, or an error. */
static int is_unavailable(void *arg, struct meta_view *view, const struct meta_text *record)
{
    const struct answer *a = arg;
    char id[UUID_TEXT + 1];
    if (data_faults_judge(&a->faults, record, id) != DATA_FAULT_UNAVAILABLE) {
        return 0;
    }
    return image_visible(view, a->caller, id);
}

static int name_unavailable(struct answer *a, const struct meta_text *record)
{
    static const char *const members[] = {"id", NULL};
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    json_t *id = json_object_get(image, "id");
    return json_array_append(json_arr(a->out, "unavailable"), id) == 0 ? 0 : TSR_ENOMEM;
}

static int add_unavailable(struct answer *a, bool hidden)
{
    const struct meta_image_query query = {
        .project = a->caller->project_id[0] != '\0' ? a->caller->project_id : NULL,
        .admin = caller_is_admin(a->caller),
        .visibility = "all",
        .member_status = "all",
        .hidden = hidden,
        .also = is_unavailable,
        .also_arg = a,
        .limit = UNAVAILABLE_MAX,
    };
    struct meta_list *list = NULL;
    size_t count = 0;
    bool more = false;
    int rv = meta_list_open(a->view, &query, &list);
    if (rv != 0) {
        return rv;
    }
    rv = meta_list_step(list, SIZE_MAX, SIZE_MAX);
    const struct meta_text *page = rv == 0 ? meta_list_page(list, &count, &more) : NULL;
    for (size_t i = 0; rv == 0 && i < count; i++) {
        rv = name_unavailable(a, &page[i]);
    }
    meta_list_close(list);
    return rv == 0 && more ? json_set_bool(a->out, "more_unavailable", true) : rv;
}

static int add_if_unavailable(struct answer *a, const char *id)
{
    struct meta_text record;
    int rv = meta_image_text(a->view, id, &record);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    rv = is_unavailable(a, a->view, &record);
    return rv == 1 ? name_unavailable(a, &record) : rv;
}

static int add_all_unavailable(struct answer *a)
{
    if (a->only != NULL) {
        return add_if_unavailable(a, a->only);
    }
    if (!a->faults.some_unavailable) {
        return 0;
    }
    int rv = add_unavailable(a, false);
    return rv != 0 ? rv : add_unavailable(a, true);
}

/* --- failed uploads ------------------------------------------------------------------------- */

static int upload_has_failed(void *arg, struct meta_view *view, const struct meta_text *record)
{
    (void)arg;
    (void)view;
    static const char *const members[] = {"cut", "refusal", NULL};
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    return json_obj(image, "cut") != NULL || json_str(image, "refusal") != NULL;
}

/* Only an image's owner and administrators learn of its uploads. */
static int add_failed_uploads(struct answer *a, bool hidden)
{
    const char *queued = "queued", *project = a->caller->project_id;
    const struct meta_filter filters[] = {
        {.field = "status", .compare = CMP_EQ, .values = &queued, .value_count = 1},
        {.field = "owner", .compare = CMP_EQ, .values = &project, .value_count = 1},
    };
    const struct meta_image_query query = {
        .admin = true,
        .visibility = "all",
        .hidden = hidden,
        .filters = filters,
        .filter_count = caller_is_admin(a->caller) ? 1 : 2,
        .also = upload_has_failed,
        .limit = FAILED_UPLOADS_MAX,
    };
    json_auto_t *images = NULL;
    bool more = false;
    int rv = meta_image_list(a->view, &query, &images, &more);
    for (size_t i = 0; rv == 0 && i < json_array_size(images); i++) {
        const char *id = json_str_or(json_array_get(images, i), "id", "");
        rv = add_fault(a, id, "upload_failed");
    }
    return rv;
}

/* --- the call ------------------------------------------------------------------------------- */

static int add_faults(struct answer *a)
{
    int rv = add_lost(a);
    if (rv != 0 || (rv = add_all_unavailable(a)) != 0) {
        return rv;
    }
    rv = add_failed_uploads(a, false);
    return rv != 0 ? rv : add_failed_uploads(a, true);
}

static void reply(struct api_req *r, const json_t *result)
{
    struct answer a = {.caller = &r->caller, .view = api_view(r), .only = api_param(r, "image")};
    if (a.view == NULL) {
        return;
    }
    data_faults_read(&a.faults, result);
    json_auto_t *out = json_pack("{s:[],s:b,s:[],s:b}", "images", "more_lost", a.faults.more_lost,
                                 "unavailable", "more_unavailable", false);
    a.out = out;
    int rv = out != NULL ? add_faults(&a) : TSR_ENOMEM;
    meta_view_close(a.view);
    data_faults_free(&a.faults);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    api_json(r, 200, json_incref(out));
}

void faults_list(struct api_req *r)
{
    const char *only = api_param(r, "image");
    if (only != NULL && !uuid_valid(only)) {
        api_errorf(r, TSR_EINVAL, "image must be the ID of an image.");
        return;
    }
    api_cluster_ask(r, "data.faults", NULL, reply);
}
