/* Checks certificate files of the operator before clients see them: when they are valid, and what
 * else is wrong with them. The caller compares the times with the clock and words the message.
 * Thread: any. */
#ifndef TESSERA_SYS_CERT_FILE_H
#define TESSERA_SYS_CERT_FILE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"

struct cert_facts {
    int64_t from_s, until_s; /* valid between these, in seconds since the epoch */
    char trouble[256];       /* why clients refuse it at any time, and what to do; or "" */
    bool mild;               /* not all clients do, so the host may use it all the same */
    bool only_strict;        /* only those do that verify strictly, as Python 3.13 does */
    /* who signed the last certificate, if that certificate is not in the file; or "" */
    char issuer[96];
};

/* A server's certificate with its chain, as in api_cert_file, and its key.
 *
 * @names: "DNS:name" or "IP:address", as for cert_sign. The certificate must have at least one of
 * them. Without any, it must have some name. Returns 0, or TSR_EINVAL with a sentence in @err if no
 * certificate can be read. */
int cert_chain_facts(const char *chain_pem, const char *key_pem, const char *const *names,
                     size_t name_count, struct cert_facts *out, struct err *err);

/* Authorities to trust, as in keystone_ca_file. The file works as long as one of them does.
 * Otherwise as above. */
int cert_trusted_facts(const char *pem, struct cert_facts *out, struct err *err);

#endif
