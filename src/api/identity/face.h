/* What the files of the Identity API share. Private to api/identity/. */
#ifndef API_IDENTITY_FACE_H
#define API_IDENTITY_FACE_H

#include "api/face.h"
#include "tessera/base/id.h"
#include "tessera/meta/kinds.h"

enum { IDENT_URL_MAX = 640, IDENT_LIST_MAX = 100000, IDENT_PROJECT_MAX = 256 };
enum { IDENT_SHORT_NAME_MAX = 64 }; /* of domains and projects, as in Keystone */

/* "https://host:9292/identity/v3", with which links of this request begin. */
void ident_url(struct api_req *r, char out[IDENT_URL_MAX]);
/* {"self": "<url>/<kinds>/<id>"} */
json_t *ident_links(struct api_req *r, const char *kinds, const char *id);
/* identity/list.c: lists, with pages by `limit` and `marker`. */
/* Replies 200 with {"<kinds>": [...], "links": {...}}. Takes @items; NULL means "out of memory". */
void ident_reply_list(struct api_req *r, const char *kinds, json_t *items);
/* The same for a list that was read from the store with this result. Takes @items. */
void ident_reply_read(struct api_req *r, int status, const char *kinds, json_t *items);

/* The records of a list that may be long. All texts but the prefix must live as long as the
 * request. */
struct ident_source {
    enum dir_kind kind;
    char prefix[IDENTITY_ID_MAX + 8]; /* of the ids */
    const char *owner; /* not NULL: the named ones that belong to it, in order of name */
    const char *part;  /* not NULL: those whose text has this part (meta_dir_with) */
    /* Each record is shown as one item at most, which has the record's id. */
    bool in_order;
    /* The domains are read, and shown is the entry of `kind` in each that has the query's name. */
    bool by_domain;
};
/* Adds what the caller sees of @record to @items: nothing, or one item or several. 0 or TSR_E*. */
typedef int (*ident_show)(struct api_req *r, struct meta_view *view, const json_t *record,
                          json_t *items);
/* Takes @item; NULL means "out of memory". 0 or TSR_ENOMEM. */
int ident_add(json_t *items, json_t *item);
/* Replies with the list, which is made in steps. The cost of a page of records in order depends on
 * the records that it passes, and not on the whole list. */
void ident_long_list(struct api_req *r, const char *kinds, const struct ident_source *from,
                     ident_show show);
/* The same for all things of a kind that belongs to domains. Uses the index if the query has a
 * name. */
void ident_list_named(struct api_req *r, enum dir_kind kind, const char *kinds, ident_show show);
/* {"<kind>": object}. Takes @object. */
void ident_reply_one(struct api_req *r, int status, const char *kind, json_t *object);

/* identity/rights.c: who may do what, and what a refusal looks like. */
/* 403 with the action's name. */
void ident_forbidden(struct api_req *r, const char *action);
/* Replies 403 and returns false unless the caller is an administrator. */
bool ident_admin(struct api_req *r, const char *action);
/* The same for administrators and readers of the whole system. */
bool ident_system_reader(struct api_req *r, const char *action);
/* Reading needs role reader, and changing needs role admin, on the system or on the domain in
 * question. */
enum ident_right { IDENT_READ, IDENT_CHANGE };
/* Whether the caller may do that in @domain_id (NULL: for things that belong to no domain). */
bool ident_may(const struct api_req *r, enum ident_right right, const char *domain_id);
/* Whether the caller may do that in any domain. If not, 403 was replied. */
bool ident_may_somewhere(struct api_req *r, enum ident_right right, const char *action);
/* Returns a record of @kind in a domain where the caller may do that. Otherwise the reply was made,
 * and the result is NULL. Records in other domains get 404, as if they did not exist. */
json_t *ident_get_for(struct api_req *r, struct meta_view *view, enum ident_right right,
                      enum dir_kind kind, const char *id);
/* The same with its own view. Callers who have no such right anywhere get 403. */
json_t *ident_read_for(struct api_req *r, enum ident_right right, const char *action,
                       enum dir_kind kind, const char *id);
bool ident_self(const struct api_req *r, const char *user_id);
/* 404 "Could not find project: X." */
void ident_not_found(struct api_req *r, const char *kind, const char *id);
/* Returns a record of the directory. After a failure the reply (404, 503) was made, and the result
 * is NULL. */
json_t *ident_get(struct api_req *r, struct meta_view *view, enum dir_kind kind, const char *id);
/* The same with its own view. */
json_t *ident_read(struct api_req *r, enum dir_kind kind, const char *id);

/* identity/filter.c */
/* A filter like "enabled": absent, true or false. */
bool ident_filter_bool(const struct api_req *r, const char *name, bool value);
/* A text filter: absent, or equal. NULL is equal to nothing. */
bool ident_filter_text(const struct api_req *r, const char *name, const char *value);
/* Whether @item, as clients see it, fits all inexact filters of the query. All lists use it. */
bool ident_filter_parts(const struct api_req *r, const json_t *item);

