#include "tessera/chunk/write_probe.h"

bool write_probe_tick(struct write_probe *p, uint64_t writes, uint64_t served, uint64_t passed_ms)
{
    if (atomic_load(&p->running)) {
        p->quiet_ms = writes != p->writes || served != p->served ? 0 : p->quiet_ms + passed_ms;
    } else { /* the write may have been right after the last tick */
        p->quiet_ms = writes != p->writes ? passed_ms : p->quiet_ms + passed_ms;
    }
    p->writes = writes;
    p->served = served;
    if (p->quiet_ms < WRITE_PROBE_EVERY_MS || atomic_exchange(&p->running, true)) {
        return false;
    }
    p->quiet_ms = 0;
    return true;
}

void write_probe_end(struct write_probe *p)
{
    atomic_store(&p->running, false);
}

bool write_probe_hangs(const struct write_probe *p, uint64_t limit_ms)
{
    return atomic_load(&p->running) && p->quiet_ms >= limit_ms;
}
