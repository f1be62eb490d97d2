/* The chunk calls between hosts (replica/wire.h), which host 1 sends to host 2 of a simulated
 * cluster. Only host 3 has chunks at first. Input: calls, each with its type, flags, the sizes of
 * head and body, and their bytes. Every call is answered once. A chunk whose put or pull succeeded
 * can be read there, a malformed pull is refused, and no buffer or source of a pull stays in use.
 */
#include "../unit/replica/cluster.h"
#include "fuzz.h"
#include "replica/wire.h"
#include "tessera/base/log.h"
#include "tessera/sys/chunk_codec.h"

enum { CALLS_MAX = 24, CHUNKS = 4, TARGET = 2, SOURCE = 3, ANSWER_MS = 60 * 1000 };

/* No mutation would find a digest, so a flag puts that of one of the source's chunks in. */
enum { WHICH_CHUNK = CHUNKS - 1, REAL_ID = 4, REAL_BODY = 8, NO_PAUSE = 16 };

static const enum peer_call_type types[] = {
    PEER_CHUNK_PULL, PEER_CHUNK_PUT,  PEER_CHUNK_HAVE,  PEER_CHUNK_GET, PEER_MANIFEST_GET,
    PEER_SEAL,       PEER_SEAL_STEPS, PEER_SESSION_END, PEER_CHECK,     PEER_NEED};

static struct cluster c;

struct sent {
    struct peer_call call;
    uint8_t *head, *body;
    unsigned answers;
    int status;
};

static void no_log(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    (void)line;
}

static void answered(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct sent *s = call->arg;
    s->answers++;
    s->status = status;
    if (call->type == PEER_CHUNK_PULL) {
        fuzz_check(head.size == (status == 0) && body.size == 0);
    }
}

static void send_call(struct sent *s, struct fuzz_in *in)
{
    enum peer_call_type type = types[fuzz_u8(in) % array_len(types)];
    uint8_t flags = fuzz_u8(in), chunk[TEST_CHUNK];
    size_t head_size = fuzz_u8(in), body_size = fuzz_u8(in);
    struct fuzz_in head = fuzz_take(in, head_size), body = fuzz_take(in, body_size);
    struct chunk_id id;
    content(1 + (flags & WHICH_CHUNK), chunk, sizeof(chunk), &id);
    body = (flags & REAL_BODY) != 0 ? (struct fuzz_in){chunk, sizeof(chunk)} : body;
    uint8_t frame[TEST_CHUNK], proof[WIRE_PROOF];
    if ((flags & REAL_BODY) != 0 && type == PEER_CHUNK_PULL) {
        size_t frame_size = chunk_codec_pack(chunk, sizeof(chunk), frame);
        wire_proof(proof, (uint32_t)frame_size, crc32c(0, frame, frame_size));
        body = (struct fuzz_in){proof, sizeof(proof)};
    }
    *s = (struct sent){.head = fuzz_bytes(head), .body = fuzz_bytes(body)};
    if ((flags & REAL_ID) != 0 && head.size >= sizeof(id.bytes)) {
        size_t at = head.size >= WIRE_SESSION_ID ? SESSION_ID_SIZE : 0;
        memcpy(s->head + at, id.bytes, sizeof(id.bytes));
    }
    s->call = (struct peer_call){.host_id = TARGET,
                                 .type = type,
                                 .head = {s->head, head.size},
                                 .body = {s->body, body.size},
                                 .cb = answered,
                                 .arg = s};
    peer_call_start(c.ctx[1].peers, &s->call);
    if ((flags & NO_PAUSE) == 0) {
        cluster_settle(&c);
    }
}

static bool is_valid_pull(struct peer_bytes head)
{
    uint64_t source;
    uint32_t size;
    if (head.size != WIRE_PULL) {
        return false;
    }
    memcpy(&source, (const uint8_t *)head.data + WIRE_SESSION_ID, sizeof(source));
    memcpy(&size, (const uint8_t *)head.data + WIRE_SESSION_ID + sizeof(source), sizeof(size));
    source = le64toh(source);
    return source != 0 && source != TARGET && !peer_is_cache(source) && size != 0 &&
           le32toh(size) <= TEST_CHUNK;
}

/* @ended: the input has ended a session, whose chunks may be gone. */
static void check_answer(const struct sent *s, bool ended)
{
    bool pull = s->call.type == PEER_CHUNK_PULL;
    fuzz_check(s->answers == 1);
    fuzz_check(!pull || is_valid_pull(s->call.head) || s->status == TSR_EPROTO);
    if (s->status == 0 && !ended && (pull || s->call.type == PEER_CHUNK_PUT)) {
        uint8_t data[TEST_CHUNK];
        struct chunk_get get = {.buffer = data, .verify = true};
        memcpy(get.id.bytes, s->head + SESSION_ID_SIZE, sizeof(get.id.bytes));
        fuzz_check(wait_call(&c.envs[TARGET], chunk_get, &get) == 0);
    }
    if (getenv("FUZZ_VERBOSE") != NULL) {
        fprintf(stderr, "call %d: %s\n", (int)s->call.type, err_text(s->status));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct sent calls[CALLS_MAX];
    size_t count = 0;
    bool ended = false;
    log_set_sink(no_log, NULL);
    cluster_init(&c, 1);
    sim_peers_zstd(c.peers, size % 4 != 0);
    chunks_set_packing(c.envs[TARGET].chunks, size % 3 != 0);
    for (unsigned n = 1; n <= CHUNKS; n++) {
        fuzz_check(env_put(&c.envs[SOURCE], 1, n) == 0);
    }
    for (; count < CALLS_MAX && in.size > 0; count++) {
        send_call(&calls[count], &in);
        ended = ended || calls[count].call.type == PEER_SESSION_END;
    }
    virtual_sleep(&c.v, ANSWER_MS);
    for (size_t i = 0; i < count; i++) {
        check_answer(&calls[i], ended);
        free(calls[i].head);
        free(calls[i].body);
    }
    fuzz_check(c.ctx[TARGET].pull_sources == NULL);
    cluster_end(&c);
    return 0;
}
