#include "tessera/sys/link_meter.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

enum {
    STEP_BYTES = 256 << 10, /* the time of a smaller request is mostly a round trip */
    KNOWN_BYTES = 1 << 20,
    RECENT_BYTES = 16 << 20,
    FAST_RATE = 200 * 1000 * 1000,
};

void link_meter_restart(struct link_meter *m)
{
    m->has_socket = false;
}

void link_meter_add(struct link_meter *m, struct link_use totals, uint64_t rate)
{
    struct link_use *recent = &m->recent;
    if (!m->has_socket || totals.bytes < m->counted.bytes) {
        m->has_socket = true;
        m->counted = totals;
    }
    if (totals.bytes - m->counted.bytes < STEP_BYTES) {
        return;
    }
    if (recent->bytes > RECENT_BYTES) {
        *recent = (struct link_use){recent->bytes / 2, recent->busy_us / 2};
        m->samples /= 2;
        m->fast_samples /= 2;
    }
    recent->bytes += totals.bytes - m->counted.bytes;
    recent->busy_us += totals.busy_us - m->counted.busy_us;
    m->samples++;
    m->fast_samples += rate > FAST_RATE;
    m->counted = totals;
}

void link_meter_read(struct link_meter *m, int socket)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    if (getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0) {
        link_meter_add(m,
                       (struct link_use){.bytes = (int64_t)info.tcpi_bytes_acked,
                                         .busy_us = (int64_t)info.tcpi_busy_time},
                       info.tcpi_delivery_rate);
    }
}

bool link_meter_knows(const struct link_meter *m)
{
    return m->recent.bytes >= KNOWN_BYTES;
}

/* A busy receiver spoils many samples by late acknowledgments, and a shaper lets a few bursts pass.
 */
bool link_meter_is_fast(const struct link_meter *m)
{
    return 3 * m->fast_samples > m->samples;
}
