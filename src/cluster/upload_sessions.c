/* While an image receives data, its record has a session that names the receiving host, and no
 * other upload can begin. That host ends the session, unless it dies first. Others then do it
 * in its place:
 *
 *   the leader         when the host is gone (health.c)
 *   any host           when the host is down, and the data comes again (image/upload/reclaim.h)
 *   the host itself    after a restart, which may be too quick for the leader to notice
 *
 * Invariant: a host ends one session of its previous process at a time, and searches again only
 * when it knows the outcome. */
#include <stdlib.h>
#include <string.h>

#include "cluster/internal.h"
#include "cluster/leading.h"
#include "cluster/send.h"
#include "cluster/state.h"
#include "cluster/upload_sessions.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/log.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/meta.h"

enum { SESSIONS_EVERY_MS = 10000 };

struct upload_sessions {
    uint64_t next_ms; /* when to search for sessions of an earlier process */
    bool aborting;    /* the command that ends one has no outcome yet */
};

struct upload_sessions *upload_sessions_new(void)
{
    struct upload_sessions *sessions = tsr_need(calloc(1, sizeof(*sessions)));
    return sessions;
}

/* --- images by status ----------------------------------------------------------------------- */

void upload_sessions_images(struct meta_view *view, const char *status, json_t *out)
{
    (void)meta_images_by_status(view, status, out); /* missing ones are found the next time */
}

/* --- upload sessions ------------------------------------------------------------------------ */

/* Images whose data is arriving: in `saving`, or in `uploading` and not yet staged. There are few,
 * and an index by status finds them. */
static json_t *saving_images(struct cluster *c)
{
    meta_view_auto_t *view = NULL;
    if (meta_view_open(c->o.meta, &view) != 0) {
        return NULL;
    }
    json_t *all = json_array();
    upload_sessions_images(view, image_status_name(IMAGE_SAVING), all);
    upload_sessions_images(view, image_status_name(IMAGE_UPLOADING), all);
    return all;
}

static void end_session(struct cluster *c, json_t *image, const char *why)
{
    json_t *session = json_obj(image, "session");
    log_info("cluster", "upload of image %s ended: %s", json_str_or(image, "id", ""), why);
    cluster_submit_verdict(c,
                           json_pack("{s:s,s:s,s:s,s:b}", "op", "image.abort", "id",
                                     json_str_or(image, "id", ""), "session",
                                     json_str_or(session, "id", ""), "cut", 1),
                           NULL, NULL);
}

/* Handles all hosts with one look at the images, because image records are long, and many hosts may
 * have left. */
void upload_sessions_hosts_gone(struct cluster *c, const json_t *ids)
{
    json_auto_t *images = saving_images(c);
    json_t *image, *host;
    size_t i, k;
    json_array_foreach(images, i, image)
    {
        int64_t receiver = json_int(json_obj(image, "session"), "host", 0);
        json_array_foreach(ids, k, host)
        {
            if (json_integer_value(host) == receiver) {
                end_session(c, image, "the receiving host is down or cannot commit");
                break;
            }
        }
    }
}

static void own_done(struct cluster *c, void *arg, int status, json_t *result,
                     const struct err *err)
{
    (void)arg;
    (void)status;
    (void)result;
    (void)err;
    tsr_assert(c->upload_sessions->aborting);
    c->upload_sessions->aborting = false; /* checked again at the next report */
}

/* Ends sessions of the previous process, which have another boot tag. The host looks for them as
 * long as it runs, because a command of that process may still be on its way when this one starts,
 * and set an image to `saving` later. */
void upload_sessions_end_own(struct cluster *c)
{
    struct upload_sessions *sessions = c->upload_sessions;
    uint64_t now = cluster_now(c);
    if (now < sessions->next_ms || sessions->aborting || !state_ready(c)) {
        return;
    }
    char boot[9];
    hex_encode(c->o.boot, sizeof(c->o.boot), boot);
    json_auto_t *images = saving_images(c);
    json_t *image;
    size_t i;
    sessions->next_ms = images != NULL ? now + SESSIONS_EVERY_MS : now;
    json_array_foreach(images, i, image)
    {
        json_t *session = json_obj(image, "session");
        if ((uint64_t)json_int(session, "host", 0) == c->o.self &&
            strncmp(json_str_or(session, "id", ""), boot, 8) != 0) {
            sessions->next_ms = now;
            sessions->aborting = true;
            cluster_submit(c,
                           json_pack("{s:s,s:s,s:s,s:b}", "op", "image.abort", "id",
                                     json_str_or(image, "id", ""), "session",
                                     json_str_or(session, "id", ""), "cut", 1),
                           own_done, NULL);
            break;
        }
    }
}
