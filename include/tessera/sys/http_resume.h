/* Follows a body that arrives in several replies, because connections break. It decides whether a
 * reply continues the same body, and whether the whole body has arrived (RFC 9110, sections 13.1.5
 * and 15.3.7). It never relies on If-Range, which some servers ignore. No I/O; thread: any.
 *
 * Life: http_resume_init, then for each call http_resume_ask, _head, _body for each piece, _end. */
#ifndef TESSERA_SYS_HTTP_RESUME_H
#define TESSERA_SYS_HTTP_RESUME_H

#include "tessera/sys/http_client.h"

enum { HTTP_RESUME_TEXT = 288, HTTP_RESUME_HEADERS = 2 };

struct http_resume {
    int64_t got;   /* bytes of the body that were accepted */
    int64_t total; /* its length; -1: no reply has said it yet */
    bool whole;    /* all of it has arrived */
    bool ranges;   /* the first reply offered ranges */
    int64_t at;    /* how far into the body the present reply has come */
    /* private */
    int status;
    bool checked, in_body, chunked, partial;
    int64_t end;            /* where the present reply must end, or -1 */
    uint32_t crc, crc_then; /* of the accepted bytes, and of those that a reply repeats */
    enum { HTTP_RESUME_NONE, HTTP_RESUME_ETAG, HTTP_RESUME_DATE } validator;
    char etag[HTTP_RESUME_TEXT], modified[64], coding[64];
    char range_header[48], if_header[HTTP_RESUME_TEXT + 16];
};

/* @total: the length that the body must have, or -1. @checked: the caller compares a checksum of
 * the whole body, so that replies need no validator. */
void http_resume_init(struct http_resume *r, int64_t total, bool checked);
/* Adds bytes that the caller has from earlier. Only for a checked body, before the first call. */
void http_resume_have(struct http_resume *r, const void *data, size_t size);
/* Whether another reply could be recognized as the rest of this body. */
bool http_resume_possible(const struct http_resume *r);

/* Begins a call. Writes the headers that ask for the rest, which live in @r, and returns their
 * number. */
size_t http_resume_ask(struct http_resume *r, const char *headers[HTTP_RESUME_HEADERS]);
/* Takes the head of any reply. Returns TSR_ECONFLICT if it belongs to another body, and TSR_EPROTO
 * if it is another part than was asked for. Other statuses are left to the caller. */
int http_resume_head(struct http_resume *r, const struct http_client_reply *reply, struct err *err);
/* Takes a piece of a 2xx reply. The caller has its first *skip_out bytes already, and keeps the
 * others. Returns the same errors. */
int http_resume_body(struct http_resume *r, const void *data, size_t size, size_t *skip_out,
                     struct err *err);
/* Ends a call, which returned @status. A reply that has no length and ends with its connection does
 * not make the body whole, because a broken connection looks the same. */
void http_resume_end(struct http_resume *r, int status);

#endif
