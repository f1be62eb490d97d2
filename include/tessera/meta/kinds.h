/* The kinds of entries in the directory. A row says all that the program does with a kind as such,
 * so a new kind does not compile until each of these questions has an answer.
 * docs/internals/metadata.md describes the fields. Thread: any.
 *
 * X(constant, name in keys and commands, wakes, expiry, goes with, if lost, events, backup)
 *
 * wakes      the watches of meta.h that a change calls. Only DIRECTORY can change who may do what.
 * expiry     who deletes an entry whose time is over: enum dir_expiry.
 * goes with  the deletions that take an entry along: enum dir_cascade. This decides what `apply`
 *            writes, so it must never change for a released kind.
 * if lost    whether a branch of the log that changed such an entry MATTERS, or is only ROUTINE.
 * events     SILENT, NAMED(word, start of the event's name) or TOLD(function), for
 *            meta/events/directory.c.
 * backup     what a backup without secrets has of it: LEFT_OUT, or FIELDS(kept, with_urls, secret)
 *            as in struct dir_row. A field that the row does not name stays out. */
#ifndef TESSERA_META_KINDS_H
#define TESSERA_META_KINDS_H

#include <stdbool.h>

/* clang-format off */
#define DIR_KIND_TABLE(X) \
    X(DOMAIN, "domain", DIRECTORY, NEVER, DIR_ALONE, MATTERS, NAMED("Domain", "domain"), \
      FIELDS("name description enabled tags options extra valid_from", "", "")) \
    X(PROJECT, "project", DIRECTORY, NEVER, DIR_WITH_DOMAIN, MATTERS, NAMED("Project", "project"), \
      FIELDS("name domain_id domain description enabled tags options extra valid_from", "", "")) \
    X(USER, "user", DIRECTORY, NEVER, DIR_WITH_DOMAIN, MATTERS, NAMED("User", "user"), \
      FIELDS("name domain_id domain description enabled default_project_id email options extra " \
             "valid_from", "", "password")) \
    X(ROLE, "role", DIRECTORY, NEVER, DIR_ALONE, MATTERS, NAMED("Role", "role"), \
      FIELDS("name", "", "")) \
    X(ASSIGNMENT, "assignment", DIRECTORY, NEVER, \
      DIR_WITH_USER | DIR_WITH_PROJECT | DIR_WITH_DOMAIN, MATTERS, TOLD(tell_assignment), \
      FIELDS("user_id user project_id project domain_id system role_id", "", "")) \
    X(APPCRED, "appcred", DIRECTORY, NEVER, DIR_WITH_USER, MATTERS, \
      NAMED("The application credential", "credential"), LEFT_OUT) \
    X(ACCESS_RULE, "access_rule", DIRECTORY, NEVER, DIR_WITH_USER, MATTERS, SILENT, \
      FIELDS("user_id service method path", "", "")) \
    X(TOKEN_KEY, "token_key", DIRECTORY, BY_ITS_MODULE, DIR_ALONE, MATTERS, SILENT, LEFT_OUT) \
    X(REVOCATION, "revocation", DIRECTORY, AFTER_TOKENS, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("expires_at", "", "")) \
    X(QUOTA, "quota", DIRECTORY, NEVER, DIR_WITH_PROJECT_OF_ID, MATTERS, TOLD(tell_quota), \
      FIELDS("image_size_total image_stage_total image_count_total image_count_uploading " \
             "user_storage_quota", "", "")) \
    \
    X(LINK, "link", DIRECTORY, AT_ONCE, DIR_ALONE, MATTERS, TOLD(event_of_link), LEFT_OUT) \
    X(UPLOAD, "upload", DIRECTORY, BY_ITS_MODULE, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("name project_id size piece_bytes state host error_status error_reason created_at " \
             "expires_at dropped_at keep_image fingerprint seal_digest digest unreadable expired " \
             "who", "error", "")) \
    X(TASK, "task", TASKS, BY_ITS_MODULE, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("type status owner user_id request_id image_id result created_at updated_at " \
             "expires_at bytes_done bytes_total stops input.image_id input.backend " \
             "input.validation_data.os_hash_algo input.validation_data.os_hash_value " \
             "input.validation_data.checksum input.import_from_format input.image_properties " \
             "input.import_req.stores input.import_req.all_stores " \
             "input.import_req.all_stores_must_succeed input.import_req.method.name " \
             "input.import_req.method.checksum input.import_req.method.unpack " \
             "input.import_req.method.glance_region input.import_req.method.glance_image_id " \
             "input.import_req.method.glance_service_interface", \
             "message owner_message input.import_from input.loc_url input.import_req.method.uri " \
             "input.import_req.method.checksum_url", "")) \
    X(IMAGE_TASK, "image_task", TASKS, BY_ITS_MODULE, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("", "", "")) \
    X(NOTICE, "notice", TASKS, BY_ITS_MODULE, DIR_ALONE, ROUTINE, SILENT, \
      FIELDS("type at priority", "payload", "")) \
    X(METADEF, "metadef", DIRECTORY, NEVER, DIR_ALONE, MATTERS, \
      NAMED("The namespace of metadata definitions", "metadef"), \
      FIELDS("name display_name description visibility protected owner created_at updated_at " \
             "bytes places properties objects tags resource_types", "", "")) \
    X(METADEF_ENTRY, "metadef_entry", DIRECTORY, NEVER, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("entry", "", "")) \
    X(METADEF_TYPE, "metadef_type", DIRECTORY, NEVER, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("created_at", "", "")) \
    \
    X(SECRET, "secret", DIRECTORY, NEVER, DIR_ALONE, MATTERS, TOLD(tell_authority), LEFT_OUT) \
    X(JOIN_TOKEN, "join_token", DIRECTORY, AT_ONCE, DIR_ALONE, MATTERS, TOLD(tell_token), \
      LEFT_OUT) \
    X(GENERATION, "generation", DIRECTORY, NEVER, DIR_ALONE, ROUTINE, TOLD(tell_generation), \
      FIELDS("generations drill", "", "")) \
    X(RESTORED, "restored", DIRECTORY, NEVER, DIR_ALONE, MATTERS, TOLD(tell_restored), \
      FIELDS("at", "", "")) \
    X(BACKUP, "backup", DIRECTORY, NEVER, DIR_ALONE, ROUTINE, TOLD(tell_backup), \
      FIELDS("at secrets", "", "")) \
    X(RUN, "run", DIRECTORY, NEVER, DIR_ALONE, ROUTINE, SILENT, \
      FIELDS("kind every_ms since ended_at good_at counted_at facts", "subject error failures unprotected", "")) \
    X(REGISTRATION, "registration", DIRECTORY, NEVER, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("at", "urls others", "")) \
    X(CEPH, "ceph", TASKS, BY_ITS_MODULE, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("state pool sha512 rbd_id temp refused missing proven restored_at", "error", "")) \
    X(PROJECT_PAIR, "project_pair", DIRECTORY, NEVER, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("source source_project source_name source_domain project stand_in reason name " \
             "domain source_state", "from", "")) \
    X(MERGE_BASE, "merge_base", TASKS, WITH_IMAGE, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("source image promoted at", "", "")) \
    X(MIRROR_SOURCE, "mirror_source", TASKS, NEVER, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("tags delay_ms seen_at ran way_back_at promoted_at handed_back", "", "")) \
    X(DELAY, "delay", TASKS, WITH_IMAGE, DIR_ALONE, ROUTINE, SILENT, \
      FIELDS("deleted_at image_version restored_at at disputed", "", "")) \
    X(ENDED_SHARES, "ended_shares", TASKS, WITH_IMAGE, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("members", "", "")) \
    X(JOB, "job", DIRECTORY, NEVER, DIR_ALONE, MATTERS, TOLD(tell_rebalance), \
      FIELDS("state plan targets begun_at by bytes at", "", "")) \
    X(SCRUB, "scrub", DIRECTORY, NEVER, DIR_ALONE, ROUTINE, TOLD(tell_scrub), \
      FIELDS("asked_at by", "", "")) \
    X(SCRUB_ORDER, "scrub_order", DIRECTORY, NEVER, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("paused calm_at", "", "")) \
    X(ORPHANS, "orphans", DIRECTORY, NEVER, DIR_ALONE, MATTERS, TOLD(tell_orphans), \
      FIELDS("at incarnation", "", "")) \
    X(DISK, "disk", DIRECTORY, NEVER, DIR_ALONE, MATTERS, TOLD(tell_disk), \
      FIELDS("event path host at", "", "")) \
    X(EVENT, "event", EVENTS, NEVER, DIR_ALONE, ROUTINE, SILENT, \
      FIELDS("event at kind object user user_id project project_id request_id host owner count " \
             "task properties changed images disk reason index next cluster " \
             "copy_of busy_images busy_cluster", \
             "text owner_text parts detail fields memory", "")) \
    \
    /* A cache's certificate is of no use without the authority's key, so it must join again. */ \
    X(CACHE, "cache", DIRECTORY, NEVER, DIR_ALONE, MATTERS, NAMED("Cache", "cache"), LEFT_OUT) \
    X(CACHE_TOKEN, "cache_token", DIRECTORY, BY_CACHES, DIR_ALONE, MATTERS, TOLD(tell_token), \
      LEFT_OUT) \
    X(CACHE_REMOVED, "cache_removed", DIRECTORY, BY_CACHES, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("was expires_at", "", "")) \
    X(CACHE_ORDER, "cache_order", DIRECTORY, BY_CACHES, DIR_ALONE, MATTERS, SILENT, \
      FIELDS("image tag on zone all owner created_at", "", "")) \
    X(CACHE_MARK, "cache_mark", DIRECTORY, NEVER, DIR_ALONE, MATTERS, SILENT, FIELDS("", "", "")) \
    \
    /* The log may have any kind, because a later release may have written it. */ \
    X(UNKNOWN, "", DIRECTORY, NEVER, DIR_ALONE, MATTERS, SILENT, LEFT_OUT)
