#include "http/access.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/base/quote.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"

#define WORD_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=%"

enum { TEXT_MAX = 512, REST_TEXT = 3 * TEXT_MAX, WORD_MAX = UUID_TEXT + 4 };
enum { IMAGES_TEXT = ACCESS_IMAGES_A_LINE * (sizeof(" image=") + UUID_TEXT) };

static _Atomic enum http_access_log mode = HTTP_ACCESS_OFF;

void http_set_access_log(enum http_access_log wanted)
{
    atomic_store(&mode, wanted);
}

/* --- floods --------------------------------------------------------------------------------- */

/* Writes " image=ID" for the images from @next on that fit into a line. Returns the first one left.
 */
static void *name_images(json_t *images, void *next, char out[IMAGES_TEXT])
{
    size_t used = 0;
    out[0] = '\0';
    for (unsigned n = 0; next != NULL && n < ACCESS_IMAGES_A_LINE; n++) {
        used += (size_t)snprintf(out + used, IMAGES_TEXT - used, " image=%.*s", UUID_TEXT,
                                 json_object_iter_key(next));
        next = json_object_iter_next(images, next);
    }
    return next;
}

static void summarize(struct access_source *source)
{
    const char *kind = source->failed ? "failed requests" : "transfers";
    const char *client = source->address[0] != '\0' ? source->address : "-";
    char images[IMAGES_TEXT];
    void *left = name_images(source->images, json_object_iter(source->images), images);
    if (source->omitted > 0 && source->address[0] != '\0') {
        log_info("access", "more %s were not logged one by one count=%u client=%s status=%d%s",
                 kind, source->omitted, client, source->status, images);
    } else if (source->omitted > 0) {
        log_info("access", "more %s of many clients were not logged one by one count=%u%s", kind,
                 source->omitted, images);
    }
    while (left != NULL) {
        left = name_images(source->images, left, images);
        log_info("access", "those %s also got these images client=%s%s", kind, client, images);
    }
    json_decref(source->images);
    source->images = NULL;
    source->logged = 0;
    source->omitted = 0;
}

static void end_window(struct timer *timer)
{
    struct access_log *log = container_of(timer, struct access_log, window);
    for (size_t i = 0; i < log->source_count; i++) {
        summarize(&log->sources[i]);
    }
    summarize(&log->other_failures);
    summarize(&log->other_transfers);
    log->source_count = 0;
}

void access_init(struct access_log *log, struct loop *loop)
{
    *log = (struct access_log){.other_failures.failed = true};
    timer_init(&log->window, loop, end_window);
}

void access_close(struct access_log *log)
{
    timer_stop(&log->window);
    end_window(&log->window);
}

static void remove_port(char *address)
{
    char *colon = strrchr(address, ':');
    if (colon != NULL && (colon == strchr(address, ':') || colon[-1] == ']')) {
        *colon = '\0';
    }
}

static struct access_source *source_of(struct access_log *log, const char *client, int status,
                                       bool failed)
{
    struct access_source wanted = {.status = status, .failed = failed};
    (void)str_copy(wanted.address, sizeof(wanted.address), client);
    remove_port(wanted.address);
    for (size_t i = 0; i < log->source_count; i++) {
        struct access_source *source = &log->sources[i];
        if (source->status == status && source->failed == failed &&
            strcmp(source->address, wanted.address) == 0) {
            return source;
        }
    }
    if (log->source_count == ACCESS_SOURCES) {
        return failed ? &log->other_failures : &log->other_transfers;
    }
    log->sources[log->source_count] = wanted;
    return &log->sources[log->source_count++];
}

/* One client's flood hides neither other clients, nor its own requests with another status. Nor
 * does it hide which images that client has got. @image may be NULL. */
static bool admit(struct access_log *log, const char *client, int status, bool failed,
                  const char *image)
{
    if (!timer_running(&log->window)) {
        timer_start(&log->window, ACCESS_WINDOW_MS);
    }
    struct access_source *source = source_of(log, client, status, failed);
    if (source->logged == (failed ? ACCESS_FAILURES_MAX : ACCESS_TRANSFERS_MAX)) {
        source->omitted++;
        if (image != NULL) {
            source->images = source->images != NULL ? source->images : json_object();
            (void)json_set_bool(source->images, image, true);
        }
        return false;
    }
    source->logged++;
    return true;
}

/* --- lines ---------------------------------------------------------------------------------- */

/* Tokens, tickets and the secrets of links are longer than any id. They are hidden by their length
 * and not by their route, because a mistyped path has no route, and an error may repeat it. */
