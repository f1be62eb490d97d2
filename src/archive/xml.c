/* expat reads UTF-8 and UTF-16, and iconv converts whatever else the declaration names. expat is
 * told to ignore that name, so a descriptor is still read after an editor has saved it as UTF-16,
 * or as UTF-8 with a byte order mark, without changing its declaration. */
#include "archive/xml.h"

#include <errno.h>
#include <expat.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

#define SPACE " \t\r\n"

enum {
    MEMORY_MAX = 64 << 20,
    BLOCK_OVERHEAD = 16,
    /* An unpatched expat scans an unfinished token again with each slice, so slices are large. */
    SLICE = 1 << 20,
    GROWTH_MAX = 16, /* no encoding turns a byte into more bytes of UTF-8, or the other way round */
};

/* --- memory --------------------------------------------------------------------------------- */

/* expat keeps every open element and every name that it has seen, which can take fifty times the
 * size of the document. Its allocator gets no argument, so this says whose memory it asks for. */
static _Thread_local struct xml *parsing;

/* Freed memory is not counted back, because expat reuses its blocks until it ends. */
static void *limited_realloc(void *block, size_t size)
{
    parsing->allocated += (size < MEMORY_MAX ? size : MEMORY_MAX) + BLOCK_OVERHEAD;
    return parsing->allocated <= MEMORY_MAX ? realloc(block, size) : NULL;
}

static void *limited_malloc(size_t size)
{
    return limited_realloc(NULL, size);
}

/* --- what expat reports --------------------------------------------------------------------- */

__attribute__((format(printf, 2, 3))) static void refuse(struct xml *x, const char *fmt, ...)
{
    if (x->trouble[0] == 0) {
        va_list args;
        va_start(args, fmt);
        (void)vsnprintf(x->trouble, sizeof(x->trouble), fmt, args);
        va_end(args);
    }
}

static const char *local_part(const char *name)
{
    const char *colon = strrchr(name, ':');
    return colon != NULL ? colon + 1 : name;
}

static iconv_t open_converter(const char *to, const char *from)
{
    iconv_t converter = iconv_open(to, from);
    return (intptr_t)converter != -1 ? converter : NULL;
}

/* Programs on Windows declare "utf-16" and then write UTF-8, so for Unicode only the bytes count. A
 * document in an encoding that the system lacks can still be read if it is all ASCII. */
static void on_declaration(void *arg, const char *version, const char *encoding, int standalone)
{
    struct xml *x = arg;
    (void)version;
    (void)standalone;
    if (encoding != NULL && strncasecmp(encoding, "utf", 3) != 0 && !x->wide && !x->marked) {
        (void)str_copy(x->encoding, sizeof(x->encoding), encoding);
        x->converter = open_converter("UTF-8", x->encoding);
    }
}

static void on_document_type(void *arg, const char *name, const char *system_id,
                             const char *public_id, int has_definitions)
{
    struct xml *x = arg;
    (void)name;
    if (has_definitions || system_id != NULL || public_id != NULL) {
        refuse(x, "has a DOCTYPE that %s, which is not allowed",
               has_definitions ? "can define entities" : "refers to another file");
        (void)XML_StopParser(x->parser, XML_FALSE);
    }
}

static void on_start(void *arg, const char *name, const char **attributes)
{
    struct xml *x = arg;
    x->text_size = 0;
    x->attributes = attributes;
    x->events.on_open(x->events.arg, local_part(name), x);
    x->attributes = NULL;
}

static void on_text(void *arg, const char *text, int size)
{
    struct xml *x = arg;
    for (int n = 0; n < size && x->text_size < XML_TEXT_MAX - 1; n++) {
        if (x->text_size > 0 || strchr(SPACE, text[n]) == NULL) {
            x->text[x->text_size++] = text[n];
        }
    }
}

static void on_end(void *arg, const char *name)
{
    struct xml *x = arg;
    while (x->text_size > 0 && strchr(SPACE, x->text[x->text_size - 1]) != NULL) {
        x->text_size--;
    }
    x->text[x->text_size] = 0;
    x->text_size = 0;
    x->events.on_close(x->events.arg, local_part(name), x->text);
}

const char *xml_attribute(struct xml *x, const char *name)
{
    for (const char **pair = x->attributes; pair[0] != NULL; pair += 2) {
        if (strcmp(local_part(pair[0]), name) == 0 && !str_starts(pair[0], "xmlns:")) {
            return pair[1];
        }
    }
    return "";
}

bool xml_as_written(const struct xml *x, const char *value, char out[XML_VALUE_MAX])
{
    char bytes[GROWTH_MAX * XML_VALUE_MAX] = "", *to = bytes, *from = (char *)(uintptr_t)value;
    size_t left = strlen(value), room = sizeof(bytes) - 1;
    iconv_t back =
        x->converter != NULL && left < XML_VALUE_MAX ? open_converter(x->encoding, "UTF-8") : NULL;
    if (back == NULL) {
        return false;
    }
    bool whole = iconv(back, &from, &left, &to, &room) != (size_t)-1 &&
                 iconv(back, NULL, NULL, &to, &room) != (size_t)-1;
    (void)iconv_close(back);
    (void)str_copy(out, XML_VALUE_MAX, bytes);
    return whole && strlen(bytes) < XML_VALUE_MAX;
}

/* --- what expat gets ------------------------------------------------------------------------ */

