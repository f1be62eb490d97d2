#include "agents/copy/mirror/sender.h"

#include <stdlib.h>

#include "tessera/base/need.h"

static void release_window(struct sender *s)
{
    if (s->is_current && !s->keeps_spool) {
        gather_release(s->gather, s->offset, s->size);
    }
    s->is_current = false;
}

/* A cluster that wants all chunks may still have some, and those need not cross the link. */
static int approve(void *arg, struct chunk_choice *choice, struct err *err)
{
    struct sender *s = arg;
    s->is_current = false;
    return choice->chosen == NULL ? chunks_find_places(s->gather->chunks, err) : 0;
}

static int read_chunk(void *arg, const struct chunk_choice *choice, uint32_t n,
                      const void **data_out, struct err *err)
{
    struct sender *s = arg;
    const struct manifest *m = &s->gather->manifest;
    uint64_t offset = (uint64_t)n * m->chunk_bytes;
    if (!s->is_current || offset >= s->offset + s->size) {
        release_window(s);
        s->offset = offset;
        s->size = m->size - offset < s->room ? (size_t)(m->size - offset) : s->room;
        int rv = gather_read(s->gather, choice, offset, s->size, s->window, err);
        if (rv != 0) {
            return rv;
        }
        s->is_current = true;
    }
    *data_out = s->window + (offset - s->offset);
    return 0;
}

void sender_open(struct sender *s, struct site_link *here, struct gather *gather,
                 size_t window_bytes)
{
    size_t chunk_bytes = gather->manifest.chunk_bytes;
    size_t room = (window_bytes + chunk_bytes - 1) / chunk_bytes * chunk_bytes;
    *s = (struct sender){.transfer = {.link = here,
                                      .manifest = &gather->manifest,
                                      .approve = approve,
                                      .read = read_chunk,
                                      .arg = s},
                         .gather = gather,
                         .window = tsr_need(malloc(room)),
                         .room = room};
}

int sender_close(struct sender *s, int status)
{
    if (status == 0) {
        release_window(s);
    }
    free(s->window);
    return status;
}
