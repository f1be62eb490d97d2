/* The authority that signs the certificates of the cluster's hosts, and how it is replaced while
 * the hosts go on working. Its record is the directory's entry "secret"/"ca" (docs/formats.md).
 *
 * A new authority comes in three steps, each of which is one change of the record:
 *
 *   1. TRUST: hosts trust both authorities, and clients get both certificates. The old authority
 *      still signs. The operator decides when this step ends, and can also cancel it.
 *   2. ISSUE: each host gets a new key, and a certificate of the new authority.
 *   3. The old authority is no longer trusted.
 *
 * Any two hosts accept each other at any time, although each learns of a step at a time of its own,
 * and some are off:
 *
 *   - A host that only trusts the old authority accepts the others because they also show `link`,
 *     the new authority's certificate signed by the old one.
 *   - The others accept a host that was off during step 2 because they keep its old certificate in
 *     `known`, until the host is back and has a new one.
 *
 * All functions only compute. Thread: any. */
#ifndef TESSERA_CLUSTER_AUTHORITY_H
#define TESSERA_CLUSTER_AUTHORITY_H

#include <stdbool.h>
#include <stdint.h>

#include "tessera/base/err.h"
#include "tessera/base/json.h"
#include "tessera/cluster/host.h"

struct meta;

enum { AUTHORITY_DAYS = 7300 };
enum authority_step { AUTHORITY_STEADY, AUTHORITY_TRUST, AUTHORITY_ISSUE };

/* What a host needs to know. All texts are PEM. */
struct authority {
    int64_t version; /* grows with each change of the record */
    char *cert, *key;
    char *trusted; /* all authorities to trust; the one that signs comes first */
    char *link;    /* hosts show this after their own certificate; "": nothing */
    char *known;   /* certificates of hosts that are accepted without a trusted authority; or "" */
};
void authority_free(struct authority *a);

/* Makes the record of a cluster's first authority: {cert, key}, with the key sealed. */
int authority_record(const uint8_t cluster_key[32], const char *cert_pem, const char *key_pem,
                     json_t **out);
/* Only the key of such a record, which the caller wipes and frees. */
int authority_open_key(const json_t *record, const uint8_t cluster_key[32], char **key_pem_out);
/* TSR_ECORRUPT: this key does not open it. The caller frees *out. */
int authority_open(const json_t *record, const uint8_t cluster_key[32], struct authority *out);
/* The same for the record in the store. TSR_ENOENT: there is none yet. */
int authority_read(struct meta *meta, const uint8_t cluster_key[32], struct authority *out);
/* The record itself, or NULL. */
json_t *authority_stored(struct meta *meta);
/* The certificates of all authorities that clients must trust, as one PEM text to be freed. This
 * needs no key. */
char *authority_trusted(const json_t *record);

/* --- steps ---------------------------------------------------------------------------------- */

enum authority_step authority_step(const json_t *record);
/* Step 1: makes a new authority. */
int authority_begin(const json_t *record, const uint8_t cluster_key[32], int64_t now_us,
                    json_t **next_out);
/* Back from step 1. A new reference. */
json_t *authority_cancel(const json_t *record);
/* Step 2. A new reference. */
json_t *authority_issue(const json_t *record, int64_t now_us);
/* What the record becomes by itself when the hosts' records are like this: step 3, or one host less
 * in `known`. NULL: it stays as it is. */
json_t *authority_advance(const json_t *record, const struct hosts *hosts);
/* Whether the host has what the present step gives it. The host's record says so. */
bool authority_followed(const json_t *record, const struct host *host);

#endif
