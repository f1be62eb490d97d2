#include "cli/migrate/report.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/redact.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

static const char *const step_names[] = {
    [STEP_SAME] = "same",       [STEP_NEW] = "new",   [STEP_DATA] = "new", /* half of it is there */
    [STEP_CHANGED] = "changed", [STEP_KEPT] = "kept", [STEP_CLASH] = "clash",
    [STEP_BUSY] = "busy",       [STEP_DEAD] = "dead"};

enum { OWNERS_SHOWN = 10, PRIVATE_SHOWN = 20 };
enum { IMAGES_A_SECOND = 20 }; /* no more are copied, however small they are */

/* --- counting ------------------------------------------------------------------------------- */

int64_t report_bytes_to_copy(const struct migration *m)
{
    int64_t bytes = 0;
    for (size_t n = 0; n < m->count; n++) {
        bytes += migration_to_copy(&m->items[n]) ? m->items[n].size : 0;
    }
    return bytes;
}

static size_t count_step(const struct migration *m, enum step a, enum step b)
{
    size_t count = 0;
    for (size_t n = 0; n < m->count; n++) {
        const struct item *i = &m->items[n];
        count += i->why == NULL && (i->step == a || i->step == b);
    }
    return count;
}

static size_t count_metadefs(const struct migration *m, bool failed, enum step step)
{
    size_t count = 0, i;
    json_t *d;
    json_array_foreach(m->metadefs, i, d)
    {
        bool is_failed = json_str(d, "why") != NULL;
        count += is_failed == failed && (failed || json_int(d, "step", 0) == (int64_t)step);
    }
    return count;
}

size_t report_left_out(const struct migration *m)
{
    size_t count = count_metadefs(m, true, STEP_SAME);
    for (size_t n = 0; n < m->count; n++) {
        count += m->items[n].why != NULL;
    }
    return count;
}

/* --- warnings ------------------------------------------------------------------------------- */

static bool has_confined(const struct migration *m)
{
    for (size_t n = 0; n < m->count; n++) {
        if (m->items[n].confined) {
            return true;
        }
    }
    return false;
}

/* Returns [{code, message}]. */
static json_t *warnings_of(const struct migration *m)
{
    char images[COUNT_TEXT];
    json_t *warnings = json_array();
    for (size_t n = 0; n < json_array_size(m->pair_notes); n++) {
        (void)json_array_append_new(warnings,
                                    json_pack("{s:s,s:O}", "code", "PAIR_DISAGREES", "message",
                                              json_array_get(m->pair_notes, n)));
    }
    for (size_t n = 0; n < m->count; n++) {
        const struct item *i = &m->items[n];
        if (i->odd != NULL && i->why == NULL) {
            json_t *message =
                json_sprintf("Image %s is copied and marked, but may not boot: %s.", i->id, i->odd);
            (void)json_array_append_new(
                warnings, json_pack("{s:s,s:o}", "code", "ODD_IMAGE", "message", message));
        }
    }
    if (has_confined(m)) {
        (void)json_array_append_new(warnings,
                                    json_pack("{s:s,s:o}", "code", "PUBLIC_SCOPE", "message",
                                              json_sprintf("Some images have fewer readers: %s.",
                                                           migration_confined_text)));
    }
    if (m->ceph) {
        (void)json_array_append_new(
            warnings,
            json_pack("{s:s,s:s}", "code", "CEPH", "message",
                      "Glance keeps images in Ceph (rbd:// locations). Before you switch, set "
                      "ceph_pool, so that Tessera can take over the pool (ceph.md). Otherwise "
                      "copy-on-write boots end, and snapshots of servers that were cloned in Ceph "
                      "fail, unless you flatten their disks (migration.md, section Ceph)."));
    }
    if (m->unproven > 0) {
        (void)json_array_append_new(
            warnings,
            json_pack(
                "{s:s,s:o}", "code", "ORIGIN_UNSURE", "message",
                json_sprintf("Glance has no record of %s that an earlier run copied from this "
                             "cloud, perhaps from another server. --delete keeps such images.",
                             str_count(images, (int64_t)m->unproven, "image"))));
    }
    if (m->other_url > 0) {
        (void)json_array_append_new(
            warnings,
            json_pack("{s:s,s:o}", "code", "ORIGIN_OTHER", "message",
                      json_sprintf("An earlier run copied %s of this Glance from another URL. Only "
                                   "a run with that URL notices which images were deleted there.",
                                   str_count(images, (int64_t)m->other_url, "image"))));
    }
    return warnings;
}

