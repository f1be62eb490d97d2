#include "cli/image/appliance.h"

#include <string.h>

#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/archive/unpack.h"

enum { STEM_MAX = 240 }; /* the name of an image has at most 255 characters */

static void print_notes(const struct cli *cli, const json_t *image)
{
    const char *line = json_str_or(image, UNPACK_NOTES, "");
    while (line[0] != 0) {
        int size = (int)strcspn(line, "\n");
        if (!cli->quiet || str_starts(line, "Warning")) {
            (void)fprintf(stderr, "tessera: %c%.*s\n", line[0] | ('a' - 'A'), size - 1, line + 1);
        }
        line += size + (line[size] != 0);
    }
}

static void print_disks(const json_t *disks, const json_t *images)
{
    for (size_t n = 0; n < json_array_size(images); n++) {
        const json_t *disk = json_array_get(disks, n), *image = json_array_get(images, n);
        (void)fprintf(
            stderr, "tessera: %s is the image %s (%s), %s\n", json_str_or(disk, "file", ""),
            json_str_or(image, "name", ""), json_str_or(image, "id", ""),
            json_bool(disk, "boots", false) ? "which boots" : "a data disk: make a volume from it");
    }
}

/* Each step changes its fields and its checksum, so it gets copies. */
static int add_image(struct cli *cli, struct upload_options o, const json_t *fields,
                     appliance_step *upload, json_t *images)
{
    char id[CLI_IMAGE_ID] = "", path[128];
    struct vendor_sum sum = *o.sum;
    json_auto_t *own = tsr_need(json_deep_copy(fields));
    json_auto_t *image = NULL;
    o.sum = &sum;
    int rv = upload(cli, &o, own, id);
    if (rv != CLI_OK) {
        return rv;
    }
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    rv = cli_call(cli, "GET", path, NULL, &image);
    if (rv != CLI_OK) {
        (void)fprintf(stderr, "tessera: the upload has made image %s\n", id);
        return rv;
    }
    (void)json_array_append(images, image);
    if (json_object_get(fields, UNPACK_NOTES) == NULL) {
        print_notes(cli, image);
    }
    return CLI_OK;
}

static int add_other_disk(struct cli *cli, struct upload_options o, const json_t *fields,
                          appliance_step *upload, json_t *images)
{
    char number[24], name[STEM_MAX + 32];
    const char *first = json_str_or(json_array_get(images, 0), "name", "");
    size_t stem = strnlen(first, STEM_MAX);
    while (!utf8_valid(first, stem)) {
        stem--;
    }
    (void)snprintf(number, sizeof(number), "%zu", json_array_size(images) + 1);
    (void)snprintf(name, sizeof(name), "%.*s-disk%s", (int)stem, first, number);
    o.disk = number;
    o.name = name;
    json_auto_t *own = tsr_need(json_deep_copy(fields));
    (void)json_object_del(own, "min_disk"); /* these two are about the server that boots */
    (void)json_object_del(own, "min_ram");
    return add_image(cli, o, own, upload, images);
}

int appliance_upload(struct cli *cli, const struct upload_options *o, const json_t *fields,
                     appliance_step *upload, json_t *images)
{
    struct upload_options first = *o;
    bool takes_all = o->unpack && o->disk == NULL && o->repeatable;
    first.disk = takes_all ? "1" : o->disk;
    int rv = add_image(cli, first, fields, upload, images);
    if (rv != CLI_OK || !takes_all || json_object_get(fields, UNPACK_DISKS) != NULL) {
        return rv;
    }
    const char *list = json_str_or(json_array_get(images, 0), UNPACK_DISKS, "[]");
    json_auto_t *disks = json_parse(list, strlen(list));
    while (rv == CLI_OK && json_array_size(images) < json_array_size(disks)) {
        rv = add_other_disk(cli, *o, fields, upload, images);
    }
    if (rv != CLI_OK) {
        (void)fprintf(stderr,
                      "tessera: disk %zu has failed, so the images of the others are "
                      "deleted. --disk takes a single one\n",
                      json_array_size(images) + 1);
        for (size_t n = 0; n < json_array_size(images); n++) {
            cli_discard_image(cli, json_str_or(json_array_get(images, n), "id", ""));
        }
    } else if (json_array_size(images) > 1) {
        print_disks(disks, images);
    }
    return rv;
}
