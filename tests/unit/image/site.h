/* A simulated cluster whose hosts take uploads in pieces, and a client that sends them. */
#ifndef TEST_IMAGE_SITE_H
#define TEST_IMAGE_SITE_H

#include "world.h"

#include "image/pieces/pieces.h"
#include "tessera/image/pieces.h"

enum { PIECE = 4 * TEST_CHUNK, LIFE_MS = 3600 * 1000 };
enum { PACKED = 77 }; /* data of this number begins like a gzip file */

static const char raw_body[] = "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}";

struct site {
    struct world w;
    struct image_ctx ctx[HOSTS + 1]; /* of each host, by id */
    struct pieces_host hosts[HOSTS + 1];
    struct pieces_supervisor *supervisors[HOSTS + 1];
};
static struct site s;

static inline void host_begin(unsigned id)
{
    image_pieces_serve(&s.w.c.services[id], s.w.c.envs[id].chunks, &s.hosts[id]);
    s.ctx[id] = s.w.ctx;
    s.ctx[id].self = id;
    s.ctx[id].replica = &s.w.c.ctx[id];
    s.ctx[id].pieces = &s.hosts[id];
    s.hosts[id].piece_bytes = PIECE + 100; /* rounded to whole chunks */
    s.hosts[id].life_ms = LIFE_MS;
    s.ctx[id].boot[0] = (uint8_t)id;
    check_ok(pieces_supervisor_new(&s.ctx[id], &s.supervisors[id]));
}

static inline void set_true(void *arg)
{
    *(bool *)arg = true;
}

static inline void host_end(unsigned id)
{
    bool closed = false;
    if (s.supervisors[id] == NULL) {
        return;
    }
    pieces_supervisor_close(s.supervisors[id], set_true, &closed);
    virtual_until(&s.w.c.v, &closed);
    pieces_supervisor_free(s.supervisors[id]);
    s.supervisors[id] = NULL;
    image_pieces_serve_end(&s.w.c.services[id]);
}

static inline int site_open(void **state)
{
    (void)state;
    memset(&s, 0, sizeof(s));
    world_open(&s.w);
    for (unsigned id = 1; id <= HOSTS; id++) {
        host_begin(id);
    }
    return 0;
}

static inline int site_close(void **state)
{
    (void)state;
    sim_peers_heal(s.w.c.peers);
    for (unsigned id = 1; id <= HOSTS; id++) {
        host_end(id);
    }
    world_close(&s.w);
    return 0;
}

/* --- a client ------------------------------------------------------------------------------- */

struct upload_ids {
    char image[40], id[40];
    int64_t size;
    bool image_too; /* expires with the upload */
    bool granted;   /* it is a cache's stream */
};

static inline int start_as(const struct caller *caller, struct upload_ids *u, struct err *err)
{
    struct answer a = {0};
    image_pieces_start(&s.ctx[1], caller, u->image, u->size, u->image_too ? 0 : PIECES_KEEP_IMAGE,
                       NULL, answer_cb, &a);
    int rv = world_wait(&s.w, &a);
    (void)snprintf(u->id, sizeof(u->id), "%s", json_str_or(a.result, "id", ""));
    json_decref(a.result);
    if (err != NULL) {
        *err = a.err;
    }
    return rv;
}

/* An upload whose image expires with it. */
static inline void start_own(struct upload_ids *u, int64_t size, const char *image)
{
    world_create(&s.w, image, u->image);
    u->size = size;
    u->image_too = true;
    check_ok(start_as(&s.w.owner, u, NULL));
}

static inline void start(struct upload_ids *u, int64_t size)
{
    world_create(&s.w, raw_body, u->image);
    u->size = size;
    u->image_too = false;
    check_ok(start_as(&s.w.owner, u, NULL));
}

static void (*while_sending)(void); /* between the parts of a body; NULL: nothing */

struct put {
    struct image_piece *p;
    struct answer ready, failed, finished;
    bool paused;
};

static inline void put_drain(void *arg)
{
    ((struct put *)arg)->paused = false;
}

static inline void put_failed(void *arg, int status, const struct err *err)
{
    answer_cb(&((struct put *)arg)->failed, status, NULL, err);
}

static inline void put_ready(void *arg, int status, json_t *result, const struct err *err)
{
    answer_cb(&((struct put *)arg)->ready, status, result, err);
}

/* A body that only has some @parts of the piece (X-Tessera-Data); @at counts the bytes that are
 * sent. Returns the place of the next one, or the end. */
static inline size_t place_of(const char *parts, size_t at)
{
    unsigned from, last;
    int used;
    for (; parts != NULL && sscanf(parts, "%u-%u%n", &from, &last, &used) == 2;
         parts += used + (parts[used] == ',')) {
        if (at <= last - from) {
            return from + at;
        }
        at -= last - from + 1;
    }
    return at;
}

/* Piece @number with the bytes of image @n, @size of them, through @host. @parts: which of them,
 * NULL: all. */
