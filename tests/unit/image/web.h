/* Imports whose data comes from elsewhere. The other servers are played: no connection is made.
 * Included by one test program each. */
#ifndef TEST_IMAGE_WEB_H
#define TEST_IMAGE_WEB_H

#include "world.h"

#include "tessera/base/share.h"
#include "tessera/image/import.h"
#include "tessera/sys/http_fetch.h"

/* --- the other servers ------------------------------------------------------------------------ */

enum { WEB_IMAGE = 10 }; /* its first byte shows that it is no text */

enum { ASKED_MAX = 16, PIECE = 1000 };

/* What a server answers. */
struct page {
    int status, fail;
    int64_t retry_after;
    const char *location;
    const char *text;    /* the body; NULL: @size bytes of an image */
    const uint8_t *data; /* these bytes, if it is not NULL */
    size_t size;
    size_t stalls; /* behind so many bytes, until go_on() */
    size_t piece;  /* 0: PIECE */
    bool hides_size;
    unsigned image; /* 0: WEB_IMAGE */
    int refused;    /* there is not even a request */
};

static const struct page *pages; /* of the next requests, in order */
static struct {
    char url[200], header[100], proxy[40];
    uint64_t at_ms;
} asked[ASKED_MAX];
static unsigned asked_count, running;
static struct http_fetch *stalled;

struct http_fetch {
    struct http_fetch_options o;
    struct task task;
    struct page page;
    size_t at;
    bool paused, canceled;
};

static void fetch_end(struct http_fetch *f, int status)
{
    struct err err = {0};
    struct http_fetch_result result = {
        .status = f->page.status, .retry_after = f->page.retry_after, .size = (int64_t)f->at};
    (void)snprintf(result.location, sizeof(result.location), "%s",
                   f->page.location != NULL ? f->page.location : "");
    f->o.on_done(f->o.arg, status, &result, &err);
    free(f);
    running--;
}

static void fetch_run(struct task *task)
{
    struct http_fetch *f = container_of(task, struct http_fetch, task);
    const struct page *p = &f->page;
    size_t size = p->text != NULL ? strlen(p->text) : p->size;
    if (f->canceled || p->fail != 0) {
        fetch_end(f, f->canceled ? TSR_ECANCELED : p->fail);
        return;
    }
    if (p->status != 200 || f->at == size) {
        fetch_end(f, 0);
        return;
    }
    if (p->stalls > 0 && f->at >= p->stalls) {
        f->page.stalls = 0;
        stalled = f;
        return;
    }
    uint8_t data[PIECE];
    size_t most = p->piece > 0 ? p->piece : PIECE, n = size - f->at < most ? size - f->at : most;
    for (size_t i = 0; i < n; i++) {
        data[i] = p->text != NULL   ? (uint8_t)p->text[f->at + i]
                  : p->data != NULL ? p->data[f->at + i]
                                    : image_byte(p->image > 0 ? p->image : WEB_IMAGE, f->at + i);
    }
    f->at += n;
    f->paused = !f->o.on_data(f->o.arg, data, n) && !f->canceled;
    if (!f->paused) {
        loop_post(f->o.loop, &f->task);
    }
}

int http_fetch_start(const struct http_fetch_options *options, struct http_fetch **out)
{
    struct http_fetch *f = calloc(1, sizeof(*f));
    check(asked_count < ASKED_MAX);
    (void)snprintf(asked[asked_count].url, sizeof(asked[0].url), "%s", options->url);
    (void)snprintf(asked[asked_count].header, sizeof(asked[0].header), "%s",
                   options->header != NULL ? options->header : "");
    (void)snprintf(asked[asked_count].proxy, sizeof(asked[0].proxy), "%s",
                   options->proxy != NULL ? options->proxy : "");
    asked[asked_count].at_ms = loop_now_ms(options->loop);
    f->o = *options;
    f->page = pages[asked_count++];
    if (f->page.refused != 0) {
        int rv = f->page.refused;
        free(f);
        return rv;
    }
    running++;
    f->task.run = fetch_run;
    loop_post(options->loop, &f->task);
    *out = f;
    return 0;
}

