/* What a test does to a simulated disk from outside: it asks for failures, damages files, and looks
 * at them. None of this counts as a call of the file system. */
#include <string.h>

#include "sim_fs_tree.h"
#include "tessera/base/assert.h"

void sim_fs_fail(struct fs *fs, unsigned kinds, uint64_t after, int code, uint64_t times)
{
    struct sim_fs *s = sim_of(fs);
    s->fail_kinds = kinds;
    s->fail_after = after;
    s->fail_code = code;
    s->fail_times = times;
    s->fail_set = times > 0;
    s->fail_part[0] = 0;
    s->hit = false;
}

void sim_fs_fail_reads(struct fs *fs, const char *part)
{
    size_t size = strlen(part);
    tsr_assert(size > 0 && size < SIM_PART_SIZE);
    sim_fs_fail(fs, 0, 0, 0, 0);
    memcpy(sim_of(fs)->fail_part, part, size + 1);
}

void sim_fs_stop(struct fs *fs, uint64_t after)
{
    struct sim_fs *s = sim_of(fs);
    s->stop_after = after;
    s->stop_set = true;
    s->hit = false;
}

bool sim_fs_failed(const struct fs *fs)
{
    return sim_of(fs)->hit;
}

uint64_t sim_fs_calls(const struct fs *fs, unsigned kinds)
{
    uint64_t sum = 0;
    for (int i = 0; i < SIM_KINDS; i++)
        sum += kinds >> i & 1 ? sim_of(fs)->calls[i] : 0;
    return sum;
}

void sim_fs_away(struct fs *fs, bool away)
{
    sim_of(fs)->away = away;
}

void sim_fs_copy_on_write(struct fs *fs, bool on)
{
    sim_of(fs)->copy_on_write = on;
}

void sim_fs_clock(struct fs *fs, uint64_t (*now_ns)(void *arg), void *arg)
{
    sim_of(fs)->clock_ns = now_ns;
    sim_of(fs)->clock_arg = arg;
}

void sim_fs_limit(struct fs *fs, int64_t bytes)
{
    sim_of(fs)->limit = bytes;
}

void sim_fs_size(struct fs *fs, int64_t bytes, int64_t others)
{
    sim_of(fs)->size = bytes;
    sim_of(fs)->others = others;
}

void sim_fs_latency(struct fs *fs, unsigned kinds, uint64_t us)
{
    for (int i = 0; i < SIM_KINDS; i++)
        if (kinds >> i & 1)
            sim_of(fs)->latency[i] = us;
}

uint64_t sim_fs_take_time(struct fs *fs)
{
    struct sim_fs *s = sim_of(fs);
    uint64_t us = s->time_us;
    s->time_us = 0;
    return us;
}

bool sim_fs_flip(struct fs *fs, const char *path, int64_t offset, uint8_t mask)
{
    struct sim_node *n;
    if (sim_find(sim_of(fs), path, &n) != 0 || n->is_dir || offset < 0 ||
        (uint64_t)offset >= n->live.size)
        return false;
    n->live.data[offset] ^= mask;
    if ((uint64_t)offset < n->disk.size)
        n->disk.data[offset] ^= mask;
    return true;
}

bool sim_fs_bad_sector(struct fs *fs, const char *path)
{
    struct sim_node *n;
    if (sim_find(sim_of(fs), path, &n) != 0 || n->is_dir)
        return false;
    n->bad_sector = true;
    return true;
}

void sim_fs_bad_write(struct fs *fs, const char *part, enum sim_fs_bad_write kind, int64_t shift)
{
    struct sim_fs *s = sim_of(fs);
    size_t size = strlen(part);
    tsr_assert(size < SIM_PART_SIZE);
    memcpy(s->bad_part, part, size + 1);
    s->bad_kind = kind;
    s->bad_shift = shift;
    s->bad_set = true;
    s->bad_made = false;
}

bool sim_fs_bad_write_made(const struct fs *fs)
{
    return sim_of(fs)->bad_made;
}

void sim_fs_bad_write_cancel(struct fs *fs)
{
    sim_of(fs)->bad_set = false;
}

