/* The calls and crashes. sim_fs_tree.c has the stored data, and sim_fs_control.c has what a test
 * does to the disk from outside. */
#include "sim_fs.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "sim_fs_tree.h"
#include "tessera/base/assert.h"
#include "tessera/base/err.h"

/* --- orders ----------------------------------------------------------------------------------- */

static int kind_number(unsigned kind)
{
    int i = 0;
    while (!(kind >> i & 1))
        i++;
    return i;
}

/* Counts one call. Returns 0 or the error with which it must fail. *effect: whether a failing call
 * does half its work. */
static int call(struct sim_fs *s, unsigned kind, bool *effect)
{
    *effect = false;
    if (s->stop_set) {
        if (s->stop_after == 0) {
            s->hit = true;
            return TSR_EIO;
        }
        s->stop_after--;
    }
    if (s->fail_set && (s->fail_kinds & kind)) {
        if (s->fail_after > 0) {
            s->fail_after--;
        } else if (s->fail_times > 0) {
            if (s->fail_times != SIM_FS_FOREVER)
                s->fail_times--;
            s->hit = *effect = true;
            return s->fail_code;
        }
    }
    s->calls[kind_number(kind)]++;
    s->time_us += s->latency[kind_number(kind)];
    return 0;
}

static void notify(struct sim_fs *s, enum sim_fs_event event, const char *path)
{
    if (s->watch)
        s->watch(s->watch_arg, event, path);
}

static int plain_call(struct sim_fs *s, unsigned kind)
{
    bool effect;
    return call(s, kind, &effect);
}

static int room_for(struct sim_fs *s, const struct sim_node *n, size_t size)
{
    if (s->limit == 0 || size <= n->live.size)
        return 0;
    return s->used + (size - n->live.size) > (uint64_t)s->limit ? TSR_ENOSPC : 0;
}

/* --- paths ------------------------------------------------------------------------------------ */

/* Finds the directory that contains the last component, which goes to @last ("" for the root). */
int sim_walk(struct sim_fs *s, const char *path, struct sim_node **dir_out,
             char last[SIM_NAME_SIZE])
{
    struct sim_node *dir = s->root;
    last[0] = 0;
    if (s->away)
        return TSR_ENOENT;
    for (;;) {
        while (*path == '/')
            path++;
        size_t size = strcspn(path, "/");
        if (size == 0 || (size == 1 && *path == '.')) {
            path += size;
            if (*path == 0)
                break;
            continue;
        }
        if (size >= SIM_NAME_SIZE)
            return TSR_EINVAL;
        if (last[0]) {
            struct sim_name *n = sim_list_find(s, &dir->live_list, last);
            if (!n)
                return TSR_ENOENT;
            if (!n->node->is_dir)
                return err_from_errno(ENOTDIR);
            dir = n->node;
        }
        memcpy(last, path, size);
        last[size] = 0;
        path += size;
    }
    *dir_out = dir;
    return 0;
}

int sim_find(struct sim_fs *s, const char *path, struct sim_node **out)
{
    struct sim_node *dir;
    char last[SIM_NAME_SIZE];
    int rv = sim_walk(s, path, &dir, last);
    if (rv != 0)
        return rv;
    struct sim_name *n = last[0] ? sim_list_find(s, &dir->live_list, last) : NULL;
    if (last[0] && !n)
        return TSR_ENOENT;
    *out = n ? n->node : dir;
    return 0;
}

/* --- the vtable: files ------------------------------------------------------------------------ */

static int check_handle(struct sim_fs *s, const struct fs_file *f, bool write)
{
    if (f->life != s->life)
        return TSR_EIO;
    return write && !f->writable ? TSR_EINVAL : 0;
}

