/* Who may do what in the directory, according to Keystone's default policies.
 *
 *   administrator: role admin on a project or on the system       reads and changes everything
 *   administrator of a domain: role admin on that domain          reads and changes what is in
 *                                                                 it
 *   reader of the system, reader of a domain: role reader there   reads the same, changes
 *                                                                 nothing
 *
 * The policy file's context_is_admin can exclude holders of the role from the first row. It does
 * not concern administrators of a domain. A caller with rights in one domain gets the same reply
 * for an id in another domain as for an unknown id. All other callers get 403, whatever the id. */
#include "api/identity/face.h"
#include "api/request.h"
#include "tessera/meta/directory.h"
#include "tessera/meta.h"

#include <string.h>

void ident_forbidden(struct api_req *r, const char *action)
{
    api_errorf(r, TSR_EFORBIDDEN, "You are not authorized to perform the requested action: %s.%s",
               action, r->caller.admin_excluded ? " " API_ADMIN_EXCLUDED : "");
}

static bool is_admin(const struct api_req *r)
{
    return r->caller.local_admin || caller_is_admin(&r->caller);
}

bool ident_admin(struct api_req *r, const char *action)
{
    bool admin = is_admin(r);
    if (!admin) {
        ident_forbidden(r, action); /* this may free the request */
    }
    return admin;
}

bool ident_system_reader(struct api_req *r, const char *action)
{
    bool reads = ident_may(r, IDENT_READ, NULL);
    if (!reads) {
        ident_forbidden(r, action);
    }
    return reads;
}

static unsigned role_for(enum ident_right right)
{
    return right == IDENT_READ ? ROLE_READER : ROLE_ADMIN;
}

bool ident_may(const struct api_req *r, enum ident_right right, const char *domain_id)
{
    const struct caller *c = &r->caller;
    if (is_admin(r)) {
        return true;
    }
    bool there =
        (c->scope == SCOPE_SYSTEM && right == IDENT_READ) ||
        (c->scope == SCOPE_DOMAIN && domain_id != NULL && strcmp(c->domain_id, domain_id) == 0);
    return there && (c->roles & role_for(right)) != 0;
}

bool ident_may_somewhere(struct api_req *r, enum ident_right right, const char *action)
{
    bool may = ident_may(r, right, r->caller.domain_id);
    if (!may) {
        ident_forbidden(r, action);
    }
    return may;
}

bool ident_self(const struct api_req *r, const char *user_id)
{
    return r->caller.user_id[0] != '\0' && strcmp(r->caller.user_id, user_id) == 0;
}

static const char *domain_of(enum dir_kind kind, const json_t *record)
{
    return kind == DIR_DOMAIN ? json_str_or(record, "id", "")
                              : json_str_or(record, "domain_id", "default");
}

json_t *ident_get_for(struct api_req *r, struct meta_view *view, enum ident_right right,
                      enum dir_kind kind, const char *id)
{
    json_t *record = ident_get(r, view, kind, id);
    if (record != NULL && !ident_may(r, right, domain_of(kind, record))) {
        json_decref(record);
        ident_not_found(r, dir_kind_name(kind), id);
        return NULL;
    }
    return record;
}

json_t *ident_read_for(struct api_req *r, enum ident_right right, const char *action,
                       enum dir_kind kind, const char *id)
{
    meta_view_auto_t *view = ident_may_somewhere(r, right, action) ? api_view(r) : NULL;
    if (view == NULL) {
        return NULL;
    }
    return ident_get_for(r, view, right, kind, id);
}

/* Whether the token comes from a credential that may not make or delete others. */
bool ident_appcred_bound(struct api_req *r)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    if (r->caller.appcred_id[0] == '\0') {
        return false;
    }
    if (meta_view_open(r->o->meta, &view) == 0) {
        (void)meta_dir_get(view, DIR_APPCRED, r->caller.appcred_id, &record);
    }
    return !json_bool(record, "unrestricted", false);
}