static inline void go_on(void)
{
    loop_post(stalled->o.loop, &stalled->task);
    stalled = NULL;
}

void http_fetch_resume(struct http_fetch *f)
{
    if (f->paused) {
        f->paused = false;
        loop_post(f->o.loop, &f->task);
    }
}

int64_t http_fetch_size(const struct http_fetch *f)
{
    return f->page.status == 200 && !f->page.hides_size ? (int64_t)f->page.size : -1;
}

void http_fetch_cancel(struct http_fetch *f)
{
    f->canceled = true;
    if (f == stalled) {
        go_on();
    }
    http_fetch_resume(f);
}

/* --- the image -------------------------------------------------------------------------------- */

static struct world w;
static struct import_rules rules;
static struct image_importer *importer;
static char id[40];

static inline void new_image(const struct page *answers)
{
    world_create(&w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", id);
    pages = answers;
    asked_count = 0;
}

static inline json_t *last_task(void)
{
    struct meta_view *view;
    json_t *tasks = NULL;
    check_ok(meta_view_open(w.meta, &view));
    check_ok(image_task_list(view, id, &tasks));
    meta_view_close(view);
    json_t *task = json_incref(json_array_get(tasks, json_array_size(tasks) - 1));
    json_decref(tasks);
    return task;
}

/* Waits for the end; @message is a part of what the task says. */
static inline void ends(const char *status, const char *message)
{
    json_t *task = last_task();
    while (strcmp(json_str_or(task, "status", ""), "processing") == 0) {
        json_decref(task);
        virtual_sleep(&w.c.v, 100);
        task = last_task();
    }
    if (strstr(json_str_or(task, "message", ""), message) == NULL) {
        fail_msg("\"%s\" is not in: %s", message, json_str_or(task, "message", ""));
    }
    check_str(json_str(task, "status"), status);
    json_decref(task);
    world_is(&w, id, strcmp(status, "success") == 0 ? "active" : "queued");
}

/* --- the world -------------------------------------------------------------------------------- */

static const struct config_list none,
    methods = {.items = (char *[]){"web-download", "glance-download"}, .count = 2},
    schemes = {.items = (char *[]){"http", "https"}, .count = 2},
    ports = {.items = (char *[]){"80", "443"}, .count = 2},
    addresses = {.items = (char *[]){"192.0.2.0/24"}, .count = 1},
    regions = {.items = (char *[]){"two=https://192.0.2.20"}, .count = 1};

static inline int open_all(void **state)
{
    (void)state;
    world_open(&w);
    rules = (struct import_rules){.methods = &methods,
                                  .regions = &regions,
                                  .schemes = &schemes,
                                  .ports = &ports,
                                  .hosts_allowed = &none,
                                  .hosts_denied = &none,
                                  .addresses_allowed = &addresses,
                                  .proxy_except = &none,
                                  .ca_file = "",
                                  .proxy = "",
                                  .convert_to = "none"};
    w.ctx.import = &rules;
    w.ctx.fetch_pool = w.ctx.resolve_pool = &w.c.v.pools[2].base;
    w.ctx.shares = shares_new((struct share_limits){.units = 3, .spare = SHARE_NO_LIMIT});
    return image_importer_new(&w.ctx, &importer);
}

static void set_true(void *arg)
{
    *(bool *)arg = true;
}

/* As when the process ends. */
static inline void close_importer(void)
{
    bool closed = false;
    image_importer_close(importer, set_true, &closed);
    virtual_until(&w.c.v, &closed);
    image_importer_free(importer);
}

static inline int close_all(void **state)
{
    (void)state;
    close_importer();
    /* each download has given its share back */
    check(share_take(w.ctx.shares, "new") && share_take(w.ctx.shares, "new"));
    shares_free(w.ctx.shares);
    world_close(&w);
    return 0;
}

#endif
