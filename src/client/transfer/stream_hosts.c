#include "client/transfer/stream_hosts.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/transfer/abandoned.h"
#include "client/transfer/send_limit.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/model/reason.h"

enum { CONNECT_MS = 5000, RENEW_MS = 8000, ASK_MS = 35000 };
enum { SENT_MS = 20000 }; /* a host that confirms nothing for so long is gone */
enum { NAP_MS = 20, PAUSE_MS = 500, GRANT_BYTES = 32 };

struct line {
    struct stream_hosts *hosts;
    struct http_client_session *sessions[SOURCES_MAX]; /* by host; NULL: none yet */
    struct link_meter link;
    /* Of the attempt under way: */
    unsigned host, freezes;
    /* Under the lock, while its call gets through to no host: */
    int trouble;
    char why[300];
};

struct stream_hosts {
    const struct stream *s;
    char grant[32 + 2 * GRANT_BYTES]; /* as a header */
    struct line lines[SENDER_LINES];
    atomic_uint current;
    atomic_uint freezes[SOURCES_MAX]; /* how often a host was silent while another one answered */
    atomic_bool stops;

    pthread_mutex_t search_lock; /* one line at a time looks for what a killed run has left */
    bool has_searched;           /* and found nothing */

    pthread_mutex_t lock; /* for the rest */
    struct link_meter link;
    struct send_limit limit;
    unsigned sending; /* pieces */
};

/* One call, which may take many attempts. */
struct request {
    const struct sender_call *call;
    bool logs_in; /* the others have the grant alone, so they outlast the login */
    uint64_t timeout_ms;
    json_t *answer;
    bool was_cut; /* in the last round, a proxy has ended it because it took too long */
};

/* --- one attempt ---------------------------------------------------------------------------- */

static bool is_stopped(void *arg)
{
    struct stream_hosts *h = arg;
    return atomic_load(&h->stops);
}

static bool is_lost(void *arg)
{
    struct line *l = arg;
    return is_stopped(l->hosts) || atomic_load(&l->hosts->freezes[l->host]) != l->freezes;
}

static bool is_lost_or_interrupted(void *arg)
{
    return is_lost(arg) || interrupt_came();
}

static void measure(void *arg, int64_t sent, int64_t total, int64_t received, int64_t receive_total)
{
    struct line *l = arg;
    (void)total;
    (void)received;
    (void)receive_total;
    if (sent > 0) {
        link_meter_read(&l->link, http_client_session_socket(l->sessions[l->host]));
    }
    if (link_meter_knows(&l->link)) {
        pthread_mutex_lock(&l->hosts->lock);
        l->hosts->link = l->link;
        pthread_mutex_unlock(&l->hosts->lock);
    }
}

static int attempt(struct line *l, const struct request *r, json_t **answer_out)
{
    const struct stream *s = l->hosts->s;
    const struct sender_call *call = r->call;
    const char *host = s->hosts.all[l->host].url;
    const char *headers[] = {l->hosts->grant, call->headers[0], call->headers[1]};
    struct connection granted = {
        .socket = s->conn->socket, .ca_file = s->conn->ca_file, .cloud = s->conn->cloud};
    struct http_client_reply reply = {0};
    struct err err = {0};
    char url[SOURCE_URL + 256];
    (void)snprintf(url, sizeof(url), "%s/v1/images/%.64s/stream%s", host, s->image, call->rest);
    if (l->sessions[l->host] == NULL) {
        l->sessions[l->host] = tsr_need(http_client_session_new());
    }
    struct http_client_request request = {.session = l->sessions[l->host],
                                          .method = call->method,
                                          .url = url,
                                          .headers = headers,
                                          .header_count = 1 + call->header_count,
                                          .stop = r->logs_in ? is_lost_or_interrupted : is_lost,
                                          .arg = l,
                                          .connect_timeout_ms = CONNECT_MS,
                                          .timeout_ms = r->timeout_ms,
                                          .send_timeout_ms = SENT_MS};
    if (call->size > 0) {
        request.content_type = "application/octet-stream";
        request.body = call->body;
        request.body_size = call->size;
        request.progress = measure;
    }
    l->freezes = atomic_load(&l->hosts->freezes[l->host]);
    link_meter_restart(&l->link);
    int rv = connection_transfer_at(r->logs_in ? s->conn : &granted, host, &request, &reply, &err);
    if (rv != 0) {
        *answer_out = json_pack("{s:{s:s}}", "error", "message", err.msg);
        return rv;
    }
    *answer_out = reply.body.size > 0 ? json_parse(reply.body.data, reply.body.size) : NULL;
    rv = reply.status;
    http_client_reply_free(&reply);
    return rv;
}

/* --- one round over the hosts --------------------------------------------------------------- */

