/* Attachments. The service does not tell a plain member whose an attachment is, so ours is the one
 * in the record. Its id is stored while it is only reserved, before it gives access to anything.
 *
 * A device that outlives its attachment leads to the next volume that gets the same LUN. So the
 * connection is stored before it is made, and an attachment is deleted only after a disconnect. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agents/volume/connector.h"
#include "agents/volume/device.h"
#include "agents/volume/host.h"
#include "tessera/base/str.h"

int volume_refresh(struct volume_host *h, struct volume *v, struct err *err)
{
    int rv = cinder_volume(&h->cinder, v->id, &v->cloud, err);
    if (rv == TSR_ETIMEOUT && volume_is_attached(v)) {
        rv = 0; /* an extension that never ends does not make the volume unusable */
    }
    if (rv == 0 && strcmp(v->project, h->cinder.project) != 0) {
        (void)str_copy(v->project, sizeof(v->project), h->cinder.project);
        return record_save(v, err);
    }
    if (rv != TSR_ENOENT) {
        return rv;
    }
    if (v->project[0] != '\0' && strcmp(v->project, h->cinder.project) != 0) {
        return err_set(err, TSR_EFORBIDDEN, "it is in project %s, but cloud %s names another one",
                       v->project, h->settings.cloud);
    }
    return err_set(
        err, TSR_EGONE,
        "it was deleted in the block storage service; `tessera volume retire %s` forgets it",
        v->id);
}

bool volume_is_attached(const struct volume *v)
{
    json_t *attachment;
    size_t i;
    json_array_foreach(json_arr(v->cloud, "attachments"), i, attachment)
    {
        if (strcmp(json_str_or(attachment, "attachment_id", "?"), v->attachment) == 0) {
            return true;
        }
    }
    return false;
}

int volume_find_attachment(struct volume_host *h, const struct volume *v, bool *exists,
                           struct err *err)
{
    *exists = volume_is_attached(v);
    if (*exists || v->attachment[0] == '\0') {
        return 0;
    }
    int rv = cinder_item(&h->cinder, "GET", "attachments", v->attachment, NULL, err);
    *exists = rv == 0;
    return rv == TSR_ENOENT ? 0 : rv;
}

/* --- the device ----------------------------------------------------------------------------- */

static void replace(json_t **field, json_t *value)
{
    json_decref(*field);
    *field = value;
}

static bool is_same_device(const char *a, const char *b)
{
    char real_a[PATH_MAX], real_b[PATH_MAX];
    return strcmp(a, b) == 0 || (realpath(a, real_a) != NULL && realpath(b, real_b) != NULL &&
                                 strcmp(real_a, real_b) == 0);
}

/* Takes the reference to @device. A full system disk must not keep a volume out of use, and a
 * connector can do without the device if it has to, so the record may stay as it was. */
static void keep_device(struct volume *v, json_t *device)
{
    bool changes = json_equal(v->device, device) == 0;
    replace(&v->device, device);
    if (changes) {
        (void)record_save(v, NULL);
    }
}

int volume_note_device(struct volume *v, struct err *err)
{
    char path[VOLUME_PATH];
    int rv = device_of_mount(v->dir, path, err);
    if (rv == 0 && !is_same_device(path, record_device(v))) {
        keep_device(v, json_pack("{s:s}", "path", path));
    }
    return rv;
}

int volume_connect(struct volume_host *h, struct volume *v, struct err *err)
{
    json_t *device = NULL;
    /* A volume that has data is connected even if, for example, a tool to extend it is missing. */
    int rv =
        record_is_unformatted(v->stage) ? connector_check(&h->settings, v->connection, err) : 0;
    if (rv != 0) {
        return rv;
    }
    if (v->untried) {
        v->untried = false;
        rv = record_save(v, err);
    }
    if (rv != 0) {
        return rv;
    }
    rv = connector_connect(&h->settings, v->connection, &device, err);
    if (rv == 0) {
        keep_device(v, device);
    }
    return rv;
}

int volume_unmount(struct volume *v, bool lazily, struct err *err)
{
    if (device_is_mounted(v->dir)) {
        (void)volume_note_device(v, NULL); /* another host may be about to mount it */
    }
    return device_unmount(v->dir, lazily, err);
}

/* Without its attachment, a LUN may have become that of another volume, which must stay. So it
 * counts as ours only if its device was mounted, still shows the volume, or shows nothing. */
