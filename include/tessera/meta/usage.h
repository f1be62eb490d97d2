/* What a project has stored, and what it may store. apply updates the counters with each change of
 * an image, and enforces the limits.
 *
 * Limits are directory entries of the kind "quota". The id is "*" for all projects, or that of a
 * project, whose values override the others. A value is a whole number: MiB for the first two
 * sizes, and bytes for user_storage_quota. If a project's entry lacks a value, that of "*" applies.
 * -1, or no value in "*", means no limit. A command that would raise a counter above its limit is
 * refused with TSR_ETOOBIG. A command that lowers a counter or leaves it alone always passes.
 * Thread: any; a view belongs to its owner. */
#ifndef TESSERA_META_USAGE_H
#define TESSERA_META_USAGE_H

#include "tessera/meta.h"

enum meta_limit {
    LIMIT_SIZE,      /* image_size_total: stored, and reserved by running uploads and imports */
    LIMIT_STAGE,     /* image_stage_total: staged, and reserved by running stagings */
    LIMIT_COUNT,     /* image_count_total: images */
    LIMIT_UPLOADING, /* image_count_uploading: images in saving, uploading, importing */
    LIMIT_STORAGE,   /* user_storage_quota: as LIMIT_SIZE, in bytes */
    LIMIT_NUMBER,
};
extern const char *const meta_limit_names[LIMIT_NUMBER];
extern const char meta_quota_all[]; /* the id of the entry for all projects: "*" */

/* Sizes in bytes; counts. */
struct meta_usage {
    int64_t size, stage, count, uploading;
};
/* Whether any image is mapped (model/image_form.h), including those that can be undeleted. False
 * after an error. */
bool meta_usage_has_mapped(struct meta_view *v);
/* Limits as they are set. Sizes are in MiB except LIMIT_STORAGE; -1: no limit. */
struct meta_quota {
    int64_t limit[LIMIT_NUMBER];
};

/* How much one image record adds to its owner's counters. */
void meta_usage_of(const json_t *image, struct meta_usage *out);
/* A project's counters; zeros if it has none. TSR_ECORRUPT, TSR_EIO. */
int meta_usage_get(struct meta_view *v, const char *project, struct meta_usage *out);
/* Appends to @ids the next projects behind @after ("": from the first) that own an image, until it
 * has @limit. Owners of more than 128 bytes are left out, because no project has such an id. */
int meta_usage_owners(struct meta_view *v, const char *after, size_t limit, json_t *ids);
/* The limits that apply to a project (@project NULL: the default). */
int meta_quota_get(struct meta_view *v, const char *project, struct meta_quota *out);
/* Adds what the open uploads in pieces of @project reserve beyond its counters. */
int meta_usage_add_reserved(struct meta_view *v, const char *project, struct meta_usage *usage);
/* Whether @quota has a limit that meta_quota_fit checks. */
bool meta_quota_limits_uploads(const struct meta_quota *quota);
/* Whether the owner of the image may upload @size bytes to it, beside its other images and uploads
 * in pieces. TSR_ETOOBIG names the limit. An image that does not exist fits. */
int meta_quota_fit(struct meta_view *v, const char *image_id, int64_t size, struct err *err);
/* The number of the limit with that name, or -1. */
int meta_limit_find(const char *name);
/* A limit in the unit of its counter (bytes or images); -1: no limit. */
int64_t meta_limit_counted(enum meta_limit limit, int64_t value);
/* The counter that a limit applies to. */
int64_t meta_usage_counter(const struct meta_usage *usage, enum meta_limit limit);
/* Says that a limit is exceeded: sets @err to TSR_ETOOBIG and returns that. @value: as it is set.
 * @others: what the project uses without the caller's image, which needs @own (in bytes or images).
 */
int meta_limit_exceeded(struct err *err, enum meta_limit limit, int64_t value, int64_t others,
                        int64_t own);

#endif
