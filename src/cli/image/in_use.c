#include "cli/image/in_use.h"

#include <ctype.h>

#include "cli/image/deleted.h"
#include "cli/image/images.h"
#include "cli/image/kind.h"
#include "cli/image/nova.h"
#include "cli/image/nova_reply.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_form.h"

void in_use_free(struct in_use *use)
{
    json_decref(use->servers);
    json_decref(use->shelved);
    json_decref(use->images);
    json_decref(use->on_volumes);
}

/* An id may have been typed in capitals. */
static const char *key_of(const char *id, char out[CLI_IMAGE_ID])
{
    (void)str_copy(out, CLI_IMAGE_ID, id != NULL ? id : "");
    for (char *at = out; *at != '\0'; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    return out;
}

/* The server whose disk the image would be if that were shelved, or "". Nova does not tell which of
 * a server's snapshots that is, and owners can rename it. */
static const char *server_of_snapshot(const json_t *image, char out[CLI_IMAGE_ID])
{
    return key_of(kind_of_image(image) == KIND_SNAPSHOT ? json_str(image, IMAGE_FORM_SERVER) : NULL,
                  out);
}

/* --- asking --------------------------------------------------------------------------------- */

/* @user: a server or an image. */
static void note(json_t *table, const char *id, const json_t *user, const char *uses_as)
{
    char key[CLI_IMAGE_ID];
    if (key_of(id, key)[0] == '\0') {
        return;
    }
    if (json_obj(table, key) == NULL) {
        (void)json_object_set_new(table, key, json_object());
    }
    const char *user_id = json_str_or(user, "id", "");
    json_t *entry = json_pack("{s:s,s:s?,s:s?,s:s?,s:s}", "id", user_id, "name",
                              json_str(user, "name"), "status", json_str(user, "status"),
                              "project_id", json_str(user, "tenant_id"), "uses_as", uses_as);
    /* A lost note would make the image seem unused. Only a key that is no id can be refused. */
    if (json_object_set_new(json_obj(table, key), user_id, entry) != 0 && uuid_valid(key)) {
        tsr_out_of_memory();
    }
}

static void note_server_part(struct in_use *use, const json_t *server, const char *key,
                             const char *uses_as)
{
    const json_t *id = json_object_get(server, key); /* "" or null: it has none */
    use->parts_hidden |= !json_is_string(id) && !json_is_null(id);
    note(use->servers, json_string_value(id), server, uses_as);
}

static void note_server(void *arg, const json_t *server)
{
    struct in_use *use = arg;
    note_server_part(use, server, "OS-EXT-SRV-ATTR:ramdisk_id", "ramdisk");
    note_server_part(use, server, "OS-EXT-SRV-ATTR:kernel_id", "kernel");
    note(use->servers, json_str(json_obj(server, "image"), "id"), server, "image");
    if (nova_reply_is_on_volume(server)) {
        (void)json_set_bool(use->on_volumes, json_str(server, "id"), true);
    }
    if (nova_reply_is_shelved(server)) {
        note(use->shelved, json_str(server, "id"), server, "shelved disk");
    }
}

static int note_parts(struct cli *cli, const json_t *image, void *arg)
{
    static const char *const parts[][2] = {{"ramdisk_id", "ramdisk"}, {"kernel_id", "kernel"}};
    struct in_use *use = arg;
    (void)cli;
    for (size_t i = 0; i < array_len(parts); i++) {
        const char *id = json_str_or(image, parts[i][0], "");
        if (!str_ieq(id, json_str_or(image, "id", ""))) {
            note(use->images, id, image, parts[i][1]);
        }
    }
    return CLI_OK;
}

static int note_image(struct cli *cli, json_t *image, void *arg)
{
    return note_parts(cli, image, arg);
}

static void say_uncounted(size_t servers)
{
    (void)fprintf(stderr,
                  "tessera: %zu %s not counted, because Nova does not tell which image a volume "
                  "was made from. "
                  "Such a server runs without its image, but cannot be rebuilt from it.\n",
                  servers, servers == 1 ? "server on a volume was" : "servers on volumes were");
}

bool in_use_ask(struct cli *cli, struct in_use *use)
{
    if (use->known || use->why.code != 0) {
        return use->known;
    }
    use->servers = tsr_need(json_object());
    use->shelved = tsr_need(json_object());
    use->images = tsr_need(json_object());
    use->on_volumes = tsr_need(json_object());
    if (nova_each_server(cli, note_server, use, &use->why) != 0) {
        return false;
    }
    /* An image that can be undeleted still needs its kernel. */
    use->known = images_walk_all(cli, note_image, use) == CLI_OK &&
                 deleted_each(cli, note_parts, use) == CLI_OK;
    if (!use->known) {
        (void)err_set(&use->why, TSR_EUNAVAILABLE, "the list of all images cannot be read");
    } else if (json_object_size(use->on_volumes) > 0) {
        say_uncounted(json_object_size(use->on_volumes));
    }
    return use->known;
}

void in_use_say_unknown(const struct in_use *use, FILE *stream)
{
    char_auto_t *why = print_safe(use->why.msg);
    (void)fprintf(stream, "tessera: it is unknown which images are in use: %s\n", why);
}

int in_use_require(struct cli *cli, struct in_use *use)
{
    if (in_use_ask(cli, use)) {
        return CLI_OK;
    }
    in_use_say_unknown(use, stderr);
    return use->why.code == TSR_EFORBIDDEN || use->why.code == TSR_ENOENT ? CLI_REFUSED
                                                                          : CLI_UNAVAILABLE;
}

json_t *in_use_shelved_disks(struct cli *cli, struct in_use *use, const json_t *images)
{
    json_auto_t *servers = tsr_need(json_object());
    json_t *disks = tsr_need(json_object());
    char server[CLI_IMAGE_ID];
    struct err err = {0};
    for (size_t i = 0; i < json_array_size(images); i++) {
        if (uuid_valid(server_of_snapshot(json_array_get(images, i), server))) {
            (void)json_set_bool(servers, server, json_obj(use->shelved, server) != NULL);
        }
    }
    int rv = json_object_size(servers) > 0 ? nova_find_shelved(cli, servers, &err) : 0;
    if (rv != 0 && rv != TSR_ENOENT && !use->known) {
        char_auto_t *why = print_safe(err.msg);
        (void)fprintf(
            stderr, "tessera: the disk of a shelved server may be selected if it was renamed: %s\n",
            why);
    }
    if (rv == TSR_ETIMEOUT) { /* nobody should wait a second time */
        use->why = err;
    }
    for (size_t i = 0; i < json_array_size(images); i++) {
        const json_t *image = json_array_get(images, i);
        if (json_bool(servers, server_of_snapshot(image, server), false)) {
            (void)json_set_bool(disks, json_str_or(image, "id", ""), true);
        }
    }
    return disks;
}

/* --- answers -------------------------------------------------------------------------------- */

static json_t *users_in(const json_t *table, const json_t *image)
{
    char key[CLI_IMAGE_ID];
    return json_obj(table, key_of(json_str(image, "id"), key));
}

static json_t *shelved_owner(const struct in_use *use, const json_t *image)
{
    char server[CLI_IMAGE_ID];
    return json_obj(use->shelved, server_of_snapshot(image, server));
}

json_t *in_use_servers(const struct in_use *use, const json_t *image)
{
    json_auto_t *all = tsr_need(json_object());
    tsr_assert(use->known);
    (void)json_object_update(all, shelved_owner(use, image));
    (void)json_object_update_missing(all, users_in(use->servers, image));
    return images_values(all);
}

json_t *in_use_images(const struct in_use *use, const json_t *image)
{
    tsr_assert(use->known);
    return images_values(users_in(use->images, image));
}

bool in_use_has(const struct in_use *use, const json_t *image)
{
    tsr_assert(use->known);
    return users_in(use->servers, image) != NULL || shelved_owner(use, image) != NULL ||
           users_in(use->images, image) != NULL;
}

static bool is_part_format(const json_t *image, const char *key)
{
    const char *format = json_str_or(image, key, "");
    return str_ieq(format, "aki") || str_ieq(format, "ari");
}

int in_use_require_for(const struct in_use *use, const json_t *image, FILE *stream)
{
    bool is_part =
        is_part_format(image, "disk_format") || is_part_format(image, "container_format");
    if (!use->parts_hidden || !is_part || in_use_has(use, image)) {
        return CLI_OK;
    }
    char_auto_t *name = print_safe(json_str(image, "name"));
    (void)fprintf(stream,
                  "tessera: it is unknown whether %s (%s) is in use: Nova hides the kernels and "
                  "ramdisks of servers from this login (policy os-extended-server-attributes)\n",
                  name, json_str_or(image, "id", ""));
    return CLI_REFUSED;
}
