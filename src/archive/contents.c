#include "archive/contents.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "archive/verdict.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/reason.h"

enum { DESCRIPTORS_MAX = 16 };
/* For a large disk that no manifest has listed before: the sums of its joined and unpacked form. */
enum { USUAL_SUMS = 1 << SUM_SHA1 | 1 << SUM_SHA256 };

int contents_refuse(struct err *err, const char *format, ...)
{
    char why[ERR_MSG_SIZE];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    return err_set(err, TSR_EMEDIA, "The archive cannot be unpacked: %s.", why);
}

int contents_blame_choice(struct err *err, int rv)
{
    err->reason = REASON_DISK_CHOICE;
    return rv;
}

static int no_memory(struct err *err)
{
    return err_set(err, TSR_ENOMEM, "%s", err_text(TSR_ENOMEM));
}

/* --- the choice ----------------------------------------------------------------------------- */

static bool names(const struct ovf_file *file, const struct member *m)
{
    return ovf_likeness(file, &m->name) != LIKE_NOT || ovf_likeness(file, &m->whole) != LIKE_NOT;
}

bool contents_is_referenced(const struct contents *c, const struct member *m)
{
    for (size_t n = 0; n < c->ovf.file_count; n++) {
        if (names(&c->ovf.files[n], m)) {
            return true;
        }
    }
    return false;
}

void contents_want(struct contents *c, const char *disk)
{
    int64_t number = 0;
    (void)str_to_i64(disk, 1, OVF_FILES_MAX, &number);
    c->wanted = (struct wanted_disk){(size_t)number, name_of("", disk, strlen(disk))};
}

static bool wants_any(const struct contents *c)
{
    return c->wanted.name.path != 0;
}

static int refuse_choice(const struct contents *c, struct err *err)
{
    enum { LIST_MAX = 110 }; /* of a message, which must keep room for its advice */
    buf_auto_t list = {0};
    for (size_t n = 0; n < c->ovf.disk_count; n++) {
        const struct ovf_disk *disk = &c->ovf.disks[n];
        if (list.size + strlen(disk->file->href.shown) > LIST_MAX) {
            (void)buf_append_str(&list, ", ...");
            break;
        }
        const char *comma = n > 0 ? ", " : "";
        (void)buf_printf(&list, "%s%zu is %s%s", comma, n + 1, disk->file->href.shown,
                         disk->boots ? " (boots)" : "");
    }
    if (list.failed) {
        return no_memory(err);
    }
    int rv =
        contents_refuse(err, "it has %s: %s. Name one with --disk, or with \"disk\" in an import",
                        wants_any(c) ? "no such disk" : "more than one disk", list.data);
    return contents_blame_choice(err, rv);
}

int contents_find_described(struct contents *c, struct err *err)
{
    const struct ovf *o = &c->ovf;
    if (o->disk_count == 0) {
        return 0;
    }
    if (!wants_any(c)) {
        c->described = o->disk_count == 1 ? &o->disks[0] : NULL;
    } else if (c->wanted.number == 0) {
        c->described = ovf_disk_named(o, &c->wanted.name);
    } else if (c->wanted.number <= o->disk_count) {
        c->described = &o->disks[c->wanted.number - 1];
    }
    return c->described != NULL ? 0 : refuse_choice(c, err);
}

const struct ovf_disk *contents_disk_of(const struct contents *c, const struct member *m)
{
    const struct ovf_disk *disk = ovf_disk_named(&c->ovf, &m->name);
    return disk != NULL ? disk : ovf_disk_named(&c->ovf, &m->whole);
}

bool contents_is_disk(const struct contents *c, const struct member *m)
{
    if (m->chunk > 0) {
        return false;
    }
    if (c->described != NULL) {
        return (m->role == MEMBER_DISK ||
                (m->role == MEMBER_OTHER && m->is.kind == DATA_UNREMARKABLE)) &&
               contents_disk_of(c, m) == c->described;
    }
    if (m->role != MEMBER_DISK || (m->iso && c->ovf.descriptors > 0)) {
        return false;
    }
    if (wants_any(c) && c->wanted.number == 0) {
        return name_likeness(&c->wanted.name, &m->name) >= LIKE_BASE ||
               name_likeness(&c->wanted.name, &m->whole) >= LIKE_BASE;
    }
    return c->ovf.file_count == 0 || contents_is_referenced(c, m);
}

/* Until a descriptor comes, the guess is that the disks are in the order of their numbers. */
static bool comes_too_early(const struct contents *c)
{
    size_t disks = 0;
    for (size_t n = 0; n < c->count && c->described == NULL && c->wanted.number > 1; n++) {
        disks += contents_is_disk(c, &c->members[n]);
    }
    return disks > 0 && disks < c->wanted.number;
}

