/* One call of the store or of the disk fails while the store is opened, becomes a stream or a
 * backup, or is made from one. Whoever asked is told, and asks again to the same result. */
#include "questions.h"

#include "sim_fs.h"
#include "tessera/base/buf.h"
#include "tessera/base/log.h"
#include "tessera/meta/backup.h"

static const char path[] = "/stream", backup_path[] = "/backup";

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

enum way { STORE, DISK, WAYS };

static void order(enum way way, struct store *s, struct fs *fs, unsigned n)
{
    if (way == STORE) {
        (void)kv_mem_fail_after(s->kv, n);
    } else { /* but for the names of files that are not needed any more */
        sim_fs_fail(fs, SIM_FS_ANY & ~SIM_FS_NAME, n - 1, TSR_EIO, 1);
    }
}

/* Whether that call was reached; nothing fails from now on. */
static bool failed(enum way way, struct store *s, struct fs *fs)
{
    bool hit = way == STORE ? kv_mem_failed(s->kv) : sim_fs_failed(fs);
    (void)kv_mem_fail_after(s->kv, 0);
    sim_fs_fail(fs, 0, 0, 0, 0);
    return hit;
}

static int export_to(struct store *s, struct fs *fs)
{
    struct fsm *fsm = meta_fsm(s->m);
    struct fsm_export *e;
    struct fsm_point at;
    struct buf out = {0};
    char data[700];
    long n = 1;
    int rv = fsm->ops->export_open(fsm, &e, &at);
    if (rv != 0) {
        return rv;
    }
    while (n > 0 && (n = fsm->ops->export_read(e, data, sizeof(data))) > 0) {
        check_ok(buf_append(&out, data, (size_t)n));
    }
    fsm->ops->export_close(e);
    rv = n == 0 ? fs_write_file(fs, path, out.data, out.size) : (int)n;
    buf_free(&out);
    return rv;
}

static int back_up(struct store *s, struct fs *fs)
{
    struct fs_file *f;
    int64_t size;
    int rv = fs_open(fs, backup_path, FS_WRITE | FS_CREATE | FS_TRUNC, &f);
    if (rv == 0) {
        rv = meta_backup_write(s->m, NULL, false, fs, f, &size);
        fs_close(fs, f);
    }
    return rv;
}

static bool count_record(void *arg, const char *database, const char *kind,
                         const struct meta_text *record)
{
    (void)database, (void)kind;
    *(size_t *)arg += record->size;
    return true;
}

static int read_backup(struct store *s, struct fs *fs)
{
    struct meta_backup b;
    struct err err = {0};
    size_t size = 0;
    (void)s;
    int rv = meta_backup_open(fs, backup_path, &b, &err);
    if (rv == 0) {
        rv = meta_backup_scan(fs, backup_path, &b, count_record, &size);
        check(rv != 0 || size > 10000);
    } else {
        check(err.msg[0] != '\0');
    }
    meta_backup_close(&b);
    return rv;
}

static char *content(struct fs *fs, const char *name, size_t *size)
{
    char *data;
    check_ok(fs_read_file(fs, name, 1 << 24, &data, size));
    return data;
}

/* @call with each of its calls failing in turn. The file is in the end what it was without. */
static void check_each(struct store *s, struct fs *fs, int (*call)(struct store *, struct fs *),
                       const char *file)
{
    size_t want_size, size;
    check_ok(call(s, fs));
    char *want = content(fs, file, &want_size);
    for (enum way way = STORE; way < WAYS; way++) {
        bool hit = true;
        for (unsigned n = 1; hit; n++) {
            order(way, s, fs, n);
            int rv = call(s, fs);
            hit = failed(way, s, fs);
            check_code(rv, hit ? TSR_EIO : 0);
        }
        char *have = content(fs, file, &size);
        check_int(size, want_size);
        check_mem(have, want, size);
        free(have);
    }
    free(want);
}

static void a_file_is_whole_or_an_error_is_told(void **state)
{
    (void)state;
    struct store s;
    struct fs *fs = sim_fs_new(1);
    store_open(&s);
    questions_fill(&s);
    log_set_sink(quiet, NULL);
    check_each(&s, fs, export_to, path);
    check_each(&s, fs, back_up, backup_path);
    check_each(&s, fs, read_backup, backup_path);
    log_set_sink(NULL, NULL);
    check_int(sim_fs_open_files(fs), 0);
    store_close(&s);
    sim_fs_free(fs);
}

static void keep(struct kv *kv)
{
    (void)kv;
}

/* As a process that ends and starts again, while call @n of the store fails (0: none). */
static int reopen(struct store *s, unsigned n, bool *hit)
{
    const struct kv_ops *ops = s->kv->ops;
    struct kv_ops kept = *ops;
    struct err err = {0};
    kept.close = keep;
    (void)kv_mem_fail_after(s->kv, n);
    s->kv->ops = &kept;
    meta_close(s->m);
    s->m = NULL;
    int rv = meta_open(s->kv, &s->m, &err);
    s->kv->ops = ops;
    *hit = kv_mem_failed(s->kv);
    (void)kv_mem_fail_after(s->kv, 0);
    check(rv == 0 || err.msg[0] != '\0');
    return rv;
}

/* All answers, as one text. */
static char *all_answers(struct store *s)
{
    json_t *all = json_array();
    for (size_t i = 0; i < array_len(questions); i++) {
        for (unsigned arg = 0; arg < questions[i].args; arg++) {
            int rv;
            char *text = answer(s, &questions[i], arg, &rv);
            check_ok(rv);
            check_ok(json_array_append_new(all, json_string(text)));
            free(text);
        }
    }
    char *text = json_text(all, NULL);
    json_decref(all);
    return text;
}

static void a_stream_is_taken_over_wholly_or_again(void **state)
{
    (void)state;
    struct store from;
    struct fs *fs = sim_fs_new(1);
    store_open(&from);
    questions_fill(&from);
    check_ok(export_to(&from, fs));
    char *want = all_answers(&from);
    struct fsm_point at, was = point(&from);
    log_set_sink(quiet, NULL);
    for (enum way way = STORE; way < WAYS; way++) {
        struct store to;
        bool hit = true;
        store_open(&to);
        to.m->run_bytes = 9000; /* so that the sorter writes files */
        for (unsigned n = 1; hit; n += test_stride()) {
            struct fsm *fsm = meta_fsm(to.m);
            order(way, &to, fs, n);
            int rv = fsm->ops->import_file(fsm, fs, path, &at);
            hit = failed(way, &to, fs);
            check_code(rv, hit ? TSR_EIO : 0);
        }
        check_mem(&at, &was, sizeof(at));
        check_ok(reopen(&to, 0, &hit));
        char *have = all_answers(&to);
        check_str(have, want);
        free(have);
        store_close(&to);
    }
    log_set_sink(NULL, NULL);
    free(want);
    store_close(&from);
    sim_fs_free(fs);
}

static void a_store_opens_or_says_why_not(void **state)
{
    (void)state;
    struct store s;
    bool hit = true;
    store_open(&s);
    questions_fill(&s);
    char *want = all_answers(&s);
    log_set_sink(quiet, NULL);
    for (unsigned n = 1; hit; n++) {
        int rv = reopen(&s, n, &hit);
        check_code(rv, hit ? TSR_EIO : 0);
    }
    log_set_sink(NULL, NULL);
    char *have = all_answers(&s);
    check_str(have, want);
    free(have);
    free(want);
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(a_file_is_whole_or_an_error_is_told),
          cmocka_unit_test(a_stream_is_taken_over_wholly_or_again),
          cmocka_unit_test(a_store_opens_or_says_why_not))
