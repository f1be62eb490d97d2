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
#include "tessera/base/digest.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

enum { IDLE_MS = 60000, SHORT_TIMEOUT_MS = 5000, OFTEN_MS = 5000, CLIENT_COUNTS_MS = 10000 };

/* The checks of clients may fail while probes succeed, as when a directory of users hangs. That is
 * no fault of this host, but the warning stays while clients meet it. */
static void run_probe(struct work *work)
{
    struct keystone *k = container_of(work, struct keystone, probe);
    pthread_mutex_lock(&k->lock);
    bool refused = k->refused;
    pthread_mutex_unlock(&k->lock);
    uint64_t began_ms = loop_now_ms(k->o.loop);
    bool good = (!refused || keystone_secret_is_new(k)) &&
                keystone_check_own_token(k, false, keystone_deadline(k)) == 0;
    pthread_mutex_lock(&k->lock);
    bool clients_fail = !k->works && !refused && k->failed_probes == 0 && k->noted_ms != 0 &&
                        loop_now_ms(k->o.loop) < k->noted_ms + CLIENT_COUNTS_MS;
    if (good) {
        keystone_pace_probed(&k->pace, began_ms, loop_now_ms(k->o.loop));
        keystone_start_flights(k);
    }
    k->failed_probes = good ? 0 : k->failed_probes + 1;
    pthread_mutex_unlock(&k->lock);
    if (good && !clients_fail) {
        keystone_note(k, true, "");
    }
    atomic_store(&k->probing, false);
}

static void probe_if_due(struct keystone *k, uint64_t idle_ms)
{
    uint64_t now = loop_now_ms(k->o.loop);
    pthread_mutex_lock(&k->lock);
    bool due =
        k->noted_ms == 0 || now >= (k->works ? k->noted_ms + idle_ms : k->probed_ms + OFTEN_MS);
    bool begins = due && !atomic_load(&k->stopping) && !atomic_exchange(&k->probing, true);
    k->probed_ms = begins ? now : k->probed_ms;
    pthread_mutex_unlock(&k->lock);
    if (begins) {
        k->probe = (struct work){.run = run_probe};
        pool_submit(k->o.pool, &k->probe);
    }
}

/* A host that cannot reach Keystone is demoted after three time-outs, which must fit into 90 s
 * together with this pause. */
void keystone_probe(struct keystone *k)
{
    probe_if_due(k, k->o.timeout_ms > SHORT_TIMEOUT_MS ? IDLE_MS / 2 : IDLE_MS);
}

void keystone_probe_often(struct keystone *k)
{
    probe_if_due(k, OFTEN_MS);
}

/* A number that is the same on hosts with the same service user. */
static uint32_t account_of(const struct keystone_options *o)
{
    buf_auto_t text = {0};
    uint8_t digest[DIGEST_MAX];
    (void)buf_printf(&text, "%s\n%s\n%s", o->appcred_id, o->username, o->project);
    digest_of(DIGEST_SHA256, tsr_need(text.data), text.size, digest);
    struct reader reader = reader_of(digest, sizeof(uint32_t));
    return read_u32(&reader);
}

void keystone_probe_report(struct keystone *k, json_t *report)
{
    pthread_mutex_lock(&k->lock);
    uint64_t worked_ms = k->worked_ms, failed_probes = k->failed_probes;
    bool forbidden = k->forbidden && !k->own_check_fails;
    pthread_mutex_unlock(&k->lock);
    if (worked_ms != 0) {
        json_object_set_new(report, "keystone",
                            json_pack("{s:I,s:I,s:b,s:I}", "worked_ms", (json_int_t)worked_ms,
                                      "failed_probes", (json_int_t)failed_probes, "forbidden",
                                      forbidden, "account", (json_int_t)account_of(&k->o)));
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