/* No host did what was asked, and asking again may help. */
static bool is_trouble(int status)
{
    return status < 0 || status >= 500 || retry_is_busy(status);
}

/* The calls that still wait at a host that has frozen follow this one. */
static void note_answered(struct line *l, unsigned first, bool first_was_silent)
{
    atomic_store(&l->hosts->current, l->host);
    if (first_was_silent) {
        atomic_fetch_add(&l->hosts->freezes[first], 1);
    }
}

/* If all fail, an answer counts for more than silence. A host's own address may be hidden from this
 * client, so only the silence of the user's address explains anything. */
static int ask_each(struct line *l, struct request *r)
{
    unsigned count = (unsigned)l->hosts->s->hosts.count, first = atomic_load(&l->hosts->current);
    int result = TSR_ECANCELED;
    bool first_was_silent = false;
    r->was_cut = false;
    for (unsigned i = 0; i < count && is_trouble(result) && !is_stopped(l->hosts); i++) {
        json_auto_t *answer = NULL;
        l->host = (first + i) % count;
        int status = attempt(l, r, &answer);
        first_was_silent = first_was_silent || (i == 0 && status == TSR_ETIMEOUT);
        r->was_cut = r->was_cut || retry_is_timeout(status);
        if (!is_trouble(status)) {
            note_answered(l, first, first_was_silent);
        }
        if (status > 0 || (result < 0 && l->host == 0)) {
            result = status;
            json_decref(r->answer);
            r->answer = json_incref(answer);
        }
    }
    return result;
}

/* A killed run of the same command may still have the quota or the room that this one needs. */
static int ask_with_room(struct line *l, struct request *r)
{
    struct stream_hosts *h = l->hosts;
    int status = ask_each(l, r);
    if (status != 413 || reason_of_reply(status, r->answer) == REASON_NONE ||
        r->call->kind != SENDER_PIECE) {
        return status;
    }
    struct connection conn = *h->s->conn;
    conn.session = NULL;
    conn.look = is_stopped;
    conn.look_arg = h;
    (void)str_copy(conn.base, sizeof(conn.base), stream_hosts_current(h));
    pthread_mutex_lock(&h->search_lock);
    h->has_searched = h->has_searched || !abandoned_cancel(&conn, h->s->fields, h->s->image);
    pthread_mutex_unlock(&h->search_lock);
    return ask_each(l, r);
}

/* --- pieces behind an impatient proxy ------------------------------------------------------- */

static bool take_turn(struct stream_hosts *h, unsigned *allowed_out)
{
    pthread_mutex_lock(&h->lock);
    *allowed_out = send_limit_now(&h->limit, 0);
    bool may = h->sending < *allowed_out;
    h->sending += may;
    pthread_mutex_unlock(&h->lock);
    return may;
}

/* Sends as many pieces at once as send_limit.h allows. *@hopeless_out: even one is cut off. */
static int send_in_turn(struct line *l, struct request *r, bool *hopeless_out)
{
    struct stream_hosts *h = l->hosts;
    unsigned allowed;
    while (!take_turn(h, &allowed)) {
        retry_pause(NAP_MS);
    }
    int status = ask_with_room(l, r);
    pthread_mutex_lock(&h->lock);
    h->sending--;
    h->limit.passed += status == 200;
    if (r->was_cut && is_trouble(status)) {
        (void)send_limit_cut(&h->limit);
        *hopeless_out = allowed == 1 && retry_is_timeout(status);
    }
    pthread_mutex_unlock(&h->lock);
    return status;
}

/* --- calls ---------------------------------------------------------------------------------- */

static void note_trouble(struct line *l, int status, const json_t *answer)
{
    const char *why = status != 0 ? connection_trouble(l->hosts->s->conn, status, answer) : "";
    pthread_mutex_lock(&l->hosts->lock);
    l->trouble = status;
    if (status > 0 && json_obj(answer, "error") == NULL) {
        (void)snprintf(l->why, sizeof(l->why), "HTTP %d", status);
    } else {
        (void)str_copy(l->why, sizeof(l->why), why);
    }
    pthread_mutex_unlock(&l->hosts->lock);
}

/* One failed round is no trouble yet, since a host also answers 503 if two calls have crossed. */
static int insist(struct stream_hosts *h, struct request *r, json_t **answer_out)
{
    struct line *l = &h->lines[r->call->line];
    bool hopeless = r->call->kind == SENDER_RENEWAL;
    int status;
    for (unsigned round = 0;; round++) {
        status = r->call->size > 0 ? send_in_turn(l, r, &hopeless) : ask_with_room(l, r);
        if (!is_trouble(status) || hopeless || is_stopped(h)) {
            break;
        }
        if (round > 0) {
            note_trouble(l, status, r->answer);
        }
        for (unsigned ms = 0; ms < (round > 0 ? PAUSE_MS : NAP_MS) && !is_stopped(h);
             ms += NAP_MS) {
            retry_pause(NAP_MS);
        }
    }
    note_trouble(l, 0, NULL);
    *answer_out = r->answer;
    return status;
}

