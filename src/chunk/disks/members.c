/* Which disks the set has: opening it, and the operator's changes.
 *
 * A new disk gets its identity, then its entry in the list, and only then data. After a crash in
 * between it is an empty disk of this host, which can be added again. Each change is made to a copy
 * of the list, and takes effect when that is durable. */
#include <stdlib.h>
#include <string.h>

#include "chunk/disks/set.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/chunk/home.h"
#include "tessera/sys/fs_guard.h"

/* --- members -------------------------------------------------------------------------------- */

static struct disk *disk_new(struct disks *set, const char *name)
{
    const struct disks_options *o = &set->options;
    struct disk *disk = tsr_need(calloc(1, sizeof(*disk)));
    (void)str_copy(disk->name, sizeof(disk->name), name);
    (void)disk_join(disk->path, o->data_dir, name);
    disk->is_blobs = strcmp(name, DISK_BLOBS) == 0;
    disk->fs = tsr_need(fs_guard_new(o->fs_of != NULL ? o->fs_of(o->arg, disk->path) : o->fs));
    (void)fs_guard_start(disk->fs, 0, o->deadline_ms); /* without threads it cannot fail */
    disk->health = DISK_MISSING;
    disk->failed_at_ms = disks_now(set);
    return disk;
}

static int start_threads(struct disks *set, struct disk *disk, struct err *err)
{
    int rv = fs_guard_start(disk->fs, set->options.threads, set->options.deadline_ms);
    return rv == 0 ? 0 : err_set(err, rv, "cannot start threads for the disk %s", disk->path);
}

static void disk_free(struct disks *set, struct disk *disk)
{
    disk_forget_all(set, disk);
    if (disk->store != NULL) {
        disk->store->ops->free(disk->store);
    }
    fs_guard_free(disk->fs);
    free(disk);
}

static void join(struct disks *set, struct disk *disk)
{
    disk->older = set->newest;
    set->newest = disk;
    pthread_mutex_lock(&set->lock);
    tsr_assert(set->members.count < DISKS_MAX);
    set->members.at[set->members.count++] = disk;
    pthread_mutex_unlock(&set->lock);
}

static void leave(struct disks *set, struct disk *disk)
{
    size_t kept = 0;
    pthread_mutex_lock(&set->lock);
    for (size_t i = 0; i < set->members.count; i++) {
        if (set->members.at[i] != disk) {
            set->members.at[kept++] = set->members.at[i];
        }
    }
    set->members.count = kept;
    disk->health = DISK_MISSING;
    disks_note_change(set);
    pthread_mutex_unlock(&set->lock);
    disk_forget_all(set, disk);
    fs_guard_stop(disk->fs);
}

static struct disk *member_named(struct disks *set, const char *name)
{
    for (size_t i = 0; i < set->members.count; i++) {
        if (strcmp(set->members.at[i]->name, name) == 0) {
            return set->members.at[i];
        }
    }
    return NULL;
}

/* --- the list ------------------------------------------------------------------------------- */

static int announce_list(struct disks *set, size_t count, struct err *err)
{
    const struct disks_options *o = &set->options;
    int rv = fs_mkdir(o->fs, set->scratch);
    if (rv == 0 && o->on_list != NULL) {
        rv = o->on_list(o->arg, count);
    }
    return rv == 0 ? 0
                   : err_set(err, rv, "data_dir cannot be prepared for several disks: %s",
                             err_text(rv));
}

static void obey_list(struct disks *set)
{
    pthread_mutex_lock(&set->lock);
    for (size_t i = 0; i < set->list.count; i++) {
        const struct disk_entry *entry = &set->list.entries[i];
        struct disk *disk = member_named(set, entry->path);
        if (disk != NULL && !entry->removed) {
            if (disk->draining != entry->draining) {
                disk->listed_empty = false;
            }
            disk->draining = entry->draining;
        }
    }
    set->volumes_wanted = set->list.volumes_wanted;
    set->several = true;
    disks_note_change(set);
    pthread_mutex_unlock(&set->lock);
}

/* blobs/ is about to become one disk of several, while it is in use. It may have failed. */
static int track_blobs(struct disks *set, struct err *err)
{
    struct disk *blobs = set->blobs;
    int rv = start_threads(set, blobs, err);
    if (rv != 0) {
        return rv;
    }
    set->tracking = true;
    set->blobs_unread = disk_scan(set, blobs, set->starting ? SCAN_MANIFESTS : SCAN_IN_USE) != 0;
    rv = chunk_home_keep_generation(set->options.fs, set->data_dir, blobs->fs);
    return rv == 0 ? 0 : err_set(err, rv, "data_dir cannot be written: %s", err_text(rv));
}

