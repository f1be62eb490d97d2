#include "agents/backup/backup_order.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_folder.h"
#include "tessera/base/need.h"

/* A backup names all earlier ones, because pruning removes links from the middle of a chain. A head
 * has room for this many, and the oldest of a larger directory are followed through others. */
enum { PREDECESSORS_MAX = 500 };

/* --- who follows whom ----------------------------------------------------------------------- */

struct node {
    json_t *facts;
    const char *digest, *cluster; /* digest: NULL unless it is whole */
    int64_t index, made_at;
    bool names_none;  /* an older release has written it, or it was written as a single file */
    bool named;       /* by another backup */
    bool added_since; /* it names none, and came after a backup that names its predecessors */
    size_t followers; /* that are not placed yet */
    bool placed;
};

struct graph {
    struct node *nodes;
    size_t count;
    bool *follows; /* [later * count + earlier] */
};

/* A host without a quorum may be behind. Its backup is made later than the others, but it must not
 * follow one that may have changes which it lacks. */
static bool may_follow(const json_t *facts, const json_t *earlier)
{
    if (!json_bool(earlier, "whole", false) ||
        !json_equal(json_object_get(facts, "cluster_id"), json_object_get(earlier, "cluster_id"))) {
        return false;
    }
    return !json_bool(facts, "stale", false) ||
           (backup_facts_same_history(facts, earlier) &&
            json_int(facts, "index", 0) >= json_int(earlier, "index", 0));
}

static void add_link(struct graph *g, size_t later, size_t earlier)
{
    g->follows[later * g->count + earlier] = true;
    g->nodes[earlier].followers++;
}

static void link_to_named(struct graph *g, size_t later)
{
    const json_t *digests = json_arr(g->nodes[later].facts, "follows");
    json_auto_t *named = tsr_need(json_object());
    for (size_t i = 0; i < json_array_size(digests); i++) {
        const char *digest = json_string_value(json_array_get(digests, i));
        json_set_bool(named, digest != NULL ? digest : "", true);
    }
    for (size_t earlier = 0; earlier < g->count; earlier++) {
        struct node *b = &g->nodes[earlier];
        if (b->digest != NULL && json_bool(named, b->digest, false)) {
            add_link(g, later, earlier);
            b->named = true;
        }
    }
}

/* If a backup names none, nothing says for certain which ones it follows. The order counts as known
 * only if the log and the clock agree on it. Otherwise each ends a branch. */
static bool is_evidently_later(const struct node *a, const struct node *b)
{
    return a->names_none && b->digest != NULL && strcmp(a->cluster, b->cluster) == 0 &&
           a->index >= b->index && a->made_at > b->made_at;
}

/* An older command may have added backups after those that name their predecessors. None of these
 * names it then. That says nothing about a stale one, which omits what is ahead of it. */
static void link_to_newer_format(struct graph *g, size_t later)
{
    struct node *a = &g->nodes[later];
    for (size_t earlier = 0; earlier < g->count && !a->named; earlier++) {
        const struct node *b = &g->nodes[earlier];
        if (!b->names_none && !json_bool(b->facts, "stale", false) && is_evidently_later(a, b)) {
            a->added_since = true;
            if (may_follow(a->facts, b->facts)) {
                add_link(g, later, earlier);
            }
        }
    }
}

/* Names outrank index and date: a backup that was named is not later than one that was added since.
 * This also keeps the links free of circles. */
static void link_to_older_format(struct graph *g, size_t later)
{
    const struct node *a = &g->nodes[later];
    for (size_t earlier = 0; earlier < g->count; earlier++) {
        const struct node *b = &g->nodes[earlier];
        if (b->names_none && is_evidently_later(a, b) && !(a->named && b->added_since)) {
            add_link(g, later, earlier);
        }
    }
}

static void link_each(struct graph *g, void (*link)(struct graph *g, size_t later))
{
    for (size_t i = 0; i < g->count; i++) {
        if (g->nodes[i].digest != NULL) { /* a damaged head proves nothing */
            link(g, i);
        }
    }
}

static struct graph graph_of(const json_t *backups)
{
    size_t count = json_array_size(backups);
    struct graph g = {.nodes = tsr_need(calloc(count + 1, sizeof(*g.nodes))),
                      .count = count,
                      .follows = tsr_need(calloc(count * count + 1, sizeof(*g.follows)))};
    for (size_t i = 0; i < count; i++) {
        json_t *facts = json_array_get(backups, i);
        bool whole = json_bool(facts, "whole", false);
        g.nodes[i] = (struct node){.facts = facts,
                                   .digest = whole ? json_str(facts, "digest") : NULL,
                                   .cluster = json_str_or(facts, "cluster_id", ""),
                                   .index = json_int(facts, "index", 0),
                                   .made_at = json_int(facts, "made_at_us", 0),
                                   .names_none = json_arr(facts, "follows") == NULL};
    }
    link_each(&g, link_to_named);
    link_each(&g, link_to_newer_format);
    link_each(&g, link_to_older_format);
    return g;
}

static void graph_free(struct graph *g)
{
    free(g->nodes);
    free(g->follows);
}

