/* tessera mirror list and tessera mirror promote. Neither needs the source. */
#include <stdio.h>
#include <string.h>

#include "agents/copy/mirror/mirror.h"
#include "cli/change.h"
#include "cli/image/images.h"
#include "cli/image/lookup.h"
#include "cli/image/versions.h"
#include "cli/migrate/migration.h"
#include "cli/mirror/commands.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/model/warning_codes.h"

static void collect(void *arg, const json_t *mark)
{
    if (!json_bool(mark, "promoted", false)) {
        (void)json_array_append(arg, (json_t *)(uintptr_t)mark);
    }
}

static void open_site(const struct cli *cli, struct site *site)
{
    connection_site(site, &cli->conn);
    site->name = "this cluster";
}

static int read_marks(struct cli *cli, void (*add)(void *marks, const json_t *mark), json_t *marks)
{
    struct site site;
    struct err err = {0};
    open_site(cli, &site);
    site_link_auto_t link = site_link_new(&site);
    return mirror_each_mark(&link, add, marks, &err) == 0 ? CLI_OK : migration_say(&err);
}

static const char *state_of(const json_t *mark, char *memory, size_t room)
{
    const char *gone = json_str(mark, "gone");
    const char *hidden = json_bool(mark, "os_hidden", false) ? ", hidden" : "";
    char age[32];
    format_duration((uint64_t)json_int(mark, "gone_ms", 0) / 1000, age);
    if (gone == NULL) {
        (void)snprintf(memory, room, "%s%s",
                       json_bool(mark, "whole", false) ? "copied" : "no data yet", hidden);
    } else if (strcmp(gone, "deleted") != 0) {
        (void)snprintf(memory, room, "deletion pending at the source%s", hidden);
    } else {
        (void)snprintf(memory, room, "deleted at the source, noted %s ago%s", age, hidden);
    }
    return memory;
}

int cmd_mirror_list(struct cli *cli)
{
    static const char *const titles[] = {"ID", "NAME", "STATUS", "SOURCE?", "MIRROR!"};
    json_auto_t *marks = json_array();
    int rv = cli->argc == 0 ? cli_connect(cli) : CLI_USAGE;
    if (rv != CLI_OK || (rv = read_marks(cli, collect, marks)) != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        json_auto_t *out = json_pack("{s:O}", "images", marks);
        print_json(out);
        return CLI_OK;
    }
    struct table *t = table_new(titles, array_len(titles));
    for (size_t n = 0; n < json_array_size(marks); n++) {
        const json_t *mark = json_array_get(marks, n);
        char state[80];
        const char *cells[] = {json_str(mark, "id"), json_str(mark, "name"),
                               json_str(mark, "status"), json_str(mark, "from"),
                               state_of(mark, state, sizeof(state))};
        table_row(t, cells);
    }
    table_print(t);
    return CLI_OK;
}

/* --- promoting ------------------------------------------------------------------------------ */

static bool has_mark(const json_t *marks, const char *id)
{
    for (size_t n = 0; n < json_array_size(marks); n++) {
        if (strcmp(json_str_or(json_array_get(marks, n), "id", ""), id) == 0) {
            return true;
        }
    }
    return false;
}

enum match { MATCH_ID, MATCH_NAME, MATCH_PART_OF_ID, MATCH_KINDS };

static bool matches(const json_t *mark, const char *word, enum match match)
{
    const char *id = json_str_or(mark, "id", "");
    size_t size = strlen(word), all = strlen(id);
    switch (match) {
    case MATCH_ID:
        return str_ieq(id, word);
    case MATCH_NAME:
        return size > 0 && strcmp(json_str_or(mark, "name", ""), word) == 0;
    default:
        return size > 0 && size < all && images_may_be_id_part(word) &&
               (str_starts(id, word) || strcmp(id + all - size, word) == 0);
    }
}

/* Returns the marks among @all that @word means. Copies come before promoted images, which count
 * only so that the command can be repeated. */
