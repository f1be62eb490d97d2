/* Runs Ceph's own programs, each with a deadline. Calls block, and any thread may make them.
 *
 * They return 0, TSR_ETIMEOUT, TSR_ECANCELED, TSR_ENOTSUP (not installed), or what the program's
 * exit code means: TSR_EEXIST, TSR_EBUSY (clones or a client use the image), TSR_EFORBIDDEN,
 * TSR_ENOENT or TSR_EIO. A missing keyring or pool also gives TSR_ENOENT, so only a listing proves
 * that a name is absent. */
#ifndef AGENTS_CEPH_RBD_H
#define AGENTS_CEPH_RBD_H

#include "tessera/base/buf.h"
#include "tessera/base/err.h"
#include "tessera/base/id.h"
#include "tessera/base/json.h"

enum { CEPH_NAME = 256, CEPH_RBD_ID = 64 };

struct ceph_rbd {
    const char *conf, *keyring, *user; /* the files may be NULL */
    uint64_t timeout_ms;
    char fsid[UUID_TEXT + 1], pool[CEPH_NAME];
    bool (*stop)(void *arg); /* true ends a call; may be NULL */
    void *arg;
};

struct ceph_info {
    char id[CEPH_RBD_ID];
    char data_pool[CEPH_NAME]; /* "": its data is in the same pool */
    int64_t size;
    bool has_snapshots;
    bool is_protected; /* the snapshot that was asked for */
};

/* @setting is FSID/POOL. */
int ceph_rbd_choose(struct ceph_rbd *r, const char *setting, struct err *err);
/* TSR_ECONFLICT: the Ceph that answers has another FSID. rbd itself ignores the FSID. */
int ceph_rbd_verify(const struct ceph_rbd *r, struct err *err);
/* The names of the images, as the keys of a new object. */
int ceph_rbd_list(const struct ceph_rbd *r, json_t **out, struct err *err);
/* The same for the pools that can have images. An erasure-coded one has only their data. */
int ceph_rbd_pools(const struct ceph_rbd *r, json_t **out, struct err *err);
/* The pool that gets the data of this user's new images, or "" if that is r->pool. */
int ceph_rbd_data_pool(const struct ceph_rbd *r, char out[CEPH_NAME], struct err *err);
/* Whether the first objects of the pool include data of images that are in another pool. */
int ceph_rbd_is_data_pool(const struct ceph_rbd *r, bool *out, struct err *err);
/* The images whose snapshot `snap` is protected, as name: {id, size}. This opens each image, so the
 * deadline grows with their @count. */
int ceph_rbd_list_protected(const struct ceph_rbd *r, size_t count, json_t **out, struct err *err);
/* About the image, or with @snapshot about its snapshot `snap`. */
int ceph_rbd_info(const struct ceph_rbd *r, const char *name, bool snapshot, struct ceph_info *out,
                  struct err *err);

/* Makes an image whose data is the short @text. */
int ceph_rbd_create(const struct ceph_rbd *r, const char *name, const char *text, struct err *err);
int ceph_rbd_snapshot(const struct ceph_rbd *r, const char *name, struct err *err);
/* A snapshot that is protected already is no error. */
int ceph_rbd_protect(const struct ceph_rbd *r, const char *name, struct err *err);
int ceph_rbd_rename(const struct ceph_rbd *r, const char *from, const char *to, struct err *err);
/* A rename that was cut off leaves the image under both names, and lists only the old one. This
 * takes the new one away again. */
int ceph_rbd_unlink(const struct ceph_rbd *r, const char *name, struct err *err);
/* Removes the snapshots of the image that has info->id, and then @name, unless that has snapshots.
 * So a late call cannot harm a finished copy that has the name by then. @info is NULL for the
 * remains of an image that cannot be opened. The deadline grows with the size. */
int ceph_rbd_remove(const struct ceph_rbd *r, const char *name, const struct ceph_info *info,
                    struct err *err);

/* These have no deadline but r->stop. The import succeeds even if @fd ends too early. */
int ceph_rbd_import(const struct ceph_rbd *r, const char *name, int fd, struct err *err);
int ceph_rbd_export(const struct ceph_rbd *r, const char *name, int fd, struct err *err);

#endif
