/* What speaks against a host, and for which duties that matters
 * (docs/adr/0024-a-yes-needs-a-success.md). cluster/fitness/judge.c finds the flaws, and
 * cluster/fitness/fitness.c has the table. These functions are pure. */
#ifndef TESSERA_CLUSTER_FITNESS_H
#define TESSERA_CLUSTER_FITNESS_H

#include <stdbool.h>
#include <stddef.h>

/* A set of flaws is an `unsigned`. They are neither stored nor sent to other hosts. */
enum flaw {
    /* its place in the cluster */
    FLAW_DOWN = 1 << 0,    /* or suspect */
    FLAW_UNHEARD = 1 << 1, /* this host leads, and has no recent report of it */
    FLAW_WITNESS = 1 << 2,
    FLAW_REMOVED = 1 << 3,
    FLAW_STOPPING = 1 << 4,
    FLAW_MAINTENANCE = 1 << 5,
    FLAW_DRAINED = 1 << 6,
    /* its log and metadata */
    FLAW_NO_QUORUM = 1 << 7, /* a host knows this and the next one only of itself */
    FLAW_BEHIND = 1 << 8,
    FLAW_NO_COMMIT = 1 << 9,
    FLAW_HALTED = 1 << 10, /* it cannot commit because its disk has failed, and is not just full */
    FLAW_DAMAGED = 1 << 11,
    FLAW_SLOW_LOG = 1 << 12,
    /* its disks */
    FLAW_SYSTEM_DISK_HANGS = 1 << 13,
    FLAW_IMAGE_DISK_HANGS = 1 << 14, /* its only one; calls to one of several have a deadline */
    FLAW_DISK_IN_DOUBT = 1 << 15, /* one has completed nothing lately, and may turn out to hang */
    FLAW_NO_IMAGE_DISK = 1 << 16, /* all that would take chunks have failed */
    FLAW_NO_REPLICAS = 1 << 17,   /* it cannot read them */
    /* its networks */
    FLAW_UNREACHABLE = 1 << 18, /* by clients, according to the leader */
    FLAW_API_MISSED = 1 << 19,  /* by this host's last probe */
    FLAW_NO_ADDRESS = 1 << 20,  /* it cannot set the virtual IP */
    FLAW_ISOLATED = 1 << 21,    /* its image data gets to no other host, while another's does */
    FLAW_CUT_OFF = 1 << 22,     /* it leads, but exchanges only heartbeats with most voters */
    FLAW_SLOW_PEER = 1 << 23,   /* it has been slow to take this host's pieces */
    FLAW_DEAF = 1 << 24, /* it reports, but it and the leader do not hear each other's consensus */
    FLAW_MAYBE_DEAF = 1 << 25, /* this host leads, and has just had no answer there */
    /* Nobody has reached its API lately, but the fault may be with those that have tried. */
    FLAW_UNCONFIRMED = 1 << 26,
    FLAW_CLOSED = 1 << 27,  /* no other host can send to its data port */
    FLAW_SKIPPED = 1 << 28, /* the log says that the uploads of other hosts may do without it */
    /* its access to Keystone */
    FLAW_KEYSTONE_FAILS = 1 << 29, /* at the last try; all other hosts may fail too */
    FLAW_NO_KEYSTONE = 1 << 30,    /* again and again, while another host succeeds */

    FLAWS_DISK_HANGS = FLAW_SYSTEM_DISK_HANGS | FLAW_IMAGE_DISK_HANGS,
    FLAWS_GOING_AWAY = FLAW_MAINTENANCE | FLAW_DRAINED,
};
/* It runs a release that may not run beside this one. An enum has no room for this last bit. */
#define FLAW_TOO_OLD (1u << 31)

enum duty {
    DUTY_HOLD_ADDRESS,
    DUTY_LEAD,
    DUTY_COMMIT, /* be counted on for a majority */
    DUTY_READY,  /* these four are the health routes */
    DUTY_READ,
    DUTY_WRITE,
    DUTY_STAY,
    DUTY_TAKE_REDIRECTS,
    DUTY_CACHE_DOWNLOADS,
    DUTY_CACHE_UPLOADS,
    DUTY_RUN_WORK, /* that ends with a change: an import, or the check of an upload's pieces */
    DUTY_TAKE_PIECES,
    DUTY_STORE,   /* new replicas, now or when it is back */
    DUTY_RECEIVE, /* the data of an upload, now */
    DUTY_SOURCE,  /* have its replicas read */
    DUTY_SERVE,   /* be the host at which clients arrive */
    DUTY_COUNT,
};

/* 0: nothing speaks against the host. A higher rank is worse. */
enum { FITNESS_EXCLUDED = 6 };
unsigned fitness_rank(enum duty duty, unsigned flaws);
static inline bool fitness_allows(enum duty duty, unsigned flaws)
{
    return fitness_rank(duty, flaws) < FITNESS_EXCLUDED;
}
/* Those of @flaws for which a host should leave @duty to others. Flaws that only demote it count
 * if it is @outranked. */
unsigned fitness_objections(enum duty duty, unsigned flaws, bool outranked);

/* What the worst of these flaws means for clients, as "cannot use Keystone". NULL: nothing. */
const char *fitness_describe(unsigned flaws);

struct placement_host;
/* Its `flaws`, and those that its other fields stand for. */
unsigned fitness_flaws(const struct placement_host *h);
/* Whether one of @hosts is an image host that is up, and ranks better than a host with @flaws. */
bool fitness_outranked(enum duty duty, unsigned flaws, const struct placement_host *hosts,
                       size_t count);
/* Whether @h is neither excluded from @duty, nor outranked by one of @hosts. */
bool fitness_suits(enum duty duty, const struct placement_host *h,
                   const struct placement_host *hosts, size_t count);

#endif
