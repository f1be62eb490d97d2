/* In the Image API, an image whose data is lost stays active, and one whose upload has failed is
 * queued like a new one. A list cannot ask about each of its images, so this call names them. */
#include "api/ui/faults.h"

#include "api/v1/cluster.h"
#include "tessera/image.h"

enum { FAILED_UPLOADS_MAX = 1000 };

/* An image that the caller does not see is left out. */
static int add_fault(const struct caller *caller, struct meta_view *view, const char *id,
                     const char *fault, json_t *out)
{
    struct err refusal = {0};
    json_auto_t *image = NULL;
    int rv = image_find(view, caller, id, ACT_SHOW, &image, &refusal);
    if (rv != 0) {
        return rv == TSR_EFORBIDDEN || rv == TSR_ENOENT ? 0 : rv;
    }
    json_t *entry = json_pack("{s:s,s:s}", "id", id, "fault", fault);
    return json_array_append_new(out, entry) == 0 ? 0 : TSR_ENOMEM;
}

static int upload_has_failed(void *arg, struct meta_view *view, const struct meta_text *record)
{
    (void)arg;
    (void)view;
    static const char *const members[] = {"cut", "refusal", NULL};
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    return json_obj(image, "cut") != NULL || json_str(image, "refusal") != NULL;
}

/* Only an image's owner and administrators learn of its uploads. */
static int add_failed_uploads(const struct caller *caller, struct meta_view *view, bool hidden,
                              json_t *out)
{
    const char *queued = "queued", *project = caller->project_id;
    const struct meta_filter filters[] = {
        {.field = "status", .compare = CMP_EQ, .values = &queued, .value_count = 1},
        {.field = "owner", .compare = CMP_EQ, .values = &project, .value_count = 1},
    };
    const struct meta_image_query query = {
        .admin = true,
        .visibility = "all",
        .hidden = hidden,
        .filters = filters,
        .filter_count = caller_is_admin(caller) ? 1 : 2,
        .also = upload_has_failed,
        .limit = FAILED_UPLOADS_MAX,
    };
    json_auto_t *images = NULL;
    bool more = false;
    int rv = meta_image_list(view, &query, &images, &more);
    for (size_t i = 0; rv == 0 && i < json_array_size(images); i++) {
        const char *id = json_str_or(json_array_get(images, i), "id", "");
        rv = add_fault(caller, view, id, "upload_failed", out);
    }
    return rv;
}

static int add_faults(const struct caller *caller, struct meta_view *view, const json_t *lost,
                      json_t *out)
{
    for (size_t i = 0; i < json_array_size(lost); i++) {
        const char *id = json_string_value(json_array_get(lost, i));
        int rv = add_fault(caller, view, id, "data_lost", out);
        if (rv != 0) {
            return rv;
        }
    }
    int rv = add_failed_uploads(caller, view, false, out);
    return rv != 0 ? rv : add_failed_uploads(caller, view, true, out);
}

static void reply(struct api_req *r, const json_t *lost)
{
    json_auto_t *out =
        json_pack("{s:[],s:b}", "images", "more_lost", json_bool(lost, "more_lost", false));
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = out != NULL
                 ? add_faults(&r->caller, view, json_arr(lost, "images"), json_arr(out, "images"))
                 : TSR_ENOMEM;
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    api_json(r, 200, json_incref(out));
}

void faults_list(struct api_req *r)
{
    api_cluster_ask(r, "images.lost", NULL, reply);
}
