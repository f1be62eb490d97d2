#include "agents/copy/migrate/pairs.h"

#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/pairing.h"
#include "agents/copy/migrate/state.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/connection.h"
#include "tessera/sys/clock.h"

enum { STORED_AT_ONCE = 1000, TRIES = 3, PAIRS_A_MS = 5 };

/* --- the cluster's records ------------------------------------------------------------------ */

int pairs_read_at(struct site_link *link, const char *query, json_t *all, struct err *err)
{
    char marker[512] = "", path[2048];
    do {
        json_auto_t *page = NULL;
        char_auto_t *encoded = connection_encode(marker);
        (void)snprintf(path, sizeof(path), "%s%s", query, encoded);
        int status = site_call(link, "GET", path, NULL, &page, err);
        if (status == 404) {
            return err_set(err, TSR_EFORBIDDEN,
                           "%s keeps no pairs of projects: upgrade its hosts first",
                           link->site->name);
        }
        if (status != 200) {
            return status < 0 ? status : TSR_EINVAL;
        }
        (void)json_array_extend(all, json_arr(page, "pairs"));
        const char *next = json_str_or(page, "next_pair", "");
        if (next[0] != '\0' && strncmp(next, marker, sizeof(marker) - 1) <= 0) {
            return err_set(err, TSR_EPROTO, "%s repeats a page of its pairs", link->site->name);
        }
        (void)str_copy(marker, sizeof(marker), next);
    } while (marker[0] != '\0');
    return 0;
}

int pairs_read(struct site_link *link, json_t *all, struct err *err)
{
    return pairs_read_at(link, "/v1/project-pairs?marker=", all, err);
}

json_t *pairs_of_source(const json_t *all, const char *source)
{
    json_t *pairs = tsr_need(json_object()), *pair;
    size_t i;
    json_array_foreach(all, i, pair)
    {
        if (strcmp(json_str_or(pair, "source", ""), source) == 0) {
            json_object_set_new(pairs, json_str_or(pair, "source_project", ""), json_copy(pair));
        }
    }
    return pairs;
}

int pairs_store(struct site_link *link, const json_t *pairs, struct err *err)
{
    for (size_t n = 0; n < json_array_size(pairs);) {
        json_auto_t *body = json_pack("{s:[]}", "pairs");
        for (size_t i = 0; i < STORED_AT_ONCE && n < json_array_size(pairs); i++) {
            json_array_append(json_arr(body, "pairs"), json_array_get(pairs, n++));
        }
        int status = site_call(link, "POST", "/v1/project-pairs", body, NULL, err);
        if (migration_code(status) != 0) {
            return status == 409 ? TSR_ECONFLICT : migration_code(status);
        }
    }
    return 0;
}

/* Stores those of @pairs that differ from @stored. */
static int store_changes(struct migration *m, const json_t *stored, json_t *pairs, struct err *err)
{
    site_link_auto_t link = site_link_new(&m->target);
    json_auto_t *changed = json_array();
    char url[SITE_URL];
    const char *id;
    json_t *pair;
    json_object_foreach(pairs, id, pair)
    {
        if (!json_equal(pair, json_obj(stored, id))) {
            json_set_str(pair, "source", m->source_id);
            json_set_str(pair, "from", redact_url(m->source.site.servers[0].url, url, sizeof(url)));
            json_set_int(pair, "version", json_int(json_obj(stored, id), "version", 0));
            json_array_append(changed, pair);
        }
    }
    return m->dry_run ? 0 : pairs_store(&link, changed, err);
}

/* --- the owners and members of existing copies ---------------------------------------------- */

struct copies {
    json_t *by_id;  /* a boolean at first, and then {owner, visibility, created_at, updated_at} */
    json_t *shared; /* {id: true} of those that are shared on both sides */
    json_t *owners; /* as in struct pairing */
};

static int note_migrated(void *arg, const json_t *image)
{
    const struct copies *c = arg;
    return json_set_bool(c->by_id, json_str_or(image, "id", ""), true);
}

static int note_copy(void *arg, const json_t *image)
{
    const struct copies *c = arg;
    const char *id = json_str_or(image, "id", "");
    if (json_object_get(c->by_id, id) != NULL) {
        json_t *copy =
            json_pack("{s:n,s:n,s:n,s:n}", "owner", "visibility", "created_at", "updated_at");
        json_object_update_existing(copy, (json_t *)(uintptr_t)image);
        json_object_set_new(c->by_id, id, copy);
    }
    return 0;
}