static json_t *find_marks(const json_t *all, const char *word)
{
    json_t *found = tsr_need(json_array());
    for (enum match match = 0; match < MATCH_KINDS; match++) {
        json_t *promoted = NULL;
        for (size_t n = 0; n < json_array_size(all); n++) {
            json_t *mark = json_array_get(all, n);
            if (matches(mark, word, match)) {
                collect(found, mark);
                promoted = mark;
            }
        }
        if (json_array_size(found) == 0 && promoted != NULL) {
            (void)json_array_append(found, promoted);
        }
        if (json_array_size(found) > 0) {
            break;
        }
    }
    return found;
}

/* Returns those of the marks that @word has @found which it may select. A name selects a tenant's
 * versions only if it may select one of them. */
static json_t *within_reach(struct cli *cli, const json_t *found, const char *word)
{
    json_auto_t *owners = tsr_need(json_object());
    json_t *reached = tsr_need(json_array()), *mark;
    size_t n;
    json_array_foreach(found, n, mark)
    {
        if (!versions_by_name(word, mark) || lookup_reaches(cli, LOOKUP_TO_CHANGE, mark)) {
            (void)json_set_bool(owners, json_str_or(mark, "owner", ""), true);
        }
    }
    json_array_foreach(found, n, mark)
    {
        if (json_bool(owners, json_str_or(mark, "owner", ""), false)) {
            (void)json_array_append(reached, mark);
        }
    }
    return reached;
}

/* Whether the marks that the name @word has @found are one owner's versions from one source, of
 * which at most one is listed. */
static bool are_versions(const json_t *found, const char *word)
{
    const json_t *first = json_array_get(found, 0);
    size_t listed = 0;
    for (size_t n = 0; n < json_array_size(found); n++) {
        const json_t *mark = json_array_get(found, n);
        if (!versions_by_name(word, mark) || !step_same_text(mark, first, "owner") ||
            !step_same_text(mark, first, "cluster")) {
            return false;
        }
        listed += !json_bool(mark, "os_hidden", false);
    }
    return first != NULL && listed <= 1;
}

static int refuse_word(const char *word, const json_t *found, bool are_foreign)
{
    char_auto_t *shown = print_safe(word);
    if (json_array_size(found) == 0) {
        (void)fprintf(stderr, "tessera: this cluster has no mirrored image %s\n", shown);
        return uuid_valid(word) ? CLI_FAILED : CLI_REFUSED;
    }
    (void)fprintf(stderr,
                  are_foreign ? "tessera: only other projects have the name \"%s\". Use an ID:\n"
                              : "tessera: several mirrored images match \"%s\". Use an ID:\n",
                  shown);
    for (size_t n = 0; n < json_array_size(found); n++) {
        const json_t *mark = json_array_get(found, n);
        char state[80];
        char_auto_t *from = print_safe(json_str_or(mark, "from", ""));
        (void)fprintf(stderr, "  %s  from %s: %s\n", json_str_or(mark, "id", ""), from,
                      state_of(mark, state, sizeof(state)));
    }
    return CLI_REFUSED;
}

static void collect_all(void *arg, const json_t *mark)
{
    (void)json_array_append(arg, (json_t *)(uintptr_t)mark);
}

/* Whether the source has deleted this version of a name that still has a listed one among @all. A
 * promotion would keep for good what a cleanup has removed. */
static bool was_cleaned_up(const json_t *all, const json_t *mark)
{
    for (size_t n = 0; json_str(mark, "gone") != NULL && n < json_array_size(all); n++) {
        const json_t *other = json_array_get(all, n);
        if (json_str(other, "gone") == NULL && !json_bool(other, "os_hidden", false) &&
            step_same_text(mark, other, "name") && step_same_text(mark, other, "owner")) {
            return true;
        }
    }
    return false;
}

/* An id means a row of `mirror list`, and a name all its versions, because a rollback needs them.
 * This finds all images first, so that a mistyped name promotes none. */
