/* Writes the store as a backup file (model/backup_file.h), without the outcomes of commands. It is
 * written from one read transaction, so it shows one moment, whatever happens meanwhile. */
#include "tessera/meta/backup.h"

#include <stdlib.h>
#include <string.h>

#include "meta/internal.h"
#include "tessera/model/backup_file.h"

/* --- writing -------------------------------------------------------------------------------- */

static int head_json(struct meta *m, const struct fsm_point *at, const json_t *header, json_t **out)
{
    struct meta_view *view = NULL;
    json_t *cluster = NULL, *head = json_object();
    int rv = head == NULL ? TSR_ENOMEM : meta_view_open(m, &view);
    if (rv == 0) {
        rv = meta_cluster_get(view, &cluster);
        meta_view_close(view);
    }
    if (rv == 0 &&
        (json_object_update(head, cluster) != 0 ||
         json_set_int(head, "index", (int64_t)at->index) != 0 ||
         (header != NULL && json_object_update(head, (json_t *)(uintptr_t)header) != 0))) {
        rv = TSR_ENOMEM;
    }
    json_decref(cluster);
    if (rv != 0) {
        json_decref(head);
        return rv;
    }
    *out = head;
    return 0;
}

static long read_export(void *arg, void *out, size_t size)
{
    return meta_export_read(arg, out, size);
}

int meta_backup_write(struct meta *m, const json_t *header, bool secrets, struct fs *fs,
                      struct fs_file *file, int64_t *size_out)
{
    struct fsm_export *e = NULL;
    struct fsm_point at;
    json_t *head = NULL;
    int rv = meta_export_open(&m->fsm, &e, &at);
    if (rv == 0) {
        meta_export_as_backup(e, secrets);
        rv = head_json(m, &at, header, &head);
    }
    rv = rv == 0 ? backup_file_write(fs, file, head, read_export, e, size_out) : rv;
    json_decref(head);
    meta_export_close(e);
    return rv;
}

/* --- reading -------------------------------------------------------------------------------- */

int meta_backup_open(struct fs *fs, const char *path, struct meta_backup *out, struct err *err)
{
    struct backup_file f;
    int rv = backup_file_open(fs, path, &f, err);
    if (rv != 0) {
        json_decref(f.header);
        f.header = NULL;
    }
    *out = (struct meta_backup){.header = f.header,
                                .point = point_of_stream(&f.point),
                                .stream_offset = f.stream_offset,
                                .stream_bytes = f.stream_bytes};
    memcpy(out->stream_sha256, f.stream_sha256, sizeof(out->stream_sha256));
    return rv;
}

void meta_backup_close(struct meta_backup *b)
{
    json_decref(b->header);
    b->header = NULL;
}

struct scan {
    meta_backup_cb cb;
    void *arg;
};

static bool name_database(void *arg, const struct backup_record *record)
{
    const struct scan *s = arg;
    struct meta_text text = {.text = record->text, .size = record->size};
    return s->cb(s->arg, meta_databases[record->db], record->kind, &text);
}

int meta_backup_scan(struct fs *fs, const char *path, const struct meta_backup *b,
                     meta_backup_cb cb, void *arg)
{
    struct backup_file f = {.stream_offset = b->stream_offset, .stream_bytes = b->stream_bytes};
    return backup_file_scan(fs, path, &f, name_database, &(struct scan){cb, arg});
}
