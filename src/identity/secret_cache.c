/* Remembers secrets that were right a moment ago. Scripts log in for each command, with the same
 * password or application credential, and need no further hash of 50 ms for a while. So they also
 * do not wait while somebody else tries many names.
 *
 * A slot has an HMAC of the stored hash and the secret. The key exists in the memory of this
 * process alone. A changed password has another stored hash, so the old one is not found. */
#include <string.h>

#include "identity/internal.h"
#include "tessera/base/digest.h"

enum { PROVEN_MS = 10 * 60 * 1000 };

static struct proven_slot *slot_of(struct identity *id, const char *secret, const char *stored,
                                   uint8_t mac[32])
{
    uint8_t key[32];
    hmac_sha256(id->proven_key, sizeof(id->proven_key), stored, strlen(stored), key);
    hmac_sha256(key, sizeof(key), secret, strlen(secret), mac);
    explicit_bzero(key, sizeof(key));
    return &id->proven[(mac[0] | (size_t)mac[1] << 8) % PROVEN_SLOTS];
}

bool secret_cache_get(struct identity *id, const char *secret, const char *stored, uint64_t now_ms)
{
    uint8_t mac[32];
    pthread_mutex_lock(&id->proven_lock);
    bool found = id->proven_key_made;
    if (found) {
        const struct proven_slot *slot = slot_of(id, secret, stored, mac);
        found = slot->used && (int64_t)(now_ms - slot->since_ms) < PROVEN_MS &&
                digest_compare(slot->mac, mac, sizeof(mac)) == 0;
    }
    pthread_mutex_unlock(&id->proven_lock);
    return found;
}

void secret_cache_put(struct identity *id, const char *secret, const char *stored,
                      struct loop *loop)
{
    uint8_t mac[32];
    pthread_mutex_lock(&id->proven_lock);
    if (!id->proven_key_made) {
        loop_random(loop, id->proven_key, sizeof(id->proven_key));
        id->proven_key_made = true;
    }
    struct proven_slot *slot = slot_of(id, secret, stored, mac);
    *slot = (struct proven_slot){.used = true, .since_ms = loop_now_ms(loop)};
    memcpy(slot->mac, mac, sizeof(mac));
    pthread_mutex_unlock(&id->proven_lock);
}
