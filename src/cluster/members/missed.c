/* A host with a full or failed disk applies nothing, while the others go on revoking access. So it
 * asks the leader for the commands that it misses, keeps them in memory, and lets them deny like
 * the end of a survivor's log (meta/pending.c).
 *
 * A read barrier that fails at such a host still learns the read index. If the leader has not told
 * everything up to there, the host serves no user. A host whose consensus has stopped gets no read
 * index, so it relies on the answer to its last report.
 *
 * The commands are first only kept. They begin to deny when a read barrier fails, and are forgotten
 * when the host has applied them.
 *
 * Invariant: together with what the host has applied, the kept commands are complete up to `last`,
 * and they take at most KEPT_BYTES_MAX. */
#include "cluster/members/missed.h"

#include <stdlib.h>

#include "cluster/members/pair.h"
#include "cluster/members/private.h"
#include "cluster/state.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/consensus/timing.h"
#include "tessera/meta/pending.h"

enum {
    ANSWER_ENTRIES_MAX = 1024,
    ANSWER_BYTES_MAX = 1024 * 1024, /* half of what the head of a peer's reply may have */
    KEPT_BYTES_MAX = 8 * 1024 * 1024,
    /* How long an unusable or partial answer counts. A host that knows no leader asks the others in
     * turn, so the leader's next answer may take a while. */
    INCOMPLETE_COUNTS_MS = 30000,
};

struct missed {
    json_t *parts;          /* the leader's answers that have commands, oldest first */
    size_t bytes;           /* of those commands */
    uint64_t last;          /* the index up to which they are complete */
    bool asked;             /* the last report has asked for more */
    uint64_t answered_ms;   /* when the leader last answered that */
    uint64_t incomplete_ms; /* when an answer was last unusable or partial; 0: the last was whole */
    bool changed;           /* since missed_update last said so */
    bool denies;            /* the commands are pending */
};

struct missed *missed_new(void)
{
    struct missed *missed = tsr_need(calloc(1, sizeof(*missed)));
    return missed;
}

/* The index up to which this host has either applied the commands or been told of them. */
static uint64_t known_index(struct cluster *c)
{
    struct missed *missed = c->members->missed;
    uint64_t applied = consensus_applied(c->o.consensus);
    return applied > missed->last ? applied : missed->last;
}

/* --- the leader ----------------------------------------------------------------------------- */

struct gathered {
    json_t *commands;
    size_t bytes;
};

/* Adds one command of the log to the answer, unless it revokes nothing. A command that this release
 * cannot judge is added too. The other host cannot judge it either, and then serves no user. */
static bool gather(void *arg, const char *data, size_t size)
{
    struct gathered *g = arg;
    json_auto_t *pending = tsr_need(json_object());
    if (pending_add(pending, data, size) && json_object_size(pending) == 0) {
        return true;
    }
    g->bytes += size;
    return json_array_append_new(g->commands, json_stringn(data, size)) == 0;
}

static uint64_t commit_index(struct cluster *c)
{
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(c->o.consensus, st);
    uint64_t index = st->commit_index;
    free(st);
    return index;
}

void missed_answer(struct cluster *c, const json_t *report, json_t *table)
{
    int64_t after = json_int(report, "missed_after", -1);
    if (after < 0) {
        return;
    }
    json_auto_t *commands = tsr_need(json_array());
    struct gathered g = {.commands = commands};
    uint64_t commit = commit_index(c), last = (uint64_t)after;
    for (; last < commit && last - (uint64_t)after < ANSWER_ENTRIES_MAX; last++) {
        size_t count = json_array_size(commands);
        struct consensus_span entry = {.after = last, .last = last + 1};
        /* In the reply, quoting may double the size of a command. */
        if (!consensus_visit(c->o.consensus, entry, gather, &g) || g.bytes > ANSWER_BYTES_MAX / 2) {
            while (json_array_remove(commands, count) == 0) {
            }
            break;
        }
    }
    json_object_set_new(table, "missed",
                        json_pack("{s:I,s:I,s:b,s:O}", "after", (json_int_t)after, "last",
                                  (json_int_t)last, "all", last >= commit, "commands", commands));
}

/* --- the host that lags --------------------------------------------------------------------- */

void missed_ask(struct cluster *c, json_t *report)
{
    struct missed *missed = c->members->missed;
    const struct consensus_pair *now = pair_facts(c);
    missed->asked = now->full || !now->current;
    if (!missed->asked) {
        return;
    }
    json_set_int(report, "missed_after", (int64_t)known_index(c));
    if (now->leader == c->o.raft_id) { /* a full leader may commit what it cannot apply */
        json_auto_t *table = tsr_need(json_object());
        missed_answer(c, report, table);
        missed_answered(c, table);
    }
}

