/* tesserad --recover: the operator's last resort when so many voters are lost for good that there
 * will never be a majority again.
 *
 * Without an index it prints how far this host's log goes and who voted, and changes nothing that
 * matters. With the index that it printed, it begins a new generation in which this host is the
 * only voter (host/fork.c). From then on the cluster knows what this log contains. Changes that
 * only the lost hosts had are gone, but the data of their images stays on the disks. The other
 * hosts stay recorded, and rejoin by themselves unless they have such changes (host/meet.c). The
 * host must not run meanwhile. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "daemon/env.h"
#include "daemon/forming/form.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/base/raft_id.h"
#include "tessera/sys/owner.h"

static int refuse(int code, const char *reason)
{
    (void)fprintf(stderr, "tesserad: %s\n", reason);
    return code;
}

static void tell(struct daemon *d, const struct consensus_status *st, uint64_t term)
{
    (void)printf("host %s: its log ends in term %" PRIu64 " at index %" PRIu64
                 "\nvoters (by host id):",
                 d->host.files.me.name, term, st->last_index);
    for (unsigned i = 0; i < st->member_count; i++) {
        if (st->members[i].role == CONSENSUS_VOTER) {
            (void)printf(" %" PRIu64 "%s", raft_id_host(st->members[i].id),
                         st->members[i].id == st->self ? " (this host)" : "");
        }
    }
    (void)printf("\n");
}

/* As after a power cut, before the clock is synchronized. */
static bool clock_went_back(const struct local_host *h)
{
    json_auto_t *file = host_files_read_json(h->env.fs, h->cfg->data_dir, "hosts.json");
    return loop_wall_us(h->env.control) / 1000000 < json_int(file, "agreed_s", 0);
}

static int decide(struct daemon *d, const struct consensus_status *st, const char *index)
{
    char *end = NULL;
    tell(d, st, consensus_last_term(d->host.consensus));
    if (index == NULL) {
        (void)printf(
            "Take the host with the highest term, and among those the highest index. To make"
            " this one the only voter: --recover %" PRIu64 "\n",
            st->last_index);
        return 0;
    }
    if (strtoull(index, &end, 10) != st->last_index || *end != '\0' || *index == '\0') {
        return refuse(EXIT_CONFIG,
                      "that is not the index at which the log ends: nothing was changed");
    }
    struct generation next = {.index = st->last_index,
                              .term = consensus_last_term(d->host.consensus),
                              .undated = clock_went_back(&d->host)};
    int rv = form_fork(d, &d->host.files, next);
    if (rv != 0) {
        (void)fprintf(stderr, "tesserad: not recovered: %s\n", err_text(rv));
        return exit_code_of(rv);
    }
    (void)printf("host %s is the only voter now; start it\n"
                 "The hosts keep the data of images that this log lacks: see `tessera orphans`.\n",
                 d->host.files.me.name);
    return 0;
}

int recover_run(struct daemon *d, const char *index)
{
    struct err err = {0};
    if (owner_become(d->cfg.data_dir, &err) != 0) {
        return refuse(EXIT_CONFIG, err.msg);
    }
    int rv = data_dir_hold(d);
    if (rv != 0) {
        return refuse(rv, "nothing was changed; if this host runs, stop it first");
    }
    if (env_open(d) != 0) {
        return refuse(EXIT_RESOURCES, "out of memory");
    }
    rv = host_files_load(d->cfg.data_dir, &d->host.files, &err);
    if (rv == TSR_ENOENT) {
        return refuse(EXIT_CONFIG, "this host is in no cluster");
    }
    if (rv == 0 && d->host.files.forking) {
        (void)printf("host %s is the only voter already; start it\n", d->host.files.me.name);
        return 0;
    }
    if (rv == 0 && (d->host.files.discard || damage_load(&d->host) == 0)) {
        rv = err_set(&err, TSR_ECORRUPT, "%s",
                     d->host.damage.follows
                         ? "this host is rejoining a recovered cluster: take a host of that one"
                         : "damage was noted here: take another host");
    }
    if (rv == 0) {
        rv = local_host_open_facts(&d->host, &err);
    }
    if (rv != 0) {
        return refuse(exit_code_of(rv), err.msg[0] != '\0' ? err.msg : err_text(rv));
    }
    struct consensus_status *st = tsr_need(malloc(sizeof(*st)));
    consensus_status(d->host.consensus, st);
    int code = decide(d, st, index);
    free(st);
    (void)fflush(stdout);
    /* the half-open parts end with the process, and everything that matters is on disk */
    log_exit(code);
}
