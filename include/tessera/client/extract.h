/* Writes an image's own bytes from its stored chunks, through its map if it has one. The chunks are
 * in a directory of backups, or come from a cluster as they do for a backup. Calls block. */
#ifndef TESSERA_CLIENT_EXTRACT_H
#define TESSERA_CLIENT_EXTRACT_H

#include "tessera/client.h"
#include "tessera/client/user_file.h"
#include "tessera/model/image_map.h"

enum { EXTRACT_KEPT = MAP_GROUPS_MAX + 2 };

/* An image in local files. Both functions verify what they read. */
struct extract_files {
    int (*read_manifest)(const void *arg, struct manifest *out, struct err *err);
    int (*read_chunk)(const void *arg, const struct manifest *m, uint32_t n, void *out,
                      struct err *err);
    const void *arg;
    bool mapped; /* as the image's record says */
};

/* The caller sets the first two members, and zeroes the others. */
struct extract {
    const json_t *image; /* as the Image API shows it */
    bool salvages;       /* what cannot be read becomes zeros, and is no failure */
    /* out */
    json_t *lost; /* [{offset, length}] in their order, of which no two touch */
    int64_t lost_bytes;
    bool all_lost;    /* the manifest or the head of the map is, so no byte can be found */
    bool may_return;  /* a host or a disk that is away may have some of what is lost */
    struct err cause; /* of the first loss */
    /* private */
    const struct extract_files *files; /* or else */
    struct site_link *link;
    struct manifest stored;
    bool mapped;
    struct image_map map;
    bool *unreadable; /* for each stored chunk */
    struct extract_chunk {
        uint32_t n;
        uint64_t used; /* 0: it has no chunk */
        char *data;
    } kept[EXTRACT_KEPT];
    uint64_t uses;
    struct err failure; /* that ends the work */
};

/* Call extract_close after either, whatever it returns. */
int extract_open_files(struct extract *x, const struct extract_files *files, struct err *err);
/* Only for administrators. */
int extract_open_cluster(struct extract *x, struct site_link *link, struct err *err);
/* Writes the image to @fd, which is @to after output_open. Every byte is from a verified chunk, and
 * if nothing is lost, the image's checksum is compared too. */
int extract_write(struct extract *x, const struct output *to, int fd, struct err *err);
void extract_close(struct extract *x);

#endif
