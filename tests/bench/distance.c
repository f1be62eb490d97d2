/* bench_distance MILLISECONDS PORT...: a switch that holds each frame back for that time, until its
 * standard input ends. Not every kernel has netem. The frames keep the header in which the kernel
 * notes what it leaves to the card, so one of them carries up to 64 KiB, and the switch takes
 * little of the processors that the benchmark needs. */
#include <arpa/inet.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/virtio_net.h>
#include <net/if.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

enum { PORTS_MAX = 8, FRAME_MAX = 70000, BUFFER_BYTES = 64 << 20, READS_A_TURN = 32 };
enum { TO = sizeof(struct virtio_net_hdr), FROM = TO + ETH_ALEN, HEAD = TO + ETH_HLEN };

struct frame {
    struct frame *next;
    int64_t due_ms;
    int port;
    size_t size;
    uint8_t data[];
};

static struct pollfd polled[PORTS_MAX + 1];  /* the ports, and then the standard input */
static uint8_t senders[PORTS_MAX][ETH_ALEN]; /* the address that each port has last sent from */
static int port_count;
static struct frame *first, **end = &first;

static int64_t now_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static int open_port(const char *name)
{
    const int on = 1, bytes = BUFFER_BYTES;
    const struct sockaddr_ll address = {.sll_family = AF_PACKET,
                                        .sll_protocol = htons(ETH_P_ALL),
                                        .sll_ifindex = (int)if_nametoindex(name)};
    int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
    if (fd < 0 || address.sll_ifindex == 0 ||
        setsockopt(fd, SOL_PACKET, PACKET_VNET_HDR, &on, sizeof(on)) != 0 ||
        setsockopt(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &on, sizeof(on)) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof(bytes)) != 0 ||
        setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof(bytes)) != 0 ||
        bind(fd, (const struct sockaddr *)&address, sizeof(address)) != 0) {
        perror(name);
        exit(1);
    }
    return fd;
}

/* False: the port has no more frames. */
static bool take(int port, int64_t delay_ms)
{
    static uint8_t data[FRAME_MAX];
    ssize_t size = recv(polled[port].fd, data, sizeof(data), MSG_DONTWAIT);
    struct frame *f = size >= HEAD ? malloc(sizeof(*f) + (size_t)size) : NULL;
    if (f == NULL) {
        return false;
    }
    *f = (struct frame){.due_ms = now_ms() + delay_ms, .port = port, .size = (size_t)size};
    memcpy(f->data, data, f->size);
    memcpy(senders[port], data + FROM, ETH_ALEN);
    *end = f;
    end = &f->next;
    return true;
}

/* A frame for an unknown address goes to all other ports. */
static void deliver_first(void)
{
    struct frame *f = first;
    int known = -1;
    for (int port = 0; port < port_count; port++) {
        known = memcmp(senders[port], f->data + TO, ETH_ALEN) == 0 ? port : known;
    }
    for (int port = 0; port < port_count; port++) {
        if (port != f->port && (known < 0 || port == known)) {
            (void)send(polled[port].fd, f->data, f->size, 0);
        }
    }
    first = f->next;
    end = first != NULL ? end : &first;
    free(f);
}

int main(int argc, char **argv)
{
    port_count = argc - 2;
    if (port_count < 2 || port_count > PORTS_MAX) {
        (void)fputs("usage: bench_distance MILLISECONDS PORT PORT...\n", stderr);
        return 2;
    }
    int64_t delay_ms = strtol(argv[1], NULL, 10);
    for (int port = 0; port < port_count; port++) {
        polled[port] = (struct pollfd){.fd = open_port(argv[2 + port]), .events = POLLIN};
    }
    polled[port_count] = (struct pollfd){.fd = 0, .events = POLLIN};
    while (polled[port_count].revents == 0) {
        (void)poll(polled, (nfds_t)port_count + 1, first != NULL ? 1 : -1);
        for (int port = 0; port < port_count; port++) {
            for (int n = 0; polled[port].revents != 0 && n < READS_A_TURN && take(port, delay_ms);
                 n++) {
            }
        }
        while (first != NULL && first->due_ms <= now_ms()) {
            deliver_first();
        }
    }
    return 0;
}
