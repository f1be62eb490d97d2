/* `tessera volume sync` reaches one working volume after any failures, and destroys nothing on the
 * way. tests/scenario/volumes/test_volumes_retries.py does the same with a real Cinder. */
#include <glob.h>
#include <sys/stat.h>

#include "cli/volume/commands.h"
#include "tessera/sys/fs.h"
#include "volume_world.h"

enum { RUNS_AFTER = 2 }; /* that may be needed after the last failure */

static char said[4096];

static const char *state_path(const char *name)
{
    return test_path(test_path(w.settings.mount_dir, ".state"), name);
}

static void world_begin(void)
{
    static const char *dir;
    glob_t files;
    dir = dir != NULL ? dir : test_dir();
    for (int i = 0; i < w.count; i++) {
        json_decref(w.luns[i].metadata);
    }
    w = (struct world){.project = "p", .now = 4000000000};
    w.settings = (struct volume_settings){.connector = "/connector",
                                          .size_gib = 2,
                                          .size_max_gib = 100,
                                          .count_max = 4,
                                          .grow_at_percent = 80};
    check(str_copy(w.settings.mount_dir, VOLUME_TEXT, dir));
    (void)mkdir(state_path(""), 0700);
    if (glob(state_path("*"), 0, NULL, &files) == 0) {
        for (size_t i = 0; i < files.gl_pathc; i++) {
            check_ok(unlinkat(AT_FDCWD, files.gl_pathv[i], 0));
        }
        globfree(&files);
    }
}

static void require(bool good, const char *what)
{
    if (!good) {
        fail_msg("%s, in run %d after call %d (%s) with outcome %d; it said: %s", what, w.runs,
                 w.at, w.failing, (int)w.outcome, said);
    }
}

/* Runs a command as the timer would, a minute after the last one. Returns its exit code. */
static int run(int (*command)(struct cli *cli), const char *id)
{
    char option[] = "--config", config[] = "/", word[ID] = "", is_off[] = "--host-is-off";
    char *argv[] = {option, config, word, is_off, NULL};
    struct cli cli = {
        .quiet = true, .argc = 2 + (id != NULL) + (command == cmd_volume_adopt), .argv = argv};
    FILE *real = stderr;
    (void)str_copy(word, ID, id != NULL ? id : "");
    said[0] = '\0';
    w.is_killed = false;
    w.now += 60;
    w.runs++;
    stderr = fmemopen(said, sizeof(said) - 1, "w");
    int code = command(&cli);
    (void)fclose(stderr);
    stderr = real;
    w.is_killed = false;
    require(w.harm == NULL, w.harm);
    return code;
}

static int run_sync(void)
{
    return run(cmd_volume_sync, NULL);
}

static void run_syncs(int count)
{
    for (int i = 0; i < count; i++) {
        (void)run_sync();
    }
}

/* @gib: of the only volume; 0: there is none. */
static void check_settles(int gib)
{
    int found = 0;
    run_syncs(RUNS_AFTER - 1);
    require(run_sync() == CLI_OK, "it still fails");
    for (const struct lun *l = w.luns; l < w.luns + w.count; l++) {
        if (l->status == NULL) {
            require(!l->connected && !l->mounted, "a deleted volume is still connected");
            continue;
        }
        found++;
        require(strcmp(l->status, "in-use") == 0 && l->exported && l->connected && l->mounted &&
                    !l->broken && l->has_data,
                "the volume is not in use");
        require(l->gib == gib && l->fs_gib == gib, "the volume has the wrong size");
        require(strncmp(l->label, l->attachment, DEVICE_LABEL) == 0, "its label is old");
    }
    require(found == (gib > 0), "the number of volumes is wrong");
}

/* --- stories: each prepares work for sync, and returns the size that it must end with --------- */

static struct lun *in_use(void)
{
    check_int(run_sync(), CLI_OK);
    return &w.luns[0];
}

static void reboot(void)
{
    for (struct lun *l = w.luns; l < w.luns + w.count; l++) {
        l->mounted = l->connected = l->broken = false;
    }
}

static int first_volume(void)
{
    return 2;
}

static int full_volume(void)
{
    in_use()->used_gib = 1.7;
    return 3;
}

