/* Projects as the commands for images name them. All functions need a connection, print the reason
 * of a failure, and return an exit code. */
#ifndef CLI_IMAGE_PROJECT_H
#define CLI_IMAGE_PROJECT_H

#include "cli/cli.h"

enum { PROJECT_ID_TEXT = 256 };

/* Whether @word is a UUID, or a long hexadecimal number. It needs no connection. */
bool project_has_form_of_id(const char *word);
/* The id of the project that @word names. The Image API would accept a name as a member or owner,
 * and no project would get the image. So a name that the user cannot look up is refused. */
int project_resolve(struct cli *cli, const char *word, char id_out[PROJECT_ID_TEXT]);
/* The same for a project that is to get access. It warns of an id that the user cannot check. */
int project_resolve_member(struct cli *cli, const char *word, char id_out[PROJECT_ID_TEXT]);
/* The names of the owners of @images by id, or with NULL of all projects, as far as the login may
 * look them up. It prints nothing, and returns a new object. */
json_t *project_names(const struct cli *cli, const json_t *images);
/* The id of the login's project. */
int project_own(const struct cli *cli, char id_out[PROJECT_ID_TEXT]);

#endif