static int commit(struct disks *set, const struct disk_list *list, struct err *err)
{
    bool first = !set->several;
    int rv = first ? track_blobs(set, err) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = announce_list(set, list->count, err);
    if (rv != 0) {
        return rv;
    }
    rv = disk_list_write(set->options.fs, set->data_dir, list, err);
    if (rv != 0) {
        return rv;
    }
    set->list = *list;
    if (first && set->blobs_unread) {
        disk_set_health(set, set->blobs, DISK_FAILING, "its files cannot be listed");
    } else if (first) {
        disk_check(set, set->blobs, false);
    }
    obey_list(set);
    return 0;
}

/* Makes @disk this host's, and then stores @list, which names it. */
static int prepare_and_commit(struct disks *set, struct disk *disk, const struct disk_list *list,
                              struct err *err)
{
    int rv = file_store_write_identity(disk->store, set->options.cluster_id, set->options.host_id);
    if (rv != 0) {
        return candidate_unusable(disk, rv, err);
    }
    rv = file_store_prepare(disk->store);
    if (rv != 0) {
        return candidate_unusable(disk, rv, err);
    }
    return commit(set, list, err);
}

/* --- add and adopt -------------------------------------------------------------------------- */

static void draw_uuid(struct disks *set, uint8_t out[16])
{
    uint8_t next[sizeof(set->random)];
    digest_of(DIGEST_SHA256, set->random, sizeof(set->random), next);
    memcpy(set->random, next, sizeof(next));
    memcpy(out, next, 16);
}

/* Gives the candidate this host's identity and its directories, and lists it. */
static int enrol(struct disks *set, struct candidate *c, struct err *err)
{
    const struct disks_options *o = &set->options;
    struct disk *disk = c->disk;
    struct disk_list list = set->list;
    disk_list_delete(&list, disk_list_find(&list, disk->name));
    if (c->former != NULL) {
        disk_list_delete(&list, disk_list_find(&list, c->former->name));
    }
    if (list.count == DISKS_MAX || set->members.count == DISKS_MAX) {
        return err_set(err, TSR_ECONFLICT, "a host can have at most %d disks", DISKS_MAX);
    }
    if (c->is_new) {
        draw_uuid(set, c->owner.uuid);
    }
    struct disk_entry *entry = &list.entries[list.count++];
    *entry = (struct disk_entry){.host_id = o->host_id, .adopted = !c->is_new};
    memcpy(entry->path, disk->name, sizeof(entry->path));
    memcpy(entry->uuid, c->owner.uuid, sizeof(entry->uuid));
    disk->store = tsr_need(file_store_new(disk->fs, disk->path, entry->uuid));
    int rv = prepare_and_commit(set, disk, &list, err);
    /* A list whose sync has failed may be in place all the same, and then its disk must stay. */
    if (rv != 0 && c->is_new &&
        (disk_list_read(o->fs, o->data_dir, &list, NULL) != 0 ||
         disk_list_find(&list, disk->name) == NULL)) {
        (void)file_store_erase(disk->store);
    }
    return rv;
}

static int admit(struct disks *set, struct candidate *c, struct chunk_disk_change *req)
{
    int rv = start_threads(set, c->disk, &req->err);
    if (rv != 0) {
        return rv;
    }
    rv = candidate_examine(set, c, req);
    if (rv != 0) {
        return rv;
    }
    return enrol(set, c, &req->err);
}

static int start_exchanged(struct disks *set, struct disk *const moved[2],
                           const struct disk_list *list, struct err *err)
{
    for (unsigned i = 0; i < 2; i++) {
        int rv = start_threads(set, moved[i], err);
        if (rv != 0) {
            return rv;
        }
    }
    return disk_list_write(set->options.fs, set->data_dir, list, err);
}

/* A disk keeps its path and its identity for life, so a new one takes the place of @old. */
static void replace(struct disks *set, struct disk *old, struct disk *disk)
{
    disk->older = set->newest;
    set->newest = disk;
    pthread_mutex_lock(&set->lock);
    for (size_t i = 0; i < set->members.count; i++) {
        set->members.at[i] = set->members.at[i] == old ? disk : set->members.at[i];
    }
    pthread_mutex_unlock(&set->lock);
    leave(set, old);
}

