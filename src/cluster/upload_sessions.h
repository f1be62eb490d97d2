/* Ends the upload sessions that nobody else will end (upload_sessions.c). Private to cluster/;
 * control loop. */
#ifndef CLUSTER_UPLOAD_SESSIONS_H
#define CLUSTER_UPLOAD_SESSIONS_H

#include "cluster/internal.h"

struct upload_sessions *upload_sessions_new(void); /* release it with free() */
/* Ends the upload sessions of the hosts whose ids are in this array. */
void upload_sessions_hosts_gone(struct cluster *c, const json_t *ids);
void upload_sessions_end_own(struct cluster *c);
/* Appends all images with that status. */
void upload_sessions_images(struct meta_view *view, const char *status, json_t *out);

#endif
