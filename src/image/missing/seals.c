/* All chosen hosts seal at once, and each gets the chunks that it lacks from the others. A spare
 * stands in if too few are left. Once enough have sealed, the others get only a little longer,
 * because the client hears nothing meanwhile, and repairs can finish their work. */
#include "image/missing/seals.h"

#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"

enum { LAG_MS = 15000 };

static void on_sealed(void *arg, int status);

static void begin(struct seals *s, uint64_t host)
{
    struct seal *seal = &s->begun[s->begun_count++];
    struct sealing_options o = s->each;
    o.host = host;
    o.cb = on_sealed;
    o.arg = seal;
    *seal = (struct seal){.all = s, .host = host, .sealing = tsr_need(sealing_start(&o))};
    s->running++;
}

static void on_sealed(void *arg, int status)
{
    struct seal *seal = arg;
    struct seals *s = seal->all;
    struct replica_result *result = &s->result;
    seal->sealing = NULL;
    s->running--;
    if (status == 0) {
        result->sealed[result->sealed_count++] = seal->host;
    } else if (status == TSR_ENOSPC) {
        result->full[result->full_count++] = seal->host;
    } else if (!s->canceled) {
        log_warn("image", "host=%llu could not collect the chunks of a manifest: %s",
                 (unsigned long long)seal->host, err_text(status));
    }
    bool has_spare = s->spares_used < s->hosts->spare_count && s->begun_count < REPLICA_HOSTS_MAX;
    if (!s->canceled && has_spare && result->sealed_count + s->running < s->hosts->seals_min) {
        begin(s, s->hosts->spares[s->spares_used++]);
    }
    if (s->running == 0) {
        timer_stop(&s->timer);
        s->cb(s);
    } else if (status == 0 && result->sealed_count == s->hosts->seals_min) {
        timer_start(&s->timer, LAG_MS);
    }
}

static void leave_rest_behind(struct timer *timer)
{
    seals_cancel(container_of(timer, struct seals, timer));
}

void seals_start(struct seals *s)
{
    tsr_assert(s->hosts->count > 0);
    s->result = (struct replica_result){.manifest = *s->each.id, .size = s->each.image->size};
    timer_init(&s->timer, s->each.ctx->loop, leave_rest_behind);
    for (size_t i = 0; i < s->hosts->count; i++) {
        begin(s, s->hosts->ids[i]);
    }
}

void seals_cancel(struct seals *s)
{
    s->canceled = true;
    for (size_t i = 0; i < s->begun_count; i++) {
        if (s->begun[i].sealing != NULL) {
            sealing_cancel(s->begun[i].sealing);
        }
    }
}