static int rebooted(void)
{
    (void)in_use();
    reboot();
    return 2;
}

static int moved_target(void)
{
    (void)rebooted();
    w.portal++;
    return 2;
}

static int shut_down_file_system(void)
{
    in_use()->broken = true;
    return 2;
}

static int deleted_attachment(void)
{
    lun_unexport(in_use());
    return 2;
}

static int deleted_volume(void)
{
    struct lun *l = in_use();
    lun_unexport(l);
    l->status = NULL;
    w.always_fails = "unmount"; /* leaves the work to sync */
    check(run(cmd_volume_retire, l->id) != CLI_OK);
    w.always_fails = NULL;
    return 2;
}

static int changed_settings(void)
{
    w.always_fails = "probe";
    check(run_sync() != CLI_OK);
    w.always_fails = NULL;
    w.settings.size_gib = 5;
    return 5;
}

static int late_database(void)
{
    w.is_late = true;
    check(run_sync() != CLI_OK);
    w.is_late = false;
    return 2;
}

static int retirement(void)
{
    const struct lun *l = in_use();
    w.settings.count_max = 0;
    w.always_fails = "/v1/host/disks/remove";
    check(run(cmd_volume_retire, l->id) != CLI_OK);
    w.always_fails = NULL;
    return 0;
}

static int (*const stories[])(void) = {
    first_volume,       full_volume,    rebooted,         moved_target,  shut_down_file_system,
    deleted_attachment, deleted_volume, changed_settings, late_database, retirement};

/* Returns whether the story has a call with that number. */
static bool fail_call(int (*story)(void), int number, enum outcome outcome, int times)
{
    world_begin();
    int gib = story();
    w.calls = 0;
    w.at = number;
    w.outcome = outcome;
    w.times = times;
    for (int left = -1; left != w.times && w.times > 0;) {
        left = w.times;
        (void)run_sync();
    }
    bool reached = w.times < times;
    w.times = 0;
    check_settles(gib);
    return reached;
}

static void each_call_fails_once_and_three_times(void **state)
{
    (void)state;
    for (size_t i = 0; i < array_len(stories); i++) {
        for (int outcome = REFUSES; outcome < OUTCOMES; outcome++) {
            int number = 1;
            while (fail_call(stories[i], number, (enum outcome)outcome, 1) &&
                   fail_call(stories[i], number, (enum outcome)outcome, 3)) {
                number += (int)test_stride();
            }
            check(number > 10);
        }
    }
}

static void calls_fail_by_chance_between_reboots(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= 900; seed += test_stride()) {
        world_begin();
        int gib = stories[seed / 3 % array_len(stories)]();
        w.settings.count_max = w.settings.count_max > 0;
        w.seed = seed;
        w.at = -(int)seed; /* for the message */
        w.chance_percent = 2 + rand_r(&w.seed) % 15;
        for (int i = 0; i < 6; i++) {
            (void)run_sync();
            if (rand_r(&w.seed) % 4 == 0) {
                reboot();
            }
        }
        w.chance_percent = 0;
        check_settles(gib);
    }
}

/* --- failures that last --------------------------------------------------------------------- */

static void a_failing_step_creates_no_further_volume(void **state)
{
    static const char *const calls[] = {"connect", "probe", "format", "mount", "cinder PUT"};
    (void)state;
    for (size_t i = 0; i < array_len(calls); i++) {
        world_begin();
        w.always_fails = calls[i];
        run_syncs(40);
        check(run_sync() != CLI_OK);
        w.always_fails = NULL;
        check_settles(2);
        check_int(w.count, 1);
    }
}

static void a_failing_disconnect_keeps_the_attachment(void **state)
{
    (void)state;
    world_begin();
    (void)changed_settings();
    w.always_fails = "disconnect";
    run_syncs(5);
    check_int(w.deleted_attachments, 0);
    check(w.luns[0].connected && w.luns[1].mounted);
}

static void late_storage_is_mounted_without_the_service(void **state)
{
    (void)state;
    world_begin();
    (void)rebooted();
    w.always_fails = "connect";
    run_syncs(10);
    w.always_fails = "cinder";
    check(run_sync() != CLI_OK);
    check(w.luns[0].mounted);
    check_int(w.deleted_attachments, 0);
}

