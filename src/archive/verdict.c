#include "archive/verdict.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/inspect/other.h"

#define ONLY_THE_OVF "To leave that out, upload only the .ovf of the exported folder"

enum { SECTOR = 512, DISK_MIN = 64 << 10, LARGE = 2 << 20 };

/* What the end of the archive has shown of its disk. */
struct outcome {
    const struct member *first;
    struct sums joined, unpacked;
    bool has_tables, cut_short; /* its own tables say where it ends; it ends before that */
    bool may_go_on;             /* as in inspect_verdict */
    struct err flaw;            /* why the inspection refuses data that shows its format */
};

static bool same_content(const struct member *a, const struct member *b)
{
    return a->size == b->size && memcmp(&a->sums, &b->sums, sizeof(a->sums)) == 0;
}

/* The file that is most like @name or @or_name, or NULL. *@twice_out: a different one is as like.
 */
static const struct member *most_like(const struct contents *c, const struct name *name,
                                      const struct name *or_name, bool *twice_out)
{
    const struct member *best = NULL;
    enum likeness most = LIKE_NOT;
    for (size_t n = 0; n < c->count; n++) {
        const struct member *m = &c->members[n];
        enum likeness like = name_likeness(name, &m->name);
        enum likeness other = or_name != NULL ? name_likeness(or_name, &m->name) : LIKE_NOT;
        like = other > like ? other : like;
        if (like > most) {
            best = m;
            most = like;
            *twice_out = false;
        } else if (like == most && best != NULL && !same_content(best, m)) {
            *twice_out = true;
        }
    }
    return best;
}

/* The same, but it follows a link. */
static const struct member *find(const struct contents *c, const struct name *name,
                                 const struct name *or_name, bool *twice_out)
{
    *twice_out = false;
    const struct member *m = most_like(c, name, or_name, twice_out);
    if (m != NULL && m->role == MEMBER_LINK && !*twice_out) {
        m = most_like(c, &m->target, NULL, twice_out);
    }
    return m != NULL && m->role != MEMBER_LINK ? m : NULL;
}

static int refuse_twice(const struct name *name, struct err *err)
{
    return contents_refuse(err, "it has more than one file named %s", name->shown);
}

static int refuse_split(const struct member *m, struct err *err)
{
    return contents_refuse(err,
                           "its disk is split into several files, such as %s. Unpack it, and "
                           "join them",
                           m->name.shown);
}

static int refuse_second(const struct contents *c, const struct member *disk,
                         const struct member *m, struct err *err)
{
    if (m->is.kind != DATA_UNREMARKABLE) {
        /* Without its snapshot, the disk is out of date. */
        bool stray = c->described != NULL && m->is.kind != DATA_SNAPSHOT;
        return contents_refuse(err, "it has more than one disk: %s and %s, which is %s%s",
                               disk->name.shown, m->name.shown, m->is.name,
                               stray ? ". " ONLY_THE_OVF : "");
    }
    int rv = contents_refuse(
        err, "it has more than one disk: %s and %s. %s", disk->name.shown, m->name.shown,
        c->described != NULL ? ONLY_THE_OVF
                             : "Name one with --disk, or with \"disk\" in an import");
    return c->described != NULL ? rv : contents_blame_choice(err, rv);
}

/* --- one disk ------------------------------------------------------------------------------- */

/* A vendor's bundle may have bin/ and lib/ too, but it has its disk elsewhere. */
static bool is_root_file_system(const struct contents *c)
{
    unsigned folders = 0;
    bool disk_apart = false;
    for (size_t n = 0; n < c->count; n++) {
        const struct member *m = &c->members[n];
        folders |= m->system;
        disk_apart = disk_apart || (m->role == MEMBER_DISK && m->disk_head && m->system == 0);
    }
    return c->described == NULL && __builtin_popcount(folders) >= (disk_apart ? 5 : 2);
}

/* The one extent of a VMDK may be named like the first of several. */
static bool is_loose_slice(const struct contents *c, const struct member *m)
{
    if (!m->slice || (c->has_extents && name_likeness(&c->extents.file, &m->name) != LIKE_NOT)) {
        return false;
    }
    if (m->chunk >= 0) {
        return !contents_is_referenced(c, m);
    }
    return ovf_disk_named(&c->ovf, &m->name) == NULL;
}