static size_t current_line(const struct xml *x)
{
#if XML_MAJOR_VERSION > 2 || XML_MINOR_VERSION >= 9 /* which deprecates the other function */
    return x->blank_lines + XML_GetCurrentLineNumber64(x->parser);
#else
    return x->blank_lines + XML_GetCurrentLineNumber(x->parser);
#endif
}

static void explain_error(struct xml *x)
{
    enum XML_Error error = XML_GetErrorCode(x->parser);
    size_t line = current_line(x);
    if (error == XML_ERROR_NO_MEMORY) {
        refuse(x, "needs too much memory");
    } else if (error != XML_ERROR_INVALID_TOKEN) {
        refuse(x, "is not a whole XML document: line %zu: %s", line,
               error == XML_ERROR_NO_ELEMENTS ? "it ends too early" : XML_ErrorString(error));
    } else if (x->encoding[0] != 0 && x->converter == NULL) {
        refuse(x, "has the encoding %s, which this system lacks. Save it as UTF-8", x->encoding);
    } else {
        refuse(x,
               "is not a whole XML document: line %zu: a character is not allowed there, or is "
               "not in the encoding %s",
               line,
               x->converter != NULL ? x->encoding
               : x->wide            ? "UTF-16"
                                    : "UTF-8");
    }
}

static void parse(struct xml *x, const char *text, size_t size, bool last)
{
    parsing = x;
    if (x->trouble[0] == 0 && XML_Parse(x->parser, text, (int)size, last) != XML_STATUS_OK) {
        explain_error(x);
    }
    parsing = NULL;
}

static void parse_converted(struct xml *x, char *from, size_t left)
{
    char_auto_t *text = malloc(SLICE + 1);
    if (text == NULL) {
        refuse(x, "needs too much memory");
    }
    while (text != NULL && left > 0 && x->trouble[0] == 0) {
        char *to = text;
        size_t room = SLICE;
        if (iconv(x->converter, &from, &left, &to, &room) == (size_t)-1 && errno != E2BIG) {
            *to++ = '\xff'; /* is never UTF-8, so expat stops here and knows the line */
            left = 0;
        }
        parse(x, text, (size_t)(to - text), false);
    }
}

/* Removes what real descriptors have although XML forbids it: zeros that pad the file, and white
 * space or several byte order marks before the declaration. Returns the size that is left. */
static size_t drop_padding(struct xml *x, char *text, size_t size)
{
    x->wide = size >= 2 && (text[0] == 0 || text[1] == 0 || (uint8_t)text[0] >= 0xfe);
    x->marked = size >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0;
    size_t width = x->wide ? 2 : 1, kept = 0;
    for (size_t at = x->marked ? 3 : 0; at + width <= size; at += width) {
        const char *unit = text + at;
        int c = (uint8_t)unit[0] | (uint8_t)unit[width - 1];
        bool mark =
            x->wide && (memcmp(unit, "\xff\xfe", 2) == 0 || memcmp(unit, "\xfe\xff", 2) == 0);
        if (kept == 0 && strchr(SPACE, c) != NULL) {
            x->blank_lines += c == '\n';
        } else if (c != 0 && !mark) {
            memmove(text + kept, unit, width);
            kept += width;
        }
    }
    return kept;
}

/* The first tag goes alone, because a declaration changes how the rest is read. */
static void parse_input(struct xml *x)
{
    char *text = x->input.data;
    size_t size = drop_padding(x, text, x->input.size);
    const char *tag_end = size > 0 ? memchr(text, '>', size) : NULL;
    size_t at = tag_end != NULL && !x->wide ? (size_t)(tag_end + 1 - text) : 0;
    parse(x, text, at, false);
    if (x->converter != NULL) {
        parse_converted(x, text + at, size - at);
    } else {
        for (; at < size; at += SLICE) {
            parse(x, text + at, size - at < SLICE ? size - at : SLICE, false);
        }
    }
    parse(x, NULL, 0, true);
}

void xml_begin(struct xml *x, struct xml_events events)
{
    static const XML_Memory_Handling_Suite memory = {limited_malloc, limited_realloc, free};
    *x = (struct xml){.events = events};
    parsing = x;
    x->parser = XML_ParserCreate_MM("UTF-8", &memory, NULL);
    parsing = NULL;
    if (x->parser == NULL) {
        refuse(x, "needs too much memory");
        return;
    }
    XML_SetUserData(x->parser, x);
    XML_SetXmlDeclHandler(x->parser, on_declaration);
    XML_SetStartDoctypeDeclHandler(x->parser, on_document_type);
    XML_SetElementHandler(x->parser, on_start, on_end);
    XML_SetCharacterDataHandler(x->parser, on_text);
}

void xml_write(struct xml *x, const void *data, size_t size)
{
    if (x->trouble[0] == 0 &&
        (x->input.size + size > MEMORY_MAX || buf_append(&x->input, data, size) != 0)) {
        refuse(x, "needs too much memory");
    }
}

const char *xml_end(struct xml *x)
{
    parse_input(x);
    xml_free(x);
    return x->trouble[0] != 0 ? x->trouble : NULL;
}

void xml_free(struct xml *x)
{
    XML_ParserFree(x->parser);
    buf_free(&x->input);
    if (x->converter != NULL) {
        (void)iconv_close(x->converter);
    }
    x->parser = NULL;
    x->converter = NULL;
}
