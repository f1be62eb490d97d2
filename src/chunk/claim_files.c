/* A file has a line for each claim: its letter, the image's id, and the index of the log. */
#include "chunk/claim_files.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chunk/chunks.h"
#include "chunk/file_store_parts.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/chunk/disks.h"

enum { FILE_MAX = 1 << 20, INDEX_AT = 2 + CHUNK_CLAIM_NAME + 1, INDEX_DIGITS = 19 };

/* The path of the folder if @manifest is NULL. */
static void path_of(struct chunk_store *disk, const struct chunk_id *manifest, int64_t due_s,
                    char *out)
{
    char hex[65] = "", due[24] = "";
    if (manifest != NULL) {
        hex_encode(manifest->bytes, sizeof(manifest->bytes), hex);
    }
    if (due_s != CLAIMS_OF_REPLICA) {
        (void)snprintf(due, sizeof(due), ".%lld", (long long)due_s);
    }
    (void)snprintf(out, PATH_MAX_BYTES, "%s/claims%s%s%s", of(disk)->dir,
                   manifest != NULL ? "/" : "", hex, due);
}

bool claim_files_keep(enum chunk_claim_kind kind)
{
    return kind == CLAIM_IMAGE || kind == CLAIM_STAGED || kind == CLAIM_UNDELETE;
}

static bool parse_line(const char *line, size_t size, struct chunk_claim *out)
{
    char digits[INDEX_DIGITS + 1] = "";
    int64_t index;
    if (size <= INDEX_AT || size > INDEX_AT + INDEX_DIGITS ||
        !claim_files_keep((enum chunk_claim_kind)line[0])) {
        return false;
    }
    *out = (struct chunk_claim){.kind = (enum chunk_claim_kind)line[0]};
    memcpy(out->name, line + 2, CHUNK_CLAIM_NAME);
    memcpy(digits, line + INDEX_AT, size - INDEX_AT);
    if (!uuid_valid(out->name) || str_to_i64(digits, 0, INT64_MAX, &index) != 0) {
        return false;
    }
    out->index = (uint64_t)index;
    return true;
}

int claim_files_parse(const char *text, struct buf *out)
{
    for (const char *end; (end = strchr(text, '\n')) != NULL; text = end + 1) {
        struct chunk_claim claim;
        if (parse_line(text, (size_t)(end - text), &claim)) {
            (void)buf_append(out, &claim, sizeof(claim));
        }
    }
    return out->failed ? TSR_ENOMEM : 0;
}