int verdict_so_far(const struct contents *c, struct err *err)
{
    const struct member *disk = NULL;
    if (is_root_file_system(c)) {
        return contents_refuse(err, "it has no disk, but the files of a root file system");
    }
    for (size_t n = 0; n < c->count; n++) {
        const struct member *m = &c->members[n];
        bool ignored = c->described != NULL && !contents_is_referenced(c, m);
        if (is_loose_slice(c, m) && (m->disk_name || m->disk_head) && !ignored) {
            return refuse_split(m, err);
        }
    }
    for (size_t n = 0; n < c->count; n++) {
        const struct member *m = &c->members[n];
        if (!contents_is_disk(c, m)) {
            continue;
        }
        if (disk != NULL) {
            return refuse_second(c, disk, m, err);
        }
        disk = m;
    }
    return 0;
}

static int refuse_no_disk(const struct contents *c, struct err *err)
{
    const struct member *clue = NULL;
    if (c->described == NULL && c->wanted.name.path != 0 && c->wanted.number != 1) {
        return contents_blame_choice(
            err, contents_refuse(err, "it has no disk %s", c->wanted.name.shown));
    }
    for (size_t n = 0; n < c->count; n++) {
        const struct member *m = &c->members[n];
        if (contents_is_disk(c, m) && m->size > 0) {
            return contents_refuse(err,
                                   "only its descriptor shows that %s is the disk, and the "
                                   "descriptor comes too late. Put it first",
                                   m->name.shown);
        }
        if (contents_is_disk(c, m)) {
            return contents_refuse(err, "it has no disk in %s, which is empty", m->name.shown);
        }
        if (m->role == MEMBER_LINK && c->described != NULL &&
            ovf_likeness(c->described->file, &m->name) != LIKE_NOT) {
            return contents_refuse(err, "its disk %s is only a link to %s. Pack the file itself",
                                   m->name.shown, m->target.shown);
        }
        if (m->is.kind != DATA_UNREMARKABLE && (clue == NULL || m->size > clue->size)) {
            clue = m;
        }
    }
    return clue != NULL
               ? contents_refuse(err, "it has no disk: %s is %s", clue->name.shown, clue->is.name)
               : contents_refuse(err, "it has no disk");
}

static bool is_floppy(const struct member *m)
{
    return m->size == 720 << 10 || m->size == 1200 << 10 || m->size == 1440 << 10 ||
           m->size == 2880 << 10;
}

/* A descriptor makes CDs and floppies harmless, but no other disk that it does not call one. */
static bool is_second_disk(const struct contents *c, const struct member *disk,
                           const struct member *m)
{
    if (m->role == MEMBER_NO_DISK) {
        return !contents_is_referenced(c, m);
    }
    if (m->role != MEMBER_DISK || m->iso || is_floppy(m) || same_content(disk, m)) {
        return false;
    }
    return m->disk_head || !contents_is_referenced(c, m);
}

/* Any bytes may be a raw disk: whole sectors with some data count as one, unless their name or
 * their beginning says what else they are. Of a compressed file, only the name is known. */
static bool may_be_raw_disk(const struct member *disk, const struct member *m)
{
    if (m->text || !m->nondescript || m->changes < MEMBER_CHANGES) {
        return false;
    }
    return m->compression != UNPACK_NONE ? m->family == disk->stem_family
                                         : m->size >= DISK_MIN && m->size % SECTOR == 0;
}

/* Where no descriptor names the disk, a large file with data counts as one unless its kind is
 * known. */
static bool is_large_stranger(const struct contents *c, const struct member *m)
{
    return c->described == NULL && m->size >= LARGE && m->size > m->explained && !is_floppy(m) &&
           m->changes >= MEMBER_CHANGES && (m->compression != UNPACK_NONE || m->size % SECTOR == 0);
}

/* Another disk does no harm if the descriptor has it, or if the user has named the one to take. */
static bool is_left_out(const struct contents *c, const struct member *m)
{
    if (c->described == NULL) {
        return m->sibling && c->wanted.number == 0;
    }
    const struct ovf_disk *disk = contents_disk_of(c, m);
    return disk != NULL && disk != c->described;
}

