/* Reaching the image service, and staying logged in. */
#ifndef CLI_LOGIN_CONNECT_H
#define CLI_LOGIN_CONNECT_H

#include "cli/cli.h"
#include "tessera/client.h"

enum { CLI_CALL_MS = 60000, CLI_CONNECT_MS = 8000 };

/* Fills @out with how the hosts are reached and trusted, and with the present token. */
void connect_describe(const struct cli *cli, struct site *out);
/* A request that only says when a call of the command ends. */
struct http_client_request connect_limits(const struct cli *cli);
/* cli_connect; calls go to the image endpoint from then on. */
int cli_connect_image(struct cli *cli);
/* Writes that endpoint, without a final slash, to @out, which is as large as cli->base. */
void connect_image_base(const struct cli *cli, char *out);
/* Says once that the host answers from what it knew some time ago, if the reply is good. */
void cli_tell_age(struct cli *cli, const struct http_client_reply *reply);
/* The token has expired: another one, from the host that is in use if it serves identity. */
int connect_login_again(struct cli *cli);
/* The same without a word printed: returns the HTTP status, 201 if it worked, or a negative code.
 * *why_out: a new reference, or NULL. */
int connect_login_renew(struct cli *cli, json_t **why_out);

/* Opens the cluster as a site that several threads can call. Call it after cli_connect. A new login
 * changes @cli, so leave that alone while threads run. */
int connect_site(struct site *out, struct cli *cli, struct err *err);

#endif
