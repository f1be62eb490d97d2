#include "agents/copy/migrate/migration.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/batch/batch.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/observer.h"

struct round {
    struct migration *m;
    int (*fn)(struct worker *w, struct item *i, struct err *err);
    struct worker workers[BATCH_THREADS_MAX];
    struct progress progress;
    int64_t images, bytes; /* that take time */
};

void migration_init(struct migration *m)
{
    (void)signal(SIGPIPE, SIG_IGN); /* between the two transfers of an image */
    m->former_ids = json_object();
    m->unlisted = json_object();
    m->pair_notes = json_array();
    m->unknown = json_object();
    m->deleted = json_array();
    m->outlived = json_array();
    m->metadefs = json_array();
    map_init(&m->here);
    atomic_store(&m->room_left, INT64_MAX);
}

void migration_free(struct migration *m)
{
    for (size_t n = 0; n < m->count; n++) {
        free(m->items[n].name);
        free(m->items[n].why);
        free(m->items[n].listed);
    }
    free(m->items);
    map_free(&m->here);
    json_decref(m->history);
    json_decref(m->projects);
    json_decref(m->former_ids);
    json_decref(m->unlisted);
    json_decref(m->pair_notes);
    json_decref(m->unknown);
    json_decref(m->deleted);
    json_decref(m->outlived);
    json_decref(m->partners);
    json_decref(m->metadefs);
    remote_close(&m->source);
}

struct item *migration_add(struct migration *m, const char *id, const char *name)
{
    if (m->count == m->room) {
        m->room = m->room * 2 + 64;
        m->items = tsr_need(realloc(m->items, m->room * sizeof(*m->items)));
    }
    struct item *i = &m->items[m->count++];
    *i = (struct item){.name = tsr_need(strdup(name))};
    (void)str_copy(i->id, sizeof(i->id), id);
    return i;
}

struct worker migration_worker(struct migration *m)
{
    return (struct worker){.m = m,
                           .source = site_link_new(&m->source.site),
                           .target = site_link_new(&m->target),
                           .projects = json_incref(m->projects),
                           .former_ids = json_incref(m->former_ids)};
}

void migration_worker_free(struct worker *w)
{
    site_link_free(&w->source);
    site_link_free(&w->target);
    json_decref(w->projects);
    json_decref(w->former_ids);
}

bool migration_to_copy(const struct item *i)
{
    return i->why == NULL && i->size > 0 && (i->step == STEP_NEW || i->step == STEP_DATA);
}

/* Does it take time? Images that are there already are skipped. */
static bool has_work(const struct item *i)
{
    return i->why == NULL && i->step != STEP_KEPT && (i->step != STEP_SAME || i->shared);
}

static enum batch_result work(void *arg, struct batch_item item)
{
    struct round *r = arg;
    struct item *i = &r->m->items[item.number];
    struct err err = {0};
    if (atomic_load(&r->m->stopped)) {
        return BATCH_STOP;
    }
    bool counts = has_work(i);
    if (i->why == NULL && r->fn(&r->workers[item.thread], i, &err) != 0) {
        i->why = strdup(err.msg);
    }
    (void)atomic_fetch_add(&r->m->images_ended, counts);
    return BATCH_DONE;
}

static void show(void *arg)
{
    struct round *r = arg;
    int64_t left = r->bytes - atomic_load(&r->m->sent);
    observer_work_left(&r->progress, r->images - atomic_load(&r->m->images_ended),
                       left > 0 ? left : 0);
}

void migration_each(struct migration *m,
                    int (*fn)(struct worker *w, struct item *i, struct err *err), bool progress)
{
    struct round r = {.m = m, .fn = fn};
    unsigned threads = m->jobs < BATCH_THREADS_MAX ? m->jobs : BATCH_THREADS_MAX;
    for (size_t n = 0; n < m->count; n++) {
        r.images += has_work(&m->items[n]);
        r.bytes += migration_to_copy(&m->items[n]) ? m->items[n].size : 0;
    }
    atomic_store(&m->images_ended, 0);
    for (unsigned n = 0; n < threads; n++) {
        r.workers[n] = migration_worker(m);
    }
    batch_run(&(struct batch){.name = "migrate",
                              .count = m->count,
                              .threads = threads,
                              .work = work,
                              .show = progress ? show : NULL,
                              .arg = &r});
    observer_work_end(&r.progress);
    for (unsigned n = 0; n < threads; n++) {
        migration_worker_free(&r.workers[n]);
    }
}

json_t *migration_reason(const char *why)
{
    if (why == NULL || utf8_valid(why, strlen(why))) {
        return why != NULL ? json_string(why) : json_null();
    }
    char_auto_t *plain = tsr_need(strdup(why));
    for (char *p = plain; *p != '\0'; p++) {
        *p = (unsigned char)*p < 0x80 ? *p : '?';
    }
    return json_string(plain);
}
