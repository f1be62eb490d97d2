/* Which images are in which backups: tessera backup images, and backup show --image. Neither needs
 * a cluster. */
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_kept.h"
#include "agents/backup/backup_order.h"
#include "agents/backup/backup_survey.h"
#include "cli/backup/commands.h"
#include "cli/image/short_id.h"
#include "cli/terminal/table.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/str.h"

struct contents {
    char file[USER_FILE_ROOM];
    char name[USER_FILE_ROOM]; /* of that file in its directory of backups */
    const char *only;          /* the id of the one image that is wanted, or NULL */
    bool with_data;            /* the file is in a directory with image data */
    json_t *images;            /* by id */
    json_t *projects;          /* their names by id; an external Keystone's are in no backup */
};

static void note_image(struct contents *c, const json_t *record)
{
    static const char *const copied[] = {"id", "name", "owner", "visibility", "status", "size"};
    json_t *image = tsr_need(json_object());
    for (size_t i = 0; i < array_len(copied); i++) {
        json_t *value = json_object_get(record, copied[i]);
        json_object_set(image, copied[i], value != NULL ? value : json_null());
    }
    char created[TIME_TEXT];
    time_format_seconds(json_int(record, "created_at", 0), created);
    json_set_str(image, "created_at", created);
    json_set_bool(image, "os_hidden", json_bool(record, "os_hidden", false));
    if (json_obj(record, "deleted") != NULL) {
        json_set_str(image, "status", "deleted");
    }
    json_set_str(image, "data",
                 c->with_data && json_str(record, "manifest") != NULL ? "present" : "none");
    json_object_set_new(c->images, json_str_or(record, "id", ""), image);
}

static bool note_record(void *arg, const struct backup_record *record)
{
    struct contents *c = arg;
    if (record->db == STREAM_DB_IMAGE) {
        json_auto_t *image = json_parse(record->text, record->size);
        if (c->only == NULL || str_ieq(json_str_or(image, "id", ""), c->only)) {
            note_image(c, image);
        }
    } else if (strcmp(record->kind, "project") == 0) {
        json_auto_t *project = json_parse(record->text, record->size);
        json_set_str(c->projects, json_str_or(project, "id", ""), json_str(project, "name"));
    }
    return true;
}

static int mark_lacking(struct contents *c, struct backup_survey *survey, struct err *err)
{
    json_auto_t *lacking = NULL;
    int rv = backup_survey_lacking(survey, c->name, &lacking, err);
    for (size_t i = 0; i < json_array_size(lacking); i++) {
        const char *id = json_str_or(json_array_get(lacking, i), "id", "");
        json_set_str(json_obj(c->images, id), "data", "lacking");
    }
    return rv;
}

static int find_newest(const struct backup_dir *dir, struct contents *c, struct err *err)
{
    json_auto_t *backups = NULL;
    int rv = backup_order_list(dir->path, &backups, err);
    if (rv != 0) {
        return rv;
    }
    if (json_array_size(backups) == 0) {
        return err_set(err, TSR_ENOENT, "it holds no backup");
    }
    (void)str_copy(c->name, sizeof(c->name), json_str(json_array_get(backups, 0), "file"));
    (void)backup_dir_path(dir, c->name, c->file);
    return 0;
}

/* If c->file is a directory, it becomes the newest backup in it. */
static int read_contents(struct contents *c, struct err *err)
{
    char parent[USER_FILE_ROOM];
    struct stat st;
    backup_dir_auto_t dir = {.lock = -1};
    bool is_dir = stat(c->file, &st) == 0 && S_ISDIR(st.st_mode);
    c->with_data = is_dir || backup_kept_find_dir(c->file, parent, c->name);
    if (!c->with_data) {
        return backup_facts_each_record(c->file, note_record, c, err);
    }
    int rv = backup_dir_open(&dir, is_dir ? c->file : parent, BACKUP_DIR_READ, err);
    if (rv != 0) {
        return rv;
    }
    if (is_dir && (rv = find_newest(&dir, c, err)) != 0) {
        return rv;
    }
    backup_survey_auto_t survey = {.dir = &dir};
    rv = backup_facts_each_record(c->file, note_record, c, err);
    return rv != 0 ? rv : mark_lacking(c, &survey, err);
}

