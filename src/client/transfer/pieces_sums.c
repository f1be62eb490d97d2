#include "client/transfer/pieces_sums.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest_batch.h"
#include "tessera/base/err.h"
#include "tessera/base/id.h"
#include "tessera/base/sparse.h"
#include "tessera/client/interrupt.h"
#include "tessera/model/manifest.h"
#include "tessera/sys/loop.h"

enum { THREADS = 3, BLOCK = 1 << 16 };
enum { BATCH_THREADS = 2 }; /* each has eight chunks in memory, and is faster than three others */

/* --- one range ------------------------------------------------------------------------------ */

static size_t block_of(int64_t left)
{
    return left < BLOCK ? (size_t)left : BLOCK;
}

/* Adds a range to @d. Zeros are only added when data follows them, so a range of nothing but zeros
 * adds nothing. *zeros_out: how many are left over. */
static int add_range(struct digest *d, const struct file_view *file, int64_t from, int64_t to,
                     struct meter *meter, int64_t *zeros_out)
{
    uint8_t data[BLOCK];
    int64_t at = file_view_is_hole(file, from, to) ? to : from, zeros = at - from;
    while (at < to) {
        long n = file_view_read(file, data, block_of(to - at), at);
        if (interrupt_came()) {
            return TSR_ECANCELED;
        }
        if (n <= 0) {
            return n == 0 ? TSR_EEOF : (int)n;
        }
        if (sparse_is_zero(data, (size_t)n)) {
            zeros += n;
        } else {
            digest_add_zeros(d, (uint64_t)zeros);
            zeros = 0;
            digest_update(d, data, (size_t)n);
        }
        at += n;
        if (meter != NULL) {
            meter_set(meter, at - from, to - from);
        }
    }
    *zeros_out = zeros;
    /* Whatever is behind the end of a file looks like a hole. */
    return to > from && file_view_read(file, data, 1, to - 1) == 0 ? TSR_EEOF : 0;
}

int range_digest(const struct file_view *file, int64_t from, int64_t to, enum digest_kind kind,
                 struct meter *meter, char out[DIGEST_TEXT])
{
    uint8_t sum[DIGEST_MAX];
    int64_t zeros = 0;
    struct digest *d = digest_new(kind);
    int rv = d != NULL ? add_range(d, file, from, to, meter, &zeros) : TSR_ENOMEM;
    if (rv == 0) {
        digest_add_zeros(d, (uint64_t)zeros);
        digest_final(d, sum);
        hex_encode(sum, digest_size(kind), out);
    }
    digest_free(d);
    return rv;
}

/* --- digests by chunks ---------------------------------------------------------------------- */

/* Room for the chunks that are hashed together. */
struct batch {
    size_t chunk_bytes, count;
    uint8_t *data;
};

static int batch_init(struct batch *b, int64_t chunk_bytes)
{
    *b = (struct batch){(size_t)chunk_bytes, digest_batch_is_on() ? DIGEST_BATCH : 1, NULL};
    b->data = chunk_bytes > 0 ? malloc(b->count * b->chunk_bytes) : NULL;
    return chunk_bytes > 0 && b->data == NULL ? TSR_ENOMEM : 0;
}

/* Returns 1 if the chunk has data, 0 if it has only zeros, or an error. */
static int read_chunk(const struct file_view *file, int64_t from, size_t size, uint8_t *data)
{
    if (file_view_is_hole(file, from, from + (int64_t)size)) { /* so is all behind the file's end */
        return file_view_read(file, data, 1, from + (int64_t)size - 1) == 0 ? TSR_EEOF : 0;
    }
    for (size_t at = 0; at < size;) {
        long n = file_view_read(file, data + at, size - at, from + (int64_t)at);
        if (n <= 0) {
            return n == 0 ? TSR_EEOF : (int)n;
        }
        at += (size_t)n;
    }
    return sparse_is_zero(data, size) ? 0 : 1;
}

