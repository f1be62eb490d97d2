/* Reads heads and framing with llhttp, and makes the checks that it leaves to its users.
 *
 * llhttp gets one line or one run of body data at a time, so it never runs past an event. Each line
 * is checked first, because llhttp 8 accepts input that two readers could understand as different
 * messages: a CR or an LF that stands alone, a folded line, and a chunk whose data is not followed
 * by CR LF (RFC 9112 sections 2.2, 5.2 and 7.1).
 *
 * All strings of a head are in one buffer, one after the other, each 0-terminated. */
#include "http/head.h"

#include <llhttp.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/err.h"
#include "tessera/base/str.h"

enum head_part { PART_NONE, PART_TARGET, PART_NAME, PART_VALUE };

/* What the next byte outside body data belongs to. */
enum place {
    AT_REQUEST_LINE, /* up to the end of the target */
    AT_FIELDS,       /* the rest of the head, or trailers */
    AT_CHUNK_SIZE,
    AT_CHUNK_EXTENSION,
    AT_CHUNK_END, /* the CR LF after a chunk's data */
};

struct http_parse {
    llhttp_t parser;
    int status;    /* of HTTP_EV_BAD */
    bool begun;    /* a message has begun */
    bool has_head; /* and its head is complete */
    bool complete; /* and so is all of it, which the caller does not know yet */
    bool held;     /* the next byte that is offered has been parsed already */
    enum place place;
    uint64_t data_left; /* of the body or the chunk */
    size_t line_bytes;  /* since the last event */
    char last;          /* the last of them */
    enum head_part part;
    struct buf text;
    struct http_head_field *fields;
    size_t field_count;
    struct http_head head;
};

static struct http_parse *self(llhttp_t *parser)
{
    return parser->data;
}

static int bad(struct http_parse *p, int status)
{
    p->status = status;
    return -1;
}

/* --- collecting strings --------------------------------------------------------------------- */

static int message_begin(llhttp_t *parser)
{
    struct http_parse *p = self(parser);
    llhttp_set_lenient_chunked_length(parser, 0);
    p->begun = true;
    p->field_count = 0;
    buf_clear(&p->text);
    p->text.failed = false;
    return 0;
}

static int text_append(struct http_parse *p, const char *at, size_t size)
{
    return buf_append(&p->text, at, size) == 0 ? 0 : bad(p, 500);
}

/* Ends the string of the previous part. */
static int part_end(struct http_parse *p)
{
    if (p->part == PART_VALUE) {
        const struct http_head_field *f = &p->fields[p->field_count - 1];
        while (p->text.size > f->value && strchr(" \t", p->text.data[p->text.size - 1]) != NULL) {
            p->text.size--;
        }
    }
    return p->part == PART_NONE ? 0 : text_append(p, "", 1);
}

static int on_target(llhttp_t *parser, const char *at, size_t size)
{
    struct http_parse *p = self(parser);
    p->part = PART_TARGET;
    return text_append(p, at, size);
}

static int on_target_end(llhttp_t *parser)
{
    self(parser)->place = AT_FIELDS;
    return 0;
}

static int on_name(llhttp_t *parser, const char *at, size_t size)
{
    struct http_parse *p = self(parser);
    if (p->has_head) {
        return 0; /* a trailer */
    }
    if (p->part != PART_NAME) {
        if (part_end(p) != 0) {
            return -1;
        }
        if (p->field_count == HTTP_HEADERS_MAX) {
            return bad(p, 431);
        }
        p->part = PART_NAME;
        p->fields[p->field_count].name = (uint32_t)p->text.size;
        p->fields[p->field_count].value = 0;
        p->field_count++;
    }
    return text_append(p, at, size);
}

static int on_value(llhttp_t *parser, const char *at, size_t size)
{
    struct http_parse *p = self(parser);
    if (p->has_head) {
        return 0;
    }
    if (p->part != PART_VALUE) {
        if (part_end(p) != 0) {
            return -1;
        }
        p->part = PART_VALUE;
        p->fields[p->field_count - 1].value = (uint32_t)p->text.size;
    }
    return text_append(p, at, size);
}

/* --- the finished head ---------------------------------------------------------------------- */

const char *http_head_get(const struct http_head *head, const char *name)
{
    for (size_t i = 0; i < head->field_count; i++) {
        if (str_ieq(head->text + head->fields[i].name, name)) {
            return head->text + head->fields[i].value;
        }
    }
    return NULL;
}

