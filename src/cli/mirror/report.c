#include "cli/mirror/report.h"

#include <string.h>

#include "cli/terminal/table.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

void mirror_report_recalled_tags(const struct mirror *mi)
{
    (void)fputs("tessera: like the timer's runs, this one has", stderr);
    for (size_t n = 0; n < json_array_size(mi->tags); n++) {
        char_auto_t *tag = print_safe(json_string_value(json_array_get(mi->tags, n)));
        (void)fprintf(stderr, " --tag %s", tag);
    }
    (void)fputc('\n', stderr);
}

static void print_scope(const char *heading, const json_t *list)
{
    if (json_array_size(list) > 0) {
        (void)puts(heading);
    }
    for (size_t n = 0; n < json_array_size(list); n++) {
        const json_t *r = json_array_get(list, n);
        char_auto_t *name = print_safe(json_str(r, "name"));
        (void)printf("  %s (%s): %s\n", json_str(r, "id"), name, json_str(r, "why"));
    }
}

void mirror_report_scope(const struct cli *cli, const struct mirror *mi)
{
    char images[COUNT_TEXT];
    if (cli->json || cli->quiet) {
        return;
    }
    json_auto_t *taken = mirror_scope(mi, true), *left = mirror_scope(mi, false);
    print_scope(
        mi->way_back == WAY_BACK_FIRST_SITE
            ? "The way back takes these images over. At its end the source has only copies of them:"
            : "The way back makes these images read-only copies of the source's:",
        taken);
    if (json_array_size(left) > 0) {
        (void)printf("It leaves the source %s of its own, which -o json lists.\n",
                     str_count(images, (int64_t)json_array_size(left), "image"));
    }
    (void)fflush(stdout);
}

void mirror_report_taken_back(const struct mirror *mi, const json_t *images)
{
    enum { NAMED_MAX = 10 };
    char count[COUNT_TEXT];
    size_t size = json_array_size(images);
    (void)fprintf(
        stderr,
        "tessera: warning: %s the promotion back for %s. The source then overwrites what "
        "was changed here since the promotion. To keep those changes, begin the way back at "
        "the other site instead (docs/mirror.md)\n",
        mi->m.dry_run ? "a run would take" : "this run takes",
        str_count(count, (int64_t)size, "image"));
    for (size_t n = 0; n < size && n < NAMED_MAX; n++) {
        const json_t *image = json_array_get(images, n);
        char_auto_t *name = print_safe(json_str(image, "name"));
        (void)fprintf(stderr, "  %s (%s)\n", json_str(image, "id"), name);
    }
    if (size > NAMED_MAX) {
        (void)fprintf(stderr, "  and %zu more\n", size - NAMED_MAX);
    }
}

static void print_plan(const json_t *plan)
{
    char images[COUNT_TEXT];
    for (size_t n = 0; n < json_array_size(plan); n++) {
        const json_t *step = json_array_get(plan, n);
        char_auto_t *name = print_safe(json_str(step, "name"));
        printf("A run would %s %s (%s).\n", json_str(step, "action"), json_str(step, "id"), name);
    }
    printf("That is %s. This dry run has changed nothing.\n",
           str_count(images, (int64_t)json_array_size(plan), "image"));
}

/* Whether it says who can read an image, or what a name finds. Even a quiet run prints these. */
static bool is_about_access(const json_t *remark)
{
    static const char *const codes[] = {"widened",     "conflict",       "members_dropped",
                                        "name_left",   "both_published", "name_closed",
                                        "two_matches", "name_in_doubt"};
    for (size_t n = 0; n < array_len(codes); n++) {
        if (strcmp(json_str(remark, "code"), codes[n]) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether the next run will not say it again. */
static bool is_said_once(const json_t *remark)
{
    static const char *const codes[] = {"reactivated", "reverted", "deleted_at_source",
                                        "fetched_again"};
    for (size_t n = 0; n < array_len(codes); n++) {
        if (strcmp(json_str(remark, "code"), codes[n]) == 0) {
            return true;
        }
    }
    return false;
}

/* A source that was replaced would fill the log with one line for each image, in every run. */
static void print_remarks(const json_t *list)
{
    enum { LINES_MAX = 20 };
    size_t repeated = 0;
    for (size_t n = 0; n < json_array_size(list); n++) {
        const json_t *r = json_array_get(list, n);
        if (!is_about_access(r) && !is_said_once(r) && ++repeated > LINES_MAX) {
            continue;
        }
        char_auto_t *name = print_safe(json_str(r, "name")), *why = print_safe(json_str(r, "why"));
        (void)fprintf(stderr, "tessera: %s (%s): %s\n", json_str(r, "id"), name, why);
    }
    if (repeated > LINES_MAX) {
        (void)fprintf(stderr, "tessera: and %zu more; -o json lists all\n", repeated - LINES_MAX);
    }
}

static void print_access_notes(const json_t *notes)
{
    json_auto_t *chosen = json_array();
    for (size_t n = 0; n < json_array_size(notes); n++) {
        json_t *note = json_array_get(notes, n);
        if (is_about_access(note)) {
            json_array_append(chosen, note);
        }
    }
    print_remarks(chosen);
}

static void print_pair_notes(const json_t *notes)
{
    for (size_t n = 0; n < json_array_size(notes); n++) {
        char_auto_t *note = print_safe(json_string_value(json_array_get(notes, n)));
        (void)fprintf(stderr, "tessera: %s\n", note);
    }
}

static void print_result(const struct mirror *mi, json_t *result)
{
    char images[COUNT_TEXT], link[32], reused[32];
    const char *id;
    json_t *project;
    if (mi->new_generation) {
        (void)fputs("tessera: the source was restored or recovered since it showed some of the "
                    "images\n",
                    stderr);
    }
    json_object_foreach(json_obj(result, "missing_projects"), id, project)
    {
        char_auto_t *name = print_safe(json_string_value(project));
        (void)fprintf(stderr,
                      "tessera: the source's project %s has no partner here, so its users lack its "
                      "private and shared images; see `tessera project pairs`\n",
                      name);
    }
    print_remarks(json_arr(result, "notes"));
    if (mi->m.dry_run) {
        print_plan(json_arr(result, "plan"));
        return;
    }
    format_bytes(mi->link_bytes, link);
    format_bytes(mi->reused_bytes, reused);
    printf("The mirror has %s: %lld copied, %lld updated, %lld deactivated, %lld deleted. %s "
           "crossed the link, and %s were here already.\n",
           str_count(images, json_int(result, "images", 0), "current image"),
           (long long)json_int(result, "copied", 0), (long long)json_int(result, "updated", 0),
           (long long)json_int(result, "deactivated", 0), (long long)json_int(result, "deleted", 0),
           link, reused);
    if (mi->promoted != NULL && !mi->promoted_in_part) {
        printf("Promoted %s. Point clients at this site, and run `tessera mirror --from source "
               "--adopt` at the other one.\n",
               str_count(images, (int64_t)json_array_size(mi->promoted), "image"));
    }
}

void mirror_report_result(const struct cli *cli, const struct mirror *mi, json_t *result)
{
    if (cli->json) {
        print_json(result);
    } else {
        print_pair_notes(mi->m.pair_notes);
    }
    print_remarks(json_arr(result, "problems"));
    if (!cli->json && !cli->quiet) {
        print_result(mi, result);
    } else if (!cli->json) {
        print_access_notes(json_arr(result, "notes"));
    }
}
