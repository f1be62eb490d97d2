/* What a command function sees within a transaction of apply, and helpers for it.
 *
 * A command function checks the command, writes through a->w, and returns 0 or apply_refuse(...).
 * It uses neither a clock nor random numbers; a->now is the leader's time. a->w.error keeps errors
 * of the store or of memory, and the dispatcher checks it first, so command functions may simply
 * return. */
#ifndef META_APPLY_APPLY_H
#define META_APPLY_APPLY_H

#include "meta/internal.h"
#include "meta/apply/writeset.h"

struct apply {
    struct meta *meta;
    struct writeset w;
    struct digest *digest;
    uint64_t index, term;
    uint64_t born_min;         /* outcomes of commands that are older may be forgotten */
    int64_t now;               /* wall_us of the entry */
    unsigned kinds;            /* what has changed, enum meta_kind */
    struct manifest_list data; /* META_DATA: the manifests of changed images */
    struct err err;            /* of the refusal */
    json_t *result;            /* object to fill */
    /* the image that was stored last, which does not change any more ... */
    json_t *stored;
    struct meta_text record; /* ... and its text, in the write set's memory */
    char *brief;             /* what is recorded instead of a long outcome, or NULL */
    int refused_at;          /* in a batch: which command was refused, otherwise -1 */
};

typedef int (*apply_fn)(struct apply *a, const json_t *cmd);
/* NULL: this version does not know it. */
apply_fn apply_find(const char *op);
/* Whether this version's apply knows @cmd: operation, version, and the commands in a batch. */
bool apply_knows(const json_t *cmd);

