/* The access log of one server: which requests get a line, and the summaries of floods. */
#ifndef HTTP_ACCESS_H
#define HTTP_ACCESS_H

#include "tessera/base/json.h"
#include "tessera/http.h"

enum {
    ACCESS_WINDOW_MS = 10000,
    ACCESS_SOURCES = 32,
    /* lines for one source in one window */
    ACCESS_FAILURES_MAX = 50,
    ACCESS_TRANSFERS_MAX = 500,
    ACCESS_IMAGES_A_LINE = 64, /* in a summary */
};

/* The requests of one client address with one status. */
struct access_source {
    char address[HTTP_NOTE_TEXT];
    int status;
    bool failed;
    unsigned logged, omitted;
    json_t *images; /* its keys are the images that the omitted requests got; or NULL */
};

struct access_log {
    struct timer window;
    size_t source_count;
    struct access_source sources[ACCESS_SOURCES];
    struct access_source other_failures, other_transfers; /* when `sources` is full */
};

struct access_entry {
    const struct http_notes *notes;
    const char *peer, *request, *method, *path;
    int status; /* 0: no reply has begun */
    bool ended_early;
    int64_t received, sent;
    uint64_t time_ms;
};

void access_init(struct access_log *log, struct loop *loop);
/* Writes the summaries that are due. */
void access_close(struct access_log *log);
void access_write(struct access_log *log, const struct access_entry *entry);
/* A connection has failed before it brought a request. */
void access_write_refusal(struct access_log *log, const char *peer, int status, const char *why);
/* A cache may now read an image, for the user in @notes or for an order to warm it. It has named
 * the id of its client's @request, which may be any text. */
void access_write_grant(struct access_log *log, const struct http_notes *notes,
                        const char *request);

#endif
