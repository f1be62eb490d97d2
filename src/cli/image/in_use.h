/* Which images are in use. An image is, if a server has it as its image, kernel or ramdisk, if it
 * is a snapshot of a shelved server, or if another image names it as its kernel or ramdisk. */
#ifndef CLI_IMAGE_IN_USE_H
#define CLI_IMAGE_IN_USE_H

#include "cli/cli.h"

/* What one command has learned. A zeroed one has not asked yet. */
struct in_use {
    bool known;
    struct err why;     /* if it has asked in vain; the codes are those of nova.h */
    json_t *servers;    /* image id -> server id -> {id, name, status, project_id, uses_as} */
    json_t *shelved;    /* server id -> the same */
    json_t *images;     /* id of a kernel or ramdisk -> image id -> {id, name, uses_as} */
    json_t *on_volumes; /* its keys are the ids of the servers whose image is unknown */
    bool parts_hidden;  /* Nova has not told the kernel or the ramdisk of some server */
};
void in_use_free(struct in_use *use);
#define in_use_auto_t struct in_use __attribute__((cleanup(in_use_free)))

/* Asks Nova unless that was done, and returns `known`. Read the images in question first, or one
 * that is made meanwhile would seem unused. */
bool in_use_ask(struct cli *cli, struct in_use *use);
/* The same for a command that fails without the answer. Prints why, and returns an exit code. */
int in_use_require(struct cli *cli, struct in_use *use);
/* Prints that the use is unknown, and why. */
void in_use_say_unknown(const struct in_use *use, FILE *stream);

/* These need `known`. The first two return new arrays of what uses @image. */
json_t *in_use_servers(const struct in_use *use, const json_t *image);
json_t *in_use_images(const struct in_use *use, const json_t *image);
bool in_use_has(const struct in_use *use, const json_t *image);

/* Nova's policy can hide the kernels and ramdisks of servers. Whether such an image is in use is
 * then unknown, unless something else names it. Prints that, and returns an exit code. */
int in_use_require_for(const struct in_use *use, const json_t *image, FILE *stream);

/* Asks briefly about the servers of the snapshots among @images alone, and warns if that fails and
 * nothing else is known. It also asks after the whole list, so that --unused never spares less.
 * Returns a new object, whose keys are the ids of the snapshots of shelved servers. */
json_t *in_use_shelved_disks(struct cli *cli, struct in_use *use, const json_t *images);

#endif
