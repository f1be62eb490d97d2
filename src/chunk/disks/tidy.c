/* Brings the objects to where they belong, after any change of the disks.
 *
 * A pass copies manifests and their claims to the disks that lack them. Then it moves chunks off
 * disks that are drained or given up, and deletes duplicates. Last it deletes the manifests of
 * drained disks, and moves their trash. A copy is deleted only after another one was hashed or
 * written, and synced. So a crash leaves at most a duplicate, and a pass needs no durable state. */
#include <stdio.h>

#include "chunk/claim_files.h"
#include "chunk/disks/set.h"

enum { SLICE = 8, AGAIN_MS = 10 * 1000 };
enum phase { SPREAD_MANIFESTS, MOVE_CHUNKS, CLEAR_MANIFESTS, PHASES };

void disks_tidy_later(struct disks *set)
{
    unsigned long long never = UINT64_MAX;
    (void)atomic_compare_exchange_strong(&set->tidy.due_ms, &never, disks_now(set) + AGAIN_MS);
}

static bool is_leaving(const struct disk *disk)
{
    return disk->draining || disk->refetching;
}

static enum chunk_kind kind_of(enum phase phase)
{
    return phase == MOVE_CHUNKS ? CHUNK_DATA : CHUNK_MANIFEST;
}

static bool is_untidy(struct disks *set, enum phase phase, const struct disk_group *holders)
{
    struct disk_group all;
    if (holders->count == 0) {
        return false;
    }
    if (phase == MOVE_CHUNKS) {
        return is_leaving(holders->at[0]) ||
               (holders->count > 1 && holders->at[1]->health == DISK_OK);
    }
    disks_members(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        bool has = disk_group_has(holders, all.at[i]),
             takes = disk_takes(set, all.at[i], CHUNK_MANIFEST);
        if (phase == SPREAD_MANIFESTS ? takes && !has
                                      : has && !takes && all.at[i]->health == DISK_OK) {
            return true;
        }
    }
    return false;
}

/* Makes sure that a disk which stays has a good and durable copy. */
static int secure(struct disks *set, enum phase phase, const struct chunk_id *id,
                  struct disk **keeper)
{
    enum chunk_kind kind = kind_of(phase);
    struct disk_copy copy = {0};
    int rv = disks_read_good(set, kind, id, &copy, keeper);
    if (rv == 0 && (phase == SPREAD_MANIFESTS || is_leaving(*keeper))) {
        set->tidy.rescued = set->tidy.rescued || (*keeper)->health != DISK_OK;
        rv =
            disks_write(set, kind, id,
                        (struct chunk_file){copy.bytes.data, copy.bytes.size, copy.packed}, keeper);
    }
    buf_free(&copy.bytes);
    if (rv != 0) {
        return rv;
    }
    uint64_t epoch = set->epoch;
    rv = disks_ops.sync(&set->base, kind, id, 1);
    if (rv != 0) {
        return rv;
    }
    return (*keeper)->health != DISK_OK || set->epoch != epoch ? TSR_EBUSY : 0;
}

static void spread_claims(struct disks *set, const struct chunk_id *manifest,
                          const struct disk_group *holders)
{
    struct chunk_store *working[DISKS_MAX];
    for (size_t to = disks_working(set, working); to > 0; to--) {
        for (size_t i = 0; i < holders->count; i++) {
            claim_files_copy(holders->at[i]->store, working[to - 1], manifest, CLAIMS_OF_REPLICA);
        }
    }
}

/* @keeper has a copy that was read and synced. A manifest also stays on each disk that takes it. */
static int remove_other_copies(struct disks *set, enum chunk_kind kind, const struct chunk_id *id,
                               const struct disk_group *holders, const struct disk *keeper)
{
    tsr_assert(keeper != NULL);
    for (size_t i = 0; i < holders->count; i++) {
        struct disk *disk = holders->at[i];
        if (disk == keeper || (kind != CHUNK_DATA && disk_takes(set, disk, kind))) {
            continue;
        }
        int rv = disk_remove(set, disk, kind, id);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static int tidy_locked(struct disks *set, enum phase phase, const struct chunk_id *id,
                       const struct disk_group *holders)
{
    enum chunk_kind kind = kind_of(phase);
    struct disk *keeper = NULL;
    int rv = secure(set, phase, id, &keeper);
    if (rv != 0) {
        return rv;
    }
    if (kind == CHUNK_MANIFEST) {
        spread_claims(set, id, holders);
    }
    return phase == SPREAD_MANIFESTS ? 0 : remove_other_copies(set, kind, id, holders, keeper);
}

static int tidy_object(struct disks *set, enum phase phase, const struct chunk_id *id,
                       const struct disk_group *holders)
{
    struct name_lock lock;
    name_lock_take(&set->names, &lock, id);
    int rv = tidy_locked(set, phase, id, holders);
    name_lock_release(&set->names, &lock);
    return rv == TSR_ENOENT ? 0 : rv;
}

static void confirm_drains(struct disks *set)
{
    struct disk_group all;
    disks_members(set, &all);
    for (size_t i = 0; i < all.count; i++) {
        if (!all.at[i]->listed_empty) {
            disk_confirm_drained(set, all.at[i]);
        }
    }
}

static void end_pass(struct disks *set)
{
    struct tidy *t = &set->tidy;
    const char *cause = "";
    if (t->error == TSR_ENOSPC) {
        cause = "the other disks have no room";
    } else if (t->error == TSR_EIO) {
        cause = "some files cannot be read or written; a scrub replaces bad ones";
    }
    pthread_mutex_lock(&set->lock);
    for (size_t i = 0; i < set->members.count; i++) {
        struct disk *disk = set->members.at[i];
        if (disk->health == DISK_OK) {
            (void)snprintf(disk->cause, sizeof(disk->cause), "%s",
                           disk_state_of(disk) == DISK_DRAINING ? cause : "");
        }
    }
    pthread_mutex_unlock(&set->lock);
    if (t->error != 0) {
        disks_tidy_later(set);
    }
    set->epoch += t->rescued;
    t->rescued = false;
    t->error = 0;
    t->step = 0;
}

bool disks_tidy(struct disks *set)
{
    struct tidy *t = &set->tidy;
    if (t->step == 0) {
        t->due_ms = UINT64_MAX;
    }
    for (unsigned done = 0; done < SLICE;) {
        struct disk_group holders;
        struct chunk_id id;
        int rv = 0;
        if (name_set_pop(&t->names, &id)) {
            enum phase phase = (t->step - 1) / SHARDS;
            disks_holders(set, kind_of(phase), &id, &holders);
            bool hopeless = t->error == TSR_ENOSPC && holders.count == 1;
            if (!hopeless && is_untidy(set, phase, &holders)) {
                rv = tidy_object(set, phase, &id, &holders);
                done++;
            }
        } else if (t->step < PHASES * SHARDS) {
            rv = disks_names(set, kind_of(t->step / SHARDS), t->step % SHARDS, &t->names);
            t->step++;
        } else if ((rv = disks_drain_trash(set)) == 0) {
            done++;
        } else {
            t->error = rv == TSR_EEOF ? t->error : rv;
            confirm_drains(set);
            end_pass(set);
            return false;
        }
        t->error = rv != 0 ? rv : t->error;
    }
    return true;
}
