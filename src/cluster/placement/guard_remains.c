/* An image that is whole nowhere still needs a host that has chunks of it which the others lack.
 *
 * A host with the manifest names a few chunks. The other hosts read those that they have. If the
 * host in question can read one of the rest, or cannot be asked, it is needed. */
#include "cluster/placement/guard_check.h"

#include <string.h>

#include "cluster/holdings.h"

static uint64_t own_set(const struct guard_check *k)
{
    return k->own >= 0 ? guard_bit((size_t)k->own) : 0;
}

/* The host that was asked gave no usable answer, so this check does not ask it again. */
static void note_silent(struct guard_check *k)
{
    k->usable &= ~guard_bit((size_t)k->remains.asked);
    k->own = k->remains.asked == k->own ? -1 : k->own;
}

/* Whether the subject has answered that one of its disks has failed. Its report may not say so
 * yet. */
static bool is_blind(const struct guard_check *k, const json_t *answer)
{
    return k->remains.asked == k->own && json_bool(answer, "failed_disk", false);
}

static void listed(struct cluster *c, void *arg, int status, json_t *result)
{
    struct guard_check *k = arg;
    struct guard_remains *r = &k->remains;
    json_t *ids = status == 0 ? json_object_get(result, "ids") : NULL;
    (void)c;
    r->next = json_int(result, "next", -1);
    if (is_blind(k, result)) {
        r->stage = REMAINS_NEEDED;
    } else if (json_is_array(ids) && (r->next == 0 || r->next > r->from)) {
        r->ids = json_incref(ids);
        r->stage = REMAINS_OTHERS;
        r->unasked = k->images[k->settled].listed;
    } else if (!json_is_null(ids)) {
        note_silent(k);
    }
    guard_check_answered(k);
}

/* A host has read the chunks that are still in question. Those that another host has are struck
 * from the list. If the subject has one of the remaining ones, it is needed. If it has none, nobody
 * has them. */
static void chunks_read(struct cluster *c, void *arg, int status, json_t *result)
{
    struct guard_check *k = arg;
    struct guard_remains *r = &k->remains;
    const char *states = status == 0 ? json_str(result, "states") : NULL;
    (void)c;
    if (states == NULL || strlen(states) != json_array_size(r->ids)) {
        note_silent(k);
    } else if (r->stage == REMAINS_OWN &&
               (strchr(states, HOLDING_WHOLE) != NULL || is_blind(k, result))) {
        r->stage = REMAINS_NEEDED;
    } else {
        for (size_t i = strlen(states); i-- > 0;) {
            if (r->stage == REMAINS_OWN || states[i] == HOLDING_WHOLE) {
                (void)json_array_remove(r->ids, i);
            }
        }
        k->relied_on |= r->stage == REMAINS_OWN ? 0 : guard_bit((size_t)r->asked);
    }
    guard_check_answered(k);
}

/* Asks the next of the hosts in @among. Returns false if none is left. */
static bool ask_next(struct guard_check *k, const struct guard_image *image, uint64_t among)
{
    struct guard_remains *r = &k->remains;
    size_t host = 0;
    while (host < k->host_count && (r->unasked & among & guard_bit(host)) == 0) {
        host++;
    }
    if (host == k->host_count) {
        return false;
    }
    r->unasked &= ~guard_bit(host);
    r->asked = (int)host;
    k->open++;
    json_t *args =
        json_pack("{s:s,s:I,s:b,s:b,s:O*}", "manifest", image->manifest, "from",
                  (json_int_t)r->from, "quick", 1, "list", r->ids == NULL, "ids", r->ids);
    holdings_ask(k->c, k->hosts[host].id, "replica.check", args, GUARD_READ_MS,
                 r->ids == NULL ? listed : chunks_read, k);
    return true;
}

static enum guard_finding end(struct guard_remains *r, enum guard_finding finding)
{
    json_decref(r->ids);
    *r = (struct guard_remains){.stage = REMAINS_IDLE};
    return finding;
}

enum guard_finding guard_remains_step(struct guard_check *k, const struct guard_image *image)
{
    struct guard_remains *r = &k->remains;
    bool page_done = r->ids != NULL && json_array_size(r->ids) == 0;
    if (r->stage == REMAINS_NEEDED) {
        return end(r, FINDING_NEEDED);
    }
    if (page_done && r->next == 0) {
        return end(r, r->gap ? FINDING_INCOMPLETE : FINDING_SCATTERED);
    }
    if (r->stage == REMAINS_IDLE || page_done) {
        json_decref(r->ids);
        *r = (struct guard_remains){.stage = REMAINS_LISTING,
                                    .from = r->next,
                                    .gap = r->gap,
                                    .unasked = image->listed | own_set(k)};
    }
    if (r->stage == REMAINS_LISTING) {
        /* If certainly no host has the manifest, no chunk can be of use. */
        bool certain = k->own >= 0 && (image->listed & ~k->usable) == 0;
        return ask_next(k, image, k->usable | own_set(k))
                   ? FINDING_OPEN
                   : end(r, certain ? FINDING_INCOMPLETE : FINDING_NEEDED);
    }
    if (r->stage == REMAINS_OTHERS && ask_next(k, image, k->usable)) {
        return FINDING_OPEN;
    }
    r->stage = REMAINS_OWN;
    r->unasked = own_set(k);
    r->gap = true; /* unless the host has these chunks, and then it is needed */
    return ask_next(k, image, own_set(k)) ? FINDING_OPEN : end(r, FINDING_NEEDED);
}
