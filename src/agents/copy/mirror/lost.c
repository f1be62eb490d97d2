/* Finds the copies whose data this cluster has lost, and fetches that again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/copy/mirror/gather.h"
#include "agents/copy/mirror/mirror.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/model/warning_codes.h"

enum { PART = 16 << 20, SEAL_MS = 3600 * 1000 /* the hosts sync everything before they answer */ };

static bool any_has(const json_t *list, const char *key, const char *text)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (strcmp(json_str_or(json_array_get(list, i), key, ""), text) == 0) {
            return true;
        }
    }
    return false;
}

static int check_copy(struct worker *w, struct item *i, struct err *err)
{
    char path[128];
    struct outcome *o = &mirror_of(w)->outcomes[i - w->m->items];
    json_auto_t *about = NULL;
    if (o->action != ACTION_ALIGN || i->size == 0) {
        return 0;
    }
    (void)snprintf(path, sizeof(path), "/v1/images/%s/replicas", i->id);
    int rv = migration_code(site_call(&w->target, "GET", path, NULL, &about, err));
    o->lost = rv == 0 && !any_has(json_arr(about, "replicas"), "state", "present") &&
              !any_has(json_arr(about, "other_replicas"), "state", "present");
    return rv;
}

int mirror_find_lost(struct mirror *mi, struct err *err)
{
    site_link_auto_t here = site_link_new(&mi->m.target);
    json_auto_t *status = NULL;
    int rv = migration_code(site_call(&here, "GET", "/v1/status", NULL, &status, err));
    const json_t *warnings = json_arr(status, "warnings");
    if (any_has(warnings, "code", WARNING_DATA_LOST) ||
        any_has(warnings, "code", WARNING_IMAGES_UNAVAILABLE)) {
        migration_each(&mi->m, check_copy, false);
    }
    return rv;
}

struct body {
    struct gather *gather;
    bool releases;
    char *part;
    uint64_t offset; /* of the part */
    size_t size, at; /* in the part */
    struct err failure;
};

static long read_body(void *arg, void *out, size_t room)
{
    struct body *b = arg;
    uint64_t left = b->gather->manifest.size - b->offset - b->size;
    if (b->at == b->size && left > 0) {
        b->offset += b->size;
        b->size = left < PART ? (size_t)left : PART;
        b->at = 0;
        if (gather_read(b->gather, b->offset, b->size, b->part, &b->failure) != 0) {
            return TSR_ECANCELED;
        }
        if (b->releases) {
            gather_release(b->gather, b->offset, b->size);
        }
    }
    size_t size = b->size - b->at < room ? b->size - b->at : room;
    memcpy(out, b->part + b->at, size);
    b->at += size;
    return (long)size;
}

int mirror_put_whole(struct site_link *here, const char *path, struct gather *gather, bool releases,
                     struct err *err)
{
    char_auto_t *part = tsr_need(malloc(PART));
    struct body body = {.gather = gather, .releases = releases, .part = part};
    struct http_client_request request = {.read_body = read_body,
                                          .read_size = (int64_t)gather->manifest.size,
                                          .stall_timeout_ms = SEAL_MS,
                                          .arg = &body};
    int rv = mirror_put(here, path, &request, err);
    if (body.failure.code != 0) {
        *err = body.failure;
    }
    return rv;
}

/* The cluster takes the data only if it has the image's digests. */
int mirror_fetch_again(struct mirror *mi, struct site_link *here, const char *id, struct err *err)
{
    char path[128];
    struct gather gather;
    int rv = gather_open(&gather, mi->chunks, id, false, err);
    if (rv == 0) {
        (void)snprintf(path, sizeof(path), "/v1/images/%.64s/data", id);
        rv = mirror_put_whole(here, path, &gather, true, err);
    }
    gather_close(&gather);
    return rv == 0 ? 0 : err_wrap(err, rv, "its data is lost here, and was not fetched again");
}
