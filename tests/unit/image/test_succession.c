/* A switch opens no name unasked, and leaves a history. Rollbacks, removals of members and
 * undeletions follow both. */
#include "versions.h"

#include "tessera/base/str.h"
#include "tessera/identity/rules.h"
#include "tessera/image/examine.h"
#include "tessera/image/undelete.h"
#include "tessera/model/image_version.h"

static const struct replace_request plain = {0};
static const char *const visibilities[] = {"private", "shared", "community", "public"};

/* A field or a property, or "". It lasts until the next call. */
static const char *value_of(struct version v, const char *key)
{
    static char text[64];
    json_auto_t *record = world_record(&w, v.id);
    (void)str_copy(text, sizeof(text),
                   json_str_or(record, key, json_str_or(json_obj(record, "props"), key, "")));
    return text;
}

static int64_t published(struct version v)
{
    json_auto_t *record = world_record(&w, v.id);
    return image_version_published(json_obj(record, "props"));
}

/* @part is "set" or "props_set". No rule applies to it. */
static void store(struct version v, const char *part, const char *key, const char *value)
{
    apply(json_pack("{s:s, s:s, s:{s:s}}", "op", "image.update", "id", v.id, part, key, value));
}

/* Takes @fields, and sends each as a stock client does. */
static int patch_as(const struct caller *caller, struct version v, json_t *fields)
{
    json_auto_t *body = json_array(), *operations = NULL;
    struct answer a = {0};
    const char *key;
    json_t *value;
    json_object_foreach(fields, key, value)
    {
        (void)json_array_append_new(body, json_pack("{s:s, s:o, s:O}", "op", "add", "path",
                                                    json_sprintf("/%s", key), "value", value));
    }
    json_decref(fields);
    check_ok(image_patch_parse(body, false, &operations, &a.err));
    image_patch(&w.ctx, caller, v.id, operations, false, "", answer_cb, &a);
    return finish(&a);
}

static struct version publish(const char *name, const char *visibility)
{
    struct version v = active(name, "p1", visibility, true);
    check_ok(switch_to(v, (struct replace_request){.visibility = visibility}));
    return v;
}

/* The host that has the data of every image is up. */
static json_t *no_faults(void)
{
    return json_pack("{s:[{s:i, s:s, s:[s], s:s}]}", "hosts", "id", 1, "name", "h1", "roles",
                     "image", "state", "up");
}

static int roll_back(struct version bad, struct replace_request request)
{
    json_auto_t *faults = no_faults();
    request.faults = faults;
    return switch_to(bad, request);
}

static int remove_as(const struct caller *caller, struct version v, const char *project)
{
    struct answer a = {0};
    image_member_remove(&w.ctx, caller, v.id, project, answer_cb, &a);
    return finish(&a);
}

static void unshare_from(struct version v, const char *project)
{
    apply(json_pack("{s:s, s:s, s:s}", "op", "member.remove", "id", v.id, "member", project));
}

static void delete_for_now(struct version v)
{
    apply(json_pack("{s:s, s:s, s:i}", "op", "image.soft_delete", "id", v.id, "seconds", 3600));
}

static void undelete(struct version v)
{
    struct answer a = {0};
    undelete_image(&w.ctx, &w.owner, v.id, answer_cb, &a);
    check_ok(finish(&a));
}

/* --- the history ------------------------------------------------------------------------------ */

static void publishing_an_earlier_version_withdraws_nothing(void **state)
{
    (void)state;
    struct version first = active("app", "p1", "shared", false), again = publish("app", "shared");
    struct version waiting = active("app", "p1", "shared", true);
    struct version passed = publish("app", "shared"), last = publish("app", "shared");
    check(0 < published(first) && published(first) < published(again));
    check_ok(switch_to(again, plain));
    check_str(value_of(first, VERSION_STATE), VERSION_EARLIER);
    check_str(value_of(again, VERSION_STATE), VERSION_RESTORED);
    check_str(value_of(passed, VERSION_STATE), VERSION_EARLIER);
    check_str(value_of(last, VERSION_STATE), VERSION_EARLIER);
    check(published(again) > published(last));
    check_int(published(waiting), 0);
}

