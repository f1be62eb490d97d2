/* Two hosts hash each chunk of a piece. When the pieces become an image, hosts only compare, and
 * wrong bytes still become no copy. Host 1 assembles the image, and usually receives the piece. */
#include "cluster.h"

#include <openssl/evp.h>
#include <zstd.h>

#include "chunk/chunks.h"

enum { CHUNKS = 8, SIZE = CHUNKS * TEST_CHUNK, STORED = CHUNKS / 4 * 3 };
static const uint64_t hosts[] = {1, 2, 3, 4};
static const unsigned images[] = {1, TEXT_IMAGES}; /* only the second one is packed */
static struct cluster c;
static struct upload u;
static unsigned hashed, unpacked, spoiled;
static bool packs_wrongly;
static peer_handler_fn serve_get;

/* --- these take the place of the libraries' functions --------------------------------------- */

int EVP_Digest(const void *data, size_t count, unsigned char *md, unsigned int *size,
               const EVP_MD *type, ENGINE *impl)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    int good = EVP_DigestInit_ex(context, type, impl) && EVP_DigestUpdate(context, data, count) &&
               EVP_DigestFinal_ex(context, md, size);
    EVP_MD_CTX_free(context);
    hashed += count == TEST_CHUNK;
    return good;
}

size_t ZSTD_decompress(void *dst, size_t dstCapacity, const void *src, size_t compressedSize)
{
    ZSTD_DCtx *context = ZSTD_createDCtx();
    size_t result = ZSTD_decompressDCtx(context, dst, dstCapacity, src, compressedSize);
    ZSTD_freeDCtx(context);
    unpacked++;
    return result;
}

size_t ZSTD_compress(void *dst, size_t dstCapacity, const void *src, size_t srcSize,
                     int compressionLevel)
{
    uint8_t other[TEST_CHUNK];
    if (u.image < TEXT_IMAGES) {
        dstCapacity = 0; /* as for data that does not shrink */
    }
    if (packs_wrongly && srcSize == sizeof other) {
        memcpy(other, src, sizeof other);
        other[9] ^= 1;
        src = other;
        packs_wrongly = false;
        spoiled++;
    }
    ZSTD_CCtx *context = ZSTD_createCCtx();
    size_t result = ZSTD_compressCCtx(context, dst, dstCapacity, src, srcSize, compressionLevel);
    ZSTD_freeCCtx(context);
    return result;
}

/* --- an upload in pieces -------------------------------------------------------------------- */

static void begin(uint64_t seed, unsigned image)
{
    u.image = image;
    cluster_init(&c, seed);
    sim_peers_zstd(c.peers, true);
    sim_peers_delay(c.peers, 0, 3);
    for (unsigned id = 1; id <= HOSTS; id++) {
        chunks_set_packing(c.envs[id].chunks, true);
    }
    serve_get = c.services[2].handlers[PEER_CHUNK_GET].fn;
    hashed = unpacked = spoiled = 0;
}

static struct chunk_id store_piece(unsigned image)
{
    return cluster_store(&c, 1, image, SIZE, hosts, 2);
}

static void pass_on(void *arg, int status, const struct replica_piece *piece)
{
    download_got(arg, status, piece);
    check_ok(status);
    if (piece->chunk != NULL) {
        replica_writer_next_is(u.w, piece->chunk);
        replica_writer_next_frame(u.w, piece->frame, piece->frame_size);
    }
    u.paused = piece->size > 0 && !replica_writer_write(u.w, piece->data, piece->size);
}

