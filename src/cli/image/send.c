#include "cli/image/send.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/unfinished.h"
#include "cli/image/upload_run.h"
#include "cli/image/verified.h"
#include "cli/outcome.h"
#include "client/transfer/abandoned.h"
#include "client/transfer/pieces.h"
#include "client/transfer/refusal.h"
#include "client/transfer/stream.h"
#include "client/transfer/transfer.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/client/checksum.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/other_hosts.h"
#include "tessera/model/image_status.h"
#include "tessera/sender.h"
#include "tessera/sys/clock.h"

enum { IMAGES_MAX = 3 };   /* how many a run begins, if other clients write to them */
enum { QUEUED_MS = 1000 }; /* how long an image stays `queued` while its first piece is read */

/* --- in one request, or as a stream --------------------------------------------------------- */

/* The source, and what was read of it to find out whether it fills a piece. */
struct lookahead {
    struct source *s;
    struct buf ahead;
    size_t given;
    bool ended;
    bool is_undecided; /* it is not known to fill a piece */
    int error;
};

static long read_source(struct lookahead *r, void *data, size_t size)
{
    long n = r->ended ? 0 : source_read_body(r->s, data, size);
    r->ended = n == 0;
    r->error = n < 0 ? (int)n : 0;
    return n;
}

/* Whether the producer has more data before @until_ms. A signal ends the waiting, too. */
static bool comes_in_time(const struct source *s, uint64_t until_ms)
{
    struct pollfd input = {.fd = s->file.fd, .events = POLLIN};
    uint64_t now_ms = clock_now_ms();
    return now_ms < until_ms && (input.fd < 0 || poll(&input, 1, (int)(until_ms - now_ms)) == 1);
}

/* Reads up to one piece. If it @hurries, it may stop earlier, and can be called again. */
static void read_ahead(struct lookahead *r, bool hurries)
{
    uint64_t until_ms = clock_now_ms() + QUEUED_MS;
    if (buf_reserve(&r->ahead, SENDER_PIECE_MAX - r->ahead.size) != 0) {
        tsr_out_of_memory();
    }
    meter_start(&r->s->meter, "read", 0);
    while (r->ahead.size < SENDER_PIECE_MAX && !r->ended && r->error == 0 &&
           (!hurries || comes_in_time(r->s, until_ms))) {
        long n = read_source(r, r->ahead.data + r->ahead.size, SENDER_PIECE_MAX - r->ahead.size);
        r->ahead.size += n > 0 ? (size_t)n : 0;
        meter_set(&r->s->meter, (int64_t)r->ahead.size, 0);
    }
    meter_end(&r->s->meter);
}

static long read_on(void *arg, void *data, size_t size)
{
    struct lookahead *r = arg;
    if (r->given >= r->ahead.size) {
        buf_free(&r->ahead);
        return read_source(r, data, size);
    }
    size_t left = r->ahead.size - r->given, n = left < size ? left : size;
    memcpy(data, r->ahead.data + r->given, n);
    r->given += n;
    return (long)n;
}

/* The stream of a slow producer begins before its first piece is read. So the image is `saving`,
 * and neither a cleanup nor the end of the login harms it. Less than a piece ends that stream. */
