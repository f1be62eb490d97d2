/* In the Image API, an image stays active although its data is lost or out of reach, and one whose
 * upload has failed is queued like a new one. A list cannot ask about each of its images, so this
 * call names them. Clients take every item of `images` for a lasting fault, so the images that are
 * only unavailable have a list of their own.
 *
 * The answer may need every record of the library, so it is made in steps (turns.c). It consists of
 * searches, each of which first finds its records, and then names them. */
#include "api/ui/faults.h"

#include <stdlib.h>
#include <string.h>

#include "api/v1/cluster.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/cluster/data_faults.h"
#include "tessera/image.h"
#include "tessera/image/visible.h"

enum { FAILED_UPLOADS_MAX = 1000, UNAVAILABLE_MAX = 20000 /* as many as the web UI lists */ };

enum { STEP_CANDIDATES = 32, STEP_BYTES = 64 << 10 };

/* These follow one search for each lost manifest. Hidden images have an index of their own. */
enum search {
    SEARCH_UNAVAILABLE,
    SEARCH_UNAVAILABLE_HIDDEN,
    SEARCH_FAILED,
    SEARCH_FAILED_HIDDEN,
    SEARCH_END,
};

struct answer {
    struct api_steps steps;
    const struct caller *caller;
    const char *only; /* the id of the one image that the caller asks about, or NULL */
    struct data_faults faults;
    json_t *out;

    enum search next_search;
    void *next_lost; /* an iterator of `faults.lost` */

    /* The search that runs. */
    struct meta_list *list; /* NULL: it has found all its records */
    struct meta_image_query query;
    struct meta_filter filters[2];
    const char *status, *owner;
    const char *more_key; /* is set in `out` if the list has more than its limit; or NULL */
    struct buf found;     /* of struct meta_text */
    size_t named;         /* how many of these are done */
    int (*name)(struct answer *a, const struct meta_text *record);
};

static int add_found(struct answer *a, const struct meta_text *records, size_t count)
{
    return count > 0 ? buf_append(&a->found, records, count * sizeof(*records)) : 0;
}

static json_t *parse_id(const struct meta_text *record)
{
    static const char *const members[] = {"id", NULL};
    return json_parse_members(record->text, record->size, members);
}

/* An image that the caller does not see is left out. */
static int add_fault(struct answer *a, const char *id, const char *fault)
{
    struct err refusal = {0};
    json_auto_t *image = NULL;
    if (a->only != NULL && strcmp(id, a->only) != 0) {
        return 0;
    }
    int rv = image_find(a->steps.view, a->caller, id, ACT_SHOW, &image, &refusal);
    if (rv != 0) {
        return rv == TSR_EFORBIDDEN || rv == TSR_ENOENT ? 0 : rv;
    }
    json_t *entry = json_pack("{s:s,s:s}", "id", id, "fault", fault);
    return json_array_append_new(json_arr(a->out, "images"), entry) == 0 ? 0 : TSR_ENOMEM;
}

/* --- lost data ------------------------------------------------------------------------------ */

static int name_if_lost(struct answer *a, const struct meta_text *record)
{
    char id[UUID_TEXT + 1];
    bool lost = data_faults_judge(&a->faults, record, id) == DATA_FAULT_LOST;
    return lost ? add_fault(a, id, "data_lost") : 0;
}

static bool note_record(void *arg, const struct meta_text *record)
{
    return add_found(arg, record, 1) == 0;
}

static int search_next_lost(struct answer *a)
{
    const char *manifest = json_object_iter_key(a->next_lost);
    a->next_lost = json_object_iter_next(a->faults.lost, a->next_lost);
    a->name = name_if_lost;
    int rv = meta_manifest_scan(a->steps.view, manifest, note_record, a);
    return rv == 0 && a->found.failed ? TSR_ENOMEM : rv;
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
    json_auto_t *image = parse_id(record);
    json_t *id = json_object_get(image, "id");
    return json_array_append(json_arr(a->out, "unavailable"), id) == 0 ? 0 : TSR_ENOMEM;
}

static int find_if_unavailable(struct answer *a, const char *id)
{
    struct meta_text record;
    int rv = meta_image_text(a->steps.view, id, &record);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    rv = is_unavailable(a, a->steps.view, &record);
    return rv == 1 ? add_found(a, &record, 1) : rv;
}

