#include "tessera/client/meter.h"

#include "tessera/client/observer.h"
#include "tessera/sys/clock.h"

enum { SHOW_EVERY_MS = 1000 };

void meter_start(struct meter *m, const char *what, int64_t from)
{
    *m = (struct meter){.what = what,
                        .show = observer_follows_transfers(),
                        .shown_ms = clock_now_ms(),
                        .before = from};
}

/* The newest second counts a fifth, so that the time left does not jump. */
static void measure(struct meter *m, int64_t done, uint64_t now)
{
    double seconds = (double)(now - m->shown_ms) / 1000;
    double rate = done > m->before ? (double)(done - m->before) / seconds : 0;
    m->rate = m->rate == 0 ? rate : m->rate * 0.8 + rate * 0.2;
    m->before = done;
    m->shown_ms = now;
}

void meter_set(struct meter *m, int64_t done, int64_t total)
{
    uint64_t now = m->show ? clock_now_ms() : 0;
    if (!m->show || now - m->shown_ms < SHOW_EVERY_MS) {
        return;
    }
    measure(m, done, now);
    observer_transfer_moves(
        &(struct reading){.what = m->what, .done = done, .total = total, .rate = m->rate});
    m->shown = true;
}

void meter_end(struct meter *m)
{
    if (m->shown) {
        observer_transfer_clear();
        m->shown = false;
    }
}
