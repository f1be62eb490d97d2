/* Finds the copies whose data this cluster has lost, and fetches that again. */
#include <stdio.h>
#include <string.h>

#include "agents/copy/migrate/lost_data.h"
#include "agents/copy/mirror/mirror.h"
#include "agents/copy/mirror/sender.h"
#include "tessera/base/need.h"
#include "tessera/model/warning_codes.h"

static int read_replicas(struct site_link *here, const char *id, json_t **out, struct err *err)
{
    char path[128];
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/replicas", id);
    return migration_code(site_call(here, "GET", path, NULL, out, err));
}

static bool any_has(const json_t *list, const char *key, const char *text)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (strcmp(json_str_or(json_array_get(list, i), key, ""), text) == 0) {
            return true;
        }
    }
    return false;
}

static int check_copy(struct worker *w, struct item *i, struct err *err)
{
    struct outcome *o = &mirror_of(w)->outcomes[i - w->m->items];
    bool has_replica = false;
    if (o->action != ACTION_ALIGN || i->size == 0) {
        return 0;
    }
    int rv = lost_data_has_replica(&w->target, i->id, &has_replica, err);
    o->lost = rv == 0 && !has_replica;
    return rv;
}

int mirror_find_lost(struct mirror *mi, struct err *err)
{
    site_link_auto_t here = site_link_new(&mi->m.target);
    json_auto_t *status = NULL;
    int rv = migration_code(site_call(&here, "GET", "/v1/status", NULL, &status, err));
    const json_t *warnings = json_arr(status, "warnings");
    if (any_has(warnings, "code", WARNING_DATA_LOST) ||
        any_has(warnings, "code", WARNING_IMAGES_UNAVAILABLE)) {
        migration_each(&mi->m, check_copy, false);
    }
    return rv;
}

/* The source's image becomes a copy of each of these. One that this run has fetched again is whole,
 * even if the hosts have not yet reported that. */
static bool must_be_served(const struct item *i, const struct outcome *o)
{
    bool has_data =
        o->action == ACTION_LEAVE_WHOLE ||
        ((o->action == ACTION_ALIGN || o->action == ACTION_LEAVE_MERGED) && i->size > 0);
    return i->why == NULL && has_data && !o->lost && o->scope != SCOPE_STAYS;
}

int mirror_find_unserved(struct mirror *mi, struct err *err)
{
    site_link_auto_t here = site_link_new(&mi->own_images);
    json_auto_t *faults = NULL;
    int rv = lost_data_read(&here, &faults, err);
    for (size_t n = 0; n < mi->m.count && rv == 0; n++) {
        struct item *i = &mi->m.items[n];
        enum data_state state = DATA_STATE_SERVED;
        if (must_be_served(i, &mi->outcomes[n])) {
            rv = lost_data_find(&here, faults, i->id, &state, err);
        }
        if (state != DATA_STATE_SERVED) {
            mi->outcomes[n].unserved = true;
            i->why = tsr_need(strdup(lost_data_text(state)));
        }
    }
    return rv;
}

/* If the copy has another @manifest than its original, the two share no chunks. The cluster then
 * gets the image's own bytes, and takes them only if they have the image's digests. */
static int send_again(struct site_link *here, struct gather *g, const char *manifest,
                      struct err *err)
{
    char path[128];
    struct sender sender;
    sender_open(&sender, here, g, SENDER_WINDOW);
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/data", g->image);
    int rv = strcmp(g->name, manifest) == 0 ? missing_chunks_refill(&sender.transfer, g->image, err)
                                            : missing_chunks_put_all(&sender.transfer, path, err);
    (void)atomic_fetch_add(&g->chunks->reused_bytes, sender.transfer.had_bytes);
    return sender_close(&sender, rv);
}

/* The copy may have either form of a mapped original. */
static int fetch_form(struct mirror *mi, struct site_link *here, const char *id,
                      const char *manifest, struct err *err)
{
    char query[128];
    struct gather g __attribute__((cleanup(gather_close)));
    (void)snprintf(query, sizeof(query), GATHER_STORED_FORM "&manifest=%.64s", manifest);
    int rv = gather_open(&g, mi->chunks, id, query, err);
    if (gather_is_refused(rv) || (rv == 0 && strcmp(g.name, manifest) != 0)) {
        gather_close(&g);
        rv = gather_open(&g, mi->chunks, id, "", err);
    }
    return rv != 0 ? rv : send_again(here, &g, manifest, err);
}

int mirror_fetch_again(struct mirror *mi, struct site_link *here, const char *id, struct err *err)
{
    json_auto_t *about = NULL;
    int rv = read_replicas(here, id, &about, err);
    if (rv == 0) {
        rv = fetch_form(mi, here, id, json_str_or(about, "manifest", ""), err);
    }
    return rv == 0 ? 0 : err_wrap(err, rv, "its data is lost here, and was not fetched again");
}
