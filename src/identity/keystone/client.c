/* Calls to Keystone, over connections that are kept open, and what they show of its state.
 *
 * That state says whether this host can check tokens, so only the service user's calls count for
 * it. A call with somebody else's token may hang in that user's directory while Keystone works, and
 * may succeed while Keystone refuses the service user. Trouble is logged when it begins and then
 * once a minute. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "identity/keystone/internal.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

enum {
    REPLY_MAX = 1 << 20,
    LARGE_REPLY_MAX = 256 << 20, /* over 600,000 limits; it only ends a reply that has no end */
    TELL_AGAIN_MS = 60000,
    OVERLOAD_SHOWN_MS = 60000,
};

uint64_t keystone_deadline(struct keystone *k)
{
    return loop_now_ms(k->o.loop) + k->o.timeout_ms;
}

/* --- what is known of Keystone itself ------------------------------------------------------- */

void keystone_note(struct keystone *k, bool works, const char *text)
{
    uint64_t now = loop_now_ms(k->o.loop);
    pthread_mutex_lock(&k->lock);
    bool tell = works ? !k->works : k->works || now - k->reported_ms > TELL_AGAIN_MS;
    k->works = works;
    k->refused = k->refused && !works;
    k->noted_ms = now;
    k->forbidden = k->forbidden && !works;
    k->worked_ms = works || k->worked_ms == 0 ? now : k->worked_ms;
    k->failed_probes = works ? 0 : k->failed_probes;
    (void)str_copy(k->trouble, sizeof(k->trouble), works ? "" : text);
    k->reported_ms = tell ? now : k->reported_ms;
    pthread_mutex_unlock(&k->lock);
    if (tell && works) {
        log_info("keystone", "works again");
    } else if (tell) {
        log_warn("keystone", "%s", text);
    }
}

void keystone_note_refusal(struct keystone *k, const char *text)
{
    keystone_note(k, false, text);
    pthread_mutex_lock(&k->lock);
    k->refused = true;
    pthread_mutex_unlock(&k->lock);
}

int keystone_note_failed_check(struct keystone *k, int status)
{
    char text[ERR_MSG_SIZE];
    if (status == 403) {
        pthread_mutex_lock(&k->lock);
        k->forbidden = true;
        pthread_mutex_unlock(&k->lock);
        keystone_note_refusal(k, "Keystone lets the service user check no tokens (HTTP 403): it "
                                 "needs the role service or admin");
    } else {
        (void)snprintf(text, sizeof(text),
                       "Keystone's answer to the check of a token is not understood (HTTP %d)",
                       status);
        keystone_note(k, false, text);
    }
    return TSR_EUNAVAILABLE;
}

bool keystone_works(struct keystone *k, char *text, size_t size)
{
    pthread_mutex_lock(&k->lock);
    bool works = k->works;
    if (k->refused && k->login.reason[0] != '\0') {
        (void)snprintf(text, size, "%s. Keystone says: \"%s\"", k->trouble, k->login.reason);
    } else {
        (void)str_copy(text, size, k->trouble);
    }
    pthread_mutex_unlock(&k->lock);
    return works;
}

void keystone_note_overload(struct keystone *k)
{
    k->overloaded_until_ms = loop_now_ms(k->o.loop) + OVERLOAD_SHOWN_MS;
}

bool keystone_is_overloaded(struct keystone *k, char *text, size_t size)
{
    pthread_mutex_lock(&k->lock);
    bool overloaded = k->works && loop_now_ms(k->o.loop) < k->overloaded_until_ms;
    (void)snprintf(text, size,
                   "requests were refused in the last minute, because more new tokens arrived than "
                   "Keystone could check in time. A check takes %.1f s, and up to %zu run at once",
                   (double)k->pace.answer_ms / 1000, k->pace.window);
    pthread_mutex_unlock(&k->lock);
    return overloaded;
}

static bool is_lost_to_overload(struct keystone *k, const struct keystone_request *q)
{
    pthread_mutex_lock(&k->lock);
    bool overload = keystone_pace_is_overload(&k->pace, q->waited, loop_now_ms(k->o.loop));
    if (overload) {
        keystone_note_overload(k);
    }
    pthread_mutex_unlock(&k->lock);
    return overload;
}

/* A failure that Keystone or the operator must mend, not the client. */
static int unavailable(struct keystone *k, const struct keystone_request *q, struct err *err,
                       const char *text)
{
    if (q->token == NULL && !q->aside && !atomic_load(&k->stopping)) {
        keystone_note(k, false, text);
    }
    return err_set(err, TSR_EUNAVAILABLE, "%s", text);
}

/* --- one exchange --------------------------------------------------------------------------- */

static struct http_client_session *session_take(struct keystone *k)
{
    struct http_client_session *session = NULL;
    pthread_mutex_lock(&k->lock);
    if (k->session_count > 0) {
        session = k->sessions[--k->session_count];
    }
    pthread_mutex_unlock(&k->lock);
    return session != NULL ? session : http_client_session_new();
}

static void session_give(struct keystone *k, struct http_client_session *session)
{
    pthread_mutex_lock(&k->lock);
    bool kept = session != NULL && k->session_count < KEYSTONE_SESSIONS_MAX;
    if (kept) {
        k->sessions[k->session_count++] = session;
    }
    pthread_mutex_unlock(&k->lock);
    if (!kept) {
        http_client_session_free(session);
    }
}

static bool stopping(void *arg)
{
    struct keystone *k = arg;
    return atomic_load(&k->stopping);
}

