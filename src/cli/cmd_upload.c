/* tessera image upload: makes a new image from a file. Large files are sent in pieces, if the
 * service supports that, so that the same command can continue after an interruption. Everything
 * else goes in one request. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/connect.h"
#include "cli/file_format.h"
#include "cli/interrupt.h"
#include "cli/meter.h"
#include "cli/pieces.h"
#include "cli/progress.h"
#include "cli/refusal.h"
#include "cli/transfer.h"
#include "cli/user_file.h"
#include "cli/wrong_format.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"

#define GOES_ON "\ntessera: interrupted. Run the same command again within a day to continue\n"

enum { IMAGES_MAX = 3 }; /* how many a run begins, if other clients write to them */

struct source {
    int fd;
    const char *path;
    int64_t size;           /* -1: not known */
    bool looked_at;         /* its format was found, and what is odd about it told */
    char head[FORMAT_HEAD]; /* of a pipe: what was read to find the format, and is sent first */
    size_t head_size, head_sent;
    off_t begin;           /* where the data begins in its file; -1: it cannot be read twice */
    struct digest *sha512; /* of what one request has sent */
    int64_t sent;
    struct patience patience;
    struct meter meter;
};

/* --- in one request ------------------------------------------------------------------------- */

static long read_source(void *arg, void *data, size_t size)
{
    struct source *s = arg;
    size_t left = s->head_size - s->head_sent;
    ssize_t n = (ssize_t)(left < size ? left : size);
    if (left > 0) {
        memcpy(data, s->head + s->head_sent, (size_t)n);
        s->head_sent += (size_t)n;
    } else {
        n = read(s->fd, data, size);
    }
    if (interrupt_came() || n < 0) {
        return interrupt_came() ? TSR_ECANCELED : err_from_errno(errno);
    }
    digest_update(s->sha512, data, (size_t)n);
    s->sent += n;
    return n;
}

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
    char url[1200], header[8300];
    const char *headers[1];
    struct http_client_request req;
    struct http_client_reply reply = {0};
    struct err err = {0};
    cli_request(cli, &req, headers, header, sizeof(header));
    (void)snprintf(url, sizeof(url), "%s/v2/images/%s/file", cli->base, id);
    req.method = "PUT";
    req.url = url;
    req.content_type = "application/octet-stream";
    req.read_body = read_source;
    req.read_size = s->size;
    req.progress = progress;
    req.stop = interrupt_stops;
    req.arg = s;
    meter_start(&s->meter, "sent", 0, cli->quiet);
    int rv = http_client_call(&req, &reply, &err);
    meter_end(&s->meter);
    if (rv != 0 && interrupt_came()) {
        (void)fputs(CLI_INTERRUPTED, stderr);
        return CLI_FAILED;
    }
    if (rv != 0) {
        json_t *why = json_pack("{s:{s:s}}", "error", "message", err.msg);
        (void)fprintf(stderr, "tessera: upload failed: %s\n", cli_trouble(cli, rv, why));
        json_decref(why);
        return CLI_UNAVAILABLE;
    }
    json_t *answer = reply.body.size > 0 ? json_parse(reply.body.data, reply.body.size) : NULL;
    rv = reply.status == 204 ? CLI_OK : upload_refused(reply.status, answer);
    json_decref(answer);
    http_client_reply_free(&reply);
    return rv;
}

/* --- the image ------------------------------------------------------------------------------ */

static int create(struct cli *cli, const json_t *body, char *id, size_t id_size)
{
    json_t *image = NULL;
    int rv = cli_call(cli, "POST", "/v2/images", body, &image);
    (void)str_copy(id, id_size, json_str_or(image, "id", ""));
    json_decref(image);
    return rv;
}

/* Whether the file still is what was sent, which had the SHA-512 @sent. */
static int compare_source(struct pieces *p, const struct source *s, const char *sent)
{
    char now[DIGEST_TEXT];
    if (s->begin < 0) {
        return CLI_OK;
    }
    int64_t end = s->begin + s->sent;
    int rv = range_digest(s->fd, s->begin, end, DIGEST_SHA512, NULL, now);
    if (rv != 0) {
        return pieces_unreadable(p, rv);
    }
    bool same = strcmp(now, sent) == 0 && pread(s->fd, now, 1, (off_t)end) == 0 &&
                (s->size < 0 || !pieces_file_changed(p));
    (void)lseek(s->fd, (off_t)end, SEEK_SET); /* a shell shares the position of standard input */
    return same ? CLI_OK : pieces_changed(p);
}

