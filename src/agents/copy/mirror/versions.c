#include "agents/copy/mirror/versions.h"

#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/state.h"
#include "tessera/base/digest.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/connection.h"
#include "tessera/model/image_status.h"
#include "tessera/model/image_version.h"

/* Nobody finds an image by a name that so many have, as a server's nightly snapshots may. Looking
 * at all of them for each new one would only slow the run down. */
enum { NAMESAKES_MAX = 25 };

static const char *id_of(const json_t *image)
{
    return json_str_or(image, "id", "");
}

static bool is_hidden(const json_t *image)
{
    return json_bool(image, "os_hidden", false);
}

static bool has_name(const json_t *image)
{
    return json_str_or(image, "name", "")[0] != '\0';
}

/* A withdrawn copy may have given up its owner to make room in a quota. "": it never had one. */
static const char *owner_of(const json_t *image)
{
    return json_str_or(image, "owner", json_str_or(image, mirror_former_owner, ""));
}

/* --- finding the versions ------------------------------------------------------------------- */

struct namesakes {
    const json_t *image; /* whose name they have; it is not among them */
    const char *owner;
    const char *filter; /* more parameters of the list */
    json_t *found;
    bool more; /* than NAMESAKES_MAX */
};

static void namesakes_free(struct namesakes *n)
{
    json_decref(n->found);
}
#define namesakes_auto_t struct namesakes __attribute__((cleanup(namesakes_free)))

static int add_listed(struct site_link *link, struct namesakes *n, const char *owner_key,
                      struct err *err)
{
    json_auto_t *page = NULL;
    char_auto_t *name = connection_encode(json_str_or(n->image, "name", ""));
    char_auto_t *owner = connection_encode(n->owner);
    buf_auto_t path = {0};
    (void)buf_printf(&path, "/v2/images?visibility=all&limit=%d&name=eq:%s%s", NAMESAKES_MAX + 1,
                     name, n->filter != NULL ? n->filter : "");
    if (owner[0] != '\0') {
        (void)buf_printf(&path, "&%s=%s", owner_key, owner);
    }
    int status = site_call(link, "GET", tsr_need(path.failed ? NULL : path.data), NULL, &page, err);
    const json_t *images = json_arr(page, "images");
    n->more = n->more || json_array_size(images) > NAMESAKES_MAX;
    n->found = n->found != NULL ? n->found : tsr_need(json_array());
    for (size_t i = 0; i < json_array_size(images); i++) {
        json_t *other = json_array_get(images, i);
        if (strcmp(id_of(other), id_of(n->image)) != 0 && strcmp(owner_of(other), n->owner) == 0 &&
            json_array_append(n->found, other) != 0) {
            tsr_out_of_memory();
        }
    }
    return migration_code(status);
}

static int list_here(struct worker *w, struct namesakes *n, struct err *err)
{
    int rv = add_listed(&w->target, n, "owner", err);
    return rv == 0 && n->owner[0] != '\0' ? add_listed(&w->target, n, mirror_former_owner, err)
                                          : rv;
}

int versions_list_here(struct worker *w, const json_t *local, bool hidden, json_t **out,
                       struct err *err)
{
    namesakes_auto_t here = {
        .image = local, .owner = owner_of(local), .filter = hidden ? "&os_hidden=true" : NULL};
    int rv = add_listed(&w->target, &here, "owner", err);
    *out = json_incref(here.found);
    return rv;
}

static struct namesakes namesakes_of_copy(const struct worker *w, const json_t *original)
{
    return (struct namesakes){
        .image = original,
        .owner = metadata_project(w->projects, json_str_or(original, "owner", ""))};
}

/* Whether one of @images is a copy from the source that has its data. */
static int any_is_whole_copy(struct worker *w, const json_t *images, bool *out, struct err *err)
{
    *out = false;
    for (size_t i = 0; i < json_array_size(images) && !*out; i++) {
        json_auto_t *mark = NULL;
        int rv = mirror_read_mark(&w->target, id_of(json_array_get(images, i)), &mark, err);
        if (rv != 0) {
            return rv;
        }
        *out = mirror_here(mirror_of(w), mark) == HERE_COPY && json_bool(mark, "whole", false);
    }
    return 0;
}

