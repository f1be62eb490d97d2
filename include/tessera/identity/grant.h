/* A grant records who a caller was, so that something can act for that user after the login has
 * ended. It is no credential: each use finds out which rights the user has now.
 *
 *   {user, user_name, project?, domain?, appcred?, trust?, roles[], issued_at, token?}
 *   or {local: true}
 *
 * Thread: any. */
#ifndef TESSERA_IDENTITY_GRANT_H
#define TESSERA_IDENTITY_GRANT_H

#include "tessera/identity/keystone.h"

/* Returns a new reference. */
json_t *grant_of(const struct caller *caller);
/* Whether the grant is of the local socket, which no identity service knows. */
bool grant_is_local(const json_t *grant);
/* Fills *out with the present rights, for the embedded identity service or a local grant. What ends
 * all tokens of a user also ends the grant. 0, TSR_EUNAUTHORIZED, TSR_EUNAVAILABLE. */
int grant_check(struct meta_view *view, const json_t *grant, int64_t now_us, struct caller *out);
/* Whether that check will fail from now on, whatever is enabled or granted again. */
bool grant_has_ended(struct meta_view *view, const json_t *grant);
/* The part of that check which needs no time, as identity_caller_fill. */
int grant_fill(struct meta_view *view, const json_t *grant, struct caller *out,
               int64_t *valid_from_out);

/* --- with an external Keystone -------------------------------------------------------------- */

/* Seals @token into a grant about whose user Keystone tells us nothing. The grant then ends with
 * the token. */
int grant_bind(const struct identity *id, json_t *grant, const char *token);
/* What Keystone is asked about: the bound token, or else a text that describes the grant. The
 * caller frees it. NULL: the token cannot be unsealed. */
char *grant_subject(const struct identity *id, const json_t *grant);
/* As keystone_check, where check->token comes from grant_subject and never from a client. */
int keystone_check_grant(struct keystone *k, struct keystone_check *check);

#endif
