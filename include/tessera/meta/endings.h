/* Endings: what the log says about data that is no longer needed
 * (docs/adr/0016-deleting-needs-a-reason.md).
 *
 * A record that is missing proves nothing, because the log may have been rolled back. So `apply`
 * notes each ending for good. The functions return 0, TSR_ENOENT if this history has no such
 * ending, or an error of the store. Thread: any that may read stores. */
#ifndef TESSERA_META_ENDINGS_H
#define TESSERA_META_ENDINGS_H

#include "tessera/base/id.h"
#include "tessera/meta.h"

/* An image has ceased to have this data. */
struct data_ending {
    uint64_t index;
    bool active;        /* false: the data was only staged */
    bool deleted;       /* false: the image lives on without it */
    int64_t deleted_us; /* when its delete_delay began; 0: there was none */
};
int endings_of_data(struct meta_view *view, const char *manifest_hex, const char *image_id,
                    struct data_ending *out);

/* A session of an upload or import is over. */
struct session_ending {
    uint64_t index;
    char image_id[UUID_TEXT + 1];
    char manifest_hex[65]; /* of the data that the image had afterwards, or "" */
    bool active;           /* the session has activated the image */
    bool deleted;          /* the image was deleted during the session */
};
int endings_of_session(struct meta_view *view, const char *session_hex, struct session_ending *out);

/* The record of an upload in pieces was deleted. */
int endings_of_upload(struct meta_view *view, const char *upload_id);

#endif