static long read_for_stream(void *arg, void *data, size_t size)
{
    struct lookahead *r = arg;
    if (r->is_undecided) {
        read_ahead(r, false);
        r->is_undecided = r->ended;
    }
    if (r->error != 0) {
        return r->error;
    }
    return r->is_undecided ? TSR_EEOF : read_on(r, data, size);
}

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
    req.read_body = read_on;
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
static int send_once(struct cli *cli, const struct pieces *p, const json_t *body, struct source *s)
{
    struct lookahead r = {.s = s};
    struct stream stream = {.conn = &cli->conn,
                            .image = p->image,
                            .fields = body,
                            .size = announced_size(s),
                            .stall = p->stall,
                            .read = read_for_stream,
                            .arg = &r};
    bool streams = s->size < 0 && (stream.size < 0 || stream.size >= SENDER_PIECE_MAX);
    if (streams) {
        other_hosts_find(&cli->conn, &stream.hosts);
    }
    if (streams && stream.size < 0) {
        read_ahead(&r, true);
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

/* The image of a killed run may be the one that the quota has no room for. */
static int create(struct cli *cli, const json_t *body, char *id, size_t id_size)
{
    static const struct outcome_subject subject = {.label = "the request", .done = "executed"};
    json_auto_t *image = NULL;
    int status = connection_try(&cli->conn, "POST", "/v2/images", body, &image);
    if (status == 413 && abandoned_cancel(&cli->conn, body, NULL)) {
        json_decref(image);
        image = NULL;
        status = connection_try(&cli->conn, "POST", "/v2/images", body, &image);
    }
    (void)str_copy(id, id_size, json_str_or(image, "id", ""));
    return outcome_of_reply(cli, &subject, status, image, NULL);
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

/* @p: the file as it was. */
static int upload_whole(struct cli *cli, struct pieces *p, const json_t *body, struct source *s)
{
    const char *id = p->image;
    uint8_t sum[DIGEST_MAX];
    char sent[DIGEST_TEXT];
    interrupt_catch(); /* before there is an image to delete */
    int rv = create(cli, body, p->image, sizeof(p->image));
    if (rv != CLI_OK) {
        return rv;
    }
    s->sha512 = tsr_need(digest_new(DIGEST_SHA512));
    if (s->checked) {
        s->sent_sum = s->sum;
        vendor_sum_begin(&s->sent_sum);
    }
    rv = send_once(cli, p, body, s);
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

/* --- in pieces ------------------------------------------------------------------------------ */

/* A new image and its upload: both, or neither. */
static int begin_pieces(struct cli *cli, struct pieces *p, const json_t *body)
{
    /* This takes long, so there is no image yet. */
    int rv = cli_exit_code(pieces_hash(p, PIECES_USUAL, p->offered_chunk_bytes));
    if (rv != CLI_OK) {
        return rv;
    }
    interrupt_catch();
    rv = create(cli, body, p->image, sizeof(p->image));
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_exit_code(pieces_begin(p, body));
    interrupt_say("\n" SEND_GOES_ON);
    if (interrupt_came()) {
        (void)fputs(SEND_INTERRUPTED, stderr);
        rv = CLI_FAILED;
    }
    if (rv != CLI_OK) {
        cli_discard_image(cli, p->image);
    }
    return rv;
}

/* The data that has arrived stays for a day, unless it is useless. @known: its upload was found. */
static int upload_pieces(struct cli *cli, struct pieces *p, struct upload_run *run,
                         const json_t *body, bool known)
{
    bool useless = false;
    interrupt_say("\n" SEND_GOES_ON);
    run->inherited = run->continuable = known || p->joins;
    if (run->inherited && !cli->quiet) {
        (void)fprintf(stderr, "tessera: resuming the upload of image %s\n", p->image);
    }
    if (!known) {
        int rv = p->joins ? cli_exit_code(pieces_begin(p, body)) : begin_pieces(cli, p, body);
        if (rv != CLI_OK) {
            return rv;
        }
    }
    int rv = cli_exit_code(pieces_send(p, &useless));
    if (useless) {
        cli_discard_image(cli, p->image);
    }
    run->continuable = !useless && !p->changed;
    return rv;
}

/* --- the choice ----------------------------------------------------------------------------- */

/* @empty: the id of an image that an earlier run has left without data, or NULL. */
static int upload(struct cli *cli, struct pieces *p, struct upload_run *run, const json_t *body,
                  struct source *s, const char *empty)
{
    enum pieces_found found =
        s->size > PIECES_FROM || s->disk != NULL ? pieces_find(p, body) : PIECES_NOT_TAKEN;
    if (found == PIECES_NO_ANSWER) {
        return CLI_UNAVAILABLE;
    }
    if (found == PIECES_NOT_TAKEN) {
        if (empty != NULL) {
            unfinished_discard(cli, empty);
        }
        return upload_whole(cli, p, body, s);
    }
    if (found == PIECES_NONE && empty != NULL) {
        p->joins = true;
        (void)str_copy(p->image, sizeof(p->image), empty);
    }
    int rv = upload_pieces(cli, p, run, body, found == PIECES_FOUND);
    for (unsigned n = 1; rv != CLI_OK && p->foreign && n < IMAGES_MAX; n++) {
        (void)fprintf(stderr, "tessera: starting again with a new image\n");
        p->foreign = p->joins = false;
        rv = upload_pieces(cli, p, run, body, false);
    }
    return rv;
}

/* Reads all of @s. Returns 1 if @image has these bytes, 0 if nothing shows that, or an error. */
static long has_same_data(struct source *s, const json_t *image)
{
    char block[1 << 16];
    struct checksum_state sum;
    long n = 0;
    bool known = checksum_init(&sum, image, &(struct err){0}) == 0 && sum.digest != NULL;
    meter_start(&s->meter, "compared", 0);
    while (known && (n = source_read_body(s, block, sizeof(block))) > 0) {
        checksum_add(&sum, block, (size_t)n);
        meter_set(&s->meter, sum.got, sum.size);
    }
    meter_end(&s->meter);
    bool same = known && checksum_finish(&sum) == 0;
    checksum_free(&sum);
    return n < 0 ? n : same;
}

/* Takes the active @image of an earlier run in place of a new one. */
static int adopt(struct cli *cli, struct upload_run *run, struct source *s, const json_t *image)
{
    const char *id = json_str_or(image, "id", "");
    long same = has_same_data(s, image);
    run->inherited = run->continuable = true;
    if (same < 0) {
        if (s->err.code == 0) {
            (void)err_set(&s->err, (int)same, "%s", err_text((int)same));
        }
        return source_failed(s);
    }
    if (same == 0) {
        (void)fprintf(stderr,
                      "tessera: image %s of an earlier run does not have the data of this disk. It "
                      "stays, and the same command now makes another one\n",
                      id);
        unfinished_unmark(cli, id);
        return CLI_FAILED;
    }
    if (!cli->quiet) {
        (void)fprintf(stderr, "tessera: image %s of an earlier run has this disk already\n", id);
    }
    return CLI_OK;
}

int send_image(struct cli *cli, const struct upload_options *o, struct source *s,
               const json_t *body, const json_t *fields, char id_out[CLI_IMAGE_ID])
{
    json_auto_t *earlier = NULL;
    int rv = o->marked ? unfinished_find(cli, o, fields, &earlier) : CLI_OK;
    if (rv != CLI_OK) {
        return rv;
    }
    if (image_status_in(earlier, IMAGE_ACTIVE)) {
        (void)str_copy(id_out, CLI_IMAGE_ID, json_str_or(earlier, "id", ""));
        return adopt(cli, o->run, s, earlier);
    }
    struct pieces p = {.conn = &cli->conn,
                       .file = s->view,
                       .path = s->path,
                       .size = s->size,
                       .stall = o->stall,
                       .limit = o->run->limit};
    struct piece_sums *brought = s->disk != NULL ? &s->disk->sums : &s->sums;
    p.exported = s->disk != NULL;
    p.verified = p.exported || s->sums.count > 0;
    p.sums = *brought;
    *brought = (struct piece_sums){0};
    rv = upload(cli, &p, o->run, body, s,
                image_status_in(earlier, IMAGE_QUEUED) ? json_str(earlier, "id") : NULL);
    (void)str_copy(id_out, CLI_IMAGE_ID, p.image);
    o->run->limit = p.limit;
    pieces_free(&p);
    return rv;
}

bool send_choose_wait(struct stall *stall, const char *minutes)
{
    enum { MINUTE_MS = 60 * 1000, DAY_MINUTES = 24 * 60, SCRIPTS_WAIT_MINUTES = 5 };
    int64_t limit = isatty(STDERR_FILENO) == 1 ? DAY_MINUTES : -1;
    if (minutes != NULL && str_to_i64(minutes, 0, 7 * DAY_MINUTES, &limit) != 0) {
        (void)fprintf(stderr, "tessera: --wait takes minutes, from 0 to %d\n", 7 * DAY_MINUTES);
        return false;
    }
    if (limit < 0) {
        stall_begin(stall, (uint64_t)SCRIPTS_WAIT_MINUTES * MINUTE_MS, 0);
    } else {
        stall_begin(stall, (uint64_t)limit * MINUTE_MS, (uint64_t)limit * MINUTE_MS);
    }
    return true;
}
