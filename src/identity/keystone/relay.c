/* Passes users' own calls to Keystone for the web UI (keystone_relay.h). */
#include "tessera/identity/keystone_relay.h"

#include "identity/keystone/internal.h"
#include "tessera/base/assert.h"

/* Each one waits for Keystone on a thread that token checks need, too. */
enum { RELAYS_MAX = 16 };

static void relay_run(struct work *work)
{
    struct keystone_relay *relay = container_of(work, struct keystone_relay, work);
    struct keystone *k = relay->keystone;
    struct keystone_request q = {.method = relay->method,
                                 .path = relay->path,
                                 .subject = relay->subject,
                                 .token = relay->token != NULL ? relay->token : "",
                                 .body = relay->body,
                                 .large = true, /* projects, or a token with its catalog */
                                 .deadline_ms = keystone_deadline(k)};
    relay->err = (struct err){0};
    relay->status = keystone_call(k, &q, &relay->reply, &relay->err);
}

static void relay_done(struct work *work)
{
    struct keystone_relay *relay = container_of(work, struct keystone_relay, work);
    atomic_fetch_sub(&relay->keystone->relays, 1);
    relay->cb(relay, relay->status);
}

int keystone_relay_start(struct keystone *k, struct keystone_relay *relay)
{
    if (atomic_fetch_add(&k->relays, 1) >= RELAYS_MAX) {
        atomic_fetch_sub(&k->relays, 1);
        return TSR_EBUSY;
    }
    relay->keystone = k;
    relay->work = (struct work){.loop = relay->loop, .run = relay_run, .done = relay_done};
    pool_submit(k->o.pool, &relay->work);
    return 0;
}
