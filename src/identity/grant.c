#include "tessera/identity/grant.h"

#include <stdlib.h>
#include <string.h>

#include "identity/internal.h"
#include "identity/keystone/internal.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"
#include "tessera/sys/cert.h"

static json_t *role_names(const struct caller *caller)
{
    json_t *names = json_array();
    for (size_t i = 0; i < IDENTITY_ROLES; i++) {
        if ((caller->roles & identity_role_table[i].bit) != 0) {
            (void)json_array_append_new(names, json_string(identity_role_table[i].name));
        }
    }
    for (const char *at = caller->other_roles; at != NULL && *at != '\0';) {
        size_t size = strcspn(at, "\n");
        (void)json_array_append_new(names, json_stringn(at, size));
        at += size + 1;
    }
    return names;
}

static const char *or_null(const char *text)
{
    return text[0] != '\0' ? text : NULL;
}

json_t *grant_of(const struct caller *caller)
{
    if (caller->local_admin) {
        return json_pack("{s:b}", "local", true);
    }
    return json_pack("{s:s,s:s,s:s*,s:s*,s:s*,s:s*,s:o,s:I}", "user", caller->user_id, "user_name",
                     caller->user_name, "project", or_null(caller->project_id), "domain",
                     or_null(caller->domain_id), "appcred", or_null(caller->appcred_id), "trust",
                     or_null(caller->trust_id), "roles", role_names(caller), "issued_at",
                     (json_int_t)caller->issued_us);
}

bool grant_is_local(const json_t *grant)
{
    return json_bool(grant, "local", false);
}

int grant_fill(struct meta_view *view, const json_t *grant, struct caller *out,
               int64_t *valid_from_out)
{
    const char *project = json_str(grant, "project"), *domain = json_str_or(grant, "domain", "");
    enum caller_scope scope = project != NULL     ? SCOPE_PROJECT
                              : domain[0] != '\0' ? SCOPE_DOMAIN
                                                  : SCOPE_SYSTEM;
    return identity_caller_fill(view, json_str_or(grant, "user", ""), scope,
                                project != NULL ? project : domain, out, valid_from_out);
}

int grant_check(struct meta_view *view, const json_t *grant, int64_t now_us, struct caller *out)
{
    int64_t issued_us = json_int(grant, "issued_at", 0), valid_from = 0;
    *out = (struct caller){.expires_us = INT64_MAX};
    if (grant_is_local(grant)) {
        out->local_admin = true;
        out->scope = SCOPE_SYSTEM;
        out->roles = identity_roles_implied(ROLE_ADMIN);
        return 0;
    }
    int rv = grant_fill(view, grant, out, &valid_from);
    if (rv == 0 && (issued_us < valid_from || future_token(issued_us, valid_from, now_us))) {
        return TSR_EUNAUTHORIZED;
    }
    (void)str_copy(out->appcred_id, sizeof(out->appcred_id), json_str_or(grant, "appcred", ""));
    return rv == 0 && out->appcred_id[0] != '\0' ? directory_apply_appcred(view, now_us, out) : rv;
}

/* Whether the entry, or its domain, is gone or has ended the logins up to @issued_us. */
static bool has_ended_logins(struct meta_view *view, enum dir_kind kind, const char *id,
                             int64_t issued_us)
{
    json_auto_t *record = NULL;
    if (id == NULL) {
        return false;
    }
    int rv = meta_dir_get(view, kind, id, &record);
    if (rv != 0) {
        return rv == TSR_ENOENT;
    }
    return issued_us < json_int(record, "valid_from", 0) ||
           (kind != DIR_DOMAIN &&
            has_ended_logins(view, DIR_DOMAIN, json_str(record, "domain_id"), issued_us));
}

bool grant_has_ended(struct meta_view *view, const json_t *grant)
{
    int64_t issued_us = json_int(grant, "issued_at", 0);
    return has_ended_logins(view, DIR_USER, json_str(grant, "user"), issued_us) ||
           has_ended_logins(view, DIR_PROJECT, json_str(grant, "project"), issued_us) ||
           has_ended_logins(view, DIR_DOMAIN, json_str(grant, "domain"), issued_us) ||
           has_ended_logins(view, DIR_APPCRED, json_str(grant, "appcred"), issued_us);
}

static void sealing_key(const struct identity *id, uint8_t key[32])
{
    static const char purpose[] = "token of a grant 1";
    identity_mac(id, purpose, sizeof(purpose), key);
}

int grant_bind(const struct identity *id, json_t *grant, const char *token)
{
    uint8_t key[32], *sealed = NULL;
    size_t size = 0;
    sealing_key(id, key);
    int rv = seal_encrypt(key, token, strlen(token) + 1, &sealed, &size);
    if (rv == 0) {
        char_auto_t *text = tsr_need(malloc(size * 4 / 3 + 5));
        (void)base64url_encode(sealed, size, text);
        rv = json_set_str(grant, "token", text);
    }
    free(sealed);
    return rv;
}

char *grant_subject(const struct identity *id, const json_t *grant)
{
    const char *text = json_str(grant, "token");
    if (text == NULL) {
        return keystone_grant_text(grant);
    }
    size_t size = strlen(text);
    uint8_t key[32], *token = NULL, *sealed = tsr_need(malloc(size + 1));
    long got = base64url_decode(text, size, sealed, size);
    sealing_key(id, key);
    bool opened = got > 0 && seal_decrypt(key, sealed, (size_t)got, &token, &size) == 0;
    free(sealed);
    return opened ? (char *)token : NULL;
}