/* The host has confirmed the request. If it shows a SHA-512, that must be the one that was sent. */
static int compare_stored(struct cli *cli, const char *id, const char *sent)
{
    char path[128];
    json_t *image = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    int rv = cli_call(cli, "GET", path, NULL, &image);
    if (rv == CLI_OK && image_sha512(image) != NULL && strcmp(image_sha512(image), sent) != 0) {
        (void)fprintf(stderr,
                      "tessera: the data was damaged on its way to the host: start again\n");
        cli_discard_image(cli, id);
        rv = CLI_FAILED;
    }
    json_decref(image);
    return rv;
}

/* @p: the file as it was. */
static int upload_whole(struct pieces *p, const json_t *body, struct source *s, char *id,
                        size_t id_size)
{
    uint8_t sum[DIGEST_MAX];
    char sent[DIGEST_TEXT];
    interrupt_catch(); /* before there is an image to delete */
    int rv = create(p->cli, body, id, id_size);
    if (rv != CLI_OK) {
        return rv;
    }
    s->sha512 = digest_new(DIGEST_SHA512);
    tsr_assert(s->sha512 != NULL);
    rv = send_whole(p->cli, id, s);
    digest_final(s->sha512, sum);
    digest_free(s->sha512);
    hex_encode(sum, digest_size(DIGEST_SHA512), sent);
    if (rv == CLI_OK && (rv = compare_source(p, s, sent)) != CLI_OK && interrupt_came()) {
        (void)fputs(CLI_INTERRUPTED, stderr);
    }
    if (rv != CLI_OK) {
        cli_discard_image(p->cli, id); /* nothing is left behind */
        return rv;
    }
    return compare_stored(p->cli, id, sent);
}

/* A new image and its upload: both, or neither. */
static int begin_pieces(struct pieces *p, const json_t *body)
{
    int rv = pieces_hash(p, PIECES_USUAL); /* this takes long, so there is no image yet */
    if (rv != CLI_OK) {
        return rv;
    }
    interrupt_catch();
    rv = create(p->cli, body, p->image, sizeof(p->image));
    if (rv != CLI_OK) {
        return rv;
    }
    rv = pieces_begin(p);
    interrupt_say(GOES_ON);
    if (interrupt_came()) {
        (void)fputs(CLI_INTERRUPTED, stderr);
        rv = CLI_FAILED;
    }
    if (rv != CLI_OK) {
        cli_discard_image(p->cli, p->image);
    }
    return rv;
}

/* The data that has arrived stays for a day, unless it is useless. */
static int upload_pieces(struct pieces *p, const json_t *body, bool known)
{
    bool useless = false;
    interrupt_say(GOES_ON);
    if (known && !p->cli->quiet) {
        (void)fprintf(stderr, "tessera: going on with the upload of image %s\n", p->image);
    }
    int rv = known ? CLI_OK : begin_pieces(p, body);
    rv = rv == CLI_OK ? pieces_send(p, &useless) : rv;
    if (useless) {
        cli_discard_image(p->cli, p->image);
    }
    return rv;
}

static int upload(struct cli *cli, const json_t *body, struct source *s, char *id, size_t id_size)
{
    struct pieces p = {
        .cli = cli, .fd = s->fd, .path = s->path, .size = s->size, .patience = s->patience};
    if (fstat(s->fd, &p.was) != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", s->path, strerror(errno));
        return CLI_FAILED;
    }
    enum pieces_found found = s->size > PIECES_FROM ? pieces_find(&p, body) : PIECES_NOT_TAKEN;
    if (found == PIECES_NO_ANSWER) {
        return CLI_UNAVAILABLE;
    }
    if (found == PIECES_NOT_TAKEN) {
        return upload_whole(&p, body, s, id, id_size);
    }
    int rv = upload_pieces(&p, body, found == PIECES_FOUND);
    for (unsigned n = 1; rv != CLI_OK && p.foreign && n < IMAGES_MAX; n++) {
        (void)fprintf(stderr, "tessera: starting again with a new image\n");
        p.foreign = false;
        rv = upload_pieces(&p, body, false);
    }
    (void)str_copy(id, id_size, p.image);
    pieces_free(&p);
    return rv;
}

