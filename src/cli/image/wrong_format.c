#include "cli/image/wrong_format.h"

#include <string.h>

#include "cli/image/commands.h"
#include "cli/image/image_change.h"
#include "cli/image/image_patch.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

struct data_type wrong_format(const json_t *image)
{
    return inspect_type_named(json_str(image, "tessera_data_is"));
}

int64_t wrong_format_missing_bytes(const json_t *image)
{
    int64_t bytes = 0;
    return str_to_i64(json_str_or(image, "tessera_missing_bytes", ""), 0, INT64_MAX, &bytes) == 0
               ? bytes
               : 0;
}

void wrong_format_missing_text(int64_t bytes, char out[MISSING_TEXT])
{
    char size[32];
    format_bytes(bytes, size);
    (void)snprintf(out, MISSING_TEXT, "its end is missing (at least %s)", size);
}

static const char *advice_for(enum data_kind kind)
{
    switch (kind) {
    case DATA_SNAPSHOT:
        return "export the machine as an OVF template, which joins its snapshots";
    case DATA_COMPRESSED:
        return "unpack the file, or upload it again with --unpack";
    case DATA_COMPRESSED_OTHER:
        return "unpack the file, and upload the disk";
    case DATA_ARCHIVE:
    case DATA_OVA:
        return "upload the disk that is in the archive, which --unpack does for tar, zip and OVA";
    case DATA_EMPTY:
        return "check the download or the program that has made it";
    case DATA_WEB_PAGE:
        return "download the file again, as a server sent a page instead of it";
    default:
        return "upload the disk itself";
    }
}

/* The schema of an image lists the formats that the setting disk_formats allows. */
static void read_offer(struct format_offer *offer)
{
    json_auto_t *schema = NULL;
    buf_auto_t names = {0};
    offer->asked = true;
    if (connection_try(&offer->cli->conn, "GET", "/v2/schemas/image", NULL, &schema) != 200) {
        return;
    }
    const json_t *formats =
        json_arr(json_obj(json_obj(schema, "properties"), "disk_format"), "enum");
    for (size_t i = 0; i < json_array_size(formats); i++) {
        const char *name = json_string_value(json_array_get(formats, i));
        (void)buf_printf(&names, ",%s,", name != NULL ? name : "");
    }
    if (names.data != NULL && !names.failed && names.size < sizeof(offer->names)) {
        (void)str_copy(offer->names, sizeof(offer->names), names.data);
    }
}

static bool is_refused(struct format_offer *offer, const char *format)
{
    char word[40];
    if (!offer->asked) {
        read_offer(offer);
    }
    (void)snprintf(word, sizeof(word), ",%s,", format);
    return offer->names[0] != '\0' && strstr(offer->names, word) == NULL;
}

void wrong_format_advice(struct data_type is, const char *id, struct format_offer *offer,
                         char out[160])
{
    if (is.kind != DATA_DISK) {
        (void)str_copy(out, 160, advice_for(is.kind));
    } else if (offer != NULL && is_refused(offer, is.name)) {
        (void)snprintf(out, 160,
                       "convert the disk and upload it again, as disk_formats does not allow %s",
                       is.name);
    } else {
        (void)snprintf(out, 160, "tessera image set-format %.40s %s", id, is.name);
    }
}

void wrong_format_print_no_disk(const char *what, struct data_type is)
{
    bool may_be_ramdisk = is.kind == DATA_COMPRESSED || is.kind == DATA_COMPRESSED_OTHER;
    (void)fprintf(stderr,
                  "tessera: %s is no disk, but %s. To fix it: %s\n"
                  "tessera: to store these bytes as they are, add --disk-format raw%s\n",
                  what, is.name, advice_for(is.kind),
                  may_be_ramdisk ? ", or --disk-format ari for a ramdisk" : "");
}

const char *wrong_format_obstacle(const json_t *image)
{
    return json_str(image, "tessera_unbootable");
}

void wrong_format_print_obstacle(const char *what, const char *obstacle, bool fatal)
{
    (void)fprintf(stderr, "tessera: %s%s %s: %s\n", fatal ? "" : "warning: ", what,
                  fatal ? "does not boot" : "may not boot", obstacle);
}

void wrong_format_note_obstacle(struct cli *cli, const char *id, const char *obstacle)
{
    if (obstacle == NULL) {
        return;
    }
    json_t *changes = tsr_need(json_array());
    json_auto_t *text = tsr_need(json_string(obstacle));
    wrong_format_print_obstacle("the image", obstacle, false);
    image_patch_add(changes, "add", "tessera_unbootable", text);
    (void)image_patch_send(cli, id, changes, "warning: the image could not be marked");
}

/* --- image set-format ----------------------------------------------------------------------- */

/* Without a format: what the record says of the data, else what a host finds in it. */
static int find_format(struct cli *cli, const char *id, char *out, size_t size)
{
    char path[600];
    json_auto_t *image = NULL, *found = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.255s", id);
    int rv = cli_call(cli, "GET", path, NULL, &image);
    if (rv != CLI_OK) {
        return rv;
    }
    const char *is = wrong_format(image).name;
    if (is == NULL) {
        (void)snprintf(path, sizeof(path), "/v1/images/%.255s/inspect", id);
        rv = cli_call(cli, "GET", path, NULL, &found);
        is = json_str_or(found, "format", "");
    }
    if (rv == CLI_OK && inspect_type_named(is).kind != DATA_DISK) {
        (void)fprintf(stderr, "tessera: the data is %s: no other format fits it\n",
                      is[0] != '\0' ? is : "not known");
        rv = CLI_REFUSED;
    }
    (void)str_copy(out, size, is != NULL ? is : "");
    return rv;
}

static int correct(struct change *c, json_t *record)
{
    struct cli *cli = c->cli;
    char path[600], format[32] = "";
    const char *id = json_str_or(record, "id", "");
    int rv;
    if (cli->argc == 2) {
        (void)str_copy(format, sizeof(format), cli->argv[1]);
    } else if ((rv = find_format(cli, id, format, sizeof(format))) != CLI_OK) {
        return rv;
    }
    json_auto_t *body = json_pack("{s:s}", "disk_format", format), *image = NULL;
    (void)snprintf(path, sizeof(path), "/v1/images/%.255s/format", id);
    if ((rv = change_call(c, "PUT", path, body, NULL)) != CLI_OK) {
        return rv;
    }
    json_auto_t *found = NULL;
    (void)snprintf(path, sizeof(path), "/v1/images/%.255s/inspect", id);
    if (connection_try(&cli->conn, "GET", path, NULL, &found) == 200) {
        wrong_format_note_obstacle(cli, id, json_str(found, "nova"));
    }
    (void)snprintf(path, sizeof(path), "/v2/images/%.255s", id);
    if ((rv = cli_call(cli, "GET", path, NULL, &image)) != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        print_json(image);
    } else {
        char size[32];
        format_bytes(json_int(image, "virtual_size", -1), size);
        (void)printf("%s has the format %s now, with a virtual size of %s\n", id, format, size);
    }
    return CLI_OK;
}

int wrong_format_correct(struct cli *cli)
{
    int rv = cli->argc == 1 || cli->argc == 2 ? cli_connect(cli) : CLI_USAGE;
    return rv == CLI_OK ? image_change_one(cli, "changed", correct, NULL) : rv;
}
