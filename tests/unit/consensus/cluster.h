/* A cluster of whole consensus hosts in one thread: simulated clock, pools, disks and network, a
 * state machine in memory, and checkers that look all the time: one leader a term; one digest an
 * index; what was acknowledged stays, once, where it was; a linearizable read sees all that was
 * acknowledged before it began. */
#ifndef TEST_CONSENSUS_CLUSTER_H
#define TEST_CONSENSUS_CLUSTER_H

#include <stdlib.h>

#include "consensus/host.h"
#include "sim_fs.h"
#include "sim_loop.h"
#include "test.h"
#include "tessera/base/digest.h"
#include "tessera/base/log.h"
#include "tessera/base/map.h"
#include "tessera/consensus.h"

enum { HOSTS_MAX = 7, INDEX_MAX = 200000, TERM_MAX = 5000, REQUESTS_MAX = 20000 };

/* --- the state machine ------------------------------------------------------------------------ */

struct op {
    uint8_t id[COMMAND_ID_SIZE];
    uint64_t index;
    uint64_t sum; /* of the data */
};

struct tx { /* one applied entry */
    struct fsm_point point;
    unsigned ops; /* in all, with this one */
};

struct cluster;

struct store {
    struct fsm fsm;
    struct cluster *world;
    unsigned host;
    struct tx *txs;
    unsigned tx_count, tx_synced;
    struct op *ops;
    struct map by_id; /* id -> op number + 1 */
};

/* --- the world -------------------------------------------------------------------------------- */

struct host {
    struct cluster *world;
    unsigned n; /* 1 .. */
    uint64_t id;
    struct loop *loop;
    struct pool *log_pool, *apply_pool, *disk_pool;
    struct fs *fs;
    struct consensus_net net;
    struct consensus *c; /* NULL: down */
    struct store store;
    char address[32];
    int fatal;
    uint64_t led_term;
    unsigned incarnation;
};

enum request_state { REQUEST_FREE, REQUEST_WAITING, REQUEST_DONE, REQUEST_LOST };
struct request {
    struct consensus_submit submit;
    struct consensus_read read;
    struct cluster *world;
    struct host *host;
    bool is_read;
    enum request_state state;
    int status, code;
    uint64_t position; /* from the result */
    uint64_t floor;    /* read: what was acknowledged before */
    char data[40];
};

struct cluster {
    struct sim *sim;
    unsigned host_count;
    struct host hosts[HOSTS_MAX + 1]; /* from 1 */
    uint8_t (*digests)[FSM_DIGEST_SIZE];
    bool *digest_known;
    uint64_t leader_of[TERM_MAX];
    uint64_t acked_index;
    unsigned acked, sent, ended;
    struct request *requests;
    unsigned request_count;
    /* network */
    unsigned loss_percent, duplicate_percent;
    uint64_t delay_min_us, delay_max_us;
    bool cut[HOSTS_MAX + 1][HOSTS_MAX + 1]; /* from, to */
    uint64_t arrives[HOSTS_MAX + 1][HOSTS_MAX + 1];
    uint64_t bytes_per_s;                           /* of each connection; 0: no limit */
    uint64_t free_us[HOSTS_MAX + 1][HOSTS_MAX + 1]; /* what was sent before has left by then */
    uint64_t queued_most;
    bool (*drop)(struct cluster *w, struct host *from, struct host *to, const struct message *m);
    /* True: a bit of it flips on the way. */
    bool (*bend)(struct cluster *w, struct host *from, struct host *to, const struct message *m);
    /* options of hosts that start */
    uint64_t snapshot_entries, snapshot_trailing, window_bytes;
    size_t ballast;   /* bytes of the state besides the operations */
    bool stores_lose; /* also what was synced */
    /* change */
    bool change_done;
    int change_status;
    /* what happened, so that a quiet run does not pass for a good one */
    unsigned crashes, cuts, changes, exports, installs, leaders;
};

struct host *host_by_id(struct cluster *w, uint64_t id);
uint64_t sum_of(const char *data, size_t size);

/* --- state machine: implementation ------------------------------------------------------------ */

struct store *store_of(struct fsm *fsm);
unsigned store_ops(const struct store *s);
struct fsm_point store_point(const struct store *s);
void store_index(struct store *s);
int store_apply(struct fsm *fsm, struct fsm_entry *entries, unsigned n);
int store_get_point(struct fsm *fsm, struct fsm_point *out);
int store_sync(struct fsm *fsm);

struct fsm_export {
    char *data;
    size_t size, at;
};

int store_export_open(struct fsm *fsm, struct fsm_export **out, struct fsm_point *at);
long store_export_read(struct fsm_export *e, void *data, size_t size);
void store_export_close(struct fsm_export *e);
int store_import(struct fsm *fsm, struct fs *fs, const char *path, struct fsm_point *out);

extern const struct fsm_ops store_fsm_ops;

/* A power cut takes any number of the newest unsynced transactions. */
void store_power_cut(struct store *s);
void store_wipe(struct store *s);

/* --- network ---------------------------------------------------------------------------------- */

void net_break(struct cluster *w, unsigned a, unsigned b);

/* Both ways. */
void net_cut(struct cluster *w, unsigned a, unsigned b, bool cut);
void net_isolate(struct cluster *w, unsigned n, bool cut);
void net_heal(struct cluster *w);

/* --- hosts ------------------------------------------------------------------------------------ */

void host_on_leader(void *arg, uint64_t term);
void host_on_lost(void *arg);
int host_open(struct cluster *w, unsigned n, struct err *err);
void host_start(struct cluster *w, unsigned n);
void host_crash(struct cluster *w, unsigned n, enum sim_fs_crash_mode mode);
struct consensus_status status_of(struct host *h);
struct host *cluster_leader(struct cluster *w);

/* Step until @cond or @ms passed; returns whether it came. */
bool cluster_wait(struct cluster *w, bool (*cond)(struct cluster *w), uint64_t ms);
bool has_leader(struct cluster *w);
bool all_ended(struct cluster *w);

/* All hosts that are up have applied the same, and nothing is behind. */
bool all_equal(struct cluster *w);
void on_change(void *arg, int status);
bool change_ended(struct cluster *w);
struct cluster *cluster_new(uint64_t seed, unsigned hosts);
bool cluster_add(struct cluster *w, unsigned n);
bool cluster_promote(struct cluster *w, unsigned n);
bool cluster_remove(struct cluster *w, unsigned n);

/* Hosts 1 .. n as voters. */
void cluster_form(struct cluster *w, unsigned n);
void cluster_free(struct cluster *w);

/* --- requests --------------------------------------------------------------------------------- */

void on_submit(struct consensus_submit *req, int status, int code, const char *result,
               size_t result_size);
struct request *request_new(struct cluster *w, unsigned n);
struct request *submit_as(struct cluster *w, unsigned n, uint64_t number, const char *text,
                          uint64_t timeout_ms);
struct request *submit(struct cluster *w, unsigned n);
void on_read(struct consensus_read *req, int status);
struct request *read_at(struct cluster *w, unsigned n);

/* Everything acknowledged is on every host that is up and a member, where it was acknowledged. */
void check_acked(struct cluster *w);
void no_log(void *arg, enum log_level level, const char *line);

#endif
