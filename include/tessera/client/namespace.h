/* Namespaces of metadata definitions, as the Image API has them. The calls return an HTTP status or
 * a negative code, as site_call does. */
#ifndef TESSERA_CLIENT_NAMESPACE_H
#define TESSERA_CLIENT_NAMESPACE_H

#include "tessera/client.h"

#define NAMESPACE_PATH "/v2/metadefs/namespaces"

/* A request for the namespace of this @name. */
int namespace_call(struct site_link *link, const char *method, const char *name, const json_t *body,
                   json_t **out, struct err *err);
/* Replaces @old, even if it is protected, and returns 201. The API has no call for that, so @wanted
 * is first made under another name. If the service refuses it, @old stays as it is. */
int namespace_replace(struct site_link *link, const json_t *old, const json_t *wanted,
                      struct err *err);

#endif
