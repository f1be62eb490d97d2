/* Copies metadata definitions. Each namespace is read and written as a whole. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/copy/migrate/migration.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/connection.h"
#include "tessera/client/namespace.h"

/* --- comparing ------------------------------------------------------------------------------ */

static int compare_name(const void *a, const void *b)
{
    return strcmp(json_str_or(*(json_t *const *)a, "name", ""),
                  json_str_or(*(json_t *const *)b, "name", ""));
}

/* The services list the parts of a namespace in different orders. */
static json_t *sorted(const json_t *array)
{
    size_t count = json_array_size(array);
    json_t *out = tsr_need(json_array()), **items = tsr_need(calloc(count + 1, sizeof(json_t *)));
    for (size_t i = 0; i < count; i++) {
        items[i] = json_array_get(array, i);
    }
    qsort(items, count, sizeof(json_t *), compare_name);
    for (size_t i = 0; i < count; i++) {
        (void)json_array_append(out, items[i]);
    }
    free(items);
    return out;
}

/* Leaves out what the services add. *newest (may be NULL): when the namespace or a part of it last
 * changed. */
static json_t *plain(const json_t *value, const char **newest)
{
    static const char *const added[] = {"created_at", "updated_at", "self", "schema"};
    const char *key;
    json_t *item;
    size_t i;
    if (json_is_array(value)) {
        json_t *out = json_array();
        json_auto_t *order = sorted(value);
        bool named = json_is_object(json_array_get(value, 0));
        json_array_foreach(named ? order : value, i, item)
        {
            (void)json_array_append_new(out, plain(item, newest));
        }
        return out;
    }
    if (!json_is_object(value)) {
        return json_incref((json_t *)(uintptr_t)value);
    }
    json_t *out = json_object();
    json_object_foreach((json_t *)(uintptr_t)value, key, item)
    {
        bool own = false;
        for (size_t n = 0; n < array_len(added); n++) {
            own = own || strcmp(key, added[n]) == 0;
        }
        const char *time = own && strstr(key, "_at") != NULL ? json_string_value(item) : NULL;
        if (time != NULL && newest != NULL && (*newest == NULL || strcmp(time, *newest) > 0)) {
            *newest = time;
        }
        if (!own && !json_is_null(item)) {
            (void)json_object_set_new(out, key, plain(item, newest));
        }
    }
    return out;
}

/* --- one namespace -------------------------------------------------------------------------- */

static int read_one(struct site_link *link, const char *path, json_t **out, struct err *err)
{
    struct err why = {0};
    int status = site_call(link, "GET", path, NULL, out, &why);
    if (status != 200) {
        json_decref(*out);
        *out = NULL;
        *err = status == 404 ? *err : why;
    }
    return status == 200 || status == 404 ? 0 : status < 0 ? status : TSR_EINVAL;
}

static int bring(struct worker *w, const char *name, bool dry_run, enum step *step_out,
                 struct err *err)
{
    char path[1200];
    const char *changed = NULL;
    json_auto_t *here = NULL, *there = NULL;
    char_auto_t *encoded = connection_encode(name);
    (void)snprintf(path, sizeof(path), "/v2/metadefs/namespaces/%.1000s", encoded);
    int rv = read_one(&w->source, path, &here, err);
    *step_out = STEP_SAME;
    if (rv != 0) {
        return rv;
    }
    rv = read_one(&w->target, path, &there, err);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *want = plain(here, &changed), *have = there != NULL ? plain(there, NULL) : NULL;
    if (json_str(here, "owner") != NULL) {
        (void)json_set_str(want, "owner",
                           metadata_project(w->m->projects, json_str(here, "owner")));
    } else { /* Tessera then gives it to the project that creates it */
        (void)json_object_del(have, "owner");
    }
    if (here == NULL || json_equal(want, have)) {
        return 0;
    }
    if (there == NULL) {
        *step_out = STEP_NEW;
    } else {
        bool later =
            strcmp(changed != NULL ? changed : "", json_str_or(there, "created_at", "")) > 0;
        *step_out = later ? STEP_CHANGED : STEP_KEPT;
    }
    if (dry_run || *step_out == STEP_KEPT) {
        return 0;
    }
    int status = *step_out == STEP_CHANGED
                     ? namespace_replace(&w->target, there, want, err)
                     : site_call(&w->target, "POST", NAMESPACE_PATH, want, NULL, err);
    return status == 201 ? 0 : status < 0 ? status : TSR_EINVAL;
}

/* --- all ------------------------------------------------------------------------------------ */

static void bring_page(struct worker *w, const json_t *page, bool dry_run)
{
    json_t *namespace;
    size_t i;
    json_array_foreach(json_arr(page, "namespaces"), i, namespace)
    {
        enum step step = STEP_SAME;
        struct err why = {0};
        const char *name = json_str_or(namespace, "namespace", "");
        int rv = bring(w, name, dry_run, &step, &why);
        (void)json_array_append_new(w->m->metadefs,
                                    json_pack("{s:s,s:i,s:o}", "namespace", name, "step", (int)step,
                                              "why", migration_reason(rv != 0 ? why.msg : NULL)));
    }
}

int migration_metadefs(struct migration *m, bool dry_run, struct err *err)
{
    struct worker w = {
        .m = m, .source = site_link_new(&m->source.site), .target = site_link_new(&m->target)};
    char_auto_t *next = strdup("/v2/metadefs/namespaces?limit=100");
    int status = 200;
    (void)json_array_clear(m->metadefs);
    while (next != NULL && status == 200) {
        json_auto_t *page = NULL;
        status = site_call(&w.source, "GET", next, NULL, &page, err);
        free(next);
        next = NULL;
        if (status == 200) {
            bring_page(&w, page, dry_run);
            next = json_str(page, "next") != NULL ? strdup(json_str(page, "next")) : NULL;
        }
    }
    site_link_free(&w.source);
    site_link_free(&w.target);
    return status == 200 || status == 404 ? 0 : status < 0 ? status : TSR_EINVAL;
}