static int open_node(struct sim_fs *s, const char *path, int flags, struct sim_node **out)
{
    struct sim_node *dir;
    char last[SIM_NAME_SIZE];
    int rv = sim_walk(s, path, &dir, last);
    if (rv != 0)
        return rv;
    struct sim_name *n = last[0] ? sim_list_find(s, &dir->live_list, last) : NULL;
    if (!last[0] || (n && n->node->is_dir))
        return err_from_errno(EISDIR);
    if (n && (flags & FS_CREATE) && (flags & FS_EXCL))
        return TSR_EEXIST;
    if (!n && !(flags & FS_CREATE))
        return TSR_ENOENT;
    if (n) {
        *out = n->node;
        return 0;
    }
    *out = sim_node_new(s, false);
    sim_name_op_add(s, NULL, NULL, dir, last, *out);
    return 0;
}

static int op_open(struct fs *fs, const char *path, int flags, struct fs_file **file_out)
{
    struct sim_fs *s = sim_of(fs);
    struct sim_node *n = NULL;
    int rv = plain_call(s, SIM_FS_OPEN);
    if (rv == 0)
        rv = open_node(s, path, flags, &n);
    if (rv != 0)
        return rv;
    if ((flags & FS_TRUNC) && n->live.size > 0) {
        notify(s, SIM_FS_WILL_CHANGE, path);
        sim_bytes_resize(&n->live, 0);
        sim_data_op_add(n, DATA_RESIZE, 0, NULL, 0, false);
        sim_touch(s, n);
    }
    struct fs_file *f = sim_xalloc(sizeof(*f));
    f->node = n;
    f->life = s->life;
    f->writable = (flags & FS_WRITE) != 0;
    size_t size = strlen(path), skip = size >= SIM_NAME_SIZE ? size - SIM_NAME_SIZE + 1 : 0;
    memcpy(f->path, path + skip, size - skip + 1);
    n->refs++;
    n->handles++;
    sim_recount(s, n);
    s->open_files++;
    *file_out = f;
    return 0;
}

static void op_close(struct fs *fs, struct fs_file *f)
{
    struct sim_fs *s = sim_of(fs);
    f->node->handles--;
    sim_recount(s, f->node);
    sim_node_unref(s, f->node);
    s->open_files--;
    free(f);
}

static long op_pread(struct fs *fs, struct fs_file *f, void *data, size_t size, int64_t offset)
{
    struct sim_fs *s = sim_of(fs);
    int rv = plain_call(s, SIM_FS_READ);
    if (rv == 0)
        rv = check_handle(s, f, false);
    if (rv != 0)
        return rv;
    const struct sim_bytes *b = &f->node->live;
    if (offset < 0)
        return TSR_EINVAL;
    if (f->node->bad_sector || (s->fail_part[0] && strstr(f->path, s->fail_part)))
        return TSR_EIO;
    if ((uint64_t)offset >= b->size)
        return 0;
    notify(s, SIM_FS_WAS_READ, f->path);
    size_t n = b->size - (size_t)offset < size ? b->size - (size_t)offset : size;
    if (n > 0)
        memcpy(data, b->data + offset, n);
    return (long)n;
}

/* The write changes `live`. The test decides whether and where it reaches the disk. */
static void write_data(struct sim_fs *s, struct fs_file *f, const void *data, size_t size,
                       size_t offset)
{
    struct sim_node *n = f->node;
    if (offset < n->live.size)
        notify(s, SIM_FS_WILL_CHANGE, f->path);
    sim_bytes_write(&n->live, offset, data, size);
    sim_recount(s, n);
    sim_touch(s, n);
    if (!s->bad_set || !strstr(f->path, s->bad_part)) {
        sim_data_op_add(n, DATA_WRITE, offset, data, size, false);
        return;
    }
    s->bad_set = false;
    s->bad_made = true;
    if (s->bad_kind == SIM_FS_LOST) {
        sim_data_op_add(n, DATA_RESIZE, 0, NULL, n->live.size, true);
        return;
    }
    int64_t to = (int64_t)offset + s->bad_shift;
    /* The size of a file is metadata, which an overwrite leaves alone wherever its bytes land. */
    bool misses_file = offset + size <= n->disk.size && to >= (int64_t)n->live.size;
    if (to >= 0 && !misses_file)
        sim_data_op_add(n, DATA_WRITE, (size_t)to, data, size, false);
}

