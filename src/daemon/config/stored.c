#include "daemon/config/stored.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/host/fork.h"
#include "daemon/forming/form.h"
#include "tessera/host/background.h"
#include "tessera/archive/converter.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"
#include "tessera/meta/settings.h"
#include "tessera/model/silence.h"
#include "tessera/sys/http_client.h"

struct stored {
    struct config file; /* as last accepted, so that a half-edited file is never read by chance */
    json_t *values, *held, *hidden; /* as in meta/settings.h; may be NULL */
    struct config wanted;           /* what a restart would run with */
    json_t *unused;                 /* {name: why @wanted lacks the stored value} */
};

/* --- merging -------------------------------------------------------------------------------- */

bool stored_is_ignored(const struct config *file, const char *name)
{
    for (size_t i = 0; i < file->ignore_stored.count; i++) {
        if (strcmp(file->ignore_stored.items[i], name) == 0) {
            return true;
        }
    }
    return false;
}

/* The leader compares write_replicas with the cluster's replicas, which may not be the file's. */
static int check_rules(const struct config *cfg, struct err *err)
{
    struct config relaxed = *cfg;
    relaxed.replicas = REPLICA_HOSTS_MAX;
    return config_check(&relaxed, err);
}

static int put_value(struct config *cfg, const char *name, const char *text, struct err *err)
{
    const struct config_setting *s = config_find(name);
    if (s == NULL || !config_is_storable(s) || text == NULL) {
        return err_set(err, TSR_ENOENT, "this version cannot take it from the cluster");
    }
    if (stored_is_ignored(cfg, name)) {
        return err_set(err, TSR_ECONFLICT, "ignore_stored in its file names it");
    }
    return config_set(cfg, name, text, err);
}

/* Puts in each of @values that breaks no rule, and notes the others in @unused. */
static void put_values(struct config *cfg, const struct config *file, json_t *values,
                       json_t *unused)
{
    const char *name;
    json_t *value;
    json_object_foreach(values, name, value)
    {
        struct err err = {0};
        if (put_value(cfg, name, json_string_value(value), &err) == 0) {
            if (check_rules(cfg, &err) == 0) {
                (void)json_object_del(unused, name);
                continue;
            }
            config_take(cfg, file, config_find(name));
        }
        json_set_str(unused, name,
                     utf8_valid(err.msg, strlen(err.msg)) ? err.msg : "it is not valid");
    }
}

/* Returns {name: why @out lacks the stored value}. */
static json_t *merge(const struct daemon *d, const struct config *file, json_t *values,
                     struct config *out)
{
    json_t *unused = tsr_need(json_object());
    config_copy(file, out);
    put_values(out, file, values, unused);
    if (json_object_size(unused) >
        0) { /* a value may need a later one, as suspect_ms needs down_ms */
        put_values(out, file, values, unused);
    }
    tsr_assert(drill_settings(&d->host.files.lineage, out, NULL) == 0);
    return unused;
}

static void update_wanted(struct daemon *d)
{
    struct stored *st = d->stored;
    config_free(&st->wanted);
    json_decref(st->unused);
    st->unused = merge(d, &st->file, st->values, &st->wanted);
}

int stored_merge(const struct daemon *d, const struct config *file, struct config *out,
                 struct err *err)
{
    size_t count;
    const struct config_setting *table = config_settings(&count);
    json_decref(merge(d, file, d->stored->values, out));
    for (const struct config_setting *s = table; s < table + count; s++) {
        if (s->reload == CONFIG_LIVE || config_same(out, &d->cfg, s)) {
            continue;
        }
        if (!config_same(out, &d->stored->wanted, s)) {
            config_free(out);
            return err_set(err, TSR_EINVAL, "%s can only change with a restart", s->name);
        }
        config_take(out, &d->cfg, s); /* the cluster has changed it, and it waits for a restart */
    }
    return 0;
}

void stored_take_file(struct daemon *d, struct config *file)
{
    config_free(&d->stored->file);
    d->stored->file = *file;
    update_wanted(d);
}

bool stored_has(const struct daemon *d, const char *name)
{
    return json_str(d->stored->values, name) != NULL && json_str(d->stored->unused, name) == NULL;
}

/* --- life ----------------------------------------------------------------------------------- */

void stored_open(struct daemon *d)
{
    d->stored = tsr_need(calloc(1, sizeof(*d->stored)));
    d->stored->values = host_files_read_json(fs_real(), d->cfg.data_dir, STORED_FILE);
    config_copy(&d->cfg, &d->stored->file);
    update_wanted(d);
    size_t count;
    const struct config_setting *table = config_settings(&count);
    for (const struct config_setting *s = table; s < table + count; s++) {
        /* The host's own texts stay in place, because they may be borrowed already. */
        if (config_is_storable(s) || !config_same(&d->cfg, &d->stored->wanted, s)) {
            config_take(&d->cfg, &d->stored->wanted, s);
        }
    }
}

