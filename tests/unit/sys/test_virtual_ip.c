/* Messages to the kernel and to the neighbours about a virtual IP, byte by byte. */
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/socket.h>

#include "sys/virtual_ip/neighbours.h"
#include "sys/virtual_ip/rtnetlink.h"
#include "test.h"

static const uint8_t mac[MAC_BYTES] = {2, 0x11, 0x22, 0x33, 0x44, 0x55};

static struct network ip_of(const char *text)
{
    struct network n;
    check(network_parse(text, &n));
    return n;
}

static void an_ipv4_address_is_set_for_two_seconds(void **state)
{
    (void)state;
    static const uint8_t wanted[] = {
        8,  0, IFA_LOCAL,     0, 10, 0, 0, 10, 8, 0, IFA_ADDRESS, 0, 10, 0, 0, 10,
        20, 0, IFA_CACHEINFO, 0, 2,  0, 0, 0,  2, 0, 0,           0};
    struct rtnl_address a = {.index = 7, .ip = ip_of("10.0.0.10/32"), .life_s = 2};
    struct rtnl_message m;
    rtnl_write(&m, &a, "enx0123456789ab");
    check_int(m.head.nlmsg_type, RTM_NEWADDR);
    check_int(m.head.nlmsg_flags, NLM_F_REQUEST | NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL);
    check_int(m.head.nlmsg_len, 24 + 8 + 8 + 20 + 8 + 20);
    check_int(m.body.ifa_family, AF_INET);
    check_int(m.body.ifa_prefixlen, 32);
    check_int(m.body.ifa_scope, RT_SCOPE_HOST);
    check_int(m.body.ifa_index, 7);
    check_mem(m.attributes, wanted, sizeof(wanted));
    check_str((const char *)m.attributes + 48, "enx01234567:vip");
    a.marked = true;
    rtnl_write(&m, &a, "a");
    check_int(m.head.nlmsg_flags, NLM_F_REQUEST | NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE);
    a.life_s = 0;
    rtnl_write(&m, &a, NULL);
    check_int(m.head.nlmsg_type, RTM_DELADDR);
    check_int(m.head.nlmsg_len, 24 + 8 + 8);
}

static void an_ipv6_address_is_never_preferred(void **state)
{
    (void)state;
    struct rtnl_address a = {.index = 1, .ip = ip_of("2001:db8::10/64"), .life_s = 2};
    struct rtnl_message m;
    struct ifa_cacheinfo life;
    uint32_t flags;
    rtnl_write(&m, &a, "a");
    check_int(m.body.ifa_family, AF_INET6);
    check_int(m.body.ifa_prefixlen, 64);
    memcpy(&flags, m.attributes + 3 * 20 + 8 + 4, sizeof(flags));
    check_int(flags, IFA_F_NODAD | IFA_F_NOPREFIXROUTE);
    memcpy(&life, m.attributes + 2 * 20 + 4, sizeof(life));
    check_int(life.ifa_valid, 2);
    check_int(life.ifa_prefered, 0);
}

static void what_was_written_can_be_read(void **state)
{
    (void)state;
    static const char *const texts[] = {"10.0.0.10/24", "192.0.2.1/32", "2001:db8::10/64"};
    for (size_t i = 0; i < array_len(texts); i++) {
        struct rtnl_address a = {.index = 3, .ip = ip_of(texts[i]), .life_s = 2}, b;
        struct rtnl_message m;
        rtnl_write(&m, &a, "a");
        check(rtnl_read(&m, m.head.nlmsg_len, &b));
        check(b.marked && b.life_s == 2);
        check_int(b.index, 3);
        check_int(b.ip.bits, a.ip.bits);
        check_mem(b.ip.bytes, a.ip.bytes, NETWORK_ADDRESS);
        for (size_t size = 0; size < m.head.nlmsg_len; size++) { /* cut short: no harm */
            uint8_t part[sizeof(m)];
            memcpy(part, &m, size);
            (void)rtnl_read(part, size, &b);
        }
        check(!rtnl_read(&m, NLMSG_LENGTH(sizeof(m.body)), &b));
        m.attributes[0] = 3; /* an attribute shorter than its own head */
        check(!rtnl_read(&m, m.head.nlmsg_len, &b));
    }
}

