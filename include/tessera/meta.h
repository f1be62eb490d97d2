/* What the cluster knows: the metadata store. Commands change it through the log, and views read
 * it.
 *
 * It is one LMDB environment behind sys/kv, and only `apply` writes to it. `apply` is a pure
 * function of store and command. It uses no clock, because the leader sets the times, and no
 * randomness, because commands contain the ids. Records are JSON values; docs/internals/metadata.md
 * lists records, commands and indexes.
 * Life: meta_open -> (consensus_open with meta_fsm) -> meta_attach -> use -> meta_close. */
#ifndef TESSERA_META_H
#define TESSERA_META_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/err.h"
#include "tessera/base/json.h"
#include "tessera/base/list.h"
#include "tessera/consensus.h"
#include "tessera/sys/kv.h"
#include "tessera/sys/loop.h"

enum {
    META_COMMAND_VERSION = 1,
    META_CREATE_VERSION = 2, /* of an image.create with id_chosen, which 0.4.0 would misread */
    IMAGE_METADATA_MAX = 1024 * 1024,
    RESULT_WINDOW = 1000000 /* outcomes are kept for this many entries, and at most this many */
};

struct meta;

/* --- life ----------------------------------------------------------------------------------- */

/* Names of the databases, for kv_lmdb_open (index = number used inside). */
extern const char *const meta_databases[];
extern const unsigned meta_database_count;

/* Takes over @kv. TSR_ECORRUPT: the store is damaged. TSR_ENOTSUP: it is of another version.
 * Blocking. */
int meta_open(struct kv *kv, struct meta **out, struct err *err);
struct fsm *meta_fsm(struct meta *m);
/* From now on meta_submit and meta_barrier work, through @consensus on its @control loop. */
void meta_attach(struct meta *m, struct consensus *consensus, struct loop *control);
/* Call it before consensus_close. Later submits get TSR_ECANCELED. Control loop. */
void meta_detach(struct meta *m);
void meta_close(struct meta *m);
/* {index, digest} of the store. At the same index, every host has the same digest. Any thread. */
int meta_point(struct meta *m, struct fsm_point *out);
/* The digest of the store when it was at @index. The last 4096 indexes are known; otherwise
 * TSR_ENOENT. */
int meta_digest_at(struct meta *m, uint64_t index, uint8_t digest_out[FSM_DIGEST_SIZE]);
/* How often a damaged record was read since the store was opened. Any thread. */
uint64_t meta_damaged(struct meta *m);
/* How much of the map is in use. */
int meta_space(struct meta *m, struct kv_stat *out);

/* --- changes: any loop ---------------------------------------------------------------------- */

/* While this is set, image.create is refused here with TSR_EUNAVAILABLE, before it is proposed.
 * Thread: any. */
void meta_refuse_creates(struct meta *m, bool refuse);

/* Lets a higher layer add to the commands that any part of this host proposes. Takes the reference
 * to @command, and returns the command to propose; NULL: out of memory. It must not change
 * @command, which its maker may send again. It runs on @loop, the maker's. */
typedef json_t *(*meta_amend_fn)(struct meta *m, struct loop *loop, json_t *command);
/* Thread: any. */
void meta_amend_with(struct meta *m, meta_amend_fn amend);

struct meta_submit;
/* @status 0: the command was applied, and @result is borrowed and never NULL, but perhaps {}. A
 * negative code with @err: apply refused it, or its outcome could not be determined (TSR_ENOQUORUM,
 * TSR_ETIMEOUT, ...). */
typedef void (*meta_submit_cb)(struct meta_submit *req, int status, json_t *result,
                               const struct err *err);
struct meta_submit {
    struct loop *loop;           /* where cb runs; the caller's */
    json_t *command;             /* {"op": ..., ...}; reference taken over by meta_submit */
    uint8_t id[COMMAND_ID_SIZE]; /* all zero: make a new one */
    uint64_t timeout_ms;         /* 0 = 10 s */
    uint64_t term;               /* as in consensus_submit */
    meta_submit_cb cb;
    void *arg;
    bool unsettled; /* for cb: the command was sent, so it may be applied despite an error */
    /* private */
    struct task task;
    struct consensus_submit submit;
    struct meta *meta;
    char *text;
    bool has_fp; /* the command has a fingerprint, because another request may have the same id */
    uint8_t fp[16];
    int status;
    json_t *result;
    struct err err;
};
/* Adds "v" and "born". The caller may not touch the request until cb. */
void meta_submit(struct meta *m, struct meta_submit *req);
/* Notes in @command that no user has asked for it, and returns it. NULL is fine. */
json_t *meta_mark_routine(json_t *command);
/* Whether no user would miss @command. An unknown command is not routine. */
bool meta_is_routine(const json_t *command);

/* Waits until this host has applied everything that was committed before the call (linearizable
 * read). */
