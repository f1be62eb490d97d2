/* The name of a backup does not decide: later runs may have added what a partial one lacked, and a
 * complete one may have lost files since. */
#include "cli/backup/restore_choice.h"

#include <stdio.h>
#include <string.h>

#include "cli/backup/backup_objects.h"
#include "cli/backup/fill_send.h"
#include "tessera/base/map.h"
#include "tessera/base/str.h"

struct survey {
    const struct backup_dir *dir;
    const json_t *status;
    struct map whole; /* manifests; most backups have the same ones */
    int64_t lacking;  /* images of the present backup */
};

static int check_image(void *arg, const struct backup_image *image)
{
    struct survey *s = arg;
    struct manifest m = {0};
    struct err err = {0};
    const struct chunk_id *id = &image->manifest;
    if (!image->has_data || map_get(&s->whole, id->bytes, sizeof(id->bytes)) != NULL) {
        return 0;
    }
    if (backup_objects_read_manifest(s->dir, id, &m, &err) == 0 &&
        fill_send_check_names(s->dir, &m, &err) == 0) {
        (void)map_put(&s->whole, id->bytes, sizeof(id->bytes), s);
    } else {
        s->lacking++;
    }
    manifest_free(&m);
    return 0;
}

static void warn_unreadable(const struct backup_dir *dir, const char *file, const char *why)
{
    char path[USER_FILE_ROOM];
    (void)fprintf(stderr, "tessera: warning: %s cannot be used: %s\n",
                  backup_dir_path(dir, file, path), why);
}

bool restore_choice_began(const json_t *status, const json_t *facts)
{
    const json_t *generation = json_obj(status, "generation");
    return strcmp(json_str_or(generation, "cause", ""), "restore") == 0 &&
           json_int(generation, "index", 0) == json_int(facts, "index", -1) &&
           strcmp(json_str_or(generation, "parent", ""), json_str_or(facts, "generation", "")) == 0;
}

static const char *choose(struct survey *s, const json_t *backups)
{
    const char *newest = NULL;
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const char *file = json_str(json_array_get(backups, i), "file");
        char path[USER_FILE_ROOM], images[COUNT_TEXT];
        struct err err = {0};
        s->lacking = 0;
        if (!json_bool(json_array_get(backups, i), "whole", false)) {
            continue;
        }
        if (restore_choice_began(s->status, json_array_get(backups, i))) {
            return file;
        }
        if (backup_dir_each_image(s->dir, file, check_image, s, &err) != 0) {
            warn_unreadable(s->dir, file, err.msg);
            continue;
        }
        if (s->lacking == 0 && newest != NULL) {
            (void)fprintf(stderr,
                          "tessera: warning: an older backup is used, so later changes are left "
                          "out. To restore a newer one with the data that it has, name its file\n");
        }
        if (s->lacking == 0) {
            return file;
        }
        (void)fprintf(stderr, "tessera: warning: %s lacks data of %s\n",
                      backup_dir_path(s->dir, file, path), str_count(images, s->lacking, "image"));
        newest = newest != NULL ? newest : file;
    }
    if (newest != NULL) {
        (void)fputs("tessera: warning: no backup is complete, so the newest one is used\n", stderr);
    }
    return newest;
}

bool restore_choice_find(const struct backup_dir *dir, const json_t *status,
                         char path_out[USER_FILE_ROOM])
{
    struct err err = {0};
    struct survey s = {.dir = dir, .status = status};
    json_auto_t *backups = NULL;
    if (backup_dir_list(dir, &backups, &err) != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", dir->path, err.msg);
        return false;
    }
    for (size_t i = 0; i < json_array_size(backups); i++) {
        const json_t *backup = json_array_get(backups, i);
        if (!json_bool(backup, "whole", false)) {
            warn_unreadable(dir, json_str(backup, "file"), json_str_or(backup, "error", "?"));
        }
    }
    map_init(&s.whole);
    const char *file = choose(&s, backups);
    map_free(&s.whole);
    if (file == NULL) {
        (void)fprintf(stderr, "tessera: %s has no backup that can be restored\n", dir->path);
        return false;
    }
    (void)backup_dir_path(dir, file, path_out);
    return true;
}
