/* What a host without a majority still answers, and for whom. */
#ifndef API_STALE_H
#define API_STALE_H

#include "api/face.h"

/* Whether this host still answers reads after a barrier has failed. */
bool api_stale_reads(const struct api_options *o);
/* The same for a request. False: it does not, and the reply was made. */
bool api_stale_goes_on(struct api_req *r);
/* Takes the rights from @caller that this host cannot rely on any more. False: all are left. */
bool api_stale_caller(const struct api_options *o, struct caller *caller);
/* Whether this host is the survivor of two, and none of the operator's limits is over. */
bool api_stale_survives(const struct api_options *o);
/* Whether such a host knows this image or its deletion, so that a refusal is certain. */
bool api_stale_knows_image(const struct api_options *o, struct meta_view *view, const char *id);
/* Whether the request's data is stale, so that it does not prove that something of this image, or
 * this link, is missing. */
bool api_stale_doubts_image(const struct api_req *r, const char *id);
bool api_stale_doubts_link(const struct api_req *r, const char *link_id);
/* Whether a refusal with this HTTP status may be wrong, because the other hosts have changes that
 * this one lacks. */
bool api_stale_doubts_refusal(const struct api_req *r, int status);
/* Whether the caller's rights need a read barrier, even if the request reads nothing. */
bool api_stale_needs_barrier(const struct api_req *r);
/* Checks the token against the commands that a failed barrier has found pending. False: it was
 * refused, and the reply was made. */
bool api_stale_token_again(struct api_req *r);
/* Whether this host knows well enough what the caller may do. Called before the handler of every
 * request. False: it does not, and the reply was made. Otherwise the caller has those rights that
 * are still reliable. */
bool api_stale_rights(struct api_req *r);
/* A host that was removed from the cluster changes nothing. It serves no user, and nor does a
 * superseded one. False: the request was refused, and the reply was made. */
bool api_stale_may_begin(struct api_req *r);
/* A host may learn that it is superseded while an upload runs. Its client must not rely on that
 * change. False: the reply was made. */
bool api_stale_may_acknowledge(struct api_req *r);
/* Accepts a token that has ended while this host had no majority, because nobody could get another
 * one since. Its user may read what needs no rights. False: the token is not of that kind. */
bool api_stale_token(struct api_req *r);

#endif
