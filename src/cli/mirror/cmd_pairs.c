/* tessera project pairs, pair and unpair. None of them needs the source. */
#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/pairing.h"
#include "agents/copy/migrate/pairs.h"
#include "agents/copy/migrate/state.h"
#include "agents/copy/mirror/mirror.h"
#include "cli/image/deleted.h"
#include "cli/migrate/migration.h"
#include "cli/mirror/commands.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/observer.h"

struct session {
    struct site site;
    struct site_link link;
    json_t *pairs, *projects;
    struct err err;
};

static void session_close(struct session *s)
{
    if (s->link.site != NULL) {
        site_link_free(&s->link);
    }
    json_decref(s->pairs);
    json_decref(s->projects);
}

/* Returns an exit code. */
static int session_open(struct session *s, struct cli *cli)
{
    int code = cli_connect(cli);
    if (code != CLI_OK) {
        return code;
    }
    connection_site(&s->site, &cli->conn);
    s->site.name = "this cluster";
    s->link = site_link_new(&s->site);
    s->pairs = json_array();
    if (pairs_read(&s->link, s->pairs, &s->err) != 0 ||
        migration_own_projects(&s->link, &s->projects, &s->err) != 0) {
        return migration_say(&s->err);
    }
    return CLI_OK;
}

static bool has(const json_t *object, const char *key, const char *text)
{
    return json_str(object, key) != NULL && strcmp(json_str(object, key), text) == 0;
}

/* --- listing -------------------------------------------------------------------------------- */

static const char *reason_of(const json_t *pair)
{
    static const char *const texts[][2] = {
        {"name", "paired by name"},
        {"id", "paired by id"},
        {"copies", "paired by existing copies"},
        {"source", "paired as at the source"},
        {"operator", "set by an operator"},
        {"missing", "no free project has its name"},
        {"renamed", "renamed before it was paired"},
        {"disputed", "the existing copies or pairs disagree"},
        {"deleted", "its partner was deleted"},
    };
    if (has(pair, "source_state", "deleted") && !has(pair, "reason", "deleted") &&
        json_str(pair, "project") != NULL) {
        return "deleted at the source, but its partner reads copies";
    }
    for (size_t i = 0; i < array_len(texts); i++) {
        if (has(pair, "reason", texts[i][0])) {
            return texts[i][1];
        }
    }
    return json_str(pair, "reason");
}

int cmd_project_pairs(struct cli *cli)
{
    static const char *const titles[] = {"SOURCE?", "THEIR ID", "THEIRS", "OURS", "REASON!"};
    struct session s __attribute__((cleanup(session_close))) = {0};
    json_t *pair;
    size_t i;
    int code = cli->argc == 0 ? session_open(&s, cli) : CLI_USAGE;
    if (code != CLI_OK) {
        return code;
    }
    json_array_foreach(s.pairs, i, pair)
    {
        const json_t *ours = json_obj(s.projects, json_str_or(pair, "project", ""));
        json_set_str(pair, "project_name", json_str(ours, "name"));
        if (s.projects != NULL && json_str(pair, "project") != NULL && ours == NULL) {
            json_set_str(pair, "reason", "deleted");
        }
    }
    if (cli->json) {
        json_auto_t *out = json_pack("{s:O}", "pairs", s.pairs);
        print_json(out);
        return CLI_OK;
    }
    struct table *t = table_new(titles, array_len(titles));
    json_array_foreach(s.pairs, i, pair)
    {
        const char *cells[] = {json_str(pair, "from"), json_str(pair, "source_project"),
                               json_str(pair, "source_name"), json_str(pair, "project_name"),
                               reason_of(pair)};
        table_row(t, cells);
    }
    table_print(t);
    return CLI_OK;
}

/* --- moving images to the new partner ------------------------------------------------------- */

struct move {
    struct session *s;
    const char *source, *theirs;
    json_t *former;         /* {id that the project has had here: its new one} */
    json_t *moved;          /* the ids of the images */
    const char *ex_partner; /* NULL: no project here loses anything */
};