static void a_full_system_disk_does_not_prevent_a_mount(void **state)
{
    (void)state;
    world_begin();
    (void)rebooted();
    w.always_fails = "write";
    check_int(run_sync(), CLI_OK);
    check(w.luns[0].mounted);
}

static void a_new_attachment_is_the_last_resort(void **state)
{
    (void)state;
    world_begin();
    (void)moved_target();
    w.luns[0].status = "error_extending"; /* in which Cinder updates no attachment */
    run_syncs(30);
    check_int(w.deleted_attachments, 0);
    check_settles(2);
}

static void a_volume_that_does_not_grow_gets_a_neighbour(void **state)
{
    static const char *const calls[] = {"extend", "xfs_growfs", "cinder POST volumes os-extend"};
    (void)state;
    for (size_t i = 0; i < array_len(calls); i++) {
        world_begin();
        (void)full_volume();
        w.always_fails = calls[i];
        run_syncs(20);
        check(w.count == 2 && w.luns[1].mounted);
        w.always_fails = NULL;
        run_syncs(10);
        check_int(w.luns[0].fs_gib, 3);
    }
}

static void a_full_pool_ends_nothing(void **state)
{
    (void)state;
    world_begin();
    w.pool_full = true;
    run_syncs(60);
    check_int(w.count, 10);
    w.pool_full = false;
    run_syncs(10);
    check_settles(2);
    w.luns[10].used_gib = 1.7;
    w.settings.count_max = 1;
    w.pool_full = true;
    run_syncs(60);
    check(strstr(said, "cannot grow") != NULL);
    w.pool_full = false;
    run_syncs(10);
    check_settles(3);
}

static void a_failing_new_volume_does_not_stop_the_growth_of_another(void **state)
{
    (void)state;
    world_begin();
    (void)full_volume();
    w.settings.size_max_gib = 2;
    w.always_fails = "format";
    run_syncs(2);
    w.settings.size_max_gib = 3;
    run_syncs(1);
    check(w.count == 2 && w.luns[0].fs_gib == 3);
}

/* --- what must stay ------------------------------------------------------------------------- */

static void foreign_data_is_neither_formatted_nor_deleted(void **state)
{
    (void)state;
    world_begin();
    w.always_fails = "connect";
    run_syncs(1);
    w.always_fails = NULL;
    w.luns[0].content = SWAP;
    run_syncs(1);
    w.settings.size_gib = 5;
    run_syncs(3);
    check(strstr(said, "not empty") != NULL);
    w.luns[0].content = BLANK; /* the device was that of another volume */
    check_settles(2);
}

static void a_volume_that_was_in_use_is_never_formatted(void **state)
{
    (void)state;
    for (int record_is_old = 0; record_is_old < 2; record_is_old++) {
        static const char old[] = "{\"format\":1,\"stage\":\"new\"}";
        world_begin();
        (void)rebooted();
        w.luns[0].content = BLANK;
        if (record_is_old == 1) {
            lun_unexport(&w.luns[0]);
            check_ok(fs_write_file(fs_real(), state_path(w.luns[0].id), old, strlen(old)));
        }
        run_syncs(70);
        check(strstr(said, "left untouched") != NULL);
    }
}

static void a_deleted_volume_is_disconnected_unless_its_device_is_reused(void **state)
{
    (void)state;
    for (int reused = 0; reused < 2; reused++) {
        world_begin();
        struct lun *l = in_use();
        lun_unexport(l);
        l->status = NULL;
        w.always_fails = "disconnect";
        run_syncs(1);
        w.always_fails = NULL;
        l->exported = reused == 1;
        l->content = SWAP;
        run_syncs(1);
        check(l->connected == (reused == 1) && !l->mounted && w.luns[1].mounted);
    }
}

static void adopting_after_a_lost_record_keeps_the_attachment(void **state)
{
    (void)state;
    world_begin();
    const struct lun *l = in_use();
    check_ok(unlink(state_path(l->id)));
    check(run_sync() != CLI_OK);
    check_int(run(cmd_volume_adopt, l->id), CLI_OK);
    check_int(w.deleted_attachments, 0);
    reboot();
    check_settles(2);
}

