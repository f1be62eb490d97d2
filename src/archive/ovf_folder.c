/* The names in a descriptor are only compared with the folder's entries, and never opened, and
 * no link is followed. So an export cannot lead to a file elsewhere. */
#include "tessera/archive/ovf_folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "archive/contents.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum { BLOCK = 512, TEXT_MAX = 16 << 20 };
/* The header of GNU tar */
enum { AT_SIZE = 124, SIZE_BYTES = 12, AT_SUM = 148, SUM_BYTES = 8, AT_TYPE = 156, AT_MAGIC = 257 };

struct ovf_folder {
    int folder;
    struct dirent **entries; /* in the order of their names, which is that of chunks too */
    size_t entry_count;
    const char **files; /* those of the tar, with the descriptor first */
    size_t file_count, next;

    struct buf framing; /* what comes before the next bytes of a file */
    int fd;             /* of files[next - 1], or -1 */
    struct stat was;
    uint64_t left;
    bool ended;
};

static bool has_ending(const char *name, const char *ending)
{
    const char *dot = strrchr(name, '.');
    return dot != NULL && str_ieq(dot, ending);
}

bool ovf_folder_is_descriptor(const char *path)
{
    return has_ending(path, ".ovf");
}

static int file_error(const char *name, struct err *err)
{
    return err_set(err, err_from_errno(errno), "%s: %s", name, strerror(errno));
}

int ovf_folder_open_file(const struct ovf_folder *f, const char *name, struct err *err)
{
    int fd = openat(f->folder, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);
    if (fd < 0 && errno == ELOOP) {
        return err_set(err, TSR_EMEDIA, "%s is only a link. Put the file itself into the folder",
                       name);
    }
    return fd >= 0 ? fd : file_error(name, err);
}

/* --- which files belong to the machine ------------------------------------------------------ */

static int is_visible(const struct dirent *entry)
{
    return entry->d_name[0] != '.';
}

static size_t count_descriptors(const struct ovf_folder *f, const char **last_out)
{
    size_t count = 0;
    for (size_t n = 0; n < f->entry_count; n++) {
        if (ovf_folder_is_descriptor(f->entries[n]->d_name)) {
            *last_out = f->entries[n]->d_name;
            count++;
        }
    }
    return count;
}

/* @wanted: NULL stands for the only one. */
static int add_descriptor(struct ovf_folder *f, const char *wanted, struct err *err)
{
    const char *name = NULL;
    size_t count = count_descriptors(f, &name);
    for (size_t n = 0; n < f->entry_count && wanted != NULL; n++) {
        if (strcmp(f->entries[n]->d_name, wanted) == 0) {
            f->files[f->file_count++] = f->entries[n]->d_name;
            return 0;
        }
    }
    if (wanted != NULL) {
        return err_set(err, TSR_ENOENT, "%s", strerror(ENOENT));
    }
    for (size_t n = 0; n < f->entry_count && count == 0; n++) {
        if (has_ending(f->entries[n]->d_name, ".vmx")) {
            return err_set(err, TSR_EMEDIA, "%s with a .vmx: export the machine with ovftool",
                           strerror(EISDIR));
        }
    }
    if (count != 1) {
        return err_set(err, TSR_EMEDIA, "%s with %s: name the file to upload", strerror(EISDIR),
                       count == 0 ? "no .ovf" : "several .ovf files");
    }
    f->files[f->file_count++] = name;
    return 0;
}

static void add_manifests(struct ovf_folder *f)
{
    const char *descriptor = f->files[0], *ignored;
    size_t stem = strlen(descriptor) - strlen("ovf");
    bool alone = count_descriptors(f, &ignored) == 1;
    for (size_t n = 0; n < f->entry_count; n++) {
        const char *name = f->entries[n]->d_name;
        bool its_own = strncmp(name, descriptor, stem) == 0 && str_ieq(name + stem, "mf");
        if (its_own || (alone && has_ending(name, ".mf"))) {
            f->files[f->file_count++] = name;
        }
    }
}