/* False: this release cannot tell what one of the commands revokes. */
static bool add_part(json_t *pending, const json_t *part)
{
    const json_t *commands = json_arr(part, "commands");
    bool known = commands != NULL;
    for (size_t i = 0; known && i < json_array_size(commands); i++) {
        const json_t *text = json_array_get(commands, i);
        known = json_is_string(text) &&
                pending_add(pending, json_string_value(text), json_string_length(text));
    }
    return known;
}

static size_t bytes_of(const json_t *part)
{
    const json_t *commands = json_arr(part, "commands");
    size_t bytes = 0;
    for (size_t i = 0; i < json_array_size(commands); i++) {
        bytes += json_string_length(json_array_get(commands, i));
    }
    return bytes;
}

/* Keeps one answer of the leader. Returns false if it is of no use: it would leave a gap after what
 * this host knows, there is no room for it, or this release cannot tell what one of its commands
 * revokes. */
static bool keep_part(struct cluster *c, json_t *part)
{
    struct missed *m = c->members->missed;
    json_auto_t *trial = tsr_need(json_object());
    uint64_t last = (uint64_t)json_int(part, "last", 0);
    size_t bytes = bytes_of(part);
    if ((uint64_t)json_int(part, "after", -1) > known_index(c) ||
        m->bytes + bytes > KEPT_BYTES_MAX || !add_part(trial, part)) {
        return false;
    }
    if (last <= known_index(c)) {
        return true;
    }
    if (bytes > 0) {
        m->parts = m->parts != NULL ? m->parts : tsr_need(json_array());
        if (json_array_append(m->parts, part) != 0) {
            return false;
        }
        m->bytes += bytes;
        m->changed = true;
    }
    m->last = last;
    return true;
}

void missed_answered(struct cluster *c, const json_t *table)
{
    struct missed *missed = c->members->missed;
    json_t *part = json_obj(table, "missed");
    if (c->closing || !missed->asked || part == NULL) {
        return;
    }
    bool all = keep_part(c, part) && json_bool(part, "all", false);
    missed->answered_ms = cluster_now(c);
    missed->incomplete_ms = all ? 0 : cluster_now(c);
}

bool missed_update(struct cluster *c, bool unanswered)
{
    struct missed *m = c->members->missed;
    uint64_t applied = consensus_applied(c->o.consensus);
    const json_t *oldest;
    while ((oldest = json_array_get(m->parts, 0)) != NULL &&
           (uint64_t)json_int(oldest, "last", 0) <= applied) {
        m->bytes -= bytes_of(oldest);
        m->changed = true;
        (void)json_array_remove(m->parts, 0);
    }
    tsr_assert(m->bytes <= KEPT_BYTES_MAX && (m->bytes > 0) == (json_array_size(m->parts) > 0));
    bool denies = json_array_size(m->parts) > 0 && (m->denies || unanswered);
    bool differs = denies != m->denies || (denies && m->changed);
    m->denies = denies;
    m->changed = false;
    return differs;
}

bool missed_denies(struct cluster *c)
{
    return c->members->missed->denies;
}

void missed_deny(struct cluster *c, json_t *pending)
{
    struct missed *missed = c->members->missed;
    for (size_t i = 0; missed->denies && i < json_array_size(missed->parts); i++) {
        (void)add_part(pending, json_array_get(missed->parts, i)); /* keep_part has tried it */
    }
}

/* Normally a read index shows how far the log has come, and this host compares that with what it
 * knows. If its consensus has stopped, it gets no read index. It then has to assume unknown changes
 * if the leader's last answer is recent, and was unusable or did not have them all. */
bool missed_unknown(struct cluster *c)
{
    struct missed *missed = c->members->missed;
    const struct consensus_pair *now = pair_facts(c);
    if (now->stopped) {
        return missed->incomplete_ms != 0 &&
               cluster_now(c) - missed->incomplete_ms < INCOMPLETE_COUNTS_MS;
    }
    return now->leader != 0 && consensus_lacked(c->o.consensus) > known_index(c);
}

uint64_t missed_lacked(struct cluster *c)
{
    struct missed *missed = c->members->missed;
    const struct consensus_pair *now = pair_facts(c);
    if (now->stopped) {
        uint64_t counts_ms = timing_ms(TIMING_CONTACT_LOST, c->o.election_ms);
        return cluster_now(c) - missed->answered_ms < counts_ms ? missed->last : 0;
    }
    return now->leader != 0 ? consensus_lacked(c->o.consensus) : 0;
}

void missed_close(struct cluster *c)
{
    json_decref(c->members->missed->parts);
    *c->members->missed = (struct missed){0};
}
