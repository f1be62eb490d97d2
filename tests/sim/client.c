/* Clients. Each does one operation after another on some host, as the HTTP face would: a barrier,
 * then the service's call. What it saw goes into the history of the image.
 *
 * `create` and `put` carry an idempotency id and are sent again, to any host, until they are
 * decided: they must happen once. Of the others an unclear answer (time-out, host died) is recorded
 * as "may still happen, at any time". A try that was made on a host that died is left behind with
 * its memory. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"
#include "owed.h"
#include "tessera/base/id.h"

enum {
    EVENTS_PER_IMAGE = 110,
    OPEN_PER_IMAGE = 6,
    TRIES_MAX = 60,
    RETRY_MS = 150,
    LATE_US = 2500000,
    DELETED_MS = 3000,
    THINK_US = 40000,
    REST_US = 800000, /* between two long operations */
};

const char *const sim_op_names[OP_COUNT] = {
#define X(name, weight) #name,
    SIM_OPS(X)
#undef X
};

static const unsigned weights[OP_COUNT] = {
#define X(name, weight) [OP_##name] = weight,
    SIM_OPS(X)
#undef X
};

static const struct caller admin = {
    .scope = SCOPE_PROJECT,
    .roles = ROLE_ADMIN | ROLE_MEMBER | ROLE_READER,
    .user_id = "u1",
    .user_name = "sim",
    .project_id = "p0",
    .project_name = "sim",
};

const struct caller *sim_caller(void)
{
    return &admin;
}

const struct caller *sim_owner(const struct world *w, unsigned image)
{
    static struct caller owners[SIM_OWNERS_MAX];
    unsigned n = image % w->owners;
    owners[n] = admin;
    (void)snprintf(owners[n].project_id, sizeof(owners[n].project_id), "p%u", n);
    return &owners[n];
}

const struct caller *client_caller(const struct client *c)
{
    return sim_owner(c->w, c->image);
}

bool clients_is_night(const struct world *w, unsigned image)
{
    return w->sharing && image % 3 != 0;
}

uint32_t clients_stored(const struct world *w, unsigned image)
{
    return w->images[image].mapped != 0 ? w->images[image].mapped : w->images[image].content;
}

static void begin(void *arg);
static void try_now(void *arg);

/* --- the end of an operation ---------------------------------------------------------------- */

static void think(struct client *c)
{
    bool rests = c->habit != HABIT_NONE && c->op != OP_create;
    uint64_t us = c->unsure && !rests ? 0 : world_below(c->w, rests ? REST_US : THINK_US);
    sim_after(c->w->sim, 0, 500 + us, begin, NULL, c);
}

void client_end(struct client *c, const char *how)
{
    struct world *w = c->w;
    world_note(w, "client %u %s image %u: %s", c->n, sim_op_names[c->op], c->image, how);
    w->ops_done++;
    w->ops_all[c->op]++;
    w->busy--;
    c->busy = false;
    c->run = NULL;
    think(c);
}

void client_record(struct client *c, struct sim_event *e, int outcome)
{
    e->op = c->op == OP_pieces ? OP_upload : c->op == OP_slow_read ? OP_download : c->op;
    e->invoked = c->invoked;
    e->outcome = outcome;
    e->returned = outcome == OUTCOME_MAYBE ? UINT64_MAX : c->w->order++;
    history_record(c->w, c->image, e);
    owed_told(c->w, c->run != NULL ? c->run->h : NULL, c->image, e, c->began_ms);
}

static bool stores(enum sim_op op)
{
    return op == OP_upload || op == OP_stage || op == OP_pieces;
}

static struct sim_event event_of(const struct client *c)
{
    struct sim_event e = {.value = (uint32_t)c->value};
    if (stores(c->op)) {
        e.value = c->content;
    }
    return e;
}

static bool retried(enum sim_op op)
{
    return op == OP_create || op == OP_put;
}

static bool changes(enum sim_op op)
{
    return op != OP_show && op != OP_download && op != OP_slow_read && op != OP_list &&
           op != OP_abandon;
}

/* What was stored last, and what was deleted last: somebody may upload it once more. */
static void remember_content(struct client *c)
{
    struct sim_image *image = &c->w->images[c->image];
    if (stores(c->op)) {
        image->content = c->content;
    } else if (c->op == OP_delete && image->content != 0) {
        c->w->deleted_content = image->content;
        c->w->deleted_ms = world_ms(c->w);
    }
}

void client_decided(struct client *c, int outcome)
{
    static const char *const names[] = {"ok", "absent", "exists", "maybe", "missing", "dropped"};
    struct sim_event e = event_of(c);
    if (outcome == OUTCOME_OK) {
        c->status = 0;
        c->w->ops_ok[c->op]++;
        remember_content(c);
    }
    c->unsure = outcome == OUTCOME_MAYBE;
    if (c->unsure && c->op == OP_import) {
        client_import_unsure(c);
    }
    client_record(c, &e, outcome);
    client_end(c, names[outcome]);
}

