/* Downloads into a loop: one GET whose body arrives in pieces on the caller's loop, as fast as the
 * loop takes them. The call itself blocks a pool thread (sys/http_client.h). Only a few pieces wait
 * between the two, so a paused loop also pauses the server.
 *
 * If the connection ends in the middle, the fetch continues at that place, provided that the server
 * serves ranges and each reply shows that the body is still the same (sys/http_resume.h).
 *
 * Redirects are not followed: they are a result, and the caller decides what to do. Life:
 * http_fetch_start -> on_data* -> on_done, once; the fetch is gone afterwards. Thread: the loop. */
#ifndef TESSERA_SYS_HTTP_FETCH_H
#define TESSERA_SYS_HTTP_FETCH_H

#include "tessera/sys/http_client.h"
#include "tessera/sys/loop.h"

struct http_fetch;

struct http_fetch_result {
    int status;          /* HTTP status */
    char location[4096]; /* header Location, "" if none or too long */
    int64_t retry_after; /* seconds, as the server says; 0: it does not */
    int64_t size;        /* bytes of the body that were given to on_data */
    bool end_unproven; /* it ended with its connection, and neither a length nor a last chunk shows
                          that it is whole */
};

struct http_fetch_options {
    struct loop *loop;
    struct pool *pool;   /* one of its threads is busy until the fetch ends */
    const char *url;     /* copied */
    const char *ca_file; /* copied; NULL or "": the system's store */
    const char *header;  /* copied; "Name: value" sent along; NULL: none */
    /* As in http_client_request; must outlive the fetch. address_allowed is then asked about the
     * addresses that the URL's host has here, if it has any. */
    const char *proxy;
    http_client_address_fn address_allowed; /* pool thread */
    void *address_arg;                      /* must not change while the fetch runs */
    uint64_t connect_timeout_ms, stall_timeout_ms, timeout_ms;
    /* A piece of the body of a 200 reply, valid during the call; false: no more until
     * http_fetch_resume. */
    bool (*on_data)(void *arg, const void *data, size_t size);
    /* @status is that of http_client_call, or TSR_ECANCELED after http_fetch_cancel. */
    void (*on_done)(void *arg, int status, const struct http_fetch_result *result,
                    const struct err *err);
    void *arg;
};

/* TSR_ENOMEM. Callbacks never run inside. */
int http_fetch_start(const struct http_fetch_options *options, struct http_fetch **out);
void http_fetch_resume(struct http_fetch *f);
/* The size of the body according to the server; -1: unknown, or not known yet. */
int64_t http_fetch_size(const struct http_fetch *f);
/* Stops soon. on_data is not called any more, and on_done follows within about a second or with the
 * next byte. */
void http_fetch_cancel(struct http_fetch *f);

#endif