/* Another file may be a second disk, a newer version of the disk, or the rest of it. */
static int check_neighbor(const struct contents *c, const struct outcome *o, const struct member *m,
                          struct err *err)
{
    const struct member *disk = o->first;
    bool is_link = name_likeness(&m->target, &disk->name) >= LIKE_BASE;
    if (m->name.path == disk->name.path && !(is_link && m->role == MEMBER_LINK)) {
        return refuse_twice(&m->name, err);
    }
    if (is_link || m->size == 0 || is_left_out(c, m)) {
        return 0;
    }
    if (is_second_disk(c, disk, m)) {
        return refuse_second(c, disk, m, err);
    }
    if (m->role != MEMBER_OTHER || m->is.kind != DATA_UNREMARKABLE ||
        contents_is_referenced(c, m)) {
        return 0;
    }
    if (m->family == disk->family || (o->cut_short && !m->text)) {
        return refuse_split(m, err);
    }
    if (!may_be_raw_disk(disk, m) && !is_large_stranger(c, m)) {
        return 0;
    }
    return contents_refuse(err, "%s may be a second disk beside %s. %s", m->name.shown,
                           disk->name.shown,
                           c->described != NULL ? ONLY_THE_OVF : "Unpack it, and upload the disk");
}

/* --- descriptors ---------------------------------------------------------------------------- */

static bool is_chunk_of(const struct ovf_file *file, const struct member *m)
{
    return m->chunk >= 0 && ovf_likeness(file, &m->whole) != LIKE_NOT;
}

/* Without a size in the descriptor, a last chunk of the full size may not be the last. */
static bool end_is_certain(const struct contents *c, const struct outcome *o,
                           const struct ovf_file *file, const struct member *last, uint64_t full)
{
    return file->size >= 0 || last->size < full || o->first->compression != UNPACK_NONE ||
           (o->has_tables && !o->may_go_on) || ova_manifest_algos(&c->manifest, &last->name) != 0;
}

/* *@first_out stays NULL if the file has no chunks. */
static int check_chunks(const struct contents *c, const struct outcome *o,
                        const struct ovf_file *file, const struct member **first_out,
                        uint64_t *size_out, struct err *err)
{
    const struct member *last = NULL;
    uint64_t full = 0;
    for (size_t n = 0; n < c->count; n++) {
        const struct member *m = &c->members[n];
        if (!is_chunk_of(file, m)) {
            continue;
        }
        if (m->chunk != (last != NULL ? last->chunk + 1 : 0) || m->role == MEMBER_LINK) {
            return contents_refuse(err, "the chunks of %s are incomplete or out of order",
                                   file->href.shown);
        }
        if (last == NULL) {
            *first_out = m;
            full = file->chunk_size > 0 ? (uint64_t)file->chunk_size : m->size;
        }
        if (m->size > full || (last != NULL && last->size != full)) {
            return contents_refuse(err, "the chunks of %s do not have the size in its descriptor",
                                   file->href.shown);
        }
        *size_out += m->size;
        last = m;
    }
    if (last == NULL || *first_out != o->first) {
        return 0;
    }
    if (last->chunk + 1 != (int64_t)c->disk.parts || (o->cut_short && last->size == full)) {
        return contents_refuse(err, "the chunks of %s are incomplete", file->href.shown);
    }
    return end_is_certain(c, o, file, last, full)
               ? 0
               : contents_refuse(err, "no size and no manifest shows that %s is the last chunk",
                                 last->name.shown);
}

/* VMware keeps the firmware's variables in such a file, which QEMU cannot read. */
static bool is_nvram(const struct name *name)
{
    const char *ending = strrchr(name->shown, '.');
    return ending != NULL && str_ieq(ending, ".nvram");
}

static bool has_value(const struct sums *sums, enum sum_algo algo, const uint8_t *value)
{
    return (sums->known & 1u << algo) != 0 && memcmp(sums->values[algo], value, DIGEST_MAX) == 0;
}

/* The digits of b2sum look like a SHA-512. */
static bool matches(const struct sums *sums, const struct ova_manifest_line *line)
{
    return has_value(sums, line->algo, line->value) ||
           (line->algo == SUM_SHA512 && has_value(sums, SUM_BLAKE2B, line->value));
}

static bool is_verified(const struct contents *c, const struct sums *sums)
{
    for (size_t n = 0; n < c->manifest.count; n++) {
        if (matches(sums, &c->manifest.lines[n])) {
            return true;
        }
    }
    return false;
}