void client_again(struct client *c, uint64_t us)
{
    c->run = NULL;
    sim_after(c->w->sim, 0, us, try_now, NULL, c);
}

/* Nobody knows whether it happened. */
void client_unclear(struct client *c)
{
    if (!changes(c->op)) {
        c->unsure = true;
        client_end(c, "no answer");
        return;
    }
    /* How an accepted import or an upload in pieces ends can be looked up. */
    bool waits = c->task[0] != '\0' || c->op == OP_pieces;
    if ((retried(c->op) || waits) && c->tries < TRIES_MAX * (waits ? 8 : 1)) {
        bool late = world_below(c->w, 4) == 0; /* others may have changed much meanwhile */
        client_again(c, RETRY_MS * 1000 + world_below(c->w, late ? LATE_US : 100000));
        return;
    }
    client_decided(c, OUTCOME_MAYBE);
}

void client_refused(struct client *c, int status)
{
    if (status == TSR_ENOENT &&
        (c->op == OP_tag_remove || c->op == OP_member_remove || c->op == OP_member_status)) {
        client_decided(c, OUTCOME_MISSING);
    } else if (status == TSR_ENOENT) {
        client_decided(c, OUTCOME_ABSENT);
    } else if (status == TSR_EEXIST) {
        client_decided(c, OUTCOME_EXISTS);
    } else if (err_may_retry(status) && status != TSR_EVERSION) {
        client_unclear(c);
    } else {
        owed_refused(c->w, c->image, c->op);
        client_end(c, err_name(status));
    }
}

void clients_host_crashed(struct world *w, struct sim_host *h)
{
    for (unsigned i = 0; i < w->client_count; i++) {
        struct client *c = w->clients[i];
        if (c->run != NULL && c->run->h == h) {
            c->run->ended = true;
            client_unclear(c);
        }
    }
}

/* Whether this try still counts; it ends now. */
bool run_end(struct run *r)
{
    if (r->ended) {
        return false;
    }
    r->ended = true;
    return true;
}

const char *client_image(const struct client *c)
{
    return c->w->images[c->image].id;
}

/* --- one operation -------------------------------------------------------------------------- */

static void look(struct run *r)
{
    struct client *c = r->c;
    struct meta_view *view = NULL;
    int rv = meta_view_open(r->h->meta, &view);
    if (rv != 0) {
        if (!run_end(r)) {
            return;
        }
        if (c->op == OP_import) { /* it was accepted: how it ended is asked again */
            client_unclear(c);
        } else {
            client_end(c, err_name(rv));
        }
        return;
    }
    if (c->op == OP_show) {
        client_show(r, view);
    } else if (c->op == OP_list) {
        client_list(r, view);
    } else if (c->op == OP_import) {
        client_import_look(r, view);
    } else {
        client_download(r, view);
    }
    meta_view_close(view);
}

static void go(struct run *r)
{
    switch (r->c->op) {
    case OP_upload:
    case OP_abandon:
    case OP_stage:
        client_upload(r);
        return;
    case OP_import:
        if (r->c->task[0] == '\0') {
            client_import(r);
            return;
        }
        look(r);
        return;
    case OP_pieces:
        client_pieces_step(r);
        return;
    case OP_show:
    case OP_list:
    case OP_download:
    case OP_slow_read:
        look(r);
        return;
    default:
        client_change(r);
        return;
    }
}

static void barrier_done(struct meta_barrier *req, int status)
{
    struct run *r = req->arg;
    if (r->ended) {
        return;
    }
    if (status == 0) {
        go(r);
        return;
    }
    if (run_end(r)) { /* nothing was sent */
        struct client *c = r->c;
        if (c->tries > 1 || retried(c->op) || c->task[0] != '\0') {
            client_unclear(c);
        } else {
            client_end(c, err_name(status));
        }
    }
}

static void try_now(void *arg)
{
    struct client *c = arg;
    struct sim_host *h = &c->w->hosts[1 + world_below(c->w, c->w->host_count)];
    if (c->through != NULL) { /* the host is paused while the image is created */
        h = c->op == OP_upload ? c->through : host_any(c->w);
    }
    if (h == NULL || !h->up) { /* a paused one takes the request and answers when it goes on */
        h = host_any(c->w);
    }
    c->tries++;
    if (h == NULL) {
        client_unclear(c);
        return;
    }
    struct run *r = calloc(1, sizeof(*r));
    tsr_assert(r != NULL);
    r->c = c;
    r->h = h;
    r->life = h->life;
    c->run = r;
    r->barrier = (struct meta_barrier){.loop = h->worker, .cb = barrier_done, .arg = r};
    meta_barrier(h->meta, &r->barrier);
}

