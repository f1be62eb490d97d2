/* Verifies data against its checksums and its signature while it streams by. All hashing runs on
 * the CPU pool. Private to image/. Thread: the loop of the image_ctx. */
#ifndef IMAGE_UPLOAD_VERIFIER_H
#define IMAGE_UPLOAD_VERIFIER_H

#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/image.h"

enum { SIGNATURE_MAX = 4096 };

/* Four properties describe a signature: img_signature, img_signature_hash_method,
 * img_signature_key_type and img_signature_certificate_uuid. The operator puts the certificate into
 * a directory as UUID.pem. */
struct signature {
    size_t size; /* 0: there is nothing to verify, because a property or the directory is missing */
    uint8_t bytes[SIGNATURE_MAX];
    enum digest_kind kind;
    char key_type[32], certificate[UUID_TEXT + 1];
};
/* @out must be zeroed. Returns TSR_EINVAL if a property makes no sense. */
int verifier_signature_of(const struct image_ctx *ctx, const json_t *record, struct signature *out,
                          struct err *err);

/* The digests that the data must have. A zeroed one expects nothing. */
struct expected_digests {
    struct expected_digest {
        const struct hash_name *hash;
        uint8_t bytes[DIGEST_MAX];
    } list[2];
    size_t count;
};
/* @algo: md5, sha1, sha256 or sha512. @md5: a second digest, or NULL. Returns TSR_EINVAL for
 * another @algo, or for a digest of the wrong form. */
int verifier_digests_parse(const char *algo, const char *hex, const char *md5,
                           struct expected_digests *out, struct err *err);

struct verifier;
/* Copies @signature and @expected, which may be NULL. *@out stays NULL if there is nothing to
 * verify. @on_drain: verifier_full may have become false. Returns 0 or TSR_ENOMEM. */
int verifier_new(struct image_ctx *ctx, const struct signature *signature,
                 const struct expected_digests *expected, void (*on_drain)(void *arg), void *arg,
                 struct verifier **out);
/* Hashes on @pool from now on. */
void verifier_hash_on(struct verifier *v, struct pool *pool);
/* No bytes will come for a while, so it frees its buffers when they are empty. @v may be NULL. */
void verifier_rest(struct verifier *v);
/* Copies the next bytes. Returns 0 or TSR_ENOMEM. */
int verifier_write(struct verifier *v, const void *data, size_t size);
/* Whether the source should pause. False for NULL. */
bool verifier_full(const struct verifier *v);
/* @cb runs once, later, with 0, or with TSR_EINVAL and a message. */
typedef void (*verifier_cb)(void *arg, int status, const struct err *err);
void verifier_finish(struct verifier *v, verifier_cb cb);
/* No callback comes afterwards. @v may be NULL. */
void verifier_free(struct verifier *v);

#endif
