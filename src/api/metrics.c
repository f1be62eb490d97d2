/* GET /metrics: the counters of this host, and the warnings of the cluster as this host sees it. */
#include "api/face.h"
#include "api/request.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/metric.h"
#include "tessera/base/prometheus.h"
#include "tessera/base/scoped.h"
#include "tessera/cluster.h"
#include "tessera/cluster/runs.h"

enum { WAITING_MAX = 16 };

struct metrics_call {
    struct cluster_call call;
    struct api_req *r;
};

static int render(const json_t *status, struct buf *text)
{
    int rv = metric_render(text);
    if (rv != 0) {
        return rv;
    }
    rv = request_time_render(text);
    if (rv != 0 || status == NULL) {
        return rv;
    }
    rv = warning_metric_render(status, text);
    if (rv != 0) {
        return rv;
    }
    rv = runs_metric_render(json_arr(status, "runs"), text);
    if (rv != 0) {
        return rv;
    }
    return disk_metric_render(status, text);
}

/* Without @status, the answer has no warnings: zeros would say that nothing is wrong. */
static void metrics_reply(struct api_req *r, const json_t *status)
{
    buf_auto_t text = {0};
    int rv = render(status, &text);
    if (rv == 0) {
        api_text(r, 200, PROMETHEUS_CONTENT_TYPE, text.data);
    } else {
        api_error(r, rv, NULL);
    }
}

static void status_done(struct cluster_call *call, int status, json_t *result,
                        const struct err *err)
{
    struct metrics_call *c = call->arg;
    struct api_req *r = c->r;
    (void)err;
    free(c);
    if (!api_release(r)) {
        metrics_reply(r, status == 0 ? result : NULL);
    }
}

/* The counters of chunks reveal whether uploaded data existed before, and those of requests what
 * others do. So only people who run the hosts may see them. */
void api_metrics(struct api_req *r)
{
    struct err err = {0};
    int rv = policy_image(&r->caller, ACT_METRICS, NULL, false, &err);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    struct metrics_call *c = calloc(1, sizeof(*c));
    if (c == NULL) {
        api_error(r, TSR_ENOMEM, NULL);
        return;
    }
    c->r = r;
    c->call =
        (struct cluster_call){.loop = r->o->loop, .method = "status", .cb = status_done, .arg = c};
    api_hold(r);
    cluster_call(r->o->cluster, &c->call);
}

/* --- the port without tokens ---------------------------------------------------------------- */

/* Anybody who reaches that port can ask, and a status takes the control thread's time. So all
 * requests that wait share one call. */
struct scrape {
    struct cluster_call call;
    struct api *api;
    struct http_req *waiting[WAITING_MAX]; /* NULL: the place is free */
};

static void scrape_refuse(struct http_req *req)
{
    static const char text[] = "This host cannot give its metrics at the moment.\n";
    http_reply(req, 503, "text/plain", text, strlen(text));
}

static void scrape_aborted(struct http_req *req)
{
    struct http_req **place = http_data(req);
    *place = NULL;
}

static void scrape_done(struct cluster_call *call, int status, json_t *result,
                        const struct err *err)
{
    struct scrape *s = call->arg;
    buf_auto_t text = {0};
    int rv = render(status == 0 ? result : NULL, &text);
    (void)err;
    s->api->scrape = NULL;
    for (size_t i = 0; i < WAITING_MAX; i++) {
        struct http_req *req = s->waiting[i];
        if (req == NULL) {
            continue;
        }
        http_on_abort(req, NULL);
        if (rv == 0) {
            http_reply(req, 200, PROMETHEUS_CONTENT_TYPE, text.data, text.size);
        } else {
            scrape_refuse(req);
        }
    }
    s->api->live--;
    free(s);
}

static void scrape_join(struct scrape *s, struct http_req *req)
{
    for (size_t i = 0; s != NULL && i < WAITING_MAX; i++) {
        if (s->waiting[i] == NULL) {
            s->waiting[i] = req;
            http_set_data(req, &s->waiting[i]);
            http_on_abort(req, scrape_aborted);
            return;
        }
    }
    scrape_refuse(req);
}

void api_scrape(void *arg, struct http_req *req)
{
    struct api *api = arg;
    http_notes(req)->probe = true;
    if (api->scrape != NULL) {
        scrape_join(api->scrape, req);
        return;
    }
    struct scrape *s = api->scrape = calloc(1, sizeof(*s));
    scrape_join(s, req);
    if (s == NULL) {
        return;
    }
    s->api = api;
    s->call =
        (struct cluster_call){.loop = api->o.loop, .method = "status", .cb = scrape_done, .arg = s};
    api->live++;
    cluster_call(api->o.cluster, &s->call);
}
