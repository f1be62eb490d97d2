/* The trash and the quarantine, with one disk and with two: room, finding by digest, read errors,
 * deleted folders and power cuts. */
#include "chunk/chunks.h"
#include "fixture.h"
#include "tessera/base/log.h"
#include "tessera/chunk/disks.h"
#include "tessera/sys/expiry.h"

enum { KEEP_MS = 3600 * 1000, PATH = 256, CONTENTS = 12 };

static const char *const roots[2] = {"/data/blobs", "/d1"};
static const unsigned image[] = {1, 2, 3, 4, 5, 6};
static struct virtual v;
static struct host_env e;
static struct fs *disks[2];
static unsigned disk_count;
static bool both_kinds; /* of files: plain and packed ones */
static struct chunk_id manifest;

WAITING_CB(disk_change)
WAITING_CB(trash_due)
WAITING_CB(trash_purge)
#define RUN(name, req)                                                                     \
    ((req)->loop = &v.loop, (req)->cb = waiting_##name, (req)->arg = &(struct waiting){0}, \
     chunk_##name(e.chunks, req), wait_for_end(&v, (req)->arg))

static struct fs *fs_of(void *arg, const char *path)
{
    (void)arg;
    return disks[strcmp(path, roots[1]) == 0];
}

static void start(void)
{
    const struct disks_options d = {.fs = e.fs,
                                    .data_dir = "/data",
                                    .fs_of = fs_of,
                                    .cluster_id = "c",
                                    .host_id = 1,
                                    .loop = &v.loop,
                                    .reserve_bytes = e.reserve_bytes,
                                    .refetch_ms = 60000};
    struct chunks_options o = {.index = e.kv,
                               .disk_pool = &v.pools[0].base,
                               .index_pool = &v.pools[1].base,
                               .cpu_pool = &v.pools[2].base,
                               .loop = &v.loop,
                               .chunk_bytes = TEST_CHUNK,
                               .verified_max = TEST_VERIFIED_MAX,
                               .reserve_bytes = e.reserve_bytes,
                               .trash_keep_ms = KEEP_MS,
                               .reservation_ms = e.reservation_ms};
    check_ok(disks_open(&d, &o.store, NULL));
    check_ok(chunks_open(&o, &e.chunks, NULL));
    while (virtual_ready_step(&v)) { /* the first survey */
    }
}

static int change(enum disk_action action, const char *path)
{
    struct chunk_disk_change req = {.action = action, .path = path};
    return RUN(disk_change, &req);
}

static void begin(unsigned count, uint64_t seed)
{
    virtual_init(&v, seed);
    env_init(&e, &v, 1);
    check_ok(fs_mkdirs(e.fs, "/data"));
    disk_count = count;
    for (unsigned i = 0; i < 2; i++) {
        disks[i] = sim_fs_new(seed + i);
        check_ok(fs_mkdirs(disks[i], roots[i]));
        check_ok(fs_sync_dir(disks[i], "/"));
    }
    start();
    check_ok(count == 2 ? change(DISK_ADD, roots[1]) : 0);
}

static void end(void)
{
    env_end(&e);
    timer_heap_free(&v.timers);
    for (unsigned i = 0; i < 2; i++) {
        check_int(sim_fs_open_files(disks[i]), 0);
        sim_fs_free(disks[i]);
    }
}

static void settle(void)
{
    virtual_sleep(&v, 7000);
}

static void power_cut(void)
{
    atomic_store(&e.chunks->untidy, true);
    env_close(&e);
    for (unsigned i = 0; i < 2; i++) {
        sim_fs_crash(disks[i], virtual_random(&v), SIM_FS_RANDOM);
    }
    start();
}

static struct chunks_stats stats(void)
{
    struct chunks_stats s;
    chunks_stats(e.chunks, &s);
    return s;
}

/* --- files ---------------------------------------------------------------------------------- */

struct walk {
    struct fs *fs;
    const char *dir, *prefix;
    bool erase;
    unsigned files;
};

static int visit(void *arg, const char *name, bool is_dir)
{
    struct walk *w = arg;
    char path[PATH];
    check(snprintf(path, sizeof path, "%s/%s", w->dir, name) < PATH);
    struct walk below = {w->fs, path, w->prefix, w->erase, 0};
    check_ok(is_dir ? fs_list(w->fs, path, visit, &below) : 0);
    w->files += is_dir ? below.files : strncmp(name, w->prefix, strlen(w->prefix)) == 0;
    return w->erase ? fs_unlink(w->fs, path) : 0;
}

/* Counts the files below @folder of all disks, or only those of content @n. */
static unsigned files_in(const char *folder, unsigned n)
{
    char path[PATH], hex[65] = "";
    struct chunk_id id = content_id(n);
    unsigned count = 0;
    hex_encode(id.bytes, n != 0 ? 32 : 0, hex);
    for (unsigned i = 0; i < disk_count; i++) {
        snprintf(path, sizeof path, "%s/%s", roots[i], folder);
        struct walk w = {disks[i], path, hex, false, 0};
        check_ok(fs_list(disks[i], path, visit, &w));
        count += w.files;
    }
    return count;
}

static void delete_folder(unsigned disk, const char *folder)
{
    char path[PATH];
    snprintf(path, sizeof path, "%s/%s", roots[disk], folder);
    check_ok(visit(&(struct walk){disks[disk], roots[disk], "", true, 0}, folder, true));
    check(!sim_fs_has(disks[disk], path));
}

static void path_on(unsigned disk, const char *folder, const struct chunk_id *id, char out[PATH])
{
    char hex[65];
    hex_encode(id->bytes, 32, hex);
    snprintf(out, PATH, "%s/%s/%.2s/%s", roots[disk], folder, hex, hex);
}

/* Returns the disk that has content @n. */
static unsigned locate(unsigned n, char path[PATH])
{
    struct chunk_id id = content_id(n);
    for (unsigned i = 0;; i++) {
        check(i < 4);
        path_on(i % 2, "chunks", &id, path);
        strcat(path, i < 2 ? "" : ".zst");
        if (sim_fs_has(disks[i % 2], path)) {
            return i % 2;
        }
    }
}

/* --- steps ---------------------------------------------------------------------------------- */

static void upload(unsigned session)
{
    for (size_t i = 0; i < array_len(image); i++) {
        chunks_set_packing(e.chunks, both_kinds && i % 2 == 0);
        check_ok(env_put(&e, session, image[i]));
    }
    check_ok(env_seal(&e, session, image, array_len(image), &manifest));
    check_ok(env_session_end(&e, session));
}

static void check_whole(void)
{
    check_int(stats().lost_count, 0);
    for (size_t i = 0; i < array_len(image); i++) {
        check_int(files_in("chunks", image[i]), 1);
        check_ok(env_get(&e, image[i]));
    }
    check_ok(env_manifest_has(&e, &manifest));
}

static int discard(enum chunk_kind kind, struct chunk_id id, int64_t after_s)
{
    struct chunk_store *s = e.chunks->store;
    return s->ops->discard(s, kind, &id, chunks_trash_now_s(e.chunks) + after_s);
}

/* Puts content @n into the trash, without a row. */
static void throw_away(unsigned n, int64_t after_s)
{
    uint8_t data[TEST_CHUNK];
    struct chunk_id id;
    struct chunk_store *s = e.chunks->store;
    content(n, data, sizeof data, &id);
    check_ok(s->ops->put(s, CHUNK_DATA, &id, data, sizeof data));
    check_ok(discard(CHUNK_DATA, id, after_s));
}

static void throw_image_away(void)
{
    for (size_t i = 0; i < array_len(image); i++) {
        throw_away(image[i], 100);
    }
}

static size_t purge(unsigned n)
{
    struct chunk_trash_entry entry = {CHUNK_DATA, content_id(n)};
    struct chunk_trash_purge req = {.entries = &entry, .count = 1};
    check_ok(RUN(trash_purge, &req));
    return req.purged;
}

/* Reads the list in pages of two. */
static size_t count_due(void)
{
    struct chunk_trash_entry page[2];
    struct chunk_trash_due req = {.entries = page, .capacity = 2};
    size_t count = 0;
    do {
        check_ok(RUN(trash_due, &req));
        count += req.count;
        req.after = page[1];
    } while (req.count == 2);
    return count;
}

static void limit(unsigned chunks)
{
    for (unsigned i = 0; i < disk_count; i++) {
        sim_fs_limit(disks[i], (int64_t)sim_fs_used(disks[i]) + chunks * TEST_CHUNK + 2000);
    }
    settle();
}

#define EACH_LAYOUT \
    for (unsigned layout = 1; layout <= 2 && (begin(layout, 7), true); end(), layout++)

/* --- time and room -------------------------------------------------------------------------- */

static struct expiry_state expiry;

static struct expiry_state *expiry_of(struct loop *loop)
{
    (void)loop;
    return &expiry;
}

static void cluster_says(int64_t steady_ms, bool disputed)
{
    static struct loop_ops ops;
    int64_t now_us = loop_wall_us(&v.loop);
    ops = *v.loop.ops;
    ops.expiry = expiry_of;
    v.loop.ops = &ops;
    expiry_publish(&v.loop, &(struct time_trust){.now_us = now_us,
                                                 .agreed_us = now_us,
                                                 .proven_us = now_us,
                                                 .steady_us = steady_ms * 1000,
                                                 .disputed = disputed});
}

static void what_a_wrong_clock_has_dated_goes_when_it_was_kept_for_the_whole_time(void **state)
{
    (void)state;
    enum { DAY_S = 86400 };
    EACH_LAYOUT
    {
        throw_away(1, 5000 * DAY_S);
        throw_away(2, 300 * DAY_S); /* trash_keep_ms may have been so long */
        cluster_says(KEEP_MS / 2, false);
        check_int(count_due() + purge(1), 0);
        cluster_says(2 * KEEP_MS, true);
        check_int(count_due() + purge(1), 0);
        cluster_says(2 * KEEP_MS, false);
        check_int(count_due(), 1);
        check_int(purge(2), 0);
        check_int(purge(1), 1);
    }
}

static void nothing_goes_by_time_alone_and_the_time_survives_a_restart(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        for (unsigned n = 1; n <= 5; n++) {
            throw_away(n, n == 5 ? 1000 : 100);
        }
        env_close(&e);
        start();
        check_int(chunks_trash_bytes(e.chunks), 5 * TEST_CHUNK);
        check_int(count_due() + purge(1), 0);
        virtual_sleep(&v, 200 * 1000);
        check_int(count_due(), 4);
        check_int(files_in("trash", 0), 5);
        check_int(purge(1) + purge(1) + purge(5), 1);
        check_int(files_in("trash", 0), 4);
        check_int(chunks_trash_bytes(e.chunks), 4 * TEST_CHUNK);
    }
}

