/* Fetches the ordered images, one at a time. An order has no deadline while chunks arrive. One that
 * fails keeps its reason, makes way for the others, and is tried again. */
#include "cache/data/private.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/log.h"
#include "tessera/base/str.h"

enum { AGAIN_MS = 30 * 1000, STUCK_MS = 30 * 1000 };

static bool is_complete(const struct copy *copy)
{
    return copy != NULL && copy->manifest_stored && copy_bytes_here(copy) == copy->bytes;
}

void warm_stop(struct cache *c)
{
    struct warming *w = &c->warming;
    cache_ask_cancel(w->ask);
    demand_end(&w->demand);
    json_decref(w->request);
    w->ask = NULL;
    w->request = NULL;
    w->image = NULL;
}

/* @failure: "" if there was none. */
static void finish(struct cache *c, const char *failure)
{
    struct image *image = c->warming.image;
    bool news = failure[0] == '\0' || strcmp(failure, image->failure) != 0;
    if (news && failure[0] != '\0') {
        log_warn("cache", "image %s cannot be warmed: %s", image->id, failure);
    }
    (void)str_copy(image->failure, sizeof image->failure, failure);
    image->warm_after_ms = cache_now(c) + AGAIN_MS;
    warm_stop(c);
    warm_look(c);
    if (news && c->o.report_soon != NULL) {
        c->o.report_soon(c->o.arg);
    }
}

static void fail(struct cache *c, const char *what, int status)
{
    char text[ERR_MSG_SIZE];
    (void)snprintf(text, sizeof text, "No image host gives %s: %s.", what, err_text(status));
    finish(c, text);
}

static void granted(void *arg, const struct answer *answer)
{
    struct cache *c = arg;
    struct warming *w = &c->warming;
    w->ask = NULL;
    if (answer->status != 0) {
        fail(c, "a grant", answer->status);
        return;
    }
    (void)images_granted(c, w->image->id, NULL, answer);
    w->demand.request = w->request;
    demand_begin(&w->demand, answer->copy, 0, answer->copy->manifest.size);
    if (answer->copy->filling) {
        w->image->failure[0] = '\0';
    }
    warm_look(c);
}

static void start_next(struct cache *c)
{
    struct warming *w = &c->warming;
    list_each(node, &c->images)
    {
        struct image *image = container_of(node, struct image, node);
        if (!image->warm || cache_now(c) < image->warm_after_ms) {
            continue;
        }
        if (is_complete(image->copy)) {
            image->warm_after_ms = cache_now(c) + AGAIN_MS;
        } else if (w->image == NULL || image->warm_after_ms < w->image->warm_after_ms) {
            w->image = image;
        }
    }
    if (w->image != NULL) {
        w->request = json_pack("{ss sb}", "image", w->image->id, "warm", true);
        w->ask = cache_ask_start(c, w->request, w->image->copy, granted, c);
        if (w->ask == NULL) {
            fail(c, "a grant", TSR_EUNAVAILABLE);
        }
    }
}

static void look(struct timer *timer)
{
    struct cache *c = container_of(timer, struct cache, warming.timer);
    struct copy *copy = c->warming.demand.copy;
    if (c->warming.image == NULL) {
        start_next(c);
    } else if (copy == NULL) {
        return; /* it waits for its grant */
    } else if (is_complete(copy)) {
        finish(c, "");
    } else if (!copy->filling) {
        finish(c, copy->why_not);
    } else if (supply_trouble(copy) != 0 && cache_now(c) - copy->progress_ms >= STUCK_MS) {
        fail(c, "the data", supply_trouble(copy));
    } else {
        supply_plan(copy); /* a chunk that was here may have turned out to be damaged */
    }
}

void warm_init(struct cache *c)
{
    timer_init(&c->warming.timer, c->o.loop, look);
}

void warm_look(struct cache *c)
{
    if (!c->closing) {
        timer_start(&c->warming.timer, 0);
    }
}

static bool is_listed(const struct image *image, const char *const *ids, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(ids[i], image->id) == 0) {
            return true;
        }
    }
    return false;
}

void cache_warm(struct cache *c, const char *const *images, size_t count)
{
    if (c->warming.image != NULL && !is_listed(c->warming.image, images, count)) {
        warm_stop(c);
    }
    for (size_t i = 0; i < count; i++) {
        (void)images_add(c, images[i]);
    }
    list_each(node, &c->images)
    {
        struct image *image = container_of(node, struct image, node);
        if (image->warm != is_listed(image, images, count)) {
            image->warm = !image->warm;
            image->warm_after_ms = 0;
            image->failure[0] = '\0';
            c->catalog_changed = true;
        }
        if (!image->warm && image->copy == NULL) {
            images_forget(c, image);
        }
    }
    warm_look(c);
}
