#include "agents/backup/backup_facts.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/model/lineage.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/base/hosts.h"

struct counts {
    int64_t images, image_bytes, deleted_images, deleted_bytes, hosts, users, projects;
    uint32_t history;
    char generation[33]; /* "": the first one */
    bool drill;
    json_t *continues;
    json_t *without_data; /* its keys are the ids of such images */
    json_t *only_in_ceph;
};

/* A direct snapshot is `posted` until it is read back. A backup has its images before this entry.
 */
static void note_ceph_entry(struct counts *n, const struct backup_record *record)
{
    json_auto_t *entry = json_parse(record->text, record->size);
    const char *id = json_str_or(entry, "id", "");
    if (strcmp(json_str_or(entry, "state", ""), "posted") == 0 &&
        json_object_get(n->without_data, id) != NULL) {
        json_array_append_new(n->only_in_ceph, json_string(id));
    }
}

static bool count_record(void *arg, const struct backup_record *record)
{
    static const char *const members[] = {"deleted", "id", "manifest", "size", "state", NULL};
    struct counts *n = arg;
    if (record->db == STREAM_DB_IMAGE || record->db == STREAM_DB_HOST) {
        json_auto_t *value = json_parse_members(record->text, record->size, members);
        int64_t size = json_int(value, "size", 0);
        if (record->db == STREAM_DB_HOST) {
            n->hosts += !hosts_left(value);
        } else if (json_obj(value, "deleted") == NULL) {
            n->images++;
            n->image_bytes += size > 0 && size <= INT64_MAX - n->image_bytes ? size : 0;
        } else {
            n->deleted_images++;
            n->deleted_bytes += size > 0 && size <= INT64_MAX - n->deleted_bytes ? size : 0;
        }
        if (record->db == STREAM_DB_IMAGE && json_str(value, "manifest") == NULL) {
            json_set_bool(n->without_data, json_str_or(value, "id", ""), true);
        }
    }
    if (strcmp(record->kind, "ceph") == 0) {
        note_ceph_entry(n, record);
    }
    n->users += strcmp(record->kind, "user") == 0;
    n->projects += strcmp(record->kind, "project") == 0;
    if (strcmp(record->kind, "restored") == 0) { /* each restore leaves such an entry */
        n->history = crc32c(n->history, record->text, record->size);
    }
    if (strcmp(record->kind, "generation") == 0) {
        json_auto_t *lineage = json_parse(record->text, record->size);
        const json_t *newest = json_array_get(json_arr(lineage, "generations"), 0);
        (void)str_copy(n->generation, sizeof(n->generation), json_str_or(newest, "id", ""));
        n->drill = json_bool(lineage, "drill", false);
        json_object_update_new(n->continues, lineage_continued(lineage));
    }
    return true;
}

static void add_head(json_t *facts, json_t *head)
{
    static const int64_t year_10000_us = INT64_C(253402300800000000);
    static const char *const texts[] = {"cluster_id", "name", "version"};
    char when[TIME_TEXT];
    json_t *stale = json_object_get(head, "stale");
    int64_t made_at = json_int(head, "made_at", -1);
    for (size_t i = 0; i < array_len(texts); i++) {
        (void)json_set_str(facts, texts[i], json_str(head, texts[i]));
    }
    if (made_at >= 0 && made_at < year_10000_us) {
        time_format_seconds(made_at, when);
        (void)json_set_str(facts, "made_at", when);
        (void)json_set_int(facts, "made_at_us", made_at);
    }
    (void)json_set_int(facts, "index", json_int(head, "index", 0));
    (void)json_set_bool(facts, "secrets", json_bool(head, "secrets", false));
    (void)json_object_set(facts, "stale", json_is_boolean(stale) ? stale : json_null());
    if (json_bool(head, "time_in_doubt", false)) {
        (void)json_set_bool(facts, "time_in_doubt", true);
    }
    if (json_bool(head, "metadata_only", false)) {
        (void)json_set_bool(facts, "metadata_only", true);
    }
    if (json_arr(head, "follows") != NULL) {
        (void)json_object_set(facts, "follows", json_arr(head, "follows"));
    }
}

