/* The table of kinds, and what it lets into a backup without secrets. */
#include "fixture.h"

#include "meta/schema.h"
#include "sim_fs.h"
#include "tessera/base/log.h"
#include "tessera/meta/backup.h"
#include "tessera/meta/directory.h"

#define MARKER "5e5a3e5e5a3e5e5a3e"
#define SECRET_URL "https://u:" MARKER "@h/v1/links/" MARKER "/x?sig=" MARKER

static unsigned warnings;

static void count_warnings(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    check(strstr(line, MARKER) == NULL || level != LOG_WARN);
    warnings += level == LOG_WARN;
}

static void open_cluster(struct store *s)
{
    log_set_sink(count_warnings, NULL);
    warnings = 0;
    store_open(s);
    check_ok(run(s, "{'op':'cluster.init','cluster_id':'c1','name':'n','chunk_bytes':4194304}"));
    add_hosts(s, 1);
}

/* Opens @to as what a backup of @from restores. Returns whether the file has the marker. */
static bool restore(struct store *from, bool secrets, struct store *to)
{
    struct fs *fs = sim_fs_new(1);
    struct fs_file *file;
    struct meta_backup backup;
    struct fsm_point at;
    struct err err = {0};
    int64_t written;
    char *data;
    size_t size;
    check_ok(fs_open(fs, "/b", FS_WRITE | FS_CREATE | FS_TRUNC, &file));
    check_ok(meta_backup_write(from->m, NULL, secrets, fs, file, &written));
    fs_close(fs, file);
    check_ok(meta_backup_open(fs, "/b", &backup, &err));
    check_ok(fs_read_file(fs, "/b", 1 << 24, &data, &size));
    bool marked = memmem(data, size, MARKER, strlen(MARKER)) != NULL;
    check_ok(fs_write_file(fs, "/s", data + backup.stream_offset, (size_t)backup.stream_bytes));
    store_open(to);
    check_ok(meta_fsm(to->m)->ops->import_file(meta_fsm(to->m), fs, "/s", &at));
    free(data);
    meta_backup_close(&backup);
    sim_fs_free(fs);
    return marked;
}

static json_t *entry_of(struct store *s, enum dir_kind kind, const char *id)
{
    json_t *entry = NULL;
    struct meta_view *v = view(s);
    int rv = meta_dir_get(v, kind, id, &entry);
    meta_view_close(v);
    check(rv == 0 || rv == TSR_ENOENT);
    return entry;
}

/* Sets each of the @fields of a row to @text. */
static void plant(json_t *entry, const char *fields, const char *text)
{
    char *copy = strdup(fields), *rest = NULL;
    for (char *path = strtok_r(copy, " ", &rest); path != NULL; path = strtok_r(NULL, " ", &rest)) {
        json_t *object = entry;
        for (char *dot = strchr(path, '.'); dot != NULL; path = dot + 1, dot = strchr(path, '.')) {
            *dot = '\0';
            if (json_obj(object, path) == NULL) {
                check_ok(json_object_set_new(object, path, json_object()));
            }
            object = json_obj(object, path);
        }
        check_ok(json_set_str(object, path, text));
    }
    free(copy);
}

/* An entry with all fields that a backup may have. */
static json_t *public_entry(const struct dir_row *row, const char *url)
{
    json_t *entry = json_object();
    plant(entry, row->kept, "x");
    plant(entry, row->with_urls, url);
    return entry;
}

static void each_kind_has_its_own_valid_name(void **state)
{
    (void)state;
    for (enum dir_kind kind = 0; kind < DIR_UNKNOWN; kind++) {
        check(dir_kind_ok(dir_kind_name(kind)));
        check_int(dir_kind_find(dir_kind_name(kind)), kind);
    }
    check_int(dir_kind_find("users"), DIR_UNKNOWN);
    check_int(dir_kind_find(""), DIR_UNKNOWN);
    check_int(dir_kind_find(NULL), DIR_UNKNOWN);
}