/* What users have given to the former partner since the image was copied stays with that. */
static void keep_local_changes(const struct move *m, const json_t *record, const json_t *have,
                               json_t *want)
{
    const json_t *base = json_obj(record, "image");
    json_auto_t *their_id = json_pack("{s:b}", m->theirs, true);
    json_t *ids = json_bool(record, "promoted", false) ? m->former : their_id, *value;
    bool owned = false, was_member = false;
    const char *id;
    json_object_foreach(ids, id, value)
    {
        owned = owned || has(base, "owner", id);
        was_member = was_member || json_str(json_obj(base, STATE_MEMBERS), id) != NULL;
    }
    if (!owned) {
        json_object_set(want, "owner", json_object_get(have, "owner"));
    }
    if (!was_member) {
        json_object_set(want, STATE_MEMBERS, json_obj(have, STATE_MEMBERS));
    }
}

static int move_state(struct move *m, const char *id, const json_t *have, json_t *want)
{
    struct session *s = m->s;
    char header[MIRROR_ID + 32];
    json_auto_t *mark = NULL, *record = NULL;
    int rv;
    if ((rv = mirror_read_mark(&s->link, id, &mark, &s->err)) != 0 ||
        (rv = state_read_base(&s->link, id, &record, &s->err)) != 0) {
        return rv;
    }
    bool follows = mark != NULL && !json_bool(mark, "promoted", false);
    bool recorded = !follows && has(record, "source", m->source);
    if (recorded) {
        keep_local_changes(m, record, have, want);
    }
    if (!(recorded || has(mark, "cluster", m->source)) || json_equal(have, want)) {
        return 0;
    }
    (void)snprintf(header, sizeof(header), "X-Tessera-Mirror: %s", m->source);
    s->site.header = follows ? header : NULL;
    rv = state_change(&s->link, id, have, want, &s->err);
    s->site.header = NULL;
    if (rv != 0) {
        return err_wrap(&s->err, rv, id);
    }
    json_array_append_new(m->moved, json_string(id));
    observer_tell(NOTICE_DONE, "Changed the owner or the members of image %s.", id);
    if (!recorded || !json_bool(record, "promoted", false)) {
        return 0;
    }
    /* The base of a promoted image has the ids of this cluster. Any other is left to the runs, one
     * of which may be storing a newer one just now. */
    json_object_set_new(record, "image",
                        state_translate_base(json_obj(record, "image"), m->former));
    return state_store_base(&s->link, id, record, &s->err);
}

/* An image that is not shared takes no new member, but the former partner must not return with the
 * others. */
static int remove_hidden_member(struct move *m, const char *id, const json_t *have)
{
    struct session *s = m->s;
    json_auto_t *members = NULL, *record = NULL;
    int rv = state_read_all_members(&s->link, id, have, &members, &s->err);
    if (rv != 0 || json_str(members, m->ex_partner) == NULL ||
        (rv = state_read_base(&s->link, id, &record, &s->err)) != 0) {
        return rv;
    }
    const char *copied = json_bool(record, "promoted", false) ? m->ex_partner : m->theirs;
    const json_t *base_members = json_obj(json_obj(record, "image"), STATE_MEMBERS);
    if (!has(record, "source", m->source) || json_str(base_members, copied) == NULL) {
        return 0;
    }
    json_object_set_new(record, "remove_members", json_pack("[s]", m->ex_partner));
    return state_store_base(&s->link, id, record, &s->err);
}

static int move_image(void *arg, const json_t *image)
{
    struct move *m = arg;
    json_auto_t *have = NULL;
    if (interrupt_came()) {
        return err_set(&m->s->err, TSR_ECANCELED, "interrupted");
    }
    int rv = state_read(&m->s->link, image, &have, &m->s->err);
    if (rv != 0) {
        return rv;
    }
    if (m->ex_partner != NULL && !merge_is_shared(have) &&
        (rv = remove_hidden_member(m, json_str_or(image, "id", ""), have)) != 0) {
        return rv;
    }
    json_auto_t *want = merge_state(have, m->former);
    if (json_str(have, "owner") == NULL && json_str(have, mirror_former_owner) != NULL) {
        json_set_str(want, mirror_former_owner,
                     metadata_project(m->former, json_str(have, mirror_former_owner)));
    }
    return json_equal(have, want) ? 0 : move_state(m, json_str_or(image, "id", ""), have, want);
}

