/* tessera image upload: makes a new image from a file. Large files are sent in pieces, if the
 * service supports that, so that the same command can continue after an interruption. Everything
 * else goes in one request, and so does data that is unpacked on its way. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/login/connect.h"
#include "cli/image/appliance.h"
#include "cli/image/convert.h"
#include "cli/image/fields.h"
#include "cli/image/from_url.h"
#include "cli/image/nova_values.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/meter.h"
#include "client/transfer/pieces.h"
#include "cli/terminal/progress.h"
#include "client/transfer/refusal.h"
#include "client/transfer/transfer.h"
#include "cli/image/source.h"
#include "cli/user_file.h"
#include "cli/image/wrong_format.h"
#include "cli/image/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/archive/ovf_folder.h"

#define GOES_ON "\ntessera: interrupted. Run the same command again within a day to continue\n"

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
    (void)snprintf(url, sizeof(url), "%s/v2/images/%s/file", cli->base, id);
    req.method = "PUT";
    req.url = url;
    req.content_type = "application/octet-stream";
    req.read_body = source_read_body;
    req.read_size = s->size;
    req.progress = progress;
    req.stop = interrupt_stops;
    req.arg = s;
    meter_start(&s->meter, "sent", 0, cli->quiet);
    int rv = cli_transfer(cli, &req, &reply, &err);
    meter_end(&s->meter);
    if (rv != 0 && interrupt_came()) {
        (void)fputs(CLI_INTERRUPTED, stderr);
        return CLI_FAILED;
    }
    if (rv != 0 && s->err.code != 0) {
        return source_failed(s);
    }
    if (rv != 0) {
        json_auto_t *why = json_pack("{s:{s:s}}", "error", "message", err.msg);
        (void)fprintf(stderr, "tessera: upload failed: %s\n", cli_trouble(cli, rv, why));
        return CLI_UNAVAILABLE;
    }
    json_auto_t *answer = reply.body.size > 0 ? json_parse(reply.body.data, reply.body.size) : NULL;
    rv = reply.status == 204 ? CLI_OK : upload_refused(reply.status, answer);
    http_client_reply_free(&reply);
    return rv;
}

/* --- the image ------------------------------------------------------------------------------ */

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
    json_auto_t *image = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    int rv = cli_call(cli, "GET", path, NULL, &image);
    if (rv == CLI_OK && image_sha512(image) != NULL && strcmp(image_sha512(image), sent) != 0) {
        (void)fprintf(stderr,
                      "tessera: the data was damaged on its way to the host: start again\n");
        cli_discard_image(cli, id);
        rv = CLI_FAILED;
    }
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
    s->sha512 = tsr_need(digest_new(DIGEST_SHA512));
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
    int rv = pieces_hash(p, PIECES_USUAL,
                         p->offered_chunk_bytes); /* this takes long, so there is no image yet */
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
        (void)fprintf(stderr, "tessera: resuming the upload of image %s\n", p->image);
    }
    int rv = known ? CLI_OK : begin_pieces(p, body);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = pieces_send(p, &useless);
    if (useless) {
        cli_discard_image(p->cli, p->image);
    }
    return rv;
}

