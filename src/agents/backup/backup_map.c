#include "agents/backup/backup_map.h"

#include <stdlib.h>

#include "tessera/base/need.h"

/* Neighbouring chunks mostly have the same sources, so the last few stay in memory. */
static int get_chunk(void *arg, uint32_t n, const void **data_out)
{
    struct backup_map *m = arg;
    struct backup_map_chunk *c = m->kept;
    for (struct backup_map_chunk *other = m->kept; other < m->kept + BACKUP_MAP_KEPT; other++) {
        if (other->used > 0 && other->n == n) {
            other->used = ++m->uses;
            *data_out = other->data;
            return 0;
        }
        c = other->used < c->used ? other : c;
    }
    c->data = c->data != NULL ? c->data : tsr_need(malloc(m->stored.chunk_bytes));
    int rv = backup_objects_read_chunk(m->dir, &m->stored, n, c->data, &m->err);
    c->n = n;
    c->used = rv == 0 ? ++m->uses : 0;
    *data_out = c->data;
    return rv;
}

static int explain(const struct backup_map *m, int status, struct err *err)
{
    if (status == 0) {
        return 0;
    }
    if (m->err.code != 0) {
        return err_set(err, m->err.code, "%s", m->err.msg);
    }
    return err_set(err, status, "the image's map cannot be used: %s",
                   status == TSR_ENOTSUP ? "a newer version has made it" : err_text(status));
}

int backup_map_open(struct backup_map *out, const struct backup_dir *dir,
                    const struct chunk_id *manifest, bool mapped, struct err *err)
{
    *out = (struct backup_map){.dir = dir};
    out->plain = mapped ? &out->map.plain : &out->stored;
    int rv = backup_objects_read_manifest(dir, manifest, &out->stored, err);
    if (rv != 0 || !mapped) {
        return rv;
    }
    const struct map_store store = {&out->stored, get_chunk, out};
    return explain(out, image_map_read(&store, &out->map), err);
}

int backup_map_read(struct backup_map *m, uint32_t n, void *out, struct err *err)
{
    const struct map_store store = {&m->stored, get_chunk, m};
    if (m->plain == &m->stored) {
        return backup_objects_read_chunk(m->dir, &m->stored, n, out, err);
    }
    return explain(m, image_map_assemble(&store, &m->map, n, out), err);
}

void backup_map_close(struct backup_map *m)
{
    manifest_free(&m->stored);
    image_map_free(&m->map);
    for (size_t i = 0; i < BACKUP_MAP_KEPT; i++) {
        free(m->kept[i].data);
    }
}
