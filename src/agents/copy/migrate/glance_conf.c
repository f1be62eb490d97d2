#include "agents/copy/migrate/glance_conf.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/model/config.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/text_file.h"

enum { NAME_BYTES = 128, KEY_BYTES = 2 * NAME_BYTES + 4 };

/* --- the file, as oslo.config reads it ------------------------------------------------------ */

static int trimmed_size(const char *text, size_t size)
{
    while (size > 0 && (text[size - 1] == ' ' || text[size - 1] == '\t')) {
        size--;
    }
    return (int)size;
}

static int take_option(const char *section, char *line, char key[KEY_BYTES], json_t *options)
{
    size_t size = strcspn(line, "=:");
    if (section[0] == '\0' || size == 0 || size >= NAME_BYTES || line[size] == '\0') {
        return TSR_EINVAL;
    }
    (void)snprintf(key, KEY_BYTES, "[%s] %.*s", section, trimmed_size(line, size), line);
    char *value = line + size + 1 + strspn(line + size + 1, " \t");
    size_t length = strlen(value);
    if (length >= 2 && (value[0] == '"' || value[0] == '\'') && value[length - 1] == value[0]) {
        value[length - 1] = '\0';
        value++;
    }
    return json_set_str(options, key, value);
}

/* The case of a section's name does not matter. */
static void take_section(char *name, char section[NAME_BYTES])
{
    for (char *at = name; *at != '\0'; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    (void)str_copy(section, NAME_BYTES, strcmp(name, "default") == 0 ? "DEFAULT" : name);
}

int glance_conf_parse(char *text, size_t size, json_t *options, struct err *err)
{
    char section[NAME_BYTES] = "", key[KEY_BYTES] = "";
    struct text_lines lines = {.next = text, .marks = "#;"};
    int rv = text_clean(text, size, TEXT_LINES, err);
    if (rv != 0) {
        return rv;
    }
    bool option_indented = false;
    for (char *line; (line = text_next(&lines)) != NULL;) {
        size_t end = strcspn(line, "]");
        if (lines.indented && !option_indented && key[0] != '\0') {
            json_object_set_new(options, key, json_sprintf("%s %s", json_str(options, key), line));
        } else if (line[0] == '[' && line[end] == ']' && end < NAME_BYTES) {
            line[end] = '\0';
            take_section(line + 1, section);
            key[0] = '\0';
        } else if (take_option(section, line, key, options) == 0) {
            option_indented = lines.indented;
        } else {
            return err_set(err, TSR_EINVAL, "line %u is neither a [section] nor an option in one",
                           lines.number);
        }
    }
    return 0;
}

/* --- matching ------------------------------------------------------------------------------- */

enum form {
    AS_IT_IS,
    LIST,
    ALLOWED,
    FORMATS,
    QUOTA,
    STORE
}; /* ALLOWED: a list; if it is empty, all */

static const struct match {
    const char *option, *setting;
    enum form form;
} matches[] = {
    {"[oslo_policy] policy_file", "policy_file", AS_IT_IS},
    {"[DEFAULT] property_protection_file", "property_protection_file", AS_IT_IS},
    {"[DEFAULT] property_protection_rule_format", "property_protection_rule_format", AS_IT_IS},
    {"[DEFAULT] use_keystone_limits", "keystone_limits", AS_IT_IS},
    {"[cors] allowed_origin", "cors_origins", LIST},
    {"[glance_store] default_backend", "store_id", STORE},
    {"[DEFAULT] image_size_cap", "image_size_cap", AS_IT_IS},
    {"[DEFAULT] image_property_quota", "image_property_quota", QUOTA},
    {"[DEFAULT] image_tag_quota", "image_tag_quota", QUOTA},
    {"[DEFAULT] image_member_quota", "image_member_quota", QUOTA},
    {"[DEFAULT] image_location_quota", "image_location_quota", QUOTA},
    {"[DEFAULT] api_limit_max", "api_limit_max", AS_IT_IS},
    {"[DEFAULT] limit_param_default", "limit_param_default", AS_IT_IS},
    {"[DEFAULT] show_image_direct_url", "show_image_direct_url", AS_IT_IS},
    {"[DEFAULT] show_multiple_locations", "show_multiple_locations", AS_IT_IS},
    {"[DEFAULT] enabled_import_methods", "import_methods", LIST},
    {"[image_format] disk_formats", "disk_formats", FORMATS},
    {"[DEFAULT] disk_formats", "disk_formats", FORMATS}, /* its former place */
    {"[import_filtering_opts] allowed_schemes", "import_schemes", ALLOWED},
    {"[import_filtering_opts] allowed_ports", "import_ports", ALLOWED},
    {"[import_filtering_opts] allowed_hosts", "import_hosts_allowed", LIST},
    {"[import_filtering_opts] disallowed_hosts", "import_hosts_denied", LIST},
};

/* In these patterns, the ? stands for the bracket. */
static const struct {
    const char *option, *advice;
} hints[] = {
    {"?DEFAULT] user_storage_quota", "use the default quota image_size_total"},
    {"?DEFAULT] delayed_delete", "delete_delay keeps deleted images"},
    {"?oslo_messaging_notifications] driver", "webhook_url sends the same notifications"},
    {"?oslo_policy] policy_dirs", "put the rules of its files into policy_file"},
    {"?image_import_opts] image_import_plugins", "see import_convert and import_decompress"},
    {"?image_conversion] output_format", "if that plugin is on, set import_convert"},
    {"?DEFAULT] public_endpoint", "set public_endpoint if Tessera takes this URL over"},
    {"*] rbd_store_pool", "set ceph_pool, so that Nova and Cinder keep cloning (ceph.md)"},
};

/* What concerns only Glance's own process, database and stores. */
static const char *const own_options[] = {
    "?database] *",
    "?keystone_authtoken] *",
    "?service_user] *",
    "?paste_deploy] *",
    "?oslo_concurrency] *",
    "?oslo_messaging_*",
    "?oslo_middleware] *",
    "?oslo_limit] *",
    "?glance_store] *",
    "?os_glance_*",
    "?cors] *",
    "*] filesystem_*",
    "*] rbd_*",
    "*] swift_*",
    "*] s3_*",
    "*] cinder_*",
    "*] store_description",
    "*] bind_*",
    "*] worker*",
    "*] log*",
    "*] debug",
    "*] use_syslog",
    "*] use_journal",
    "*] use_stderr",
    "*] transport_url",
    "*] image_cache_*",
    "*] node_staging_uri",
};

static const struct match *match_of(const char *option)
{
    for (size_t i = 0; i < array_len(matches); i++) {
        if (strcmp(matches[i].option, option) == 0) {
            return &matches[i];
        }
    }
    return NULL;
}

/* Glance writes lists with commas, some of them in brackets and quotes. */
static void append_list(struct buf *out, const char *value)
{
    static const char separators[] = ", \t'\"";
    size_t length = strlen(value);
    bool bracketed = length >= 2 && value[0] == '[' && value[length - 1] == ']';
    char_auto_t *items = tsr_need(bracketed ? strndup(value + 1, length - 2) : strdup(value));
    char *rest = items;
    for (const char *item; (item = strtok_r(rest, separators, &rest)) != NULL;) {
        (void)buf_printf(out, "%s%s", out->size > 0 ? ", " : "", item);
    }
}

static bool setting_takes(const char *setting, const char *value)
{
    struct config trial;
    struct err err = {0};
    if (config_init_defaults(&trial) != 0) {
        tsr_out_of_memory();
    }
    int rv = config_set(&trial, setting, value, &err);
    config_free(&trial);
    return rv == 0;
}

/* gpt has a setting of its own. Glance also takes names that a site has made up, such as root-tar,
 * and the other formats must stay restricted without them. Returns NULL, or what is left out. */
static json_t *add_formats(json_t *settings, const struct match *match, const char *value)
{
    buf_auto_t list = {0}, known = {0}, unknown = {0};
    append_list(&list, value);
    char *rest = list.data;
    for (const char *item; rest != NULL && (item = strtok_r(rest, ", ", &rest)) != NULL;) {
        if (strcmp(item, "gpt") == 0) {
            json_set_str(settings, "disk_format_gpt", "yes");
            continue;
        }
        struct buf *to = setting_takes(match->setting, item) ? &known : &unknown;
        (void)buf_printf(to, "%s%s", to->size > 0 ? ", " : "", item);
    }
    if (known.size == 0 || !setting_takes(match->setting, known.data)) {
        return json_sprintf("%s: %s does not take this value", match->option, match->setting);
    }
    json_set_str(settings, match->setting, known.data);
    return unknown.size == 0 ? NULL
                             : json_sprintf("%s: Tessera stores no images of the format %s",
                                            match->option, unknown.data);
}

/* Returns NULL, or why the setting cannot take the value. */
static json_t *add_setting(json_t *settings, const struct match *match, const char *text)
{
    buf_auto_t list = {0};
    char_auto_t *plain = tsr_need(strdup(text));
    const char *value = text_value(plain, "#;", NULL) == 0 ? plain : text;
    if (strchr(value, '$') != NULL) {
        return json_sprintf("%s: it refers to another option, so set %s by hand", match->option,
                            match->setting);
    }
    if (match->form == FORMATS) {
        return add_formats(settings, match, value);
    }
    if (match->form == LIST || match->form == ALLOWED) {
        append_list(&list, value);
        value = list.data != NULL ? list.data : "";
    }
    if (match->form == ALLOWED && value[0] == '\0') {
        return json_sprintf("%s: an empty list allows all, so name those that you need in %s",
                            match->option, match->setting);
    }
    if (match->form == STORE && strcmp(value, "ceph") == 0) {
        return json_sprintf(
            "%s: ceph_pool adds a store of that name; without a pool, set store_id to ceph",
            match->option);
    }
    if (match->form == QUOTA && value[0] == '-') {
        value = "10000"; /* Glance's "unlimited" becomes the most that Tessera allows */
    }
    if (match->form == AS_IT_IS && (str_ieq(value, "true") || str_ieq(value, "false"))) {
        value = str_ieq(value, "true") ? "yes" : "no";
    }
    if (!setting_takes(match->setting, value)) {
        return json_sprintf("%s: %s does not take this value", match->option, match->setting);
    }
    json_set_str(settings, match->setting, value);
    return NULL;
}

/* Returns NULL if the option does not matter. */
static json_t *describe_unmatched(const char *option, const char *value)
{
    if (strcmp(option, "[DEFAULT] enabled_backends") == 0) {
        return strchr(value, ',') == NULL
                   ? NULL
                   : json_sprintf("%s: Tessera has one store, and refuses the other names in %s",
                                  option, value);
    }
    for (size_t i = 0; i < array_len(hints); i++) {
        if (fnmatch(hints[i].option, option, 0) == 0) {
            return json_sprintf("%s: %s", option, hints[i].advice);
        }
    }
    for (size_t i = 0; i < array_len(own_options); i++) {
        if (fnmatch(own_options[i], option, 0) == 0) {
            return NULL;
        }
    }
    return json_string(option);
}

json_t *glance_conf_match(json_t *options)
{
    json_t *settings = json_object(), *unmatched = json_array(), *value;
    const char *option;
    json_object_foreach(options, option, value)
    {
        const struct match *match = match_of(option);
        const char *text = json_string_value(value);
        bool superseded = strcmp(option, "[DEFAULT] disk_formats") == 0 &&
                          json_str(options, "[image_format] disk_formats") != NULL;
        if (text[0] == '\0' || superseded) {
            continue;
        }
        json_t *problem =
            match != NULL ? add_setting(settings, match, text) : describe_unmatched(option, text);
        if (problem != NULL) {
            json_array_append_new(unmatched, problem);
        }
    }
    return tsr_need(json_pack("{s:o,s:o}", "settings", settings, "unmatched", unmatched));
}
