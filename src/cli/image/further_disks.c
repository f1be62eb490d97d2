#include "cli/image/further_disks.h"

#include <string.h>

#include "cli/image/unfinished.h"
#include "cli/image/versions.h"
#include "cli/terminal/table.h"
#include "tessera/archive/unpack.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

void further_disks_warn_of_namesakes(struct cli *cli, const json_t *images)
{
    for (size_t n = 1; n < json_array_size(images); n++) {
        const json_t *image = json_array_get(images, n);
        json_auto_t *others = NULL;
        if (json_bool(image, "os_hidden", false) ||
            versions_read_listed(cli, image, &others) != CLI_OK || json_array_size(others) == 0) {
            continue;
        }
        char_auto_t *name = print_safe(json_str(image, "name"));
        (void)fprintf(
            stderr,
            "tessera: warning: image %s is listed as \"%s\" too, so clients that look for "
            "that name fail. To replace it, run `tessera image set %s --replace`\n",
            json_str_or(json_array_get(others, 0), "id", ""), name, json_str_or(image, "id", ""));
    }
}

static void warn_of_disk(struct cli *cli, const json_t *first, size_t number)
{
    char name[UNFINISHED_NAME];
    unfinished_disk_name(json_str_or(first, "name", ""), number, name);
    json_auto_t *wanted =
        tsr_need(json_pack("{s:s, s:s?}", "name", name, "owner", json_str(first, "owner")));
    json_auto_t *listed = NULL;
    (void)versions_read_listed(cli, wanted, &listed);
    for (size_t n = 0; n < json_array_size(listed); n++) {
        char_auto_t *shown = print_safe(name);
        (void)fprintf(stderr,
                      "tessera: warning: the previous version had further disks, and \"%s\" (%s) "
                      "stays listed. Unless it is of the new build, replace or hide it too\n",
                      shown, json_str_or(json_array_get(listed, n), "id", ""));
    }
}

void further_disks_warn_of_old_build(struct cli *cli, const json_t *listed, const json_t *winner)
{
    const json_t *most = NULL;
    size_t count = 0;
    for (size_t n = 0; n < json_array_size(listed); n++) {
        const json_t *old = json_array_get(listed, n);
        const char *text = json_str_or(old, UNPACK_DISKS, "[]");
        json_auto_t *disks = json_parse(text, strlen(text));
        if (json_array_size(disks) > count &&
            !json_equal(json_object_get(old, "id"), json_object_get(winner, "id"))) {
            most = old;
            count = json_array_size(disks);
        }
    }
    for (size_t number = 2; number <= count; number++) {
        warn_of_disk(cli, most, number);
    }
}
