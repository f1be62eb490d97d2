/* A VMDK sparse extent (VMware Virtual Disk Format 5.0) has a little-endian header and then a text,
 * the descriptor, which may name other files. Hypervisors open these files, so each line of the
 * descriptor is read, and every line that is not understood is refused. QEMU does not read lines:
 * it searches for words in the 10 KiB after the header, even in comments. So these words may occur
 * only in places where this code reads them. A header without a capacity is refused, because QEMU
 * would then open the extents that the descriptor names as files. A stream-optimized disk has a
 * second header at its end, the footer, which must say the same as the first one. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "inspect/private.h"
#include "tessera/inspect/vmdk.h"

enum {
    AT_VERSION = 4,
    AT_CAPACITY = 12,
    AT_DESCRIPTOR = 28,
    AT_DESCRIPTOR_SIZE = 36,
    AT_SPARE_DIRECTORY = 48, /* header and footer must be equal up to here */
    AT_DIRECTORY = 56,
    FIELDS_END = 79,
    MARKER_FOOTER = 3,
    MARKER_END = 0,
    LINE_MAX_BYTES = 4096,
    TEXT_SEARCHED = 20 * INSPECT_SECTOR, /* by QEMU, whatever the header says */
};

/* Split disks have parts without a descriptor, such as disk-s001.vmdk. */
static int a_part(struct err *err)
{
    return inspect_unsafe_as(err, REASON_VMDK_PART,
                             "this is one part of a vmdk, whose descriptor is another file");
}

bool inspect_vmdk_has_footer(const uint8_t header[VMDK_HEADER])
{
    return memcmp(header, "KDMV", 4) == 0 && inspect_le(header + AT_DIRECTORY, 8) == UINT64_MAX;
}

uint64_t inspect_vmdk_descriptor_size(const uint8_t header[VMDK_HEADER])
{
    uint64_t sectors = inspect_le(header + AT_DESCRIPTOR_SIZE, 8);
    bool in_place = memcmp(header, "KDMV", 4) == 0 && inspect_le(header + AT_DESCRIPTOR, 8) == 1 &&
                    sectors <= INSPECT_CAPTURE_MAX / INSPECT_SECTOR;
    return in_place ? sectors * INSPECT_SECTOR : 0;
}

int inspect_vmdk_header(struct inspect *i, struct err *err)
{
    const uint8_t *h = i->head;
    uint64_t version = inspect_le(h + AT_VERSION, 4);
    uint64_t sectors = inspect_le(h + AT_CAPACITY, 8);
    uint64_t descriptor_sectors = inspect_le(h + AT_DESCRIPTOR_SIZE, 8);
    if (version < 1 || version > 3 || sectors == 0 || sectors > INT64_MAX / INSPECT_SECTOR) {
        return inspect_unsafe(err, "an unknown version or size of vmdk");
    }
    if (inspect_le(h + AT_DESCRIPTOR, 8) == 0 && descriptor_sectors == 0) {
        return a_part(err);
    }
    size_t size = (size_t)inspect_vmdk_descriptor_size(h);
    if (size == 0) {
        return inspect_unsafe(err, "the vmdk descriptor is not where it must be");
    }
    /* A text that fills its sectors to the last byte still ends for QEMU if a zero follows. */
    if (!inspect_capture_start(i, INSPECT_SECTOR, size < TEXT_SEARCHED ? size + 1 : size)) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    i->want_footer = inspect_vmdk_has_footer(h);
    i->want_tail = i->want_footer;
    inspect_nova_note(i, i->want_footer ? OBSTACLE_VMDK_FOOTER : OBSTACLE_NONE);
    i->virtual_size = (int64_t)(sectors * INSPECT_SECTOR);
    return 0;
}

/* Follows QEMU's own test (block/vmdk.c): comments and blank lines, then a line with the version.
 * For other programs the usual first comment is enough. */
