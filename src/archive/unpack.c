/* A chain of up to three layers: decompression, archive, decompression. Each layer looks at the
 * first bytes that it produces, and passes its output through the next layer if they call for one.
 */
#include "tessera/archive/unpack.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "archive/extents.h"
#include "archive/extract.h"
#include "archive/rewrite.h"
#include "archive/decompress.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/inspect/other.h"
#include "tessera/archive/plain.h"

enum { BETWEEN_BYTES = 1 << 18 };

struct unpack {
    struct decompress *decompress; /* one of these two */
    struct extract *extract;
    bool decided; /* whether there is an inner layer */
    bool drained; /* this layer has produced everything */
    struct unpack *inner;
    uint64_t size_max;
    char disk[UNPACK_DISK_NAME]; /* "": none was chosen */
    /* of the outermost layer */
    bool must_be_plain;
    bool judged; /* the output has ended, and was found good */
    struct plain plain;
    struct rewrite *rewrite; /* NULL: the output stays as it is */
    bool rewrite_busy;       /* the last step gave no output only because of that */

    size_t at, size; /* what `between` has for the inner layer, or for the caller */
    uint8_t between[BETWEEN_BYTES];
};

static const struct {
    enum unpack_kind kind;
    size_t at, size;
    const char *bytes;
} magic[] = {
    {UNPACK_GZIP, 0, 3, "\x1f\x8b\x08"},
    {UNPACK_XZ, 0, 6, "\3757zXZ\0"},
    {UNPACK_ZSTD, 0, 4, "\x28\xb5\x2f\xfd"},
    {UNPACK_ZSTD, 0, 4, "\x50\x2a\x4d\x18"}, /* pzstd begins with a frame that readers skip */
    {UNPACK_BZIP2, 0, 3, "BZh"},
    {UNPACK_ZIP, 0, 4, "PK\3\4"},
    {UNPACK_TAR, 257, 5, "ustar"},
};

enum unpack_kind unpack_detect(const void *head, size_t size)
{
    if (inspect_is_tar(head,
                       size)) { /* it begins with a name, which may look like a magic number */
        return UNPACK_TAR;
    }
    for (size_t n = 0; n < array_len(magic); n++) {
        if (size >= magic[n].at + magic[n].size &&
            memcmp((const char *)head + magic[n].at, magic[n].bytes, magic[n].size) == 0) {
            return magic[n].kind;
        }
    }
    return UNPACK_NONE;
}

const char *unpack_name(enum unpack_kind kind)
{
    static const char *const names[] = {"none", "gzip", "xz", "zstd", "bzip2", "tar", "zip"};
    return names[kind];
}

static bool is_archive(enum unpack_kind kind)
{
    return kind == UNPACK_TAR || kind == UNPACK_ZIP;
}

int unpack_new(enum unpack_kind kind, struct unpack **out)
{
    struct unpack *u = calloc(1, sizeof(*u));
    int rv = u == NULL          ? TSR_ENOMEM
             : is_archive(kind) ? extract_new(kind, &u->extract)
                                : decompress_new(kind, &u->decompress);
    if (rv != 0) {
        free(u);
        return rv;
    }
    u->size_max = UINT64_MAX;
    *out = u;
    return 0;
}

void unpack_free(struct unpack *u)
{
    while (u != NULL) {
        struct unpack *inner = u->inner;
        decompress_free(u->decompress);
        extract_free(u->extract);
        rewrite_free(u->rewrite);
        free(u);
        u = inner;
    }
}

size_t unpack_memory(const struct unpack *u)
{
    size_t sum = 0;
    for (; u != NULL; u = u->inner) {
        sum += sizeof(*u) + (u->decompress != NULL ? decompress_memory(u->decompress)
                                                   : extract_memory(u->extract));
    }
    return sum;
}

void unpack_demand_plain(struct unpack *u)
{
    u->must_be_plain = true;
}

void unpack_limit(struct unpack *u, uint64_t size_max)
{
    u->size_max = size_max;
    if (u->extract != NULL) {
        extract_limit(u->extract, size_max);
    }
}

void unpack_choose(struct unpack *u, const char *disk)
{
    (void)str_copy(u->disk, sizeof(u->disk), disk);
    if (u->extract != NULL && disk[0] != 0) {
        extract_choose(u->extract, u->disk);
    }
}

void unpack_leave_siblings(struct unpack *u)
{
    extract_leave_siblings(u->extract);
}