static json_t *list_with_owners(const struct contents *c)
{
    json_t *list = tsr_need(json_array()), *image;
    const char *id;
    json_object_foreach(c->images, id, image)
    {
        json_set_str(image, "owner_name", json_str(c->projects, json_str_or(image, "owner", "")));
        json_array_append(list, image);
    }
    return list;
}

static bool has_hidden(const json_t *list)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (json_bool(json_array_get(list, i), "os_hidden", false)) {
            return true;
        }
    }
    return false;
}

/* A script may count the columns, or take the last one for DATA. So only a terminal gets the times,
 * and a blank in the status. */
static void print_images(const json_t *list)
{
    enum { OTHER_COLUMNS = 77 };
    const char *const titles[] = {
        "ID",    "NAME", "OWNER",  "VISIBILITY?\?", has_hidden(list) ? "STATUS" : "STATUS?",
        "SIZE?", "DATA", "CREATED"};
    bool terminal = table_screen_width() > 0;
    const char *mark = terminal ? ", hidden" : ",hidden";
    size_t length = short_id_length(list, OTHER_COLUMNS);
    struct table *t = table_new(titles, array_len(titles) - (terminal ? 0 : 1));
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *image = json_array_get(list, i);
        char size[32] = "-", status[48];
        (void)snprintf(status, sizeof(status), "%.32s%s", json_str_or(image, "status", "-"),
                       json_bool(image, "os_hidden", false) ? mark : "");
        if (json_int(image, "size", -1) >= 0) {
            format_bytes(json_int(image, "size", 0), size);
        }
        const char *cells[] = {short_id_end(image, length),
                               json_str_or(image, "name", "-"),
                               json_str_or(image, "owner_name", json_str_or(image, "owner", "-")),
                               json_str_or(image, "visibility", "-"),
                               status,
                               size,
                               json_str(image, "data"),
                               json_str(image, "created_at")};
        table_row(t, cells);
    }
    table_print(t);
}

int cmd_backup_images(struct cli *cli)
{
    char shown[USER_FILE_ROOM];
    struct err err = {0};
    json_auto_t *images = tsr_need(json_object()), *projects = tsr_need(json_object());
    struct contents c = {.images = images, .projects = projects};
    if (cli->argc != 1 || !str_copy(c.file, sizeof(c.file), cli->argv[0])) {
        return CLI_USAGE;
    }
    int rv = read_contents(&c, &err);
    (void)quote_log(c.file, shown, sizeof(shown));
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", shown, err.msg);
        return CLI_FAILED;
    }
    json_auto_t *list = list_with_owners(&c);
    if (cli->json) {
        json_auto_t *out = json_pack("{s:o?,s:O}", "file", json_string(c.file), "images", list);
        print_json(out);
        return CLI_OK;
    }
    if (!cli->quiet) {
        (void)printf("Images in %s:\n", shown);
    }
    print_images(list);
    return CLI_OK;
}

/* --- the backups of one image --------------------------------------------------------------- */

struct search {
    const char *path, *id;
    struct backup_survey *survey; /* NULL: the directory has no image data */
    json_t *holders, *unreadable;
};

