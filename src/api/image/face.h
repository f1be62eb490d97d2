/* Handlers of the Image API that are in other files than its route table, and what they share. */
#ifndef API_IMAGE_FACE_H
#define API_IMAGE_FACE_H

#include "api/face.h"

/* Before a change, this host waits until it knows everything that was answered before (503 after
 * 10 s without progress). So its checks see what the client saw on another host. Then it calls
 * @step->run. */
struct image_step {
    api_fn run;
};
void image_change(struct api_req *r, const struct image_step *step);
/* For requests that bring data for image @id. True: an upload on a host that is down must be
 * aborted first, and then @again is called. */
bool image_awaits_abort(struct api_req *r, const char *id, api_fn again);
/* Callbacks for services (image_cb): 204, or the refusal. */
void image_empty_cb(void *arg, int status, json_t *result, const struct err *err);
/* Sends the data of the image r->args[0], or the part that the request asks for. In file.c. */
void api_image_download(struct api_req *r);
/* The same for a record, after the right to download it was checked. */
void api_image_send(struct api_req *r, const json_t *record);
/* Names the image in the request's line of the access log, and in that of a cache on the way. */
void api_image_note_given(struct api_req *r, const json_t *record);
/* 200 with the result. */
void image_json_cb(void *arg, int status, json_t *result, const struct err *err);
/* The same for an image, of which the caller gets what it may see. */
void image_shown_cb(void *arg, int status, json_t *image, const struct err *err);
/* image_find for a read. Old state does not prove that an image does not exist. The result is then
 * TSR_ENOQUORUM, so that clients ask again and do not believe that the image was deleted. In
 * image/common.c. */
int image_read(const struct api_req *r, struct meta_view *view, const char *id,
               enum image_action action, json_t **image_out, struct err *err);
/* Whether a Content-Type value has this media type, ignoring parameters and letter case. */
bool image_media_is(const char *content_type, const char *media);
/* Handles a PUT of image data under an Idempotency-Key. If it was done before, compares the body,
 * answers the request, and returns true. In image/upload_again.c. */
bool image_upload_again(struct api_req *r);
/* Reads a task's record. TSR_ENOENT: the caller sees no such task. In image/task.c. */
int image_task_find(const struct api_req *r, struct meta_view *view, const char *id, json_t **out);
/* Replies 201 with the task. In image/task.c. */
void image_task_made(struct api_req *r, const char *id);
/* Sets Location to the absolute URL of @path. In image/common.c. */
void image_set_location(struct api_req *r, const char *path);

/* The name of the cluster's store as JSON text, malloc'ed; NULL when out of memory. */
char *image_store_text(const struct api_req *r);

/* image/list.c */
void image_index(struct api_req *r);

/* image/info.c */
void image_info_import(struct api_req *r);
void image_info_import_detail(struct api_req *r);
void image_info_stores(struct api_req *r);
void image_info_stores_detail(struct api_req *r);
void image_info_usage(struct api_req *r);
void image_store_delete(struct api_req *r);
void image_locations_list(struct api_req *r);

/* image/cache.c */
void image_cache_list(struct api_req *r);
void image_cache_queue(struct api_req *r);
void image_cache_delete(struct api_req *r);
void image_cache_clear(struct api_req *r);
void image_cache_clean(struct api_req *r);
void image_cache_prune(struct api_req *r);
void image_cache_nodes(struct api_req *r);

/* image/import.c */
void image_import_post(struct api_req *r);
void image_locations_post(struct api_req *r);
void image_import_headers(struct api_req *r); /* adds the headers of the reply to a create */
void image_task_post(struct api_req *r);

/* image/task.c */
void image_tasks_list(struct api_req *r);
void image_task_show(struct api_req *r);
bool image_task_right(struct api_req *r); /* false: the refusal was sent */
/* A task's record as /v2/tasks has it; @full: with input and result. */
json_t *image_task_full(const json_t *record, bool full);

/* task_list.c */
void image_task_index(struct api_req *r);

/* schemas.c: text of a schema, malloc'ed; NULL: no such schema, or out of memory. */
char *schema_text(const char *name);
void image_schema(struct api_req *r);

/* metadef_schema.c: the same for /v2/schemas/metadefs. */
char *metadef_schema_text(const char *name);
void metadef_schema(struct api_req *r);

/* image/members.c */
void image_members_list(struct api_req *r);
void image_members_get(struct api_req *r);
void image_members_add(struct api_req *r);
void image_members_set(struct api_req *r);
void image_members_remove(struct api_req *r);

#endif
