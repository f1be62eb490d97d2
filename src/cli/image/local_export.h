/* Prepares the upload of an exported machine from a file or a folder: asks the service whether it
 * would take the disks, verifies them, and finds the digest by which a later run continues. */
#ifndef CLI_IMAGE_LOCAL_EXPORT_H
#define CLI_IMAGE_LOCAL_EXPORT_H

#include "cli/image/unfinished.h"
#include "cli/image/verified.h"

struct local_export {
    char *name;                  /* of the first image; NULL: the source was not opened */
    char key[UNFINISHED_KEY];    /* "": its images get no marks (unfinished.h) */
    struct verified_disk *disks; /* those that the user wants; none, if the export is compressed */
    size_t count;
    /* private */
    char digest[DIGEST_TEXT];
    int lock;
    struct source source;
    struct layout *layout;
};

/* For any other source it succeeds with no disks and no key. It may log in, and then resolves
 * the owner in @fields. Returns an exit code, and prints why it failed. Close @x in either case. */
int local_export_open(struct cli *cli, const struct upload_options *o, json_t *fields,
                      struct local_export *x);
void local_export_close(struct local_export *x);
/* Whether @path is a regular file that is an OVA. It prints nothing. */
bool local_export_is_ova(const char *path);

#endif