static void a_full_disk_takes_what_fits_without_its_trash(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        for (unsigned n = 20; n < 26; n++) {
            throw_away(n, 100);
        }
        limit(0);
        check(chunks_room(e.chunks) >= 6 * TEST_CHUNK);
        upload(1);
        check_whole();
        check_int(files_in("trash", 0), 0);
        check_code(env_put(&e, 2, 9), TSR_ENOSPC);
    }
}

static void quarantine(unsigned n)
{
    char path[PATH];
    unsigned disk = locate(n, path);
    check(sim_fs_flip(disks[disk], path, 9, 1));
    check_code(env_get(&e, n), TSR_ECORRUPT);
    check_int(files_in("quarantine", n), 1);
}

static void on_a_full_disk_a_good_chunk_takes_the_room_of_its_damaged_file(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        upload(1);
        quarantine(2);
        quarantine(4);
        limit(0);
        check_code(env_put(&e, 2, 9), TSR_ENOSPC);
        check_ok(env_put(&e, 2, 2));
        check_ok(env_get(&e, 2));
        check_int(files_in("quarantine", 2), 0);
        settle();
        check_int(files_in("quarantine", 4), 1); /* it may be all that is left of that chunk */
    }
}

static void it_takes_that_room_within_the_reserve_too(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        env_close(&e);
        e.reserve_bytes = 4 * TEST_CHUNK;
        start();
        upload(1);
        quarantine(2);
        limit(1);
        check_ok(env_put(&e, 2, 2));
        check_ok(env_get(&e, 2));
        check_int(files_in("quarantine", 2), 0);
        check_code(env_put(&e, 2, 9), TSR_ENOSPC);
    }
}

