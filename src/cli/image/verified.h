/* Reads an export once, and verifies all its disks before any image is made.
 *
 * Each disk has an unpacker of its own, and all of them get the same input. So a disk is judged
 * exactly as if it were streamed. What comes out is not sent, but hashed in pieces. The pieces are
 * later read from the disk's ranges, and the hosts accept them only with these digests, so an image
 * gets the very bytes that were verified. */
#ifndef CLI_IMAGE_VERIFIED_H
#define CLI_IMAGE_VERIFIED_H

#include "cli/image/source.h"
#include "client/transfer/pieces_sums.h"
#include "tessera/base/buf.h"

struct verified_disk {
    /* The caller sets these, and zeroes the rest. */
    char choice[UNPACK_DISK_NAME]; /* see unpack_choose */
    struct file_view view; /* it gets the rewritten head. Without ranges, the disk is streamed. */
    int64_t size;

    struct unpack_rewrite rewrite; /* with it, a stream need not search for the footer again */
    struct piece_sums sums;
    json_t *properties;
    struct buf head;
};

struct verified_options {
    const json_t *given; /* see unpack_properties */
    bool rewrites;       /* see unpack_rewrite_vmdk */
    bool hashes;         /* the disks will be sent in pieces, as they are */
    int64_t chunk_bytes; /* see piece_sums */
};

/* Reads all of @s, and compares its vendor's checksum too. @digest_out stands for all files of the
 * export. Returns an exit code, and prints why it failed. Free each disk in either case. */
int verified_read(struct source *s, const struct verified_options *o, struct verified_disk *disks,
                  size_t count, char digest_out[DIGEST_TEXT]);
void verified_free(struct verified_disk *disk);

#endif
