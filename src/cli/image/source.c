#include "cli/image/source.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/verified.h"
#include "cli/image/wrong_format.h"
#include "client/transfer/pieces.h"
#include "tessera/archive/ovf_folder.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/user_file.h"

/* --- the verdict ---------------------------------------------------------------------------- */

/* A vendor may leave out the unused end of a disk, but in a pipe that looks like a broken one. */
bool source_is_cut(const struct source *s, const struct inspect_verdict *verdict)
{
    return s->end_unproven && (verdict->missing_bytes > 0 || s->lacks_footer);
}

static bool is_refused(const struct source *s)
{
    bool flawed = s->verdict.data_is.kind != DATA_UNREMARKABLE || s->verdict.missing_bytes > 0 ||
                  s->verdict.unreadable || s->finding.code != 0;
    return s->no_disk || source_is_cut(s, &s->verdict) || (s->strict && flawed);
}

void source_print_verdict(struct source *s, const char *id, struct format_offer *offer)
{
    struct data_type is = s->verdict.data_is;
    const char *level = s->strict ? "" : "warning: ";
    char text[160] = "leave --disk-format out";
    s->warned = true;
    if (s->no_disk) {
        wrong_format_print_no_disk(s->path, is);
    } else if (is.kind == DATA_EMPTY) {
        (void)fprintf(stderr, "tessera: %s%s %s empty: no guest can boot it\n", level, s->path,
                      s->size == 0 ? "is" : "was");
    } else if (is.kind != DATA_UNREMARKABLE) {
        if ((id != NULL && s->bare) || is.kind != DATA_DISK) {
            wrong_format_advice(is, id, offer, text);
        }
        (void)fprintf(
            stderr,
            "tessera: %s%s %s stored as raw, but it is %s: no guest can boot it. To fix it: %s\n",
            level, s->path, s->strict ? "would be" : "is", is.name, text);
    }
    if (s->strict && s->verdict.unreadable) {
        wrong_format_print_obstacle(s->path, s->obstacle, true);
    }
    bool is_cut = source_is_cut(s, &s->verdict);
    if (is_cut && s->lacks_footer) {
        (void)fprintf(stderr, "tessera: the end of %s is missing: %s\n", s->path, s->finding.msg);
    } else if (s->finding.code != 0) {
        (void)fprintf(stderr, "tessera: %s%s: %s\n", level, s->path, s->finding.msg);
    }
    if (s->verdict.missing_bytes > 0) {
        bool may_be_trimmed = is_cut && !s->verdict.cut_off;
        format_bytes((int64_t)s->verdict.missing_bytes, text);
        (void)fprintf(stderr,
                      "tessera: %sthe end of %s is missing (at least %s), as after an interrupted "
                      "download. To fix it: " MISSING_ADVICE "%s\n",
                      is_cut ? "" : level, s->path, text,
                      may_be_trimmed ? ". If it is published like that, give its --sha256" : "");
    }
}

/* Ends the inspection after @size bytes, or after a finding @rv in @err, which the service explains
 * if the image is bare. Returns whether the data may be stored. */
static bool verdict_take(struct source *s, int rv, struct err *err, int64_t size)
{
    int64_t virtual_size;
    bool good_so_far = rv == 0 && size >= (int64_t)sizeof(s->head);
    if (rv == 0) {
        rv = inspect_finish(s->inspect, (uint64_t)size, &virtual_size, err);
    }
    bool wrapped =
        !s->bare && inspect_is_container(inspect_found_other(s->inspect).kind); /* as declared */
    if (rv == 0 && !wrapped && !s->fixed_vhd) {
        s->verdict = *inspect_verdict(s->inspect);
        s->obstacle = inspect_nova(s->inspect);
    } else if (rv == TSR_EMEDIA && s->guessed && inspect_found_delta(s->inspect)) {
        s->verdict.data_is = DATA_TYPE_SNAPSHOT;
    } else if (rv == TSR_EMEDIA && !s->bare && !wrapped) {
        s->finding = *err;
        s->lacks_footer = good_so_far;
    }
    inspect_free(s->inspect);
    s->inspect = NULL;
    enum data_kind kind = s->verdict.data_is.kind;
    s->no_disk = s->wants_disk ? inspect_is_no_disk(kind) : s->guessed && kind == DATA_SNAPSHOT;
    return !is_refused(s);
}

