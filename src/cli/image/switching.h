/* A switch is one request that lists a version of a name, the winner, and hides the one that was
 * listed, the loser. Each function returns an exit code, and prints the reason for a failure. */
#ifndef CLI_IMAGE_SWITCHING_H
#define CLI_IMAGE_SWITCHING_H

#include "cli/change.h"

struct switching {
    /* The caller sets these. Each pointer may be NULL. */
    const char *name, *visibility; /* the winner gets them */
    const char *from;              /* the id of the version that must still be the listed one */
    bool is_rollback;
    struct change *change; /* it has selected the winner, which must still be as it was then */
    /* These tell more about a failure. */
    bool is_unfit; /* the winner's data is no whole disk */
    bool was_made; /* but not as it was asked for */
};

/* Asks whether a version with this @name, and the visibility and owner in @fields, could replace
 * the listed ones. @ids_out gets their ids, and may be NULL. */
int switching_ask(struct cli *cli, const char *name, const json_t *fields, json_t **ids_out);
/* Lists @image, and says what has changed for the name. *@winner_out is the image's new record. */
int switching_make(struct cli *cli, const json_t *image, struct switching *s, json_t **winner_out);
/* The same, and it prints the result on standard output. */
int switching_make_and_tell(struct cli *cli, const json_t *image, struct switching *s);

#endif