struct meta_barrier;
typedef void (*meta_barrier_cb)(struct meta_barrier *req, int status);
struct meta_barrier {
    struct loop *loop;
    uint64_t timeout_ms; /* 0 = 1 s */
    meta_barrier_cb cb;
    void *arg;
    struct task task;
    struct consensus_read read;
    struct meta *meta;
    int status;
};
void meta_barrier(struct meta *m, struct meta_barrier *req);

/* The recorded outcome of a command, if it had this fingerprint. 0: *code and *result (a new
 * reference) are set; TSR_ENOENT: there is none; TSR_EUNPROCESSABLE: it belongs to another
 * request. */
struct meta_view;
int meta_result_get(struct meta_view *v, const uint8_t id[COMMAND_ID_SIZE], const char *fp,
                    int *code, json_t **result);

/* Calls @cb on @loop after changes were applied, with the kinds that changed since the last call
 * (bits below). Changes are merged while a call is pending. */
enum meta_kind {
    META_IMAGES = 1,
    META_HOSTS = 2,
    META_ENDPOINT = 4,
    META_DIRECTORY = 8,
    META_SETTINGS = 16,
    META_TASKS = 32,
    /* manifests, placements or replicas of images; always together with META_IMAGES */
    META_DATA = 64,
    META_EVENTS = 128, /* meta/events.h */
};
struct meta_watch {
    struct loop *loop;
    void (*cb)(struct meta_watch *watch, unsigned kinds);
    void *arg;
    /* Also report the manifests of changed images (META_DATA). During the callback, there are
     * manifest_count of them. `all`: there were too many, or a snapshot was installed, so they are
     * not listed. */
    bool data;
    const uint8_t (*manifests)[32];
    size_t manifest_count;
    bool manifests_all;
    struct watch_slot *slot; /* private */
};
void meta_watch_add(struct meta *m, struct meta_watch *watch);
/* Call it on the loop of the watch. Afterwards the callback does not run, and @watch belongs to the
 * caller again. */
void meta_watch_remove(struct meta *m, struct meta_watch *watch);

/* --- reading: any thread, one owner a view -------------------------------------------------- */

/* A consistent read of the store. Keep it short, and never keep it across events. */
struct meta_view;
int meta_view_open(struct meta *m, struct meta_view **out);
void meta_view_close(struct meta_view *v); /* NULL is fine */

/* A view that closes when its block ends (see base/scoped.h). The block must end before anything is
 * submitted, and before a callback runs that may close the store. */
static inline void scoped_view_close(struct meta_view **view)
{
    meta_view_close(*view);
}

/* `meta_view_auto_t *view = NULL;` */
#define meta_view_auto_t struct meta_view __attribute__((cleanup(scoped_view_close)))

uint64_t meta_view_index(struct meta_view *v);
/* A number for the state of the directory (without tasks) and settings when the view was opened.
 * Views with the same number show the same state, so what was read through one can be reused with
 * the other. A view that is opened behind the barrier of a change has another number than those
 * before the change. Never 0. */
uint64_t meta_view_directory(struct meta_view *v);

/* The outcome of the command with this id, while it is remembered: *code_out (0 or a TSR_ code) and
 * its result. TSR_ENOENT: it was not applied here yet, or long ago. */
int meta_outcome(struct meta_view *v, const uint8_t id[COMMAND_ID_SIZE], int *code_out,
                 json_t **out);

/* Returned objects are new references, which the caller releases. TSR_ENOENT, TSR_ECORRUPT,
 * TSR_EIO. */

/* An image record. docs/internals/metadata.md lists its keys. All are present, null if unset. */
int meta_image_get(struct meta_view *v, const char *id, json_t **out);
/* The same record as its stored text (see json_member_next). It is valid as long as the view. */
struct meta_text {
    const char *text;
    size_t size;
};
int meta_image_text(struct meta_view *v, const char *id, struct meta_text *out);
/* Whether an image with that id was deleted. */
bool meta_image_deleted(struct meta_view *v, const char *id);
/* Calls @cb for each image whose data is @manifest, in order of id, until it returns false. */
int meta_manifest_scan(struct meta_view *v, const char *manifest_hex,
                       bool (*cb)(void *arg, const struct meta_text *record), void *arg);

