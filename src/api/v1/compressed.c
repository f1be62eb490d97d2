/* GET /v1/images/{}/compressed: a range of an image's data as one zstd frame, for slow links. A
 * mirror that knows encoded chunks (sys/chunk_codec.h) gets plain bytes if they would not shrink.
 *
 * It has the rights of a download. The caller names a place in an image and never a digest, so it
 * cannot ask about the chunks of others. The range is collected in memory, so a host serves only a
 * few such requests at a time, and keeps most of these slots for administrators. A reply that the
 * client does not take at once moves to a file, and gives up its slot. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "api/image/face.h"
#include "api/image/sender.h"
#include "api/v1/mirror.h"
#include "api/v1/form.h"
#include "image/download.h"
#include "replica/spill.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/sys/chunk_codec.h"
#include "tessera/sys/compress.h"

enum { RANGE_MAX = 4 * 1024 * 1024, SLOTS_OF_ADMINS = 16, SLOTS_OF_USERS = 4, AT_ONCE_MS = 50 };

struct packing {
    struct api_req *r; /* NULL: the client is gone */
    struct replica_ctx *replica;
    atomic_int *slots; /* NULL: it has given up its slot */
    struct image_download *download;
    char *plain, *packed;
    size_t size, got, packed_size;
    struct work work;
    bool working; /* the pool has it */
    bool may_stay_plain;
    int status;
    struct timer timer;
    struct spill spill;
    size_t owed; /* bytes at the end of the file, which are still to be written */
};

static atomic_int *slot_take(const struct caller *caller)
{
    static atomic_int of_admins, of_users;
    bool admin = caller_is_admin(caller);
    atomic_int *slots = admin ? &of_admins : &of_users;
    if (atomic_fetch_add(slots, 1) < (admin ? SLOTS_OF_ADMINS : SLOTS_OF_USERS)) {
        return slots;
    }
    (void)atomic_fetch_sub(slots, 1);
    return NULL;
}

static void slot_release(struct packing *p)
{
    if (p->slots != NULL) {
        (void)atomic_fetch_sub(p->slots, 1);
    }
    free(p->plain);
    free(p->packed);
    p->plain = p->packed = NULL;
    p->slots = NULL;
}

static void file_closed(void *arg, int status)
{
    (void)status;
    free(arg);
}

static void packing_free(struct packing *p)
{
    slot_release(p);
    if (p->spill.file != NULL) {
        spill_take(&p->spill, p->replica, NULL, file_closed, p);
    } else {
        free(p);
    }
}

/* Detaches the state from its request. */
static void packing_stop(struct api_req *r)
{
    struct packing *p = r->state;
    r->state = NULL;
    r->on_dead = NULL;
    p->r = NULL;
    timer_stop(&p->timer);
    if (p->download != NULL) {
        image_download_close(p->download);
    }
    if (!p->working) {
        packing_free(p);
    }
}

static void written(struct http_req *http, int status)
{
    struct api_req *r = http_data(http);
    struct packing *p = r->state;
    if (status != 0 || p == NULL) {
        return; /* the abort callback follows */
    }
    size_t owed = p->owed;
    p->owed = 0;
    if (owed > 0) {
        http_write_file(http, fs_fd(p->replica->spill.fs, p->spill.file),
                        (int64_t)(p->spill.size - owed), owed, written);
        return;
    }
    packing_stop(r);
    http_end(http);
    api_replied(r);
}

static void moved(void *arg, int status)
{
    struct packing *p = arg;
    p->working = false;
    if (p->r == NULL) {
        packing_free(p);
    } else if (status == 0 && http_write_shorten(p->r->http, &p->owed) == 0) {
        slot_release(p);
    }
}

static void client_is_slow(struct timer *timer)
{
    struct packing *p = container_of(timer, struct packing, timer);
    bool plain = p->packed == NULL;
    p->working = true;
    spill_add(&p->spill, p->replica, plain ? p->plain : p->packed, plain ? p->size : p->packed_size,
              moved, p);
}

static void reply(struct packing *p, const char *type, const void *body, size_t size)
{
    api_set_stale(p->r);
    http_begin(p->r->http, 200, type, (int64_t)size);
    http_write(p->r->http, body, size, written);
    if (p->replica->spill.fs != NULL) {
        timer_start(&p->timer, AT_ONCE_MS);
    }
}

static void pack(struct work *work)
{
    struct packing *p = container_of(work, struct packing, work);
    if (p->packed == NULL && p->may_stay_plain) {
        p->packed = chunk_codec_pack_new(p->plain, p->size, &p->packed_size);
    } else if (p->packed == NULL) {
        p->status = compress_frame(p->plain, p->size, &p->packed, &p->packed_size);
    }
    if (p->packed != NULL) {
        free(p->plain);
        p->plain = NULL;
    }
}

