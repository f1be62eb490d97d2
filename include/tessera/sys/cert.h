/* Certificates of the cluster's own authority (X.509, EC P-256): making, signing and reading them.
 * Input and output are PEM text, and the caller frees results with free(). Thread: any; calls block
 * for some milliseconds. */
#ifndef TESSERA_SYS_CERT_H
#define TESSERA_SYS_CERT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"

enum {
    /* macOS and iOS refuse a server's certificate that spans more than 825 days, even if the user
     * has installed its authority. They count the first and the last second. */
    CERT_SPAN_MAX_DAYS = 824,
    /* How long a host's certificate lasts from its issue. The rest of the span can lie in the past,
     * so clients also accept the certificate of a host whose clock is a year ahead. */
    CERT_HOST_DAYS = 397,
};

/* New key pair as PKCS#8 PEM. */
int cert_key_new(char **key_pem_out);
/* Self-signed authority, @days valid. */
int cert_authority_new(const char *common_name, int days, char **cert_pem_out, char **key_pem_out);
/* For hosts that trust only the old authority: the certificate @cert_pem of a new authority with
 * the same name, signed by the old one. */
int cert_authority_link(const char *cert_pem, const char *old_pem, const char *old_key_pem,
                        int days, char **link_pem_out);
/* The key of @cert_pem out of several. TSR_EINVAL: it is not among them. */
int cert_key_of(const char *cert_pem, const char *keys_pem, char **key_pem_out);
/* Certificate signing request for @key_pem with common name only (PKCS#10, RFC 2986). */
int cert_request_new(const char *key_pem, const char *common_name, char **csr_pem_out);
/* Signs a request. Only the public key is taken from the request, and the caller provides the
 * names. @alt_names: "DNS:host1", "IP:127.0.0.1", ... The certificate is for servers and
 * clients. It ends in @days, which must be less than CERT_SPAN_MAX_DAYS. */
int cert_sign(const char *csr_pem, const char *common_name, const char *const *alt_names,
              size_t alt_count, int days, const char *ca_cert_pem, const char *ca_key_pem,
              char **cert_pem_out, struct err *err);
/* The same, but the certificate begins no later than @since_s (seconds since the epoch), even if it
 * then spans more than CERT_SPAN_MAX_DAYS. That is for a clock that may be years ahead. */
int cert_sign_since(const char *csr_pem, const char *common_name, const char *const *alt_names,
                    size_t alt_count, int64_t since_s, int days, const char *ca_cert_pem,
                    const char *ca_key_pem, char **cert_pem_out, struct err *err);
/* SHA-256 over the DER form. */
int cert_fingerprint(const char *cert_pem, uint8_t out[32]);
/* Seconds since the epoch at which it ends. */
int cert_not_after(const char *cert_pem, int64_t *seconds_out);
/* Whether the certificate is valid from @from_s (0: whenever it begins) until @until_s, in seconds
 * since the epoch, and for all these names (as for cert_sign). */
bool cert_covers(const char *cert_pem, const char *const *alt_names, size_t alt_count,
                 int64_t from_s, int64_t until_s);
/* The same, and whether it spans at most CERT_SPAN_MAX_DAYS. */
bool cert_serves(const char *cert_pem, const char *const *alt_names, size_t alt_count,
                 int64_t from_s, int64_t until_s);
/* AES-256-GCM with a random nonce in front; @key has 32 bytes. Output freed by the caller. */
int seal_encrypt(const uint8_t key[32], const void *data, size_t size, uint8_t **out,
                 size_t *out_size);
int seal_decrypt(const uint8_t key[32], const void *data, size_t size, uint8_t **out,
                 size_t *out_size);
/* scrypt (RFC 7914) with N=2^14, r=8, p=1: for passwords; some 50 ms. */
int password_hash(const char *password, const uint8_t salt[16], uint8_t out[32]);

#endif