int stream_hosts_call(struct stream_hosts *h, const struct sender_call *call, json_t **answer_out)
{
    static const uint64_t timeouts_ms[] = {
        [SENDER_PIECE] = 0, [SENDER_RENEWAL] = RENEW_MS, [SENDER_SEAL] = ASK_MS};
    return insist(h, &(struct request){.call = call, .timeout_ms = timeouts_ms[call->kind]},
                  answer_out);
}

int stream_hosts_announce(struct stream_hosts *h, const struct sender_call *call,
                          json_t **answer_out)
{
    struct sender_call announcement = {.kind = SENDER_PIECE, .line = call->line, .method = "POST"};
    (void)snprintf(announcement.rest, sizeof(announcement.rest), "/renew?piece=%u&size=%zu",
                   call->number, call->plain_size);
    return insist(h, &(struct request){.call = &announcement, .timeout_ms = ASK_MS}, answer_out);
}

/* The 503 of a proxy may only mean that it has no server for this path. */
int stream_hosts_begin(struct stream_hosts *h, json_t **answer_out)
{
    struct sender_call call = {.kind = SENDER_PIECE,
                               .method = "POST",
                               .rest = "?attended=true&chunk_digests=true",
                               .header_count = h->s->size >= 0};
    struct request r = {.call = &call, .logs_in = true, .timeout_ms = ASK_MS};
    struct retry retry = retry_begin(RETRY_UPLOAD_START);
    int status;
    (void)snprintf(call.headers[0], sizeof(call.headers[0]), "X-OpenStack-Image-Size: %lld",
                   (long long)h->s->size);
    do {
        status = ask_with_room(&h->lines[0], &r);
    } while (json_obj(r.answer, "error") != NULL && !interrupt_came() &&
             retry_again(&retry, status));
    *answer_out = r.answer;
    return status;
}

void stream_hosts_stop(struct stream_hosts *h)
{
    atomic_store(&h->stops, true);
}

void stream_hosts_cancel(struct stream_hosts *h)
{
    struct request r = {.call = &(struct sender_call){.method = "DELETE"}, .timeout_ms = RENEW_MS};
    atomic_store(&h->stops, false);
    if (ask_each(&h->lines[0], &r) == 503) { /* it may have crossed the last renewal */
        (void)ask_each(&h->lines[0], &r);
    }
    json_decref(r.answer);
}

/* --- what the calls have shown -------------------------------------------------------------- */

const char *stream_hosts_current(struct stream_hosts *h)
{
    return h->s->hosts.all[atomic_load(&h->current)].url;
}

struct link_meter stream_hosts_link(struct stream_hosts *h)
{
    pthread_mutex_lock(&h->lock);
    struct link_meter link = h->link;
    pthread_mutex_unlock(&h->lock);
    return link;
}

bool stream_hosts_fail(struct stream_hosts *h, struct stall *stall)
{
    bool fails = false;
    pthread_mutex_lock(&h->lock);
    for (const struct line *l = h->lines; l < h->lines + SENDER_LINES && !fails; l++) {
        if ((fails = l->trouble != 0)) {
            stall_fails(stall, l->trouble < 0 ? STALL_SILENT : STALL_REFUSED, l->why);
        }
    }
    pthread_mutex_unlock(&h->lock);
    return fails;
}

struct stream_hosts *stream_hosts_new(const struct stream *s, struct loop *loop)
{
    struct stream_hosts *h = tsr_need(calloc(1, sizeof(*h)));
    uint8_t secret[GRANT_BYTES];
    char hex[2 * GRANT_BYTES + 1];
    loop_random(loop, secret, sizeof(secret));
    hex_encode(secret, sizeof(secret), hex);
    (void)snprintf(h->grant, sizeof(h->grant), "X-Tessera-Grant: %s", hex);
    h->s = s;
    pthread_mutex_init(&h->lock, NULL);
    pthread_mutex_init(&h->search_lock, NULL);
    for (size_t i = 0; i < SENDER_LINES; i++) {
        h->lines[i].hosts = h;
    }
    return h;
}

void stream_hosts_free(struct stream_hosts *h)
{
    for (size_t i = 0; i < SENDER_LINES; i++) {
        for (size_t host = 0; host < SOURCES_MAX; host++) {
            http_client_session_free(h->lines[i].sessions[host]);
        }
    }
    pthread_mutex_destroy(&h->lock);
    pthread_mutex_destroy(&h->search_lock);
    free(h);
}