int versions_has_predecessor(struct worker *w, const json_t *original, bool *out, struct err *err)
{
    namesakes_auto_t here = namesakes_of_copy(w, original);
    *out = false;
    if (!has_name(original) || is_hidden(original) || !metadata_has_data(original)) {
        return 0;
    }
    int rv = list_here(w, &here, err);
    return rv != 0 || here.more ? rv : any_is_whole_copy(w, here.found, out, err);
}

/* --- waiting for the new version ------------------------------------------------------------ */

bool versions_is_in_place(const json_t *local, const json_t *original)
{
    return metadata_has_data(local) && !is_hidden(local) && step_same_text(local, original, "name");
}

/* When a run has copied all its data, it knows which images it leaves out on purpose. Returns the
 * outcome of such an image, or NULL. */
static const struct outcome *find_left_out(const struct mirror *mi, const char *id)
{
    for (size_t n = 0; n < mi->m.count && mi->data_copied; n++) {
        if (strcmp(mi->m.items[n].id, id) == 0) {
            bool left_out = mi->m.items[n].why == NULL && mi->outcomes[n].action > ACTION_ALIGN;
            return left_out ? &mi->outcomes[n] : NULL;
        }
    }
    return NULL;
}

/* Whether the copy @local is listed under a name that no longer finds its @original. Some
 * publishers rename the old version instead of hiding it. */
static bool is_superseded(const json_t *local, const json_t *original)
{
    return metadata_has_data(local) && has_name(local) && !is_hidden(local) &&
           (is_hidden(original) || !step_same_text(local, original, "name"));
}

/* Where the version is that the source lists in the place of a copy. A higher one counts first. */
enum successor {
    SUCCESSOR_NONE,     /* it has arrived, or there is none to wait for */
    SUCCESSOR_UNTAGGED, /* no run will bring it */
    SUCCESSOR_COMING,
    SUCCESSOR_WHOLE, /* its data is here, and only the switch is left */
};

/* A version that stays listed under another name waits only for data. Otherwise two images that
 * have exchanged their names would wait for each other. */
static int locate(struct worker *w, const json_t *successor, const json_t *old, enum successor *out,
                  struct err *err)
{
    const struct mirror *mi = mirror_of(w);
    const struct outcome *left_out = find_left_out(mi, id_of(successor));
    json_auto_t *local = NULL;
    int rv = migration_read(&w->target, id_of(successor), &local, err);
    bool arrived =
        is_hidden(old) ? versions_is_in_place(local, successor) : metadata_has_data(local);
    /* A run with --adopt has no tags of its own, and skips what the timer's tags do not select. */
    bool skipped =
        left_out != NULL && left_out->action == ACTION_IGNORE && left_out->unselected_before;
    *out = SUCCESSOR_NONE;
    if (rv != 0 || arrived || !metadata_has_data(successor)) {
        return rv;
    }
    if (local == NULL && (skipped || !mirror_selects(mi, successor))) {
        *out = SUCCESSOR_UNTAGGED;
    } else if (left_out == NULL) {
        *out = metadata_has_data(local) ? SUCCESSOR_WHOLE : SUCCESSOR_COMING;
    }
    return 0;
}

static int find_successor(struct worker *w, const json_t *original, const json_t *local,
                          enum successor *out, struct err *err)
{
    namesakes_auto_t there = {.image = local, .owner = owner_of(original)};
    int rv = add_listed(&w->source, &there, "owner", err);
    for (size_t i = 0; i < json_array_size(there.found) && rv == 0 && !there.more; i++) {
        enum successor one = SUCCESSOR_NONE;
        rv = locate(w, json_array_get(there.found, i), original, &one, err);
        *out = one > *out ? one : *out;
    }
    return rv;
}

/* A name that finds nothing is better than a withdrawn version. So that one waits only for the
 * switch that this run is about to make. A version that a switch has published under another name
 * waits for no successor that will never come, because that name needs it. */
