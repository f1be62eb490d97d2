/* qemu-img reaches the disk and the result through descriptors that it inherits. So it opens the
 * very file that was inspected, whatever its name is, and no temporary file needs a name.
 *
 * qemu-img seeks in its input, so a pipe or an unpacked disk is first copied to a temporary file.
 */
#include "cli/image/convert.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/image/wrong_format.h"
#include "tessera/archive/converter.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/interrupt.h"
#include "tessera/sys/scratch.h"

enum { PIECE = 1 << 20 };
#define TIME_MAX_MS (UINT64_C(7) * 24 * 3600 * 1000) /* the user can interrupt it earlier */

/* What the inspection has found. */
struct input {
    const char *format;
    int64_t virtual_size;
    bool has_obstacle; /* Nova or Cinder would refuse it as it is */
};

struct convert_result convert_foresee_stream(const struct upload_options *o, const char *format,
                                             int64_t size)
{
    format = o->format != NULL ? o->format : format;
    if (o->convert != NULL && strcmp(format, "iso") != 0) {
        return (struct convert_result){o->convert, 1};
    }
    return (struct convert_result){format, size >= 0 ? size : 1};
}

struct convert_result convert_foresee(const struct upload_options *o, const struct file_view *file,
                                      int64_t size)
{
    int64_t virtual_size;
    const char *found = file_format(file, (uint64_t)size, &virtual_size);
    struct convert_result result = convert_foresee_stream(o, found, size);
    if (o->convert != NULL && strcmp(result.format, "raw") == 0 && virtual_size >= 0) {
        result.least_size = virtual_size;
    }
    return result;
}

int convert_check_program(void)
{
    struct process_options o = {
        .dir = "/", .urgent = true, .timeout_ms = TIME_MAX_MS, .stop = interrupt_stops};
    struct err err = {0};
    int rv = converter_try(o, &err);
    if (rv != 0) {
        (void)fprintf(
            stderr, "tessera: %s\n",
            rv != TSR_ENOENT
                ? err.msg
                : "--convert needs qemu-img on this machine. Install the package qemu-utils, "
                  "which some systems call qemu-img");
    }
    return rv == 0 ? CLI_OK : CLI_FAILED;
}

/* The static functions below return 0, or an error that s->err describes. */

/* From now on the source is the temporary file @fd. */
static int replace_file(struct source *s, int fd)
{
    if (s->file.fd >= 0) {
        (void)close(s->file.fd);
    }
    s->file.fd = fd;
    s->disk = NULL;
    s->view = (struct file_view){.ranges = &s->file, .count = 1};
    s->begin = lseek(fd, 0, SEEK_SET);
    if (s->begin != 0 || fstat(fd, &s->file.was) != 0) {
        return scratch_explain(&s->err, TSR_EIO, scratch_user_dir());
    }
    s->size = s->file.was.st_size;
    return 0;
}

static int copy_stream(struct source *s, int fd)
{
    char_auto_t *piece = tsr_need(malloc(PIECE));
    struct meter meter;
    int64_t copied = 0;
    long n;
    meter_start(&meter, "read", 0);
    while ((n = source_read_data(s, piece, PIECE)) > 0 && !interrupt_came()) {
        int rv = scratch_append(fd, piece, (size_t)n, 0);
        if (rv != 0) {
            n = scratch_explain(&s->err, rv, scratch_user_dir());
            break;
        }
        copied += n;
        meter_set(&meter, copied, 0);
    }
    meter_end(&meter);
    if (n != 0 && s->err.code == 0) {
        int code = interrupt_came() ? TSR_ECANCELED : (int)n;
        return err_set(&s->err, code, "%s", err_text(code));
    }
    return s->err.code;
}

static int make_seekable(struct source *s, const json_t *fields)
{
    int fd = scratch_open(scratch_user_dir());
    if (fd < 0) {
        return scratch_explain(&s->err, fd, scratch_user_dir());
    }
    int rv = copy_stream(s, fd);
    if (rv != 0) {
        (void)close(fd);
        return rv;
    }
    if (s->unpacked != NULL) {
        s->properties = unpacked_properties(s->unpacked, fields);
        unpacked_free(s->unpacked);
        s->unpacked = NULL;
    }
    return replace_file(s, fd);
}

/* qemu-img takes any bytes for a raw disk, and zeros for a missing end. The result would be a good
 * disk with a useless content, and nobody could see that any more. */
