/* What a host answers to chunk calls of others: whatever they send, each call is answered once, and
 * nothing is stored under a name that is not its own. */
#include "cluster.h"

#include "replica/wire.h"
#include "tessera/sys/chunk_codec.h"

enum { HOST = 1, GETS = 100 };

static struct cluster c;

static int setup(void **state)
{
    (void)state;
    cluster_init(&c, 5);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    cluster_end(&c);
    return 0;
}

struct call {
    struct peer_request req;
    bool done;
    int code;
    uint8_t head[WIRE_HAVE_MAX], body[2 * TEST_CHUNK];
    size_t head_size, body_size;
};

static void replied(struct peer_request *req, int code, struct peer_bytes head,
                    struct peer_bytes body)
{
    struct call *call = container_of(req, struct call, req);
    check(!call->done && head.size <= sizeof(call->head) && body.size <= sizeof(call->body));
    call->done = true;
    call->code = code;
    call->head_size = head.size;
    call->body_size = body.size;
    if (head.size > 0) {
        memcpy(call->head, head.data, head.size);
    }
    if (body.size > 0) {
        memcpy(call->body, body.data, body.size);
    }
}

static bool sends_frames;

static void begin(struct call *call, enum peer_call_type type, const void *head, size_t head_size,
                  const void *body, size_t body_size)
{
    call->done = false;
    call->req = (struct peer_request){.from_host = 2,
                                      .type = type,
                                      .head = {head, head_size},
                                      .body = {body, body_size},
                                      .is_zstd = sends_frames,
                                      .loop = &c.v.loop,
                                      .reply = replied};
    c.services[HOST].handlers[type].fn(c.services[HOST].handlers[type].arg, &call->req);
}

static struct call one;

static int ask(enum peer_call_type type, const void *head, size_t head_size, const void *body,
               size_t body_size)
{
    begin(&one, type, head, head_size, body, body_size);
    virtual_until(&c.v, &one.done);
    return one.code;
}

static const uint8_t session[SESSION_ID_SIZE] = {7};

/* A chunk of @size bytes that begins with @n. */
static struct chunk_id fill(uint8_t *data, size_t size, unsigned n)
{
    struct chunk_id id;
    memset(data, (int)(n + 1), size);
    memcpy(data, &n, size < sizeof(n) ? size : sizeof(n));
    digest_of(DIGEST_SHA256, data, size, id.bytes);
    return id;
}

static int put(const struct chunk_id *id, const uint8_t *data, size_t size)
{
    uint8_t head[WIRE_SESSION_ID];
    wire_session_id(head, session, id);
    return ask(PEER_CHUNK_PUT, head, sizeof(head), data, size);
}

static int get(const struct chunk_id *id)
{
    return ask(PEER_CHUNK_GET, id->bytes, 32, NULL, 0);
}

static void heads_of_another_size_are_refused(void **state)
{
    (void)state;
    static const struct {
        enum peer_call_type type;
        size_t size;
    } calls[] = {{PEER_CHUNK_PUT, WIRE_SESSION_ID},
                 {PEER_CHUNK_GET, 32},
                 {PEER_MANIFEST_GET, 32},
                 {PEER_SEAL, WIRE_SESSION_ID},
                 {PEER_SESSION_END, SESSION_ID_SIZE}};
    static const uint8_t head[WIRE_SESSION_ID + 1], body[1];
    for (size_t i = 0; i < array_len(calls); i++) {
        for (size_t size = 0; size <= calls[i].size + 1; size++) {
            int code = ask(calls[i].type, head, size, body, 1);
            check_int(code == TSR_EPROTO, size != calls[i].size);
            check_int(one.head_size + one.body_size, 0);
        }
    }
}