static enum hold hold_of_old(const struct mirror *mi, const json_t *original,
                             enum successor successor)
{
    if (successor == SUCCESSOR_NONE) {
        return HOLD_NONE;
    }
    if (image_version_is(original, VERSION_WITHDRAWN)) {
        return successor == SUCCESSOR_WHOLE && !mi->data_copied ? HOLD_LISTED : HOLD_NONE;
    }
    if (successor != SUCCESSOR_UNTAGGED) {
        return HOLD_LISTED;
    }
    return is_hidden(original) || image_version_published(original) == 0 ? HOLD_STRANDED
                                                                         : HOLD_NONE;
}

int versions_hold(struct worker *w, const json_t *original, const json_t *local, json_t *want,
                  struct outcome *o, struct err *err)
{
    enum successor successor = SUCCESSOR_NONE;
    bool waits = false;
    int rv =
        is_superseded(local, original) ? find_successor(w, original, local, &successor, err) : 0;
    o->hold = hold_of_old(mirror_of(w), original, successor);
    if (o->hold != HOLD_NONE) {
        json_set_bool(want, "os_hidden", false);
        json_set_str(want, "name", json_str(local, "name"));
        return rv;
    }
    o->leaves_name = o->leaves_name || successor == SUCCESSOR_UNTAGGED;
    if (rv == 0 && !versions_is_in_place(local, original)) {
        rv = versions_has_predecessor(w, original, &waits, err);
    }
    if (waits) {
        o->hold = HOLD_HIDDEN;
        json_set_bool(want, "os_hidden", true);
    }
    return rv;
}

/* --- switching ------------------------------------------------------------------------------ */

/* Gives the copy @id the name and os_hidden of its @original, or hides it if that is NULL. */
static int set_listing(struct worker *w, const char *id, const json_t *original, struct err *err)
{
    char path[128];
    json_auto_t *patch =
        tsr_need(json_pack("[{s:s,s:s,s:b}]", "op", "replace", "path", "/os_hidden", "value",
                           original == NULL || is_hidden(original)));
    if (original != NULL &&
        json_array_append_new(patch, json_pack("{s:s,s:s,s:s?}", "op", "replace", "path", "/name",
                                               "value", json_str(original, "name"))) != 0) {
        tsr_out_of_memory();
    }
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    return migration_code(site_call(&w->target, "PATCH", path, patch, NULL, err));
}

int versions_hide(struct worker *w, const char *id, struct err *err)
{
    return set_listing(w, id, NULL, err);
}

/* Appends {local, original, mark} to @replaced if the listed image @local gives way to the copy of
 * @successor. Its original is then hidden, renamed or gone. */
static int note_if_replaced(struct worker *w, const json_t *successor, json_t *local,
                            json_t *replaced, struct err *err)
{
    json_auto_t *original = NULL, *mark = NULL;
    int rv = migration_read_original(w, id_of(local), &original, err);
    if (rv == 0 && original == NULL) { /* it may have been deleted while the data was copied */
        rv = mirror_close(w, id_of(local), err);
    }
    if (rv != 0 || (rv = mirror_read_mark(&w->target, id_of(local), &mark, err)) != 0) {
        return rv;
    }
    bool withdrawn = original == NULL && json_str(mark, "gone") != NULL;
    bool gives_way = withdrawn ? image_status_in(successor, IMAGE_ACTIVE)
                               : original != NULL && is_superseded(local, original);
    if (mirror_here(mirror_of(w), mark) == HERE_COPY && gives_way &&
        json_array_append_new(replaced, json_pack("{s:O,s:O?,s:O}", "local", local, "original",
                                                  original, "mark", mark)) != 0) {
        tsr_out_of_memory();
    }
    return 0;
}

/* The cluster's switch hands the old version's members on to the new one, and finds the old one by
 * its owner. The mirror can use it only where that gives just what the source has. */
