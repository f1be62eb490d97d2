/* Finds the image that a word means: its id, its name, or the start or the end of its id. Each
 * function that returns an exit code prints the reason of a failure.
 *
 * A name means its listed version. A hidden image counts only if it is alone with its name and has
 * no history, and the command then says that it is hidden. */
#ifndef CLI_IMAGE_LOOKUP_H
#define CLI_IMAGE_LOOKUP_H

#include "cli/cli.h"

/* The purpose decides which images a name can mean. */
enum lookup_purpose {
    LOOKUP_TO_READ,   /* those of the caller's list */
    LOOKUP_TO_ANSWER, /* shared ones, even if they were not accepted */
    LOOKUP_TO_OPEN,   /* for a copy or a link: none that only an administrator's list has */
    /* Those of the caller's project, and for an administrator public ones and those without an
     * owner. The local socket has no project, and may mean any. */
    LOOKUP_TO_CHANGE,
    LOOKUP_TO_PUBLISH, /* the same, but never a hidden one */
    LOOKUP_TO_DELETE,  /* the same, and it refuses a name that is a part of another image's id */
    /* These concern all versions of a name. If none is listed, the newest stands for them. */
    LOOKUP_VERSIONS,  /* as LOOKUP_TO_OPEN, or else as LOOKUP_TO_READ */
    LOOKUP_TO_UNLINK, /* as LOOKUP_TO_OPEN */
    LOOKUP_TO_CLOSE,  /* as LOOKUP_TO_CHANGE */
};

int lookup_id(struct cli *cli, enum lookup_purpose purpose, const char *word,
              char id_out[CLI_IMAGE_ID]);
/* The same, and it reads the record. */
int lookup_record(struct cli *cli, enum lookup_purpose purpose, const char *word,
                  json_t **image_out);
/* Adds to @found those of the @namesakes that their name means. It fails if there are some, and
 * each needs its id. */
int lookup_among(struct cli *cli, enum lookup_purpose purpose, const json_t *namesakes,
                 json_t *found);
/* Whether the owner and the visibility of @image let its name select it. The image is one that the
 * caller sees. */
bool lookup_reaches(struct cli *cli, enum lookup_purpose purpose, const json_t *image);

/* The caller's project. It is "" if the login has none, and NULL for the local socket, or for a
 * fixed token whose project the service does not tell. */
const char *lookup_project(const struct cli *cli);

#endif
