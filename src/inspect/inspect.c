/* Inspects an upload while it streams by: does the data match the declared format, and is it safe?
 *
 * The first sector identifies the formats that have their magic number there, and the first 34 KiB
 * identify ISO images. For vmdk and vhdx, one more part of the data at a time is captured, and
 * cut_off.c reads the tables that say where the data ends. After
 * that, each further piece of data costs only an addition. Data is refused as soon as that is
 * certain. Partition tables are only distinguished from other formats: the further checks that
 * other programs make of them (boot flags, protective entries) would refuse real disks and protect
 * nothing. */
#include "inspect/private.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"

struct inspect *inspect_new(const char *disk_format, const char *container_format)
{
    struct inspect *i = calloc(1, sizeof(*i));
    if (i == NULL) {
        return NULL;
    }
    i->want_tail = disk_format == NULL || disk_format[0] == 0 || strcmp(disk_format, "vhd") == 0;
    i->on = container_format != NULL && strcmp(container_format, "bare") == 0;
    i->virtual_size = -1;
    (void)str_copy(i->declared, sizeof(i->declared), disk_format != NULL ? disk_format : "");
    if (i->on) {
        i->head = malloc(INSPECT_HEAD);
        if (i->head == NULL) {
            free(i);
            return NULL;
        }
    }
    return i;
}

void inspect_free(struct inspect *i)
{
    if (i != NULL) {
        free(i->capture.data);
        free(i->extent.tables);
        free(i->head);
        free(i);
    }
}

void inspect_guessed(struct inspect *i)
{
    (void)str_copy(i->guess, sizeof(i->guess), i->declared[0] != 0 ? i->declared : "raw");
    i->declared[0] = 0;
    i->want_tail = true;
}

void inspect_raw_strict(struct inspect *i)
{
    i->raw_strict = true;
}

void inspect_nova_strict(struct inspect *i)
{
    i->nova_strict = true;
}

void inspect_refuse_cut_off(struct inspect *i)
{
    i->refuse_cut_off = true;
}

const struct inspect_verdict *inspect_verdict(const struct inspect *i)
{
    return &i->verdict;
}

void inspect_keep_odd(struct inspect *i)
{
    i->keep_odd = true;
}

void inspect_only_if_declared(struct inspect *i)
{
    i->only_if_declared = true;
    i->on = i->on && inspect_is_disk_format(i->declared);
}

void inspect_may_be_empty(struct inspect *i)
{
    i->may_be_empty = true;
}

const char *inspect_nova(const struct inspect *i)
{
    return i->nova;
}

int inspect_unsafe_as(struct err *err, enum reason reason, const char *why)
{
    return reason_set(err, TSR_EMEDIA, reason, "Image failed safety checks: %s", why);
}

int inspect_unsafe(struct err *err, const char *why)
{
    return inspect_unsafe_as(err, REASON_UNSAFE, why);
}

/* --- what was found ------------------------------------------------------------------------- */

static const char *const format_names[INSPECT_FORMAT_COUNT] = {
    [INSPECT_RAW] = "raw",   [INSPECT_QCOW2] = "qcow2",    [INSPECT_QED] = "qed",
    [INSPECT_VMDK] = "vmdk", [INSPECT_VMDK_TEXT] = "vmdk", [INSPECT_VMDK_COWD] = "vmdk",
    [INSPECT_VHD] = "vhd",   [INSPECT_VHDX] = "vhdx",      [INSPECT_VDI] = "vdi",
    [INSPECT_LUKS] = "luks", [INSPECT_PLOOP] = "ploop",    [INSPECT_ISO] = "iso",
    [INSPECT_MBR] = "gpt",
};

/* The format of the data. An ISO image may also contain a partition table. */
static enum inspect_format found_format(const struct inspect *i)
{
    enum inspect_format found = INSPECT_RAW;
    if (i->fixed_vhd) {
        return INSPECT_VHD;
    }
    for (unsigned f = INSPECT_QCOW2; f < INSPECT_FORMAT_COUNT; f++) {
        if (inspect_found(i, f) && !(f == INSPECT_MBR && found == INSPECT_ISO)) {
            found = f;
        }
    }
    return found;
}

