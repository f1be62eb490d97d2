#include "cli/image/replace.h"

#include <string.h>

#include "cli/image/image_change.h"
#include "cli/image/images.h"
#include "cli/image/versions.h"
#include "cli/image/wrong_format.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/metadata.h"
#include "tessera/model/image_status.h"

enum { PATH_TEXT = 128 };

bool replace_take(struct cli *cli, json_t *fields)
{
    bool given = cli_flag(cli, "--replace");
    if (given) {
        (void)json_set_bool(fields, "os_hidden", true);
    }
    return given;
}

/* --- asking ----------------------------------------------------------------------------------- */

static void add_parameter(struct buf *path, const char *name, const char *value)
{
    if (value != NULL) {
        char_auto_t *encoded = connection_encode(value);
        (void)buf_printf(path, "%s%s=%s", strchr(path->data, '?') != NULL ? "&" : "?", name,
                         encoded);
    }
}

/* Asks what a version with this @name, and the visibility and owner in @fields, would replace.
 * Returns the status. */
static int ask(struct cli *cli, const char *name, const json_t *fields, json_t **answer_out)
{
    buf_auto_t path = {0};
    (void)buf_append_str(&path, "/v1/image-replacement");
    (void)tsr_need(path.data);
    add_parameter(&path, "name", name);
    add_parameter(&path, "visibility", json_str(fields, "visibility"));
    add_parameter(&path, "owner", json_str(fields, "owner"));
    return connection_try_checked(&cli->conn, "GET", tsr_need(path.failed ? NULL : path.data), NULL,
                                  answer_out);
}

/* Glance answers an unknown path with the list of its versions. */
static bool lacks_route(int status)
{
    return status == 404 || status == 300;
}

static int refuse_old_host(void)
{
    (void)fputs("tessera: --replace needs Tessera 2.0 or later on the host that is asked\n",
                stderr);
    return CLI_REFUSED;
}

int replace_check_first(struct cli *cli, const char *name, const json_t *fields)
{
    json_auto_t *answer = NULL;
    int status = ask(cli, name, fields, &answer);
    if (lacks_route(status)) {
        return refuse_old_host();
    }
    return status == 200 ? CLI_OK : outcome_tell_failure(cli, NULL, status, answer);
}

/* NULL: it is gone, or the host cannot say for certain how it is now. */
static json_t *try_image(struct cli *cli, const char *id)
{
    char path[PATH_TEXT];
    json_auto_t *image = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    bool known = connection_try(&cli->conn, "GET", path, NULL, &image) == 200 && !cli->conn.stale;
    return known ? json_incref(image) : NULL;
}

/* A new array with the records of the other listed versions. Whatever keeps the host from naming
 * them will also show in the switch, so nothing is printed here. */
static json_t *read_listed(struct cli *cli, const char *name, const json_t *image)
{
    json_auto_t *answer = NULL;
    json_t *listed = tsr_need(json_array());
    (void)ask(cli, name, image, &answer);
    const json_t *ids = json_arr(answer, "replaces");
    for (size_t n = 0; n < json_array_size(ids); n++) {
        const json_t *id = json_array_get(ids, n);
        if (json_is_string(id) && !json_equal(id, json_object_get(image, "id"))) {
            (void)json_array_append_new(listed, try_image(cli, json_string_value(id)));
        }
    }
    return listed;
}

/* --- switching -------------------------------------------------------------------------------- */

/* A rollback needs these ids. */
static void tell_hidden(struct cli *cli, const json_t *listed_before)
{
    for (size_t n = 0; n < json_array_size(listed_before) && !cli->quiet; n++) {
        const char *id = json_str_or(json_array_get(listed_before, n), "id", "");
        json_auto_t *now = try_image(cli, id);
        if (json_bool(now, "os_hidden", false)) {
            (void)fprintf(stderr, "tessera: the previous version is now hidden: %s\n", id);
        }
    }
}

/* @name may be NULL. *listed_out: the image's new record. */
static int switch_to(struct cli *cli, const json_t *image, const char *name, json_t **listed_out)
{
    const char *id = json_str_or(image, "id", "");
    char label[PATH_TEXT];
    buf_auto_t path = {0};
    json_auto_t *answer = NULL, *probe = NULL;
    (void)snprintf(label, sizeof(label), "image %.36s", id);
    (void)buf_printf(&path, "/v1/images/%.64s/replace", id);
    (void)tsr_need(path.data);
    add_parameter(&path, "name", name);
    int status = connection_try_checked(&cli->conn, "POST",
                                        tsr_need(path.failed ? NULL : path.data), NULL, &answer);
    if (status == 200) {
        *listed_out = json_incref(answer);
        return CLI_OK;
    }
    /* The same status says that the image is gone. */
    if (lacks_route(status) && lacks_route(ask(cli, NULL, NULL, &probe))) {
        return refuse_old_host();
    }
    const struct outcome_subject subject = {.label = label, .done = "made the listed version"};
    return outcome_tell_failure(cli, &subject, status, answer);
}

