/* Which peers are accepted: those with a certificate of a trusted authority, and single ones that
 * are known themselves. Thread: any. */
#ifndef SYS_KEYS_TRUST_H
#define SYS_KEYS_TRUST_H

#include <openssl/x509.h>

/* All certificates in @pem, in their order. TSR_EINVAL: there are none; TSR_ENOMEM. Then *out is
 * NULL. */
int trust_read(const char *pem, STACK_OF(X509) * *out);
/* Verifies the chain in @ctx. A peer whose chain is not trusted is still accepted if a certificate
 * in @known (may be NULL) has its name and its public key. Returns 1 or 0, and sets the error in
 * @ctx, as X509_verify_cert does. */
int trust_verify(X509_STORE_CTX *ctx, STACK_OF(X509) * known);

#endif
