/* The marks by which a cluster knows its mirrored images, and the history that it belongs to. */
#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/state.h"
#include "agents/copy/mirror/mirror.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/connection.h"
#include "tessera/model/reason.h"

static int read_page(struct site_link *link, const char *marker, json_t **page_out,
                     struct history *out, struct err *err)
{
    char path[256];
    const char *name = link->site->name;
    char_auto_t *encoded = connection_encode(marker);
    (void)snprintf(path, sizeof(path), "/v1/mirror?marker=%.200s", encoded);
    int status = site_call(link, "GET", path, NULL, page_out, err);
    if (status == 300 || status == 404) {
        return err_set(err, TSR_ENOTSUP,
                       "%s knows no mirrors: it is no Tessera, or all its hosts must be upgraded",
                       name);
    }
    if (status == 403) {
        return migration_no_admin(link->site, err);
    }
    if (status != 200) {
        return status < 0 ? status : TSR_EINVAL;
    }
    const char *cluster = json_str_or(*page_out, "cluster", "");
    const char *generation = json_str(*page_out, "generation");
    if (json_arr(*page_out, "images") == NULL || generation == NULL || cluster[0] == '\0' ||
        cluster[strspn(cluster, "0123456789abcdef-")] != '\0' ||
        !str_copy(out->cluster, sizeof(out->cluster), cluster) ||
        !str_copy(out->generation, sizeof(out->generation), generation)) {
        return err_set(err, TSR_EPROTO, "%s does not say which cluster it is", name);
    }
    out->drill = json_bool(*page_out, "drill", false);
    return 0;
}

int mirror_history(struct site_link *link, struct history *out, json_t **history_out,
                   struct err *err)
{
    json_auto_t *page = NULL;
    int rv = read_page(link, "~", &page, out, err); /* no id comes after that */
    if (rv == 0 && history_out != NULL) {
        *history_out = json_incref(page);
    }
    return rv;
}

int mirror_each_mark(struct site_link *link, void (*fn)(void *arg, const json_t *mark), void *arg,
                     struct err *err)
{
    char marker[64] = "";
    do {
        struct history history;
        json_auto_t *page = NULL;
        int rv = read_page(link, marker, &page, &history, err);
        if (rv != 0) {
            return rv;
        }
        for (size_t i = 0; i < json_array_size(json_arr(page, "images")); i++) {
            fn(arg, json_array_get(json_arr(page, "images"), i));
        }
        const char *next = json_str_or(page, "next", "");
        if (next[0] != '\0' && strncmp(next, marker, sizeof(marker) - 1) <= 0) {
            return err_set(err, TSR_EPROTO, "%s repeats a page of its list", link->site->name);
        }
        (void)str_copy(marker, sizeof(marker), next);
    } while (marker[0] != '\0');
    return 0;
}

int mirror_read_mark(struct site_link *here, const char *id, json_t **out, struct err *err)
{
    char path[128];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v1/mirror/images/%.64s", id);
    int status = site_call(here, "GET", path, NULL, &answer, err);
    *out = status == 200 ? json_incref(json_obj(answer, "mark")) : NULL;
    return migration_code(status);
}

int mirror_mark(struct mirror *mi, struct site_link *here, const char *id, json_t *more,
                struct err *err)
{
    char path[128];
    json_auto_t *body = json_pack("{s:s,s:s,s:s}", "cluster", mi->source.cluster, "generation",
                                  mi->source.generation, "from", mi->from);
    (void)json_object_update_new(body, more);
    (void)snprintf(path, sizeof(path), "/v1/mirror/images/%.64s", id);
    int status = site_call(here, "PUT", path, body, NULL, err);
    return status == 409 ? TSR_ECONFLICT : migration_code(status);
}

int mirror_tell(struct site_link *here, const char *cluster, const char *event, json_t *more,
                json_t **out, struct err *err)
{
    char path[128];
    json_auto_t *body = more != NULL ? more : json_object();
    json_set_str(body, "event", event);
    (void)snprintf(path, sizeof(path), "/v1/mirror/sources/%.64s", cluster);
    int status = site_call(here, "POST", path, body, out, err);
    return migration_code(status);
}

const json_t *mirror_remembered(const json_t *history, const char *cluster)
{
    return json_obj(json_obj(history, "sources"), cluster);
}

enum here mirror_here(const struct mirror *mi, const json_t *mark)
{
    if (mark == NULL) {
        return HERE_OWN;
    }
    if (json_bool(mark, "promoted", false)) {
        return HERE_PROMOTED;
    }
    return strcmp(json_str_or(mark, "cluster", ""), mi->source.cluster) == 0 ? HERE_COPY
                                                                             : HERE_OTHER;
}

bool mirror_source_restored(const struct mirror *mi, const json_t *mark)
{
    return state_restored_since(mi->m.history, json_str_or(mark, "generation", ""));
}

bool mirror_mark_is_current(const struct mirror *mi, const json_t *mark)
{
    return mirror_here(mi, mark) == HERE_COPY && json_str(mark, "gone") == NULL &&
           strcmp(json_str_or(mark, "generation", ""), mi->source.generation) == 0 &&
           strcmp(json_str_or(mark, "from", ""), mi->from) == 0 &&
           json_bool(mark, "whole", false) == metadata_has_data(mark);
}
