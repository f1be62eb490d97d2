/* The pool of buffers serves its waiters in their order, so a project with 200 uploads would get
 * 200 times as many buffers as a project with one. A writer therefore needs a unit of its project's
 * share for each buffer, before it asks the pool.
 *
 * Only a writer without a buffer waits in the queue. One that has some and may have no more waits
 * for its own chunks to be stored, which needs no further buffer. So there is no deadlock. */
#include "tessera/replica/writer_share.h"

#include <stdlib.h>
#include <string.h>

#include "replica/writer.h"
#include "tessera/base/assert.h"
#include "tessera/sys/turn.h"

struct writer_share {
    struct shares *shares;
    struct turn *turn;
    unsigned units; /* for the writer's buffers, and for one that it awaits from the pool */
    bool queued;
    char project[];
};

static void on_change(void *arg)
{
    struct replica_writer *w = arg;
    struct writer_share *s = w->share;
    if (s->queued && turn_poll(s->turn, false) == SHARE_HELD) {
        s->queued = false;
        s->units = 1;
        (void)writer_feed_ask_pool(w);
        writer_advance(w);
    }
}

int replica_writer_share(struct replica_writer *w, struct shares *shares, const char *project)
{
    size_t size = strlen(project) + 1;
    tsr_assert(w->share == NULL && w->received == 0);
    if (shares == NULL) {
        return 0;
    }
    struct writer_share *s = calloc(1, sizeof(*s) + size);
    if (s == NULL || (s->turn = turn_new(w->ctx->loop, on_change, w)) == NULL) {
        free(s);
        return TSR_ENOMEM;
    }
    s->shares = shares;
    memcpy(s->project, project, size);
    w->share = s;
    return 0;
}

bool writer_share_grow(struct replica_writer *w)
{
    struct writer_share *s = w->share;
    if (s == NULL || s->queued) {
        return s == NULL;
    }
    bool grown = s->units > 0 ? turn_resize(s->turn, s->units + 1, SHARE_KEPT)
                              : turn_queue(s->turn, s->shares, s->project, 1, SHARE_KEPT);
    s->queued = !grown && s->units == 0;
    s->units += grown;
    return grown;
}

void writer_share_shrink(struct replica_writer *w)
{
    struct writer_share *s = w->share;
    if (s == NULL) {
        return;
    }
    s->units = w->held + w->waiting;
    s->queued = false;
    if (s->units > 0) {
        (void)turn_resize(s->turn, s->units, SHARE_KEPT);
    } else {
        turn_leave(s->turn);
    }
}

bool writer_share_wanted(const struct replica_writer *w)
{
    return w->share != NULL && shares_wanted(w->share->shares);
}

void writer_share_free(struct replica_writer *w)
{
    if (w->share != NULL) {
        turn_free(w->share->turn);
        free(w->share);
        w->share = NULL;
    }
}