/* The disk of pair[1] is mounted at the path of pair[0], so the two exchange their paths. */
static int exchange(struct disks *set, struct disk *const pair[2], struct err *err)
{
    struct disk_list list = set->list;
    struct disk_entry *entries[2] = {disk_list_find(&list, pair[0]->name),
                                     disk_list_find(&list, pair[1]->name)};
    struct disk *moved[2];
    for (unsigned i = 0; i < 2; i++) {
        (void)str_copy(entries[1 - i]->path, sizeof(entries[0]->path), pair[i]->name);
        moved[i] = disk_new(set, pair[i]->name);
        moved[i]->store =
            tsr_need(file_store_new(moved[i]->fs, moved[i]->path, entries[1 - i]->uuid));
        moved[i]->listed = true;
    }
    int rv = start_exchanged(set, moved, &list, err);
    if (rv != 0) {
        disk_free(set, moved[0]);
        disk_free(set, moved[1]);
        return rv;
    }
    set->list = list;
    replace(set, pair[0], moved[0]);
    replace(set, pair[1], moved[1]);
    obey_list(set);
    disk_watch(set, moved[0]);
    disk_watch(set, moved[1]);
    return 0;
}

/* The member that is mounted in the place of @disk, and no longer in its own; or NULL. */
static struct disk *moved_to(struct disks *set, const struct disk *disk)
{
    struct disk *other = disk->health == DISK_REFUSED ? disk->found : NULL;
    if (other == NULL || !disk_group_has(&set->members, other)) {
        return NULL;
    }
    disk_watch(set, other);
    return other->health == DISK_MISSING || other->health == DISK_REFUSED ? other : NULL;
}

static int add(struct disks *set, const char *name, struct chunk_disk_change *req)
{
    struct disk *present = member_named(set, name);
    if (present != NULL && set->several) {
        disk_watch(set, present);
    }
    if (present != NULL && present->health == DISK_OK) {
        return 0;
    }
    struct disk *other = present != NULL ? moved_to(set, present) : NULL;
    if (other != NULL) {
        int rv = exchange(set, (struct disk *[]){present, other}, &req->err);
        return rv == 0 ? add(set, name, req) : rv;
    }
    if (present != NULL && present->listed) {
        return err_set(
            &req->err, TSR_ECONFLICT,
            "the disk %s is %s: bring it back, or remove it before you add another one there",
            present->path, disk_state_name(present->health));
    }
    struct candidate c = {.disk = disk_new(set, name)};
    int rv = admit(set, &c, req);
    if (rv != 0) {
        fs_guard_stop(c.disk->fs);
        disk_free(set, c.disk);
        return rv;
    }
    if (present != NULL) {
        leave(set, present);
    }
    if (c.former != NULL) {
        leave(set, c.former);
    }
    c.disk->listed = true;
    join(set, c.disk);
    obey_list(set);
    disk_watch(set, c.disk);
    return c.disk->health == DISK_OK
               ? 0
               : err_set(&req->err, TSR_EIO, "the disk %s was added, but is %s", c.disk->path,
                         disk_state_name(c.disk->health));
}

/* --- the other changes ---------------------------------------------------------------------- */

static bool has_other(struct disks *set, const struct disk *disk, bool taking)
{
    for (size_t i = 0; i < set->members.count; i++) {
        const struct disk *other = set->members.at[i];
        if (other != disk && other->listed && (!taking || disk_takes(set, other, CHUNK_DATA))) {
            return true;
        }
    }
    return false;
}

static int drain(struct disks *set, struct disk *disk, bool on, struct err *err)
{
    struct disk_list list = set->list;
    enum disk_state health = disk->health;
    if (disk->draining == on) {
        return 0;
    }
    if (on && health != DISK_OK && health != DISK_READ_ONLY && health != DISK_FAILING) {
        return err_set(err, TSR_ECONFLICT,
                       "the disk %s is %s, so it cannot be drained: refetch its chunks", disk->path,
                       disk_state_name(health));
    }
    if (on && !has_other(set, disk, disk_may_have_chunks(disk))) {
        return err_set(err, TSR_ECONFLICT,
                       "no other disk of this host can take the chunks of %s: add one first",
                       disk->path);
    }
    disk_list_find(&list, disk->name)->draining = on;
    return commit(set, &list, err);
}

