/* Recognizes data that is no disk but is often uploaded as one. The refusal names it, so that the
 * user knows what went wrong. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "inspect/private.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

enum { TAR_AT_MAGIC = 257, TAR_NAME = 100, TAR_AT_SUM = 148, TAR_SUM = 8 };

struct start {
    const char *bytes;
    size_t size;
    struct data_type type;
};

static const struct start packings[] = {
    {"\x1f\x8b\x08", 3, {DATA_COMPRESSED, "packed with gzip"}},
    {"\xfd"
     "7zXZ",
     5,
     {DATA_COMPRESSED, "packed with xz"}},
    {"\x28\xb5\x2f\xfd", 4, {DATA_COMPRESSED, "packed with zstd"}},
    {"\x50\x2a\x4d\x18", 4, {DATA_COMPRESSED, "packed with zstd"}}, /* by pzstd */
    {"BZh", 3, {DATA_COMPRESSED, "packed with bzip2"}},
    {"\x04\x22\x4d\x18", 4, {DATA_COMPRESSED_OTHER, "packed with lz4"}},
    {"\x5d\x00\x00\x80\x00", 5, {DATA_COMPRESSED_OTHER, "packed with lzma"}},
    {"LZIP", 4, {DATA_COMPRESSED_OTHER, "packed with lzip"}},
    {"\x89LZO", 4, {DATA_COMPRESSED_OTHER, "packed with lzop"}},
    {"\x1f\x9d\x90", 3, {DATA_COMPRESSED_OTHER, "packed with compress"}},
    {"7z\xbc\xaf\x27\x1c", 6, {DATA_ARCHIVE, "a 7z archive"}},
    {"PK\x03\x04", 4, {DATA_ARCHIVE, "a zip archive"}},
    {"Rar!\x1a\x07", 6, {DATA_ARCHIVE, "a rar archive"}},
    {"VMA\0", 4, {DATA_OTHER, "a backup of Proxmox VE"}},
};

/* Data that was stored as a raw disk is not marked for these. They matter for unpacking. */
static const struct start rare_packings[] = {
    {"07070", 5, {DATA_ARCHIVE, "a cpio archive"}},
    {"!<arch>\n", 8, {DATA_ARCHIVE, "an ar archive"}},
    {"MSCF\0\0\0\0", 8, {DATA_ARCHIVE, "a cab archive"}},
    {"MSWIM\0\0\0", 8, {DATA_ARCHIVE, "a wim archive"}},
    {"xar!\0", 5, {DATA_ARCHIVE, "a xar archive"}},
    {"PK\x07\x08", 4, {DATA_ARCHIVE, "one part of a split zip archive"}},
    {"PK00PK", 6, {DATA_ARCHIVE, "one part of a split zip archive"}},
    {"PK\x05\x06", 4, {DATA_ARCHIVE, "an empty zip archive"}},
    {"\x02\x21\x4c\x18", 4, {DATA_COMPRESSED_OTHER, "packed with lz4"}},
};

static const struct start documents[] = {
    {"%PDF-", 5, {DATA_OTHER, "a PDF document"}},
    {"<?xml", 5, {DATA_TEXT, "an XML document"}},
    {"version https://git-lfs", 23, {DATA_TEXT, "a pointer of Git LFS"}},
    {"\xbe\xba\xfe\xca\0\0\0\0", 8, {DATA_SNAPSHOT, DATA_TYPE_SNAPSHOT_NAME}},
};

/* These are recognized by more than their first bytes. */
static const struct data_type ova = {DATA_OVA, "an OVA"}, tar = {DATA_ARCHIVE, "a tar archive"},
                              lzma = {DATA_COMPRESSED_OTHER, "packed with lzma"},
                              page = {DATA_WEB_PAGE, "an HTML page"}, unremarkable = {0};

static struct data_type find_start(const struct start *starts, size_t count, const uint8_t *head,
                                   size_t size)
{
    for (size_t n = 0; n < count; n++) {
        if (size >= starts[n].size && memcmp(head, starts[n].bytes, starts[n].size) == 0) {
            return starts[n].type;
        }
    }
    return unremarkable;
}

