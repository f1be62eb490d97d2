/* Applies the table of warning_rules.c to a list of warnings. It first finds which of them explain
 * which, then rewrites the remedies of the consequences, and at last sorts the list. */
#include "tessera/model/warning_causes.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

static const char lasting_key[] = "lasting_advice"; /* warning_causes_apply removes it */

void warning_causes_advise(json_t *warning, json_t *usual, json_t *lasting)
{
    (void)json_object_set_new(warning, "remedy",
                              json_sprintf("%s%s%s", usual != NULL ? json_string_value(usual) : "",
                                           usual != NULL && lasting != NULL ? " " : "",
                                           lasting != NULL ? json_string_value(lasting) : ""));
    json_decref(usual);
    if (lasting != NULL) {
        (void)json_object_set_new(warning, lasting_key, lasting);
    }
}

/* --- which warning explains which ----------------------------------------------------------- */

/* How one warning explains another, as sums of enum warning_link. Zeros: it does not. */
struct edge {
    unsigned char links;
    unsigned char dropping; /* those of rules that drop advice */
};

struct node {
    json_t *warning;
    const char *code, *reason;
    size_t causes_left; /* that are not yet in the sorted list */
    bool linked;        /* it has a cause or a consequence */
    bool grave;         /* it is an error, or leads to one */
    bool placed;
};

struct graph {
    size_t count;
    struct node *nodes;
    struct edge *edges;
};

static struct edge *edge_of(const struct graph *g, size_t cause, size_t effect)
{
    return &g->edges[cause * g->count + effect];
}

/* The host that a cause is about. NULL: it has `hosts` instead, or is about none. */
static const char *subject_of(const json_t *cause)
{
    return json_str_or(cause, "separate_host", json_str(cause, "host"));
}

static bool is_about(const json_t *cause, const char *host)
{
    const json_t *hosts = json_arr(cause, "hosts");
    const char *subject = subject_of(cause);
    if (host == NULL || subject != NULL) {
        return host != NULL && strcmp(subject, host) == 0;
    }
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const char *one = json_string_value(json_array_get(hosts, i));
        if (one != NULL && strcmp(one, host) == 0) {
            return true;
        }
    }
    return false;
}

static unsigned links_between(const json_t *cause, const json_t *effect)
{
    const json_t *hosts = json_arr(effect, "hosts");
    unsigned links = is_about(cause, json_str(effect, "host")) ? LINK_HOST : 0;
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        links |= is_about(cause, json_string_value(json_array_get(hosts, i))) ? LINK_HOSTS : 0;
    }
    return links | (is_about(cause, json_str(effect, "seen_by")) ? LINK_SEEN_BY : 0);
}

static bool is_cause(const struct warning_rule *rule, const struct node *n)
{
    return strcmp(rule->cause, n->code) == 0 &&
           (rule->only == NULL || strcmp(rule->only, n->reason) == 0) &&
           (rule->unless == NULL || strcmp(rule->unless, n->reason) != 0);
}

static bool is_effect(const struct warning_rule *rule, const struct node *n)
{
    for (size_t i = 0; i < WARNING_EFFECTS_MAX && rule->effects[i] != NULL; i++) {
        if (strcmp(rule->effects[i], n->code) == 0) {
            return rule->effect_only == NULL || strcmp(rule->effect_only, n->reason) == 0;
        }
    }
    return false;
}

static void add_edges(struct graph *g, const struct warning_rule *rule, size_t cause)
{
    for (size_t effect = 0; effect < g->count; effect++) {
        struct node *from = &g->nodes[cause], *to = &g->nodes[effect];
        struct edge *edge = edge_of(g, cause, effect);
        unsigned links =
            is_effect(rule, to) ? rule->links & links_between(from->warning, to->warning) : 0;
        if (links != 0) {
            to->causes_left += edge->links == 0;
            from->linked = to->linked = true;
            edge->links |= (unsigned char)links;
            edge->dropping |= (unsigned char)(rule->drops ? links : 0);
        }
    }
}