static size_t count_of(const struct http_head *head, const char *name)
{
    size_t count = 0;
    for (size_t i = 0; i < head->field_count; i++) {
        count += str_ieq(head->text + head->fields[i].name, name);
    }
    return count;
}

/* RFC 9112 section 5.1: with white space before the colon, two readers could see two different
 * fields. */
static bool names_valid(const struct http_head *head)
{
    for (size_t i = 0; i < head->field_count; i++) {
        const char *name = head->text + head->fields[i].name;
        if (*name == 0 || strpbrk(name, " \t") != NULL) {
            return false;
        }
    }
    return true;
}

/* RFC 9112 section 3.2: origin form; absolute form becomes origin form; "*" for OPTIONS. */
static bool target_normalize(struct http_head *head, char *target)
{
    char *fragment = strchr(target, '#');
    if (fragment != NULL) {
        *fragment = 0;
    }
    head->target = target;
    if (target[0] == '/') {
        return true;
    }
    if (strcmp(target, "*") == 0) {
        return strcmp(head->method, "OPTIONS") == 0;
    }
    size_t skip = strncasecmp(target, "http://", 7) == 0    ? 7
                  : strncasecmp(target, "https://", 8) == 0 ? 8
                                                            : 0;
    size_t size = strcspn(target + skip, "/?");
    if (skip == 0 || size == 0) {
        return false;
    }
    for (size_t i = skip; i < skip + size; i++) {
        if ((unsigned char)target[i] > 0x7f) {
            return false;
        }
    }
    /* Moves the authority to the front, so that a 0 fits between it and the path. */
    char *rest = target + skip + size; /* skip >= 7: there is room for a slash before it */
    memmove(target, target + skip, size);
    target[size] = 0;
    head->authority = target;
    if (*rest == '/') {
        head->target = rest;
    } else {
        head->target = rest - 1;
        head->target[0] = '/';
    }
    return true;
}

/* RFC 9112 sections 3.2, 6.1 and 6.3. The parser has already refused a repeated Content-Length. */
static int head_check(struct http_parse *p, struct http_head *head)
{
    const char *coding = http_head_get(head, "transfer-encoding");
    if (p->parser.http_major != 1) {
        return 505;
    }
    if (p->parser.method == HTTP_CONNECT) {
        return 501;
    }
    if (!names_valid(head)) {
        return 400;
    }
    if (coding != NULL && (!head->chunked || count_of(head, "transfer-encoding") != 1 ||
                           head->minor == 0 || count_of(head, "content-length") != 0)) {
        return 400;
    }
    if (coding != NULL && !str_ieq(coding, "chunked")) {
        return 501;
    }
    if (count_of(head, "host") > 1 || (head->minor > 0 && count_of(head, "host") == 0)) {
        return 400;
    }
    if (!head->chunked && (p->parser.flags & F_CONTENT_LENGTH) != 0 &&
        p->parser.content_length > INT64_MAX) {
        return 400;
    }
    const char *expect = http_head_get(head, "expect");
    if (expect != NULL && expect[0] != 0 && !str_ieq(expect, "100-continue")) {
        return 417;
    }
    return 0;
}

static int reply_check(const struct http_parse *p, struct http_head *head)
{
    head->status = p->parser.status_code;
    bool sized = (p->parser.flags & F_CONTENT_LENGTH) != 0
                     ? p->parser.content_length <= INT64_MAX
                     : head->status == 100 || head->status == 204 || head->status == 304;
    return sized && (head->status == 100 || head->status >= 200) && names_valid(head) &&
                   count_of(head, "transfer-encoding") == 0
               ? 0
               : 502;
}

