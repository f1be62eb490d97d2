/* Which peers are accepted: those with a certificate of a trusted authority, and single ones that
 * are known themselves. Thread: any. */
#ifndef SYS_KEYS_TRUST_H
#define SYS_KEYS_TRUST_H

#include <openssl/x509.h>

#include "tessera/sys/pem_blocks.h"

/* All certificates in @pem that can be read, in their order. TSR_EINVAL: there are none;
 * TSR_ENOMEM. Then *out is NULL. */
int trust_read(const char *pem, STACK_OF(X509) * *out);
/* The same. *unread_out is the first block that was left out, or has the number 0. */
int trust_read_noting(const char *pem, STACK_OF(X509) * *out, struct pem_block *unread_out);
/* Whether @block is meant as a certificate. Keys and the like may stand in the same file. */
bool trust_is_meant(const struct pem_block *block);
/* Verifies the chain in @ctx. A peer whose chain is not trusted is still accepted if a certificate
 * in @known (may be NULL) has its name and its public key. Returns 1 or 0, and sets the error in
 * @ctx, as X509_verify_cert does. */
int trust_verify(X509_STORE_CTX *ctx, STACK_OF(X509) * known);

#endif
