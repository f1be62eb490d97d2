/* Finds images that Tessera would refuse for their data or their members, before they are created.
 * It reads only the parts of the data that matter. Stores that send no parts (rbd, swift, s3) are
 * read from the beginning to the last such part. */
#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/data.h"
#include "agents/copy/migrate/state.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/client/retry.h"
#include "tessera/inspect.h"

enum { PART = 256 * 1024 };
/* Only a plan reads more of an image than this. In a run, the upload inspects the rest. */
enum { RUN_BYTES = 16 * 1024 * 1024 };

struct reading {
    struct site_link *source;
    const char *id;
    struct inspect *inspect;
    struct checksum_state sum; /* of a reply that has all data */
    uint64_t size;             /* UINT64_MAX: unknown */
    uint64_t inspected;        /* the offset up to which data was inspected or skipped */
    uint64_t at;               /* the offset of the reply's next byte */
    int64_t budget;            /* how many more bytes may be read */
    bool all, framed;          /* the reply has all data; its head says how it ends */
    struct err refusal;
};

/* --- reading -------------------------------------------------------------------------------- */

static bool wants_more(const struct reading *r)
{
    return r->size == UINT64_MAX || inspect_wants(r->inspect, r->size) < r->size;
}

static void take_head(void *arg, const struct http_client_reply *reply)
{
    struct reading *r = arg;
    char value[64];
    int64_t length;
    r->all = reply->status == 200;
    r->at = r->all ? 0 : r->inspected;
    r->framed = (http_client_header(reply, "Content-Length", value, sizeof(value)) &&
                 str_to_i64(value, 0, INT64_MAX, &length) == 0) ||
                http_client_header(reply, "Transfer-Encoding", value, sizeof(value));
}

static int take_piece(void *arg, const void *data, size_t size)
{
    struct reading *r = arg;
    r->at += size;
    r->budget -= (int64_t)size;
    if (r->all) {
        checksum_add(&r->sum, data, size);
    }
    if (r->at > r->inspected) {
        size_t fresh = (size_t)(r->at - r->inspected);
        r->inspected = r->at;
        if (inspect_write(r->inspect, (const char *)data + size - fresh, fresh, &r->refusal) != 0) {
            return TSR_ECANCELED;
        }
    }
    bool enough = r->budget <= 0 || !wants_more(r);
    return r->all && enough && r->at != r->size ? TSR_ECANCELED : 0;
}

/* Asks for the next part, or for all data. Returns as data_get. */
static int read_next(struct reading *r, bool part, struct err *err)
{
    char range[64];
    const char *headers[] = {range};
    struct http_client_request request = {.head = take_head,
                                          .write_body = take_piece,
                                          .arg = r,
                                          .headers = headers,
                                          .header_count = part ? 1 : 0,
                                          .read_size = -1};
    uint64_t from = r->inspected, to = r->size - from > PART ? from + PART : r->size;
    (void)snprintf(range, sizeof(range), "Range: bytes=%llu-%llu", (unsigned long long)from,
                   (unsigned long long)to - 1);
    int status = data_get(r->source, r->id, &request, err);
    return status == 206 && r->inspected == from
               ? err_set(err, TSR_EEOF, "Glance has less data than it reports")
               : status;
}

/* Reads at least once, which shows that Glance has the data. */
static int read_wanted(struct reading *r, struct err *err)
{
    bool parts = r->size != UINT64_MAX;
    int status = read_next(r, parts, err);
    while (parts && status == 206 && r->budget > 0 && wants_more(r)) {
        r->inspected = inspect_wants(r->inspect, r->size);
        inspect_skip(r->inspect, r->inspected);
        status = read_next(r, true, err);
    }
    if (parts && status >= 400 && !retry_is_busy(status)) {
        status = read_next(r, false, err);
    }
    if (status == 200) {
        r->size = r->at;
        return data_check(&r->sum, r->framed, err);
    }
    return status == 206 || status == TSR_ECANCELED ? 0 : err->code;
}

/* --- deciding ------------------------------------------------------------------------------- */

