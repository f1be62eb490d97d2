/* What the commands for users and projects share: calls to the embedded identity service. The
 * functions print the reason of a failure, and return an exit code. */
#ifndef CLI_IDENTITY_DIRECTORY_H
#define CLI_IDENTITY_DIRECTORY_H

#include "cli/change.h"

enum { DIRECTORY_ID = 128, DIRECTORY_PATH = 512 };

struct directory {
    struct cli *cli;
    char domain[DIRECTORY_ID]; /* the id of the domain in which names are looked up */
};

/* Connects, and refuses a cluster with an external Keystone. @domain is a name or an id. NULL: the
 * domain that the login is scoped to, or else Default. */
int directory_open(struct directory *d, struct cli *cli, const char *domain);
/* Finds a "user", "project", "role" or "domain" by its id or name. */
int directory_find(struct directory *d, const char *kind, const char *word,
                   char id_out[DIRECTORY_ID]);
/* Creates a "user" or "project" in the domain. Takes @fields. *out is a new reference. */
int directory_create(struct directory *d, const char *kind, json_t *fields, json_t **out);
/* Reads the record with this @id. *out is a new reference. */
int directory_read(struct directory *d, const char *kind, const char *id, json_t **out);
/* Reads the "user" or "project" that the first operand names, in order to "delete" or "disable" it.
 * It refuses those of the present login. */
int directory_select(struct change *c, struct directory *d, const char *kind, const char *verb,
                     json_t **out);
/* "NAME (ID) of domain DOMAIN", for a question. The caller frees it. */
char *directory_describe(struct directory *d, const json_t *record);
/* Deletes it, as the `act` of a change. */
int directory_delete(struct change *c, const char *kind, const json_t *record);
/* The names of the domains that the caller may list, by id. A new reference. */
json_t *directory_domain_names(struct directory *d);

/* Whether the caller administers the whole service. The local socket does, and a fixed token, which
 * shows no roles, counts as if it did. */
bool directory_is_admin(const struct cli *cli);
/* The same for the role alone, which the administrator of a domain has too. */
bool directory_has_admin_role(const struct cli *cli);
/* The first line of @file, or a random password if that is NULL. The caller frees it. NULL: the
 * reason was printed. */
char *directory_password(const char *file);

#endif