/* @m: the file or its first chunk. Some tools write the disk's capacity for its size. */
static int check_size(struct contents *c, const struct outcome *o, const struct ovf_file *file,
                      const struct member *m, uint64_t size, struct err *err)
{
    /* The standard means the compressed size, but some tools write the other one. */
    bool as_unpacked =
        m == o->first && m->compression != UNPACK_NONE && (uint64_t)file->size == c->disk.unpacked;
    if (file->size < 0 || (uint64_t)file->size == size || as_unpacked || is_left_out(c, m)) {
        return 0;
    }
    if (m->chunk < 0 ? is_verified(c, &m->sums) : m == o->first && is_verified(c, &o->joined)) {
        c->wrong_size = &file->href;
        return 0;
    }
    return contents_refuse(err,
                           "%s has %llu bytes, but its descriptor says %lld. If you trust the "
                           "file, extract it and upload it alone",
                           file->href.shown, (unsigned long long)size, (long long)file->size);
}

static int check_file(struct contents *c, const struct outcome *o, const struct ovf_file *file,
                      struct err *err)
{
    const struct member *m = NULL;
    uint64_t size = 0;
    bool twice;
    int rv = check_chunks(c, o, file, &m, &size, err);
    const struct member *single = find(c, &file->href, &file->decoded, &twice);
    if (rv != 0) {
        return rv;
    }
    if (twice || (m != NULL && single != NULL)) {
        return refuse_twice(&file->href, err);
    }
    if (m == NULL && single == NULL && is_nvram(&file->href)) {
        c->missing_nvram = &file->href;
        return 0;
    }
    if (m == NULL && single == NULL) {
        return contents_refuse(err, "its descriptor names %s, which is missing", file->href.shown);
    }
    size = m != NULL ? size : single->size;
    m = m != NULL ? m : single;
    if (file->compression[0] != 0 && !str_ieq(file->compression, unpack_name(m->compression))) {
        return contents_refuse(err, "%s is not compressed as its descriptor says", m->name.shown);
    }
    return check_size(c, o, file, m, size, err);
}

/* Any bytes pass for a raw disk, so only the descriptor can show that they are not the disk. Data
 * that shows its format is checked by its own tables. A descriptor may ask for more room than the
 * disk has, but then a size or a checksum must show that the file is meant to be so short. */
static int check_raw_disk(const struct contents *c, const struct outcome *o, struct err *err)
{
    const struct member *m = o->first;
    if (c->described == NULL || o->has_tables || c->disk.inspect == NULL) {
        return 0;
    }
    if (c->described->format != NULL && o->flaw.code != 0) {
        return contents_refuse(err, "%s cannot be used. %s", m->name.shown, o->flaw.msg);
    }
    if (c->described->format != NULL) {
        return contents_refuse(err, "%s is no %s, although its descriptor says so", m->name.shown,
                               c->described->format);
    }
    bool meant = c->described->file->size >= 0 || ova_manifest_lists(&c->manifest, &m->name);
    if (c->disk.unpacked < c->described->least_capacity && (!meant || o->cut_short)) {
        return contents_refuse(
            err, "%s has %llu bytes, which is less than the capacity in its descriptor",
            m->name.shown, (unsigned long long)c->disk.unpacked);
    }
    return 0;
}

static int check_extents(const struct contents *c, const struct outcome *o, struct err *err)
{
    bool twice;
    if (find(c, &c->extents.file, NULL, &twice) != o->first) {
        return contents_refuse(err, "the descriptor of its VMDK names %s, which is not its disk",
                               c->extents.file.shown);
    }
    if (c->disk.unpacked != c->extents.size) {
        return contents_refuse(err, "%s has %llu bytes, but its descriptor says %llu",
                               o->first->name.shown, (unsigned long long)c->disk.unpacked,
                               (unsigned long long)c->extents.size);
    }
    return 0;
}

/* --- checksums ------------------------------------------------------------------------------ */

/* A line may also mean the disk with its chunks joined, or after its decompression. */
static const struct sums *sums_of_disk(const struct contents *c, const struct outcome *o,
                                       const struct name *name)
{
    if (o->first->chunk == 0 && name_likeness(name, &o->first->whole) != LIKE_NOT) {
        return &o->joined;
    }
    bool unpacked = o->first->compression != UNPACK_NONE &&
                    name_likeness(name, &c->disk.unpacked_name) != LIKE_NOT;
    return unpacked ? &o->unpacked : NULL;
}