static void the_kernel_names_its_neighbours(void **state)
{
    (void)state;
    struct {
        struct nlmsghdr head;
        struct ndmsg body;
        uint8_t attributes[20];
    } m = {{.nlmsg_len = sizeof(m), .nlmsg_type = RTM_NEWNEIGH},
           {.ndm_family = AF_INET, .ndm_ifindex = 3, .ndm_type = RTN_UNICAST},
           {8, 0, NDA_DST, 0, 10, 0, 0, 1, 10, 0, NDA_LLADDR, 0, 2, 1, 2, 3, 4, 5}};
    struct rtnl_neighbour n;
    check(rtnl_read_neighbour(&m, sizeof(m), &n));
    check_int(n.index, 3);
    check(n.resolved);
    check_mem(n.ip.bytes, ip_of("10.0.0.1").bytes, NETWORK_ADDRESS);
    check(rtnl_read_neighbour(&m, sizeof(m) - 12, &n));
    check(!n.resolved);
    check(!rtnl_read_neighbour(&m, sizeof(m) - 13, &n)); /* the address is cut short */
    m.body.ndm_family = AF_INET6;
    check(!rtnl_read_neighbour(&m, sizeof(m), &n));
    m.body = (struct ndmsg){.ndm_family = AF_INET, .ndm_type = RTN_BROADCAST};
    check(!rtnl_read_neighbour(&m, sizeof(m), &n));
}

/* RFC 5227: an announcement has the address as sender and target, a probe no sender. */
static void arp_says_and_asks(void **state)
{
    (void)state;
    static const uint8_t claim[] = {0,  1, 8, 0,  6, 4, 0, 1, 2, 0x11, 0x22, 0x33, 0x44, 0x55,
                                    10, 0, 0, 10, 0, 0, 0, 0, 0, 0,    10,   0,    0,    10};
    struct network ip = ip_of("10.0.0.10/24"), other = ip_of("10.0.0.11/24");
    struct neighbours_packet p;
    neighbours_write_claim(&p, &ip, mac);
    check_int(p.size, sizeof(claim));
    check_int(p.protocol, 0x0806);
    check_mem(p.bytes, claim, sizeof(claim));
    check_mem(p.to, "\xff\xff\xff\xff\xff\xff", MAC_BYTES);
    check(neighbours_read_claim(p.bytes, p.size, &ip));
    check(!neighbours_read_claim(p.bytes, p.size, &other));
    check(!neighbours_read_claim(p.bytes, p.size - 1, &ip));
    neighbours_write_question(&p, &ip, mac);
    check_mem(p.bytes + 14, "\0\0\0\0", 4);
    check_mem(p.bytes + 24, "\x0a\0\0\x0a", 4);
    check(!neighbours_read_claim(p.bytes, p.size, &ip)); /* whoever asks does not have it */
}

/* The sum over the pseudo-header and the message, checksum included, is all ones. */
static void check_sum(const struct neighbours_packet *p)
{
    uint32_t sum = (uint32_t)p->size - 40 + 58;
    for (size_t i = 8; i < p->size; i += 2) {
        sum += (uint32_t)p->bytes[i] << 8 | p->bytes[i + 1];
    }
    check_int((sum & 0xffff) + (sum >> 16), 0xffff);
}

static void neighbour_discovery_says_and_asks(void **state)
{
    (void)state;
    struct network ip = ip_of("2001:db8::12:3456/64"), other = ip_of("2001:db8::12:3457/64");
    struct neighbours_packet p;
    neighbours_write_claim(&p, &ip, mac);
    check_int(p.size, 72);
    check_int(p.protocol, 0x86dd);
    check_mem(p.to, "\x33\x33\0\0\0\x01", MAC_BYTES);
    check_int(p.bytes[7], 255);
    check_int(p.bytes[40], 136);
    check_int(p.bytes[44], 0x20);       /* override what neighbours know */
    check_mem(p.bytes + 64, "\2\1", 2); /* the Ethernet address of the target: 8 bytes */
    check_mem(p.bytes + 66, mac, MAC_BYTES);
    check_sum(&p);
    check(neighbours_read_claim(p.bytes, p.size, &ip));
    check(!neighbours_read_claim(p.bytes, p.size, &other));
    check(!neighbours_read_claim(p.bytes, 63, &ip));
    neighbours_write_question(&p, &ip, mac);
    check_int(p.size, 64);
    check_int(p.bytes[40], 135);
    check_mem(p.to, "\x33\x33\xff\x12\x34\x56", MAC_BYTES); /* the group of such addresses */
    check_sum(&p);
    check(!neighbours_read_claim(p.bytes, p.size, &ip));
}

