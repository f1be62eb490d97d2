/* Addresses on interfaces, in a network of this program's own: two ends of one cable, a and b.
 * Skipped where that is not allowed. */
#include "open_files.h"
#include "test.h"

#include <arpa/inet.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "sys/virtual_ip/neighbours.h"
#include "tessera/sys/interfaces.h"
#include "tessera/sys/virtual_ip.h"

enum { NOBODY = 65534, PATIENCE_S = 60 };

#define ASK(n) (&(struct virtual_ip_question){.times = (n)})

static bool ready;

/* The words of ip(8). */
static void ip(const char *words)
{
    char command[200];
    (void)snprintf(command, sizeof(command), "ip %s", words);
    if (system(command) != 0) {
        fail_msg("%s", command);
    }
}

static int make_network(void **state)
{
    (void)state;
    ready = unshare(CLONE_NEWNET) == 0 && system("ip link set dev lo down") == 0 &&
            access("/proc/sys/net/ipv4/conf/lo/arp_ignore", W_OK) == 0;
    if (ready) {
        ip("link add name a address 02:00:00:00:00:0a type veth peer name b address "
           "02:00:00:00:00:0b");
        ip("link set dev a up");
        ip("link set dev b up");
        ip("addr add 10.9.0.1/24 dev a");
        ip("addr add fd09::1/64 dev a nodad");
    }
    return 0;
}

static struct network network_of(const char *text)
{
    struct network n;
    check(network_parse(text, &n));
    return n;
}

/* The one with that address; address "" if there is none. */
static struct interface_address listed(const char *address)
{
    static struct interface_address list[INTERFACES_MAX];
    size_t count = interfaces_list(list);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(list[i].address, address) == 0) {
            return list[i];
        }
    }
    return (struct interface_address){.address = ""};
}

static bool is_listed(const char *address)
{
    return listed(address).address[0] != '\0';
}

/* What the kernel does in its own time. */
static int find_until(const struct network *address, int code, struct err *err)
{
    const struct timespec moment = {.tv_nsec = 20000000};
    struct virtual_ip_net *net = virtual_ip_system();
    struct virtual_ip_place place;
    int rv;
    time_t end = time(NULL) + PATIENCE_S;
    while ((rv = net->ops->find(net, address, "a", &place, err)) != code && time(NULL) < end) {
        (void)nanosleep(&moment, NULL);
    }
    return rv;
}

static const char *const lent[] = {"10.9.0.50", "fd09::50"};
static const char *const lent_networks[] = {"10.9.0.50/24", "fd09::50/64"};

static void an_address_is_lent_and_given_back(void **state)
{
    (void)state;
    struct virtual_ip_net *net = virtual_ip_system();
    struct err err = {0};
    if (!ready) {
        skip();
    }
    for (size_t i = 0; i < array_len(lent); i++) {
        struct network address = network_of(lent_networks[i]);
        struct virtual_ip_place place;
        check_ok(net->ops->find(net, &address, "", &place, &err));
        check_str(place.interface, "a");
        check_mem(place.mac, "\2\0\0\0\0\x0a", MAC_BYTES);
        check(place.ethernet);
        check(!place.alone);
        check(!is_listed(lent[i]));
        check_ok(net->ops->set(net, &address, &place, VIRTUAL_IP_LIFE_MAX_S, &err));
        check_ok(net->ops->set(net, &address, &place, VIRTUAL_IP_LIFE_MAX_S, &err));
        check_str(listed(lent[i]).name, i == 0 ? "a:vip" : "a");
        check_ok(net->ops->find(net, &address, "", &place, &err)); /* it is not our own */
        check_str(place.interface, "a");
        check_ok(net->ops->drop(net, &address, &err));
        check(!is_listed(lent[i]) && is_listed("10.9.0.1") && is_listed("fd09::1"));
        check_ok(net->ops->drop(net, &address, &err));
        check_ok(net->ops->set(net, &address, &place, 1, &err));
        time_t end = time(NULL) + PATIENCE_S;
        while (is_listed(lent[i]) && time(NULL) < end) { /* the process has died */
            (void)usleep(20000);
        }
        check(!is_listed(lent[i]));
    }
    struct network other = network_of("10.10.0.50/24");
    struct virtual_ip_place place;
    check_code(net->ops->find(net, &other, "", &place, &err), TSR_ENOENT);
    check_ok(net->ops->find(net, &other, "b", &place, &err)); /* as its operator says */
    check_str(place.interface, "b");
    check(place.alone);
    check_code(net->ops->find(net, &(struct network){0}, "no-such", &place, &err), TSR_ENOENT);
}

