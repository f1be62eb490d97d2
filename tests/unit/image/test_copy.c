/* The copy of an active image: what may happen to the original and to the runner meanwhile. */
#include "stage.h"

#include "tessera/image/import_turns.h"
#include "tessera/sys/turn.h"

enum { BYTES = 400000 };

static const struct config_list both = {.items = (char *[]){"glance-direct", "web-download"},
                                        .count = 2};
static struct stage s;
static char original[40];

/* Host 1 runs the copy into s.id, and only the other hosts have the original. */
static void open_with_original(void)
{
    struct placement_host hosts[HOSTS];
    stage_open(&s);
    s.rules.methods = &both;
    for (unsigned i = 0; i < HOSTS; i++) {
        hosts[i] = (struct placement_host){
            .id = i + 1, .up = true, .image_role = i > 0, .available_bytes = -1, .weight = 100};
    }
    cluster_load_set(s.w.load, hosts, HOSTS);
    create_as(&s, "raw");
    check_ok(put_stage(&s, 3, BYTES));
    check_ok(import_direct(&s));
    import_ended(&s, "active");
    memcpy(original, s.id, sizeof(original));
    s.w.disturbed = true;
    create_as(&s, "raw");
}

static int ask(const char *before, const char *after)
{
    char text[256];
    (void)snprintf(text, sizeof(text),
                   "{\"method\":{\"name\":\"web-download\",\"uri\":\"%s%s\"%s}}", before, original,
                   after);
    return import_as(&s, &s.w.owner, text, NULL);
}

static void change_original(const char *command)
{
    char text[256];
    (void)snprintf(text, sizeof(text), "{\"id\":\"%s\",%s}", original, command);
    world_submit(&s.w, text);
}

static void is_copied(void)
{
    uint8_t *data = image_data(3, BYTES);
    import_ended(&s, "active");
    stage_has(&s, data, BYTES);
    free(data);
}

static void has_failed(const char *message)
{
    import_ended(&s, "queued");
    task_is(&s, "failure", message);
}

static void a_request_names_an_image_of_this_cluster_and_nothing_else(void **state)
{
    (void)state;
    static const char *const urls[] = {"tessera://",      "tessera:////",  "tessera://other/",
                                       "tessera://own2/", "tessera://ow/", "tessera:///x"};
    static const char *const options[] = {
        ",\"unpack\":true", ",\"disk\":\"1\"", ",\"detect_format\":true",
        ",\"checksum\":\"00000000000000000000000000000000\"", ",\"checksum_url\":\"http://a/b\""};
    open_with_original();
    s.w.limits.shown.cluster_id = "own";
    for (size_t n = 0; n < array_len(urls); n++) {
        check_code(ask(urls[n], ""), TSR_EINVAL);
    }
    for (size_t n = 0; n < array_len(options); n++) {
        check_code(ask("tessera:///", options[n]), TSR_EINVAL);
    }
    int64_t cap = s.w.limits.image_size_cap;
    s.w.limits.image_size_cap = BYTES - 1;
    check_code(ask("tessera:///", ""), TSR_ETOOBIG);
    s.w.limits.image_size_cap = cap;
    check_ok(ask("tessera://own/", ",\"unpack\":false"));
    is_copied();
    create_as(&s, "qcow2");
    check_code(ask("tessera:///", ""), TSR_ECONFLICT);
    stage_close(&s);
}

static void nothing(void *arg)
{
    (void)arg;
}

static void the_original_is_checked_again_after_a_wait(void **state)
{
    (void)state;
    static const char *const changes[][2] = {
        {"\"op\":\"image.status\",\"to\":\"deactivated\"", "The original is deactivated"},
        {"\"op\":\"image.delete\"", "The original was deleted"},
        {"\"op\":\"image.soft_delete\",\"seconds\":1000", "The original was deleted"},
        {"\"op\":\"image.tag\",\"tag\":\"harmless\",\"add\":true", NULL}};
    for (size_t n = 0; n < array_len(changes); n++) {
        open_with_original();
        struct import_budget budget = {.reads = shares_new((struct share_limits){.units = 1})};
        struct turn *other = turn_new(s.w.ctx.loop, nothing, NULL);
        image_importer_limit(s.importer, &budget);
        check(turn_queue(other, budget.reads, "p2", 1, SHARE_KEPT));
        check_ok(ask("tessera:///", ""));
        virtual_sleep(&s.w.c.v, 5000);
        world_is(&s.w, s.id, "importing");
        change_original(changes[n][0]);
        turn_leave(other);
        turn_free(other);
        if (changes[n][1] != NULL) {
            has_failed(changes[n][1]);
        } else {
            is_copied();
        }
        stage_close(&s);
        shares_free(budget.reads);
    }
}

static void a_running_copy_outlasts_a_deactivation(void **state)
{
    (void)state;
    open_with_original();
    check_ok(ask("tessera:///", ""));
    change_original("\"op\":\"image.status\",\"to\":\"deactivated\"");
    is_copied();
    stage_close(&s);
}

static void data_that_cannot_be_read_is_blamed_on_a_deletion_only_after_one(void **state)
{
    (void)state;
    for (unsigned deleted = 0; deleted < 2; deleted++) {
        open_with_original();
        check_ok(ask("tessera:///", ""));
        if (deleted != 0) {
            change_original("\"op\":\"image.delete\"");
        }
        for (unsigned id = 2; id <= HOSTS; id++) {
            sim_peers_down(s.w.c.peers, id, true);
        }
        has_failed(deleted != 0 ? "The original was deleted" : "The original could not be read");
        stage_close(&s);
    }
}

static void the_next_process_fails_a_copy(void **state)
{
    (void)state;
    for (unsigned assigned = 0; assigned < 2; assigned++) {
        char text[256];
        open_with_original();
        check_ok(ask("tessera:///", ""));
        stage_restart(&s, 77);
        json_auto_t *task = last_task(&s);
        (void)snprintf(
            text, sizeof(text),
            "{\"op\":\"import.assign\",\"id\":\"%s\",\"task\":\"%s\",\"epoch\":2,\"host\":1}", s.id,
            json_str(task, "id"));
        if (assigned != 0) { /* as by a leader of version 1.0 */
            world_submit(&s.w, text);
        }
        image_importer_watch(s.importer);
        has_failed("no other takes a copy over");
        check_ok(ask("tessera:///", ""));
        is_copied();
        stage_close(&s);
    }
}

TEST_MAIN(cmocka_unit_test(a_request_names_an_image_of_this_cluster_and_nothing_else),
          cmocka_unit_test(the_original_is_checked_again_after_a_wait),
          cmocka_unit_test(a_running_copy_outlasts_a_deactivation),
          cmocka_unit_test(data_that_cannot_be_read_is_blamed_on_a_deletion_only_after_one),
          cmocka_unit_test(the_next_process_fails_a_copy))