int apply_refuse(struct apply *a, int code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Put @value under @key of the result; takes the reference. */
void apply_result(struct apply *a, const char *key, json_t *value);

/* Reads a record by id. If it is missing, the command is refused (TSR_ENOENT, "No image found with
 * ID ..."). The result is a new reference. */
int apply_image(struct apply *a, const char *id, json_t **out);
/* The same, but it also finds an image that is deleted and can still be undeleted. */
int apply_image_any(struct apply *a, const char *id, json_t **out);
int apply_host(struct apply *a, uint64_t id, json_t **out);

/* Setters. a->w.error keeps their failure. */
void put_str(struct apply *a, json_t *object, const char *key, const char *value);
void put_int(struct apply *a, json_t *object, const char *key, int64_t value);
void put_bool(struct apply *a, json_t *object, const char *key, bool value);
void put_value(struct apply *a, json_t *object, const char *key, json_t *value); /* steals */
void put_copy(struct apply *a, json_t *object, const char *key, const json_t *value);
/* A private copy of a record, which can be changed. */
json_t *apply_copy(struct apply *a, const json_t *value);
/* max(now, @old): times of a record never decrease. */
int64_t apply_time(const struct apply *a, int64_t old);

/* Whether it is a text of 1 (or 0) to @max characters; false for NULL. */
bool field_text_ok(const char *text, bool empty_ok, size_t max);

/* Replaces @old (NULL: there is none) by @next (NULL: delete it), with its indexes.
 * apply/image.c */
int apply_image_store(struct apply *a, const json_t *old, json_t *next);
/* As apply_image, but it refuses an image that may not be deleted. */
int apply_image_deletable(struct apply *a, const char *id, json_t **out);
/* Deletes @image for good, with its members, and writes its tombstone. */
int apply_image_erase(struct apply *a, json_t *image);
/* Increases the version, and also sets updated_at if the change is @visible to users. */
void apply_image_touch(struct apply *a, json_t *image, bool visible);
/* Whether @image, which may be NULL, is `active` or `deactivated`. */
bool apply_image_is_active(const json_t *image);
/* All members of an image. apply/member.c */
int apply_members(struct apply *a, const char *image_id, json_t **array_out);
bool apply_location_ok(const json_t *location); /* {"url", "metadata"} */

/* The image is being deleted. Notes its place in listings. deleted.c */
void deleted_note(struct apply *a, const json_t *image, const json_t *members);

/* An image changes from @old to @next, of which either may be NULL; the record of an upload in
 * pieces is deleted. These note what ends by that. endings.c */
void endings_note_image(struct apply *a, const json_t *old, const json_t *next);
void endings_note_upload(struct apply *a, const char *upload_id);

/* The life of an image's data. apply/data.c */
/* whether this session runs on the image now */
bool apply_session_is(const json_t *image, const char *session);
/* The image whose present session is the command's, in one of these states. TSR_EGONE: it was
 * deleted; TSR_ECONFLICT: it has another session. */
int apply_data_find(struct apply *a, const json_t *cmd, unsigned statuses, json_t **out);
/* Puts the sealed data that @cmd describes into @image and ends its session. Refuses unless enough
 * hosts have the data. */
int apply_data_seal(struct apply *a, const json_t *cmd, json_t *image);
/* Whether enough hosts have the data that @image has already. */
int apply_data_require_replicas(struct apply *a, const json_t *cmd, const json_t *image);
/* Back to `queued`, without data. */
void apply_data_drop(struct apply *a, json_t *image);
/* If @image (a copy that will be stored) is being imported, its task fails with @message.
 * apply/import.c */
void apply_import_end(struct apply *a, json_t *image, const char *message);

/* Counts hosts that are recorded with role image and state up. apply/cluster.c */
int apply_hosts_up(struct apply *a, int64_t *out);
bool host_has_role(const json_t *host, const char *role);

/* results.c: outcomes of commands by id. */
enum { RESULT_FP_SIZE = 16 };
struct result_record {
    uint64_t index;
    int code;
    bool has_fp;
    uint8_t fp[RESULT_FP_SIZE];
    const char *text; /* borrowed from the store */
    size_t size;
};
enum { RESULT_TEXT_MAX = 64 * 1024, RESULT_IMAGE_MAX = 4 * 1024 };
/* For an {"image": @image} that is too long to be recorded: which image it is, and which session it
 * had. The rest is read when somebody asks. NULL: out of memory. */
char *result_brief(const json_t *image);
bool result_is_brief(const struct result_record *record);
/* The complete outcome, with @image as it is now. TSR_EGONE: the image does not exist any more
 * (NULL). */
int result_whole(const struct result_record *record, json_t *image, json_t **out);
/* The id of the image in it, as text. */
void result_brief_id(const struct result_record *record, char out[META_IMAGE_ID_SIZE + 1]);
int result_get(struct apply *a, const uint8_t id[COMMAND_ID_SIZE], struct result_record *out);
int result_put(struct apply *a, const uint8_t id[COMMAND_ID_SIZE],
               const struct result_record *record);
/* Deletes outcomes that are older than the window or too many, but only a few for each command. */
int result_evict(struct apply *a, unsigned commands);
/* Older commands are refused, because their outcome may be forgotten. */
int result_born_min(struct apply *a, uint64_t *out);
void result_fingerprint(const char *fp, struct result_record *out);
/* Whether the outcome under @id belongs to a command with another fingerprint. */
bool result_of_another(struct meta_view *v, const uint8_t id[COMMAND_ID_SIZE],
                       const uint8_t fp[RESULT_FP_SIZE]);

/* Whether hosts give a command by themselves, so that no user misses it if its branch of the log is
 * dropped (docs/adr/0017-rolled-back-hosts.md). */
enum command_routine {
    ROUTINE_NEVER,
    ROUTINE_ALWAYS,
    ROUTINE_IF_MARKED,   /* users give it too, so hosts call meta_mark_routine */
    ROUTINE_IF_REPORTED, /* if it sets only what a host reports about itself */
    ROUTINE_BY_KIND,     /* as the entry's row in kinds.h says, or if it is marked */
};

/* Which right to log in or to read an image a command may take away (meta/pending.c). */
enum command_revokes {
    REVOKES_NOTHING,
    REVOKES_NOTHING_BUT_REVEALS, /* an image that somebody did not see before */
    REVOKES_IMAGE,
    REVOKES_DOWNLOAD,
    REVOKES_MEMBER,
    REVOKES_BY_FIELDS, /* of the image, which the policy reads */
    REVOKES_BY_ENTRY,
    REVOKES_BY_SETTING,
};

struct command_row {
    const char *op;
    apply_fn fn;
    enum command_routine routine;
    enum command_revokes revokes;
};
/* NULL: this version does not know it. apply/commands.c */
const struct command_row *command_find(const char *op);

/* X(name, function, routine, revokes) */
#define APPLY_COMMANDS(X)                                           \
    X("cluster.init", cluster_init, NEVER, NOTHING)                 \
    X("host.add", host_add, NEVER, NOTHING)                         \
    X("host.update", host_update, IF_REPORTED, NOTHING)             \
    X("host.state", host_state, ALWAYS, NOTHING)                    \
    X("host.remove", host_remove, NEVER, NOTHING)                   \
    X("endpoint.grant", endpoint_grant, ALWAYS, NOTHING)            \
    X("setting.put", setting_put, NEVER, BY_SETTING)                \
    X("setting.store", setting_store, NEVER, BY_SETTING)            \
    X("dir.put", dir_put, BY_KIND, BY_ENTRY)                        \
    X("dir.delete", dir_delete, BY_KIND, BY_ENTRY)                  \
    X("metadef.put", metadef_put, NEVER, NOTHING)                   \
    X("metadef.delete", metadef_delete, NEVER, NOTHING)             \
    X("image.create", image_create, NEVER, NOTHING)                 \
    X("image.update", image_update, NEVER, BY_FIELDS)               \
    X("image.tag", image_tag, NEVER, BY_FIELDS)                     \
    X("image.delete", image_delete, IF_MARKED, IMAGE)               \
    X("image.soft_delete", image_soft_delete, NEVER, IMAGE)         \
    X("image.undelete", image_undelete, NEVER, NOTHING_BUT_REVEALS) \
    X("image.purge", image_purge, IF_MARKED, NOTHING)               \
    X("image.saving", image_saving, NEVER, NOTHING)                 \
    X("image.activate", image_activate, NEVER, NOTHING)             \
    X("image.abort", image_abort, ALWAYS, NOTHING)                  \
    X("image.status", image_status, NEVER, DOWNLOAD)                \
    X("image.place", image_place, ALWAYS, NOTHING)                  \
    X("image.replica", image_replica, ALWAYS, NOTHING)              \
    X("image.reserve", image_reserve, ALWAYS, NOTHING)              \
    X("image.stored", image_stored, ALWAYS, NOTHING)                \
    X("image.map", image_map, NEVER, NOTHING)                       \
    X("image.unmap", image_unmap, NEVER, NOTHING)                   \
    X("quota.check", quota_check, ALWAYS, NOTHING)                  \
    X("image.stage", image_stage, NEVER, NOTHING)                   \
    X("image.format", image_format, NEVER, BY_FIELDS)               \
    X("image.unstage", image_unstage, ALWAYS, NOTHING)              \
    X("image.origin", image_origin, NEVER, NOTHING)                 \
    X("image.requeue", image_requeue, NEVER, NOTHING)               \
    X("image.mirror", image_mirror, NEVER, DOWNLOAD)                \
    X("image.promote", image_promote, NEVER, NOTHING)               \
    X("image.replicas", image_replicas, NEVER, NOTHING)             \
    X("import.start", import_start, NEVER, NOTHING)                 \
    X("import.assign", import_assign, ALWAYS, NOTHING)              \
    X("import.claim", import_claim, ALWAYS, NOTHING)                \
    X("import.restart", import_restart, ALWAYS, NOTHING)            \
    X("import.progress", import_progress, ALWAYS, NOTHING)          \
    X("import.finish", import_finish, NEVER, NOTHING)               \
    X("import.fail", import_fail, IF_MARKED, NOTHING)               \
    X("task.expire", task_expire, ALWAYS, NOTHING)                  \
    X("member.add", member_add, NEVER, NOTHING_BUT_REVEALS)         \
    X("member.status", member_status, NEVER, NOTHING)               \
    X("member.remove", member_remove, NEVER, MEMBER)                \
    X("batch", batch, IF_MARKED, NOTHING)

#define X(name, fn, routine, revokes) int apply_##fn(struct apply *a, const json_t *cmd);
APPLY_COMMANDS(X)
#undef X

#endif
