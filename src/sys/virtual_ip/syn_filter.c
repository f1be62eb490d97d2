/* The filter is classic BPF (socket(7)). On a TCP socket, offset 0 is the TCP header. */
#include "sys/virtual_ip/syn_filter.h"

#include <arpa/inet.h>
#include <linux/filter.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "tessera/base/assert.h"

enum {
    TCP_FLAGS_AT = 13,
    V4_DESTINATION_AT = 16,
    V6_DESTINATION_AT = 24,
    WORD = 4,
    WORDS = NETWORK_ADDRESS / WORD,
    STEPS_MAX = 5 + VIRTUAL_IPS_MAX * (4 + 2 * WORDS),
};

struct program {
    struct sock_filter steps[STEPS_MAX];
    unsigned short count;
};

static void add(struct program *p, uint16_t code, uint32_t value)
{
    tsr_assert(p->count < STEPS_MAX);
    p->steps[p->count++] = (struct sock_filter){.code = code, .k = value};
}

static void skip_unless(struct program *p, uint32_t value, size_t steps)
{
    add(p, BPF_JMP | BPF_JEQ | BPF_K, value);
    p->steps[p->count - 1].jf = (uint8_t)steps;
}

static void drop_destination(struct program *p, const struct network *ip)
{
    bool v4 = virtual_ip_v4(ip);
    size_t words = v4 ? 1 : WORDS;
    uint32_t header = (uint32_t)SKF_NET_OFF;
    uint32_t at = header + (v4 ? V4_DESTINATION_AT : V6_DESTINATION_AT);
    add(p, BPF_LD | BPF_B | BPF_ABS, header);
    add(p, BPF_ALU | BPF_RSH | BPF_K, 4); /* the version of IP */
    skip_unless(p, v4 ? 4 : 6, 2 * words + 1);
    for (size_t left = words; left > 0; left--, at += WORD) {
        uint32_t word;
        memcpy(&word, ip->bytes + NETWORK_ADDRESS - left * WORD, WORD);
        add(p, BPF_LD | BPF_W | BPF_ABS, at);
        skip_unless(p, ntohl(word), 2 * left - 1);
    }
    add(p, BPF_RET | BPF_K, 0);
}

void syn_filter_set(int fd, const struct network *ips, size_t count)
{
    struct program p = {0};
    int unused = 0;
    if (count == 0) {
        (void)setsockopt(fd, SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof(unused));
        return;
    }
    add(&p, BPF_LD | BPF_B | BPF_ABS, TCP_FLAGS_AT);
    add(&p, BPF_ALU | BPF_AND | BPF_K, TH_SYN | TH_ACK);
    add(&p, BPF_JMP | BPF_JEQ | BPF_K, TH_SYN);
    p.steps[p.count - 1].jt = 1;
    add(&p, BPF_RET | BPF_K, UINT32_MAX);
    for (size_t i = 0; i < count; i++) {
        drop_destination(&p, &ips[i]);
    }
    add(&p, BPF_RET | BPF_K, UINT32_MAX);
    struct sock_fprog filter = {.len = p.count, .filter = p.steps};
    (void)setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter));
}
