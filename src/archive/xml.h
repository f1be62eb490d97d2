/* Reports the elements of an XML document while it streams by, in bounded memory and linear time.
 * Names lose their prefixes. A document that defines entities is refused, and nothing outside the
 * document is read. Pure. */
#ifndef ARCHIVE_XML_H
#define ARCHIVE_XML_H

#include <stdbool.h>

#include "archive/text.h"

enum { XML_TAG_MAX = 1 << 16, XML_TEXT_MAX = 128 };

struct xml;
/* @text: the beginning of the element's text, if it has no children. */
struct xml_events {
    void (*on_open)(void *arg, const char *element, struct xml *x);
    void (*on_close)(void *arg, const char *element, const char *text);
    void *arg;
};

struct xml {
    struct xml_events events;
    struct text input;
    enum { XML_TEXT, XML_TAG, XML_COMMENT, XML_CDATA, XML_INSTRUCTION } state;
    char quote, recent[2]; /* the newest character is last */
    size_t depth, roots, tag_size, text_size, attributes_at;
    bool malformed, tag_cut;
    char tag[XML_TAG_MAX], value[XML_TAG_MAX], text[XML_TEXT_MAX];
};

void xml_begin(struct xml *x, struct xml_events events);
void xml_write(struct xml *x, const void *data, size_t size);
/* Whether the document was whole: it has one root, and every element is closed. */
bool xml_end(struct xml *x);
/* Inside on_open: the value, which lasts until the next call, or "". If the tag was too long to
 * find it, the document counts as malformed. */
const char *xml_attribute(struct xml *x, const char *name);

#endif