/* A file is inspected before anything is sent. */
static int verdict_of_file(struct source *s, const char *format)
{
    struct err err = {0};
    char doubt[DOUBT_TEXT] = "";
    bool inspected = s->guessed && s->disk == NULL && strcmp(format, "raw") == 0;
    int rv = file_format_inspect(&s->view, (uint64_t)s->size, s->inspect, &err);
    bool good = verdict_take(s, rv, &err, s->size);
    bool plain = inspected && rv == 0 && s->verdict.data_is.kind == DATA_UNREMARKABLE;
    struct data_type named = inspect_other_by_ending(s->path);
    if (plain && named.kind != DATA_UNREMARKABLE && !file_format_begins_as_disk(s->file.fd)) {
        s->verdict.data_is = named;
        s->no_disk = true;
        good = false;
    }
    if (s->guessed || !good) {
        source_print_verdict(s, NULL, NULL);
    }
    if (plain && !s->no_disk) {
        file_format_doubt(s->file.fd, (uint64_t)s->size, (struct data_type){0}, doubt);
    }
    if (doubt[0] != 0) {
        (void)fprintf(stderr, "tessera: warning: %s is stored as raw, and %s\n", s->path, doubt);
    }
    return good ? CLI_OK : CLI_REFUSED;
}

/* Most streams that are no disk show it at once, so that no image is made for them. */
static int verdict_of_head(struct source *s, const char *format)
{
    if (!s->wants_disk || strcmp(format, "raw") != 0) {
        return CLI_OK;
    }
    struct err err = {0};
    struct inspect *i = tsr_need(inspect_new(format, "bare"));
    bool is_all = s->head_size < sizeof(s->head);
    int rv = inspect_write(i, s->head, s->head_size, &err);
    if (rv == 0 && is_all) {
        rv = inspect_finish(i, s->head_size, &(int64_t){0}, &err);
    }
    struct data_type is = is_all ? inspect_verdict(i)->data_is : inspect_found_other(i);
    inspect_free(i);
    if (rv != 0 || !inspect_is_no_disk(is.kind)) {
        return CLI_OK;
    }
    wrong_format_print_no_disk(s->path, is);
    return CLI_REFUSED;
}

/* --- reading -------------------------------------------------------------------------------- */

/* No digests of pieces tie these bytes to the verified ones, so the last of them leave only if
 * nothing has touched the export since. */
static long read_disk(struct source *s, void *data, size_t size)
{
    long n = file_view_read(&s->view, data, size, s->position);
    if (n < 0) {
        return err_set(&s->err, (int)n, "%s", err_text((int)n));
    }
    s->position += n;
    if ((n == 0 || s->position == s->size) && file_view_change(&s->view) != FILE_SAME) {
        return err_set(&s->err, TSR_EIO, "it changed while it was read: start again");
    }
    return n;
}

static long read_plain(struct source *s, void *data, size_t size)
{
    ssize_t n = read(s->file.fd, data, size);
    if (n > 0 && s->sum.digest != NULL) {
        digest_update(s->sum.digest, data, (size_t)n);
    }
    return n >= 0 ? n : err_from_errno(errno);
}

/* A stream has no end unless it matches its vendor's checksum. */
long source_read_data(struct source *s, void *data, size_t size)
{
    if (s->err.code != 0) {
        return s->err.code;
    }
    if (s->disk != NULL) {
        return read_disk(s, data, size);
    }
    long n = s->unpacked != NULL ? unpacked_read(s->unpacked, data, size, &s->err)
                                 : read_plain(s, data, size);
    if (n != 0) {
        return n;
    }
    if (s->sum.algo != NULL || (s->unpacked != NULL && unpacked_was_packed(s->unpacked))) {
        s->end_unproven = false;
    }
    return vendor_sum_end(&s->sum, &s->err);
}

/* The last bytes of a file leave only if all that were sent match its vendor's checksum too. */
static bool is_as_checked(struct source *s, const void *data, size_t size)
{
    if (s->sent_sum.digest == NULL) {
        return true;
    }
    digest_update(s->sent_sum.digest, data, size);
    return (size > 0 && s->sent < s->size) || vendor_sum_end(&s->sent_sum, &(struct err){0}) == 0;
}