static int check_verdict(struct source *s, const struct inspect *i, bool guessed)
{
    const struct inspect_verdict *v = inspect_verdict(i);
    struct data_type is = v->data_is;
    char advice[160] = "leave --disk-format out";
    if (guessed && is.kind == DATA_UNREMARKABLE && strcmp(inspect_found_name(i), "raw") == 0 &&
        !file_format_begins_as_disk(s->file.fd)) {
        is = inspect_other_by_ending(s->path);
    }
    if (is.kind != DATA_UNREMARKABLE) {
        if (is.kind != DATA_DISK) {
            wrong_format_advice(is, NULL, NULL, advice);
        }
        return err_set(&s->err, TSR_EMEDIA, "it is %s, and no raw disk to convert. To fix it: %s",
                       is.name, advice);
    }
    if (v->cut_off || source_is_cut(s, v) || (s->strict && v->missing_bytes > 0)) {
        return err_set(&s->err, TSR_EMEDIA,
                       "its end is missing, so it is not converted. To fix it: " MISSING_ADVICE);
    }
    return v->unreadable ? err_set(&s->err, TSR_EMEDIA, "%s", inspect_nova(i)) : 0;
}

static int inspect_input(struct source *s, const char *declared, struct input *out)
{
    uint64_t size = (uint64_t)s->size;
    int64_t virtual_size = -1;
    const char *format = declared != NULL ? declared : file_format(&s->view, size, &virtual_size);
    struct inspect *i = tsr_need(inspect_new(format, "bare"));
    int rv = file_format_inspect(&s->view, size, i, &s->err);
    if (rv == 0) {
        rv = inspect_finish(i, size, &virtual_size, &s->err);
    }
    if (rv == 0) {
        rv = check_verdict(s, i, declared == NULL);
    }
    *out = (struct input){inspect_disk_format(i), virtual_size, inspect_nova(i) != NULL};
    inspect_free(i);
    return rv;
}

static int convert(struct source *s, const struct input *in, const char *target)
{
    int fd = scratch_open(scratch_user_dir());
    if (fd < 0) {
        return scratch_explain(&s->err, fd, scratch_user_dir());
    }
    struct converter_options o = {.from = in->format,
                                  .to = target,
                                  .virtual_size = in->virtual_size,
                                  .process = {.dir = "/",
                                              .input_fd = s->file.fd,
                                              .output_fd = fd,
                                              .urgent = true,
                                              .file_max = UINT64_MAX,
                                              .timeout_ms = TIME_MAX_MS,
                                              .stop = interrupt_stops}};
    int rv = converter_run(&o, &s->err);
    if (rv == 0 && file_view_change(&s->view) >= FILE_MODIFIED) {
        rv = err_set(&s->err, TSR_EIO, "it changed while it was converted: start again");
    } else if (rv == TSR_EIO && scratch_append(fd, "", 1, PIECE) == TSR_ENOSPC) {
        rv = scratch_explain(&s->err, TSR_ENOSPC, scratch_user_dir());
    }
    if (rv != 0) {
        (void)close(fd);
        return rv;
    }
    char note[80];
    (void)snprintf(note, sizeof(note), "Changed: the disk was converted from %s to %s.", in->format,
                   target);
    s->properties = s->properties != NULL ? s->properties : tsr_need(json_object());
    unpack_add_note(s->properties, note);
    s->end_unproven = false; /* the input was whole, even if the disk in it is trimmed */
    return replace_file(s, fd);
}

int convert_prepare(struct source *s, const json_t *fields)
{
    bool is_file = s->size >= 0 && s->disk == NULL;
    return is_file || make_seekable(s, fields) == 0 ? CLI_OK : source_failed(s);
}

int convert_source(const struct cli *cli, struct source *s, const char *target, const char **format)
{
    struct input in;
    if (inspect_input(s, *format, &in) != 0) {
        return source_failed(s);
    }
    if (strcmp(in.format, "iso") == 0) {
        (void)fprintf(stderr,
                      "tessera: %s is not converted, because only the format iso makes Nova "
                      "attach it as a CD\n",
                      s->path);
        return CLI_OK;
    }
    *format = target;
    if (strcmp(in.format, target) == 0 && !in.has_obstacle) {
        return CLI_OK;
    }
    if (!cli->quiet) {
        (void)fprintf(stderr, "tessera: converting %s from %s to %s, in %s\n", s->path, in.format,
                      target, scratch_user_dir());
    }
    return convert(s, &in, target) == 0 ? CLI_OK : source_failed(s);
}
