#include "tessera/meta/walk.h"

struct slice {
    meta_walk_cb cb;
    void *arg;
    bool stopped;
};

static bool meet(void *arg, const struct meta_text *record)
{
    struct slice *s = arg;
    s->stopped = !s->cb(s->arg, record);
    return !s->stopped;
}

void meta_walk_begin(struct meta_walk *walk)
{
    *walk = (struct meta_walk){0};
}

int meta_walk_step_in(struct meta_walk *walk, struct meta_view *view, size_t max, meta_walk_cb cb,
                      void *arg)
{
    struct slice s = {.cb = cb, .arg = arg};
    walk->index = meta_view_index(view);
    int rv = meta_image_scan(view, walk->after, max, meet, &s, &walk->looked);
    walk->ended = rv == 0 && !s.stopped && walk->looked < max;
    return rv;
}

int meta_walk_step(struct meta_walk *walk, struct meta *meta, size_t max, meta_walk_cb cb,
                   void *arg)
{
    struct meta_view *view = NULL;
    walk->looked = 0;
    walk->ended = false;
    int rv = meta_view_open(meta, &view);
    if (rv != 0) {
        return rv;
    }
    rv = meta_walk_step_in(walk, view, max, cb, arg);
    meta_view_close(view);
    return rv;
}