static int remove_disk(struct disks *set, struct disk *disk, struct err *err)
{
    struct disk_list list = set->list;
    bool worked = disk->health == DISK_OK;
    disk_confirm_drained(set, disk);
    enum disk_state state = disk_state_of(disk);
    if (!has_other(set, disk, false)) {
        return err_set(err, TSR_ECONFLICT, "%s is this host's only disk: add another one first",
                       disk->path);
    }
    if (worked && state != DISK_DRAINED) {
        return err_set(err, TSR_ECONFLICT, "the disk %s is not drained: drain it first",
                       disk->path);
    }
    if (disk->listed) {
        struct disk_entry *entry = disk_list_find(&list, disk->name);
        entry->removed = true;
        if (!disks_in_settings(set, disk->name)) {
            disk_list_delete(&list, entry);
        }
        int rv = commit(set, &list, err);
        if (rv != 0) {
            return rv;
        }
    }
    if (state == DISK_DRAINED && !disk->is_blobs) {
        (void)file_store_erase(disk->store); /* otherwise another host must adopt it */
    }
    leave(set, disk);
    log_info("chunk", "the disk %s was removed", disk->path);
    return 0;
}

static int refetch(struct disks *set, struct disk *disk, struct err *err)
{
    if (disk->health == DISK_OK) {
        return err_set(err, TSR_ECONFLICT, "the disk %s has not failed, or is this host's only one",
                       disk->path);
    }
    disk->refetching = true;
    disks_note_change(set);
    return 0;
}

static int want_volumes(struct disks *set, bool wanted, struct err *err)
{
    struct disk_list list = set->list;
    list.volumes_wanted = wanted;
    return wanted == set->list.volumes_wanted ? 0 : commit(set, &list, err);
}

static int change(struct disks *set, struct chunk_disk_change *req)
{
    char name[DISK_PATH];
    if (req->action == DISK_VOLUMES_WANTED || req->action == DISK_VOLUMES_UNWANTED) {
        return want_volumes(set, req->action == DISK_VOLUMES_WANTED, &req->err);
    }
    int rv = disk_path_clean(set->data_dir, req->path, name, &req->err);
    if (rv != 0) {
        return rv;
    }
    if (req->action == DISK_ADD || req->action == DISK_ADOPT) {
        return add(set, name, req);
    }
    struct disk *disk = member_named(set, name);
    if (disk == NULL) {
        return err_set(&req->err, TSR_ENOENT, "this host has no disk %s", req->path);
    }
    if (set->several) {
        disk_watch(set, disk); /* decide by its present state */
    }
    if (req->action == DISK_REMOVE) {
        return remove_disk(set, disk, &req->err);
    }
    if (req->action == DISK_REFETCH) {
        return refetch(set, disk, &req->err);
    }
    return drain(set, disk, req->action == DISK_DRAIN, &req->err);
}

int disks_change(struct disks *set, struct chunk_disk_change *req)
{
    pthread_mutex_lock(&set->changing);
    int rv = change(set, req);
    pthread_mutex_unlock(&set->changing);
    char *text = req->err.msg; /* a long path may have been cut within a character */
    for (size_t size = strlen(text); !utf8_valid(text, size);) {
        text[--size] = '\0';
    }
    return rv;
}

/* --- life ----------------------------------------------------------------------------------- */

bool disks_in_settings(const struct disks *set, const char *name)
{
    return map_get(&set->settings, name, strlen(name)) != NULL;
}

static int open_blobs(struct disks *set, struct err *err)
{
    const struct disks_options *o = &set->options;
    struct disk *disk = set->blobs = disk_new(set, DISK_BLOBS);
    join(set, disk);
    int rv = file_store_open(disk->fs, disk->path, o->cluster_id, o->host_id, set->random,
                             &disk->store, err);
    if (rv != 0) {
        return rv;
    }
    struct fs_stat st;
    if (fs_stat(o->fs, set->scratch, &st) == 0) {
        log_warn("chunk", "data_dir has spill/ but no disks.json, so this host may have forgotten "
                          "disks: add them again, or remove spill/ if there are none");
    }
    disk->listed = true;
    disk->health = DISK_OK;
    set->list = (struct disk_list){.host_id = o->host_id,
                                   .count = 1,
                                   .entries = {{.path = DISK_BLOBS, .host_id = o->host_id}}};
    memcpy(set->list.cluster_id, set->cluster_id, sizeof(set->cluster_id));
    memcpy(set->list.entries[0].uuid, disk->store->uuid, sizeof(set->base.uuid));
    memcpy(set->base.uuid, disk->store->uuid, sizeof(set->base.uuid));
    obstacles_look(set, disk);
    return 0;
}