bool inspect_vmdk_text_found(const uint8_t *data, size_t size)
{
    static const char usual[] = "# Disk DescriptorFile", version[] = "version=";
    const char *p = (const char *)data, *end = p + size;
    if (size >= sizeof(usual) - 1 && memcmp(p, usual, sizeof(usual) - 1) == 0) {
        return true;
    }
    while (p < end && (*p == '#' || *p == ' ' || *p == '\r' || *p == '\n')) {
        const char *line = memchr(p, '\n', (size_t)(end - p));
        if (line == NULL) {
            return false;
        }
        for (const char *c = p; *p != '#' && c < line; c++) {
            if (*c != ' ' && *c != '\r') {
                return false;
            }
        }
        p = line + 1;
    }
    size_t left = (size_t)(end - p), word = sizeof(version) - 1;
    return left > word + 1 && memcmp(p, version, word) == 0 && p[word] >= '1' && p[word] <= '3' &&
           (p[word + 1] == '\n' || p[word + 1] == '\r');
}

/* --- the descriptor ------------------------------------------------------------------------- */

struct line {
    const char *text;
    size_t size;
};

static struct line trimmed(struct line l)
{
    while (l.size > 0 && (l.text[0] == ' ' || l.text[0] == '\t')) {
        l.text++;
        l.size--;
    }
    while (l.size > 0 && isspace((unsigned char)l.text[l.size - 1])) {
        l.size--;
    }
    return l;
}

static bool starts(struct line l, const char *word)
{
    size_t size = strlen(word);
    return l.size >= size && strncasecmp(l.text, word, size) == 0;
}

static bool is_extent(struct line l)
{
    return starts(l, "RW ") || starts(l, "RDONLY ") || starts(l, "NOACCESS ");
}

/* Splits a line "word = value" into its parts. */
static bool split(struct line l, struct line *word_out, struct line *value_out)
{
    const char *equals = memchr(l.text, '=', l.size);
    if (equals == NULL) {
        return false;
    }
    size_t at = (size_t)(equals - l.text);
    *word_out = trimmed((struct line){l.text, at});
    *value_out = trimmed((struct line){equals + 1, l.size - at - 1});
    for (size_t n = 0; n < word_out->size; n++) {
        unsigned char c = (unsigned char)word_out->text[n];
        if (!isalnum(c) && c != '_' && c != '.' && c != '-') {
            return false;
        }
    }
    return word_out->size > 0;
}

static bool is_text(struct line l, const char *text)
{
    return l.size == strlen(text) && strncasecmp(l.text, text, l.size) == 0;
}

static bool type_allowed(struct line value)
{
    if (value.size >= 2 && value.text[0] == '"' && value.text[value.size - 1] == '"') {
        value = (struct line){value.text + 1, value.size - 2};
    }
    return is_text(value, "monolithicSparse") || is_text(value, "streamOptimized");
}

struct descriptor {
    bool typed;
    bool spaced; /* a line such as `version = 1` */
    unsigned extents;
};

static bool line_ok(struct line l, struct descriptor *d)
{
    struct line word, value;
    l = trimmed(l);
    if (l.size == 0 || l.text[0] == '#' || starts(l, "ddb")) {
        return true;
    }
    if (is_extent(l)) {
        d->extents++;
        return memchr(l.text, '/', l.size) == NULL;
    }
    if (!split(l, &word, &value)) {
        return false;
    }
    d->spaced = d->spaced || word.text[word.size] == ' ';
    if (is_text(word, "createType")) {
        /* in another spelling, some programs read it as the type and QEMU does not */
        d->typed = memcmp(word.text, "createType", word.size) == 0;
        return d->typed && type_allowed(value);
    }
    return true;
}

static unsigned times_in(const uint8_t *text, size_t size, const char *word)
{
    size_t length = strlen(word);
    unsigned times = 0;
    for (size_t at = 0; at + length <= size; at++) {
        times += strncasecmp((const char *)text + at, word, length) == 0;
    }
    return times;
}

/* Nova and Cinder read all of the descriptor's sectors as ASCII, also behind the end of its @text,
 * and know fewer forms of lines than QEMU. QEMU needs the line parentCID, which also has "CID". */
static void note_obstacles(struct inspect *i, struct line text, const struct descriptor *d)
{
    size_t size = (size_t)inspect_vmdk_descriptor_size(i->head);
    for (size_t n = 0; n < size; n++) {
        if (i->capture.data[n] >= 0x80 && n < text.size) {
            inspect_nova_note(i, OBSTACLE_VMDK_NOT_ASCII);
        } else if (i->capture.data[n] != 0 && n >= text.size) {
            inspect_nova_note(i, OBSTACLE_VMDK_LINE);
        }
    }
    if (d->spaced) {
        inspect_nova_note(i, OBSTACLE_VMDK_LINE);
    }
    if (memmem(text.text, text.size, "parentCID", strlen("parentCID")) == NULL) {
        inspect_nova_note(i, OBSTACLE_VMDK_NO_ID);
    }
}

