/* What the daemon knows about the pool: its images, and the entries of their copies. Nothing here
 * prints. A failure is TSR_ECONFLICT if the daemon has refused a change because something else
 * came first, and otherwise TSR_EUNAVAILABLE. */
#ifndef AGENTS_CEPH_CATALOG_H
#define AGENTS_CEPH_CATALOG_H

#include "tessera/client/connection.h"

struct ceph_catalog {
    json_t *service;          /* GET /v1/ceph */
    json_t *images, *entries; /* by id */
    /* private */
    json_t *read_at; /* the service as it was before they were read */
};

/* Reads c->service. */
int ceph_catalog_ask(struct connection *conn, struct ceph_catalog *c, struct err *err);
/* Whether c->service shows that images and entries are still as they were read. */
bool ceph_catalog_is_current(const struct ceph_catalog *c);
int ceph_catalog_read(struct connection *conn, struct ceph_catalog *c, struct err *err);
/* Whether an entry names the pool, as its own or as a former one. */
bool ceph_catalog_has_used(const struct ceph_catalog *c, const char *fsid, const char *pool);
void ceph_catalog_free(struct ceph_catalog *c);

/* Replaces *entry (NULL: there is none) by one with @fields, here and in the cluster. Takes
 * @fields. */
int ceph_catalog_put(struct connection *conn, const char *id, json_t **entry, json_t *fields,
                     struct err *err);
int ceph_catalog_delete(struct connection *conn, const char *id, const json_t *entry,
                        struct err *err);

/* TSR_EAGAIN: the cluster has split, and both sides use the pool. What one side has deleted may be
 * in use on the other. TSR_EUNAVAILABLE: this host cannot tell. */
int ceph_catalog_check_not_split(struct connection *conn, struct err *err);

/* A new name with c->service's prefix for temporary ones. @out has @size bytes. */
void ceph_catalog_temporary(const struct ceph_catalog *c, char *out, size_t size);

#endif
