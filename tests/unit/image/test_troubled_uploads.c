/* Uploads, staged data and imports succeed soon, whichever hosts are in trouble, and when. */
#include "stage.h"
#include "troubles.h"

enum { SIZE = 20 * TEST_CHUNK + 100, USUAL_MS = SIZE / PART * PART_MS + 200 };

static struct stage s;
static struct err err;

static void begin(void)
{
    stage_open(&s);
    world_create(&s.w, "{\"disk_format\":\"raw\",\"container_format\":\"bare\"}", s.id);
}

static void end(void)
{
    troubles_end(s.id, SIZE);
    stage_close(&s);
}

static void send_soon(bool stage)
{
    uint64_t from_ms = troubles_now();
    troubles_expect(troubles_upload(s.id, SIZE, stage, &err) == 0, "the upload failed", err.msg);
    troubles_expect_soon(from_ms, USUAL_MS);
}

static void import_soon(void)
{
    uint64_t from_ms = troubles_now();
    check_ok(import_direct(&s));
    while (status_is(&s, "importing")) {
        virtual_sleep(&s.w.c.v, 100);
    }
    troubles_expect(status_is(&s, "active"), "the import failed", "");
    troubles_expect_soon(from_ms, 1000);
}

static void an_upload_succeeds_soon(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= troubles_seeds(); seed++) {
        begin();
        troubles_begin(&s.w, seed, USUAL_MS);
        send_soon(false);
        end();
    }
}

static void staged_data_is_imported_soon(void **state)
{
    (void)state;
    for (unsigned seed = 1; seed <= troubles_seeds(); seed++) {
        begin();
        troubles_begin(&s.w, seed, USUAL_MS + 500);
        send_soon(true);
        import_soon();
        end();
    }
}

/* With one replica, the data is only in memory when its host refuses it. */
static void another_host_takes_the_only_replica(void **state)
{
    (void)state;
    begin();
    troubles_init(&s.w, 1, 2);
    s.w.limits.replicas = s.w.limits.write_replicas = 1;
    trouble_begin(1, UNMOUNTED);
    send_soon(false);
    end();
}

static void strict_write_replicas_are_never_lowered(void **state)
{
    (void)state;
    begin();
    troubles_init(&s.w, 1, 2);
    s.w.limits.strict_write_replicas = true;
    trouble_begin(2, UNWRITABLE);
    check_code(troubles_upload(s.id, SIZE, false, &err), TSR_EUNAVAILABLE);
    s.w.limits.strict_write_replicas = false;
    send_soon(false);
    end();
}

/* The leader's word is not enough to do without a host. */
static void a_disk_that_is_back_gets_its_replica_before_the_leader_knows(void **state)
{
    (void)state;
    begin();
    troubles_init(&s.w, 1, 2);
    trouble_begin(2, UNWRITABLE);
    virtual_sleep(&s.w.c.v, 2 * REPORT_MS);
    sim_fs_fail(s.w.c.envs[2].fs, 0, 0, 0, 0);
    send_soon(false);
    troubles.hosts[2].trouble = WELL;
    end();
}

/* The host that had the second replica of staged data has reported it missing. */
static void an_import_makes_the_replica_that_it_lacks(void **state)
{
    (void)state;
    char text[200];
    begin();
    troubles_init(&s.w, 1, 3);
    s.w.limits.replicas = 2;
    send_soon(true);
    json_t *record = world_record(&s.w, s.id);
    (void)snprintf(
        text, sizeof(text),
        "{\"op\":\"image.replica\",\"manifest\":\"%s\",\"host\":1,\"state\":\"missing\"}",
        json_str(record, "manifest"));
    json_decref(record);
    trouble_begin(1, UNMOUNTED);
    world_submit(&s.w, text);
    import_soon();
    end();
}

TEST_MAIN(cmocka_unit_test(an_upload_succeeds_soon), cmocka_unit_test(staged_data_is_imported_soon),
          cmocka_unit_test(another_host_takes_the_only_replica),
          cmocka_unit_test(strict_write_replicas_are_never_lowered),
          cmocka_unit_test(a_disk_that_is_back_gets_its_replica_before_the_leader_knows),
          cmocka_unit_test(an_import_makes_the_replica_that_it_lacks))
