/* A visit is one request of a stock client, which is not repeated and has no place in a history. It
 * only shows whether the cluster serves. Unlike the clients of client.c, it gets what the API
 * allows without a quorum, and it may use the virtual IP. */
#ifndef TESSERA_TESTS_SIM_VISITS_H
#define TESSERA_TESTS_SIM_VISITS_H

#include "world.h"

enum visit_kind {
    VISIT_LOGIN,    /* and a list of images with that token */
    VISIT_DOWNLOAD, /* of a private image */
    VISIT_UPLOAD,   /* of new data into a new image */
    VISIT_CHANGE,   /* only creates an image */
};
enum visit_state { VISIT_OPEN, VISIT_SERVED, VISIT_FAILED };
enum { VISIT_PATIENCE_MS = 20000 };

/* It is never freed, because a host may answer at any time. */
struct visit {
    enum visit_kind kind;
    enum visit_state state;
    char image[UUID_TEXT + 1];
    char why[ERR_MSG_SIZE]; /* it has failed */
    uint64_t began_ms, ended_ms;
    bool slow; /* a transfer of many chunks that lasts for 100 s, or until this is cleared */

    /* private */
    struct list node; /* in world.visits, until it has ended and its host is done with it */
    struct sim_host *h;
    unsigned life;
    bool at_address, answered, waits;
    bool is_snapshot;
    unsigned server; /* of a snapshot; it also gives the project */
    uint32_t content;
    size_t at, unread;
    uint64_t moved_ms;
    struct meta_barrier barrier;
    struct image_upload *upload;
    struct image_download *download;
};

/* @h NULL: at the virtual IP. @image: for a download. */
struct visit *visit_start(struct world *w, struct sim_host *h, enum visit_kind kind,
                          const char *image);
struct visit *visit_start_slowly(struct world *w, enum visit_kind kind, const char *image);
struct visit *visit_start_snapshot(struct sim_host *h, unsigned server, uint32_t content);
/* Runs the world until the visit has ended, and returns whether it was served. */
bool visit_await(struct world *w, struct visit *v);

#endif