static void a_question_names_as_many_chunks_as_it_says(void **state)
{
    (void)state;
    static uint8_t head[SESSION_ID_SIZE + 4 + (WIRE_HAVE_MAX + 2) * 32], data[TEST_CHUNK];
    static const struct {
        uint32_t said, sent;
        bool good;
    } rows[] = {{0, 0, false},
                {1, 1, true},
                {1, 0, false},
                {1, 2, false},
                {2, 1, false},
                {3, 3, true},
                {WIRE_HAVE_MAX, WIRE_HAVE_MAX, true},
                {WIRE_HAVE_MAX + 1, WIRE_HAVE_MAX + 1, false},
                {1u << 27, 0, false}};
    struct chunk_id here = fill(data, sizeof(data), 1);
    check_ok(put(&here, data, sizeof(data)));
    memcpy(head, session, sizeof(session));
    for (size_t i = 0; i < array_len(rows); i++) {
        uint32_t said = rows[i].said;
        memset(head + SESSION_ID_SIZE + 4, 0xee, sizeof(head) - SESSION_ID_SIZE - 4);
        for (unsigned byte = 0; byte < 4; byte++) {
            head[SESSION_ID_SIZE + byte] = (uint8_t)(said >> 8 * byte);
        }
        if (rows[i].sent > 0) { /* the last one is here */
            memcpy(head + SESSION_ID_SIZE + 4 + (rows[i].sent - 1) * 32, here.bytes, 32);
        }
        size_t size = SESSION_ID_SIZE + 4 + (size_t)rows[i].sent * 32;
        check_code(ask(PEER_CHUNK_HAVE, head, size, NULL, 0), rows[i].good ? 0 : TSR_EPROTO);
        check_int(one.head_size, rows[i].good ? rows[i].sent : 0);
        for (uint32_t n = 0; rows[i].good && n < rows[i].sent; n++) {
            check_int(one.head[n], n == rows[i].sent - 1 ? WIRE_HAVE_VERIFIED : WIRE_HAVE_NOT);
        }
    }
    check_code(ask(PEER_CHUNK_HAVE, head, SESSION_ID_SIZE + 3, NULL, 0), TSR_EPROTO);
}

static void only_what_has_its_name_is_stored(void **state)
{
    (void)state;
    static uint8_t data[TEST_CHUNK + 1];
    static const struct {
        size_t size;
        bool good;
    } rows[] = {
        {0, false}, {1, true}, {TEST_CHUNK - 1, true}, {TEST_CHUNK, true}, {TEST_CHUNK + 1, false}};
    for (size_t i = 0; i < array_len(rows); i++) {
        struct chunk_id id = fill(data, rows[i].size, 10 + (unsigned)i), other = id;
        check_code(put(&id, data, rows[i].size), rows[i].good ? 0 : TSR_EPROTO);
        check_code(get(&id), rows[i].good ? 0 : TSR_ENOENT);
        if (!rows[i].good) {
            continue;
        }
        check_int(one.body_size, rows[i].size);
        check_mem(one.body, data, rows[i].size);
        check_ok(put(&id, data, rows[i].size));
        check(one.head_size == 1 && one.head[0] == 1); /* it was here */
        other.bytes[31] ^= 1;
        check_code(put(&other, data, rows[i].size), TSR_ECORRUPT);
        check_code(get(&other), TSR_ENOENT);
    }
}

/* More than a host reads at a time: the others wait for their turn. */
static void any_number_of_chunks_is_read_at_once(void **state)
{
    (void)state;
    static struct call calls[GETS];
    static uint8_t data[GETS][TEST_CHUNK];
    static struct chunk_id ids[GETS];
    for (unsigned i = 0; i < GETS; i++) {
        ids[i] = fill(data[i], TEST_CHUNK, 100 + i);
        check_ok(put(&ids[i], data[i], TEST_CHUNK));
    }
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned i = 0; i < GETS; i++) {
            begin(&calls[i], PEER_CHUNK_GET, ids[i].bytes, 32, NULL, 0);
        }
        cluster_settle(&c);
        for (unsigned i = 0; i < GETS; i++) {
            check(calls[i].done);
            check_ok(calls[i].code);
            check_int(calls[i].body_size, TEST_CHUNK);
            check_mem(calls[i].body, data[i], TEST_CHUNK);
        }
    }
}

/* Whoever asks should try another host, as after a chunk that is damaged. */
static void damage(const char *kind, const struct chunk_id *id)
{
    char hex[65], path[128];
    hex_encode(id->bytes, 32, hex);
    snprintf(path, sizeof(path), "/images/%s/%.2s/%s", kind, hex, hex);
    check(sim_fs_flip(c.envs[HOST].fs, path, 50, 1));
}

