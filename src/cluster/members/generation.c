#include "cluster/members/rejoin.h"
#include "tessera/cluster/generation.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/internal.h"
#include "cluster/members/hosts.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/cluster/branch.h"
#include "tessera/meta/kinds.h"

enum { NUMBER_DIGITS = 16 };

/* --- lineages ------------------------------------------------------------------------------- */

const char *lineage_id(const struct lineage *l)
{
    return l->count > 0 ? l->list[0].id : "";
}

void lineage_fork(struct lineage *l, struct generation next, const uint8_t random[16])
{
    hex_encode(random, 16, next.id);
    (void)str_copy(next.parent, sizeof(next.parent), lineage_id(l));
    l->count += l->count < LINEAGE_MAX;
    memmove(l->list + 1, l->list, (l->count - 1) * sizeof(l->list[0]));
    l->list[0] = next;
}

/* The newest of the first @count generations that began with a restore, or NULL. */
static const struct generation *find_restore(const struct lineage *l, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (l->list[i].restored) {
            return &l->list[i];
        }
    }
    return NULL;
}

bool lineage_has_restore(const struct lineage *l)
{
    return find_restore(l, l->count) != NULL;
}

const char *generation_cause(const struct generation *g)
{
    return g->restored ? "restore" : g->takeover ? "takeover" : "recovery";
}

uint64_t generation_number(const struct generation *g)
{
    char digits[NUMBER_DIGITS + 1];
    (void)snprintf(digits, sizeof(digits), "%.*s", NUMBER_DIGITS, g->id);
    return strtoull(digits, NULL, 16) | 1;
}

json_t *generation_json(const struct generation *g)
{
    json_t *one =
        json_pack("{s:s,s:s,s:I,s:I,s:I,s:I,s:s}", "id", g->id, "parent", g->parent, "index",
                  (json_int_t)g->index, "term", (json_int_t)g->term, "host", (json_int_t)g->host,
                  "at", (json_int_t)g->at_us, "cause", generation_cause(g));
    if (g->rollback) {
        json_set_int(one, "rollback", (int64_t)g->shared);
    }
    if (g->undated) {
        json_set_bool(one, "undated", true);
    }
    if (g->overrides != 0) {
        (void)json_object_set_new(one, "overrides",
                                  json_sprintf("%016llx", (unsigned long long)g->overrides));
        json_set_int(one, "overridden_host", (int64_t)g->overridden_host);
    }
    return one;
}

json_t *lineage_json(const struct lineage *l)
{
    json_t *list = json_array();
    for (size_t i = 0; i < l->count; i++) {
        int rv = json_array_append_new(list, generation_json(&l->list[i]));
        tsr_assert(rv == 0);
    }
    json_t *out = tsr_need(json_pack("{s:o,s:b}", "generations", list, "drill", l->drill));
    return out;
}

static bool parse_id(const char *text, char out[GENERATION_ID_TEXT])
{
    uint8_t bytes[16];
    return text != NULL && (text[0] == '\0' || hex_decode(text, strlen(text), bytes, 16) == 0) &&
           str_copy(out, GENERATION_ID_TEXT, text);
}

static bool parse_number(const char *text, uint64_t *out)
{
    uint8_t bytes[NUMBER_DIGITS / 2];
    *out = text != NULL ? strtoull(text, NULL, 16) : 0;
    return text == NULL || hex_decode(text, strlen(text), bytes, sizeof(bytes)) == 0;
}

bool generation_parse(const json_t *json, struct generation *out)
{
    const char *cause = json_str_or(json, "cause", "");
    int64_t index = json_int(json, "index", -1), term = json_int(json, "term", -1);
    int64_t host = json_int(json, "host", 0), shared = json_int(json, "rollback", -1);
    int64_t overridden_host = json_int(json, "overridden_host", 0);
    *out = (struct generation){.index = (uint64_t)index,
                               .term = (uint64_t)term,
                               .host = (uint64_t)host,
                               .at_us = json_int(json, "at", -1),
                               .undated = json_bool(json, "undated", false),
                               .restored = strcmp(cause, "restore") == 0,
                               .takeover = strcmp(cause, "takeover") == 0,
                               .rollback = shared >= 0,
                               .shared = shared >= 0 ? (uint64_t)shared : 0,
                               .overridden_host = (uint64_t)overridden_host};
    bool good = parse_id(json_str(json, "id"), out->id) && out->id[0] != '\0' &&
                parse_id(json_str(json, "parent"), out->parent) && index >= 0 && term >= 0 &&
                host > 0 && parse_number(json_str(json, "overrides"), &out->overrides) &&
                overridden_host >= 0 && out->at_us >= 0 && out->at_us <= GENERATION_AT_MAX_US &&
                (out->restored || out->takeover || strcmp(cause, "recovery") == 0);
    if (!good) {
        *out = (struct generation){0};
    }
    return good;
}

