/* Reads the end of the log, which the state machine has not seen. */
#include <stdlib.h>

#include "consensus/batch.h"
#include "consensus/host.h"
#include "tessera/consensus/pair.h"

/* More would keep the control loop from its timers. */
enum { UNAPPLIED_BYTES_MAX = 16 * 1024 * 1024 };

struct consensus_span consensus_unapplied(const struct consensus *c, uint64_t up_to)
{
    uint64_t last = core_last_index(c->core) < up_to ? core_last_index(c->core) : up_to;
    if (last <= c->applied) {
        return (struct consensus_span){0};
    }
    return (struct consensus_span){c->applied, last, core_term_of(c->core, last)};
}

uint64_t consensus_lacked(const struct consensus *c)
{
    return c->reads.lacked;
}

static bool visit_entry(const struct entry *e, consensus_command_fn visit, void *arg)
{
    struct fsm_command *commands = NULL;
    unsigned count = 0;
    int64_t wall_us;
    if (batch_decode(e->payload->data, e->payload->size, &wall_us, &commands, &count) != 0) {
        return false;
    }
    bool all = true;
    for (unsigned i = 0; i < count; i++) {
        all = visit(arg, commands[i].data, commands[i].size) && all;
    }
    free(commands);
    return all;
}

bool consensus_visit(const struct consensus *c, struct consensus_span span,
                     consensus_command_fn visit, void *arg)
{
    bool all = true;
    size_t bytes = 0;
    for (uint64_t index = span.after + 1; index <= span.last; index++) {
        const struct entry *e = core_entry(c->core, index);
        if (e == NULL || bytes > UNAPPLIED_BYTES_MAX) {
            return false;
        }
        bytes += e->payload->size;
        if (e->type == ENTRY_COMMAND) {
            all = visit_entry(e, visit, arg) && all;
        }
    }
    return all;
}