static int on_head(llhttp_t *parser)
{
    struct http_parse *p = self(parser);
    struct http_head *head = &p->head;
    if (part_end(p) != 0) {
        return -1;
    }
    /* One more 0 at the end is the value of a field without a value. */
    for (size_t i = 0; i < p->field_count; i++) {
        if (p->fields[i].value == 0) {
            p->fields[i].value = (uint32_t)p->text.size;
        }
    }
    if (text_append(p, "", 1) != 0) {
        return -1;
    }
    p->has_head = true;
    parser->upgrade = 0; /* no other protocol is spoken here */
    head->text = p->text.data;
    head->fields = p->fields;
    head->field_count = p->field_count;
    head->method = llhttp_method_name((llhttp_method_t)parser->method);
    head->minor = parser->http_minor > 0 ? 1 : 0;
    head->keep_alive = llhttp_should_keep_alive(parser) != 0;
    head->chunked = (parser->flags & F_CHUNKED) != 0;
    head->authority = NULL;
    bool reply = parser->type == HTTP_RESPONSE;
    int status = reply ? reply_check(p, head) : head_check(p, head);
    if (status == 0 && !reply && !target_normalize(head, p->text.data)) {
        status = 400;
    }
    if (status != 0) {
        return bad(p, status);
    }
    bool sized = (parser->flags & F_CONTENT_LENGTH) != 0;
    head->content_length = head->chunked ? -1 : sized ? (int64_t)parser->content_length : 0;
    p->data_left = sized ? parser->content_length : 0;
    p->place = head->chunked ? AT_CHUNK_SIZE : AT_FIELDS;
    return 0;
}

static int on_chunk_head(llhttp_t *parser)
{
    struct http_parse *p = self(parser);
    if (parser->content_length > INT64_MAX) {
        return bad(p, 400);
    }
    p->data_left = parser->content_length;
    p->place = p->data_left > 0 ? AT_CHUNK_END : AT_FIELDS;
    /* All trailers are ignored, but llhttp 9 would refuse one that is named Content-Length. */
    llhttp_set_lenient_chunked_length(parser, p->data_left == 0);
    return 0;
}

static int on_chunk_end(llhttp_t *parser)
{
    self(parser)->place = AT_CHUNK_SIZE;
    return 0;
}

static int on_end(llhttp_t *parser)
{
    self(parser)->complete = true;
    return 0;
}

static const llhttp_settings_t settings = {
    .on_message_begin = message_begin,
    .on_url = on_target,
    .on_url_complete = on_target_end,
    .on_header_field = on_name,
    .on_header_value = on_value,
    .on_headers_complete = on_head,
    .on_chunk_header = on_chunk_head,
    .on_chunk_complete = on_chunk_end,
    .on_message_complete = on_end,
};

/* --- feeding the parser --------------------------------------------------------------------- */

static void await_message(struct http_parse *p)
{
    llhttp_init(&p->parser, HTTP_REQUEST, &settings);
    p->parser.data = p;
    p->parser.lenient_flags = LENIENT_VERSION; /* head_check judges the version */
    p->begun = p->has_head = p->complete = false;
    p->place = AT_REQUEST_LINE;
    p->part = PART_NONE;
    p->line_bytes = 0;
}

static void feed(struct http_parse *p, const char *data, size_t size)
{
    if (p->status == 0 && size > 0 && llhttp_execute(&p->parser, data, size) != HPE_OK &&
        p->status == 0) {
        p->status = 400;
    }
}

/* Clients such as curl send a query in UTF-8 as it was typed. llhttp 9 refuses bytes beyond ASCII,
 * so they go straight into the target. */
static void feed_request_line(struct http_parse *p, const char *data, size_t size)
{
    size_t fed = 0;
    for (size_t i = 0; i < size; i++) {
        if ((unsigned char)data[i] > 0x7f) {
            feed(p, data + fed, i - fed);
            fed = i;
            if (p->place == AT_REQUEST_LINE && p->part == PART_TARGET) {
                (void)text_append(p, data + fed++, 1);
            }
        }
    }
    feed(p, data + fed, size - fed);
}

/* Extensions must be ignored (RFC 9112 section 7.1.1). llhttp refuses some valid ones, so it gets
 * only the size and the end of the line. */
static void feed_chunk_line(struct http_parse *p, const char *data, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (data[i] == ';' || data[i] == ' ') {
            p->place = AT_CHUNK_EXTENSION;
        } else if (p->place == AT_CHUNK_SIZE || data[i] == '\r' || data[i] == '\n') {
            feed(p, data + i, 1);
        }
    }
}

/* @data is a line or a part of one. CR and LF come only as a pair, no line begins with a blank, and
 * nothing else follows a chunk's data. */
