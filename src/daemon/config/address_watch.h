/* Notices that the machine no longer has an address under which the cluster knows this host. To the
 * other hosts, that looks like a firewall. Thread: control. */
#ifndef DAEMON_CONFIG_ADDRESS_WATCH_H
#define DAEMON_CONFIG_ADDRESS_WATCH_H

#include "tessera/base/json.h"

struct daemon;

struct address_watch {
    unsigned had; /* one bit for each advertised address that the machine has had in this run */
    uint64_t next_look_ms;
    char lost[512];           /* the text of the warning, or "" */
    bool lost_api, lost_peer; /* the address for clients; one for the other hosts */
    char foreign[256];        /* an advertised address that the machine has never had, or "" */
};

/* Adds ADDRESS_LOST to @list if there is cause. */
void address_watch_warn(struct daemon *d, json_t *list);
/* Corrects the advice of those @warnings that blame the network, if this host advertises an address
 * that its machine has never had. */
void address_watch_explain(const struct daemon *d, json_t *warnings);

#endif
