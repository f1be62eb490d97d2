/* An import that has paused (turn.c) reads its packed data from the beginning again, and its
 * pipeline gets only what it does not have yet. That is right only if the data is the same each
 * time, whatever a server's validators say. So each pause leaves a mark with the SHA-256 of what
 * has arrived, and each later pass must match all marks. */
#include <string.h>

#include "image/import/job.h"
#include "tessera/base/digest.h"

struct mark {
    uint64_t size;
    uint8_t sha256[32];
};

int import_replay_open(struct import_replay *r)
{
    r->digest = digest_new(DIGEST_SHA256);
    return r->digest != NULL ? 0 : TSR_ENOMEM;
}

void import_replay_free(struct import_replay *r)
{
    digest_free(r->digest);
    buf_free(&r->marks);
}

size_t import_replay_skip(uint64_t *at, uint64_t *had, size_t size)
{
    size_t known = *had - *at < size ? (size_t)(*had - *at) : size;
    *at += size;
    *had = *at > *had ? *at : *had;
    return known;
}

/* The first mark behind what has been hashed. False: there is none. */
static bool next_mark(const struct import_replay *r, struct mark *out)
{
    out->size = UINT64_MAX;
    for (size_t at = 0; at < r->marks.size; at += sizeof(*out)) {
        struct mark m;
        memcpy(&m, r->marks.data + at, sizeof(m));
        if (m.size > r->hashed && m.size < out->size) {
            *out = m;
        }
    }
    return out->size != UINT64_MAX;
}

static int changed(struct err *err)
{
    return err_set(err, TSR_EINVAL,
                   "The data changed while the import waited for its turn. Start it again.");
}

int import_replay_check(struct import_job *job, struct err *err)
{
    struct import_replay *r = &job->replay;
    const struct buf *in = &job->unpack.in;
    struct mark m;
    tsr_assert(job->received - r->hashed <= in->size); /* nothing has left without this check */
    while (r->hashed < job->received) {
        size_t left = (size_t)(job->received - r->hashed);
        bool reaches = next_mark(r, &m) && m.size <= job->received;
        size_t n = reaches ? (size_t)(m.size - r->hashed) : left;
        digest_update(r->digest, in->data + in->size - left, n);
        r->hashed += n;
        if (reaches) {
            uint8_t sha256[32];
            digest_so_far(r->digest, sha256);
            if (memcmp(sha256, m.sha256, sizeof(sha256)) != 0) {
                return changed(err);
            }
        }
    }
    return job->unpack.last && next_mark(r, &m) ? changed(err) : 0;
}

int import_replay_rewind(struct import_job *job, struct err *err)
{
    struct import_replay *r = &job->replay;
    struct mark m = {.size = job->received};
    int rv = import_replay_check(job, err);
    digest_final(r->digest, m.sha256);
    digest_reset(r->digest);
    r->hashed = r->made = 0;
    return rv != 0 ? rv : buf_append(&r->marks, &m, sizeof(m));
}