static void a_damaged_file_that_was_replaced_stays_until_its_room_is_needed(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        upload(1);
        quarantine(2);
        check_ok(env_put(&e, 2, 2));
        limit(0);
        check_int(files_in("quarantine", 2), 1);
        check_code(env_put(&e, 2, 9), TSR_ENOSPC);
        settle();
        check_ok(env_put(&e, 2, 9));
        check_whole();
    }
}

static void room_takes_what_is_due_soonest_and_what_others_need_last(void **state)
{
    (void)state;
    begin(1, 7);
    throw_away(21, 300);
    throw_away(22, 100);
    throw_away(23, 200);
    chunks_trash_mark(e.chunks, &(struct chunk_trash_entry){CHUNK_DATA, content_id(22)}, 1, true);
    limit(0);
    static const unsigned order[] = {23, 21, 22};
    for (unsigned i = 0; i < 3; i++) {
        check_ok(env_put(&e, 1, i + 1));
        check_int(files_in("trash", order[i]), 0);
        check_int(files_in("trash", 0), 2 - i);
    }
    end();
}

static void room_spares_what_this_host_lacks(void **state)
{
    (void)state;
    begin(1, 7);
    upload(1);
    throw_away(21, 300);
    limit(0);
    check_ok(discard(CHUNK_DATA, content_id(1), 0));
    check_ok(env_put(&e, 2, 9));
    check_ok(env_get(&e, 1));
    check_whole();
    end();
}

