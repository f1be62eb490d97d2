#include "tessera/client/shared_token.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/sys/clock.h"

#define WHAT_HELPS "Log in again, and run the same command"

/* A login is early if no service has refused the old token yet. */
enum login_reason { LOGIN_NEEDED, LOGIN_EARLY };

struct shared_token {
    const json_t *cloud;
    json_t *about;
    atomic_bool ended;

    /* These change only under both locks, so either one is enough to read them. */
    pthread_mutex_t lock;
    struct token_copy current; /* its text is empty before the first login */
    int64_t old_at_us;         /* on the running clock; INT64_MAX: only a 401 replaces it */
    struct err failure;        /* of the last login; its code is 0 after a success */
    int status;                /* with it */
    enum login_reason reason;  /* of the last login */
};

/* A migration logs in to both of its sides, often as the same user. So the process makes one login
 * at a time, and all its tokens know of a refusal. */
static pthread_mutex_t logging_in = PTHREAD_MUTEX_INITIALIZER;
static json_t *refusals; /* {key of the credentials: {"code", "status", "message", "reason"}} */

struct shared_token *shared_token_new(const json_t *cloud)
{
    struct shared_token *t = tsr_need(calloc(1, sizeof(*t)));
    t->cloud = cloud;
    t->old_at_us = INT64_MAX;
    tsr_assert(pthread_mutex_init(&t->lock, NULL) == 0);
    return t;
}

void shared_token_free(struct shared_token *t)
{
    if (t != NULL) {
        (void)pthread_mutex_destroy(&t->lock);
        json_decref(t->about);
        free(t);
    }
}

json_t *shared_token_about(const struct shared_token *t)
{
    return t->about;
}

bool shared_token_has_ended(struct shared_token *t)
{
    return t != NULL && atomic_load(&t->ended);
}

/* --- one login ------------------------------------------------------------------------------ */

/* A token that the user has brought cannot be prolonged: one made from it ends at the same time. */
static bool has_secret(const json_t *cloud)
{
    enum settings_method method = settings_method(cloud);
    return method == CLOUDS_PASSWORD || method == CLOUDS_CREDENTIAL;
}

/* Any other status may come from a proxy, and says nothing about the credentials. */
static bool is_refusal(int status)
{
    return status == 401 || status == 403;
}

/* The same for all logins of one user with one secret at one service, whatever their scope. */
static void key_of(const json_t *cloud, char out[2 * DIGEST_MAX + 1])
{
    char root[LOGIN_URL];
    uint8_t sum[DIGEST_MAX];
    size_t size = 0;
    login_root(json_str_or(cloud, "auth_url", ""), root, sizeof(root));
    json_auto_t *body = login_body(cloud);
    json_auto_t *who = json_pack("[s,O]", root, json_obj(json_obj(body, "auth"), "identity"));
    char_auto_t *text = who != NULL ? json_text(who, &size) : NULL;
    digest_of(DIGEST_SHA256, text != NULL ? text : "", size, sum);
    hex_encode(sum, digest_size(DIGEST_SHA256), out);
}

/* An early refusal only stops further early logins, because a lockout that somebody else has caused
 * may be over long before the token ends. */
static int run_unless_refused(struct login_way way, enum login_reason reason, struct login *l,
                              struct err *err)
{
    char key[2 * DIGEST_MAX + 1];
    key_of(l->cloud, key);
    const json_t *before = json_obj(refusals, key);
    if (before != NULL &&
        (reason == LOGIN_EARLY || json_int(before, "reason", 0) == LOGIN_NEEDED)) {
        l->status = (int)json_int(before, "status", 0);
        return err_set(err, (int)json_int(before, "code", 0), "%s",
                       json_str_or(before, "message", "the service refused the login"));
    }
    int rv = way.run(way.arg, l, err);
    if (rv == 0) {
        (void)json_object_del(refusals, key);
    } else if (is_refusal(l->status)) {
        json_t *refusal =
            tsr_need(json_pack("{s:i,s:i,s:i}", "code", rv, "status", l->status, "reason", reason));
        (void)json_set_str(refusal, "message", err->msg);
        refusals = refusals != NULL ? refusals : tsr_need(json_object());
        if (json_object_set_new(refusals, key, refusal) != 0) {
            tsr_out_of_memory();
        }
    }
    return rv;
}