/* What is wrong with the text is reported when the tar is unpacked. */
static int read_names(const struct ovf_folder *f, const char *name, struct contents *c,
                      struct err *err)
{
    char_auto_t *text = tsr_need(malloc(TEXT_MAX));
    int fd = ovf_folder_open_file(f, name, err);
    if (fd < 0) {
        return fd;
    }
    ssize_t n = read(fd, text, TEXT_MAX);
    int rv = n < 0 ? file_error(name, err) : 0;
    (void)close(fd);
    if (rv == 0 && ovf_folder_is_descriptor(name)) {
        ovf_begin(&c->ovf, name);
        ovf_write(&c->ovf, text, (size_t)n);
        ovf_end(&c->ovf);
    } else if (rv == 0) {
        ova_manifest_begin(&c->manifest, name, MANIFEST_OF_OVA);
        ova_manifest_write(&c->manifest, text, (size_t)n);
        ova_manifest_end(&c->manifest);
    }
    return rv;
}

static bool is_added(const struct ovf_folder *f, const char *name)
{
    for (size_t n = 0; n < f->file_count; n++) {
        if (f->files[n] == name) {
            return true;
        }
    }
    return false;
}

/* What the file is by its name, if it has a text. */
static struct member member_named(const char *name)
{
    struct member m;
    if (member_identify(&m, name, NULL, "\n", 1, &(struct name){0}) != 0) {
        tsr_out_of_memory();
    }
    return m;
}

/* They come before the files whose checksums they have, so that any algorithm will do. */
static void add_lists(struct ovf_folder *f)
{
    for (size_t n = 0; n < f->entry_count; n++) {
        if (member_named(f->entries[n]->d_name).role == MEMBER_LIST) {
            f->files[f->file_count++] = f->entries[n]->d_name;
        }
    }
}

static bool is_regular(const struct ovf_folder *f, const char *name)
{
    struct stat st;
    return fstatat(f->folder, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode);
}

/* @all: also those that nothing names, as one of them may be a forgotten disk. */
static int add_files(struct ovf_folder *f, struct contents *c, bool all, struct err *err)
{
    for (size_t n = 0; n < f->file_count; n++) {
        int rv = read_names(f, f->files[n], c, err);
        if (rv != 0) {
            return rv;
        }
    }
    add_lists(f);
    for (size_t n = 0; n < f->entry_count; n++) {
        const char *name = f->entries[n]->d_name;
        struct member m = member_named(name);
        bool named = contents_is_referenced(c, &m) || ova_manifest_lists(&c->manifest, &m.name);
        if ((named || (all && is_regular(f, name))) && !is_added(f, name)) {
            f->files[f->file_count++] = name;
        }
    }
    return 0;
}