static int read_named(struct cli *cli, json_t *marks)
{
    json_auto_t *all = tsr_need(json_array());
    int rv = cli->argc > 0 ? read_marks(cli, collect_all, all) : CLI_OK;
    if (rv != CLI_OK) {
        return rv;
    }
    int first = CLI_OK;
    for (int n = 0; n < cli->argc; n++) {
        json_auto_t *any = find_marks(all, cli->argv[n]);
        json_auto_t *found = within_reach(cli, any, cli->argv[n]);
        if (json_array_size(found) != 1 && !are_versions(found, cli->argv[n])) {
            int refused = refuse_word(cli->argv[n], any, json_array_size(found) == 0);
            first = first == CLI_OK ? refused : first;
            continue;
        }
        for (size_t i = 0; i < json_array_size(found); i++) {
            const json_t *mark = json_array_get(found, i);
            const char *id = json_str_or(mark, "id", "");
            if (versions_by_name(cli->argv[n], mark) && was_cleaned_up(all, mark)) {
                (void)fprintf(stderr,
                              "tessera: the version %s is left out, because the source has deleted "
                              "it. To keep it, give its ID\n",
                              id);
            } else if (!has_mark(marks, id)) {
                collect(marks, mark);
            }
        }
    }
    if (first != CLI_OK && cli->argc > 1) {
        (void)fputs("tessera: nothing was promoted\n", stderr);
    }
    return first;
}

static void warn_of_each(const json_t *ids, const char *text)
{
    for (size_t n = 0; n < json_array_size(ids); n++) {
        (void)fprintf(stderr, "tessera: warning: %s %s\n",
                      json_string_value(json_array_get(ids, n)), text);
    }
}

/* These are shown as active, and no mirror heals them any more. */
static void warn_unserved(const json_t *result)
{
    warn_of_each(json_arr(result, "data_lost"),
                 "cannot be downloaded, because this cluster has lost its data. The warning "
                 "DATA_LOST of `tessera status` says how to bring it back");
    warn_of_each(json_arr(result, "unavailable"),
                 "cannot be downloaded until the hosts or disks with its data are back");
}

/* These look like any deactivated image from now on, and nothing deletes them any more. */
static void warn_deleted(const json_t *result)
{
    const json_t *deleted = json_arr(result, "deleted_at_source");
    for (size_t n = 0; n < json_array_size(deleted); n++) {
        const char *id = json_string_value(json_array_get(deleted, n));
        (void)fprintf(
            stderr,
            "tessera: warning: %s was deleted at the source, and now stays here for good. "
            "Run `tessera image delete %s`, or reactivate it if that was a mistake\n",
            id, id);
    }
}

static void print_promoted(const json_t *result)
{
    char images[COUNT_TEXT];
    const json_t *deactivated = json_arr(result, "deactivated");
    const json_t *empty = json_arr(result, "without_data");
    const json_t *staying = json_arr(result, "still_following");
    printf("Promoted %s.\n",
           str_count(images, (int64_t)json_array_size(json_arr(result, "promoted")), "image"));
    if (json_array_size(staying) > 0) {
        printf(
            "The way back leaves the source its own images, so %s will go on following it. If the "
            "source is lost, run this command again to promote those too.\n",
            str_count(images, (int64_t)json_array_size(staying), "image"));
    }
    for (size_t n = 0; n < json_array_size(deactivated); n++) {
        printf("%s is deactivated.\n", json_string_value(json_array_get(deactivated, n)));
    }
    for (size_t n = 0; n < json_array_size(empty); n++) {
        printf("%s has no data.\n", json_string_value(json_array_get(empty, n)));
    }
}

/* After a failover, only the status can say whose images have no owner here. */
static void warn_unpaired(struct cli *cli)
{
    json_auto_t *status = NULL;
    json_t *warning;
    size_t i;
    (void)connection_try(&cli->conn, "GET", "/v1/status", NULL, &status);
    json_array_foreach(json_arr(status, "warnings"), i, warning)
    {
        if (strcmp(json_str_or(warning, "code", ""), WARNING_OWNERS_UNPAIRED) == 0) {
            (void)fprintf(stderr, "tessera: warning: %s. %s\n", json_str_or(warning, "text", ""),
                          json_str_or(warning, "remedy", ""));
        }
    }
}

/* A way back ends only when all its images are promoted, so that the command can be repeated after
 * a failure. For other sources this changes nothing. */
