#include "tessera/peer/chunk_reply.h"

#include "tessera/base/assert.h"
#include "tessera/sys/chunk_codec.h"

/* The frame goes back into the chunk's buffer, so a slow receiver holds no further memory. */
static void pack(struct work *work)
{
    struct chunk_reply *r = container_of(work, struct chunk_reply, work);
    r->frame_size = chunk_codec_pack_in_place(r->data, r->size);
}

static void packed(struct work *work)
{
    struct chunk_reply *r = container_of(work, struct chunk_reply, work);
    r->req->reply_is_zstd = r->frame_size > 0;
    r->done(r, (struct peer_bytes){r->data, r->frame_size > 0 ? r->frame_size : r->size});
}

void chunk_reply_prepare(struct chunk_reply *r, struct pool *pool)
{
    if (!r->req->takes_zstd || r->frame_size > 0) {
        packed(&r->work);
        return;
    }
    r->work = (struct work){.loop = r->req->loop, .run = pack, .done = packed};
    pool_submit(pool, &r->work);
}