static void packed(struct work *work)
{
    struct packing *p = container_of(work, struct packing, work);
    struct api_req *r = p->r;
    int status = p->status;
    p->working = false;
    if (r == NULL) {
        packing_free(p);
    } else if (status != 0) {
        packing_stop(r);
        api_error(r, status, NULL);
    } else if (p->packed == NULL) {
        reply(p, "application/octet-stream", p->plain, p->size);
    } else {
        reply(p, "application/zstd", p->packed, p->packed_size);
    }
}

static void take_piece(void *arg, int status, const struct replica_piece *piece)
{
    struct packing *p = arg;
    struct api_req *r = p->r;
    if (status != 0) {
        packing_stop(r);
        api_errorf(r, TSR_EUNAVAILABLE, "The data of this image cannot be read at present.");
        return;
    }
    if (piece->size > 0) {
        tsr_assert(piece->size <= p->size - p->got);
        if (piece->frame_size > 0) {
            tsr_assert(piece->size == p->size);
            p->packed = p->plain;
            p->plain = NULL;
            p->packed_size = piece->frame_size;
            memcpy(p->packed, piece->frame, p->packed_size);
        } else {
            memcpy(p->plain + p->got, piece->data, piece->size);
        }
        p->got += piece->size;
        image_download_next(p->download, take_piece, p);
        return;
    }
    tsr_assert(p->got == p->size);
    image_download_close(p->download);
    p->download = NULL;
    p->working = true;
    p->work = (struct work){.loop = r->o->loop, .run = pack, .done = packed};
    pool_submit(r->o->image->replica->cpu_pool, &p->work);
}

static void opened(void *arg, int status, const struct image_download_info *info,
                   const struct err *err)
{
    struct packing *p = arg;
    struct api_req *r = p->r;
    (void)info;
    if (status == 0) {
        image_download_next(p->download, take_piece, p);
        return;
    }
    struct err why = *err;
    packing_stop(r);
    if (status == TSR_ENOENT && r->stale) {
        api_errorf(r, TSR_ENOQUORUM, "This host cannot tell at present which hosts have the data.");
    } else {
        api_error(r, status, &why);
    }
}

static void packing_start(struct api_req *r, const json_t *record, const char *range,
                          const struct image_download_info *info)
{
    size_t size = (size_t)info->length, chunk_bytes = r->o->image->replica->chunk_bytes;
    atomic_int *slots = slot_take(&r->caller);
    if (slots == NULL) {
        api_errorf(r, TSR_EBUSY, "This host is compressing as much data as it can.");
        return;
    }
    struct packing *p = tsr_need(calloc(1, sizeof(*p)));
    *p = (struct packing){.r = r,
                          .replica = r->o->image->replica,
                          .slots = slots,
                          .plain = malloc(size),
                          .size = size,
                          .may_stay_plain = sender_client_decodes(r)};
    timer_init(&p->timer, r->o->loop, client_is_slow);
    int rv = p->plain == NULL ? TSR_ENOMEM
                              : image_download_open(r->o->image, &r->caller, record, range, false,
                                                    opened, p, &p->download);
    if (rv != 0) {
        packing_free(p);
        api_error(r, rv, NULL);
        return;
    }
    download_no_files(p->download);
    if ((size_t)info->offset % chunk_bytes == 0 && size <= chunk_bytes) {
        download_with_frames(p->download);
    }
    r->state = p;
    r->on_dead = packing_stop;
}

static void compressed_get(struct api_req *r)
{
    const char *range = http_header(r->http, "Range");
    struct image_download_info info;
    struct err err = {0};
    json_auto_t *record = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = image_read(r, view, r->args[0], ACT_DOWNLOAD, &record, &err);
    meta_view_close(view);
    json_auto_t *asked = rv == 0 ? form_asked_record(r, record) : NULL;
    if (rv == 0 && asked == NULL) {
        return;
    }
    if (rv == 0) {
        rv = image_download_plan(&r->caller, asked, range, &info, &err);
    }
    if (rv != 0) {
        api_error(r, rv, &err);
    } else if (info.empty && r->stale) {
        api_errorf(r, TSR_ENOQUORUM,
                   "This host cannot tell at present whether the image has data.");
    } else if (info.length == 0) {
        api_empty(r, 204);
    } else if (info.length > RANGE_MAX) {
        api_errorf(r, TSR_EINVAL, "The header Range must name at most %d bytes.", RANGE_MAX);
    } else {
        api_image_note_given(r, record);
        packing_start(r, asked, range, &info);
    }
}

const struct api_route api_compressed_routes[] = {
    {HTTP_METHOD_GET, "/v1/images/{}/compressed", compressed_get, API_READ | API_NO_BODY},
    {0},
};
