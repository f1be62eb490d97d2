/* Restores a cluster from a backup (POST /v1/restore, on a host that is in no cluster).
 *
 * The host takes the place of the host whose image directory it has, or else of the one whose name
 * it has, under a new incarnation. Otherwise it is a new host. Its log directory gets the backup's
 * stream, as if a leader had sent it, with this host as the only voter. restore.json has the
 * commands that adapt the state, which the next start applies before anything else runs (fork.c).
 * host.json comes last and begins a new generation, so a crash before leaves a host that is in no
 * cluster. The other hosts join with a token, and keep the data in their blobs/. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/daemon.h"
#include "daemon/config/stored.h"
#include "tessera/host/fork.h"
#include "daemon/forming/form.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/base/version.h"
#include "tessera/chunk/store.h"
#include "tessera/cluster/authority.h"
#include "tessera/cluster/host.h"
#include "tessera/cluster/returning.h"
#include "tessera/consensus/restore.h"
#include "tessera/meta/backup.h"
#include "tessera/meta/settings.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/cert_about.h"
#include "tessera/meta/kinds.h"
#include "tessera/base/raft_id.h"

struct restore {
    struct daemon *d;
    const char *path;
    struct meta_backup backup;
    json_t *records;     /* of the hosts, while the backup is read */
    struct hosts *hosts; /* the same afterwards */
    json_t *endpoint, *counters, *authority, *admin, *lineage;
    json_t *settings; /* the record of meta/settings.h */
    json_t *notes;    /* for the operator: what is not as in the backup */
    bool drill;
    const struct host *host; /* the host whose place this one takes; NULL: this is a new host */
    int64_t images, with_data;
    struct host_files files;
    char *ca_key;
};

/* --- what is in it -------------------------------------------------------------------------- */

static void keep(json_t **slot, json_t *value)
{
    json_decref(*slot);
    *slot = json_incref(value);
}

static void note_image(struct restore *r, const struct meta_text *record)
{
    static const char *const members[] = {"deleted", "manifest", NULL};
    json_auto_t *image = json_parse_members(record->text, record->size, members);
    if (soft_delete_marks(image)) {
        return; /* `backup show` does not count it either */
    }
    r->images++;
    r->with_data += json_str(image, "manifest") != NULL;
}

static bool note_record(void *arg, const char *database, const char *kind_name,
                        const struct meta_text *record)
{
    struct restore *r = arg;
    enum dir_kind kind = dir_kind_find(kind_name);
    if (strcmp(database, "image") == 0) {
        note_image(r, record);
        return true;
    }
    bool wanted = strcmp(database, "host") == 0 || strcmp(database, "endpoint") == 0 ||
                  strcmp(database, "cluster") == 0 || strcmp(database, "setting") == 0 ||
                  kind == DIR_SECRET || kind == DIR_USER || kind == DIR_GENERATION;
    json_auto_t *value = wanted ? json_parse(record->text, record->size) : NULL;
    if (strcmp(database, "host") == 0) {
        (void)json_array_append(r->records, value);
    } else if (strcmp(database, "endpoint") == 0) {
        keep(&r->endpoint, value);
    } else if (strcmp(database, "setting") == 0 && json_object_get(value, "value") == NULL) {
        keep(&r->settings, value);
    } else if (kind == DIR_GENERATION) {
        keep(&r->lineage, value);
    } else if (json_object_get(value, "next_host") != NULL) {
        keep(&r->counters, value);
    } else if (kind == DIR_SECRET && strcmp(json_str_or(value, "id", ""), "ca") == 0) {
        keep(&r->authority, value);
    } else if (kind == DIR_USER && strcmp(json_str_or(value, "name", ""), "admin") == 0 &&
               strcmp(json_str_or(value, "domain_id", ""), "default") == 0) {
        keep(&r->admin, value);
    }
    return true;
}

