/* Outgoing messages. They wait while a vote is being written, and appends are cut to fit the
 * follower's window.
 *
 * libraft counts entries and not bytes, and it assumes that every append is sent completely. So
 * each follower has a flow: the range of entries that libraft considers sent and that has not left
 * yet. More of it is sent as soon as replies make room in the byte window, or a CHANGE in it became
 * durable here (R11). When libraft goes back, because the follower refused or was silent, the flow
 * begins again from there.
 *
 * libraft considers a follower silent if it does not answer within a heartbeat, but long entries
 * take longer. If we sent them again each time, they would fill the connection and block both
 * hosts. So entries on their way get time in proportion to their size, and more each time.
 * Connections keep the order of messages, so a lost message shows at the next refusal.
 *
 * A flow that has gone back may still begin too late in the log. The follower would then refuse a
 * whole window of messages, and each refusal would cause another window. So it gets one message
 * until it has accepted that. */
#include <stdlib.h>
#include <string.h>

#include "consensus/core/private.h"
#include "tessera/base/assert.h"
#include "tessera/base/backoff.h"

enum {
    FLOW_ENTRIES_MAX = 512,       /* in one message */
    FLOW_BYTES_PER_MS = 1000,     /* the slowest connection and disk that we expect */
    FLOW_THIN_BYTES_PER_MS = 200, /* a thin link, as long as one message after the other arrives */
    FLOW_TRIES_MAX = 5,
    FLOW_DENIALS_MIN = 5,
};

/* --- sending, or holding back ----------------------------------------------------------------- */

/* Appends are not kept. Only a leader sends them, and a leader has no vote to write. libraft would
 * send them again, as if the network had lost them. */
static void core_hold(struct core *core, uint64_t to, const struct message *m)
{
    struct core_held *h = m->kind != MESSAGE_APPEND ? calloc(1, sizeof *h) : NULL;
    if (h) {
        h->to = to;
        h->m = *m;
        list_push(&core->held, &h->link);
    }
}

void core_emit(struct core *core, uint64_t to, const struct message *m)
{
    if (to == 0 || to == core->options.self || core->failed) {
        return; /* R10: a forgotten leader leaves replies without an addressee */
    }
    if (core->vote_wanted) {
        core_hold(core, to, m);
    } else {
        core->options.send(core->options.arg, to, m);
    }
}

void core_release_held(struct core *core)
{
    struct list *link;
    while ((link = list_pop(&core->held))) {
        struct core_held *h = container_of(link, struct core_held, link);
        core->options.send(core->options.arg, h->to, &h->m);
        free(h);
    }
}

void core_drop_held(struct core *core)
{
    struct list *link;
    while ((link = list_pop(&core->held))) {
        free(container_of(link, struct core_held, link));
    }
}

/* --- flows ------------------------------------------------------------------------------------ */

void flow_reset(struct core *core)
{
    core->flow_count = 0;
}

static struct flow *flow_find(struct core *core, uint64_t id)
{
    for (unsigned i = 0; i < core->flow_count; i++) {
        if (core->flows[i].id == id) {
            return &core->flows[i];
        }
    }
    return NULL;
}

static struct flow *flow_make(struct core *core, uint64_t id)
{
    if (core->flow_count == MEMBERS_MAX) {
        /* the list is full of former members, so forget the first one that left */
        for (unsigned i = 0; i < core->flow_count; i++) {
            if (!conf_find(&core->conf, core->flows[i].id)) {
                core->flows[i] = (struct flow){.id = id};
                return &core->flows[i];
            }
        }
        return NULL;
    }
    core->flows[core->flow_count] = (struct flow){.id = id};
    return &core->flows[core->flow_count++];
}

static void flow_send(struct core *core, uint64_t to, uint64_t prev, unsigned count)
{
    struct message_entry entries[FLOW_ENTRIES_MAX];
    struct message m = {.kind = MESSAGE_APPEND};
    m.append.version = 0; /* as MESSAGE__APPEND_ENTRIES_VERSION of libraft */
    m.append.term = core->raft.current_term;
    m.append.prev_index = prev;
    m.append.prev_term = prev ? core_term_of(core, prev) : 0;
    m.append.commit = core->commit;
    if (prev && m.append.prev_term == 0) {
        return; /* the log was cut meanwhile, and libraft will ask for a snapshot */
    }
    for (unsigned i = 0; i < count; i++) {
        const struct entry *e = entries_get(&core->log, prev + 1 + i);
        tsr_assert(e);
        entries[i] = (struct message_entry){
            .term = e->term, .type = e->type, .data = e->payload->data, .size = e->payload->size};
    }
    m.append.count = count;
    m.append.entries = entries;
    struct flow *flow = flow_find(core, to);
    if (flow) {
        flow->commit_sent = core->commit < prev + count ? core->commit : prev + count;
    }
    core_emit(core, to, &m);
}

/* How many entries from flow->next on may leave in one message now. */
static unsigned flow_room(const struct core *core, const struct flow *flow, uint64_t match)
{
    uint64_t from = match + 1 > core->log.first ? match + 1 : core->log.first;
    uint64_t flying = flow->next > from ? core_bytes(core, from, flow->next - 1) : 0;
    uint64_t size = 0;
    unsigned count = 0;
    /* No commit waits for this, and rollback.c relies on it. */
    bool only_durable = conf_sole_voter(&core->conf, core->options.self);
    for (uint64_t i = flow->next; i <= flow->end && count < FLOW_ENTRIES_MAX; i++) {
        const struct entry *e = entries_get(&core->log, i);
#ifdef TSR_BREAK_GUARD_R11
        bool hold = false;
#else
        bool hold = e && e->type == ENTRY_CHANGE && i > core->durable;
#endif
        if (!e || hold || (only_durable && i > core->durable)) {
            break;
        }
        uint64_t bytes = core_bytes(core, i, i);
        bool first = count == 0 && flying == 0;
        if (!first && flying + size + bytes > core->options.window_bytes) {
            break;
        }
        if (count && size + bytes > MESSAGE_SPLIT) {
            break;
        }
        size += bytes;
        count++;
    }
    return count;
}