/* Of data that could not be looked at before, or whose format the user said. */
static void warn_of(const json_t *image, const struct source *s)
{
    const char *is = wrong_format(image);
    char advice[160];
    if (s->looked_at) {
        return;
    }
    if (json_int(image, "size", -1) == 0) {
        (void)fprintf(stderr, "tessera: warning: %s was empty: no guest can boot the image\n",
                      s->path);
    } else if (is != NULL) {
        wrong_format_advice(is, json_str_or(image, "id", ""), advice);
        (void)fprintf(stderr,
                      "tessera: warning: the image is stored as raw, but it is %s: no guest can "
                      "boot it. What helps: %s\n",
                      is, advice);
    }
}

/* The local socket has no project, so what is uploaded there has no owner. */
static void warn_unseen(const json_t *image)
{
    const char *id = json_str_or(image, "id", ""), *seen = json_str_or(image, "visibility", "");
    if (json_str(image, "owner") == NULL && strcmp(seen, "public") != 0 &&
        strcmp(seen, "community") != 0) {
        (void)fprintf(stderr,
                      "tessera: warning: the image belongs to no project, so only administrators "
                      "see it. `openstack image set --public %s` shows it to all projects, and "
                      "--project PROJECT in place of --public gives it to one\n",
                      id);
    }
}

static int print_image(struct cli *cli, const char *id, const struct source *s)
{
    char path[128];
    json_t *image = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    int rv = cli_call(cli, "GET", path, NULL, &image);
    if (rv == CLI_OK) {
        warn_of(image, s); /* first, as scripts take the last line for the id */
        warn_unseen(image);
    }
    if (rv == CLI_OK && cli->json) {
        print_json(image);
    } else if (rv == CLI_OK) {
        (void)printf("%s\n", json_str_or(image, "id", ""));
    }
    json_decref(image);
    return rv;
}

/* --- the command ---------------------------------------------------------------------------- */

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

static bool source_open(struct source *s, const char *path)
{
    bool standard = strcmp(path, "-") == 0;
    s->path = standard ? "standard input" : path;
    s->size = -1; /* A part of standard input may have been read already. */
    s->fd = standard ? dup(0) : user_file_read(path, &s->size);
    struct stat st;
    bool is_file =
        s->fd >= 0 && fstat(s->fd, &st) == 0 && (S_ISREG(st.st_mode) || S_ISBLK(st.st_mode));
    s->begin = is_file ? lseek(s->fd, 0, SEEK_CUR) : -1;
    return s->fd >= 0;
}

/* The disk_format of a pipe. An error of reading it comes again when the data is sent. */
static const char *look_at_head(struct source *s)
{
    ssize_t n = 1;
    while (n > 0 && s->head_size < sizeof(s->head)) {
        n = read(s->fd, s->head + s->head_size, sizeof(s->head) - s->head_size);
        s->head_size += n > 0 ? (size_t)n : 0;
    }
    return head_format(s->head, s->head_size);
}

int cmd_image_upload(struct cli *cli)
{
    const char *name = cli_option(cli, "--name");
    const char *format = cli_option(cli, "--disk-format");
    const char *container = cli_option(cli, "--container-format");
    const char *minutes = cli_option(cli, "--wait");
    struct source s = {.fd = -1};
    char id[64] = "";
    if (cli->argc != 1 || !patience_begin(&s.patience, minutes, cli->quiet)) {
        return CLI_USAGE;
    }
    if (!source_open(&s, cli->argv[0])) {
        return CLI_FAILED;
    }
    if (format == NULL) {
        s.looked_at = s.size >= 0;
        format = s.looked_at ? file_format(s.fd, (uint64_t)s.size, s.path) : look_at_head(&s);
    }
    name = name != NULL ? name : base_name(s.path);
    if (!utf8_valid(name, strlen(name))) { /* file names may have any bytes */
        (void)fprintf(stderr, "tessera: %s is not UTF-8 text: name the image with --name\n", name);
        (void)close(s.fd);
        return CLI_REFUSED;
    }
    json_t *body = json_pack("{s:s,s:s,s:s}", "name", name, "disk_format", format,
                             "container_format", container != NULL ? container : "bare");
    int rv = body == NULL ? CLI_USAGE : cli_connect_image(cli);
    rv = rv == CLI_OK ? upload(cli, body, &s, id, sizeof(id)) : rv;
    rv = rv == CLI_OK ? print_image(cli, id, &s) : rv;
    json_decref(body);
    (void)close(s.fd);
    return rv;
}