static const struct host *host_where(const struct restore *r, const char *name, uint64_t id)
{
    hosts_each_record(h, r->hosts) {
        if (name != NULL ? strcmp(h->name, name) == 0 : h->id == id) {
            return h;
        }
    }
    return NULL;
}

/* --- which host this is --------------------------------------------------------------------- */

static int choose_host(struct restore *r, struct err *err)
{
    struct daemon *d = r->d;
    struct chunk_owner owner;
    const char *path = d->host.env.images.dir;
    const char *name = d->host.addresses.name,
               *cluster = json_str_or(r->backup.header, "cluster_id", "");
    r->hosts = hosts_decode(r->records);
    const struct host *named = host_where(r, name, 0);
    int rv = chunk_home_owner(&d->host.env.images, &owner);
    if (rv == TSR_ENOENT) {
        r->host = named != NULL ? named : host_formerly(r->hosts, name);
        return 0;
    }
    if (rv != 0) {
        return err_set(err, rv, "%s cannot be read: %s", path, err_text(rv));
    }
    if (strcmp(owner.cluster_id, cluster) != 0) {
        return err_set(err, TSR_ECONFLICT,
                       "the backup is from cluster %s, and the images in %s are from cluster %s: "
                       "use a backup of that cluster, or another host",
                       cluster, path, owner.cluster_id);
    }
    r->host = host_where(r, NULL, owner.host_id);
    /* A spare that was reset after a drill has the id which this drill would give it again. */
    if (r->drill && named == NULL &&
        (int64_t)owner.host_id == json_int(r->counters, "next_host", 1)) {
        return 0;
    }
    if (r->host == NULL) {
        return err_set(err, TSR_ECONFLICT,
                       "this host joined after the backup was made: restore it on another one, and "
                       "let this one join then");
    }
    if (named != NULL && named != r->host) {
        return err_set(err, TSR_ECONFLICT,
                       "the images in %s belong to host %s: set host_name to that, and restart",
                       path, r->host->name);
    }
    return 0;
}

static int identify(struct restore *r, struct err *err)
{
    const json_t *header = r->backup.header;
    struct host_identity *me = &r->files.me;
    const char *key = json_str(header, "cluster_key");
    int64_t id = r->host != NULL ? (int64_t)r->host->id : json_int(r->counters, "next_host", 1);
    struct authority a = {0};
    int64_t incarnation = r->host != NULL ? json_int(r->host->json, "incarnation", 0) + 1 : 1;
    me->host_id = (uint64_t)id;
    me->raft_id = raft_id_of((uint64_t)id, (uint64_t)incarnation);
    me->chunk_bytes = (uint32_t)json_int(header, "chunk_bytes", 0);
    if (!str_copy(me->cluster_id, sizeof(me->cluster_id), json_str_or(header, "cluster_id", "")) ||
        me->cluster_id[0] == '\0' || me->chunk_bytes < CHUNK_BYTES_MIN ||
        me->chunk_bytes > CHUNK_BYTES_MAX || id <= 0 || incarnation > RAFT_ID_INCARNATION_MAX) {
        return err_set(err, TSR_ECORRUPT, "the backup does not say which cluster it is from");
    }
    if (lineage_parse(r->lineage, &r->files.lineage) != 0) {
        return err_set(err, TSR_EINVAL, "the backup's record of its generation cannot be read");
    }
    r->files.lineage.drill = r->drill;
    (void)str_copy(me->name, sizeof(me->name),
                   r->host != NULL ? r->host->name : r->d->host.addresses.name);
    if (key == NULL) {
        loop_random(r->d->control, r->files.cluster_key, sizeof(r->files.cluster_key));
        return 0;
    }
    int rv = hex_decode(key, strlen(key), r->files.cluster_key, sizeof(r->files.cluster_key));
    if (rv == 0) {
        rv = authority_open(r->authority, r->files.cluster_key, &a);
        r->files.ca_pem = a.trusted;
        r->ca_key = a.key;
        a.trusted = a.key = NULL;
        authority_free(&a);
    }
    return rv == 0 ? 0 : err_set(err, TSR_ECORRUPT, "the secrets in the backup cannot be opened");
}

