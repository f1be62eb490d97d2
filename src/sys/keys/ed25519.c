#include "tessera/sys/ed25519.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include "tessera/base/err.h"

int ed25519_public(const uint8_t secret[ED25519_KEY], uint8_t out[ED25519_KEY])
{
    size_t size = ED25519_KEY;
    EVP_PKEY *pair = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, ED25519_KEY);
    bool ok = pair != NULL && EVP_PKEY_get_raw_public_key(pair, out, &size) == 1;
    EVP_PKEY_free(pair);
    ERR_clear_error();
    return ok ? 0 : TSR_ENOTSUP;
}

int ed25519_sign(const uint8_t secret[ED25519_KEY], const void *data, size_t size,
                 uint8_t out[ED25519_SIGNATURE])
{
    size_t out_size = ED25519_SIGNATURE;
    EVP_PKEY *pair = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret, ED25519_KEY);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool ok = pair != NULL && ctx != NULL && EVP_DigestSignInit(ctx, NULL, NULL, NULL, pair) == 1 &&
              EVP_DigestSign(ctx, out, &out_size, data, size) == 1;
    EVP_MD_CTX_free(ctx);
    EVP_PKEY_free(pair);
    ERR_clear_error();
    return ok ? 0 : TSR_ENOTSUP;
}

bool ed25519_verify(const uint8_t key[ED25519_KEY], const void *data, size_t size,
                    const uint8_t signature[ED25519_SIGNATURE])
{
    EVP_PKEY *pkey = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, key, ED25519_KEY);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool ok = pkey != NULL && ctx != NULL &&
              EVP_DigestVerifyInit(ctx, NULL, NULL, NULL, pkey) == 1 &&
              EVP_DigestVerify(ctx, signature, ED25519_SIGNATURE, data, size) == 1;
    EVP_MD_CTX_free(ctx);
    EVP_PKEY_free(pkey);
    ERR_clear_error();
    return ok;
}
