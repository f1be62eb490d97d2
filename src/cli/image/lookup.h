/* Finds the image that a word means: its id, its name, or the start or the end of its id. Each
 * function prints the reason of a failure and returns an exit code. */
#ifndef CLI_IMAGE_LOOKUP_H
#define CLI_IMAGE_LOOKUP_H

#include "cli/cli.h"

/* Which images a name can mean. Hidden ones count only if no other has the name. */
enum lookup_purpose {
    LOOKUP_TO_READ,   /* those of the caller's list */
    LOOKUP_TO_ANSWER, /* shared ones, even if they were not accepted */
    LOOKUP_TO_CHANGE, /* those that lookup_is_callers allows */
    /* The same, but never a hidden one, which may be the predecessor of one that was just deleted.
     * It also refuses the name of one image that is a part of another one's id. */
    LOOKUP_TO_DELETE,
};

int lookup_id(struct cli *cli, enum lookup_purpose purpose, const char *word,
              char id_out[CLI_IMAGE_ID]);
/* The same, and it reads the record. */
int lookup_record(struct cli *cli, enum lookup_purpose purpose, const char *word,
                  json_t **image_out);

/* Whether a command may alter @image if the user has only typed its name. With a login to a
 * project, it must be of that project, or for an administrator public or without an owner. */
bool lookup_is_callers(const struct cli *cli, const json_t *image);
/* Says that the name @word means none of these @images, and gives their ids. */
void lookup_explain_passed_over(const struct cli *cli, const char *word, const json_t *images);

#endif
