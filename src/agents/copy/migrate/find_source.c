/* Decides which server a migration reads when the catalog names this cluster. `keystone register`
 * notes Glance's URLs in the catalog. If the catalog was changed in another way, the origins of the
 * images that were copied before still say where Glance is. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/copy/migrate/migration.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/client/connection.h"
#include "tessera/client/retry.h"

/* --- is it this cluster? -------------------------------------------------------------------- */

static bool has_url(const json_t *status, const char *url)
{
    bool found = str_ieq(json_str_or(json_obj(status, "endpoint"), "url", ""), url);
    json_t *host;
    size_t i;
    json_array_foreach(json_arr(status, "hosts"), i, host)
    {
        found = found || str_ieq(json_str_or(host, "api_url", ""), url);
    }
    return found;
}

static bool is_unreachable(int status)
{
    return status == TSR_ECONNECT || status == TSR_ETIMEOUT || status == TSR_EUNAUTHORIZED ||
           retry_is_busy(status);
}

/* This works for users who may not see the status, and through proxies that pass only /v2. */
static bool names_cluster(struct site_link *link, const char *cluster)
{
    char id[132];
    struct http_client_request request = {.read_size = -1};
    struct http_client_reply reply = {0};
    bool same = site_transfer(link, "/v2/info/stores", &request, &reply, NULL) >= 0 &&
                http_client_header(&reply, "X-Tessera-Cluster", id, sizeof(id)) &&
                strcmp(id, cluster) == 0;
    http_client_reply_free(&reply);
    return same;
}

/* A cluster has any number of names, so a server with an unknown URL is asked who it is. */
static int is_this_cluster(struct site *source, const json_t *ours, bool *out, struct err *err)
{
    const char *cluster = json_str_or(ours, "cluster_id", "?");
    json_auto_t *theirs = NULL;
    *out = has_url(ours, source->servers[0].url);
    if (*out) {
        return 0;
    }
    struct site_link link = site_link_new(source);
    int status = site_call(&link, "GET", "/v1/status", NULL, &theirs, err);
    if (status == 200 && json_str(theirs, "cluster_id") != NULL) {
        /* A cluster that was restored elsewhere has the same id, but other hosts. */
        const json_t *host = json_array_get(json_arr(theirs, "hosts"), 0);
        *out = strcmp(json_str(theirs, "cluster_id"), cluster) == 0 &&
               has_url(ours, json_str_or(host, "api_url", ""));
    } else if (!is_unreachable(status)) {
        *out = names_cluster(&link, cluster);
    }
    site_link_free(&link);
    return is_unreachable(status) ? err->code : 0;
}

/* --- where was Glance before? --------------------------------------------------------------- */

int migration_each_origin(struct migration *m, int (*fn)(void *arg, const json_t *image), void *arg,
                          struct err *err)
{
    site_link_auto_t link = site_link_new(&m->target);
    char marker[64] = "";
    do {
        char path[1024];
        json_auto_t *page = NULL;
        json_t *image;
        size_t i;
        (void)snprintf(path, sizeof(path), "/v1/origins?all=true&marker=%s", marker);
        int status = site_call(&link, "GET", path, NULL, &page, err);
        if (status != 200) {
            return status < 0 ? status : TSR_EFORBIDDEN;
        }
        json_array_foreach(json_arr(page, "images"), i, image)
        {
            if (json_str(image, "from") == NULL) {
                (void)json_set_str(image, "from", m->source.origin);
            }
            int rv = fn(arg, image);
            if (rv != 0) {
                return rv;
            }
        }
        (void)str_copy(marker, sizeof(marker), json_str_or(page, "next", ""));
    } while (marker[0] != '\0');
    return 0;
}

struct earlier {
    const char *entry;
    char origin[ORIGIN_TEXT];
    bool several; /* the entry has named different servers */
};

static int note_earlier(void *arg, const json_t *image)
{
    struct earlier *e = arg;
    const char *from = json_str_or(image, "from", "");
    if (!origin_is_in(from, e->entry)) {
        return 0;
    }
    if (e->origin[0] != '\0' && origin_match(from, e->origin, e->entry) != ORIGIN_SAME) {
        e->several = true;
    } else if (strlen(from) > strlen(e->origin)) { /* it has more servers of data */
        (void)str_copy(e->origin, sizeof(e->origin), from);
    }
    return 0;
}

/* A 403 alone may come from a proxy in front of Glance. */
static bool says_no_admin(struct site_link *link)
{
    json_auto_t *rights = NULL;
    return site_call(link, "GET", "/v1/rights", NULL, &rights, NULL) == 200 &&
           !json_bool(rights, "admin", true);
}

/* Glance has no such route. */
static int read_history(struct migration *m, struct err *err)
{
    site_link_auto_t link = site_link_new(&m->source.site);
    json_auto_t *page = NULL;
    int status = site_call(&link, "GET", "/v1/mirror?marker=~", NULL, &page, err);
    if (status == 403 && says_no_admin(&link)) {
        return migration_no_admin(link.site, err);
    }
    if (status != 200 || json_str(page, "generation") == NULL) {
        return is_unreachable(status) ? err->code : 0;
    }
    site_link_auto_t target = site_link_new(&m->target);
    json_auto_t *own = NULL;
    m->history = json_incref(page);
    status = site_call(&target, "GET", "/v1/mirror?marker=~", NULL, &own, err);
    migration_confine(m, own);
    return is_unreachable(status) ? err->code : 0;
}

int migration_source(struct migration *m, const json_t *status, struct err *err)
{
    struct remote *r = &m->source;
    struct earlier e = {.entry = r->entry};
    char url[SITE_URL];
    bool self = false;
    int rv = is_this_cluster(&r->site, status, &self, err);
    r->remembered = self;
    if (rv != 0) {
        return rv;
    }
    if (self && remote_before_register(r)) {
        rv = is_this_cluster(&r->site, status, &self, err);
    }
    if (rv != 0) {
        return rv;
    }
    if (self && settings_text(r->cloud, "image_endpoint_override") == NULL) {
        rv = migration_each_origin(m, note_earlier, &e, err);
    }
    if (rv != 0) {
        return rv;
    }
    if (!e.several && origin_servers(e.origin, &r->site)) {
        (void)str_copy(r->origin, sizeof(r->origin), e.origin);
        rv = is_this_cluster(&r->site, status, &self, err); /* it may have taken over the URL */
    }
    if (rv != 0) {
        return rv;
    }
    if (self) {
        return err_set(err, TSR_EINVAL,
                       "the source at %.90s is this cluster itself: name Glance's URL with "
                       "image_endpoint_override in clouds.yaml, or with OS_IMAGE_ENDPOINT_OVERRIDE "
                       "for envvars",
                       redact_url(r->site.servers[0].url, url, sizeof(url)));
    }
    return read_history(m, err);
}
