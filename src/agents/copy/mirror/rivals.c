/* While the sites were apart, each may have published a version of one name. The merge takes each
 * image alone, so both would be listed. The source has served the users, and its version wins.
 *
 * The loser is hidden with a patch, because the cluster's switch would unite the members of both.
 * It gets no mark, so no rollback lists a version that the users have never had. */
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

static void note_rival(struct mirror *mi, const json_t *winner, const json_t *rival)
{
    const char *is = mi->m.dry_run ? "would be" : "is";
    json_t *why = json_sprintf("both sites have published this name, so this version %s hidden, "
                               "and the source's %s %s listed. To list it after the way back, run "
                               "`tessera image set %s --replace`",
                               is, id_of(winner), is, id_of(rival));
    json_t *note = json_pack("{s:s,s:s,s:s,s:o}", "id", id_of(rival), "name",
                             json_str_or(rival, "name", ""), "code", "both_published", "why", why);
    (void)json_array_append_new(mi->rivals, tsr_need(note));
}

static int hide_rivals(struct worker *w, const json_t *winner, struct err *err)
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
            note_rival(mirror_of(w), winner, other);
        }
    }
    return rv;
}

static int settle(struct worker *w, const char *id, struct err *err)
{
    json_auto_t *local = NULL, *original = NULL;
    int rv = migration_read(&w->target, id, &local, err);
    if (rv != 0 || !metadata_has_data(local) || json_bool(local, "os_hidden", false) ||
        (rv = migration_read_original(w, id, &original, err)) != 0) {
        return rv;
    }
    return versions_is_in_place(original, local) ? hide_rivals(w, local, err) : 0;
}

/* A dry run has merged nothing. So it names only the rivals that no merge can hide or rename, which
 * are those that the source has never had. */
static int foresee(struct worker *w, const char *id, struct err *err)
{
    json_auto_t *local = NULL, *winner = NULL, *others = NULL;
    int rv = migration_read(&w->target, id, &local, err);
    if (rv != 0 || (rv = migration_read_original(w, id, &winner, err)) != 0) {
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
            note_rival(mirror_of(w), winner, other);
        }
    }
    return rv;
}

void mirror_settle_rivals(struct mirror *mi)
{
    if (mi->way_back != WAY_BACK_FIRST_SITE) {
        return;
    }
    struct worker w = migration_worker(&mi->m);
    site_link_free(&w.target);
    w.target = site_link_new(&mi->own_images); /* a mirror may change only its copies */
    mi->rivals = tsr_need(json_array());
    for (size_t n = 0; n < mi->m.count && !atomic_load(&mi->m.stopped); n++) {
        struct item *i = &mi->m.items[n];
        enum scope scope = mi->outcomes[n].scope;
        struct err err = {0};
        bool taken = scope == SCOPE_PROMOTED || scope == SCOPE_MADE_AWAY;
        if (taken && i->why == NULL && i->name[0] != '\0' &&
            (mi->m.dry_run ? foresee(&w, i->id, &err) : settle(&w, i->id, &err)) != 0) {
            i->why = tsr_need(strdup(err.msg));
            migration_stop_without_sites(&w);
        }
    }
    migration_worker_free(&w);
}