/* --- the commands that make the state fit --------------------------------------------------- */

/* The old host may still run, in a cluster that must not notice this one. Without its addresses
 * nobody can call it, and it brings them along when it joins. */
static void add_other(const struct host *host, json_t *commands)
{
    json_int_t id = (json_int_t)host->id;
    (void)json_array_append_new(commands,
                                json_pack("{s:s,s:I,s:{s:n,s:n,s:n}}", "op", "host.update", "id",
                                          id, "set", "api_url", "peer_address", "raft_address"));
    (void)json_array_append_new(
        commands, json_pack("{s:s,s:I,s:s}", "op", "host.state", "id", id, "state", "down"));
}

static void add_host(struct restore *r, json_t *commands)
{
    const struct host_addresses *a = &r->d->host.addresses;
    enum host_role role = host_role(r->host);
    json_t *add = json_pack("{s:s,s:s,s:s,s:[s],s:s,s:s,s:s,s:s}", "op", "host.add", "name",
                            r->files.me.name, "zone", r->d->cfg.zone, "roles", host_role_name(role),
                            "api_url", a->api_url, "peer_address", a->peer_address, "raft_address",
                            a->raft_address, "version", tsr_version);
    if (r->host != NULL) {
        json_set_int(add, "rejoin", (int64_t)r->host->id);
        host_note_return(r->host, role, r->d->cfg.zone, r->notes);
    }
    (void)json_array_append_new(commands, add);
    hosts_each(h, r->hosts) {
        if (h != r->host) {
            add_other(h, commands);
        }
    }
}

/* Drains and maintenance were ordered for the hosts as they were when the backup was made. */
static void end_orders(const struct restore *r, json_t *commands)
{
    hosts_each_record(h, r->hosts) {
        bool there = h == r->host || h->state != HOST_LEFT;
        json_t *end = there ? host_orders_end(h, true) : NULL;
        if (end != NULL) {
            (void)json_array_append_new(commands, end);
            host_note_orders(h, true, r->notes);
        }
    }
}

/* The old cluster may still have the address, and use the webhook and the pool. */
static void hold_settings(struct restore *r, json_t *commands)
{
    json_t *values = json_obj(r->settings, "values"), *value;
    buf_auto_t names = {0};
    const char *name;
    json_object_foreach(json_obj(r->settings, "held"), name, value) /* since an earlier restore */
    {
        (void)buf_printf(&names, "%s%s", names.size > 0 ? ", " : "", name);
    }
    json_object_foreach(values, name, value)
    {
        const struct config_setting *s = config_find(name);
        if (s == NULL || s->scope != CONFIG_OUTSIDE || json_string_length(value) == 0) {
            continue;
        }
        json_t *command = settings_command(name, json_string_value(value));
        json_set_bool(command, "hold", true);
        (void)json_array_append_new(commands, command);
        (void)buf_printf(&names, "%s%s", names.size > 0 ? ", " : "", name);
        (void)json_string_set(value, ""); /* as the command does */
    }
    if (names.size > 0 && !r->drill) {
        (void)json_array_append_new(
            r->notes,
            json_sprintf("These settings act outside the cluster, and are held back: %s. When the "
                         "old cluster no longer runs, run `tessera config confirm`.",
                         names.data));
    }
}