static void the_file_system_may_say_no_although_it_shows_room(void **state)
{
    (void)state;
    begin(1, 7);
    throw_image_away();
    sim_fs_fail(disks[0], SIM_FS_WRITE, 0, TSR_ENOSPC, 2);
    check_ok(env_put(&e, 1, 9));
    check_int(files_in("trash", 0), 3);
    sim_fs_fail(disks[0], SIM_FS_NAME, 0, TSR_ENOSPC, 1); /* no room for a new name */
    check_ok(discard(CHUNK_DATA, content_id(9), 100));
    check_int(files_in("trash", 9), 1);
    end();
}

static void the_trash_yields_to_others_on_its_disk(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        e.reserve_bytes = 2 * TEST_CHUNK;
        env_close(&e);
        start();
        for (unsigned n = 1; n <= 20; n++) {
            throw_away(n, 100);
        }
        limit(0);
        for (unsigned i = 0; i < disk_count; i++) {
            struct fs_space space;
            check_ok(fs_space(disks[i], roots[i], &space));
            check(space.available >= 3 * TEST_CHUNK && space.available < 5 * TEST_CHUNK);
        }
    }
}

static void a_trash_that_somebody_empties_is_not_counted(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        throw_image_away();
        settle();
        for (unsigned i = 0; i < disk_count; i++) {
            delete_folder(i, "trash");
        }
        check_code(env_get(&e, 1), TSR_ENOENT);
        throw_away(9, 0);
        settle();
        check_int(chunks_trash_bytes(e.chunks), TEST_CHUNK);
    }
}