static void print_warnings(const struct migration *m)
{
    json_auto_t *warnings = warnings_of(m);
    json_t *warning;
    size_t i;
    json_array_foreach(warnings, i, warning)
    {
        char_auto_t *message = print_safe(json_str_or(warning, "message", ""));
        (void)printf("Warning: %s\n", message);
    }
}

/* --- for programs --------------------------------------------------------------------------- */

static json_t *item_json(const struct item *i)
{
    json_t *item = json_pack("{s:s,s:s,s:s,s:I,s:o}", "id", i->id, "name", i->name, "step",
                             step_names[i->step], "size", (json_int_t)i->size, "why",
                             migration_reason(i->why));
    (void)json_set_str(item, "conflict", merge_conflict_text(i->conflict));
    (void)json_set_bool(item, "widened", i->widened);
    return item;
}

static json_t *private_ids(const struct migration *m)
{
    json_t *ids = tsr_need(json_array());
    for (size_t n = 0; n < m->count; n++) {
        if (m->items[n].is_private) {
            (void)json_array_append_new(ids, json_string(m->items[n].id));
        }
    }
    return ids;
}

static void print_all(const struct migration *m, int64_t rate, int64_t room)
{
    char url[SITE_URL];
    json_t *images = json_array(), *definitions = json_array(), *d;
    size_t n;
    for (n = 0; n < m->count; n++) {
        if (m->items[n].step != STEP_SAME || m->items[n].why != NULL) {
            (void)json_array_append_new(images, item_json(&m->items[n]));
        }
    }
    json_array_foreach(m->metadefs, n, d)
    {
        if (json_int(d, "step", 0) != STEP_SAME || json_str(d, "why") != NULL) {
            (void)json_array_append_new(
                definitions, json_pack("{s:s?,s:s,s:o}", "namespace", json_str(d, "namespace"),
                                       "step", step_names[json_int(d, "step", 0)], "why",
                                       migration_reason(json_str(d, "why"))));
        }
    }
    json_auto_t *out = json_pack(
        "{s:s,s:I,s:I,s:o,s:o,s:O,s:O}", "from",
        redact_url(m->source.site.servers[0].url, url, sizeof(url)), "total", (json_int_t)m->count,
        "bytes", (json_int_t)report_bytes_to_copy(m), "images", images, "metadefs", definitions,
        "deleted", m->deleted, "unknown_projects", m->unknown);
    (void)json_object_set(out, "deleted_but_kept", m->outlived);
    json_t *warnings = warnings_of(m), *late = late_text(&m->late);
    if (late != NULL) {
        (void)json_array_append_new(
            warnings, json_pack("{s:s,s:o}", "code", "GLANCE_IN_USE", "message", late));
    }
    (void)json_object_set_new(out, "warnings", warnings);
    if (m->glance_rules != NULL) {
        (void)json_object_set_new(out, "rules", json_deep_copy(m->glance_rules));
        (void)json_object_set_new(out, "members_unknown", private_ids(m));
    }
    (void)json_set_int(out, "removed", (int64_t)m->removed);
    if (rate > 0) {
        (void)json_set_int(out, "bytes_per_second", rate);
    }
    if (room >= 0) {
        (void)json_set_int(out, "room", room);
    }
    print_json(out);
}

/* --- for people ----------------------------------------------------------------------------- */

static void print_count(size_t count, const char *one, const char *many, const char *what)
{
    if (count > 0) {
        (void)printf("%8zu %s %s\n", count, count == 1 ? one : many, what);
    }
}

/* Removes control characters from texts of other people, so that none reaches the terminal. Long
 * texts end with dots, and not within a character. */
static const char *clean(const char *text, char out[80])
{
    size_t n = 0;
    for (; text[n] != '\0' && n < 76; n++) {
        out[n] = text[n];
    }
    while (text[n] != '\0' && n > 0 && ((unsigned char)text[n] & 0xc0) == 0x80) {
        n--;
    }
    (void)snprintf(out + n, 80 - n, "%s", text[n] != '\0' ? "..." : "");
    return text_replace_controls(out, '?');
}

