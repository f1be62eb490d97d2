/* What `tessera volume` works with, in memory: Cinder, a connector, devices and the daemon. Each
 * call to them can fail or be the last one of a killed run, and each checks that it destroys
 * nothing. It replaces device.c, and the functions that tests/CMakeLists.txt names. The records are
 * real. */
#ifndef TEST_CLI_VOLUME_WORLD_H
#define TEST_CLI_VOLUME_WORLD_H

#include <fcntl.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "agents/volume/device.h"
#include "agents/volume/host.h"
#include "cli/cli.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "test.h"

enum { LUNS_MAX = 64, NAME = 48, ID = UUID_TEXT + 1 };

struct lun {
    char id[ID], attachment[ID], label[DEVICE_LABEL + 1];
    const char *status, *attach_status; /* NULL: deleted; no attachment */
    const char *disk;                   /* its state in the daemon, or NULL */
    json_t *metadata;
    enum { BLANK, XFS, SWAP } content;
    int gib, kernel_gib, fs_gib;
    double used_gib;
    bool exported, connected, mounted, broken, has_data;
};

/* DENIES: Cinder answers 404, as one does whose replica of the database is late. */
enum outcome { WORKS, REFUSES, DENIES, IS_DOWN, LOSES_ANSWER, KILLS_BEFORE, KILLS_AFTER, OUTCOMES };

static struct world {
    struct lun luns[LUNS_MAX];
    int count, ids, portal, runs, deleted_attachments;
    struct volume_settings settings;
    char project[VOLUME_TEXT];
    time_t now;
    bool wanted, pool_full, is_killed, is_late; /* late: Cinder shows no volume yet */
    const char *always_fails;                   /* the beginning of the names of calls, or NULL */
    const char *harm;                           /* the first thing that must never happen */

    /* Call number @at fails, and so do the next ones of its name. Or any call does, by chance. */
    int calls, at, times, chance_percent;
    enum outcome outcome;
    unsigned seed;
    char failing[NAME];
} w;

static void forbid(bool happens, const char *what)
{
    if (happens && w.harm == NULL) {
        w.harm = what;
    }
}

static enum outcome fate(const char *name)
{
    enum outcome outcome = WORKS;
    if (w.is_killed) {
        return IS_DOWN;
    }
    if (++w.calls == w.at) {
        (void)str_copy(w.failing, NAME, name);
    }
    if (w.always_fails != NULL && str_starts(name, w.always_fails)) {
        outcome = REFUSES;
    } else if (w.times > 0 && strcmp(w.failing, name) == 0) {
        w.times--;
        outcome = w.outcome;
    } else if (rand_r(&w.seed) % 100 < w.chance_percent) {
        outcome = (enum outcome)(1 + rand_r(&w.seed) % (OUTCOMES - 1));
    }
    w.is_killed = outcome >= KILLS_BEFORE;
    return outcome;
}

static bool acts(enum outcome outcome)
{
    return outcome == WORKS || outcome == LOSES_ANSWER || outcome == KILLS_AFTER;
}

static int result(enum outcome outcome, struct err *err)
{
    return outcome == WORKS ? 0 : err_set(err, TSR_EIO, "a played failure");
}

/* Ids begin with different characters, because a label has only the beginning. */
static void new_id(char out[ID])
{
    (void)snprintf(out, ID, "%08x-0000-4000-8000-000000000000", (unsigned)++w.ids);
}

/* @text contains the id of a volume or of its attachment. */
static struct lun *lun_in(const char *text)
{
    for (struct lun *l = w.luns; l < w.luns + w.count; l++) {
        if (strstr(text, l->id) != NULL ||
            (l->attach_status != NULL && strstr(text, l->attachment) != NULL)) {
            return l;
        }
    }
    return NULL;
}

/* --- Cinder --------------------------------------------------------------------------------- */