static int needs_patches(struct worker *w, const json_t *successor, const json_t *old, bool *out,
                         struct err *err)
{
    json_auto_t *before = NULL, *after = NULL;
    int rv;
    if ((rv = state_read(&w->target, old, &before, err)) != 0 ||
        (rv = state_read(&w->target, successor, &after, err)) != 0) {
        return rv;
    }
    const char *project;
    json_t *answer;
    *out = !step_same_text(old, successor, "owner");
    json_object_foreach(json_obj(before, STATE_MEMBERS), project, answer)
    {
        *out =
            *out || !json_equal(answer, json_object_get(json_obj(after, STATE_MEMBERS), project));
    }
    return 0;
}

/* *done_out stays false if the cluster cannot do it in one change. It refuses to take a name from
 * projects, which the source may have done with two patches. */
static int switch_at_once(struct worker *w, const char *id, const json_t *replaced, bool *done_out,
                          struct err *err)
{
    char path[128];
    json_auto_t *successor = NULL;
    bool unfit = false;
    int rv = migration_read(&w->target, id, &successor, err);
    for (size_t i = 0; i < json_array_size(replaced) && rv == 0 && !unfit; i++) {
        rv = needs_patches(w, successor, json_obj(json_array_get(replaced, i), "local"), &unfit,
                           err);
    }
    if (rv != 0 || unfit) {
        return rv;
    }
    struct err why = {0};
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/replace", id);
    int status = site_call(&w->target, "POST", path, NULL, NULL, &why);
    *done_out = migration_code(status) == 0;
    return status < 0 ? err_set(err, status, "%s", why.msg) : 0;
}

static int switch_in_turn(struct worker *w, const json_t *original, struct err *err)
{
    namesakes_auto_t here = namesakes_of_copy(w, original);
    json_auto_t *replaced = tsr_need(json_array());
    bool done = false;
    int rv = list_here(w, &here, err);
    for (size_t i = 0; i < json_array_size(here.found) && rv == 0; i++) {
        rv = note_if_replaced(w, original, json_array_get(here.found, i), replaced, err);
    }
    bool replaces_all = !here.more && json_array_size(replaced) == json_array_size(here.found);
    if (rv == 0 && replaces_all) {
        rv = switch_at_once(w, id_of(original), replaced, &done, err);
    }
    /* With patches, the name has two matches for a moment. If the run ends there, the next one
     * hides the old version. After the cluster's switch, only a renamed one has something left. */
    if (rv == 0 && !done) {
        rv = set_listing(w, id_of(original), original, err);
    }
    for (size_t i = 0; i < json_array_size(replaced) && rv == 0; i++) {
        const json_t *old = json_array_get(replaced, i), *local = json_obj(old, "local");
        rv = set_listing(w, id_of(local), json_obj(old, "original"), err);
        mirror_copy_time(w, json_obj(old, "original"), local, json_obj(old, "mark"));
    }
    return rv;
}

/* The cluster's switch hides all that is listed under the name. If two new versions switched at
 * once, one could hide the other, which its list did not have yet. */
int versions_switch(struct worker *w, const json_t *original, struct err *err)
{
    const char *name = json_str_or(original, "name", "");
    turn_auto_t turn = {0};
    struct chunk_id key;
    digest_of(DIGEST_SHA256, name, strlen(name), key.bytes);
    turn_take(&turn, &mirror_of(w)->names, &key, 1);
    return switch_in_turn(w, original, err);
}

int versions_hide_withdrawn(struct worker *w, const json_t *local, bool *hidden_out,
                            struct err *err)
{
    namesakes_auto_t here = {.image = local, .owner = owner_of(local), .filter = "&status=active"};
    bool has_successor = false;
    if (is_hidden(local) || !has_name(local)) {
        return 0;
    }
    int rv = list_here(w, &here, err);
    if (rv != 0 || (rv = any_is_whole_copy(w, here.found, &has_successor, err)) != 0 ||
        !has_successor) {
        return rv;
    }
    *hidden_out = true;
    return w->m->dry_run ? 0 : versions_hide(w, id_of(local), err);
}
