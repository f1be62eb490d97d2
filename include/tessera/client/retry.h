/* Decides whether a call that has failed is repeated, and when. retry.c has the table. */
#ifndef TESSERA_CLIENT_RETRY_H
#define TESSERA_CLIENT_RETRY_H

#include "tessera/sys/http_client.h"

enum retry_policy {
    RETRY_BUSY, /* unattended work waits for a busy service */
    RETRY_NEVER,
    RETRY_ELECTION,       /* a user's command waits until the hosts have a leader */
    RETRY_UPLOAD_START,   /* an upload also waits for hosts that are not ready for its data */
    RETRY_FAILOVER,       /* a migration waits until the cluster accepts changes again */
    RETRY_PROGRESS,       /* watching long work outlasts the restart of a host */
    RETRY_ORPHAN,         /* recovery waits until the leader aborts a dead host's upload */
    RETRY_BROKEN_DATA,    /* reading chunks continues after a broken connection */
    RETRY_WHOLE_IMAGE,    /* the copy of an image begins again */
    RETRY_CEPH_PROBE,     /* the service may sweep a probe while it is in use */
    RETRY_CINDER_READ,    /* this is brief, because a timer starts the next run */
    RETRY_CINDER_RESERVE, /* Cinder refuses while it works on an earlier request */
};

/* The attempts of one call. */
struct retry {
    enum retry_policy policy;
    unsigned repeated;
    uint64_t began_ms;
};

/* Call it before the first attempt. */
struct retry retry_begin(enum retry_policy policy);
/* Returns the milliseconds until the next attempt and counts it, or -1 if there is none. @status is
 * an HTTP status or a code. @reply may be NULL. */
int64_t retry_next_ms(struct retry *r, int status, const struct http_client_reply *reply);
/* The same for a step that has returned @code. It pauses, and returns whether to try again. */
bool retry_again(struct retry *r, int code);
void retry_pause(int64_t ms);

/* Whether this HTTP status means that the service, or a proxy before it, may answer later. */
bool retry_is_busy(int status);
/* Those of them with which a proxy ends a request that takes too long. Beside the two standard
 * ones, Traefik has 499, and Cloudflare 524. */
bool retry_is_timeout(int status);

#endif