static void a_drain_takes_the_trash_along(void **state)
{
    (void)state;
    begin(2, 7);
    throw_image_away();
    disk_count = 1;
    check(files_in("trash", 0) < array_len(image));
    check_ok(change(DISK_DRAIN, roots[1]));
    settle();
    check_ok(change(DISK_REMOVE, roots[1]));
    check(!sim_fs_has(disks[1], "/d1/identity") && !sim_fs_has(disks[1], "/d1/trash"));
    check_int(files_in("trash", 0), array_len(image));
    check_int(count_due(), 0);
    end();
}

/* --- finding by digest ---------------------------------------------------------------------- */

static void what_nobody_needs_is_served_from_the_trash_and_a_seal_takes_it_back(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        upload(1);
        check_ok(discard(CHUNK_MANIFEST, manifest, 100));
        for (size_t i = 0; i < array_len(image); i++) {
            check_ok(discard(CHUNK_DATA, content_id(image[i]), 100));
        }
        atomic_store(&e.chunks->untidy, true); /* the next index knows none of them */
        env_close(&e);
        start();
        check_ok(env_get(&e, 1));
        check_ok(env_manifest_get(&e, &manifest));
        check_code(env_manifest_has(&e, &manifest), TSR_ENOENT);
        check_int(files_in("chunks", 0) + files_in("manifests", 0), 0);
        check_ok(env_seal(&e, 2, image, array_len(image), NULL));
        power_cut();
        check_whole();
    }
}

static void have_and_put_take_back_only_the_right_bytes(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        char path[PATH];
        uint8_t present[2];
        struct chunk_id ids[2] = {content_id(1), content_id(2)};
        struct chunk_have have = {.ids = ids, .id_count = 2, .present = present};
        throw_away(1, 100);
        throw_away(3, 100);
        check_ok(e.chunks->store->ops->put(e.chunks->store, CHUNK_DATA, &ids[1], "other", 5));
        check_ok(discard(CHUNK_DATA, ids[1], 100));
        check_code(env_get(&e, 2), TSR_ENOENT);
        check_ok(wait_call(&e, chunk_have, &have));
        check(present[0] == 1 && present[1] == 0);
        check_ok(env_put(&e, 1, 3));
        check_int(files_in("trash", 0), 1);
        (void)locate(1, path);
    }
}

static void what_leaves_the_trash_is_no_longer_free_space(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        uint8_t present;
        struct chunk_id id = content_id(1);
        struct chunk_have have = {.ids = &id, .id_count = 1, .present = &present};
        throw_away(1, 100);
        throw_away(2, 100);
        limit(10);
        int64_t room = chunks_room(e.chunks);
        check_ok(wait_call(&e, chunk_have, &have));
        check_int(have.from_trash, TEST_CHUNK);
        check_int(chunks_room(e.chunks), room - TEST_CHUNK);
        check_ok(env_put(&e, 1, 2));
        check_int(chunks_room(e.chunks), room - 2 * TEST_CHUNK);
        settle();
        check_int(chunks_room(e.chunks), room - 2 * TEST_CHUNK);
    }
}

static void lost_chunks_and_manifests_come_back_without_a_reader(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        char path[PATH], hex[65], aside[PATH];
        struct chunk_id id = content_id(2);
        upload(1);
        unsigned disk = locate(2, path);
        check_ok(fs_rename(disks[disk], path, "/elsewhere"));
        check_code(env_get(&e, 2), TSR_ENOENT);
        virtual_sleep(&v, 100 * 1000);
        check_int(stats().lost_count, 1);
        check_ok(discard(CHUNK_MANIFEST, manifest, 0));
        hex_encode(id.bytes, 32, hex);
        snprintf(aside, sizeof aside, "%s/quarantine/%s.7", roots[disk], hex);
        check_ok(fs_rename(disks[disk], "/elsewhere", aside));
        virtual_sleep(&v, 40 * 1000);
        check_int(files_in("manifests", 0), disk_count);
        check_whole();

        check_ok(discard(CHUNK_DATA, content_id(3), 0));
        check_int(purge(3), 0);
        check_whole();
    }
}