/* Reads one batch from *@at on, and adds the names of its chunks to @d. */
static int add_batch(struct digest *d, struct batch *b, const struct file_view *file, int64_t *at,
                     int64_t to)
{
    uint8_t names[DIGEST_BATCH][SUM_BYTES] = {0}; /* a chunk of zeros keeps this name */
    struct digest_input inputs[DIGEST_BATCH];
    size_t count = 0, input_count = 0;
    for (; count < b->count && *at < to; count++) {
        size_t size = to - *at < (int64_t)b->chunk_bytes ? (size_t)(to - *at) : b->chunk_bytes;
        uint8_t *data = b->data + input_count * b->chunk_bytes;
        int rv = read_chunk(file, *at, size, data);
        if (rv < 0 || interrupt_came()) {
            return interrupt_came() ? TSR_ECANCELED : rv;
        }
        if (rv > 0) {
            inputs[input_count++] = (struct digest_input){data, size, names[count]};
        }
        *at += (int64_t)size;
    }
    digest_batch_of_all(inputs, input_count);
    digest_update(d, names, count * SUM_BYTES);
    return 0;
}

static int sum_by_chunks(struct digest *d, struct batch *b, const struct file_view *file,
                         int64_t from, int64_t to, uint8_t out[SUM_BYTES])
{
    int rv = 0;
    digest_reset(d);
    while (rv == 0 && from < to) {
        rv = add_batch(d, b, file, &from, to);
    }
    digest_final(d, out);
    return rv;
}

int piece_sums_read_one(const struct piece_sums *sums, const struct file_view *file, int64_t from,
                        int64_t to, char out[DIGEST_TEXT])
{
    if (sums->chunk_bytes == 0) {
        return range_digest(file, from, to, DIGEST_SHA256, NULL, out);
    }
    struct batch b;
    uint8_t sum[SUM_BYTES];
    struct digest *d = digest_new(DIGEST_SHA256);
    int rv = batch_init(&b, sums->chunk_bytes) == 0 && d != NULL ? 0 : TSR_ENOMEM;
    if (rv == 0 && (rv = sum_by_chunks(d, &b, file, from, to, sum)) == 0) {
        hex_encode(sum, SUM_BYTES, out);
    }
    digest_free(d);
    free(b.data);
    return rv;
}

/* --- all pieces ----------------------------------------------------------------------------- */

struct reading {
    const struct file_view *file;
    int64_t size;
    struct piece_sums sums;
    atomic_size_t next;
    atomic_int failed;
};

struct hasher {
    struct work work;
    struct reading *reading;
    struct meter *meter;          /* only the caller's thread has one */
    uint8_t zeros_sum[SUM_BYTES]; /* of a whole piece of zeros, as a disk has many */
    bool knows_zeros;
    struct batch batch;
};

static int hash_piece(struct hasher *h, struct digest *d, size_t number)
{
    struct reading *r = h->reading;
    int64_t bytes = r->sums.piece_bytes, from = (int64_t)number * bytes, zeros = 0;
    int64_t to = r->size - from < bytes ? r->size : from + bytes;
    if (r->sums.chunk_bytes > 0) {
        return sum_by_chunks(d, &h->batch, r->file, from, to, r->sums.sha256[number]);
    }
    digest_reset(d);
    int rv = add_range(d, r->file, from, to, NULL, &zeros);
    if (rv != 0) {
        return rv;
    }
    if (zeros == bytes && h->knows_zeros) {
        memcpy(r->sums.sha256[number], h->zeros_sum, SUM_BYTES);
        return 0;
    }
    digest_add_zeros(d, (uint64_t)zeros);
    digest_final(d, r->sums.sha256[number]);
    if (zeros == bytes) {
        memcpy(h->zeros_sum, r->sums.sha256[number], SUM_BYTES);
        h->knows_zeros = true;
    }
    return 0;
}