static void a_rollback_withdraws_twins_until_one_is_forced(void **state)
{
    (void)state;
    struct version good = publish("app", "shared"),
                   twin = with_data("app", "p1", "shared", true, 1);
    struct version bad = with_data("app", "p1", "shared", true, 1);
    check_ok(switch_to(twin, plain));
    check_ok(switch_to(bad, plain));
    check_ok(roll_back(bad, plain));
    check(is_listed(good));
    check_str(value_of(good, VERSION_STATE), VERSION_RESTORED);
    check_str(value_of(twin, VERSION_STATE), VERSION_WITHDRAWN);
    unsigned before = fake.submits;
    check_ok(roll_back(bad, plain));
    check_int(fake.submits, before);

    struct version nightly = with_data("app", "p1", "shared", true, 1);
    check_int(switch_to(nightly, plain), TSR_EMEDIA);
    check_int(switch_to(bad, plain), TSR_EMEDIA);
    check_ok(switch_to(bad, (struct replace_request){.force = true}));
    check_str(value_of(bad, VERSION_STATE), "");
    check_ok(switch_to(nightly, plain));
}

static void a_rollback_lists_only_a_usable_version_of_the_name(void **state)
{
    (void)state;
    struct version oldest = publish("app", "shared"), skipped = publish("app", "shared");
    struct version bad = publish("app", "shared"), foreign = active("app", "p2", "shared", true);
    const char *const unusable[] = {bad.id, foreign.id, skipped.id};
    apply(
        json_pack("{s:s, s:s, s:s}", "op", "image.status", "id", skipped.id, "to", "deactivated"));
    for (size_t i = 0; i < array_len(unusable); i++) {
        check_int(roll_back(bad, (struct replace_request){.to = unusable[i]}), TSR_ECONFLICT);
    }
    check_int(roll_back(bad, (struct replace_request){.to = "app"}), TSR_EINVAL);
    check_int(roll_back(active("", "p1", "shared", false), plain), TSR_EINVAL);
    check_ok(roll_back(bad, plain));
    check(is_listed(oldest));
    check_str(value_of(skipped, VERSION_STATE), VERSION_EARLIER);
    check_int(roll_back(oldest, plain), TSR_ECONFLICT);
}

/* Both requests read the same records, and the publication reaches the log first. */
static void a_rollback_leaves_a_fix_that_is_published_meanwhile(void **state)
{
    (void)state;
    (void)publish("app", "shared");
    struct version bad = publish("app", "shared"), fix = active("app", "p1", "shared", true);
    struct answer publication = {0}, rollback = {0};
    json_auto_t *faults = no_faults();
    replace_versions(&w.ctx, &w.owner, fix.id, &plain, answer_cb, &publication);
    replace_versions(&w.ctx, &w.owner, bad.id,
                     &(struct replace_request){.faults = faults, .force = true}, answer_cb,
                     &rollback);
    check_ok(finish(&publication));
    check_ok(finish(&rollback));
    check(is_listed(fix));
    check_str(value_of(bad, VERSION_STATE), VERSION_WITHDRAWN);
}

static void a_later_switch_has_a_later_time_whatever_the_clocks_say(void **state)
{
    (void)state;
    static const char *const times[] = {"2999-01-01T00:00:00Z", "9999-12-31T23:59:59.999999Z",
                                        "1901-01-01T00:00:00Z", "soon"};
    for (size_t i = 0; i < array_len(times); i++) {
        struct version old = publish(times[i], "shared");
        store(old, "props_set", VERSION_PUBLISHED, times[i]);
        struct version next = publish(times[i], "shared");
        check(0 < published(old) && published(old) < published(next));
    }
}