int lineage_parse(const json_t *json, struct lineage *out)
{
    const json_t *list = json_arr(json, "generations");
    struct lineage l = {.count = json_array_size(list), .drill = json_bool(json, "drill", false)};
    if ((json != NULL && list == NULL) || l.count > LINEAGE_MAX) {
        return TSR_EINVAL;
    }
    for (size_t i = 0; i < l.count; i++) {
        if (!generation_parse(json_array_get(list, i), &l.list[i]) ||
            (i > 0 && strcmp(l.list[i - 1].parent, l.list[i].id) != 0)) {
            return TSR_EINVAL;
        }
    }
    *out = l;
    return 0;
}

/* --- comparing ------------------------------------------------------------------------------ */

/* How many forks lead from generation @id to the newest one of @l; 0: it is no ancestor. */
static size_t forks_since(const struct lineage *l, const char *id)
{
    for (size_t i = 0; i < l->count; i++) {
        if (strcmp(l->list[i].parent, id) == 0) {
            return i + 1;
        }
    }
    return 0;
}

/* Another host has begun a new generation from its own log. This host may simply rejoin if that log
 * has every entry that was committed with this host's help. It may not know that its own last
 * entries were committed, so its log must not be more up to date than the other one (Raft, section
 * 5.4.1). The exception is a pair: there, no entry could be committed without the host that
 * forked. */
static bool fork_has_all(const struct generation *fork, const struct log_position *at)
{
    bool ahead =
        at->last_term > fork->term || (at->last_term == fork->term && at->last_index > fork->index);
    return !fork->rollback && at->committed <= fork->index && (!ahead || at->partner == fork->host);
}

enum generation_relation lineage_compare(const struct lineage *own, const struct log_position *at,
                                         const struct lineage *other,
                                         const struct generation **fork_out)
{
    *fork_out = NULL;
    if (strcmp(lineage_id(own), lineage_id(other)) == 0) {
        return GENERATION_SAME;
    }
    size_t forks = forks_since(own, lineage_id(other));
    if (forks > 0) {
        const struct generation *restore = find_restore(own, forks);
        *fork_out = restore != NULL ? restore : &own->list[forks - 1];
        return GENERATION_EARLIER;
    }
    forks = forks_since(other, lineage_id(own));
    if (forks == 0) {
        return GENERATION_SEPARATE;
    }
    *fork_out = find_restore(other, forks);
    if (*fork_out != NULL) {
        return GENERATION_RESTORED;
    }
    *fork_out = &other->list[forks - 1];
    return fork_has_all(*fork_out, at) ? GENERATION_REJOIN : GENERATION_AHEAD;
}

/* The newest generation of @l that overrides one of the first @count of @other, or NULL. A restore
 * may be a drill, so it does not inherit that from its backup. */
static const struct generation *find_override(const struct lineage *l, const struct lineage *other,
                                              size_t count)
{
    for (size_t i = 0; i < l->count && !l->list[i].restored; i++) {
        for (size_t k = 0; k < count && !other->list[k].restored; k++) {
            if (l->list[i].overrides == generation_number(&other->list[k])) {
                return &l->list[i];
            }
        }
    }
    return NULL;
}

void lineage_insert_choice(struct lineage *l, const struct generation *choice)
{
    size_t at = forks_since(l, choice->parent);
    bool has_parent = at > 0 || strcmp(lineage_id(l), choice->parent) == 0;
    if (choice->overrides == 0 || !has_parent || at == LINEAGE_MAX) {
        return;
    }
    l->count += l->count < LINEAGE_MAX;
    memmove(l->list + at + 1, l->list + at, (l->count - at - 1) * sizeof(l->list[0]));
    l->list[at] = *choice;
}

const struct generation *generation_overridden_by(const struct generation_statement *own,
                                                  const struct generation_statement *other)
{
    struct lineage mine = own->lineage, theirs = other->lineage;
    lineage_insert_choice(&mine, &own->choice);
    lineage_insert_choice(&theirs, &other->choice);
    const struct generation *by = find_override(&theirs, &mine, mine.count);
    if (by == NULL || find_override(&mine, &theirs, (size_t)(by - theirs.list) + 1) != NULL) {
        return NULL;
    }
    for (size_t i = 0; i < other->lineage.count; i++) {
        if (strcmp(other->lineage.list[i].id, by->id) == 0) {
            return &other->lineage.list[i];
        }
    }
    return &other->choice;
}

