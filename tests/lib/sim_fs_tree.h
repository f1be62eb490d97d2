/* Private parts of the simulated file system: what is stored, and what waits to be stored. Only
 * sim_fs*.c use this.
 *
 * There are two views of everything. `live` is what calls see, and `disk` is what a power cut
 * leaves if nothing more happens. Changes in `live` that are not on disk wait in two kinds of
 * lists: data operations for each file, and name operations for the file system. A sync applies
 * them to `disk`. A power cut applies some of them, and then makes `live` equal to `disk`.
 *
 * A node (file or directory) is freed when neither a name (live, disk or waiting) nor a handle
 * refers to it. */
#ifndef TESSERA_TESTS_SIM_FS_TREE_H
#define TESSERA_TESTS_SIM_FS_TREE_H

#include "sim_fs.h"

enum { SIM_SECTOR = 512, SIM_NAME_SIZE = 128, SIM_PART_SIZE = 64, SIM_KINDS = 8 };
enum { SIM_BUCKETS = 2048 };

struct sim_bytes {
    uint8_t *data;
    size_t size, capacity; /* data between size and capacity is zero */
};

enum data_kind { DATA_WRITE, DATA_RESIZE };
struct sim_data_op {
    struct sim_data_op *next;
    enum data_kind kind;
    size_t offset, size; /* RESIZE: size */
    bool grow_only;      /* RESIZE: allocate */
    uint8_t data[];
};

/* A name is in the list of its directory, the newest first, and in the file system's hash table. */
struct sim_name {
    struct sim_name *next, **link; /* *link points to this name */
    struct sim_name *next_in_bucket;
    struct sim_name **list;
    struct sim_node *node;
    char text[SIM_NAME_SIZE];
};

struct sim_node {
    struct sim_node *next, **link; /* all nodes; *link points to this one */
    uint64_t inode;
    size_t counted; /* its part of sim_fs.used */
    unsigned refs, handles, live_names;
    bool is_dir, bad_sector;
    int64_t mtime_ns, ctime_ns;
    struct sim_bytes live, disk; /* file */
    struct sim_data_op *ops, **ops_tail;
    struct sim_name *live_list, *disk_list; /* directory */
};

/* unlink: from only; link: to only; rename: both. */
struct sim_name_op {
    struct sim_name_op *next;
    struct sim_node *from_dir, *to_dir, *node;
    char from[SIM_NAME_SIZE], to[SIM_NAME_SIZE];
};

struct fs_file {
    struct sim_node *node;
    uint64_t life;
    bool writable;
    char path[SIM_NAME_SIZE]; /* its end */
};

struct sim_fs {
    struct fs base;
    uint64_t random;
    uint64_t life; /* grows with each crash */
    uint64_t next_inode, tick;
    uint64_t (*clock_ns)(void *arg);
    void *clock_arg;
    struct sim_node *nodes, *root;
    struct sim_name *buckets[SIM_BUCKETS];
    uint64_t used; /* bytes of the files that have a live name or are open */
    struct sim_name_op *name_ops, **name_ops_tail;
    unsigned open_files;
    /* requested failures */
    unsigned fail_kinds;
    uint64_t fail_after, fail_times, stop_after;
    int fail_code;
    char fail_part[SIM_PART_SIZE]; /* of the paths of files whose reads fail; "": none */
    bool fail_set, stop_set, hit;
    uint64_t calls[SIM_KINDS], latency[SIM_KINDS], time_us;
    int64_t limit, size, others;
    bool copy_on_write;
    bool away;
    char bad_part[SIM_PART_SIZE];
    enum sim_fs_bad_write bad_kind;
    int64_t bad_shift;
    bool bad_set, bad_made;
    sim_fs_watch_cb watch;
    void *watch_arg;
};

static inline struct sim_fs *sim_of(const struct fs *fs)
{
    return (struct sim_fs *)(uintptr_t)fs; /* base is the first member */
}

/* sim_fs.c */
int sim_walk(struct sim_fs *s, const char *path, struct sim_node **dir_out,
             char last[SIM_NAME_SIZE]);
int sim_find(struct sim_fs *s, const char *path, struct sim_node **out);

uint64_t sim_draw(struct sim_fs *s);
void *sim_xalloc(size_t size); /* zeroed; never NULL */

void sim_bytes_resize(struct sim_bytes *b, size_t size);
void sim_bytes_write(struct sim_bytes *b, size_t offset, const uint8_t *data, size_t size);
void sim_bytes_copy(struct sim_bytes *to, const struct sim_bytes *from);

struct sim_node *sim_node_new(struct sim_fs *s, bool is_dir);
void sim_node_unref(struct sim_fs *s, struct sim_node *n);
void sim_touch(struct sim_fs *s, struct sim_node *n);
/* Updates `used`. Call it after a change of the node's live size, live names or handles. */
void sim_recount(struct sim_fs *s, struct sim_node *n);
struct sim_name *sim_list_find(struct sim_fs *s, struct sim_name **list, const char *text);

/* Does it in `live`, and remembers it for `disk`. */
void sim_name_op_add(struct sim_fs *s, struct sim_node *from_dir, const char *from,
                     struct sim_node *to_dir, const char *to, struct sim_node *node);
/* Removes the operations that concern @dir (NULL: all), and does the first @keep of them on
 * disk. */
void sim_name_ops_settle(struct sim_fs *s, const struct sim_node *dir, uint64_t keep);
/* Remembers it for `disk`. The caller changes `live`. */
void sim_data_op_add(struct sim_node *n, enum data_kind kind, size_t offset, const void *data,
                     size_t size, bool grow_only);
/* Removes all operations of a file, and does on disk what @mode leaves. */
void sim_ops_settle(struct sim_fs *s, struct sim_node *n, enum sim_fs_crash_mode mode);
/* Makes `live` equal to what is on disk, from @n down. */
void sim_show_disk(struct sim_fs *s, struct sim_node *n);

#endif
