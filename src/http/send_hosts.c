#include "tessera/http/send_hosts.h"

#include "tessera/base/assert.h"

enum {
    GRACE_MS = 3000, /* a fast host needs 2 s to notice that its peer is slow */
    SLOWER = 4,
    AVOID_MS = 60 * 1000,
};

void send_hosts_init(struct send_hosts *h, unsigned count)
{
    tsr_assert(count <= SEND_HOSTS_MAX);
    *h = (struct send_hosts){.lock = PTHREAD_MUTEX_INITIALIZER, .count = count};
}

void send_hosts_close(struct send_hosts *h)
{
    pthread_mutex_destroy(&h->lock);
}

static bool is_slow(const struct send_host *host, uint64_t now_ms)
{
    return now_ms < host->slow_until_ms;
}

static bool is_better(const struct send_host *a, const struct send_host *b, uint64_t now_ms)
{
    return is_slow(a, now_ms) != is_slow(b, now_ms) ? is_slow(b, now_ms) : a->busy < b->busy;
}

bool send_hosts_begin(struct send_hosts *h, uint64_t now_ms, struct send_attempt *out)
{
    struct send_host *best = NULL;
    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < h->count; i++) {
        struct send_host *host = &h->hosts[(h->turn + i) % h->count];
        if (!host->failed && (best == NULL || is_better(host, best, now_ms))) {
            best = host;
        }
    }
    if (best != NULL) {
        *out = (struct send_attempt){.host = (unsigned)(best - h->hosts), .began_ms = now_ms};
        h->turn = out->host + 1;
        best->busy++;
    }
    pthread_mutex_unlock(&h->lock);
    return best != NULL;
}

/* How long the host would take. Smaller pieces are not always faster. */
static double expected_ms(const struct send_host *host, int64_t bytes)
{
    return (double)host->took_ms * (bytes > host->bytes ? (double)bytes / (double)host->bytes : 1);
}

bool send_hosts_overdue(struct send_hosts *h, const struct send_attempt *a, uint64_t now_ms)
{
    bool overdue = false;
    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < h->count && !overdue; i++) {
        const struct send_host *other = &h->hosts[i];
        overdue = i != a->host && !other->failed && !is_slow(other, now_ms) && other->bytes > 0 &&
                  (double)(now_ms - a->began_ms) > GRACE_MS + SLOWER * expected_ms(other, a->bytes);
        h->turn = overdue ? i : h->turn; /* of equally busy hosts, this one gets the piece */
    }
    if (overdue) {
        h->hosts[a->host].slow_until_ms = now_ms + AVOID_MS;
        h->hosts[a->host].bytes = 0; /* what it did before says nothing any more */
    }
    pthread_mutex_unlock(&h->lock);
    return overdue;
}

void send_hosts_end(struct send_hosts *h, const struct send_attempt *a, bool stored,
                    uint64_t now_ms)
{
    struct send_host *host = &h->hosts[a->host];
    pthread_mutex_lock(&h->lock);
    host->busy--;
    if (stored && a->bytes >= host->bytes / 2) { /* a piece of mostly zeros says little */
        host->bytes = a->bytes;
        host->took_ms = now_ms - a->began_ms;
    }
    pthread_mutex_unlock(&h->lock);
}

void send_hosts_avoid(struct send_hosts *h, unsigned host)
{
    pthread_mutex_lock(&h->lock);
    h->hosts[host].slow_until_ms = UINT64_MAX;
    pthread_mutex_unlock(&h->lock);
}

void send_hosts_fail(struct send_hosts *h, unsigned host)
{
    pthread_mutex_lock(&h->lock);
    h->hosts[host].failed = true;
    pthread_mutex_unlock(&h->lock);
}
