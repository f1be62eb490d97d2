/* What this host has heard from each host, and what the leader concludes from it (health.c).
 * Private to cluster/; control loop. */
#ifndef CLUSTER_HEALTH_H
#define CLUSTER_HEALTH_H

#include "cluster/internal.h"

/* An entry of the table of hosts. Only health.c writes it, except that other parts add the leader's
 * verdicts to the report (host_report_judge). A part that has to remember something of its own
 * about a host uses host_notes.h. */
struct host_seen {
    uint64_t id;
    unsigned slot;   /* below CLUSTER_HOSTS_MAX, and different for all entries of the table */
    uint64_t serial; /* no other entry has ever had it */
    struct host_report report; /* the last one; it holds a reference (host_report_keep) */
    /* When the last report came; 0: there was none since this host leads. */
    uint64_t report_ms;
    /* Silence counts from here or from report_ms, whichever is later (leading.h). */
    uint64_t first_ms;
    uint64_t raft_id;       /* in its record, when the leader last looked; 0: it has not yet */
    uint64_t rejoined_ms;   /* when the leader saw that change; 0: it has not */
    uint64_t back_ms;       /* when its reports came again after a silence; 0: there was none */
    unsigned returns;       /* from a silence, since it last reported for suspect_ms without one */
    uint64_t unsteady_ms;   /* when the first of these silences began */
    uint64_t unable_ms;     /* since when it reports that it cannot commit; 0: it can */
    uint64_t state_sent_ms; /* when the command that it is up or down was last submitted */
};

struct health *health_new(void);
void health_free(struct health *health);

/* Returns the entry of a host, and makes one if necessary. NULL: @id is 0, or the table is full. */
struct host_seen *health_seen(struct cluster *c, uint64_t id);
/* The entries, in no particular order. @index is below health_count. */
size_t health_count(struct cluster *c);
struct host_seen *health_at(struct cluster *c, size_t index);
void health_forget(struct cluster *c, uint64_t id); /* the host has left the cluster */
/* This host begins to lead, and judges only by the reports that it gets from now on. */
void health_forget_all(struct cluster *c);

/* Leader: the host has just sent the report that @s now holds. */
void health_heard(struct cluster *c, struct host_seen *s);
/* This host has made a report of its own, in which it says what it cannot do. */
void health_note_own(struct cluster *c, struct host_work cannot);
/* Leader: it has not run for a while, and that time does not count as the others' silence. */
void health_discount_pause(struct cluster *c);
void health_duty(struct cluster *c); /* leader: records hosts as up or down */

/* The last report of a host, or host_report_none. */
static inline const struct host_report *health_report(struct cluster *c, uint64_t id)
{
    const struct host_seen *s = health_seen(c, id);
    return s != NULL && s->report.json != NULL ? &s->report : &host_report_none;
}
/* What a host has last said that it cannot do. This host needs no leader to know that of itself. */
struct host_work health_cannot(struct cluster *c, uint64_t id);
/* Leader: the host will not finish its uploads and imports. It has left, has been down for longer
 * than a stall lasts, or has been unable to commit for down_ms. */
bool health_gone(struct cluster *c, const struct host *host);
/* Leader: its links keep going down, and have not been of use for down_ms. */
bool health_flaps(struct cluster *c, uint64_t id);
bool health_fresh(struct cluster *c, uint64_t id); /* reported within suspect_ms (self: always) */
bool health_stops(struct cluster *c, uint64_t id); /* said last that its process ends */
/* This host has been leading for too short a time to have heard from that host, which may be up, as
 * its record says. */
bool health_awaited(struct cluster *c, uint64_t id);
/* Leader: an image host that is recorded as up has fallen silent, but for so short a time that it
 * may only be stalled. It would still keep the virtual IP. */
bool health_has_stalled_host(struct cluster *c);
/* All hosts as placement sees them, from their records and reports. */
size_t health_places(struct cluster *c, const struct hosts *hosts,
                     struct placement_host out[CLUSTER_HOSTS_MAX]);
/* The same from the store. 0: they are unknown, because a cluster has at least one host. */
size_t health_hosts(struct cluster *c, struct placement_host out[CLUSTER_HOSTS_MAX]);

#endif