/* --- read errors ---------------------------------------------------------------------------- */

static struct fs_ops flaky_ops;
static const struct fs_ops *sound_ops;

/* The identity file stays readable, as it does in the page cache. */
static long flaky_read(struct fs *fs, struct fs_file *f, void *data, size_t size, int64_t offset)
{
    struct fs_stat st;
    check_ok(sound_ops->fstat(fs, f, &st));
    return st.size > 200 ? TSR_EIO : sound_ops->pread(fs, f, data, size, offset);
}

static void fail_reads(bool on)
{
    sound_ops = e.fs->ops;
    flaky_ops = *sound_ops;
    flaky_ops.pread = flaky_read;
    disks[0]->ops = disks[1]->ops = on ? &flaky_ops : sound_ops;
}

static void a_burst_of_read_errors_moves_no_file_and_passes(void **state)
{
    (void)state;
    for (unsigned restart = 0; restart < 2; restart++) {
        EACH_LAYOUT
        {
            struct chunk_check req = {0};
            upload(1);
            fail_reads(true);
            while (wait_call(&e, chunk_check_next, &req) != TSR_EEOF) {
            }
            virtual_sleep(&v, 60 * 1000);
            check_int(stats().lost_count, array_len(image));
            check_int(files_in("quarantine", 0), 0);
            check(chunks_withhold_files(e.chunks));
            fail_reads(false);
            if (restart) {
                env_close(&e);
                start();
            }
            virtual_sleep(&v, 40 * 1000);
            check_int(stats().bad_count, 0);
            check(!chunks_withhold_files(e.chunks));
            check_whole();
        }
    }
}

static void a_disk_that_withholds_a_file_is_not_drained(void **state)
{
    (void)state;
    char path[PATH];
    struct chunk_check req = {.id = content_id(2), .verify = true};
    begin(2, 7);
    upload(1);
    unsigned disk = locate(2, path);
    check(sim_fs_bad_sector(disks[disk], path));
    check_code(wait_call(&e, chunk_check, &req), TSR_ECORRUPT);
    check_ok(change(DISK_DRAIN, roots[disk]));
    settle();
    check_code(change(DISK_REMOVE, roots[disk]), TSR_ECONFLICT);
    upload(2);
    virtual_sleep(&v, 20 * 1000);
    check_ok(change(DISK_REMOVE, roots[disk]));
    disk_count -= disk; /* a removed disk is erased, unless it is blobs/ */
    check_whole();
    end();
}

static void a_bad_sector_is_replaced_by_good_data(void **state)
{
    (void)state;
    EACH_LAYOUT
    {
        char path[PATH];
        struct chunk_check req = {.id = content_id(2), .verify = true};
        upload(1);
        check(sim_fs_bad_sector(disks[locate(2, path)], path));
        check_code(wait_call(&e, chunk_check, &req), TSR_ECORRUPT);
        settle();
        check_int(stats().lost_count, 1);
        upload(2);
        check_whole();
    }
}

/* --- deleted folders ------------------------------------------------------------------------ */