static int switch_selected(struct change *c, json_t *image)
{
    const char *name = *(const char **)c->arg;
    json_auto_t *before = read_listed(c->cli, name != NULL ? name : json_str(image, "name"), image);
    json_auto_t *listed = NULL;
    int rv = switch_to(c->cli, image, name, &listed);
    if (rv != CLI_OK) {
        return rv;
    }
    tell_hidden(c->cli, before);
    versions_tell_rivals(c->cli, listed);
    if (c->cli->json) {
        print_json(listed);
    } else {
        json_auto_t *what =
            tsr_need(json_sprintf("(%.36s) is the listed version", json_str_or(image, "id", "")));
        images_tell(listed, json_string_value(what));
    }
    return CLI_OK;
}

int replace_with_operand(struct cli *cli, const char *name)
{
    return image_change_one(cli, "made the listed version", switch_selected, (void *)&name);
}

/* --- a new image ------------------------------------------------------------------------------ */

/* What users of an image get from it, apart from its data. */
static json_t *description_of(const json_t *image)
{
    json_t *description = metadata_of(image, NULL);
    (void)json_object_del(description, "os_hidden");
    (void)json_object_del(description, "protected");
    return description;
}

/* Only the hashes that the hosts have computed show that. */
static bool has_same_data(const json_t *a, const json_t *b)
{
    const char *hash = json_str_or(a, "os_hash_value", "");
    return hash[0] != '\0' && strcmp(hash, json_str_or(b, "os_hash_value", "")) == 0;
}

/* The one of the @listed versions that is equal to @image. Borrowed; NULL: there is none. */
static const json_t *find_equal(const json_t *listed, const json_t *image)
{
    json_auto_t *wanted = description_of(image);
    for (size_t n = 0; n < json_array_size(listed); n++) {
        const json_t *other = json_array_get(listed, n);
        json_auto_t *description = description_of(other);
        if (image_status_in(other, IMAGE_ACTIVE) && has_same_data(other, image) &&
            json_equal(description, wanted)) {
            return other;
        }
    }
    return NULL;
}

static void discard(struct cli *cli, const json_t *image)
{
    const char *id = json_str_or(image, "id", "");
    char path[PATH_TEXT];
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    int status = connection_try(&cli->conn, "DELETE", path, NULL, NULL);
    if (status != 204 && status != 404) {
        (void)fprintf(stderr,
                      "tessera: warning: the hidden image %s is not needed, and may still exist: "
                      "delete it\n",
                      id);
    }
}

/* A build that dies in the middle of a pipe looks like the end of its data. */
static bool is_cut_off(const json_t *image)
{
    return json_int(image, "size", 0) == 0 || wrong_format_missing_bytes(image) > 0;
}

int replace_publish(struct cli *cli, json_t *images)
{
    const json_t *image = json_array_get(images, 0);
    if (is_cut_off(image)) {
        (void)fputs("tessera: the data is empty or cut off, so it replaces nothing\n", stderr);
        discard(cli, image);
        return CLI_REFUSED;
    }
    json_auto_t *before = read_listed(cli, json_str(image, "name"), image);
    /* A new id would make Terraform replace its servers. */
    const json_t *equal = find_equal(before, image);
    json_t *listed = NULL;
    interrupt_catch(); /* the user must learn the id of the hidden image */
    int rv = interrupt_came() ? CLI_FAILED
                              : switch_to(cli, equal != NULL ? equal : image, NULL, &listed);
    if (rv != CLI_OK) {
        (void)fprintf(stderr,
                      "tessera: the new version has all its data, and only the switch is left. To "
                      "try that again, run `tessera image set %s --replace`\n",
                      json_str_or(image, "id", ""));
        return rv;
    }
    if (equal != NULL) {
        discard(cli, image);
    }
    if (equal != NULL && !cli->quiet) {
        (void)fputs("tessera: the listed version has the same data and properties, so it stays\n",
                    stderr);
    }
    tell_hidden(cli, before);
    versions_tell_rivals(cli, listed);
    (void)json_array_set_new(images, 0, listed);
    return CLI_OK;
}