static void marks_belong_to_one_name(void **state)
{
    (void)state;
    struct version stable = publish("stable", "shared"), rc = active("b-7", "p1", "shared", false);
    check_ok(replace_as(&w.owner, rc, "rc"));
    (void)publish("rc", "shared");
    check_ok(replace_as(&w.owner, rc, "stable"));
    check_str(value_of(rc, VERSION_BUILD), "b-7");
    check_str(value_of(rc, VERSION_STATE), "");
    check_str(value_of(stable, VERSION_STATE), VERSION_EARLIER);
    check(published(rc) > published(stable));

    check_ok(patch_as(&w.admin, stable,
                      json_pack("{s:s, s:s, s:s}", "name", "stable", "owner", "p2",
                                VERSION_PUBLISHED, value_of(stable, VERSION_PUBLISHED))));
    check_str(value_of(stable, VERSION_STATE), VERSION_EARLIER);
    check_ok(patch_as(&w.admin, stable,
                      json_pack("{s:s, s:s}", "name", "other", VERSION_PUBLISHED,
                                value_of(stable, VERSION_PUBLISHED))));
    check_str(value_of(stable, VERSION_STATE), "");
    check_int(published(stable), 0);

    check_ok(patch_as(
        &w.owner, rc,
        json_pack("{s:s, s:s}", "name", "merged", VERSION_PUBLISHED, "2030-01-01T00:00:00Z")));
    check_str(value_of(rc, VERSION_BUILD), "b-7");
}

static void marks_belong_to_one_owner(void **state)
{
    (void)state;
    struct version earlier = publish("app", "shared"), listed = publish("app", "shared");
    check_ok(patch_as(&w.admin, earlier, json_pack("{s:s}", "owner", "p1")));
    check_str(value_of(earlier, VERSION_STATE), VERSION_EARLIER);
    check_ok(patch_as(&w.admin, earlier, json_pack("{s:s}", "owner", "p2")));
    check_str(value_of(earlier, VERSION_STATE), "");
    check_ok(patch_as(&w.admin, listed, json_pack("{s:s}", "owner", "p2")));
    check_int(published(listed), 0);
}

static void only_the_history_is_writable_and_no_protection_hides_it(void **state)
{
    (void)state;
    static const char file[] = "[^x_]\ncreate = @\nread = @\nupdate = @\ndelete = @\n";
    struct property_rules *properties = NULL;
    struct caller caller = w.owner;
    struct version v = publish("app", "shared");
    check_ok(property_rules_parse(file, strlen(file), false, NULL, &properties, &(struct err){0}));
    caller.properties = properties;
    check_ok(patch_as(&caller, v, json_pack("{s:s}", VERSION_STATE, VERSION_WITHDRAWN)));
    check_int(patch_as(&caller, v, json_pack("{s:s}", VERSION_PREFIX "x", "y")), TSR_EFORBIDDEN);
    check_int(patch_as(&caller, v, json_pack("{s:s}", "other", "y")), TSR_EFORBIDDEN);
    property_rules_free(properties);
}

/* --- refusals --------------------------------------------------------------------------------- */

static void from_must_still_be_listed(void **state)
{
    (void)state;
    struct version good = publish("app", "shared"), bad = publish("app", "shared");
    struct version fix = publish("app", "shared");
    check_int(switch_to(good, (struct replace_request){.from = bad.id}), TSR_ECONFLICT);
    check_int(switch_to(good, (struct replace_request){.from = "app"}), TSR_EINVAL);
    check_int(switch_to(good, (struct replace_request){.visibility = "all"}), TSR_EINVAL);
    check(is_listed(fix));
    check_ok(switch_to(bad, (struct replace_request){.from = fix.id}));
    check_ok(switch_to(bad, (struct replace_request){.from = fix.id}));
    check_str(value_of(fix, VERSION_STATE), VERSION_WITHDRAWN); /* as release 2.1.0 means it */
    delete_for_now(bad);
    check_int(switch_to(good, (struct replace_request){.from = bad.id}), TSR_ECONFLICT);
    check(!is_listed(good));
}