int claim_files_read(struct chunks *c, const struct chunk_id *manifest, struct buf *out)
{
    struct chunk_store *disks[DISKS_MAX];
    for (size_t i = chunks_working_disks(c, disks); i > 0; i--) {
        char path[PATH_MAX_BYTES], *text = NULL;
        size_t size;
        path_of(disks[i - 1], manifest, CLAIMS_OF_REPLICA, path);
        int rv = fs_read_file(of(disks[i - 1])->fs, path, FILE_MAX, &text, &size);
        if (rv == TSR_ENOENT || rv == TSR_ETOOBIG) {
            continue;
        }
        if (rv != 0) {
            return rv;
        }
        rv = claim_files_parse(text, out);
        free(text);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

static void write_to(struct chunk_store *disk, const struct chunk_id *manifest, int64_t due_s,
                     const void *text, size_t size)
{
    char path[PATH_MAX_BYTES], folder[PATH_MAX_BYTES];
    struct fs *fs = of(disk)->fs;
    path_of(disk, manifest, due_s, path);
    path_of(disk, NULL, CLAIMS_OF_REPLICA, folder);
    if (fs_write_file(fs, path, text, size) == TSR_ENOENT && file_store_check(of(disk)) == 0 &&
        fs_mkdir(fs, folder) == 0) {
        (void)fs_sync_dir(fs, of(disk)->dir);
        (void)fs_write_file(fs, path, text, size);
    }
}

void claim_files_copy(struct chunk_store *from, struct chunk_store *to,
                      const struct chunk_id *manifest, int64_t due_s)
{
    char path[PATH_MAX_BYTES], *text = NULL;
    size_t size;
    path_of(to, manifest, due_s, path);
    if (fs_read_file(of(to)->fs, path, FILE_MAX, &text, &size) == TSR_ENOENT) {
        path_of(from, manifest, due_s, path);
        if (fs_read_file(of(from)->fs, path, FILE_MAX, &text, &size) == 0) {
            write_to(to, manifest, due_s, text, size);
        }
    }
    free(text);
}

static void format(const struct buf *list, struct buf *text)
{
    const struct chunk_claim *claims = (const struct chunk_claim *)(const void *)list->data;
    for (size_t i = 0; i < list->size / sizeof(*claims); i++) {
        (void)buf_printf(text, "%c %s %llu\n", (char)claims[i].kind, claims[i].name,
                         (unsigned long long)claims[i].index);
    }
}

void claim_files_write(struct chunks *c, const struct chunk_id *manifest, int64_t due_s,
                       const struct buf *list)
{
    struct chunk_store *disks[DISKS_MAX];
    struct buf text = {0};
    format(list, &text);
    for (size_t i = text.failed ? 0 : chunks_working_disks(c, disks); i > 0; i--) {
        write_to(disks[i - 1], manifest, due_s, text.data, text.size);
    }
    buf_free(&text);
}

void claim_files_remove(struct chunks *c, const struct chunk_id *manifest, int64_t due_s)
{
    struct chunk_store *disks[DISKS_MAX];
    for (size_t i = chunks_working_disks(c, disks); i > 0; i--) {
        char path[PATH_MAX_BYTES];
        path_of(disks[i - 1], manifest, due_s, path);
        (void)fs_unlink(of(disks[i - 1])->fs, path);
    }
}

int claim_files_read_trashed(struct chunk_store *disk, const struct file_list_item *entry,
                             struct buf *out)
{
    char path[PATH_MAX_BYTES];
    char_auto_t *text = NULL;
    buf_auto_t again = {0};
    size_t size;
    path_of(disk, &entry->id, entry->number, path);
    int rv = fs_read_file(of(disk)->fs, path, FILE_MAX, &text, &size);
    if (rv != 0 || (rv = claim_files_parse(text, out)) != 0) {
        return rv;
    }
    format(out, &again);
    if (again.failed) {
        return TSR_ENOMEM;
    }
    return size > 0 && again.size == size && memcmp(again.data, text, size) == 0 ? 0 : TSR_ECORRUPT;
}

static int list_trashed(void *arg, const char *name, bool is_dir)
{
    struct file_list_item entry;
    /* These names have the form of those in the quarantine: a digest, a dot and a number. */
    if (is_dir || !file_list_parse(FILE_LIST_QUARANTINE, name, &entry) || entry.packed) {
        return 0;
    }
    entry.kind = CHUNK_MANIFEST;
    return buf_append(arg, &entry, sizeof(entry));
}

int claim_files_list_trashed(struct chunk_store *disk, struct buf *out)
{
    char folder[PATH_MAX_BYTES];
    path_of(disk, NULL, CLAIMS_OF_REPLICA, folder);
    int rv = fs_list(of(disk)->fs, folder, list_trashed, out);
    return rv == TSR_ENOENT ? 0 : rv;
}

static int erase_file(void *arg, const char *name, bool is_dir)
{
    char path[PATH_MAX_BYTES];
    (void)is_dir;
    (void)snprintf(path, sizeof(path), "%s/claims/%s", of(arg)->dir, name);
    return fs_unlink(of(arg)->fs, path);
}

int claim_files_erase(struct chunk_store *disk)
{
    char folder[PATH_MAX_BYTES];
    path_of(disk, NULL, CLAIMS_OF_REPLICA, folder);
    int rv = fs_list(of(disk)->fs, folder, erase_file, disk);
    if (rv != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    return fs_unlink(of(disk)->fs, folder);
}