static bool is_left_over(const struct volume_host *h, const struct volume *v, bool was_mounted)
{
    struct device_content content;
    for (const struct volume *other = h->volumes; other != NULL; other = other->next) {
        if (other != v && v->device != NULL &&
            is_same_device(record_device(other), record_device(v)) &&
            device_is_mounted(other->dir)) {
            return false;
        }
    }
    if (was_mounted || v->device == NULL) {
        return was_mounted;
    }
    int rv = device_probe(record_device(v), &content, NULL);
    return rv == 0 ? device_holds(&content, v->id) : rv != TSR_ENOENT;
}

/* @exported: our attachment exists. Otherwise open files must not keep the dead mount alive. */
static int disconnect(struct volume_host *h, struct volume *v, bool exported, struct err *err)
{
    bool was_mounted = device_is_mounted(v->dir);
    int rv = volume_unmount(v, !exported, err);
    if (rv != 0 || v->connection == NULL || v->untried) {
        return rv;
    }
    if (exported || connector_is_exact(v->connection) || is_left_over(h, v, was_mounted)) {
        rv = connector_disconnect(&h->settings, v->connection, v->device, err);
    }
    if (rv == 0) {
        replace(&v->device, NULL);
    }
    return rv;
}

/* --- detaching ------------------------------------------------------------------------------ */

static int delete_attachment(struct volume_host *h, const char *id, struct err *err)
{
    int rv = cinder_item(&h->cinder, "DELETE", "attachments", id, NULL, err);
    return rv == TSR_ENOENT ? 0 : rv;
}

int volume_detach(struct volume_host *h, struct volume *v, struct err *err)
{
    bool exists = false;
    int rv = volume_find_attachment(h, v, &exists, err);
    if (rv != 0) {
        return rv;
    }
    rv = disconnect(h, v, exists, err);
    if (rv != 0 || v->attachment[0] == '\0') {
        return rv;
    }
    rv = exists ? delete_attachment(h, v->attachment, err) : 0;
    if (rv != 0) {
        return rv; /* the connection may still work */
    }
    v->attachment[0] = '\0';
    replace(&v->connection, NULL);
    return record_save(v, err);
}

int volume_abandon(struct volume_host *h, struct volume *v, struct err *err)
{
    v->gone = true;
    int rv = disconnect(h, v, false, err);
    if (rv != 0 || v->connection == NULL) {
        return rv;
    }
    replace(&v->connection, NULL);
    return record_save(v, err);
}

int volume_clear(struct volume_host *h, struct volume *v, bool fence, struct err *err)
{
    json_auto_t *all = NULL;
    int rv = cinder_list(&h->cinder, "attachments", &all, err);
    for (size_t i = 0; rv == 0 && i < json_array_size(all); i++) {
        const json_t *a = json_array_get(all, i);
        const char *id = json_str_or(a, "id", ""), *server = json_str_or(a, "instance", "");
        if (strcmp(json_str_or(a, "volume_id", ""), v->id) != 0 || strcmp(id, v->attachment) == 0) {
            continue;
        }
        if (server[0] != '\0') {
            rv =
                err_set(err, TSR_ECONFLICT, "it is attached to server %s: detach it there", server);
        } else if (fence || cinder_status_is(a, "reserved")) {
            rv = delete_attachment(h, id, err);
        } else {
            rv =
                err_set(err, TSR_ECONFLICT,
                        "it has an attachment that this machine does not know. If no other machine "
                        "uses it, run `tessera volume adopt %s --host-is-off`",
                        v->id);
        }
    }
    return rv;
}

/* --- attaching ------------------------------------------------------------------------------ */

static int reserve_once(struct volume_host *h, struct volume *v, struct err *err)
{
    json_auto_t *answer = NULL;
    json_t *body = json_pack("{s:{s:s}}", "attachment", "volume_uuid", v->id);
    int rv = cinder_call(&h->cinder, "POST", body, &answer, err, "attachments");
    if (rv != 0) {
        return rv;
    }
    const char *id = json_str_or(json_obj(answer, "attachment"), "id", "");
    if (!uuid_valid(id)) {
        return err_set(err, TSR_EPROTO, "the service names no id for the attachment");
    }
    (void)str_copy(v->attachment, sizeof(v->attachment), id);
    return record_save(v, err);
}

