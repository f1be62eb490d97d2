/* What lease.c needs of the virtual IP. All functions accept NULL, which is like an endpoint that
 * has neither an address nor a hook. */
#ifndef CLUSTER_ENDPOINT_ENDPOINT_H
#define CLUSTER_ENDPOINT_ENDPOINT_H

#include "tessera/base/json.h"
#include "tessera/cluster/endpoint.h"
#include "tessera/meta.h"

struct cluster;
struct cluster_op;
struct config_list;
struct holding_facts;
struct host;
struct hosts;

/* lease_move.c: the host that a move with the arguments of @op would choose. 0: @op has failed. */
uint64_t lease_move_target(struct cluster_op *op, uint64_t holder);
/* The same file: whether an operator's move is to a host that last said it cannot take the virtual
 * IP. */
bool lease_target_unfit(const struct cluster_op *op, const struct hosts *hosts);

/* follow.c: the virtual IP follows the host's situation. It runs before each renewal. */
void endpoint_follow(struct cluster *c);

/* Where the virtual IP is, as far as this host can tell. */
enum address_state {
    ADDRESS_NONE,     /* virtual_ip is not set */
    ADDRESS_HELD,     /* by this host */
    ADDRESS_BORROWED, /* by this host */
    ADDRESS_ELSEWHERE,
    ADDRESS_UNKNOWN,  /* this host cannot ask its neighbours, or does not reach the holder */
    ADDRESS_UNSTEADY, /* the holder keeps losing it, because its renewals are late */
    ADDRESS_GONE,
};

/* The state of follow.c. */
struct endpoint_record {
    struct meta *meta; /* NULL: it has not begun */
    struct meta_watch watch;
    uint64_t changed_ms;
    uint64_t missing_ms; /* since when this host has the role without the address; 0: it has not */
    struct timer again;
    struct cluster *c;
};
struct endpoint_record *endpoint_record(struct endpoint *e);

/* Whether there is an address or a hook. */
bool endpoint_in_use(const struct endpoint *e);
/* The options that are in force, for other work on the network of the address. NULL without a
 * virtual IP, or if this host does not have that network. */
const struct endpoint_options *endpoint_network(const struct endpoint *e);
/* The address has only just changed, so other hosts' reports may not know of it. */
bool endpoint_is_new(const struct endpoint *e);
/* From now on @changed is called whenever this host becomes able or unable to take the address. */
void endpoint_start(struct endpoint *e, void (*changed)(void *arg), void *arg);
/* The lease was renewed by a call that was sent at @sent_ms. @handed_over: the previous holder gave
 * the role back. */
void endpoint_renewed(struct endpoint *e, uint64_t epoch, uint64_t sent_ms, bool handed_over);
void endpoint_lost(struct endpoint *e); /* the lease; it may return */
void endpoint_consider(struct endpoint *e, const struct holding_facts *facts); /* not for NULL */
/* Whether a transfer has been running at this host's virtual IP for at least @age_ms. */
bool endpoint_has_transfers(const struct endpoint *e, uint64_t age_ms);
/* Whether clients may have connections to the virtual IP here. Those outlast a gap in it. */
bool endpoint_has_connections(const struct endpoint *e);
/* What this host's own interface and its last question to the neighbours show. */
enum address_state endpoint_seen(const struct endpoint *e);
/* For how long the address has been gone because the holder was too late to set it again, or 0. */
uint64_t endpoint_expired_ms(const struct endpoint *e);
/* Gives up @epoch for good. @cb runs when this host no longer has the address, which may be inside
 * this call. */
void endpoint_release(struct endpoint *e, uint64_t epoch, void (*cb)(void *arg), void *arg);
/* Asks the neighbours for the virtual IP, or else for those of @new_ips that are not the virtual IP
 * yet. @cb gets 0 only if this host has asked in vain, or has nothing to ask. With TSR_EEXIST, @err
 * names the address and the machine that has it. @cb may run inside this call. */
typedef void (*endpoint_probe_cb)(void *arg, int status, const struct err *err);
void endpoint_probe(struct endpoint *e, const struct config_list *new_ips, endpoint_probe_cb cb,
                    void *arg);

/* Another host's report has arrived, directly or through the leader. */
void endpoint_heard(struct endpoint *e, uint64_t host, const json_t *report);

/* report.c: {unfit, missing, unsteady, borrowed, transfers, text, hook, clients}, for the host's
 * report to the leader. The texts say what is wrong. */
json_t *endpoint_trouble(const struct endpoint *e); /* NULL without a virtual IP */
void endpoint_report(struct cluster *c, json_t *report);
/* Like endpoint_seen, but with a quorum it also uses the holder's report. */
enum address_state endpoint_address(struct cluster *c);
/* Corrects the address in the endpoint's @record, which is that of the time of the grant. @holder
 * may be NULL. */
void endpoint_put_address(struct cluster *c, json_t *record, const struct host *holder);
/* It still has the borrowed address for its transfers, and waits for the role. */
bool endpoint_borrowed_by(struct cluster *c, uint64_t host);
/* For the leader: clients would not find @host at the virtual IP. */
bool endpoint_unfit(struct cluster *c, uint64_t host);
/* It was told to stop, and waits for its transfers at the virtual IP. */
bool endpoint_stops_soon(struct cluster *c, uint64_t host);
void endpoint_warnings(struct cluster *c, json_t *list, const struct hosts *hosts);

#endif
