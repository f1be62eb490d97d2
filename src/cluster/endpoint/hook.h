/* Runs the operator's program when this host becomes the admin endpoint, and when it no longer is
 * (docs/endpoint.md). It runs one call at a time, and repeats a failed one for as long as its
 * message is still true. Thread: the control loop. The program runs on a pool's thread. */
#ifndef CLUSTER_ENDPOINT_HOOK_H
#define CLUSTER_ENDPOINT_HOOK_H

#include <stdatomic.h>

#include "tessera/base/err.h"
#include "tessera/cluster/endpoint.h"
#include "tessera/sys/process.h"

enum { HOOK_TEXT = 400, HOOK_VARIABLES = 7 };

struct hook {
    const struct endpoint_options *o;
    void (*ended)(void *arg); /* called when a call has ended */
    void *arg;
    struct work work;
    struct timer again;
    bool busy, closing;
    bool outdated; /* the address has changed since the last call began */
    bool wanted_on, applied_on, calling_on;
    uint64_t wanted_epoch, applied_epoch, calling_epoch;
    atomic_uint_fast64_t end_ms; /* when the program will be ended */
    char variables[HOOK_VARIABLES][HOOK_TEXT];
    int status;
    struct err err; /* of the last call; status 0: it succeeded */
};

/* Blocking. Runs any program of the operator, with the network and without limits but the time.
 * @p sets the time limit and the program's input. */
int hook_run(const char *program, struct process_options p, struct err *err);

void hook_init(struct hook *h, const struct endpoint_options *o, void (*ended)(void *arg),
               void *arg);
/* This host has the role under @epoch, or has lost it. */
void hook_tell(struct hook *h, bool on, uint64_t epoch);
/* The address has changed, so a `take` for the old one does not count. */
void hook_outdate(struct hook *h);
/* After this, only a call that is already due begins. Returns true if none runs. */
bool hook_close(struct hook *h);

#endif
