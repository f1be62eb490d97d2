/* Hosts and disks return to an earlier state, as with the snapshot of a VM or of a volume. The
 * snapshot is taken at any moment, and restored a few seconds later. If it has the logs of all
 * hosts, the cluster forgets images that it has acknowledged, while other disks keep their data. */
#include <stdlib.h>

#include "fault.h"
#include "owed.h"

enum parts {
    PART_LOG = 1,   /* raft/ and meta/ */
    PART_INDEX = 2, /* index/ and the list of disks */
    PART_BLOBS = 4, /* the first disk, which may be in data_dir */
    PART_DISKS = 8, /* the other disks */
};

struct saved_host {
    uint64_t raft_id;
    struct fs *raft_fs, *data_fs;
    struct kv *meta_kv, *index_kv;
    struct fs *disks[SIM_DISKS_MAX];
};

struct snapshot {
    struct world *w;
    enum sim_fault fault;
    uint64_t taken_ms;
    unsigned host_count, log_rollbacks;
    struct sim_host *only; /* NULL: all hosts */
    struct saved_host hosts[SIM_HOSTS_MAX + 1];
};

/* --- taking it ------------------------------------------------------------------------------ */

static struct fs *copy_fs(struct world *w, struct fs *from)
{
    struct fs *to = sim_fs_new(world_below(w, UINT64_MAX));
    sim_fs_copy(to, from);
    return to;
}

static void copy_database(struct kv *to, struct kv_txn *write, struct kv *from, unsigned db)
{
    struct kv_txn *read = NULL;
    struct kv_cursor *cursor = NULL;
    struct kv_val key = {0}, val;
    tsr_assert(kv_begin(from, false, &read) == 0 && kv_cursor_open(from, read, db, &cursor) == 0);
    while (kv_cursor_move(from, cursor, KV_NEXT, &key, &val) == 0) {
        tsr_assert(kv_put(to, write, db, key, val) == 0);
    }
    kv_cursor_close(from, cursor);
    kv_abort(from, read);
}

static struct kv *copy_kv(struct kv *from, unsigned count)
{
    struct kv *to = NULL;
    struct kv_txn *write = NULL;
    unsigned failing = kv_mem_fail_after(from, 0);
    tsr_assert(kv_mem_open(count, &to) == 0 && kv_begin(to, true, &write) == 0);
    for (unsigned db = 0; db < count; db++) {
        copy_database(to, write, from, db);
    }
    tsr_assert(kv_commit(to, write) == 0 && kv_sync(to) == 0);
    (void)kv_mem_fail_after(from, failing);
    return to;
}

static void save_host(struct saved_host *saved, struct sim_host *h, unsigned parts)
{
    if ((parts & PART_LOG) != 0) {
        saved->raft_fs = copy_fs(h->w, h->raft_fs);
        saved->meta_kv = copy_kv(h->meta_kv, meta_database_count);
    }
    if ((parts & PART_INDEX) != 0) {
        saved->data_fs = copy_fs(h->w, h->data_fs);
        saved->index_kv = copy_kv(h->index_kv, chunk_index_database_count);
    }
    each_disk(d, h)
    {
        if ((parts & (d == h->disks ? PART_BLOBS : PART_DISKS)) != 0) {
            saved->disks[d - h->disks] = copy_fs(h->w, d->fs);
        }
    }
}

/* --- restoring it --------------------------------------------------------------------------- */

/* The simulator does not roll a host back to another incarnation. */
static bool members_are_steady(struct world *w)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        const struct sim_host *h = &w->hosts[n];
        if (!h->gone && (!h->formed || !h->prepared)) {
            return false;
        }
    }
    return w->damaged == 0 && !w->calm;
}

static void note_log_rollback(struct world *w, uint64_t taken_ms)
{
    if (!w->rolled_back || taken_ms < w->undone_from_ms) {
        w->undone_from_ms = taken_ms;
    }
    w->undone_to_ms = world_ms(w);
    w->rolled_back = true;
}

static void restore_host(struct sim_host *h, const struct saved_host *saved, uint64_t taken_ms)
{
    (void)fault_crash(h, SIM_FS_KEEP);
    if (saved->raft_fs != NULL) {
        h->raft_fs = saved->raft_fs;
        h->meta_kv = saved->meta_kv;
        h->went_back = true;
        note_log_rollback(h->w, taken_ms);
    }
    if (saved->data_fs != NULL) {
        h->data_fs = saved->data_fs;
        h->index_kv = saved->index_kv;
    }
    each_disk(d, h)
    {
        if (saved->disks[d - h->disks] != NULL) {
            sim_fs_copy(d->fs, saved->disks[d - h->disks]);
            h->spoiled_ms = world_ms(h->w);
        }
    }
}

static bool has_all_disks(const struct snapshot *s, struct sim_host *h)
{
    each_disk(d, h)
    {
        if (s->hosts[h->n].disks[d - h->disks] == NULL) {
            return false;
        }
    }
    return true;
}

