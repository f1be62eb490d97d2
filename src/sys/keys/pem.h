/* PEM texts (RFC 7468), read without ever asking anybody for a passphrase. By default, OpenSSL's
 * readers ask on the terminal and wait for the answer, so only this module uses them. Thread:
 * any. */
#ifndef SYS_KEYS_PEM_H
#define SYS_KEYS_PEM_H

#include <stdbool.h>

#include <openssl/bio.h>
#include <openssl/x509.h>

#include "tessera/base/err.h"

/* Reads a text that must stay valid. NULL if it is empty, too long or NULL. */
BIO *pem_bio(const char *text);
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
