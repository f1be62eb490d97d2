/* Tokens of an external Keystone: remembering answers, and asking.
 *
 * A check needs at most three look-ups, each of one token: the user's token; if that is refused and
 * the request carries a service's token, that one; and if the service has the role service, the
 * user's token again, with permission to have ended. A look-up is called a flight. One flight
 * serves all checks that wait for the same answer, on a thread of the pool. When it lands, its
 * answer is remembered, and all waiting checks are decided again under the same lock, which may put
 * them on another flight. Failures are not remembered, so the next check asks again.
 *
 * Flights queue for the threads, and pace.c says which one is next. A check waits for a flight for
 * one time-out at most, and a flight leaves the queue with the last check that waits for it. */
#include "tessera/identity/keystone.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "identity/keystone/internal.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/metric.h"
#include "tessera/base/str.h"
#include "tessera/http/date.h"
#include "tessera/identity/grant.h"

enum lookup { LOOKUP_NONE, LOOKUP_USER, LOOKUP_SERVICE, LOOKUP_EXPIRED };
enum { LOOKUPS_MAX = 3 };

struct keystone_flight {
    struct work work;
    struct keystone *k;
    uint8_t digest[32];
    bool expired; /* also accept it after its end */
    bool revoked; /* since it began; under the lock */
    struct keystone_turn turn;
    struct list waiters;
    char token[];
};

/* --- life ----------------------------------------------------------------------------------- */

static int set_base(struct keystone *k, struct err *err)
{
    struct http_client_url url;
    size_t size = strlen(k->o.url);
    while (size > 0 && k->o.url[size - 1] == '/') {
        size--;
    }
    if (size >= 3 && memcmp(k->o.url + size - 3, "/v3", 3) == 0) {
        size -= 3;
    }
    int n = snprintf(k->base, sizeof(k->base), "%.*s/v3", (int)size, k->o.url);
    if (http_client_url_parse(k->o.url, &url) != 0 || url.has_user || n < 0 ||
        (size_t)n >= sizeof(k->base) ||
        (strcmp(url.scheme, "http") != 0 && strcmp(url.scheme, "https") != 0) ||
        strpbrk(k->o.url, "?#") != NULL) {
        return err_set(err, TSR_EINVAL, "keystone_url is not an http or https URL");
    }
    return 0;
}

