/* A name moves to another version of an image in one change. Requests that begin in the same turn
 * of the loop all read the same records, as those of several hosts do. */
#include "versions.h"

#include "image/webhook/notice.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"

static int check_plan(const struct caller *caller, struct replace_plan plan, size_t count)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *ids = NULL;
    struct err err = {0};
    check_ok(meta_view_open(w.meta, &view));
    int rv = replace_check(view, caller, &plan, &ids, &err);
    check_int(json_array_size(ids), count);
    return rv;
}

static void one_change_hides_only_the_owners_namesakes(void **state)
{
    (void)state;
    struct version old = active("golden", "p1", "shared", false);
    struct version arriving = queued("golden", "p1", "private", false);
    struct version foreign = active("golden", "p2", "shared", false);
    struct version unowned = active("golden", NULL, "shared", false);
    struct version other = active("golden-2", "p1", "shared", false);
    struct version next = active("build-7", "p1", "shared", false);
    check_ok(check_plan(&w.owner, (struct replace_plan){"golden", "shared", NULL}, 2));
    unsigned before = fake.submits;
    check_ok(replace_as(&w.admin, next, "golden"));
    check_int(fake.submits - before, 1);
    check(is_listed(next) && !is_listed(old) && !is_listed(arriving));
    check(is_listed(foreign) && is_listed(unowned) && is_listed(other));
    check_ok(replace_as(&w.owner, next, NULL));
    check_int(fake.submits - before, 1);
    check_ok(replace_as(&w.owner, old, NULL));
    check(is_listed(old) && !is_listed(next));
}

static void only_the_owners_active_image_with_a_name_can_replace(void **state)
{
    (void)state;
    struct version old = active("golden", "p1", "public", false);
    check_int(replace_as(&w.owner, queued("golden", "p1", "public", true), NULL), TSR_ECONFLICT);
    check_int(replace_as(&w.other, active("golden", "p1", "public", true), NULL), TSR_EFORBIDDEN);
    check_int(replace_as(&w.other, active("golden", "p1", "private", true), NULL), TSR_ENOENT);
    check_int(replace_as(&w.owner, active("", "p1", "public", true), NULL), TSR_EINVAL);
    check_int(replace_as(&w.owner, old, "\xff"), TSR_EINVAL);
    check_int(check_plan(&w.other, (struct replace_plan){"golden", "public", "p1"}, 0),
              TSR_EFORBIDDEN);
    check(is_listed(old));
}

/* The check before the transfer gives the same answers as the switch. */
static void no_project_loses_the_name(void **state)
{
    (void)state;
    static const char *const visibilities[] = {"private", "shared", "community", "public"};
    static const struct {
        const char *old, *answer, *allowed;
    } rows[] = {{"private", NULL, "private shared community public"},
                {"shared", NULL, "private shared community public"},
                {"shared", "rejected", "private shared community public"},
                {"shared", "pending", "shared public"},
                {"shared", "accepted", "shared public"},
                {"community", NULL, "community public"},
                {"public", NULL, "public"}};
    for (size_t n = 0; n < array_len(rows) * array_len(visibilities); n++) {
        size_t row = n / array_len(visibilities);
        const char *visibility = visibilities[n % array_len(visibilities)];
        bool allowed = strstr(rows[row].allowed, visibility) != NULL;
        char name[16];
        (void)snprintf(name, sizeof(name), "n%zu", n);
        struct version old = active(name, "p1", rows[row].old, false);
        if (rows[row].answer != NULL) {
            share(old, "p2", rows[row].answer);
        }
        int want = allowed ? 0 : TSR_ECONFLICT;
        check_int(check_plan(&w.owner, (struct replace_plan){name, visibility, NULL}, allowed),
                  want);
        check_int(switch_to(active(name, "p1", visibility, true),
                            (struct replace_request){.visibility = visibility}),
                  want);
        check(is_listed(old) != allowed);
    }
}

static void two_public_namesakes_both_have_an_owner_or_neither(void **state)
{
    (void)state;
    (void)active("a", NULL, "public", false);
    (void)active("b", "p1", "public", false);
    check_int(replace_as(&w.admin, active("a", "p1", "public", true), NULL), TSR_ECONFLICT);
    check_int(replace_as(&w.admin, active("b", NULL, "public", true), NULL), TSR_ECONFLICT);
    check_ok(replace_as(&w.admin, active("a", NULL, "public", true), NULL));
}

