/* Few checks read at a time, and each of them holds a slot. One that waits has none, so abandoned
 * uploads, of which there may be many, keep nobody else's from being checked ahead.
 *
 * A check may take hours, even if its upload took seconds, because zeros must be hashed too. So the
 * slots are shared among projects (base/share.h). A check ahead of its seal waits for its client,
 * so it also needs one of fewer places, and half of the slots are left to sealed uploads.
 *
 * One loop writes the slots, and all can read them. */
#include <stdlib.h>
#include <string.h>

#include "image/pieces/pieces.h"
#include "tessera/base/assert.h"
#include "tessera/base/share.h"
#include "tessera/base/str.h"

/* What a lone project gets, and what all can have ahead. */
enum { LONE = 8, LONE_AHEAD = 4, AHEAD_MAX = IMAGE_CHECKS_MAX / 2 };
enum { MOVING_MS = 5000 }; /* senders that wait ask much more often */

struct check_slots {
    struct pieces_host *host;
    struct shares *all, *ahead;
    struct holder {
        char project[IDENTITY_ID_MAX + 1];
        bool used, ahead;
    } holders[IMAGE_CHECKS_MAX];
};

static struct shares *shares_up_to(unsigned units, unsigned most)
{
    return shares_new((struct share_limits){.units = units, .spare = most - units});
}

struct check_slots *check_slots_new(struct pieces_host *host)
{
    struct check_slots *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        return NULL;
    }
    s->host = host;
    s->all = shares_up_to(SHARE_UNITS_FOR(LONE), IMAGE_CHECKS_MAX);
    s->ahead = shares_up_to(SHARE_UNITS_FOR(LONE_AHEAD), AHEAD_MAX);
    if (s->all == NULL || s->ahead == NULL) {
        check_slots_free(s);
        return NULL;
    }
    return s;
}

void check_slots_free(struct check_slots *s)
{
    if (s != NULL) {
        shares_free(s->all);
        shares_free(s->ahead);
        free(s);
    }
}

struct check_slot *check_slot_acquire(struct check_slots *s, const uint8_t *key,
                                      const char *project, bool ahead)
{
    struct holder holder = {.used = true, .ahead = ahead};
    unsigned long long id[2]; /* the first half is never 0, because it has the UUID's version */
    (void)str_copy(holder.project, sizeof(holder.project), project);
    if (!share_take(s->all, holder.project)) {
        return NULL;
    }
    if (ahead && !share_take(s->ahead, holder.project)) {
        share_give(s->all, holder.project);
        return NULL;
    }
    size_t unused = 0;
    while (s->holders[unused].used) {
        unused++;
        tsr_assert(unused < IMAGE_CHECKS_MAX); /* the shares have no more units */
    }
    struct check_slot *slot = &s->host->slots[unused];
    s->holders[unused] = holder;
    memcpy(id, key, sizeof(id));
    atomic_store(&slot->bytes, 0);
    atomic_store(&slot->id[1], id[1]);
    atomic_store(&slot->id[0], id[0]);
    return slot;
}

void check_slot_sealed(struct check_slots *s, struct check_slot *slot)
{
    struct holder *holder = slot != NULL ? &s->holders[slot - s->host->slots] : NULL;
    if (holder != NULL && holder->ahead) {
        holder->ahead = false;
        share_give(s->ahead, holder->project);
    }
}

void check_slot_release(struct check_slots *s, struct check_slot *slot)
{
    if (slot != NULL) {
        struct holder *holder = &s->holders[slot - s->host->slots];
        check_slot_sealed(s, slot);
        share_give(s->all, holder->project);
        holder->used = false;
        atomic_store(&slot->id[0], 0);
    }
}

void check_slot_advance(struct check_slots *s, struct check_slot *slot, size_t size,
                        uint64_t now_ms)
{
    atomic_fetch_add(&slot->bytes, size);
    atomic_store(&s->host->moving_until_ms, now_ms + MOVING_MS);
}

bool check_queue_moves(struct pieces_host *host, uint64_t now_ms)
{
    return host != NULL && now_ms < atomic_load(&host->moving_until_ms);
}

uint64_t check_progress(struct pieces_host *host, const uint8_t *key)
{
    unsigned long long id[2];
    memcpy(id, key, sizeof(id));
    for (int i = 0; host != NULL && i < IMAGE_CHECKS_MAX; i++) {
        if (atomic_load(&host->slots[i].id[0]) == id[0] &&
            atomic_load(&host->slots[i].id[1]) == id[1]) {
            return atomic_load(&host->slots[i].bytes);
        }
    }
    return 0;
}
