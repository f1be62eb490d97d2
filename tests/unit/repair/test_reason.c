/* A host deletes data only for a reason, whatever happens to the log. One host gets seeded uploads
 * of a few contents, so the same bytes return, and its log is rolled back to any earlier state. */
#include "chunk/chunks.h"
#include "replicas.h"
#include "tessera/base/log.h"
#include "tessera/chunk/orphans.h"

enum { LIVES = 60, STEPS = 24, CONTENTS = 3, LOG_MAX = 200, MINUTE = 60 * 1000 };

static const uint64_t self[] = {1};
static uint64_t seed;
static struct {
    char text[LOG_MAX][700];
    unsigned count;
} history;
static struct image {
    struct chunk_id manifest;
    unsigned content;
    bool needed; /* it was acknowledged, and no client has deleted it */
} images[STEPS];
static unsigned image_count;

static unsigned draw(unsigned below)
{
    seed = seed * 6364136223846793005u + 1442695040888963407u;
    return (unsigned)(seed >> 33) % below;
}

/* A command that a rollback can replay. */
static int logs(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static int logs(const char *fmt, ...)
{
    va_list args;
    check(history.count < LOG_MAX);
    char *text = history.text[history.count++];
    va_start(args, fmt);
    vsnprintf(text, sizeof(history.text[0]), fmt, args);
    va_end(args);
    return enters("%s", text);
}

static void rolls_back(unsigned to)
{
    struct kv *kv;
    struct err err;
    stops(1);
    cluster_settle(&w.c);
    meta_detach(w.meta);
    cluster_settle(&w.c);
    meta_close(w.meta);
    check_ok(kv_mem_open(meta_database_count, &kv));
    check_ok(meta_open(kv, &w.meta, &err));
    meta_attach(w.meta, (struct consensus *)(void *)&w, &w.c.v.loop);
    w.index = 0;
    add_hosts();
    history.count = to;
    for (unsigned i = 0; i < to; i++) {
        (void)enters("%s", history.text[i]);
    }
    starts(1);
}

static void ends_with(const char *op, unsigned n)
{
    char hex[65];
    hex_encode(images[n].manifest.bytes, 32, hex);
    check_ok(logs("{'op':'%s','id':'%s','session':'%s','manifest':'%s','size':%d,"
                  "'replicas':[1],'placement':[1],'write_replicas':1}",
                  op, image_id(n), session_text(n + 1), hex, IMAGE_SIZE));
}

enum outcome { ACTIVATED, STAGED, ABORTED, OUTCOMES };

static unsigned uploads(unsigned content, enum outcome outcome)
{
    struct upload u;
    uint8_t session[SESSION_ID_SIZE];
    unsigned n = image_count++;
    check_ok(logs("{'op':'image.create','image':{'id':'%s','owner':'p1','disk_format':'raw',"
                  "'container_format':'bare'}}",
                  image_id(n)));
    check_ok(logs("{'op':'image.saving','id':'%s','session':'%s','host':1,'kind':'%s'}",
                  image_id(n), session_text(n + 1), outcome == STAGED ? "stage" : "upload"));
    upload_open(&u, &w.c, 1, n + 1, content, IMAGE_SIZE, self, 1, 1);
    while (upload_step(&u, 1)) {
    }
    check_ok(upload_finish(&u));
    images[n] = (struct image){u.result.manifest, content, outcome != ABORTED};
    ends_with(outcome == ACTIVATED ? "image.activate"
              : outcome == STAGED  ? "image.stage"
                                   : "image.abort",
              n);
    memset(session, (int)n + 1, sizeof(session));
    replica_session_end(&w.c.ctx[1], session, self, 1);
    virtual_sleep(&w.c.v, 100);
    return n;
}

/* A user who deletes the empty record that a rollback has left does not give up the data. */
static void deletes(unsigned n)
{
    struct meta_view *view;
    json_auto_t *image = NULL;
    check_ok(meta_view_open(w.meta, &view));
    (void)meta_image_get(view, image_id(n), &image);
    meta_view_close(view);
    if (image != NULL) {
        check_ok(logs("{'op':'image.delete','id':'%s'}", image_id(n)));
        images[n].needed = images[n].needed && json_str(image, "manifest") == NULL;
    }
}

/* As the leader does with the sessions that a rollback has opened again. */
static void aborts_all(void)
{
    for (unsigned n = 0; n < image_count; n++) {
        check_ok(enters("{'op':'image.abort','id':'%s','session':'%s'}", image_id(n),
                        session_text(n + 1)));
    }
}

static uint64_t orphans(void)
{
    struct replicator_stats stats;
    replicator_stats(w.replicators[1], &stats);
    return stats.orphans;
}

static void begins(void)
{
    history.count = image_count = 0;
    starts(1);
}

static void lives(bool with_rollbacks)
{
    struct chunks_stats stats;
    begins();
    for (unsigned step = 0; step < STEPS; step++) {
        unsigned what = draw(8);
        if (what < 4 || image_count == 0) {
            (void)uploads(draw(CONTENTS), draw(2) == 0 ? ACTIVATED : draw(OUTCOMES));
        } else if (what < 7) {
            deletes(draw(image_count));
        } else if (with_rollbacks) {
            rolls_back(draw(history.count + 1));
            aborts_all();
        }
        virtual_sleep(&w.c.v, draw(3) * 10000);
    }
    virtual_sleep(&w.c.v, MINUTE);
    for (unsigned n = 0; n < image_count; n++) {
        check(!images[n].needed || (env_manifest_has(&w.c.envs[1], &images[n].manifest) == 0 &&
                                    is_whole(1, &images[n].manifest, images[n].content)));
    }
    for (unsigned n = 0; n < image_count; n++) {
        deletes(n);
    }
    virtual_sleep(&w.c.v, MINUTE);
    chunks_stats(w.c.envs[1].chunks, &stats);
    check_int(stats.manifest_count, orphans());
    check(with_rollbacks || (orphans() == 0 && stats.chunk_count == 0));
}

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    (void)level;
    (void)line;
}

