#include "archive/ova_manifest.h"

#include <errno.h>
#include <iconv.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "archive/member.h"
#include "tessera/base/checksums.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"

#define HEX_DIGITS "0123456789abcdefABCDEF"
#define BLANKS " \t"
#define MARK "\xef\xbb\xbf" /* the byte order mark in UTF-8 */

enum { SHORTEST_SUM = 16 };

/* --- the forms of a line -------------------------------------------------------------------- */

struct parts {
    const char *tag; /* the algorithm that the line names, "" for an unknown word, or NULL */
    const char *hex, *name;
    size_t digits, name_size;
    bool loose; /* other things than checksums have this form, too */
};

/* "HEX NAME", or the digits alone. */
static bool is_digits_first(const char *line, struct parts *out)
{
    size_t digits = strspn(line, HEX_DIGITS);
    if (digits < SHORTEST_SUM || (line[digits] != 0 && strchr(BLANKS, line[digits]) == NULL)) {
        return false;
    }
    const char *name = line + digits + strspn(line + digits, BLANKS);
    name += name[0] == '*';
    *out = (struct parts){.hex = line, .digits = digits, .name = name, .name_size = strlen(name)};
    return true;
}

/* "WORD(NAME)= HEX". Comments, signatures and the manifests of Java have no such line. */
static bool is_tagged(const char *line, struct parts *out)
{
    const char *open = line + strcspn(line, BLANKS "(#:"), *close = strrchr(line, ')');
    open += strspn(open, BLANKS);
    if (*open != '(' || close == NULL || close < open || strchr(close, '=') == NULL) {
        return false;
    }
    const char *tag = checksums_algorithm(line), *hex = strrchr(close, '=') + 1;
    hex += strspn(hex, BLANKS);
    *out = (struct parts){.tag = tag != NULL ? tag : "",
                          .hex = hex,
                          .digits = hex[strspn(hex, HEX_DIGITS)] == 0 ? strlen(hex) : 0,
                          .name = open + 1,
                          .name_size = (size_t)(close - open - 1)};
    return true;
}

/* "SHA256: HEX", or "SHA256 HEX NAME" as PowerShell writes it. */
static bool is_algorithm_first(const char *line, struct parts *out)
{
    const char *tag = checksums_algorithm(line), *rest = line + strcspn(line, BLANKS ":=");
    if (tag == NULL || !is_digits_first(rest + strspn(rest, BLANKS ":="), out)) {
        return false;
    }
    out->tag = tag;
    return true;
}

/* "NAME: HEX" */
static bool is_name_first(const char *line, struct parts *out)
{
    size_t size = strlen(line), at = size;
    while (at > 0 && strchr(HEX_DIGITS, line[at - 1]) != NULL) {
        at--;
    }
    size_t end = at;
    while (end > 0 && strchr(BLANKS ":=", line[end - 1]) != NULL) {
        end--;
    }
    *out = (struct parts){
        .hex = line + at, .digits = size - at, .name = line, .name_size = end, .loose = true};
    return end > 0 && end < at && sums_algo_of_digits(out->digits) != SUM_ALGOS;
}

/* --- the lines ------------------------------------------------------------------------------ */

/* disk.img for disk.img.sha256. A list such as SHA256SUMS or checksum.md5 is named after no file.
 */
static struct name stem_of(const struct ova_manifest *m)
{
    const char *base = name_base(m->path), *dot = strrchr(base, '.');
    if (dot != NULL && (str_ieq(dot, ".txt") || str_ieq(dot, ".asc"))) {
        dot = memrchr(base, '.', (size_t)(dot - base));
    }
    return dot != NULL && strncasecmp(base, "checksum", strlen("checksum")) != 0
               ? name_of("", m->path, (size_t)(dot - m->path))
               : name_of("", MANIFEST_NO_NAME, strlen(MANIFEST_NO_NAME));
}