static void survive(unsigned disk, const char *folder, bool noticed)
{
    char path[PATH], name[32];
    struct chunk_id id = content_id(image[0]);
    upload(1);
    for (size_t i = 0; i < array_len(image); i++) { /* damage that keeps the size */
        check(i % 2 == 1 ||
              sim_fs_tamper(disks[locate(image[i], path)], path, SIM_FS_OVERWRITE, 9));
        id = locate(image[i], path) == disk ? content_id(image[i]) : id;
    }
    path_on(disk, "manifests", &manifest, path);
    check(sim_fs_tamper(disks[disk], path, SIM_FS_OVERWRITE, 40));
    int size = snprintf(name, sizeof name, "%s", folder);
    if (name[size - 1] == '/') {
        hex_encode(folder[0] == 'c' ? id.bytes : manifest.bytes, 1, name + size);
    }
    delete_folder(disk, name);
    if (noticed) {
        settle();
        check(folder[0] != 'c' || stats().lost_count > 0);
        for (size_t i = 0; i < 2 * array_len(image); i++) {
            (void)env_get(&e, image[i / 2]); /* this compares the bytes */
        }
    }
    upload(2);
    settle();
    check_whole();
    check_int(files_in("manifests", 0), disk_count);
    power_cut();
    settle(); /* a bad copy may be back beside the good one */
    check_whole();
    check_ok(env_manifest_get(&e, &manifest));
    throw_away(9, 0);
    check_int(files_in("trash", 9), 1);
}

static void each_folder_may_be_deleted_under_a_running_host(void **state)
{
    static const char *const folders[] = {"quarantine", "tmp",       "trash",     "chunks",
                                          "chunks/",    "manifests", "manifests/"};
    (void)state;
    for (unsigned n = 0; n < 6 * array_len(folders); n++) {
        begin(n % 3 == 0 ? 1 : 2, n + 1);
        survive(n % 3 / 2, folders[n / 6], n / 3 % 2 == 0);
        end();
    }
}

/* --- power cuts ----------------------------------------------------------------------------- */

static void a_power_cut_at_any_step_loses_no_file(void **state)
{
    (void)state;
    bool hit = true;
    for (unsigned after = 0; hit; after++) {
        begin(1, after + 1);
        upload(1);
        sim_fs_stop(disks[0], after);
        for (size_t i = 0; i < 2; i++) {
            (void)discard(CHUNK_DATA, content_id(image[i]), 0);
        }
        (void)discard(CHUNK_MANIFEST, manifest, 0);
        (void)env_get(&e, image[0]);
        (void)env_manifest_get(&e, &manifest);
        hit = sim_fs_failed(disks[0]);
        power_cut();
        check_ok(env_manifest_get(&e, &manifest));
        check_ok(env_seal(&e, 2, image, array_len(image), NULL));
        check_whole();
        end();
        check(hit || after > 10);
    }
}

/* The model: a content that was stored stays readable until a purge of it has succeeded. */
static void random_life(uint64_t seed)
{
    bool stored[CONTENTS + 1] = {false};
    begin(1 + seed % 2, seed);
    for (unsigned step = 0; step < 80; step++) {
        unsigned n = 1 + (unsigned)(virtual_random(&v) % CONTENTS),
                 what = (unsigned)(virtual_random(&v) % 20);
        struct chunk_id id = content_id(n);
        if (what < 6) {
            chunks_set_packing(e.chunks, both_kinds && what % 2 == 0);
            check_ok(env_put(&e, 1, n));
            check_ok(e.chunks->store->ops->sync(e.chunks->store, CHUNK_DATA, &id, 1));
            stored[n] = true;
        } else if (what < 12) {
            int rv = discard(CHUNK_DATA, id, what % 2 * 20);
            check(rv == 0 || rv == TSR_ENOENT);
        } else if (what < 16) {
            stored[n] = purge(n) == 0 && stored[n];
        } else if (what < 19) {
            check(!stored[n] || env_get(&e, n) == 0);
            virtual_sleep(&v, 3000);
        } else {
            power_cut();
        }
        int64_t bytes = chunks_trash_bytes(e.chunks), files = files_in("trash", 0);
        check(bytes <= files * TEST_CHUNK && bytes >= files * (both_kinds ? 512 : TEST_CHUNK));
    }
    for (unsigned n = 1; n <= CONTENTS; n++) {
        check(!stored[n] || env_get(&e, n) == 0);
    }
    end();
}

