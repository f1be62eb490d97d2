/* `tessera ceph sync` keeps copies of images in a Ceph pool, and reads Nova's direct snapshots back
 * from there. It records each run, and the state of each image in an entry of the directory. This
 * file makes the status and the warnings from those records, without asking Ceph. */
#include "cluster/status/ceph.h"

#include <string.h>

#include "cluster/status/image_name.h"
#include "tessera/base/id.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/model/warning.h"
#include "tessera/meta/directory.h"

enum { NAMED_MAX = 3 };

/* The images that one warning is about. `parts` is the text that names the first NAMED_MAX of them,
 * in the form that warning_add_parts takes. */
struct warned_images {
    size_t count;
    json_t *parts;
};

struct troubles {
    const char *pool;
    struct warned_images missing, only_copy, failed;
};

static void add_image(struct warned_images *t, const char *id, const struct meta_text *record)
{
    char name[IMAGE_NAME_SHOWN];
    if (t->count == 0) {
        t->parts = tsr_need(json_array());
    }
    if (t->count++ < NAMED_MAX) {
        image_name_shown(record, name);
        json_array_append_new(t->parts, json_string(t->count == 1 ? ": " : ", "));
        json_array_append_new(t->parts, warning_image_part(id, name));
    }
}

/* If @t has any images, adds one warning for all of them: "@what 5 images: A, B, C and 2 more".
 * Takes the reference to t->parts. */
static void warn_of_images(json_t *warnings, const char *code, const struct warned_images *t,
                           const char *what)
{
    if (t->count == 0) {
        return;
    }
    json_array_insert_new(t->parts, 0,
                          json_sprintf("%s %zu image%s", what, t->count, t->count == 1 ? "" : "s"));
    if (t->count > NAMED_MAX) {
        json_array_append_new(t->parts, json_sprintf(" and %zu more", t->count - NAMED_MAX));
    }
    warning_add_parts(warnings, (struct warning){.code = code}, t->parts);
}

/* Decides which warning an entry belongs to. If the image hosts have the image's data, only its
 * copy in the pool can have failed. Otherwise the snapshot in Ceph is the only copy, and it matters
 * whether that is missing or could not be read back. */
static void note_entry(struct meta_view *view, const json_t *entry, struct troubles *t)
{
    static const char *const status[] = {"status", NULL};
    const char *id = json_str_or(entry, "id", "");
    bool is_here = strcmp(json_str_or(entry, "pool", ""), t->pool) == 0;
    bool in_this_ceph = strncmp(json_str_or(entry, "pool", ""), t->pool, UUID_TEXT + 1) == 0;
    bool has_error = json_str(entry, "error") != NULL;
    struct meta_text record;
    if (meta_image_text(view, id, &record) != 0) {
        return;
    }
    json_auto_t *image = json_parse_members(record.text, record.size, status);
    if (image_status_in(image, IMAGE_COMPLETE)) {
        if (is_here && has_error) {
            add_image(&t->failed, id, &record);
        }
    } else if (!in_this_ceph || json_bool(entry, "missing", false)) {
        add_image(&t->missing, id, &record);
    } else if (has_error) {
        add_image(&t->only_copy, id, &record);
    }
}

/* Of the entries whose text has @word, this notes those with an error, or those without one. */
static void note_entries(struct meta_view *view, const char *word, bool with_error,
                         struct troubles *t)
{
    json_auto_t *entries = NULL;
    (void)meta_dir_with(view, DIR_CEPH, word, &entries); /* STATE_DAMAGED tells a failure */
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        if ((json_str(entry, "error") != NULL) == with_error) {
            note_entry(view, entry, t);
        }
    }
}

/* The entries say this themselves, so it holds while no command runs. */
static void warn_of_entries(struct meta_view *view, const char *pool, json_t *warnings)
{
    struct troubles t = {.pool = pool};
    note_entries(view, "\"error\"", true, &t);
    note_entries(view, "\"posted\"", false, &t);
    warn_of_images(warnings, WARNING_CEPH_SNAPSHOT_MISSING, &t.missing,
                   "the Ceph pool no longer has the snapshot that was the only copy of");
    warn_of_images(warnings, WARNING_CEPH_ONLY_COPY, &t.only_copy,
                   "only the Ceph pool has the data of");
    warn_of_images(warnings, WARNING_CEPH_COPY_FAILED, &t.failed,
                   "the Ceph pool has no usable copy of");
}

/* The run of this pool that has ended last, or NULL. Their times sort as text. */
static const json_t *last_run(const json_t *runs, const char *pool)
{
    const json_t *last = NULL;
    for (size_t i = 0; i < json_array_size(runs); i++) {
        const json_t *run = json_array_get(runs, i);
        if (strcmp(json_str_or(run, "kind", ""), "ceph") == 0 &&
            strcmp(json_str_or(run, "subject", ""), pool) == 0 &&
            strcmp(json_str_or(run, "ended_at", ""), json_str_or(last, "ended_at", "")) >= 0) {
            last = run;
        }
    }
    return last;
}

void ceph_status_add(struct meta_view *view, const char *pool, json_t *status, json_t *warnings)
{
    const json_t *run = last_run(json_arr(status, "runs"), pool);
    json_t *facts = json_obj(run, "facts");
    json_t *ceph = tsr_need(facts != NULL ? json_copy(facts) : json_object());
    long long strays = json_int(facts, "strays", 0);
    json_set_str(ceph, "pool", pool);
    json_object_set_new(status, "ceph", ceph);
    if (run == NULL) {
        warning_add(warnings, (struct warning){.code = WARNING_CEPH_NOT_SYNCED},
                    "`tessera ceph sync` has not run for the pool %s yet", pool);
    }
    if (strays > 0) {
        warning_add(warnings, (struct warning){.code = WARNING_CEPH_STRAYS},
                    "the Ceph pool has %lld RBD image%s that this cluster does not manage", strays,
                    strays == 1 ? "" : "s");
    }
    warn_of_entries(view, pool, warnings);
}
