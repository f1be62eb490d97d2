/* PEM texts (RFC 7468), read without ever asking anybody for a passphrase. By default, OpenSSL's
 * readers ask on the terminal and wait for the answer, so only this module uses them. Thread:
 * any. */
#ifndef SYS_KEYS_PEM_H
#define SYS_KEYS_PEM_H

#include <stdbool.h>

#include <openssl/bio.h>
#include <openssl/x509.h>

#include "tessera/base/err.h"
#include "tessera/sys/pem_blocks.h"

/* Reads the blocks of @text, mended as far as pem_blocks.h can. NULL if it is empty, too long or
 * NULL. */
BIO *pem_bio(const char *text);
/* The certificate in @block, or NULL. */
X509 *pem_block_cert(const struct pem_block *block);
/* Whether @block has the format of .p7b files, whatever its label says. */
bool pem_block_is_pkcs7(const struct pem_block *block);
/* The certificates that OpenSSL itself finds in a file of authorities with this @text, as it does
 * for libcurl and Python. NULL or empty if it refuses the file. */
STACK_OF(X509) * pem_strict_certs(const char *text);
/* The next certificate, or NULL. */
X509 *pem_cert(BIO *bio);
/* The next certificate, if its dates can be read. Otherwise NULL, and @err says what is wrong with
 * it. */
X509 *pem_dated_cert(BIO *bio, struct err *err);
X509_REQ *pem_request(BIO *bio);
/* The private key, or NULL, and @err says whether it is damaged or has a passphrase. */
EVP_PKEY *pem_key(BIO *bio, struct err *err);
/* Why a call failed that may have used OpenSSL: TSR_ENOMEM if memory ran out, or else @status,
 * which may be 0. Forgets OpenSSL's errors. */
int pem_status(int status);
/* The text in a memory BIO, and a certificate as text. To be freed; NULL: no memory. */
char *pem_of_bio(BIO *bio);
char *pem_text(X509 *cert);

#endif