int backup_facts(struct fs *fs, const char *path, json_t **out, struct err *err)
{
    struct backup_file file;
    json_auto_t *continues = tsr_need(json_object()), *without_data = tsr_need(json_object());
    json_auto_t *only_in_ceph = tsr_need(json_array());
    struct counts n = {
        .continues = continues, .without_data = without_data, .only_in_ceph = only_in_ceph};
    json_t *facts = tsr_need(json_object());
    int rv = backup_file_open(fs, path, &file, err);
    if (rv == 0 && (rv = backup_file_scan(fs, path, &file, count_record, &n)) != 0) {
        (void)err_set(err, rv, "the records of the backup cannot be read: %s", err_text(rv));
    }
    (void)json_set_bool(facts, "whole", rv == 0);
    if (json_is_object(file.header)) {
        add_head(facts, file.header);
    }
    if (rv == 0) {
        char digest[2 * sizeof(file.sha256) + 1];
        hex_encode(file.sha256, sizeof(file.sha256), digest);
        (void)json_set_str(facts, "digest", digest);
        (void)json_set_int(facts, "images", n.images);
        (void)json_set_int(facts, "image_bytes", n.image_bytes);
        (void)json_set_int(facts, "hosts", n.hosts);
        (void)json_set_int(facts, "users", n.users);
        (void)json_set_int(facts, "projects", n.projects);
        (void)json_set_int(facts, "history", n.history);
        (void)json_set_bool(facts, "drill", n.drill);
        (void)json_set_str(facts, "generation", n.generation[0] != '\0' ? n.generation : NULL);
        if (n.deleted_images > 0) {
            (void)json_set_int(facts, "deleted_images", n.deleted_images);
            (void)json_set_int(facts, "deleted_bytes", n.deleted_bytes);
        }
        if (json_object_size(continues) > 0) {
            json_object_set(facts, "continues", continues);
        }
        if (json_array_size(only_in_ceph) > 0) {
            json_object_set(facts, "only_in_ceph", only_in_ceph);
        }
    }
    json_decref(file.header);
    *out = facts;
    return rv;
}

int backup_facts_each_record(const char *path, backup_record_cb cb, void *arg, struct err *err)
{
    struct backup_file file;
    int rv = backup_file_open(fs_real(), path, &file, err);
    json_decref(file.header);
    file.header = NULL;
    if (rv != 0) {
        return rv;
    }
    rv = backup_file_scan(fs_real(), path, &file, cb, arg);
    return rv == 0 ? 0 : err_set(err, rv, "its records cannot be read: %s", err_text(rv));
}

static bool agree(const json_t *a, const json_t *b, const char *key)
{
    const json_t *x = json_object_get(a, key), *y = json_object_get(b, key);
    return x == y || json_equal(x, y);
}

/* A backup from beyond the fork has changes that the host which took over never had. */
static bool took_over(const json_t *later, const json_t *earlier)
{
    int64_t fork =
        json_int(json_obj(later, "continues"), json_str_or(earlier, "generation", ""), -1);
    return fork >= 0 && json_int(earlier, "index", 0) <= fork;
}

bool backup_facts_same_history(const json_t *a, const json_t *b)
{
    return agree(a, b, "cluster_id") && agree(a, b, "history") &&
           (agree(a, b, "generation") || took_over(a, b) || took_over(b, a));
}

struct source {
    struct fs *fs;
    struct fs_file *file;
    int64_t at, left;
};

static long read_source(void *arg, void *out, size_t size)
{
    struct source *s = arg;
    long n = fs_pread(s->fs, s->file, out, s->left < (int64_t)size ? (size_t)s->left : size, s->at);
    s->at += n > 0 ? n : 0;
    s->left -= n > 0 ? n : 0;
    return n;
}

static int write_copy(const char *to, json_t *header, struct source *source, int64_t *size_out)
{
    struct fs_file *file = NULL;
    int rv = fs_open(source->fs, to, FS_WRITE | FS_CREATE | FS_TRUNC, &file);
    if (rv != 0) {
        return rv;
    }
    rv = backup_file_write(source->fs, file, header, read_source, source, size_out);
    if (rv == 0) {
        rv = fs_sync(source->fs, file);
    }
    fs_close(source->fs, file);
    return rv;
}

int backup_facts_copy(struct fs *fs, const char *from, const char *to, json_t *members,
                      int64_t *size_out)
{
    struct backup_file old;
    struct err err = {0};
    int rv = backup_file_open(fs, from, &old, &err);
    json_auto_t *header = old.header;
    if (rv != 0) {
        return rv;
    }
    if (json_object_update(header, members) != 0) {
        return TSR_ENOMEM;
    }
    struct source source = {.fs = fs, .at = old.stream_offset, .left = old.stream_bytes};
    rv = fs_open(fs, from, FS_READ, &source.file);
    if (rv != 0) {
        return rv;
    }
    rv = write_copy(to, header, &source, size_out);
    fs_close(fs, source.file);
    return rv;
}
