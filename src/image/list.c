/* GET /v2/images: from the query to the page. */
#include <stdlib.h>
#include <string.h>

#include "image/query.h"
#include "tessera/base/buf.h"
#include "tessera/model/image_status.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/identity/rules.h"
#include "tessera/image/ceph.h"
#include "tessera/image/pieces.h"
#include "tessera/image/visible.h"
#include "tessera/meta/uploads.h"
#include "tessera/meta/pending.h"

enum {
    STEP_CANDIDATES = 128,  /* a step takes less than a millisecond, ... */
    STEP_BYTES = 256 << 10, /* ... even if records are long */
    /* a page of long images is shorter, and `next` says where it continues */
    PAGE_BYTES_MAX = 4 << 20,
};

struct image_listing {
    struct meta_view *view;
    struct query q;
    struct meta_image_query meta; /* the query of q, with the caller */
    const struct image_param *params;
    size_t count;
    struct meta_list *list; /* NULL: nothing can match */
    bool found;             /* the list is complete, and the page is being written */
    size_t shown;           /* how many of its images are written */
    struct buf text;
    struct caller caller;
    bool ruled;   /* the operator's rules decide about each image */
    bool uploads; /* some image has an upload in pieces, which may be a stream */
    struct query_unfinished unfinished;
};

static int id_of(const struct meta_text *record, char id[64])
{
    struct json_member m;
    size_t at = 0;
    while (json_member_next(record->text, record->size, &at, &m)) {
        if (json_member_is(&m, "id", 2)) {
            return json_member_plain(&m, id, 64) ? 0 : TSR_ECORRUPT;
        }
    }
    return TSR_ECORRUPT;
}

/* --- the operator's rules --------------------------------------------------------------------- */

/* Whether the caller may see the image by its id: 1, 0, or an error. No filter may reveal
 * properties that the caller may not see. */
static int is_allowed(void *arg, struct meta_view *view, const struct meta_text *record)
{
    const struct image_listing *l = arg;
    struct err err = {0};
    json_auto_t *image = NULL;
    char id[64];
    int rv = id_of(record, id);
    if (rv == 0) {
        rv = image_find(view, &l->caller, id, ACT_SHOW, &image, &err);
    }
    bool seen = rv == 0;
    for (size_t i = 0; seen && i < l->q.meta.filter_count; i++) {
        const char *field = l->q.meta.filters[i].field;
        seen = !str_starts(field, "prop:") ||
               property_allowed(l->caller.properties, PROPERTY_READ, field + 5, &l->caller, image);
    }
    return rv == 0 || rv == TSR_ENOENT || rv == TSR_EFORBIDDEN ? seen : rv;
}

/* Whether each image has to be asked about, which costs far more than the listing. */
static bool has_rules(const struct image_listing *l)
{
    bool properties = false;
    for (size_t i = 0; l->caller.properties != NULL && i < l->q.meta.filter_count; i++) {
        properties = properties || str_starts(l->q.meta.filters[i].field, "prop:");
    }
    return properties || !image_visible_without_policy(&l->caller);
}

static bool is_pending(struct meta_view *view, const struct meta_text *record)
{
    char id[64];
    return pending_any(view) && (id_of(record, id) != 0 || pending_names_image(view, id));
}

/* Whether the marker is an image that a rule hides. */
static bool marker_hidden(const struct image_listing *l, struct meta_view *view)
{
    struct meta_text text;
    const char *id = l->meta.marker;
    return id != NULL && meta_image_text(view, id, &text) == 0 &&
           image_visible(view, &l->caller, id) == 0;
}

/* --- images that a project was given ---------------------------------------------------------- */

/* 1, 0, or an error. The list shows no member that a request for that member would hide. */
static int is_offered(const struct image_listing *l, const struct meta_text *record)
{
    struct err refusal = {0};
    json_auto_t *stored = NULL, *seen = NULL;
    char id[64];
    int rv = id_of(record, id);
    if (rv == 0) { /* most images end here, without being parsed */
        rv = meta_member_get(l->view, id, l->q.member, &stored);
    }
    if (rv == 0) {
        rv = image_member_get(l->view, &l->caller, id, l->q.member, &seen, &refusal);
    }
    if (rv != 0) {
        return rv == TSR_ENOENT || rv == TSR_EFORBIDDEN ? 0 : rv;
    }
    return strcmp(l->q.member_status, "all") == 0 ||
           strcmp(l->q.member_status, json_str_or(seen, "status", "")) == 0;
}

/* --- images that a cache uploads -------------------------------------------------------------- */