/* Of the newest member, which is not passed on. */
static bool is_sibling(const struct contents *c)
{
    const struct member *m = &c->members[c->count - 1];
    if (c->described != NULL) {
        const struct ovf_disk *disk = contents_disk_of(c, m);
        return disk != NULL && disk != c->described;
    }
    if (m->chunk > 0 && c->count > 1) {
        return m[-1].sibling && m[-1].whole.path == m->whole.path;
    }
    return wants_any(c) && m->role == MEMBER_DISK && !m->iso;
}

/* Hashing with every algorithm is slow, so the manifest of an OVA decides for large files if it
 * came first. Lists do not, because they often come in several algorithms. */
static unsigned lasting_sums(const struct contents *c, const struct member *m,
                             const struct name *name, unsigned otherwise)
{
    bool listed = ova_manifest_lists(&c->manifest, &m->name);
    unsigned algos = ova_manifest_algos(&c->manifest, name);
    return listed ? algos : algos | otherwise;
}

int contents_choose(struct contents *c, size_t index, struct err *err)
{
    struct chosen_disk *d = &c->disk;
    const struct member *m = &c->members[index];
    d->first = index;
    d->parts = 1;
    d->stored = m->size;
    d->inspect = inspect_new("", "bare");
    if (d->inspect == NULL ||
        (m->chunk == 0 &&
         sums_begin(&d->joining, lasting_sums(c, m, &m->whole, USUAL_SUMS)) != 0) ||
        (m->compression != UNPACK_NONE &&
         sums_begin(&d->unpacking, lasting_sums(c, m, &d->unpacked_name, USUAL_SUMS)) != 0)) {
        return no_memory(err);
    }
    return 0;
}

static int decide_use(struct contents *c, const struct name *unpacked_name, size_t head_size,
                      enum contents_use *use_out, struct err *err)
{
    struct chosen_disk *d = &c->disk;
    const struct member *m = &c->members[c->count - 1], *first = &c->members[d->first];
    *use_out = CONTENTS_SKIP;
    if (d->parts > 0) {
        if (first->chunk == 0 && m->whole.path == first->whole.path &&
            m->chunk == (int64_t)d->parts && m->role != MEMBER_LINK) {
            d->parts++;
            *use_out = CONTENTS_PASS_ON;
        }
        return 0;
    }
    if (head_size == 0 || !contents_is_disk(c, m) || comes_too_early(c)) {
        return 0;
    }
    d->unpacked_name = *unpacked_name;
    if (m->iso && c->ovf.descriptors == 0 && m->chunk < 0 && head_size < MEMBER_HEAD) {
        *use_out = CONTENTS_HOLD_BACK;
        return 0;
    }
    *use_out = CONTENTS_PASS_ON;
    return contents_choose(c, c->count - 1, err);
}

/* --- the files ------------------------------------------------------------------------------ */

/* A limit is often only the symptom. */
static int refuse_limit(const struct contents *c, const char *why, struct err *err)
{
    int rv = verdict_so_far(c, err);
    return rv != 0 ? rv : contents_refuse(err, "%s", why);
}

int contents_check_room(const struct contents *c, uint64_t size, struct err *err)
{
    return size > CONTENTS_OTHERS_MAX || c->other_bytes + size > CONTENTS_OTHERS_MAX
               ? refuse_limit(c, "it has too much besides a disk", err)
               : 0;
}

static int make_room(struct contents *c, struct err *err)
{
    if (c->count == CONTENTS_MEMBERS_MAX) {
        return refuse_limit(c, "it has more than 10000 files", err);
    }
    if (c->count < c->capacity) {
        return 0;
    }
    size_t capacity = c->count < CONTENTS_MEMBERS_MAX / 4 ? 2 * c->count + 8 : CONTENTS_MEMBERS_MAX;
    struct member *more = realloc(c->members, capacity * sizeof(*more));
    if (more == NULL) {
        return no_memory(err);
    }
    c->members = more;
    c->capacity = capacity;
    return 0;
}

static bool has_checksums(const struct member *m)
{
    return m->role == MEMBER_MANIFEST || m->role == MEMBER_LIST || m->note;
}

static void count_changes(struct member *m, const char *data, size_t size)
{
    if (size == 0 || memcmp(data, data + 1, size - 1) == 0) {
        return;
    }
    for (size_t n = 1; n < size && m->changes < MEMBER_CHANGES; n++) {
        m->changes += data[n] != data[n - 1];
    }
}

