/* tessera image copy: makes a record like the original's, and lets the cluster import the
 * original's location into it (image/import/copy.c). No data passes this machine. */
#include <stdio.h>
#include <string.h>

#include "cli/image/replace.h"
#include "cli/image/commands.h"
#include "cli/image/fields.h"
#include "cli/image/from_url.h"
#include "cli/image/images.h"
#include "cli/image/lookup.h"
#include "cli/image/new_images.h"
#include "cli/image/nova_values.h"
#include "cli/image/version_notes.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/import_task.h"

static bool stays_behind(const char *key)
{
    static const char *const names[] = {
        /* Nova's rotation selects the backups of a server by these. */
        "instance_uuid", "image_type", "backup_type",
        /* New servers would inherit it, and a rescue would boot the image that it names. */
        "base_image_ref",
        /* Nova's notes of who made a snapshot, and how. */
        "owner_id", "user_id", "owner_user_name", "owner_project_name", "boot_roles", "image_state",
        "image_location",
        /* The deletion of an image that has one of these deletes the key, which both images need.
         */
        "cinder_encryption_key_deletion_policy", "os_encrypt_key_deletion_policy"};
    for (size_t n = 0; n < array_len(names); n++) {
        if (strcmp(key, names[n]) == 0) {
            return true;
        }
    }
    return str_starts(key, "os_glance") || str_starts(key, "owner_specified.") ||
           str_starts(key, "tessera_");
}

/* What the copy takes from @original, unless it is among the fields that the user has @given. */
static json_t *inherit(json_t *original, const json_t *given)
{
    json_t *inherited = tsr_need(json_object()), *value;
    const char *key;
    json_object_foreach(original, key, value)
    {
        bool is_property = image_field_find(key) == NULL && json_is_string(value);
        bool kept = is_property ? !stays_behind(key)
                                : strcmp(key, "min_disk") == 0 || strcmp(key, "min_ram") == 0;
        if (kept && json_object_get(given, key) == NULL) {
            (void)json_object_set(inherited, key, value);
        }
    }
    return inherited;
}

/* Whether the service would refuse an image with the @given and the @inherited fields for one of
 * the latter, which the user may read but not create. That one is then left out. */
static bool drop_protected(struct cli *cli, json_t *given, json_t *inherited)
{
    json_auto_t *body = tsr_need(json_copy(inherited)), *answer = NULL;
    (void)json_object_update(body, given);
    json_auto_t *question = tsr_need(json_pack("{s:O, s:[]}", "image", body, "sizes"));
    if (connection_try(&cli->conn, "POST", "/v1/uploads/check", question, &answer) != 403) {
        return false;
    }
    const char *message = json_str_or(json_obj(answer, "error"), "message", ""), *key;
    json_t *value;
    json_object_foreach(inherited, key, value)
    {
        char refusal[160];
        (void)snprintf(refusal, sizeof(refusal), "Property '%.127s' is protected.", key);
        if (strcmp(message, refusal) == 0) {
            (void)fprintf(stderr,
                          "tessera: warning: the copy lacks the property %s, because it is "
                          "protected and you may not create it\n",
                          key);
            return json_object_del(inherited, key) == 0;
        }
    }
    return false;
}

static void warn_of_references(const json_t *inherited)
{
    static const char *const references[][2] = {{"kernel_id", "kernel"},
                                                {"ramdisk_id", "ramdisk"},
                                                {"cinder_encryption_key_id", "key"},
                                                {"os_encrypt_key_id", "key"}};
    for (size_t n = 0; n < array_len(references); n++) {
        const char *id = json_str_or(inherited, references[n][0], "");
        if (uuid_valid(id)) {
            (void)fprintf(stderr,
                          "tessera: warning: the %s that %s names was not copied, so the copy "
                          "still depends on %s\n",
                          references[n][1], references[n][0], id);
        }
    }
}

static int copy(struct cli *cli, json_t *original, json_t *fields, bool replaces)
{
    char url[64], id[CLI_IMAGE_ID];
    (void)snprintf(url, sizeof(url), IMPORT_TASK_OWN_SCHEME "/%.36s",
                   json_str_or(original, "id", ""));
    const struct upload_options o = {.source = url,
                                     .format = json_str_or(original, "disk_format", "raw"),
                                     .container = json_str_or(original, "container_format", "bare"),
                                     .sum = &(struct vendor_sum){0},
                                     .copies = true,
                                     .replaces = replaces};
    json_auto_t *inherited = inherit(original, fields), *image = NULL;
    while (drop_protected(cli, fields, inherited)) {
        /* The service names one property at a time. */
    }
    (void)json_object_update(fields, inherited);
    int rv = from_url_make(cli, &o, fields, id);
    if (rv != CLI_OK || (rv = images_read(cli, id, &image)) != CLI_OK) {
        return rv;
    }
    json_auto_t *images = tsr_need(json_pack("[O]", image));
    if (replaces && (rv = replace_publish(cli, &o, fields, images)) != CLI_OK) {
        return rv;
    }
    if (!replaces) {
        version_notes_second_match(cli, image);
    }
    warn_of_references(inherited);
    new_images_print(cli, images);
    return CLI_OK;
}

int cmd_image_copy(struct cli *cli)
{
    json_auto_t *fields = tsr_need(json_object()), *original = NULL;
    bool good = fields_take(cli, fields), replaces = replace_take(cli, fields);
    if (!good || cli->argc != 1 || json_str(fields, "name") == NULL) {
        return CLI_USAGE;
    }
    if (json_str(fields, "visibility") == NULL) {
        (void)json_set_str(fields, "visibility", "private");
    }
    nova_values_warn(fields);
    int rv;
    if ((rv = cli_connect_image(cli)) != CLI_OK || (rv = fields_resolve(cli, fields)) != CLI_OK ||
        (rv = lookup_record(cli, LOOKUP_TO_OPEN, cli->argv[0], &original)) != CLI_OK) {
        return rv;
    }
    return copy(cli, original, fields, replaces);
}
