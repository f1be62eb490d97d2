/* Housekeeping of the leader: keys are rotated, what has ended is removed. */
#include "fixture.h"

#include "identity/internal.h"
#include "tessera/identity/grant.h"
#include "tessera/meta/directory.h"

static struct world w;

static int setup(void **state)
{
    (void)state;
    world_open(&w);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    world_close(&w);
    return 0;
}

#define DAY (24 * 3600 * SECOND)
#define LONGEST (30 * DAY) /* of token_life_ms, and of token_expired_window_ms */

/* One round; how many commands it had. */
static size_t round_of_duties(void)
{
    json_t *commands = housekeeping_commands(w.identity, &w.loop.loop);
    size_t count = json_array_size(commands);
    if (count > 0) {
        check_ok(apply(&w, json_pack("{s:s,s:O}", "op", "batch", "commands", commands)));
    }
    json_decref(commands);
    return count;
}

static size_t count_of(const char *kind)
{
    json_t *list = NULL;
    struct meta_view *v = open_view(&w);
    check_ok(meta_dir_list(v, dir_kind_find(kind), "", "", 1000, &list));
    meta_view_close(v);
    size_t count = json_array_size(list);
    json_decref(list);
    return count;
}

static void a_key_is_made_daily_and_kept_as_long_as_its_tokens_live(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    check_int(round_of_duties(), 0);
    advance(&w, 24 * 3600 * SECOND);
    check_int(round_of_duties(), 0);
    advance(&w, 1);
    make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
    check_ok(issue(&w, &c, text)); /* signed with the first key */
    check_int(round_of_duties(), 1);
    check_int(round_of_duties(), 0);
    check_int(count_of("token_key"), 2);
    advance(&w, 4 * 3600 * SECOND - 1);
    check_int(round_of_duties(), 0);
    check_ok(check_token(&w, text, &c));
    advance(&w, LONGEST - 4 * 3600 * SECOND + 5 * 60 * SECOND + 1);
    check_int(round_of_duties(), 1); /* a third key */
    check_int(count_of("token_key"), 3);
    advance(&w, 1);
    check_int(round_of_duties(), 1);
    check_int(count_of("token_key"), 2);
    make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
    check_ok(issue(&w, &c, text));
    check_ok(check_token(&w, text, &c));
}

static void a_token_outlives_a_shorter_life_of_tokens(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
    c.expires_us = w.loop.wall_us + LONGEST;
    check_ok(issue(&w, &c, text));
    identity_set_lives(w.identity, 60 * SECOND, 0);
    for (int day = 1; day < 30; day++) {
        advance(&w, DAY + 1);
        (void)round_of_duties();
        check_ok(check_token(&w, text, &c));
    }
}

/* Two keys of one name would be one key, and the second one would never be stored. */
static void each_key_has_its_own_name_and_secret(void **state)
{
    (void)state;
    char ids[8][9];
    json_t *records[8];
    for (unsigned i = 0; i < 8; i++) {
        check_ok(key_record_new(w.identity->cluster_key, &w.loop.loop, 5, ids[i], &records[i]));
        check_str(json_str(records[i], "id"), ids[i]);
        check_int(json_int(records[i], "created_at", 0), 5);
        for (unsigned k = 0; k < i; k++) {
            check(strcmp(ids[i], ids[k]) != 0);
            check(strcmp(json_str_or(records[i], "key", ""), json_str_or(records[k], "key", "")) !=
                  0);
        }
    }
    for (unsigned i = 0; i < 8; i++) {
        json_decref(records[i]);
    }
}

static void a_cluster_without_key_gets_one(void **state)
{
    (void)state;
    json_t *list = NULL;
    struct caller c;
    char text[512];
    struct meta_view *v = open_view(&w);
    check_ok(meta_dir_list(v, DIR_TOKEN_KEY, "", "", 10, &list));
    meta_view_close(v);
    check_ok(remove_record(&w, "token_key", json_str(json_array_get(list, 0), "id")));
    json_decref(list);
    make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
    check_code(issue(&w, &c, text), TSR_EUNAVAILABLE);
    check_int(round_of_duties(), 1);
    check_ok(issue(&w, &c, text));
}

static void revocations_and_join_tokens_go_when_they_have_ended(void **state)
{
    (void)state;
    json_int_t now = w.loop.wall_us;
    check_ok(put(&w, "revocation", "r1", json_pack("{s:I}", "expires_at", now + SECOND)));
    check_ok(put(&w, "join_token", "j1", json_pack("{s:I}", "expires_at", now + SECOND)));
    advance(&w, SECOND);
    check_int(round_of_duties(), 0);
    advance(&w, 1);
    check_int(round_of_duties(), 1);
    check_int(count_of("join_token"), 0);
    advance(&w, LONGEST + 5 * 60 * SECOND - 1); /* the window for ended tokens may still grow */
    (void)round_of_duties();
    check_int(count_of("revocation"), 1);
    advance(&w, 1);
    check_int(round_of_duties(), 1);
    check_int(count_of("revocation"), 0);
}

