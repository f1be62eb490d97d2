/* A login: parse the body, find the user, compute scrypt in the auth pool, read scope and roles,
 * and fill in the caller.
 *
 * identity_login_start finds the stored hash on the caller's loop. The auth pool computes the hash
 * of the given password. Back on the loop, user, scope and roles are read again, because they may
 * have changed meanwhile. A token, or a secret that was right a moment ago, needs no pool, but the
 * callback still comes later.
 *
 * A hundred jobs may log in at once with one password. That is more than may wait for the pool, and
 * stock clients do not repeat a login. So a login follows an equal one whose hash is under way, and
 * takes its result. This gives nobody a further guess, and each refusal still counts as a failure.
 *
 * An unknown user or credential is compared with a hash that nothing matches. So every refusal of a
 * name, a password or a scope takes one scrypt and looks the same, and the reason is not revealed.
 * When the service closes, the pool finishes its works before the identity is freed. */
#include <stdlib.h>
#include <string.h>

#include "identity/login.h"
#include "identity/token.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/base/quote.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"
#include "tessera/meta.h"

enum { FOLLOWERS_MAX = 4096 };

struct login {
    struct identity_login *req;
    struct login_ask ask;
    /* whose failures are counted: the user's, and the user's from this client */
    uint64_t who, who_from;
    bool ignores_lockout;
    struct hashing_turn turn;
    char user_id[IDENTITY_ID_MAX + 1];
    char appcred_id[IDENTITY_ID_MAX + 1], appcred_project[IDENTITY_ID_MAX + 1];
    char stored[PASSWORD_TEXT_MAX]; /* "" = nobody */
    int status;
    struct err err;
    /* Under logins_lock. A login is in identity.logins, or among the followers of one that is. */
    struct list node, followers;
    unsigned follower_count;
    uint8_t attempt[32]; /* stands for the given secret together with the stored hash */
};

static struct login *login_of(struct work *work)
{
    return container_of(work, struct identity_login, work)->state[0];
}

static void login_finish(struct login *l, int status)
{
    struct identity_login *req = l->req;
    struct err err = l->err;
    if (status != 0 && err.code != status) {
        (void)err_set(&err, status, "%s",
                      status == TSR_EUNAUTHORIZED
                          ? "The request you have made requires authentication."
                          : err_text(status));
    }
    explicit_bzero(l, sizeof(*l));
    free(l);
    req->state[0] = NULL;
    req->cb(req, status, &err);
}

/* --- finding things by name ----------------------------------------------------------------- */

static int find_domain(struct meta_view *view, const struct login_name *n,
                       char out[IDENTITY_ID_MAX + 1])
{
    json_auto_t *record = NULL;
    int rv = n->domain_id != NULL ? meta_dir_get(view, DIR_DOMAIN, n->domain_id, &record)
                                  : meta_dir_find(view, DIR_DOMAIN, "", n->domain_name, &record);
    rv = keys_auth_code(rv);
    if (rv == 0) {
        (void)str_copy(out, IDENTITY_ID_MAX + 1, json_str_or(record, "id", ""));
    }
    return rv;
}

static int find_named(struct meta_view *view, enum dir_kind kind, const struct login_name *n,
                      json_t **out)
{
    char domain[IDENTITY_ID_MAX + 1];
    if (n->id != NULL) {
        return keys_auth_code(meta_dir_get(view, kind, n->id, out));
    }
    int rv = find_domain(view, n, domain);
    return rv != 0 ? rv : keys_auth_code(meta_dir_find(view, kind, domain, n->name, out));
}

/* --- before the hash ------------------------------------------------------------------------ */

static int find_appcred(struct meta_view *view, struct login *l)
{
    json_auto_t *record = NULL, *user = NULL;
    int rv = 0;
    if (l->ask.appcred.id != NULL) {
        rv = keys_auth_code(meta_dir_get(view, DIR_APPCRED, l->ask.appcred.id, &record));
    } else {
        rv = find_named(view, DIR_USER, &l->ask.user, &user);
        if (rv != 0) {
            return rv;
        }
        rv = keys_auth_code(meta_dir_find(view, DIR_APPCRED, json_str_or(user, "id", ""),
                                          l->ask.appcred.name, &record));
    }
    if (rv != 0) {
        return rv;
    }
    (void)str_copy(l->user_id, sizeof(l->user_id), json_str_or(record, "user_id", ""));
    (void)str_copy(l->appcred_id, sizeof(l->appcred_id), json_str_or(record, "id", ""));
    (void)str_copy(l->appcred_project, sizeof(l->appcred_project),
                   json_str_or(record, "project_id", ""));
    (void)str_copy(l->stored, sizeof(l->stored), json_str_or(record, "secret", ""));
    return 0;
}