static bool found_several(const struct inspect *i)
{
    unsigned bits = i->found;
    if (inspect_found(i, INSPECT_ISO)) {
        bits &= ~(1u << INSPECT_MBR);
    } else if (bits != 0 && i->mbr_signed) { /* Nova refuses such data as ambiguous */
        bits |= 1u << INSPECT_MBR;
    }
    return (bits & (bits - 1)) != 0;
}

const char *inspect_found_name(const struct inspect *i)
{
    return format_names[found_format(i)];
}

bool inspect_is_disk_format(const char *name)
{
    static const char *const known[] = {"qcow2", "vmdk", "vhd", "vhdx", "vdi", "iso", "ploop"};
    for (size_t n = 0; n < array_len(known); n++) {
        if (strcmp(known[n], name) == 0) {
            return true;
        }
    }
    return false;
}

const char *inspect_disk_format(const struct inspect *i)
{
    return inspect_is_disk_format(inspect_found_name(i)) ? inspect_found_name(i) : "raw";
}

struct data_type inspect_found_other(const struct inspect *i)
{
    return i->on && found_format(i) == INSPECT_RAW ? inspect_other_type(i->head, i->head_size)
                                                   : (struct data_type){0};
}

bool inspect_found_delta(const struct inspect *i)
{
    return inspect_found(i, INSPECT_VMDK_COWD);
}

static int mismatch(const struct inspect *i, enum reason reason, const char *found, struct err *err)
{
    struct data_type other = inspect_found_other(i);
    if (i->declared[0] == 0) {
        return inspect_unsafe(err, "the data is in several formats at once");
    }
    if (other.kind != DATA_UNREMARKABLE) {
        bool ova = other.kind == DATA_OVA;
        return reason_set(err, TSR_EMEDIA, ova ? REASON_OVA : REASON_WRONG_FORMAT,
                          "Image disk_format %s does not match stream data: it is %s%s",
                          i->declared, other.name, ova ? ": import the disk that is in it" : "");
    }
    return reason_set(err, TSR_EMEDIA, reason, "Image disk_format %s does not match stream data %s",
                      i->declared, found);
}

static bool declared_is(const struct inspect *i, const char *format)
{
    return strcmp(i->declared, format) == 0;
}

/* Does the declared format have its magic number in the first sector? */
static bool declared_in_sector(const struct inspect *i)
{
    return declared_is(i, "qcow2") || declared_is(i, "vmdk") || declared_is(i, "vhdx") ||
           declared_is(i, "vdi") || declared_is(i, "gpt");
}

bool inspect_knows_rest(const struct inspect *i)
{
    bool partitions = declared_is(i, "gpt"); /* the data of a partition may begin like a disk */
    return i->on && !i->only_if_declared &&
           (declared_is(i, "iso") || declared_is(i, "vhd") ||
            (declared_in_sector(i) && !partitions));
}

static bool declared_plain(const struct inspect *i)
{
    return declared_is(i, "ami") || declared_is(i, "ari") || declared_is(i, "aki") ||
           declared_is(i, "ploop");
}

/* Other formats that data declared `raw` may have: no program opens them as a kind of disk that
 * grows or that refers to other files. */
static bool raw_holds(enum inspect_format found)
{
    return found == INSPECT_RAW || found == INSPECT_MBR || found == INSPECT_ISO ||
           found == INSPECT_LUKS;
}

bool inspect_raw_refuses(const char *format)
{
    for (unsigned f = 0; f < INSPECT_FORMAT_COUNT; f++) {
        if (strcmp(format_names[f], format) == 0) {
            return !raw_holds(f);
        }
    }
    return false;
}

/* ISO images are reported too: Nova refuses to boot them as disks of the format `raw`. */
struct data_type inspect_wrong_raw(const struct inspect *i)
{
    enum inspect_format found = found_format(i);
    if (!i->on || !declared_is(i, "raw")) {
        return (struct data_type){0};
    }
    if (found == INSPECT_ISO || !raw_holds(found)) {
        return inspect_type_named(format_names[found]);
    }
    return inspect_found_other(i);
}

/* Does the data have the declared format, as far as is known? @all: all parts that identify a
 * format have been read. */
