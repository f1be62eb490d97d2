/* A service such as Nova may be set up without the token that it needs, and only its requests show
 * that. The threads of the API note the last such request of each service here, and the status
 * warns of it for a while. */
#include "cluster/status/service_tokens.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/internal.h"
#include "cluster/status/private.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"

enum { WARNED_MS = 3600 * 1000 };

struct token_lapse {
    atomic_uint_fast64_t until_ms; /* the end of its warning */
    atomic_bool locked;            /* guards the address, and only for one copy or comparison */
    char address[64];
};

struct service_tokens {
    struct token_lapse lapses[TOKEN_SERVICES];
};

struct service_tokens *service_tokens_new(void)
{
    struct service_tokens *tokens = tsr_need(calloc(1, sizeof(*tokens)));
    return tokens;
}

static void lock(struct token_lapse *lapse)
{
    while (atomic_exchange(&lapse->locked, true)) {
    }
}

static void unlock(struct token_lapse *lapse)
{
    atomic_store(&lapse->locked, false);
}

void service_tokens_note(struct cluster *c, enum token_service service, const char *address,
                         bool has_token)
{
    struct token_lapse *lapse = &c->status->service_tokens->lapses[service];
    uint64_t now_ms = loop_now_ms(c->o.loop);
    if (has_token && atomic_load(&lapse->until_ms) <= now_ms) {
        return;
    }
    lock(lapse);
    if (!has_token) {
        (void)str_copy(lapse->address, sizeof(lapse->address), address);
        atomic_store(&lapse->until_ms, now_ms + WARNED_MS);
    } else if (strcmp(lapse->address, address) == 0) {
        atomic_store(&lapse->until_ms, 0);
    }
    unlock(lapse);
}

void service_tokens_warn(struct cluster *c, json_t *list)
{
    static const char *const names[] = {[TOKEN_OF_NOVA] = "Nova", [TOKEN_OF_CINDER] = "Cinder"};
    for (size_t i = 0; i < TOKEN_SERVICES; i++) {
        struct token_lapse *lapse = &c->status->service_tokens->lapses[i];
        char address[sizeof(lapse->address)];
        if (atomic_load(&lapse->until_ms) <= loop_now_ms(c->o.loop)) {
            continue;
        }
        lock(lapse);
        memcpy(address, lapse->address, sizeof(address));
        unlock(lapse);
        warning_add(list, (struct warning){.code = WARNING_CEPH_NO_SERVICE_TOKEN},
                    "a client at %s, probably %s, has asked for an image in Ceph without a valid "
                    "service token",
                    address, names[i]);
    }
}
