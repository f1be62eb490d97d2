/* expat always gets UTF-8: archive/text.c converts UTF-16, and iconv whatever else the declaration
 * names. So a descriptor is still read after an editor has saved it as UTF-16, or as UTF-8 with a
 * byte order mark, without changing its declaration. */
#include "archive/xml.h"

#include <errno.h>
#include <expat.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "tessera/base/str.h"

#define SPACE " \t\r\n"

enum {
    MEMORY_MAX = 64 << 20,
    BLOCK_OVERHEAD = 16,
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
    if (encoding != NULL && strncasecmp(encoding, "utf", 3) != 0 &&
        x->input.encoding == TEXT_BYTES) {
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

bool xml_as_written(const struct xml *x, const char *value, char out[XML_PIECE])
{
    char bytes[GROWTH_MAX * XML_PIECE] = "", *to = bytes, *from = (char *)(uintptr_t)value;
    size_t left = strlen(value), room = sizeof(bytes) - 1;
    iconv_t back =
        x->converter != NULL && left < XML_PIECE ? open_converter(x->encoding, "UTF-8") : NULL;
    if (back == NULL) {
        return false;
    }
    bool whole = iconv(back, &from, &left, &to, &room) != (size_t)-1 &&
                 iconv(back, NULL, NULL, &to, &room) != (size_t)-1;
    (void)iconv_close(back);
    (void)str_copy(out, XML_PIECE, bytes);
    return whole && strlen(bytes) < XML_PIECE;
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
               line, x->converter != NULL ? x->encoding : "UTF-8");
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

/* A character that the piece cuts in two stays for the next one. */
static void convert_piece(struct xml *x, bool last)
{
    char text[GROWTH_MAX * XML_PIECE + 1], *to = text, *from = x->piece;
    size_t room = sizeof(text) - 1;
    bool failed = iconv(x->converter, &from, &x->piece_size, &to, &room) == (size_t)-1;
    if (failed && (errno != EINVAL || last || from == x->piece)) {
        *to++ = '\xff'; /* is never UTF-8, so expat stops here and knows the line */
        x->piece_size = 0;
    }
    memmove(x->piece, from, x->piece_size);
    parse(x, text, (size_t)(to - text), last);
}

static void pass_piece(struct xml *x, bool last)
{
    if (x->converter != NULL) {
        convert_piece(x, last);
        return;
    }
    parse(x, x->piece, x->piece_size, last);
    x->piece_size = 0;
}

/* The first piece ends with the first tag, because a declaration changes how the rest is read. */
static void take(void *arg, char c)
{
    struct xml *x = arg;
    if (x->place == XML_BEFORE && strchr(SPACE, c) != NULL) {
        x->blank_lines += c == '\n';
        return;
    }
    bool ends_first_tag = x->place != XML_REST && c == '>';
    x->place = ends_first_tag || x->place == XML_REST ? XML_REST : XML_IN_FIRST_TAG;
    x->piece[x->piece_size++] = c;
    if (ends_first_tag || x->piece_size == XML_PIECE) {
        pass_piece(x, false);
    }
}

void xml_begin(struct xml *x, struct xml_events events)
{
    static const XML_Memory_Handling_Suite memory = {limited_malloc, limited_realloc, free};
    *x = (struct xml){.events = events, .input = {.take = take, .arg = x}};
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
    if (x->trouble[0] == 0) {
        text_write(&x->input, data, size);
    }
}

const char *xml_end(struct xml *x)
{
    text_end(&x->input);
    pass_piece(x, true);
    xml_free(x);
    return x->trouble[0] != 0 ? x->trouble : NULL;
}

void xml_free(struct xml *x)
{
    XML_ParserFree(x->parser);
    if (x->converter != NULL) {
        (void)iconv_close(x->converter);
    }
    x->parser = NULL;
    x->converter = NULL;
}
