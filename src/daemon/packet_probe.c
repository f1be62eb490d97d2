/* Finds out whether a link loses large packets, as one does whose MTU is smaller than the hosts
 * believe. Connections over such a link open, and then hang at the first full packet.
 *
 * The probe connects to the other host's port, and writes ever larger pieces. After each it waits
 * until the other kernel has acknowledged it. That works even if the other process is busy, or if a
 * TLS handshake would be too large for the link. Together the pieces are the beginning of one TLS
 * record, so the other process just waits for the rest. */
#include <stdlib.h>

#include "daemon/env.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/cluster/probes.h"
#include "tessera/sys/net.h"

enum {
    CONNECT_MS = 1500,
    LOOK_MS = 20,
    LOOKS_MAX = 150, /* in three seconds, TCP sends a piece that was lost by chance four times */
    HEADERS_V4 = 52, /* of IP and TCP, with time stamps */
    HEADERS_V6 = 72,
    PACKET_MAX = 9000,
};

/* The usual MTUs. Their sum is less than the 16 KiB of the record. */
static const unsigned packet_sizes[] = {576, 1280, 1400, 1450, 1500, PACKET_MAX};
/* Each piece is taken from here. Only the first one's start is read, as the header of a record. */
static uint8_t piece[PACKET_MAX] = {0x16, 0x03, 0x01, 0x40, 0x00};

struct packet_probe {
    struct cluster *cluster;
    uint64_t host;
    struct conn *conn;
    struct conn_write write;
    struct timer timer;
    struct task task;
    size_t step;    /* the index of the size that is on its way */
    unsigned looks; /* they are counted, so a pause of this process does not shorten the wait */
    bool closing;
    struct packet_loss loss;
};

static void finish(struct packet_probe *p)
{
    cluster_packets_measured(p->cluster, p->host, p->loss);
    free(p);
}

static void on_closed(struct conn *conn, void *arg)
{
    (void)conn;
    finish(arg);
}

static void close_probe(struct packet_probe *p)
{
    if (!p->closing) {
        p->closing = true;
        timer_stop(&p->timer);
        conn_close(p->conn, on_closed, p);
    }
}

static void on_written(struct conn_write *write, int status)
{
    struct packet_probe *p = container_of(write, struct packet_probe, write);
    if (status != 0 || p->closing) {
        close_probe(p);
        return;
    }
    p->looks = 0;
    timer_start(&p->timer, LOOK_MS);
}

static void send_piece(struct packet_probe *p)
{
    size_t headers = conn_peer_address(p->conn)[0] == '[' ? HEADERS_V6 : HEADERS_V4;
    p->write = (struct conn_write){
        .cb = on_written, .iov = {{piece, packet_sizes[p->step] - headers}}, .iov_count = 1};
    conn_write(p->conn, &p->write);
}

static void on_look(struct timer *timer)
{
    struct packet_probe *p = container_of(timer, struct packet_probe, timer);
    bool arrived = conn_unacknowledged(p->conn) == 0;
    if (arrived && p->step + 1 < array_len(packet_sizes)) {
        p->step++;
        send_piece(p);
        return;
    }
    if (!arrived && ++p->looks < LOOKS_MAX) {
        timer_start(&p->timer, LOOK_MS);
        return;
    }
    if (!arrived && p->step > 0) {
        p->loss = (struct packet_loss){packet_sizes[p->step - 1], packet_sizes[p->step]};
    }
    close_probe(p);
}

/* The other side has given up, so its silence says nothing about the link. */
static void on_read(struct conn *conn, void *arg, int status, const void *data, size_t size)
{
    (void)conn, (void)status, (void)data, (void)size;
    close_probe(arg);
}

static void on_connected(struct conn *conn, void *arg, int status)
{
    struct packet_probe *p = arg;
    if (status != 0) {
        close_probe(p);
        return;
    }
    conn_read_start(conn, on_read, p);
    send_piece(p);
}

static void on_not_begun(struct task *task)
{
    finish(container_of(task, struct packet_probe, task));
}

void probe_packets(struct local_host *h, struct cluster *cluster, uint64_t host,
                   const char *address)
{
    struct daemon *d = daemon_of(h);
    struct packet_probe *p = tsr_need(calloc(1, sizeof(*p)));
    *p = (struct packet_probe){.cluster = cluster, .host = host, .task.run = on_not_begun};
    timer_init(&p->timer, d->control, on_look);
    if (conn_open(d->control, address, NULL, NULL, CONNECT_MS, on_connected, p, &p->conn) != 0) {
        loop_post(d->control, &p->task);
    }
}