static int exchange(struct keystone *k, const struct keystone_request *q, const char *token,
                    struct http_client_reply *reply, struct err *err)
{
    char url[KEYSTONE_URL_MAX + KEYSTONE_PATH_MAX], auth[TOKEN_TEXT_MAX + 32],
        subject[TOKEN_TEXT_MAX + 32];
    const char *headers[4] = {"Accept: application/json", "OpenStack-Identity-Access-Rules: 1"};
    size_t count = 2, size = 0;
    uint64_t now = loop_now_ms(k->o.loop);
    *reply = (struct http_client_reply){0};
    if (now >= q->deadline_ms) {
        return err_set(err, TSR_ETIMEOUT, "no answer in time");
    }
    (void)snprintf(url, sizeof(url), "%s%s", k->base, q->path);
    if (token != NULL && token[0] != '\0') {
        (void)snprintf(auth, sizeof(auth), "X-Auth-Token: %s", token);
        headers[count++] = auth;
    }
    if (q->subject != NULL || q->own_subject) {
        (void)snprintf(subject, sizeof(subject), "X-Subject-Token: %s",
                       q->own_subject ? token : q->subject);
        headers[count++] = subject;
    }
    char_auto_t *body = q->body != NULL ? json_text(q->body, &size) : NULL;
    struct http_client_request request = {
        .session = session_take(k),
        .method = q->method,
        .url = url,
        .headers = headers,
        .header_count = count,
        .body = body,
        .body_size = size,
        .content_type = body != NULL ? "application/json" : NULL,
        .stop = stopping,
        .arg = k,
        .ca_file = k->o.ca_file[0] != '\0' ? k->o.ca_file : NULL,
        .proxy = k->o.proxy,
        .connect_timeout_ms = q->deadline_ms - now,
        .timeout_ms = q->deadline_ms - now,
        .reply_max = q->large ? LARGE_REPLY_MAX : REPLY_MAX,
    };
    int rv = http_client_call(&request, reply, err);
    session_give(k, request.session);
    if (body != NULL) {
        explicit_bzero(body, size);
    }
    return rv;
}

/* --- calls ---------------------------------------------------------------------------------- */

/* Keystone repeats the token that it was asked about. A cache that ignores our Cache-Control may
 * answer with what Keystone has said of another one. A POST is a login, which names a new token. */
static bool is_about_other_token(const struct keystone_request *q, const char *token,
                                 const struct http_client_reply *reply)
{
    const char *subject = q->own_subject ? token : q->subject;
    if (subject == NULL || strcmp(q->method, "POST") == 0) {
        return false;
    }
    size_t room = reply->headers.size + 1;
    char_auto_t *named = tsr_need(calloc(1, room));
    bool other =
        http_client_header(reply, "X-Subject-Token", named, room) && strcmp(named, subject) != 0;
    explicit_bzero(named, room);
    return other;
}

static int call_once(struct keystone *k, const struct keystone_request *q, const char *token,
                     struct http_client_reply *reply, struct err *err)
{
    struct err why = {0};
    char text[ERR_MSG_SIZE];
    int rv = exchange(k, q, token, reply, &why);
    if (rv == TSR_ETIMEOUT && q->for_client && is_lost_to_overload(k, q)) {
        return err_set(err, TSR_EUNAVAILABLE, "Keystone is overloaded");
    }
    if (rv != 0) {
        (void)snprintf(text, sizeof(text), "Keystone cannot be reached: %.180s", why.msg);
        return unavailable(k, q, err, text);
    }
    if (reply->status >= 500) {
        (void)snprintf(text, sizeof(text), "Keystone answers HTTP %d", reply->status);
        http_client_reply_free(reply);
        return unavailable(k, q, err, text);
    }
    if (is_about_other_token(q, token, reply)) {
        http_client_reply_free(reply);
        return unavailable(k, q, err,
                           "the answer to the check of a token is about another token: a proxy "
                           "between this host and Keystone must not cache its replies");
    }
    return 0;
}

int keystone_call(struct keystone *k, const struct keystone_request *request,
                  struct http_client_reply *reply, struct err *err)
{
    char token[TOKEN_TEXT_MAX + 1];
    struct err unused;
    err = err != NULL ? err : &unused;
    if (request->token != NULL) {
        return call_once(k, request, request->token, reply, err);
    }
    for (unsigned attempt = 0; attempt < 2; attempt++) {
        int rv = keystone_login_token(k, request, token, err);
        if (rv != 0) {
            return rv;
        }
        rv = call_once(k, request, token, reply, err);
        bool stale = rv == 0 && reply->status == 401;
        if (stale && attempt == 0) { /* try once more with a new one */
            keystone_login_drop(k, token);
        }
        explicit_bzero(token, sizeof(token));
        if (!stale) {
            return rv;
        }
        http_client_reply_free(reply);
    }
    return unavailable(k, request, err, "Keystone refuses the service user's new token");
}

int keystone_check_own_token(struct keystone *k, bool for_client, uint64_t deadline_ms)
{
    struct http_client_reply reply;
    struct keystone_request q = {.method = "GET",
                                 .path = "/auth/tokens?nocatalog",
                                 .own_subject = true,
                                 .for_client = for_client,
                                 .deadline_ms = deadline_ms};
    int rv = keystone_call(k, &q, &reply, NULL);
    if (rv != 0) {
        return rv;
    }
    int status = reply.status;
    http_client_reply_free(&reply);
    pthread_mutex_lock(&k->lock);
    k->own_check_fails = status == 403;
    pthread_mutex_unlock(&k->lock);
    return status == 200 || status == 404 ? 0 : keystone_note_failed_check(k, status);
}

void keystone_client_free(struct keystone *k)
{
    while (k->session_count > 0) {
        http_client_session_free(k->sessions[--k->session_count]);
    }
}