static void flawed_data_replaces_only_its_like(void **state)
{
    (void)state;
    static const char *const flaws[][2] = {{"note", "none"},
                                           {IMAGE_MISSING_BYTES, "512"},
                                           {IMAGE_DATA_IS, "html"},
                                           {IMAGE_DATA_IS, "gzip"}};
    for (size_t n = 0; n < array_len(flaws) * array_len(flaws); n++) {
        size_t old = n / array_len(flaws), next = n % array_len(flaws);
        char name[16];
        (void)snprintf(name, sizeof(name), "n%zu", n);
        struct version listed = publish(name, "shared"), v = active(name, "p1", "shared", true);
        store(listed, "props_set", flaws[old][0], flaws[old][1]);
        store(v, "props_set", flaws[next][0], flaws[next][1]);
        check_int(switch_to(v, plain), next == 0 || next == old ? 0 : TSR_EMEDIA);
        store(v, "props_set", "block_device_mapping", "[]");
        check_ok(switch_to(v, plain));
    }
}

static void removing_a_member_needs_its_right(void **state)
{
    (void)state;
    static const char file[] = "{\"delete_member\": \"!\"}";
    struct policy_rules *rules = NULL;
    struct caller caller = w.owner;
    struct version old = publish("app", "shared"), next = active("app", "p1", "shared", true);
    check_ok(policy_rules_parse(file, strlen(file), &rules, &(struct err){0}));
    caller.rules = rules;
    share(next, "tester", "accepted");
    check_int(replace_as(&caller, next, NULL), TSR_EFORBIDDEN);
    check_member(next, "tester", "accepted");
    share(old, "tester", "accepted");
    check_ok(replace_as(&caller, next, NULL));
    policy_rules_free(rules);
}

/* --- the audience ----------------------------------------------------------------------------- */

/* Both requests read the same records, and the removal reaches the log first. */
static void a_member_that_is_removed_meanwhile_is_not_handed_on(void **state)
{
    (void)state;
    struct version old = publish("app", "shared"), next = active("app", "p1", "shared", true);
    struct answer removal = {0}, change = {0};
    share(old, "gone", "accepted");
    image_member_remove(&w.ctx, &w.owner, old.id, "gone", answer_cb, &removal);
    replace_versions(&w.ctx, &w.owner, next.id, &plain, answer_cb, &change);
    check_ok(finish(&removal));
    check_ok(finish(&change));
    check(is_listed(next));
    check_member(next, "gone", NULL);
}

/* The clean-up reaches the log before the first slice, and the switch before the second. */
static void a_member_leaves_all_versions_beside_other_changes(void **state)
{
    (void)state;
    enum { VERSIONS = 70, DELETED = 60 };
    struct version versions[VERSIONS], unpublished = active("app", "p1", "shared", true);
    for (size_t given = 0; given < 2; given++) {
        struct answer deletion = {0}, removal = {0}, change = {0};
        for (size_t i = 0; i < VERSIONS; i++) {
            versions[i] = publish("app", "shared");
            if (i == 0) {
                share(versions[i], "gone", "accepted");
            }
        }
        struct version next = active("app", "p1", "shared", true);
        image_delete(&w.ctx, &w.owner, versions[DELETED].id, answer_cb, &deletion);
        image_member_remove(&w.ctx, &w.owner, versions[given == 0 ? 0 : VERSIONS - 1].id, "gone",
                            answer_cb, &removal);
        replace_versions(&w.ctx, &w.owner, next.id, &plain, answer_cb, &change);
        check_ok(finish(&deletion));
        check_ok(finish(&removal));
        check_ok(finish(&change));
        check_member(next, "gone", NULL);
        for (size_t i = 0; i < VERSIONS; i++) {
            check_member(versions[i], "gone", NULL);
        }
    }
    share(unpublished, "tester", "accepted");
    share(versions[0], "tester", "accepted");
    check_ok(remove_as(&w.owner, unpublished, "tester"));
    check_member(versions[0], "tester", "accepted");
}

