#include "image/upload/verifier.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/signature.h"

enum { CERT_FILE_MAX = 1 << 20, WAITING_MAX = 1 << 20 };

/* --- what is expected ----------------------------------------------------------------------- */

struct hash_name {
    const char *name;
    enum digest_kind kind;
};
static const struct hash_name checksum_hashes[] = {{"md5", DIGEST_MD5},
                                                   {"sha1", DIGEST_SHA1},
                                                   {"sha256", DIGEST_SHA256},
                                                   {"sha512", DIGEST_SHA512},
                                                   {0}};
static const struct hash_name signature_hashes[] = {{"SHA-224", DIGEST_SHA224},
                                                    {"SHA-256", DIGEST_SHA256},
                                                    {"SHA-384", DIGEST_SHA384},
                                                    {"SHA-512", DIGEST_SHA512},
                                                    {0}};

static const struct hash_name *hash_find(const struct hash_name *table, const char *name)
{
    while (table->name != NULL && strcmp(table->name, name) != 0) {
        table++;
    }
    return table->name != NULL ? table : NULL;
}

static int digest_parse(const char *algo, const char *hex, struct expected_digest *out,
                        struct err *err)
{
    out->hash = hash_find(checksum_hashes, algo);
    if (out->hash == NULL) {
        return err_set(err, TSR_EINVAL, "The hash algorithm must be md5, sha1, sha256 or sha512.");
    }
    if (hex_decode(hex, strlen(hex), out->bytes, digest_size(out->hash->kind)) != 0) {
        return err_set(err, TSR_EINVAL, "The hash is not a %s digest in hexadecimal digits.", algo);
    }
    return 0;
}

int verifier_digests_parse(const char *algo, const char *hex, const char *md5,
                           struct expected_digests *out, struct err *err)
{
    int rv = digest_parse(algo, hex, &out->list[0], err);
    if (rv == 0 && md5 != NULL) {
        rv = digest_parse("md5", md5, &out->list[1], err);
    }
    out->count = rv != 0 ? 0 : md5 != NULL ? 2 : 1;
    return rv;
}

static int invalid(struct err *err, const char *what)
{
    return err_set(err, TSR_EINVAL, "Signature verification failed: %s", what);
}

/* Decodes base64 (RFC 4648 section 4) with padding, by changing it to the other alphabet first.
 * Some versions of the stock client send it as Python prints it: b'...'. */
static bool base64(const char *text, uint8_t *out, size_t *size_out)
{
    char url[SIGNATURE_MAX * 4 / 3 + 4];
    size_t size = strlen(text);
    if (size > 3 && memcmp(text, "b'", 2) == 0 && text[size - 1] == '\'') {
        text += 2;
        size -= 3;
    }
    while (size > 0 && text[size - 1] == '=') {
        size--;
    }
    if (size == 0 || size >= sizeof(url)) {
        return false;
    }
    for (size_t n = 0; n < size; n++) {
        if (text[n] == '-' || text[n] == '_') {
            return false;
        }
        url[n] = text[n] == '+' ? '-' : text[n] == '/' ? '_' : text[n];
    }
    long got = base64url_decode(url, size, out, SIGNATURE_MAX);
    *size_out = got > 0 ? (size_t)got : 0;
    return got > 0;
}

int verifier_signature_of(const struct image_ctx *ctx, const json_t *record, struct signature *out,
                          struct err *err)
{
    const json_t *props = json_obj(record, "props");
    const char *dir = ctx->limits->signature_dir;
    const char *text = json_str(props, "img_signature");
    const char *hash = json_str(props, "img_signature_hash_method");
    const char *key_type = json_str(props, "img_signature_key_type");
    const char *cert = json_str(props, "img_signature_certificate_uuid");
    if (dir == NULL || dir[0] == 0 || text == NULL || hash == NULL || key_type == NULL ||
        cert == NULL) {
        return 0;
    }
    const struct hash_name *method = hash_find(signature_hashes, hash);
    if (method == NULL) {
        return invalid(err, "img_signature_hash_method is not SHA-224, -256, -384 or -512.");
    }
    if (!signature_type_known(key_type)) {
        return invalid(err, "img_signature_key_type is not known.");
    }
    if (!base64(text, out->bytes, &out->size)) {
        return invalid(err, "img_signature is not base64.");
    }
    if (!uuid_valid(cert)) {
        return invalid(err, "img_signature_certificate_uuid is not a UUID.");
    }
    out->kind = method->kind;
    (void)str_copy(out->key_type, sizeof(out->key_type), key_type);
    (void)str_copy(out->certificate, sizeof(out->certificate), cert);
    return 0;
}

/* --- the data ------------------------------------------------------------------------------- */

struct verifier {
    struct image_ctx *ctx;
    struct buf waiting; /* bytes that the pool does not have yet */
    struct pool *pool;
    bool working, freed, rests;
    void (*on_drain)(void *arg);
    verifier_cb cb; /* not NULL: all data has arrived */
    void *arg;
    /* The rest belongs to the pool while it is working. */
    struct work work;
    struct buf hashing;
    bool last;
    struct digest *digests[3]; /* one for each expected digest, and then one for the signature */
    size_t count;
    struct expected_digests expected;
    struct signature signature;
    char cert_path[PATH_MAX];
    int64_t now_s;
    struct err err; /* code 0: the data is good */
};