static void drop_hidden_settings(struct restore *r, json_t *commands)
{
    json_t *hidden = json_obj(r->settings, "hidden"), *value;
    const char *name;
    json_object_foreach(hidden, name, value)
    {
        /* A file's value was without effect in the old cluster, and must not begin to act now. */
        const struct config_setting *s = config_find(name);
        bool outside = s != NULL && s->scope == CONFIG_OUTSIDE;
        json_t *command = settings_command(name, outside ? "" : NULL);
        json_object_set(command, "hidden", value);
        (void)json_array_append_new(commands, command);
        if (outside) {
            if (json_obj(r->settings, "values") == NULL) {
                (void)json_object_set_new(r->settings, "values", json_object());
            }
            json_set_str(json_obj(r->settings, "values"), name, ""); /* as the command does */
        }
        (void)json_array_append_new(
            r->notes,
            json_sprintf("The setting %s was \"%s\". The backup lacks its secret, so set it again.",
                         name, json_str_or(hidden, name, "")));
    }
}

/* Sites that keep their settings in files expect them to act, so these are not held back. */
static void note_acting_settings(const struct restore *r)
{
    buf_auto_t names = {0};
    size_t count;
    const struct config_setting *table = config_settings(&count);
    for (const struct config_setting *s = table; s < table + count; s++) {
        if (s->scope != CONFIG_OUTSIDE) {
            continue;
        }
        char_auto_t *text = config_text(&r->d->cfg, s);
        bool overridden = json_str(json_obj(r->settings, "values"), s->name) != NULL &&
                          !stored_is_ignored(&r->d->cfg, s->name);
        if (text[0] != '\0' && !overridden) {
            (void)buf_printf(&names, "%s%s", names.size > 0 ? ", " : "", s->name);
        }
    }
    if (names.size > 0 && !r->drill) {
        (void)json_array_append_new(
            r->notes,
            json_sprintf("This host's file has settings that act outside the cluster at once: %s. "
                         "If the old cluster still runs, remove them from the file and reload it.",
                         names.data));
    }
}

/* A backup without secrets lacks the certificate, but the hosts' records show that there was one.
 */
static void note_installed_cert(const struct restore *r)
{
    hosts_each(h, r->hosts) {
        if (json_str(h->certificates, "installed") != NULL) {
            (void)json_array_append_new(
                r->notes, json_string("The backup lacks the certificate for clients, so run "
                                      "`tessera cert install CHAIN KEY` again."));
            return;
        }
    }
}

/* Makes a new authority, a new key for tokens, and a password for admin, as for a new cluster. */
static int add_secrets(struct restore *r, const char *password, json_t *commands)
{
    json_auto_t *authority = NULL, *first = NULL;
    json_t *command;
    size_t i;
    note_installed_cert(r);
    int rv = authority_record(r->files.cluster_key, r->files.ca_pem, r->ca_key, &authority);
    if (rv != 0) {
        return rv;
    }
    rv = identity_init_commands(r->files.cluster_key, password, r->d->control, &first);
    if (rv != 0) {
        return rv;
    }
    (void)json_array_append_new(commands, json_pack("{s:s,s:s,s:s,s:O}", "op", "dir.put", "kind",
                                                    dir_kind_name(DIR_SECRET), "id", "ca", "value",
                                                    authority));
    json_array_foreach(first, i, command)
    {
        enum dir_kind kind = dir_kind_find(json_str(command, "kind"));
        json_t *value = json_obj(command, "value");
        if (kind == DIR_TOKEN_KEY) {
            (void)json_array_append(commands, command);
        } else if (kind == DIR_USER && r->admin != NULL) {
            json_object_set(r->admin, "password", json_object_get(value, "password"));
            (void)json_array_append_new(commands, json_pack("{s:s,s:s,s:s,s:O}", "op", "dir.put",
                                                            "kind", dir_kind_name(DIR_USER), "id",
                                                            json_str_or(r->admin, "id", ""),
                                                            "value", r->admin));
        }
    }
    return 0;
}

