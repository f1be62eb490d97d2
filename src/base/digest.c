#include "tessera/base/digest.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/digest_private.h"
#include "base/sha256_pair.h"
#include "tessera/base/assert.h"
#include "tessera/base/fips.h"

struct digest {
    EVP_MD_CTX *ctx; /* NULL: `pair` does the work */
    struct sha256_pair pair;
};

static const char *const names[] = {[DIGEST_MD5] = "MD5",
                                    [DIGEST_SHA1] = "SHA1",
                                    [DIGEST_SHA224] = "SHA224",
                                    [DIGEST_SHA256] = "SHA256",
                                    [DIGEST_SHA384] = "SHA384",
                                    [DIGEST_SHA512] = "SHA512",
                                    [DIGEST_BLAKE2B] = "BLAKE2B-512"};

/* Prefers the system's choice of provider, which has no MD5 in FIPS mode. */
static EVP_MD *fetch(const char *name)
{
    (void)ERR_set_mark();
    EVP_MD *md = EVP_MD_fetch(NULL, name, NULL);
    if (md == NULL && fips_mode()) {
        md = EVP_MD_fetch(fips_outside(), name, FIPS_NOT_REQUIRED);
    }
    (void)ERR_pop_to_mark();
    return md;
}

/* Each kind is fetched once, and kept. NULL when out of memory. */
static const EVP_MD *kind_md(enum digest_kind kind)
{
    static _Atomic(EVP_MD *) kept[array_len(names)];
    tsr_assert((size_t)kind < array_len(names));
    if (atomic_load(&kept[kind]) == NULL) {
        EVP_MD *md = fetch(names[kind]), *none = NULL;
        if (!atomic_compare_exchange_strong(&kept[kind], &none, md)) {
            EVP_MD_free(md); /* another thread was first */
        }
    }
    return atomic_load(&kept[kind]);
}

/* With valid arguments, OpenSSL fails only if there is no memory. */
static void must(int rv)
{
    if (rv != 1) {
        tsr_out_of_memory();
    }
}

struct digest *digest_new(enum digest_kind kind)
{
    const EVP_MD *md = kind_md(kind);
    struct digest *d = md != NULL ? calloc(1, sizeof(*d)) : NULL;
    if (d == NULL) {
        return NULL;
    }
    d->ctx = EVP_MD_CTX_new();
    if (d->ctx == NULL || EVP_DigestInit_ex(d->ctx, md, NULL) != 1) {
        digest_free(d);
        return NULL;
    }
    return d;
}

/* In FIPS mode, SHA-2 must come from the provider. */
struct digest *digest_new_for_parts(void)
{
    if (!sha256_pair_possible() || fips_mode()) {
        return digest_new(DIGEST_SHA256);
    }
    struct digest *d = calloc(1, sizeof(*d));
    if (d != NULL) {
        sha256_pair_init(&d->pair);
    }
    return d;
}

void digest_free(struct digest *d)
{
    if (d != NULL) {
        EVP_MD_CTX_free(d->ctx);
        free(d);
    }
}

/* After a successful digest_new these cannot fail: all memory is there. */

void digest_reset(struct digest *d)
{
    if (d->ctx == NULL) {
        sha256_pair_init(&d->pair);
    } else {
        must(EVP_DigestInit_ex(d->ctx, NULL, NULL));
    }
}

void digest_update(struct digest *d, const void *data, size_t size)
{
    if (d->ctx == NULL) {
        sha256_pair_update(&d->pair, data, size);
    } else {
        must(EVP_DigestUpdate(d->ctx, data, size));
    }
}

void digest_update_part(struct digest *d, const void *data, size_t size, uint8_t part_out[32])
{
    if (d->ctx == NULL) {
        sha256_pair_update_part(&d->pair, data, size, part_out);
    } else {
        digest_update(d, data, size);
        digest_of(DIGEST_SHA256, data, size, part_out);
    }
}

void digest_so_far(const struct digest *d, uint8_t *out)
{
    tsr_assert(d->ctx != NULL);
    EVP_MD_CTX *copy = EVP_MD_CTX_new();
    must(copy != NULL && EVP_MD_CTX_copy_ex(copy, d->ctx) == 1);
    must(EVP_DigestFinal_ex(copy, out, NULL));
    EVP_MD_CTX_free(copy);
}

/* The zeros come from a block that stays in the processor's cache. */
void digest_add_zeros(struct digest *d, uint64_t count)
{
    static const uint8_t zeros[16 * 1024];
    while (count > 0) {
        size_t n = count < sizeof(zeros) ? (size_t)count : sizeof(zeros);
        digest_update(d, zeros, n);
        count -= n;
    }
}

void digest_final(struct digest *d, uint8_t *out)
{
    if (d->ctx == NULL) {
        sha256_pair_final(&d->pair, out);
    } else {
        must(EVP_DigestFinal_ex(d->ctx, out, NULL));
    }
}

size_t digest_size(enum digest_kind kind)
{
    switch (kind) {
    case DIGEST_MD5:
        return 16;
    case DIGEST_SHA1:
        return 20;
    case DIGEST_SHA256:
        return 32;
    case DIGEST_SHA512:
    case DIGEST_BLAKE2B:
        return 64;
    case DIGEST_SHA224:
        return 28;
    case DIGEST_SHA384:
        return 48;
    }
    tsr_assert(kind == DIGEST_SHA512); /* no such kind */
    return 0;
}

void digest_of(enum digest_kind kind, const void *data, size_t size, uint8_t *out)
{
    must(EVP_Digest(data, size, out, NULL, kind_md(kind), NULL));
}

void hmac_sha256(const void *key, size_t key_size, const void *data, size_t size, uint8_t out[32])
{
    tsr_assert(key_size <= 1u << 20);
    /* A FIPS module refuses keys below 112 bits, and the secret of a webhook may be one. */
    bool outside = key_size < 112 / 8 && fips_mode();
    /* OpenSSL takes a NULL key for "as before". */
    unsigned char *mac =
        EVP_Q_mac(outside ? fips_outside() : NULL, "HMAC", outside ? FIPS_NOT_REQUIRED : NULL,
                  "SHA256", NULL, key == NULL ? "" : key, key_size, data, size, out, 32, NULL);
    tsr_assert(mac != NULL);
}

int digest_compare(const void *a, const void *b, size_t size)
{
    return CRYPTO_memcmp(a, b, size);
}

const char *digest_cpu_settings(void)
{
    return OPENSSL_info(OPENSSL_INFO_CPU_SETTINGS);
}