static void no_rollback_costs_an_image_and_without_one_all_space_returns(void **state)
{
    (void)state;
    log_set_sink(quiet, NULL);
    for (unsigned life = 1; life <= LIVES; life += test_stride()) {
        seed = life;
        setup(NULL);
        lives(life % 4 != 0);
        teardown(NULL);
    }
    log_set_sink(NULL, NULL);
}

static void an_older_ending_does_not_cover_the_same_bytes_again(void **state)
{
    (void)state;
    begins();
    unsigned first = uploads(1, ACTIVATED);
    deletes(first);
    unsigned backup = history.count, second = uploads(1, ACTIVATED);
    rolls_back(backup);
    virtual_sleep(&w.c.v, 30 * MINUTE);
    check(is_whole(1, &images[second].manifest, 1));
    check_int(orphans(), 1);
    struct chunk_orphans_remove remove = {.manifests = &images[second].manifest,
                                          .manifest_count = 1};
    check_ok(wait_call(&w.c.envs[1], chunk_orphans_remove, &remove));
    virtual_sleep(&w.c.v, MINUTE);
    check_code(env_manifest_has(&w.c.envs[1], &images[second].manifest), TSR_ENOENT);
    check_int(orphans(), 0);
}

/* Only the disk then knows whose data it is, as after `host reset`. */
static void stops_and_loses_claims(const struct chunk_id *manifest)
{
    struct chunks *chunks = w.c.envs[1].chunks;
    struct kv_txn *txn;
    stops(1);
    check_ok(kv_begin(chunks->index, true, &txn));
    struct index ix = index_of(chunks, txn);
    check_ok(claims_clear(&ix, manifest));
    check_ok(kv_commit(chunks->index, txn));
}

static void the_disk_remembers_a_forgotten_image_when_its_bytes_come_again(void **state)
{
    (void)state;
    begins();
    unsigned forgotten = uploads(1, ACTIVATED);
    rolls_back(0);
    unsigned again = uploads(1, ACTIVATED);
    virtual_sleep(&w.c.v, 1000);
    stops_and_loses_claims(&images[again].manifest);
    starts(1);
    virtual_sleep(&w.c.v, MINUTE);
    deletes(again);
    virtual_sleep(&w.c.v, MINUTE);
    check(is_whole(1, &images[forgotten].manifest, 1));
    check_int(orphans(), 1);
}

