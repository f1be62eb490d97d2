/* A server's second certificate, which only those clients get that ask for one of its DNS names
 * (server name indication, RFC 6066 section 3). */
#ifndef TESSERA_SYS_TLS_SNI_H
#define TESSERA_SYS_TLS_SNI_H

struct tls;

/* Makes @server present the certificate of @named for its DNS names. @named is a server context
 * with only a chain and a key, and may be released afterwards. Call it at most once, before @server
 * is in use. 0 or TSR_ENOMEM. */
int tls_sni_add(struct tls *server, const struct tls *named);
/* The fingerprint of that certificate as cert_about gives it, or NULL. Borrowed. Thread: any. */
const char *tls_sni_fingerprint(const struct tls *server);

#endif