static void print_reason(const char *why)
{
    char_auto_t *line = tsr_need(strdup(why));
    (void)puts(text_replace_controls(line, '?'));
}

static void print_conflicts(const struct migration *m)
{
    char name[80];
    for (size_t n = 0; n < json_array_size(m->outlived); n++) {
        const json_t *image = json_array_get(m->outlived, n);
        const char *id = json_str_or(image, "id", "");
        (void)printf(
            "%s (%s) was deleted in Glance, but stays, because %s. If nobody needs it, run "
            "`tessera image delete %s`\n",
            id, clean(json_str_or(image, "name", ""), name), json_str_or(image, "why", ""), id);
    }
    for (size_t n = 0; n < m->count; n++) {
        const struct item *i = &m->items[n];
        if (i->why == NULL && i->conflict != MERGE_CLEAN) {
            (void)printf("Check %s (%s): %s\n", i->id, clean(i->name, name),
                         merge_conflict_text(i->conflict));
        } else if (i->why == NULL && i->widened) {
            (void)printf("%s (%s) gains readers, as in Glance.\n", i->id, clean(i->name, name));
        }
    }
}

static void print_left_out(const struct migration *m)
{
    char name[80], why[80];
    json_t *d;
    size_t n;
    for (n = 0; n < m->count; n++) {
        const struct item *i = &m->items[n];
        if (i->why != NULL) {
            (void)printf("  %s (%s): ", i->id, clean(i->name, name));
            print_reason(i->why);
        }
    }
    json_array_foreach(m->metadefs, n, d)
    {
        if (json_str(d, "why") != NULL) {
            (void)printf("  metadata definitions %s: ",
                         clean(json_str_or(d, "namespace", ""), name));
            print_reason(json_str(d, "why"));
        }
    }
    json_array_foreach(m->deleted, n, d)
    {
        (void)printf("  %s (%s): deleted in Glance, still in Tessera\n", json_str_or(d, "id", ""),
                     clean(json_str_or(d, "name", ""), why));
    }
}

static void print_unknown(const struct migration *m)
{
    const char *id;
    json_t *name;
    char text[80];
    size_t images = 0, projects = 0;
    for (size_t n = 0; n < m->count; n++) {
        images += json_object_get(m->unknown, m->items[n].owner) != NULL;
    }
    if (images == 0) {
        return;
    }
    (void)printf(
        "%8zu image%s of projects without a partner in Tessera, so that only administrators "
        "see what is private:\n        ",
        images, images == 1 ? "" : "s");
    json_object_foreach(m->unknown, id, name)
    {
        bool owns = false;
        for (size_t n = 0; n < m->count; n++) {
            owns = owns || strcmp(m->items[n].owner, id) == 0;
        }
        if (owns && projects++ < OWNERS_SHOWN) {
            (void)printf(" %s", clean(json_string_value(name), text));
        }
    }
    (void)printf("%s\n", projects > OWNERS_SHOWN ? " ..." : "");
}

static void print_private(const struct migration *m)
{
    char name[80];
    size_t count = 0;
    for (size_t n = 0; n < m->count; n++) {
        const struct item *i = &m->items[n];
        if (i->is_private && count++ < PRIVATE_SHOWN) {
            (void)printf("%s    %s (%s)\n",
                         count == 1 ? "  These private images may have such members:\n" : "", i->id,
                         clean(i->name, name));
        }
    }
    if (count > PRIVATE_SHOWN) {
        (void)printf("    and %zu more, which -o json lists\n", count - PRIVATE_SHOWN);
    }
}

static void print_list(const char *heading, const json_t *sentences)
{
    for (size_t i = 0; i < json_array_size(sentences); i++) {
        char_auto_t *text = print_safe(json_string_value(json_array_get(sentences, i)));
        (void)printf("%s  %s\n", i == 0 ? heading : "", text);
    }
}