/* The undeletion reaches the log first, when the removal has read the versions already. */
static void a_member_leaves_a_version_that_is_undeleted_meanwhile(void **state)
{
    (void)state;
    struct version old = publish("app", "shared");
    share(old, "gone", "accepted");
    struct version next = publish("app", "shared");
    struct answer removal = {0}, undeletion = {0};
    delete_for_now(old);
    undelete_image(&w.ctx, &w.owner, old.id, answer_cb, &undeletion);
    image_member_remove(&w.ctx, &w.owner, next.id, "gone", answer_cb, &removal);
    check_ok(finish(&undeletion));
    check_ok(finish(&removal));
    check_member(old, "gone", NULL);
}

static void namesakes_without_a_history_keep_their_members(void **state)
{
    (void)state;
    struct version monday = active("backup", "p1", "shared", false);
    struct version tuesday = active("backup", "p1", "shared", false);
    share(monday, "auditor", "accepted");
    share(tuesday, "auditor", "accepted");
    check_ok(remove_as(&w.owner, monday, "auditor"));
    check_member(tuesday, "auditor", "accepted");
}

enum { PROJECTS = 3, EVERYBODY = 1 << PROJECTS, IN_ALL_LISTS = 2 << PROJECTS };
static const char *const projects[PROJECTS] = {"a", "b", "c"};

static bool has_member(struct version v, const char *project)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *member = NULL;
    check_ok(meta_view_open(w.meta, &view));
    return meta_member_get(view, v.id, project, &member) == 0;
}

/* A set of bits: the projects that read @v. */
static unsigned readers(struct version v)
{
    int openness = image_version_openness(value_of(v, "visibility"));
    unsigned set = openness == 3 ? 2 * IN_ALL_LISTS - 1 : openness == 2 ? IN_ALL_LISTS - 1 : 0;
    for (size_t i = 0; i < PROJECTS && openness == 1; i++) {
        set |= (unsigned)has_member(v, projects[i]) << i;
    }
    return set;
}

/* Any visibility, members that may be dormant, and any mark. */
static struct version drawn_version(const char *name, bool hidden)
{
    static const char *const marks[] = {"", VERSION_EARLIER, VERSION_WITHDRAWN, VERSION_RESTORED};
    struct version v = active(name, "p1", "shared", hidden);
    uint8_t drawn[3];
    loop_random(w.ctx.loop, drawn, sizeof(drawn));
    for (size_t i = 0; i < PROJECTS; i++) {
        if ((drawn[0] >> i & 1) != 0) {
            share(v, projects[i], "accepted");
        }
    }
    store(v, "set", "visibility", visibilities[drawn[1] % array_len(visibilities)]);
    store(v, "props_set", VERSION_STATE, marks[drawn[2] % array_len(marks)]);
    return v;
}

/* Without a visibility the name keeps exactly its readers. With one, it gets no member besides. */
static void no_switch_changes_the_readers_unasked(void **state)
{
    (void)state;
    enum { ROUNDS = 300 };
    unsigned switches = 0;
    for (unsigned round = 0; round < ROUNDS; round++) {
        char name[16], build[16];
        uint8_t drawn[2];
        (void)snprintf(name, sizeof(name), "n%u", round);
        (void)snprintf(build, sizeof(build), "b%u", round);
        loop_random(w.ctx.loop, drawn, sizeof(drawn));
        struct version old = drawn_version(name, false);
        struct version next = drawn_version(drawn[0] % 4 == 0 ? build : name, true);
        const char *wish = drawn[1] % 8 < 4 ? visibilities[drawn[1] % 8] : NULL;
        unsigned before = readers(old), own = readers(next);
        bool is_withdrawn = strcmp(value_of(next, VERSION_STATE), VERSION_WITHDRAWN) == 0;
        struct answer a = {0};
        replace_versions(&w.ctx, &w.admin, next.id,
                         &(struct replace_request){.name = name, .visibility = wish}, answer_cb,
                         &a);
        int status = finish(&a);
        check(status == 0 || status == TSR_ECONFLICT || (status == TSR_EMEDIA && is_withdrawn));
        check(is_listed(next) == (status == 0) && is_listed(old) == (status != 0));
        check_int(readers(old), before);
        if (status != 0) {
            check_int(readers(next), own);
        } else if (image_version_openness(wish) <= 1) {
            check_int(readers(next), before);
        } else {
            check_str(value_of(next, "visibility"), wish);
        }
        switches += status == 0;
    }
    check(switches > ROUNDS / 3);
}

