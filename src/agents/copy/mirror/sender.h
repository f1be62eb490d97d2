/* Supplies the chunks that this cluster lacks of one image of the source. It fetches several at a
 * time, and takes them out of the spool when they have been sent. */
#ifndef AGENTS_COPY_MIRROR_SENDER_H
#define AGENTS_COPY_MIRROR_SENDER_H

#include "agents/copy/mirror/gather.h"
#include "tessera/client/missing_chunks.h"

enum { SENDER_WINDOW = 16 << 20 };

struct sender {
    struct missing_chunks transfer; /* for the calls of client/missing_chunks.h */
    bool keeps_spool;               /* the caller takes the chunks out of the spool itself */
    /* private */
    struct gather *gather;
    char *window;
    size_t room, size;
    uint64_t offset;
    bool is_current; /* the window was read for the present choice */
};

/* It fetches the chosen chunks among @window_bytes of the image at once. */
void sender_open(struct sender *s, struct site_link *here, struct gather *gather,
                 size_t window_bytes);
/* @status is that of the transfer, and is returned. */
int sender_close(struct sender *s, int status);

#endif
