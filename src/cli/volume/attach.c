/* Attachments. The service does not tell a plain member whose an attachment is, so ours is the one
 * in the record. Its id is stored while it is only reserved, before it gives access to anything. */
#include <string.h>
#include <unistd.h>

#include "cli/volume/connector.h"
#include "cli/volume/device.h"
#include "cli/volume/host.h"
#include "tessera/base/backoff.h"
#include "tessera/base/str.h"

enum { RESERVE_REPEATS = 5, RESERVE_FIRST_MS = 1000, RESERVE_MAX_MS = 10000 };

int volume_refresh(struct volume_host *h, struct volume *v, struct err *err)
{
    int rv = cinder_volume(&h->cinder, v->id, &v->cloud, err);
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

/* --- detaching ------------------------------------------------------------------------------ */

static int delete_attachment(struct volume_host *h, const char *id, struct err *err)
{
    int rv = cinder_call(&h->cinder, "DELETE", NULL, NULL, err, "attachments/%s", id);
    return rv == TSR_ENOENT ? 0 : rv;
}

static int forget_connection(struct volume *v, struct err *err)
{
    json_decref(v->connection);
    v->connection = NULL;
    return record_save(v, err);
}

/* Without its attachment, a LUN may have become that of another volume, which must stay. */
static int disconnect(struct volume_host *h, struct volume *v, struct err *err)
{
    int rv = connector_is_exact(v->connection)
                 ? 0
                 : cinder_call(&h->cinder, "GET", NULL, NULL, err, "attachments/%s", v->attachment);
    if (rv == TSR_ENOENT) {
        return forget_connection(v, err);
    }
    if (rv != 0) {
        return rv;
    }
    rv = connector_disconnect(&h->settings, v->connection, err);
    /* A connector that could not connect a new volume may be unable to do anything. */
    bool never_connected = v->stage == VOLUME_NEW && !volume_is_attached(v);
    return rv != 0 && !never_connected ? rv : forget_connection(v, err);
}

int volume_detach(struct volume_host *h, struct volume *v, struct err *err)
{
    int rv = device_unmount(v->dir, false, err);
    if (rv == 0 && v->connection != NULL) {
        rv = disconnect(h, v, err);
    }
    if (rv != 0 || v->attachment[0] == '\0') {
        return rv;
    }
    rv = delete_attachment(h, v->attachment, err);
    if (rv != 0) {
        return rv;
    }
    v->attachment[0] = '\0';
    return record_save(v, err);
}

void volume_abandon(struct volume_host *h, struct volume *v)
{
    bool connected = device_is_mounted(v->dir) || connector_is_exact(v->connection);
    v->gone = true;
    if (device_unmount(v->dir, true, NULL) == 0 && v->connection != NULL) {
        if (connected) {
            (void)connector_disconnect(&h->settings, v->connection, NULL);
        }
        (void)forget_connection(v, NULL);
    }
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
    int rv = volume_clear(h, v, false, err);
    if (rv != 0) {
        return rv;
    }
    json_t *body = json_pack("{s:{s:s}}", "attachment", "volume_uuid", v->id);
    rv = cinder_call(&h->cinder, "POST", body, &answer, err, "attachments");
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

/* The service answers 400 while it still works on an earlier request. */
static int reserve(struct volume_host *h, struct volume *v, struct err *err)
{
    int rv = reserve_once(h, v, err);
    for (unsigned n = 0; rv == TSR_EINVAL && n < RESERVE_REPEATS; n++) {
        (void)sleep((unsigned)backoff_after(n, RESERVE_FIRST_MS, RESERVE_MAX_MS) / 1000);
        rv = reserve_once(h, v, err);
    }
    return rv;
}

static int export_to(struct volume_host *h, struct volume *v, json_t *properties, struct err *err)
{
    json_auto_t *answer = NULL;
    json_t *body = json_pack("{s:{s:O}}", "attachment", "connector", properties);
    int rv = cinder_call(&h->cinder, "PUT", body, &answer, err, "attachments/%s", v->attachment);
    v->connection = json_incref(json_obj(json_obj(answer, "attachment"), "connection_info"));
    if (rv != 0) {
        bool bare = h->cinder.down.code == 0 && json_str(properties, "initiator") == NULL;
        return bare ? err_wrap(
                          err, rv,
                          "it was not exported (does its connector need os-brick and open-iscsi?)")
                    : rv;
    }
    if (v->connection == NULL) {
        return err_set(err, TSR_EPROTO, "the service does not say how to connect it");
    }
    /* Some versions keep the driver's part in an object of its own. */
    json_auto_t *data = json_incref(json_obj(v->connection, "data"));
    (void)json_object_update_missing(v->connection, data);
    return record_save(v, err);
}

int volume_attach(struct volume_host *h, struct volume *v, char device_out[VOLUME_PATH],
                  struct err *err)
{
    json_auto_t *properties = NULL;
    int rv = connector_properties(&h->settings, h->cinder.url, &properties, err);
    if (rv != 0) {
        return rv;
    }
    rv = volume_detach(h, v, err);
    if (rv != 0) {
        return rv;
    }
    rv = reserve(h, v, err);
    if (rv != 0) {
        return rv;
    }
    rv = export_to(h, v, properties, err);
    if (rv != 0) {
        return rv;
    }
    rv = connector_connect(&h->settings, v->connection, device_out, err);
    if (rv != 0) {
        return rv;
    }
    rv = cinder_call(&h->cinder, "POST", json_pack("{s:n}", "os-complete"), NULL, err,
                     "attachments/%s/action", v->attachment);
    if (rv != 0) {
        return rv;
    }
    return volume_refresh(h, v, err);
}