static int open_listed(struct disks *set, struct err *err)
{
    int rv = announce_list(set, set->list.count, err);
    if (rv != 0) {
        return rv;
    }
    size_t count = set->list.count;
    for (size_t i = 0; i < set->list.count;) {
        struct disk_entry *entry = &set->list.entries[i];
        if (entry->removed && !disks_in_settings(set, entry->path)) {
            disk_list_delete(&set->list, entry);
            continue;
        }
        if (!entry->removed) {
            struct disk *disk = disk_new(set, entry->path);
            disk->store = tsr_need(file_store_new(disk->fs, disk->path, entry->uuid));
            disk->listed = true;
            join(set, disk);
            rv = start_threads(set, disk, err);
            if (rv != 0) {
                return rv;
            }
        }
        i++;
    }
    if (set->list.count < count) { /* after a failure, the next start tries again */
        (void)disk_list_write(set->options.fs, set->data_dir, &set->list, NULL);
    }
    obey_list(set);
    disks_watch(set);
    return 0;
}

/* A disk that cannot be added is shown with the reason, and does not stop the host. */
static void add_from_settings(struct disks *set, const char *path)
{
    char name[DISK_PATH];
    struct chunk_disk_change req = {.action = DISK_ADD, .path = path};
    if (disk_path_clean(set->data_dir, path, name, NULL) == 0 &&
        disk_list_find(&set->list, name) == NULL && disks_change(set, &req) != 0 &&
        member_named(set, name) == NULL && set->members.count < DISKS_MAX) {
        struct disk *disk = disk_new(set, name);
        join(set, disk);
        disk_set_health(set, disk, DISK_REFUSED, req.err.msg);
    }
}

static int open_known_disks(struct disks *set, struct err *err)
{
    const struct disks_options *o = &set->options;
    int rv = disk_list_read(o->fs, o->data_dir, &set->list, err);
    if (rv == TSR_ENOENT) {
        return open_blobs(set, err);
    }
    if (rv != 0) {
        return rv;
    }
    rv = disk_list_take(o->fs, o->data_dir, &set->list, o->cluster_id, o->host_id, err);
    if (rv != 0) {
        return rv;
    }
    return open_listed(set, err);
}

static int open_set(struct disks *set, struct err *err)
{
    const struct disks_options *o = &set->options;
    int rv = disks_check_paths(o->data_dir, o->paths, o->path_count, err);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < o->path_count; i++) {
        char name[DISK_PATH];
        rv = disk_path_clean(o->data_dir, o->paths[i], name, err);
        if (rv != 0) {
            return rv;
        }
        rv = map_put(&set->settings, name, strlen(name), set);
        if (rv != 0) {
            return rv;
        }
    }
    rv = open_known_disks(set, err);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < o->path_count; i++) {
        add_from_settings(set, o->paths[i]);
    }
    return 0;
}

int disks_open(const struct disks_options *options, struct chunk_store **out, struct err *err)
{
    struct disks *set = tsr_need(calloc(1, sizeof(*set)));
    set->base.ops = &disks_ops;
    set->options = *options;
    set->options.data_dir = set->data_dir;
    set->options.cluster_id = set->cluster_id;
    (void)str_copy(set->data_dir, sizeof(set->data_dir), options->data_dir);
    (void)str_copy(set->cluster_id, sizeof(set->cluster_id), options->cluster_id);
    (void)disk_join(set->scratch, options->data_dir, "spill");
    (void)pthread_mutex_init(&set->changing, NULL);
    (void)pthread_mutex_init(&set->lock, NULL);
    name_locks_init(&set->names);
    loop_random(options->loop, set->random, sizeof(set->base.uuid));
    set->starting = true;
    int rv = open_set(set, err);
    set->starting = false;
    if (rv != 0) {
        disks_free(&set->base);
        return rv;
    }
    *out = &set->base;
    return 0;
}

void disks_free(struct chunk_store *store)
{
    struct disks *set = container_of(store, struct disks, base);
    while (set->newest != NULL) {
        struct disk *disk = set->newest;
        set->newest = disk->older;
        disk_free(set, disk);
    }
    map_free(&set->settings);
    name_set_free(&set->tidy.names);
    name_locks_free(&set->names);
    pthread_mutex_destroy(&set->lock);
    pthread_mutex_destroy(&set->changing);
    free(set);
}
