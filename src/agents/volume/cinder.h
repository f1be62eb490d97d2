/* A client of the Block Storage API v3, at microversion 3.54. It logs in with its first call.
 *
 * Calls return 0, TSR_ENOENT (404), TSR_EINVAL (400), TSR_EFORBIDDEN, TSR_ETOOBIG (quota) or
 * TSR_EIO, with the service's words. When the service cannot be used at all, the client is down:
 * that call and all later ones fail at once with the same cause. */
#ifndef AGENTS_VOLUME_CINDER_H
#define AGENTS_VOLUME_CINDER_H

#include "agents/volume/settings.h"
#include "tessera/base/json.h"
#include "tessera/client/shared_token.h"

struct cinder {
    const char *cloud_name;
    char url[VOLUME_PATH];     /* after the first call */
    char project[VOLUME_TEXT]; /* likewise */
    struct err down;           /* its code is 0 while the service can be used */
    json_t *cloud;
    struct shared_token *token;
    struct http_client_request how;
};

void cinder_close(struct cinder *c);
/* Takes the reference to @body. That and @out may be NULL. @path is a format. */
int cinder_call(struct cinder *c, const char *method, json_t *body, json_t **out, struct err *err,
                const char *path, ...) __attribute__((format(printf, 6, 7)));
/* All pages of "volumes/detail", "attachments" or "messages". Each item has a valid id. Callers
 * choose from them, because a cloud may forbid any filter. */
int cinder_list(struct cinder *c, const char *what, json_t **out, struct err *err);
/* Calls "volumes" or "attachments" with this id, without a body. TSR_ENOENT only if the list lacks
 * it too: one 404, for example from a late replica of the database, does not prove a deletion. */
int cinder_item(struct cinder *c, const char *method, const char *what, const char *id,
                json_t **out, struct err *err);
/* Replaces *@volume by the volume's description, as soon as the service has stopped creating,
 * extending or deleting it. */
int cinder_volume(struct cinder *c, const char *id, json_t **volume, struct err *err);
/* Deletes a volume, and waits until it is gone. */
int cinder_delete(struct cinder *c, const char *id, struct err *err);
/* Fills @err with why the service could not create a volume, and returns the code. */
int cinder_explain(struct cinder *c, const char *id, struct err *err);

bool cinder_status_is(const json_t *object, const char *status);
/* A value of a volume's metadata, or "". */
const char *cinder_metadata(const json_t *volume, const char *key);

#endif
