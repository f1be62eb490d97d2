#include "tessera/sys/http_resume.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "tessera/base/digest.h"
#include "tessera/base/str.h"

/* --- headers -------------------------------------------------------------------------------- */

/* Gives "" for a header that is missing or too long. */
static const char *header(const struct http_client_reply *reply, const char *name, char *out,
                          size_t size)
{
    if (!http_client_header(reply, name, out, size)) {
        out[0] = '\0';
    }
    return out;
}

/* Reads digits, or "*" as -1, and the character @then behind them. */
static bool number(const char **at, char then, int64_t *out)
{
    size_t digits = strspn(*at, "0123456789"), size = **at == '*' ? 1 : digits;
    if (size == 0 || size > 18 || (*at)[size] != then) {
        return false;
    }
    *out = digits > 0 ? 0 : -1;
    for (size_t i = 0; i < digits; i++) {
        *out = *out * 10 + ((*at)[i] - '0');
    }
    *at += size + 1;
    return true;
}

struct range {
    int64_t first, last, total; /* -1 stands for "*" */
};

static bool content_range(const struct http_client_reply *reply, struct range *out)
{
    char text[80];
    if (strncasecmp(header(reply, "Content-Range", text, sizeof(text)), "bytes ", 6) != 0) {
        return false;
    }
    const char *at = text + 6;
    out->first = -1;
    return (*at == '*' || number(&at, '-', &out->first)) && number(&at, '/', &out->last) &&
           number(&at, '\0', &out->total) && out->first <= out->last &&
           (out->total < 0 || out->last < out->total);
}

/* Returns -1 if the reply does not say its length. Chunks override it (RFC 9112, section 6.3). */
static int64_t content_length(const struct http_resume *r, const struct http_client_reply *reply)
{
    char text[32];
    const char *at = header(reply, "Content-Length", text, sizeof(text));
    int64_t length = -1;
    return !r->chunked && number(&at, '\0', &length) ? length : -1;
}

static void read_coding(const struct http_client_reply *reply, char out[64])
{
    if (str_ieq(header(reply, "Content-Encoding", out, 64), "identity")) {
        out[0] = '\0';
    }
}

/* --- the same body -------------------------------------------------------------------------- */

static int changed(struct err *err)
{
    return err_set(err, TSR_ECONFLICT, "the file changed while it was downloaded");
}

/* Only a strong validator shows that two replies have the same bytes. A date is strong if the file
 * had not changed for a while. */
static void note_first(struct http_resume *r, const struct http_client_reply *reply)
{
    char text[64];
    r->ranges = str_ieq(header(reply, "Accept-Ranges", text, sizeof(text)), "bytes");
    (void)header(reply, "ETag", r->etag, sizeof(r->etag));
    (void)header(reply, "Last-Modified", r->modified, sizeof(r->modified));
    read_coding(reply, r->coding);
    bool old = http_client_minute_after(header(reply, "Date", text, sizeof(text)), r->modified);
    r->validator = r->etag[0] == '"' ? HTTP_RESUME_ETAG : old ? HTTP_RESUME_DATE : HTTP_RESUME_NONE;
}

static bool differ(const char *first, const char *now)
{
    return first[0] != '\0' && now[0] != '\0' && strcmp(first, now) != 0;
}

/* @adds: the reply adds bytes to the earlier ones, so it must repeat the validator. */
static int check_same(const struct http_resume *r, const struct http_client_reply *reply, bool adds,
                      struct err *err)
{
    char etag[sizeof(r->etag)], modified[sizeof(r->modified)], coding[sizeof(r->coding)];
    (void)header(reply, "ETag", etag, sizeof(etag));
    (void)header(reply, "Last-Modified", modified, sizeof(modified));
    read_coding(reply, coding);
    if (r->checked) {
        return 0;
    }
    if (differ(r->etag, etag) || differ(r->modified, modified)) {
        return changed(err);
    }
    bool repeated = (r->validator == HTTP_RESUME_ETAG && etag[0] != '\0') ||
                    (r->validator == HTTP_RESUME_DATE && modified[0] != '\0');
    if (adds && !repeated) {
        return err_set(err, TSR_ECONFLICT,
                       "the connection ended in the middle, and the server does not show that the "
                       "rest belongs to the same file");
    }
    return adds && !str_ieq(coding, r->coding)
               ? err_set(err, TSR_ECONFLICT, "the server sent the rest in another encoding")
               : 0;
}

static int take_total(struct http_resume *r, int64_t total, struct err *err)
{
    if (total < 0) {
        return 0;
    }
    if (r->got == 0 && r->total >= 0 && total != r->total) {
        return err_set(err, TSR_ECONFLICT, "the data has %lld bytes instead of %lld",
                       (long long)total, (long long)r->total);
    }
    if (total < r->got || (r->total >= 0 && total != r->total)) {
        return changed(err);
    }
    r->total = total;
    return 0;
}

/* --- heads ---------------------------------------------------------------------------------- */

