/* ARP and neighbour discovery from the clients' network: nothing is read beyond the packet, and a
 * demand has a rank that exists. The same bytes are also read as an entry of the kernel's table of
 * neighbours. Input: the packet. */
#include "fuzz.h"
#include "sys/virtual_ip/neighbours.h"
#include "sys/virtual_ip/rtnetlink.h"
#include "tessera/base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const addresses[] = {"10.0.0.10/24", "fd00::10/64"};
    for (size_t i = 0; i < array_len(addresses); i++) {
        struct network ip;
        uint8_t owner[MAC_BYTES];
        tsr_assert(network_parse(addresses[i], &ip));
        tsr_assert(neighbours_read_demand(data, size, &ip) <= VIRTUAL_IP_HOLDER);
        if (neighbours_read_claim(data, size, &ip)) {
            neighbours_read_owner(data, size, &ip, owner);
        }
    }
    struct rtnl_neighbour neighbour;
    (void)rtnl_read_neighbour(data, size, &neighbour);
    return 0;
}
