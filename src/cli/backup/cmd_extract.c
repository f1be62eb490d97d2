/* tessera backup extract: writes one image of a backup as `tessera image export` would, without a
 * cluster. image.json comes last, so an export that has it is complete. After a salvage it still
 * has the image's checksums, so that no import takes the zeros for the image. */
#include <stdio.h>
#include <string.h>

#include "agents/backup/backup_objects.h"
#include "agents/backup/backup_kept.h"
#include "cli/backup/commands.h"
#include "cli/image/salvage_report.h"
#include "cli/image/export_folder.h"
#include "cli/image/images.h"
#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/backup_file.h"
#include "tessera/model/image_fields.h"
#include "tessera/model/image_form.h"
#include "tessera/model/image_status.h"

struct extraction {
    const struct cli *cli;
    const struct backup_dir *dir;
    const char *word;    /* an id or a name */
    const char *reading; /* the backup that is being searched */
    const char *file;    /* the one that has the record; NULL until its search has ended */
    json_t *record;
    bool has_data, by_id, salvages;
    bool passed_empty; /* a newer image of that name has no data */
    bool takes_empty;  /* no backup has data under that name, so a record without any counts */
    bool data_seen;    /* some image that fits the word has data */
    bool by_end;       /* no image has that name, so the word is the end of an id */
    struct chunk_id manifest;
    size_t fitting;    /* images of that name in @file that are not deleted */
    json_t *namesakes; /* id -> {owner, created, deleted, hidden, backup}, from its newest backup */
};

static int complain(const char *path, const struct err *err)
{
    (void)fprintf(stderr, "tessera: %s: %s\n", path, err->msg);
    return CLI_FAILED;
}

/* --- finding the image ---------------------------------------------------------------------- */

/* Without a cluster, nothing else tells the ids. */
static void print_namesakes(json_t *namesakes)
{
    const char *id;
    json_t *one;
    json_object_foreach(namesakes, id, one)
    {
        char_auto_t *owner = print_safe(json_str(one, "owner"));
        (void)fprintf(stderr, "  %s  created %s, owner %s, %s%s %s\n", id,
                      json_str_or(one, "created", "?"), owner,
                      json_bool(one, "hidden", false) ? "hidden, " : "",
                      json_bool(one, "deleted", false) ? "deleted in" : "in",
                      json_str_or(one, "backup", "?"));
    }
}

static bool fits_word(const struct extraction *x, const struct backup_image *image)
{
    size_t size = strlen(x->word), all = strlen(image->id);
    return x->by_end ? size < all && str_ieq(image->id + all - size, x->word)
                     : size > 0 && strcmp(image->name, x->word) == 0;
}

static int match_image(void *arg, const struct backup_image *image)
{
    struct extraction *x = arg;
    bool by_id = x->file == NULL && str_ieq(image->id, x->word);
    if (x->by_id || !(by_id || fits_word(x, image))) {
        return 0;
    }
    json_auto_t *record = json_parse(image->text, image->text_size);
    if (record == NULL) {
        return 0;
    }
    bool deleted = json_obj(record, "deleted") != NULL;
    bool hidden = json_bool(record, "os_hidden", false);
    if (json_obj(x->namesakes, image->id) == NULL) {
        char created[TIME_TEXT];
        time_format_seconds(json_int(record, "created_at", 0), created);
        (void)json_object_set_new(
            x->namesakes, image->id,
            json_pack("{s:s?,s:s,s:b,s:b,s:s}", "owner", json_str(record, "owner"), "created",
                      created, "deleted", deleted, "hidden", hidden, "backup", x->reading));
    }
    /* A name means no image that its owner had deleted or hidden by then. Nor does it mean one that
     * a later backup has hidden, because a rollback may have withdrawn it. */
    hidden = hidden || json_bool(json_obj(x->namesakes, image->id), "hidden", false);
    x->data_seen = x->data_seen || image->has_data;
    bool by_name = !by_id && !x->by_end;
    if (x->file != NULL || ((deleted || hidden) && by_name)) {
        return 0;
    }
    if (by_name && !image->has_data && !x->takes_empty) {
        x->passed_empty = true;
        return 0;
    }
    json_decref(x->record);
    x->record = json_incref(record);
    x->has_data = image->has_data;
    x->manifest = image->manifest;
    x->by_id = by_id;
    x->fitting++;
    return 0;
}

static bool has_foreign_namesake(const struct extraction *x)
{
    const char *id;
    json_t *one;
    json_object_foreach(x->namesakes, id, one)
    {
        if (strcmp(id, json_str_or(x->record, "id", "")) != 0 &&
            strcmp(json_str_or(one, "owner", ""), json_str_or(x->record, "owner", "")) != 0) {
            return true;
        }
    }
    return false;
}