static void members_keep_the_name_and_their_answers(void **state)
{
    (void)state;
    struct version old = active("golden", "p1", "shared", false);
    struct version next = active("golden", "p1", "shared", true);
    share(old, "a", "accepted");
    share(old, "p", "pending");
    share(old, "r", "rejected");
    share(next, "tester", "accepted");
    check_ok(replace_as(&w.owner, next, NULL));
    check_member(next, "a", "accepted");
    check_member(next, "p", "pending");
    check_member(next, "r", "rejected");
    check_member(old, "tester", NULL);
    check_member(next, "tester", NULL);

    struct caller member = world_caller("r", ROLE_MEMBER | ROLE_READER);
    json_auto_t *body = json_pack("{s:s}", "status", "accepted");
    struct answer a = {0};
    image_member_status(&w.ctx, &member, next.id, "r", body, answer_cb, &a);
    check_ok(finish(&a));
    check_ok(replace_as(&w.owner, old, NULL));
    check_member(old, "r", "accepted");
}

static void a_switch_that_exceeds_the_limit_of_members_changes_nothing(void **state)
{
    (void)state;
    struct version old = active("golden", "p1", "shared", false);
    struct version next = active("golden", "p1", "shared", true);
    w.limits.member_quota = 1;
    share(old, "a", "accepted");
    share(old, "b", "accepted");
    check_int(replace_as(&w.owner, next, NULL), TSR_ETOOBIG);
    check(is_listed(old) && !is_listed(next));
    check_member(next, "a", NULL);
}

static void more_namesakes_than_a_page_are_hidden(void **state)
{
    (void)state;
    struct version first = queued("golden", NULL, "private", false);
    for (unsigned n = 0; n < 250; n++) {
        (void)queued("golden", n % 2 == 0 ? "p2" : NULL, "private", false);
    }
    struct version next = active("golden", NULL, "private", true);
    check_ok(replace_as(&w.admin, next, NULL));
    check(is_listed(next) && !is_listed(first));
}

/* Any versions may be listed at first, also none or all. */
static void one_version_stays_listed_when_rivals_race(void **state)
{
    (void)state;
    enum { ROUNDS = 100, VERSIONS = 4 };
    for (unsigned round = 0; round < ROUNDS; round++) {
        struct version versions[VERSIONS];
        struct answer answers[VERSIONS] = {0};
        uint8_t drawn[2 * VERSIONS];
        unsigned listed = 0;
        char name[16];
        (void)snprintf(name, sizeof(name), "n%u", round);
        loop_random(w.ctx.loop, drawn, sizeof(drawn));
        meta_amend_with(w.meta, round % 2 == 0 ? notice_with : NULL);
        for (size_t i = 0; i < VERSIONS; i++) {
            versions[i] = active(name, "p1", "shared", drawn[i] % 3 != 0);
        }
        for (size_t i = 0; i < VERSIONS; i++) {
            replace_versions(&w.ctx, &w.owner, versions[drawn[VERSIONS + i] % VERSIONS].id,
                             &(struct replace_request){0}, answer_cb, &answers[i]);
        }
        for (size_t i = 0; i < VERSIONS; i++) {
            check_ok(finish(&answers[i]));
        }
        for (size_t i = 0; i < VERSIONS; i++) {
            listed += is_listed(versions[i]);
        }
        check_int(listed, 1);
    }
}

/* Takes @result. */
static bool left_rival(json_t *result)
{
    meta_view_auto_t *view = NULL;
    check_ok(meta_view_open(w.meta, &view));
    bool left = replace_left_rival(view, &w.owner, result);
    json_decref(result);
    return left;
}

static json_t *result_at(struct version v, int64_t updated_at)
{
    json_t *record = world_record(&w, v.id);
    check_ok(json_set_int(record, "updated_at", updated_at));
    return json_pack("{s:[{s:o}]}", "results", "image", record);
}

static void a_switch_without_its_look_afterwards_is_unfinished(void **state)
{
    (void)state;
    struct version rival = active("golden", "p1", "shared", false);
    struct version own = active("golden", "p1", "shared", false);
    json_auto_t *record = world_record(&w, rival.id);
    int64_t listed_at = json_int(record, "updated_at", 0);
    check(left_rival(result_at(own, listed_at + 1)));
    check(!left_rival(result_at(own, listed_at - 1)));
    json_t *overtaken = result_at(own, INT64_MAX);
    check_ok(replace_as(&w.owner, rival, NULL));
    check(!left_rival(overtaken));
    check(!left_rival(result_at(rival, INT64_MAX)));
}