static inline int put_parts(unsigned host, const struct upload_ids *u, uint32_t number, unsigned n,
                            size_t size, const char *parts, struct err *err)
{
    struct put put = {0};
    struct image_piece_options o = {.caller = &s.w.owner,
                                    .id = u->id,
                                    .granted = u->granted,
                                    .number = number,
                                    .data = parts,
                                    .content_length = -1,
                                    .on_ready = put_ready,
                                    .on_drain = put_drain,
                                    .on_fail = put_failed,
                                    .arg = &put};
    image_piece_start(&s.ctx[host], &o, &put.p);
    virtual_until(&s.w.c.v, &put.ready.done);
    struct answer *last = &put.ready;
    uint8_t part[1000];
    for (size_t at = 0; put.ready.status == 0 && at < size && !put.failed.done;) {
        size_t count = size - at < sizeof(part) ? size - at : sizeof(part);
        if (put.paused) {
            check(virtual_step(&s.w.c.v, UINT64_MAX));
            continue;
        }
        for (size_t i = 0; i < count; i++) {
            part[i] = image_byte(n, (uint64_t)number * PIECE + place_of(parts, at + i));
        }
        if (n == PACKED && number == 0 && at == 0) {
            memcpy(part, "\x1f\x8b\x08", 3);
        }
        if (while_sending != NULL) {
            while_sending();
        }
        if (put.failed.done) {
            break;
        }
        put.paused = !image_piece_write(put.p, part, count);
        at += count;
    }
    if (put.failed.done) {
        last = &put.failed;
    } else if (put.ready.status == 0) {
        last = &put.finished;
        image_piece_finish(put.p, answer_cb, last);
        virtual_until(&s.w.c.v, &last->done);
    }
    json_decref(last->result);
    if (err != NULL) {
        *err = last->err;
    }
    return last->status;
}

static inline int put_bytes(unsigned host, const struct upload_ids *u, uint32_t number, unsigned n,
                            size_t size, struct err *err)
{
    return put_parts(host, u, number, n, size, NULL, err);
}

static inline size_t size_of(const struct upload_ids *u, uint32_t number)
{
    int64_t left = u->size - (int64_t)number * PIECE;
    return left < PIECE ? (size_t)left : PIECE;
}

static inline int put(unsigned host, const struct upload_ids *u, uint32_t number, unsigned n)
{
    return put_bytes(host, u, number, n, size_of(u, number), NULL);
}

/* New reference; NULL: refused. */
static inline json_t *show(unsigned host, const struct upload_ids *u)
{
    struct answer a = {0};
    image_pieces_show(&s.ctx[host], &s.w.owner, u->id, false, answer_cb, &a);
    (void)world_wait(&s.w, &a);
    return a.result;
}

static inline int seal(unsigned host, const struct upload_ids *u, struct err *err)
{
    struct answer a = {0};
    image_pieces_seal(&s.ctx[host], &s.w.owner, u->id, NULL, answer_cb, &a);
    int rv = world_wait(&s.w, &a);
    json_decref(a.result);
    if (err != NULL) {
        *err = a.err;
    }
    return rv;
}

static inline int end_it(const struct upload_ids *u)
{
    struct answer a = {0};
    image_pieces_end(&s.ctx[2], &s.w.owner, u->id, answer_cb, &a);
    return world_wait(&s.w, &a);
}

/* The state once the check is over, and why it failed. */
static inline const char *settled(const struct upload_ids *u, char error[ERR_MSG_SIZE])
{
    static char state[16];
    for (unsigned i = 0; i < 600; i++) {
        json_t *now = show(1, u);
        (void)snprintf(state, sizeof(state), "%s", json_str_or(now, "state", "gone"));
        if (error != NULL) {
            (void)snprintf(error, ERR_MSG_SIZE, "%s", json_str_or(now, "error", ""));
        }
        json_decref(now);
        if (strcmp(state, "checking") != 0) {
            break;
        }
        virtual_sleep(&s.w.c.v, 1000);
    }
    return state;
}

static inline void check_data(const struct upload_ids *u, unsigned n)
{
    json_t *record = world_record(&s.w, u->image);
    struct chunk_id manifest;
    const uint64_t hosts[] = {1, 2, 3, 4};
    uint64_t good = 0;
    check_str(json_str(record, "status"), "active");
    check_int(json_int(record, "size", -1), u->size);
    const char *hex = json_str(record, "manifest");
    check_ok(hex_decode(hex, strlen(hex), manifest.bytes, 32));
    check_ok(cluster_read(&s.w.c, 2, &manifest, n, 0, UINT64_MAX, hosts, 4, false, &good));
    check_int(good, u->size);
    json_decref(record);
}

/* How many pieces are kept, on all hosts. */
static inline size_t kept(void)
{
    size_t all = 0;
    for (unsigned id = 1; id <= HOSTS; id++) {
        uint8_t upload[SESSION_ID_SIZE] = {0};
        while (chunk_piece_next(s.w.c.envs[id].chunks, upload) == 0) {
            struct chunk_piece *pieces;
            size_t count;
            check_ok(chunk_pieces(s.w.c.envs[id].chunks, upload, &pieces, &count));
            free(pieces);
            all += count;
        }
    }
    return all;
}

static inline bool image_is(const char *id, const char *status)
{
    json_t *record = world_record(&s.w, id);
    bool is = strcmp(json_str_or(record, "status", ""), status) == 0;
    json_decref(record);
    return is;
}

/* How many uploads the host checks. */
static inline unsigned checks_on(unsigned host)
{
    unsigned count = 0;
    const void *id;
    void *value;
    for (size_t at = 0, size; map_next(&s.supervisors[host]->uploads, &at, &id, &size, &value);) {
        count += ((struct tracked_upload *)value)->assembly != NULL;
    }
    return count;
}

/* The host that checks an upload; 0: none. */
static inline unsigned checking(void)
{
    unsigned id = HOSTS;
    while (id > 0 && checks_on(id) == 0) {
        id--;
    }
    return id;
}

#endif
