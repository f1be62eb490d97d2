/* Internet addresses and networks as bytes: IPv4 is ::ffff:a.b.c.d, so that one comparison does.
 * Thread: any. */
#ifndef TESSERA_BASE_NETWORK_H
#define TESSERA_BASE_NETWORK_H

#include <stdbool.h>
#include <stdint.h>

enum { NETWORK_ADDRESS = 16 };
struct network {
    uint8_t bytes[NETWORK_ADDRESS];
    unsigned bits;
};

/* "10.20.0.0/16", "2001:db8::/32", or one address. */
bool network_parse(const char *text, struct network *out);
bool network_has(const struct network *n, const uint8_t address[NETWORK_ADDRESS]);
/* "192.0.2.1", "192.0.2.1:443", "2001:db8::1" or "[2001:db8::1]:443". */
bool network_address(const char *text, uint8_t out[NETWORK_ADDRESS]);

#endif
