/* The port from which Prometheus reads the metrics of a host or a cache. It has neither TLS nor
 * tokens, and so it serves nothing else. Thread: the loop that it was made for. */
#ifndef DAEMON_METRICS_PORT_H
#define DAEMON_METRICS_PORT_H

#include <stdatomic.h>

#include "tessera/http.h"

struct config;
struct config_list;

struct metrics_port {
    struct http_server *server; /* the owner closes it */
    http_handler_fn scrape;     /* answers GET /metrics */
    void *arg;
    unsigned bound;     /* one bit for each address at which it listens */
    atomic_int failure; /* of the last attempt to listen; any thread may read it */
};

int metrics_port_init(struct metrics_port *port, struct loop *loop, http_handler_fn scrape,
                      void *arg);
/* Listens at each of the @addresses at which it does not listen yet. A failure at one address does
 * not keep it from the others. The list must be the same in each call. */
int metrics_port_listen(struct metrics_port *port, const struct config_list *addresses,
                        struct err *err);
/* Returns a line for the operator if a host has only the setting of caches, or else NULL. */
const char *metrics_port_advice(const struct config *cfg);

#endif