static int end_ways_back(struct site_link *link, const json_t *marks, struct err *err)
{
    json_auto_t *ended = json_object();
    for (size_t n = 0; n < json_array_size(marks); n++) {
        const char *cluster = json_str_or(json_array_get(marks, n), "cluster", "");
        int rv = json_bool(ended, cluster, false) ? 0 : mirror_end_way_back(link, cluster, err);
        if (rv != 0) {
            return rv;
        }
        json_set_bool(ended, cluster, true);
    }
    return 0;
}

static int promote(struct cli *cli, struct site_link *link, json_t *marks, json_t *staying)
{
    struct err err = {0};
    json_auto_t *result = NULL, *ids = json_array();
    int rv = mirror_promote(link, marks, &result, &err);
    json_array_extend(marks, staying);
    if (rv == 0) {
        rv = end_ways_back(link, marks, &err);
    }
    for (size_t n = 0; n < json_array_size(staying); n++) {
        json_array_append(ids, json_object_get(json_array_get(staying, n), "id"));
    }
    json_object_set(result, "still_following", ids);
    if (cli->json) {
        print_json(result);
    } else {
        if (!cli->quiet) {
            print_promoted(result);
            warn_unpaired(cli);
        }
        warn_deleted(result);
    }
    warn_unserved(result);
    return rv == 0 ? CLI_OK : migration_say(&err);
}

struct promotion {
    struct site_link *link;
    bool all;
    json_t *staying; /* the marks that --all leaves to their source */
};

static int select_marks(struct change *c)
{
    const struct promotion *p = c->arg;
    json_auto_t *marks = tsr_need(json_array());
    struct err err = {0};
    (void)json_array_clear(p->staying);
    int code = read_named(c->cli, marks);
    if (code == CLI_OK && p->all &&
        mirror_find_promotable(p->link, NULL, marks, p->staying, &err) != 0) {
        code = migration_say(&err);
    }
    for (size_t n = 0; n < json_array_size(marks); n++) {
        json_t *mark = json_array_get(marks, n);
        const char *id = json_str_or(mark, "id", "");
        if (c->shown != NULL && json_object_get(c->shown, id) == NULL) {
            (void)fprintf(stderr,
                          "tessera: warning: image %s has arrived since the question, and is not "
                          "promoted. Run the command again for it\n",
                          id);
        }
        change_add(c, id, mark, json_incref(json_object_get(mark, "cluster")), "image %s", id);
    }
    return code;
}

/* --all takes the copies of every source, also of one that is healthy. */
static void name_sources(struct change *c)
{
    const struct promotion *p = c->arg;
    json_auto_t *marks = change_records(c), *counts = tsr_need(json_object());
    char images[COUNT_TEXT];
    const char *key;
    json_t *value;
    json_object_foreach(p->all ? marks : NULL, key, value)
    {
        const char *from = json_str_or(value, "from", "the source");
        (void)json_set_int(counts, from, json_int(counts, from, 0) + 1);
    }
    json_object_foreach(counts, key, value)
    {
        change_question(c, CHANGE_ASKS_PERSON, "%s will stop following %s.",
                        str_count(images, json_integer_value(value), "image"), key);
    }
    if (json_object_size(counts) > 1 && !change_has_person(c)) {
        (void)fputs(c->question.data, stderr);
    }
}

int cmd_mirror_promote(struct cli *cli)
{
    static const struct change_verb verb = {
        .done = "promoted", .select = select_marks, .show = name_sources};
    json_auto_t *staying = tsr_need(json_array());
    struct promotion p = {.all = cli_flag(cli, "--all"), .staying = staying};
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = &p, .yes = cli_flag(cli, "--yes")};
    struct site site;
    int code = p.all == (cli->argc == 0) ? cli_connect(cli) : CLI_USAGE;
    if (code != CLI_OK) {
        return code;
    }
    open_site(cli, &site);
    site_link_auto_t link = site_link_new(&site);
    p.link = &link;
    if ((code = change_agree(&c)) != CLI_OK) {
        return code;
    }
    json_auto_t *agreed = change_records(&c), *marks = images_values(agreed);
    interrupt_hold();
    code = promote(cli, &link, marks, staying);
    (void)fflush(stdout);
    interrupt_release();
    return code != CLI_OK ? code : c.refused;
}
