/* The services on one host of a simulated cluster: real store, real chunk services and writers, and
 * a consensus that is played here: an entry is applied at once, and the answer may be lost. */
#ifndef TEST_IMAGE_WORLD_H
#define TEST_IMAGE_WORLD_H

#include "../replica/cluster.h"
#include "heap.h"

#include <stdlib.h>

#include "tessera/base/metric.h"
#include "tessera/image.h"

/* --- consensus, played ---------------------------------------------------------------------- */

struct consensus {
    struct meta *meta;
    struct loop *loop;
    struct kv *kv;
    uint64_t index;
    const char *match; /* commands with this text ... */
    int lose, refuse;  /* ... so many are done but answered TSR_ETIMEOUT; so many not even done */
    int full;          /* so many more are refused afterwards, because the log has no room */
    int fills;         /* so many are done, but the log fills up before this host learns that */
    unsigned submits;
    size_t bytes; /* of all commands */
};
extern struct consensus fake;

bool counted(int *left);

/* --- the world ------------------------------------------------------------------------------ */

struct world {
    struct cluster c;
    struct meta *meta;
    struct cluster_load *load;
    struct image_limits limits;
    struct image_ctx ctx;
    struct caller owner, other, admin;
    bool disturbed; /* what hosts did not hear stays reserved until its time is over */
};

struct caller world_caller(const char *project, unsigned roles);

struct answer {
    bool done;
    int status;
    json_t *result;
    struct err err;
};

void answer_cb(void *arg, int status, json_t *result, const struct err *err);
int world_wait(struct world *w, struct answer *a);
void world_hosts(struct world *w, unsigned up);
void world_submit(struct world *w, const char *text);

/* Threads are so fast that a work is over before its submit returns (virtual.fast), in worlds that
 * are opened from now on. */
extern bool world_fast;

int world_fast_begin(void **state);
int world_fast_end(void **state);

/* A test that opens a world, which then has such threads. */
#define with_fast_threads(f) cmocka_unit_test_setup_teardown(f, world_fast_begin, world_fast_end)

void world_open(struct world *w);

/* What was sent has become data of an image, or can be deleted. */
void world_reserves_nothing(struct world *w);
void world_close(struct world *w);

/* A new image of the owner; its id lives in the world's answer. */
void world_create(struct world *w, const char *body_text, char id[40]);

/* The record now; new reference, NULL: none. */
json_t *world_record(struct world *w, const char *id);
void world_is(struct world *w, const char *id, const char *status);

#endif
