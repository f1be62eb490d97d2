/* Snapshots that share blocks, through power cuts of the only host that stores them.
 *
 * In each of its lives the host takes a night, and then deletes one of the earlier ones, which is
 * often the new one's base. The life ends at a random call that LMDB makes to the disk (disk.h),
 * and now and then the index is lost too. The records stay, as if other hosts had the log. After
 * the next start has collected all that it takes for garbage, each acknowledged night must give its
 * bytes. */
#include "../unit/image/night_site.h"
#include "host.h"

enum { SEEDS = 6, LIVES = 12, KEPT_MAX = 3 };
enum step { UPLOADING, DELETING, IDLE, STEPS };

struct kept_night {
    char id[40];
    struct buf file;
};

static struct site site;
static struct host_env *const host = &site.w.c.envs[1];
static struct kept_night kept[KEPT_MAX + 1];
static unsigned kept_count, mapped_reads, cuts[STEPS];
static enum step step;
static bool power_is_off;

static void count_cut(void)
{
    cuts[step]++;
    power_is_off = true;
}

static void start_host(void)
{
    power_is_off = false;
    host_open_index();
    env_open(host);
    chunks_set_packing(host->chunks, host_draw(2) == 0);
    site.w.c.ctx[1].chunks = host->chunks;
}

static void delete_record(const char *id)
{
    struct answer a = {0};
    image_delete(&site.w.ctx, &site.w.owner, id, answer_cb, &a);
    check_ok(world_wait(&site.w, &a));
    json_decref(a.result);
}

/* Returns how many calls to the disk it has taken. */
static unsigned send_night(void)
{
    struct err err = {0};
    unsigned before = disk_calls();
    step = UPLOADING;
    begin_night(&site);
    int rv = world_upload(&site.w, site.id, site.file.data, site.file.size, &err);
    if (power_is_off) {
        delete_record(site.id);
    } else {
        check_ok(rv);
        struct kept_night *night = &kept[kept_count++];
        memcpy(night->id, site.id, sizeof(night->id));
        night->file = site.file;
        site.file = (struct buf){0};
    }
    cluster_settle(&site.w.c);
    return disk_calls() - before;
}

static void delete_night(unsigned n)
{
    struct chunk_id manifest;
    json_auto_t *record = world_record(&site.w, kept[n].id);
    const char *hex = json_str_or(record, "manifest", "");
    check_ok(hex_decode(hex, strlen(hex), manifest.bytes, sizeof(manifest.bytes)));
    step = DELETING;
    delete_record(kept[n].id);
    buf_free(&kept[n].file);
    memmove(&kept[n], &kept[n + 1], (--kept_count - n) * sizeof(kept[0]));
    check(env_manifest_drop(host, &manifest) == 0 || power_is_off);
    (void)env_collect(host);
}

static int delete_file(void *folder, const char *name, bool is_dir)
{
    char path[256];
    (void)is_dir;
    (void)snprintf(path, sizeof(path), "%s/%s", (const char *)folder, name);
    return fs_unlink(host->fs, path);
}

/* A reader would find a chunk that was collected by mistake in the trash, so that is emptied. */
static void check_nights(void)
{
    static char trash[] = "/images/trash";
    virtual_sleep(host->v, 2 * host->reservation_ms);
    (void)env_collect(host);
    check_ok(fs_list(host->fs, trash, delete_file, trash));
    buf_free(&site.file);
    for (unsigned n = 0; n < kept_count; n++) {
        memcpy(site.id, kept[n].id, sizeof(site.id));
        site.file = kept[n].file;
        check_night(&site);
        mapped_reads += is_mapped(&site, site.id);
    }
    site.file = (struct buf){0};
}

/* A deletion takes far fewer calls than an upload, so half of the cuts aim at it. */
static void live_until_a_cut(unsigned calls_of_a_night)
{
    enum { CALLS_OF_A_DELETION = 30 };
    bool early = host_draw(2) == 0;
    if (early) {
        host_cut_at(1 + host_draw(calls_of_a_night), count_cut);
    }
    (void)send_night();
    if (!early) {
        host_cut_at(1 + host_draw(CALLS_OF_A_DELETION), count_cut);
    }
    if (kept_count > 1 + host_draw(KEPT_MAX)) {
        delete_night(host_draw(kept_count - 1));
    }
    step = IDLE;
    host_end_life();
}

static void run_seed(unsigned seed)
{
    site_open(&site, seed, 0);
    struct kv *index_in_memory = host->kv;
    site.w.limits.replicas = site.w.limits.write_replicas = 1;
    site.w.disturbed = true;
    world_hosts(&site.w, 1);
    env_close(host);
    host->reservation_ms = 60000;
    host_begin(host);
    start_host();
    (void)send_night();
    unsigned calls_of_a_night = send_night();
    for (unsigned life = 0; life < LIVES; life++) {
        live_until_a_cut(calls_of_a_night);
        if (host_draw(6) == 0) {
            host_lose_index();
        }
        start_host();
        check_nights();
    }
    while (kept_count > 0) {
        buf_free(&kept[--kept_count].file);
    }
    host_close();
    host->kv = index_in_memory;
    site_close(&site);
}

static void power_cuts_damage_no_night(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        run_seed(seed);
    }
    disk_observe("");
    print_message("%u power cuts during an upload, %u during a deletion; %u mapped nights read\n",
                  cuts[UPLOADING], cuts[DELETING], mapped_reads);
    check(cuts[UPLOADING] >= SEEDS && cuts[DELETING] >= SEEDS && mapped_reads >= SEEDS * LIVES);
}

TEST_MAIN(cmocka_unit_test(power_cuts_damage_no_night))
