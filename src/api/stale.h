/* What a host without a majority still answers, and for whom. */
#ifndef API_STALE_H
#define API_STALE_H

#include "api/face.h"

/* Whether this host still answers reads after a barrier has failed. */
bool api_stale_reads(const struct api_options *o);
/* Takes the rights from @caller that this host cannot rely on any more. False: all are left. */
bool api_stale_caller(const struct api_options *o, struct caller *caller);
/* Whether the answer depends on rights that a host without a majority may not know. */
bool api_stale_matters(const struct api_req *r);
/* Whether this host knows well enough what the caller may do. Called before the handler of every
 * request. False: it does not, and the reply was made. Otherwise the caller has those rights that
 * are still reliable. */
bool api_stale_rights(struct api_req *r);
/* A host that was removed from the cluster changes nothing. False: it was removed, and the reply
 * was made. */
bool api_stale_may_change(struct api_req *r);
/* Accepts a token that has ended while this host had no majority, because nobody could get another
 * one since. Its user may read what needs no rights. False: the token is not of that kind. */
bool api_stale_token(struct api_req *r);

#endif