static void find_edges(struct graph *g)
{
    for (size_t cause = 0; cause < g->count; cause++) {
        for (size_t r = 0; r < warning_causes_count; r++) {
            if (is_cause(&warning_causes[r], &g->nodes[cause])) {
                add_edges(g, &warning_causes[r], cause);
            }
        }
    }
}

/* --- the remedy of a consequence ------------------------------------------------------------ */

/* Whether a cause makes the advice wrong for @host, which is one of the consequence's `hosts`. */
static bool is_wrong_for(const struct graph *g, size_t effect, const char *host)
{
    for (size_t cause = 0; cause < g->count; cause++) {
        if ((edge_of(g, cause, effect)->dropping & LINK_HOSTS) != 0 &&
            is_about(g->nodes[cause].warning, host)) {
            return true;
        }
    }
    return false;
}

/* If one voter runs behind a closed port and another one is off, a start still helps. */
static bool is_advice_wrong(const struct graph *g, size_t effect)
{
    const json_t *hosts = json_arr(g->nodes[effect].warning, "hosts");
    for (size_t cause = 0; cause < g->count; cause++) {
        if ((edge_of(g, cause, effect)->dropping & (LINK_HOST | LINK_SEEN_BY)) != 0) {
            return true;
        }
    }
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        if (!is_wrong_for(g, effect, json_string_value(json_array_get(hosts, i)))) {
            return false;
        }
    }
    return json_array_size(hosts) > 0;
}

/* A cause is not worth naming if another cause of the same warning explains it. */
static bool is_named(const struct graph *g, size_t cause, size_t effect)
{
    for (size_t other = 0; other < g->count && edge_of(g, cause, effect)->links != 0; other++) {
        if (edge_of(g, other, cause)->links != 0 && edge_of(g, other, effect)->links != 0) {
            return false;
        }
    }
    return edge_of(g, cause, effect)->links != 0;
}

/* Several disks of a host may have the same code. */
static void add_once(json_t *causes, const struct node *cause)
{
    json_auto_t *entry =
        json_pack("{s:s,s:s*}", "code", cause->code, "host", json_str(cause->warning, "host"));
    for (size_t i = 0; i < json_array_size(causes); i++) {
        if (json_equal(json_array_get(causes, i), entry)) {
            return;
        }
    }
    (void)json_array_append(causes, entry);
}

/* Writes "A of host1, host2 and B of host3". */
static void name_causes(struct buf *text, const json_t *causes)
{
    enum { NAMED_MAX = 3 };
    size_t count = json_array_size(causes);
    const char *last = ""; /* the code before, if that had a host */
    for (size_t i = 0; i < count && i < NAMED_MAX; i++) {
        const json_t *cause = json_array_get(causes, i);
        const char *code = json_str_or(cause, "code", "?"), *host = json_str(cause, "host");
        if (i > 0) {
            (void)buf_append_str(text, i + 1 < count ? ", " : " and ");
        }
        if (host == NULL) {
            (void)buf_append_str(text, code);
        } else if (strcmp(code, last) == 0) {
            (void)buf_append_str(text, host);
        } else {
            (void)buf_printf(text, "%s of %s", code, host);
        }
        last = host != NULL ? code : "";
    }
    if (count > NAMED_MAX) {
        (void)buf_printf(text, " and %zu more", count - NAMED_MAX);
    }
}