static void no_marker_of_any_kind_is_in_a_plain_backup(void **state)
{
    /* These are spelt out, so that a wrong row fails, too. */
    static const char credentials[] = "password secret key token pass hash sealed uri url headers "
                                      "input.password input.import_req.method.headers later";
    static const enum dir_kind left_out[] = {DIR_APPCRED,    DIR_TOKEN_KEY,   DIR_SECRET, DIR_LINK,
                                             DIR_JOIN_TOKEN, DIR_CACHE_TOKEN, DIR_CACHE};
    struct store s, plain, whole;
    (void)state;
    open_cluster(&s);
    for (enum dir_kind kind = 0; kind <= DIR_UNKNOWN; kind++) {
        const struct dir_row *row = dir_kind_row(kind);
        bool kept = row->kept != NULL;
        json_auto_t *entry = kept ? public_entry(row, SECRET_URL) : json_object();
        plant(entry, kept ? row->secret : "name image", MARKER);
        plant(entry, credentials, MARKER);
        check_ok(json_set_str(entry, "id version", MARKER));
        char *text = json_text(entry, &(size_t){0});
        check_ok(run(&s, "{'op':'dir.put','kind':'%s','id':'%s','value':%s}",
                     kind == DIR_UNKNOWN ? "of_a_later_release" : row->name, kept ? "x" : MARKER,
                     text));
        free(text);
    }
    check(restore(&s, true, &whole));
    check_int(warnings, 0);
    check(!restore(&s, false, &plain));
    check_int(warnings, 1);
    for (enum dir_kind kind = 0; kind < DIR_UNKNOWN; kind++) {
        const struct dir_row *row = dir_kind_row(kind);
        json_auto_t *got = entry_of(&plain, kind, "x");
        json_auto_t *want =
            row->kept != NULL ? public_entry(row, "https://***@h/v1/links/***") : NULL;
        check(got == want || json_equal(got, want));
    }
    for (size_t i = 0; i < array_len(left_out); i++) {
        check(dir_kind_row(left_out[i])->kept == NULL);
    }
    store_close(&s);
    store_close(&plain);
    store_close(&whole);
}

/* Image @n is being imported from @url, in task 50 + @n. */
static void start_import(struct store *s, unsigned n, const char *url)
{
    create(s, uuid(n));
    check_ok(run(s,
                 "{'op':'import.start','id':'%s','session':'im','host':1,'method':'web-download',"
                 "'task':{'id':'%s','type':'location_import','input':{'loc_url':'%s','import_from':"
                 "'%s','import_req':{'method':{'uri':'%s','unpack':true}}}},"
                 "'location':{'url':'%s','metadata':{'store':'t'}}}",
                 uuid(n), uuid(50 + n), url, url, url, url));
}

static void imports_and_locations_lose_only_their_credentials(void **state)
{
    struct store s, plain;
    (void)state;
    open_cluster(&s);
    start_import(&s, 1, "https://h/x.img");
    start_import(&s, 2, "https://h/get?file=" MARKER);
    start_import(&s, 3, SECRET_URL);
    check_ok(run(&s, "{'op':'import.fail','id':'%s','session':'im','message':'%s is gone'}",
                 uuid(3), SECRET_URL));
    check_ok(run(&s,
                 "{'op':'image.update','id':'%s','set':{'locations':[{'url':'%s','metadata':{}}]},"
                 "'props_set':{'docs':'https://h/?page=1'}}",
                 uuid(3), SECRET_URL));
    check(!restore(&s, false, &plain));
    check_int(warnings, 0);
    json_auto_t *open = entry_of(&s, DIR_TASK, uuid(51));
    json_auto_t *open_after = entry_of(&plain, DIR_TASK, uuid(51));
    json_auto_t *record = image(&s, uuid(1)), *record_after = image(&plain, uuid(1));
    check(json_equal(open, open_after) && json_equal(record, record_after));
    json_auto_t *running = entry_of(&plain, DIR_TASK, uuid(52));
    json_auto_t *no_url = json_pack("{s:{s:{s:b}}}", "import_req", "method", "unpack", true);
    check(json_equal(json_obj(running, "input"), no_url)); /* it must not fetch another file */
    json_auto_t *failed = entry_of(&plain, DIR_TASK, uuid(53)), *located = image(&plain, uuid(3));
    check_str(json_str(failed, "message"), "https://***@h/v1/links/*** is gone");
    check_str(json_str(json_obj(located, "props"), "docs"), "https://h/?page=1");
    check_field(&plain, uuid(3), "locations",
                "[{\"metadata\":{},\"url\":\"https://***@h/v1/links/***\"}]");
    store_close(&s);
    store_close(&plain);
}

TEST_MAIN(cmocka_unit_test(each_kind_has_its_own_valid_name),
          cmocka_unit_test(no_marker_of_any_kind_is_in_a_plain_backup),
          cmocka_unit_test(imports_and_locations_lose_only_their_credentials))
