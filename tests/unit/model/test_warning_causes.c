/* The table of causes has no cycle, and any list of warnings comes out whole, with causes first. */
#include "sim_loop.h"
#include "tessera/base/assert.h"
#include "tessera/model/warning.h"
#include "tessera/model/warning_causes.h"
#include "test.h"

static const struct {
    const char *code, *severity;
} codes[] = {
#define WARNING "warning"
#define ERROR "error"
#define X(code, severity, ...) {#code, severity},
    WARNING_CODES(X)
#undef X
        {"UNREACHABLE", "warning"}, /* the doctor's */
    {"OF_A_LATER_RELEASE", "warning"},
};
enum { CODES = sizeof(codes) / sizeof(codes[0]) };

static size_t index_of(const char *code)
{
    size_t i = 0;
    while (i < CODES && strcmp(codes[i].code, code) != 0) {
        i++;
    }
    check(i < CODES);
    return i;
}

static void no_code_explains_itself(void **state)
{
    (void)state;
    static bool leads_to[CODES][CODES];
    for (size_t r = 0; r < warning_causes_count; r++) {
        const struct warning_rule *rule = &warning_causes[r];
        check(rule->links != 0 && rule->effects[0] != NULL);
        for (size_t i = 0; i < WARNING_EFFECTS_MAX && rule->effects[i] != NULL; i++) {
            leads_to[index_of(rule->cause)][index_of(rule->effects[i])] = true;
        }
    }
    for (size_t via = 0; via < CODES; via++) {
        for (size_t from = 0; from < CODES; from++) {
            for (size_t to = 0; to < CODES && leads_to[from][via]; to++) {
                leads_to[from][to] = leads_to[from][to] || leads_to[via][to];
            }
        }
    }
    for (size_t i = 0; i < CODES; i++) {
        check_str(leads_to[i][i] ? codes[i].code : "", "");
    }
}

/* --- random lists --------------------------------------------------------------------------- */

static const char *const names[] = {"a", "b", "c"};

static size_t draw(struct sim *dice, size_t below)
{
    return (size_t)(sim_random(dice) % below);
}

static void add_random(struct sim *dice, json_t *list, const char *code, const char *reason)
{
    struct warning w = {.code = code, .reason = draw(dice, 4) > 0 ? reason : NULL};
    w.host = draw(dice, 4) > 0 ? names[draw(dice, 3)] : NULL;
    json_t *warning = warning_add(list, w, "number %zu", json_array_size(list));
    if (w.host == NULL && draw(dice, 4) > 0) {
        size_t first = draw(dice, 3);
        json_object_set_new(
            warning, "hosts",
            json_pack("[s,s*]", names[first], draw(dice, 2) == 0 ? names[(first + 1) % 3] : NULL));
    }
    if (draw(dice, 5) == 0) {
        json_set_str(warning, "seen_by", "a");
    }
    json_set_str(warning, "severity", codes[index_of(code)].severity);
    json_set_bool(warning, "lasts", draw(dice, 3) == 0);
    warning_causes_advise(warning, json_string("Usual."),
                          json_bool(warning, "lasts", false) ? json_string("Lasting.") : NULL);
}

/* Most warnings come in pairs from a rule, in either order, and their hosts may not match. */
static json_t *draw_list(struct sim *dice)
{
    json_t *list = json_array();
    for (size_t n = draw(dice, 8); n > 0; n--) {
        const struct warning_rule *rule = &warning_causes[draw(dice, warning_causes_count)];
        const char *effect = rule->effects[draw(dice, 3)];
        add_random(dice, list, effect != NULL ? effect : rule->effects[0], rule->effect_only);
        add_random(dice, list, rule->cause, draw(dice, 3) == 0 ? rule->unless : rule->only);
        if (draw(dice, 2) == 0) {
            add_random(dice, list, codes[draw(dice, CODES)].code, NULL);
        }
    }
    return list;
}

static bool has(const json_t *warning, const char *key, const char *value)
{
    const json_t *member = json_object_get(warning, key);
    for (size_t i = 0; i < json_array_size(member); i++) {
        if (strcmp(json_string_value(json_array_get(member, i)), value) == 0) {
            return true;
        }
    }
    return strcmp(json_str_or(warning, key, ""), value) == 0;
}

/* The table's meaning, written down once more. */
static bool rule_applies(const struct warning_rule *rule, const json_t *cause, const json_t *effect)
{
    bool listed = false, same_host = false;
    for (size_t i = 0; i < WARNING_EFFECTS_MAX && rule->effects[i] != NULL; i++) {
        listed = listed || has(effect, "code", rule->effects[i]);
    }
    for (size_t i = 0; i < array_len(names); i++) {
        unsigned links = (has(effect, "host", names[i]) ? LINK_HOST : 0) |
                         (has(effect, "hosts", names[i]) ? LINK_HOSTS : 0) |
                         (has(effect, "seen_by", names[i]) ? LINK_SEEN_BY : 0);
        bool about = has(cause, "host", names[i]) || has(cause, "hosts", names[i]);
        same_host = same_host || (about && (links & rule->links) != 0);
    }
    return listed && same_host && (rule->only == NULL || has(cause, "reason", rule->only)) &&
           (rule->unless == NULL || !has(cause, "reason", rule->unless)) &&
           (rule->effect_only == NULL || has(effect, "reason", rule->effect_only));
}

static bool explains(const json_t *cause, const json_t *effect, bool must_drop)
{
    for (size_t r = 0; r < warning_causes_count; r++) {
        const struct warning_rule *rule = &warning_causes[r];
        if (has(cause, "code", rule->cause) && (rule->drops || !must_drop) &&
            rule_applies(rule, cause, effect)) {
            return true;
        }
    }
    return false;
}