static json_t *show_volume(const struct lun *l)
{
    json_t *attachments = json_array();
    if (l->attach_status != NULL && strcmp(l->attach_status, "attached") == 0) {
        (void)json_array_append_new(attachments, json_pack("{ss}", "attachment_id", l->attachment));
    }
    return json_pack("{ss,ss,si,so,so}", "id", l->id, "status", l->status, "size", l->gib,
                     "metadata", json_deep_copy(l->metadata), "attachments", attachments);
}

static json_t *show_attachment(const struct lun *l)
{
    return json_pack("{ss,ss,ss,s{ss,ss,si}}", "id", l->attachment, "status", l->attach_status,
                     "volume_id", l->id, "connection_info", "driver_volume_type", "nvmeof",
                     "volume_id", l->id, "portal", w.portal);
}

static json_t *show_list(const char *path)
{
    bool volumes = str_starts(path, "volumes"), first_page = strchr(path, '?') == NULL;
    json_t *items = json_array();
    for (const struct lun *l = w.luns; first_page && l < w.luns + w.count; l++) {
        if (!w.is_late && (volumes ? l->status : l->attach_status) != NULL) {
            (void)json_array_append_new(items, volumes ? show_volume(l) : show_attachment(l));
        }
    }
    return json_pack("{so}", volumes ? "volumes" : "attachments", items);
}

static struct lun *lun_create(int gib, json_t *metadata)
{
    check(w.count < LUNS_MAX);
    struct lun *l = &w.luns[w.count++];
    *l = (struct lun){.gib = gib, .metadata = json_deep_copy(metadata)};
    l->status = w.pool_full ? "error" : "available";
    new_id(l->id);
    return l;
}

static void lun_unexport(struct lun *l)
{
    l->attach_status = NULL;
    l->status = "available";
    l->exported = false;
}

static int serve_volume(const char *method, const char *path, json_t *body, json_t **out)
{
    json_t *order = json_obj(body, "volume");
    struct lun *l = order != NULL
                        ? lun_create((int)json_int(order, "size", 0), json_obj(order, "metadata"))
                        : lun_in(path);
    int gib = (int)json_int(json_obj(body, "os-extend"), "new_size", 0);
    if (l == NULL || l->status == NULL || (w.is_late && order == NULL)) {
        return 404;
    }
    if ((strcmp(method, "DELETE") == 0 && l->attach_status != NULL) ||
        (gib != 0 && (gib <= l->gib || strcmp(l->status, "in-use") != 0))) {
        return 400;
    }
    if (strcmp(method, "DELETE") == 0) {
        forbid(l->has_data || l->content == SWAP, "a volume with data was deleted");
        l->status = NULL;
        return 202;
    }
    l->gib = gib != 0 && !w.pool_full ? gib : l->gib;
    (void)json_object_update(l->metadata, json_obj(body, "metadata"));
    *out = json_pack("{so}", "volume", show_volume(l));
    return 200;
}

static int serve_attachment(const char *method, const char *path, json_t *body, json_t **out)
{
    const char *volume = json_str(json_obj(body, "attachment"), "volume_uuid");
    struct lun *l = lun_in(volume != NULL ? volume : path);
    if (l == NULL || l->status == NULL) {
        return 404;
    }
    if (volume != NULL && strcmp(l->status, "available") != 0) {
        return 400;
    }
    if (strcmp(method, "DELETE") == 0) {
        forbid(l->connected, "an attachment was deleted while its device was connected");
        w.deleted_attachments++;
        lun_unexport(l);
        return 200;
    }
    if (volume != NULL) {
        forbid(l->connected, "a device has outlived its attachment");
        new_id(l->attachment);
        l->status = l->attach_status = "reserved";
    } else if (strcmp(method, "PUT") == 0) {
        forbid(l->connected, "an export was changed while its device was connected");
        if (strstr(l->status, "error") != NULL) {
            return 500;
        }
        l->status = l->attach_status = "attaching";
        l->exported = true;
    } else if (strcmp(method, "POST") == 0) {
        l->status = "in-use";
        l->attach_status = "attached";
    }
    *out = json_pack("{so}", "attachment", show_attachment(l));
    return 200;
}