enum meta_sort {
    SORT_CREATED_AT,
    SORT_UPDATED_AT,
    SORT_NAME,
    SORT_STATUS,
    SORT_CONTAINER_FORMAT,
    SORT_DISK_FORMAT,
    SORT_SIZE,
    SORT_ID,
    SORT_COUNT
};
enum meta_compare { CMP_EQ, CMP_NEQ, CMP_GT, CMP_GTE, CMP_LT, CMP_LTE, CMP_IN };
/* One condition on a record's field or property. All conditions must be met. */
struct meta_filter {
    const char *field; /* "name", "status", "tag", "created_at", "size", "prop:<name>", ... */
    enum meta_compare compare;
    /* text; several for CMP_IN (for "tag", use one filter for each tag) */
    const char *const *values;
    size_t value_count;
    int64_t number; /* for sizes, min_*, and times (us; compared in whole seconds) */
    bool numeric;
};
struct meta_image_query {
    /* the caller, which decides what is visible */
    const char *project; /* NULL: none (sees public) */
    bool admin;
    const char
        *visibility; /* NULL, "public", "private", "shared", "community", "all", "" = nothing */
    /* the caller's domain, if public images are only visible in their owner's domain; NULL: they
     * are visible everywhere */
    const char *public_domain;
    const char *member_status; /* NULL = "accepted"; "pending", "rejected", "all" */
    bool shares_ended;         /* memberships do not count */
    bool hidden;               /* os_hidden=true: only hidden ones */
    const struct meta_filter *filters;
    size_t filter_count;
    /* asked last about each image that matches: 1 if it belongs to the listing, 0, or an error */
    int (*also)(void *arg, struct meta_view *v, const struct meta_text *record);
    void *also_arg;
    struct {
        enum meta_sort key;
        bool descending;
    } sort[SORT_COUNT];
    size_t sort_count;  /* 0 = created_at desc, id desc */
    const char *marker; /* id; NULL = from the start */
    size_t limit;
};
/* A page, in order; *more_out says whether more images follow. For a single sort key, and for
 * filters by owner, visibility, status and name, the cost depends on the page. Other filters scan.
 * TSR_EINVAL: the marker is unknown or invisible. */
int meta_image_list(struct meta_view *v, const struct meta_image_query *query, json_t **array_out,
                    bool *more_out);
/* Adds all images with that status, including hidden ones, to the array @out. After a failure some
 * may be missing. */
int meta_images_by_status(struct meta_view *v, const char *status, json_t *out);
/* The same in steps, for queries that no index answers, and without unnecessary parsing. @query and
 * @v must stay valid and unchanged until the close. */
struct meta_list;
int meta_list_open(struct meta_view *v, const struct meta_image_query *query,
                   struct meta_list **out);
/* Looks at up to @candidates more images, and stops after the one with which their records reach
 * @bytes. 0: the page is complete; TSR_EAGAIN: not yet. */
int meta_list_step(struct meta_list *list, size_t candidates, size_t bytes);
/* Bytes of records that were read so far. */
size_t meta_list_read(const struct meta_list *list);
/* The complete page. It is valid until the close, and its texts as long as the view. */
const struct meta_text *meta_list_page(const struct meta_list *list, size_t *count_out,
                                       bool *more_out);
void meta_list_close(struct meta_list *list);
/* Walks all images in order of id. *after is "" at first and then the last id. Returns at most
 * @max. For planners, the replicator and checkers. */
int meta_image_walk(struct meta_view *v, char after[64], size_t max, json_t **array_out);
/* The same with texts, which is some twenty times as fast. Calls @cb for each image, and ends after
 * one for which it returns false. *count_out: how many images it looked at. */
int meta_image_scan(struct meta_view *v, char after[64], size_t max,
                    bool (*cb)(void *arg, const struct meta_text *record), void *arg,
                    size_t *count_out);

/* Member records {member_id, image_id, status, created_at, updated_at}. */
int meta_member_get(struct meta_view *v, const char *image_id, const char *project, json_t **out);
int meta_member_list(struct meta_view *v, const char *image_id, json_t **array_out);

/* Hosts {id, incarnation, raft_id, name, zone, state (up|suspect|down|left), roles[], raft_role,
 * api_url, peer_address, raft_address, version, joined_at, state_since}. */
int meta_host_get(struct meta_view *v, uint64_t id, json_t **out);
int meta_host_list(struct meta_view *v, json_t **array_out);

/* {host, epoch, address, reason, granted_at}; TSR_ENOENT before the first grant. */
int meta_endpoint_get(struct meta_view *v, json_t **out);

/* Cluster record {cluster_id, name, chunk_bytes, created_at, command_version}; TSR_ENOENT before
 * init. */
int meta_cluster_get(struct meta_view *v, json_t **out);
/* A setting of the whole cluster; TSR_ENOENT if it was never set. */
int meta_setting_get(struct meta_view *v, const char *name, json_t **out);

/* Whether the project is in that domain, as far as the directory knows. */
bool meta_project_in(struct meta_view *v, const char *project, const char *domain);

/* --- commands ------------------------------------------------------------------------------- */
/* There are no constructors: a command is a JSON object {"op", ...}. docs/internals/metadata.md
 * lists the commands with their arguments, results and refusals.
 *
 * dir.put and dir.delete may have the "version" of the entry from which the command was made. The
 * result is TSR_EVERSION if the entry has another one. Any command may have "fp" (text), the
 * fingerprint of the client's request. The same command id with another fingerprint gets
 * TSR_EUNPROCESSABLE. */

#endif
