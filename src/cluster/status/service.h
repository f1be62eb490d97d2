/* What a client would get now: can it log in, download, upload, and reach its address? The status,
 * the metrics, the log and the web UI all show these four answers. The code is pure, and runs on
 * any thread; service_watch.c gathers the facts. */
#ifndef CLUSTER_STATUS_SERVICE_H
#define CLUSTER_STATUS_SERVICE_H

#include "cluster/endpoint/endpoint.h"
#include "cluster/status/quorum.h"
#include "tessera/cluster.h"

enum service_action {
    SERVICE_LOGIN,
    SERVICE_DOWNLOAD,
    SERVICE_UPLOAD,
    SERVICE_ADDRESS,
    SERVICE_ACTIONS
};
enum service_level { SERVICE_NO, SERVICE_PARTLY, SERVICE_YES };

struct service_answer {
    enum service_level level;
    const char
        *reason; /* a constant that names no host and no image, because anybody may read it */
};

struct service {
    struct service_answer answers[SERVICE_ACTIONS];
};

enum service_room { ROOM_ENOUGH, ROOM_LITTLE, ROOM_NONE, ROOM_FEW_HOSTS };

/* As this host sees them. */
struct service_facts {
    /* How far recent successes show that each action works (evidence.c). No answer is better. */
    enum service_level proven[SERVICE_ACTIONS];

    /* The known causes of trouble. Zeros mean that none is known. */
    enum quorum quorum;
    struct stale_access stale; /* what this host allows; it counts only without a quorum */
    enum address_state address;
    enum service_room room;
    bool skips_host; /* uploads do without a host that runs */
    bool metadata_full;
    bool metadata_awaited;      /* this host has joined, and knows no host, user or image yet */
    bool uninformed;            /* it waits in vain for changes that may revoke access */
    bool reports_outdated;      /* this host gets none from its leader */
    bool only_open_connections; /* they could carry an upload, and no new ones can be made */
    bool superseded, removed;
    bool catalog_host_down; /* Keystone sends clients to a host that is down */
    bool keystone;          /* users log in elsewhere */
    /* the image hosts that are up, and those of them that clients cannot reach */
    unsigned hosts, hosts_unreachable;
    bool full_host_in_use;                  /* clients get to a host that cannot commit */
    bool hung_host_in_use;                  /* clients get to a host whose disk hangs */
    bool deaf_host_in_use, only_deaf_hosts; /* clients get to a deaf host; and to no other one */
    bool commits_hang;  /* the disks of too many voters do, or those of all such hosts */
    bool commits_stall; /* entries wait in the log, whatever the cause */
    uint64_t images, images_unavailable;
    bool images_incomplete; /* some of the unavailable ones have a whole replica nowhere */
    bool images_unknown;    /* some may be unavailable, but they are not counted yet */
    bool images_denied;     /* some are only on hosts that may not open all of their files */
    bool data_lost;
};

struct service service_assess(const struct service_facts *facts);
enum service_level service_worst(const struct service *service);
const char *service_action_name(enum service_action action);
const char *service_level_name(enum service_level level);
/* Returns the member `service` of a status, as a new reference. */
json_t *service_render(const struct service *service);

#endif