/* Whether the output of ip(8) contains @text. */
static bool ip_says(const char *words, const char *text)
{
    char command[200], output[4096];
    (void)snprintf(command, sizeof(command), "ip %s 2>&1", words);
    FILE *f = popen(command, "r");
    check(f != NULL);
    output[fread(output, 1, sizeof(output) - 1, f)] = '\0';
    (void)pclose(f);
    return strstr(output, text) != NULL;
}

static void take(const char *network, const char *interface)
{
    struct virtual_ip_net *net = virtual_ip_system();
    struct network address = network_of(network);
    struct virtual_ip_place place;
    struct err err = {0};
    check_ok(net->ops->find(net, &address, interface, &place, &err));
    check_ok(net->ops->set(net, &address, &place, VIRTUAL_IP_LIFE_MAX_S, &err));
}

static void give_up(const char *network)
{
    struct virtual_ip_net *net = virtual_ip_system();
    struct network address = network_of(network);
    check_ok(net->ops->drop(net, &address, NULL));
}

static void write_setting(const char *path, const char *value)
{
    FILE *f = fopen(path, "w");
    check(f != NULL && fputs(value, f) >= 0 && fclose(f) == 0);
}

#define LONG_NAME "enx0123456789ab"

/* A further cable, whose near end has no address yet. */
static void plug_in(void)
{
    struct virtual_ip_net *net = virtual_ip_system();
    struct network address = network_of("10.6.0.50/24");
    struct virtual_ip_place place;
    ip("link add name " LONG_NAME " type veth peer name far");
    ip("link set dev far up");
    ip("link set dev " LONG_NAME " up");
    time_t end = time(NULL) + PATIENCE_S;
    while (net->ops->find(net, &address, LONG_NAME, &place, NULL) != 0 && time(NULL) < end) {
        (void)usleep(20000);
    }
}

static void the_own_address_may_go_and_come_back(void **state)
{
    (void)state;
    static const struct {
        const char *network, *own, *gateway, *source, *get;
    } families[] = {
        {"10.6.0.50/24", "10.6.0.1/24", "10.6.0.254", "src 10.6.0.50", "route get 10.6.0.9"},
        {"fd06::50/64", "fd06::1/64", "fd06::fe", "src fd06::50", "route get fd06::9"},
    };
    char words[120];
    if (!ready) {
        skip();
    }
    for (unsigned n = 0; n < 8; n++) {
        const char *interface = n & 2 ? LONG_NAME : "", *network = families[n & 1].network;
        const char *own = families[n & 1].own, *get = families[n & 1].get;
        char add[80], route[80];
        plug_in();
        write_setting("/proc/sys/net/ipv4/conf/all/promote_secondaries", "0");
        write_setting("/proc/sys/net/ipv4/conf/" LONG_NAME "/promote_secondaries",
                      n & 4 ? "1" : "0");
        (void)snprintf(add, sizeof(add), "addr add %s dev " LONG_NAME " %s", own,
                       n & 1 ? "nodad" : "");
        (void)snprintf(route, sizeof(route), "route replace default via %s",
                       families[n & 1].gateway);
        ip(add);
        ip(route);
        take(network, interface);
        (void)snprintf(words, sizeof(words), "addr del %s dev " LONG_NAME, own);
        ip(words);
        take(network, interface);
        check(!ip_says(get, families[n & 1].source));
        (void)snprintf(words, sizeof(words), "%s from %s", get, families[n & 1].source + 4);
        check(ip_says(words, "dev " LONG_NAME)); /* clients are still answered */
        ip(add);
        ip(route);
        take(network, interface);
        check(!ip_says(get, families[n & 1].source));
        give_up(network);
        check(ip_says("addr show dev " LONG_NAME, own));
        check(ip_says(n & 1 ? "-6 route" : "route", "default via"));
        check(!ip_says("addr", families[n & 1].source + 4));
        check(!ip_says(n & 1 ? "-6 rule" : "rule", families[n & 1].source + 4));
        ip("link del dev " LONG_NAME);
    }
}