static int upload(struct cli *cli, const json_t *body, struct source *s, char *id, size_t id_size)
{
    struct pieces p = {.cli = cli,
                       .fd = s->fd,
                       .path = s->path,
                       .size = s->size,
                       .stall = s->stall,
                       .was = s->was};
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

/* Only its last sector shows that a stream is a fixed VHD, and by then the image exists. */
static int correct_format(struct cli *cli, const char *id, struct source *s)
{
    char path[128];
    struct err err = {0};
    int64_t virtual_size;
    if (s->probe == NULL || inspect_finish(s->probe, (uint64_t)s->sent, &virtual_size, &err) != 0 ||
        strcmp(inspect_disk_format(s->probe), "vhd") != 0) {
        return CLI_OK;
    }
    json_auto_t *body = tsr_need(json_pack("{s:s}", "disk_format", "vhd"));
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/format", id);
    int rv = cli_call(cli, "PUT", path, body, NULL);
    if (rv == CLI_OK) {
        wrong_format_note_obstacle(cli, id, inspect_nova(s->probe));
        return CLI_OK;
    }
    (void)fprintf(stderr,
                  "tessera: %s%s is a fixed VHD, but the service did not change its format from "
                  "raw. To fix it: upload it with --disk-format vhd\n",
                  s->strict ? "" : "warning: ", s->path);
    if (s->strict) {
        cli_discard_image(cli, id);
    }
    return s->strict ? CLI_REFUSED : CLI_OK;
}

/* The local socket has no project, so what is uploaded there has no owner. */
static void warn_unseen(const json_t *image)
{
    const char *id = json_str_or(image, "id", ""), *seen = json_str_or(image, "visibility", "");
    if (json_str(image, "owner") == NULL && strcmp(seen, "public") != 0 &&
        strcmp(seen, "community") != 0) {
        (void)fprintf(stderr,
                      "tessera: warning: the image belongs to no project, so only administrators "
                      "see it. `tessera image set --public %s` shows it to all projects, and "
                      "--owner PROJECT in place of --public gives it to one\n",
                      id);
    }
}

static void print_images(const struct cli *cli, json_t *images)
{
    for (size_t n = 0; n < json_array_size(images); n++) {
        warn_unseen(json_array_get(images, n));
    }
    if (cli->json) {
        print_json(json_array_size(images) == 1 ? json_array_get(images, 0) : images);
        return;
    }
    for (size_t n = 0; n < json_array_size(images); n++) {
        (void)printf("%s\n", json_str_or(json_array_get(images, n), "id", ""));
    }
}

/* --- the command ---------------------------------------------------------------------------- */

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

/* Nova verifies the signature against the stored bytes, so they must stay as they are. */
static bool is_signed(const json_t *fields)
{
    return json_object_get(fields, "img_signature") != NULL;
}

static void warn_of_obstacle(const struct source *s, const json_t *fields)
{
    wrong_format_print_obstacle(s->path, s->obstacle, false);
    if (is_signed(fields)) {
        (void)fputs("tessera: signed data keeps its bytes, so convert the disk with qemu-img "
                    "yourself, and sign the result\n",
                    stderr);
    }
}

/* A conversion may take an hour, and a wrong password should not be found only then. The upload
 * logs in once more, as this token may have expired by that time. */
static int log_in_and_convert(struct cli *cli, struct source *s, const json_t *fields,
                              const char *target, const char **format)
{
    int rv = cli_connect_image(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    return convert_source(cli, s, fields, target, format);
}

static int upload_source(struct cli *cli, const struct upload_options *o, struct source *s,
                         const char *name, json_t *fields, char id[CLI_IMAGE_ID])
{
    json_auto_t *body = NULL;
    int rv = source_check_sum(cli, s);
    if (rv != CLI_OK) {
        return rv;
    }
    const char *format = o->format;
    rv = o->convert != NULL ? log_in_and_convert(cli, s, fields, o->convert, &format) : CLI_OK;
    if (rv != CLI_OK) {
        return rv;
    }
    rv = source_describe(s, name, format, o->container != NULL ? o->container : "bare", &body);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = cli_connect_image(cli);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = fields_resolve(cli, fields);
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *described = s->unpacked != NULL ? unpacked_properties(s->unpacked, fields) : NULL;
    (void)json_object_update(body, s->unpacked != NULL ? described : s->properties);
    (void)json_object_update(body, fields);
    rv = upload(cli, body, s, id, CLI_IMAGE_ID);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = correct_format(cli, id, s);
    if (rv == CLI_OK && s->unpacked != NULL) {
        rv = unpacked_settle(cli, s->unpacked, fields, described, id);
    }
    if (rv == CLI_OK && !s->warned) {
        source_print_verdict(s, id); /* before the id, as scripts take the last line for it */
    }
    if (rv == CLI_OK && s->obstacle != NULL) {
        warn_of_obstacle(s, fields);
    }
    return rv;
}

static int upload_opened(struct cli *cli, const struct upload_options *o, struct source *s,
                         json_t *fields, char id[CLI_IMAGE_ID])
{
    const char *file = s->folder != NULL ? ovf_folder_descriptor(s->folder) : base_name(s->path);
    size_t ending = s->folder != NULL ? strlen(".ovf") : 0;
    char_auto_t *stem = tsr_need(strndup(file, strlen(file) - ending));
    const char *name = o->name != NULL ? o->name : stem;
    if (!utf8_valid(name, strlen(name))) { /* file names may have any bytes */
        (void)fprintf(stderr, "tessera: %s is not UTF-8 text: name the image with --name\n", name);
        return CLI_REFUSED;
    }
    if (o->unpack) {
        source_unpack(s, o->disk);
    }
    if (s->unpacked != NULL && o->convert == NULL && !is_signed(fields) &&
        (o->format == NULL || strcmp(o->format, "vmdk") == 0)) {
        unpacked_rewrite_vmdk(s->unpacked, cli->quiet);
    }
    return upload_source(cli, o, s, name, fields, id);
}

static int upload_file(struct cli *cli, const struct upload_options *o, json_t *fields,
                       char id[CLI_IMAGE_ID])
{
    struct source s = {.fd = -1, .sum = *o->sum, .stall = o->stall, .strict = o->strict};
    bool nameless = user_file_is_standard(o->source) && o->name != NULL;
    const char *listed_as = nameless ? o->name : o->source;
    if (vendor_sum_look_up(&s.sum, listed_as) != CLI_OK ||
        !(o->folder ? source_open_folder(&s, o->source) : source_open(&s, o->source))) {
        return CLI_FAILED;
    }
    int rv = upload_opened(cli, o, &s, fields, id);
    source_close(&s);
    return rv;
}

/* A descriptor stands for its folder, unless the user declares a format to store the text itself.
 * False: the options do not fit the source, as it says. */
static bool classify_source(struct upload_options *o)
{
    struct stat st = {0};
    bool web = from_url_is_web(o->source);
    if (!web && !user_file_is_standard(o->source)) {
        (void)stat(o->source, &st); /* a failure is reported when it is opened */
    }
    bool as_it_is = !o->unpack && (o->format != NULL || o->container != NULL);
    o->folder = S_ISDIR(st.st_mode) ||
                (S_ISREG(st.st_mode) && ovf_folder_is_descriptor(o->source) && !as_it_is);
    o->repeatable = web || o->folder || S_ISREG(st.st_mode);
    o->unpack = o->unpack || o->folder;
    if (o->folder && o->sum->option != NULL) {
        (void)fprintf(stderr, "tessera: %s is for one file. A folder is verified by its .mf\n",
                      o->sum->option);
        return false;
    }
    if (o->disk != NULL && (o->disk[0] == 0 || strlen(o->disk) >= UNPACK_DISK_NAME ||
                            !utf8_valid(o->disk, strlen(o->disk)))) {
        (void)fputs("tessera: --disk takes the name or the number of a disk\n", stderr);
        return false;
    }
    return true;
}

/* False: --convert does not fit the rest of the command, as it says. */
static bool may_convert(const struct upload_options *o, const json_t *fields)
{
    const char *why = NULL;
    if (strcmp(o->convert, "qcow2") != 0 && strcmp(o->convert, "raw") != 0) {
        why = "takes qcow2 or raw";
    } else if (from_url_is_web(o->source)) {
        why = "runs on this machine, but the cluster downloads a URL. Download the file first, or "
              "ask the operator for the setting import_convert";
    } else if (o->container != NULL && strcmp(o->container, "bare") != 0) {
        why = "makes a bare disk: leave out --container-format";
    } else if (is_signed(fields)) {
        why = "would break the signature. Convert the disk with qemu-img, and sign the result";
    }
    if (why != NULL) {
        (void)fprintf(stderr, "tessera: --convert %s\n", why);
    }
    return why == NULL;
}

int cmd_image_upload(struct cli *cli)
{
    struct vendor_sum sum = {0};
    struct upload_options o = {.name = cli_option(cli, "--name"), .sum = &sum};
    json_auto_t *fields = json_object(), *images = json_array();
    o.format = cli_option(cli, "--disk-format");
    o.container = cli_option(cli, "--container-format");
    o.disk = cli_option(cli, "--disk");
    o.convert = cli_option(cli, "--convert");
    bool good = vendor_sum_take(cli, o.sum);
    const char *minutes = cli_option(cli, "--wait");
    good = good && fields_take(cli, fields);
    o.unpack = cli_flag(cli, "--unpack") || o.disk != NULL;
    o.strict = cli_flag(cli, "--strict");
    if (!good || cli->argc != 1 || !stall_begin(&o.stall, minutes, cli->quiet)) {
        return CLI_USAGE;
    }
    o.source = cli->argv[0];
    if (!classify_source(&o) || (o.convert != NULL && !may_convert(&o, fields))) {
        return CLI_USAGE;
    }
    nova_values_warn(fields);
    appliance_step *step = from_url_is_web(o.source) ? from_url_import : upload_file;
    int rv = appliance_upload(cli, &o, fields, step, images);
    if (rv == CLI_OK) {
        print_images(cli, images);
    }
    return rv;
}