static int find_files(struct ovf_folder *f, const char *path, struct err *err)
{
    struct stat st;
    bool is_folder = stat(path, &st) == 0 && S_ISDIR(st.st_mode);
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    char_auto_t *folder = tsr_need(strndup(path, is_folder ? SIZE_MAX : (size_t)(name - path)));
    f->folder = open(folder[0] != 0 ? folder : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int count = f->folder >= 0 ? scandirat(f->folder, ".", &f->entries, is_visible, alphasort) : -1;
    if (count < 0) {
        return err_set(err, err_from_errno(errno), "%s", strerror(errno));
    }
    f->entry_count = (size_t)count;
    f->files = tsr_need(calloc(f->entry_count + 1, sizeof(*f->files)));
    int rv = add_descriptor(f, is_folder ? NULL : name, err);
    if (rv != 0) {
        return rv;
    }
    tsr_assert(f->files[0] != NULL);
    add_manifests(f);
    struct contents *c = tsr_need(calloc(1, sizeof(*c)));
    rv = add_files(f, c, is_folder, err);
    contents_free(c);
    free(c);
    return rv;
}

int ovf_folder_open(const char *path, struct ovf_folder **out, struct err *err)
{
    struct ovf_folder *f = tsr_need(calloc(1, sizeof(*f)));
    f->fd = f->folder = -1;
    int rv = find_files(f, path, err);
    if (rv != 0) {
        ovf_folder_close(f);
        return rv;
    }
    *out = f;
    return 0;
}

const char *ovf_folder_descriptor(const struct ovf_folder *f)
{
    return f->files[0];
}

const char *ovf_folder_file(const struct ovf_folder *f, size_t index)
{
    return index < f->file_count ? f->files[index] : NULL;
}

void ovf_folder_close(struct ovf_folder *f)
{
    if (f == NULL) {
        return;
    }
    for (size_t n = 0; n < f->entry_count; n++) {
        free(f->entries[n]);
    }
    if (f->fd >= 0) {
        (void)close(f->fd);
    }
    if (f->folder >= 0) {
        (void)close(f->folder);
    }
    buf_free(&f->framing);
    free(f->entries);
    free(f->files);
    free(f);
}

/* --- the tar -------------------------------------------------------------------------------- */

static const char zeros[2 * BLOCK];

static void add_padding(struct buf *out, uint64_t size)
{
    (void)buf_append(out, zeros, (BLOCK - size % BLOCK) % BLOCK);
}

/* The size is in base 256, because octal digits end at 8 GiB. */
static void add_header(struct buf *out, char type, uint64_t size)
{
    uint8_t header[BLOCK] = "file";
    unsigned sum = SUM_BYTES * ' ';
    header[AT_SIZE] = 0x80;
    for (size_t n = 0; n < sizeof(size); n++) {
        header[AT_SIZE + SIZE_BYTES - 1 - n] = (uint8_t)(size >> 8 * n);
    }
    header[AT_TYPE] = (uint8_t)type;
    memcpy(header + AT_MAGIC, "ustar  ", sizeof("ustar  "));
    for (size_t n = 0; n < BLOCK; n++) {
        sum += header[n];
    }
    (void)snprintf((char *)header + AT_SUM, SUM_BYTES, "%06o", sum);
    (void)buf_append(out, header, BLOCK);
}

/* A record of the type L has the name, which may then have any length. */
static int begin_file(struct ovf_folder *f, struct err *err)
{
    const char *name = f->files[f->next++];
    int fd = ovf_folder_open_file(f, name, err);
    if (fd < 0) {
        return fd;
    }
    f->fd = fd;
    if (fstat(f->fd, &f->was) != 0) {
        return file_error(name, err);
    }
    if (!S_ISREG(f->was.st_mode)) {
        return err_set(err, TSR_EMEDIA, "%s is not a regular file", name);
    }
    f->left = (uint64_t)f->was.st_size;
    add_header(&f->framing, 'L', strlen(name) + 1);
    (void)buf_append(&f->framing, name, strlen(name) + 1);
    add_padding(&f->framing, strlen(name) + 1);
    add_header(&f->framing, '0', f->left);
    return 0;
}

static int changed(const struct ovf_folder *f, struct err *err)
{
    return err_set(err, TSR_EIO, "%s changed while it was read", f->files[f->next - 1]);
}

static int end_file(struct ovf_folder *f, struct err *err)
{
    struct stat now;
    if (fstat(f->fd, &now) != 0 || now.st_size != f->was.st_size ||
        now.st_mtim.tv_sec != f->was.st_mtim.tv_sec ||
        now.st_mtim.tv_nsec != f->was.st_mtim.tv_nsec) {
        return changed(f, err);
    }
    (void)close(f->fd);
    f->fd = -1;
    add_padding(&f->framing, (uint64_t)now.st_size);
    return 0;
}

static int advance(struct ovf_folder *f, struct err *err)
{
    if (f->fd >= 0) {
        return end_file(f, err);
    }
    if (f->next < f->file_count) {
        return begin_file(f, err);
    }
    f->ended = true;
    return buf_append(&f->framing, zeros, sizeof(zeros));
}

void ovf_folder_rewind(struct ovf_folder *f)
{
    tsr_assert(f->ended && f->framing.size == 0);
    f->ended = false;
    f->next = 0;
}

long ovf_folder_read(struct ovf_folder *f, void *data, size_t size, struct err *err)
{
    while (f->framing.size == 0 && f->left == 0) {
        if (f->ended) {
            return 0;
        }
        int rv = advance(f, err);
        if (rv != 0) {
            return rv;
        }
    }
    if (f->framing.failed) {
        tsr_out_of_memory();
    }
    if (f->framing.size > 0) {
        size = size < f->framing.size ? size : f->framing.size;
        memcpy(data, f->framing.data, size);
        buf_consume(&f->framing, size);
        return (long)size;
    }
    ssize_t n = read(f->fd, data, size < f->left ? size : (size_t)f->left);
    if (n <= 0) {
        return n < 0 ? file_error(f->files[f->next - 1], err) : changed(f, err);
    }
    f->left -= (uint64_t)n;
    return n;
}