/* The domain of new things when the request names none. */
const char *ident_default_domain(const struct api_req *r);
void ident_new_id(struct api_req *r, char out[ID_HEX + 1]);

/* One directory command. Takes @value. */
json_t *ident_put(enum dir_kind kind, const char *id, json_t *value, const char *condition);
json_t *ident_delete(enum dir_kind kind, const char *id);
/* Deletes only the version of the entry that was read as @record. */
json_t *ident_delete_checked(enum dir_kind kind, const json_t *record);
/* Makes the batch @commands depend on the version of the entry that was read as @record, by putting
 * it back unchanged. The version stays, so batches that depend on the same entry do not conflict.
 * Submit the batch with `several`. */
void ident_depend_on(json_t *commands, enum dir_kind kind, json_t *record);
/* Makes one command of an array, which is taken. The command that the reply is about must be the
 * last one. */
json_t *ident_batch(json_t *commands);

/* Submits @command and replies. Takes @command and @reply (NULL: an empty reply). */
struct ident_change {
    json_t *command;
    int status; /* for success */
    bool bare;  /* a reply without a body, whatever its status */
    json_t *reply;
    const char *conflict; /* the sentence of a 409; copied */
    const char *missing;  /* the sentence of a 404; copied */
    /* the reply contains a secret, so it is not stored for the Idempotency-Key */
    bool secret;
    /* a batch that was made from entries; it is made again if one of them is gone */
    bool several;
};
void ident_submit(struct api_req *r, const struct ident_change *change);

/* Hashes @password (of r->body), and then calls @then with the hash's text and with @record, which
 * may be NULL. Failures are replied. */
typedef void ident_hashed_fn(struct api_req *r, const char *hash, json_t *record);
void ident_hash(struct api_req *r, const char *password, json_t *record, ident_hashed_fn *then);

/* Checks fields of request bodies. If the type or length is wrong, it replies 400 and returns
 * false. */
bool ident_text_field(struct api_req *r, const json_t *object, const char *key, size_t max);
/* The same for ids and secrets, of which bytes are counted, not characters. */
bool ident_bytes_field(struct api_req *r, const json_t *object, const char *key, size_t max);
bool ident_bool_field(struct api_req *r, const json_t *object, const char *key);
/* "name": not only blanks, at most @max characters. */
bool ident_name_field(struct api_req *r, const json_t *object, size_t max);
/* New names must not contain control characters. A name that @record (may be NULL) has already is
 * accepted. */
bool ident_name_fresh(struct api_req *r, const json_t *given, const json_t *record);
/* The object under @kind in the body, or NULL after a 400. */
json_t *ident_body(struct api_req *r, const char *kind);

/* identity/catalog.c */
/* The URL at which clients find the service. @interface is public, internal or admin; TSR_EINVAL:
 * it is another text. */
int ident_origin(struct api_req *r, struct meta_view *view, const char *interface, char *out,
                 size_t size);
int ident_catalog(struct api_req *r, struct meta_view *view, json_t **out);
void ident_catalog_auth(struct api_req *r);
void ident_service_list(struct api_req *r);
void ident_service_get(struct api_req *r);
void ident_endpoint_list(struct api_req *r);
void ident_endpoint_get(struct api_req *r);
void ident_region_list(struct api_req *r);
void ident_region_get(struct api_req *r);

/* identity/auth.c */
void ident_token_create(struct api_req *r);
void ident_token_get(struct api_req *r);
void ident_token_delete(struct api_req *r);
void ident_auth_projects(struct api_req *r);
void ident_auth_domains(struct api_req *r);
void ident_auth_system(struct api_req *r);

/* identity/project.c */
json_t *ident_project_json(struct api_req *r, const json_t *record);
/* Returns the record if the project exists and the caller may see it; otherwise TSR_ENOENT. */
int ident_project_shown(struct api_req *r, struct meta_view *view, const char *id, json_t **out);
/* For the role assignments of a user: adds the project of each to @items, once, if it is @wanted.
 */
int ident_granted_project(struct api_req *r, struct meta_view *view, const json_t *grant,
                          bool (*wanted)(struct api_req *r, const json_t *project), json_t *items);
/* The assignments of @user on projects. */
struct ident_source ident_grants_on_projects(const char *user);
/* @text is the id of a project, or the name of exactly one project that the caller may see. 0, or
 * the reply was made. */
int ident_project_named(struct api_req *r, struct meta_view *view, const char *text,
                        char out[IDENT_PROJECT_MAX]);