/* The images move before the pair is stored, so that the same command can continue after a failure.
 * A run that is going on uses the old pair until then, so they are moved once more afterwards. */
static int change_pair(struct session *s, json_t *pair, const char *project, json_t *moved)
{
    json_auto_t *before = json_copy(pair), *former = json_object();
    json_auto_t *changed = json_pack("[O]", pair);
    pairing_set(pair, project, "operator", s->projects);
    pairing_add_former(pair, s->projects, former);
    json_set_str(former, pairing_local_id(before), pairing_local_id(pair));
    struct move m = {.s = s,
                     .source = json_str(pair, "source"),
                     .theirs = json_str(pair, "source_project"),
                     .former = former,
                     .moved = moved};
    if (project == NULL || !has(before, "project", project)) {
        m.ex_partner = json_str(before, "project");
    }
    int rv = site_each_image(&s->link, move_image, &m, &s->err);
    if (rv != 0) {
        return err_wrap(&s->err, rv, "the change is not complete, so run the command again");
    }
    rv = pairs_store(&s->link, changed, &s->err);
    if (rv == 0 && (rv = site_each_image(&s->link, move_image, &m, &s->err)) != 0) {
        return err_wrap(&s->err, rv,
                        "the pair is stored, but only the next run completes the change");
    }
    return rv;
}

/* --- changing ------------------------------------------------------------------------------- */

/* Appends the pairs whose @key is @word to @found. @source may be NULL. */
static void select_pairs(const struct session *s, const char *source, const char *key,
                         const char *word, json_t *found)
{
    size_t i;
    json_t *pair;
    json_array_foreach(s->pairs, i, pair)
    {
        if (has(pair, key, word) &&
            (source == NULL || has(pair, "source", source) || has(pair, "from", source))) {
            json_array_append(found, pair);
        }
    }
}

/* One project has several pairs if a migration and a mirror have read its cloud. */
static int find_pairs(struct session *s, const char *source, const char *word, json_t *found)
{
    json_auto_t *named = json_array();
    select_pairs(s, source, "source_project", word, named);
    if (json_array_size(named) == 0) {
        select_pairs(s, source, "source_name", word, named);
    }
    const char *id = json_str(json_array_get(named, 0), "source_project");
    if (id == NULL) {
        return err_set(
            &s->err, TSR_ENOENT,
            "no run has seen a project %.80s at the source; `tessera project pairs` lists them",
            word);
    }
    for (size_t i = 1; i < json_array_size(named); i++) {
        if (!has(json_array_get(named, i), "source_project", id)) {
            return err_set(&s->err, TSR_EINVAL,
                           "several projects of sources are named %.80s: give the id", word);
        }
    }
    select_pairs(s, source, "source_project", id, found);
    return 0;
}

static int find_partner(struct session *s, const json_t *pair, const char *word, const char **out)
{
    bool is_id = json_obj(s->projects, word) != NULL;
    size_t count = 0;
    const char *id;
    json_t *project;
    json_object_foreach(s->projects, id, project)
    {
        if (is_id ? strcmp(id, word) == 0 : has(project, "name", word)) {
            *out = id;
            count++;
        }
    }
    if (count == 0) {
        return err_set(&s->err, TSR_ENOENT, "this cluster has no project %.80s", word);
    }
    if (count > 1) {
        return err_set(&s->err, TSR_EINVAL, "several projects are named %.80s: give the id", word);
    }
    json_auto_t *holders = json_array();
    select_pairs(s, json_str(pair, "source"), "project", *out, holders);
    const json_t *other = json_array_get(holders, 0);
    if (other != NULL && other != pair) {
        return err_set(&s->err, TSR_ECONFLICT,
                       "project %.80s already has a partner in that source. To end that pair, run "
                       "`tessera project unpair %.64s`",
                       word, json_str(other, "source_project"));
    }
    return 0;
}

/* Whether one of the pairs @before had @project, and @partner has replaced it. */
static bool is_ex_partner(const json_t *before, const char *partner, const char *project)
{
    if (partner != NULL && strcmp(project, partner) == 0) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(before); i++) {
        if (has(json_array_get(before, i), "project", project)) {
            return true;
        }
    }
    return false;
}