static void one_machine_is_asked_and_an_answer_names_its_owner(void **state)
{
    (void)state;
    static const uint8_t to[MAC_BYTES] = {2, 0, 0, 0, 0, 9};
    struct network ips[] = {ip_of("10.0.0.10/24"), ip_of("2001:db8::12:3456/64")};
    struct neighbours_packet p;
    for (size_t i = 0; i < array_len(ips); i++) {
        uint8_t owner[MAC_BYTES] = {0};
        neighbours_write_claim(&p, &ips[i], mac);
        neighbours_read_owner(p.bytes, p.size, &ips[i], owner);
        check_mem(owner, mac, MAC_BYTES);
        neighbours_write_check(&p, &ips[i], mac, to);
        check_mem(p.to, to, MAC_BYTES);
        check(!neighbours_read_claim(p.bytes, p.size, &ips[i]));
    }
    check_mem(p.bytes + 8, "\xfe\x80\0\0\0\0\0\0\0\x11\x22\xff\xfe\x33\x44\x55", 16);
    check_mem(p.bytes + 24, ips[1].bytes, 16);
    check_mem(p.bytes + 64, "\1\1", 2); /* the Ethernet address of the source: 8 bytes */
    check_sum(&p);
}

static void a_demand_has_its_rank_and_claims_nothing(void **state)
{
    (void)state;
    struct network ips[] = {ip_of("10.0.0.10/24"), ip_of("2001:db8::12:3456/64")};
    struct neighbours_packet p;
    for (size_t i = 0; i < array_len(ips); i++) {
        neighbours_write_demand(&p, &ips[i], mac, mac, VIRTUAL_IP_HOLDER);
        check_int(p.protocol, 0x0806);
        check_mem(p.bytes + 14, "\0\0\0\0", 4);
        check_int(neighbours_read_demand(p.bytes, p.size, &ips[i]), VIRTUAL_IP_HOLDER);
        check_int(neighbours_read_demand(p.bytes, p.size, &ips[1 - i]), VIRTUAL_IP_ONLOOKER);
        check_int(neighbours_read_demand(p.bytes, p.size - 1, &ips[i]), VIRTUAL_IP_ONLOOKER);
    }
    neighbours_write_question(&p, &ips[0], mac);
    check_int(neighbours_read_demand(p.bytes, p.size, &ips[0]), VIRTUAL_IP_ONLOOKER);
    neighbours_write_claim(&p, &ips[0], mac);
    check(neighbours_read_demand(p.bytes, p.size, &ips[0]) > VIRTUAL_IP_LAST_RESORT);
}

static void this_machine_says_what_it_cannot_do(void **state)
{
    (void)state;
    struct virtual_ip_net *net = virtual_ip_system();
    struct virtual_ip_place place;
    struct network loopback = ip_of("127.0.0.1/8"), unknown = ip_of("203.0.113.77/24");
    struct err err = {0};
    check_code(net->ops->find(net, &loopback, "", &place, &err), TSR_ECONFLICT);
    check_str(err.msg, "it is this host's own address, on interface lo: Tessera did not set it, "
                       "and leaves it alone");
    check_code(net->ops->find(net, &unknown, "no-such", &place, &err), TSR_ENOENT);
    check_str(err.msg, "there is no network interface named no-such");
    check_code(net->ops->find(net, &unknown, "", &place, &err), TSR_ENOENT);
    check(strstr(err.msg, "203.0.113.77/24") != NULL);
}

TEST_MAIN(cmocka_unit_test(the_kernel_names_its_neighbours),
          cmocka_unit_test(an_ipv4_address_is_set_for_two_seconds),
          cmocka_unit_test(an_ipv6_address_is_never_preferred),
          cmocka_unit_test(what_was_written_can_be_read), cmocka_unit_test(arp_says_and_asks),
          cmocka_unit_test(neighbour_discovery_says_and_asks),
          cmocka_unit_test(one_machine_is_asked_and_an_answer_names_its_owner),
          cmocka_unit_test(a_demand_has_its_rank_and_claims_nothing),
          cmocka_unit_test(this_machine_says_what_it_cannot_do))
