/* The routes of mirrors, and the records that they share with migrations. */
#ifndef API_V1_MIRROR_H
#define API_V1_MIRROR_H

#include "api/face.h"

extern const struct api_route api_mirror_routes[];
extern const struct api_route api_compressed_routes[];

/* project_pairs.c */
void api_project_pairs_list(struct api_req *r);
void api_project_pairs_post(struct api_req *r);
/* Sets `pairs` and `next_pair` in @out. @after is "" or an earlier `next_pair`. */
int api_project_pairs_page(struct meta_view *view, const char *after, json_t *out);

/* mirror_source.c */
void api_mirror_source_post(struct api_req *r);
/* Sets `sources` in @out. */
int api_mirror_sources_add(struct meta_view *view, int64_t now_us, json_t *out);

/* merge_base.c */
void api_merge_base_get(struct api_req *r);
void api_merge_base_put(struct api_req *r);
/* Sets `merge_base` in @out. It is null if there is none, or the caller does not see the image. */
int api_merge_base_add(struct api_req *r, struct meta_view *view, const char *id, json_t *out);
/* Makes the merge base of a copy that is being promoted. It makes none for any other image. */
int api_merge_base_of_copy(struct api_req *r, struct meta_view *view, const char *id, json_t **out);

#endif
