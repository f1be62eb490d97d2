#include "cli/image/send_once.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/lookahead.h"
#include "cli/image/send.h"
#include "cli/image/upload_run.h"
#include "client/transfer/refusal.h"
#include "client/transfer/stream.h"
#include "client/transfer/transfer.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/client/checksum.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/other_hosts.h"
#include "tessera/sender.h"

/* -1: not known before the data has been read. */
static int64_t announced_size(const struct source *s)
{
    return s->unpacked != NULL ? unpacked_size(s->unpacked) : -1;
}

/* The upload has failed on this machine. Returns the exit code, or CLI_OK if that is not so. */
static int tell_local_failure(struct lookahead *r)
{
    if (interrupt_came()) {
        (void)fputs(SEND_INTERRUPTED, stderr);
        return CLI_FAILED;
    }
    if (r->error != 0 && r->s->err.code == 0) {
        (void)err_set(&r->s->err, r->error, "%s", err_text(r->error));
    }
    return r->s->err.code != 0 ? source_failed(r->s) : CLI_OK;
}

static void progress(void *arg, int64_t sent, int64_t send_total, int64_t received,
                     int64_t receive_total)
{
    struct lookahead *r = arg;
    (void)received;
    (void)receive_total;
    meter_set(&r->s->meter, sent, send_total);
}

static int send_whole(struct cli *cli, const char *id, struct lookahead *r)
{
    struct source *s = r->s;
    char url[1200], size_header[64];
    const char *headers[1];
    struct http_client_request req = {0};
    struct http_client_reply reply = {0};
    struct err err = {0};
    if (announced_size(s) >= 0) { /* so that limits apply at once */
        (void)snprintf(size_header, sizeof(size_header), "X-OpenStack-Image-Size: %lld",
                       (long long)announced_size(s));
        headers[req.header_count++] = size_header;
        req.headers = headers;
    }
    (void)snprintf(url, sizeof(url), "%s/v2/images/%s/file", cli->conn.base, id);
    req.method = "PUT";
    req.url = url;
    req.content_type = "application/octet-stream";
    req.read_body = lookahead_read;
    req.read_size = s->size;
    req.progress = progress;
    req.stop = interrupt_stops;
    req.arg = r;
    meter_start(&s->meter, "sent", 0);
    int rv = connection_transfer(&cli->conn, &req, &reply, &err);
    meter_end(&s->meter);
    int local = rv != 0 ? tell_local_failure(r) : CLI_OK;
    if (local != CLI_OK) {
        return local;
    }
    if (rv != 0) {
        json_auto_t *why = json_pack("{s:{s:s}}", "error", "message", err.msg);
        (void)fprintf(stderr, "tessera: upload failed: %s\n",
                      connection_trouble(&cli->conn, rv, why));
        return CLI_UNAVAILABLE;
    }
    json_auto_t *answer = reply.body.size > 0 ? json_parse(reply.body.data, reply.body.size) : NULL;
    rv = reply.status == 204 ? CLI_OK : cli_exit_code(upload_refused(reply.status, answer));
    http_client_reply_free(&reply);
    return rv;
}

/* Sends all of @s into the new image of @p, which was made of @body. */
static int send_data(struct cli *cli, const struct pieces *p, const json_t *body, struct source *s)
{
    struct lookahead r = {.s = s};
    struct stream stream = {.conn = &cli->conn,
                            .image = p->image,
                            .fields = body,
                            .size = announced_size(s),
                            .stall = p->stall,
                            .read = lookahead_read_for_stream,
                            .arg = &r};
    bool streams = s->size < 0 && (stream.size < 0 || stream.size >= SENDER_PIECE_MAX);
    if (streams) {
        other_hosts_find(&cli->conn, &stream.hosts);
    }
    if (streams && stream.size < 0) {
        lookahead_fill(&r, true);
        r.error = interrupt_came() ? TSR_ECANCELED : r.error;
        r.is_undecided = r.ahead.size < SENDER_PIECE_MAX;
        streams = !r.ended;
    }
    int code = streams && r.error == 0 ? stream_send(&stream) : r.error;
    if (r.is_undecided && r.ended) {
        streams = false;
        code = 0;
    }
    int rv = code != 0 ? tell_local_failure(&r) : CLI_OK;
    if (code == 0 && (!streams || stream.is_declined)) {
        rv = send_whole(cli, p->image, &r);
    }
    buf_free(&r.ahead);
    return rv != CLI_OK ? rv : cli_exit_code(code);
}

/* Whether the file still is what was sent, which had the SHA-512 @sent. */
static int compare_source(struct pieces *p, const struct source *s, const char *sent)
{
    char now[DIGEST_TEXT];
    if (s->begin < 0) {
        return CLI_OK;
    }
    if (s->checked && S_ISREG(s->file.was.st_mode) && file_view_change(&s->view) == FILE_SAME) {
        return CLI_OK; /* two passes have found the vendor's bytes */
    }
    int64_t end = s->begin + s->sent;
    int rv = range_digest(&s->view, s->begin, end, DIGEST_SHA512, NULL, now);
    if (rv != 0) {
        return cli_exit_code(pieces_unreadable(p, rv));
    }
    bool same = strcmp(now, sent) == 0 && pread(s->file.fd, now, 1, (off_t)end) == 0 &&
                (s->size < 0 || !pieces_file_changed(p));
    (void)lseek(s->file.fd, (off_t)end,
                SEEK_SET); /* a shell shares the position of standard input */
    return same ? CLI_OK : cli_exit_code(pieces_changed(p));
}

/* The host has confirmed the request. If it shows a SHA-512, that must be the one that was sent. */
static int compare_stored(struct cli *cli, const char *id, const char *sent)
{
    char path[128];
    json_auto_t *image = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    int rv = cli_call(cli, "GET", path, NULL, &image);
    if (rv != CLI_OK) {
        (void)fprintf(
            stderr,
            "tessera: image %s has the data, and only its checksum could not be compared. "
            "Look at it before you upload again\n",
            id);
    } else if (image_sha512(image) != NULL && strcmp(image_sha512(image), sent) != 0) {
        (void)fprintf(stderr,
                      "tessera: the data was damaged on its way to the host: start again\n");
        cli_discard_image(cli, id);
        rv = CLI_FAILED;
    }
    return rv;
}

int send_once(struct cli *cli, struct pieces *p, const json_t *body, struct source *s)
{
    const char *id = p->image;
    uint8_t sum[DIGEST_MAX];
    char sent[DIGEST_TEXT];
    interrupt_catch(); /* before there is an image to delete */
    int rv = upload_run_create(cli, body, p->image, sizeof(p->image));
    if (rv != CLI_OK) {
        return rv;
    }
    s->sha512 = tsr_need(digest_new(DIGEST_SHA512));
    if (s->checked) {
        s->sent_sum = s->sum;
        vendor_sum_begin(&s->sent_sum);
    }
    rv = send_data(cli, p, body, s);
    digest_final(s->sha512, sum);
    digest_free(s->sha512);
    s->sha512 = NULL;
    hex_encode(sum, digest_size(DIGEST_SHA512), sent);
    if (rv == CLI_OK && (rv = compare_source(p, s, sent)) != CLI_OK && interrupt_came()) {
        (void)fputs(SEND_INTERRUPTED, stderr);
    }
    if (rv != CLI_OK) {
        cli_discard_image(cli, id); /* nothing is left behind */
        return rv;
    }
    return compare_stored(cli, id, sent);
}
