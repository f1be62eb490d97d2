/* What a cache tells Prometheus. */
#include <string.h>

#include "daemon/cache/role.h"
#include "tessera/base/buf.h"
#include "tessera/base/metric.h"
#include "tessera/base/metric_family.h"
#include "tessera/base/prometheus.h"
#include "tessera/base/scoped.h"

static bool is_of_a_cache(const char *line)
{
    return metric_family_on_caches(line[0] == '#' ? line + strlen("# HELP ") : line);
}

static int render(const struct cache_role *r, struct buf *out)
{
    buf_auto_t all = {0};
    int rv = metric_render(&all);
    for (size_t at = 0, size; rv == 0 && at < all.size; at += size) {
        size = strcspn(all.data + at, "\n") + 1;
        rv = is_of_a_cache(all.data + at) ? buf_append(out, all.data + at, size) : 0;
    }
    if (rv != 0) {
        return rv;
    }
    json_auto_t *troubles = r->cache != NULL && !r->stopping ? role_troubles(r, false) : NULL;
    (void)metric_family_begin(out, "tessera_cache_ready");
    (void)prometheus_sample(out, "tessera_cache_ready", NULL, "%d", role_is_ready(r));
    (void)metric_family_begin(out, "tessera_cache_troubles");
    return prometheus_sample(out, "tessera_cache_troubles", NULL, "%zu", json_array_size(troubles));
}

static void handle(void *role, struct http_req *req)
{
    buf_auto_t text = {0};
    int rv = render(role, &text);
    if (rv == 0) {
        http_reply(req, 200, PROMETHEUS_CONTENT_TYPE, text.data, text.size);
    } else {
        role_reply_error(req, rv, err_text(rv));
    }
}

int role_metrics_open(struct cache_role *r, struct err *err)
{
    int rv = metrics_port_init(&r->metrics, r->loop, handle, r);
    return rv != 0 ? rv : metrics_port_listen(&r->metrics, &r->cfg->metrics_listen, err);
}
