/* A project that is deleted at the source keeps its partner here, with that one's users. They go on
 * reading the public images, and those that the source still says it owns or was given. Nothing
 * here may end that by itself, because the partner belongs to this site. So each run says it, and
 * marks the pair, until the partner is deleted or disabled, or can read no copy any more. */
#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/pairs.h"
#include "agents/copy/mirror/mirror.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/connection.h"

struct inquiry {
    struct mirror *mi;
    struct site_link *here;
    json_t *copies; /* {id: true} of the images that follow the source; NULL: not read yet */
    struct err *err;
};

static void note_copy(void *arg, const json_t *mark)
{
    const struct inquiry *q = arg;
    if (mirror_here(q->mi, mark) == HERE_COPY) {
        json_set_bool(q->copies, json_str_or(mark, "id", ""), true);
    }
}

static int stop_at_copy(void *arg, const json_t *image)
{
    const struct inquiry *q = arg;
    return json_bool(q->copies, json_str_or(image, "id", ""), false) ? TSR_EEXIST : 0;
}

static int reads_a_copy(struct inquiry *q, const char *project, bool *out)
{
    const char *const filters[][2] = {{"visibility=public", ""},
                                      {"visibility=community", ""},
                                      {"owner=", project},
                                      {"member_status=all&visibility=offered:", project}};
    int rv = 0;
    if (q->copies == NULL) {
        q->copies = tsr_need(json_object());
        rv = mirror_each_mark(q->here, note_copy, q, q->err);
    }
    for (size_t i = 0; rv == 0 && i < array_len(filters); i++) {
        char filter[160];
        (void)snprintf(filter, sizeof(filter), "&status=active&%s%.64s", filters[i][0],
                       filters[i][1]);
        rv = site_each_image_with(q->here, filter, stop_at_copy, q, q->err);
    }
    *out = rv == TSR_EEXIST;
    return *out ? 0 : rv;
}

/* Returns as site_call. */
static int get(struct site_link *link, const char *prefix, const char *word, json_t **out,
               struct err *err)
{
    char_auto_t *encoded = connection_encode(word);
    json_auto_t *path = tsr_need(json_sprintf("%s%s", prefix, encoded));
    return site_call(link, "GET", json_string_value(path), NULL, out, err);
}

/* Keystone may have cut the whole list short, so this asks for the project's name. The mirror's
 * credential may read lists, but no single project. */
static int is_gone(struct inquiry *q, const json_t *pair, bool *out)
{
    site_link_auto_t keystone = site_link_new(&q->mi->m.source.keystone);
    json_auto_t *answer = NULL;
    int status =
        get(&keystone, "/v3/projects?name=", json_str(pair, "source_name"), &answer, q->err);
    const json_t *named = json_arr(answer, "projects");
    *out = status == 200 && named != NULL;
    for (size_t i = 0; i < json_array_size(named); i++) {
        *out = *out && !json_equal(json_object_get(json_array_get(named, i), "id"),
                                   json_object_get(pair, "source_project"));
    }
    return migration_code(status);
}

/* *@name_out is the name of the partner, and stays NULL if there is nothing to say. */
static int find_reader(struct inquiry *q, const json_t *pair, json_t **name_out)
{
    json_auto_t *answer = NULL;
    bool gone = false, reads = false;
    const char *ours = json_str(pair, "project");
    int status = get(q->here, "/identity/v3/projects/", ours, &answer, q->err);
    const json_t *partner = json_obj(answer, "project");
    if (status != 200 || !json_bool(partner, "enabled", true)) {
        return status == 404 ? 0 : migration_code(status);
    }
    int rv = is_gone(q, pair, &gone);
    if (rv == 0 && gone) {
        rv = reads_a_copy(q, ours, &reads);
    }
    *name_out = reads ? json_string(json_str_or(partner, "name", "")) : NULL;
    return rv;
}

static int judge_pair(struct inquiry *q, json_t *pair, json_t *changed)
{
    const char *theirs = json_str_or(pair, "source_project", "");
    json_auto_t *partner = NULL;
    bool suspect = json_bool(q->mi->m.unlisted, theirs, false) &&
                   json_str(pair, "project") != NULL && json_str(pair, "source_name") != NULL;
    int rv = suspect ? find_reader(q, pair, &partner) : 0;
    if (rv != 0) {
        return rv;
    }
    if (partner != NULL) {
        json_array_append_new(
            q->mi->m.pair_notes,
            json_sprintf("The project %s was deleted at the source, but its partner %s can still "
                         "read mirrored images here. Delete or disable the partner, as "
                         "docs/recall.md describes.",
                         json_str_or(pair, "source_name", theirs), json_string_value(partner)));
    }
    if ((partner != NULL) != (json_str(pair, "source_state") != NULL)) {
        json_object_del(pair, "source_state");
        if (partner != NULL) {
            json_set_str(pair, "source_state", "deleted");
        }
        json_array_append(changed, pair);
    }
    return 0;
}

static int judge_pairs(struct inquiry *q)
{
    json_auto_t *all = tsr_need(json_array()), *changed = tsr_need(json_array());
    int rv = pairs_read(q->here, all, q->err);
    for (size_t i = 0; rv == 0 && i < json_array_size(all); i++) {
        json_t *pair = json_array_get(all, i);
        if (strcmp(json_str_or(pair, "source", ""), q->mi->m.source_id) == 0) {
            rv = judge_pair(q, pair, changed);
        }
    }
    if (rv != 0 || q->mi->m.dry_run) {
        return rv;
    }
    rv = pairs_store(q->here, changed, q->err);
    return rv == TSR_ECONFLICT ? 0 : rv; /* the next run marks it */
}

void mirror_tell_departed(struct mirror *mi)
{
    if (json_object_size(mi->m.unlisted) == 0) {
        return;
    }
    struct err err = {0};
    site_link_auto_t here = site_link_new(&mi->own_images);
    struct inquiry q = {.mi = mi, .here = &here, .err = &err};
    if (judge_pairs(&q) != 0) {
        json_array_append_new(
            mi->m.pair_notes,
            json_sprintf("It is unknown whether the partners of projects that the source no longer "
                         "lists can read mirrored images: %s",
                         err.msg));
    }
    json_decref(q.copies);
}