/* Steps in the store that one round takes. */
static unsigned steps_of_a_round(void)
{
    enum { NEVER = 1U << 30 };
    (void)kv_mem_fail_after(w.kv, NEVER);
    json_decref(housekeeping_commands(w.identity, &w.loop.loop));
    return NEVER - kv_mem_fail_after(w.kv, 0);
}

static void many_revocations_are_looked_through_in_parts(void **state)
{
    (void)state;
    enum { MANY = 3000 };
    unsigned usual = 0;
    for (json_int_t i = 1; i <= MANY; i++) {
        char id[16];
        (void)snprintf(id, sizeof(id), "r%04d", (int)i);
        check_ok(put(&w, "revocation", id, json_pack("{s:I}", "expires_at", w.loop.wall_us * 2)));
        if (i == MANY / 3) {
            usual = steps_of_a_round();
        }
    }
    check(steps_of_a_round() < 2 * usual);
    check_ok(put(&w, "revocation", "s", json_pack("{s:i}", "expires_at", 1)));
    for (unsigned rounds = 0; round_of_duties() == 0; rounds++) {
        check(rounds < 10);
    }
    struct meta_view *v = open_view(&w);
    json_t *left = NULL;
    check_code(meta_dir_get(v, DIR_REVOCATION, "s", &left), TSR_ENOENT);
    check_ok(meta_dir_get(v, DIR_REVOCATION, "r3000", &left));
    meta_view_close(v);
    json_decref(left);
}

/* Services may send tokens that ended a while ago. What judges these is kept as much longer. */
static void what_judges_ended_tokens_is_kept_for_their_window(void **state)
{
    (void)state;
    char text[512];
    struct caller c;
    int64_t window = w.identity->expired_window_us = 3600 * SECOND;
    advance(&w, 24 * 3600 * SECOND + 1);
    make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
    check_ok(issue(&w, &c, text));
    check_int(round_of_duties(), 1); /* a second key */
    advance(&w, LONGEST + window + 5 * 60 * SECOND);
    check_int(round_of_duties(), 1); /* a third one */
    check_int(count_of("token_key"), 3);
    advance(&w, 1);
    check_int(round_of_duties(), 1);
    check_int(count_of("token_key"), 2);
}

static void a_merge_base_goes_with_its_image(void **state)
{
    (void)state;
    const char *id = "00000000-0000-4000-8000-000000000001";
    check_ok(apply(&w, json_pack("{s:s,s:{s:s}}", "op", "image.create", "image", "id", id)));
    check_ok(put(&w, "merge_base", id, json_object()));
    check_int(round_of_duties(), 0);
    check_ok(apply(&w, json_pack("{s:s,s:s}", "op", "image.delete", "id", id)));
    check_int(round_of_duties(), 1);
    check_int(count_of("merge_base"), 0);
}

/* --- wrong clocks --------------------------------------------------------------------------- */

#define HOUR (3600 * SECOND)

/* The cluster's time steps by @us. A step forward is not proven. */
static void time_steps(int64_t us, bool disputed)
{
    int64_t before = w.loop.wall_us;
    w.loop.wall_us += us;
    struct time_trust trust = {.now_us = w.loop.wall_us,
                               .agreed_us = w.loop.wall_us,
                               .proven_us = us > 0 ? before : w.loop.wall_us,
                               .disputed = disputed,
                               .set_back = us < 0};
    expiry_publish(&w.loop.loop, &trust);
}

/* As a login dates it. */
static void issue_now(char text[512])
{
    struct caller c;
    int64_t valid_from = 0;
    struct meta_view *v = open_view(&w);
    check_ok(identity_caller_fill(v, w.admin, SCOPE_PROJECT, w.admin_project, &c, &valid_from));
    meta_view_close(v);
    make_caller(&w, w.admin, SCOPE_PROJECT, w.admin_project, &c);
    c.issued_us = valid_from > c.issued_us ? valid_from : c.issued_us;
    check_ok(issue(&w, &c, text));
}

static bool works(const char *text)
{
    struct caller c;
    return check_token(&w, text, &c) == 0;
}