/* Only the chunks of the disk are joined, so those of other files need lines of their own. */
static bool has_listed_chunks(const struct contents *c, const struct name *name)
{
    for (size_t n = 0; n < c->count; n++) {
        const struct member *m = &c->members[n];
        if (m->chunk == 0 && name_likeness(name, &m->whole) != LIKE_NOT) {
            return is_left_out(c, m) || ova_manifest_algos(&c->manifest, &m->name) != 0;
        }
    }
    return false;
}

/* Packer renames the descriptor of a Vagrant box to box.ovf, and leaves the manifest as it was. */
static bool is_of_renamed_descriptor(const struct contents *c, const struct ova_manifest_line *line)
{
    for (size_t n = 0; n < c->count; n++) {
        const struct member *m = &c->members[n];
        if (m->role == MEMBER_OVF && line->algo != SUM_ALGOS &&
            memcmp(m->sums.values[line->algo], line->value, sizeof(line->value)) == 0) {
            return true;
        }
    }
    return false;
}

/* The file that a line is about. */
struct subject {
    const struct sums *sums; /* NULL: it is not in the archive */
    const struct name *name;
    bool twice;
    bool guessed; /* the line does not name it */
    bool left_out;
};

static struct subject subject_named(const struct contents *c, const struct outcome *o,
                                    const struct name *name, enum ova_manifest_kind kind)
{
    struct subject s = {.name = name};
    const struct member *m = find(c, name, NULL, &s.twice);
    if (m == NULL) {
        s.sums = sums_of_disk(c, o, name);
    } else if (kind != MANIFEST_NOTE || m->whole.path == o->first->whole.path ||
               name_likeness(name, &m->name) == LIKE_PATH) { /* and not any README of the guest */
        s.sums = &m->sums;
        s.left_out = is_left_out(c, m);
    }
    return s;
}

/* d.vmdk.sha256 often has the name that the disk had when it was built, and d.sha256 or SHA256SUM
 * may have no name. But a line for d.vmdk.xz means a compressed form, which may be left out. */
static struct subject subject_of(const struct contents *c, const struct outcome *o,
                                 const struct ova_manifest_line *line)
{
    const struct member *disk = o->first;
    struct subject s = subject_named(c, o, &line->name, line->kind);
    if (s.sums != NULL || line->kind != MANIFEST_LIST ||
        (line->packed && disk->compression == UNPACK_NONE)) {
        return s;
    }
    if (!line->nameless) {
        s = subject_named(c, o, &line->implied, line->kind);
    } else if (strcmp(line->name.shown, MANIFEST_NO_NAME) == 0 ||
               name_likeness(&line->name, &disk->stem) != LIKE_NOT) {
        s = subject_named(c, o, disk->chunk == 0 ? &disk->whole : &disk->name, line->kind);
    }
    s.guessed = true;
    return s;
}

static bool matches_any(const struct contents *c, const struct outcome *o,
                        const struct ova_manifest_line *line)
{
    for (size_t n = 0; n < c->count; n++) {
        if (matches(&c->members[n].sums, line)) {
            return true;
        }
    }
    return matches(&o->joined, line) || matches(&o->unpacked, line);
}

static int check_line(struct contents *c, const struct outcome *o,
                      const struct ova_manifest_line *line, struct err *err)
{
    struct subject s = subject_of(c, o, line);
    const char *name = s.name->shown;
    if (s.sums == NULL && line->kind == MANIFEST_OF_OVA && is_nvram(&line->name)) {
        c->missing_nvram = &line->name;
        return 0;
    }
    if (s.sums == NULL) {
        return line->kind == MANIFEST_OF_OVA && !has_listed_chunks(c, &line->name) &&
                       !is_of_renamed_descriptor(c, line)
                   ? contents_refuse(err, "its manifest lists %s, which is missing", name)
                   : 0;
    }
    if (s.twice) {
        return refuse_twice(s.name, err);
    }
    if (matches(s.sums, line) || (s.guessed && matches_any(c, o, line))) {
        return 0;
    }
    bool unknown = line->algo == SUM_ALGOS || line->doubtful;
    if (!unknown && (s.sums->known & 1u << line->algo) != 0) {
        return contents_refuse(err, "%s is damaged, as the checksum in its manifest shows", name);
    }
    /* Vendors put B3SUMS beside SHA256SUMS, and the latter shows that the file is theirs. */
    if (s.left_out || (line->kind != MANIFEST_OF_OVA && is_verified(c, s.sums))) {
        return 0;
    }
    if (unknown) {
        return contents_refuse(err,
                               "its manifest has a checksum for %s that is no MD5, SHA-1, SHA-256, "
                               "SHA-384, SHA-512 or BLAKE2b",
                               name);
    }
    return contents_refuse(
        err, "a manifest comes too late to verify its checksum for %s. Put it first", name);
}

