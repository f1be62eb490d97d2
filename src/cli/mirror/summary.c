/* Tells what a run has done, and which images it has left as they are. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/mirror/mirror.h"
#include "cli/terminal/table.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

static const struct {
    const char *code, *why;
} remarks[ACTION_COUNT] = {
    [ACTION_AWAIT_DATA] = {"uploading", "the source is still receiving its data"},
    [ACTION_AWAIT_PURGE] = {"deletion_pending",
                            "it was deleted at the source, which can still undelete it"},
    [ACTION_AWAIT_DELAY] = {"deleted", "it was deleted at the source, and is kept for the delay"},
    [ACTION_LEAVE_PROMOTED] = {"promoted", "it was promoted, and follows the source no more"},
    [ACTION_KEEP_UNPROVEN] = {"no_record",
                              "the source shows neither the image nor a record of its deletion, so "
                              "it stays. Does a policy hide it?"},
    [ACTION_KEEP_RESTORED] = {"source_restored",
                              "the source was restored or recovered, and has not shown the image "
                              "since, so it stays"},
    [ACTION_KEEP_REPLACED] = {"source_replaced",
                              "another cluster answers at the source's URL now, so it stays"},
    [ACTION_KEEP_OWN] = {"id_taken", "this cluster has an image with this id that is no copy from "
                                     "the source; --adopt lets the source take it over"},
    [ACTION_KEEP_CLASH] = {"other_data", "its data here does not have the checksums that the "
                                         "source shows, and is not replaced"},
};

static void add_remark(json_t *list, const struct item *i, const char *code, const char *why)
{
    json_t *text = json_string(why); /* NULL if it was cut within a character */
    (void)json_array_append_new(list, json_pack("{s:s,s:s,s:s,s:o?}", "id", i->id, "name", i->name,
                                                "code", code, "why", text));
}

static void count(json_t *facts, const char *name, bool yes)
{
    (void)json_set_int(facts, name, json_int(facts, name, 0) + yes);
}

static void add_item(const struct mirror *mi, size_t n, json_t *facts, json_t *result)
{
    const struct item *i = &mi->m.items[n];
    const struct outcome *o = &mi->outcomes[n];
    bool aligned = i->why == NULL && o->action == ACTION_ALIGN;
    const char *project = json_str_or(mi->m.unknown, i->owner, NULL);
    count(facts, "images", aligned);
    count(facts, "copied", aligned && o->copied);
    count(facts, "updated", aligned && o->updated && !o->copied);
    count(facts, "deleted", i->why == NULL && o->action == ACTION_DELETE);
    count(facts, "unfinished", o->action == ACTION_CREATE || o->action == ACTION_FILL);
    if (i->why != NULL) {
        add_remark(json_arr(result, "problems"), i, "failed", i->why);
    } else if (remarks[o->action].code != NULL) {
        add_remark(json_arr(result, o->action >= ACTION_KEEP_UNPROVEN ? "problems" : "notes"), i,
                   remarks[o->action].code, remarks[o->action].why);
    } else if (aligned && o->untagged) {
        add_remark(json_arr(result, "notes"), i, "untagged",
                   "it has none of the tags any more; it stays, and still follows the source");
    }
    if (aligned && project != NULL) {
        (void)json_set_str(json_obj(result, "missing_projects"), i->owner, project);
    }
}

/* A source that was replaced would fill the log with one line for each image, in every run. */
static void print_remarks(const json_t *list)
{
    enum { LINES_MAX = 20 };
    size_t size = json_array_size(list);
    for (size_t n = 0; n < size && n < LINES_MAX; n++) {
        const json_t *r = json_array_get(list, n);
        char_auto_t *name = print_safe(json_str(r, "name")), *why = print_safe(json_str(r, "why"));
        (void)fprintf(stderr, "tessera: %s (%s): %s\n", json_str(r, "id"), name, why);
    }
    if (size > LINES_MAX) {
        (void)fprintf(stderr, "tessera: and %zu more; -o json lists all\n", size - LINES_MAX);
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
                      "tessera: this cluster has no project %s, so only administrators see its "
                      "private images\n",
                      name);
    }
    print_remarks(json_arr(result, "notes"));
    format_bytes(mi->link_bytes, link);
    format_bytes(mi->reused_bytes, reused);
    printf("The mirror has %s: %lld copied, %lld updated, %lld deactivated, %lld deleted. %s "
           "crossed the link, and %s were here already.\n",
           str_count(images, json_int(result, "images", 0), "current image"),
           (long long)json_int(result, "copied", 0), (long long)json_int(result, "updated", 0),
           (long long)json_int(result, "deactivated", 0), (long long)json_int(result, "deleted", 0),
           link, reused);
}

json_t *mirror_summary(const struct mirror *mi)
{
    json_t *facts = json_pack(
        "{s:i,s:i,s:i,s:i,s:i,s:I,s:I,s:I}", "images", 0, "copied", 0, "updated", 0, "deleted", 0,
        "unfinished", 0, "deactivated", (json_int_t)atomic_load(&mi->deactivated), "link_bytes",
        (json_int_t)mi->link_bytes, "reused_bytes", (json_int_t)mi->reused_bytes);
    json_auto_t *result =
        json_pack("{s:s,s:s,s:s,s:b,s:[],s:[],s:{}}", "from", mi->from, "cluster",
                  mi->source.cluster, "generation", mi->source.generation, "new_generation",
                  mi->new_generation, "notes", "problems", "missing_projects");
    for (size_t n = 0; n < mi->m.count; n++) {
        add_item(mi, n, facts, result);
    }
    (void)json_object_update(result, facts);
    if (mi->m.cli->json) {
        print_json(result);
    } else {
        print_remarks(json_arr(result, "problems"));
    }
    if (!mi->m.cli->json && !mi->m.cli->quiet) {
        print_result(mi, result);
    }
    (void)json_set_int(facts, "left_out", (int64_t)json_array_size(json_arr(result, "problems")));
    return facts;
}
