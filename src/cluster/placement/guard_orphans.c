/* After a restore, a host may have the only copy of data that belongs to no image (../orphans.c),
 * or of an image that the backup places elsewhere. No record names such data, so the host lists it,
 * a page at a time. guard_check.c then asks all other hosts for each item. */
#include <string.h>

#include "cluster/holdings.h"
#include "cluster/placement/guard_check.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

/* Otherwise the hosts delete orphans by themselves, and nobody misses them. */
static int are_kept(struct cluster *c, bool *out)
{
    struct meta_view *view = NULL;
    json_t *keep = NULL;
    int rv = meta_view_open(c->o.meta, &view);
    if (rv == 0) {
        rv = meta_dir_get(view, "orphans", "keep", &keep);
        meta_view_close(view);
    }
    json_decref(keep);
    *out = rv == 0;
    return rv == TSR_ENOENT ? 0 : rv;
}

static void next_subject(struct guard_orphans *o)
{
    o->subject++;
    o->after[0] = '\0';
}

/* Hosts that stop together may have the same orphan, which counts once. */
static void add_orphan(struct guard_check *k, const json_t *item)
{
    struct guard_orphans *o = &k->orphans;
    const char *manifest = json_str_or(item, "manifest", "");
    struct guard_image image = {
        .unrecorded = true, .orphan_bytes = json_int(item, "size", 0), .unasked = k->usable};
    if (strlen(manifest) != sizeof(o->after) - 1 || strcmp(manifest, o->after) <= 0) {
        return;
    }
    (void)str_copy(o->after, sizeof(o->after), manifest);
    if (json_object_get(o->listed, manifest) != NULL) {
        return;
    }
    if (o->subject + 1 < k->subjects.count) {
        o->listed = o->listed != NULL ? o->listed : json_object();
        tsr_assert(json_object_set_new(o->listed, manifest, json_true()) == 0);
    }
    (void)str_copy(image.id, sizeof(image.id), json_str_or(item, "image", ""));
    (void)str_copy(image.manifest, sizeof(image.manifest), manifest);
    k->images[k->image_count++] = image;
}

static void page_listed(struct cluster *c, void *arg, int status, json_t *result)
{
    struct guard_check *k = arg;
    struct guard_orphans *o = &k->orphans;
    const json_t *page = json_arr(result, "manifests");
    char before[sizeof(o->after)];
    (void)c;
    memcpy(before, o->after, sizeof(before));
    if (status != 0 || json_bool(result, "stale", false)) {
        k->result.orphans_unknown = true;
    } else if (page == NULL) { /* an older host only counts them, so no other one can be asked */
        k->result.orphans += json_int(result, "count", 0);
        k->result.orphan_bytes += json_int(result, "bytes", 0);
    } else {
        for (size_t i = 0; i < json_array_size(page) && i < GUARD_PAGE; i++) {
            add_orphan(k, json_array_get(page, i));
        }
    }
    if (strcmp(before, o->after) == 0) {
        next_subject(o);
    }
    guard_check_answered(k);
}

int guard_orphans_step(struct guard_check *k)
{
    struct guard_orphans *o = &k->orphans;
    bool kept = false;
    int rv = are_kept(k->c, &kept);
    k->image_count = k->settled = 0;
    for (; kept && o->subject < k->subjects.count; next_subject(o)) {
        uint64_t host = k->subjects.ids[o->subject];
        int at = guard_host_index(k->hosts, k->host_count, host);
        if (at < 0 || (k->idle & guard_bit(o->subject)) != 0) {
            continue;
        }
        if (!k->hosts[at].readable) {
            k->result.orphans_unknown = true;
            continue;
        }
        k->open++;
        holdings_ask(k->c, host, "orphans.list",
                     json_pack("{s:s,s:b}", "after", o->after, "unrecorded", true),
                     k->kind == GUARD_STOP ? GUARD_QUICK_MS : GUARD_READ_MS, page_listed, k);
        return TSR_EAGAIN;
    }
    json_decref(o->listed);
    o->listed = NULL;
    return rv;
}

void guard_show_orphans(const struct guard_result *result, json_t *out)
{
    json_set_int(out, "orphans", result->orphans);
    json_set_int(out, "orphan_bytes", result->orphan_bytes);
    json_set_bool(out, "orphans_unknown", result->orphans_unknown);
}
