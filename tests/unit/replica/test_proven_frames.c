/* One peer proves the frames of an upload, and further peers compare them. Host 1 receives. */
#include "cluster.h"

#include <zstd.h>

#include "chunk/chunks.h"
#include "tessera/base/digest_batch.h"
#include "tessera/sys/chunk_codec.h"

enum { CHUNKS = 32, SIZE = CHUNKS * TEST_CHUNK, FRAMES = CHUNKS / 4 * 3 };
static const uint64_t peers[] = {2, 3, 4};
static struct cluster c;
static unsigned unpacked, proofs;
static peer_handler_fn serve_pull, serve_get;

/* This takes the place of the library's function. */
size_t ZSTD_decompress(void *dst, size_t dstCapacity, const void *src, size_t compressedSize)
{
    ZSTD_DCtx *context = ZSTD_createDCtx();
    size_t result = ZSTD_decompressDCtx(context, dst, dstCapacity, src, compressedSize);
    ZSTD_freeDCtx(context);
    unpacked++;
    return result;
}

static void count_proof(void *arg, struct peer_request *req)
{
    proofs += req->body.size > 0;
    serve_pull(arg, req);
}

static int setup(void **state)
{
    (void)state;
    cluster_init(&c, 3);
    sim_peers_zstd(c.peers, true);
    serve_pull = c.services[1].handlers[PEER_CHUNK_PULL].fn;
    serve_get = c.services[1].handlers[PEER_CHUNK_GET].fn;
    for (unsigned id = 1; id <= HOSTS; id++) {
        chunks_set_packing(c.envs[id].chunks, true);
        c.services[id].handlers[PEER_CHUNK_PULL].fn = count_proof;
    }
    unpacked = proofs = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    (void)digest_batch_force(false);
    cluster_end(&c);
    return 0;
}

/* Uploads to three peers, each of which must then have the right bytes by itself. Returns how many
 * frames the upload has unpacked. */
static unsigned upload(unsigned image)
{
    unpacked = 0;
    struct chunk_id id = cluster_store(&c, 1, image, SIZE, peers, array_len(peers));
    unsigned count = unpacked;
    for (unsigned host = 2; host <= HOSTS; host++) {
        check_ok(cluster_read(&c, host, &id, image, 0, SIZE, NULL, 0, false, NULL));
    }
    return count;
}

static void each_frame_is_unpacked_once(void **state)
{
    (void)state;
    check_int(upload(TEXT_IMAGES), FRAMES);
    (void)digest_batch_force(true);
    check_int(upload(TEXT_IMAGES + 1), FRAMES);
}

static void a_damaged_frame_is_no_copy(void **state)
{
    (void)state;
    struct sim_peers_stats stats;
    sim_peers_damage_frames(c.peers, 1000);
    (void)upload(TEXT_IMAGES);
    sim_peers_stats(c.peers, &stats);
    check_int(stats.damaged, FRAMES);
}

static void a_peer_that_got_plain_bytes_proves_no_frame(void **state)
{
    (void)state;
    sim_peers_zstd(c.peers, false);
    (void)upload(TEXT_IMAGES);
    check_int(proofs, 0);
}

static void a_peer_that_has_the_chunk_proves_no_frame(void **state)
{
    (void)state;
    struct upload u;
    (void)cluster_store(&c, 1, TEXT_IMAGES, SIZE, peers, 1);
    unpacked = 0;
    upload_open(&u, &c, 1, 1, TEXT_IMAGES, SIZE, peers, 2, 2);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    check_int(unpacked, FRAMES);
}

static void hosts_that_store_plain_check_in_full(void **state)
{
    (void)state;
    for (unsigned id = 1; id <= HOSTS; id++) {
        chunks_set_packing(c.envs[id].chunks, false);
    }
    check_int(upload(TEXT_IMAGES), 3 * FRAMES);
    check_int(proofs, 2 * FRAMES); /* a failed pull would be the last of its chunk */
}

static void (*send_reply)(struct peer_request *req, int code, struct peer_bytes head,
                          struct peer_bytes body);

/* Decoders ignore this bit of a frame's header (RFC 8878, 3.1.1.1.1.3). */
static void reply_with_unused_bit(struct peer_request *req, int code, struct peer_bytes head,
                                  struct peer_bytes body)
{
    uint8_t frame[TEST_CHUNK] = {0};
    memcpy(frame, body.data, body.size);
    frame[4] |= 0x10;
    send_reply(req, code, head, (struct peer_bytes){frame, body.size});
}

static void serve_other_frame(void *arg, struct peer_request *req)
{
    send_reply = req->reply;
    req->reply = reply_with_unused_bit;
    serve_get(arg, req);
}

static void another_valid_frame_is_checked_and_taken(void **state)
{
    (void)state;
    for (unsigned id = 1; id <= HOSTS; id++) {
        c.services[id].handlers[PEER_CHUNK_GET].fn = serve_other_frame;
    }
    check_int(upload(TEXT_IMAGES), 3 * FRAMES);
    check_int(proofs, 2 * FRAMES);
}

static int refuse_mark(void *arg)
{
    (void)arg;
    return TSR_ENOSPC;
}

static void a_host_that_cannot_store_the_frame_is_sent_the_chunk(void **state)
{
    (void)state;
    c.envs[4].chunks->options.mark_packed = refuse_mark;
    (void)upload(TEXT_IMAGES);
    check(!chunks_have_packed(c.envs[4].chunks));
}

static void a_frame_that_changes_after_its_check_is_not_stored(void **state)
{
    (void)state;
    struct host_env *e = &c.envs[2];
    uint8_t data[TEST_CHUNK], frame[TEST_CHUNK];
    struct chunk_put put = {.size = sizeof(data), .frame = frame};
    content(1, data, sizeof(data), &put.id);
    put.frame_size = chunk_codec_pack(data, sizeof(data), frame);
    check_code(wait_call(e, chunk_put, &put), TSR_EINVAL);
    put.has_frame_crc = true;
    put.frame_crc = crc32c(0, frame, put.frame_size);
    frame[put.frame_size / 2] ^= 1;
    check_code(wait_call(e, chunk_put, &put), TSR_EBUSY);
    check(!env_has_file(e, 1));
    put.data = data;
    check_ok(wait_call(e, chunk_put, &put));
    check_ok(env_get(e, 1));
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

TEST_MAIN(with(each_frame_is_unpacked_once), with(a_damaged_frame_is_no_copy),
          with(a_peer_that_got_plain_bytes_proves_no_frame),
          with(a_peer_that_has_the_chunk_proves_no_frame),
          with(hosts_that_store_plain_check_in_full),
          with(another_valid_frame_is_checked_and_taken),
          with(a_host_that_cannot_store_the_frame_is_sent_the_chunk),
          with(a_frame_that_changes_after_its_check_is_not_stored))
