#include "tessera/sys/pem_blocks.h"

#include <string.h>

#include "tessera/base/str.h"

enum { LINE_WIDTH = 64, MENTION_MAX = 100 /* no certificate or key is that short */ };

static const char dashes[] = "-----", begin_mark[] = "-----BEGIN ", end_mark[] = "-----END ";
static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/* --- characters and marks ------------------------------------------------------------------- */

/* What is not ASCII is a byte-order mark, a no-break space or the like. If it has replaced a
 * character of the data, the data has a wrong length. */
static bool is_blank(char c)
{
    return (unsigned char)c <= ' ' || (unsigned char)c > '~';
}

static bool is_line_end(const char *at)
{
    return at[0] == '\n' || (at[0] == '\r' && at[1] != '\n');
}

static bool starts(const char *at, const char *mark)
{
    return at[0] == mark[0] && str_starts(at, mark);
}

/* A certificate or a key in DER begins with a long sequence, in which another one or a version
 * comes first. A byte of the length is missing if it was 0. */
static bool starts_der(const char *at)
{
    if (!starts(at, "\x30\x82") || at[2] == '\0' || at[3] == '\0') {
        return false;
    }
    return starts(at + 3, "\x30\x82") || starts(at + 4, "\x30\x82") || starts(at + 4, "\x30\x81");
}