static void a_replica_is_sealed_when_all_of_it_is_here(void **state)
{
    (void)state;
    static uint8_t data[3][TEST_CHUNK];
    struct chunk_id ids[3], name;
    uint8_t head[WIRE_SESSION_ID];
    char *text;
    size_t size;
    for (unsigned i = 0; i < 3; i++) {
        ids[i] = fill(data[i], TEST_CHUNK, 500 + i);
    }
    struct manifest m = {
        .chunk_bytes = TEST_CHUNK, .size = 3 * TEST_CHUNK, .count = 3, .chunks = ids};
    check_ok(manifest_encode(&m, &text, &size, &name));
    wire_session_id(head, session, &name);
    check_ok(put(&ids[1], data[1], TEST_CHUNK));
    check_code(ask(PEER_MANIFEST_GET, name.bytes, 32, NULL, 0), TSR_ENOENT);
    check_code(ask(PEER_SEAL, head, sizeof(head), text, size), TSR_ENOENT);
    check_int(one.body_size, 2 * 32); /* what is missing */
    bool first = memcmp(one.body, ids[0].bytes, 32) == 0;
    check_mem(one.body + (first ? 0 : 32), ids[0].bytes, 32);
    check_mem(one.body + (first ? 32 : 0), ids[2].bytes, 32);
    check_ok(put(&ids[0], data[0], TEST_CHUNK));
    check_ok(put(&ids[2], data[2], TEST_CHUNK));
    check_ok(ask(PEER_SEAL, head, sizeof(head), text, size));
    check_int(one.body_size, 0);
    check_ok(ask(PEER_MANIFEST_GET, name.bytes, 32, NULL, 0));
    check_int(one.body_size, size);
    check_mem(one.body, text, size);
    text[size - 1] ^= 1; /* another content under that name */
    check(ask(PEER_SEAL, head, sizeof(head), text, size) != 0);
    free(text);
    check_ok(ask(PEER_SESSION_END, session, sizeof(session), NULL, 0));
    check_code(put(&ids[0], data[0], TEST_CHUNK), TSR_ECANCELED);
    cluster_store_again(&c, HOST); /* the old one knows that they are good */
    damage("chunks", &ids[0]);
    check_code(get(&ids[0]), TSR_ENOENT);
    damage("manifests", &name);
    check_code(ask(PEER_MANIFEST_GET, name.bytes, 32, NULL, 0), TSR_ENOENT);
}

static void a_frame_is_stored_only_if_it_unpacks_to_its_name(void **state)
{
    (void)state;
    uint8_t data[2 * TEST_CHUNK], frame[2 * TEST_CHUNK];
    struct chunk_id large = fill(data, sizeof(data), 1);
    sends_frames = true;
    check_code(put(&large, frame, chunk_codec_pack(data, sizeof(data), frame)), TSR_EPROTO);
    struct chunk_id id = fill(data, TEST_CHUNK, 2), of_frame;
    size_t size = chunk_codec_pack(data, TEST_CHUNK, frame);
    check_code(put(&id, data, TEST_CHUNK), TSR_EPROTO);
    check_code(put(&id, frame, size - 1), TSR_ECORRUPT);
    check_code(put(&large, frame, size), TSR_ECORRUPT);
    check_ok(put(&id, frame, size));
    sends_frames = false;
    check_ok(get(&id));
    check_int(one.body_size, TEST_CHUNK);
    check_mem(one.body, data, TEST_CHUNK);

    digest_of(DIGEST_SHA256, frame, size, of_frame.bytes); /* an image that is a zstd file */
    check_ok(put(&of_frame, frame, size));
    check_ok(get(&of_frame));
    check_int(one.body_size, size);
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
TEST_MAIN(with(a_frame_is_stored_only_if_it_unpacks_to_its_name),
          with(heads_of_another_size_are_refused), with(a_question_names_as_many_chunks_as_it_says),
          with(only_what_has_its_name_is_stored), with(any_number_of_chunks_is_read_at_once),
          with(a_replica_is_sealed_when_all_of_it_is_here))