/* Old archives have no magic number, but the sum of all bytes, in which the sum itself counts as
 * spaces. */
bool inspect_is_tar(const uint8_t *head, size_t size)
{
    if (size < INSPECT_SECTOR) {
        return false;
    }
    char text[TAR_SUM + 1] = "";
    unsigned long sum = TAR_SUM * ' ';
    memcpy(text, head + TAR_AT_SUM, TAR_SUM);
    for (size_t n = 0; n < INSPECT_SECTOR; n++) {
        sum += n < TAR_AT_SUM || n >= TAR_AT_SUM + TAR_SUM ? head[n] : 0;
    }
    return head[0] != 0 && strtoul(text, NULL, 8) == sum;
}

static bool is_tar(const uint8_t *head)
{
    return memcmp(head + TAR_AT_MAGIC, "ustar", 5) == 0 || inspect_is_tar(head, INSPECT_SECTOR);
}

/* lzma has no magic number. Its header has the usual properties, a dictionary of 2^n or 3 * 2^n
 * bytes, and a size that is unknown or plausible. */
static bool is_lzma(const uint8_t *head, size_t size)
{
    enum { AT_DICTIONARY = 1, AT_SIZE = 5, AT_DATA = 13, DICTIONARY_MIN = 4096 };
    if (size <= AT_DATA || head[0] != 0x5d || head[AT_DATA] != 0) {
        return false;
    }
    uint64_t dictionary = inspect_le(head + AT_DICTIONARY, 4),
             unpacked = inspect_le(head + AT_SIZE, 8);
    uint64_t power = dictionary % 3 == 0 ? dictionary / 3 : dictionary;
    return dictionary >= DICTIONARY_MIN && (power & (power - 1)) == 0 &&
           (unpacked == UINT64_MAX || unpacked >> 48 == 0);
}

/* An OVA is a tar archive whose first file is the descriptor. */
bool inspect_is_ova(const uint8_t *head, size_t size)
{
    if (size < INSPECT_SECTOR || !is_tar(head)) {
        return false;
    }
    size_t name = strnlen((const char *)head, TAR_NAME);
    return name > 4 && strncasecmp((const char *)head + name - 4, ".ovf", 4) == 0;
}

static size_t skip_blanks(const uint8_t *head, size_t size, size_t at)
{
    while (at < size && strchr(" \t\r\n", head[at]) != NULL && head[at] != 0) {
        at++;
    }
    return at;
}

/* Skips blanks, comments and an XML declaration, and returns where the first tag may begin. */
static size_t skip_prolog(const uint8_t *head, size_t size, size_t at)
{
    for (;;) {
        at = skip_blanks(head, size, at);
        bool comment = size - at >= 4 && memcmp(head + at, "<!--", 4) == 0;
        bool declaration = size - at >= 5 && memcmp(head + at, "<?xml", 5) == 0;
        const char *end = comment ? "-->" : "?>";
        const uint8_t *found =
            comment || declaration ? memmem(head + at, size - at, end, strlen(end)) : NULL;
        if (found == NULL) {
            return at;
        }
        at = (size_t)(found - head) + strlen(end);
    }
}

static bool begins_with(const uint8_t *text, size_t size, const char *word)
{
    return size >= strlen(word) && strncasecmp((const char *)text, word, strlen(word)) == 0;
}

static bool begins_page(const uint8_t *text, size_t size)
{
    if (!begins_with(text, size, "<!doctype")) {
        return begins_with(text, size, "<html");
    }
    size_t at = skip_blanks(text, size, strlen("<!doctype"));
    return begins_with(text + at, size - at, "html");
}

/* Browsers also show a page that lacks its frame, and begins with one of its elements. */
static bool begins_with_element(const uint8_t *text, size_t size)
{
    static const char *const tags[] = {
        "<a",  "<b",   "<base", "<br",      "<center", "<div",   "<font",     "<form",
        "<h1", "<h2",  "<h3",   "<iframe",  "<img",    "<input", "<link",     "<main",
        "<p",  "<pre", "<span", "<section", "<style",  "<table", "<noscript", "<frameset"};
    for (size_t n = 0; n < array_len(tags); n++) {
        size_t end = strlen(tags[n]);
        if (size > end && begins_with(text, size, tags[n]) &&
            (isspace(text[end]) || text[end] == '>' || text[end] == '/')) {
            return true;
        }
    }
    return false;
}