static int find_user(struct meta_view *view, struct login *l)
{
    json_auto_t *user = NULL;
    int rv = find_named(view, DIR_USER, &l->ask.user, &user);
    if (rv == 0) {
        (void)str_copy(l->user_id, sizeof(l->user_id), json_str_or(user, "id", ""));
        (void)str_copy(l->stored, sizeof(l->stored), json_str_or(user, "password", ""));
    }
    return rv;
}

static bool ignores_lockout(struct meta_view *view, const char *user_id)
{
    json_auto_t *user = NULL;
    return user_id[0] != '\0' && meta_dir_get(view, DIR_USER, user_id, &user) == 0 &&
           json_bool(json_obj(user, "options"), "ignore_lockout_failure_attempts", false);
}

/* A missing user does not end the login here, because it must take the same time. */
static int find_subject(struct login *l)
{
    struct meta_view *view = NULL;
    int rv = meta_view_open(l->req->identity->meta, &view);
    if (rv != 0) {
        return TSR_EUNAVAILABLE;
    }
    rv = l->ask.method == LOGIN_APPCRED ? find_appcred(view, l) : find_user(view, l);
    const struct login_name *n = l->ask.method == LOGIN_APPCRED ? &l->ask.appcred : &l->ask.user;
    char domain[IDENTITY_ID_MAX + 1] = "?";
    if (l->ask.method == LOGIN_PASSWORD && n->id == NULL && find_domain(view, n, domain) != 0) {
        (void)str_copy(domain, sizeof(domain),
                       n->domain_id != NULL ? n->domain_id : n->domain_name);
    }
    l->ignores_lockout = ignores_lockout(view, l->user_id);
    meta_view_close(view);
    /* Failures are counted in the same way whether or not the user exists, once for each name and
     * domain. */
    l->who = l->user_id[0] != '\0' ? failure_key(l->user_id, "")
                                   : failure_key(n->id != NULL ? n->id : n->name, domain);
    l->who_from = failure_key_from(l->who, l->req->client);
    return rv == TSR_EUNAUTHORIZED ? 0 : rv;
}

/* --- after the hash ------------------------------------------------------------------------- */

/* Whether the user's record still has what was compared. */
static int still_stored(struct meta_view *view, const struct login *l)
{
    json_auto_t *record = NULL;
    bool by_user = l->ask.method == LOGIN_PASSWORD;
    int rv = keys_auth_code(by_user ? meta_dir_get(view, DIR_USER, l->user_id, &record)
                                    : meta_dir_get(view, DIR_APPCRED, l->appcred_id, &record));
    if (rv == 0 &&
        strcmp(json_str_or(record, by_user ? "password" : "secret", ""), l->stored) != 0) {
        rv = TSR_EUNAUTHORIZED;
    }
    return rv;
}

static int target_of(struct meta_view *view, const struct login_ask *ask,
                     char out[IDENTITY_ID_MAX + 1])
{
    json_auto_t *record = NULL;
    if (ask->scope == SCOPE_DOMAIN) {
        return find_domain(view, &ask->target, out);
    }
    if (ask->scope != SCOPE_PROJECT) {
        return 0;
    }
    int rv = find_named(view, DIR_PROJECT, &ask->target, &record);
    if (rv == 0) {
        (void)str_copy(out, IDENTITY_ID_MAX + 1, json_str_or(record, "id", ""));
    }
    return rv;
}

/* The default project if the user may use it, else no scope. */
static int fill_default(struct meta_view *view, const char *user, struct caller *c,
                        int64_t *valid_from)
{
    json_auto_t *record = NULL;
    int rv = keys_auth_code(meta_dir_get(view, DIR_USER, user, &record));
    if (rv != 0) {
        return rv;
    }
    const char *project = json_str(record, "default_project_id");
    rv = project == NULL ? TSR_EUNAUTHORIZED
                         : identity_caller_fill(view, user, SCOPE_PROJECT, project, c, valid_from);
    return rv == TSR_EUNAUTHORIZED ? identity_caller_fill(view, user, SCOPE_NONE, "", c, valid_from)
                                   : rv;
}

static int fill_scope(struct meta_view *view, const struct login *l, const char *user,
                      struct caller *c, int64_t *valid_from)
{
    char target[IDENTITY_ID_MAX + 1] = "";
    if (l->ask.method == LOGIN_APPCRED) {
        return identity_caller_fill(view, user, SCOPE_PROJECT, l->appcred_project, c, valid_from);
    }
    if (!l->ask.scope_given) {
        return fill_default(view, user, c, valid_from);
    }
    int rv = target_of(view, &l->ask, target);
    return rv != 0 ? rv : identity_caller_fill(view, user, l->ask.scope, target, c, valid_from);
}

/* Sets times and audit id. The token is never issued before valid_from, which another host's clock
 * may have set, because it would be invalid from the start. */
