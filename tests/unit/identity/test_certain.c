/* What the rules say about an image of which only some fields are known. */
#include <stdio.h>
#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/identity/rules.h"
#include "test.h"

static const struct caller reader = {
    .scope = SCOPE_PROJECT, .roles = ROLE_READER, .project_id = "p1"};

static struct policy_rules *rules_of(const char *text)
{
    struct policy_rules *rules = NULL;
    struct err err = {0};
    check_ok(policy_rules_parse(text, strlen(text), &rules, &err));
    return rules;
}

static bool is_certain(const struct policy_rules *rules, const char *owner)
{
    struct caller caller = reader;
    caller.rules = rules;
    json_t *known = json_pack("{s:s,s:s}", "id", "i", "owner", owner);
    bool certain = policy_image_certain(&caller, ACT_SHOW, known);
    json_decref(known);
    return certain;
}

static void fields_that_do_not_matter_need_not_be_known(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        bool certain;
    } cases[] = {
        {"add_image: \"!\"", true},
        {"get_image: \"'public':%(visibility)s or project_id:%(owner)s\"", true},
        {"get_image: \"not ('1':%(a)s and role:admin)\"", true},
        {"get_image: \"not '1':%(a)s\"", false},
        {"get_image: \"not rule:r\"\nr: \"'1':%(a)s\"", false},
        {"get_image: \"role:admin\"", false},
    };
    for (size_t i = 0; i < array_len(cases); i++) {
        struct policy_rules *rules = rules_of(cases[i].text);
        check_int(is_certain(rules, "p1"), cases[i].certain);
        check(!is_certain(rules, "p2"));
        policy_rules_free(rules);
    }
}

static unsigned draw(uint32_t *seed, unsigned below)
{
    *seed = *seed * 1664525 + 1013904223;
    return (*seed >> 16) % below;
}

/* @named: it may refer to the rule r. */
static void draw_rule(uint32_t *seed, unsigned depth, bool named, struct buf *out)
{
    static const char *const leaves[] = {
        "@", "!", "role:reader", "project_id:%(owner)s", "'1':%(a)s", "'1':%(b)s", "rule:r"};
    unsigned kind = depth > 0 ? draw(seed, 4) : 0;
    if (kind == 0) {
        check_ok(buf_append_str(out, leaves[draw(seed, (unsigned)array_len(leaves) - !named)]));
        return;
    }
    check_ok(buf_append_str(out, kind == 1 ? "not (" : "("));
    draw_rule(seed, depth - 1, named, out);
    if (kind > 1) {
        check_ok(buf_append_str(out, kind == 2 ? " and " : " or "));
        draw_rule(seed, depth - 1, named, out);
    }
    check_ok(buf_append_str(out, ")"));
}

static void what_is_certain_holds_for_any_other_fields(void **state)
{
    (void)state;
    unsigned certain = 0;
    for (uint32_t n = 1; n <= 2000; n++) {
        uint32_t seed = n;
        struct buf text = {0};
        check_ok(buf_append_str(&text, "r: \""));
        draw_rule(&seed, 2, false, &text);
        check_ok(buf_append_str(&text, "\"\nget_image: \""));
        draw_rule(&seed, 4, true, &text);
        check_ok(buf_append_str(&text, "\"\n"));
        struct policy_rules *rules = rules_of(text.data);
        for (unsigned v = 0; v < 4 && is_certain(rules, "p1"); v++) {
            json_t *image = json_pack("{s:s,s:{s:s,s:s}}", "owner", "p1", "props", "a",
                                      v & 1 ? "1" : "0", "b", v & 2 ? "1" : "0");
            if (policy_rules_ask(rules, "get_image", &reader, image) != 1) {
                fail_msg("seed %u: %s", n, text.data);
            }
            json_decref(image);
            certain += v == 0;
        }
        policy_rules_free(rules);
        buf_free(&text);
    }
    check(certain > 200 && certain < 1800);
}

TEST_MAIN(cmocka_unit_test(fields_that_do_not_matter_need_not_be_known),
          cmocka_unit_test(what_is_certain_holds_for_any_other_fields))
