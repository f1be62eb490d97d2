/* What one `image upload` of local data keeps from disk to disk, and its calls before any long
 * work. Calls that return an exit code print the reason for a failure. */
#ifndef CLI_IMAGE_UPLOAD_RUN_H
#define CLI_IMAGE_UPLOAD_RUN_H

#include "cli/image/project.h"
#include "client/transfer/send_limit.h"

/* It begins as zeros. */
struct upload_run {
    bool connected;
    char owner[PROJECT_ID_TEXT]; /* of the new images, after the login; "": they have none */
    struct send_limit limit;
    /* Of the newest disk: */
    bool inherited;   /* another run has made its image */
    bool continuable; /* it has failed, but the same command can go on from there */
};

/* Logs in, and puts the id of the owner in place of its name in @fields. A second call only does
 * the latter. */
int upload_run_connect(struct cli *cli, struct upload_run *run, json_t *fields);
/* Asks whether the service would take images like @body with the @sizes, an array of bytes, so that
 * a missing right or a limit is not found after an hour of reading. If the service cannot tell,
 * the upload goes ahead. */
int upload_run_check(struct cli *cli, const struct upload_run *run, json_t *body, json_t *sizes);
/* The same for an export of so many @disks. @missing has the sizes of those without an image. */
int upload_run_check_export(struct cli *cli, json_t *body, json_t *missing, size_t disks);
/* Whether the service says that the caller has no right to such an image. It prints nothing. */
bool upload_run_forbids(struct cli *cli, json_t *body);
/* Makes an image of @body, which has no data yet. */
int upload_run_create(struct cli *cli, const json_t *body, char *id, size_t id_size);

#endif
