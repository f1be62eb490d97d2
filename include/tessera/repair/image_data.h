/* What the record of an image says about its data: which manifest it has, and which hosts should
 * have it and do have it.
 *
 * Repair and placement delete and move data because of these fields. If each of them read the JSON
 * for itself, a misspelled key would silently give a default, such as "no host needs this". So they
 * all read a record through this one decoder, and the compiler checks the names.
 *
 * The decoder reads the stored text without building a tree or allocating, because a walk over a
 * large library does little else. docs/internals/metadata.md describes the record. Thread: any. */
#ifndef TESSERA_REPAIR_IMAGE_DATA_H
#define TESSERA_REPAIR_IMAGE_DATA_H

#include "tessera/model/image_status.h"
#include "tessera/model/space.h"
#include "tessera/chunk.h"
#include "tessera/meta.h"

enum { IMAGE_DATA_HOSTS_MAX = 128 }; /* twice as many as a cluster can have at one time */

struct image_hosts {
    size_t count;
    uint64_t ids[IMAGE_DATA_HOSTS_MAX]; /* in the order of the record */
};

struct image_data {
    char id[64];
    int64_t version;
    enum image_status status;
    char session[64]; /* the id of the upload that is sending its data; "": none */

    bool has_manifest; /* false: it has no data */
    char manifest_hex[2 * sizeof(struct chunk_id) + 1];
    int64_t size;   /* in bytes; -1: unknown */
    int64_t stored; /* what a replica takes, packed or without its zeros; -1: unknown */

    /* as in model/image_form.h; `length` is `size`, and `series` is "", unless the image is mapped
     */
    int64_t length, added;
    char series[64];

    unsigned replicas_wanted;     /* 0: as many as the cluster's setting says */
    struct image_hosts placement; /* the hosts that should have a replica */
    struct image_hosts present;   /* the hosts that have reported one */

    int64_t deleted_us;   /* when a user deleted it, if it can still be undeleted; otherwise 0 */
    int64_t undeleted_us; /* when a deletion was last taken back; 0: never */

    /* The session, the placement or the replicas had something that no release writes, and that was
     * left out. Such a record is no reason to delete anything. */
    bool incomplete;
};

/* A key that is absent or null gives the value for "none" or "unknown". TSR_ECORRUPT: the text is
 * no record, and @out has only what came before the damage. */
int image_data_decode(const struct meta_text *record, struct image_data *out);
/* False: the image has no data. */
bool image_data_manifest(const struct image_data *image, struct chunk_id *out);
/* See space_of_record. */
struct space_data image_data_space(const struct image_data *image, enum space_form measured_as);
bool image_hosts_contain(const struct image_hosts *hosts, uint64_t id);
bool image_data_is_placed(const struct image_data *image, uint64_t host);
bool image_data_is_present(const struct image_data *image, uint64_t host);

/* Receives one image. False: the scan ends here. */
typedef bool (*image_data_fn)(void *arg, const struct image_data *image);
/* Calls @each for the images that have the data of @manifest, in order of id. That includes deleted
 * ones that can still be undeleted. Returns 0, TSR_ECORRUPT, or an error of the store. */
int image_data_scan(struct meta_view *view, const struct chunk_id *manifest, image_data_fn each,
                    void *arg);

#endif
