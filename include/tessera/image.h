/* What users do with images: life cycle, upload, download, members, and inspection of formats.
 *
 * A service checks the caller's rights (identity/policy) and the rules of the Image API (values,
 * transitions). Then it changes facts (meta_submit) or moves data (replica). There is no HTTP here.
 * Thread: the loop of the given image_ctx (a worker). Callbacks run there, once, and never inside
 * the call. */
#ifndef TESSERA_IMAGE_H
#define TESSERA_IMAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/buf.h"
#include "tessera/cluster.h"
#include "tessera/identity.h"
#include "tessera/inspect.h"
#include "tessera/meta.h"
#include "tessera/replica.h"

/* What clients see of an image in addition to its record. */
struct image_shown {
    const char *store_id, *cluster_id;
    const char *ceph_pool;      /* FSID/POOL (image/ceph.h); NULL: there is none */
    bool locations, direct_url; /* show_multiple_locations, show_image_direct_url */
};

struct image_limits {
    int64_t
        image_size_cap; /* of stored data: the setting, or else the most that a manifest lists */
    int64_t cap_as_set; /* the setting, if the manifest's limit decides instead; or else 0 */
    int property_quota, tag_quota, member_quota, location_quota;
    int replicas, write_replicas;
    bool strict_write_replicas;
    bool raw_strict;           /* data that is declared raw must be raw (inspect.h) */
    bool nova_strict;          /* refuse what Nova refuses to boot */
    bool allow_cut_off;        /* mark disks that lack their end, and do not refuse them */
    bool gpt_allowed;          /* `gpt` is a disk_format */
    const char *signature_dir; /* certificates of signed images: UUID.pem; "" or NULL: none */
    const struct config_list *disk_formats; /* see image/disk_formats.h; NULL: all */
    /* owners may use POST locations, too, not only services and administrators */
    bool locations_by_owners;
    struct download_meter *meter; /* reports downloads (image/webhook.h); NULL: nothing does */
    int64_t upload_idle_ms;
    struct image_shown shown;
};

struct import_rules;   /* image/import.h */
struct image_importer; /* image/import.h */
struct pieces_host;    /* image/pieces.h */
struct shares;         /* base/share.h */

/* There is one for each worker loop; the daemon makes it. */
struct image_ctx {
    struct loop *loop;
    struct meta *meta;
    struct replica_ctx *replica;
    struct cluster_load *load; /* free space and state of hosts, for placement (cluster.h) */
    const struct image_limits *limits;
    uint64_t self;
    const char *zone;
    struct shares *upload_shares;      /* of the buffers for uploads; NULL: no limits */
    struct shares *compare_shares;     /* of comparisons with a snapshot; NULL: no limits */
    const struct import_rules *import; /* NULL: no import method is enabled */
    struct image_importer *importer;   /* runs the imports of this loop */
    struct pieces_host *pieces;        /* uploads in pieces, on this host; NULL: there are none */
    struct pool *fetch_pool;           /* threads that download; NULL: no web-download */
    struct shares *shares;             /* of those threads, for projects; NULL: no limits */
    struct pool *resolve_pool;         /* threads that look names up */
    struct shares *lookups;            /* of those threads, for projects; NULL: no limits */
    struct pool *convert_pool;         /* one thread for each qemu-img; NULL: no conversions */
    struct pool *spool_pool;           /* threads for their files, */
    const char *convert_dir;           /* which are below this directory */
    /* random for each process: session ids begin with these bytes, so that a restarted host finds
     * the sessions of its previous process (cluster/upload_sessions.c) */
    uint8_t boot[4];
    /* Pipelines may outlive their requests, for example in a seal, and call peers until they are
     * freed. So a worker that stops waits for them. */
    unsigned pipelines;
};

/* The result of a service call: @status 0 with @result (borrowed JSON, may be NULL), or an error
 * code with err. */
typedef void (*image_cb)(void *arg, int status, json_t *result, const struct err *err);

/* --- reading (synchronous, on a view) ------------------------------------------------------- */
/* Returns the record if the caller may do @action; otherwise TSR_ENOENT or TSR_EFORBIDDEN.
 * @image_out: a new reference. */
int image_find(struct meta_view *view, const struct caller *caller, const char *id,
               enum image_action action, json_t **image_out, struct err *err);
/* What the caller may do to the image: the names of policy_rights. @names_out: a new array.
 * TSR_ENOENT: the caller does not see the image. */
int image_rights(struct meta_view *view, const struct caller *caller, const char *id,
                 json_t **names_out, struct err *err);
/* A record in the form of the Image API, with custom properties at the top level, for image_show. A
 * new reference. */