/* A bit for each host that has gone back with its log and all its disks. */
static unsigned hosts_that_forget(const struct snapshot *s)
{
    unsigned hosts = 0;
    for (unsigned n = 1; n <= s->host_count; n++) {
        struct sim_host *h = &s->w->hosts[n];
        bool whole = !h->gone && s->hosts[n].raft_fs != NULL && has_all_disks(s, h);
        hosts |= (unsigned)whole << n;
    }
    return hosts;
}

static void restore(void *arg)
{
    struct snapshot *s = arg;
    struct world *w = s->w;
    bool may = members_are_steady(w) && w->host_count == s->host_count && !operator_decides(w);
    for (unsigned n = 1; may && n <= w->host_count; n++) {
        may = w->hosts[n].raft_id == s->hosts[n].raft_id;
    }
    if (may) {
        world_note(w, "%s of %s", sim_fault_names[s->fault],
                   s->only != NULL ? s->only->name : "all hosts");
        owed_damage_begin(w);
        for (unsigned n = 1; n <= w->host_count; n++) {
            if (!w->hosts[n].gone && (s->only == NULL || s->only->n == n)) {
                restore_host(&w->hosts[n], &s->hosts[n], s->taken_ms);
            }
        }
        owed_damage_end(w);
        owed_hosts_forget(w, hosts_that_forget(s), s->taken_ms);
        if (w->host_count == 1) {
            owed_only_host_forgets(w, s->hosts[1].raft_fs != NULL, has_all_disks(s, &w->hosts[1]),
                                   s->taken_ms);
        }
        fault_happened(w, s->fault);
        w->two_histories =
            w->two_histories || (s->only != NULL && s->hosts[s->only->n].raft_fs != NULL &&
                                 s->log_rollbacks != w->log_rollbacks);
        w->log_rollbacks += s->only == NULL;
    }
    if (may && s->only != NULL && s->hosts[s->only->n].raft_fs != NULL && hosts_live(w) > 1) {
        fault_hurt(s->only);
    }
    free(s);
}

/* NULL: not now. */
static struct snapshot *snapshot_new(struct world *w, struct sim_host *only, enum sim_fault fault)
{
    if (!members_are_steady(w)) {
        return NULL;
    }
    struct snapshot *s = calloc(1, sizeof(*s));
    tsr_assert(s != NULL);
    *s = (struct snapshot){.w = w,
                           .fault = fault,
                           .taken_ms = world_ms(w),
                           .host_count = w->host_count,
                           .log_rollbacks = w->log_rollbacks,
                           .only = only};
    for (unsigned n = 1; n <= w->host_count; n++) {
        s->hosts[n].raft_id = w->hosts[n].raft_id;
    }
    fault_later(w, 50, world_below(w, 2) == 0 ? 1000 : 4000, restore, s);
    return s;
}

/* Counts when it is restored. */
static bool roll_back(struct world *w, struct sim_host *only, enum sim_fault fault, unsigned parts)
{
    struct snapshot *s = snapshot_new(w, only, fault);
    for (unsigned n = 1; s != NULL && n <= w->host_count; n++) {
        if (!w->hosts[n].gone && (only == NULL || only->n == n)) {
            world_note(w, "snapshot of host %u, parts %u", n, parts);
            save_host(&s->hosts[n], &w->hosts[n], parts);
        }
    }
    return false;
}

/* --- the faults ----------------------------------------------------------------------------- */

static unsigned parts_of_data_dir(struct world *w)
{
    static const unsigned parts[] = {PART_LOG, PART_LOG | PART_INDEX,
                                     PART_LOG | PART_INDEX | PART_BLOBS};
    return parts[world_below(w, array_len(parts))];
}

bool fault_old_host(struct sim_host *h)
{
    return roll_back(h->w, h, FAULT_old_host, PART_LOG | PART_INDEX | PART_BLOBS | PART_DISKS);
}

bool fault_old_data_dir(struct sim_host *h)
{
    if (world_below(h->w, 4) > 0) {
        return roll_back(h->w, h, FAULT_old_data_dir, parts_of_data_dir(h->w));
    }
    if (!fault_crash(h, SIM_FS_KILL)) {
        return false;
    }
    world_note(h->w, "host %u loses its chunk index", h->n);
    tsr_assert(kv_mem_open(chunk_index_database_count, &h->index_kv) == 0);
    return true;
}

bool fault_old_cluster(struct sim_host *h)
{
    return roll_back(h->w, NULL, FAULT_old_cluster, parts_of_data_dir(h->w));
}

bool fault_old_disk(struct sim_host *h)
{
    struct snapshot *s = h->up ? snapshot_new(h->w, h, FAULT_old_disk) : NULL;
    if (s != NULL) {
        struct sim_disk *d = sim_disk_any(h);
        world_note(h->w, "snapshot of %s of host %u", d->root, h->n);
        s->hosts[h->n].disks[d - h->disks] = copy_fs(h->w, d->fs);
    }
    return false;
}
