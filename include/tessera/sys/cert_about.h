/* What a certificate says, who issued it, and which hosts accept it. Input is PEM text. Thread:
 * any. */
#ifndef TESSERA_SYS_CERT_ABOUT_H
#define TESSERA_SYS_CERT_ABOUT_H

#include <stdbool.h>

#include "tessera/base/json.h"

/* {subject, issuer, names: ["DNS:..", "IP:.."], from_s, until_s, fingerprint} of the first
 * certificate in @pem. The times are seconds since the epoch, and the fingerprint is the SHA-256 of
 * the DER form, in hex. NULL: it cannot be read. */
json_t *cert_about(const char *pem);
/* One of the `names` of cert_about without its "DNS:" or "IP:"; "" beyond the end. */
const char *cert_names_at(const json_t *names, size_t index);
/* Whether clients accept a certificate with these `names` for @host, a DNS name or an address. A
 * wildcard stands for exactly one label (RFC 6125 section 6.4.3). @names may be NULL. */
bool cert_names_cover(const json_t *names, const char *host);
/* Whether some host is covered by both lists. */
bool cert_names_overlap(const json_t *a, const json_t *b);
/* The certificates in @pem without anything else, such as a key. To be freed; NULL: there are none.
 */
char *cert_chain_alone(const char *pem);
/* The last of them, in the same way. */
char *cert_chain_last(const char *pem);
/* Whether the authority @ca_pem has signed the first certificate in @pem. */
bool cert_issued_by(const char *pem, const char *ca_pem);
/* Whether a host with these tls_options.ca_pem and known_pem accepts another host that shows
 * @shown_pem, at any time. */
bool cert_accepted(const char *shown_pem, const char *ca_pem, const char *known_pem);

#endif