/* --- records of earlier releases, from lib/stored_volumes.py of the scenarios ------------- */

/* Copies the record, and makes the volume that it describes. */
static struct lun *restore(const char *situation, enum volume_stage stage)
{
    char pattern[VOLUME_PATH];
    char_auto_t *text = NULL;
    struct volume *v = NULL;
    size_t size;
    glob_t files;
    (void)snprintf(pattern, sizeof(pattern), "%s/tests/unit/agents/volume_records/%s/*",
                   getenv("TSR_SOURCE_DIR"), situation);
    check_ok(glob(pattern, 0, NULL, &files));
    check_ok(fs_read_file(fs_real(), files.gl_pathv[0], 1 << 20, &text, &size));
    check_ok(fs_write_file(fs_real(), state_path(strrchr(files.gl_pathv[0], '/') + 1), text, size));
    globfree(&files);
    check_ok(records_load(&w.settings, &v, NULL));
    check_int(v->stage, stage);
    json_auto_t *metadata = json_pack("{ss,ss}", "tessera_cluster", "c", "tessera_host", "1");
    struct lun *l = lun_create(1, metadata);
    check(str_copy(l->id, ID, v->id) && str_copy(l->attachment, ID, v->attachment));
    check(str_copy(w.project, sizeof(w.project), v->project));
    records_free(&v);
    l->status = "in-use";
    l->attach_status = "attached";
    l->exported = l->connected = true;
    l->kernel_gib = 1;
    if (stage != VOLUME_NEW) {
        (void)str_copy(l->label, sizeof(l->label), l->attachment);
        l->content = XFS;
        l->fs_gib = 1;
        l->mounted = true;
        l->has_data = stage < VOLUME_DRAINING;
        l->disk = stage == VOLUME_IN_USE ? "ok" : stage == VOLUME_DRAINING ? "drained" : NULL;
    }
    return l;
}

static void records_of_version_1_open(void **state)
{
    static const struct {
        const char *situation;
        enum volume_stage stage;
    } cases[] = {{"969bfc7d/new", VOLUME_NEW},           {"969bfc7d/in-use", VOLUME_IN_USE},
                 {"969bfc7d/fixed-size", VOLUME_IN_USE}, {"969bfc7d/adopted", VOLUME_ADOPTED},
                 {"969bfc7d/draining", VOLUME_DRAINING}, {"969bfc7d/released", VOLUME_RELEASED}};
    (void)state;
    for (size_t i = 0; i < array_len(cases); i++) {
        bool stays = cases[i].stage < VOLUME_DRAINING;
        world_begin();
        w.settings.count_max = stays;
        restore(cases[i].situation, cases[i].stage)->used_gib = 0.9;
        check_settles(stays ? 2 : 0);
        check_int(w.count, 1);
    }
    world_begin();
    const struct lun *l = restore("969bfc7d/in-use", VOLUME_IN_USE);
    reboot();
    w.always_fails = "cinder";
    run_syncs(1);
    check(l->mounted);
}

TEST_MAIN(cmocka_unit_test(each_call_fails_once_and_three_times),
          cmocka_unit_test(calls_fail_by_chance_between_reboots),
          cmocka_unit_test(a_failing_step_creates_no_further_volume),
          cmocka_unit_test(a_failing_disconnect_keeps_the_attachment),
          cmocka_unit_test(late_storage_is_mounted_without_the_service),
          cmocka_unit_test(a_full_system_disk_does_not_prevent_a_mount),
          cmocka_unit_test(a_new_attachment_is_the_last_resort),
          cmocka_unit_test(a_volume_that_does_not_grow_gets_a_neighbour),
          cmocka_unit_test(a_full_pool_ends_nothing),
          cmocka_unit_test(a_failing_new_volume_does_not_stop_the_growth_of_another),
          cmocka_unit_test(foreign_data_is_neither_formatted_nor_deleted),
          cmocka_unit_test(a_volume_that_was_in_use_is_never_formatted),
          cmocka_unit_test(a_deleted_volume_is_disconnected_unless_its_device_is_reused),
          cmocka_unit_test(adopting_after_a_lost_record_keeps_the_attachment),
          cmocka_unit_test(records_of_version_1_open))
