#include "cli/image/wrong_format.h"

#include <string.h>

#include "cli/image/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/inspect/other.h"
#include "tessera/sys/unpack.h"

bool wrong_format_is_known(const char *is)
{
    static const char *const formats[] = {"qcow2", "vmdk", "vhd", "vhdx", "vdi", "iso", "ploop"};
    for (size_t n = 0; n < array_len(formats); n++) {
        if (strcmp(formats[n], is) == 0) {
            return true;
        }
    }
    return false;
}

const char *wrong_format(const json_t *image)
{
    return json_str(image, "tessera_data_is");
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

static bool can_unpack(const char *is)
{
    for (enum unpack_kind kind = UNPACK_GZIP; kind <= UNPACK_BZIP2; kind++) {
        if (strstr(is, unpack_name(kind)) != NULL) {
            return true;
        }
    }
    return false;
}

void wrong_format_advice(const char *is, const char *id, char out[160])
{
    if (wrong_format_is_known(is)) {
        (void)snprintf(out, 160, "tessera image set-format %.40s %s", id, is);
        return;
    }
    if (strcmp(is, INSPECT_SNAPSHOT) == 0) {
        (void)str_copy(out, 160,
                       "export the machine as an OVF template, which joins its snapshots");
        return;
    }
    const char *advice =
        can_unpack(is)             ? "unpack the file, or upload it again with --unpack"
        : str_starts(is, "packed") ? "unpack the file, and upload the disk"
        : strstr(is, "OVA") != NULL || strstr(is, "archive") != NULL
            ? "upload the disk that is in the archive, which --unpack does for tar, zip and OVA"
        : strstr(is, "HTML") != NULL
            ? "download the file again, as a server sent a page instead of it"
            : "upload the disk itself";
    (void)str_copy(out, 160, advice);
}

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
    const char *is = wrong_format(image);
    if (is == NULL) {
        (void)snprintf(path, sizeof(path), "/v1/images/%.255s/inspect", id);
        rv = cli_call(cli, "GET", path, NULL, &found);
        is = json_str_or(found, "format", "");
    }
    if (rv == CLI_OK && !wrong_format_is_known(is)) {
        (void)fprintf(stderr, "tessera: the data is %s: no other format fits it\n",
                      is[0] != '\0' ? is : "not known");
        rv = CLI_REFUSED;
    }
    (void)str_copy(out, size, is != NULL ? is : "");
    return rv;
}

int wrong_format_correct(struct cli *cli)
{
    char path[600], format[32] = "";
    if (cli->argc < 1 || cli->argc > 2) {
        return CLI_USAGE;
    }
    int rv = cli_connect(cli);
    if (rv != CLI_OK || (rv = cli_take_image(cli)) != CLI_OK) {
        return rv;
    }
    const char *id = cli->argv[0];
    if (cli->argc == 2) {
        (void)str_copy(format, sizeof(format), cli->argv[1]);
    } else if ((rv = find_format(cli, id, format, sizeof(format))) != CLI_OK) {
        return rv;
    }
    json_auto_t *body = json_pack("{s:s}", "disk_format", format), *image = NULL;
    (void)snprintf(path, sizeof(path), "/v1/images/%.255s/format", id);
    if ((rv = cli_call(cli, "PUT", path, body, NULL)) != CLI_OK) {
        return rv;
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