/* Users choose the ids of images, but not their times. */
static int note_original(void *arg, const json_t *image)
{
    const struct copies *c = arg;
    const json_t *copy = json_obj(c->by_id, json_str_or(image, "id", ""));
    const char *theirs = json_str_or(image, "owner", ""), *ours = json_str(copy, "owner");
    if (copy == NULL || !step_same_text(image, copy, "created_at")) {
        return 0;
    }
    if (merge_is_shared(image) && merge_is_shared(copy)) {
        json_set_bool(c->shared, json_str_or(image, "id", ""), true);
    }
    if (theirs[0] == '\0' || ours == NULL) {
        return 0;
    }
    if (json_obj(c->owners, theirs) == NULL) {
        json_object_set_new(c->owners, theirs, json_object());
    }
    json_t *votes = json_obj(c->owners, theirs);
    return json_set_bool(
        votes, ours, json_bool(votes, ours, false) || step_same_text(image, copy, "updated_at"));
}

/* An image that was deleted since it was listed has no members. */
static int read_share_times(struct site_link *link, const char *id, json_t **out, struct err *err)
{
    int status = state_read_member_field(link, id, "created_at", "", out, err);
    return status == 404 ? 0 : migration_code(status);
}

static int add_share(struct site_link *here, struct site_link *there, const char *id, bool follows,
                     json_t *shares, struct err *err)
{
    json_auto_t *ours = NULL, *theirs = NULL;
    int rv = read_share_times(here, id, &ours, err);
    if (rv != 0 || json_object_size(ours) == 0) {
        return rv;
    }
    rv = read_share_times(there, id, &theirs, err);
    json_array_append_new(
        shares, json_pack("{s:O,s:O,s:b}", "theirs", theirs, "ours", ours, "follows", follows));
    return rv;
}

/* Fills the `owners` and `shares` of @p. */
static int read_copies(struct migration *m, json_t *mirrored, const struct pairing *p,
                       struct err *err)
{
    site_link_auto_t here = site_link_new(&m->target);
    site_link_auto_t there = site_link_new(&m->source.site);
    json_auto_t *by_id = mirrored != NULL ? json_copy(mirrored) : json_object();
    json_auto_t *shared = json_object();
    struct copies c = {.by_id = by_id, .shared = shared, .owners = p->owners};
    const char *id;
    json_t *unused;
    int rv = migration_each_origin(m, note_migrated, &c, err);
    if (rv != 0 || json_object_size(by_id) == 0) {
        return rv;
    }
    if ((rv = site_each_image(&here, note_copy, &c, err)) != 0 ||
        (rv = site_each_image(&there, note_original, &c, err)) != 0) {
        return rv;
    }
    json_object_foreach(shared, id, unused)
    {
        rv = add_share(&here, &there, id, json_bool(mirrored, id, false), p->shares, err);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* --- a run ---------------------------------------------------------------------------------- */

/* URLs change, but the ids of projects do not. Returns "" for a new source. */
static const char *recognize(const json_t *all, const json_t *theirs)
{
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *pair = json_array_get(all, i);
        if (json_str(pair, "source_name") != NULL &&
            json_obj(theirs, json_str_or(pair, "source_project", "")) != NULL) {
            return json_str_or(pair, "source", "");
        }
    }
    return "";
}

static void name_source(struct migration *m, const char *known)
{
    const char *url = m->source.keystone.servers[0].url;
    uint8_t digest[32];
    if (known[0] != '\0') {
        (void)str_copy(m->source_id, sizeof(m->source_id), known);
        return;
    }
    digest_of(DIGEST_SHA256, url, strlen(url), digest);
    hex_encode(digest, 8, m->source_id);
}

static void use_pairs(struct migration *m, const struct pairing *p, bool returning)
{
    const char *id;
    json_t *pair;
    m->projects = pairing_translation(p, returning);
    m->partners = tsr_need(json_object());
    json_object_foreach(p->pairs, id, pair)
    {
        json_set_str(m->partners, id, pairing_local_id(pair));
        pairing_add_former(pair, p->ours, m->former_ids);
        if (json_str(pair, "project") == NULL) {
            json_set_str(m->unknown, id, json_str_or(pair, "source_name", id));
        } else if (json_object_size(p->theirs) > 0 && json_obj(p->theirs, id) == NULL) {
            json_set_bool(m->unlisted, id, true);
        }
    }
}

/* With an external Keystone ids stay as they are. Pairs are from the time before it. */
static void undo_pairs(struct migration *m, const json_t *all)
{
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *pair = json_array_get(all, i);
        json_set_str(m->former_ids, pairing_local_id(pair), json_str(pair, "source_project"));
    }
}

