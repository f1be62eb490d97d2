#include "cli/image/local_export.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/replace.h"
#include "cli/image/convert.h"
#include "cli/image/unfinished.h"
#include "cli/image/upload_run.h"
#include "client/transfer/pieces.h"
#include "tessera/archive/layout.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

/* The first image as far as it is known, and the least sizes of all. */
struct forecast {
    json_t *body, *sizes;
    bool may_mark;
};

/* What an earlier run has begun counts against the quota already, so only the other disks must fit.
 * @digest is "" before the export is read; a second call follows then, unless this one refuses. */
static int check_missing(struct cli *cli, const struct upload_options *o, const json_t *fields,
                         const char *digest, const struct forecast *f)
{
    char key[UNFINISHED_KEY];
    json_auto_t *missing = tsr_need(json_array()), *others = tsr_need(json_array());
    unfinished_key(o, fields, digest, key);
    int rv = unfinished_survey(cli, o, key, f->sizes, missing, others);
    if (rv == CLI_OK) {
        rv = upload_run_check_export(cli, f->body, missing, json_array_size(f->sizes));
    }
    if (rv != CLI_OK || digest[0] != '\0') {
        unfinished_print_others(others);
    }
    return rv;
}

/* f->body has the descriptor's properties so far. */
static int ask_service(struct cli *cli, const struct upload_options *o, json_t *fields,
                       const char *format, struct forecast *f)
{
    if (o->replaces && json_array_size(f->sizes) > 1) {
        (void)fprintf(stderr,
                      "tessera: --replace switches one image, and this export has %zu disks. "
                      "Choose one with --disk\n",
                      json_array_size(f->sizes));
        return CLI_USAGE;
    }
    int rv = upload_run_connect(cli, o->run, fields);
    if (rv != CLI_OK ||
        (o->replaces && (rv = replace_check_first(cli, o->name, fields)) != CLI_OK)) {
        return rv;
    }
    source_complete_body(f->body, o, format, fields);
    /* A fixed token does not show its project, and an image is only continued for its owner. */
    bool knows_owner = cli->conn.socket != NULL || o->run->owner[0] != 0;
    /* An operator may allow only certain properties, and the upload must work all the same. */
    json_auto_t *marked = tsr_need(json_copy(f->body));
    (void)json_set_str(marked, UNFINISHED_MARK, "");
    f->may_mark = knows_owner && !upload_run_forbids(cli, marked);
    return f->may_mark ? check_missing(cli, o, fields, "", f)
                       : upload_run_check(cli, o->run, f->body, f->sizes);
}

/* --- an export that can be read at any position --------------------------------------------- */

/* False: reading the export ahead gains nothing, because its one wanted disk is a stream or is not
 * there. */
static bool choose_disks(const struct upload_options *o, struct local_export *x)
{
    size_t count = o->disk != NULL ? 1 : layout_count(x->layout);
    x->disks = tsr_need(calloc(count, sizeof(*x->disks)));
    for (size_t n = 0; n < count; n++) {
        struct verified_disk *d = &x->disks[n];
        (void)snprintf(d->choice, sizeof(d->choice), "%zu", n + 1);
        if (o->disk != NULL) {
            (void)str_copy(d->choice, sizeof(d->choice), o->disk);
        }
        const struct layout_disk *found = layout_find(x->layout, d->choice);
        if (found == NULL || (count == 1 && found->view.count == 0)) {
            return false;
        }
        d->view = found->view;
        d->size = found->size;
    }
    x->count = count;
    return true;
}

/* Adds the sizes, and returns the format of the first image. A compressed disk is nearly always a
 * VMDK. */
static const char *foresee_disks(const struct upload_options *o, const struct local_export *x,
                                 json_t *sizes)
{
    const char *first = NULL;
    for (size_t n = 0; n < x->count; n++) {
        const struct verified_disk *d = &x->disks[n];
        struct convert_result result = d->view.count > 0 ? convert_foresee(o, &d->view, d->size)
                                                         : convert_foresee_stream(o, "vmdk", -1);
        (void)json_array_append_new(sizes, json_integer(result.least_size));
        first = n == 0 ? result.format : first;
    }
    return first;
}

static int open_seekable(struct cli *cli, const struct upload_options *o, json_t *fields,
                         struct local_export *x, struct forecast *f)
{
    if (!choose_disks(o, x)) {
        return CLI_OK;
    }
    f->body = layout_properties(x->layout, x->disks[0].choice, fields);
    int rv = ask_service(cli, o, fields, foresee_disks(o, x, f->sizes), f);
    if (rv != CLI_OK) {
        return rv;
    }
    struct verified_options how = {.given = fields,
                                   .rewrites = o->rewrites,
                                   .hashes = o->convert == NULL,
                                   .chunk_bytes = pieces_offered_chunk_bytes(&cli->conn)};
    return verified_read(&x->source, &how, x->disks, x->count, x->digest);
}

