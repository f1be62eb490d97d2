/* How the files of the cluster API call the cluster service. Private to api/. */
#ifndef API_V1_CLUSTER_H
#define API_V1_CLUSTER_H

#include "api/face.h"

/* Calls @method of the cluster service, and replies with @status and its result, or with the error.
 * Takes the reference to @args, which may be NULL. */
void api_cluster_call(struct api_req *r, const char *method, json_t *args, int status);
/* The same for a method whose result or error may name images that the caller does not see. */
void api_cluster_call_seen(struct api_req *r, const char *method, json_t *args, int status);
/* As api_cluster_call, but @reply answers if the call succeeds. It must not change the result. */
typedef void api_cluster_reply_fn(struct api_req *r, const json_t *result);
void api_cluster_ask(struct api_req *r, const char *method, json_t *args,
                     api_cluster_reply_fn *reply);
/* Replies with an error of the cluster service. Unlike api_error it also tells clients which host
 * is of an older version, and has to be upgraded first. */
void api_cluster_error(struct api_req *r, int status, const struct err *err);

/* v1/hide_images.c: makes a copy of @answer that names only images which the caller sees. */
int api_hide_images(struct api_req *r, const json_t *answer, json_t **out);

/* v1/placement.c */
void api_drain_show(struct api_req *r);
void api_stop_check(struct api_req *r);
void api_stop_check_many(struct api_req *r);
void api_rebalance_show(struct api_req *r);
void api_rebalance_start(struct api_req *r);
void api_rebalance_cancel(struct api_req *r);

/* v1/replicas.c */
void api_image_replicas(struct api_req *r);
void api_replicas(struct api_req *r);

/* v1/events.c */
void api_events(struct api_req *r);

/* settings.c */
void api_settings(struct api_req *r);
void api_setting_put(struct api_req *r);
void api_settings_adopt(struct api_req *r);
void api_settings_confirm(struct api_req *r);

#endif