int unpack_rewrite_vmdk(struct unpack *u, struct unpack_rewrite *plan)
{
    u->rewrite = rewrite_new(plan, u->size_max);
    return u->rewrite != NULL ? 0 : TSR_ENOMEM;
}

uint64_t unpack_withheld(const struct unpack *u)
{
    return u != NULL && u->rewrite != NULL ? rewrite_withheld(u->rewrite) : 0;
}

bool unpack_must_repeat(const struct unpack *u)
{
    return u != NULL && u->rewrite != NULL && rewrite_must_repeat(u->rewrite);
}

int unpack_check_sole(const char *disk, struct err *err)
{
    if (disk[0] == 0 || strcmp(disk, "1") == 0) {
        return 0;
    }
    return err_set(err, TSR_EMEDIA, "The data is no archive, so it has no disks to choose from.");
}

/* NULL: no layer is an archive. */
static struct extract *archive_of(const struct unpack *u)
{
    while (u != NULL && u->extract == NULL) {
        u = u->inner;
    }
    return u != NULL ? u->extract : NULL;
}

static bool archive_paused(const struct unpack *u)
{
    return archive_of(u) != NULL && extract_paused(archive_of(u));
}

bool unpack_paused(const struct unpack *u)
{
    return archive_paused(u) || (u != NULL && u->rewrite_busy);
}

bool unpack_is_archive(const struct unpack *u)
{
    return archive_of(u) != NULL;
}

int64_t unpack_size(const struct unpack *u)
{
    return archive_of(u) != NULL ? extract_size(archive_of(u)) : -1;
}

json_t *unpack_properties(const struct unpack *u, const json_t *given)
{
    if (archive_of(u) == NULL) {
        return tsr_need(json_object());
    }
    json_t *properties = extract_properties(archive_of(u), given);
    if (u->rewrite != NULL) {
        rewrite_describe(u->rewrite, properties);
    }
    return properties;
}

void unpack_add_note(json_t *properties, const char *line)
{
    const char *notes = json_str_or(properties, UNPACK_NOTES, "");
    (void)json_object_set_new(properties, UNPACK_NOTES,
                              json_sprintf("%s%s%s", notes, notes[0] != 0 ? "\n" : "", line));
}

char *unpack_disks(const struct unpack *u)
{
    return archive_of(u) != NULL ? extract_disks(archive_of(u)) : NULL;
}

void unpack_digest_files(const struct unpack *u, struct digest *d)
{
    extract_digest_files(u->extract, d);
}

enum unpack_extents unpack_extents_of(const char *text, size_t size, const char *flat)
{
    struct extents e = extents_read("", text, size);
    struct name name = name_of("", flat, strlen(flat));
    if (!e.all_beside || (size >= 4 && memcmp(text, "KDMV", 4) == 0)) { /* that has its data */
        return UNPACK_EXTENTS_NONE;
    }
    bool is_flat = e.trouble == NULL && name_likeness(&e.file, &name) >= LIKE_BASE;
    return is_flat ? UNPACK_EXTENTS_FLAT : UNPACK_EXTENTS_OTHER;
}

/* A step of this layer alone. */
static int own_step(struct unpack *u, const void **in, size_t *in_size, bool last, void *out,
                    size_t *out_size, struct err *err)
{
    size_t given = *in_size;
    int rv = u->extract != NULL ? extract_step(u->extract, in, in_size, last, out, out_size, err)
                                : decompress_step(u->decompress, in, in_size, out, out_size);
    if (u->extract != NULL && (rv != 0 || extract_paused(u->extract))) {
        return rv;
    }
    if (rv == 0 && *out_size == 0 && *in_size == given && given > 0) {
        rv = TSR_ECORRUPT;
    }
    if (rv == TSR_ECORRUPT || rv == TSR_ETOOBIG) {
        return err_set(err, TSR_EMEDIA, "The compressed data cannot be unpacked: %s.",
                       rv == TSR_ECORRUPT ? "it is damaged" : "it needs too much memory");
    }
    u->drained = rv == 0 && last && given == 0 && *out_size == 0;
    if (u->drained &&
        !(u->extract != NULL ? extract_ended(u->extract) : decompress_ended(u->decompress))) {
        return err_set(err, TSR_EMEDIA, "The compressed data is truncated.");
    }
    return rv;
}