static int prepare_once(struct migration *m, const struct pairs_source *source, struct err *err)
{
    site_link_auto_t link = site_link_new(&m->target);
    json_auto_t *all = json_array(), *ours = NULL, *theirs = NULL;
    int rv; /* The pairs are read first, so that a partner that the list lacks was deleted. */
    if ((rv = pairs_read(&link, all, err)) != 0 ||
        (rv = migration_own_projects(&link, &ours, err)) != 0 ||
        (ours != NULL && (rv = migration_their_projects(m, ours, &theirs, err)) != 0)) {
        return rv;
    }
    const char *known = recognize(all, theirs);
    name_source(m, source->cluster != NULL ? source->cluster : known);
    if (ours == NULL) {
        undo_pairs(m, all);
        return 0;
    }
    json_auto_t *stored = pairs_of_source(all, m->source_id);
    /* A new mirror continues with the pairs of a migration from the same cloud. */
    json_auto_t *pairs = pairs_of_source(all, json_object_size(stored) > 0 ? m->source_id : known);
    json_auto_t *owners = json_object(), *shares = json_array();
    const struct pairing p = {.pairs = pairs,
                              .theirs = theirs,
                              .ours = ours,
                              .reverse = source->reverse,
                              .inherited = source->inherited,
                              .owners = owners,
                              .shares = shares,
                              .notes = m->pair_notes};
    if (json_object_size(pairs) == 0 && (rv = read_copies(m, source->mirrored, &p, err)) != 0) {
        return rv;
    }
    /* The cluster gives a project no second partner, so the old pairs must end there first. */
    if (pairing_end_overruled(&p) && !m->dry_run) {
        rv = store_changes(m, stored, pairs, err);
        return rv != 0 ? rv : err_set(err, TSR_ECONFLICT, "the source keeps changing its pairs");
    }
    json_array_clear(m->pair_notes);
    pairing_update(&p);
    rv = store_changes(m, stored, pairs, err);
    if (rv == 0) {
        use_pairs(m, &p, source->returning);
    }
    return rv;
}

int pairs_prepare(struct migration *m, const struct pairs_source *source, struct err *err)
{
    int rv = TSR_ECONFLICT; /* with another run, or with an operator */
    for (unsigned n = 0; n < TRIES && rv == TSR_ECONFLICT; n++) {
        *err = (struct err){0};
        rv = prepare_once(m, source, err);
    }
    return rv;
}

static void use_changed_pairs(struct worker *w, json_t *pairs)
{
    const struct migration *m = w->m;
    json_auto_t *moves = tsr_need(json_object()); /* {id here when the run began: id now} */
    const char *id;
    json_t *value;
    json_decref(w->projects);
    json_decref(w->former_ids);
    w->projects = tsr_need(json_copy(m->projects));
    w->former_ids = tsr_need(json_object());
    json_object_foreach(pairs, id, value)
    {
        const char *before = json_str_or(m->partners, id, id), *now = pairing_local_id(value);
        if (strcmp(before, now) != 0) {
            json_set_str(w->projects, id, now);
            json_set_str(moves, before, now);
        }
    }
    json_object_foreach(m->former_ids, id, value)
    {
        json_set_str(w->former_ids, id, metadata_project(moves, json_string_value(value)));
    }
}

/* Thousands of pairs take long to read, so the more there are, the longer an answer serves. A dry
 * run has not stored the pairs that it uses. */
int pairs_refresh(struct worker *w, struct err *err)
{
    const struct migration *m = w->m;
    uint64_t now = clock_now_ms();
    if (m->partners == NULL || m->dry_run ||
        now - w->pairs_read_ms < json_object_size(m->partners) / PAIRS_A_MS) {
        return 0;
    }
    json_auto_t *all = json_array();
    int rv = pairs_read(&w->target, all, err);
    if (rv != 0) {
        return rv;
    }
    json_auto_t *pairs = pairs_of_source(all, m->source_id);
    use_changed_pairs(w, pairs);
    w->pairs_read_ms = now;
    return 0;
}

int pairs_add_owners(struct migration *m, struct err *err)
{
    json_auto_t *added = json_object();
    for (size_t n = 0; n < m->count && m->projects != NULL; n++) {
        const char *owner = m->items[n].owner;
        if (owner[0] != '\0' && utf8_valid(owner, strlen(owner)) &&
            json_str(m->projects, owner) == NULL) {
            (void)pairing_entry(&(struct pairing){.pairs = added}, owner);
            json_set_str(m->unknown, owner, owner);
        }
    }
    int rv = store_changes(m, NULL, added, err);
    return rv == TSR_ECONFLICT ? 0 : rv; /* another run has added them */
}