/* As image/pieces/assembly.c, for all four hosts. */
static void assemble(const struct chunk_id *piece, unsigned image)
{
    struct download d = {.c = &c};
    struct replica_reader *r;
    uint8_t session[SESSION_ID_SIZE];
    memset(session, 1, sizeof(session)); /* as upload_open makes it */
    upload_open(&u, &c, 1, 1, image, SIZE, hosts, HOSTS, HOSTS);
    check_ok(replica_reader_open(&c.ctx[1], piece, 0, UINT64_MAX, hosts, 2, false, download_opened,
                                 &d, &r));
    replica_reader_in_memory(r);
    replica_reader_with_frames(r);
    replica_reader_counts_for(r, session);
    virtual_until(&c.v, &d.opened);
    do {
        d.got = false;
        replica_reader_next(r, pass_on, &d);
        while (!d.got || u.paused) {
            check(virtual_step(&c.v, UINT64_MAX));
        }
    } while (d.piece.size > 0);
    replica_reader_close(r);
    check_ok(upload_finish(&u));
}

/* Each sealed host has the right bytes by itself, and the image's checksum is theirs. */
static void check_replicas(unsigned image)
{
    uint8_t data[SIZE], sha512[DIGEST_MAX];
    char hex[2 * DIGEST_MAX + 1];
    for (size_t i = 0; i < SIZE; i++) {
        data[i] = image_byte(image, i);
    }
    digest_of(DIGEST_SHA512, data, SIZE, sha512);
    hex_encode(sha512, sizeof sha512, hex);
    check_str(u.result.sha512, hex);
    for (size_t i = 0; i < u.result.sealed_count; i++) {
        unsigned host = (unsigned)u.result.sealed[i];
        check_ok(cluster_read(&c, host, &u.result.manifest, image, 0, SIZE, NULL, 0, false, NULL));
    }
}

/* The first chunk's file rots below the file system. */
static void rot(unsigned host, unsigned image)
{
    uint8_t data[TEST_CHUNK], name[32];
    char hex[65], path[128];
    for (size_t i = 0; i < sizeof data; i++) {
        data[i] = image_byte(image, i);
    }
    digest_of(DIGEST_SHA256, data, sizeof data, name);
    hex_encode(name, sizeof name, hex);
    (void)snprintf(path, sizeof path, "/images/chunks/%.2s/%s%s", hex, hex,
                   image >= TEXT_IMAGES ? ".zst" : "");
    check(sim_fs_flip(c.envs[host].fs, path, 500, 1));
    spoiled++;
}

/* --- what it costs -------------------------------------------------------------------------- */

static void each_chunk_is_hashed_twice_and_leaves_its_receiver_once(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 8; seed++) {
        unsigned image = images[seed % 2], frames = image == TEXT_IMAGES ? STORED : 0;
        begin(seed, image);
        struct chunk_id piece = store_piece(image);
        uint64_t sent = sim_peers_sent(c.peers, 1);
        check_int(hashed, 2 * STORED);
        check_int(unpacked, frames);
        assemble(&piece, image);
        check_int(hashed, 2 * STORED);
        check_int(unpacked, 2 * frames); /* for the image's checksums */
        check_int(sim_peers_sent(c.peers, 1), sent);
        check_replicas(image);
        cluster_end(&c);
    }
}

static void a_receiver_sends_no_chunk_again_if_another_host_assembles(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 8; seed++) {
        unsigned image = images[seed % 2];
        begin(seed, image);
        struct chunk_id piece = cluster_store(&c, 2, image, SIZE, hosts, 2);
        uint64_t sent = sim_peers_sent(c.peers, 2);
        assemble(&piece, image);
        check_int(hashed, 2 * STORED);
        check_int(sim_peers_sent(c.peers, 2), sent);
        check_replicas(image);
        cluster_end(&c);
    }
}

static void a_chunk_that_one_host_has_hashed_is_hashed_by_a_second(void **state)
{
    (void)state;
    for (size_t i = 0; i < array_len(images); i++) {
        begin(i, images[i]);
        struct chunk_id piece = cluster_store(&c, 1, images[i], SIZE, hosts, 1);
        check_int(hashed, STORED);
        assemble(&piece, images[i]);
        check_int(hashed, 2 * STORED);
        check_replicas(images[i]);
        cluster_end(&c);
    }
}

/* --- hosts that store or send wrong bytes --------------------------------------------------- */