static int make_batch(struct restore *r, const char *password, json_t **out)
{
    char id[33];
    uint8_t random[16];
    json_t *commands = json_array();
    loop_random(r->d->control, random, sizeof(random));
    hex_encode(random, sizeof(random), id);
    int64_t now = loop_wall_us(r->d->control);
    (void)json_array_append_new(commands,
                                json_pack("{s:s,s:s,s:s,s:{s:I},s:s}", "op", "dir.put", "kind",
                                          dir_kind_name(DIR_RESTORED), "id", id, "value", "at",
                                          (json_int_t)now, "if", "absent"));
    add_host(r, commands);
    end_orders(r, commands);
    hold_settings(r, commands);
    drop_hidden_settings(r, commands);
    note_acting_settings(r);
    (void)json_array_append_new(
        commands, json_pack("{s:s,s:I,s:I,s:s,s:s}", "op", "endpoint.grant", "host",
                            (json_int_t)r->files.me.host_id, "epoch",
                            (json_int_t)json_int(r->endpoint, "epoch", 0) + 1, "address",
                            r->d->host.addresses.api_url, "reason", "restored from a backup"));
    int rv =
        json_str(r->backup.header, "cluster_key") == NULL ? add_secrets(r, password, commands) : 0;
    *out = json_pack("{s:o}", "commands", commands);
    return rv != 0 ? rv : *out != NULL ? 0 : TSR_ENOMEM;
}

/* --- all of it ------------------------------------------------------------------------------ */

static int write_files(struct restore *r, const json_t *batch)
{
    struct daemon *d = r->d;
    char path[PATH_BYTES];
    struct consensus_source source = {.path = r->path,
                                      .offset = r->backup.stream_offset,
                                      .bytes = r->backup.stream_bytes,
                                      .point = r->backup.point};
    memcpy(source.sha256, r->backup.stream_sha256, sizeof(source.sha256));
    path_join(path, d->cfg.data_dir, "raft");
    int rv = consensus_restore(fs_real(), path, r->files.me.raft_id, d->host.addresses.raft_address,
                               &source);
    if (rv != 0) {
        return rv;
    }
    rv = host_files_write_json(fs_real(), d->cfg.data_dir, "restore.json", batch);
    if (rv != 0) {
        return rv;
    }
    rv = stored_save(d, json_obj(r->settings, "values"));
    if (rv != 0) {
        return rv;
    }
    struct generation next = {
        .index = source.point.index, .term = source.point.term, .restored = true};
    return form_fork(d, &r->files, next);
}

/* A reset or empty host cannot know what happened after the backup, so this is always said. */
static void note_authority(const struct restore *r)
{
    char when[TIME_TEXT];
    json_auto_t *about = cert_about(r->files.ca_pem);
    time_format_seconds(json_int(r->backup.header, "made_at", 0), when);
    (void)json_array_append_new(
        r->notes,
        json_sprintf(
            "The backup brings back the CA of %s, with the fingerprint %s. If the CA was "
            "replaced since, that is undone: clients need this host's certs/ca.pem, and "
            "the old keys work again. Then rotate the CA once more (docs/certificates.md).",
            when, json_str_or(about, "fingerprint", "?")));
}

static void note_lost_secrets(const struct restore *r)
{
    (void)json_array_append_new(
        r->notes,
        json_string("The backup has no secrets, so the passwords and application credentials of "
                    "Tessera's own users are gone. Give each user a new password with `tessera "
                    "password USER`. Users of an external Keystone keep theirs."));
    (void)json_array_append_new(
        r->notes, json_string("The cluster has a new CA. Give clients that trusted the old one the "
                              "file certs/ca.pem from this host's data_dir."));
    (void)json_array_append_new(
        r->notes,
        json_string("The backup has no secrets, so all caches on hypervisors are cut off. They "
                    "serve only the public images that they have, unchecked, until their "
                    "cache_offline ends. If you have any, run `tessera cluster "
                    "token create --role cache --uses 500` here, and `tessera cluster join "
                    "TOKEN` on each hypervisor."));
}