void backup_order_mark(const json_t *backups, const bool *leads, bool *followed)
{
    struct graph g = graph_of(backups);
    for (size_t i = 0; i < g.count; i++) {
        followed[i] = false;
        for (size_t k = 0; k < i && !followed[i]; k++) {
            followed[i] = (leads[k] || followed[k]) && g.follows[k * g.count + i];
        }
    }
    graph_free(&g);
}

bool backup_order_is_rival(const json_t *backup, const json_t *other)
{
    return json_bool(other, "ends_branch", false) &&
           !json_equal(json_object_get(backup, "digest"), json_object_get(other, "digest"));
}

bool backup_order_is_branched(const json_t *backups)
{
    for (size_t i = 1; i < json_array_size(backups); i++) {
        if (backup_order_is_rival(json_array_get(backups, 0), json_array_get(backups, i))) {
            return true;
        }
    }
    return false;
}

bool backup_order_names(const json_t *later, const json_t *earlier)
{
    const json_t *digests = json_arr(later, "follows");
    for (size_t i = 0; i < json_array_size(digests); i++) {
        if (json_equal(json_array_get(digests, i), json_object_get(earlier, "digest"))) {
            return true;
        }
    }
    return false;
}

/* --- sorting -------------------------------------------------------------------------------- */

/* Only a guess between two backups of which neither follows the other. */
static bool seems_newer(const struct node *a, const struct node *b)
{
    bool stale = json_bool(a->facts, "stale", false);
    if ((a->digest != NULL) != (b->digest != NULL)) {
        return a->digest != NULL;
    }
    if (stale != json_bool(b->facts, "stale", false)) {
        return !stale;
    }
    if (a->made_at != b->made_at) {
        return a->made_at > b->made_at;
    }
    return strcmp(json_str_or(a->facts, "file", ""), json_str_or(b->facts, "file", "")) > 0;
}

/* The links form no circle, so some backup has no follower left. */
static size_t next_to_place(const struct graph *g)
{
    const struct node *best = NULL;
    for (const struct node *n = g->nodes; n < g->nodes + g->count; n++) {
        if (!n->placed && (best == NULL || n->followers < best->followers ||
                           (n->followers == best->followers && seems_newer(n, best)))) {
            best = n;
        }
    }
    return (size_t)(best - g->nodes);
}

void backup_order_sort(json_t *backups)
{
    json_auto_t *unsorted = tsr_need(json_copy(backups));
    struct graph g = graph_of(unsorted);
    for (size_t i = 0; i < g.count; i++) {
        if (g.nodes[i].digest != NULL) {
            json_set_bool(g.nodes[i].facts, "ends_branch", g.nodes[i].followers == 0);
        }
    }
    for (size_t place = 0; place < g.count; place++) {
        size_t next = next_to_place(&g);
        g.nodes[next].placed = true;
        json_array_set(backups, place, g.nodes[next].facts);
        for (size_t i = 0; i < g.count; i++) {
            g.nodes[i].followers -= g.follows[next * g.count + i];
        }
    }
    graph_free(&g);
}

/* --- a new backup --------------------------------------------------------------------------- */

static void add_digests(json_t *digests, const json_t *earlier, const json_t *facts, bool ends)
{
    for (size_t i = 0; i < json_array_size(earlier); i++) {
        const json_t *backup = json_array_get(earlier, i);
        if (json_bool(backup, "ends_branch", false) == ends && may_follow(facts, backup) &&
            json_array_size(digests) < PREDECESSORS_MAX) {
            json_array_append(digests, json_object_get(backup, "digest"));
        }
    }
}

json_t *backup_order_predecessors(const json_t *earlier, const json_t *facts)
{
    json_t *digests = tsr_need(json_array());
    add_digests(digests, earlier, facts, true);
    add_digests(digests, earlier, facts, false);
    return digests;
}

/* --- reading a directory -------------------------------------------------------------------- */

struct listing {
    const char *dir;
    json_t *backups;
};

static int add_backup(void *arg, const char *name, bool is_dir)
{
    const struct listing *l = arg;
    char path[USER_FILE_ROOM];
    struct stat st;
    struct err err = {0};
    json_auto_t *facts = NULL;
    if (is_dir || !backup_folder_is_backup(name)) {
        return 0;
    }
    int rv = backup_facts(fs_real(), backup_folder_path(l->dir, name, path), &facts, &err);
    if (rv == TSR_ENOENT && lstat(path, &st) != 0) {
        return 0; /* another host's command has pruned it just now */
    }
    json_object_set_new(facts, "file", json_string_nocheck(name));
    json_set_bool(facts, "partial", backup_folder_is_partial(name));
    json_set_str(facts, "error", rv != 0 ? err.msg : NULL);
    return json_array_append(l->backups, facts) == 0 ? 0 : TSR_ENOMEM;
}

int backup_order_list(const char *path, json_t **out, struct err *err)
{
    json_auto_t *backups = tsr_need(json_array());
    int rv = fs_list(fs_real(), path, add_backup, &(struct listing){path, backups});
    if (rv != 0) {
        return err_set(err, rv, "it cannot be listed: %s", err_text(rv));
    }
    backup_order_sort(backups);
    *out = json_incref(backups);
    return 0;
}