/* Both dates are the service's, so the clock of this computer may be wrong. */
static int64_t old_at(const struct login *l, int64_t asked_us)
{
    int64_t issued_us = 0, expires_us = 0;
    bool known = time_parse(json_str_or(l->about, "issued_at", ""), &issued_us) == 0 &&
                 time_parse(json_str_or(l->about, "expires_at", ""), &expires_us) == 0 &&
                 expires_us > issued_us;
    return known && has_secret(l->cloud) ? asked_us + (expires_us - issued_us) / 2 : INT64_MAX;
}

/* Needs `logging_in`. After a failure the old token stays until a service refuses it, so that
 * requests do not each wait for an identity service that is down. */
static void log_in(struct shared_token *t, struct login_way way, enum login_reason reason)
{
    struct login l = {.cloud = t->cloud};
    struct err why = {0};
    int64_t asked_us = clock_running_us();
    int rv = run_unless_refused(way, reason, &l, &why);
    (void)pthread_mutex_lock(&t->lock);
    if (rv == 0 && t->current.text[0] == '\0') {
        t->about = json_incref(l.about);
    }
    if (rv == 0) {
        (void)str_copy(t->current.text, sizeof(t->current.text), l.token);
    }
    t->current.logins++;
    t->old_at_us = rv == 0 ? old_at(&l, asked_us) : INT64_MAX;
    t->failure = why;
    t->failure.code = rv;
    t->status = l.status;
    t->reason = reason;
    (void)pthread_mutex_unlock(&t->lock);
    login_close(&l);
}

int shared_token_begin(struct shared_token *t, struct login_way way, int *status_out,
                       struct err *err)
{
    (void)pthread_mutex_lock(&logging_in);
    if (t->current.text[0] == '\0') {
        log_in(t, way, LOGIN_NEEDED);
    }
    int rv = t->current.text[0] != '\0' ? 0 : err_set(err, t->failure.code, "%s", t->failure.msg);
    *status_out = t->status;
    (void)pthread_mutex_unlock(&logging_in);
    return rv;
}

/* --- requests ------------------------------------------------------------------------------- */

void shared_token_take(struct shared_token *t, struct login_way way, struct token_copy *out)
{
    (void)pthread_mutex_lock(&t->lock);
    bool is_old = clock_running_us() >= t->old_at_us;
    *out = t->current;
    (void)pthread_mutex_unlock(&t->lock);
    if (!is_old) {
        return;
    }
    (void)pthread_mutex_lock(&logging_in);
    if (t->current.logins == out->logins) {
        log_in(t, way, LOGIN_EARLY);
    }
    *out = t->current;
    (void)pthread_mutex_unlock(&logging_in);
}

static int explain(struct shared_token *t, struct err *err)
{
    if (!has_secret(t->cloud)) {
        atomic_store(&t->ended, true);
        return err_set(err, TSR_EUNAUTHORIZED,
                       "the token has expired or is invalid, and only a password or an application "
                       "credential can renew it. " WHAT_HELPS);
    }
    if (is_refusal(t->status)) {
        atomic_store(&t->ended, true);
        return err_set(
            err, TSR_EUNAUTHORIZED,
            "the login has expired, and the service does not accept it again. " WHAT_HELPS);
    }
    return err_set(err, TSR_EUNAVAILABLE, "the login has expired, and cannot be renewed now: %s",
                   t->failure.msg);
}

/* Many threads may meet the 401 at once. The first one logs in, and the others take its result. */
int shared_token_replace(struct shared_token *t, struct login_way way, struct token_copy *copy,
                         struct err *err)
{
    (void)pthread_mutex_lock(&logging_in);
    bool failed_early = t->reason == LOGIN_EARLY && t->failure.code != 0 &&
                        strcmp(t->current.text, copy->text) == 0;
    if (t->current.logins == copy->logins || failed_early) {
        log_in(t, way, LOGIN_NEEDED);
    }
    bool is_newer = t->current.logins != copy->logins &&
                    (t->failure.code == 0 || strcmp(t->current.text, copy->text) != 0);
    int rv = is_newer ? 0 : explain(t, err);
    *copy = t->current;
    (void)pthread_mutex_unlock(&logging_in);
    return rv;
}

int shared_token_give_up(struct shared_token *t, struct err *err)
{
    return has_secret(t->cloud) ? 0 : explain(t, err);
}