/* Returns whether the line is certainly a checksum. */
static bool take_value(const struct ova_manifest *m, const struct parts *p,
                       struct ova_manifest_line *line)
{
    const char *algorithm = p->tag != NULL ? p->tag : m->algorithm;
    enum sum_algo named = algorithm != NULL ? sums_algo(algorithm) : SUM_ALGOS;
    if (named != SUM_ALGOS && sums_digits(named) == p->digits) {
        line->algo = named;
    } else {
        line->algo = p->tag == NULL ? sums_algo_of_digits(p->digits) : SUM_ALGOS;
        line->doubtful = algorithm != NULL && named >= SUM_BLAKE2B;
    }
    if (line->algo == SUM_ALGOS) {
        return p->tag != NULL && strcmp(p->tag, "other") == 0;
    }
    (void)hex_decode(p->hex, p->digits, line->value, p->digits / 2);
    /* Ids and commits have the length of an MD5 or a SHA-1. */
    return !p->loose || m->kind == MANIFEST_LIST || line->algo > SUM_SHA1;
}

static void append(struct ova_manifest *m, const struct ova_manifest_line *line)
{
    if (m->count == MANIFEST_LINES_MAX) {
        m->trouble = "its manifest is too long";
        return;
    }
    if (m->count == m->capacity) {
        size_t capacity = m->count < MANIFEST_LINES_MAX / 4 ? 2 * m->count + 8 : MANIFEST_LINES_MAX;
        struct ova_manifest_line *more = realloc(m->lines, capacity * sizeof(*more));
        if (more == NULL) {
            m->trouble = "there is no memory for its manifest";
            return;
        }
        m->lines = more;
        m->capacity = capacity;
    }
    m->lines[m->count++] = *line;
}

static void add(struct ova_manifest *m, const struct parts *p)
{
    struct ova_manifest_line line = {.kind = p->loose ? MANIFEST_NOTE : m->kind,
                                     .nameless = p->name_size == 0 ||
                                                 (p->name_size == 1 && p->name[0] == '-'),
                                     .packed = member_is_packed_name(p->name, p->name_size)};
    bool certain = take_value(m, p, &line);
    /* An inventory of the guest's files must not use up the limit. */
    bool crowded =
        m->count >= MANIFEST_LINES_MAX / 2 && !member_is_disk_name(p->name, p->name_size);
    if (line.kind == MANIFEST_NOTE && (!certain || line.nameless || crowded)) {
        return;
    }
    line.name = line.nameless ? stem_of(m) : name_of(m->path, p->name, p->name_size);
    if (line.name.path != m->own_name.path) { /* as after `sha256sum * >SHA256SUMS` */
        append(m, &line);
    }
}

static void read_line(struct ova_manifest *m, const char *line)
{
    struct parts p;
    line += str_starts(line, "- ") ? 2 : 0; /* a signed text may escape any line (RFC 4880) */
    line += strspn(line, BLANKS "\\");
    bool may_have_sum =
        line[0] != '#' && (m->kind != MANIFEST_NOTE || strlen(line) >= SHORTEST_SUM);
    if (may_have_sum && (is_digits_first(line, &p) || is_tagged(line, &p) ||
                         is_algorithm_first(line, &p) || is_name_first(line, &p))) {
        add(m, &p);
    } else if (strchr(line, '(') == NULL && checksums_algorithm(line) != NULL) {
        m->algorithm = checksums_algorithm(line);
    }
}

static void end_line(struct ova_manifest *m)
{
    while (m->line_size > 0 && strchr(BLANKS, m->line[m->line_size - 1]) != NULL) {
        m->line_size--;
    }
    m->line[m->line_size] = 0;
    if (m->overlong && m->kind != MANIFEST_NOTE) {
        m->trouble = "its manifest is too long";
    } else if (!m->overlong && m->line_size > 0) {
        read_line(m, m->line);
    }
    m->line_size = 0;
    m->overlong = false;
}

