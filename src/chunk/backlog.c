#include "tessera/chunk/backlog.h"

#include "chunk/chunks.h"
#include "chunk/disks/set.h"

/* The data of a deleted image is due a moment after it has entered the trash, so it counts too. */
static bool trash_is_due(struct chunks *c)
{
    struct chunk_store *stores[DISKS_MAX];
    int64_t soon_s = collect_due_s(c, true);
    for (size_t i = chunks_working_disks(c, stores); i > 0; i--) {
        if (file_list_has_unneeded(trash_store_files(stores[i - 1]), soon_s)) {
            return true;
        }
    }
    return false;
}

struct chunk_backlog chunk_backlog(struct chunks *c)
{
    /* Data moves from a reservation to the loose chunks, and from there into the trash. Looking in
     * the same order cannot miss data that moves on meanwhile. */
    struct chunk_backlog backlog = {.checks_index = chunks_checking(c)};
    backlog.reserves = atomic_load(&c->reserved_count) > 0;
    backlog.sealed = atomic_load(&c->sealed_count) > 0;
    backlog.collects = atomic_load(&c->loose_count) > 0 || atomic_load(&c->deleting_count) > 0;
    backlog.purges = trash_is_due(c);
    backlog.tidies =
        (atomic_load(&c->surveying) && !backlog.checks_index) || atomic_load(&c->tidying);
    if (backlog.collects) {
        atomic_store(&c->collect_wanted, true);
    }
    return backlog;
}
