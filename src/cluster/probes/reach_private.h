/* The state of reach.c. */
#ifndef CLUSTER_PROBES_REACH_PRIVATE_H
#define CLUSTER_PROBES_REACH_PRIVATE_H

#include "cluster/host_notes.h"
#include "cluster/probes/reach.h"

/* What this host knows about one port of another host. */
struct port_probe {
    uint64_t host;
    enum reach_port port;
    unsigned misses;    /* failed attempts in a row */
    bool answered;      /* the last attempt succeeded */
    bool filtered;      /* this host's own firewall did not let it out */
    uint64_t failed_ms; /* when an attempt last failed; 0: none has */
    bool pending;       /* an attempt is under way */
};

struct reach {
    struct port_probe probes[CLUSTER_HOSTS_MAX * REACH_PORTS];
    size_t count;
    uint64_t probed_ms;        /* when the APIs were last tried */
    uint64_t ports_probed_ms;  /* when the other ports were */
    uint64_t serving_until_ms; /* until then, this host reports that its transfers make progress */
    uint64_t apart_ms;         /* when it was last seen to have lost its quorum; 0: never */
    bool blocked;           /* another host says that it cannot connect to this one's consensus */
    struct hosts *contacts; /* the others, while this host has no records of them; or NULL */
    struct host_notes missed_ms; /* leader: since when the probes of a host's API fail */
    struct host_notes blamed_ms; /* leader: since when nothing speaks for that host either */
};

#endif
