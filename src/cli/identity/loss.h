/* What else ends when a user loses a role, is disabled or is deleted. Nothing here prints a
 * failure: what the caller may not read is left unsaid. */
#ifndef CLI_IDENTITY_LOSS_H
#define CLI_IDENTITY_LOSS_H

#include "cli/cli.h"

/* Whose rights end. */
struct loss {
    const char *user_id;    /* NULL: those of all users; only for loss_ends_administration */
    const char *project_id; /* NULL: those on all projects */
};

/* A new array with the names of the application credentials that are deleted. NULL: it is unknown.
 */
json_t *loss_credentials(struct cli *cli, const struct loss *loss);
/* Tells on standard error that these @names of loss_credentials were deleted. */
void loss_tell_credentials(const json_t *names);
/* Whether somebody can log in as an administrator now, and nobody can after the loss of the role
 * admin. */
bool loss_ends_administration(struct cli *cli, const struct loss *loss);

#define LOSS_LAST_ADMINISTRATOR \
    "No other administrator can log in, so only the local socket of a host can then grant roles."

#endif
