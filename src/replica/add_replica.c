/* Adds one more replica of sealed data.
 *
 * The manifest comes from this host or from a holder. Then the new host seals, and gets the chunks
 * that it lacks (sealing.c). All this runs under the session of the upload, so that the host's
 * chunks stay reserved until the activation is decided. After a cancel the present step ends by
 * itself. */
#include <stdlib.h>
#include <string.h>

#include "replica/manifest_fetch.h"
#include "replica/sealing.h"

struct replica_spread {
    struct replica_ctx *ctx;
    uint8_t session[SESSION_ID_SIZE];
    uint64_t host, from[REPLICA_HOSTS_MAX];
    size_t from_count;
    struct source_set sources;
    struct manifest_fetch *finding;
    struct sealing *sealing;
    struct manifest image;
    struct chunk_id id;
    char *encoded;
    size_t encoded_size;
    replica_spread_cb cb; /* NULL: canceled */
    void *arg;
};

static void finish(struct replica_spread *s, int status)
{
    replica_spread_cb cb = s->cb;
    void *arg = s->arg;
    manifest_free(&s->image);
    free(s->encoded);
    free(s);
    if (cb != NULL) {
        cb(arg, status);
    }
}

static void sealed_cb(void *arg, int status)
{
    finish(arg, status);
}

static void manifest_cb(void *arg, int status, struct manifest *manifest, bool here)
{
    struct replica_spread *s = arg;
    (void)here;
    s->finding = NULL;
    if (status == 0) {
        s->image = *manifest;
        status = manifest_encode(&s->image, &s->encoded, &s->encoded_size, &s->id);
    }
    if (status != 0) { /* the new host is not to blame */
        finish(s, status == TSR_ENOMEM ? status : TSR_EUNAVAILABLE);
        return;
    }
    struct sealing_options o = {
        .ctx = s->ctx,
        .session = s->session,
        .host = s->host,
        .from = s->from,
        .from_count = s->from_count,
        .image = &s->image,
        .id = &s->id,
        .encoded = {s->encoded, s->encoded_size},
        .cb = sealed_cb,
        .arg = s,
    };
    s->sealing = sealing_start(&o);
    if (s->sealing == NULL) {
        finish(s, TSR_ENOMEM);
    }
}

int replica_spread_start(struct replica_ctx *ctx, const uint8_t session[SESSION_ID_SIZE],
                         const struct replica_result *sealed, uint64_t host, replica_spread_cb cb,
                         void *arg, struct replica_spread **out)
{
    struct replica_spread *s = calloc(1, sizeof *s);
    if (s == NULL) {
        return TSR_ENOMEM;
    }
    s->ctx = ctx;
    memcpy(s->session, session, SESSION_ID_SIZE);
    s->host = host;
    s->from_count = sealed->sealed_count;
    memcpy(s->from, sealed->sealed, sizeof s->from);
    s->cb = cb;
    s->arg = arg;
    sources_init(&s->sources, ctx->self, s->from, s->from_count);
    s->finding = manifest_fetch_start(ctx, &sealed->manifest, &s->sources, manifest_cb, s);
    if (s->finding == NULL) {
        free(s);
        return TSR_ENOMEM;
    }
    *out = s;
    return 0;
}

void replica_spread_cancel(struct replica_spread *s)
{
    s->cb = NULL;
    if (s->finding != NULL) {
        manifest_fetch_cancel(s->finding);
        finish(s, TSR_ECANCELED);
    } else {
        sealing_cancel(s->sealing); /* calls back */
    }
}

uint64_t replica_spread_sent_ms(const struct replica_spread *s)
{
    return s->sealing != NULL ? sealing_sent_ms(s->sealing) : 0;
}

uint64_t replica_spread_progress_ms(const struct replica_spread *s)
{
    return s->sealing != NULL ? sealing_progress_ms(s->sealing) : 0;
}