static int reserve(struct volume_host *h, struct volume *v, struct err *err)
{
    struct retry retry = retry_begin(RETRY_CINDER_RESERVE);
    int rv = reserve_once(h, v, err);
    while (retry_again(&retry, rv)) {
        rv = volume_clear(h, v, false, err);
        if (rv == 0) {
            rv = reserve_once(h, v, err);
        }
    }
    return rv;
}

static int keep_connection(struct volume *v, const json_t *answer, struct err *err)
{
    json_t *connection = json_obj(json_obj(answer, "attachment"), "connection_info");
    if (json_object_size(connection) == 0) {
        return err_set(err, TSR_EPROTO, "the service does not say how to connect it");
    }
    /* Some versions keep the driver's part in an object of its own. */
    json_auto_t *data = json_incref(json_obj(connection, "data"));
    (void)json_object_update_missing(connection, data);
    replace(&v->connection, json_incref(connection));
    v->untried = record_is_unformatted(v->stage);
    int rv = record_save(v, err);
    if (rv != 0) {
        replace(&v->connection, NULL);
    }
    return rv;
}

static int export_to(struct volume_host *h, struct volume *v, json_t *properties, struct err *err)
{
    json_auto_t *answer = NULL;
    json_t *body = json_pack("{s:{s:O}}", "attachment", "connector", properties);
    int rv = cinder_call(&h->cinder, "PUT", body, &answer, err, "attachments/%s", v->attachment);
    if (rv != 0 && h->cinder.down.code == 0 && json_str(properties, "initiator") == NULL) {
        return err_wrap(err, rv,
                        "it was not exported (does its connector need os-brick and open-iscsi?)");
    }
    return rv != 0 ? rv : keep_connection(v, answer, err);
}

int volume_attach(struct volume_host *h, struct volume *v, struct err *err)
{
    json_auto_t *properties = NULL;
    /* An attachment that we do not know is no reason to stop using a working disk. */
    int rv = volume_clear(h, v, false, err);
    if (rv != 0) {
        return rv;
    }
    rv = connector_properties(&h->settings, v->connection, h->cinder.url, &properties, err);
    if (rv != 0) {
        return rv;
    }
    rv = volume_detach(h, v, err);
    if (rv != 0) {
        return rv;
    }
    v->failed_mounts = 0;
    rv = reserve(h, v, err);
    return rv != 0 ? rv : export_to(h, v, properties, err);
}

int volume_complete(struct volume_host *h, const struct volume *v, struct err *err)
{
    return cinder_call(&h->cinder, "POST", json_pack("{s:n}", "os-complete"), NULL, err,
                       "attachments/%s/action", v->attachment);
}

int volume_update(struct volume_host *h, struct volume *v, struct err *err)
{
    json_auto_t *properties = NULL;
    bool was_complete = volume_is_attached(v);
    int rv = connector_properties(&h->settings, v->connection, h->cinder.url, &properties, err);
    if (rv != 0) {
        return rv;
    }
    rv = disconnect(h, v, true, err);
    if (rv != 0) {
        return rv;
    }
    rv = export_to(h, v, properties, err); /* after which the attachment is open again */
    return rv != 0 || !was_complete ? rv : volume_complete(h, v, err);
}

/* --- a lost record -------------------------------------------------------------------------- */

int volume_recover_attachment(struct volume_host *h, struct volume *v, struct err *err)
{
    const json_t *attachment = json_array_get(json_arr(v->cloud, "attachments"), 0);
    const char *id = json_str_or(attachment, "attachment_id", "");
    char device[VOLUME_PATH];
    struct device_content content;
    json_auto_t *answer = NULL;
    if (volume_is_attached(v) || !host_owns(h, v->cloud) || !uuid_valid(id)) {
        return 0;
    }
    (void)snprintf(device, sizeof(device), "/dev/disk/by-uuid/%s", v->id);
    int rv = device_is_mounted(v->dir) ? device_of_mount(v->dir, device, err) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = device_probe(device, &content, err);
    if (rv != 0 || !device_holds(&content, v->id) ||
        strncmp(content.label, id, DEVICE_LABEL) != 0) {
        return rv == TSR_ENOENT ? 0 : rv;
    }
    rv = cinder_call(&h->cinder, "GET", NULL, &answer, err, "attachments/%s", id);
    if (rv != 0) {
        return rv;
    }
    (void)str_copy(v->attachment, sizeof(v->attachment), id);
    return keep_connection(v, answer, err);
}
