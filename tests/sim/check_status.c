/* The status agrees with what clients get: after a yes their requests work, and after a no they do
 * not. A partly allows both. The status may lag behind a fault, so only a disagreement that lasts
 * is a violation. */
#include <stdio.h>
#include <string.h>

#include "copies.h"
#include "owed.h"
#include "tessera/base/str.h"
#include "visits.h"

enum { LAG_MS = 30000, AGAIN_MS = 1000, DOWNLOADS = 3, WHY = 2 * ERR_MSG_SIZE + 100 };

/* What one host says, and what its clients get. */
struct sample {
    struct sim_host *h;
    json_t *service;
    bool reached;
    struct visit *visits[2 + DOWNLOADS];
    size_t count;
};

/* The newest images, which have the fewest replicas. */
static void start_downloads(struct sample *s, struct sim_host *at, json_t *images)
{
    for (unsigned k = 0; k < DOWNLOADS; k++) {
        json_t *image, *newest = NULL;
        size_t i;
        json_array_foreach(images, i, image)
        {
            bool fits = strcmp(json_str_or(image, "status", ""), "active") == 0 &&
                        !copies_written_off(s->h->w, record_content(image));
            for (size_t v = 0; fits && v < s->count; v++) {
                fits = strcmp(s->visits[v]->image, record_id(image)) != 0;
            }
            if (fits && json_int(image, "created_at", 0) >= json_int(newest, "created_at", 0)) {
                newest = image;
            }
        }
        if (newest != NULL) {
            s->visits[s->count++] = visit_start(s->h->w, at, VISIT_DOWNLOAD, record_id(newest));
        }
    }
}

static void sample_begin(struct sample *s, struct sim_host *h)
{
    struct world *w = h->w;
    struct sim_host *at = address_in_use(w) ? NULL : h;
    json_auto_t *images = records_images(h), *status = operator_ask(h, "status", NULL);
    *s = (struct sample){.h = h, .service = json_incref(json_obj(status, "service"))};
    s->reached = !address_in_use(w) || address_reached(w) != NULL;
    s->visits[s->count++] = visit_start(w, at, VISIT_LOGIN, NULL);
    s->visits[s->count++] = visit_start(w, at, VISIT_UPLOAD, NULL);
    start_downloads(s, at, images);
}

/* @failure NULL: it has worked. */
static bool agrees(const struct sample *s, const char *action, const char *failure, char *why)
{
    const json_t *said = json_obj(s->service, action);
    const char *answer = json_str_or(said, "answer", "nothing");
    if (strcmp(answer, "partly") == 0 || strcmp(answer, failure == NULL ? "yes" : "no") == 0) {
        return true;
    }
    (void)snprintf(why, WHY, "host %u says %s for %s (%s), and a client gets: %s", s->h->n, answer,
                   action, json_str_or(said, "reason", ""), failure != NULL ? failure : "service");
    return false;
}

/* The status counts only replicas, but a download also finds a dropped one in its host's trash. */
static bool came_from_trash(const struct visit *v)
{
    const struct blob *manifest = content_blobs(v->content)[0];
    bool somewhere = false;
    each_disk(d, v->h)
    {
        somewhere = somewhere || owed_disk_has(d, manifest);
    }
    return somewhere && !copy_exists(v->h, manifest);
}

/* *served: all requests have worked. */
static bool sample_end(struct sample *s, bool *served, char *why)
{
    static const char *const actions[] = {"login", "download", "upload"};
    bool all = agrees(s, "address", s->reached ? NULL : "no connection", why);
    for (size_t i = 0; i < s->count; i++) {
        const struct visit *v = s->visits[i];
        bool worked = visit_await(s->h->w, s->visits[i]);
        bool right = agrees(s, actions[v->kind], worked ? NULL : v->why, why) ||
                     world_excuse(s->h->w, EXCUSE_from_trash,
                                  worked && v->kind == VISIT_DOWNLOAD && came_from_trash(v));
        all = all && right;
        *served = *served && worked;
    }
    json_decref(s->service);
    return all;
}

/* Without a virtual IP, clients use every host. With one, the operator asks the host that has it,
 * or else the best informed one. */
static bool is_asked(struct sim_host *h)
{
    struct world *w = h->w;
    struct sim_host *best = NULL;
    if (!address_in_use(w)) {
        return host_runs(h) && !h->witness;
    }
    for (struct sim_host *one = w->hosts + w->host_count; one > w->hosts; one--) {
        bool better = best == NULL || address_here(one) > address_here(best) ||
                      (address_here(one) == address_here(best) && best != host_leader(w));
        best = host_runs(one) && better ? one : best;
    }
    return h == best;
}

static bool sample_all(struct world *w, bool *served, char *why)
{
    struct sample samples[SIM_HOSTS_MAX];
    size_t count = 0;
    bool all = true;
    *served = true;
    for (unsigned n = 1; n <= w->host_count; n++) {
        if (is_asked(&w->hosts[n])) {
            sample_begin(&samples[count++], &w->hosts[n]);
        }
    }
    (void)str_copy(why, WHY, "no host runs");
    for (size_t i = 0; i < count; i++) {
        all = sample_end(&samples[i], served, why) && all;
    }
    return all && count > 0;
}

bool check_status_agrees(struct world *w)
{
    char why[WHY];
    bool served = false;
    for (uint64_t end_ms = world_ms(w) + LAG_MS; !sample_all(w, &served, why);) {
        if (world_ms(w) >= end_ms) {
            world_fail(w, "the status disagrees with clients: %s", why);
        }
        world_for(w, AGAIN_MS);
    }
    return served;
}
