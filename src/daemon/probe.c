/* Checks whether clients could reach another host, by opening a connection to its API without
 * sending anything. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/env.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/cluster/probes.h"
#include "tessera/sys/firewall.h"
#include "tessera/sys/net.h"

struct probe {
    struct cluster *cluster;
    struct task task;
    uint64_t host;
    bool reached, filtered;
};

static void probe_end(struct probe *p)
{
    struct cluster *cluster = p->cluster;
    uint64_t host = p->host;
    bool reached = p->reached, filtered = p->filtered;
    free(p);
    if (filtered) {
        cluster_probe_filtered(cluster, host);
    } else {
        cluster_probed(cluster, host, reached);
    }
}

static void probe_closed(struct conn *conn, void *arg)
{
    (void)conn;
    probe_end(arg);
}

static void probe_connected(struct conn *conn, void *arg, int status)
{
    struct probe *p = arg;
    p->reached = status == 0;
    p->filtered = status != 0 && firewall_keeps_in(conn);
    conn_close(conn, probe_closed, p);
}

static void probe_failed(struct task *task)
{
    probe_end(container_of(task, struct probe, task));
}

/* "https://host:port/.." -> "host:port" */
static bool address_of(const char *url, char *out, size_t size)
{
    const char *p = strstr(url, "://");
    if (p == NULL || !str_copy(out, size, p + 3)) {
        return false;
    }
    out[strcspn(out, "/")] = '\0';
    return true;
}

void probe_api(struct local_host *h, struct cluster *cluster, uint64_t host, const char *api_url)
{
    struct daemon *d = daemon_of(h);
    struct probe *p = tsr_need(calloc(1, sizeof(*p)));
    struct conn *conn = NULL;
    char address[300];
    *p = (struct probe){.cluster = cluster, .host = host};
    if (!address_of(api_url, address, sizeof(address)) ||
        conn_open(d->control, address, NULL, NULL, cluster_probe_timeout_ms(host), probe_connected,
                  p, &conn) != 0) {
        p->task.run = probe_failed; /* never inside the call */
        loop_post(d->control, &p->task);
    }
}
