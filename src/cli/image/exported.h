/* Reads and checks the directory that `tessera image export` wrote. All functions print the reason
 * for a failure. */
#ifndef CLI_IMAGE_EXPORTED_H
#define CLI_IMAGE_EXPORTED_H

#include <sys/stat.h>

#include "client/transfer/pieces_sums.h"
#include "tessera/client/checksum.h"
#include "tessera/client/user_file.h"

struct exported {
    json_t *record;
    int fd;                    /* of the data; -1: the image has none */
    char path[USER_FILE_ROOM]; /* of the data */
    struct stat was;           /* the data file when it was opened */
    struct checksum_state sum; /* what the record says of the data */
    struct piece_sums sums;    /* of the bytes that were checked, if they go in pieces */
};

/* Checks that the record is complete, and that the data has its length. Call exported_close in
 * either case. */
bool exported_open(struct exported *e, const char *dir);
/* Reads all data, and compares it with the record's checksum. A signal that was caught ends it
 * without a message. */
bool exported_check(struct exported *e);
/* The caller frees them. */
struct piece_sums exported_take_sums(struct exported *e);
void exported_close(struct exported *e);

#endif
