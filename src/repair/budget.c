#include "repair/budget.h"

#include "tessera/base/err.h"
#include "tessera/repair/room.h"

enum {
    COLLECTED_MS = 5000,
    UNSEEN_PART = 8,  /* instead of BUDGET_MORE_PART, if nothing explains the failure */
    SAMPLE_ERROR = 2, /* see rest_cost */
};

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t most(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

struct stored_bytes budget_room(struct chunks *chunks, bool stops_at_line)
{
    struct chunks_stats stats;
    int64_t room = chunks_room(chunks);
    chunks_stats(chunks, &stats);
    return (struct stored_bytes){stops_at_line ? room_before_line(room, stats.total_bytes) : room};
}

static void claim(struct budget *b, int64_t bytes)
{
    b->pool->claimed.n += bytes - b->claim.n;
    b->claim.n = bytes;
}

enum budget_state budget_begin(struct budget *b, struct space_cost cost, struct plain_bytes missing,
                               uint64_t now_ms)
{
    claim(b, 0);
    *b = (struct budget){.chunks = b->chunks,
                         .pool = b->pool,
                         .stops_at_line = b->stops_at_line,
                         .cost = cost,
                         .missing = missing,
                         .room = budget_room(b->chunks, b->stops_at_line)};
    int64_t left = most(b->room.n - b->pool->claimed.n, 0);
    if (cost.high.n <= left) {
        b->state = BUDGET_FITS;
        claim(b, cost.high.n);
    } else if (cost.low.n > left || b->room.n == 0) {
        b->state = BUDGET_REFUSED;
    } else if (b->pool->claimed.n == 0 && now_ms >= b->pool->trial_ms) {
        b->state = BUDGET_TRIAL;
        claim(b, left);
    }
    return b->state;
}

/* What the chunks that are not fetched yet will take, if the fetched ones are a random sample. Each
 * takes between none and all of its plain bytes. So by Hoeffding's inequality, the mean of n of
 * them is too high by more than 2 / sqrt(n) in one case of 3000. */
static struct space_cost rest_cost(const struct budget *b)
{
    int64_t rest = b->missing.n - b->fetched.n;
    uint32_t root = 1;
    while ((root + 1) * (root + 1) <= b->fetched_count) {
        root++;
    }
    double mean = b->fetched.n > 0 ? (double)b->used.n / (double)b->fetched.n : 0;
    double error = (double)SAMPLE_ERROR / root;
    return (struct space_cost){.low = {most((int64_t)((mean - error) * (double)rest), 0)},
                               .high = {least((int64_t)((mean + error) * (double)rest), rest)}};
}

int budget_spend(struct budget *b, struct plain_bytes size, struct stored_bytes room, bool stored)
{
    b->fetched.n += size.n;
    b->fetched_count++;
    b->used.n += room.n;
    b->kept.n += stored ? room.n : 0;
    claim(b, most(least(b->claim.n - room.n, b->missing.n - b->fetched.n), 0));
    if (!stored || b->state != BUDGET_TRIAL) {
        return stored ? 0 : TSR_ENOSPC;
    }
    /* The disk keeps its reserve by itself, but knows nothing of the line. */
    int64_t left = b->stops_at_line ? b->room.n - b->used.n : budget_room(b->chunks, false).n;
    return rest_cost(b).low.n > left ? TSR_ENOSPC : 0;
}

void budget_skip(struct budget *b, struct plain_bytes size)
{
    b->missing.n -= size.n;
    claim(b, most(least(b->claim.n, b->missing.n - b->fetched.n), 0));
}

/* The data would have fitted, but an upload or another program has taken the room meanwhile. That
 * is no reason to doubt the cost. */
static bool was_crowded_out(const struct budget *b)
{
    return b->state == BUDGET_FITS && b->used.n > b->kept.n && b->used.n <= b->cost.high.n &&
           budget_room(b->chunks, false).n < b->used.n - b->kept.n;
}

struct space_cost budget_needs(const struct budget *b, bool chunks_stay)
{
    int64_t low = b->cost.low.n, high = b->cost.high.n;
    if (b->state == BUDGET_TRIAL || was_crowded_out(b)) {
        struct space_cost rest = rest_cost(b);
        low = most(low, b->used.n + most(rest.low.n, b->used.n / BUDGET_MORE_PART));
        high = least(high, b->used.n + rest.high.n);
    } else if (b->state == BUDGET_FITS) { /* the disk's figures or the record are wrong */
        double part = b->fetched.n > 0 ? (double)b->missing.n / (double)b->fetched.n : 0;
        high = most(high, (int64_t)((double)b->used.n * part));
        low = high = high + high / UNSEEN_PART;
    }
    int64_t stays = chunks_stay ? b->kept.n : 0;
    low = b->state == BUDGET_WAITS ? 0 : most(low - stays, 1);
    return (struct space_cost){.low = {low}, .high = {most(high - stays, low)}};
}

void budget_end(struct budget *b, int status, uint64_t now_ms)
{
    claim(b, 0);
    if (b->state == BUDGET_TRIAL && status == TSR_ENOSPC && b->kept.n > 0) {
        b->pool->trial_ms = now_ms + COLLECTED_MS;
    }
}