static void ends_staged_data_after_a_rollback(const char *op, bool loses_index)
{
    begins();
    unsigned n = uploads(1, STAGED), backup = history.count;
    check_ok(logs("{'op':'image.saving','id':'%s','session':'%s','host':1,'kind':'import'}",
                  image_id(n), session_text(n + 1)));
    ends_with("image.activate", n);
    virtual_sleep(&w.c.v, 1000);
    if (loses_index) {
        stops_and_loses_claims(&images[n].manifest);
    }
    rolls_back(backup);
    virtual_sleep(&w.c.v, 1000);
    for (unsigned i = 0; i < 10; i++) { /* this log grows longer than the lost one */
        check_ok(enters("{'op':'host.state','id':2,'state':'up'}"));
    }
    check_ok(enters("{'op':'%s','id':'%s','at':1000}", op, image_id(n)));
    virtual_sleep(&w.c.v, MINUTE);
    check(is_whole(1, &images[n].manifest, 1));
    check_int(orphans(), 1);
}

static void the_end_of_staged_data_does_not_cover_its_import(void **state)
{
    (void)state;
    for (unsigned how = 0; how < 4; how++) {
        ends_staged_data_after_a_rollback(how % 2 == 0 ? "image.unstage" : "image.delete",
                                          how >= 2);
        teardown(NULL);
        setup(NULL);
    }
}

/* Returns the length of the log before the undelete. */
static unsigned deletes_and_undeletes(unsigned n)
{
    w.later_us = 0;
    check_ok(logs("{'op':'image.soft_delete','id':'%s','seconds':60}", image_id(n)));
    virtual_sleep(&w.c.v, 1000);
    w.later_us = 1;
    check_ok(logs("{'op':'image.undelete','id':'%s','deleted_at':1000}", image_id(n)));
    virtual_sleep(&w.c.v, 1000);
    w.later_us = 0;
    return history.count - 1;
}

static void a_forgotten_undelete_leaves_an_orphan(void **state)
{
    (void)state;
    for (int loses_index = 0; loses_index < 2; loses_index++) {
        begins();
        unsigned n = uploads(1, ACTIVATED), before = deletes_and_undeletes(n);
        if (loses_index) {
            stops_and_loses_claims(&images[n].manifest);
        }
        rolls_back(before);
        virtual_sleep(&w.c.v, MINUTE);
        check_ok(enters("{'op':'image.purge','id':'%s','deleted_at':1000}", image_id(n)));
        virtual_sleep(&w.c.v, MINUTE);
        check(is_whole(1, &images[n].manifest, 1));
        check_int(orphans(), 1);
        teardown(NULL);
        setup(NULL);
    }
}

static void a_deletion_after_an_undelete_frees_the_space(void **state)
{
    (void)state;
    begins();
    unsigned n = uploads(1, ACTIVATED);
    (void)deletes_and_undeletes(n);
    stops(1);
    w.later_us = 2;
    check_ok(enters("{'op':'image.soft_delete','id':'%s','seconds':60}", image_id(n)));
    check_ok(enters("{'op':'image.purge','id':'%s','deleted_at':1002}", image_id(n)));
    starts(1);
    virtual_sleep(&w.c.v, MINUTE);
    check_code(env_manifest_has(&w.c.envs[1], &images[n].manifest), TSR_ENOENT);
}

static void a_host_that_was_away_frees_its_space(void **state)
{
    (void)state;
    struct chunks_stats stats;
    begins();
    stops(1);
    deletes(uploads(1, ACTIVATED));
    deletes(uploads(2, STAGED));
    (void)uploads(3, ABORTED);
    starts(1);
    virtual_sleep(&w.c.v, MINUTE);
    chunks_stats(w.c.envs[1].chunks, &stats);
    check_int(stats.chunk_count + stats.manifest_count + orphans(), 0);
}

TEST_MAIN(cmocka_unit_test(no_rollback_costs_an_image_and_without_one_all_space_returns),
          with(an_older_ending_does_not_cover_the_same_bytes_again),
          with(the_disk_remembers_a_forgotten_image_when_its_bytes_come_again),
          with(the_end_of_staged_data_does_not_cover_its_import),
          with(a_forgotten_undelete_leaves_an_orphan),
          with(a_deletion_after_an_undelete_frees_the_space),
          with(a_host_that_was_away_frees_its_space))
