/* While the sites were apart, each may have published a version of one name. The merge takes each
 * image alone, so both would be listed. The source has served the users, and its version wins.
 *
 * The loser is hidden with a patch, because the cluster's switch would unite the members of both.
 * It gets no mark, so no rollback lists a version that the users have never had.
 *
 * Outside a way back, a promoted version or one that a restored source has lost stays listed beside
 * the source's next one. Only an operator knows which of them is right, so each run names it. */
#include <string.h>

#include "agents/copy/mirror/versions.h"
#include "tessera/base/need.h"
#include "tessera/model/image_version.h"

static const char *id_of(const json_t *image)
{
    return json_str_or(image, "id", "");
}

/* Nova's backups of a server share a name too, but have no history. A hidden version with a mark
 * has its place in the history, and is no rival. */
static bool may_be_rival(const json_t *winner, const json_t *other)
{
    if (json_bool(other, "os_hidden", false)) {
        return image_version_published(other) != 0 && !image_version_is(other, VERSION_EARLIER) &&
               !image_version_is(other, VERSION_WITHDRAWN);
    }
    return image_version_published(winner) != 0 || image_version_published(other) != 0;
}

/* A rival is this site's own, and the source does not show it as this site does. One that an
 * earlier run has hidden still counts, so that the run which ends the way back names it too. */
static int is_rival(struct worker *w, const json_t *other, bool *out, struct err *err)
{
    json_auto_t *mark = NULL, *original = NULL;
    int rv = mirror_read_mark(&w->target, id_of(other), &mark, err);
    if (rv != 0 || (rv = migration_read_original(w, id_of(other), &original, err)) != 0) {
        return rv;
    }
    enum here here = mirror_here(mirror_of(w), mark);
    bool agrees = json_bool(other, "os_hidden", false) ? original != NULL
                                                       : versions_is_in_place(original, other);
    *out = (here == HERE_OWN || here == HERE_PROMOTED) && !agrees;
    return 0;
}

static void note_rival(struct worker *w, const struct item *winner, const json_t *rival)
{
    const char *is = w->m->dry_run ? "would be" : "is";
    json_t *why = json_sprintf("both sites have published this name, so this version %s hidden, "
                               "and the source's %s %s listed. To list it after the way back, run "
                               "`tessera image set %s --replace`",
                               is, winner->id, is, id_of(rival));
    mirror_note_name(mirror_of(w), id_of(rival), winner->name, "both_published", why);
}

static int hide_rivals(struct worker *w, const struct item *item, const json_t *winner,
                       struct err *err)
{
    json_auto_t *others = NULL, *hidden = NULL;
    int rv = versions_list_here(w, winner, false, &others, err);
    if (rv != 0 || (rv = versions_list_here(w, winner, true, &hidden, err)) != 0) {
        return rv;
    }
    (void)json_array_extend(others, hidden);
    for (size_t i = 0; i < json_array_size(others) && rv == 0; i++) {
        const json_t *other = json_array_get(others, i);
        bool rival = false;
        rv = may_be_rival(winner, other) ? is_rival(w, other, &rival, err) : 0;
        if (rival && (rv = versions_hide(w, id_of(other), err)) == 0) {
            note_rival(w, item, other);
        }
    }
    return rv;
}

static int settle(struct worker *w, const struct item *item, struct err *err)
{
    json_auto_t *local = NULL, *original = NULL;
    int rv = migration_read(&w->target, item->id, &local, err);
    if (rv != 0 || !metadata_has_data(local) || json_bool(local, "os_hidden", false) ||
        (rv = migration_read_original(w, item->id, &original, err)) != 0) {
        return rv;
    }
    return versions_is_in_place(original, local) ? hide_rivals(w, item, local, err) : 0;
}

/* A dry run has merged nothing. So it names only the rivals that no merge can hide or rename, which
 * are those that the source has never had. */
static int foresee(struct worker *w, const struct item *item, struct err *err)
{
    json_auto_t *local = NULL, *winner = NULL, *others = NULL;
    int rv = migration_read(&w->target, item->id, &local, err);
    if (rv != 0 || (rv = migration_read_original(w, item->id, &winner, err)) != 0) {
        return rv;
    }
    if (!metadata_has_data(winner) || json_bool(winner, "os_hidden", false) ||
        json_bool(local, "os_hidden", false)) {
        return 0;
    }
    json_auto_t *copy = tsr_need(json_deep_copy(winner));
    (void)json_set_str(copy, "owner",
                       metadata_project(w->projects, json_str_or(winner, "owner", "")));
    rv = versions_list_here(w, copy, false, &others, err);
    for (size_t i = 0; i < json_array_size(others) && rv == 0; i++) {
        const json_t *other = json_array_get(others, i);
        json_auto_t *original = NULL;
        bool rival = false;
        rv = may_be_rival(winner, other) ? is_rival(w, other, &rival, err) : 0;
        if (rival && (rv = migration_read_original(w, id_of(other), &original, err)) == 0 &&
            original == NULL) {
            note_rival(w, item, other);
        }
    }
    return rv;
}