static void note_file_settings(const struct restore *r)
{
    if (json_obj(r->backup.header, "file_settings") == NULL) {
        (void)json_array_append_new(
            r->notes,
            json_string("This backup does not record the settings of the hosts' files, as none "
                        "before version 0.5.0 does. Compare this host's file with the old ones: "
                        "settings such as public_scope and policy_file decide who sees images."));
        return;
    }
    json_auto_t *own = settings_summary(&r->d->cfg);
    const char *name;
    json_t *value;
    json_object_foreach(own, name, value)
    {
        const char *was = json_str(json_obj(r->backup.header, "file_settings"), name);
        if (was != NULL && strcmp(was, json_string_value(value)) != 0) {
            (void)json_array_append_new(r->notes,
                                        json_sprintf("The setting %s was \"%s\" on the host that "
                                                     "made the backup, but is \"%s\" on this host.",
                                                     name, was, json_string_value(value)));
        }
    }
}

static int restore(struct restore *r, json_t **result_out, struct err *err)
{
    struct daemon *d = r->d;
    char password[25] = "";
    json_auto_t *batch = NULL;
    int rv = meta_backup_open(fs_real(), r->path, &r->backup, err);
    if (rv == TSR_ECORRUPT || rv == TSR_ENOTSUP) {
        rv = err->code = TSR_EINVAL; /* the received file is at fault, not this host */
    }
    if (rv == 0) {
        rv = meta_backup_scan(fs_real(), r->path, &r->backup, note_record, r);
    }
    if (rv != 0 || (rv = choose_host(r, err)) != 0 || (rv = identify(r, err)) != 0) {
        return rv;
    }
    if (json_bool(r->backup.header, "stale", false)) {
        (void)json_array_append_new(
            r->notes, json_string("This backup may be stale: the host that wrote it had no quorum, "
                                  "so it can lack changes from before that time."));
    }
    if (!r->drill && json_str(r->backup.header, "cluster_key") == NULL) {
        note_lost_secrets(r);
    }
    if (!r->drill && json_str(r->backup.header, "cluster_key") != NULL) {
        note_authority(r);
    }
    note_file_settings(r);
    form_password(d->control, password);
    if ((rv = form_remove_leftovers(d)) == 0 &&
        (rv = form_certificates(d, &r->files, &r->ca_key, err)) == 0 &&
        (rv = make_batch(r, password, &batch)) == 0) {
        rv = write_files(r, batch);
    }
    if (rv == 0) {
        *result_out = json_pack("{s:s,s:s,s:I,s:I,s:I}", "cluster_id", r->files.me.cluster_id,
                                "host", r->files.me.name, "made_at_us",
                                (json_int_t)json_int(r->backup.header, "made_at", 0), "images",
                                (json_int_t)r->images, "with_data", (json_int_t)r->with_data);
        json_set_bool(*result_out, "drill", r->drill);
        json_object_set(*result_out, "notes", r->notes);
        if (json_str(r->backup.header, "cluster_key") == NULL && r->admin != NULL) {
            json_set_str(*result_out, "admin_password", password);
        }
    }
    return rv;
}

int restore_run(struct daemon *d, const char *path, bool drill, json_t **result_out,
                struct err *err)
{
    struct restore r = {
        .d = d, .path = path, .records = json_array(), .notes = json_array(), .drill = drill};
    int rv = restore(&r, result_out, err);
    if (rv != 0 && (err->code != rv || err->msg[0] == '\0')) {
        (void)err_set(err, rv, "the backup could not be restored: %s", err_text(rv));
    }
    meta_backup_close(&r.backup);
    hosts_free(r.hosts);
    json_decref(r.records);
    json_decref(r.endpoint);
    json_decref(r.counters);
    json_decref(r.authority);
    json_decref(r.admin);
    json_decref(r.lineage);
    json_decref(r.settings);
    json_decref(r.notes);
    free(r.ca_key);
    host_files_free(&r.files);
    return rv;
}