static void take(struct ova_manifest *m, const char *text, size_t size)
{
    for (size_t n = 0; n < size; n++) {
        if (text[n] == '\n' || text[n] == '\r') {
            end_line(m);
        } else if (text[n] != 0) {
            m->overlong = m->line_size == sizeof(m->line) - 1;
            m->line[m->line_size] = text[n];
            m->line_size += !m->overlong;
        }
    }
}

/* Files that were joined have a byte order mark for each part. */
static void take_utf16(struct ova_manifest *m, const char *encoding, char *from, size_t left)
{
    iconv_t converter = iconv_open("UTF-8", encoding);
    if ((intptr_t)converter == -1) {
        m->trouble = "it has a text in UTF-16, which this system's iconv cannot convert";
        return;
    }
    while (left >= 2) {
        char text[4096], *to = text;
        size_t room = sizeof(text) - 1;
        if (iconv(converter, &from, &left, &to, &room) == (size_t)-1 && errno != E2BIG) {
            size_t broken = left < 2 ? left : 2; /* half of a character */
            from += broken;
            left -= broken;
        }
        *to = 0;
        for (const char *at = text; at < to; at++) {
            if (str_starts(at, MARK)) {
                at += strlen(MARK) - 1;
            } else {
                take(m, at, 1);
            }
        }
    }
    (void)iconv_close(converter);
}

/* Tools on Windows write UTF-16, with or without a mark, and iconv must be told its byte order. */
static void take_input(struct ova_manifest *m)
{
    char *text = m->input.data;
    size_t size = m->input.size;
    if (size >= 2 && (text[0] == 0 || memcmp(text, "\xfe\xff", 2) == 0)) {
        take_utf16(m, "UTF-16BE", text, size);
    } else if (size >= 2 && (text[1] == 0 || memcmp(text, "\xff\xfe", 2) == 0)) {
        take_utf16(m, "UTF-16LE", text, size);
    } else if (size >= strlen(MARK) && memcmp(text, MARK, strlen(MARK)) == 0) {
        take(m, text + strlen(MARK), size - strlen(MARK));
    } else {
        take(m, text, size);
    }
}

void ova_manifest_begin(struct ova_manifest *m, const char *path, enum ova_manifest_kind kind)
{
    m->path = path;
    m->own_name = name_of("", path, strlen(path));
    m->kind = kind;
    m->algorithm = checksums_algorithm_of_list(path);
    m->first_line = m->count;
    buf_free(&m->input);
}

void ova_manifest_write(struct ova_manifest *m, const void *data, size_t size)
{
    if (buf_append(&m->input, data, size) != 0) {
        m->trouble = "its manifest needs too much memory";
    }
}

void ova_manifest_end(struct ova_manifest *m)
{
    take_input(m);
    buf_free(&m->input);
    end_line(m);
    bool one_name = m->kind == MANIFEST_LIST;
    for (size_t n = m->first_line; n < m->count; n++) {
        one_name = one_name && m->lines[n].name.path == m->lines[m->first_line].name.path;
    }
    struct name implied = one_name ? stem_of(m) : (struct name){0};
    for (size_t n = m->first_line; n < m->count; n++) {
        m->lines[n].implied = implied;
    }
}

unsigned ova_manifest_algos(const struct ova_manifest *m, const struct name *name)
{
    unsigned algos = 0;
    for (size_t n = 0; n < m->count; n++) {
        const struct ova_manifest_line *line = &m->lines[n];
        if (name_likeness(&line->name, name) != LIKE_NOT ||
            name_likeness(&line->implied, name) != LIKE_NOT) {
            algos |= 1u << line->algo;
        }
    }
    return algos & SUMS_ALL;
}

bool ova_manifest_lists(const struct ova_manifest *m, const struct name *name)
{
    for (size_t n = 0; n < m->count; n++) {
        const struct ova_manifest_line *line = &m->lines[n];
        if (line->kind == MANIFEST_OF_OVA && name_likeness(&line->name, name) != LIKE_NOT) {
            return true;
        }
    }
    return false;
}

void ova_manifest_free(struct ova_manifest *m)
{
    free(m->lines);
    buf_free(&m->input);
}
