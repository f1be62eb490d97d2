#include "daemon/metrics_port.h"

#include <string.h>

#include "daemon/cache/role.h"
#include "tessera/model/config.h"

enum { CONNECTIONS_MAX = 16, HEAD_MS = 5000 };

static void handle(void *arg, struct http_req *req)
{
    struct metrics_port *port = arg;
    if (http_method(req) != HTTP_METHOD_GET || strcmp(http_path(req), "/metrics") != 0) {
        role_reply_error(req, TSR_ENOENT, "This port serves only GET /metrics.");
        return;
    }
    port->scrape(port->arg, req);
}

int metrics_port_init(struct metrics_port *port, struct loop *loop, http_handler_fn scrape,
                      void *arg)
{
    const struct http_options options = {.head_timeout_ms = HEAD_MS,
                                         .connections_max = CONNECTIONS_MAX};
    *port = (struct metrics_port){.scrape = scrape, .arg = arg};
    return http_server_new(loop, &options, handle, port, &port->server);
}

int metrics_port_listen(struct metrics_port *port, const struct config_list *addresses,
                        struct err *err)
{
    int failure = 0;
    for (size_t i = 0; i < addresses->count; i++) {
        if ((port->bound & 1U << i) != 0) {
            continue;
        }
        int rv = http_server_listen(port->server, addresses->items[i], NULL, NULL, err);
        if (rv == 0) {
            port->bound |= 1U << i;
        } else {
            failure = rv;
        }
    }
    atomic_store(&port->failure, failure);
    return failure;
}

const char *metrics_port_advice(const struct config *cfg)
{
    bool mistaken = !config_is_cache(cfg) && cfg->metrics_listen.count > 0 &&
                    cfg->host_metrics_listen.count == 0;
    return mistaken ? "metrics_listen is only for caches: on a host, set host_metrics_listen"
                    : NULL;
}