static int serve_cinder(const char *method, const char *path, json_t *body, json_t **out)
{
    if (path[0] == '\0' || str_starts(path, "messages")) {
        *out = json_pack("{s[]}", path[0] == '\0' ? "versions" : "messages");
        return 200;
    }
    if (body == NULL && (str_starts(path, "volumes/detail") || strchr(path, '/') == NULL)) {
        *out = show_list(path);
        return 200;
    }
    return (str_starts(path, "volumes") ? serve_volume : serve_attachment)(method, path, body, out);
}

#define PLAYED(type, name, ...)      \
    type __wrap_##name(__VA_ARGS__); \
    type __wrap_##name(__VA_ARGS__)

PLAYED(int, http_client_call, const struct http_client_request *request,
       struct http_client_reply *reply, struct err *err)
{
    const char *v3 = strstr(request->url, "/v3/");
    const char *path = v3 != NULL ? strchr(v3 + strlen("/v3/"), '/') + 1 : "";
    json_auto_t *body =
        request->body != NULL ? json_parse(request->body, request->body_size) : NULL;
    json_auto_t *answer = NULL;
    const char *key = json_object_iter_key(json_object_iter(body));
    char name[NAME];
    (void)snprintf(name, NAME, "cinder %s %.*s %s", request->method, (int)strcspn(path, "/?"), path,
                   key != NULL            ? key
                   : lun_in(path) != NULL ? "one"
                                          : "");
    enum outcome outcome = fate(name);
    *reply = (struct http_client_reply){.status = outcome == DENIES ? 404 : 500};
    if (acts(outcome)) {
        reply->status = serve_cinder(request->method, path, body, &answer);
    }
    if (outcome >= IS_DOWN) {
        return err_set(err, TSR_ECONNECT, "a played failure");
    }
    size_t size;
    char_auto_t *text = answer != NULL ? json_text(answer, &size) : NULL;
    return buf_printf(&reply->body, "%s",
                      text != NULL           ? text
                      : reply->status == 404 ? "{\"itemNotFound\":{}}"
                                             : "{}");
}

PLAYED(json_t *, clouds_find, const char *name, struct err *err)
{
    (void)name;
    (void)err;
    return json_pack("{ss,ss,ss+}", "auth_type", "admin_token", "token", "t", "endpoint",
                     "http://127.0.0.1:1/v3/", w.project);
}

/* --- the daemon ----------------------------------------------------------------------------- */

static int change_disk(const char *path, const json_t *body)
{
    struct lun *l = lun_in(json_str_or(body, "path", ""));
    w.wanted = json_bool(body, "wanted", w.wanted);
    if (l == NULL) {
        return 200;
    }
    if (strstr(path, "remove") != NULL) {
        l->disk = NULL;
        return 200;
    }
    if (!l->mounted) {
        return 409;
    }
    l->has_data = strstr(path, "drain") == NULL;
    l->disk = l->has_data ? "ok" : "drained";
    return 200;
}

PLAYED(int, connection_try_checked, struct connection *conn, const char *method, const char *path,
       const json_t *body, json_t **out)
{
    enum outcome outcome = fate(path);
    int status = acts(outcome) ? change_disk(path, body) : 500;
    (void)conn;
    (void)method;
    if (outcome != WORKS || status != 200) {
        return outcome == WORKS || outcome == REFUSES ? status : TSR_ECONNECT;
    }
    *out = json_pack("{ss,si,ss,sb,s[],s[{si,s[s]}]}", "cluster_id", "c", "host_id", 1, "host", "h",
                     "volumes_wanted", w.wanted, "disks", "hosts", "id", 1, "roles", "image");
    for (const struct lun *l = w.luns; l < w.luns + w.count; l++) {
        if (l->disk != NULL) {
            const char *state = !l->mounted ? "missing" : l->broken ? "failed" : l->disk;
            (void)json_array_append_new(
                json_arr(*out, "disks"),
                json_pack("{ss++,ss}", "path", w.settings.mount_dir, "/", l->id, "state", state));
        }
    }
    return 200;
}