/* 200: the body from its beginning. What the caller has already is compared with it. */
static int head_of_all(struct http_resume *r, const struct http_client_reply *reply,
                       struct err *err)
{
    int rv = r->got > 0 ? check_same(r, reply, r->validator != HTTP_RESUME_NONE, err) : 0;
    r->at = 0;
    r->crc_then = 0;
    r->end = content_length(r, reply);
    rv = rv != 0 ? rv : take_total(r, r->end, err);
    if (r->got == 0) {
        note_first(r, reply);
    }
    return rv;
}

/* 206: it must begin where the last one ended, and may end before the body does. */
static int head_of_part(struct http_resume *r, const struct http_client_reply *reply,
                        struct err *err)
{
    struct range range;
    int64_t length = content_length(r, reply);
    if (!content_range(reply, &range) || range.first != r->got ||
        (length >= 0 && length != range.last - range.first + 1)) {
        return err_set(err, TSR_EPROTO, "the server sent another part than the one from byte %lld",
                       (long long)r->got);
    }
    r->at = range.first;
    r->end = range.last + 1;
    int rv = check_same(r, reply, true, err);
    rv = rv != 0 ? rv : take_total(r, range.total, err);
    return rv == 0 && r->total >= 0 && r->end > r->total ? changed(err) : rv;
}

/* 416: nothing follows. That completes a body whose length was unknown. */
static int head_of_nothing(struct http_resume *r, const struct http_client_reply *reply,
                           struct err *err)
{
    struct range range;
    if (!content_range(reply, &range) || range.total < 0) {
        return 0;
    }
    int rv = range.total == r->got ? check_same(r, reply, false, err) : changed(err);
    return rv != 0 ? rv : take_total(r, range.total, err);
}

int http_resume_head(struct http_resume *r, const struct http_client_reply *reply, struct err *err)
{
    char text[64];
    int rv = 0;
    r->chunked =
        strcasestr(header(reply, "Transfer-Encoding", text, sizeof(text)), "chunked") != NULL;
    r->status = reply->status;
    r->partial = reply->status == 206 && r->got > 0;
    if (reply->status == 200) {
        rv = head_of_all(r, reply, err);
    } else if (r->partial) {
        rv = head_of_part(r, reply, err);
    } else if (reply->status == 416 && r->got > 0) {
        rv = head_of_nothing(r, reply, err);
    }
    r->in_body = rv == 0 && (reply->status == 200 || r->partial);
    return rv;
}

/* --- the body ------------------------------------------------------------------------------- */

void http_resume_init(struct http_resume *r, int64_t total, bool checked)
{
    *r = (struct http_resume){.total = total, .checked = checked};
}

void http_resume_have(struct http_resume *r, const void *data, size_t size)
{
    r->crc = crc32c(r->crc, data, size);
    r->got += (int64_t)size;
}

bool http_resume_possible(const struct http_resume *r)
{
    return r->checked || r->got == 0 || (r->ranges && r->validator != HTTP_RESUME_NONE);
}

size_t http_resume_ask(struct http_resume *r, const char *headers[HTTP_RESUME_HEADERS])
{
    r->in_body = false;
    if (r->got == 0) {
        return 0;
    }
    (void)snprintf(r->range_header, sizeof(r->range_header), "Range: bytes=%lld-",
                   (long long)r->got);
    headers[0] = r->range_header;
    if (r->checked || r->validator == HTTP_RESUME_NONE) {
        return 1;
    }
    (void)snprintf(r->if_header, sizeof(r->if_header), "If-Range: %s",
                   r->validator == HTTP_RESUME_ETAG ? r->etag : r->modified);
    headers[1] = r->if_header;
    return 2;
}

int http_resume_body(struct http_resume *r, const void *data, size_t size, size_t *skip_out,
                     struct err *err)
{
    int64_t limit = r->end >= 0 ? r->end : r->total, repeated = r->got - r->at;
    if (!r->in_body) {
        return err_set(err, TSR_EPROTO, "the server answered with status %d", r->status);
    }
    if (limit >= 0 && (int64_t)size > limit - r->at) {
        r->in_body = false;
        return err_set(err, TSR_EPROTO, "the server sent more than the expected %lld bytes",
                       (long long)limit);
    }
    size_t skip = repeated < (int64_t)size ? (size_t)repeated : size;
    r->crc_then = crc32c(r->crc_then, data, skip);
    if (skip > 0 && (int64_t)skip == repeated && r->crc_then != r->crc) {
        r->in_body = false;
        return changed(err);
    }
    r->at += (int64_t)size;
    http_resume_have(r, (const char *)data + skip, size - skip);
    *skip_out = skip;
    return 0;
}

void http_resume_end(struct http_resume *r, int status)
{
    bool last_chunk = r->in_body && !r->partial && r->chunked && status == 0;
    if (last_chunk && r->total < 0 && r->at == r->got) {
        r->total = r->got;
    }
    r->whole = r->got == r->total && (r->got > 0 || r->in_body);
    r->in_body = false;
}