static int begin_reader(struct contents *c, const struct member *m, const char *path,
                        const void *head, size_t size, struct err *err)
{
    if (m->role == MEMBER_OVF) {
        if (c->ovf.descriptors == DESCRIPTORS_MAX) {
            return contents_refuse(err, "it has more than %d descriptors", DESCRIPTORS_MAX);
        }
        ovf_begin(&c->ovf, path);
    } else if (has_checksums(m)) {
        ova_manifest_begin(&c->manifest, path,
                           m->note                  ? MANIFEST_NOTE
                           : m->role == MEMBER_LIST ? MANIFEST_LIST
                                                    : MANIFEST_OF_OVA);
    } else if (m->role == MEMBER_EXTENTS) {
        if (c->has_extents || size == MEMBER_HEAD) {
            return contents_refuse(err, c->has_extents ? "it has more than one disk"
                                                       : "the descriptor of its VMDK is too long");
        }
        c->has_extents = true;
        c->extents = extents_read(path, head, size);
    }
    return 0;
}

int contents_begin(struct contents *c, const char *path, const char *link, const void *head,
                   size_t size, enum contents_use *use_out, struct err *err)
{
    struct name unpacked_name;
    int rv = make_room(c, err);
    if (rv != 0) {
        return rv;
    }
    struct member *m = &c->members[c->count];
    if (member_identify(m, path, link, head, size, &unpacked_name) != 0) {
        return no_memory(err);
    }
    c->count++;
    if (m->xva) {
        return contents_refuse(err, "it is an XVA, whose disk is split into blocks. Export the "
                                    "disk as a VHD");
    }
    if ((rv = begin_reader(c, m, path, head, size, err)) != 0 ||
        (rv = decide_use(c, &unpacked_name, size, use_out, err)) != 0) {
        return rv;
    }
    c->in_disk = *use_out == CONTENTS_PASS_ON;
    m->sibling = *use_out == CONTENTS_SKIP && is_sibling(c);
    /* Looking into a compressed file may have cost as much as unpacking a whole head. */
    c->other_bytes += !c->in_disk && m->compression != UNPACK_NONE ? MEMBER_HEAD : 0;
    if (m->sibling && c->leaves_siblings && c->described != NULL) {
        return 0;
    }
    unsigned lasting = size == MEMBER_HEAD ? lasting_sums(c, m, &m->name, SUMS_COMMON) : SUMS_ALL;
    lasting = m->sibling ? 0 : lasting; /* a large one is verified when it is taken itself */
    return sums_begin(&c->summing, lasting) == 0 ? 0 : no_memory(err);
}

int contents_write(struct contents *c, const void *data, size_t size, struct err *err)
{
    struct member *m = &c->members[c->count - 1];
    m->size += size;
    sums_write(&c->summing, data, size);
    if (c->in_disk) {
        c->disk.stored += size;
        sums_write(&c->disk.joining, data, size);
        /* Compressed data can go on without ever yielding a byte. */
        return c->disk.stored / 2 > c->disk.unpacked + CONTENTS_OTHERS_MAX / 2
                   ? contents_refuse(err, "it has too much besides a disk")
                   : 0;
    }
    count_changes(m, data, size);
    if (m->sibling) {
        c->sibling_bytes += size;
        return 0;
    }
    c->other_bytes += size;
    if (m->role == MEMBER_OVF) {
        c->text_bytes += size;
        ovf_write(&c->ovf, data, size);
    } else if (has_checksums(m)) {
        c->text_bytes += size;
        ova_manifest_write(&c->manifest, data, size);
    }
    if (c->text_bytes > CONTENTS_TEXTS_MAX) {
        return refuse_limit(c, "its descriptors and manifests have more than 16 MiB", err);
    }
    return contents_check_room(c, 0, err);
}

int contents_end(struct contents *c, struct err *err)
{
    struct member *m = &c->members[c->count - 1];
    m->sums = sums_end(&c->summing);
    if (m->role == MEMBER_OVF) {
        ovf_end(&c->ovf);
    } else if (has_checksums(m)) {
        ova_manifest_end(&c->manifest);
    }
    const char *trouble = c->ovf.trouble != NULL        ? c->ovf.trouble
                          : c->manifest.trouble != NULL ? c->manifest.trouble
                                                        : c->extents.trouble;
    if (trouble != NULL) {
        return contents_refuse(err, "%s", trouble);
    }
    return m->role == MEMBER_OVF ? contents_find_described(c, err) : 0;
}

void contents_write_unpacked(struct contents *c, const void *data, size_t size)
{
    struct chosen_disk *d = &c->disk;
    struct err ignored = {0}; /* the caller inspects the disk, and says what is wrong with it */
    d->unpacked += size;
    sums_write(&d->unpacking, data, size);
    if (d->inspect != NULL && inspect_write(d->inspect, data, size, &ignored) != 0) {
        inspect_free(d->inspect);
        d->inspect = NULL;
    }
}

void contents_free(struct contents *c)
{
    (void)sums_end(&c->summing);
    (void)sums_end(&c->disk.joining);
    (void)sums_end(&c->disk.unpacking);
    inspect_free(c->disk.inspect);
    ovf_free(&c->ovf);
    ova_manifest_free(&c->manifest);
    free(c->members);
}
