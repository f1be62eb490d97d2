#include "tessera/meta/settings.h"

#include <string.h>

#include "meta/apply/apply.h"
#include "meta/usage.h"
#include "meta/view.h"
#include "tessera/base/assert.h"
#include "tessera/model/config.h"
#include "tessera/base/digest.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

enum { SUMMARY_TEXT_MAX = 500 }; /* so that all values fit into the head of a backup */

int settings_read(struct meta *m, json_t **out)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *cluster = NULL;
    int rv = meta_view_open(m, &view);
    if (rv != 0) {
        return rv;
    }
    rv = meta_cluster_get(view, &cluster);
    if (rv != 0) {
        return rv;
    }
    struct key key;
    key_of_text(&key, SETTINGS_RECORD);
    rv = view_get(view, DB_SETTING, &key, out);
    if (rv == TSR_ENOENT) {
        *out = tsr_need(json_object());
        return 0;
    }
    return rv;
}

bool settings_is_stored(struct meta *m, const char *name)
{
    json_auto_t *record = NULL, *value = NULL;
    if (settings_read(m, &record) == 0 && json_str(json_obj(record, "values"), name) != NULL) {
        return true;
    }
    meta_view_auto_t *view = NULL;
    return meta_view_open(m, &view) == 0 && meta_setting_get(view, name, &value) == 0;
}

json_t *settings_command(const char *name, const char *text)
{
    return tsr_need(
        json_pack("{s:s,s:s,s:s?}", "op", "setting.store", "name", name, "value", text));
}

static json_t *summary_of(const struct config *cfg, const struct config_setting *s)
{
    char_auto_t *text = config_text(cfg, s), *shown = tsr_need(config_hide_secrets(s->name, text));
    if (strlen(shown) > SUMMARY_TEXT_MAX) {
        return json_sprintf("a long value with the checksum %08x", crc32c(0, shown, strlen(shown)));
    }
    return json_string(shown);
}

json_t *settings_summary(const struct config *cfg)
{
    json_t *summary = tsr_need(json_object());
    size_t count;
    const struct config_setting *table = config_settings(&count);
    for (const struct config_setting *s = table; s < table + count; s++) {
        bool names_rules =
            strcmp(s->name, "policy_file") == 0 || strcmp(s->name, "property_protection_file") == 0;
        if (s->scope != CONFIG_HOST || names_rules) {
            (void)json_object_set_new(summary, s->name, summary_of(cfg, s));
        }
    }
    (void)json_object_del(summary, "chunk_bytes"); /* it counts only when a cluster is created */
    return summary;
}

/* --- setting.store -------------------------------------------------------------------------- */

static void forget(json_t *record, const char *name)
{
    static const char *const members[] = {"values", "held", "hidden"};
    for (size_t i = 0; i < array_len(members); i++) {
        json_t *member = json_obj(record, members[i]);
        (void)json_object_del(member, name);
        if (json_object_size(member) == 0) {
            (void)json_object_del(record, members[i]);
        }
    }
}

static void remember(struct apply *a, json_t *record, const char *member, const char *name,
                     const char *text)
{
    if (json_obj(record, member) == NULL) {
        put_value(a, record, member, json_object());
    }
    put_str(a, json_obj(record, member), name, text);
}

/* It does not consult the table of settings, which may differ between releases. */
int apply_setting_store(struct apply *a, const json_t *cmd)
{
    const char *name = json_str(cmd, "name"), *text = json_str(cmd, "value");
    if (!field_text_ok(name, false, SETTING_NAME_MAX)) {
        return apply_refuse(a, TSR_EINVAL, "Invalid name of a setting.");
    }
    struct key key;
    json_auto_t *record = NULL;
    key_of_text(&key, SETTINGS_RECORD);
    int rv = writeset_get_json(&a->w, DB_SETTING, &key, &record);
    if (rv == TSR_ENOENT) {
        record = tsr_need(json_object());
    } else if (rv != 0) {
        return rv;
    }
    forget(record, name);
    if (text != NULL && json_bool(cmd, "hold", false)) {
        remember(a, record, "held", name, text);
        remember(a, record, "values", name, ""); /* so that no file's value acts instead */
    } else if (text != NULL) {
        remember(a, record, "values", name, text);
    }
    if (json_str(cmd, "hidden") != NULL) {
        remember(a, record, "hidden", name, json_str(cmd, "hidden"));
    }
    if (json_object_size(record) > 0) {
        writeset_put_json(&a->w, DB_SETTING, &key, record);
    } else {
        writeset_del(&a->w, DB_SETTING, key_val(&key));
    }
    return usage_note_format(a);
}