/* The server's script may have printed warnings before the page. */
static bool has_page_on_later_line(const uint8_t *text, size_t size)
{
    for (size_t at = 1; at < size; at++) {
        if (text[at - 1] == '\n' && begins_page(text + at, size - at)) {
            return true;
        }
    }
    return false;
}

/* A disk could begin with a short tag by chance, so elements count only in a text. */
static bool is_html(const uint8_t *head, size_t size)
{
    static const char *const words[] = {"<head", "<body", "<meta ", "<script", "<title"};
    size_t at = skip_prolog(head, size, begins_with(head, size, "\xef\xbb\xbf") ? 3 : 0);
    if (begins_page(head + at, size - at)) {
        return true;
    }
    for (size_t n = 0; n < array_len(words); n++) {
        if (begins_with(head + at, size - at, words[n])) {
            return true;
        }
    }
    return inspect_is_text(head, size) &&
           (begins_with_element(head + at, size - at) || has_page_on_later_line(head, size));
}

/* Tags need only ASCII, so other characters become question marks. @low is the position of a
 * character's low byte. */
static bool is_html_in_utf16(const uint8_t *head, size_t size, size_t low)
{
    uint8_t ascii[1024];
    size_t count = 0;
    bool has_mark = head[low] == 0xff;
    for (size_t at = has_mark ? 2 : 0; at + 1 < size && count < sizeof(ascii); at += 2) {
        ascii[count++] = head[at + 1 - low] == 0 && head[at + low] < 0x80 ? head[at + low] : '?';
    }
    return count > 0 && is_html(ascii, count);
}

/* A server may answer a download that needs a login with an HTML page. */
static bool is_page(const uint8_t *head, size_t size)
{
    if (size >= 2 && (memcmp(head, "\xff\xfe", 2) == 0 || memcmp(head, "<\0", 2) == 0)) {
        return is_html_in_utf16(head, size, 0);
    }
    if (size >= 2 && (memcmp(head, "\xfe\xff", 2) == 0 || memcmp(head, "\0<", 2) == 0)) {
        return is_html_in_utf16(head, size, 1);
    }
    return is_html(head, size);
}

bool inspect_is_text(const uint8_t *head, size_t size)
{
    size_t beyond_ascii = 0;
    for (size_t n = 0; n < size; n++) {
        if (head[n] == 0x7f || (head[n] < ' ' && (head[n] < '\t' || head[n] > '\r'))) {
            return false;
        }
        beyond_ascii += head[n] >= 0x80;
    }
    return beyond_ascii <= size / 4 || utf8_valid((const char *)head, size);
}

static struct data_type usual_packing(const uint8_t *head, size_t size)
{
    struct data_type type = find_start(packings, array_len(packings), head, size);
    if (type.kind != DATA_UNREMARKABLE) {
        return type;
    }
    if (size >= INSPECT_SECTOR && is_tar(head)) {
        return inspect_is_ova(head, size) ? ova : tar;
    }
    return is_lzma(head, size) ? lzma : unremarkable;
}

struct data_type inspect_packing(const uint8_t *head, size_t size)
{
    struct data_type type = usual_packing(head, size);
    return type.kind != DATA_UNREMARKABLE
               ? type
               : find_start(rare_packings, array_len(rare_packings), head, size);
}

struct data_type inspect_other_by_ending(const char *path)
{
    static const struct {
        const char *ending;
        struct data_type type;
    } files[] = {{"-sesparse.vmdk", {DATA_SNAPSHOT, DATA_TYPE_SNAPSHOT_NAME}},
                 {"-delta.vmdk", {DATA_SNAPSHOT, DATA_TYPE_SNAPSHOT_NAME}},
                 {"-ctk.vmdk", {DATA_OTHER, "VMware's record of changed blocks"}},
                 {"-digest.vmdk", {DATA_OTHER, "an index of VMware's read cache"}}};
    for (size_t n = 0; n < array_len(files); n++) {
        size_t size = strlen(path), ending = strlen(files[n].ending);
        if (size >= ending && str_ieq(path + size - ending, files[n].ending)) {
            return files[n].type;
        }
    }
    return unremarkable;
}