static int check_declared(struct inspect *i, bool all, struct err *err)
{
    if (found_several(i)) {
        return mismatch(i, REASON_WRONG_FORMAT, "of several formats", err);
    }
    enum inspect_format found = found_format(i);
    bool same = strcmp(format_names[found], i->declared) == 0;
    bool other = inspect_found_other(i).kind != DATA_UNREMARKABLE;
    if (declared_is(i, "raw") && i->raw_strict && (!raw_holds(found) || other)) {
        return err_blame(err, "raw_strict",
                         mismatch(i, REASON_WRONG_FORMAT, format_names[found], err));
    }
    if (same || declared_is(i, "raw") || i->declared[0] == 0) {
        return 0;
    }
    if (declared_is(i, "vhd") && raw_holds(found)) {
        return 0; /* it may be a fixed disk; only the end of the data shows that */
    }
    if (declared_plain(i) && found == INSPECT_RAW) {
        return 0;
    }
    if (!all && !other && (found == INSPECT_RAW || found == INSPECT_MBR)) {
        return 0; /* it may be an ISO image, whose descriptor is still to come */
    }
    if (i->keep_odd && raw_holds(found)) {
        i->nova = "the data is not in the declared format";
        return 0;
    }
    bool certain = all || declared_plain(i) || declared_in_sector(i);
    return certain ? mismatch(i, REASON_WRONG_FORMAT, format_names[found], err) : 0;
}

/* --- the steps ------------------------------------------------------------------------------ */

static void found_add(struct inspect *i, enum inspect_format format, bool is)
{
    if (is) {
        i->found |= 1u << format;
    }
}

static const struct {
    enum inspect_format format;
    size_t at;
    const char *bytes;
    size_t size;
} magic[] = {
    {INSPECT_QCOW2, 0, "QFI\xfb", 4},
    {INSPECT_QED, 0, "QED\0", 4},
    {INSPECT_VMDK, 0, "KDMV", 4},
    {INSPECT_VMDK_COWD, 0, "COWD", 4},
    {INSPECT_VHD, 0, "conectix", 8},
    {INSPECT_VHDX, 0, "vhdxfile", 8},
    {INSPECT_VDI, 64, "\x7f\x10\xda\xbe", 4},
    {INSPECT_LUKS, 0, "LUKS\xba\xbe", 6},
    {INSPECT_PLOOP, 0, "WithoutFreeSpace", 16},
    {INSPECT_PLOOP, 0, "WithouFreSpacExt", 16},
};

/* Looks for the magic numbers of the first sector, whose header is complete. */
static void find_in_sector(struct inspect *i)
{
    for (size_t n = 0; n < array_len(magic); n++) {
        found_add(i, magic[n].format,
                  memcmp(i->head + magic[n].at, magic[n].bytes, magic[n].size) == 0);
    }
    i->mbr_signed = inspect_mbr_signed(i->head);
    found_add(i, INSPECT_MBR, declared_is(i, "gpt") ? i->mbr_signed : inspect_mbr_found(i->head));
}

/* Checks the format that was found. */
static int check_sector(struct inspect *i, struct err *err)
{
    if (inspect_found(i, INSPECT_QED)) {
        return inspect_unsafe(err, "qed images are not accepted");
    }
    if (inspect_found(i, INSPECT_VMDK_TEXT)) {
        return inspect_unsafe(err, "a vmdk descriptor whose data is in other files");
    }
    if (inspect_found(i, INSPECT_VMDK_COWD)) {
        return inspect_unsafe(err,
                              "vmdk subformats other than monolithicSparse and "
                              "streamOptimized are not accepted: this is " DATA_TYPE_SNAPSHOT_NAME);
    }
    if (inspect_found(i, INSPECT_QCOW2)) {
        inspect_nova_note(i, inspect_qcow2_obstacle(i->head));
        return inspect_qcow2(i->head, &i->virtual_size, err);
    }
    if (inspect_found(i, INSPECT_VMDK)) {
        return inspect_vmdk_header(i, err);
    }
    if (inspect_found(i, INSPECT_VHD)) {
        return inspect_vhd(i->head, &i->virtual_size, err);
    }
    if (inspect_found(i, INSPECT_VDI)) {
        inspect_nova_note(i, inspect_vdi_obstacle(i->head));
        return inspect_vdi(i->head, &i->virtual_size, err);
    }
    return 0;
}