static void search_backup(const struct search *s, const json_t *backup)
{
    struct err err = {0};
    json_auto_t *images = tsr_need(json_object()), *projects = tsr_need(json_object());
    struct contents c = {.only = s->id, .images = images, .projects = projects};
    c.with_data = s->survey != NULL && !json_bool(backup, "metadata_only", false);
    (void)str_copy(c.name, sizeof(c.name), json_str_or(backup, "file", ""));
    json_auto_t *file = tsr_need(json_sprintf("%s/%s", s->path, c.name));
    int rv = json_bool(backup, "whole", false)
                 ? backup_facts_each_record(json_string_value(file), note_record, &c, &err)
                 : err_set(&err, TSR_ECORRUPT, "%s", json_str_or(backup, "error", "unreadable"));
    if (rv == 0 && c.with_data && json_object_size(images) > 0) {
        rv = mark_lacking(&c, s->survey, &err);
    }
    json_auto_t *list = list_with_owners(&c);
    if (rv != 0) {
        json_array_append_new(s->unreadable,
                              json_pack("{s:s,s:s}", "file", c.name, "error", err.msg));
    } else if (json_array_size(list) > 0) {
        json_array_append_new(s->holders, json_pack("{s:s,s:s?,s:O}", "file", c.name, "made_at",
                                                    json_str(backup, "made_at"), "image",
                                                    json_array_get(list, 0)));
    }
}

static int search_directory(struct search s, struct err *err)
{
    backup_dir_auto_t dir = {.lock = -1};
    backup_survey_auto_t survey = {.dir = &dir};
    json_auto_t *backups = NULL;
    s.survey = backup_dir_is(s.path) ? &survey : NULL;
    int rv = s.survey != NULL ? backup_dir_open(&dir, s.path, BACKUP_DIR_READ, err) : 0;
    if (rv == 0) {
        rv = s.survey != NULL ? backup_kept_list_all(&dir, &backups, err)
                              : backup_order_list(s.path, &backups, err);
    }
    if (rv == 0 && json_array_size(backups) == 0) {
        return err_set(err, TSR_ENOENT, "it holds no backup");
    }
    for (size_t i = 0; rv == 0 && i < json_array_size(backups); i++) {
        search_backup(&s, json_array_get(backups, i));
    }
    return rv;
}

static void print_holders(const struct search *s)
{
    static const char *const titles[] = {"MADE AT", "NAME", "STATUS", "DATA", "FILE!"};
    if (json_array_size(s->holders) == 0) {
        (void)printf("No backup%s has image %s.\n",
                     json_array_size(s->unreadable) > 0 ? " that can be read" : "", s->id);
        return;
    }
    struct table *t = table_new(titles, array_len(titles));
    for (size_t i = 0; i < json_array_size(s->holders); i++) {
        const json_t *holder = json_array_get(s->holders, i), *image = json_obj(holder, "image");
        const char *cells[] = {json_str_or(holder, "made_at", "-"), json_str_or(image, "name", "-"),
                               json_str_or(image, "status", "-"), json_str(image, "data"),
                               json_str(holder, "file")};
        table_row(t, cells);
    }
    table_print(t);
}

int cmd_backup_show_image(struct cli *cli, const char *id)
{
    char shown[USER_FILE_ROOM];
    struct err err = {0};
    json_auto_t *holders = tsr_need(json_array()), *unreadable = tsr_need(json_array());
    struct search s = {
        .path = cli->argv[0], .id = id, .holders = holders, .unreadable = unreadable};
    if (!uuid_valid(id)) {
        (void)fputs("tessera: --image takes the whole ID of an image\n", stderr);
        return CLI_USAGE;
    }
    if (search_directory(s, &err) != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", quote_log(s.path, shown, sizeof(shown)),
                      err.msg);
        return CLI_FAILED;
    }
    if (cli->json) {
        json_auto_t *out = json_pack("{s:O,s:O}", "backups", holders, "unreadable", unreadable);
        print_json(out);
    } else {
        print_holders(&s);
    }
    (void)fflush(stdout);
    for (size_t i = 0; i < json_array_size(unreadable); i++) {
        const json_t *backup = json_array_get(unreadable, i);
        (void)fprintf(stderr, "tessera: %s may have the image, but cannot be read: %s\n",
                      quote_log(json_str_or(backup, "file", ""), shown, sizeof(shown)),
                      json_str_or(backup, "error", ""));
    }
    return json_array_size(unreadable) > 0 ? CLI_FAILED : CLI_OK;
}
