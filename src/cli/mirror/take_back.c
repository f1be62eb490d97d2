/* Both sites type the same command on the way back, so the wrong one may easily come first. */
#include "cli/mirror/take_back.h"

#include <string.h>

#include "agents/copy/migrate/state.h"
#include "cli/change.h"
#include "cli/image/images.h"
#include "cli/mirror/report.h"
#include "tessera/base/need.h"

struct taking_back {
    struct mirror *mi;
    struct worker *w;
    json_t *found; /* {id: true} of both selections */
    struct err *err;
    int code; /* why a selection has failed */
};

/* What the source would overwrite. *out stays NULL if the image is gone. */
static int read_facts(struct worker *w, const char *id, json_t **out, struct err *err)
{
    json_auto_t *image = NULL;
    int rv = migration_read(&w->target, id, &image, err);
    return rv == 0 && image != NULL ? state_read(&w->target, image, out, err) : rv;
}

static int select_images(struct change *c)
{
    struct taking_back *t = c->arg;
    json_auto_t *images = tsr_need(json_array());
    t->code = mirror_find_taken_back(t->w, images, t->err);
    for (size_t n = 0; n < json_array_size(images) && t->code == 0; n++) {
        json_t *image = json_array_get(images, n), *facts = NULL;
        const char *id = json_str_or(image, "id", "");
        t->code = read_facts(t->w, id, &facts, t->err);
        (void)json_set_bool(t->found, id, true);
        change_add(c, id, image, facts, "image \"%s\" (%s)", json_str_or(image, "name", ""), id);
    }
    return t->code == 0 ? CLI_OK : CLI_FAILED;
}

static void show(struct change *c)
{
    const struct taking_back *t = c->arg;
    json_auto_t *records = change_records(c), *images = images_values(records);
    if (json_array_size(images) == 0) {
        return;
    }
    mirror_report_taken_back(t->mi, images);
    change_question(c, CHANGE_NEEDS_YES,
                    "The promoted images become read-only copies of those at %s again.",
                    t->mi->from);
    c->provisional = true; /* the run has already closed access */
}

/* The run reads each image anew. So it would also adopt a copy that was promoted after the survey,
 * which no question has shown. */
static void keep_to_agreed(const struct change *c)
{
    const struct taking_back *t = c->arg;
    struct mirror *mi = t->mi;
    for (size_t n = 0; n < mi->m.count; n++) {
        struct item *i = &mi->m.items[n];
        if (mi->outcomes[n].here == HERE_COPY) {
            mi->outcomes[n].adoptable = false;
        }
        if (json_bool(t->found, i->id, false) && !change_has(c, i->id) && i->why == NULL) {
            mirror_skip(mi, n);
            i->why = tsr_need(strdup("it stays promoted, because the yes did not cover it"));
        }
    }
}

int take_back_confirm(struct mirror *mi, struct worker *w, struct err *err)
{
    static const struct change_verb verb = {
        .done = "made a copy again", .select = select_images, .show = show};
    json_auto_t *found = tsr_need(json_object());
    struct taking_back t = {.mi = mi, .w = w, .found = found, .err = err};
    change_auto_t c = {.verb = &verb, .arg = &t, .yes = mi->yes, .dry_run = mi->m.dry_run};
    int code = change_agree(&c);
    if (t.code != 0) {
        return t.code;
    }
    mi->declined = code != CLI_OK;
    if (mi->declined) {
        (void)fputs("No promotion was taken back. Only access that the source has closed was "
                    "closed here too.\n",
                    stderr);
        return err_set(err, code == CLI_USAGE ? TSR_EINVAL : TSR_ECANCELED, "there was no yes");
    }
    keep_to_agreed(&c);
    return 0;
}
