/* Accounts in the directory, and the ways to take their rights away. An account has a user, a
 * project, their domains, roles, an application credential, tokens, a link and a cache. All belong
 * to it alone, so no later command gives a right back. */
#ifndef TESSERA_TESTS_SIM_ACCOUNTS_H
#define TESSERA_TESTS_SIM_ACCOUNTS_H

#include "tessera/identity.h"

enum account_right {
    RIGHT_TOKEN = 1,      /* its token for the project is accepted */
    RIGHT_MEMBER = 2,     /* with the role member */
    RIGHT_CREDENTIAL = 4, /* so is the token of its application credential */
    RIGHT_SYSTEM = 8,     /* and its token for the system, as administrator of project admin */
    RIGHT_LINK = 16,      /* its link exists, and the maker's rights last */
    RIGHT_CACHE = 32,
};

struct account_loss {
    const char *name;
    unsigned rights; /* that it ends */
    const char *command;
};
extern const struct account_loss account_losses[];
extern const size_t account_loss_count;

/* These return a command for the log. A new account has the rights that @loss ends. */
json_t *account_create(unsigned number, const struct account_loss *loss);
json_t *account_revoke(unsigned number, const struct account_loss *loss);

/* What checks tokens on one host. It remembers those that it has accepted. */
struct identity *account_identity(struct meta *meta);
/* The rights that the host's own checks give the account. */
unsigned account_rights(struct identity *identity, struct meta_view *view, unsigned number);

#endif