static void print_rules(const json_t *rules)
{
    json_auto_t *lines = json_array();
    const char *name;
    json_t *value;
    json_object_foreach(json_obj(rules, "settings"), name, value)
    {
        json_array_append_new(lines, json_sprintf("%s = %s", name, json_string_value(value)));
    }
    print_list("\nGive each host these settings, and the files that they name, before you copy:\n",
               lines);
    print_list("\nChange these lines in the hosts' copies of the files:\n",
               json_arr(rules, "changes"));
    print_list("\nThese rights differ from Glance's:\n", json_arr(rules, "rights"));
    print_list("\nThese options of Glance have no matching setting:\n",
               json_arr(rules, "unmatched"));
    print_list("\nThe plan could not check this:\n", json_arr(rules, "unchecked"));
}

void report_begin(const struct migration *m)
{
    char images[COUNT_TEXT], url[SITE_URL];
    (void)printf("%s in Glance at %s\n", str_count(images, (int64_t)m->count, "image"),
                 redact_url(m->source.site.servers[0].url, url, sizeof(url)));
    if (m->source.remembered) {
        (void)printf(
            "The catalog names this cluster now; that URL is the one that it named before.\n");
    }
    (void)fflush(stdout); /* what is in them takes a while to find out */
}

void report_plan(const struct cli *cli, const struct migration *m, int64_t rate, int64_t room)
{
    char size[32], free_text[32], speed[32], time[32];
    int64_t bytes = report_bytes_to_copy(m);
    if (cli->json) {
        print_all(m, rate, room);
        return;
    }
    format_bytes(bytes, size);
    format_bytes(room, free_text);
    print_count(count_step(m, STEP_NEW, STEP_DATA), "image", "images", "to copy");
    print_count(count_step(m, STEP_CHANGED, STEP_CHANGED), "image", "images", "changed since");
    print_count(count_step(m, STEP_KEPT, STEP_KEPT), "image", "images",
                "changed in Tessera, and kept");
    print_count(count_step(m, STEP_SAME, STEP_SAME), "image", "images", "there already");
    print_count(count_metadefs(m, false, STEP_NEW) + count_metadefs(m, false, STEP_CHANGED),
                "namespace", "namespaces", "of metadata definitions to copy");
    print_unknown(m);
    (void)printf("%s to copy%s%s", size, room >= 0 ? ", room for " : "",
                 room >= 0 ? free_text : "");
    if (rate > 0 && bytes > 0) {
        format_bytes(rate, speed);
        format_duration((uint64_t)(bytes / rate) +
                            count_step(m, STEP_NEW, STEP_DATA) / IMAGES_A_SECOND + 1,
                        time);
        (void)printf("; at least %s, as Glance sends %s/s now", time, speed);
    }
    (void)printf("\n");
    if (report_left_out(m) > 0) {
        (void)printf("Cannot be copied: %zu\n", report_left_out(m));
    }
    print_left_out(m);
    if (m->plan) {
        print_conflicts(m);
    }
    print_warnings(m);
    print_rules(m->glance_rules);
    if (m->plan) {
        print_private(m);
    }
}

void report_end(const struct cli *cli, const struct migration *m, bool dry_run)
{
    char size[32];
    if (cli->json) {
        print_all(m, 0, -1);
        return;
    }
    format_bytes(atomic_load(&m->sent), size);
    if (dry_run) {
        print_count(count_step(m, STEP_SAME, STEP_SAME), "image is", "images are", "alike");
        print_warnings(m);
    } else {
        size_t copied = count_step(m, STEP_NEW, STEP_DATA);
        (void)printf("%zu image%s copied (%s), %zu changed, %zu there already\n", copied,
                     copied == 1 ? "" : "s", size, count_step(m, STEP_CHANGED, STEP_CHANGED),
                     count_step(m, STEP_SAME, STEP_SAME));
    }
    if (!dry_run && cli->quiet && json_array_size(m->pair_notes) > 0) {
        print_warnings(m); /* no plan has shown them, and no later run will */
    }
    print_count(m->removed, "image was", "images were", "deleted in Tessera");
    print_count(count_step(m, STEP_KEPT, STEP_KEPT), "image was", "images were",
                "changed in Tessera, and kept");
    if (report_left_out(m) > 0) {
        (void)printf("%s: %zu\n", dry_run ? "Different" : "Not copied", report_left_out(m));
    }
    print_left_out(m);
    print_conflicts(m);
}

void report_late(const struct migration *m)
{
    json_auto_t *text = late_text(&m->late);
    if (text != NULL) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "tessera: warning: %s\n", json_string_value(text));
    }
}