/* Takes the next @size bytes of a stream that is taken for raw, or its end. */
static void probe(struct source *s, const void *data, size_t size)
{
    struct err err = {0};
    int rv = size > 0 ? inspect_write(s->probe, data, size, &err)
                      : inspect_finish(s->probe, (uint64_t)s->sent, &(int64_t){0}, &err);
    s->fixed_vhd = rv == 0 && size == 0 && strcmp(inspect_disk_format(s->probe), "vhd") == 0;
    if (rv != 0) {
        inspect_free(s->probe);
        s->probe = NULL;
    }
}

/* An error breaks the request off, so that the image never becomes active. */
long source_read_body(void *arg, void *data, size_t size)
{
    struct source *s = arg;
    struct err err = {0};
    size_t left = s->head_size - s->head_sent;
    long n = (long)(left < size ? left : size);
    if (left > 0) {
        memcpy(data, s->head + s->head_sent, (size_t)n);
        s->head_sent += (size_t)n;
    } else {
        n = source_read_data(s, data, size);
    }
    if (interrupt_came() || n < 0) {
        return interrupt_came() ? TSR_ECANCELED : n;
    }
    if (s->sha512 != NULL) {
        digest_update(s->sha512, data, (size_t)n);
    }
    s->sent += n;
    if (!is_as_checked(s, data, (size_t)n)) {
        return err_set(&s->err, TSR_EIO, "it changed while it was read: start again");
    }
    if (s->probe != NULL && s->inspect != NULL) {
        probe(s, data, (size_t)n);
    }
    int rv = s->inspect != NULL ? inspect_write(s->inspect, data, (size_t)n, &err) : 0;
    if (s->inspect != NULL && (rv != 0 || n == 0) && !verdict_take(s, rv, &err, s->sent)) {
        bool always = s->no_disk || source_is_cut(s, &s->verdict);
        return err_set(&s->err, TSR_EMEDIA, "nothing was stored%s",
                       always ? "" : ", because of --strict");
    }
    return n;
}

int source_failed(struct source *s)
{
    source_print_verdict(s, NULL, NULL);
    (void)fprintf(stderr, "tessera: %s: %s\n", s->path, s->err.msg);
    return s->err.code == TSR_EMEDIA ? CLI_REFUSED : CLI_FAILED;
}

/* --- opening -------------------------------------------------------------------------------- */

static bool open_file(struct source *s, const char *path)
{
    bool standard = strcmp(path, "-") == 0;
    s->path = standard ? "standard input" : path;
    s->size = -1; /* A part of standard input may have been read already. */
    s->file.fd = standard ? dup(0) : user_file_read(path, &s->size);
    if (s->file.fd >= 0 && fstat(s->file.fd, &s->file.was) != 0) {
        user_file_complain(s->path, errno);
        return false;
    }
    bool is_file =
        s->file.fd >= 0 && (S_ISREG(s->file.was.st_mode) || S_ISBLK(s->file.was.st_mode));
    s->begin = is_file ? lseek(s->file.fd, 0, SEEK_CUR) : -1;
    s->end_unproven = !is_file;
    return s->file.fd >= 0;
}

static bool open_folder(struct source *s, const char *path)
{
    if (ovf_folder_open(path, &s->folder, &s->err) != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", path, s->err.msg);
        return false;
    }
    return true;
}

bool source_open(struct source *s, const struct upload_options *o)
{
    *s = (struct source){.file = {.fd = -1, .size = FILE_RANGE_ALL},
                         .view = {.ranges = &s->file, .count = 1},
                         .path = o->source,
                         .size = -1,
                         .begin = -1,
                         .strict = o->strict,
                         .wants_disk = o->wants_disk};
    if (o->verified != NULL && o->verified->view.count > 0) {
        s->disk = o->verified;
        s->view = s->disk->view;
        s->size = s->disk->size;
        s->properties = tsr_need(json_copy(s->disk->properties));
        return true;
    }
    bool nameless = user_file_is_standard(o->source) && o->name != NULL;
    if (vendor_sum_look_up(o->sum, nameless ? o->name : o->source) != CLI_OK) {
        return false;
    }
    s->sum = *o->sum;
    return o->folder ? open_folder(s, o->source) : open_file(s, o->source);
}