static int check_unambiguous(const struct extraction *x, struct err *err)
{
    if (x->by_id) {
        return 0;
    }
    if (x->by_end && json_object_size(x->namesakes) > 1) {
        return err_set(err, TSR_ECONFLICT, "several ids end like this: use the whole id");
    }
    if (x->fitting > 1) {
        return err_set(err, TSR_ECONFLICT, "%zu images in %.100s have this name: use the id",
                       x->fitting, x->file);
    }
    return has_foreign_namesake(x)
               ? err_set(err, TSR_ECONFLICT,
                         "images of several projects have or had this name: use the id")
               : 0;
}

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

/* Takes it from the newest backup that has it, or from @only. The wanted image is usually gone, so
 * the newest one of that name may be another project's. For a name, the older backups are therefore
 * searched too. */
static int search_backups(struct extraction *x, const json_t *backups, const char *only,
                          struct err *err)
{
    for (size_t i = 0; i < json_array_size(backups) && !x->by_id; i++) {
        const char *file = json_str_or(json_array_get(backups, i), "file", "");
        if (only != NULL && strcmp(only, base_name(file)) != 0) {
            continue;
        }
        x->reading = file;
        int rv = backup_dir_each_image(x->dir, file, match_image, x, err);
        if (rv != 0 && x->file == NULL) { /* a damaged older backup is no reason to refuse */
            return err_wrap(err, rv, "no intact backup has the image");
        }
        if (x->file == NULL && x->record != NULL) {
            x->file = file;
        }
    }
    if (x->reading == NULL) {
        return err_set(err, TSR_ENOENT, "it holds no backup%s%.100s", only != NULL ? " named " : "",
                       only != NULL ? only : "");
    }
    if (x->record == NULL && json_object_size(x->namesakes) > 0) {
        return err_set(err, TSR_ENOENT,
                       "only deleted or hidden images have this name%s: use the id",
                       x->passed_empty ? " and data" : "");
    }
    if (x->record == NULL) {
        return err_set(err, TSR_ENOENT, "no backup%s has an image with this id or name",
                       only != NULL ? " of that name" : "");
    }
    return check_unambiguous(x, err);
}

/* On a narrow terminal, `backup images` shows only the ends of the ids. */
static int find_image(struct extraction *x, const json_t *backups, const char *only,
                      struct err *err)
{
    int rv = search_backups(x, backups, only, err);
    if (rv != 0 && x->passed_empty && !x->data_seen) {
        x->takes_empty = true;
        return search_backups(x, backups, only, err);
    }
    x->by_end = rv != 0 && json_object_size(x->namesakes) == 0 && images_may_be_id_part(x->word);
    return x->by_end ? search_backups(x, backups, only, err) : rv;
}

/* --- image.json ----------------------------------------------------------------------------- */

static void format_time_of(json_t *member, const char *key)
{
    char text[TIME_TEXT];
    time_format_seconds(json_int(member, key, 0), text);
    (void)json_set_str(member, key, text);
}

static bool add_member(void *arg, const struct backup_record *record)
{
    json_t *image = arg;
    json_auto_t *member =
        record->db == STREAM_DB_MEMBER ? json_parse(record->text, record->size) : NULL;
    if (member != NULL &&
        json_equal(json_object_get(member, "image_id"), json_object_get(image, "id"))) {
        format_time_of(member, "created_at");
        format_time_of(member, "updated_at");
        (void)json_array_append(json_arr(image, "members"), member);
    }
    return true;
}

static int add_members(const struct extraction *x, json_t *image, struct err *err)
{
    char path[USER_FILE_ROOM];
    struct backup_file file;
    if (strcmp(json_str_or(image, "visibility", ""), "shared") != 0) {
        return 0;
    }
    (void)json_object_set_new(image, "members", tsr_need(json_array()));
    int rv = backup_file_open(fs_real(), backup_dir_path(x->dir, x->file, path), &file, err);
    if (rv == 0 && (rv = backup_file_scan(fs_real(), path, &file, add_member, image)) != 0) {
        (void)err_set(err, rv, "the image's members cannot be read: %s", err_text(rv));
    }
    json_decref(file.header);
    return rv;
}

/* The record in the form of the Image API. Staged data becomes that of an active image. */
static json_t *shown_of(const json_t *record)
{
    const json_t *staged = json_obj(record, "staged");
    json_t *image = tsr_need(json_object());
    (void)json_object_update(image, json_obj(record, "props"));
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        if ((f->flags & FIELD_STORED) != 0) {
            const json_t *from = json_object_get(staged, f->name) != NULL ? staged : record;
            (void)json_object_set_new(image, f->name, image_field_shown(f, from));
        }
    }
    (void)json_object_set(image, "replicas_wanted", json_object_get(record, "replicas_wanted"));
    if (staged != NULL) {
        (void)json_set_str(image, "status", "active");
    }
    return image;
}