static int op_pwrite(struct fs *fs, struct fs_file *f, const void *data, size_t size,
                     int64_t offset)
{
    struct sim_fs *s = sim_of(fs);
    bool effect;
    int rv = check_handle(s, f, true);
    if (rv != 0)
        return rv;
    if (offset < 0)
        return TSR_EINVAL;
    rv = call(s, SIM_FS_WRITE, &effect);
    if (rv != 0) {
        size_t part = effect && size > 0 ? (size_t)(sim_draw(s) % size) : 0;
        size_t past = ((size_t)offset + part) % SIM_SECTOR;
        if (rv == TSR_ENOSPC) /* free space ends at the end of a block */
            part -= past < part ? past : part;
        if (part > 0 && room_for(s, f->node, (size_t)offset + part) == 0)
            write_data(s, f, data, part, (size_t)offset);
        return rv;
    }
    rv = room_for(s, f->node, (size_t)offset + size);
    if (rv == 0 && s->copy_on_write && s->limit > 0 && s->used + size > (uint64_t)s->limit)
        rv = TSR_ENOSPC;
    if (rv == 0)
        write_data(s, f, data, size, (size_t)offset);
    return rv;
}

static int op_sync(struct fs *fs, struct fs_file *f)
{
    struct sim_fs *s = sim_of(fs);
    bool effect;
    int rv = check_handle(s, f, false);
    if (rv != 0)
        return rv;
    rv = call(s, SIM_FS_SYNC, &effect);
    if (rv == 0)
        sim_ops_settle(s, f->node, SIM_FS_KEEP);
    else if (effect)
        sim_ops_settle(s, f->node, SIM_FS_RANDOM);
    return rv;
}

static int resize(struct sim_fs *s, struct fs_file *f, int64_t size, bool grow_only)
{
    struct sim_node *n = f->node;
    int rv = check_handle(s, f, true);
    if (rv == 0)
        rv = plain_call(s, SIM_FS_RESIZE);
    if (rv == 0 && size < 0)
        rv = TSR_EINVAL;
    if (rv == 0)
        rv = room_for(s, n, (size_t)size);
    if (rv != 0 || (grow_only && (size_t)size <= n->live.size))
        return rv;
    if ((size_t)size < n->live.size)
        notify(s, SIM_FS_WILL_CHANGE, f->path);
    sim_bytes_resize(&n->live, (size_t)size);
    sim_recount(s, n);
    sim_data_op_add(n, DATA_RESIZE, 0, NULL, (size_t)size, grow_only);
    sim_touch(s, n);
    return 0;
}

static int op_truncate(struct fs *fs, struct fs_file *f, int64_t size)
{
    return resize(sim_of(fs), f, size, false);
}

static int op_allocate(struct fs *fs, struct fs_file *f, int64_t size)
{
    return resize(sim_of(fs), f, size, true);
}

static void fill_stat(const struct sim_node *n, struct fs_stat *out)
{
    *out = (struct fs_stat){
        .inode = n->inode,
        .size = (int64_t)n->live.size,
        .blocks = (int64_t)((n->live.size + SIM_SECTOR - 1) / SIM_SECTOR),
        .mtime_ns = n->mtime_ns,
        .ctime_ns = n->ctime_ns,
        .is_dir = n->is_dir,
        .mode = n->is_dir ? 0700 : 0600,
    };
}

static int op_fstat(struct fs *fs, struct fs_file *f, struct fs_stat *out)
{
    struct sim_fs *s = sim_of(fs);
    int rv = plain_call(s, SIM_FS_STAT);
    if (rv == 0)
        rv = check_handle(s, f, false);
    if (rv == 0)
        fill_stat(f->node, out);
    return rv;
}

static int op_fd(struct fs *fs, struct fs_file *f)
{
    (void)fs;
    (void)f;
    return -1;
}

/* --- the vtable: names ------------------------------------------------------------------------ */

