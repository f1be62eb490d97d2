/* The token of one login, which all requests and threads of a command share. This is the only place
 * that logs in again, and client.h calls it for each request.
 *
 * Work of hours outlasts its token. A body that comes from a pipe cannot be sent twice, so a token
 * is replaced when half of its life has passed. It is also replaced when a service answers 401,
 * because it may have been revoked. Keystone locks an account after a few wrong passwords, so
 * credentials that were refused are never sent again by this process. The exception is a refusal
 * at half of the token's life, after which they get one more try when the token has ended.
 *
 * Lifetime: shared_token_new -> shared_token_begin -> take and replace -> shared_token_free.
 * Thread: any; a call blocks while another thread logs in. */
#ifndef TESSERA_CLIENT_SHARED_TOKEN_H
#define TESSERA_CLIENT_SHARED_TOKEN_H

#include "tessera/client/login.h"

/* How the caller reaches the identity service. @run logs in once for @l->cloud, and returns as
 * login_get_token does. */
struct login_way {
    int (*run)(const void *arg, struct login *l, struct err *err);
    const void *arg;
};

/* What one request sends. */
struct token_copy {
    char text[LOGIN_TOKEN];
    unsigned logins; /* how many had been tried when it was taken */
};

struct shared_token;
/* @cloud (clouds.h) must outlive it. */
struct shared_token *shared_token_new(const json_t *cloud);
/* @t may be NULL. */
void shared_token_free(struct shared_token *t);

/* Makes the first login, unless it has succeeded already. Returns 0, or the error of @way with the
 * HTTP status of the refusal in *status_out, which is 0 if there was no answer. */
int shared_token_begin(struct shared_token *t, struct login_way way, int *status_out,
                       struct err *err);
/* The user, project, roles and catalog of the first login; borrowed. NULL: they are not known. */
json_t *shared_token_about(const struct shared_token *t);

/* Copies the token for a request. If an old one cannot be replaced, it is still used. */
void shared_token_take(struct shared_token *t, struct login_way way, struct token_copy *out);
/* A service has answered 401 to @copy. Returns 0 with a newer token in @copy, TSR_EUNAUTHORIZED if
 * there will never be one, or TSR_EUNAVAILABLE if the identity service cannot give one now. @err
 * has the whole line for the user. */
int shared_token_replace(struct shared_token *t, struct login_way way, struct token_copy *copy,
                         struct err *err);
/* The request is not sent again after its 401. A token that the user has brought has then ended,
 * and this returns TSR_EUNAUTHORIZED with the line for the user. Otherwise it returns 0. */
int shared_token_give_up(struct shared_token *t, struct err *err);
/* Whether one of these two has returned TSR_EUNAUTHORIZED. @t may be NULL. */
bool shared_token_has_ended(struct shared_token *t);

#endif
