/* If netfilter drops an outgoing SYN, connect() only times out, as it does when the other end drops
 * it. But a raw socket that sends the same packet gets EPERM. */
#include "tessera/sys/firewall.h"

#include <unistd.h>

#include "sys/net/conn.h"
#include "sys/virtual_ip/moving.h"

/* Connecting a UDP socket sends nothing, and shows which source address the kernel chooses. */
static bool find_source(const union conn_address *to, socklen_t to_size, union conn_address *out)
{
    socklen_t size = sizeof(*out);
    int fd = socket(to->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    bool found = connect(fd, &to->any, to_size) == 0 && getsockname(fd, &out->any, &size) == 0;
    (void)close(fd);
    return found;
}

bool firewall_keeps_in(const struct conn *failed)
{
    bool filtered = false;
    for (unsigned i = 0; i < failed->address_count; i++) {
        union conn_address source = {0};
        char from[NET_ADDRESS_TEXT], to[NET_ADDRESS_TEXT];
        if (!find_source(&failed->addresses[i], failed->address_sizes[i], &source)) {
            continue; /* a name may have an address of a family that this machine lacks */
        }
        net_address_text(&source, from);
        net_address_text(&failed->addresses[i], to);
        if (!moving_syn_is_filtered(from, to)) {
            return false;
        }
        filtered = true;
    }
    return filtered;
}
