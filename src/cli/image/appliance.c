#include "cli/image/appliance.h"

#include <string.h>

#include "cli/image/local_export.h"
#include "cli/image/send.h"
#include "cli/image/unfinished.h"
#include "cli/image/upload_run.h"
#include "tessera/archive/unpack.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/model/import_task.h"

struct appliance {
    struct cli *cli;
    const struct upload_options *o;
    appliance_step *upload;
    struct local_export local;
    json_t *images; /* the records of the disks that have arrived */
    json_t *own;    /* the ids of those that this run has made */
};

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

static bool is_marked(const struct appliance *a)
{
    return a->local.key[0] != '\0';
}

static int read_image(struct cli *cli, const char *id, json_t **image_out)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    int rv = cli_call(cli, "GET", path, NULL, image_out);
    if (rv != CLI_OK) {
        (void)fprintf(stderr, "tessera: the upload has made image %s\n", id);
    }
    return rv;
}

/* Each step changes its fields and its checksum, so it gets copies. */
static int add_image(struct appliance *a, struct upload_options o, const json_t *fields)
{
    char id[CLI_IMAGE_ID] = "";
    struct vendor_sum sum = *o.sum;
    size_t index = json_array_size(a->images);
    json_auto_t *own = tsr_need(json_deep_copy(fields));
    json_auto_t *image = NULL;
    o.sum = &sum;
    o.verified = index < a->local.count ? &a->local.disks[index] : NULL;
    o.run->inherited = o.run->continuable = false;
    o.marked = is_marked(a);
    if (o.marked) {
        unfinished_mark(own, a->local.key, index + 1);
        interrupt_say("\n" SEND_GOES_ON);
    }
    int rv = a->upload(a->cli, &o, own, id);
    if (rv != CLI_OK || (rv = read_image(a->cli, id, &image)) != CLI_OK) {
        return rv;
    }
    (void)json_array_append(a->images, image);
    if (!o.run->inherited) {
        (void)json_array_append_new(a->own, json_string(id));
    }
    if (json_object_get(fields, UNPACK_NOTES) == NULL) {
        print_notes(a->cli, image);
    }
    return CLI_OK;
}

/* The hosts download a URL once for each disk, and the file may be replaced in between. So each
 * further disk must come from a file with the digest that they have recorded for the first one. */
static void pin_archive(const json_t *first, struct upload_options *o)
{
    const char *text = json_str_or(first, IMPORT_RECORD, "{}");
    json_auto_t *record = json_parse(text, strlen(text));
    *o->sum = (struct vendor_sum){.algo = "sha256"};
    (void)str_copy(o->sum->hex, sizeof(o->sum->hex), json_str_or(record, "sha256", ""));
    o->first_image = json_str(first, "id");
}

static int add_other_disk(struct appliance *a, const json_t *fields)
{
    char number[24], name[UNFINISHED_NAME];
    const char *first = json_str_or(json_array_get(a->images, 0), "name", "");
    (void)snprintf(number, sizeof(number), "%zu", json_array_size(a->images) + 1);
    unfinished_disk_name(first, json_array_size(a->images) + 1, name);
    struct upload_options o = *a->o;
    struct vendor_sum sum = *o.sum;
    o.sum = &sum;
    if (from_url_is_web(o.source)) {
        pin_archive(json_array_get(a->images, 0), &o);
    }
    o.disk = number;
    o.name = name;
    json_auto_t *own = tsr_need(json_deep_copy(fields));
    (void)json_object_del(own, "min_disk"); /* these two are about the server that boots */
    (void)json_object_del(own, "min_ram");
    return add_image(a, o, own);
}

/* A disk behind the first has failed with the exit code @rv. */
static void give_up(const struct appliance *a, int rv)
{
    size_t failed = json_array_size(a->images) + 1;
    bool passing = a->o->run->continuable || rv == CLI_UNAVAILABLE || interrupt_came();
    if (is_marked(a) && (passing || json_array_size(a->own) == 0)) {
        (void)fprintf(stderr,
                      "tessera: disk %zu has not arrived. The images of the disks before it stay, "
                      "and the same command continues with them\n",
                      failed);
        return;
    }
    (void)fprintf(stderr,
                  "tessera: disk %zu has failed, so the images that this run has made of the "
                  "others are deleted. --disk takes a single one\n",
                  failed);
    for (size_t n = 0; n < json_array_size(a->own); n++) {
        const char *id = json_string_value(json_array_get(a->own, n));
        /* Without its mark, it is the result of a second run that has completed the export. */
        if (!is_marked(a) || unfinished_is_marked(a->cli, id)) {
            cli_discard_image(a->cli, id);
        }
    }
}

/* All disks have arrived. The records are read again, because they are printed, and because
 * somebody may have deleted the first image while the last was sent. */
static int remove_marks(struct appliance *a)
{
    interrupt_catch(); /* with half of the marks, the next run would make the other images again */
    for (size_t n = 0; n < json_array_size(a->images); n++) {
        const char *id = json_str_or(json_array_get(a->images, n), "id", "");
        json_t *image = NULL;
        unfinished_unmark(a->cli, id);
        int rv = read_image(a->cli, id, &image);
        if (rv != CLI_OK) {
            return rv;
        }
        (void)json_array_set_new(a->images, n, image);
    }
    return CLI_OK;
}

static int add_disks(struct appliance *a, const json_t *fields)
{
    struct upload_options first = *a->o;
    /* --replace needs a single disk. Unless that is known, whoever unpacks must insist on it. */
    bool takes_all = first.unpack && first.disk == NULL && first.repeatable &&
                     (!first.replaces || a->local.count == 1);
    first.disk = takes_all ? "1" : first.disk;
    first.name = a->local.name != NULL ? a->local.name : first.name;
    int rv = add_image(a, first, fields);
    if (rv != CLI_OK) {
        return rv;
    }
    json_auto_t *disks = NULL;
    if (takes_all && json_object_get(fields, UNPACK_DISKS) == NULL) {
        /* An image of an earlier run may have lost the list. */
        const json_t *lister =
            a->local.count > 0 ? a->local.disks[0].properties : json_array_get(a->images, 0);
        const char *list = json_str_or(lister, UNPACK_DISKS, "[]");
        disks = json_parse(list, strlen(list));
    }
    while (json_array_size(a->images) < json_array_size(disks)) {
        if ((rv = add_other_disk(a, fields)) != CLI_OK) {
            give_up(a, rv);
            return rv;
        }
    }
    rv = is_marked(a) ? remove_marks(a) : CLI_OK;
    if (rv == CLI_OK && json_array_size(a->images) > 1) {
        print_disks(disks, a->images);
    }
    return rv;
}

int appliance_upload(struct cli *cli, const struct upload_options *o, json_t *fields,
                     appliance_step *upload, json_t *images)
{
    json_auto_t *own = tsr_need(json_array());
    struct appliance a = {.cli = cli, .o = o, .upload = upload, .images = images, .own = own};
    int rv = local_export_open(cli, o, fields, &a.local);
    if (rv == CLI_OK) {
        rv = add_disks(&a, fields);
    }
    local_export_close(&a.local);
    return rv;
}
