#include "tessera/cluster/branch.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/meta.h"

bool branch_command_matters(const char *data, size_t size)
{
    json_auto_t *command = json_parse(data, size);
    return !meta_is_routine(command);
}

/* --- who follows ------------------------------------------------------------------------------ */

/* A log that goes beyond a sole voter's note continues that voter's log, unless its own host voted
 * alone too. Such a host has a leader, and so has not begun a generation. */
bool branch_is_held(const struct generation_statement *of, const struct generation_statement *other)
{
    const struct branch *b = &of->branch;
    return (b->only_shared && other->lineage.count > 0 && other->lineage.list[0].rollback) ||
           (b->digest[0] != '\0' && strcmp(b->digest, other->branch.holds) == 0);
}

static const char *id_before_rollbacks(const struct lineage *l)
{
    size_t i = 0;
    while (i < l->count && l->list[i].rollback) {
        i++;
    }
    return i > 0 ? l->list[i - 1].parent : lineage_id(l);
}

bool branch_follows(const struct generation_statement *own,
                    const struct generation_statement *other)
{
    const struct branch *mine = &own->branch, *theirs = &other->branch;
    if (strcmp(lineage_id(&own->lineage), lineage_id(&other->lineage)) == 0 ||
        strcmp(id_before_rollbacks(&own->lineage), id_before_rollbacks(&other->lineage)) != 0 ||
        !mine->alone || !theirs->works || !branch_is_held(own, other)) {
        return false;
    }
    return !theirs->alone || !branch_is_held(other, own) || theirs->host < mine->host;
}

/* --- in a statement --------------------------------------------------------------------------- */

json_t *branch_json(const struct branch *b)
{
    return tsr_need(json_pack("{s:I,s:b,s:b,s:I,s:I,s:s,s:b,s:s,s:I}", "host", (json_int_t)b->host,
                              "works", b->works, "alone", b->alone, "changed",
                              (json_int_t)b->changed, "changed_at", (json_int_t)b->changed_us,
                              "digest", b->digest, "only_shared", b->only_shared, "holds", b->holds,
                              "images", (json_int_t)b->images));
}

void branch_parse(const json_t *json, struct branch *out)
{
    int64_t host = json_int(json, "host", 0), changed = json_int(json, "changed", 0);
    int64_t images = json_int(json, "images", 0);
    *out = (struct branch){.host = (uint64_t)host,
                           .works = json_bool(json, "works", false),
                           .alone = json_bool(json, "alone", false),
                           .changed = (uint64_t)changed,
                           .changed_us = json_int(json, "changed_at", 0),
                           .only_shared = json_bool(json, "only_shared", false),
                           .images = (uint64_t)images};
    if (host <= 0 || changed < 0 || images < 0 || out->changed_us < 0 ||
        out->changed_us > GENERATION_AT_MAX_US ||
        !str_copy(out->digest, sizeof(out->digest), json_str_or(json, "digest", "")) ||
        !str_copy(out->holds, sizeof(out->holds), json_str_or(json, "holds", ""))) {
        *out = (struct branch){0};
    }
}
