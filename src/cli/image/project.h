/* Projects as the commands for images name them. All functions need a connection, print the reason
 * of a failure, and return an exit code. */
#ifndef CLI_IMAGE_PROJECT_H
#define CLI_IMAGE_PROJECT_H

#include "cli/cli.h"

enum { PROJECT_ID_TEXT = 256 };

/* Whether @word is a UUID, or a long hexadecimal number. It needs no connection. */
bool project_has_form_of_id(const char *word);
/* The id of the project that @word names. The Image API would accept a name as a member or owner,
 * and no project would get the image. So a name that the user cannot look up is refused, and an
 * id of which the identity service says that no project has it. */
int project_resolve(struct cli *cli, const char *word, char id_out[PROJECT_ID_TEXT]);
/* The same for a project that is to get access. It warns of an id that the user cannot check. */
int project_resolve_member(struct cli *cli, const char *word, char id_out[PROJECT_ID_TEXT]);
/* The same, but it only warns of such an id, which the images of a deleted project still have. */
int project_resolve_former(struct cli *cli, const char *word, char id_out[PROJECT_ID_TEXT]);
/* Whether the user can look up a project with this name or id. It prints nothing. */
bool project_is_found(const struct cli *cli, const char *word);
/* The names of the owners of @images by id, or with NULL of all projects, as far as the login may
 * look them up. It prints nothing, and returns a new object. */
json_t *project_names(const struct cli *cli, const json_t *images);
/* The id of the login's project. */
int project_own(const struct cli *cli, char id_out[PROJECT_ID_TEXT]);

#endif