void flow_lost(struct core *core, uint64_t id)
{
    struct flow *flow = flow_find(core, id);
    if (flow) {
        flow->moved_ms = 0;
        flow->tries = 0;
    }
}

/* A refusal that is only late is followed by a success. */
bool flow_forgotten(struct core *core, uint64_t id, bool accepted, bool denied)
{
    struct flow *flow = flow_find(core, id);
    if (flow && accepted) {
        flow->denials = 0;
    }
    if (!flow || !denied) {
        return false;
    }
    flow->denied_ms = flow->denials++ == 0 ? core->now_ms : flow->denied_ms;
    return flow->denials >= FLOW_DENIALS_MIN &&
           core->now_ms - flow->denied_ms >= core->options.election_ms;
}

/* How long the next acknowledgment may take while @bytes are on their way. */
static uint64_t flow_time_ms(uint64_t bytes)
{
    uint64_t all_ms = bytes / FLOW_BYTES_PER_MS;
    uint64_t one_ms = (bytes < MESSAGE_SPLIT ? bytes : MESSAGE_SPLIT) / FLOW_THIN_BYTES_PER_MS;
    return all_ms > one_ms ? all_ms : one_ms;
}

/* Whether the entries after @prev are on their way and still within their time. */
static bool flow_under_way(struct core *core, struct flow *flow, uint64_t prev)
{
    uint64_t match = core_match(core, flow->id);
    if (prev < match || prev + 1 < core->log.first || prev + 1 >= flow->next) {
        return false;
    }
    if (match > flow->match) {
        flow->match = match;
        flow->moved_ms = core->now_ms;
        flow->tries = 0;
    }
    uint64_t ms = flow_time_ms(core_bytes(core, prev + 1, flow->next - 1));
    if (core->now_ms - flow->moved_ms < backoff_after(flow->tries, ms, UINT64_MAX)) {
        return true;
    }
    flow->tries += flow->tries < FLOW_TRIES_MAX;
    flow->moved_ms = core->now_ms;
    return false;
}

static unsigned flow_push(struct core *core, struct flow *flow)
{
    unsigned sent = 0;
    raft_index match = 0;
    if (raft_match_index(&core->raft, flow->id, &match) != 0) {
        flow->end = flow->next - 1;
        return 0;
    }
    if (flow->next <= match && flow->next <= flow->end) {
        flow->next = match + 1 <= flow->end ? match + 1 : flow->end + 1;
    }
    while (flow->next <= flow->end && !(match < flow->again && flow->next > flow->again)) {
        unsigned count = flow_room(core, flow, match);
        if (count == 0) {
            break;
        }
        if (flow->next <= match + 1) { /* nothing was on its way */
            flow->match = match;
            flow->moved_ms = core->now_ms;
        }
        flow_send(core, flow->id, flow->next - 1, count);
        flow->next += count;
        sent++;
    }
    return sent;
}

/* libraft wants the entries prev + 1 to prev + n to be sent. n may be 0, which is a heartbeat. */
void flow_append(struct core *core, const struct raft_message *rm)
{
    uint64_t prev = rm->append_entries.prev_log_index;
    unsigned n = rm->append_entries.n_entries;
    struct flow *flow = flow_find(core, rm->server_id);
    if (!flow) {
        flow = flow_make(core, rm->server_id);
        if (!flow) {
            return;
        }
        flow->next = prev + 1;
        flow->end = prev;
    }
    bool waiting = flow->next <= flow->end;
    if (n == 0) {
        /* A heartbeat must not refer to entries that have not left yet. But if the log was cut
         * below them, the follower waits for a snapshot, and libraft knows better. */
        if (waiting && prev >= flow->next) {
            if (flow->next == 1 || core_term_of(core, flow->next - 1)) {
                prev = flow->next - 1;
            } else {
                flow->next = prev + 1;
                flow->end = prev;
            }
        }
        flow_send(core, flow->id, prev, 0);
        return;
    }
    if (!(waiting && prev == flow->end) && !flow_under_way(core, flow, prev)) {
        flow->again = prev + 1 < flow->next ? prev + 1 : flow->again;
        flow->next = prev + 1;
    }
    flow->end = prev + n >= flow->next ? prev + n : flow->next - 1;
    if (flow_push(core, flow) == 0) {
        flow_send(core, flow->id, flow->next - 1, 0);
    }
}

/* Only a leader has flows. */
void flow_flush(struct core *core, uint64_t id)
{
    for (unsigned i = 0; i < core->flow_count; i++) {
        struct flow *flow = &core->flows[i];
        if ((id == 0 || flow->id == id) && flow->next <= flow->end) {
            flow_push(core, flow);
        }
    }
}

/* libraft tells followers about a commit only with the next append, up to a heartbeat later. A host
 * that has forwarded a command or a read waits for that. */
void core_tell_commit(struct core *core)
{
    for (unsigned i = 0; i < core->flow_count; i++) {
        struct flow *flow = &core->flows[i];
        uint64_t match = core_match(core, flow->id);
        uint64_t useful = core->commit < match ? core->commit : match;
        if (useful > flow->commit_sent && core_term_of(core, match)) {
            flow_send(core, flow->id, match, 0);
        }
    }
}
