/* Reads Nova's replies. Whatever is incomplete is an error, because a server that is overlooked
 * would make its image seem unused. Pure.
 *
 * Any JSON may be passed, also NULL. Errors are TSR_EUNAVAILABLE, with a clause that has @name. */
#ifndef CLI_IMAGE_NOVA_REPLY_H
#define CLI_IMAGE_NOVA_REPLY_H

#include "tessera/base/err.h"
#include "tessera/base/json.h"

/* GET /os-services. 0: no cell is down. */
int nova_reply_services(const json_t *reply, const char *name, struct err *err);
/* GET /servers/detail. 0: each of its `servers` has an id, a status, and an image or a volume. */
int nova_reply_page(const json_t *reply, const char *name, struct err *err);
/* Whether the page links to another one. More may follow even if it does not. */
bool nova_reply_has_next(const json_t *reply);
/* Nova does not tell which image such a server's volume was made from. */
bool nova_reply_is_on_volume(const json_t *server);
/* GET /servers/ID. 0: its `server` tells whether it is shelved. */
int nova_reply_server(const json_t *reply, const char *name, struct err *err);
/* Also true while it is being shelved. */
bool nova_reply_is_shelved(const json_t *server);

#endif
