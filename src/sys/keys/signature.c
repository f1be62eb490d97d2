#include "tessera/sys/signature.h"

#include <string.h>
#include <time.h>

#include <openssl/bio.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/objects.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include "sys/keys/pem.h"
#include "tessera/base/assert.h"
#include "tessera/base/fips.h"

enum { CURVE_NAME = 80 };

static const struct {
    const char *name;
    int key, curve; /* NIDs */
} types[] = {
    {"RSA-PSS", EVP_PKEY_RSA, NID_undef},          {"DSA", EVP_PKEY_DSA, NID_undef},
    {"ECC_SECT571K1", EVP_PKEY_EC, NID_sect571k1}, {"ECC_SECT409K1", EVP_PKEY_EC, NID_sect409k1},
    {"ECC_SECT571R1", EVP_PKEY_EC, NID_sect571r1}, {"ECC_SECT409R1", EVP_PKEY_EC, NID_sect409r1},
    {"ECC_SECP521R1", EVP_PKEY_EC, NID_secp521r1}, {"ECC_SECP384R1", EVP_PKEY_EC, NID_secp384r1},
};

static size_t type_find(const char *name)
{
    size_t n = 0;
    while (n < array_len(types) && strcmp(types[n].name, name) != 0) {
        n++;
    }
    return n;
}

bool signature_type_known(const char *key_type)
{
    return type_find(key_type) < array_len(types);
}

static const EVP_MD *md_of(enum digest_kind kind)
{
    switch (kind) {
    case DIGEST_SHA224:
        return EVP_sha224();
    case DIGEST_SHA256:
        return EVP_sha256();
    case DIGEST_SHA384:
        return EVP_sha384();
    case DIGEST_SHA512:
        return EVP_sha512();
    default:
        return NULL; /* too weak to sign with */
    }
}

/* A key that is marked RSA-PSS in the certificate signs nothing else, so it is accepted, too. */
static bool key_fits(EVP_PKEY *key, size_t type)
{
    char curve[CURVE_NAME];
    size_t size = 0;
    int id = EVP_PKEY_get_base_id(key);
    if (id != types[type].key && !(id == EVP_PKEY_RSA_PSS && types[type].key == EVP_PKEY_RSA)) {
        return false;
    }
    if (types[type].curve == NID_undef) {
        return true;
    }
    return EVP_PKEY_get_utf8_string_param(key, OSSL_PKEY_PARAM_GROUP_NAME, curve, sizeof curve,
                                          &size) == 1 &&
           OBJ_txt2nid(curve) == types[type].curve;
}

static bool verify(EVP_PKEY *key, size_t type, enum digest_kind kind, const uint8_t *digest,
                   const void *signature, size_t size)
{
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new(key, NULL);
    bool ok = ctx != NULL && EVP_PKEY_verify_init(ctx) == 1;
    if (ok && types[type].key == EVP_PKEY_RSA) {
        ok = EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PSS_PADDING) == 1 &&
             EVP_PKEY_CTX_set_rsa_pss_saltlen(ctx, RSA_PSS_SALTLEN_AUTO) == 1;
    }
    ok = ok && EVP_PKEY_CTX_set_signature_md(ctx, md_of(kind)) == 1 &&
         EVP_PKEY_verify(ctx, signature, size, digest, digest_size(kind)) == 1;
    EVP_PKEY_CTX_free(ctx);
    return ok;
}

static int cert_check(X509 *cert, int64_t now_s, struct err *err)
{
    time_t now = (time_t)now_s;
    if (X509_cmp_time(X509_get0_notBefore(cert), &now) > 0) {
        return err_set(err, TSR_EINVAL, "the certificate is not valid yet");
    }
    return X509_cmp_time(X509_get0_notAfter(cert), &now) < 0
               ? err_set(err, TSR_EINVAL, "the certificate is not valid any more")
               : 0;
}

int signature_check(const char *cert_pem, const char *key_type, enum digest_kind kind,
                    const uint8_t *digest, const void *signature, size_t signature_size,
                    int64_t now_s, struct err *err)
{
    size_t type = type_find(key_type);
    if (type == array_len(types) || md_of(kind) == NULL) {
        return err_set(err, TSR_EINVAL, "the key type or the hash method is not known");
    }
    BIO *bio = pem_bio(cert_pem);
    X509 *cert = pem_dated_cert(bio, err);
    EVP_PKEY *key = cert != NULL ? X509_get0_pubkey(cert) : NULL;
    int rv = cert == NULL  ? TSR_EINVAL
             : key == NULL ? err_set(err, TSR_EINVAL, "the certificate's key cannot be read")
                           : cert_check(cert, now_s, err);
    if (rv == 0 && !key_fits(key, type)) {
        rv = err_set(err, TSR_EINVAL, "the key of the certificate is not %s", types[type].name);
    }
    if (rv == 0 && !verify(key, type, kind, digest, signature, signature_size)) {
        rv = err_set(err, TSR_EINVAL, "it is not the signature of this data%s",
                     fips_mode() ? ", or FIPS mode forbids its key" : "");
    }
    X509_free(cert);
    BIO_free(bio);
    int why = pem_status(rv);
    return why == rv ? rv : err_set(err, why, "out of memory");
}