static bool line_valid(const struct http_parse *p, const char *data, size_t size)
{
    if ((p->last == '\r') != (data[0] == '\n')) {
        return false;
    }
    if (p->last == '\n' &&
        (data[0] == ' ' || data[0] == '\t' || (p->place == AT_CHUNK_END && data[0] != '\r'))) {
        return false;
    }
    const char *cr = memchr(data, '\r', size - 1);
    return size > 1 && data[size - 1] == '\n' ? cr == data + size - 2 : cr == NULL;
}

/* Takes bytes up to the end of a line, and returns how many. */
static size_t take_line(struct http_parse *p, const char *data, size_t offered)
{
    const char *lf = memchr(data, '\n', offered);
    size_t size = lf != NULL ? (size_t)(lf - data) + 1 : offered;
    p->line_bytes += size;
    if (!line_valid(p, data, size)) {
        p->status = 400;
    } else if (p->line_bytes > HTTP_HEAD_BYTES_MAX) {
        p->status = 431;
    } else if (p->place == AT_REQUEST_LINE) {
        feed_request_line(p, data, size);
    } else if (p->place == AT_CHUNK_SIZE || p->place == AT_CHUNK_EXTENSION) {
        feed_chunk_line(p, data, size);
    } else {
        feed(p, data, size);
    }
    p->last = data[size - 1];
    return size;
}

/* Takes bytes up to the end of the body or the chunk, and returns how many. */
static size_t take_data(struct http_parse *p, const char *data, size_t offered)
{
    size_t size = p->data_left < offered ? (size_t)p->data_left : offered;
    p->data_left -= size;
    feed(p, data, size);
    return size;
}

/* --- calls ---------------------------------------------------------------------------------- */

struct http_parse *http_parse_new(void)
{
    struct http_parse *p = calloc(1, sizeof *p);
    if (p == NULL) {
        return NULL;
    }
    await_message(p);
    buf_init(&p->text);
    return p;
}

struct http_parse *http_parse_new_reply(void)
{
    struct http_parse *p = http_parse_new();
    if (p != NULL) {
        llhttp_init(&p->parser, HTTP_RESPONSE, &settings);
        p->parser.data = p;
        p->place = AT_FIELDS;
    }
    return p;
}

void http_parse_free(struct http_parse *p)
{
    if (p != NULL) {
        buf_free(&p->text);
        free(p->fields);
        free(p);
    }
}

bool http_parse_idle(const struct http_parse *p)
{
    return !p->begun;
}

static bool fields_ready(struct http_parse *p)
{
    if (p->fields == NULL) {
        p->fields = calloc(HTTP_HEADERS_MAX, sizeof *p->fields);
    }
    return p->fields != NULL;
}

enum http_event http_parse_step(struct http_parse *p, const char *data, size_t size,
                                size_t *used_out, const char **body_out, size_t *body_size_out)
{
    tsr_assert(size > 0);
    if (p->status == 0 && !fields_ready(p)) {
        p->status = 500;
    }
    enum http_event event = HTTP_EV_MORE;
    size_t used = p->held ? 1 : 0;
    while (event == HTTP_EV_MORE && used < size && p->status == 0 && !p->complete) {
        if (p->data_left > 0) {
            *body_out = data + used;
            *body_size_out = take_data(p, data + used, size - used);
            used += *body_size_out;
            event = HTTP_EV_BODY;
        } else {
            bool had_head = p->has_head;
            used += take_line(p, data + used, size - used);
            event = p->has_head && !had_head ? HTTP_EV_HEAD : HTTP_EV_MORE;
        }
    }
    if (p->status != 0) {
        event = HTTP_EV_BAD;
    } else if (event != HTTP_EV_MORE) {
        p->line_bytes = 0;
    } else if (p->complete) {
        await_message(p);
        event = HTTP_EV_END;
    }
    p->held = event == HTTP_EV_HEAD || (event == HTTP_EV_BODY && p->complete);
    *used_out = p->held ? used - 1 : used;
    return event;
}

int http_parse_status(const struct http_parse *p)
{
    return p->status;
}

void http_parse_take_head(struct http_parse *p, struct http_head *out)
{
    *out = p->head;
    /* Both allocations go with it; the next head gets new ones. */
    buf_detach(&p->text, NULL);
    p->fields = NULL;
    memset(&p->head, 0, sizeof p->head);
}

void http_head_free(struct http_head *head)
{
    free(head->text);
    free(head->fields);
    memset(head, 0, sizeof *head);
}