PLAYED(int, cli_connect_socket, struct cli *cli)
{
    cli->conn.socket = "played";
    return 0;
}

PLAYED(void, disk_host_await_report, struct connection *conn, int64_t host_id, const char *path)
{
    (void)conn;
    (void)host_id;
    (void)path;
}

/* --- this machine --------------------------------------------------------------------------- */

PLAYED(int, volume_settings_load, const char *path, struct volume_settings *out, struct err *err)
{
    (void)path;
    (void)err;
    *out = w.settings;
    return 0;
}

/* It would insist on directories of root. */
PLAYED(int, records_prepare, struct volume_settings *s, struct err *err)
{
    (void)s;
    return result(fate("prepare"), err);
}

PLAYED(uid_t, geteuid, void)
{
    return 0;
}

PLAYED(time_t, time, const time_t *out)
{
    check(out == NULL);
    return w.now;
}

PLAYED(unsigned, sleep, unsigned seconds)
{
    (void)seconds;
    return 0;
}

PLAYED(int, usleep, useconds_t us)
{
    (void)us;
    return 0;
}

PLAYED(int, nanosleep, const struct timespec *pause, struct timespec *left)
{
    (void)pause;
    (void)left;
    return 0;
}

PLAYED(int, unlink, const char *path)
{
    return acts(fate("unlink")) ? unlinkat(AT_FDCWD, path, 0) : -1;
}

PLAYED(int, fs_write_file, void *fs, const char *path, const void *data, size_t size)
{
    enum outcome outcome = fate("write");
    (void)fs;
    if (acts(outcome)) {
        (void)unlinkat(AT_FDCWD, path, 0); /* ext4 would sync a file that is truncated */
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        const struct timespec times[] = {{.tv_sec = w.now}, {.tv_sec = w.now}};
        check(fd >= 0 && write(fd, data, size) == (ssize_t)size && futimens(fd, times) == 0);
        (void)close(fd);
    }
    return result(outcome, NULL);
}

int __real_fs_read_file(void *fs, const char *path, size_t max, char **data, size_t *size);
PLAYED(int, fs_read_file, void *fs, const char *path, size_t max, char **data, size_t *size)
{
    return fate("read") == WORKS ? __real_fs_read_file(fs, path, max, data, size) : TSR_EIO;
}

/* --- the connector and the devices ---------------------------------------------------------- */

static json_t *serve_connector(const char *action, const json_t *request)
{
    const json_t *connection = json_obj(request, "connection_info");
    struct lun *l =
        lun_in(json_str_or(connection, "volume_id", json_str_or(connection, "attachment_id", "")));
    bool has_device =
        l != NULL && lun_in(json_str_or(json_obj(request, "device"), "path", "")) == l;
    if (l == NULL || strcmp(action, "check") == 0) {
        return json_pack("{ss}", "initiator", "played");
    }
    if (strcmp(action, "disconnect") == 0) {
        forbid(l->mounted, "a mounted device was disconnected");
        l->connected = false;
        return json_object();
    }
    if (!l->exported || json_int(connection, "portal", 0) != w.portal ||
        (strcmp(action, "extend") == 0 && !has_device)) {
        return json_pack("{ss}", "error", "no such device");
    }
    l->kernel_gib = !l->connected || has_device ? l->gib : l->kernel_gib;
    l->connected = true;
    return json_pack("{ss+}", "path", "/played/", l->id);
}