/* Finds a file, even if the disk is unmounted. NULL: there is none. */
static struct sim_node *file_at(struct fs *fs, const char *path, struct sim_node **dir_out,
                                char name[SIM_NAME_SIZE])
{
    struct sim_fs *s = sim_of(fs);
    bool away = s->away;
    s->away = false;
    int rv = sim_walk(s, path, dir_out, name);
    s->away = away;
    struct sim_name *n = rv == 0 ? sim_list_find(s, &(*dir_out)->live_list, name) : NULL;
    return n && !n->node->is_dir ? n->node : NULL;
}

bool sim_fs_tamper(struct fs *fs, const char *path, enum sim_fs_tamper how, size_t at)
{
    struct sim_fs *s = sim_of(fs);
    struct sim_node *dir;
    char name[SIM_NAME_SIZE];
    struct sim_node *n = file_at(fs, path, &dir, name);
    if (!n || at >= n->live.size)
        return false;
    if (how == SIM_FS_REMOVE) {
        sim_name_op_add(s, dir, name, NULL, NULL, n);
        sim_name_ops_settle(s, dir, UINT64_MAX);
        return true;
    }
    if (how == SIM_FS_CUT)
        sim_bytes_resize(&n->live, at);
    else
        n->live.data[at]++;
    sim_recount(s, n);
    sim_ops_settle(s, n, SIM_FS_DROP);
    sim_bytes_copy(&n->disk, &n->live);
    sim_touch(s, n);
    return true;
}

bool sim_fs_has(struct fs *fs, const char *path)
{
    struct sim_node *dir;
    char name[SIM_NAME_SIZE];
    return file_at(fs, path, &dir, name) != NULL;
}

static bool bytes_are(const struct sim_bytes *b, const void *data, size_t size)
{
    return b->size == size && (size == 0 || memcmp(b->data, data, size) == 0);
}

bool sim_fs_holds(struct fs *fs, const char *path, const void *data, size_t size, bool durably)
{
    struct sim_node *dir;
    char name[SIM_NAME_SIZE];
    const struct sim_node *n = file_at(fs, path, &dir, name);
    if (!n || n->bad_sector || !bytes_are(&n->live, data, size))
        return false;
    if (!durably)
        return true;
    const struct sim_name *stored = sim_list_find(sim_of(fs), &dir->disk_list, name);
    return stored && stored->node == n && bytes_are(&n->disk, data, size);
}

const void *sim_fs_peek(struct fs *fs, const char *path, size_t *size_out)
{
    struct sim_node *dir;
    char name[SIM_NAME_SIZE];
    const struct sim_node *n = file_at(fs, path, &dir, name);
    *size_out = n ? n->live.size : 0;
    return n ? n->live.data : NULL;
}

static unsigned count_below(const struct sim_node *n, const void *data, size_t size)
{
    if (!n->is_dir)
        return !data || (!n->bad_sector && bytes_are(&n->live, data, size));
    unsigned count = 0;
    for (const struct sim_name *name = n->live_list; name; name = name->next)
        count += count_below(name->node, data, size);
    return count;
}

unsigned sim_fs_count(struct fs *fs, const char *dir, const void *data, size_t size)
{
    struct sim_fs *s = sim_of(fs);
    struct sim_node *n;
    bool away = s->away;
    s->away = false;
    int rv = sim_find(s, dir, &n);
    s->away = away;
    return rv == 0 ? count_below(n, data, size) : 0;
}

void sim_fs_watch(struct fs *fs, sim_fs_watch_cb cb, void *arg)
{
    sim_of(fs)->watch = cb;
    sim_of(fs)->watch_arg = arg;
}

uint64_t sim_fs_used(const struct fs *fs)
{
    return sim_of(fs)->used;
}

struct fs_space sim_fs_space(const struct fs *fs)
{
    const struct sim_fs *s = sim_of(fs);
    int64_t own = s->limit > 0 ? s->limit : s->size > 0 ? s->size : INT64_C(1) << 40;
    int64_t used = (int64_t)s->used;
    return (struct fs_space){.total = own + s->others, .available = used < own ? own - used : 0};
}

unsigned sim_fs_open_files(const struct fs *fs)
{
    return sim_of(fs)->open_files;
}
