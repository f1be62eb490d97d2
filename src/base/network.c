#include "tessera/base/network.h"

#include <arpa/inet.h>
#include <string.h>

#include "tessera/base/str.h"

enum { V4_BITS = 32, V6_BITS = 128 };

bool network_parse(const char *text, struct network *out)
{
    char address[INET6_ADDRSTRLEN + 1];
    const char *slash = strchr(text, '/');
    size_t size = slash != NULL ? (size_t)(slash - text) : strlen(text);
    if (size >= sizeof(address)) {
        return false;
    }
    memcpy(address, text, size);
    address[size] = 0;
    memset(out, 0, sizeof(*out));
    bool v4 = inet_pton(AF_INET, address, out->bytes + 12) == 1;
    if (v4) {
        out->bytes[10] = out->bytes[11] = 0xff;
    } else if (inet_pton(AF_INET6, address, out->bytes) != 1) {
        return false;
    }
    int64_t bits = v4 ? V4_BITS : V6_BITS;
    if (slash != NULL && str_to_i64(slash + 1, 0, bits, &bits) != 0) {
        return false;
    }
    out->bits = (unsigned)bits + (v4 ? V6_BITS - V4_BITS : 0);
    return true;
}

bool network_has(const struct network *n, const uint8_t address[NETWORK_ADDRESS])
{
    unsigned whole = n->bits / 8, rest = n->bits % 8;
    if (memcmp(n->bytes, address, whole) != 0) {
        return false;
    }
    return rest == 0 || ((n->bytes[whole] ^ address[whole]) >> (8 - rest)) == 0;
}

bool network_address(const char *text, uint8_t out[NETWORK_ADDRESS])
{
    char address[INET6_ADDRSTRLEN + 1];
    struct network n;
    const char *colon = strchr(text, ':');
    size_t size = strlen(text);
    if (text[0] == '[') {
        const char *end = strchr(++text, ']');
        if (end == NULL || (end[1] != '\0' && end[1] != ':')) {
            return false;
        }
        size = (size_t)(end - text);
    } else if (colon != NULL && strchr(colon + 1, ':') == NULL) {
        size = (size_t)(colon - text); /* one colon: a port follows */
    }
    if (size >= sizeof(address)) {
        return false;
    }
    memcpy(address, text, size);
    address[size] = 0;
    if (strchr(address, '/') != NULL || !network_parse(address, &n)) {
        return false;
    }
    memcpy(out, n.bytes, NETWORK_ADDRESS);
    return true;
}
