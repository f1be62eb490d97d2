/* Makes a host the only voter, before it starts. Its whole log then counts as committed, so this
 * file applies it at once, and can add a command that takes effect before anything else runs.
 * Blocking. */
#include <stdlib.h>

#include "consensus/batch.h"
#include "consensus/host.h"
#include "tessera/base/buf.h"

/* Applies the entry after the last applied one. *code_out: the outcome of its last command. */
static int apply_next(struct consensus *c, const struct disklog_entry *in, int *code_out)
{
    struct fsm_entry e = {.index = in->index, .term = in->term};
    int rv = in->type == ENTRY_COMMAND
                 ? batch_decode(in->data, in->size, &e.wall_us, &e.commands, &e.count)
                 : 0;
    if (rv != 0) {
        return rv;
    }
    rv = c->options.fsm->ops->apply(c->options.fsm, &e, 1);
    for (unsigned i = 0; i < e.count; i++) {
        *code_out = e.commands[i].code;
        free(e.commands[i].result);
    }
    free(e.commands);
    c->applied = rv == 0 ? in->index : c->applied;
    atomic_store(&c->applied_shared, c->applied);
    return rv;
}

/* Applies the rest of the log as it was opened, and then @last, which follows it. */
static int apply_log(struct consensus *c, const struct disklog_entry *last)
{
    int rv = 0, code = 0;
    while (rv == 0 && c->applied + 1 < last->index) {
        const struct entry *e = core_entry(c->core, c->applied + 1);
        if (e == NULL) {
            return TSR_EINTERNAL;
        }
        struct disklog_entry next = {.index = c->applied + 1,
                                     .term = e->term,
                                     .type = e->type,
                                     .data = e->payload->data,
                                     .size = e->payload->size};
        rv = apply_next(c, &next, &code);
    }
    return rv == 0 ? apply_next(c, last, &code) : rv;
}

/* Makes the membership the last entry of the log, in a term of its own. The vote is written first,
 * because the term of an entry is never above the vote's. */
int consensus_recover(struct consensus *c)
{
    struct conf none = {0}, conf;
    struct buf bytes;
    buf_init(&bytes);
    int rv = conf_add(&none, c->options.self, c->address, &conf);
    if (rv == 0) {
        conf.members[0].role = CONSENSUS_VOTER;
        rv = conf_encode(&conf, &bytes);
    }
    if (rv == 0) {
        c->vote.term++;
        c->vote.alone_after = 0; /* these notes were about another generation */
        c->vote.superseded = c->superseded = (struct vote_superseded){0};
        c->vote.voted_for = c->options.self;
        rv = vote_store(c->options.fs, c->dir, &c->vote);
    }
    struct disklog_entry entry = {.index = core_last_index(c->core) + 1,
                                  .term = c->vote.term,
                                  .type = ENTRY_CHANGE,
                                  .data = bytes.data,
                                  .size = bytes.size};
    rv = rv == 0 ? disklog_append(c->log, &entry, 1) : rv;
    rv = rv == 0 ? apply_log(c, &entry) : rv;
    buf_free(&bytes);
    return rv == 0 ? c->options.fsm->ops->sync(c->options.fsm) : rv;
}

int consensus_recover_submit(struct consensus *c, const char *data, size_t size, int *code_out)
{
    uint8_t id[COMMAND_ID_SIZE];
    struct batch_command command = {.id = id, .data = data, .size = size};
    if (size > COMMAND_BYTES_MAX) {
        return TSR_ETOOBIG;
    }
    loop_random(c->options.loop, id, sizeof(id));
    struct payload *payload = batch_encode(loop_wall_us(c->options.loop), &command, 1);
    if (payload == NULL) {
        return TSR_ENOMEM;
    }
    struct disklog_entry entry = {.index = c->applied + 1,
                                  .term = c->vote.term,
                                  .type = ENTRY_COMMAND,
                                  .data = payload->data,
                                  .size = payload->size};
    int rv = disklog_append(c->log, &entry, 1);
    rv = rv == 0 ? apply_next(c, &entry, code_out) : rv;
    payload_unref(payload);
    return rv == 0 ? c->options.fsm->ops->sync(c->options.fsm) : rv;
}