/* Returns whether the warning at @at has a cause. */
static bool check_place(const json_t *list, size_t at)
{
    const json_t *warning = json_array_get(list, at);
    const json_t *named = json_array_get(json_arr(warning, "causes"), 0);
    const char *remedy = json_str(warning, "remedy");
    bool caused = false, may_drop = false, names_one = false, leads_on = false;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *other = json_array_get(list, i);
        if (explains(other, warning, false)) {
            check(i < at);
            caused = true;
            may_drop = may_drop || explains(other, warning, true);
            names_one = names_one || (has(named, "code", json_str(other, "code")) &&
                                      has(named, "host", json_str_or(other, "host", "")));
        }
        leads_on = leads_on || explains(warning, other, false);
    }
    bool dropped = json_bool(warning, "advice_dropped", false);
    check_int(named != NULL, caused);
    check(!caused || (names_one && strstr(remedy, json_str(named, "code")) != NULL));
    check(may_drop || !dropped);
    check_int(strstr(remedy, "Usual.") == NULL, dropped);
    check_int(strstr(remedy, "Lasting.") != NULL, json_bool(warning, "lasts", false));
    for (size_t i = at;
         i < json_array_size(list) && !leads_on && !has(warning, "severity", "error"); i++) {
        check(!has(json_array_get(list, i), "severity", "error"));
    }
    return caused;
}

/* Each warning is there once, and differs only in its advice. */
static void check_whole(json_t *before, json_t *after)
{
    check_int(json_array_size(after), json_array_size(before));
    for (size_t i = 0; i < json_array_size(before); i++) {
        json_t *old = json_array_get(before, i);
        unsigned found = 0;
        json_object_del(old, "remedy");
        json_object_del(old, "lasting_advice");
        for (size_t k = 0; k < json_array_size(after); k++) {
            json_auto_t *now = json_copy(json_array_get(after, k));
            json_object_del(now, "remedy");
            json_object_del(now, "causes");
            json_object_del(now, "advice_dropped");
            found += json_equal(old, now) != 0;
        }
        check_int(found, 1);
    }
}

static void causes_come_first_and_nothing_is_lost(void **state)
{
    (void)state;
    unsigned caused = 0, dropped = 0, alone = 0;
    for (unsigned seed = 1; seed <= 1000; seed++) {
        struct sim *dice = sim_new(seed);
        json_auto_t *list = draw_list(dice), *before = json_deep_copy(list);
        warning_causes_apply(list);
        for (size_t i = 0; i < json_array_size(list); i++) {
            *(check_place(list, i) ? &caused : &alone) += 1;
            dropped += json_bool(json_array_get(list, i), "advice_dropped", false);
        }
        check_whole(before, list);
        json_auto_t *again = json_deep_copy(list); /* as the doctor does */
        warning_causes_apply(again);
        check(json_equal(again, list));
        sim_free(dice);
    }
    check(caused > 500 && dropped > 200 && caused > dropped + 200 && alone > 500);
}

/* --- examples ------------------------------------------------------------------------------- */

/* The voters b and c are missing, and the first @blocked of them run behind a closed port. */
static void check_quorum_advice(unsigned blocked, const char *remedy)
{
    json_auto_t *list = json_array();
    json_t *lost = warning_add(list, (struct warning){.code = WARNING_NO_QUORUM}, "lost");
    json_object_set_new(lost, "hosts", json_pack("[s,s]", "b", "c"));
    warning_causes_advise(lost, json_string("Start them."), json_string("Or recover."));
    for (unsigned i = 0; i < 2; i++) {
        const char *code = i < blocked ? WARNING_PORT_BLOCKED : WARNING_HOST_DOWN;
        warning_add(list, (struct warning){.code = code, .host = names[1 + i]}, "away");
    }
    warning_causes_apply(list);
    check(json_array_get(list, 2) == lost);
    check_str(json_str(lost, "remedy"), remedy);
}

static void advice_stays_while_it_is_right_for_one_host(void **state)
{
    (void)state;
    check_quorum_advice(0, "This follows from HOST_DOWN of b and c. Start them. Or recover.");
    check_quorum_advice(
        1, "This follows from PORT_BLOCKED of b and HOST_DOWN of c. Start them. Or recover.");
    check_quorum_advice(
        2, "This follows from PORT_BLOCKED of b and c, so mend that first. Or recover.");
}

/* The warning is made by host a, but is about host b. */
static void a_split_explains_only_the_separate_host(void **state)
{
    (void)state;
    json_auto_t *list = json_array();
    json_t *down[3];
    for (size_t i = 0; i < 3; i++) {
        down[i] = warning_add(list, (struct warning){.code = WARNING_HOST_DOWN, .host = names[i]},
                              "down");
    }
    json_t *split =
        warning_add(list, (struct warning){.code = WARNING_GENERATION_SPLIT, .host = "a"}, "split");
    json_set_str(split, "separate_host", "b");
    warning_causes_apply(list);
    check(json_array_get(list, 0) == split);
    for (size_t i = 0; i < 3; i++) {
        check_int(json_arr(down[i], "causes") != NULL, i == 1);
    }
}

TEST_MAIN(cmocka_unit_test(no_code_explains_itself),
          cmocka_unit_test(causes_come_first_and_nothing_is_lost),
          cmocka_unit_test(advice_stays_while_it_is_right_for_one_host),
          cmocka_unit_test(a_split_explains_only_the_separate_host))