static void an_interface_without_an_address_keeps_its_routes(void **state)
{
    (void)state;
    struct virtual_ip_net *net = virtual_ip_system();
    struct network address = network_of("10.6.0.50/24");
    struct virtual_ip_place place;
    struct err err = {0};
    if (!ready) {
        skip();
    }
    plug_in();
    take("10.6.0.50/24", LONG_NAME);
    check(ip_says("addr show dev " LONG_NAME, "10.6.0.50/32"));
    give_up("10.6.0.50/24");
    ip("route add 192.0.2.0/24 dev " LONG_NAME);
    for (int i = 0; i < 2; i++) {
        take("10.6.0.50/24", LONG_NAME);
        check(ip_says("addr show dev lo", "10.6.0.50/32"));
        check(!ip_says("route get 192.0.2.9", "10.6.0.50"));
        check(ip_says("route get 10.6.0.9 from 10.6.0.50", "dev " LONG_NAME));
    }
    give_up("10.6.0.50/24");
    check(ip_says("route", "192.0.2.0/24") && !ip_says("route show table all", "10.6.0."));
    write_setting("/proc/sys/net/ipv4/conf/" LONG_NAME "/arp_ignore", "1");
    check_code(net->ops->find(net, &address, LONG_NAME, &place, &err), TSR_EUNAVAILABLE);
    check(strstr(err.msg, "arp_ignore") != NULL);
    ip("route flush dev " LONG_NAME);
    check_ok(net->ops->find(net, &address, LONG_NAME, &place, &err));
    write_setting("/proc/sys/net/ipv4/conf/" LONG_NAME "/arp_ignore", "2");
    check_code(net->ops->find(net, &address, LONG_NAME, &place, &err), TSR_EUNAVAILABLE);
    ip("addr add 10.6.0.1/24 dev " LONG_NAME);
    for (int level = 0; level <= 3; level++) { /* the other end of the cable asks */
        struct virtual_ip_place far = {
            .index = (int)if_nametoindex("far"), .ethernet = true, .mac = {2}};
        write_setting("/proc/sys/net/ipv4/conf/far/arp_ignore", "8");
        write_setting("/proc/sys/net/ipv4/conf/" LONG_NAME "/arp_ignore",
                      (char[]){(char)('0' + level), 0});
        take("10.6.0.50/24", LONG_NAME);
        check_code(net->ops->probe(net, &address, &far, ASK(100), &err), TSR_EEXIST);
        give_up("10.6.0.50/24");
    }
    ip("link del dev " LONG_NAME);
}

/* Each of them differs from our own in as little as possible. */
static void an_address_of_somebody_else_is_left_alone(void **state)
{
    (void)state;
    static const struct {
        const char *network, *set, *stays;
    } cases[] = {
        {"10.9.0.50/24", "10.9.0.50/24 valid_lft 3599 preferred_lft 3599", "valid_lft 35"},
        {"10.9.0.50/24", "10.9.0.50/32 valid_lft 29 preferred_lft 29", "10.9.0.50/32"},
        {"10.9.0.50/24", "10.9.0.50/32", "10.9.0.50/32"},
        {"fd09::50/64", "fd09::50/128 nodad valid_lft 3599 preferred_lft 0", "valid_lft 35"},
        {"fd09::50/64", "fd09::50/128 nodad", "fd09::50/128"},
    };
    struct virtual_ip_net *net = virtual_ip_system();
    char words[120];
    if (!ready) {
        skip();
    }
    for (size_t n = 0; n < 2 * array_len(cases); n++) {
        struct network address = network_of(cases[n / 2].network);
        struct virtual_ip_place place, none;
        struct err err = {0};
        check_ok(net->ops->find(net, &address, "", &place, &err));
        if (n % 2 == 1) { /* it comes while we have the address */
            take(cases[n / 2].network, "");
        }
        (void)snprintf(words, sizeof(words), "addr replace dev a %s", cases[n / 2].set);
        ip(words);
        int found = net->ops->find(net, &address, "", &none, &err);
        int set = net->ops->set(net, &address, &place, 2, &err);
        check_ok(net->ops->drop(net, &address, &err));
        bool stays = ip_says("addr show dev a", cases[n / 2].stays);
        check_code(found, TSR_ECONFLICT);
        check_code(set, TSR_ECONFLICT);
        check(stays);
        (void)snprintf(words, sizeof(words), "addr flush dev a to %s",
                       lent[!virtual_ip_v4(&address)]);
        ip(words);
    }
}

