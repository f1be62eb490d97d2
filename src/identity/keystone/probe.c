/* Behind a virtual IP, a standby gets its first token at the failover. That is a bad moment to find
 * out that its password is outdated. So a host that has not asked Keystone anything for a while
 * checks the service user's own token there, which takes the same path as a client's.
 *
 * Once Keystone has refused the service user, no probe is sent until the secret in the file has
 * changed, or an operator asks for one. A user without the right to check tokens may still check
 * its own, so the probe would prove nothing.
 *
 * Invariant: at most one probe is under way. */
#include "identity/keystone/internal.h"
#include "tessera/base/assert.h"

enum { WORKING_EVERY_MS = 60000, FAILING_EVERY_MS = 10000 };

static bool is_still_refused(struct keystone *k)
{
    pthread_mutex_lock(&k->lock);
    bool refused = k->refused;
    pthread_mutex_unlock(&k->lock);
    return refused && !keystone_secret_is_new(k);
}

static void run_probe(struct work *work)
{
    struct keystone *k = container_of(work, struct keystone, probe);
    if (!is_still_refused(k) && keystone_check_own_token(k, false, keystone_deadline(k)) == 0) {
        keystone_note(k, true, "");
    }
    atomic_store(&k->probing, false);
}

void keystone_probe(struct keystone *k)
{
    uint64_t now = loop_now_ms(k->o.loop);
    pthread_mutex_lock(&k->lock);
    uint64_t pause_ms = k->works ? WORKING_EVERY_MS : FAILING_EVERY_MS;
    bool due = k->noted_ms == 0 || k->refused || now >= k->noted_ms + pause_ms;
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
    k->login.reloads++;
    pthread_mutex_unlock(&k->lock);
}
