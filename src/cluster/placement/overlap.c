/* A drain is refused at its start if the other hosts have no room, and the leader judges that by
 * the records. But no record says that two images have chunks in common, as an image and its next
 * version do. So before the leader refuses, it asks the hosts.
 *
 * A host with the image names a page of its chunks, and each host that could take the image says
 * how much room these take on its disks. The best answer counts. A chunk that the image repeats
 * counts once, as it does in the record. A host that does not answer counts as one that has
 * nothing, and is not asked again.
 *
 * Invariant: exactly one call is open until the callback runs. */
#include "cluster/placement/overlap.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/holdings.h"
#include "tessera/base/id_set.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "cluster/calls.h"

enum { SEARCH_MS = 2500, CALL_MS = 1500 };
_Static_assert((int)(SEARCH_MS + CALL_MS) < (int)CALLS_PASSED_ON_MS,
               "the asking host must still wait");

_Static_assert(CLUSTER_HOSTS_MAX <= 64, "a set of hosts has one bit for each");

/* --- which images --------------------------------------------------------------------------- */

static struct overlap_image describe(const struct plan *plan, const struct plan_record *record)
{
    const struct plan_image *image = &record->image;
    struct overlap_image out = {.size = image->size};
    (void)str_copy(out.manifest, sizeof(out.manifest), record->manifest);
    for (size_t i = 0; i < plan->count && i < CLUSTER_HOSTS_MAX; i++) {
        const struct plan_host *h = &plan->hosts[i];
        bool has = false;
        for (size_t k = 0; k < image->count; k++) {
            has = has || (image->copies[k].host == h->id && image->copies[k].present);
        }
        if (has && h->readable) {
            out.source = h->id;
        } else if (!has && h->up && !h->leaving && !h->closed) {
            out.takers |= UINT64_C(1) << i;
        }
    }
    return out;
}

void overlap_add(struct overlap_images *images, const struct plan *plan,
                 const struct plan_record *record)
{
    bool full = images->count == OVERLAP_IMAGES_MAX;
    if (full && record->image.size <= images->at[OVERLAP_IMAGES_MAX - 1].size) {
        return;
    }
    struct overlap_image image = describe(plan, record);
    if (image.source == 0 || image.takers == 0) {
        return;
    }
    images->count += !full;
    size_t at = images->count - 1;
    for (; at > 0 && images->at[at - 1].size < image.size; at--) {
        images->at[at] = images->at[at - 1];
    }
    images->at[at] = image;
}

bool overlap_has_taker(const struct overlap_images *images, size_t host)
{
    uint64_t takers = 0;
    for (size_t i = 0; i < images->count; i++) {
        takers |= images->at[i].takers;
    }
    return host < CLUSTER_HOSTS_MAX && (takers >> host & 1) != 0;
}

/* --- the search ----------------------------------------------------------------------------- */

struct overlap_search {
    const struct plan *plan;
    const struct overlap_image *image, *end;
    int64_t missing; /* the bytes that are still to be found */
    uint64_t until_ms, silent;
    overlap_cb cb;
    void *arg;
    struct id_set named; /* the chunks of the present image so far */
    /* the present page */
    json_t *ids;
    int64_t from, next, most_used;
    uint64_t unasked, asked;
};

static void ask_takers(struct cluster *c, struct overlap_search *s);

static json_t *without_repeats(struct overlap_search *s, const json_t *ids)
{
    json_t *out = tsr_need(json_array());
    for (size_t i = 0; i < json_array_size(ids); i++) {
        const char *hex = json_string_value(json_array_get(ids, i));
        struct chunk_id id;
        if (hex != NULL && hex_decode(hex, strlen(hex), id.bytes, sizeof(id.bytes)) == 0 &&
            !id_set_has(&s->named, &id) && id_set_add(&s->named, &id) == 0) {
            (void)json_array_append(out, json_array_get(ids, i));
        }
    }
    return out;
}

static void listed(struct cluster *c, void *arg, int status, json_t *result)
{
    struct overlap_search *s = arg;
    const json_t *page = status == 0 ? result : NULL;
    s->ids = without_repeats(s, json_arr(page, "ids"));
    s->next = json_arr(page, "ids") != NULL ? json_int(page, "next", 0) : 0;
    s->unasked = json_array_size(s->ids) > 0 ? s->image->takers & ~s->silent : 0;
    s->most_used = 0;
    ask_takers(c, s);
}

static bool is_late(struct cluster *c, const struct overlap_search *s)
{
    return c->closing || cluster_now(c) >= s->until_ms;
}

static void ask_source(struct cluster *c, struct overlap_search *s)
{
    if (s->missing <= 0 || s->image == s->end || is_late(c, s)) {
        s->cb(s->arg, s->missing <= 0);
        id_set_clear(&s->named);
        free(s);
        return;
    }
    holdings_ask(c, s->image->source, "replica.check",
                 json_pack("{s:s,s:I,s:b,s:b,s:b}", "manifest", s->image->manifest, "from",
                           (json_int_t)s->from, "quick", true, "list", true, "many", true),
                 CALL_MS, listed, s);
}

static void counted(struct cluster *c, void *arg, int status, json_t *result)
{
    struct overlap_search *s = arg;
    int64_t used = status == 0 ? json_int(result, "used_bytes", -1) : -1;
    if (used < 0) {
        s->silent |= s->asked;
    } else if (used > s->most_used) {
        s->most_used = used;
    }
    ask_takers(c, s);
}

static void end_page(struct cluster *c, struct overlap_search *s)
{
    bool was_last = s->next <= s->from;
    json_decref(s->ids);
    s->missing -= s->most_used;
    s->from = was_last ? 0 : s->next;
    if (was_last) {
        s->image++;
        id_set_clear(&s->named);
    }
    ask_source(c, s);
}

static void ask_takers(struct cluster *c, struct overlap_search *s)
{
    if (s->unasked == 0 || is_late(c, s)) {
        end_page(c, s);
        return;
    }
    int host = __builtin_ctzll(s->unasked);
    s->asked = UINT64_C(1) << host;
    s->unasked &= ~s->asked;
    holdings_ask(
        c, s->plan->hosts[host].id, "replica.check",
        json_pack("{s:s,s:b,s:O}", "manifest", s->image->manifest, "quick", true, "used", s->ids),
        CALL_MS, counted, s);
}

void overlap_find(struct cluster *c, const struct overlap_images *images, const struct plan *plan,
                  struct stored_bytes bytes, overlap_cb cb, void *arg)
{
    struct overlap_search *s = tsr_need(calloc(1, sizeof(*s)));
    *s = (struct overlap_search){.plan = plan,
                                 .image = images->at,
                                 .end = images->at + images->count,
                                 .missing = bytes.n > 0 ? bytes.n : 1,
                                 .until_ms = cluster_now(c) + SEARCH_MS,
                                 .cb = cb,
                                 .arg = arg};
    ask_source(c, s);
}
