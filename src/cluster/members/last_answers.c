/* An answer may wait for a paused process, so its arrival proves nothing about that moment. The
 * time of an answer is therefore that of the question.
 *
 * Invariant: no time here is later than the host's last answer. */
#include "tessera/cluster/last_answers.h"

#include <stdlib.h>

#include "cluster/members/private.h"
#include "tessera/base/need.h"

enum { STORE_EVERY_US = 30 * 1000 * 1000 };

struct last_answer {
    uint64_t host;
    unsigned pings;   /* under way */
    int64_t asked_us; /* none of them began earlier */
    bool answers;     /* the last ping */
    int64_t answered_us, stored_us;
};

struct last_answers {
    struct last_answer of[CLUSTER_HOSTS_MAX];
};

struct last_answers *last_answers_new(void)
{
    struct last_answers *answers = tsr_need(calloc(1, sizeof(*answers)));
    return answers;
}

static struct last_answer *find(struct cluster *c, uint64_t host)
{
    struct last_answer *all = c->members->answers->of;
    for (struct last_answer *a = all; a < all + CLUSTER_HOSTS_MAX; a++) {
        if (a->host == host) {
            return a;
        }
    }
    return NULL;
}

/* A host that has left is not asked any more, so its place is the one to take. */
static struct last_answer *find_or_add(struct cluster *c, uint64_t host)
{
    struct last_answer *all = c->members->answers->of, *chosen = find(c, host);
    if (chosen != NULL) {
        return chosen;
    }
    chosen = all;
    for (struct last_answer *a = all; a < all + CLUSTER_HOSTS_MAX && chosen->host != 0; a++) {
        chosen = a->host == 0 || a->asked_us < chosen->asked_us ? a : chosen;
    }
    *chosen = (struct last_answer){.host = host};
    return chosen;
}

void last_answers_asking(struct cluster *c, uint64_t host)
{
    struct last_answer *a = find_or_add(c, host);
    if (a->pings++ == 0) {
        a->asked_us = loop_wall_us(c->o.loop);
    }
}

void last_answers_asked(struct cluster *c, uint64_t host, bool answered)
{
    struct last_answer *a = find(c, host);
    if (a == NULL || a->pings == 0) {
        return;
    }
    a->pings--;
    a->answered_us = answered ? a->asked_us : a->answered_us;
    if (answered != a->answers ||
        a->answered_us / STORE_EVERY_US != a->stored_us / STORE_EVERY_US) {
        a->stored_us = a->answered_us;
    }
    a->answers = answered;
}

int64_t last_answers_time(struct cluster *c, uint64_t host)
{
    const struct last_answer *a = find(c, host);
    return a != NULL ? a->answered_us : 0;
}

int64_t last_answers_to_store(struct cluster *c, uint64_t host)
{
    const struct last_answer *a = find(c, host);
    return a != NULL ? a->stored_us : 0;
}

void last_answers_restore(struct cluster *c, uint64_t host, int64_t stored_us)
{
    struct last_answer *a = find_or_add(c, host);
    a->answered_us = a->stored_us = stored_us;
}
