#include "sys/keys/pem.h"

#include <stdlib.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/pem.h>

enum { PEM_MAX = 1 << 20 };

/* Tries an empty passphrase. *arg says that one was needed. */
static int passphrase(char *out, int size, int rwflag, void *arg)
{
    bool *wanted = arg;
    (void)out, (void)size, (void)rwflag;
    *wanted = true;
    return 0;
}

/* Takes @text, which may have a key in it. */
static BIO *bio_of(struct buf *text)
{
    BIO *bio = text->failed ? NULL : BIO_new(BIO_s_mem());
    if (bio != NULL && text->size > 0 && BIO_write(bio, text->data, (int)text->size) <= 0) {
        BIO_free(bio);
        bio = NULL;
    }
    if (bio != NULL) {
        (void)BIO_set_mem_eof_return(bio, 0);
    } else {
        ERR_raise(ERR_LIB_PEM, ERR_R_MALLOC_FAILURE);
    }
    if (text->data != NULL) {
        explicit_bzero(text->data, text->size);
    }
    buf_free(text);
    return bio;
}

BIO *pem_bio(const char *text)
{
    size_t size = text != NULL ? strlen(text) : 0;
    if (size == 0 || size > PEM_MAX) {
        return NULL;
    }
    struct buf tidy = {0};
    struct pem_blocks blocks = {.at = text};
    (void)buf_reserve(&tidy, 2 * size); /* growing would leave copies of a key behind */
    for (struct pem_block block; pem_blocks_next(&blocks, &block);) {
        pem_blocks_append(&block, &tidy);
    }
    return bio_of(&tidy);
}

static BIO *block_bio(const struct pem_block *block)
{
    struct buf tidy = {0};
    pem_blocks_append(block, &tidy);
    return bio_of(&tidy);
}

X509 *pem_block_cert(const struct pem_block *block)
{
    BIO *bio = block_bio(block);
    X509 *cert = pem_cert(bio);
    BIO_free(bio);
    return cert;
}

bool pem_block_is_pkcs7(const struct pem_block *block)
{
    bool wanted = false;
    BIO *bio = block_bio(block);
    PKCS7 *bundle = bio != NULL ? PEM_read_bio_PKCS7(bio, NULL, passphrase, &wanted) : NULL;
    bool is = bundle != NULL;
    PKCS7_free(bundle);
    BIO_free(bio);
    return is;
}

STACK_OF(X509) * pem_strict_certs(const char *text)
{
    bool wanted = false;
    BIO *bio = BIO_new_mem_buf(text, -1);
    STACK_OF(X509_INFO) *found =
        bio != NULL ? PEM_X509_INFO_read_bio(bio, NULL, passphrase, &wanted) : NULL;
    STACK_OF(X509) *certs = sk_X509_new_null();
    for (int i = 0; certs != NULL && i < sk_X509_INFO_num(found); i++) {
        X509_INFO *one = sk_X509_INFO_value(found, i);
        if (one->x509 != NULL && sk_X509_push(certs, one->x509) > 0) {
            one->x509 = NULL;
        }
    }
    sk_X509_INFO_pop_free(found, X509_INFO_free);
    BIO_free(bio);
    return certs;
}

X509 *pem_cert(BIO *bio)
{
    bool wanted = false;
    return bio != NULL ? PEM_read_bio_X509(bio, NULL, passphrase, &wanted) : NULL;
}

/* X509_cmp_time returns 0 only for a time that it cannot read, and never for equal times. */
static bool dated(const X509 *cert)
{
    time_t any = 0;
    return X509_cmp_time(X509_get0_notBefore(cert), &any) != 0 &&
           X509_cmp_time(X509_get0_notAfter(cert), &any) != 0;
}

X509 *pem_dated_cert(BIO *bio, struct err *err)
{
    bool wanted = false;
    X509 *cert = bio != NULL ? PEM_read_bio_X509(bio, NULL, passphrase, &wanted) : NULL;
    if (cert == NULL) {
        (void)err_set(err, TSR_EINVAL,
                      wanted ? "the certificate is protected by a passphrase: store it without one"
                             : "the certificate cannot be read");
    } else if (!dated(cert)) {
        (void)err_set(err, TSR_EINVAL,
                      "the dates of the certificate cannot be read: request a new one");
        X509_free(cert);
        cert = NULL;
    }
    return cert;
}

X509_REQ *pem_request(BIO *bio)
{
    bool wanted = false;
    return bio != NULL ? PEM_read_bio_X509_REQ(bio, NULL, passphrase, &wanted) : NULL;
}

EVP_PKEY *pem_key(BIO *bio, struct err *err)
{
    bool wanted = false;
    EVP_PKEY *key = bio != NULL ? PEM_read_bio_PrivateKey(bio, NULL, passphrase, &wanted) : NULL;
    if (key == NULL) {
        (void)err_set(err, TSR_EINVAL,
                      wanted ? "the private key is protected by a passphrase, which nobody can "
                               "enter: store it without one (openssl pkey -in KEY -out NEW)"
                             : "the private key cannot be read");
    }
    return key;
}

int pem_status(int status)
{
    bool lacked = false;
    unsigned long error;
    while ((error = ERR_get_error()) != 0) {
        int reason = ERR_GET_REASON(error); /* a BIO without memory is not initialized */
        lacked = lacked || reason == ERR_R_MALLOC_FAILURE || reason == ERR_R_INIT_FAIL;
    }
    return lacked && status != 0 ? TSR_ENOMEM : status;
}

char *pem_of_bio(BIO *bio)
{
    char *data = NULL;
    long size = BIO_get_mem_data(bio, &data);
    char *text = size > 0 ? malloc((size_t)size + 1) : NULL;
    if (text != NULL) {
        memcpy(text, data, (size_t)size);
        text[size] = 0;
    }
    return text;
}

char *pem_text(X509 *cert)
{
    BIO *bio = BIO_new(BIO_s_mem());
    char *text = bio != NULL && PEM_write_bio_X509(bio, cert) == 1 ? pem_of_bio(bio) : NULL;
    BIO_free(bio);
    return text;
}