/* Examines the first sector when it is complete, or when the data has ended. QEMU reads zeros
 * beyond the end of the data, so a complete header counts even in an incomplete sector. */
static int step_sector(struct inspect *i, struct err *err)
{
    size_t size = i->head_size;
    i->sector_seen = true;
    found_add(i, INSPECT_VMDK_TEXT,
              inspect_vmdk_text_found(i->head, size < INSPECT_SECTOR ? size : INSPECT_SECTOR));
    if (size >= INSPECT_HEADER_MIN && size < INSPECT_SECTOR) {
        memset(i->head + size, 0, INSPECT_SECTOR - size);
    }
    if (size >= INSPECT_HEADER_MIN) {
        find_in_sector(i);
    }
    int rv = check_sector(i, err);
    if (rv == 0) {
        rv = check_declared(i, false, err);
    }
    const char *trouble = rv == 0 && declared_is(i, "gpt") && inspect_found(i, INSPECT_MBR)
                              ? inspect_mbr_trouble(i->head)
                              : NULL;
    if (trouble != NULL) {
        rv = inspect_unsafe(err, trouble);
    }
    if (rv == 0 && inspect_found(i, INSPECT_VHDX)) {
        inspect_vhdx_start(i);
    }
    if (rv == 0) {
        inspect_extent_begin(i);
    }
    return rv;
}

/* A guessed format is known only at the end. */
static int step_nova(struct inspect *i, struct err *err)
{
    i->nova_seen = true;
    return i->guess[0] == 0 ? inspect_nova_sector(i, err) : 0;
}

static int step_head(struct inspect *i, struct err *err)
{
    i->head_seen = true;
    if (i->head_size == INSPECT_HEAD) {
        const uint8_t *volume = i->head + INSPECT_VOLUME;
        bool disc = declared_is(i, "iso") || strcmp(i->guess, "iso") == 0;
        found_add(i, INSPECT_ISO, inspect_iso_found(volume) || (disc && inspect_udf_found(volume)));
    }
    if (inspect_found(i, INSPECT_ISO)) {
        inspect_extent_iso(i);
    }
    if (i->guess[0] != 0) {
        bool no_disk = inspect_found_other(i).kind != DATA_UNREMARKABLE ||
                       (i->found == 0 && inspect_is_text(i->head, i->head_size));
        (void)str_copy(i->declared, sizeof(i->declared),
                       no_disk ? i->guess : inspect_disk_format(i));
    }
    return check_declared(i, true, err);
}

static int step_capture(struct inspect *i, struct err *err)
{
    if (inspect_found(i, INSPECT_VMDK)) {
        int rv = inspect_vmdk_descriptor(i, err);
        free(i->capture.data);
        i->capture = (struct inspect_capture){0};
        return rv;
    }
    return inspect_vhdx_step(i, err);
}

static bool capturing(const struct inspect *i)
{
    return i->capture.data != NULL;
}

bool inspect_capture_start(struct inspect *i, uint64_t offset, size_t size)
{
    free(i->capture.data);
    i->capture = (struct inspect_capture){0};
    if (size == 0 || size > INSPECT_CAPTURE_MAX || offset > INT64_MAX) {
        return false;
    }
    if (offset < i->at) {
        return false; /* those bytes have already gone by */
    }
    uint8_t *data = malloc(size);
    if (data == NULL) {
        return false;
    }
    i->capture = (struct inspect_capture){.offset = offset, .size = size, .data = data};
    return true;
}

/* --- the stream ----------------------------------------------------------------------------- */

static size_t until(size_t size, uint64_t at, uint64_t mark)
{
    return mark > at && mark - at < size ? (size_t)(mark - at) : size;
}

/* Returns how many bytes can be taken before something must be examined. */
static size_t stretch(const struct inspect *i, size_t size)
{
    size = until(size, i->at, INSPECT_SECTOR);
    size = until(size, i->at, INSPECT_HEAD);
    if (capturing(i)) {
        size = until(size, i->at, i->capture.offset);
        size = until(size, i->at, i->capture.offset + i->capture.size);
    }
    return size;
}