static void stamp(struct login *l, int64_t valid_from, int64_t expires_us)
{
    struct caller *c = &l->req->caller;
    uint8_t audit[16];
    int64_t now = loop_wall_us(l->req->loop);
    loop_random(l->req->loop, audit, sizeof(audit));
    base64url_encode(audit, sizeof(audit), c->audit_id);
    c->issued_us = now > valid_from ? now : valid_from;
    c->expires_us = expires_us != 0 ? expires_us : now + l->req->identity->token_life_us;
}

static int grant_secret(struct login *l, struct meta_view *view)
{
    struct caller *c = &l->req->caller;
    int64_t valid_from = 0;
    int rv = still_stored(view, l);
    if (rv != 0) {
        return rv;
    }
    rv = fill_scope(view, l, l->user_id, c, &valid_from);
    stamp(l, valid_from, 0);
    if (rv != 0) {
        return rv;
    }
    if (l->ask.method == LOGIN_APPCRED) {
        (void)str_copy(c->appcred_id, sizeof(c->appcred_id), l->appcred_id);
        rv = directory_apply_appcred(view, loop_wall_us(l->req->loop), c);
    }
    if (rv != 0) {
        return rv;
    }
    token_methods_text(l->ask.method == LOGIN_APPCRED ? METHOD_APPCRED : METHOD_PASSWORD,
                       c->methods, sizeof(c->methods));
    return 0;
}

/* A new token for an old one, with another scope and the same end. Methods are joined. A token from
 * an application credential stays bound to it. */
static int grant_token(struct login *l, struct meta_view *view)
{
    struct identity_login *req = l->req;
    struct caller old;
    int64_t valid_from = 0;
    int rv = identity_check(req->identity, view, l->ask.token, loop_wall_us(req->loop), &old);
    if (rv != 0) {
        return rv;
    }
    if (old.appcred_id[0] != '\0') {
        return TSR_EUNAUTHORIZED;
    }
    rv = fill_scope(view, l, old.user_id, &req->caller, &valid_from);
    if (rv != 0) {
        return rv;
    }
    token_methods_text(token_methods_parse(old.methods) | METHOD_TOKEN, req->caller.methods,
                       sizeof(req->caller.methods));
    stamp(l, valid_from, old.expires_us);
    return 0;
}

static int grant(struct login *l)
{
    meta_view_auto_t *view = NULL;
    if (meta_view_open(l->req->identity->meta, &view) != 0) {
        return TSR_EUNAVAILABLE;
    }
    int rv = l->ask.method == LOGIN_TOKEN ? grant_token(l, view) : grant_secret(l, view);
    if (rv != 0) {
        memset(&l->req->caller, 0, sizeof(l->req->caller));
    }
    return rv;
}

/* --- steps ---------------------------------------------------------------------------------- */

/* Earlier releases stored empty passwords and secrets. Nobody may use them, because names and ids
 * are no secrets. */
static void run_hash(struct work *work)
{
    struct login *l = login_of(work);
    size_t length = strnlen(l->ask.secret, PASSWORD_BYTES_MAX + 1);
    bool sane = length > 0 && length <= PASSWORD_BYTES_MAX;
    int rv = password_verify(sane ? l->ask.secret : "", l->stored);
    l->status = sane ? rv : TSR_EUNAUTHORIZED;
}

/* A name that nobody has may be a password in the wrong field, so it is not logged. */
static void refused(const struct login *l)
{
    struct identity *id = l->req->identity;
    const struct login_name *n = l->ask.method == LOGIN_APPCRED ? &l->ask.appcred : &l->ask.user;
    const char *client =
        l->req->client != NULL && l->req->client[0] != '\0' ? l->req->client : "local";
    const char *kind = l->ask.method == LOGIN_APPCRED ? "credential" : "user";
    char name[256]; /* a text that the client chose */
    uint64_t now = loop_now_ms(l->req->loop);
    failures_add(id, l->who, now);
    failures_add(id, l->who_from, now);
    if (l->user_id[0] == '\0') {
        log_info("identity", "login refused client=%s %s=unknown", client, kind);
        return;
    }
    log_info("identity", "login refused client=%s %s=\"%s\"", client, kind,
             quote_log(n->id != NULL ? n->id : n->name, name, sizeof(name)));
}

static int check_failures(struct login *l)
{
    struct identity *id = l->req->identity;
    uint64_t now = loop_now_ms(l->req->loop);
    if (l->ignores_lockout) {
        return 0;
    }
    if (failures_exceeded(id, l->who_from, FAILURES_MAX, now) ||
        failures_exceeded(id, l->who, FAILURES_ALL_MAX, now)) {
        return err_set(&l->err, TSR_ETOOMANY, "Too many failed logins. Try again in a minute.");
    }
    return 0;
}