/* Applies the same rules as an upload (image/upload/inspection.c). */
static struct inspect *inspect_for(const struct rules *rules, const json_t *image)
{
    struct inspect *i =
        tsr_need(inspect_new(json_str(image, "disk_format"), json_str(image, "container_format")));
    if (rules->raw_strict) {
        inspect_raw_strict(i);
    }
    if (rules->keeps_odd) {
        inspect_keep_odd(i);
    }
    if (rules->nova_strict && !rules->keeps_odd) {
        inspect_nova_strict(i);
    }
    if (!rules->allow_cut_off) {
        inspect_refuse_cut_off(i);
    }
    if (json_object_get(image, "block_device_mapping") != NULL ||
        strcmp(json_str_or(image, "image_type", ""), "snapshot") == 0) {
        inspect_may_be_empty(i);
    }
    return i;
}

static int judge_data(struct worker *w, struct item *i, const json_t *image, struct err *err)
{
    const struct rules *rules = &w->m->rules;
    int64_t virtual_size;
    struct reading r = {.source = &w->source,
                        .id = i->id,
                        .inspect = inspect_for(rules, image),
                        .size = (uint64_t)json_int(image, "size", -1),
                        .budget = w->m->plan ? INT64_MAX : RUN_BYTES};
    int rv = checksum_init(&r.sum, image, err);
    if (rv == 0) {
        rv = r.size > 0 ? read_wanted(&r, err) : data_check(&r.sum, true, err);
    }
    if (rv == 0 && r.refusal.code == 0 && !wants_more(&r)) {
        i->size = (int64_t)r.size;
        (void)inspect_finish(r.inspect, r.size, &virtual_size, &r.refusal);
    }
    if (r.refusal.code != 0) {
        *err = r.refusal;
        rv = err->code;
    } else if (rv == 0 && i->size > rules->size_cap) {
        rv = err_set(err, TSR_ETOOBIG, "The image is larger than the limit of %lld bytes.",
                     (long long)rules->size_cap);
    }
    i->odd = inspect_verdict(r.inspect)->cut_off ? "its end is missing" : inspect_nova(r.inspect);
    i->data_seen = rv == 0 && r.inspected > 0;
    checksum_free(&r.sum);
    inspect_free(r.inspect);
    return rv;
}

/* Whether another attempt would fail, too. */
static bool is_final(int code)
{
    return code == TSR_EMEDIA || code == TSR_ETOOBIG || code == TSR_ENOENT ||
           code == TSR_EFORBIDDEN || code == TSR_EUNAUTHORIZED;
}

static int judge_listed(struct worker *w, struct item *i, struct err *err)
{
    json_auto_t *image = json_parse(i->listed, strlen(i->listed));
    return json_str(image, "disk_format") == NULL || json_str(image, "container_format") == NULL
               ? err_set(err, TSR_EMEDIA, "it has data, but no disk_format or container_format")
               : judge_data(w, i, image, err);
}

static int judge_members(struct worker *w, const char *id, struct err *err)
{
    int64_t most = w->m->rules.members;
    json_auto_t *members = NULL;
    if (most < 0) {
        return 0;
    }
    int rv = state_read_members(&w->source, id, &members, err);
    if (rv == 0 && json_object_size(members) > (size_t)most) {
        return err_set(err, TSR_ETOOBIG, "it has %zu members, and Tessera allows %lld",
                       json_object_size(members), (long long)most);
    }
    return rv;
}

static int judge_image(struct worker *w, struct item *i, struct err *err)
{
    if (i->step == STEP_CHANGED || (i->step == STEP_SAME && i->shared && w->m->plan)) {
        int rv = migration_compare(w, i, err);
        return rv == TSR_ECONFLICT && i->conflict != MERGE_OWNER ? 0 : rv;
    }
    return i->step != STEP_SAME && i->listed != NULL ? judge_listed(w, i, err) : 0;
}

int migration_judge(struct worker *w, struct item *i, struct err *err)
{
    int rv = judge_image(w, i, err);
    if (rv == 0 && w->m->plan && i->shared && i->step != STEP_KEPT) {
        rv = judge_members(w, i->id, err);
    }
    if (rv == 0 || is_final(rv)) {
        return rv;
    }
    migration_stop_without_source(w);
    return w->m->plan ? rv : 0;
}