/* The kernel tells the addresses in several messages. */
static void the_last_of_many_addresses_is_found(void **state)
{
    (void)state;
    enum { MANY = 400 };
    struct virtual_ip_net *net = virtual_ip_system();
    struct network last = network_of("10.7.1.143/24");
    struct virtual_ip_place place;
    struct err err = {0};
    if (!ready) {
        skip();
    }
    FILE *batch = popen("ip -batch -", "w");
    check(batch != NULL);
    for (int i = 0; i < MANY; i++) {
        (void)fprintf(batch, "addr add 10.7.%d.%d/32 dev b\n", i / 256, i % 256);
    }
    check_int(pclose(batch), 0);
    check_code(net->ops->find(net, &last, "", &place, &err), TSR_ECONFLICT);
    check(strstr(err.msg, "it is this host's own address, on interface b") != NULL);
    ip("addr flush dev b to 10.7.0.0/16");
    check_code(net->ops->find(net, &last, "", &place, &err), TSR_ENOENT);
}

static void an_address_of_a_neighbour_is_not_taken(void **state)
{
    (void)state;
    static const char *const taken[] = {"10.9.0.70/24", "fd09::70/64"};
    struct virtual_ip_net *net = virtual_ip_system();
    if (!ready) {
        skip();
    }
    ip("addr add 10.9.0.70/32 dev b");
    ip("addr add fd09::70/128 dev b nodad");
    for (size_t i = 0; i < array_len(taken); i++) {
        struct network address = network_of(taken[i]), other = network_of(lent_networks[i]);
        struct virtual_ip_place place;
        struct err err = {0};
        check_ok(net->ops->find(net, &other, "a", &place, &err));
        check_ok(net->ops->probe(net, &other, &place, ASK(2), &err));
        check_code(net->ops->probe(net, &address, &place, ASK(100), &err), TSR_EEXIST);
        check_str(err.msg,
                  "another machine has that address: 02:00:00:00:00:0b, on the network of a");
        check_code(net->ops->find(net, &address, "", &place, &err), TSR_ECONFLICT);
        check(strstr(err.msg, "it is this host's own address, on interface b") != NULL);
    }
}

static void a_neighbour_that_boots_keeps_its_address(void **state)
{
    (void)state;
    const struct virtual_ip_question brief = {.times = 8, .ordinary = true};
    const struct virtual_ip_question patient = {.times = 100, .ordinary = true};
    struct virtual_ip_net *net = virtual_ip_system();
    struct network address = network_of("fd09::50/64"), booting = network_of("fd09::71/64");
    struct network running = network_of("fd09::70/64");
    struct virtual_ip_place place;
    struct err err = {0};
    if (!ready) {
        skip();
    }
    check_int(system("echo 100 >/proc/sys/net/ipv6/conf/b/dad_transmits"), 0);
    ip("addr add fd09::71/128 dev b");
    check_ok(net->ops->find(net, &address, "a", &place, &err));
    check_code(net->ops->probe(net, &running, &place, &patient, &err), TSR_EEXIST);
    check_ok(net->ops->probe(net, &booting, &place, &brief, &err));
    check(!ip_says("addr show dev b", "dadfailed"));
    time_t end = time(NULL) + PATIENCE_S; /* a probe for duplicates does take it away */
    while (!ip_says("addr show dev b", "dadfailed")) {
        check(time(NULL) < end);
        check_ok(net->ops->probe(net, &booting, &place, ASK(1), &err));
    }
    ip("addr del fd09::71/128 dev b");
    check_int(system("echo 1 >/proc/sys/net/ipv6/conf/b/dad_transmits"), 0);

    struct neighbours_packet request; /* Linux has no such check for IPv4 */
    struct network own = network_of("10.9.0.1"), other = network_of("10.9.0.71/24");
    check_ok(net->ops->find(net, &other, "a", &place, &err));
    neighbours_write_request(&request, &other, &place);
    check(neighbours_read_claim(request.bytes, request.size, &own));
}

/* Interface b is in the same network, and answers ARP for the addresses of a. */
static void the_own_address_is_no_conflict(void **state)
{
    (void)state;
    struct virtual_ip_net *net = virtual_ip_system();
    if (!ready) {
        skip();
    }
    for (size_t i = 0; i < array_len(lent_networks); i++) {
        struct network address = network_of(lent_networks[i]);
        struct virtual_ip_place place;
        struct err err = {0};
        take(lent_networks[i], "a");
        check_ok(net->ops->find(net, &address, "a", &place, &err));
        check_ok(net->ops->probe(net, &address, &place, ASK(3), &err));
        give_up(lent_networks[i]);
    }
}