json_t *image_render(const json_t *record);
/* The answer to a change that was made before under the same Idempotency-Key: the rendered image or
 * member of its recorded result. NULL: an empty answer. */
json_t *image_replay(const json_t *result);
/* {"status", "body"} in a recorded result, from the last of several commands; NULL: there is none.
 * Borrowed. */
const json_t *image_result_answer(const json_t *result);
/* The command id of the n-th attempt at a change (0 to IMAGE_ATTEMPTS - 1). If an attempt meets
 * another version of the record (TSR_EVERSION), the next one follows. Each time one of those who
 * change the record succeeds, so there are enough attempts for dozens of them at once. */
enum { IMAGE_ATTEMPTS = 250 };
void image_key_attempt(const struct caller *caller, unsigned attempt, uint8_t id[COMMAND_ID_SIZE]);
/* Turns a rendered image into what @caller sees: adds its store, adds locations if they are shown,
 * and removes properties that the caller may not see. */
void image_show(const struct image_shown *shown, const struct caller *caller, json_t *rendered);
/* The locations of the data of @image, which is a record or rendered: [{"url", "metadata"}]. A new
 * reference. */
json_t *image_locations(const struct image_shown *shown, const json_t *image);
/* Renders a record from its stored text and appends it to @out as JSON text. @store: the value of
 * `stores` (JSON text) for an image that has data, or NULL. TSR_ECORRUPT, TSR_ENOMEM. */
int image_render_text(const struct meta_text *record, const char *store, struct buf *out);
/* The same with the changes that image_show makes. */
int image_render_seen(const struct image_shown *shown, const struct caller *caller,
                      const struct meta_text *record, const char *store, struct buf *out);

/* GET /v2/images in steps, because a query that no index answers may read every image, while others
 * must be served. @params (decoded name/value pairs in order) and @view must stay valid until the
 * close. TSR_EINVAL, TSR_EFORBIDDEN. */
struct image_param {
    const char *name, *value;
};
struct image_listing;
int image_listing_open(struct meta_view *view, const struct caller *caller,
                       const struct image_param *params, size_t count, size_t limit_default,
                       size_t limit_max, struct image_listing **out, struct err *err);
/* Runs one step, which takes less than a millisecond. TSR_EAGAIN: call it again soon. 0: @out,
 * which was empty, has the page {"images": [rendered...], "first", "next"?, "schema"} as JSON text.
 * @store as above. */
int image_listing_step(struct image_listing *l, const struct image_shown *shown, const char *store,
                       struct buf *out);
void image_listing_close(struct image_listing *l); /* NULL is fine */
/* Runs all steps at once, and parses the result. */
int image_list(struct meta_view *view, const struct caller *caller,
               const struct image_param *params, size_t count, size_t limit_default,
               size_t limit_max, json_t **page_out, struct err *err);

/* --- changing ------------------------------------------------------------------------------- */
/* @command_id: 16 bytes for Idempotency-Key, or NULL. */
void image_create(struct image_ctx *ctx, const struct caller *caller, const json_t *body,
                  const uint8_t *command_id, image_cb cb, void *arg);
/* The same for an image that was stored before, which the setting disk_formats does not bind. */
void image_create_again(struct image_ctx *ctx, const struct caller *caller, const json_t *body,
                        const uint8_t *command_id, image_cb cb, void *arg);
/* Why image_create would refuse @body before it asks the log; 0: it would not. */
int image_create_check(const struct image_limits *limits, const struct caller *caller,
                       const json_t *body, struct err *err);
/* @operations: the parsed patch [{"op", "path": decoded single segment or raw, "value"}]. @v2_0:
 * use the rules of the old format, in which adding an existing property is a conflict. The patch is
 * evaluated again after TSR_EVERSION (up to 8 times). If it adds a location to a `queued` image,
 * the answer waits for the data, but at most 20 seconds. @request_id becomes that of the import's
 * task. */
int image_patch_parse(const json_t *body, bool v2_0, json_t **operations_out, struct err *err);
void image_patch(struct image_ctx *ctx, const struct caller *caller, const char *id,
                 const json_t *operations, bool v2_0, const char *request_id, image_cb cb,
                 void *arg);
/* The answer to such a patch: the image as image_render returns it, whose data has arrived or is
 * still arriving. TSR_EINVAL: the data did not arrive. */
int image_fetched(struct image_ctx *ctx, const struct caller *caller, const char *id,
                  json_t **image_out, struct err *err);
void image_delete(struct image_ctx *ctx, const struct caller *caller, const char *id, image_cb cb,
                  void *arg);
void image_tag(struct image_ctx *ctx, const struct caller *caller, const char *id, const char *tag,
               bool add, image_cb cb, void *arg);
void image_set_active(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      bool active, image_cb cb, void *arg);

