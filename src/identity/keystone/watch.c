/* Notices when Keystone's catalog no longer has the URLs of the last `keystone register`, as after
 * a deployment tool has written Glance's again. It only reads.
 *
 * It reads the catalog of the service user's token, which shows what clients see and needs no role
 * admin. Every image host does so. A finding holds
 * only for the entries that it was made from, so another `register` or its `--undo` ends the
 * warning at once. While Keystone does not answer, the last finding stays.
 *
 * Invariant: at most one look is under way. */
#include <stdlib.h>
#include <string.h>

#include "identity/keystone/internal.h"
#include "tessera/base/assert.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/identity/keystone_registration.h"
#include "tessera/meta/directory.h"

enum { EVERY_MS = 20000 };

static void read_catalog(struct work *work)
{
    struct keystone *k = container_of(work, struct keystone, watch.work);
    struct keystone_watch *w = &k->watch;
    json_auto_t *answer = NULL;
    struct err err = {0};
    struct keystone_request q = {.method = "GET",
                                 .path = "/auth/catalog",
                                 .large = true,
                                 .aside = true,
                                 .deadline_ms = keystone_deadline(k) + EVERY_MS};
    if (keystone_ask(k, &q, "catalog", &answer, &err) == 0) {
        struct buf text = {0};
        const json_t *catalog = json_arr(answer, "catalog");
        json_t *followed = tsr_need(json_deep_copy(w->asked));
        for (size_t i = 0; i < json_array_size(followed); i++) {
            json_t *registration = json_array_get(followed, i);
            keystone_registration_follow(registration, catalog, w->host_urls);
            keystone_registration_compare(registration, catalog, w->admin_urls, &text);
        }
        json_t *judged = tsr_need(json_deep_copy(w->asked));
        pthread_mutex_lock(&k->lock);
        buf_free(&w->finding);
        json_decref(w->judged);
        json_decref(w->followed);
        w->followed = followed;
        w->finding = text;
        w->judged = judged;
        pthread_mutex_unlock(&k->lock);
    } else if (strcmp(w->failure, err.msg) != 0 && !atomic_load(&k->stopping)) {
        log_warn("keystone", "the catalog is not compared with the registration: %s", err.msg);
    }
    (void)str_copy(w->failure, sizeof(w->failure), err.msg);
    atomic_store(&w->busy, false);
}

/* NULL if there are none. A drill has those of the real cluster, which are not its business. */
static json_t *read_registrations(struct meta *meta, json_t **urls_out)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *list = NULL;
    bool drill = false;
    if (meta_view_open(meta, &view) != 0 || keystone_registration_list(view, &list) != 0 ||
        json_array_size(list) == 0 || meta_is_drill(view, &drill) != 0 || drill ||
        (urls_out != NULL && keystone_registration_host_urls(view, NULL, urls_out) != 0)) {
        return NULL;
    }
    return json_incref(list);
}

void keystone_watch(struct keystone *k, struct meta *meta)
{
    struct keystone_watch *w = &k->watch;
    uint64_t now = loop_now_ms(k->o.loop);
    if (atomic_load(&k->stopping) || atomic_load(&w->busy) || now < w->next_ms) {
        return;
    }
    json_decref(w->asked);
    json_decref(w->host_urls);
    w->host_urls = NULL;
    w->asked = read_registrations(meta, &w->host_urls);
    if (w->asked != NULL) {
        json_decref(w->admin_urls);
        w->admin_urls = tsr_need(json_deep_copy(w->host_urls));
        if (w->virtual_url[0] != '\0') {
            (void)json_array_append_new(w->admin_urls, json_string(w->virtual_url));
        }
        w->next_ms = now + EVERY_MS;
        w->work = (struct work){.run = read_catalog};
        atomic_store(&w->busy, true);
        pool_submit(k->o.duty_pool, &w->work);
    }
}

void keystone_watch_set_virtual_url(struct keystone *k, const char *url)
{
    (void)str_copy(k->watch.virtual_url, sizeof(k->watch.virtual_url), url);
}

char *keystone_watch_finding(struct keystone *k, struct meta *meta)
{
    struct keystone_watch *w = &k->watch;
    pthread_mutex_lock(&k->lock);
    bool found = w->finding.size > 0;
    pthread_mutex_unlock(&k->lock);
    json_auto_t *present = found ? read_registrations(meta, NULL) : NULL;
    pthread_mutex_lock(&k->lock);
    bool holds = w->finding.size > 0 && json_equal(present, w->judged);
    char *text = holds ? tsr_need(strdup(w->finding.data)) : NULL;
    pthread_mutex_unlock(&k->lock);
    return text;
}

json_t *keystone_watch_registrations(struct keystone *k, struct meta *meta)
{
    json_auto_t *present = read_registrations(meta, NULL);
    pthread_mutex_lock(&k->lock);
    json_t *list = json_equal(present, k->watch.judged)
                       ? tsr_need(json_deep_copy(k->watch.followed))
                       : json_incref(present);
    pthread_mutex_unlock(&k->lock);
    return list;
}

void keystone_watch_free(struct keystone_watch *w)
{
    json_decref(w->asked);
    json_decref(w->host_urls);
    json_decref(w->admin_urls);
    json_decref(w->judged);
    json_decref(w->followed);
    buf_free(&w->finding);
}
