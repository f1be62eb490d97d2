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
    /* From then on the renewal is due: in the last quarter of the life of the certificate that ends
     * at until_s, and at most 30 days before. */
    int64_t due_s;
    char trouble[256]; /* why clients refuse it at any time, and what to do; or "" */
    bool mild;         /* not all clients do, so the host may use it all the same */
    bool only_strict;  /* only those do that verify strictly, as Python 3.13 does */
    /* who signed the last certificate, if that certificate is not in the file; or "" */
    char issuer[96];
    /* These are no trouble by themselves. Each is a sentence with a remedy, or "". */
    char unread[160];  /* a block that was left out, because it cannot be read */
    char odd_key[160]; /* a kind of key that ordinary clients do not accept */
    /* The name of a kind of key that they accept, but browsers do not; or NULL. */
    const char *no_browser_key;
};

/* A server's certificate with its chain, as in api_cert_file, and its key.
 *
 * @names: "DNS:name" or "IP:address", as for cert_sign. The certificate must have at least one of
 * them. Without any, it must have some name. Returns 0, or TSR_EINVAL with a sentence in @err if no
 * certificate can be read. */
int cert_chain_facts(const char *chain_pem, const char *key_pem, const char *const *names,
                     size_t name_count, struct cert_facts *out, struct err *err);

/* What the chain says by itself: the times, issuer, unread, and the kind of key. */
int cert_chain_outline(const char *chain_pem, struct cert_facts *out, struct err *err);

/* Authorities to trust, as in keystone_ca_file. The file works as long as one of them does.
 * libcurl and the stock clients read such a file themselves and mend nothing, so a block that they
 * miss is a mild trouble. Otherwise as above. */
int cert_trusted_facts(const char *pem, struct cert_facts *out, struct err *err);

/* What changes for the clients of a chain when another one replaces it. */
struct cert_renewal {
    /* An issuer that the old chain has, and that the new one needs and lacks; or "". */
    char lost_issuer[96];
    /* If the certificate has another issuer or CA: the CA that clients must trust; or "". */
    char authority[96];
    /* The CA that they had to trust so far, if that is another one; or "". */
    char old_authority[96];
    /* The new chain has issuers, and they lead to the CA that the clients of the old one trust. */
    bool reaches_as_far;
    bool same_kind_of_key;
};
/* Returns 0, or an error if a chain has no certificate. It may read one of the system's CAs. */
int cert_chain_compare(const char *old_pem, const char *new_pem, struct cert_renewal *out);

#endif
