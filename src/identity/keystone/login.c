/* The service user's logins. No other file reads its secret or sends it to Keystone.
 *
 * One login at a time gets the token. A caller that finds no token waits for the present login and
 * uses its outcome, good or bad. So a Keystone that hangs costs each caller one time-out, and not
 * several in a row. Secrets are read from their files at each login and wiped afterwards.
 *
 * Keystone may lock an account after a few wrong passwords. So a password that got a 401 is held
 * back until one of these happens:
 *
 *   - The file has another password, or an operator reloads the settings.
 *   - A client needs Keystone and the pause is over, because a passing 401 must heal by itself. The
 *     pause is a minute, and doubles with each further 401 up to a quarter of an hour.
 *
 * No other failure begins a pause, and neither does the refusal of an application credential, which
 * cannot lock anything. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "identity/keystone/internal.h"
#include "tessera/base/backoff.h"
#include "tessera/base/digest.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/text_file.h"
#include "tessera/sys/fs.h"

enum {
    SECRET_MAX = 4096,
    PAUSE_FIRST_MS = 60000,
    PAUSE_MAX_MS = 15 * 60000,
    RENEW_US = 60 * 1000000, /* the token is renewed this long before its end, */
    RENEW_PART = 4,          /* or in the last quarter of a short life */
};

/* --- the secret ----------------------------------------------------------------------------- */

const char *keystone_secret_file(const struct keystone *k)
{
    return k->o.appcred_id[0] != '\0' ? k->o.appcred_secret_file : k->o.password_file;
}

static void secret_digest(const char *secret, uint8_t out[32])
{
    digest_of(DIGEST_SHA256, secret, strlen(secret), out);
}

int keystone_secret_readable(const char *path, struct err *err)
{
    struct fs_stat st;
    int rv = fs_stat(fs_real(), path, &st);
    if (rv != 0) {
        return err_set(err, TSR_EINVAL, "%s cannot be read: %s", path, err_text(rv));
    }
    if ((st.mode & 07) != 0) {
        return err_set(err, TSR_EINVAL,
                       "%s holds a secret and is open to everybody: chmod o-rwx %s", path, path);
    }
    return 0;
}

/* First line of the file. */
static int read_secret(const char *path, char out[SECRET_MAX], struct err *err)
{
    char_auto_t *text = NULL;
    size_t size = 0;
    int rv = keystone_secret_readable(path, err);
    if (rv == 0 && (rv = fs_read_file(fs_real(), path, SECRET_MAX - 1, &text, &size)) != 0) {
        rv = err_set(err, rv, "%s cannot be read: %s", path, err_text(rv));
    }
    if (rv == 0 && (rv = text_secret(text, size, err)) != 0) {
        rv = err_wrap(err, rv, path);
    }
    if (rv == 0) {
        (void)str_copy(out, SECRET_MAX, text);
    }
    if (text != NULL) {
        explicit_bzero(text, size);
    }
    return rv;
}

bool keystone_secret_is_new(struct keystone *k)
{
    char secret[SECRET_MAX];
    uint8_t digest[32];
    struct err err = {0};
    if (read_secret(keystone_secret_file(k), secret, &err) != 0) {
        return true; /* a login says why, and does not get as far as Keystone */
    }
    secret_digest(secret, digest);
    explicit_bzero(secret, sizeof(secret));
    pthread_mutex_lock(&k->lock);
    bool is_new = memcmp(digest, k->login.digest, sizeof(digest)) != 0;
    pthread_mutex_unlock(&k->lock);
    return is_new;
}

/* --- one login ------------------------------------------------------------------------------ */

static json_t *login_body(const struct keystone_options *o, const char *secret, bool of_system)
{
    if (o->appcred_id[0] != '\0') {
        return json_pack("{s:{s:{s:[s],s:{s:s,s:s}}}}", "auth", "identity", "methods",
                         "application_credential", "application_credential", "id", o->appcred_id,
                         "secret", secret);
    }
    json_t *scope = of_system ? json_pack("{s:{s:b}}", "system", "all", 1)
                              : json_pack("{s:{s:s,s:{s:s}}}", "project", "name", o->project,
                                          "domain", "name", o->project_domain);
    return json_pack("{s:{s:{s:[s],s:{s:{s:s,s:s,s:{s:s}}}},s:o}}", "auth", "identity", "methods",
                     "password", "password", "user", "name", o->username, "password", secret,
                     "domain", "name", o->user_domain, "scope", scope);
}

struct answer {
    int status; /* 0: there was none */
    char token[TOKEN_TEXT_MAX + 1];
    struct caller caller;
    char reason[ERR_MSG_SIZE];
};

/* Only this text tells an expired password from a wrong one. A proxy may repeat the request in it.
 */
