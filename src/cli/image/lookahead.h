/* Reads the beginning of a source ahead, to find out whether it fills a piece of a stream. The
 * readers then get all of the data, from its first byte on. */
#ifndef CLI_IMAGE_LOOKAHEAD_H
#define CLI_IMAGE_LOOKAHEAD_H

#include "cli/image/source.h"
#include "tessera/base/buf.h"

/* Set only `s`, and free `ahead` afterwards. */
struct lookahead {
    struct source *s;
    struct buf ahead;
    size_t given;
    bool ended;
    bool is_undecided; /* it is not known to fill a piece */
    int error;
};

/* Reads up to one piece. If it @hurries, it may stop earlier, and can be called again. */
void lookahead_fill(struct lookahead *r, bool hurries);
/* These two return the next bytes as source_read_body does. @arg: the lookahead. */
long lookahead_read(void *arg, void *data, size_t size);
/* TSR_EEOF: the data has turned out to be less than a piece, and lookahead_read has all of it. */
long lookahead_read_for_stream(void *arg, void *data, size_t size);

#endif