static void keep_tail(struct inspect *i, const uint8_t *data, size_t size)
{
    if (size >= INSPECT_TAIL) {
        memcpy(i->tail, data + size - INSPECT_TAIL, INSPECT_TAIL);
        i->tail_size = INSPECT_TAIL;
        return;
    }
    size_t keep = i->tail_size < INSPECT_TAIL - size ? i->tail_size : INSPECT_TAIL - size;
    memmove(i->tail, i->tail + i->tail_size - keep, keep);
    memcpy(i->tail + keep, data, size);
    i->tail_size = keep + size;
}

static void take(struct inspect *i, const uint8_t *data, size_t size)
{
    if (i->head_size < INSPECT_HEAD) { /* then the head has every byte so far */
        memcpy(i->head + i->head_size, data, size);
        i->head_size += size;
    }
    struct inspect_capture *c = &i->capture;
    if (capturing(i) && i->at >= c->offset && c->have < c->size) {
        memcpy(c->data + c->have, data, size);
        c->have += size;
    }
    if (i->want_tail) {
        keep_tail(i, data, size);
    }
    inspect_extent_write(i, data, size);
    i->at += size;
}

static int look(struct inspect *i, struct err *err)
{
    int rv = 0;
    if (!i->sector_seen && i->head_size >= INSPECT_SECTOR) {
        rv = step_sector(i, err);
    }
    if (rv == 0 && !i->nova_seen && i->head_size >= INSPECT_KERNEL_MARK_END) {
        rv = step_nova(i, err);
    }
    if (rv == 0 && !i->head_seen && i->head_size >= INSPECT_HEAD) {
        rv = step_head(i, err);
    }
    while (rv == 0 && capturing(i) && i->capture.have == i->capture.size) {
        rv = step_capture(i, err);
    }
    i->ended =
        i->head_seen && !capturing(i) && !i->want_tail && inspect_extent_wants(i) == UINT64_MAX;
    return rv == 0 && i->extent.no_memory ? err_set(err, TSR_ENOMEM, "out of memory") : rv;
}

static bool has_declared_signature(const struct inspect *i)
{
    for (unsigned f = INSPECT_QCOW2; f < INSPECT_FORMAT_COUNT; f++) {
        if (inspect_found(i, f) && declared_is(i, format_names[f])) {
            return true;
        }
    }
    return i->fixed_vhd;
}

/* At a refusal or at the end: drops all findings if the data is not to be judged, and says so. */
static bool abstain(struct inspect *i)
{
    if (!i->only_if_declared || has_declared_signature(i)) {
        return false;
    }
    i->on = false;
    i->nova = NULL;
    i->verdict = (struct inspect_verdict){0};
    return true;
}

int inspect_write(struct inspect *i, const void *data, size_t size, struct err *err)
{
    const uint8_t *p = data;
    int rv = 0;
    while (size > 0 && i->on && !i->ended && rv == 0) {
        size_t n = stretch(i, size);
        take(i, p, n);
        rv = look(i, err);
        p += n;
        size -= n;
    }
    return rv == TSR_EMEDIA && abstain(i) ? 0 : rv;
}

static int finish_vmdk(struct inspect *i, struct err *err)
{
    if (capturing(i)) {
        return inspect_unsafe_as(err, REASON_INCOMPLETE,
                                 "the data ends inside its vmdk descriptor");
    }
    return i->want_footer ? inspect_vmdk_footer(i, err) : 0;
}

/* The last sector identifies a fixed VHD. The data before it is like that of a raw disk. */
static int finish_vhd(struct inspect *i, uint64_t size, struct err *err)
{
    const uint8_t *footer = i->tail + i->tail_size - INSPECT_SECTOR;
    if (!inspect_found(i, INSPECT_VHD) && raw_holds(found_format(i)) &&
        i->tail_size >= INSPECT_SECTOR && size > INSPECT_SECTOR) {
        i->fixed_vhd = inspect_vhd_fixed(footer, size, &i->virtual_size);
    }
    if (i->fixed_vhd && i->guess[0] != 0) {
        (void)str_copy(i->declared, sizeof(i->declared), "vhd");
    }
    bool good = inspect_found(i, INSPECT_VHD) || i->fixed_vhd;
    return good || !declared_is(i, "vhd")
               ? 0
               : mismatch(i, REASON_WRONG_FORMAT, inspect_found_name(i), err);
}

