#include "sys/keys/trust.h"

#include <stdbool.h>

#include <openssl/err.h>

#include "sys/keys/pem.h"

int trust_read(const char *pem, STACK_OF(X509) * *out)
{
    STACK_OF(X509) *list = sk_X509_new_null();
    BIO *bio = pem_bio(pem);
    X509 *cert;
    bool whole = list != NULL;
    while (list != NULL && bio != NULL && (cert = pem_cert(bio)) != NULL) {
        if (sk_X509_push(list, cert) == 0) {
            X509_free(cert);
            whole = false;
            break;
        }
    }
    BIO_free(bio);
    int status = pem_status(TSR_EINVAL); /* the end of the text is an error, too */
    if (status != TSR_ENOMEM && whole && sk_X509_num(list) > 0) {
        *out = list;
        return 0;
    }
    sk_X509_pop_free(list, X509_free);
    *out = NULL;
    return whole ? status : TSR_ENOMEM;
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