static int search_unavailable(struct answer *a, bool hidden)
{
    a->name = name_unavailable;
    if (a->only != NULL) {
        return hidden ? 0 : find_if_unavailable(a, a->only);
    }
    if (!a->faults.some_unavailable) {
        return 0;
    }
    a->more_key = "more_unavailable";
    a->query = (struct meta_image_query){
        .project = a->caller->project_id[0] != '\0' ? a->caller->project_id : NULL,
        .admin = caller_is_admin(a->caller),
        .visibility = "all",
        .member_status = "all",
        .hidden = hidden,
        .also = is_unavailable,
        .also_arg = a,
        .limit = UNAVAILABLE_MAX,
    };
    return meta_list_open(a->steps.view, &a->query, &a->list);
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

static int name_failed_upload(struct answer *a, const struct meta_text *record)
{
    json_auto_t *image = parse_id(record);
    return add_fault(a, json_str_or(image, "id", ""), "upload_failed");
}

/* Only an image's owner and administrators learn of its uploads. */
static int search_failed_uploads(struct answer *a, bool hidden)
{
    a->name = name_failed_upload;
    a->status = "queued";
    a->owner = a->caller->project_id;
    a->filters[0] = (struct meta_filter){
        .field = "status", .compare = CMP_EQ, .values = &a->status, .value_count = 1};
    a->filters[1] = (struct meta_filter){
        .field = "owner", .compare = CMP_EQ, .values = &a->owner, .value_count = 1};
    a->query = (struct meta_image_query){
        .admin = true,
        .visibility = "all",
        .hidden = hidden,
        .filters = a->filters,
        .filter_count = caller_is_admin(a->caller) ? 1 : 2,
        .also = upload_has_failed,
        .limit = FAILED_UPLOADS_MAX,
    };
    return meta_list_open(a->steps.view, &a->query, &a->list);
}

/* --- the call ------------------------------------------------------------------------------- */

static int begin_search(struct answer *a)
{
    buf_free(&a->found);
    a->named = 0;
    a->more_key = NULL;
    if (a->next_lost != NULL) {
        return search_next_lost(a);
    }
    enum search search = a->next_search++;
    if (search == SEARCH_UNAVAILABLE || search == SEARCH_UNAVAILABLE_HIDDEN) {
        return search_unavailable(a, search == SEARCH_UNAVAILABLE_HIDDEN);
    }
    return search_failed_uploads(a, search == SEARCH_FAILED_HIDDEN);
}

static void close_list(struct api_steps *steps)
{
    struct answer *a = container_of(steps, struct answer, steps);
    meta_list_close(a->list);
    a->list = NULL;
}

static int continue_list(struct answer *a)
{
    size_t count = 0;
    bool more = false;
    int rv = meta_list_step(a->list, STEP_CANDIDATES, STEP_BYTES);
    if (rv != 0) {
        return rv;
    }
    const struct meta_text *page = meta_list_page(a->list, &count, &more);
    rv = add_found(a, page, count);
    close_list(&a->steps);
    return rv == 0 && more && a->more_key != NULL ? json_set_bool(a->out, a->more_key, true) : rv;
}

static int step(struct api_steps *steps)
{
    struct answer *a = container_of(steps, struct answer, steps);
    const struct meta_text *found = (const void *)a->found.data;
    int rv;
    if (a->list != NULL) {
        rv = continue_list(a);
    } else if (a->named < a->found.size / sizeof(*found)) {
        rv = a->name(a, &found[a->named++]);
    } else if (a->next_search != SEARCH_END) {
        rv = begin_search(a);
    } else {
        return 0;
    }
    return rv != 0 ? rv : TSR_EAGAIN;
}

static void end(struct api_steps *steps, struct api_req *r, int status)
{
    struct answer *a = container_of(steps, struct answer, steps);
    json_auto_t *out = a->out;
    buf_free(&a->found);
    data_faults_free(&a->faults);
    free(a);
    if (r != NULL && status != 0) {
        api_error(r, status, NULL);
    } else if (r != NULL) {
        api_json(r, 200, json_incref(out));
    }
}

static void reply(struct api_req *r, const json_t *result)
{
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    struct answer *a = calloc(1, sizeof(*a));
    if (a == NULL) {
        meta_view_close(view);
        api_error(r, TSR_ENOMEM, NULL);
        return;
    }
    a->steps = (struct api_steps){
        .r = r, .view = view, .step = step, .leave_view = close_list, .end = end};
    a->caller = &r->caller;
    a->only = api_param(r, "image");
    data_faults_read(&a->faults, result);
    a->next_lost = json_object_iter(a->faults.lost);
    a->out = tsr_need(json_pack("{s:[],s:b,s:[],s:b}", "images", "more_lost", a->faults.more_lost,
                                "unavailable", "more_unavailable", false));
    api_steps_start(&a->steps);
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