/* Members. Results are in API form. */
int image_member_list(struct meta_view *view, const struct caller *caller, const char *id,
                      json_t **out, struct err *err);
int image_member_get(struct meta_view *view, const struct caller *caller, const char *id,
                     const char *project, json_t **out, struct err *err);
void image_member_add(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      const json_t *body, image_cb cb, void *arg);
void image_member_status(struct image_ctx *ctx, const struct caller *caller, const char *id,
                         const char *project, const json_t *body, image_cb cb, void *arg);
void image_member_remove(struct image_ctx *ctx, const struct caller *caller, const char *id,
                         const char *project, image_cb cb, void *arg);

/* --- upload --------------------------------------------------------------------------------- */
struct image_upload;
/* An upload begins with all checks that need no data, and they end with the image in the state
 * `saving`. */
struct image_stored_form {
    int64_t size;     /* of the image */
    char sha512[129]; /* of the image, in hexadecimal */
    int64_t added;    /* as in model/image_form.h; -1: all of its room */
};
struct image_upload_options {
    const struct caller *caller;
    const char *id;
    int64_t content_length; /* -1: unknown */
    int64_t size_header;    /* -1: none */
    /* PUT stage: the image becomes `uploading`, needs no formats yet, and nothing is inspected */
    bool stage;
    /* the client retries by itself, and then sends only the unread rest of its body */
    bool repeats;
    bool rest_only; /* an empty body may be such a rest, so it is refused without a length */
    /* with an Idempotency-Key: how many activations under the key were refused before */
    unsigned key_attempt;
    /* Only for administrators. Not NULL: the body is the stored form of this mapped image. */
    const struct image_stored_form *stored_form;
    /* Called once. 0: write the data now. Otherwise the upload is refused and gone. */
    image_cb on_ready;
    /* After a write asked for a pause: continue. */
    void (*on_drain)(void *arg);
    /* The upload failed while its data arrived, and is gone. Answer with this error. */
    void (*on_fail)(void *arg, int status, const struct err *err);
    void *arg;
};
/* The command id of the n-th activation under a key. */
enum { IMAGE_UPLOAD_ATTEMPTS = 64 };
void image_upload_attempt(const uint8_t key[COMMAND_ID_SIZE], unsigned attempt,
                          uint8_t id[COMMAND_ID_SIZE]);
void image_upload_start(struct image_ctx *ctx, const struct image_upload_options *options,
                        struct image_upload **out);
/* Returns false: pause until on_drain. The data is inspected on the way. */
bool image_upload_write(struct image_upload *u, const void *data, size_t size);
/* See replica_writer_next_is. */
void image_upload_next_is(struct image_upload *u, const struct chunk_id *chunk);
/* The end of the body. Checks length and format, seals the data, and activates the image. Calls @cb
 * once, with 0 or the reason for the refusal. @u is gone then. */
void image_upload_finish(struct image_upload *u, image_cb cb, void *arg);
/* The received data is no valid body. The upload fails as after a refused write, so on_fail says
 * when the image is `queued` again. */
void image_upload_fail(struct image_upload *u, int status, const struct err *err);
/* The client is gone. The image returns to `queued`, and @u is gone. There is no callback. */
void image_upload_abort(struct image_upload *u);

/* --- download ------------------------------------------------------------------------------- */
struct image_download;
struct image_download_info {
    bool empty; /* there is no data yet: 204 */
    int64_t size, offset, length;
    bool partial;      /* 206 */
    char checksum[40]; /* "" if none */
    char etag[132];
};
/* Decides how a GET of @record's data is answered, as far as that needs no data; HEAD needs no
 * more. Pure. 0; TSR_ERANGE (out->size is set), TSR_EINVAL (several ranges), TSR_EFORBIDDEN. */
int image_download_plan(const struct caller *caller, const json_t *record, const char *range,
                        struct image_download_info *out, struct err *err);
/* Called with the result of opening a download. 0: info is filled in, and the first piece is here.
 * TSR_ERANGE: info->size has the size. TSR_EINVAL: several ranges. TSR_ENOENT: no host has the
 * data. TSR_EUNAVAILABLE: a host that may have it cannot be reached. */
typedef void (*image_download_cb)(void *arg, int status, const struct image_download_info *info,
                                  const struct err *err);
int image_download_open(struct image_ctx *ctx, const struct caller *caller, const json_t *record,
                        const char *range, bool want_files, image_download_cb cb, void *arg,
                        struct image_download **out);
void image_download_next(struct image_download *d, replica_piece_cb cb, void *arg);
/* See replica_reader_on_wanted. */
void image_download_on_wanted(struct image_download *d, replica_give_up_fn give_up, void *arg);
void image_download_close(struct image_download *d);

#endif
