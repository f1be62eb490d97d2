/* Asks Keystone which rights are left of a grant (identity/grant.h). There is no token to validate,
 * so we read what a token would be made of, and put it into the form of a token's body. */
#include <stdlib.h>
#include <string.h>

#include "identity/keystone/internal.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

/* No token has a blank, so a client can never name the remembered answer about a grant. */
static const char mark[] = "grant ";

struct inquiry {
    struct keystone *keystone;
    uint64_t deadline_ms;
    json_t *grant;
    json_t *token; /* grows with each answer */
};

char *keystone_grant_text(const json_t *grant)
{
    struct buf text = {0};
    char_auto_t *body = tsr_need(json_text(grant, NULL));
    (void)buf_printf(&text, "%s%s", mark, body);
    return tsr_need(buf_detach(&text, NULL));
}

bool keystone_is_grant(const char *text)
{
    return str_starts(text, mark);
}

static void path_add(struct buf *path, const char *before, const char *id)
{
    (void)buf_append_str(path, before);
    (void)percent_encode(path, id, false);
}

/* Copies the member @key of the answer to @into, and frees @path. TSR_EUNAUTHORIZED: the object is
 * gone or disabled, or the service user may not read it. */
static int fetch(struct inquiry *q, struct buf *path, const char *key, json_t *into)
{
    struct http_client_reply reply;
    struct keystone_request request = {
        .method = "GET", .path = path->data, .for_client = true, .deadline_ms = q->deadline_ms};
    int rv = path->failed ? TSR_ENOMEM : keystone_call(q->keystone, &request, &reply, NULL);
    buf_free(path);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *answer = json_parse(reply.body.data, reply.body.size);
    json_t *value = json_object_get(answer, key);
    if (reply.status == 403 || reply.status == 404 || !json_bool(value, "enabled", true)) {
        rv = TSR_EUNAUTHORIZED;
    } else if (reply.status != 200 || json_object_set(into, key, value) != 0) {
        rv = TSR_EUNAVAILABLE;
    }
    http_client_reply_free(&reply);
    return rv;
}

/* Reads the user or the project, and its domain. */
static int fetch_party(struct inquiry *q, const char *collection, const char *key)
{
    struct buf path = {0};
    const char *id = json_str(q->grant, key);
    if (id == NULL) {
        return TSR_EUNAUTHORIZED; /* Keystone lists effective roles only for projects */
    }
    path_add(&path, collection, id);
    int rv = fetch(q, &path, key, q->token);
    if (rv != 0) {
        return rv;
    }
    json_t *party = json_obj(q->token, key);
    path_add(&path, "/domains/", json_str_or(party, "domain_id", ""));
    return fetch(q, &path, "domain", party);
}

static bool had_role(const json_t *grant, const char *name)
{
    const json_t *roles = json_arr(grant, "roles");
    for (size_t i = 0; i < json_array_size(roles); i++) {
        if (str_ieq(json_string_value(json_array_get(roles, i)), name)) {
            return true;
        }
    }
    return false;
}

static int check_user_enabled(struct inquiry *q, const char *id)
{
    struct buf path = {0};
    json_auto_t *unused = tsr_need(json_object());
    path_add(&path, "/users/", id);
    return fetch(q, &path, "user", unused);
}

/* A trust lets one user, the trustee, act with the roles of another one, the trustor. It needs both
 * of them, and the grant names only one. Keystone answers 404 for a trust that has ended. */
static int fetch_trust(struct inquiry *q)
{
    struct buf path = {0};
    path_add(&path, "/OS-TRUST/trusts/", json_str(q->grant, "trust"));
    int rv = fetch(q, &path, "trust", q->token);
    if (rv != 0) {
        return rv;
    }
    const json_t *trust = json_obj(q->token, "trust");
    const char *other = json_str(
        trust, json_bool(trust, "impersonation", false) ? "trustee_user_id" : "trustor_user_id");
    rv = other != NULL ? check_user_enabled(q, other) : TSR_EUNAVAILABLE;
    const char *end = json_str(trust, "expires_at");
    return rv == 0 && end != NULL ? json_set_str(q->token, "expires_at", end) : rv;
}

/* The login may have had fewer roles than its user, and the grant never has more than the login. */
static int fetch_roles(struct inquiry *q)
{
    const char *user =
        json_str_or(json_obj(q->token, "trust"), "trustor_user_id", json_str(q->grant, "user"));
    struct buf path = {0};
    json_t *roles = json_arr(q->token, "roles"), *assignment;
    size_t i;
    path_add(&path, "/role_assignments?effective&include_names=true&user.id=", user);
    path_add(&path, "&scope.project.id=", json_str(q->grant, "project"));
    int rv = fetch(q, &path, "role_assignments", q->token);
    json_array_foreach(json_arr(q->token, "role_assignments"), i, assignment)
    {
        json_t *role = json_obj(assignment, "role");
        if (had_role(q->grant, json_str_or(role, "name", ""))) {
            (void)json_array_append(roles, role);
        }
    }
    return rv == 0 && json_array_size(roles) == 0 ? TSR_EUNAUTHORIZED : rv;
}

static int fetch_credential(struct inquiry *q)
{
    static const char key[] = "application_credential";
    struct buf path = {0};
    path_add(&path, "/users/", json_str(q->grant, "user"));
    path_add(&path, "/application_credentials/", json_str(q->grant, "appcred"));
    int rv = fetch(q, &path, key, q->token);
    const char *end = json_str(json_obj(q->token, key), "expires_at");
    return rv == 0 && end != NULL ? json_set_str(q->token, "expires_at", end) : rv;
}

static int fetch_all(struct inquiry *q)
{
    int rv = fetch_party(q, "/projects/", "project");
    if (rv != 0) {
        return rv;
    }
    rv = fetch_party(q, "/users/", "user");
    if (rv != 0) {
        return rv;
    }
    rv = json_str(q->grant, "trust") != NULL ? fetch_trust(q) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = fetch_roles(q);
    if (rv != 0) {
        return rv;
    }
    return json_str(q->grant, "appcred") != NULL ? fetch_credential(q) : 0;
}

int keystone_grant_ask(struct keystone *k, const char *text, uint64_t deadline_ms,
                       struct known_token *out)
{
    const char *grant = text + strlen(mark);
    json_auto_t *body =
        json_pack("{s:{s:[],s:s}}", "token", "roles", "expires_at", "2999-01-01T00:00:00Z");
    struct inquiry q = {k, deadline_ms, json_parse(grant, strlen(grant)), json_obj(body, "token")};
    int rv = fetch_all(&q);
    if (rv == 0) {
        size_t size = 0;
        char_auto_t *whole = tsr_need(json_text(body, &size));
        rv = keystone_token_parse(whole, size, &out->caller, &out->other_roles, NULL, NULL);
    }
    json_decref(q.grant);
    return rv == 0 || rv == TSR_EUNAUTHORIZED ? rv : TSR_EUNAVAILABLE;
}