static const char *without_secrets(const char *text, char out[TEXT_MAX])
{
    char plain[TEXT_MAX];
    size_t used = 0;
    while (*text != '\0' && used + WORD_MAX < sizeof(plain)) {
        size_t word = strspn(text, WORD_CHARACTERS);
        if (word > WORD_MAX) {
            memset(plain + used, '*', 3);
            used += 3;
            text += strspn(text, WORD_CHARACTERS ".");
            continue;
        }
        size_t size = word > 0 ? word : 1;
        memcpy(plain + used, text, size);
        used += size;
        text += size;
    }
    plain[used] = '\0';
    (void)redact_access(plain);
    return quote_log(plain, out, TEXT_MAX);
}

static const char *id_or_dash(const char *id)
{
    return id[0] != '\0' && id[strspn(id, WORD_CHARACTERS ".")] == '\0' && strchr(id, '=') == NULL
               ? id
               : "-";
}

static const char *client_of(const struct access_entry *e)
{
    if (e->notes->client[0] != '\0') {
        return e->notes->client;
    }
    return e->peer[0] != '\0' ? e->peer : "local";
}

/* The image that the client has got, or NULL. A download needs a reply with data, but a copy, which
 * is a POST, may go on unless it was refused. */
static const char *image_of(const struct access_entry *e)
{
    bool refused = e->status >= 300 && e->status < 500;
    bool has_data = (e->status == 200 || e->status == 206) && strcmp(e->method, "HEAD") != 0;
    bool given = has_data || (!refused && strcmp(e->method, "POST") == 0);
    return given && uuid_valid(e->notes->image) ? e->notes->image : NULL;
}

/* The fields that only some lines have. */
static void format_rest(const struct access_entry *e, char out[REST_TEXT])
{
    const struct http_notes *n = e->notes;
    char text[TEXT_MAX];
    size_t used = 0;
    out[0] = '\0';
    if (n->link[0] != '\0') {
        used += (size_t)snprintf(out, REST_TEXT,
                                 " link=%s link_maker=%s link_maker_name=\"%s\" link_project=%s",
                                 id_or_dash(n->link), id_or_dash(n->user),
                                 without_secrets(n->user_name, text), id_or_dash(n->project));
    } else if (n->cache[0] != '\0') {
        used += (size_t)snprintf(out, REST_TEXT, " cache=\"%s\"",
                                 quote_log(n->cache, text, sizeof(text)));
    }
    if (n->cause[0] != '\0') {
        (void)snprintf(out + used, REST_TEXT - used, " %s=\"%s\"",
                       e->ended_early ? "aborted" : "cause", without_secrets(n->cause, text));
    }
}

static void write_line(const struct access_entry *e)
{
    static const struct http_notes nobody;
    const struct http_notes *who = e->notes->link[0] != '\0' ? &nobody : e->notes;
    const char *image = image_of(e);
    char path[TEXT_MAX], name[TEXT_MAX], rest[REST_TEXT];
    format_rest(e, rest);
    log_redacted("access",
                 "client=%s user=%s user_name=\"%s\" project=%s request=%s method=%s path=\"%s\" "
                 "status=%d received=%lld sent=%lld ms=%llu image=%s%s",
                 client_of(e), id_or_dash(who->user), without_secrets(who->user_name, name),
                 id_or_dash(who->project), e->request, e->method, without_secrets(e->path, path),
                 e->status, (long long)e->received, (long long)e->sent,
                 (unsigned long long)e->time_ms, image != NULL ? image : "-", rest);
}

void access_write(struct access_log *log, const struct access_entry *e)
{
    enum http_access_log wanted = atomic_load_explicit(&mode, memory_order_relaxed);
    bool failed = (e->status >= 400 || e->ended_early) && !e->notes->probe;
    if (wanted == HTTP_ACCESS_OFF) {
        return;
    }
    if (wanted == HTTP_ACCESS_ALL && !failed) {
        write_line(e);
        return;
    }
    if ((failed || e->notes->transfer) &&
        admit(log, client_of(e), e->status, failed, image_of(e))) {
        write_line(e);
    }
}

void access_write_refusal(struct access_log *log, const char *peer, int status, const char *why)
{
    const char *client = peer[0] != '\0' ? peer : "local";
    if (atomic_load(&mode) != HTTP_ACCESS_OFF && admit(log, client, status, true, NULL)) {
        log_info("access", "client=%s status=%d cause=\"%s\"", client, status, why);
    }
}

void access_write_grant(struct access_log *log, const struct http_notes *notes, const char *request)
{
    bool fits = strlen(request) < HTTP_NOTE_TEXT;
    access_write(log, &(struct access_entry){.notes = notes,
                                             .peer = "-",
                                             .request = fits ? id_or_dash(request) : "-",
                                             .method = "GRANT",
                                             .path = "",
                                             .status = 200});
}