/* --- undeletions ------------------------------------------------------------------------------ */

static void no_undeleted_version_has_a_reader_that_the_name_lacks(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 100; round++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "n%u", round);
        struct version gone = drawn_version(name, round % 2 == 0);
        unsigned own = readers(gone);
        delete_for_now(gone);
        struct version listed = drawn_version(name, false);
        store(listed, "props_set", VERSION_PUBLISHED, "2020-01-01T00:00:00Z");
        undelete(gone);
        check(is_listed(listed) && !is_listed(gone));
        check_int(readers(gone) & ~(own & readers(listed)), 0);
        check_int(published(gone), 0);
    }
}

static void an_undeleted_version_keeps_what_the_name_still_has(void **state)
{
    (void)state;
    struct version old = publish("app", "shared");
    share(old, "stays", "accepted");
    share(old, "goes", "accepted");
    struct version next = publish("app", "shared");
    delete_for_now(old);
    unshare_from(next, "goes");
    undelete(old);
    check_member(old, "stays", "accepted");
    check_member(old, "goes", NULL);
    check_str(value_of(old, VERSION_STATE), VERSION_EARLIER);
    delete_for_now(next);
    undelete(next);
    check(is_listed(next));
}

/* Both requests read the same records, and the closing one reaches the log first. */
static void an_undeletion_follows_a_name_that_is_closed_meanwhile(void **state)
{
    (void)state;
    struct version old = publish("app", "shared");
    share(old, "gone", "accepted");
    struct version next = publish("app", "shared");
    struct answer removal = {0}, undeletion = {0};
    delete_for_now(old);
    image_member_remove(&w.ctx, &w.owner, next.id, "gone", answer_cb, &removal);
    undelete_image(&w.ctx, &w.owner, old.id, answer_cb, &undeletion);
    check_ok(finish(&removal));
    check_ok(finish(&undeletion));
    check_member(old, "gone", NULL);
}

static void namesakes_without_a_history_come_back_as_they_were(void **state)
{
    (void)state;
    struct version monday = active("backup", "p1", "public", false);
    (void)active("backup", "p1", "private", false);
    delete_for_now(monday);
    undelete(monday);
    check(is_listed(monday));
    check_str(value_of(monday, "visibility"), "public");
}

TEST_MAIN(with(publishing_an_earlier_version_withdraws_nothing),
          with(a_rollback_withdraws_twins_until_one_is_forced),
          with(a_rollback_lists_only_a_usable_version_of_the_name),
          with(a_rollback_leaves_a_fix_that_is_published_meanwhile),
          with(a_later_switch_has_a_later_time_whatever_the_clocks_say),
          with(marks_belong_to_one_name), with(marks_belong_to_one_owner),
          with(only_the_history_is_writable_and_no_protection_hides_it),
          with(from_must_still_be_listed), with(flawed_data_replaces_only_its_like),
          with(removing_a_member_needs_its_right),
          with(a_member_that_is_removed_meanwhile_is_not_handed_on),
          with(a_member_leaves_all_versions_beside_other_changes),
          with(a_member_leaves_a_version_that_is_undeleted_meanwhile),
          with(namesakes_without_a_history_keep_their_members),
          with(no_switch_changes_the_readers_unasked),
          with(no_undeleted_version_has_a_reader_that_the_name_lacks),
          with(an_undeleted_version_keeps_what_the_name_still_has),
          with(an_undeletion_follows_a_name_that_is_closed_meanwhile),
          with(namesakes_without_a_history_come_back_as_they_were))