/* --- statements ----------------------------------------------------------------------------- */

json_t *generation_contact_json(const struct generation_contact *c)
{
    return json_pack("{s:I,s:s,s:s,s:s}", "id", (json_int_t)c->id, "name", c->name, "peer_address",
                     c->peer_address, "api_url", c->api_url);
}

void generation_contact_parse(const json_t *json, struct generation_contact *out)
{
    int64_t id = json_int(json, "id", 0);
    out->id = (uint64_t)id;
    if (id <= 0 || !str_copy(out->name, sizeof(out->name), json_str_or(json, "name", "")) ||
        !str_copy(out->api_url, sizeof(out->api_url), json_str_or(json, "api_url", "")) ||
        !str_copy(out->peer_address, sizeof(out->peer_address),
                  json_str_or(json, "peer_address", ""))) {
        *out = (struct generation_contact){0};
    }
}

json_t *generation_statement_sign(const struct generation_statement *s, const uint8_t key[32])
{
    uint8_t mac[32];
    char hex[2 * sizeof(mac) + 1];
    size_t size = 0;
    json_auto_t *inner = json_pack("{s:s,s:s,s:o}", "cluster_id", s->cluster_id, "name", s->name,
                                   "lineage", lineage_json(&s->lineage));
    if (s->choice.overrides != 0) {
        (void)json_object_set_new(inner, "choice", generation_json(&s->choice));
    }
    if (s->branch.host != 0) {
        (void)json_object_set_new(inner, "branch", branch_json(&s->branch));
    }
    if (s->contact.id != 0) {
        (void)json_object_set_new(inner, "contact", generation_contact_json(&s->contact));
    }
    char_auto_t *text = tsr_need(inner != NULL ? json_text(inner, &size) : NULL);
    hmac_sha256(key, 32, text, size, mac);
    hex_encode(mac, sizeof(mac), hex);
    return json_pack("{s:s,s:s}", "statement", text, "mac", hex);
}

/* The name goes into logs and terminals, and anybody may have sent it. */
static void make_printable(char *name)
{
    for (unsigned char *p = (unsigned char *)name; *p != '\0'; p++) {
        *p = *p > ' ' && *p < 0x7f ? *p : '?';
    }
}

int generation_statement_parse(const json_t *json, const uint8_t key[32],
                               struct generation_statement *out)
{
    const char *text = json_str_or(json, "statement", ""), *hex = json_str_or(json, "mac", "");
    uint8_t given[32], mac[32];
    json_auto_t *inner = json_parse(text, strlen(text));
    const json_t *lineage = json_obj(inner, "lineage");
    bool good =
        lineage != NULL && lineage_parse(lineage, &out->lineage) == 0 &&
        str_copy(out->cluster_id, sizeof(out->cluster_id), json_str_or(inner, "cluster_id", "")) &&
        str_copy(out->name, sizeof(out->name), json_str_or(inner, "name", "")) &&
        out->name[0] != '\0';
    (void)generation_parse(json_obj(inner, "choice"), &out->choice);
    branch_parse(json_obj(inner, "branch"), &out->branch);
    generation_contact_parse(json_obj(inner, "contact"), &out->contact);
    if (!good) {
        return TSR_EINVAL;
    }
    make_printable(out->name);
    hmac_sha256(key, 32, text, strlen(text), mac);
    out->authentic = hex_decode(hex, strlen(hex), given, sizeof(given)) == 0 &&
                     digest_compare(given, mac, sizeof(mac)) == 0;
    return 0;
}

/* --- the cluster service -------------------------------------------------------------------- */

json_t *generation_leave_behind(const struct host *host)
{
    return json_pack("{s:s,s:I,s:{s:I}}", "op", "host.update", "id", (json_int_t)host->id, "set",
                     "left_behind", (json_int_t)host->raft_id);
}

const struct lineage *cluster_lineage(const struct cluster *c)
{
    static const struct lineage first;
    return c->o.lineage != NULL ? c->o.lineage : &first;
}

void generation_op_meet(struct cluster_op *op)
{
    struct cluster *c = op->c;
    json_t *answer = c->o.meet != NULL ? c->o.meet(c->o.arg, op->args) : NULL;
    if (answer == NULL) {
        op_fail(op, TSR_EFORBIDDEN, "This is not a statement of a host of this cluster.");
        return;
    }
    op_done(op, 0, answer, NULL);
}
