/* The uploads that the hosts may be waiting for, kept in a file, so that a cache that was killed
 * can cancel them after its restart. No upload waits for the disk: one whose note is lost expires
 * on the hosts. Thread: the control loop. */
#ifndef DAEMON_CACHE_UPLOAD_NOTES_H
#define DAEMON_CACHE_UPLOAD_NOTES_H

#include "daemon/cache/role.h"

enum { UPLOAD_GRANT_BYTES = 32, UPLOAD_GRANT_TEXT = 2 * UPLOAD_GRANT_BYTES };

/* Calls @each for the notes of the process before, which stay until they are removed. Blocks. */
void upload_notes_load(struct cache_role *r,
                       void (*each)(struct cache_role *r, const char *grant, const char *image));
void upload_notes_add(struct cache_role *r, const char *grant, const char *image);
/* It is fine if there is none. */
void upload_notes_remove(struct cache_role *r, const char *grant);

#endif