static void a_piece_that_has_rotted_on_either_host_is_read_from_the_other(void **state)
{
    (void)state;
    for (unsigned n = 0; n < 4; n++) {
        unsigned image = images[n % 2];
        begin(n, image);
        struct chunk_id piece = store_piece(image);
        rot(1 + n / 2, image);
        assemble(&piece, image);
        check_replicas(image);
        cluster_end(&c);
    }
}

static void rot_and_serve(void *arg, struct peer_request *req)
{
    if (spoiled == 0) {
        rot(2, u.image);
    }
    serve_get(arg, req);
}

static void (*send_reply)(struct peer_request *req, int code, struct peer_bytes head,
                          struct peer_bytes body);

static void reply_wrongly(struct peer_request *req, int code, struct peer_bytes head,
                          struct peer_bytes body)
{
    uint8_t other[TEST_CHUNK] = {0};
    memcpy(other, body.data, body.size);
    other[body.size / 2] ^= 1;
    spoiled++;
    send_reply(req, code, head, (struct peer_bytes){other, body.size});
}

static void serve_wrong_bytes(void *arg, struct peer_request *req)
{
    send_reply = req->reply;
    req->reply = reply_wrongly;
    serve_get(arg, req);
}

static void wrong_bytes_of_the_host_that_has_the_piece_are_no_copy(void **state)
{
    (void)state;
    for (size_t i = 0; i < array_len(images); i++) {
        begin(i, images[i]);
        struct chunk_id piece = store_piece(images[i]);
        c.services[2].handlers[PEER_CHUNK_GET].fn = serve_wrong_bytes;
        assemble(&piece, images[i]);
        check(spoiled > 0);
        check_replicas(images[i]);
        cluster_end(&c);
    }
}

static void a_source_that_rots_after_its_answer_spoils_no_copy(void **state)
{
    (void)state;
    for (size_t i = 0; i < array_len(images); i++) {
        begin(i, images[i]);
        struct chunk_id piece = store_piece(images[i]);
        c.services[2].handlers[PEER_CHUNK_GET].fn = rot_and_serve;
        assemble(&piece, images[i]);
        check_int(spoiled, 1);
        check_replicas(images[i]);
        cluster_end(&c);
    }
}

static int upload_with_a_wrong_first_frame(void)
{
    packs_wrongly = true;
    upload_open(&u, &c, 1, 1, TEXT_IMAGES, SIZE, hosts, 2, 1);
    while (upload_step(&u, 1)) {
    }
    int status = upload_finish(&u);
    check_int(spoiled, 1);
    return status;
}

/* The receiver has left the check to its peer, which refuses the frame. */
static void a_wrong_frame_is_a_copy_on_neither_host(void **state)
{
    (void)state;
    begin(1, TEXT_IMAGES);
    check(upload_with_a_wrong_first_frame() != 0);
    cluster_end(&c);
}

static void a_wrong_frame_that_no_peer_needs_is_found_by_the_seal(void **state)
{
    (void)state;
    begin(1, TEXT_IMAGES);
    (void)cluster_store(&c, 2, TEXT_IMAGES, SIZE, hosts + 1, 1);
    check_ok(upload_with_a_wrong_first_frame());
    check_int(u.result.sealed_count, 2);
    check_replicas(TEXT_IMAGES);
    cluster_end(&c);
}

TEST_MAIN(cmocka_unit_test(each_chunk_is_hashed_twice_and_leaves_its_receiver_once),
          cmocka_unit_test(a_receiver_sends_no_chunk_again_if_another_host_assembles),
          cmocka_unit_test(a_chunk_that_one_host_has_hashed_is_hashed_by_a_second),
          cmocka_unit_test(a_piece_that_has_rotted_on_either_host_is_read_from_the_other),
          cmocka_unit_test(wrong_bytes_of_the_host_that_has_the_piece_are_no_copy),
          cmocka_unit_test(a_source_that_rots_after_its_answer_spoils_no_copy),
          cmocka_unit_test(a_wrong_frame_is_a_copy_on_neither_host),
          cmocka_unit_test(a_wrong_frame_that_no_peer_needs_is_found_by_the_seal))