static bool note_upload(void *arg, const struct meta_text *upload)
{
    (void)upload;
    ((struct image_listing *)arg)->uploads = true;
    return false;
}

/* The search spares most records from being read member by member. */
static bool is_queued(const struct meta_text *record)
{
    static const char status[] = "\"status\":\"queued\"";
    struct json_member m;
    char name[16];
    if (memmem(record->text, record->size, status, sizeof(status) - 1) == NULL) {
        return false;
    }
    for (size_t at = 0; json_member_next(record->text, record->size, &at, &m);) {
        if (json_member_is(&m, "status", 6)) {
            return json_member_plain(&m, name, sizeof(name)) &&
                   image_status_find(name) == IMAGE_QUEUED;
        }
    }
    return false;
}

/* 1, 0, or an error. */
static int is_streamed(const struct image_listing *l, const struct meta_text *record)
{
    char id[64];
    int rv = id_of(record, id);
    return rv != 0 ? rv : image_pieces_stream_runs(l->view, id);
}

/* What the indexes cannot decide: 1, 0, or an error. */
static int is_wanted(void *arg, struct meta_view *view, const struct meta_text *record)
{
    const struct image_listing *l = arg;
    const struct query_unfinished *u = &l->unfinished;
    int offered = l->q.member != NULL ? is_offered(l, record) : 1;
    if (offered != 1) {
        return offered;
    }
    if (u->differ && is_queued(record)) {
        int streamed = is_streamed(l, record);
        if (streamed < 0 || !(streamed == 1 ? u->saving : u->queued)) {
            return streamed < 0 ? streamed : 0;
        }
    }
    return l->ruled || is_pending(view, record) ? is_allowed(arg, view, record) : 1;
}

/* Without any upload, a list does no further work for streams. */
static int look_for_uploads(struct image_listing *l)
{
    int rv = meta_upload_scan(l->view, NULL, note_upload, l);
    if (rv != 0 && rv != TSR_ECORRUPT) { /* a damaged upload does not keep images from a list */
        return rv;
    }
    l->uploads = l->uploads || rv != 0;
    return l->uploads ? query_admit_queued(&l->q, &l->unfinished) : 0;
}

/* --- opening ---------------------------------------------------------------------------------- */

/* Even a page without images checks its marker. */
static int open_list(struct image_listing *l, struct meta_view *view, const struct caller *caller,
                     struct err *err)
{
    int rv = look_for_uploads(l);
    if (rv != 0) {
        return rv;
    }
    l->meta = l->q.meta;
    l->meta.project = caller->project_id[0] != '\0' ? caller->project_id : NULL;
    l->meta.admin = caller_is_admin(caller);
    l->meta.shares_ended = caller->shares_ended;
    l->meta.public_domain =
        caller->public_in_domain && !l->meta.admin ? l->caller.project_domain_id : NULL;
    l->meta.limit = l->meta.limit > 0 ? l->meta.limit : 1;
    l->ruled = has_rules(l);
    bool asks = l->ruled || l->unfinished.differ || l->q.member != NULL || pending_any(view);
    l->meta.also = asks ? is_wanted : NULL;
    l->meta.also_arg = l;
    rv = l->ruled && marker_hidden(l, view) ? TSR_EINVAL : meta_list_open(view, &l->meta, &l->list);
    if (rv == TSR_EINVAL) {
        (void)err_set(err, rv, "Invalid marker. Image could not be found.");
        if (err != NULL && l->meta.marker != NULL) { /* a host that lags may only lack that image */
            (void)str_copy(err->id, sizeof(err->id), l->meta.marker);
        }
    }
    return rv;
}

int image_listing_open(struct meta_view *view, const struct caller *caller,
                       const struct image_param *params, size_t count, size_t limit_default,
                       size_t limit_max, struct image_listing **out, struct err *err)
{
    struct image_listing *l = calloc(1, sizeof(*l));
    if (l == NULL) {
        return TSR_ENOMEM;
    }
    l->view = view;
    l->params = params;
    l->count = count;
    l->caller = *caller;
    int rv = policy_image(caller, ACT_LIST, NULL, false, err);
    if (rv == 0) {
        rv = query_parse(&l->q, params, count, limit_default, limit_max, err);
    }
    if (rv == 0 && !l->q.nothing) {
        rv = open_list(l, view, caller, err);
    }
    if (rv != 0) {
        image_listing_close(l);
        return rv;
    }
    *out = l;
    return 0;
}

void image_listing_close(struct image_listing *l)
{
    if (l != NULL) {
        meta_list_close(l->list);
        buf_free(&l->text);
        query_free(&l->q);
        free(l);
    }
}