static void read_reason(const struct http_client_reply *reply, const char *secret,
                        char out[ERR_MSG_SIZE])
{
    json_auto_t *body =
        reply->body.size > 0 ? json_parse(reply->body.data, reply->body.size) : NULL;
    const char *message = json_str_or(json_obj(body, "error"), "message", "");
    (void)str_copy(out, ERR_MSG_SIZE, strstr(message, secret) == NULL ? message : "");
    for (size_t size = strlen(out); !utf8_valid(out, size); size--) {
        out[size - 1] = '\0';
    }
    (void)text_replace_controls(out, ' ');
}

/* 0: @out has a token. Otherwise TSR_EUNAVAILABLE. */
static int post(struct keystone *k, const char *secret, bool of_system, uint64_t deadline_ms,
                struct answer *out, struct err *err)
{
    struct http_client_reply reply;
    json_auto_t *body = login_body(&k->o, secret, of_system);
    struct keystone_request q = {.method = "POST",
                                 .path = "/auth/tokens?nocatalog",
                                 .token = "",
                                 .body = body,
                                 .deadline_ms = deadline_ms};
    out->status = 0;
    int rv = keystone_call(k, &q, &reply, err);
    if (rv != 0) {
        return rv;
    }
    out->status = reply.status;
    bool good =
        reply.status == 201 &&
        http_client_header(&reply, "X-Subject-Token", out->token, sizeof(out->token)) &&
        keystone_token_text_ok(out->token) &&
        keystone_token_parse(reply.body.data, reply.body.size, &out->caller, NULL, NULL, NULL) == 0;
    read_reason(&reply, secret, out->reason);
    http_client_reply_free(&reply);
    if (good) {
        return 0;
    }
    return err_set(err, TSR_EUNAVAILABLE,
                   out->status == 401 || out->status == 403
                       ? "Keystone refuses the service user's login (HTTP %d)"
                       : "Keystone's answer to the service user's login has no token (HTTP %d)",
                   out->status);
}

/* --- the token, and the pause. Under k->lock ------------------------------------------------ */

static bool has_token(struct keystone *k)
{
    return k->login.token[0] != '\0' && k->login.renew_us > loop_wall_us(k->o.loop);
}

static void take_token(struct keystone *k, const struct answer *answer)
{
    struct keystone_login *l = &k->login;
    int64_t now_us = loop_wall_us(k->o.loop), life = answer->caller.expires_us - now_us;
    int64_t part = life / RENEW_PART;
    l->renew_us = answer->caller.expires_us - (part < RENEW_US ? part : RENEW_US);
    if (life <= 0) { /* this host's clock is ahead, which must not cost a login for each call */
        l->renew_us = now_us + RENEW_US;
    }
    (void)str_copy(l->token, sizeof(l->token), answer->token);
    (void)str_copy(l->project, sizeof(l->project), answer->caller.project_id);
    l->pause_ms = 0;
}

/* Says a time of day, so that the text stays the same until the next try. */
static void begin_pause(struct keystone *k, uint64_t reloads, struct err *err)
{
    struct keystone_login *l = &k->login;
    char when[TIME_TEXT];
    uint64_t pause_ms = backoff_next(&l->pause_ms, PAUSE_FIRST_MS, PAUSE_MAX_MS);
    l->pause_end_ms = loop_now_ms(k->o.loop) + pause_ms;
    l->pause_reloads = reloads;
    time_format_seconds(loop_wall_us(k->o.loop) + (int64_t)pause_ms * 1000 + 999999, when);
    (void)err_set(err, TSR_EUNAVAILABLE,
                  "Keystone refuses the service user's login (HTTP 401). The next try is with the "
                  "first request of a client after %s. To try at once, change the password in "
                  "keystone_password_file, or run `systemctl reload tesserad`",
                  when);
}

/* Whether the secret with this @digest may be sent now. */
static bool may_try(struct keystone *k, const uint8_t digest[32], bool for_client)
{
    struct keystone_login *l = &k->login;
    if (memcmp(digest, l->digest, sizeof(l->digest)) != 0 || l->reloads != l->pause_reloads) {
        l->pause_ms = 0;
    }
    return l->pause_ms == 0 || (for_client && loop_now_ms(k->o.loop) >= l->pause_end_ms);
}

/* --- logging in. Under k->login_lock -------------------------------------------------------- */

/* While an earlier token lasts, clients are served, and the failure is only the caller's. */
static int failed(struct keystone *k, bool refused, const struct err *err)
{
    pthread_mutex_lock(&k->lock);
    bool harmless = has_token(k) || atomic_load(&k->stopping);
    pthread_mutex_unlock(&k->lock);
    if (!harmless && refused) {
        keystone_note_refusal(k, err->msg);
    } else if (!harmless) {
        keystone_note(k, false, err->msg);
    }
    return TSR_EUNAVAILABLE;
}