static void settle_way_back(struct mirror *mi)
{
    struct worker w = migration_worker(&mi->m);
    site_link_free(&w.target);
    w.target = site_link_new(&mi->own_images); /* a mirror may change only its copies */
    for (size_t n = 0; n < mi->m.count && !atomic_load(&mi->m.stopped); n++) {
        struct item *i = &mi->m.items[n];
        enum scope scope = mi->outcomes[n].scope;
        struct err err = {0};
        bool taken = scope == SCOPE_PROMOTED || scope == SCOPE_MADE_AWAY;
        if (taken && i->why == NULL && i->name[0] != '\0' &&
            (mi->m.dry_run ? foresee(&w, i, &err) : settle(&w, i, &err)) != 0) {
            i->why = tsr_need(strdup(err.msg));
            migration_stop_without_sites(&w);
        }
    }
    migration_worker_free(&w);
}

/* --- outside a way back --------------------------------------------------------------------- */

static int note_second_match(struct worker *w, const json_t *copy, const json_t *other,
                             struct err *err)
{
    json_auto_t *mark = NULL;
    const char *id = id_of(other);
    int rv = mirror_read_mark(&w->target, id, &mark, err);
    if (rv != 0) {
        return rv;
    }
    enum here here = mirror_here(mirror_of(w), mark);
    json_auto_t *advice =
        here == HERE_OWN || here == HERE_PROMOTED
            ? json_sprintf("To hide this one, run `tessera image set %s --hidden`", id)
            : json_sprintf("To hide this copy, run `tessera mirror promote %s` and `tessera image "
                           "set %s --hidden`",
                           id, id);
    mirror_note_name(mirror_of(w), id, json_str_or(other, "name", ""), "two_matches",
                     json_sprintf("its name has two matches here, because the source's version %s "
                                  "is listed too. %s",
                                  id_of(copy), json_string_value(tsr_need(advice))));
    return 0;
}

/* @name has a name and an owner. The copies that follow the source are the keys of @following. */
static int note_second_matches(struct worker *w, const json_t *name, const json_t *following,
                               struct err *err)
{
    json_auto_t *listed = NULL;
    json_t *copy = NULL, *image;
    size_t n;
    int rv = versions_list_here(w, name, false, &listed, err);
    json_array_foreach(listed, n, image)
    {
        copy = json_object_get(following, id_of(image)) != NULL ? image : copy;
    }
    for (n = 0; copy != NULL && n < json_array_size(listed) && rv == 0; n++) {
        image = json_array_get(listed, n);
        if (json_object_get(following, id_of(image)) == NULL && may_be_rival(copy, image)) {
            rv = note_second_match(w, copy, image, err);
        }
    }
    return rv;
}

/* Whether the source has had the image here, and the run leaves it as it is all the same. */
static bool stays_behind(const struct outcome *o)
{
    return o->action == ACTION_IGNORE || o->action >= ACTION_LEAVE_PROMOTED;
}

/* Only the names of images that stay behind cost a request. */
static void find_second_matches(struct mirror *mi)
{
    json_auto_t *following = tsr_need(json_object()), *names = tsr_need(json_object());
    struct worker w = migration_worker(&mi->m);
    for (size_t n = 0; n < mi->m.count; n++) {
        const struct item *i = &mi->m.items[n];
        if (mi->outcomes[n].action == ACTION_ALIGN) {
            json_set_bool(following, i->id, true);
        } else if (stays_behind(&mi->outcomes[n]) && i->name[0] != '\0') {
            json_object_set_new(names, i->name, json_object()); /* gets the owners that are done */
        }
    }
    for (size_t n = 0; n < mi->m.count && !atomic_load(&mi->m.stopped); n++) {
        struct item *i = &mi->m.items[n];
        json_t *done = json_obj(names, i->name);
        if (mi->outcomes[n].action != ACTION_ALIGN || i->why != NULL || done == NULL ||
            json_bool(done, i->owner, false)) {
            continue;
        }
        struct err err = {0};
        json_auto_t *name = json_pack("{s:s,s:s}", "name", i->name, "owner",
                                      metadata_project(w.projects, i->owner));
        json_set_bool(done, i->owner, true);
        if (note_second_matches(&w, name, following, &err) != 0) {
            i->why = tsr_need(strdup(err.msg));
            migration_stop_without_sites(&w);
        }
    }
    migration_worker_free(&w);
}

void mirror_settle_rivals(struct mirror *mi)
{
    if (mi->way_back == WAY_BACK_FIRST_SITE) {
        settle_way_back(mi);
    } else {
        find_second_matches(mi);
    }
}
