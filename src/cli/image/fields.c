#include "cli/image/fields.h"

#include <stdlib.h>
#include <string.h>

#include "cli/image/project.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/image_fields.h"

static bool is_text(const char *option, const char *value)
{
    bool valid = utf8_valid(value, strlen(value));
    if (!valid) {
        (void)fprintf(stderr, "tessera: the value of %s is not UTF-8 text\n", option);
    }
    return valid;
}

bool fields_take_all(struct cli *cli, const char *option, json_t *values)
{
    const char *value;
    while ((value = cli_option(cli, option)) != NULL) {
        if (!is_text(option, value)) {
            return false;
        }
        (void)json_array_append_new(values, json_string(value));
    }
    return true;
}

bool fields_is_property(const char *key)
{
    const struct image_field *field = image_field_find(key);
    if (field != NULL && (field->class == FIELD_ID || image_field_is_settable(field))) {
        (void)fprintf(stderr, "tessera: %s is a field of every image, and not a property\n", key);
        return false;
    }
    return true;
}

bool fields_take_properties(struct cli *cli, json_t *fields, bool *replaced_out)
{
    const char *pair;
    bool good = true;
    while (good && (pair = cli_option(cli, "--property")) != NULL) {
        const char *equals = strchr(pair, '=');
        if (equals == NULL || equals == pair) {
            (void)fputs("tessera: --property takes KEY=VALUE\n", stderr);
            return false;
        }
        char_auto_t *key = tsr_need(strndup(pair, (size_t)(equals - pair)));
        if (replaced_out != NULL && strcmp(json_str_or(fields, key, equals + 1), equals + 1) != 0) {
            *replaced_out = true;
        }
        good = is_text("--property", pair) && fields_is_property(key) &&
               json_set_str(fields, key, equals + 1) == 0;
    }
    return good;
}

static bool take_text(struct cli *cli, const char *option, json_t *fields, const char *key)
{
    const char *value = cli_option(cli, option);
    return value == NULL || (is_text(option, value) && json_set_str(fields, key, value) == 0);
}

/* A plain number counts in the API's @unit, as with `openstack`. A size is rounded up to it. */
static bool take_minimum(struct cli *cli, const char *option, int64_t unit, json_t *fields,
                         const char *key)
{
    const char *value = cli_option(cli, option);
    int64_t number = 0;
    if (value == NULL) {
        return true;
    }
    if (str_to_i64(value, 0, INT64_MAX, &number) != 0) {
        if (str_to_size(value, &number) != 0) {
            (void)fprintf(stderr, "tessera: %s takes a size such as 512M or 10G\n", option);
            return false;
        }
        number = number / unit + (number % unit != 0);
    }
    return json_set_int(fields, key, number) == 0;
}

bool fields_take_visibility(struct cli *cli, json_t *fields)
{
    static const char *const flags[] = {"--public", "--community", "--shared", "--private"};
    const char *last = NULL;
    for (size_t i = 0; i < array_len(flags); i++) {
        if (!cli_flag(cli, flags[i])) {
            continue;
        }
        if (cli_excludes(last != NULL, last, flags[i])) {
            return false;
        }
        last = flags[i];
        (void)json_set_str(fields, "visibility", last + strspn(last, "-"));
    }
    return true;
}

static bool take_switches(struct cli *cli, json_t *fields)
{
    static const struct {
        const char *on, *off, *key;
    } switches[] = {{"--protected", "--unprotected", "protected"},
                    {"--hidden", "--unhidden", "os_hidden"}};
    for (size_t i = 0; i < array_len(switches); i++) {
        bool on = cli_flag(cli, switches[i].on), off = cli_flag(cli, switches[i].off);
        if (cli_excludes(on && off, switches[i].on, switches[i].off)) {
            return false;
        }
        if (on || off) {
            (void)json_set_bool(fields, switches[i].key, on);
        }
    }
    return true;
}

bool fields_take(struct cli *cli, json_t *fields)
{
    json_auto_t *tags = json_array();
    bool good = take_text(cli, "--name", fields, "name") &&
                take_text(cli, "--owner", fields, "owner") &&
                fields_take_properties(cli, fields, NULL) && fields_take_all(cli, "--tag", tags) &&
                take_minimum(cli, "--min-disk", 1 << 30, fields, "min_disk") &&
                take_minimum(cli, "--min-ram", 1 << 20, fields, "min_ram") &&
                fields_take_visibility(cli, fields) && take_switches(cli, fields);
    if (json_array_size(tags) > 0) {
        (void)json_object_set(fields, "tags", tags);
    }
    return good;
}

static int resolve_owner(struct cli *cli, json_t *fields,
                         int (*resolve)(struct cli *cli, const char *word, char *id_out))
{
    char id[PROJECT_ID_TEXT];
    const char *owner = json_str(fields, "owner");
    int rv = owner != NULL ? resolve(cli, owner, id) : CLI_OK;
    if (owner != NULL && rv == CLI_OK) {
        (void)json_set_str(fields, "owner", id);
    }
    return rv;
}

int fields_resolve(struct cli *cli, json_t *fields)
{
    return resolve_owner(cli, fields, project_resolve);
}

int fields_resolve_filter(struct cli *cli, json_t *fields)
{
    return resolve_owner(cli, fields, project_resolve_former);
}