static void point_to_causes(const struct graph *g, size_t effect)
{
    json_t *warning = g->nodes[effect].warning, *causes = tsr_need(json_array());
    buf_auto_t remedy = {0};
    unsigned links = 0;
    for (size_t cause = 0; cause < g->count; cause++) {
        if (is_named(g, cause, effect)) {
            add_once(causes, &g->nodes[cause]);
            links |= edge_of(g, cause, effect)->links;
        }
    }
    bool wrong = is_advice_wrong(g, effect);
    const char *advice = json_str_or(warning, wrong ? lasting_key : "remedy", "");
    /* A host that is cut off cannot tell whether another one has failed as well. */
    (void)buf_printf(&remedy, "This %sfollows from ", links == LINK_SEEN_BY ? "probably " : "");
    name_causes(&remedy, causes);
    (void)buf_printf(&remedy, "%s%s%s", wrong ? ", so mend that first." : ".",
                     advice[0] != '\0' ? " " : "", advice);
    (void)json_set_str(warning, "remedy", tsr_need(remedy.failed ? NULL : remedy.data));
    (void)json_object_set_new(warning, "causes", causes);
    if (wrong) {
        (void)json_set_bool(warning, "advice_dropped", true);
    }
}

/* --- the order ------------------------------------------------------------------------------ */

static void spread_gravity(struct graph *g)
{
    for (bool again = true; again;) {
        again = false;
        for (size_t cause = 0; cause < g->count; cause++) {
            for (size_t effect = 0; effect < g->count && !g->nodes[cause].grave; effect++) {
                if (g->nodes[effect].grave && edge_of(g, cause, effect)->links != 0) {
                    again = g->nodes[cause].grave = true;
                }
            }
        }
    }
}

/* Trouble with a host is more pressing than the standing advice on the cluster's layout. */
static unsigned urgency_of(const struct node *n)
{
    unsigned kind = n->linked ? 2 : json_str(n->warning, "host") != NULL ? 1 : 0;
    return (n->grave ? 3 : 0) + kind;
}

/* The most urgent warning whose causes are all placed. Equal ones keep their order. */
static size_t next_of(const struct graph *g)
{
    size_t best = g->count;
    for (size_t i = 0; i < g->count; i++) {
        const struct node *n = &g->nodes[i];
        if (!n->placed && n->causes_left == 0 &&
            (best == g->count || urgency_of(n) > urgency_of(&g->nodes[best]))) {
            best = i;
        }
    }
    tsr_assert(best < g->count); /* the table has no cycle */
    return best;
}

static void sort(struct graph *g, json_t *warnings)
{
    json_auto_t *sorted = tsr_need(json_array());
    spread_gravity(g);
    for (size_t placed = 0; placed < g->count; placed++) {
        size_t next = next_of(g);
        g->nodes[next].placed = true;
        (void)json_array_append(sorted, g->nodes[next].warning);
        for (size_t effect = 0; effect < g->count; effect++) {
            g->nodes[effect].causes_left -= edge_of(g, next, effect)->links != 0;
        }
    }
    for (size_t i = 0; i < g->count; i++) {
        (void)json_array_set(warnings, i, tsr_need(json_array_get(sorted, i)));
    }
}

void warning_causes_apply(json_t *warnings)
{
    struct graph g = {.count = json_array_size(warnings)};
    if (g.count == 0) {
        return;
    }
    g.nodes = tsr_need(calloc(g.count, sizeof(*g.nodes)));
    g.edges = tsr_need(calloc(g.count * g.count, sizeof(*g.edges)));
    for (size_t i = 0; i < g.count; i++) {
        json_t *warning = json_array_get(warnings, i);
        g.nodes[i] =
            (struct node){.warning = warning,
                          .code = json_str_or(warning, "code", ""),
                          .reason = json_str_or(warning, "reason", ""),
                          .grave = strcmp(json_str_or(warning, "severity", ""), "error") == 0};
    }
    find_edges(&g);
    for (size_t i = 0; i < g.count; i++) {
        if (g.nodes[i].causes_left > 0 && json_arr(g.nodes[i].warning, "causes") == NULL) {
            point_to_causes(&g, i);
        }
        (void)json_object_del(g.nodes[i].warning, lasting_key);
    }
    sort(&g, warnings);
    free(g.nodes);
    free(g.edges);
}
