/* The list of the cluster-wide settings, with what each host uses. It hides secrets. */
#include <string.h>

#include "cluster/settings/settings.h"
#include "tessera/base/assert.h"
#include "tessera/model/config.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/meta/settings.h"
#include "tessera/model/manifest.h"
#include "tessera/model/units.h"

json_t *settings_read_for(struct cluster_op *op)
{
    json_t *record = NULL;
    int rv = settings_read(op->c->o.meta, &record);
    if (rv == TSR_ENOENT) {
        return json_object();
    }
    if (rv != 0) {
        op_fail(op, TSR_EUNAVAILABLE, "the stored settings cannot be read: %s", err_text(rv));
    }
    return record;
}

/* Sets @key to the value @text of the setting @name, with stars for its secrets. Does nothing if
 * @text is NULL. */
static void put_without_secrets(json_t *object, const char *key, const char *name, const char *text)
{
    if (text != NULL) {
        char_auto_t *shown = tsr_need(config_hide_secrets(name, text));
        json_set_str(object, key, shown);
    }
}

static json_t *choices_of(const char *words)
{
    json_t *choices = json_array();
    while (*words != '\0') {
        size_t size = strcspn(words, "|");
        json_array_append_new(choices, json_stringn(words, size));
        words += size + (words[size] == '|');
    }
    return choices;
}

/* How an operator can change the setting: only in the hosts' files, over the local socket, or also
 * through the API. */
static const char *where_set(const struct config_setting *s)
{
    if (!config_is_storable(s)) {
        return "file";
    }
    return config_needs_socket(s) ? "socket" : "api";
}

/* The row of one setting. @record is what the cluster stores (meta/settings.h), @own describes this
 * host's settings, and @local says that the caller uses the local socket. After a restore, `held`
 * is a value that awaits confirmation, and `lost` one whose secret the backup left out. */
static json_t *describe(const struct config_setting *s, const json_t *record, const json_t *own,
                        bool local)
{
    static const char *const types[] = {
        [CONFIG_BOOL] = "bool",         [CONFIG_INT] = "int",       [CONFIG_SIZE] = "size",
        [CONFIG_DURATION] = "duration", [CONFIG_STRING] = "string", [CONFIG_CHOICE] = "choice",
        [CONFIG_ADDRESS] = "string",    [CONFIG_LIST] = "list"};
    const char *stored = json_str(json_obj(record, "values"), s->name);
    const char *in_file = json_str_or(json_obj(own, s->name), "file_value", s->fallback);
    json_t *row = json_object();
    json_set_str(row, "name", s->name);
    put_without_secrets(row, "value", s->name, stored != NULL ? stored : in_file);
    put_without_secrets(row, "file_value", s->name, in_file);
    put_without_secrets(row, "held", s->name, json_str(json_obj(record, "held"), s->name));
    put_without_secrets(row, "lost", s->name, json_str(json_obj(record, "hidden"), s->name));
    json_set_bool(row, "set", stored != NULL);
    json_set_str(row, "default", s->fallback);
    json_set_str(row, "help", s->help);
    json_set_str(row, "type", types[s->type]);
    if (s->type == CONFIG_CHOICE) {
        json_object_set_new(row, "choices", choices_of(s->unit));
    }
    json_set_bool(row, "live", s->reload == CONFIG_LIVE);
    json_set_str(row, "where", where_set(s));
    json_set_bool(row, "settable", config_is_storable(s) && (local || !config_needs_socket(s)));
    return row;
}

static json_t *difference(const char *host, const char *name, const json_t *use)
{
    json_t *one = json_pack("{s:s,s:s*}", "host", host, "reason", json_str(use, "error"));
    put_without_secrets(one, "value", name, json_str(use, "value"));
    return one;
}

/* Adds to @row where its value comes from, which hosts need a restart to use it, and which use
 * another value. If the cluster stores none, the hosts are compared with this host's file. */
static void add_hosts_use(json_t *row, const json_t *record, const json_t *own, json_t *answers)
{
    const char *name = json_str(row, "name"), *host;
    const char *wanted = json_str(json_obj(record, "values"), name), *source = "cluster";
    if (!json_bool(row, "set", false)) {
        wanted = json_str(json_obj(own, name), "file_value");
        source = json_bool(json_obj(own, name), "given", false) ? "file" : "default";
    }
    json_t *differing = json_array(), *restart = json_array(), *answer;
    json_object_foreach(answers, host, answer)
    {
        const json_t *use = json_obj(json_obj(answer, "settings"), name);
        if (json_bool(use, "restart", false)) {
            json_array_append_new(restart, json_string(host));
        } else if (wanted != NULL && strcmp(json_str_or(use, "value", wanted), wanted) != 0) {
            json_array_append_new(differing, difference(host, name, use));
        }
    }
    json_set_str(row, "source", source);
    json_object_set_new(row, "differing", differing);
    json_object_set_new(row, "restart", restart);
}

static json_t *unanswered(json_t *answers)
{
    json_t *hosts = json_array(), *answer;
    const char *host;
    json_object_foreach(answers, host, answer)
    {
        if (json_is_null(answer)) {
            json_array_append_new(hosts, json_string(host));
        }
    }
    return hosts;
}

/* image_size_cap takes any size, but a manifest lists only so many of this cluster's chunks. */
static void add_limit(struct cluster *c, json_t *row)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *cluster = NULL;
    if (strcmp(json_str_or(row, "name", ""), "image_size_cap") == 0 &&
        meta_view_open(c->o.meta, &view) == 0 && meta_cluster_get(view, &cluster) == 0) {
        json_set_int(row, "limit",
                     manifest_size_max((uint32_t)json_int(cluster, "chunk_bytes", 0)));
    }
}

/* What the list shows can be set again. */
static void add_units(json_t *row)
{
    static const char *const keys[] = {"value", "file_value"};
    const struct config_setting *s = config_find_any(json_str(row, "name"));
    for (size_t i = 0; i < array_len(keys); i++) {
        json_object_set_new(row, keys[i], units_complete(s, json_object_get(row, keys[i])));
    }
}

static void list(struct cluster_op *op, json_t *answers)
{
    const struct settings_user *user = op->c->o.settings_user;
    json_auto_t *record = settings_read_for(op);
    if (record == NULL) {
        return;
    }
    json_auto_t *own = user != NULL ? user->describe(op->c->o.arg) : NULL;
    json_t *rows = settings_list_numbers(op->c);
    bool local = json_bool(op->args, "local", false);
    size_t count;
    const struct config_setting *table = config_settings(&count);
    for (const struct config_setting *s = table; s < table + count; s++) {
        if (s->scope != CONFIG_HOST && !config_has_own_record(s)) {
            json_t *row = describe(s, record, own, local);
            add_limit(op->c, row);
            json_array_append_new(rows, row);
        }
    }
    for (size_t i = 0; i < json_array_size(rows); i++) {
        add_hosts_use(json_array_get(rows, i), record, own, answers);
        add_units(json_array_get(rows, i));
    }
    op_done(op, 0, json_pack("{s:o,s:o}", "settings", rows, "unanswered", unanswered(answers)),
            NULL);
}

/* Args: local (the caller uses the local socket). */
void settings_op_list(struct cluster_op *op)
{
    settings_ask_hosts(op, json_object(), list);
}
