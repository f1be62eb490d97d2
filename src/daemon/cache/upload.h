/* Uploads through a cache, which survive the death of an image host. Thread: the control loop. */
#ifndef DAEMON_CACHE_UPLOAD_H
#define DAEMON_CACHE_UPLOAD_H

#include "daemon/cache/role.h"

/* Cancels the uploads that the process before has left. */
void upload_open_all(struct cache_role *r);
/* Takes over @req if it is a plain PUT of an image's data. */
bool upload_take(struct cache_role *r, struct http_req *req);
/* The port is closed. Calls @cb when the hosts have heard of the uploads that this has cut, or
 * after a few seconds. */
void upload_close_all(struct cache_role *r, void (*cb)(void *role));

#endif