/* l->status has the result of the comparison. */
static void conclude(struct login *l)
{
    int status = l->status == 0 ? grant(l) : l->status;
    if (l->status == 0) {
        secret_cache_put(l->req->identity, l->ask.secret, l->stored, l->req->loop);
    } else if (l->status == TSR_EUNAUTHORIZED) {
        refused(l);
    } else {
        log_error("identity", "a password cannot be checked error=%s", err_name(status));
    }
    login_finish(l, status);
}

static void follower_done(struct task *task)
{
    struct login *l = login_of(container_of(task, struct work, task));
    int rv = l->status == TSR_EUNAUTHORIZED ? check_failures(l) : 0;
    if (rv != 0) {
        login_finish(l, rv);
    } else {
        conclude(l);
    }
}

static void hash_done(struct work *work)
{
    struct login *l = login_of(work);
    struct identity *id = l->req->identity;
    hashing_done(id, &l->turn);
    pthread_mutex_lock(&id->logins_lock);
    list_remove(&l->node); /* so it gets no more followers */
    pthread_mutex_unlock(&id->logins_lock);
    for (struct list *node; (node = list_pop(&l->followers)) != NULL;) {
        struct login *follower = container_of(node, struct login, node);
        follower->status = l->status;
        follower->req->work.task.run = follower_done;
        loop_post(follower->req->loop, &follower->req->work.task);
    }
    conclude(l);
}

/* Under logins_lock. Returns false if there is no equal login that @l can follow. */
static bool follow(struct identity *id, struct login *l)
{
    list_each(node, &id->logins)
    {
        struct login *first = container_of(node, struct login, node);
        if (first->who == l->who && first->ask.method == l->ask.method &&
            first->follower_count < FOLLOWERS_MAX &&
            digest_compare(first->attempt, l->attempt, sizeof(l->attempt)) == 0) {
            first->follower_count++;
            list_push(&first->followers, &l->node);
            return true;
        }
    }
    return false;
}

static int follow_or_hash(struct identity *id, struct login *l)
{
    int rv = 0;
    hmac_sha256(l->stored, sizeof(l->stored), l->ask.secret, strlen(l->ask.secret), l->attempt);
    list_init(&l->followers);
    pthread_mutex_lock(&id->logins_lock);
    if (!follow(id, l) && (rv = hashing_submit(id, &l->turn, &l->req->work)) == 0) {
        list_push(&id->logins, &l->node);
    }
    pthread_mutex_unlock(&id->logins_lock);
    return rv;
}

static void answer_later(struct task *task)
{
    struct identity_login *req = container_of(task, struct identity_login, work.task);
    struct login *l = req->state[0];
    if (l == NULL) {
        struct err err = {.code = TSR_ENOMEM};
        req->cb(req, TSR_ENOMEM, &err);
        return;
    }
    login_finish(l, l->status);
}

static void later(struct identity_login *req, int status)
{
    struct login *l = req->state[0];
    if (l != NULL) {
        l->status = status;
    }
    req->work.task.run = answer_later;
    loop_post(req->loop, &req->work.task);
}

/* Whether the login succeeds without a hash. Refusals take one in any case, so that they look the
 * same. */
static bool grant_proven(struct login *l)
{
    return secret_cache_get(l->req->identity, l->ask.secret, l->stored,
                            loop_now_ms(l->req->loop)) &&
           grant(l) == 0;
}

/* Decides what can be decided at once. 1: a hash is needed. */
static int decide(struct login *l)
{
    int rv = login_parse(l->req->body, &l->ask, &l->err);
    if (rv != 0) {
        return rv;
    }
    if (l->ask.method == LOGIN_TOKEN) {
        return grant(l);
    }
    if (l->ask.method == LOGIN_OTHER || (l->ask.method == LOGIN_APPCRED && l->ask.scope_given)) {
        return TSR_EUNAUTHORIZED;
    }
    rv = find_subject(l);
    if (rv == 0) {
        rv = check_failures(l);
    }
    return rv != 0 || grant_proven(l) ? rv : 1;
}

void identity_login_start(struct identity *id, struct identity_login *req)
{
    struct login *l = calloc(1, sizeof(*l));
    req->identity = id;
    req->state[0] = l;
    memset(&req->caller, 0, sizeof(req->caller));
    if (l == NULL) {
        later(req, TSR_ENOMEM);
        return;
    }
    l->req = req;
    int rv = decide(l);
    if (rv <= 0) {
        later(req, rv);
        return;
    }
    req->work.loop = req->loop;
    req->work.run = run_hash;
    req->work.done = hash_done;
    l->turn = (struct hashing_turn){l->who_from, failure_key_from(0, req->client)};
    rv = follow_or_hash(id, l);
    if (rv == TSR_EBUSY) {
        rv = err_set(&l->err, rv, "Too many logins at once. Try again.");
    }
    if (rv != 0) {
        later(req, rv);
    }
}