static void hasher_run(struct work *work)
{
    struct hasher *h = container_of(work, struct hasher, work);
    struct reading *r = h->reading;
    struct digest *d = digest_new(DIGEST_SHA256);
    int rv = d != NULL ? batch_init(&h->batch, r->sums.chunk_bytes) : TSR_ENOMEM;
    while (rv == 0 && atomic_load(&r->failed) == 0) {
        size_t number = atomic_fetch_add(&r->next, 1);
        if (number >= r->sums.count) {
            break;
        }
        if (h->meter != NULL) {
            meter_set(h->meter, (int64_t)number * r->sums.piece_bytes, r->size);
        }
        rv = hash_piece(h, d, number);
    }
    if (rv != 0) {
        atomic_store(&r->failed, rv);
    }
    free(h->batch.data);
    digest_free(d);
}

static void complete_digest(struct piece_sums *sums)
{
    uint8_t sum[DIGEST_MAX];
    digest_of(DIGEST_SHA256, sums->sha256, sums->count * SUM_BYTES, sum);
    hex_encode(sum, SUM_BYTES, sums->digest);
}

int piece_sums_read(const struct file_view *file, int64_t size, int64_t piece_bytes,
                    int64_t chunk_bytes, struct meter *meter, struct piece_sums *out)
{
    struct hasher hashers[THREADS] = {{.meter = meter}};
    struct reading r = {.file = file,
                        .size = size,
                        .sums = {.piece_bytes = piece_bytes, .chunk_bytes = chunk_bytes}};
    struct pool *pool = NULL;
    if (size <= 0 || piece_bytes <= 0 || chunk_bytes < 0 || chunk_bytes > CHUNK_BYTES_MAX) {
        return TSR_EINVAL;
    }
    if (chunk_bytes > 0) {
        digest_batch_setup();
    }
    unsigned threads = digest_batch_is_on() && chunk_bytes > 0 ? BATCH_THREADS : THREADS;
    r.sums.count = (size_t)((size - 1) / piece_bytes + 1);
    r.sums.sha256 = calloc(r.sums.count, SUM_BYTES);
    int rv = r.sums.sha256 != NULL ? thread_pool_new("hash", threads - 1, &pool) : TSR_ENOMEM;
    if (rv == 0) {
        for (unsigned i = 0; i < THREADS; i++) {
            hashers[i].reading = &r;
            hashers[i].work.run = hasher_run;
        }
        for (unsigned i = 1; i < threads; i++) {
            pool_submit(pool, &hashers[i].work);
        }
        hasher_run(&hashers[0].work);
        thread_pool_free(pool);
        rv = atomic_load(&r.failed);
    }
    if (rv != 0) {
        piece_sums_free(&r.sums);
        return rv;
    }
    complete_digest(&r.sums);
    *out = r.sums;
    return 0;
}

int piece_sums_add(struct piece_sums *sums, const void *piece, size_t size, bool last)
{
    const struct file_view memory = {.head = piece, .head_size = size};
    char text[DIGEST_TEXT];
    if (sums->chunk_bytes < 0 || sums->chunk_bytes > CHUNK_BYTES_MAX) {
        return TSR_EINVAL;
    }
    if (sums->chunk_bytes > 0 && sums->count == 0) {
        digest_batch_setup();
    }
    void *more = reallocarray(sums->sha256, sums->count + 1, SUM_BYTES);
    if (more == NULL) {
        return TSR_ENOMEM;
    }
    sums->sha256 = more;
    int rv = piece_sums_read_one(sums, &memory, 0, (int64_t)size, text);
    if (rv != 0) {
        return rv;
    }
    (void)hex_decode(text, SUM_TEXT - 1, sums->sha256[sums->count++], SUM_BYTES);
    sums->data_bytes += (int64_t)sparse_bytes(piece, size);
    if (last) {
        complete_digest(sums);
    }
    return 0;
}

/* --- along with a checksum ------------------------------------------------------------------ */