static enum sim_op pick_op(struct world *w)
{
    unsigned sum = 0;
    for (unsigned i = 0; i < OP_COUNT; i++) {
        sum += w->op_weights[i];
    }
    unsigned at = (unsigned)world_below(w, sum);
    for (unsigned i = 0; i < OP_COUNT; i++) {
        if (at < w->op_weights[i]) {
            return (enum sim_op)i;
        }
        at -= w->op_weights[i];
    }
    return OP_show;
}

static bool pick_image(struct client *c)
{
    struct world *w = c->w;
    for (unsigned i = 0; i < 20 && w->image_count > 0; i++) {
        unsigned newest = w->image_count < 12 ? w->image_count : 12;
        unsigned at = w->image_count - 1 - (unsigned)world_below(w, newest);
        struct sim_image *image = &w->images[at];
        if (!image->retired && (image->count > EVENTS_PER_IMAGE || image->open > OPEN_PER_IMAGE)) {
            image->retired = true;
        }
        if (!image->retired) {
            c->image = at;
            return true;
        }
    }
    return false;
}

static void new_image(struct client *c)
{
    struct world *w = c->w;
    uint8_t random[16];
    tsr_assert(w->image_count < SIM_IMAGES_MAX);
    for (size_t i = 0; i < sizeof(random); i++) {
        random[i] = (uint8_t)world_below(w, 256);
    }
    c->op = OP_create;
    c->image = w->image_count++;
    uuid_format(random, w->images[c->image].id);
}

static uint64_t new_value(struct client *c)
{
    struct world *w = c->w;
    switch (c->op) {
    case OP_tag_add:
    case OP_tag_remove:
        return world_below(w, SIM_TAGS);
    case OP_member_add:
    case OP_member_remove:
        return world_below(w, SIM_PROJECTS);
    case OP_member_status: /* accepted or not */
        return world_below(w, SIM_PROJECTS) + world_below(w, 2) * SIM_ACCEPTED;
    case OP_visibility:
        return world_below(w, 3) == 0 ? 1 + world_below(w, SIM_VISIBILITIES - 1) : 0;
    default:
        return ++w->next_value;
    }
}

/* Often what was deleted a moment ago, whole or in part, while hosts still remove its chunks. And
 * sometimes what another image has, so that both share their replicas. */
static uint32_t new_content(struct world *w)
{
    unsigned among = w->originals != 0 ? w->originals : w->image_count;
    uint32_t old = w->deleted_content, twin = w->images[world_below(w, among)].content;
    if (twin != 0 && w->originals != 0) {
        return twin;
    }
    if (twin != 0 && world_below(w, 3) == 0) {
        return world_below(w, 4) != 0 ? twin : content_like(w, twin);
    }
    if (old == 0 || world_ms(w) - w->deleted_ms > DELETED_MS || world_below(w, 2) == 0) {
        return content_new(w);
    }
    return world_below(w, 2) == 0 ? old : content_like(w, old);
}

/* One snapshot in twelve shares nothing with the last, as if the tenant had rebuilt the server. */
static uint32_t next_night(struct world *w, unsigned image)
{
    uint32_t *last = &w->last_night[image % w->owners];
    bool anew = *last == 0 || world_below(w, 12) == 0;
    return *last = anew ? new_content(w) : content_next_night(w, *last);
}

/* Mostly an image that it has just created, because others would soon take a queued one. */
static void choose_pieces(struct client *c)
{
    if (c->op == OP_create || (world_below(c->w, 4) == 0 && pick_image(c))) {
        c->op = OP_pieces;
    } else {
        new_image(c);
    }
}

static void choose_slow_read(struct client *c)
{
    struct world *w = c->w;
    bool found = pick_image(c);
    for (unsigned i = 0; found && i < 10 && w->images[c->image].content == 0; i++) {
        (void)pick_image(c);
    }
    c->op = OP_slow_read;
    if (!found) {
        new_image(c);
    }
}

static void choose_any(struct client *c)
{
    if (c->habit != HABIT_NONE) {
        (c->habit == HABIT_PIECES ? choose_pieces : choose_slow_read)(c);
        return;
    }
    if (c->unsure && world_below(c->w, 2) == 0) {
        c->op = OP_show; /* of the same image */
        return;
    }
    c->op = pick_op(c->w);
    if (c->op == OP_create || !pick_image(c)) {
        new_image(c);
    }
}

/* The next step of a client that uploads one image. False: it has nothing to do now. */
static bool choose_through(struct client *c)
{
    struct world *w = c->w;
    if (c->op == OP_COUNT) {
        new_image(c);
        w->images[c->image].retired = true; /* so that it is still empty then */
        return true;
    }
    if (c->op == OP_upload) {
        w->images[c->image].retired = false;
        return false;
    }
    if (world_ms(w) < c->through_ms) {
        sim_after(w->sim, 0, (c->through_ms - world_ms(w)) * 1000, begin, NULL, c);
        return false;
    }
    c->op = OP_upload;
    return true;
}