static void neighbours_hear_where_an_address_is_now(void **state)
{
    (void)state;
    struct virtual_ip_net *net = virtual_ip_system();
    if (!ready) {
        skip();
    }
    files_before++; /* each thread keeps the socket for its next claim */
    for (size_t i = 0; i < array_len(lent); i++) {
        struct network address = network_of(lent_networks[i]);
        struct virtual_ip_place place;
        struct err err = {0};
        struct sockaddr_ll b = {.sll_family = AF_PACKET,
                                .sll_protocol = htons(ETH_P_ALL),
                                .sll_ifindex = (int)if_nametoindex("b")};
        int fd = socket(AF_PACKET, SOCK_DGRAM, htons(ETH_P_ALL));
        check(fd >= 0 && bind(fd, (struct sockaddr *)&b, sizeof(b)) == 0);
        check_ok(net->ops->find(net, &address, "", &place, &err));
        net->ops->announce(net, &address, &place);
        struct pollfd p = {.fd = fd, .events = POLLIN};
        bool heard = false;
        while (!heard && poll(&p, 1, PATIENCE_S * 1000) == 1) { /* others talk as well */
            uint8_t packet[2000];
            ssize_t size = recv(fd, packet, sizeof(packet), 0);
            heard = size > 0 && neighbours_read_claim(packet, (size_t)size, &address);
        }
        check(heard);
        check(close(fd) == 0);
    }
}

static void the_interface_of_the_default_route_is_known(void **state)
{
    (void)state;
    if (!ready) {
        skip();
    }
    check(!listed("10.9.0.1").route && !listed("fd09::1").route);
    ip("addr add 10.8.0.1/24 dev b");
    ip("addr add 169.254.3.4/16 dev a");
    ip("route add default via 10.9.0.254 metric 100");
    ip("-6 route add default via fd09::fe dev a");
    check(listed("10.9.0.1").route && listed("fd09::1").route && !listed("10.8.0.1").route);
    ip("route add default via 10.8.0.254 metric 50");
    check(!listed("10.9.0.1").route && listed("10.8.0.1").route);
    ip("route add default via 10.9.0.254 metric 200");
    check(listed("10.8.0.1").route);
    check(!is_listed("169.254.3.4")); /* of no use to other hosts */
    ip("link set dev lo up");
    check(!is_listed("127.0.0.1"));
}

static void a_host_without_the_right_or_the_cable_is_told_so(void **state)
{
    (void)state;
    struct virtual_ip_net *net = virtual_ip_system();
    struct network address = network_of(lent_networks[0]);
    struct virtual_ip_place place, none;
    struct err err[3] = {{0}};
    test_require_other_users();
    if (!ready) {
        skip();
    }
    check_ok(net->ops->find(net, &address, "a", &place, &err[0]));
    check_int(seteuid(NOBODY), 0);
    int found = net->ops->find(net, &address, "a", &none, &err[0]);
    int set = net->ops->set(net, &address, &place, 5, &err[1]);
    int probed = net->ops->probe(net, &address, &place, ASK(1), &err[2]);
    check_int(seteuid(0), 0);
    check_code(found, TSR_EFORBIDDEN);
    check_code(set, TSR_EFORBIDDEN);
    check_code(probed, TSR_EFORBIDDEN);
    check(strstr(err[0].msg, "CAP_NET_ADMIN") != NULL);
    ip("link set dev b down");
    check_code(find_until(&address, TSR_EUNAVAILABLE, &err[0]), TSR_EUNAVAILABLE);
    check_str(err[0].msg, "interface a is down or has no link");
    ip("link set dev b up");
    check_ok(find_until(&address, 0, &err[0]));
    ip("link del dev a");
    check_code(net->ops->set(net, &address, &place, 5, &err[0]), TSR_ENOENT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_address_is_lent_and_given_back),
        cmocka_unit_test(the_own_address_may_go_and_come_back),
        cmocka_unit_test(an_interface_without_an_address_keeps_its_routes),
        cmocka_unit_test(an_address_of_somebody_else_is_left_alone),
        cmocka_unit_test(the_last_of_many_addresses_is_found),
        cmocka_unit_test(an_address_of_a_neighbour_is_not_taken),
        cmocka_unit_test(a_neighbour_that_boots_keeps_its_address),
        cmocka_unit_test(the_own_address_is_no_conflict),
        cmocka_unit_test(neighbours_hear_where_an_address_is_now),
        cmocka_unit_test(the_interface_of_the_default_route_is_known),
        cmocka_unit_test(a_host_without_the_right_or_the_cable_is_told_so),
        cmocka_unit_test(all_files_are_closed),
    };
    return cmocka_run_group_tests(tests, make_network, NULL);
}