void stored_free(struct daemon *d)
{
    config_free(&d->stored->file);
    config_free(&d->stored->wanted);
    json_decref(d->stored->values);
    json_decref(d->stored->held);
    json_decref(d->stored->hidden);
    json_decref(d->stored->unused);
    free(d->stored);
    d->stored = NULL;
}

int stored_save(const struct daemon *d, const json_t *values)
{
    return host_files_write_json(fs_real(), d->cfg.data_dir, STORED_FILE, values);
}

/* --- for the cluster ------------------------------------------------------------------------ */

static void follow(void *arg)
{
    struct daemon *d = daemon_of(arg);
    struct stored *st = d->stored;
    json_auto_t *record = NULL;
    if (atomic_load(&d->host.stopping) || settings_read(d->host.meta, &record) != 0) {
        return; /* the last known values stay */
    }
    json_decref(st->held);
    st->held = json_incref(json_obj(record, "held"));
    json_decref(st->hidden);
    st->hidden = json_incref(json_obj(record, "hidden"));
    json_t *values = json_obj(record, "values");
    if (values == st->values || json_equal(values, st->values)) {
        return;
    }
    json_decref(st->values);
    st->values = json_incref(values);
    /* After a failure, the next start corrects them. */
    background_store(&d->host, STORED_FILE, values);
    update_wanted(d);
    struct config cfg;
    tsr_assert(stored_merge(d, &st->file, &cfg, NULL) == 0);
    reload_use(d, &cfg);
    log_info("daemon", "the cluster's settings have changed stored=%zu", json_object_size(values));
}

static bool lacks_converter(const struct config *cfg)
{
    return strcmp(cfg->import_convert, "none") != 0 && !converter_is_installed();
}

static int check_url(const char *name, const char *url, struct err *err)
{
    struct http_client_url parts;
    if (url[0] == '\0') {
        return 0;
    }
    if (!str_starts(url, "https://") && !str_starts(url, "http://")) {
        return err_set(err, TSR_EINVAL, "%s must begin with https:// or http://", name);
    }
    if (http_client_url_parse(url, &parts) != 0) {
        return err_set(err, TSR_EINVAL,
                       "%s must be a URL with a host, no spaces, and no port outside 1 to 65535",
                       name);
    }
    return 0;
}

static bool ends_with_api_version(const char *url)
{
    const char *host = strstr(url, "://");
    for (const char *at = host != NULL ? host + 3 : url; (at = strstr(at, "/v2")) != NULL; at++) {
        const char *rest = at + strlen("/v2");
        if (rest[strspn(rest, "/")] == '\0') {
            return true;
        }
    }
    return false;
}

/* This is stricter than config_check, which must accept the files of earlier releases. */
static int check_urls(const struct config *cfg, const json_t *changes, struct err *err)
{
    static const struct {
        const char *name;
        bool for_clients;
    } urls[] = {{"public_endpoint", true},
                {"internal_endpoint", true},
                {"webhook_url", false},
                {"import_proxy", false}};
    for (size_t i = 0; i < array_len(urls); i++) {
        const char *name = urls[i].name, *url = json_str_or(changes, name, "");
        if (check_url(name, url, err) != 0) {
            return TSR_EINVAL;
        }
        if (urls[i].for_clients && ends_with_api_version(url)) {
            return err_set(err, TSR_EINVAL, "%s must not end with /v2, which clients add", name);
        }
    }
    size_t regions = json_str(changes, "glance_regions") != NULL ? cfg->glance_regions.count : 0;
    for (size_t i = 0; i < regions; i++) {
        const char *url = strchr(cfg->glance_regions.items[i], '=');
        if (url != NULL && check_url("each address in glance_regions", url + 1, err) != 0) {
            return TSR_EINVAL;
        }
    }
    return 0;
}

/* What the new values need of this machine. Unsetting needs nothing, so that it always works. */
static int check_machine(struct daemon *d, const struct config *cfg, const json_t *changes,
                         struct err *err)
{
    if (json_str(changes, "import_convert") != NULL && lacks_converter(cfg)) {
        return err_set(err, TSR_EINVAL, "import_convert needs qemu-img, which is not installed");
    }
    return json_str(changes, "virtual_ip") != NULL ? virtual_ip_usable(d, cfg, err) : 0;
}

