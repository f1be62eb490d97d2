/* A descriptor may come behind its disks, so the files are visited twice: first for the
 * descriptors, and then for the disks that those name. */
#include "tessera/archive/layout.h"

#include <stdlib.h>
#include <unistd.h>

#include "archive/extract.h"
#include "archive/report.h"
#include "tessera/archive/ovf_folder.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

enum { HEAD = 4096 };
enum { OPEN_MAX_FILES = 512 }; /* a process may often have only 1024, and needs sockets too */

struct found_disk {
    struct layout_disk disk;
    bool unusable;
};

struct layout {
    int tar;                         /* -1: it is a folder, whose files are opened here */
    const struct ovf_folder *folder; /* only while the layout is made */
    size_t open_files;
    struct contents contents; /* with nothing but the descriptors */
    struct found_disk disks[OVF_FILES_MAX];
};

/* @file is NULL if the bytes do not lie in one range. Returns whether it keeps the range. */
typedef bool visitor(struct layout *l, const char *path, const struct file_range *file);

/* --- the files ------------------------------------------------------------------------------ */

struct visit {
    struct layout *layout;
    visitor *visit;
};

static void visit_member(void *arg, const char *path, const struct file_range *file)
{
    const struct visit *v = arg;
    (void)v->visit(v->layout, path, file);
}

/* The files before a damage count, so that the verdict on the whole can say what is wrong. */
static void visit_tar(struct layout *l, visitor *visit)
{
    extract_list_tar(l->tar, visit_member, &(struct visit){l, visit});
}

static void visit_folder(struct layout *l, visitor *visit)
{
    const char *name;
    for (size_t n = 0; (name = ovf_folder_file(l->folder, n)) != NULL; n++) {
        struct file_range file = {.fd = ovf_folder_open_file(l->folder, name, &(struct err){0})};
        bool in_place = file.fd >= 0 && fstat(file.fd, &file.was) == 0 &&
                        S_ISREG(file.was.st_mode) && l->open_files < OPEN_MAX_FILES;
        file.size = file.was.st_size;
        if (visit(l, name, in_place ? &file : NULL)) {
            l->open_files++;
        } else if (file.fd >= 0) {
            (void)close(file.fd);
        }
    }
}

/* --- what they are -------------------------------------------------------------------------- */

static bool take_descriptor(struct layout *l, const char *path, const struct file_range *file)
{
    struct contents *c = &l->contents;
    if (!ovf_folder_is_descriptor(path) || c->ovf.trouble != NULL) {
        return false;
    }
    if (file == NULL || c->text_bytes + (uint64_t)file->size > CONTENTS_TEXTS_MAX) {
        c->ovf.trouble = "a descriptor cannot be read";
        return false;
    }
    char_auto_t *text = tsr_need(malloc((size_t)file->size + 1));
    if (pread(file->fd, text, (size_t)file->size, file->offset) != file->size) {
        c->ovf.trouble = "a descriptor cannot be read";
        return false;
    }
    c->text_bytes += (uint64_t)file->size;
    ovf_begin(&c->ovf, path);
    ovf_write(&c->ovf, text, (size_t)file->size);
    ovf_end(&c->ovf);
    return false;
}

static bool take_disk(struct layout *l, const char *path, const struct file_range *file)
{
    char head[HEAD] = "";
    struct member m;
    ssize_t size = 0;
    if (file != NULL) {
        size = pread(file->fd, head, file->size < HEAD ? (size_t)file->size : HEAD, file->offset);
    }
    if (member_identify(&m, path, NULL, head, size > 0 ? (size_t)size : 0, &(struct name){0}) !=
        0) {
        tsr_out_of_memory();
    }
    const struct ovf_disk *described = contents_disk_of(&l->contents, &m);
    if (described == NULL || m.role == MEMBER_EXTENTS) { /* that only names the -flat.vmdk */
        return false;
    }
    struct found_disk *found = &l->disks[described - l->contents.ovf.disks];
    struct file_view *view = &found->disk.view;
    size_t place = m.chunk > 0 ? (size_t)m.chunk : 0;
    if (size <= 0 || m.compression != UNPACK_NONE || place != view->count) {
        found->unusable = true;
        return false;
    }
    view->ranges = tsr_need(reallocarray(view->ranges, view->count + 1, sizeof(*file)));
    view->ranges[view->count++] = *file;
    found->disk.size += file->size;
    return true;
}

/* --- the layout ----------------------------------------------------------------------------- */

static struct layout *make(int tar, const struct ovf_folder *folder,
                           void (*visit_all)(struct layout *l, visitor *visit))
{
    struct layout *l = tsr_need(calloc(1, sizeof(*l)));
    l->tar = tar;
    l->folder = folder;
    visit_all(l, take_descriptor);
    if (l->contents.ovf.trouble != NULL || layout_count(l) == 0) {
        layout_free(l);
        return NULL;
    }
    visit_all(l, take_disk);
    return l;
}

struct layout *layout_of_tar(int fd)
{
    char head[UNPACK_HEAD];
    bool is_tar = pread(fd, head, sizeof(head), 0) == sizeof(head) &&
                  unpack_detect(head, sizeof(head)) == UNPACK_TAR;
    return is_tar ? make(fd, NULL, visit_tar) : NULL;
}

struct layout *layout_of_folder(const struct ovf_folder *folder)
{
    return make(-1, folder, visit_folder);
}

void layout_free(struct layout *l)
{
    if (l == NULL) {
        return;
    }
    for (size_t n = 0; n < layout_count(l); n++) {
        const struct file_view *view = &l->disks[n].disk.view;
        for (size_t k = 0; l->tar < 0 && k < view->count; k++) {
            (void)close(view->ranges[k].fd);
        }
        free(view->ranges);
    }
    contents_free(&l->contents);
    free(l);
}

size_t layout_count(const struct layout *l)
{
    return l->contents.ovf.disk_count;
}

static const struct ovf_disk *choose(struct layout *l, const char *disk)
{
    l->contents.described = NULL;
    contents_want(&l->contents, disk);
    (void)contents_find_described(&l->contents, &(struct err){0});
    return l->contents.described;
}

const struct layout_disk *layout_find(struct layout *l, const char *disk)
{
    static const struct layout_disk nowhere;
    const struct ovf_disk *described = choose(l, disk);
    if (described == NULL) {
        return NULL;
    }
    const struct found_disk *found = &l->disks[described - l->contents.ovf.disks];
    return found->unusable ? &nowhere : &found->disk;
}

json_t *layout_properties(struct layout *l, const char *disk, const json_t *given)
{
    (void)choose(l, disk);
    return report_properties(&l->contents, given);
}
