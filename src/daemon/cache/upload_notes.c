#include "daemon/cache/upload_notes.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/forming/form.h"
#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

static const char file_name[] = "uploads.json";

struct writing {
    struct work work;
    struct cache_role *role;
    json_t *notes;
    int status;
};

static void save(struct cache_role *r);

static void write_run(struct work *work)
{
    struct writing *w = container_of(work, struct writing, work);
    w->status = host_files_write_json(fs_real(), w->role->d->cfg.data_dir, file_name, w->notes);
}

static void write_done(struct work *work)
{
    struct writing *w = container_of(work, struct writing, work);
    struct cache_role *r = w->role;
    if (w->status != 0 && json_object_size(w->notes) > 0) {
        log_warn("cache", "%s: %s; if this cache is killed, its uploads will have to expire",
                 file_name, err_text(w->status));
    }
    r->uploads.writing = false;
    if (!json_equal(w->notes, r->uploads.notes)) {
        save(r);
    }
    json_decref(w->notes);
    free(w);
}

static void save(struct cache_role *r)
{
    if (r->uploads.writing) {
        return;
    }
    struct writing *w = tsr_need(malloc(sizeof(*w)));
    *w = (struct writing){.work = {.loop = r->loop, .run = write_run, .done = write_done},
                          .role = r,
                          .notes = tsr_need(json_deep_copy(r->uploads.notes))};
    r->uploads.writing = true;
    pool_submit(r->identity_pool, &w->work);
}

static void set(struct cache_role *r, const char *grant, const char *image)
{
    if (json_set_str(r->uploads.notes, grant, image) != 0) {
        tsr_out_of_memory();
    }
}

void upload_notes_load(struct cache_role *r,
                       void (*each)(struct cache_role *r, const char *grant, const char *image))
{
    json_t *stored = host_files_read_json(fs_real(), r->cfg->data_dir, file_name);
    r->uploads.notes = tsr_need(json_object());
    for (void *at = json_object_iter(stored); at != NULL; at = json_object_iter_next(stored, at)) {
        uint8_t secret[UPLOAD_GRANT_BYTES];
        const char *grant = json_object_iter_key(at), *image = json_str_or(stored, grant, "");
        if (hex_decode(grant, strlen(grant), secret, sizeof(secret)) == 0 && uuid_valid(image)) {
            set(r, grant, image);
            each(r, grant, image);
        }
    }
    json_decref(stored);
}

void upload_notes_add(struct cache_role *r, const char *grant, const char *image)
{
    set(r, grant, image);
    save(r);
}

void upload_notes_remove(struct cache_role *r, const char *grant)
{
    if (json_object_del(r->uploads.notes, grant) == 0) {
        save(r);
    }
}
