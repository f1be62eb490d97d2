#include "agents/backup/backup_survey.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agents/backup/backup_kept.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/observer.h"
#include "tessera/sys/fs.h"

/* --- what is lacking ------------------------------------------------------------------------ */

void backup_survey_free(struct backup_survey *s)
{
    const void *key;
    void *verdict;
    size_t at = 0, size;
    while (map_next(&s->manifests, &at, &key, &size, &verdict)) {
        free(verdict);
    }
    map_free(&s->manifests);
    id_set_clear(&s->found);
}

static int check_chunk(struct backup_survey *s, const struct chunk_id *id, struct err *err)
{
    char name[BACKUP_OBJECT_NAME];
    if (id_set_has(s->good, id) || id_set_has(&s->found, id)) {
        return 0;
    }
    bool bad = (s->bad != NULL && map_get(s->bad, id, sizeof(*id)) != NULL) ||
               backup_objects_is_unreadable(s->dir, BACKUP_CHUNK, id);
    int64_t size = bad ? TSR_ECORRUPT : backup_objects_size(s->dir, BACKUP_CHUNK, id);
    if (size > 0) {
        (void)id_set_add(&s->found, id); /* without memory it looks again */
        return 0;
    }
    return err_set(err, (int)size, "%s %s", backup_objects_name(BACKUP_CHUNK, id, name),
                   size == TSR_ENOENT ? "is missing" : "is damaged or cannot be read");
}

/* Returns why the data is not all there, or "". */
static const char *verdict_of(struct backup_survey *s, const struct chunk_id *id)
{
    struct manifest m = {0};
    struct err err = {0};
    char *verdict = map_get(&s->manifests, id, sizeof(*id));
    if (verdict != NULL) {
        return verdict;
    }
    int rv = backup_objects_read_manifest(s->dir, id, &m, &err);
    for (uint32_t n = 0; rv == 0 && n < m.count; n++) {
        if (!chunk_id_is_zero(&m.chunks[n])) {
            rv = check_chunk(s, &m.chunks[n], &err);
        }
    }
    manifest_free(&m);
    verdict = tsr_need(strdup(err.msg));
    if (map_put(&s->manifests, id, sizeof(*id), verdict) != 0) {
        tsr_out_of_memory();
    }
    return verdict;
}

struct lack {
    struct backup_survey *survey;
    json_t *images;
};

static int note_lacking(void *arg, const struct backup_image *image)
{
    struct lack *l = arg;
    const char *why = image->has_data ? verdict_of(l->survey, &image->manifest) : "";
    if (why[0] != '\0' &&
        json_array_append_new(l->images, json_pack("{s:s,s:s,s:s}", "id", image->id, "name",
                                                   image->name, "error", why)) != 0) {
        tsr_out_of_memory();
    }
    return 0;
}

int backup_survey_lacking(struct backup_survey *s, const char *file, json_t **lacking_out,
                          struct err *err)
{
    json_auto_t *images = tsr_need(json_array());
    struct lack l = {.survey = s, .images = images};
    int rv = backup_dir_each_image(s->dir, file, note_lacking, &l, err);
    if (rv == 0) {
        *lacking_out = json_incref(images);
    }
    return rv;
}

bool backup_survey_is_complete(struct backup_survey *s, const char *file)
{
    struct err err = {0};
    json_auto_t *lacking = NULL;
    return backup_survey_lacking(s, file, &lacking, &err) == 0 && json_array_size(lacking) == 0;
}

bool backup_survey_judge(struct backup_survey *s, json_t *backup)
{
    struct err err = {0};
    json_auto_t *lacking = NULL;
    if (json_bool(backup, "whole", false) &&
        backup_survey_lacking(s, json_str_or(backup, "file", ""), &lacking, &err) != 0) {
        (void)json_set_bool(backup, "whole", false);
        (void)json_set_str(backup, "error", err.msg);
    }
    bool complete = lacking != NULL && json_array_size(lacking) == 0;
    (void)json_set_bool(backup, "complete", complete);
    (void)json_object_set(backup, "lacking", lacking != NULL ? lacking : json_null());
    return complete;
}

void backup_survey_tell(const char *file, const json_t *lacking)
{
    enum { SHOWN = 10 };
    char name[200], why[2 * ERR_MSG_SIZE];
    size_t count = json_array_size(lacking);
    for (size_t i = 0; i < count && i < SHOWN; i++) {
        const json_t *image = json_array_get(lacking, i);
        observer_problem("%s lacks data of image %s \"%s\": %s", file, json_str_or(image, "id", ""),
                         quote_log(json_str_or(image, "name", ""), name, sizeof(name)),
                         quote_log(json_str_or(image, "error", ""), why, sizeof(why)));
    }
    if (count > SHOWN) {
        observer_problem("%s lacks data of %zu more; `-o json` lists all", file, count - SHOWN);
    }
}