/* clang-format on */

enum dir_kind {
#define X(constant, name, wakes, expiry, goes_with, if_lost, events, backup) DIR_##constant,
    DIR_KIND_TABLE(X)
#undef X
};

enum dir_expiry {
    DIR_EXPIRES_NEVER,
    DIR_EXPIRES_AT_ONCE,       /* identity/housekeeping.c deletes it after its expires_at */
    DIR_EXPIRES_AFTER_TOKENS,  /* the same, once no expired token is accepted any more */
    DIR_EXPIRES_WITH_IMAGE,    /* the same, once the image with its id is deleted for good */
    DIR_EXPIRES_BY_CACHES,     /* caches_sweep deletes it after its expires_at, or its image */
    DIR_EXPIRES_BY_ITS_MODULE, /* its end takes more than a look at a time */
};

enum dir_cascade {
    DIR_ALONE = 0,
    DIR_WITH_USER = 1,         /* that its user_id names */
    DIR_WITH_PROJECT = 2,      /* that its project_id names */
    DIR_WITH_DOMAIN = 4,       /* that its domain_id names */
    DIR_WITH_PROJECT_OF_ID = 8 /* that has the same id */
};

struct dir_row {
    const char *name;
    unsigned wakes;
    enum dir_expiry expiry;
    unsigned goes_with;
    bool routine;
    /* Fields, with spaces between them; "a.b" is the member b of a. A backup without secrets has
     * the `kept` ones as they are, with `id` and `version`, and those `with_urls` without what lets
     * a reader use the URLs in them. NULL: it has no entry of this kind. */
    const char *kept, *with_urls, *secret;
};

const struct dir_row *dir_kind_row(enum dir_kind kind);
const char *dir_kind_name(enum dir_kind kind);
/* DIR_UNKNOWN if this release has no kind with that @name, which may be NULL. */
enum dir_kind dir_kind_find(const char *name);

#endif
