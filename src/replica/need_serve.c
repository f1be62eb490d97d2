#include "replica/need_serve.h"

#include <stdlib.h>

#include "replica/wire.h"
#include "tessera/base/assert.h"
#include "tessera/chunk/need.h"

struct served_need {
    struct chunk_need need;
    struct chunk_trash_entry entries[WIRE_NEED_MAX];
    uint8_t reply[1 + WIRE_NEED_MAX];
};

static void refuse(struct peer_request *req, int code)
{
    peer_reply(req, code, (struct peer_bytes){0}, (struct peer_bytes){0});
}

static void answer(struct chunk_need *need, int status)
{
    struct served_need *s = container_of(need, struct served_need, need);
    s->reply[0] = need->partial;
    peer_reply(need->arg, status, (struct peer_bytes){s->reply, status == 0 ? 1 + need->count : 0},
               (struct peer_bytes){0});
    free(s);
}

void need_serve(void *chunks, struct peer_request *req)
{
    const uint8_t *head = req->head.data;
    size_t count = req->head.size / WIRE_NEED_ENTRY;
    if (count == 0 || count > WIRE_NEED_MAX || req->head.size % WIRE_NEED_ENTRY != 0) {
        refuse(req, TSR_EPROTO);
        return;
    }
    struct served_need *s = calloc(1, sizeof(*s));
    if (s == NULL) {
        refuse(req, TSR_ENOMEM);
        return;
    }
    for (size_t i = 0; i < count; i++, head += WIRE_NEED_ENTRY) {
        s->entries[i].kind = head[0] == CHUNK_DATA ? CHUNK_DATA : CHUNK_MANIFEST;
        memcpy(s->entries[i].id.bytes, head + 1, sizeof(s->entries[i].id.bytes));
    }
    s->need = (struct chunk_need){.loop = req->loop,
                                  .cb = answer,
                                  .arg = req,
                                  .entries = s->entries,
                                  .count = count,
                                  .answers = s->reply + 1};
    chunk_need(chunks, &s->need);
}
