#include "meta/snapshot/plain.h"

#include <stdio.h>
#include <string.h>

#include "tessera/model/config.h"
#include "tessera/base/err.h"
#include "tessera/base/need.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/meta/kinds.h"

enum { PATH_TEXT = 96 };

/* Whether a word of @list is @path, followed by @end: ' ' for the field, '.' for a member of it. */
static bool listed(const char *list, const char *path, char end)
{
    size_t size = strlen(path);
    for (const char *word = list; *word != '\0'; word += strspn(word, " ")) {
        if (strncmp(word, path, size) == 0 && (word[size] == '\0' ? ' ' : word[size]) == end) {
            return true;
        }
        word += strcspn(word, " ");
    }
    return false;
}

/* Clients choose the keys of a task's input. False: no row can mean this one. */
static bool path_of(const char *parent, const char *key, char out[PATH_TEXT])
{
    int size = snprintf(out, PATH_TEXT, "%s%s%s", parent, parent[0] != '\0' ? "." : "", key);
    return size < PATH_TEXT && key[0] != '\0' && strpbrk(key, " .") == NULL;
}

static int clean(json_t *object, const char *key)
{
    json_t *value = json_object_get(object, key);
    if (value == NULL) {
        return 0;
    }
    json_t *cleaned = redact_json_access(json_incref(value));
    return json_object_set_new(object, key, cleaned) == 0 ? 0 : TSR_ENOMEM;
}

/* @object is the field @parent of an entry, or the entry itself (""). */
static int reduce(const struct dir_row *row, const char *parent, json_t *object,
                  char unknown[PLAIN_UNKNOWN_TEXT])
{
    const char *key;
    json_t *value;
    void *next;
    json_object_foreach_safe(object, next, key, value)
    {
        char path[PATH_TEXT];
        bool nameable = path_of(parent, key, path);
        int rv = 0;
        if (nameable && listed(row->kept, path, ' ')) {
            continue;
        }
        if (nameable && listed(row->with_urls, path, ' ')) {
            rv = clean(object, key);
        } else if (nameable && (json_is_object(value) || json_is_null(value)) &&
                   (listed(row->kept, path, '.') || listed(row->with_urls, path, '.'))) {
            rv = reduce(row, path, value, unknown);
        } else {
            if (parent[0] == '\0' && !listed(row->secret, path, ' ')) {
                (void)snprintf(unknown, PLAIN_UNKNOWN_TEXT, "%.32s.%.32s", row->name,
                               nameable ? key : "?");
            }
            (void)json_object_del(object, key);
        }
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* A restored cluster continues a running import. Without its query a URL may lead to other data, so
 * an import whose URLs lose anything gets none, and fails. */
static int disarm_import(json_t *task)
{
    json_t *input = json_obj(task, "input");
    json_t *method = json_obj(json_obj(input, "import_req"), "method");
    if (strcmp(json_str_or(task, "status", ""), "processing") != 0) {
        return 0;
    }
    json_auto_t *urls =
        json_pack("[s?s?s?s?]", json_str(input, "import_from"), json_str(input, "loc_url"),
                  json_str(method, "uri"), json_str(method, "checksum_url"));
    json_auto_t *cleaned = redact_json_access(json_incref(urls));
    if (cleaned == NULL) {
        return TSR_ENOMEM;
    }
    if (!json_equal(urls, cleaned)) {
        (void)json_object_del(input, "import_from");
        (void)json_object_del(input, "loc_url");
        (void)json_object_del(method, "uri");
    }
    return 0;
}

int plain_entry(const char *kind, json_t *entry, char unknown[PLAIN_UNKNOWN_TEXT])
{
    enum dir_kind known = dir_kind_find(kind);
    const struct dir_row *row = dir_kind_row(known);
    if (known == DIR_UNKNOWN) {
        (void)snprintf(unknown, PLAIN_UNKNOWN_TEXT, "%.32s", kind);
    }
    if (row->kept == NULL) {
        return TSR_ENOENT;
    }
    int rv = known == DIR_TASK ? disarm_import(entry) : 0;
    return rv != 0 ? rv : reduce(row, "", entry, unknown);
}

bool plain_image_has_urls(const char *text, size_t size)
{
    return memmem(text, size, "://", 3) != NULL;
}

int plain_image(json_t *image)
{
    bool failed = clean(image, "locations") != 0 || clean(image, "origin") != 0 ||
                  clean(json_obj(image, "session"), "location") != 0;
    return failed ? TSR_ENOMEM : 0;
}

static void hide_settings(json_t *settings, json_t *hidden)
{
    const char *name;
    json_t *value;
    void *next;
    json_object_foreach_safe(settings, next, name, value)
    {
        const char *text = json_str_or(settings, name, "");
        char_auto_t *shown = tsr_need(config_hide_secrets(name, text));
        if (strcmp(shown, text) != 0) {
            (void)json_set_str(hidden, name, shown);
            (void)json_object_del(settings, name);
        }
    }
}

int plain_settings(json_t *record)
{
    json_t *earlier = json_obj(record, "hidden");
    json_auto_t *hidden = earlier != NULL ? json_incref(earlier) : json_object();
    if (hidden == NULL) {
        return TSR_ENOMEM;
    }
    hide_settings(json_obj(record, "values"), hidden);
    hide_settings(json_obj(record, "held"), hidden);
    if (json_object_size(hidden) == 0) {
        return 0;
    }
    return json_object_set(record, "hidden", hidden) == 0 ? 0 : TSR_ENOMEM;
}