static int finish_verdict(struct inspect *i, uint64_t size, struct err *err)
{
    struct inspect_verdict *v = &i->verdict;
    v->data_is = inspect_wrong_raw(i);
    if (v->data_is.kind == DATA_UNREMARKABLE && declared_is(i, "raw") && i->found == 0 &&
        (size > 0 || !i->may_be_empty)) {
        v->data_is = inspect_no_disk(i->head, i->head_size, size);
    }
    inspect_extent_finish(i, size);
    inspect_nova_finish(i);
    if (!v->cut_off || !i->refuse_cut_off) {
        return 0;
    }
    return err_blame(
        err, "allow_cut_off",
        reason_set(err, TSR_EMEDIA, REASON_INCOMPLETE,
                   "The %s image is cut off: at least %llu bytes are missing at its end, as after "
                   "an interrupted download",
                   inspect_found_name(i), (unsigned long long)v->missing_bytes));
}

static int finish(struct inspect *i, uint64_t size, int64_t *virtual_size_out, struct err *err)
{
    int rv = 0;
    *virtual_size_out = -1;
    if (!i->on || size == 0) {
        return i->on && (rv = inspect_nova_empty(i, err)) == 0 ? finish_verdict(i, 0, err) : rv;
    }
    if (!i->sector_seen) {
        rv = step_sector(i, err);
    }
    if (rv == 0 && !i->nova_seen) {
        rv = step_nova(i, err);
    }
    if (rv == 0 && !i->head_seen) {
        rv = step_head(i, err);
    }
    if (rv == 0 && inspect_found(i, INSPECT_VMDK)) {
        rv = finish_vmdk(i, err);
    }
    if (rv == 0 && i->want_tail) {
        rv = finish_vhd(i, size, err);
    }
    if (rv == 0 && i->guess[0] != 0) {
        rv = inspect_nova_sector(i, err);
    }
    if (rv != 0) {
        return rv;
    }
    /* Guests see every byte of these formats, including what follows the volume of an ISO image. */
    enum inspect_format found = found_format(i);
    bool plain = found == INSPECT_RAW || found == INSPECT_MBR || found == INSPECT_ISO;
    if (declared_is(i, "raw") || declared_is(i, "gpt") || declared_is(i, "iso") ||
        (i->declared[0] == 0 && plain)) {
        i->virtual_size = size <= INT64_MAX ? (int64_t)size : -1;
    } else if (declared_is(i, "vhdx") && i->virtual_size < 0) {
        return mismatch(i, REASON_INCOMPLETE, "whose metadata is missing or damaged", err);
    }
    rv = finish_verdict(i, size, err);
    *virtual_size_out = rv == 0 ? i->virtual_size : -1;
    return rv;
}

int inspect_finish(struct inspect *i, uint64_t size, int64_t *virtual_size_out, struct err *err)
{
    int rv = finish(i, size, virtual_size_out, err);
    if (abstain(i)) {
        *virtual_size_out = -1;
        return 0;
    }
    return rv;
}

/* --- readers that jump ---------------------------------------------------------------------- */

uint64_t inspect_wants(const struct inspect *i, uint64_t size)
{
    if (!i->on || i->ended || i->at >= size) {
        return size;
    }
    if (!i->head_seen) {
        return i->at;
    }
    uint64_t at = inspect_extent_wants(i), tail = size > INSPECT_TAIL ? size - INSPECT_TAIL : 0;
    at = capturing(i) && i->capture.offset < at ? i->capture.offset : at;
    at = i->want_tail && tail < at ? tail : at;
    return at < i->at ? i->at : at < size ? at : size;
}

void inspect_skip(struct inspect *i, uint64_t to)
{
    if (to > i->at) {
        tsr_assert(!i->on || i->head_seen);
        i->at = to;
        i->tail_size = 0;
    }
}
