#include "agents/copy/migrate/glance_files.h"

#include <fnmatch.h>
#include <string.h>

#include "client/login/yaml_file.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/pattern.h"
#include "tessera/base/scoped.h"
#include "tessera/base/text_file.h"
#include "tessera/model/rule_reach.h"
#include "tessera/sys/fs.h"

enum { FILE_MAX = 4 << 20 };

/* The rules that hosts accept in a policy, but never ask. The first match counts. */
static const struct {
    const char *pattern, *instead;
} unused_rules[] = {
    {"get_metadef_*", "get_metadef"},
    {"list_metadef_*", "get_metadef"},
    {"metadef_default", "get_metadef"},
    {"*_metadef_*", "modify_metadef"},
    {"metadef_admin", "modify_metadef"},
    {"*_task", "tasks_api_access"},
    {"get_tasks", "tasks_api_access"},
    {"manage_image_cache", "cache_list, cache_image and cache_delete"},
};

static void check_rule(const char *path, const char *name, json_t *changes)
{
    for (size_t i = 0; i < array_len(unused_rules); i++) {
        if (fnmatch(unused_rules[i].pattern, name, 0) == 0) {
            json_array_append_new(changes,
                                  json_sprintf("%s: Tessera does not ask the rule %s. Use %s.",
                                               path, name, unused_rules[i].instead));
            return;
        }
    }
}

static json_t *parse_yaml(const char *path, char *text, struct err *err)
{
    FILE *file = tsr_need(fmemopen(text, strlen(text), "r"));
    json_t *value = yaml_file_parse(file, path, err);
    (void)fclose(file);
    return value;
}

static const char *text_of(const void *rules, const char *name)
{
    return json_str(rules, name);
}

static void check_reach(const char *path, const json_t *rules, json_t *rights)
{
    json_auto_t *sentences = rule_reach_sentences(text_of, rules);
    for (size_t i = 0; i < json_array_size(sentences); i++) {
        json_array_append_new(
            rights, json_sprintf("%s: %s.", path, json_string_value(json_array_get(sentences, i))));
    }
}

/* Glance takes a policy in JSON or YAML. */
static void check_policy(const char *path, char *text, json_t *changes, json_t *rights,
                         json_t *unchecked)
{
    struct err why = {0};
    const char *name;
    json_t *rule;
    json_auto_t *rules = json_parse(text, strlen(text));
    if (rules == NULL && (rules = parse_yaml(path, text, &why)) == NULL) {
        json_array_append_new(unchecked, json_string(why.msg));
    }
    json_object_foreach(rules, name, rule)
    {
        check_rule(path, name, changes);
    }
    check_reach(path, rules, rights);
}

static void check_protection(const char *path, char *line, json_t *changes)
{
    char *end = strrchr(line, ']');
    struct pattern *pattern = NULL;
    struct err why = {0};
    if (line[0] != '[' || end == NULL) {
        return;
    }
    *end = '\0';
    const char *expression = line + 1;
    if (pattern_compile(expression, &pattern, &why) != 0) {
        json_array_append_new(
            changes, json_sprintf("%s: Tessera refuses [%s]: %s", path, expression, why.msg));
    }
    pattern_free(pattern);
}

/* The caller frees the text. NULL: there is no @path, or @unchecked says why it cannot be read. */
static char *read_text(const char *path, json_t *unchecked)
{
    char *text = NULL;
    size_t size = 0;
    struct err why = {0};
    if (path == NULL) {
        return NULL;
    }
    int rv = fs_read_file(fs_real(), path, FILE_MAX, &text, &size);
    if (rv != 0 || text_clean(text, size, TEXT_LINES, &why) != 0) {
        json_array_append_new(unchecked, json_sprintf("%s cannot be read here: %s", path,
                                                      rv != 0 ? err_text(rv) : why.msg));
        free(text);
        return NULL;
    }
    return text;
}

void glance_files_check(const json_t *settings, json_t *changes, json_t *rights, json_t *unchecked)
{
    const char *path = json_str(settings, "policy_file");
    char_auto_t *policy = read_text(path, unchecked);
    if (policy != NULL) {
        check_policy(path, policy, changes, rights, unchecked);
    }
    path = json_str(settings, "property_protection_file");
    char_auto_t *protections = read_text(path, unchecked);
    struct text_lines lines = {.next = protections, .marks = "#;"};
    for (char *line; protections != NULL && (line = text_next(&lines)) != NULL;) {
        check_protection(path, line, changes);
    }
}
