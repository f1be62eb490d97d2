#include "client/transfer/abandoned.h"

#include <stdio.h>
#include <string.h>

#include "client/transfer/pieces.h"
#include "tessera/base/need.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/observer.h"
#include "tessera/client/pieces_protocol.h"
#include "tessera/model/image_status.h"
#include "tessera/sys/clock.h"

enum { LOOK_MS = 500, SILENT_MS = 4 * ABANDONED_RENEW_MS };

static int call_image(struct connection *conn, const char *method, const json_t *upload,
                      json_t **out)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", json_str_or(upload, "image", ""));
    return connection_try(conn, method, path, NULL, out);
}

static bool takes_pieces(const json_t *upload)
{
    return strcmp(json_str_or(upload, "state", ""), "uploading") == 0;
}

static bool is_suspect(struct connection *conn, const json_t *upload, const char *name)
{
    json_auto_t *image = NULL;
    return takes_pieces(upload) && json_bool(upload, "attended", false) &&
           call_image(conn, "GET", upload, &image) == 200 && image_status_in(image, IMAGE_SAVING) &&
           strcmp(json_str_or(image, "name", ""), name) == 0;
}

/* Each piece and each renewal changes the record. */
static bool is_unchanged(const json_t *upload, const json_t *uploads)
{
    for (size_t i = 0; i < json_array_size(uploads); i++) {
        if (json_equal(upload, json_array_get(uploads, i))) {
            return true;
        }
    }
    return false;
}

/* The hosts refuse the cancellation if the image has become active after all. */
static bool cancel(struct connection *conn, const json_t *upload)
{
    char path[PIECES_PATH];
    (void)pieces_protocol_path(json_str_or(upload, "id", ""), "", path);
    if (connection_try(conn, "DELETE", path, NULL, NULL) != 204) {
        return false;
    }
    bool is_deleted = call_image(conn, "DELETE", upload, NULL) == 204;
    observer_tell(NOTICE_REMARK, "nobody continues the upload of image %s, so %s",
                  json_str_or(upload, "image", ""),
                  is_deleted ? "that image is deleted" : "it is canceled");
    return true;
}

/* Returns the uploads, or NULL if no host with a quorum lists them. */
static json_t *list(struct connection *conn, const json_t *fields)
{
    json_auto_t *answer = NULL;
    int status = pieces_list_uploads(conn, json_str(fields, "owner"), &answer);
    return status == 200 && !conn->stale ? json_incref(json_arr(answer, "uploads")) : NULL;
}

static bool is_stopped(const struct connection *conn)
{
    return interrupt_came() || (conn->look != NULL && conn->look(conn->look_arg));
}

/* While the hosts cannot be asked, they may not hear a living sender either, so the watch ends. */
static bool watch(struct connection *conn, const json_t *fields, json_t *suspects)
{
    bool canceled = false;
    for (uint64_t began_ms = clock_now_ms(); json_array_size(suspects) > 0 && !is_stopped(conn);) {
        retry_pause(LOOK_MS);
        uint64_t silent_ms = clock_now_ms() - began_ms;
        json_auto_t *uploads = list(conn, fields);
        for (size_t i = json_array_size(suspects); i-- > 0;) {
            const json_t *upload = json_array_get(suspects, i);
            bool is_silent = is_unchanged(upload, uploads);
            if (!is_silent || silent_ms >= SILENT_MS) {
                canceled = (is_silent && cancel(conn, upload)) || canceled;
                (void)json_array_remove(suspects, i);
            }
        }
    }
    return canceled;
}

bool abandoned_cancel(struct connection *conn, const json_t *fields, const char *own_image)
{
    json_auto_t *uploads = list(conn, fields), *suspects = tsr_need(json_array());
    for (size_t i = 0; i < json_array_size(uploads); i++) {
        json_t *upload = json_array_get(uploads, i);
        const char *image = json_str_or(upload, "image", "");
        if ((own_image == NULL || strcmp(image, own_image) != 0) &&
            is_suspect(conn, upload, json_str_or(fields, "name", ""))) {
            observer_tell(NOTICE_REMARK,
                          "image %s has the same name and an unfinished upload: waiting to see "
                          "whether that still runs",
                          image);
            (void)json_array_append(suspects, upload);
        }
    }
    return watch(conn, fields, suspects);
}