char *source_name(const struct source *s, const struct upload_options *o)
{
    const char *name = o->name;
    size_t ending = 0;
    if (name == NULL) {
        name = s->folder != NULL ? ovf_folder_descriptor(s->folder) : basename(s->path);
        ending = s->folder != NULL ? strlen(".ovf") : 0;
    }
    if (!utf8_valid(name, strlen(name))) { /* file names may have any bytes */
        (void)fprintf(stderr, "tessera: %s is not UTF-8 text: name the image with --name\n", name);
        return NULL;
    }
    return tsr_need(strndup(name, strlen(name) - ending));
}

void source_complete_body(json_t *body, const struct upload_options *o, const char *format,
                          json_t *fields)
{
    (void)json_set_str(body, "name", o->name);
    (void)json_set_str(body, "disk_format", format);
    (void)json_set_str(body, "container_format", o->container != NULL ? o->container : "bare");
    (void)json_object_update(body, fields);
}

const char *source_look_at_head(struct source *s)
{
    long n = 1;
    while (n > 0 && s->head_size < sizeof(s->head)) {
        n = source_read_data(s, s->head + s->head_size, sizeof(s->head) - s->head_size);
        s->head_size += n > 0 ? (size_t)n : 0;
    }
    return file_format_of_head(s->head, s->head_size);
}

int source_describe(struct source *s, const char *name, const char *format, const char *container,
                    json_t **body_out)
{
    bool find = format == NULL;
    s->guessed = find;
    if (s->size < 0 && (find || s->unpacked != NULL)) {
        const char *found = source_look_at_head(s);
        format = find ? found : format;
    } else if (find) {
        format = file_format(&s->view, (uint64_t)s->size, &(int64_t){0});
    }
    s->bare = strcmp(container, "bare") == 0;
    if (s->err.code == 0 && !s->bare && s->unpacked != NULL && unpacked_was_packed(s->unpacked)) {
        (void)err_set(&s->err, TSR_EMEDIA,
                      "an unpacked disk is bare: leave out --container-format or --unpack");
    }
    if (s->err.code != 0) {
        return source_failed(s);
    }
    *body_out = json_pack("{s:s, s:s, s:s}", "name", name, "disk_format", format,
                          "container_format", container);
    /* Formats such as ami say nothing about the data in their containers. */
    bool binding =
        s->bare || inspect_type_named(format).kind == DATA_DISK || strcmp(format, "raw") == 0;
    s->inspect = tsr_need(inspect_new(binding ? format : "", "bare"));
    if (find && s->size < 0 && strcmp(format, "raw") == 0) {
        s->probe = tsr_need(inspect_new("", "bare"));
    }
    if (*body_out == NULL) {
        return CLI_USAGE;
    }
    return s->size >= 0 ? verdict_of_file(s, format) : verdict_of_head(s, format);
}

/* A file that is not packed keeps the advantages of a file. */
void source_unpack(struct source *s, const char *disk)
{
    bool sole = disk == NULL || unpack_check_sole(disk, &(struct err){0}) == 0;
    if (s->size < 0 || !sole || !unpacked_is_plain_file(s->file.fd, s->size)) {
        vendor_sum_begin(&s->sum);
        s->unpacked = unpacked_new(s->file.fd, s->folder, s->sum.digest, disk);
        s->size = s->begin = -1;
    }
}

int source_check_sum(struct source *s, struct connection *conn, bool converts)
{
    if (s->size >= 0) {
        bool sent_as_checked = s->sum.algo != NULL && !converts;
        if (sent_as_checked && s->size > PIECES_FROM) {
            s->sums.chunk_bytes = pieces_offered_chunk_bytes(conn);
        }
        int rv = vendor_sum_check_file(&s->sum, s->file.fd, s->size, s->path,
                                       converts ? NULL : &s->sums);
        s->checked = rv == CLI_OK && sent_as_checked;
        return rv;
    }
    if (s->unpacked == NULL) {
        vendor_sum_begin(&s->sum);
    }
    return CLI_OK;
}

void source_close(struct source *s)
{
    json_decref(s->properties);
    inspect_free(s->inspect);
    inspect_free(s->probe);
    unpacked_free(s->unpacked);
    ovf_folder_close(s->folder);
    digest_free(s->sum.digest);
    digest_free(s->sent_sum.digest);
    piece_sums_free(&s->sums);
    if (s->file.fd >= 0) {
        (void)close(s->file.fd);
    }
}
