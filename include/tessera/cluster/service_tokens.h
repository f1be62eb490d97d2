/* Notices that Nova or Cinder asks for something in Ceph without its service token, which silently
 * turns clones into copies (docs/ceph.md). Thread: any. */
#ifndef TESSERA_CLUSTER_SERVICE_TOKENS_H
#define TESSERA_CLUSTER_SERVICE_TOKENS_H

#include "tessera/cluster.h"

enum token_service { TOKEN_OF_NOVA, TOKEN_OF_CINDER, TOKEN_SERVICES };

/* A client at @address has sent a request that only @service sends. Without a token, the status
 * warns for an hour, or until that address sends one. */
void service_tokens_note(struct cluster *c, enum token_service service, const char *address,
                         bool has_token);

#endif
