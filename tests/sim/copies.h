/* What the disks really hold, whatever the records say, and the invariants that rest on it. */
#ifndef TESSERA_TESTS_SIM_COPIES_H
#define TESSERA_TESTS_SIM_COPIES_H

#include "disks.h"

enum { BLOB_PATH = 96 };

/* The history of one file on one host. Times and lives are 0 if it never happened. */
struct copy {
    unsigned verified_life; /* the last process that wrote it, or read it and found it good */
    uint64_t damaged_ms, deleted_ms;
};

struct blob_file {
    char path[BLOB_PATH];
    const uint8_t *data;
    size_t size;
};

/* A chunk or a manifest of something that a client has offered, or of a mapped image. */
struct blob {
    const char *path;          /* of its plain file, by which it is known */
    struct blob_file files[2]; /* the plain one, and the packed one if it shrinks */
    unsigned file_count;
    uint32_t content; /* the newest one that has it */
    bool shared;      /* an older one has it, too */
    bool of_night;    /* the comparison of a snapshot may take it into the new image */
    unsigned offers;  /* how many uploads have had it */
    struct copy copies[SIM_HOSTS_MAX + 1];
    bool written_off; /* no good copy was left, and the faults explain that */
};

#define each_file(f, b) \
    for (const struct blob_file *f = (b)->files; f < (b)->files + (b)->file_count; f++)

/* A host deleted the last good copy of something. That is right if no image needs it. */
struct deletion {
    struct list node; /* in world.deletions */
    struct blob *blob;
    unsigned host;
};

/* content.c */
struct blob *blob_at(const char *path); /* NULL: no chunk or manifest */
/* A host has written this file, which is no blob yet. It becomes one if it is a good one. */
void blob_learn(const char *path, const void *file, size_t file_size);
/* NULL: zeros, never stored. Of a mapped image, offsets only choose evenly among its chunks. */
struct blob *content_chunk_at(uint32_t content, size_t offset);
struct blob *const *content_blobs(uint32_t content);      /* the manifest, chunks, NULL */
int content_find(uint32_t content, const struct blob *b); /* its place there, or -1 */

/* client.c */
bool clients_sending(struct world *w, const struct blob *b);

/* --- copies.c: looking ---------------------------------------------------------------------- */

/* Whether @path, in whichever folder of @d, is a good file of @b. */
bool copy_is_at(const struct sim_disk *d, const char *path, const struct blob *b);
/* The kind of file that @d has of @b, preferably a good one. */
const struct blob_file *copy_file(const struct sim_disk *d, const struct blob *b);
bool copy_exists(struct sim_host *h, const struct blob *b);
bool copy_is_good(struct sim_host *h, const struct blob *b);
struct sim_disk *copy_disk(struct sim_host *h, const struct blob *b); /* of a good copy, or NULL */
/* Whether a host other than @but has a good copy. Hosts that do not run count, too. */
bool copies_anywhere(struct world *w, const struct blob *b, unsigned but);
/* The first file of the content that @h lacks, or with @good has no good copy of. NULL: none. */
const struct blob *copies_lacking(struct sim_host *h, uint32_t content, bool good);
void copies_write_off(struct world *w, struct blob *b, enum sim_excuse excuse);
/* Whether some of the content was lost, and the faults explain that. */
bool copies_written_off(struct world *w, uint32_t content);
/* Whether a host dropped its replica after another one had read @b for it, and that other copy was
 * destroyed after the reading. */
bool copies_spoiled_after_reading(struct world *w, uint32_t content, const struct blob *b);

/* --- copies.c: what faults may do, and what they did ---------------------------------------- */

/* Whether all images survive the loss of host @but: each file has a good and durable copy on
 * another host that has the image. @staying: surplus replicas do not count. */
bool copies_survive(struct world *w, unsigned but, bool staying);
/* Whether all images survive the loss of this one copy, and no upload depends on it. */
bool copies_may_damage(struct sim_host *h, const struct blob *b);
/* The copy is about to be damaged. @below: below the file system, so that its times stay. */
void copies_damaged(struct sim_host *h, struct blob *b, bool below);
void copies_spoiled(struct sim_host *h); /* any of its copies may be destroyed now */
void copies_offered(uint32_t content);   /* an upload begins */
void copies_compared(uint32_t content);  /* a snapshot's upload or import begins */

void copies_watch_disk(struct sim_disk *d);   /* with each new disk */
void copies_watch_checks(struct sim_host *h); /* with each new process */

/* --- check_copies.c ------------------------------------------------------------------------- */

void check_deletions(struct world *w); /* no image needs what was deleted for good */
void check_durable(struct world *w);   /* all that images need is on some disk */
/* @h has just acknowledged an upload, or reported one in pieces or an import as done. */
void check_upload(struct sim_host *h, const char *id, uint64_t began_ms);
void check_pieces(struct sim_host *h, const char *id, uint64_t began_ms);
void check_import(struct sim_host *h, const char *id, uint64_t staged_ms);
/* The ids of the images with data that only @h has, as an operator's question about it begins.
 * @for_good: its data is to be given up; otherwise it is only to stop. */
json_t *check_sole_images(struct sim_host *h, bool for_good);
/* The cluster has said that it can do without @h, by the answer @what. Takes @sole. */
void check_dispensable(struct sim_host *h, json_t *sole, bool for_good, const char *what);

#endif