/* --- the data ------------------------------------------------------------------------------- */

static int read_manifest(const void *arg, struct manifest *out, struct err *err)
{
    const struct extraction *x = arg;
    return backup_objects_read_manifest(x->dir, &x->manifest, out, err);
}

static int read_chunk(const void *arg, const struct manifest *m, uint32_t n, void *out,
                      struct err *err)
{
    const struct extraction *x = arg;
    return backup_objects_read_chunk(x->dir, m, n, out, err);
}

static int write_data(const struct extraction *x, struct extract *data, const char *out)
{
    char path[USER_FILE_ROOM];
    struct output to;
    struct err err = {0};
    (void)snprintf(path, sizeof(path), "%.4000s/data", out);
    int fd = output_find(&to, path) ? output_open(&to, 0600) : -1;
    if (fd < 0) {
        return CLI_FAILED;
    }
    const struct extract_files files = {read_manifest, read_chunk, x,
                                        image_form_is_mapped(x->record)};
    bool good =
        extract_open_files(data, &files, &err) == 0 && extract_write(data, &to, fd, &err) == 0;
    if (!good) {
        (void)complain(x->dir->path, &err);
    }
    if (!x->salvages && data->lost_bytes > 0) {
        (void)fputs("tessera: --salvage writes the parts of the image that can be read\n", stderr);
    }
    return output_close(&to, fd, good) ? CLI_OK : CLI_FAILED;
}

/* A record that is only queued can be imported as such, but one that was getting data would pass
 * for the image. */
static int check_data(const struct extraction *x)
{
    const char *id = json_str_or(x->record, "id", "");
    if (x->has_data) {
        if (x->passed_empty) {
            (void)fprintf(
                stderr,
                "tessera: note that another image of this name has no data, and was skipped\n");
        }
        return CLI_OK;
    }
    bool queued = image_status_in(x->record, IMAGE_QUEUED);
    (void)fprintf(stderr,
                  "tessera: %simage %s was %s when %s was made, so that has no data of it\n",
                  queued ? "warning: " : "", id, json_str_or(x->record, "status", "?"), x->file);
    return queued ? CLI_OK : CLI_FAILED;
}

static int write_export(void *arg, const char *out)
{
    const struct extraction *x = arg;
    struct err err = {0};
    json_auto_t *image = shown_of(x->record);
    if (add_members(x, image, &err) != 0) {
        return complain(x->dir->path, &err);
    }
    struct extract data
        __attribute__((cleanup(extract_close))) = {.image = image, .salvages = x->salvages};
    int rv = x->has_data ? write_data(x, &data, out) : CLI_OK;
    if (rv != CLI_OK || (rv = export_folder_write_record(out, image)) != CLI_OK) {
        return rv;
    }
    const char *id = json_str_or(image, "id", "");
    if (x->cli->json) {
        json_auto_t *result = json_pack("{s:s,s:s,s:b,s:s?}", "id", id, "backup", x->file,
                                        "has_data", x->has_data, "owner", json_str(image, "owner"));
        if (x->salvages) {
            salvage_report_add(&data, result);
        }
        print_json(result);
    } else if (!x->cli->quiet) {
        (void)printf("%s: image %s from %s%s\n", out, id, x->file,
                     x->has_data ? "" : ", where it has no data");
        print_fact("Owner", json_str(image, "owner"));
    }
    return salvage_report_print(&data);
}

int cmd_backup_extract(struct cli *cli)
{
    const char *only = cli_option(cli, "--backup");
    bool salvages = cli_flag(cli, "--salvage");
    struct err err = {0};
    backup_dir_auto_t dir = {.lock = -1};
    json_auto_t *backups = NULL;
    if (cli->argc != 3) {
        return CLI_USAGE;
    }
    if (only != NULL) {
        only = base_name(only);
    }
    if (user_file_is_standard(cli->argv[2])) {
        (void)fputs("tessera: an export is a directory, so it cannot go to standard output\n",
                    stderr);
        return CLI_USAGE;
    }
    json_auto_t *namesakes = tsr_need(json_object());
    struct extraction x = {.cli = cli,
                           .dir = &dir,
                           .word = cli->argv[1],
                           .salvages = salvages,
                           .namesakes = namesakes};
    bool found = backup_dir_open(&dir, cli->argv[0], BACKUP_DIR_READ, &err) == 0 &&
                 backup_kept_list_own(&dir, &backups, &err) == 0 &&
                 find_image(&x, backups, only, &err) == 0;
    int rv = found ? check_data(&x) : complain(cli->argv[0], &err);
    if (rv == CLI_OK) {
        rv = export_folder_fill(cli->argv[2], write_export, &x);
    }
    if (!found) {
        print_namesakes(namesakes);
    }
    json_decref(x.record);
    return rv;
}
