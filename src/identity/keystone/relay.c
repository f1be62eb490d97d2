/* Passes users' own calls to Keystone for the web UI (keystone_relay.h).
 *
 * Each call has a thread that no check of a token needs. A call hangs when the directory of its
 * user's domain does, so one domain gets only half of these threads. */
#include "tessera/identity/keystone_relay.h"

#include <string.h>

#include "identity/keystone/internal.h"
#include "identity/keystone/names.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

enum { OF_ONE_PARTY_MAX = KEYSTONE_RELAY_THREADS / 2 };

/* Whose directory the call may wait for. Only a login by name tells the domain. Otherwise it is the
 * user, or the token. */
static const char *party_of(const struct keystone_relay *relay)
{
    const json_t *identity = json_obj(json_obj(relay->body, "auth"), "identity");
    const json_t *user = json_obj(json_obj(identity, "password"), "user");
    const json_t *domain = json_obj(user, "domain");
    const char *const names[] = {json_str(domain, "id"),
                                 json_str(domain, "name"),
                                 json_str(user, "id"),
                                 json_str(user, "name"),
                                 json_str(json_obj(identity, "token"), "id"),
                                 relay->token};
    for (size_t i = 0; i < array_len(names); i++) {
        if (names[i] != NULL) {
            return names[i];
        }
    }
    return "";
}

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
    if (relay->names != KEYSTONE_NAMES_NONE) {
        relay->status = keystone_names_read(k, relay);
        return;
    }
    relay->status = keystone_call(k, &q, &relay->reply, &relay->err);
    /* A logout may have taken effect although its reply was lost. */
    if (strcmp(relay->method, "DELETE") == 0 && relay->subject != NULL) {
        keystone_forget(k, relay->subject, relay->status == 0 && relay->reply.status == 204);
    }
}

static void relay_done(struct work *work)
{
    struct keystone_relay *relay = container_of(work, struct keystone_relay, work);
    pthread_mutex_lock(&relay->keystone->lock);
    list_remove(&relay->link);
    pthread_mutex_unlock(&relay->keystone->lock);
    relay->cb(relay, relay->status);
}

/* Under the lock. */
static bool has_room(struct keystone *k, const char *party)
{
    size_t all = 0, same = 0;
    list_each(node, &k->relays)
    {
        all++;
        same += str_ieq(container_of(node, struct keystone_relay, link)->party, party);
    }
    return all < KEYSTONE_RELAY_THREADS && same < OF_ONE_PARTY_MAX;
}

int keystone_relay_start(struct keystone *k, struct keystone_relay *relay)
{
    relay->keystone = k;
    relay->party = party_of(relay);
    pthread_mutex_lock(&k->lock);
    bool admitted = has_room(k, relay->party);
    if (admitted) {
        list_push(&k->relays, &relay->link);
    }
    pthread_mutex_unlock(&k->lock);
    if (!admitted) {
        return TSR_EBUSY;
    }
    relay->work = (struct work){.loop = relay->loop, .run = relay_run, .done = relay_done};
    pool_submit(k->o.relay_pool, &relay->work);
    return 0;
}