static int op_stat(struct fs *fs, const char *path, struct fs_stat *out)
{
    struct sim_fs *s = sim_of(fs);
    struct sim_node *n;
    int rv = plain_call(s, SIM_FS_STAT);
    if (rv == 0)
        rv = sim_find(s, path, &n);
    if (rv == 0)
        fill_stat(n, out);
    return rv;
}

static int rename_checked(struct sim_fs *s, const char *from, const char *to)
{
    struct sim_node *from_dir, *to_dir;
    char from_name[SIM_NAME_SIZE], to_name[SIM_NAME_SIZE];
    int rv = sim_walk(s, from, &from_dir, from_name);
    if (rv == 0)
        rv = sim_walk(s, to, &to_dir, to_name);
    if (rv != 0)
        return rv;
    struct sim_name *n = from_name[0] ? sim_list_find(s, &from_dir->live_list, from_name) : NULL;
    struct sim_name *old = to_name[0] ? sim_list_find(s, &to_dir->live_list, to_name) : NULL;
    if (!n)
        return TSR_ENOENT;
    if (!to_name[0])
        return TSR_EINVAL;
    if (old && old->node->is_dir != n->node->is_dir)
        return err_from_errno(n->node->is_dir ? ENOTDIR : EISDIR);
    if (old && old->node->live_list)
        return err_from_errno(ENOTEMPTY);
    if (old == n)
        return 0;
    notify(s, SIM_FS_WILL_REPLACE, to);
    notify(s, SIM_FS_WILL_MOVE, from);
    sim_name_op_add(s, from_dir, from_name, to_dir, to_name, n->node);
    notify(s, SIM_FS_WAS_MOVED, to);
    return 0;
}

static int op_rename(struct fs *fs, const char *from, const char *to)
{
    struct sim_fs *s = sim_of(fs);
    int rv = plain_call(s, SIM_FS_NAME);
    return rv != 0 ? rv : rename_checked(s, from, to);
}

static int op_unlink(struct fs *fs, const char *path)
{
    struct sim_fs *s = sim_of(fs);
    struct sim_node *dir;
    char last[SIM_NAME_SIZE];
    int rv = plain_call(s, SIM_FS_NAME);
    if (rv == 0)
        rv = sim_walk(s, path, &dir, last);
    if (rv != 0)
        return rv;
    struct sim_name *n = last[0] ? sim_list_find(s, &dir->live_list, last) : NULL;
    if (!n)
        return TSR_ENOENT;
    if (n->node->live_list)
        return err_from_errno(ENOTEMPTY);
    notify(s, SIM_FS_WILL_UNLINK, path);
    sim_name_op_add(s, dir, last, NULL, NULL, n->node);
    return 0;
}

static int op_mkdir(struct fs *fs, const char *path)
{
    struct sim_fs *s = sim_of(fs);
    struct sim_node *dir;
    char last[SIM_NAME_SIZE];
    int rv = plain_call(s, SIM_FS_NAME);
    if (rv == 0)
        rv = sim_walk(s, path, &dir, last);
    if (rv != 0)
        return rv;
    struct sim_name *n = last[0] ? sim_list_find(s, &dir->live_list, last) : NULL;
    if (n || !last[0])
        return !n || n->node->is_dir ? 0 : TSR_EEXIST;
    sim_name_op_add(s, NULL, NULL, dir, last, sim_node_new(s, true));
    return 0;
}

static int op_sync_dir(struct fs *fs, const char *path)
{
    struct sim_fs *s = sim_of(fs);
    struct sim_node *n;
    int rv = plain_call(s, SIM_FS_SYNC_DIR);
    if (rv == 0)
        rv = sim_find(s, path, &n);
    if (rv == 0 && !n->is_dir)
        rv = err_from_errno(ENOTDIR);
    if (rv == 0)
        sim_name_ops_settle(s, n, UINT64_MAX);
    return rv;
}

/* The callback may change the directory, so it sees a copy. The newest name comes first, because
 * nobody may rely on an order. */
