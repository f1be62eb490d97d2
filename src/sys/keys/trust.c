#include "sys/keys/trust.h"

#include <stdbool.h>
#include <string.h>

#include <openssl/err.h>

#include "sys/keys/pem.h"
#include "tessera/base/assert.h"

bool trust_is_meant(const struct pem_block *block)
{
    static const char *const others[] = {"KEY", "PARAMETERS", "REQUEST", "CRL"};
    for (size_t i = 0; i < array_len(others); i++) {
        if (strstr(block->label, others[i]) != NULL) {
            return false;
        }
    }
    return true;
}

int trust_read_noting(const char *pem, STACK_OF(X509) * *out, struct pem_block *unread_out)
{
    STACK_OF(X509) *list = sk_X509_new_null();
    struct pem_blocks blocks = {.at = pem != NULL ? pem : ""};
    bool whole = list != NULL;
    *unread_out = (struct pem_block){0};
    for (struct pem_block block; whole && pem_blocks_next(&blocks, &block);) {
        if (!trust_is_meant(&block)) {
            continue;
        }
        X509 *cert = pem_block_cert(&block);
        if (cert == NULL) {
            whole = pem_status(TSR_EINVAL) != TSR_ENOMEM;
            *unread_out = unread_out->number == 0 ? block : *unread_out;
        } else if (sk_X509_push(list, cert) == 0) {
            X509_free(cert);
            whole = false;
        }
    }
    ERR_clear_error();
    if (whole && sk_X509_num(list) > 0) {
        *out = list;
        return 0;
    }
    sk_X509_pop_free(list, X509_free);
    *out = NULL;
    return whole ? TSR_EINVAL : TSR_ENOMEM;
}

int trust_read(const char *pem, STACK_OF(X509) * *out)
{
    struct pem_block unread;
    return trust_read_noting(pem, out, &unread);
}

/* The certificate itself may differ, because a host renews it without changing its key. */
static bool is_known(X509 *peer, STACK_OF(X509) * known)
{
    EVP_PKEY *key = peer != NULL ? X509_get0_pubkey(peer) : NULL;
    for (int i = 0; key != NULL && known != NULL && i < sk_X509_num(known); i++) {
        X509 *one = sk_X509_value(known, i);
        EVP_PKEY *its = X509_get0_pubkey(one);
        if (its != NULL && EVP_PKEY_eq(key, its) == 1 &&
            X509_NAME_cmp(X509_get_subject_name(peer), X509_get_subject_name(one)) == 0) {
            return true;
        }
    }
    return false;
}

int trust_verify(X509_STORE_CTX *ctx, STACK_OF(X509) * known)
{
    if (X509_verify_cert(ctx) == 1) {
        return 1;
    }
    if (!is_known(X509_STORE_CTX_get0_cert(ctx), known)) {
        return 0;
    }
    X509_STORE_CTX_set_error(ctx, X509_V_OK);
    ERR_clear_error();
    return 1;
}