static int check(void *arg, json_t *changes, struct err *err)
{
    struct daemon *d = daemon_of(arg);
    struct stored *st = d->stored;
    struct config cfg;
    const char *name;
    json_t *value;
    config_copy(&st->wanted, &cfg);
    int rv = 0;
    json_object_foreach(changes, name, value)
    {
        if (json_is_null(value) && config_find(name) != NULL) {
            config_take(&cfg, &st->file, config_find(name));
        } else if (!json_is_null(value) && !stored_is_ignored(&cfg, name)) {
            rv = put_value(&cfg, name, json_string_value(value), err);
        }
        if (rv != 0) {
            break;
        }
    }
    bool usable = rv == 0 && check_rules(&cfg, err) == 0 && check_urls(&cfg, changes, err) == 0 &&
                  check_machine(d, &cfg, changes, err) == 0;
    config_free(&cfg);
    return usable ? 0 : TSR_EINVAL;
}

static bool awaits_restart(const struct daemon *d, const struct config_setting *s)
{
    return config_is_storable(s) && s->reload == CONFIG_RESTART &&
           !config_same(&d->stored->wanted, &d->cfg, s);
}

static json_t *describe_one(const struct daemon *d, const struct config_setting *s)
{
    const struct stored *st = d->stored;
    char_auto_t *value = config_text(reload_current(d), s), *in_file = config_text(&st->file, s);
    json_t *use = json_pack("{s:s,s:s}", "value", value, "file_value", in_file);
    json_set_bool(use, "given", config_is_given(&st->file, s));
    json_set_bool(use, "restart", awaits_restart(d, s));
    json_object_set(use, "error", json_object_get(st->unused, s->name));
    return use;
}

static json_t *describe(void *arg)
{
    json_t *all = json_object();
    size_t count;
    const struct config_setting *table = config_settings(&count);
    for (const struct config_setting *s = table; s < table + count; s++) {
        if (s->scope != CONFIG_HOST) {
            json_object_set_new(all, s->name, describe_one(arg, s));
        }
    }
    return all;
}

const struct settings_user stored_user = {.follow = follow, .check = check, .describe = describe};

/* --- for the operator ----------------------------------------------------------------------- */

static void warn_unused(const struct daemon *d, json_t *warnings, const char *name, const char *why)
{
    char text[2 * ERR_MSG_SIZE];
    (void)snprintf(text, sizeof(text), "it does not use the cluster's value of %s: %s", name, why);
    warning_add_detail(warnings, (struct warning){.code = WARNING_SETTING_NOT_USED,
                                                  .host = d->host.files.me.name,
                                                  .detail = text});
}

void stored_warn(const struct daemon *d, json_t *warnings)
{
    const char *name;
    json_t *why;
    json_object_foreach(d->stored->unused, name, why)
    {
        warn_unused(d, warnings, name, json_string_value(why));
    }
    if (json_str(d->stored->values, "import_convert") != NULL &&
        lacks_converter(&d->stored->wanted)) {
        warn_unused(d, warnings, "import_convert", "qemu-img is not installed");
    }
    buf_auto_t held = {0};
    size_t count;
    const struct config_setting *table = config_settings(&count);
    for (const struct config_setting *s = table; s < table + count; s++) {
        if (awaits_restart(d, s)) {
            warn_unused(d, warnings, s->name, "the change needs a restart");
        }
        if (json_str(d->stored->hidden, s->name) != NULL && !d->host.files.lineage.drill) {
            warn_unused(d, warnings, s->name,
                        "the restored backup lacked its secret, so set it again or unset it");
        }
        if (json_str(d->stored->held, s->name) != NULL) {
            (void)buf_printf(&held, "%s%s", held.size > 0 ? ", " : "", s->name);
        }
    }
    if (held.size > 0 && !d->host.files.lineage.drill) {
        warning_add(warnings, (struct warning){.code = WARNING_SETTINGS_HELD},
                    "the restore holds back settings that act outside the cluster: %s", held.data);
    }
}

static void print_short_silence(const char *name, int64_t ms)
{
    char text[SILENCE_TEXT];
    if (silence_too_short(name, ms, text)) {
        (void)fprintf(stderr, "tesserad: warning: %s\n", text);
    }
}

void stored_print_notes(const struct daemon *d)
{
    struct config cfg;
    json_auto_t *values = host_files_read_json(fs_real(), d->cfg.data_dir, STORED_FILE);
    json_auto_t *unused = merge(d, &d->cfg, values, &cfg);
    const char *name;
    json_t *value;
    json_object_foreach(values, name, value)
    {
        const struct config_setting *s = config_find(name);
        if (json_str(unused, name) != NULL) {
            (void)fprintf(stderr,
                          "tesserad: %s: warning: this host will not use the cluster's value: %s\n",
                          name, json_str(unused, name));
        } else if (config_is_given(&d->cfg, s) && !config_same(&d->cfg, &cfg, s)) {
            (void)fprintf(stderr, "tesserad: %s: note: the cluster's value overrides the file\n",
                          name);
        }
    }
    print_short_silence("suspect_ms", cfg.suspect_ms);
    print_short_silence("down_ms", cfg.down_ms);
    config_free(&cfg);
}