struct data_type inspect_other_type(const uint8_t *head, size_t size)
{
    struct data_type type = usual_packing(head, size);
    if (type.kind != DATA_UNREMARKABLE) {
        return type;
    }
    return is_page(head, size) ? page : find_start(documents, array_len(documents), head, size);
}

/* Servers on Windows send it, with a byte order mark. */
static bool is_utf16_text(const uint8_t *head, size_t size)
{
    bool little = size >= 4 && memcmp(head, "\xff\xfe", 2) == 0;
    if (size < 4 || size % 2 != 0 || (!little && memcmp(head, "\xfe\xff", 2) != 0)) {
        return false;
    }
    for (size_t at = 2; at < size; at += 2) {
        const uint8_t *low = head + at + !little;
        if (head[at + little] == 0 && *low < 0x80 && !inspect_is_text(low, 1)) {
            return false;
        }
    }
    return true;
}

/* JSON or XML, perhaps behind a byte order mark and blanks. */
static bool is_structured(const uint8_t *head, size_t size)
{
    size_t at = skip_blanks(head, size, begins_with(head, size, "\xef\xbb\xbf") ? 3 : 0);
    return at < size && (head[at] == '{' || head[at] == '[' || head[at] == '<');
}

/* With escape codes for colours, or in an encoding such as GBK. A few bytes of any kind can lack
 * control characters, so the text must also begin or end as one does. */
static bool is_unusual_text(const uint8_t *head, size_t size)
{
    for (size_t at = 0; at < size; at++) {
        if (head[at] < 0x80 && head[at] != '\033' && !inspect_is_text(head + at, 1)) {
            return false;
        }
    }
    return is_structured(head, size) || head[size - 1] == '\n';
}

static bool is_whole_text(const uint8_t *head, size_t size, uint64_t total)
{
    enum { PROSE_MAX = 1 << 20 }; /* more may be a disk that is filled with a pattern */
    if (!inspect_is_text(head, size)) {
        return total <= PROSE_MAX && (is_utf16_text(head, size) || is_unusual_text(head, size));
    }
    bool pattern = memcmp(head, head + 1, size - 1) == 0;
    return total <= PROSE_MAX || (is_structured(head, size) && !pattern);
}

struct data_type inspect_no_disk(const uint8_t *head, size_t size, uint64_t total)
{
    if (size == 0) {
        return DATA_TYPE_EMPTY;
    }
    struct data_type type = inspect_other_type(head, size);
    return type.kind == DATA_UNREMARKABLE && is_whole_text(head, size, total) ? DATA_TYPE_TEXT
                                                                              : type;
}

bool inspect_is_no_disk(enum data_kind kind)
{
    return kind != DATA_UNREMARKABLE && kind != DATA_DISK;
}

bool inspect_is_container(enum data_kind kind)
{
    return kind == DATA_COMPRESSED || kind == DATA_COMPRESSED_OTHER || kind == DATA_ARCHIVE ||
           kind == DATA_OVA;
}

struct data_type inspect_type_named(const char *name)
{
    if (name == NULL) {
        return unremarkable;
    }
    const struct data_type singles[] = {ova, tar, page, DATA_TYPE_TEXT, DATA_TYPE_EMPTY};
    for (size_t n = 0; n < array_len(singles); n++) {
        if (strcmp(singles[n].name, name) == 0) {
            return singles[n];
        }
    }
    for (size_t n = 0; n < array_len(packings); n++) {
        if (strcmp(packings[n].type.name, name) == 0) {
            return packings[n].type;
        }
    }
    for (size_t n = 0; n < array_len(documents); n++) {
        if (strcmp(documents[n].type.name, name) == 0) {
            return documents[n].type;
        }
    }
    return (struct data_type){inspect_is_disk_format(name) ? DATA_DISK : DATA_OTHER, name};
}
