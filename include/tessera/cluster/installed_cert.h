/* The certificate that an operator has installed for the clients of all hosts, and which
 * certificate a client gets at a host.
 *
 * A company's certificate usually names one DNS name and no address, while caches, joining hosts
 * and earlier clients use addresses and trust the cluster's authority. So a host presents the
 * installed certificate only for its DNS names, and its own for everything else. A host with an
 * api_cert_file presents only that.
 *
 * The record is the directory's entry "secret"/"clients" (docs/formats.md). Thread: any. */
#ifndef TESSERA_CLUSTER_INSTALLED_CERT_H
#define TESSERA_CLUSTER_INSTALLED_CERT_H

#include "tessera/base/err.h"
#include "tessera/cluster/host.h"

struct cert_facts;

#define INSTALLED_CERT_ID "clients"

/* Checks chain, key, names and the dates against @now_s, and makes the record, with the key sealed.
 * TSR_EINVAL: @err says why clients would refuse it. A block that cannot be read is left out: the
 * caller must judge that by @facts. */
int installed_cert_record(const uint8_t cluster_key[32], const char *chain_pem, const char *key_pem,
                          int64_t now_s, struct cert_facts *facts, json_t **out, struct err *err);
/* Reads the record. *out is NULL if none is installed, which is no error. */
int installed_cert_read(struct meta *meta, json_t **out);
int installed_cert_read_in(struct meta_view *view, json_t **out);

enum presented {
    PRESENTED_CLUSTER,   /* one that the cluster's authority has signed */
    PRESENTED_INSTALLED, /* the installed one */
    PRESENTED_FILE,      /* that of the host's api_cert_file, which has the name */
    PRESENTED_MISMATCH,  /* that of its api_cert_file, which lacks the name */
};
/* What a client gets that reaches @host by @name, a DNS name or an address. @record may be NULL. */
enum presented installed_cert_presented(const json_t *record, const struct host *host,
                                        const char *name);
static inline bool installed_cert_is_operators(enum presented presented)
{
    return presented == PRESENTED_INSTALLED || presented == PRESENTED_FILE;
}
/* The names, as in cert_about, for which @host presents a certificate of the operator. A new
 * reference, or NULL. */
json_t *installed_cert_names(const json_t *record, const struct host *host);
/* Whether @host should present the certificate of @record, or none for NULL, and has not reported
 * that it does. */
bool installed_cert_is_behind(const json_t *record, const struct host *host);

#endif