/* --- what no backup needs ------------------------------------------------------------------- */

struct collection {
    const struct backup_dir *dir;
    struct map manifests;
    struct id_set chunks;
    const char *file; /* that is being read */
    bool partial, kept;
    int64_t freed;
    struct err *err;
};

/* Without its manifest, nothing says which chunks an image needs, and another site may still have
 * that manifest. But a partial backup may never have had it, and neither may one that was put into
 * a subfolder. */
static bool may_lack_manifest(const struct collection *c, const struct chunk_id *id)
{
    return c->partial || (c->kept && !backup_objects_is_set_aside(c->dir, BACKUP_MANIFEST, id));
}

static int mark_image(void *arg, const struct backup_image *image)
{
    struct collection *c = arg;
    struct manifest m = {0};
    const struct chunk_id *id = &image->manifest;
    if (!image->has_data || map_get(&c->manifests, id, sizeof(*id)) != NULL) {
        return 0;
    }
    int rv = backup_objects_read_manifest(c->dir, id, &m, c->err);
    if (rv != 0) {
        return rv == TSR_ENOENT && may_lack_manifest(c, id) ? 0 : err_wrap(c->err, rv, c->file);
    }
    for (uint32_t n = 0; n < m.count; n++) {
        if (id_set_add(&c->chunks, &m.chunks[n]) != 0) {
            tsr_out_of_memory();
        }
    }
    manifest_free(&m);
    rv = map_put(&c->manifests, id, sizeof(*id), c);
    return rv == 0 ? 0 : err_set(c->err, rv, "%s", err_text(rv));
}

static int mark_all(struct collection *c)
{
    json_auto_t *backups = NULL;
    int rv = backup_kept_list_all(c->dir, &backups, c->err);
    for (size_t i = 0; rv == 0 && i < json_array_size(backups); i++) {
        const json_t *backup = json_array_get(backups, i);
        c->file = json_str_or(backup, "file", "");
        c->partial = json_bool(backup, "partial", false);
        c->kept = json_bool(backup, "kept", false);
        rv = json_bool(backup, "whole", false)
                 ? backup_dir_each_image(c->dir, c->file, mark_image, c, c->err)
                 : err_set(c->err, TSR_ECORRUPT, "%s: %s", c->file,
                           json_str_or(backup, "error", ""));
    }
    return rv;
}

static int remove_unmarked(void *arg, enum backup_kind kind, const struct chunk_id *id)
{
    struct collection *c = arg;
    if (interrupt_came()) {
        return TSR_ECANCELED;
    }
    bool needed = kind == BACKUP_MANIFEST ? map_get(&c->manifests, id, sizeof(*id)) != NULL
                                          : id_set_has(&c->chunks, id);
    if (needed) {
        return 0;
    }
    int64_t size = backup_objects_size(c->dir, kind, id);
    int rv = backup_objects_remove(c->dir, kind, id);
    c->freed += rv == 0 && size > 0 ? size : 0;
    return rv == TSR_ENOENT ? 0 : rv;
}

static int sweep(struct collection *c)
{
    /* A deleted backup must not come back after a power cut, without its data. */
    int rv = fs_sync_dir(fs_real(), c->dir->path);
    if (rv == TSR_EINVAL) {
        rv = 0;
    }
    for (unsigned n = 0; rv == 0 && n < 2 * BACKUP_FOLDERS; n++) {
        rv = backup_objects_each(c->dir, n < BACKUP_FOLDERS ? BACKUP_MANIFEST : BACKUP_CHUNK,
                                 n % BACKUP_FOLDERS, remove_unmarked, c);
    }
    return rv == 0 ? 0
                   : err_set(c->err, rv, "data that no backup needs cannot be deleted: %s",
                             rv == TSR_ECANCELED ? "the command was interrupted" : err_text(rv));
}

int backup_survey_collect(const struct backup_dir *dir, int64_t *freed, struct err *err)
{
    struct collection c = {.dir = dir, .err = err};
    int rv = mark_all(&c) != 0 ? TSR_EAGAIN : backup_dir_check_lock(dir, err);
    if (rv == 0 && freed != NULL) {
        rv = sweep(&c);
        *freed += c.freed;
    }
    map_free(&c.manifests);
    id_set_clear(&c.chunks);
    return rv;
}