static int check_signature(struct verifier *v)
{
    const struct signature *s = &v->signature;
    uint8_t digest[DIGEST_MAX];
    struct err err = {0};
    char_auto_t *cert = NULL;
    size_t size;
    digest_final(v->digests[v->expected.count], digest);
    if (fs_read_file(fs_real(), v->cert_path, CERT_FILE_MAX, &cert, &size) != 0) {
        return invalid(&v->err, "there is no certificate of that UUID.");
    }
    int rv = signature_check(cert, s->key_type, s->kind, digest, s->bytes, s->size, v->now_s, &err);
    return rv == 0 ? 0 : err_set(&v->err, rv, "Signature verification failed: %s.", err.msg);
}

static int check_digests(struct verifier *v)
{
    uint8_t digest[DIGEST_MAX];
    for (size_t i = 0; i < v->expected.count; i++) {
        const struct expected_digest *e = &v->expected.list[i];
        digest_final(v->digests[i], digest);
        size_t size = digest_size(e->hash->kind);
        if (memcmp(digest, e->bytes, size) != 0) {
            char expected[2 * DIGEST_MAX + 1], actual[2 * DIGEST_MAX + 1];
            hex_encode(e->bytes, size, expected);
            hex_encode(digest, size, actual);
            /* A message has no room for two whole SHA-512, and the user knows the first. */
            bool cut = size > digest_size(DIGEST_SHA256);
            return err_set(
                &v->err, TSR_EINVAL,
                "The data does not have the %s hash that was given: expected %.*s%s, got %s.",
                e->hash->name, cut ? 32 : 64, expected, cut ? "..." : "", actual);
        }
    }
    return v->signature.size > 0 ? check_signature(v) : 0;
}

static void hash_run(struct work *work)
{
    struct verifier *v = container_of(work, struct verifier, work);
    for (size_t i = 0; i < v->count && v->hashing.size > 0; i++) {
        digest_update(v->digests[i], v->hashing.data, v->hashing.size);
    }
    v->err.code = v->last ? check_digests(v) : 0;
}

static void hash_done(struct work *work);

static void hash_waiting(struct verifier *v)
{
    if (v->working) {
        return;
    }
    if (v->waiting.size == 0 && v->cb == NULL) {
        if (v->rests) {
            buf_free(&v->waiting);
            buf_free(&v->hashing);
        }
        return;
    }
    struct buf spare = v->hashing;
    v->hashing = v->waiting;
    v->waiting = spare;
    buf_clear(&v->waiting);
    v->working = true;
    v->last = v->cb != NULL;
    v->now_s = loop_wall_us(v->ctx->loop) / 1000000;
    v->work = (struct work){.loop = v->ctx->loop, .run = hash_run, .done = hash_done};
    pool_submit(v->pool, &v->work);
}

static void hash_done(struct work *work)
{
    struct verifier *v = container_of(work, struct verifier, work);
    tsr_assert(v->working);
    v->working = false;
    if (v->freed) {
        verifier_free(v);
    } else if (v->last) {
        v->cb(v->arg, v->err.code, &v->err);
    } else {
        hash_waiting(v);
        v->on_drain(v->arg);
    }
}

int verifier_new(struct image_ctx *ctx, const struct signature *signature,
                 const struct expected_digests *expected, void (*on_drain)(void *arg), void *arg,
                 struct verifier **out)
{
    bool is_signed = signature != NULL && signature->size > 0;
    size_t count = is_signed + (expected != NULL ? expected->count : 0);
    tsr_assert(expected == NULL || expected->count <= array_len(expected->list));
    struct verifier *v = count > 0 ? malloc(sizeof(*v)) : NULL;
    if (v == NULL) {
        return count > 0 ? TSR_ENOMEM : 0;
    }
    *v = (struct verifier){.ctx = ctx, .on_drain = on_drain, .arg = arg, .count = count};
    v->pool = ctx->replica->cpu_pool;
    if (expected != NULL) {
        v->expected = *expected;
    }
    if (is_signed) {
        v->signature = *signature;
        (void)snprintf(v->cert_path, sizeof(v->cert_path), "%s/%s.pem", ctx->limits->signature_dir,
                       signature->certificate);
    }
    for (size_t i = 0; i < count; i++) {
        v->digests[i] =
            digest_new(i < v->expected.count ? v->expected.list[i].hash->kind : v->signature.kind);
        if (v->digests[i] == NULL) {
            verifier_free(v);
            return TSR_ENOMEM;
        }
    }
    *out = v;
    return 0;
}

void verifier_hash_on(struct verifier *v, struct pool *pool)
{
    v->pool = pool;
}

void verifier_rest(struct verifier *v)
{
    if (v != NULL) {
        v->rests = true;
        hash_waiting(v);
    }
}

int verifier_write(struct verifier *v, const void *data, size_t size)
{
    v->rests = false;
    if (buf_append(&v->waiting, data, size) != 0) {
        return TSR_ENOMEM;
    }
    hash_waiting(v);
    return 0;
}

bool verifier_full(const struct verifier *v)
{
    return v != NULL && v->waiting.size >= WAITING_MAX;
}

void verifier_finish(struct verifier *v, verifier_cb cb)
{
    tsr_assert(cb != NULL && !v->freed);
    v->cb = cb;
    hash_waiting(v);
}

void verifier_free(struct verifier *v)
{
    if (v != NULL && v->working) {
        v->freed = true;
    } else if (v != NULL) {
        for (size_t i = 0; i < v->count; i++) {
            digest_free(v->digests[i]);
        }
        buf_free(&v->waiting);
        buf_free(&v->hashing);
        free(v);
    }
}