int device_tool(const char *const *argv, const char *input, struct buf *output, struct err *err)
{
    enum outcome outcome = fate(input != NULL ? argv[1] : argv[0]);
    if (acts(outcome) && input != NULL) {
        size_t size;
        json_auto_t *request = json_parse(input, strlen(input));
        json_auto_t *answer = serve_connector(argv[1], request);
        char_auto_t *text = json_text(answer, &size);
        check_ok(buf_printf(output, "%s", text));
    } else if (acts(outcome) && strcmp(argv[0], "xfs_growfs") == 0) {
        lun_in(argv[2])->fs_gib = lun_in(argv[2])->kernel_gib;
    }
    return result(outcome, err);
}

int device_tools_check(struct err *err)
{
    return result(fate("tools"), err);
}

int device_probe(const char *device, struct device_content *out, struct err *err)
{
    const struct lun *l = lun_in(device);
    if (l == NULL || !l->connected) {
        return err_set(err, TSR_ENOENT, "no such device");
    }
    *out = (struct device_content){.empty = l->content == BLANK};
    (void)str_copy(out->type, sizeof(out->type), l->content == XFS ? "xfs" : "swap");
    (void)str_copy(out->uuid, sizeof(out->uuid), l->content == XFS ? l->id : "");
    (void)str_copy(out->label, sizeof(out->label), l->label);
    return result(l->exported ? fate("probe") : REFUSES, err);
}

bool device_holds(const struct device_content *content, const char *volume_id)
{
    return strcmp(content->uuid, volume_id) == 0;
}

int device_await_size(const char *device, int64_t gib, struct err *err)
{
    return result(lun_in(device)->kernel_gib >= gib ? fate("size") : REFUSES, err);
}

int device_format(const char *device, const char *volume_id, struct err *err)
{
    struct lun *l = lun_in(device);
    enum outcome outcome = fate("format");
    if (acts(outcome)) {
        forbid(l != lun_in(volume_id) || l->has_data || l->content == SWAP || !l->connected,
               "data was formatted");
        l->content = XFS;
        l->fs_gib = l->kernel_gib;
    }
    return outcome == REFUSES ? err_set(err, TSR_EBUSY, "it is in use") : result(outcome, err);
}

bool device_is_mounted(const char *dir)
{
    return lun_in(dir) != NULL && lun_in(dir)->mounted;
}

bool device_is_working(const char *dir)
{
    return !lun_in(dir)->broken;
}

struct device_space device_space(const char *dir)
{
    return (struct device_space){lun_in(dir)->used_gib, lun_in(dir)->fs_gib};
}

int device_give(const char *dir, uid_t uid, gid_t gid, struct err *err)
{
    (void)dir;
    (void)uid;
    (void)gid;
    return result(fate("give"), err);
}

int device_of_mount(const char *dir, char out[VOLUME_PATH], struct err *err)
{
    (void)snprintf(out, VOLUME_PATH, "/played/%s", lun_in(dir)->id);
    return result(fate("findmnt"), err);
}

int device_mount(const char *device, const char *dir, struct err *err)
{
    struct lun *l = lun_in(device);
    enum outcome outcome = fate("mount");
    if (acts(outcome)) {
        forbid(l != lun_in(dir) || l->content != XFS || !l->connected || l->mounted,
               "a wrong device was mounted");
        l->mounted = true;
    }
    return result(outcome, err);
}

int device_unmount(const char *dir, bool lazily, struct err *err)
{
    (void)lazily;
    if (!device_is_mounted(dir)) {
        return 0;
    }
    enum outcome outcome = fate("unmount");
    if (acts(outcome)) {
        lun_in(dir)->mounted = lun_in(dir)->broken = false;
    }
    return result(outcome, err);
}

int device_label(const char *dir, const char *text, struct err *err)
{
    enum outcome outcome = fate("label");
    if (acts(outcome)) {
        (void)str_copy(lun_in(dir)->label, DEVICE_LABEL + 1, text);
    }
    return result(outcome, err);
}

#endif