/* Adds one piece to the sums while the next one is read. */
struct adder {
    struct work work;
    struct pool *pool; /* NULL: it is idle */
    struct piece_sums *sums;
    const uint8_t *piece;
    size_t size;
    bool last;
    int status;
};

static void adder_run(struct work *work)
{
    struct adder *a = container_of(work, struct adder, work);
    a->status = piece_sums_add(a->sums, a->piece, a->size, a->last);
}

static int adder_wait(struct adder *a)
{
    if (a->pool != NULL) {
        thread_pool_free(a->pool);
        a->pool = NULL;
    }
    return a->status;
}

static int adder_start(struct adder *a, const uint8_t *piece, size_t size, bool last)
{
    int rv = adder_wait(a);
    if (rv != 0) {
        return rv;
    }
    *a = (struct adder){
        .work.run = adder_run, .sums = a->sums, .piece = piece, .size = size, .last = last};
    rv = thread_pool_new("hash", 1, &a->pool);
    if (rv == 0) {
        pool_submit(a->pool, &a->work);
    }
    return rv;
}

/* Reads one piece, and gives each block to @take at once, so that the disk reads ahead meanwhile.
 */
static int read_piece(const struct file_view *file, int64_t from, size_t size, uint8_t *piece,
                      piece_sums_take_fn take, void *arg)
{
    for (size_t at = 0; at < size;) {
        long n =
            file_view_read(file, piece + at, block_of((int64_t)(size - at)), from + (int64_t)at);
        if (interrupt_came()) {
            return TSR_ECANCELED;
        }
        if (n <= 0) {
            return n == 0 ? TSR_EEOF : (int)n;
        }
        take(arg, piece + at, (size_t)n);
        at += (size_t)n;
    }
    return 0;
}

int piece_sums_read_along(struct piece_sums *sums, const struct file_view *file, int64_t size,
                          struct meter *meter, piece_sums_take_fn take, void *arg)
{
    struct adder adder = {.sums = sums};
    int64_t piece_bytes = sums != NULL ? sums->piece_bytes : BLOCK;
    uint8_t *two_pieces = malloc(2 * (size_t)piece_bytes);
    int rv = two_pieces != NULL ? 0 : TSR_ENOMEM;
    for (int64_t at = 0; rv == 0 && at < size; at += piece_bytes) {
        uint8_t *piece = two_pieces + at / piece_bytes % 2 * piece_bytes;
        bool last = size - at <= piece_bytes;
        size_t bytes = (size_t)(last ? size - at : piece_bytes);
        if (meter != NULL) {
            meter_set(meter, at, size);
        }
        rv = read_piece(file, at, bytes, piece, take, arg);
        if (rv == 0 && sums != NULL) {
            rv = adder_start(&adder, piece, bytes, last);
        }
    }
    int added = adder_wait(&adder);
    free(two_pieces);
    if (rv == 0 && added == 0) {
        return 0;
    }
    if (sums != NULL) {
        piece_sums_free(sums);
    }
    return rv != 0 ? rv : added;
}

/* --- using the sums ------------------------------------------------------------------------- */

void piece_sums_free(struct piece_sums *sums)
{
    free(sums->sha256);
    *sums = (struct piece_sums){0};
}

void piece_sums_text(const struct piece_sums *sums, size_t number, char out[SUM_TEXT])
{
    tsr_assert(number < sums->count);
    hex_encode(sums->sha256[number], SUM_BYTES, out);
}

bool piece_sums_match(const struct piece_sums *sums, const json_t *pieces)
{
    for (size_t i = 0; i < json_array_size(pieces); i++) {
        const json_t *piece = json_array_get(pieces, i);
        int64_t number = json_int(piece, "piece", -1);
        char own[SUM_TEXT];
        if (number < 0 || number >= (int64_t)sums->count) {
            return false;
        }
        piece_sums_text(sums, (size_t)number, own);
        if (strcmp(own, json_str_or(piece, "sha256", "")) != 0) {
            return false;
        }
    }
    return true;
}