/* Gets a new token, unless the password is held back. The caller wipes @secret. */
static int log_in(struct keystone *k, bool for_client, uint64_t deadline_ms,
                  char secret[SECRET_MAX], struct err *err)
{
    struct keystone_login *l = &k->login;
    struct answer answer = {0};
    uint8_t digest[32];
    if (read_secret(keystone_secret_file(k), secret, err) != 0) {
        err->code = TSR_EUNAVAILABLE;
        return failed(k, false, err);
    }
    secret_digest(secret, digest);
    pthread_mutex_lock(&k->lock);
    uint64_t reloads = l->reloads; /* one that comes during the login earns another try */
    bool held_back = !may_try(k, digest, for_client);
    if (held_back) {
        *err = l->refusal;
    } else {
        memcpy(l->digest, digest, sizeof(digest));
        k->refused = k->refused && has_token(k); /* otherwise Keystone judges this secret now */
    }
    pthread_mutex_unlock(&k->lock);
    if (held_back) {
        return failed(k, true, err);
    }
    int rv = post(k, secret, false, deadline_ms, &answer, err);
    pthread_mutex_lock(&k->lock);
    if (rv == 0) {
        take_token(k, &answer);
    } else if (answer.status == 401 && k->o.appcred_id[0] == '\0') {
        begin_pause(k, reloads, err);
        l->refusal = *err;
    }
    l->attempts++;
    (void)str_copy(l->reason, sizeof(l->reason), answer.reason);
    l->failure = rv != 0 ? *err : (struct err){0};
    pthread_mutex_unlock(&k->lock);
    explicit_bzero(answer.token, sizeof(answer.token));
    return rv == 0 ? 0 : failed(k, answer.status == 401 || answer.status == 403, err);
}

/* --- for the calls -------------------------------------------------------------------------- */

/* The login for the system may have found the password refused while the token still works. Then
 * clients make the next try all the same, or the limits would wait for the token's end. */
static bool needs_login(struct keystone *k, bool for_client)
{
    const struct keystone_login *l = &k->login;
    return !has_token(k) ||
           (for_client && l->pause_ms != 0 && loop_now_ms(k->o.loop) >= l->pause_end_ms);
}

static int renew(struct keystone *k, const struct keystone_request *q, uint64_t attempts_seen,
                 struct err *err)
{
    char secret[SECRET_MAX];
    int rv = 0;
    pthread_mutex_lock(&k->login_lock);
    pthread_mutex_lock(&k->lock);
    bool needed = needs_login(k, q->for_client);
    if (needed && k->login.attempts != attempts_seen && k->login.failure.code != 0) {
        *err = k->login.failure; /* somebody else has tried meanwhile */
        rv = err->code;
    }
    pthread_mutex_unlock(&k->lock);
    if (needed && rv == 0) {
        rv = log_in(k, q->for_client, q->deadline_ms, secret, err);
        explicit_bzero(secret, sizeof(secret));
    }
    pthread_mutex_unlock(&k->login_lock);
    return rv;
}

int keystone_login_token(struct keystone *k, const struct keystone_request *q,
                         char out[TOKEN_TEXT_MAX + 1], struct err *err)
{
    struct err why = {0};
    int rv = 0;
    pthread_mutex_lock(&k->lock);
    /* Another call may drop the new token before this one has copied it. */
    while (rv == 0 && needs_login(k, q->for_client)) {
        uint64_t attempts = k->login.attempts;
        pthread_mutex_unlock(&k->lock);
        rv = renew(k, q, attempts, &why);
        pthread_mutex_lock(&k->lock);
        if (k->login.token[0] != '\0') {
            break;
        }
    }
    bool usable = rv == 0 || has_token(k);
    (void)str_copy(out, TOKEN_TEXT_MAX + 1, usable ? k->login.token : "");
    pthread_mutex_unlock(&k->lock);
    return usable ? 0 : err_set(err, rv, "%s", why.msg);
}

void keystone_login_drop(struct keystone *k, const char *token)
{
    pthread_mutex_lock(&k->lock);
    if (strcmp(k->login.token, token) == 0) {
        explicit_bzero(k->login.token, sizeof(k->login.token));
    }
    pthread_mutex_unlock(&k->lock);
}

/* Keystone answers 401 both for a wrong password and for a user without a role on the system. So an
 * ordinary login shows first that the password is right. */
int keystone_login_system(struct keystone *k, char out[TOKEN_TEXT_MAX + 1], struct err *err)
{
    char secret[SECRET_MAX];
    struct answer answer = {0};
    pthread_mutex_lock(&k->login_lock);
    int rv = log_in(k, false, keystone_deadline(k), secret, err);
    pthread_mutex_unlock(&k->login_lock);
    if (rv == 0) {
        rv = post(k, secret, true, keystone_deadline(k), &answer, err);
    }
    (void)str_copy(out, TOKEN_TEXT_MAX + 1, rv == 0 ? answer.token : "");
    explicit_bzero(secret, sizeof(secret));
    explicit_bzero(answer.token, sizeof(answer.token));
    if (answer.status == 401 || answer.status == 403) {
        return err_set(err, TSR_EFORBIDDEN,
                       "user %.100s may not see them: openstack role add --system all --user "
                       "%.100s reader",
                       k->o.username, k->o.username);
    }
    return rv;
}