void ident_project_list(struct api_req *r);
void ident_project_get(struct api_req *r);
void ident_project_create(struct api_req *r);
void ident_project_update(struct api_req *r);
void ident_project_delete(struct api_req *r);
/* The project of the request if the caller may change it. NULL: the reply was made. */
json_t *ident_project_to_change(struct api_req *r, const char *action);
/* Stores the record (taken) and replies with @reply (taken; NULL: without a body). @domain is the
 * record of a new project's domain, or NULL if the project exists. */
void ident_project_put(struct api_req *r, json_t *record, json_t *domain, int status,
                       json_t *reply);
/* Whether @given has "tags" as a project may have, or none. If not, the reply was made. */
bool ident_project_tags_ok(struct api_req *r, const json_t *given);
/* The project of the request if the caller may see it. NULL: the reply was made. */
json_t *ident_project_read(struct api_req *r, const char *action);

/* identity/shares.c. Whether the @projects, an array of records, are members of no image. Otherwise
 * some of their shares are ended, and the request is then handled again; or the reply was made. */
bool ident_shares_ended(struct api_req *r, const json_t *projects);

/* identity/extra.c */
/* Stores the properties of @given that are no fields of users, projects and domains in @record, and
 * removes those that are null. @own: fields that only this kind has, with NULL at the end, or
 * NULL. */
void ident_extra_put(const json_t *given, const char *const *own, json_t *record);
void ident_extra_show(const json_t *record, json_t *shown);

/* identity/options.c. False: the reply was made. */
/* Checks the "options" of @given, for the entry @record or for a new one (NULL). */
bool ident_options_ok(struct api_req *r, enum dir_kind kind, const json_t *given,
                      const json_t *record);
void ident_options_merge(const json_t *given, json_t *record);
bool ident_option_is_set(const json_t *record, const char *name);
/* An immutable project or domain allows only a change that lifts this option and sets nothing else.
 * @given is NULL for a change of its tags. */
bool ident_updatable(struct api_req *r, enum dir_kind kind, const json_t *record,
                     const json_t *given);
bool ident_deletable(struct api_req *r, enum dir_kind kind, const json_t *record);

/* identity/tags.c */
void ident_tags_get(struct api_req *r);
void ident_tags_put(struct api_req *r);
void ident_tags_delete(struct api_req *r);
void ident_tag_get(struct api_req *r);
void ident_tag_put(struct api_req *r);
void ident_tag_delete(struct api_req *r);

/* identity/user.c */
void ident_user_list(struct api_req *r);
void ident_user_get(struct api_req *r);
void ident_user_create(struct api_req *r);
void ident_user_update(struct api_req *r);
void ident_user_delete(struct api_req *r);
void ident_user_projects(struct api_req *r);
void ident_user_groups(struct api_req *r);
void ident_user_password(struct api_req *r);

/* identity/role.c */
void ident_role_list(struct api_req *r);
void ident_role_get(struct api_req *r);
void ident_role_implies(struct api_req *r);
void ident_role_inferences(struct api_req *r);
void ident_grant_put(struct api_req *r);
void ident_grant_head(struct api_req *r);
void ident_grant_delete(struct api_req *r);
void ident_grant_list(struct api_req *r);
void ident_assignment_list(struct api_req *r);

/* identity/domain.c */
json_t *ident_domain_json(struct api_req *r, const json_t *record);
void ident_domain_list(struct api_req *r);
void ident_domain_get(struct api_req *r);
void ident_domain_create(struct api_req *r);
void ident_domain_update(struct api_req *r);
void ident_domain_delete(struct api_req *r);

/* identity/appcred.c */
void ident_appcred_list(struct api_req *r);
void ident_appcred_get(struct api_req *r);
void ident_appcred_create(struct api_req *r);
void ident_appcred_delete(struct api_req *r);
/* Adds commands that delete the credentials of @user on @project (NULL: on all) which have other
 * roles than @roles; 0: all credentials. 0 or TSR_E*. */
int ident_appcred_end(struct meta_view *view, const char *user, const char *project, unsigned roles,
                      json_t *commands);
/* The same for the credentials of all users on a @project that is deleted. */
int ident_appcred_end_project(struct meta_view *view, const char *project, json_t *commands);
/* Whether the token comes from a credential that may not make or delete others. */
bool ident_appcred_bound(struct api_req *r);

/* identity/access.c */
void ident_access_list(struct api_req *r);
void ident_access_get(struct api_req *r);
void ident_access_delete(struct api_req *r);
/* Checks "access_rules" of a new credential. False: the reply was made. */
bool ident_access_fields_ok(struct api_req *r, const json_t *given);
/* What the credential's record stores about its rules, and the commands that store the rules
 * themselves. Both are NULL if there are none. False: the reply was made. */
bool ident_access_rules(struct api_req *r, const json_t *given, json_t **rules_out,
                        json_t **puts_out);

#endif
