#include "cli/image/send.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/unfinished.h"
#include "cli/image/upload_run.h"
#include "cli/image/verified.h"
#include "client/transfer/pieces.h"
#include "client/transfer/refusal.h"
#include "client/transfer/transfer.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/client/checksum.h"
#include "tessera/client/interrupt.h"
#include "tessera/model/image_status.h"

enum { IMAGES_MAX = 3 }; /* how many a run begins, if other clients write to them */

/* --- in one request ------------------------------------------------------------------------- */

static void progress(void *arg, int64_t sent, int64_t send_total, int64_t received,
                     int64_t receive_total)
{
    struct source *s = arg;
    (void)received;
    (void)receive_total;
    meter_set(&s->meter, sent, send_total);
}

static int send_whole(struct cli *cli, const char *id, struct source *s)
{
    char url[1200], size_header[64];
    const char *headers[1];
    struct http_client_request req = {0};
    struct http_client_reply reply = {0};
    struct err err = {0};
    if (s->unpacked != NULL && unpacked_size(s->unpacked) >= 0) { /* so that limits apply at once */
        (void)snprintf(size_header, sizeof(size_header), "X-OpenStack-Image-Size: %lld",
                       (long long)unpacked_size(s->unpacked));
        headers[req.header_count++] = size_header;
        req.headers = headers;
    }
    (void)snprintf(url, sizeof(url), "%s/v2/images/%s/file", cli->conn.base, id);
    req.method = "PUT";
    req.url = url;
    req.content_type = "application/octet-stream";
    req.read_body = source_read_body;
    req.read_size = s->size;
    req.progress = progress;
    req.stop = interrupt_stops;
    req.arg = s;
    meter_start(&s->meter, "sent", 0);
    int rv = connection_transfer(&cli->conn, &req, &reply, &err);
    meter_end(&s->meter);
    if (rv != 0 && interrupt_came()) {
        (void)fputs(SEND_INTERRUPTED, stderr);
        return CLI_FAILED;
    }
    if (rv != 0 && s->err.code != 0) {
        return source_failed(s);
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

static int create(struct cli *cli, const json_t *body, char *id, size_t id_size)
{
    json_auto_t *image = NULL;
    int rv = cli_call(cli, "POST", "/v2/images", body, &image);
    (void)str_copy(id, id_size, json_str_or(image, "id", ""));
    return rv;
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
    rv = send_whole(cli, id, s);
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
    rv = cli_exit_code(pieces_begin(p));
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
        int rv = p->joins ? cli_exit_code(pieces_begin(p)) : begin_pieces(cli, p, body);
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
