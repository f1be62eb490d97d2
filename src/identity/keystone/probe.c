/* Behind a virtual IP, a standby gets its first token at the failover. That is a bad moment to find
 * out that its password is outdated. So a host that has not asked Keystone anything for a while
 * checks the service user's own token there, which takes the same path as a client's.
 *
 * Keystone may lock an account after a few wrong passwords. So once it has refused the service
 * user, no probe is sent until the secret in the file has changed, or an operator asks for one.
 *
 * Invariant: at most one probe is under way. */
#include <string.h>

#include "identity/keystone/internal.h"
#include "tessera/base/assert.h"

enum { WORKING_EVERY_MS = 60000, FAILING_EVERY_MS = 10000 };

static bool is_still_refused(struct keystone *k)
{
    char secret[KEYSTONE_SECRET_MAX];
    uint8_t digest[32];
    struct err err = {0};
    if (keystone_read_secret(keystone_secret_file(k), secret, &err) != 0) {
        return false; /* the login says why, and does not get as far as Keystone */
    }
    keystone_secret_digest(secret, digest);
    explicit_bzero(secret, sizeof(secret));
    pthread_mutex_lock(&k->lock);
    bool refused = k->refused && memcmp(digest, k->login_digest, sizeof(digest)) == 0;
    pthread_mutex_unlock(&k->lock);
    return refused;
}

static void run_probe(struct work *work)
{
    struct keystone *k = container_of(work, struct keystone, probe);
    if (!is_still_refused(k) && keystone_check_own_token(k, keystone_deadline(k)) == 0) {
        keystone_note(k, true, "");
    }
    atomic_store(&k->probing, false);
}

void keystone_probe(struct keystone *k)
{
    uint64_t now = loop_now_ms(k->o.loop);
    pthread_mutex_lock(&k->lock);
    uint64_t pause_ms = k->works ? WORKING_EVERY_MS : FAILING_EVERY_MS;
    bool due = k->noted_ms == 0 || now >= k->noted_ms + pause_ms;
    pthread_mutex_unlock(&k->lock);
    if (due && !atomic_load(&k->stopping) && !atomic_exchange(&k->probing, true)) {
        k->probe = (struct work){.run = run_probe};
        pool_submit(k->o.pool, &k->probe);
    }
}

void keystone_probe_again(struct keystone *k)
{
    pthread_mutex_lock(&k->lock);
    k->refused = false;
    k->noted_ms = 0;
    pthread_mutex_unlock(&k->lock);
}
