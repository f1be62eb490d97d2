/* `image upload URL` and `image copy`: the cluster fetches the data, and the command waits for it.
 */
#ifndef CLI_IMAGE_FROM_URL_H
#define CLI_IMAGE_FROM_URL_H

#include "cli/cli.h"
#include "cli/image/vendor_sum.h"
#include "client/transfer/stall.h"

struct upload_options {
    const char *source;                    /* a file or a URL */
    const char *name, *format, *container; /* NULL: not given */
    const char *disk;                      /* see unpack_choose; NULL: the only one */
    const char *first_image;               /* of the same archive, whose digest is `sum`; or NULL */
    const char *convert;                   /* "qcow2" or "raw"; NULL: it keeps its format */
    struct vendor_sum *sum;
    struct stall stall;
    bool unpack, strict;
    bool wants_disk; /* neither a format nor a signature shows that the user wants other data */
    bool replaces;   /* the image is to replace the listed one of its name (replace.h) */
    bool copies;     /* the source is the location of an image of this cluster */
    bool folder;     /* the source is an exported folder, or its descriptor */
    bool repeatable; /* the source can be read more than once */
    /* Only for local data: */
    bool rewrites; /* an exported VMDK is made fit for Nova and Cinder */
    bool marked;   /* the command has given the fields a mark (unfinished.h) */
    struct upload_run *run;
    struct verified_disk *verified; /* the disk, if its export was read ahead; or NULL */
};

bool from_url_is_web(const char *word);
/* Logs in, and makes an active image with @fields. A failed import leaves no image behind. */
int from_url_import(struct cli *cli, const struct upload_options *import, json_t *fields,
                    char id_out[CLI_IMAGE_ID]);
/* The same for a caller that has logged in, and has resolved the @fields. */
int from_url_make(struct cli *cli, const struct upload_options *import, json_t *fields,
                  char id_out[CLI_IMAGE_ID]);

#endif
