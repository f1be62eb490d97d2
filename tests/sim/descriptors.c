#include "descriptors.h"

#include <stdlib.h>

#include "tessera/base/need.h"

struct descriptor {
    struct list node;
    int number; /* never used again, so a stale one is found */
    struct fs *fs;
    struct fs_file *file;
    uint64_t opened_ms;
};

static struct list open_files;
static int last_number;
static struct world *world; /* NULL: files have no descriptors */

void descriptors_enable(struct world *w)
{
    list_init(&open_files);
    world = w;
}

/* By either of the two. */
static struct descriptor *find(const struct fs_file *file, int number)
{
    list_each(node, &open_files)
    {
        struct descriptor *d = container_of(node, struct descriptor, node);
        if (d->file == file || d->number == number) {
            return d;
        }
    }
    return NULL;
}

int real_fd(struct fs *fs, struct fs_file *file) __asm__("__real_fs_fd");
void real_close(struct fs *fs, struct fs_file *file) __asm__("__real_fs_close");
int descriptors_fd(struct fs *fs, struct fs_file *file) __asm__("__wrap_fs_fd");
void descriptors_close(struct fs *fs, struct fs_file *file) __asm__("__wrap_fs_close");
bool descriptors_cached(int number, int64_t offset, size_t size) __asm__("__wrap_file_cache_has");
void descriptors_forget(int number) __asm__("__wrap_file_cache_forget");

int descriptors_fd(struct fs *fs, struct fs_file *file)
{
    int inner = real_fd(fs, file); /* a file system that wraps another one comes here again */
    if (inner >= 0 || world == NULL) {
        return inner;
    }
    struct descriptor *d = find(file, 0);
    if (d == NULL) {
        d = tsr_need(malloc(sizeof(*d)));
        *d = (struct descriptor){
            .number = ++last_number, .fs = fs, .file = file, .opened_ms = world_ms(world)};
        list_push(&open_files, &d->node);
    }
    return d->number;
}

void descriptors_close(struct fs *fs, struct fs_file *file)
{
    struct descriptor *d = world != NULL ? find(file, 0) : NULL;
    if (d != NULL) {
        list_remove(&d->node);
        free(d);
    }
    real_close(fs, file);
}

/* The real kernel must not be asked about these numbers. A host sends a cached file without reading
 * it, and reads any other one first, so both must happen. */
bool descriptors_cached(int number, int64_t offset, size_t size)
{
    (void)offset, (void)size;
    return number % 3 != 0;
}

void descriptors_forget(int number)
{
    (void)number;
}

uint64_t descriptors_opened_ms(const struct replica_piece *piece)
{
    const struct descriptor *d = find(NULL, piece->fd);
    tsr_assert(d != NULL);
    return d->opened_ms;
}

const void *descriptors_read(struct world *w, const struct replica_piece *piece)
{
    static uint8_t data[2 * SIM_CHUNK_BYTES];
    if (!piece->file) {
        return piece->data;
    }
    const struct descriptor *d = find(NULL, piece->fd);
    if (d == NULL || piece->size > sizeof(data)) {
        world_fail(w, "a download continues from a file that is closed, or is not a chunk");
    }
    long size = fs_pread(d->fs, d->file, data, piece->size, piece->offset);
    return size == (long)piece->size ? data : NULL;
}