static bool gave_way(const struct caller *caller)
{
    meta_view_auto_t *view = NULL;
    check_ok(meta_view_open(w.meta, &view));
    return replace_gave_way(view, caller);
}

/* No result has room for the record then. */
static void lengthen(struct version v)
{
    static char text[70000];
    memset(text, 'x', sizeof(text) - 1);
    apply(json_pack("{s:s, s:s, s:{s:s}}", "op", "image.update", "id", v.id, "props_set", "notes",
                    text));
    json_auto_t *record = world_record(&w, v.id);
    check_str(json_str(json_obj(record, "props"), "notes"), text);
}

/* Both switches are applied. A private rival may not hide a public one, so only that gives way. */
static void the_recorded_attempts_tell_who_gave_way(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 16; round++) {
        bool renames = (round & 1) != 0, differ = (round & 2) != 0;
        struct caller callers[] = {w.admin, w.admin};
        struct answer answers[2] = {0};
        struct version versions[2];
        char name[16];
        (void)snprintf(name, sizeof(name), "n%u", round);
        meta_amend_with(w.meta, (round & 4) != 0 ? notice_with : NULL);
        for (size_t i = 0; i < 2; i++) {
            versions[i] = active(renames ? "build" : name, "p1",
                                 differ && i == 1 ? "public" : "private", !renames);
            if ((round & 8) != 0) {
                lengthen(versions[i]);
            }
            callers[i].keyed = true;
            loop_random(w.ctx.loop, callers[i].key_id, sizeof(callers[i].key_id));
            memset(callers[i].key_fp, 'a', sizeof(callers[i].key_fp) - 1);
        }
        for (size_t i = 0; i < 2; i++) {
            replace_versions(&w.ctx, &callers[i], versions[i].id,
                             &(struct replace_request){.name = name}, answer_cb, &answers[i]);
        }
        check_int(finish(&answers[0]), differ ? TSR_ECONFLICT : 0);
        check_ok(finish(&answers[1]));
        check_ok(switch_to(active(name, "p1", "public", true),
                           (struct replace_request){.visibility = "public"}));
        check_int(gave_way(&callers[0]), differ);
        check(!gave_way(&callers[1]));
    }
}

static void the_webhook_hears_of_each_version_and_member(void **state)
{
    (void)state;
    struct version old = active("golden", "p1", "shared", false);
    struct version next = active("golden", "p1", "shared", true);
    share(old, "a", "accepted");
    meta_amend_with(w.meta, notice_with);
    check_ok(replace_as(&w.owner, next, NULL));

    meta_view_auto_t *view = NULL;
    json_auto_t *notices = NULL;
    check_ok(meta_view_open(w.meta, &view));
    check_ok(meta_dir_list(view, DIR_NOTICE, "", "", 10, &notices));
    check_int(json_array_size(notices), 3);
    for (size_t i = 0; i < 2; i++) {
        const json_t *payload = json_obj(json_array_get(notices, i), "payload");
        check_str(json_str(payload, "id"), i == 0 ? old.id : next.id);
        check_int(json_bool(payload, "os_hidden", false), i == 0);
    }
    check_str(json_str(json_array_get(notices, 2), "type"), "image.member.create");
    check_str(json_str(json_obj(json_array_get(notices, 2), "payload"), "status"), "accepted");
}

TEST_MAIN(with(one_change_hides_only_the_owners_namesakes),
          with(only_the_owners_active_image_with_a_name_can_replace),
          with(no_project_loses_the_name), with(two_public_namesakes_both_have_an_owner_or_neither),
          with(members_keep_the_name_and_their_answers),
          with(a_switch_that_exceeds_the_limit_of_members_changes_nothing),
          with(more_namesakes_than_a_page_are_hidden),
          with(one_version_stays_listed_when_rivals_race),
          with(a_switch_without_its_look_afterwards_is_unfinished),
          with(the_recorded_attempts_tell_who_gave_way),
          with(the_webhook_hears_of_each_version_and_member))