/* The layers alternate, and the one inside an archive is the last. */
static int decide(struct unpack *u)
{
    enum unpack_kind kind = unpack_detect(u->between, u->size);
    u->decided = true;
    if (kind == UNPACK_NONE || is_archive(kind) == (u->extract != NULL)) {
        return 0;
    }
    int rv = unpack_new(kind, &u->inner);
    if (rv == 0) {
        u->inner->decided = u->extract != NULL;
        unpack_limit(u->inner, u->size_max);
        unpack_choose(u->inner, u->disk);
    }
    return rv;
}

static int layers_step(struct unpack *u, const void **in, size_t *in_size, bool last, void *out,
                       size_t *out_size, struct err *err);

/* Passes on what `between` has. */
static int pass_on(struct unpack *u, void *out, size_t *out_size, struct err *err)
{
    const void *from = u->between + u->at;
    size_t left = u->size - u->at;
    int rv = 0;
    if (u->inner != NULL) {
        rv = layers_step(u->inner, &from, &left, u->drained, out, out_size, err);
    } else {
        *out_size = left < *out_size ? left : *out_size;
        memcpy(out, from, *out_size);
        left -= *out_size;
    }
    u->at = u->size - left;
    if (left == 0) {
        u->at = u->size = 0;
    }
    return rv;
}

static int layers_step(struct unpack *u, const void **in, size_t *in_size, bool last, void *out,
                       size_t *out_size, struct err *err)
{
    size_t room = *out_size, given = *in_size;
    for (;;) {
        *out_size = room;
        if (u->decided && u->inner == NULL && u->size == 0) {
            return own_step(u, in, in_size, last, out, out_size, err);
        }
        if (u->decided) {
            size_t had = u->size;
            int rv = pass_on(u, out, out_size, err);
            if (rv != 0 || *out_size > 0 || (had == 0 && u->drained) || archive_paused(u->inner)) {
                return rv;
            }
            if (had > 0) {
                continue;
            }
        }
        *out_size = 0;
        if (*in_size != given) {
            return 0; /* so that a step stays short while other files of an archive are skipped */
        }
        size_t made = sizeof(u->between) - u->size;
        int rv = own_step(u, in, in_size, last, u->between + u->size, &made, err);
        u->size += made;
        if (rv == 0 && !u->decided && (u->size >= UNPACK_HEAD || u->drained)) {
            rv = decide(u);
        }
        if (rv != 0 || (made == 0 && !u->drained)) {
            return rv;
        }
    }
}

/* An archive knows best why it gave nothing. */
static int judge(struct unpack *u, struct err *err)
{
    struct extract *archive = archive_of(u);
    tsr_assert(archive == NULL || extract_ended(archive));
    int rv = archive != NULL ? extract_verdict(archive, err) : unpack_check_sole(u->disk, err);
    return rv == 0 && u->must_be_plain ? plain_end(&u->plain, err) : rv;
}

/* A step of all layers, with the checks of their output. */
static int checked_step(struct unpack *u, const void **in, size_t *in_size, bool last, void *out,
                        size_t *out_size, struct err *err)
{
    size_t given = *in_size;
    int rv = layers_step(u, in, in_size, last, out, out_size, err);
    bool ended = last && given == 0 && *out_size == 0 && !archive_paused(u);
    if (rv != 0 || u->judged) {
        return rv;
    }
    if (ended) {
        rv = judge(u, err);
        u->judged = rv == 0;
        return rv;
    }
    if (archive_of(u) != NULL) {
        extract_unpacked(archive_of(u), out, *out_size);
    }
    return u->must_be_plain ? plain_write(&u->plain, out, *out_size, err) : 0;
}

int unpack_step(struct unpack *u, const void **in, size_t *in_size, bool last, void *out,
                size_t *out_size, struct err *err)
{
    u->rewrite_busy = false;
    if (u->rewrite == NULL) {
        return checked_step(u, in, in_size, last, out, out_size, err);
    }
    if (rewrite_has_output(u->rewrite)) {
        return rewrite_give(u->rewrite, out, out_size, err);
    }
    bool ended_before = u->judged;
    *out_size = rewrite_room(u->rewrite, *out_size);
    int rv = checked_step(u, in, in_size, last, out, out_size, err);
    if (rv != 0 || ended_before) {
        return rv;
    }
    size_t unpacked = *out_size;
    rv = u->judged ? rewrite_end(u->rewrite, err)
                   : rewrite_take(u->rewrite, out, out_size, archive_of(u) != NULL, err);
    u->rewrite_busy = *out_size < unpacked || rewrite_has_output(u->rewrite);
    return rv;
}
