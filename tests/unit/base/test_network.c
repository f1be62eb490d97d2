#include "test.h"

#include "tessera/model/config.h"
#include "tessera/base/network.h"

static void networks_hold_their_addresses(void **state)
{
    (void)state;
    static const struct {
        const char *network, *address;
        bool held;
    } rows[] = {
        {"10.20.0.0/16", "10.20.255.1", true},
        {"10.20.0.0/16", "10.21.0.1", false},
        {"10.20.0.0/15", "10.21.0.1", true},
        {"192.0.2.7", "192.0.2.7:4711", true},
        {"192.0.2.7", "192.0.2.8", false},
        {"0.0.0.0/0", "203.0.113.9", true},
        {"0.0.0.0/0", "2001:db8::1", false},
        {"::/0", "203.0.113.9", true},
        {"2001:db8::/32", "[2001:db8:1::1]:443", true},
        {"2001:db8::/32", "2001:db9::1", false},
        {"::ffff:10.0.0.0/104", "10.1.2.3", true},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        struct network n;
        uint8_t address[NETWORK_ADDRESS];
        check(network_parse(rows[i].network, &n));
        check(network_address(rows[i].address, address));
        if (network_has(&n, address) != rows[i].held) {
            fail_msg("%s in %s", rows[i].address, rows[i].network);
        }
    }
}

static void what_is_no_network_is_refused(void **state)
{
    (void)state;
    static const char *const bad[] = {"",        "10.0.0",     "10.0.0.0/33",   "10.0.0.0/",
                                      "::1/129", "example",    "10.0.0.1 ",     "010.0.0.1",
                                      "::1/-1",  "10.0.0.1:8", "[2001:db8::1]", "1.2.3.4/8/8"};
    struct network n;
    for (size_t i = 0; i < array_len(bad); i++) {
        check(!network_parse(bad[i], &n));
    }
}

static void what_is_no_address_is_refused(void **state)
{
    (void)state;
    static const char *const bad[] = {"",
                                      "unknown",
                                      "10.0.0.0/8",
                                      "10.0.0.1, 10.0.0.2",
                                      "[10.0.0.1",
                                      "_hidden",
                                      ":443",
                                      "1.2.3.4.5:1",
                                      "0000:0000:0000:0000:0000:0000:0000:0000:0000:0001"};
    uint8_t address[NETWORK_ADDRESS];
    for (size_t i = 0; i < array_len(bad); i++) {
        if (network_address(bad[i], address)) {
            fail_msg("%s", bad[i]);
        }
    }
}

TEST_MAIN(cmocka_unit_test(networks_hold_their_addresses),
          cmocka_unit_test(what_is_no_network_is_refused),
          cmocka_unit_test(what_is_no_address_is_refused))