/* @content 0: any. */
static void invoke(struct client *c, uint32_t content)
{
    struct world *w = c->w;
    c->unsure = false;
    c->value = new_value(c);
    c->task[0] = '\0';
    c->pieces = (struct client_pieces){0};
    c->status = TSR_ETIMEOUT;
    if (stores(c->op) || c->op == OP_abandon) {
        c->content = content != 0                    ? content
                     : clients_is_night(w, c->image) ? next_night(w, c->image)
                                                     : new_content(w);
    }
    if (clients_is_night(w, c->image) && (stores(c->op) || c->op == OP_import)) {
        copies_compared(c->op == OP_import ? 0 : c->content);
    }
    for (size_t i = 0; i < sizeof(c->id); i++) {
        c->id[i] = (uint8_t)world_below(w, 256);
    }
    c->tries = 0;
    c->invoked = w->order++;
    c->began_ms = world_ms(w);
    if (stores(c->op) && w->images[c->image].offered_ms == 0) {
        w->images[c->image].offered_ms = c->began_ms;
    }
    c->busy = true;
    w->busy++;
    try_now(c);
}

static void begin(void *arg)
{
    struct client *c = arg;
    if (c->w->closing) {
        return;
    }
    if (c->through == NULL) {
        choose_any(c);
    } else if (!choose_through(c)) {
        return;
    }
    invoke(c, 0);
}

static void await_client(struct client *c)
{
    enum { ERRAND_MS = 180000 };
    while (c->busy) {
        if (world_ms(c->w) > c->began_ms + ERRAND_MS) {
            world_fail(c->w, "%s of image %u does not end", sim_op_names[c->op], c->image);
        }
        world_step(c->w);
    }
}

int clients_errand(struct world *w, enum sim_op op, uint32_t content)
{
    struct client *c = w->clients[0];
    tsr_assert(w->closing && !c->busy);
    c->habit = HABIT_ERRAND;
    new_image(c);
    invoke(c, 0);
    await_client(c);
    c->op = op;
    invoke(c, content);
    await_client(c);
    return c->status;
}

void clients_tell(struct world *w)
{
    for (unsigned i = 0; i < w->client_count; i++) {
        const struct client *c = w->clients[i];
        if (c->busy) {
            world_note(w, "client %u waits: %s image %u (%s), try %u on host %u, since %llu ms",
                       c->n, sim_op_names[c->op], c->image, client_image(c), c->tries,
                       c->run != NULL ? c->run->h->n : 0, (unsigned long long)c->began_ms);
        }
    }
}

/* NULL: there are enough clients. */
static struct client *client_new(struct world *w)
{
    if (w->client_count == SIM_CLIENTS_MAX) {
        return NULL;
    }
    struct client *c = calloc(1, sizeof(*c));
    tsr_assert(c != NULL);
    c->w = w;
    w->clients[w->client_count++] = c;
    c->n = w->client_count;
    think(c);
    return c;
}

/* In every other run the clients have a taste, too. */
void clients_start(struct world *w, unsigned count)
{
    static const unsigned taste[] = {1, 1, 1, 2, 4};
    bool even = world_below(w, 2) == 0;
    for (unsigned i = 0; i < OP_COUNT; i++) {
        w->op_weights[i] = weights[i] * (even ? 1 : taste[world_below(w, array_len(taste))]);
    }
    for (unsigned i = 0; i < count; i++) {
        (void)client_new(w);
    }
    for (enum client_habit habit = HABIT_PIECES; habit <= HABIT_SLOW_READS; habit++) {
        /* It takes several slow readers to use up the memory in which their chunks wait. */
        for (uint64_t n = world_below(w, habit == HABIT_SLOW_READS ? 5 : 2); n > 0; n--) {
            struct client *c = client_new(w);
            c->habit = habit;
            c->op = OP_COUNT; /* none yet */
        }
    }
}

void clients_upload_through(struct sim_host *h, uint64_t at_ms)
{
    struct client *c = client_new(h->w);
    if (c != NULL) {
        c->op = OP_COUNT; /* none yet */
        c->through = h;
        c->through_ms = at_ms;
    }
}

bool clients_sending(struct world *w, const struct blob *b)
{
    for (unsigned i = 0; i < w->client_count; i++) {
        const struct client *c = w->clients[i];
        if (c->busy && stores(c->op) && content_find(c->content, b) >= 0) {
            return true;
        }
    }
    for (unsigned i = 0; i < w->image_count; i++) { /* a check goes on without its client */
        if (w->images[i].deletions == 0 && content_find(w->images[i].assembling, b) >= 0) {
            return true;
        }
    }
    return false;
}