static bool is_disk_verified(const struct contents *c, const struct outcome *o)
{
    bool all_parts = is_verified(c, &o->first->sums);
    for (size_t n = 0; n < c->count && all_parts; n++) {
        const struct member *m = &c->members[n];
        bool is_part = m->chunk > 0 && m->whole.path == o->first->whole.path;
        all_parts = !is_part || is_verified(c, &m->sums);
    }
    return all_parts || is_verified(c, &o->joined) || is_verified(c, &o->unpacked);
}

/* An export with a manifest looks verified, even if that is empty or cut off. */
static const struct name *find_idle_manifest(const struct contents *c, const struct outcome *o)
{
    for (size_t n = 0; n < c->count && c->ovf.descriptors > 0; n++) {
        const struct member *m = &c->members[n];
        if (m->role == MEMBER_MANIFEST || m->role == MEMBER_LIST) {
            return is_disk_verified(c, o) ? NULL : &m->name;
        }
    }
    return NULL;
}

bool verdict_all_listed(const struct contents *c)
{
    bool twice, required = false;
    for (size_t n = 0; n < c->count; n++) {
        const struct member *m = &c->members[n];
        bool needs_line = m->role != MEMBER_MANIFEST && m->role != MEMBER_CERTIFICATE;
        if (needs_line && ova_manifest_algos(&c->manifest, &m->name) == 0) {
            return false;
        }
    }
    for (size_t n = 0; n < c->manifest.count; n++) {
        const struct ova_manifest_line *line = &c->manifest.lines[n];
        if (line->kind != MANIFEST_NOTE && find(c, &line->name, NULL, &twice) == NULL &&
            !has_listed_chunks(c, &line->name)) {
            return false;
        }
        required = required || line->kind == MANIFEST_OF_OVA;
    }
    return required;
}

/* --- the whole ------------------------------------------------------------------------------ */

static struct outcome finish_disk(struct contents *c)
{
    struct chosen_disk *d = &c->disk;
    struct outcome o = {.first = &c->members[d->first],
                        .joined = sums_end(&d->joining),
                        .unpacked = sums_end(&d->unpacking)};
    struct err why = {0};
    int64_t virtual_size;
    if (d->inspect == NULL) {
        return o;
    }
    int rv = inspect_finish(d->inspect, d->unpacked, &virtual_size, &why);
    bool shows_format = strcmp(inspect_disk_format(d->inspect), "raw") != 0;
    if (rv == 0) {
        o.has_tables = shows_format;
        o.may_go_on = inspect_verdict(d->inspect)->may_go_on;
        o.cut_short = inspect_verdict(d->inspect)->missing_bytes > 0;
    } else if (shows_format) {
        o.flaw = why;
    }
    return o;
}

/* A file that a descriptor misses explains best why there is no disk. */
static int check_without_disk(struct contents *c, struct err *err)
{
    const struct outcome none = {0};
    tsr_assert(c->described == NULL || c->described->file != NULL);
    int rv = c->described != NULL ? check_file(c, &none, c->described->file, err) : 0;
    return rv != 0 ? rv : refuse_no_disk(c, err);
}

int verdict_final(struct contents *c, struct err *err)
{
    int rv = verdict_so_far(c, err);
    if (rv != 0) {
        return rv;
    }
    if (c->disk.parts == 0 || !contents_is_disk(c, &c->members[c->disk.first])) {
        return check_without_disk(c, err);
    }
    struct outcome o = finish_disk(c);
    for (size_t n = 0; rv == 0 && n < c->manifest.count; n++) {
        rv = check_line(c, &o, &c->manifest.lines[n], err);
    }
    for (size_t n = 0; rv == 0 && n < c->ovf.file_count; n++) {
        rv = check_file(c, &o, &c->ovf.files[n], err);
    }
    for (size_t n = 0; rv == 0 && n < c->count; n++) {
        rv = n != c->disk.first ? check_neighbor(c, &o, &c->members[n], err) : 0;
    }
    if (rv != 0) {
        return rv;
    }
    c->idle_manifest = find_idle_manifest(c, &o);
    return c->has_extents ? check_extents(c, &o, err) : check_raw_disk(c, &o, err);
}