static void note_trash_bytes(void *arg, enum sim_fs_event event, const char *path)
{
    if (event == SIM_FS_WILL_UNLINK && strstr(path, "/trash/") != NULL) {
        *(int64_t *)arg = chunks_trash_bytes(e.chunks);
    }
}

/* Other threads add the trash to the free space, which grows at some moment during the unlink. */
static void a_file_that_is_being_deleted_no_longer_counts_as_trash(void **state)
{
    (void)state;
    int64_t during = -1;
    begin(1, 7);
    throw_away(1, 100);
    int64_t of_one_file = chunks_trash_bytes(e.chunks);
    throw_away(2, -1);
    check(chunks_trash_bytes(e.chunks) > of_one_file);
    sim_fs_watch(disks[0], note_trash_bytes, &during);
    check_int(purge(2), 1);
    check_int(during, of_one_file);
    check_int(chunks_trash_bytes(e.chunks), of_one_file);
    end();
}

static void only_a_purge_ends_a_chunk(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        random_life(seed);
    }
}

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    (void)line;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_goes_by_time_alone_and_the_time_survives_a_restart),
        cmocka_unit_test(what_a_wrong_clock_has_dated_goes_when_it_was_kept_for_the_whole_time),
        cmocka_unit_test(a_file_that_is_being_deleted_no_longer_counts_as_trash),
        cmocka_unit_test(a_full_disk_takes_what_fits_without_its_trash),
        cmocka_unit_test(on_a_full_disk_a_good_chunk_takes_the_room_of_its_damaged_file),
        cmocka_unit_test(it_takes_that_room_within_the_reserve_too),
        cmocka_unit_test(a_damaged_file_that_was_replaced_stays_until_its_room_is_needed),
        cmocka_unit_test(room_takes_what_is_due_soonest_and_what_others_need_last),
        cmocka_unit_test(room_spares_what_this_host_lacks),
        cmocka_unit_test(a_disk_that_withholds_a_file_is_not_drained),
        cmocka_unit_test(the_file_system_may_say_no_although_it_shows_room),
        cmocka_unit_test(the_trash_yields_to_others_on_its_disk),
        cmocka_unit_test(a_trash_that_somebody_empties_is_not_counted),
        cmocka_unit_test(a_drain_takes_the_trash_along),
        cmocka_unit_test(what_nobody_needs_is_served_from_the_trash_and_a_seal_takes_it_back),
        cmocka_unit_test(have_and_put_take_back_only_the_right_bytes),
        cmocka_unit_test(what_leaves_the_trash_is_no_longer_free_space),
        cmocka_unit_test(lost_chunks_and_manifests_come_back_without_a_reader),
        cmocka_unit_test(a_burst_of_read_errors_moves_no_file_and_passes),
        cmocka_unit_test(a_bad_sector_is_replaced_by_good_data),
        cmocka_unit_test(each_folder_may_be_deleted_under_a_running_host),
        cmocka_unit_test(a_power_cut_at_any_step_loses_no_file),
        cmocka_unit_test(only_a_purge_ends_a_chunk),
    };
    const struct CMUnitTest with_both_kinds[] = {
        cmocka_unit_test(a_disk_that_withholds_a_file_is_not_drained),
        cmocka_unit_test(a_drain_takes_the_trash_along),
        cmocka_unit_test(what_nobody_needs_is_served_from_the_trash_and_a_seal_takes_it_back),
        cmocka_unit_test(lost_chunks_and_manifests_come_back_without_a_reader),
        cmocka_unit_test(a_burst_of_read_errors_moves_no_file_and_passes),
        cmocka_unit_test(a_bad_sector_is_replaced_by_good_data),
        cmocka_unit_test(a_power_cut_at_any_step_loses_no_file),
        cmocka_unit_test(only_a_purge_ends_a_chunk),
    };
    log_set_sink(quiet, NULL);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    both_kinds = true;
    return failed + cmocka_run_group_tests(with_both_kinds, NULL, NULL);
}