static bool has_ex_partner(const json_t *before, const char *partner, json_t *members)
{
    const char *project;
    json_t *unused;
    json_object_foreach(members, project, unused)
    {
        if (is_ex_partner(before, partner, project)) {
            return true;
        }
    }
    return false;
}

/* A deleted image cannot be changed, and does not say whether it is a copy. So the command fails if
 * an undelete would give one to the former partner. Returns an exit code. */
static int name_deleted(struct session *s, struct cli *cli, const json_t *before,
                        const char *partner, json_t *ids)
{
    json_auto_t *entries = json_array();
    int code = deleted_read_all(cli, entries);
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *image = json_obj(json_array_get(entries, i), "image");
        const char *id = json_str_or(image, "id", "");
        json_auto_t *members = NULL;
        if (state_read_all_members(&s->link, id, NULL, &members, &s->err) != 0) {
            return migration_say(&s->err);
        }
        bool owned = is_ex_partner(before, partner, json_str_or(image, "owner", ""));
        if (!owned && !has_ex_partner(before, partner, members)) {
            continue;
        }
        char_auto_t *name = print_safe(json_str_or(image, "name", ""));
        (void)fprintf(stderr,
                      "tessera: the former partner is still %s of the deleted image %s (%s). If "
                      "that is a copy, purge it, or undelete it and correct that\n",
                      owned ? "the owner" : "a member", id, name);
        json_array_append_new(ids, json_string(id));
    }
    return code == CLI_OK && json_array_size(ids) > 0 ? CLI_FAILED : code;
}

static void print_moved(const char *project, json_t *moved, json_t *deleted)
{
    json_auto_t *out =
        json_pack("{s:s?,s:O,s:O}", "project", project, "images", moved, "deleted_images", deleted);
    print_json(out);
    (void)fflush(stdout);
}

/* After a failure or a signal, it still tells which images have moved. */
static int change_pairs(struct session *s, const struct cli *cli, const json_t *pairs,
                        const char *project, json_t *moved)
{
    int rv = 0;
    interrupt_hold();
    for (size_t i = 0; i < json_array_size(pairs) && rv == 0; i++) {
        rv = change_pair(s, json_array_get(pairs, i), project, moved);
    }
    if ((rv != 0 || interrupt_came()) && cli->json && json_array_size(moved) > 0) {
        json_auto_t *none = json_array();
        print_moved(project, moved, none);
    }
    int code = rv == 0 ? CLI_OK : migration_say(&s->err);
    interrupt_release();
    return code;
}

static int set_partner(struct cli *cli, bool paired)
{
    struct session s __attribute__((cleanup(session_close))) = {0};
    const char *source = cli_option(cli, "--source"), *project = NULL;
    json_auto_t *found = json_array(), *moved = json_array();
    char images[COUNT_TEXT];
    if (cli->argc != (paired ? 2 : 1)) {
        return CLI_USAGE;
    }
    int code = session_open(&s, cli);
    if (code != CLI_OK) {
        return code;
    }
    int rv = find_pairs(&s, source, cli->argv[0], found);
    for (size_t i = 0; i < json_array_size(found) && paired && rv == 0; i++) {
        rv = find_partner(&s, json_array_get(found, i), cli->argv[1], &project);
    }
    json_auto_t *before = json_deep_copy(found), *deleted = json_array();
    code = rv == 0 ? change_pairs(&s, cli, found, project, moved) : migration_say(&s.err);
    if (code != CLI_OK) {
        return code;
    }
    code = name_deleted(&s, cli, before, project, deleted);
    if (cli->json) {
        print_moved(project, moved, deleted);
    } else if (!cli->quiet) {
        printf("The project is %s. That changed the owner or the members of %s.\n",
               paired ? "paired" : "unpaired",
               str_count(images, (int64_t)json_array_size(moved), "image"));
    }
    return code;
}

int cmd_project_pair(struct cli *cli)
{
    return set_partner(cli, true);
}

int cmd_project_unpair(struct cli *cli)
{
    return set_partner(cli, false);
}
