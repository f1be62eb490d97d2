/* GET /metrics: the counters of this host, and the warnings of the cluster as this host sees it. */
#include "api/face.h"

#include <stdlib.h>

#include "tessera/base/buf.h"
#include "tessera/base/metric.h"
#include "tessera/base/scoped.h"
#include "tessera/cluster.h"
#include "tessera/cluster/runs.h"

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
        api_text(r, 200, "text/plain; version=0.0.4", text.data);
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