int inspect_vmdk_descriptor(struct inspect *i, struct err *err)
{
    const uint8_t *text = i->capture.data;
    size_t size = i->capture.have;
    struct descriptor d = {0};
    const uint8_t *zero = memchr(text, 0, size);
    if (zero == NULL && size < TEXT_SEARCHED) {
        /* the data that follows would be read as part of it */
        return inspect_unsafe(err, "the vmdk descriptor has no end");
    }
    size = zero != NULL ? (size_t)(zero - text) : size;
    if (size == 0) {
        return a_part(err);
    }
    if (times_in(text, size, "parentFileNameHint") != 0 ||
        times_in(text, size, "createType") != 1) {
        return inspect_unsafe(err, "the vmdk names a parent, or its type more or less than once");
    }
    for (size_t n = 0; n < size; n++) { /* names may be in any encoding */
        if (text[n] == 0x7f || (text[n] < 0x20 && !isspace(text[n]))) {
            return inspect_unsafe(err, "the vmdk descriptor is not text");
        }
    }
    for (size_t at = 0; at < size;) {
        const uint8_t *end = memchr(text + at, '\n', size - at);
        size_t length = end != NULL ? (size_t)(end - text) - at : size - at;
        if (length > LINE_MAX_BYTES ||
            !line_ok((struct line){(const char *)text + at, length}, &d)) {
            return inspect_unsafe(err, "a line of the vmdk descriptor is not accepted: another "
                                       "createType, a path, or none of its forms");
        }
        at += length + 1;
    }
    note_obstacles(i, (struct line){(const char *)text, size}, &d);
    return d.typed && d.extents > 0
               ? 0
               : inspect_unsafe(err, "the vmdk descriptor has no type, or no extent");
}

/* --- the footer ----------------------------------------------------------------------------- */

/* A marker sector has a value of 64 bits, a size of 32 bits and a type of 32 bits. */
static bool is_marker(const uint8_t *sector, uint64_t type)
{
    return inspect_le(sector + 8, 4) == 0 && inspect_le(sector + 12, 4) == type;
}

/* The value of the footer's marker should be its length, 1. Xen Orchestra writes 0, and neither
 * QEMU nor OpenStack reads it. */
static bool has_markers(const uint8_t *tail)
{
    const uint8_t *end = tail + 2 * INSPECT_SECTOR;
    return is_marker(tail, MARKER_FOOTER) && is_marker(end, MARKER_END) && inspect_le(end, 8) == 0;
}

/* QEMU reads the footer in place of the header, so it must not lead to another descriptor. */
static bool footer_agrees(const uint8_t *header, const uint8_t *footer)
{
    return memcmp(footer, header, AT_SPARE_DIRECTORY) == 0 && !inspect_vmdk_has_footer(footer);
}

int inspect_vmdk_footer(const struct inspect *i, struct err *err)
{
    if (i->tail_size != INSPECT_TAIL || !has_markers(i->tail)) {
        return inspect_unsafe_as(err, REASON_INCOMPLETE, "the vmdk has no footer where it must be");
    }
    if (!footer_agrees(i->head, i->tail + INSPECT_SECTOR)) {
        return inspect_unsafe(err, "the vmdk footer contradicts the header");
    }
    return 0;
}

bool inspect_vmdk_complete_header(uint8_t header[VMDK_HEADER], const uint8_t tail[VMDK_TAIL])
{
    const uint8_t *footer = tail + INSPECT_SECTOR;
    if (!has_markers(tail) || !footer_agrees(header, footer)) {
        return false;
    }
    /* A header that names no spare directory is valid as it is. */
    size_t from =
        inspect_le(header + AT_SPARE_DIRECTORY, 8) == 0 ? AT_DIRECTORY : AT_SPARE_DIRECTORY;
    memcpy(header + from, footer + from, FIELDS_END - from);
    return true;
}