static void change_password(void)
{
    json_t *user = NULL;
    advance(&w, SECOND);
    struct meta_view *v = open_view(&w);
    check_ok(meta_dir_get(v, DIR_USER, w.admin, &user));
    meta_view_close(v);
    identity_void_tokens(user, w.loop.wall_us);
    check_ok(put(&w, "user", w.admin, user));
}

static void put_link(const char *id, int64_t life_us)
{
    json_int_t now = w.loop.wall_us;
    check_ok(put(&w, "link", id,
                 json_pack("{s:s,s:I,s:I,s:{s:s,s:s,s:I}}", "image", "i", "created_at", now,
                           "expires_at", now + life_us, "maker", "user", w.admin, "project",
                           w.admin_project, "issued_at", now)));
}

static void an_unproven_time_deletes_only_what_has_run_out(void **state)
{
    (void)state;
    put_link("short", DAY);
    put_link("long", 300 * DAY);
    check_ok(put(&w, "revocation", "r",
                 json_pack("{s:I}", "expires_at", (json_int_t)(w.loop.wall_us + HOUR))));
    time_steps(5000 * DAY, true);
    check_int(round_of_duties(), 1); /* a new key */
    check_int(round_of_duties(), 0);
    advance(&w, LONGEST + DAY);
    (void)round_of_duties();
    check_int(count_of("link"), 1);
    check_int(count_of("revocation"), 0);
}

static void a_token_from_the_future_is_refused_even_when_its_date_comes(void **state)
{
    (void)state;
    char early[512], future[512], fresh[512];
    advance(&w, HOUR);
    issue_now(early);
    time_steps(HOUR, false);
    issue_now(future);
    check(works(future));
    time_steps(-HOUR, false);
    check(!works(future));
    check(round_of_duties() > 0);
    check_int(round_of_duties(), 0);
    check(works(early));
    change_password();
    issue_now(fresh);
    advance(&w, HOUR);
    check(!works(future));
    check(works(fresh));
}

/* As an older release has left it: nobody knows of a step. */
static void a_key_from_the_future_is_replaced_once_the_time_is_undoubted(void **state)
{
    (void)state;
    w.loop.wall_us += 5000 * DAY;
    check_int(round_of_duties(), 1);
    w.loop.wall_us -= 5000 * DAY;
    time_steps(0, true);
    check_int(round_of_duties(), 0);
    time_steps(0, false);
    check_int(round_of_duties(), 3); /* two keys are closed, and one is made */
    check_int(round_of_duties(), 0);
    advance(&w, DAY + 1);
    check_int(round_of_duties(), 1);
}

static void a_password_from_the_future_locks_nobody_out_and_revives_nothing(void **state)
{
    (void)state;
    char revoked[512], lifted[512], fresh[512];
    w.loop.wall_us += HOUR;
    issue_now(revoked);
    put_link("revoked", 300 * DAY);
    change_password();
    w.loop.wall_us -= HOUR;
    issue_now(lifted);
    check(works(lifted));
    change_password();
    check(!works(lifted));
    check(round_of_duties() > 0);
    check_int(round_of_duties(), 0);
    check_int(count_of("link"), 0);
    issue_now(fresh);
    for (int minute = 0; minute < 90; minute++, advance(&w, 60 * SECOND)) {
        check(!works(revoked));
        check(!works(lifted));
        check(works(fresh));
    }
}

static void a_link_from_the_future_goes_after_its_life_or_with_the_password(void **state)
{
    (void)state;
    time_steps(5000 * DAY, false);
    put_link("short", HOUR);
    put_link("long", 300 * DAY);
    time_steps(-5000 * DAY, false);
    advance(&w, HOUR + 1);
    while (round_of_duties() > 0) {
    }
    check_int(count_of("link"), 1);
    change_password();
    check_int(round_of_duties(), 1);
    check_int(count_of("link"), 0);
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
TEST_MAIN(with(an_unproven_time_deletes_only_what_has_run_out),
          with(a_token_from_the_future_is_refused_even_when_its_date_comes),
          with(a_key_from_the_future_is_replaced_once_the_time_is_undoubted),
          with(a_password_from_the_future_locks_nobody_out_and_revives_nothing),
          with(a_link_from_the_future_goes_after_its_life_or_with_the_password),
          with(each_key_has_its_own_name_and_secret),
          with(a_key_is_made_daily_and_kept_as_long_as_its_tokens_live),
          with(a_token_outlives_a_shorter_life_of_tokens), with(a_cluster_without_key_gets_one),
          with(revocations_and_join_tokens_go_when_they_have_ended),
          with(a_merge_base_goes_with_its_image),
          with(many_revocations_are_looked_through_in_parts),
          with(what_judges_ended_tokens_is_kept_for_their_window))
