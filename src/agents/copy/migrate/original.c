/* Reads the source's images as a run copies them. Every part of a run reads them through this file,
 * so none of them can open an image that the source's `public_scope` keeps within its domain. */
#include <string.h>

#include "agents/copy/migrate/migration.h"
#include "tessera/base/need.h"

/* No property can have this name, so it is never copied. */
static const char confined_key[] = "os_glance_confined";

const char migration_confined_text[] =
    "the source has public_scope = domain and this cluster has not, so what is public there is "
    "private here. Run `tessera config set public_scope domain`, and repeat this run";

static bool has_domain_scope(const json_t *history)
{
    return strcmp(json_str_or(history, "public_scope", ""), "domain") == 0;
}

void migration_confine(struct migration *m, const json_t *own_history)
{
    m->confines = has_domain_scope(m->history) && !has_domain_scope(own_history);
}

bool migration_is_confined(const json_t *original)
{
    return json_bool(original, confined_key, false);
}

static json_t *as_copied(const struct migration *m, const json_t *image)
{
    json_t *shown = (json_t *)(uintptr_t)image;
    if (!m->confines || strcmp(json_str_or(image, "visibility", ""), "public") != 0) {
        return json_incref(shown);
    }
    json_t *confined = tsr_need(json_copy(shown));
    json_set_str(confined, "visibility", "private");
    json_set_bool(confined, confined_key, true);
    return confined;
}

int migration_read_original(struct worker *w, const char *id, json_t **out, struct err *err)
{
    json_auto_t *image = NULL;
    int rv = migration_read(&w->source, id, &image, err);
    *out = as_copied(w->m, image);
    return rv;
}

struct listing {
    const struct migration *m;
    int (*fn)(void *arg, const json_t *image);
    void *arg;
};

static int pass_on(void *arg, const json_t *image)
{
    const struct listing *l = arg;
    json_auto_t *original = as_copied(l->m, image);
    return l->fn(l->arg, original);
}

int migration_no_admin(const struct site *site, struct err *err)
{
    return err_set(err, TSR_EFORBIDDEN,
                   "this login is no administrator at %s, so it would see only some images. It "
                   "needs the role admin, and must pass the rule context_is_admin there",
                   site->name);
}

/* A list from a login that has lost its rights meanwhile lacks images that still exist. The access
 * rules of a mirror's credential allow this route, which is only for administrators. */
static int check_still_admin(struct site_link *source, struct err *err)
{
    int status = site_call(source, "GET", "/v1/mirror?marker=~", NULL, NULL, err);
    return status == 403 ? migration_no_admin(source->site, err) : migration_code(status);
}

int migration_each_original(struct worker *w, int (*fn)(void *arg, const json_t *image), void *arg,
                            struct err *err)
{
    struct listing l = {.m = w->m, .fn = fn, .arg = arg};
    int rv = site_each_image(&w->source, pass_on, &l, err);
    return rv == 0 && w->m->history != NULL ? check_still_admin(&w->source, err) : rv;
}
