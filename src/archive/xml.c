#include "archive/xml.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"

#define SPACE " \t\r\n"

static const char *local_part(const char *name, size_t size)
{
    const char *colon = memrchr(name, ':', size);
    return colon != NULL ? colon + 1 : name;
}

/* Writes what the reference at @at stands for, which is never longer. Returns its length, or 0. */
static size_t resolve(const char *at, char **out)
{
    static const char *const names[] = {"&lt;", "&gt;", "&amp;", "&quot;", "&apos;"};
    for (size_t n = 0; n < array_len(names); n++) {
        if (strncmp(at, names[n], strlen(names[n])) == 0) {
            *(*out)++ = "<>&\"'"[n];
            return strlen(names[n]);
        }
    }
    if (at[1] != '#') {
        return 0;
    }
    char *end;
    unsigned long c = at[2] == 'x' ? strtoul(at + 3, &end, 16) : strtoul(at + 2, &end, 10);
    if (*end != ';' || c == 0 || c > 0x10ffff) {
        return 0;
    }
    *out += text_encode((uint32_t)c, *out);
    return (size_t)(end + 1 - at);
}

static const char *decode(struct xml *x, const char *at, const char *end)
{
    char *out = x->value;
    while (at < end) {
        size_t size = *at == '&' ? resolve(at, &out) : 0;
        if (size == 0) {
            *out++ = *at++;
        }
        at += size;
    }
    *out = 0;
    return x->value;
}

const char *xml_attribute(struct xml *x, const char *name)
{
    for (const char *at = x->tag + x->attributes_at;;) {
        at += strspn(at, SPACE);
        const char *open = at + strcspn(at, "\"'");
        const char *close = *open != 0 ? strchr(open + 1, *open) : NULL;
        if (close == NULL) {
            x->malformed = x->malformed || x->tag_cut;
            return "";
        }
        const char *end = at + strcspn(at, SPACE "=\"'");
        const char *local = local_part(at, (size_t)(end - at));
        if ((size_t)(end - local) == strlen(name) && memcmp(local, name, strlen(name)) == 0 &&
            strncmp(at, "xmlns:", 6) != 0) {
            return decode(x, open + 1, close);
        }
        at = close + 1;
    }
}

static void end_tag(struct xml *x)
{
    bool closes = x->tag[0] == '/', empty = x->recent[1] == '/';
    char *name = x->tag + closes;
    size_t size = strcspn(name, SPACE "/");
    if (x->tag[0] == '!') { /* a document type */
        x->malformed = x->malformed || strchr(x->tag, '[') != NULL;
        return;
    }
    if (size == 0 || (closes && x->depth == 0)) {
        x->malformed = true;
        return;
    }
    x->attributes_at = closes + size + (name[size] != 0);
    name[size] = 0;
    const char *element = local_part(name, size);
    if (!closes) {
        x->roots += x->depth++ == 0;
        x->text_size = 0;
        x->events.on_open(x->events.arg, element, x);
    }
    if (closes || empty) {
        while (x->text_size > 0 && strchr(SPACE, x->text[x->text_size - 1]) != NULL) {
            x->text_size--;
        }
        x->text[x->text_size] = 0;
        x->text_size = 0;
        x->depth--;
        x->events.on_close(x->events.arg, element, x->text);
    }
}

static void take_in_tag(struct xml *x, char c)
{
    if (x->quote == 0 && c == '>') {
        x->state = XML_TEXT;
        end_tag(x);
        return;
    }
    if (c == x->quote) {
        x->quote = 0;
    } else if (x->quote == 0 && (c == '"' || c == '\'')) {
        x->quote = c;
    }
    x->tag_cut = x->tag_size == XML_TAG_MAX - 1;
    if (!x->tag_cut) {
        x->tag[x->tag_size++] = c;
        x->tag[x->tag_size] = 0;
    }
    x->state = x->tag_size == 1 && c == '?'                          ? XML_INSTRUCTION
               : x->tag_size == 3 && strcmp(x->tag, "!--") == 0      ? XML_COMMENT
               : x->tag_size == 8 && strcmp(x->tag, "![CDATA[") == 0 ? XML_CDATA
                                                                     : XML_TAG;
}

static void take_text(struct xml *x, char c)
{
    if (x->text_size < XML_TEXT_MAX - 1 && (x->text_size > 0 || strchr(SPACE, c) == NULL)) {
        x->text[x->text_size++] = c;
    }
}

static void take(void *arg, char c)
{
    struct xml *x = arg;
    bool was_in_tag = x->state == XML_TAG;
    if (x->state == XML_TAG) {
        take_in_tag(x, c);
    } else if (x->state == XML_TEXT && c == '<') {
        x->state = XML_TAG;
        x->tag_size = 0;
        x->tag[0] = 0;
        x->tag_cut = false;
    } else if (x->state == XML_TEXT) {
        take_text(x, c);
    } else if (c == '>') {
        bool ends = x->state == XML_INSTRUCTION
                        ? x->recent[1] == '?'
                        : memcmp(x->recent, x->state == XML_COMMENT ? "--" : "]]", 2) == 0;
        x->state = ends ? XML_TEXT : x->state;
    } else if (x->state == XML_CDATA && c != ']') {
        take_text(x, c);
    }
    x->recent[0] = x->recent[1];
    x->recent[1] = c;
    if (x->state == XML_COMMENT && was_in_tag) { /* the dashes that open it cannot also close it */
        x->recent[1] = 0;
    }
}

void xml_begin(struct xml *x, struct xml_events events)
{
    memset(x, 0, offsetof(struct xml, tag));
    x->events = events;
    x->input = (struct text){.take = take, .arg = x};
}

void xml_write(struct xml *x, const void *data, size_t size)
{
    text_write(&x->input, data, size);
}

bool xml_end(struct xml *x)
{
    text_end(&x->input);
    return !x->malformed && x->state == XML_TEXT && x->depth == 0 && x->roots == 1;
}