/* --- a zip, or a compressed OVA ------------------------------------------------------------- */

static int hash_file(struct local_export *x)
{
    struct source *s = &x->source;
    struct meter meter;
    meter_start(&meter, "read", 0);
    int rv = range_digest(&s->view, 0, s->file.was.st_size, DIGEST_SHA256, &meter, x->digest);
    meter_end(&meter);
    if (rv != 0) {
        (void)err_set(&s->err, rv, "%s", err_text(rv));
        return source_failed(s);
    }
    return CLI_OK;
}

/* Its disks are streams. If it has several, the next run can at least keep those that are whole.
 * What is wrong with the data is reported when the first disk is sent. */
static int open_packed(struct cli *cli, const struct upload_options *o, json_t *fields,
                       struct local_export *x, struct forecast *f)
{
    struct source *s = &x->source;
    if (o->disk != NULL || o->folder || lseek(s->file.fd, 0, SEEK_SET) != 0) {
        return CLI_OK;
    }
    source_unpack(s, "1");
    if (s->unpacked == NULL) {
        return CLI_OK;
    }
    const char *format = source_look_at_head(s);
    f->body = unpacked_properties(s->unpacked, fields);
    if (s->err.code != 0 || json_str(f->body, UNPACK_DISKS) == NULL) {
        return CLI_OK;
    }
    struct convert_result first = convert_foresee_stream(o, format, unpacked_size(s->unpacked));
    (void)json_array_append_new(f->sizes, json_integer(first.least_size));
    const char *list = json_str_or(f->body, UNPACK_DISKS, "[]");
    json_auto_t *disks = json_parse(list, strlen(list));
    for (size_t n = 1; n < json_array_size(disks); n++) {
        (void)json_array_append_new(f->sizes, json_integer(0)); /* not known yet */
    }
    int rv = ask_service(cli, o, fields, first.format, f);
    return rv == CLI_OK && f->may_mark ? hash_file(x) : rv;
}

/* --- both ----------------------------------------------------------------------------------- */

/* Two runs with one key would take each other's images, so the second waits for the first. */
static int take_turn(struct cli *cli, const struct upload_options *o, const json_t *fields,
                     struct local_export *x, const struct forecast *f)
{
    unfinished_key(o, fields, x->digest, x->key);
    x->lock = unfinished_lock(x->key);
    if (!f->may_mark) {
        x->key[0] = '\0';
        return CLI_OK;
    }
    return check_missing(cli, o, fields, x->digest, f);
}

int local_export_open(struct cli *cli, const struct upload_options *o, json_t *fields,
                      struct local_export *x)
{
    struct source *s = &x->source;
    *x = (struct local_export){.source.file.fd = -1, .lock = -1};
    if (!o->unpack || !o->repeatable || from_url_is_web(o->source) ||
        (o->container != NULL && strcmp(o->container, "bare") != 0)) {
        return CLI_OK;
    }
    if (!source_open(s, o)) {
        return CLI_FAILED;
    }
    struct upload_options named = *o;
    named.name = x->name = source_name(s, o);
    if (x->name == NULL) {
        return CLI_REFUSED;
    }
    x->layout = o->folder ? layout_of_folder(s->folder) : layout_of_tar(s->file.fd);
    struct forecast f = {.sizes = tsr_need(json_array())};
    int rv = x->layout != NULL ? open_seekable(cli, &named, fields, x, &f)
                               : open_packed(cli, &named, fields, x, &f);
    unpacked_free(s->unpacked); /* a decompression may hold 128 MiB */
    s->unpacked = NULL;
    if (rv == CLI_OK && x->digest[0] != '\0') {
        rv = take_turn(cli, &named, fields, x, &f);
    }
    json_decref(f.body);
    json_decref(f.sizes);
    return rv;
}

void local_export_close(struct local_export *x)
{
    for (size_t n = 0; n < x->count; n++) {
        verified_free(&x->disks[n]);
    }
    if (x->lock >= 0) {
        (void)close(x->lock);
    }
    free(x->disks);
    free(x->name);
    layout_free(x->layout);
    source_close(&x->source);
}

bool local_export_is_ova(const char *path)
{
    uint8_t head[4096];
    struct stat file;
    int fd =
        stat(path, &file) == 0 && S_ISREG(file.st_mode) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0) {
        return false;
    }
    ssize_t size = read(fd, head, sizeof(head));
    struct layout *layout = layout_of_tar(fd); /* it also finds a descriptor that is not first */
    bool is_ova = layout != NULL || (size > 0 && inspect_is_ova(head, (size_t)size));
    layout_free(layout);
    (void)close(fd);
    return is_ova;
}