/* @at is behind "BEGIN " or "END ". Returns the place behind the closing dashes, or NULL. */
static const char *read_label(const char *at, char *label, size_t size)
{
    size_t length = strspn(at, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 .#");
    if (length == 0 || length >= size || !starts(at + length, dashes)) {
        label[0] = '\0';
        return NULL;
    }
    memcpy(label, at, length);
    label[length] = '\0';
    return at + length + strlen(dashes);
}

static const char *next_mark(const char *at)
{
    while (*at != '\0' && !starts(at, begin_mark) && !starts(at, end_mark)) {
        at++;
    }
    return at;
}

/* --- the body ------------------------------------------------------------------------------- */

/* An encrypted key of the old kind has lines such as "Proc-Type: 4,ENCRYPTED" before its data.
 * Takes the next one from *at, and returns its size, or 0. */
static size_t take_header(const char **at, const char *end, const char **header_out)
{
    const char *from = *at;
    while (from < end && is_blank(*from)) {
        from++;
    }
    if (from == end || (!starts(from, "Proc-Type:") && !starts(from, "DEK-Info:"))) {
        return 0;
    }
    size_t size = strcspn(from, "\r\n"), left = (size_t)(end - from);
    size = size < left ? size : left;
    *header_out = from;
    *at = from + size;
    return size;
}

static const char *damage_of_body(const char *at, const char *end)
{
    const char *header;
    size_t digits = 0, padding = 0;
    while (take_header(&at, end, &header) > 0) {
    }
    for (; at < end; at++) {
        if (is_blank(*at)) {
            continue;
        }
        if (*at != '=' && (padding > 0 || strchr(alphabet, *at) == NULL)) {
            return "has characters that do not belong into it";
        }
        padding += *at == '=';
        digits++;
    }
    if (digits == 0) {
        return "is empty";
    }
    return digits % 4 != 0 || padding > 2 ? "has lost or gained characters" : NULL;
}

static bool has_line_of_its_own(const char *behind)
{
    behind += strspn(behind, " \t\r");
    return *behind == '\n' || *behind == '\0';
}

/* --- blocks --------------------------------------------------------------------------------- */

/* Reads the block whose first mark is at out->text. Returns whether an end mark belongs to it. */
static bool read_block(struct pem_block *out)
{
    char closing[sizeof(out->label)];
    const char *label = out->text + strlen(begin_mark);
    const char *body = read_label(label, out->label, sizeof(out->label));
    const char *mark = next_mark(body != NULL ? body : label);
    if (!starts(mark, end_mark)) {
        const char *line = mark; /* what stands before the next mark may make it a comment */
        while (line > label && !is_line_end(line - 1)) {
            line--;
        }
        out->size = (size_t)((line > label && *mark != '\0' ? line : mark) - out->text);
        out->damage = "is cut off before its END line";
        return false;
    }
    const char *end = read_label(mark + strlen(end_mark), closing, sizeof(closing));
    out->size = (size_t)((end != NULL ? end : mark + strlen(end_mark)) - out->text);
    if (body == NULL || end == NULL || strcmp(closing, out->label) != 0) {
        out->damage = "has a BEGIN or END line that is damaged";
        return true;
    }
    out->body = body;
    out->body_size = (size_t)(mark - body);
    out->damage = damage_of_body(body, mark);
    if (!has_line_of_its_own(end)) {
        out->flaw = "has no line end after its END line";
    } else if (!has_line_of_its_own(body) || mark[-1] != '\n') {
        out->flaw = "has lost its line ends, or is indented";
    }
    return true;
}

static void advance(struct pem_blocks *blocks, size_t size)
{
    for (; size > 0; size--) {
        blocks->line_ends += is_line_end(blocks->at++);
    }
}

/* What stands before a mark in its line. */
enum lead { LEAD_NOTHING, LEAD_BLANKS, LEAD_COMMENT_SIGN, LEAD_TEXT };

static enum lead lead_after(enum lead lead, const char *at)
{
    if (is_line_end(at)) {
        return LEAD_NOTHING;
    }
    enum lead own = is_blank(*at)              ? LEAD_BLANKS
                    : *at == '#' || *at == ';' ? LEAD_COMMENT_SIGN
                                               : LEAD_TEXT;
    return own > lead ? own : lead;
}

/* Whether a block begins at out->text, or what is left of one. If not, out->size may say how much
 * is to be skipped. A comment may mention one mark or both. */
static bool find_block(enum lead lead, struct pem_block *out)
{
    if (starts(out->text, begin_mark)) {
        bool paired = read_block(out);
        if (lead == LEAD_TEXT && !paired) {
            out->size = 0;
            return false;
        }
        if (lead == LEAD_TEXT && out->size < MENTION_MAX) {
            return false;
        }
        if (lead != LEAD_NOTHING && out->flaw == NULL) {
            out->flaw = "does not begin at the start of a line";
        }
        return lead != LEAD_COMMENT_SIGN;
    }
    if (starts(out->text, end_mark) && lead != LEAD_COMMENT_SIGN) {
        (void)read_label(out->text + strlen(end_mark), out->label, sizeof(out->label));
        out->size = strlen(end_mark);
        out->damage = "has an END line without a BEGIN line";
    } else if (starts_der(out->text)) {
        out->size = (size_t)(next_mark(out->text) - out->text);
        out->damage = "is in the binary form DER";
    }
    return out->damage != NULL;
}

bool pem_blocks_next(struct pem_blocks *blocks, struct pem_block *out)
{
    enum lead lead = blocks->in_line ? LEAD_BLANKS : LEAD_NOTHING;
    if (blocks->count == 0 && starts(blocks->at, "\xef\xbb\xbf")) {
        blocks->at += 3; /* OpenSSL, too, expects a byte-order mark here */
    }
    while (*blocks->at != '\0') {
        *out = (struct pem_block){
            .number = blocks->count + 1, .line = blocks->line_ends + 1, .text = blocks->at};
        bool found = find_block(lead, out);
        if (out->size == 0) {
            lead = lead_after(lead, blocks->at);
            advance(blocks, 1);
            continue;
        }
        advance(blocks, out->size);
        blocks->in_line = !is_line_end(blocks->at - 1);
        lead = blocks->in_line ? LEAD_BLANKS : LEAD_NOTHING;
        if (found) {
            blocks->count++;
            return true;
        }
    }
    return false;
}

/* --- writing -------------------------------------------------------------------------------- */

static void append_body(const char *at, const char *end, struct buf *out)
{
    const char *header = NULL;
    size_t column = 0;
    for (size_t size; (size = take_header(&at, end, &header)) > 0;) {
        (void)buf_printf(out, "%.*s\n", (int)size, header);
    }
    (void)buf_append_str(out, header != NULL ? "\n" : "");
    for (; at < end; at++) {
        if (is_blank(*at)) {
            continue;
        }
        if (column++ == LINE_WIDTH) {
            (void)buf_append_str(out, "\n");
            column = 1;
        }
        (void)buf_append(out, at, 1);
    }
}

/* What OpenSSL calls a trusted certificate is an ordinary one with an appendix. */
void pem_blocks_append(const struct pem_block *block, struct buf *out)
{
    if (block->damage != NULL) {
        (void)buf_printf(out, "%.*s\n", (int)block->size, block->text);
        return;
    }
    const char *label =
        strcmp(block->label, "TRUSTED CERTIFICATE") == 0 ? "CERTIFICATE" : block->label;
    (void)buf_printf(out, "%s%s%s\n", begin_mark, label, dashes);
    append_body(block->body, block->body + block->body_size, out);
    (void)buf_printf(out, "\n%s%s%s\n", end_mark, label, dashes);
}

void pem_blocks_string(char *data, size_t size)
{
    char *to = data;
    for (size_t i = 0; i < size; i++) {
        if (data[i] != '\0') {
            *to++ = data[i];
        }
    }
    *to = '\0';
}