int keystone_new(const struct keystone_options *options, struct keystone **out, struct err *err)
{
    struct keystone *k = calloc(1, sizeof(*k));
    if (k == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    k->o = *options;
    keystone_set_allow_expired(k, options->allow_expired_ms);
    k->works = true;
    atomic_init(&k->stopping, false);
    int rv = set_base(k, err);
    if (rv == 0) {
        rv = keystone_secret_readable(keystone_secret_file(k), err);
    }
    if (rv != 0) {
        free(k);
        return rv;
    }
    pthread_mutex_init(&k->lock, NULL);
    pthread_mutex_init(&k->login_lock, NULL);
    keystone_cache_init(&k->known);
    map_init(&k->flights);
    list_init(&k->relays);
    size_t threads = options->threads != 0 ? options->threads : KEYSTONE_WAITING_MAX;
    keystone_pace_init(&k->pace, options->timeout_ms, threads);
    *out = k;
    return 0;
}

void keystone_set_allow_expired(struct keystone *k, uint64_t allow_expired_ms)
{
    atomic_store(&k->allow_expired_ms, allow_expired_ms);
}

void keystone_stop(struct keystone *k)
{
    if (k != NULL) {
        atomic_store(&k->stopping, true);
    }
}

void keystone_free(struct keystone *k)
{
    if (k == NULL) {
        return;
    }
    if (k->o.free_pool != NULL) {
        k->o.free_pool(k->o.relay_pool);
        k->o.free_pool(k->o.duty_pool);
    }
    tsr_assert(k->flights.count == 0);
    map_free(&k->flights);
    keystone_cache_free(&k->known);
    keystone_client_free(k);
    keystone_watch_free(&k->watch);
    pthread_mutex_destroy(&k->login_lock);
    pthread_mutex_destroy(&k->lock);
    explicit_bzero(k, sizeof(*k));
    free(k);
}

/* --- deciding ------------------------------------------------------------------------------- */

static void digest_token(const char *token, bool expired, uint8_t out[32])
{
    size_t size = strlen(token);
    digest_of(DIGEST_SHA256, token, size, out);
    if (expired) {
        uint8_t mixed[33];
        memcpy(mixed, out, 32);
        mixed[32] = 'x';
        digest_of(DIGEST_SHA256, mixed, sizeof(mixed), out);
    }
}

/* An answer that came while @c waited holds for it, even if it is not kept for later requests. */
static const struct known_token *find(const struct keystone_check *c, const char *token,
                                      bool expired)
{
    struct keystone *k = c->keystone;
    uint8_t digest[32];
    digest_token(token, expired, digest);
    const struct known_token *known = keystone_cache_get(&k->known, digest);
    if (known == NULL || known->serial > c->serial) {
        return known;
    }
    bool kept = loop_now_ms(k->o.loop) < known->until_ms &&
                (!known->good || loop_wall_us(k->o.loop) < known->until_us);
    return kept ? known : NULL;
}

static bool is_service(const struct known_token *token)
{
    return token->good && (token->caller.roles & ROLE_SERVICE) != 0;
}

/* Copies the other roles, because the remembered token may be deleted before the request ends. */
static int take_caller(struct keystone_check *c, const struct known_token *token, bool service)
{
    c->caller = token->caller;
    c->caller.with_service = service && c->asks_service;
    if (token->other_roles != NULL) {
        c->caller.other_roles = c->other_roles = strdup(token->other_roles);
        return c->other_roles != NULL ? 0 : TSR_ENOMEM;
    }
    return 0;
}

/* Decides from remembered answers: 0, TSR_EUNAUTHORIZED, or TSR_EAGAIN with the next look-up. Under
 * the lock. */
static int decide(struct keystone_check *c, enum lookup *need)
{
    const struct known_token *user = find(c, c->token, false), *service = NULL, *expired = NULL;
    *need = LOOKUP_USER;
    if (user == NULL) {
        return TSR_EAGAIN;
    }
    bool alone = user->good && access_rules_allow(&user->rules, "image", c->method, c->path);
    if (alone && (!c->asks_service || c->service_token == NULL)) {
        return take_caller(c, user, false);
    }
    if (c->service_token == NULL) {
        return TSR_EUNAUTHORIZED;
    }
    *need = LOOKUP_SERVICE;
    service = find(c, c->service_token, false);
    if (service == NULL) {
        return TSR_EAGAIN;
    }
    if (!is_service(service)) {
        return alone ? take_caller(c, user, false) : TSR_EUNAUTHORIZED;
    }
    if (user->good) { /* access rules limit users, not the services that act for them */
        return take_caller(c, user, true);
    }
    *need = LOOKUP_EXPIRED;
    expired = find(c, c->token, true);
    if (expired == NULL) {
        return TSR_EAGAIN;
    }
    if (!expired->good) {
        return TSR_EUNAUTHORIZED;
    }
    return take_caller(c, expired, true);
}

/* --- flights -------------------------------------------------------------------------------- */

static void flight_run(struct work *work);

/* Under the lock. */
void keystone_start_flights(struct keystone *k)
{
    struct keystone_turn *turn;
    while ((turn = keystone_pace_next(&k->pace, loop_now_ms(k->o.loop))) != NULL) {
        pool_submit(k->o.pool, &container_of(turn, struct keystone_flight, turn)->work);
    }
}

static bool is_queued(const struct keystone_flight *f)
{
    return !list_empty(&f->turn.link);
}

static void flight_free(struct keystone_flight *f)
{
    explicit_bzero(f->token, strlen(f->token));
    free(f);
}

/* Joins the flight that looks @need up, or starts one. 0, TSR_EBUSY or TSR_ENOMEM. Under the
 * lock. */
static int board(struct keystone *k, struct keystone_check *c, enum lookup need)
{
    const char *token = need == LOOKUP_SERVICE ? c->service_token : c->token;
    uint8_t digest[32];
    digest_token(token, need == LOOKUP_EXPIRED, digest);
    struct keystone_flight *f = map_get(&k->flights, digest, sizeof(digest));
    if (atomic_load(&k->stopping)) {
        return TSR_EBUSY;
    }
    if (k->waiting >= KEYSTONE_WAITING_MAX) {
        keystone_note_overload(k);
        return TSR_EBUSY;
    }
    if (f == NULL) {
        size_t size = strlen(token) + 1;
        f = calloc(1, sizeof(*f) + size);
        if (f == NULL || map_put(&k->flights, digest, sizeof(digest), f) != 0) {
            free(f);
            return TSR_ENOMEM;
        }
        f->k = k;
        f->expired = need == LOOKUP_EXPIRED;
        f->work.run = flight_run;
        memcpy(f->digest, digest, sizeof(digest));
        memcpy(f->token, token, size);
        list_init(&f->waiters);
        keystone_pace_add(&k->pace, &f->turn, loop_now_ms(k->o.loop));
    }
    c->deadline_ms = keystone_deadline(k);
    if (is_queued(f)) {
        f->turn.deadline_ms = c->deadline_ms;
    }
    list_push(&f->waiters, &c->link);
    c->flight = f;
    c->lookups++;
    k->waiting++;
    keystone_start_flights(k);
    return 0;
}

/* Keystone's time at the latest, or 0. A Date is rounded down to the second. */
static int64_t time_of(const struct http_client_reply *reply)
{
    char text[64];
    int64_t seconds = 0;
    bool dated =
        http_client_header(reply, "Date", text, sizeof(text)) && http_date_parse(text, &seconds);
    return dated ? (seconds + 1) * 1000000 : 0;
}

/* This host's clock may be wrong. So if Keystone has checked the token's end itself, the token is
 * good, and it is remembered only until it ends by either clock. @keystone_us: 0 if unknown. */
static void take_verdict(const struct keystone_flight *f, bool valid, int64_t keystone_us,
                         struct known_token *out)
{
    struct keystone *k = f->k;
    bool end_checked = !f->expired && !keystone_is_grant(f->token);
    int64_t now_us = loop_wall_us(k->o.loop);
    if (end_checked && keystone_us > now_us) {
        now_us = keystone_us;
    }
    int64_t window_us = f->expired ? (int64_t)atomic_load(&k->allow_expired_ms) * 1000 : 0;
    out->until_us = out->caller.expires_us + window_us;
    uint64_t left_ms = out->until_us > now_us ? (uint64_t)(out->until_us - now_us) / 1000 : 0;
    out->good = valid && (end_checked || left_ms > 0);
    uint64_t keep_ms = out->good ? left_ms : KEYSTONE_BAD_MS;
    out->until_ms = loop_now_ms(k->o.loop) + (keep_ms < k->o.cache_ms ? keep_ms : k->o.cache_ms);
    keystone_note(k, true, "");
}

/* Keystone answers 403 if the service user may not check tokens, but also for the token of a trust
 * whose trustor is disabled or has lost its roles. Every valid token may check itself. So the token
 * is at fault if it cannot do that, while the service user's own token can. */
static bool is_dead_token(const struct keystone_flight *f)
{
    struct http_client_reply reply;
    struct keystone_request q = {.method = "GET",
                                 .path = "/auth/tokens?nocatalog",
                                 .token = f->token,
                                 .own_subject = true,
                                 .deadline_ms = f->turn.deadline_ms};
    if (keystone_call(f->k, &q, &reply, NULL) != 0) {
        return false;
    }
    bool refused = reply.status == 401 || reply.status == 403 || reply.status == 404;
    http_client_reply_free(&reply);
    return refused && keystone_check_own_token(f->k, true, f->turn.deadline_ms) == 0;
}

/* Turns Keystone's answer into a token to remember. 0 or TSR_EUNAVAILABLE. */
static int read_answer(struct keystone *k, const struct keystone_flight *f,
                       const struct http_client_reply *reply, struct known_token *out)
{
    struct err err = {0};
    if (reply->status == 200) {
        int rv = keystone_token_parse(reply->body.data, reply->body.size, &out->caller,
                                      &out->other_roles, &out->rules, &err);
        if (rv != 0) {
            keystone_note(k, false, err.msg);
            return TSR_EUNAVAILABLE;
        }
    }
    if (reply->status == 403 && is_dead_token(f)) {
        take_verdict(f, false, 0, out);
        return 0;
    }
    if (reply->status != 200 && reply->status != 404) {
        return keystone_note_failed_check(k, reply->status);
    }
    take_verdict(f, reply->status == 200, time_of(reply), out);
    return 0;
}

static int ask_token(const struct keystone_flight *f, struct known_token *out)
{
    struct http_client_reply reply;
    struct keystone_request q = {
        .method = "GET",
        .path = f->expired ? "/auth/tokens?nocatalog&allow_expired=1" : "/auth/tokens?nocatalog",
        .subject = f->token,
        .for_client = true,
        .waited = f->turn.waited,
        .deadline_ms = f->turn.deadline_ms,
    };
    int rv = keystone_call(f->k, &q, &reply, NULL);
    if (rv == 0) {
        rv = read_answer(f->k, f, &reply, out);
        http_client_reply_free(&reply);
    }
    return rv;
}

static int ask_grant(const struct keystone_flight *f, struct known_token *out)
{
    int rv = keystone_grant_ask(f->k, f->token, f->turn.deadline_ms, out);
    if (rv == TSR_EUNAVAILABLE) {
        return rv;
    }
    take_verdict(f, rv == 0, 0, out);
    return 0;
}

/* NULL with *status: there is nothing to remember. */
static struct known_token *ask(struct keystone_flight *f, int *status)
{
    metric_add(METRIC_keystone_lookups_total, 1);
    struct known_token *token = calloc(1, sizeof(*token));
    *status = TSR_ENOMEM;
    if (token != NULL) {
        memcpy(token->digest, f->digest, sizeof(token->digest));
        *status = keystone_is_grant(f->token) ? ask_grant(f, token) : ask_token(f, token);
    }
    if (*status != 0) {
        metric_add(METRIC_keystone_failed_total, 1);
        keystone_cache_token_free(token);
        return NULL;
    }
    return token;
}

static void check_return(struct task *task)
{
    struct keystone_check *c = container_of(task, struct keystone_check, task);
    timer_stop(&c->timer);
    c->cb(c, c->status);
}

static void check_done(struct keystone_check *c, int status)
{
    c->status = status;
    c->task.run = check_return;
    loop_post(c->loop, &c->task);
}

/* Under the lock. */
static void leave_flight(struct keystone *k, struct keystone_check *c)
{
    list_remove(&c->link);
    c->flight = NULL;
    k->waiting--;
}

/* The answer is there. Decides the check, or puts it on the next flight. Under the lock. */
static void land(struct keystone *k, struct keystone_check *c, int status)
{
    enum lookup need = LOOKUP_NONE;
    leave_flight(k, c);
    if (status == 0) {
        status = decide(c, &need);
    }
    if (status == TSR_EAGAIN) {
        status = c->lookups < LOOKUPS_MAX ? board(k, c, need) : TSR_EUNAVAILABLE;
        if (status == 0) {
            return;
        }
    }
    check_done(c, status);
}

static void flight_run(struct work *work)
{
    struct keystone_flight *f = container_of(work, struct keystone_flight, work);
    struct keystone *k = f->k;
    int status = 0;
    struct known_token *token = ask(f, &status);
    pthread_mutex_lock(&k->lock);
    (void)map_del(&k->flights, f->digest, sizeof(f->digest));
    keystone_pace_ended(&k->pace, &f->turn, token != NULL, loop_now_ms(k->o.loop));
    if (token != NULL) {
        token->good = token->good && !f->revoked;
        keystone_cache_put(&k->known, token);
    }
    keystone_start_flights(k);
    struct list *node;
    while ((node = list_pop(&f->waiters)) != NULL) {
        land(k, container_of(node, struct keystone_check, link), status);
    }
    pthread_mutex_unlock(&k->lock);
    flight_free(f);
}

void keystone_forget(struct keystone *k, const char *token, bool is_revoked)
{
    pthread_mutex_lock(&k->lock);
    for (int expired = 0; expired <= 1; expired++) {
        uint8_t digest[32];
        digest_token(token, expired != 0, digest);
        keystone_cache_drop(&k->known, digest);
        struct keystone_flight *f = map_get(&k->flights, digest, sizeof(digest));
        if (f != NULL && is_revoked) {
            f->revoked = true;
        }
    }
    pthread_mutex_unlock(&k->lock);
}

/* The check has waited for one time-out. Under the lock. */
static void give_up(struct keystone *k, struct keystone_check *c)
{
    struct keystone_flight *f = c->flight;
    bool overload = keystone_pace_has_answered_lately(&k->pace, loop_now_ms(k->o.loop));
    if (overload) {
        keystone_note_overload(k);
    }
    leave_flight(k, c);
    if (is_queued(f) && list_empty(&f->waiters)) {
        list_remove(&f->turn.link);
        (void)map_del(&k->flights, f->digest, sizeof(f->digest));
        flight_free(f);
    }
    check_done(c, overload ? TSR_EBUSY : TSR_EUNAVAILABLE);
}

/* A call that ends with the check's deadline is left to report its own time-out. */
static void on_deadline(struct timer *timer)
{
    struct keystone_check *c = container_of(timer, struct keystone_check, timer);
    struct keystone *k = c->keystone;
    pthread_mutex_lock(&k->lock);
    uint64_t now_ms = loop_now_ms(k->o.loop);
    const struct keystone_flight *f = c->flight;
    if (f != NULL && now_ms < c->deadline_ms) {
        timer_start(timer, c->deadline_ms - now_ms);
    } else if (f != NULL && (is_queued(f) || f->turn.deadline_ms > c->deadline_ms)) {
        give_up(k, c);
    } else if (f != NULL) {
        timer_start(timer, k->o.timeout_ms); /* it may yet land, and board another flight */
    }
    pthread_mutex_unlock(&k->lock);
}

static int check_start(struct keystone *k, struct keystone_check *check, bool is_grant)
{
    enum lookup need = LOOKUP_NONE;
    memset(&check->caller, 0, sizeof(check->caller));
    check->keystone = k;
    check->lookups = 0;
    check->other_roles = NULL;
    list_init(&check->link);
    timer_init(&check->timer, check->loop, on_deadline);
    if (!is_grant && !keystone_token_text_ok(check->token)) {
        return TSR_EUNAUTHORIZED; /* Keystone cannot have made such a token */
    }
    if (check->service_token != NULL && !keystone_token_text_ok(check->service_token)) {
        check->service_token = NULL;
    }
    pthread_mutex_lock(&k->lock);
    check->serial = k->known.last_serial;
    int status = decide(check, &need);
    if (status == TSR_EAGAIN) {
        status = board(k, check, need);
        status = status == 0 ? TSR_EAGAIN : status;
    }
    pthread_mutex_unlock(&k->lock);
    if (status == TSR_EAGAIN) {
        timer_start(&check->timer, k->o.timeout_ms);
    }
    return status;
}

int keystone_check(struct keystone *k, struct keystone_check *check)
{
    return check_start(k, check, false);
}

int keystone_check_grant(struct keystone *k, struct keystone_check *check)
{
    return check_start(k, check, keystone_is_grant(check->token));
}
