#include "image/upload/verify.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/signature.h"

enum { CERT_FILE_MAX = 1 << 20, WAITING_MAX = 1 << 20 };

/* --- the properties ------------------------------------------------------------------------- */

static const struct {
    const char *name;
    enum digest_kind kind;
} hashes[] = {{"SHA-224", DIGEST_SHA224},
              {"SHA-256", DIGEST_SHA256},
              {"SHA-384", DIGEST_SHA384},
              {"SHA-512", DIGEST_SHA512}};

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

int signature_of(const struct image_ctx *ctx, const json_t *record, struct signature *out,
                 struct err *err)
{
    const json_t *props = json_obj(record, "props");
    const char *dir = ctx->limits->signature_dir;
    const char *text = json_str(props, "img_signature");
    const char *hash = json_str(props, "img_signature_hash_method");
    const char *key_type = json_str(props, "img_signature_key_type");
    const char *cert = json_str(props, "img_signature_certificate_uuid");
    size_t n = 0;
    if (dir == NULL || dir[0] == 0 || text == NULL || hash == NULL || key_type == NULL ||
        cert == NULL) {
        return 0;
    }
    while (n < array_len(hashes) && strcmp(hashes[n].name, hash) != 0) {
        n++;
    }
    if (n == array_len(hashes)) {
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
    out->kind = hashes[n].kind;
    (void)str_copy(out->key_type, sizeof(out->key_type), key_type);
    (void)str_copy(out->certificate, sizeof(out->certificate), cert);
    return 0;
}

/* --- the data ------------------------------------------------------------------------------- */

struct verifier {
    struct image_ctx *ctx;
    struct buf waiting; /* bytes that the pool does not have yet */
    bool working, freed;
    void (*on_drain)(void *arg);
    verifier_cb cb; /* not NULL: all data has arrived */
    void *arg;
    /* The rest belongs to the pool while it is working. */
    struct work work;
    struct buf hashing;
    bool last;
    struct data_check *check;
    struct digest *digest; /* NULL: there is no signature */
    struct signature signature;
    char cert_path[PATH_MAX];
    int64_t now_s;
    int status;
    struct err err;
};

static int check_signature(struct verifier *v)
{
    const struct signature *s = &v->signature;
    uint8_t digest[DIGEST_MAX];
    struct err err = {0};
    char *cert = NULL;
    size_t size;
    digest_final(v->digest, digest);
    if (fs_read_file(fs_real(), v->cert_path, CERT_FILE_MAX, &cert, &size) != 0) {
        return invalid(&v->err, "there is no certificate of that UUID.");
    }
    int rv = signature_check(cert, s->key_type, s->kind, digest, s->bytes, s->size, v->now_s, &err);
    free(cert);
    return rv == 0 ? 0 : err_set(&v->err, rv, "Signature verification failed: %s.", err.msg);
}

static void hash_run(struct work *work)
{
    struct verifier *v = container_of(work, struct verifier, work);
    if (v->hashing.size > 0 && v->check != NULL) {
        data_check_write(v->check, v->hashing.data, v->hashing.size);
    }
    if (v->hashing.size > 0 && v->digest != NULL) {
        digest_update(v->digest, v->hashing.data, v->hashing.size);
    }
    if (v->last) {
        v->status = v->check != NULL ? data_check_finish(v->check, &v->err) : 0;
        v->status = v->status == 0 && v->digest != NULL ? check_signature(v) : v->status;
    }
}

static void hash_done(struct work *work);

static void hash_waiting(struct verifier *v)
{
    if (v->working || (v->waiting.size == 0 && v->cb == NULL)) {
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
    pool_submit(v->ctx->replica->cpu_pool, &v->work);
}

static void hash_done(struct work *work)
{
    struct verifier *v = container_of(work, struct verifier, work);
    v->working = false;
    if (v->freed) {
        verifier_free(v);
    } else if (v->last) {
        v->cb(v->arg, v->status, &v->err);
    } else {
        hash_waiting(v);
        v->on_drain(v->arg);
    }
}

struct verifier *verifier_new(struct image_ctx *ctx, const struct signature *signature,
                              struct data_check *check, void (*on_drain)(void *arg), void *arg)
{
    struct verifier *v = calloc(1, sizeof(*v));
    if (v == NULL || (signature != NULL && (v->digest = digest_new(signature->kind)) == NULL)) {
        data_check_free(check);
        free(v);
        return NULL;
    }
    v->ctx = ctx;
    v->check = check;
    v->on_drain = on_drain;
    v->arg = arg;
    if (signature != NULL) {
        v->signature = *signature;
        (void)snprintf(v->cert_path, sizeof(v->cert_path), "%s/%s.pem", ctx->limits->signature_dir,
                       signature->certificate);
    }
    return v;
}

int verifier_write(struct verifier *v, const void *data, size_t size)
{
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
    v->cb = cb;
    hash_waiting(v);
}

void verifier_free(struct verifier *v)
{
    if (v != NULL && v->working) {
        v->freed = true;
    } else if (v != NULL) {
        data_check_free(v->check);
        digest_free(v->digest);
        buf_free(&v->waiting);
        buf_free(&v->hashing);
        free(v);
    }
}
