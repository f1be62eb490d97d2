/* Collects an XML document, whose size the caller limits, and reports its elements when it ends.
 * Names lose their prefixes, which need not be declared. A document that defines entities or refers
 * to a document type outside itself is refused.
 *
 * Lifetime: xml_begin, xml_write, and then xml_end or xml_free. */
#ifndef ARCHIVE_XML_H
#define ARCHIVE_XML_H

#include <iconv.h>
#include <stdbool.h>

#include "tessera/base/buf.h"

enum { XML_VALUE_MAX = 1024, XML_TEXT_MAX = 128, XML_TROUBLE_MAX = 200 };

struct xml;
/* @text: the beginning of the element's text, if it has no children. */
struct xml_events {
    void (*on_open)(void *arg, const char *element, struct xml *x);
    void (*on_close)(void *arg, const char *element, const char *text);
    void *arg;
};

struct xml {
    struct xml_events events;
    struct buf input;
    struct XML_ParserStruct *parser;
    size_t allocated;   /* by the parser, in all */
    size_t blank_lines; /* before the document, which the parser does not see */
    bool wide, marked;  /* whether it is in UTF-16, and whether it has UTF-8's byte order mark */
    char encoding[48];  /* the declared one if it needs converting, or "" */
    iconv_t converter;  /* NULL if none is needed, or the system has none */
    const char **attributes;
    size_t text_size;
    char text[XML_TEXT_MAX];
    char trouble[XML_TROUBLE_MAX];
};

void xml_begin(struct xml *x, struct xml_events events);
void xml_write(struct xml *x, const void *data, size_t size);
/* NULL if the document was whole and well-formed. Otherwise what is wrong with it, as the rest of a
 * sentence about it, which lasts until the next xml_begin. */
const char *xml_end(struct xml *x);
/* Abandons the document. @x may also be zeros, or have ended. */
void xml_free(struct xml *x);
/* Inside on_open: the value in UTF-8, or "". */
const char *xml_attribute(struct xml *x, const char *name);
/* Inside on_open: turns a short @value back into the bytes of the document's own encoding. False if
 * that is Unicode, or if they do not fit. */
bool xml_as_written(const struct xml *x, const char *value, char out[XML_VALUE_MAX]);

#endif