/* --- the page ------------------------------------------------------------------------------- */

/* ,"name":"<link>" */
static int link_add(struct buf *out, const char *name, char *link)
{
    json_auto_t *value = link != NULL ? json_string(link) : NULL;
    char_auto_t *text = value != NULL ? json_text(value, NULL) : NULL;
    int rv = text != NULL ? buf_printf(out, ",\"%s\":%s", name, text) : TSR_ENOMEM;
    free(link);
    return rv;
}

static int write_image(struct image_listing *l, const struct meta_text *record,
                       const struct image_shown *face, const char *store)
{
    char id[64] = "";
    int rv = face->ceph_pool != NULL ? id_of(record, id) : 0;
    return rv != 0 ? rv : ceph_render_seen(face, l->view, &l->caller, id, record, store, &l->text);
}

static int write_listed(struct image_listing *l, const struct meta_text *record,
                        const struct image_shown *face, const char *store)
{
    int streamed = l->uploads && is_queued(record) ? is_streamed(l, record) : 0;
    if (streamed <= 0) {
        return streamed < 0 ? streamed : write_image(l, record, face, store);
    }
    json_auto_t *image = json_parse(record->text, record->size);
    if (image == NULL || json_set_str(image, "status", image_status_name(IMAGE_SAVING)) != 0) {
        return TSR_ENOMEM;
    }
    size_t size = 0;
    char_auto_t *text = json_text(image, &size);
    return text == NULL ? TSR_ENOMEM : write_image(l, &(struct meta_text){text, size}, face, store);
}

/* Writes images until the limit of a step is reached. TSR_EAGAIN: there are more. */
static int write_images(struct image_listing *l, const struct meta_text *records, size_t count,
                        const struct image_shown *face, const char *store)
{
    struct buf *out = &l->text;
    size_t enough = out->size + STEP_BYTES;
    while (l->shown < count && out->size < PAGE_BYTES_MAX) {
        if (out->size >= enough) {
            return TSR_EAGAIN;
        }
        (void)buf_append_str(out, l->shown == 0 ? "{\"images\":[" : ",");
        int rv = write_listed(l, &records[l->shown++], face, store);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static int write_end(const struct image_listing *l, const struct meta_text *records, bool more,
                     struct buf *out)
{
    char last[64];
    (void)buf_append_str(out, l->shown == 0 ? "{\"images\":[" : "");
    int rv = buf_append_str(out, "],\"schema\":\"/v2/schemas/images\"");
    if (rv != 0) {
        return rv;
    }
    rv = link_add(out, "first", query_link(l->params, l->count, NULL));
    if (rv != 0) {
        return rv;
    }
    if (more && l->shown > 0) {
        rv = id_of(&records[l->shown - 1], last);
        if (rv != 0) {
            return rv;
        }
        rv = link_add(out, "next", query_link(l->params, l->count, last));
        if (rv != 0) {
            return rv;
        }
    }
    (void)buf_append(out, "}", 1);
    return out->failed ? TSR_ENOMEM : 0;
}

int image_listing_step(struct image_listing *l, const struct image_shown *shown, const char *store,
                       struct buf *out)
{
    const struct meta_text *records = NULL;
    size_t count = 0;
    bool more = false;
    if (l->list != NULL && !l->found) {
        int rv = meta_list_step(l->list, STEP_CANDIDATES, STEP_BYTES);
        if (rv != 0) {
            return rv;
        }
    }
    l->found = true;
    if (l->list != NULL) {
        records = meta_list_page(l->list, &count, &more);
    }
    count = count < l->q.meta.limit ? count : l->q.meta.limit;
    int rv = write_images(l, records, count, shown, store);
    if (rv != 0) {
        return rv;
    }
    rv = write_end(l, records, more || l->shown < count, &l->text);
    if (rv == 0) {
        *out = l->text;
        l->text = (struct buf){0};
    }
    return rv;
}

int image_list(struct meta_view *view, const struct caller *caller,
               const struct image_param *params, size_t count, size_t limit_default,
               size_t limit_max, json_t **page_out, struct err *err)
{
    const struct image_shown shown = {0};
    struct image_listing *l = NULL;
    buf_auto_t text = {0};
    int rv = image_listing_open(view, caller, params, count, limit_default, limit_max, &l, err);
    if (rv != 0) {
        return rv;
    }
    do {
        rv = image_listing_step(l, &shown, NULL, &text);
    } while (rv == TSR_EAGAIN);
    if (rv == 0 && (*page_out = json_parse(text.data, text.size)) == NULL) {
        rv = TSR_ENOMEM;
    }
    image_listing_close(l);
    return rv;
}