static int op_list(struct fs *fs, const char *path, fs_list_cb cb, void *arg)
{
    struct sim_fs *s = sim_of(fs);
    struct sim_node *dir;
    int rv = plain_call(s, SIM_FS_STAT);
    if (rv == 0)
        rv = sim_find(s, path, &dir);
    if (rv == 0 && !dir->is_dir)
        rv = err_from_errno(ENOTDIR);
    if (rv != 0)
        return rv;
    size_t count = 0;
    for (struct sim_name *n = dir->live_list; n; n = n->next)
        count++;
    struct {
        char text[SIM_NAME_SIZE];
        bool is_dir;
    } *copy = sim_xalloc(count * sizeof(*copy));
    size_t i = 0;
    for (struct sim_name *n = dir->live_list; n; n = n->next, i++) {
        memcpy(copy[i].text, n->text, SIM_NAME_SIZE);
        copy[i].is_dir = n->node->is_dir;
    }
    for (i = 0; rv == 0 && i < count; i++)
        rv = cb(arg, copy[i].text, copy[i].is_dir);
    free(copy);
    return rv;
}

static int op_space(struct fs *fs, const char *path, struct fs_space *out)
{
    struct sim_fs *s = sim_of(fs);
    struct sim_node *n;
    int rv = plain_call(s, SIM_FS_STAT);
    if (rv == 0)
        rv = sim_find(s, path, &n);
    if (rv != 0)
        return rv;
    *out = sim_fs_space(fs);
    return 0;
}

static const struct fs_ops sim_ops = {
    .open = op_open,
    .close = op_close,
    .pread = op_pread,
    .pwrite = op_pwrite,
    .sync = op_sync,
    .truncate = op_truncate,
    .allocate = op_allocate,
    .fstat = op_fstat,
    .fd = op_fd,
    .stat = op_stat,
    .rename = op_rename,
    .unlink = op_unlink,
    .mkdir = op_mkdir,
    .sync_dir = op_sync_dir,
    .list = op_list,
    .space = op_space,
};

/* --- life and crashes ------------------------------------------------------------------------- */

struct fs *sim_fs_new(uint64_t seed)
{
    struct sim_fs *s = sim_xalloc(sizeof(*s));
    s->base.ops = &sim_ops;
    s->random = seed;
    s->name_ops_tail = &s->name_ops;
    s->next_inode = (sim_draw(s) >> 32) + 1;
    s->tick = sim_draw(s) >> 16;
    s->root = sim_node_new(s, true);
    s->root->refs = 1;
    s->root->live_names = 1;
    return &s->base;
}

void sim_fs_free(struct fs *fs)
{
    if (!fs)
        return;
    struct sim_fs *s = sim_of(fs);
    sim_name_ops_settle(s, NULL, 0);
    sim_node_unref(s, s->root);
    tsr_assert(s->nodes == NULL); /* otherwise a handle was not closed */
    free(s);
}

void sim_fs_crash(struct fs *fs, uint64_t seed, enum sim_fs_crash_mode mode)
{
    struct sim_fs *s = sim_of(fs);
    s->life++;
    s->fail_set = s->stop_set = s->bad_set = s->away = false;
    s->fail_part[0] = 0;
    if (mode == SIM_FS_KILL)
        return;
    s->random ^= seed * 0x9e3779b97f4a7c15u;
    for (struct sim_node *n = s->nodes; n; n = n->next)
        sim_ops_settle(s, n, mode);
    uint64_t waiting = 0;
    for (struct sim_name_op *op = s->name_ops; op; op = op->next)
        waiting++;
    uint64_t keep = mode == SIM_FS_KEEP   ? waiting
                    : mode == SIM_FS_DROP ? 0
                                          : sim_draw(s) % (waiting + 1);
    sim_name_ops_settle(s, NULL, keep);
    sim_show_disk(s, s->root);
}

void sim_fs_drop_caches(struct fs *fs)
{
    for (struct sim_node *n = sim_of(fs)->nodes; n; n = n->next) {
        if (!n->is_dir && !n->ops)
            sim_bytes_copy(&n->live, &n->disk);
        sim_recount(sim_of(fs), n);
    }
}
