/* tessera image upload: makes new images from a file, a pipe, a folder or a URL. appliance.c goes
 * through the disks, and calls upload_file for each local one, which ends in send.c. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/image/replace.h"
#include "cli/image/appliance.h"
#include "cli/image/commands.h"
#include "cli/image/convert.h"
#include "cli/image/datastore.h"
#include "cli/image/fields.h"
#include "cli/image/further_disks.h"
#include "cli/image/local_export.h"
#include "cli/image/new_images.h"
#include "cli/image/nova_values.h"
#include "cli/image/send.h"
#include "cli/image/upload_run.h"
#include "cli/image/version_notes.h"
#include "cli/image/versions.h"
#include "cli/image/wrong_format.h"
#include "cli/terminal/confirm.h"
#include "client/transfer/pieces.h"
#include "tessera/archive/ovf_folder.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/user_file.h"

/* Only its last sector shows that a stream is a fixed VHD, and by then the image exists. */
static int correct_format(struct cli *cli, const char *id, struct source *s)
{
    char path[128];
    if (!s->fixed_vhd) {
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
    return s->strict ? CLI_REFUSED : CLI_OK;
}

/* --- one disk ------------------------------------------------------------------------------- */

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

/* A new object with the properties that follow from the source, as far as it has been read. */
static json_t *properties_of(const struct source *s, const json_t *fields)
{
    if (s->unpacked != NULL) {
        return unpacked_properties(s->unpacked, fields);
    }
    return tsr_need(s->properties != NULL ? json_copy(s->properties) : json_object());
}

/* Hashing, converting or the search for a VMDK's footer may take an hour, and a wrong password or
 * an exceeded quota should not be found only then. */
static int check_before_work(struct cli *cli, const struct upload_options *o, struct source *s,
                             json_t *fields)
{
    int searches = s->unpacked != NULL ? unpacked_find_disk(s->unpacked, &s->err) : 0;
    if (searches < 0) {
        return source_failed(s);
    }
    if (s->disk != NULL || (searches == 0 && o->convert == NULL && s->size <= PIECES_FROM)) {
        return CLI_OK; /* its export was checked as a whole, or the upload itself comes next */
    }
    int rv = upload_run_connect(cli, o->run, fields);
    if (rv != CLI_OK) {
        return rv;
    }
    int64_t announced = s->unpacked != NULL ? unpacked_size(s->unpacked) : -1;
    struct convert_result result = s->size >= 0 ? convert_foresee(o, &s->view, s->size)
                                                : convert_foresee_stream(o, "vmdk", announced);
    json_auto_t *body = properties_of(s, fields),
                *sizes = tsr_need(json_pack("[I]", (json_int_t)result.least_size));
    source_complete_body(body, o, result.format, fields);
    return upload_run_check(cli, o->run, body, sizes);
}

static int check_replacement(struct cli *cli, const struct upload_options *o, json_t *fields)
{
    int rv = upload_run_connect(cli, o->run, fields);
    return rv == CLI_OK ? replace_check_first(cli, o->name, fields) : rv;
}

/* A disk in an archive may come with a description of its machine. This is known once the beginning
 * of the disk has been found. */
static bool is_plain_disk(const struct source *s)
{
    return s->disk == NULL && (s->unpacked == NULL || !unpacked_is_archive(s->unpacked));
}

/* Does all that comes before the image. *@format becomes that of a conversion's result. */
static int prepare(struct cli *cli, const struct upload_options *o, struct source *s,
                   json_t *fields, const char **format)
{
    if (o->unpack && s->disk == NULL) {
        source_unpack(s, o->disk);
    }
    if (s->unpacked != NULL && o->rewrites) {
        unpacked_rewrite_vmdk(s->unpacked, o->verified != NULL ? &o->verified->rewrite : NULL);
    }
    int rv = check_before_work(cli, o, s, fields);
    if (rv == CLI_OK && o->replaces && is_plain_disk(s)) {
        rv = replace_check_machine(cli, o, o->name, fields);
    }
    bool converts = o->convert != NULL;
    if (rv != CLI_OK || (rv = source_check_sum(s, &cli->conn, converts)) != CLI_OK || !converts) {
        return rv;
    }
    bool was_stream = s->size < 0; /* then only its copy shows how large the disk is */
    if ((rv = convert_prepare(s, fields)) != CLI_OK ||
        (was_stream && (rv = check_before_work(cli, o, s, fields)) != CLI_OK)) {
        return rv;
    }
    return convert_source(cli, s, o->convert, format);
}

/* Gives the image what only the end of a stream has shown. @early: the properties that it has. */
static int settle(struct cli *cli, const struct upload_options *o, struct source *s, json_t *fields,
                  json_t *early, const char *id)
{
    int rv = correct_format(cli, id, s);
    if (rv == CLI_OK && s->unpacked != NULL) {
        rv = unpacked_settle(cli, s->unpacked, fields, early, id);
    }
    if (rv != CLI_OK && !o->run->inherited) {
        cli_discard_image(cli, id); /* its guests might not boot */
    }
    return rv;
}

static int upload_source(struct cli *cli, const struct upload_options *o, struct source *s,
                         json_t *fields, char id[CLI_IMAGE_ID])
{
    json_auto_t *body = NULL;
    const char *format = o->format, *container = o->container != NULL ? o->container : "bare";
    int rv;
    if ((o->replaces && (rv = check_replacement(cli, o, fields)) != CLI_OK) ||
        (rv = prepare(cli, o, s, fields, &format)) != CLI_OK ||
        (rv = source_describe(s, o->name, format, container, &body)) != CLI_OK ||
        (rv = upload_run_connect(cli, o->run, fields)) != CLI_OK) {
        return rv;
    }
    json_auto_t *early = properties_of(s, fields);
    (void)json_object_update(body, early);
    (void)json_object_update(body, fields);
    if ((rv = send_image(cli, o, s, body, fields, id)) != CLI_OK ||
        (rv = settle(cli, o, s, fields, early, id)) != CLI_OK) {
        return rv;
    }
    if (!s->warned) {
        /* before the id, as scripts take the last line for it */
        source_print_verdict(s, id, &(struct format_offer){.cli = cli});
    }
    if (s->obstacle != NULL) {
        warn_of_obstacle(s, fields);
    }
    return CLI_OK;
}

static int upload_file(struct cli *cli, const struct upload_options *o, json_t *fields,
                       char id[CLI_IMAGE_ID])
{
    struct source s;
    int rv = CLI_FAILED;
    if (source_open(&s, o)) {
        char_auto_t *name = source_name(&s, o);
        struct upload_options named = *o;
        named.name = name;
        rv = name != NULL ? upload_source(cli, &named, &s, fields, id) : CLI_REFUSED;
    }
    if (rv == CLI_REFUSED || s.verdict.missing_bytes > 0) {
        datastore_advise(o);
    }
    source_close(&s);
    return rv;
}

/* --- the command ---------------------------------------------------------------------------- */

/* A person is asked, in place of the refusal that a script gets. */
static bool wants_unpacking(const struct cli *cli, const struct upload_options *o)
{
    enum { ANSWER_MS = 30000 };
    if (cli->quiet || cli->json || !o->wants_disk || !o->repeatable) {
        return false;
    }
    return confirm_can_offer() && local_export_is_ova(o->source) &&
           confirm_offer("This file is an OVA, which no guest can boot as it is. Unpack its disks, "
                         "as --unpack does?",
                         ANSWER_MS);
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

static int publish(struct cli *cli, const struct upload_options *o, const json_t *fields,
                   json_t *images)
{
    json_auto_t *listed = NULL;
    interrupt_catch(); /* the user must learn the id of the hidden image */
    (void)versions_read_listed(cli, json_array_get(images, 0), &listed);
    int rv = replace_publish(cli, o, fields, images);
    if (rv == CLI_OK) {
        further_disks_warn_of_old_build(cli, listed, json_array_get(images, 0));
    }
    return rv;
}

int cmd_image_upload(struct cli *cli)
{
    struct vendor_sum sum = {0};
    struct upload_run run = {0};
    struct upload_options o = {.name = cli_option(cli, "--name"), .sum = &sum, .run = &run};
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
    o.replaces = replace_take(cli, fields);
    if (!good || cli->argc != 1 || !send_choose_wait(&o.stall, minutes)) {
        return CLI_USAGE;
    }
    o.source = cli->argv[0];
    if (!classify_source(&o) || (o.convert != NULL && !may_convert(&o, fields))) {
        return CLI_USAGE;
    }
    if (o.convert != NULL && convert_check_program() != CLI_OK) {
        return CLI_FAILED;
    }
    nova_values_warn(fields);
    o.wants_disk = o.format == NULL && o.container == NULL && !is_signed(fields);
    o.unpack = o.unpack || wants_unpacking(cli, &o);
    o.rewrites = o.convert == NULL && !is_signed(fields) &&
                 (o.format == NULL || strcmp(o.format, "vmdk") == 0);
    appliance_step *step = from_url_is_web(o.source) ? from_url_import : upload_file;
    int rv = appliance_upload(cli, &o, fields, step, images);
    if (rv == CLI_OK && o.replaces) {
        rv = publish(cli, &o, fields, images);
    } else if (rv == CLI_OK) {
        version_notes_second_match(cli, json_array_get(images, 0));
        further_disks_warn_of_namesakes(cli, images);
    }
    if (rv == CLI_OK) {
        new_images_print(cli, images);
    }
    return rv;
}
