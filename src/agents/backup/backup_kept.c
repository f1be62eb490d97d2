#include "agents/backup/backup_kept.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "agents/backup/backup_facts.h"
#include "agents/backup/backup_folder.h"
#include "agents/backup/backup_order.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"

/* --- searching the directory ---------------------------------------------------------------- */

struct search {
    const struct backup_dir *dir;
    json_t *folders;    /* that were found so far, each with a slash at its end; the first is "" */
    const char *folder; /* the one that is being listed */
    json_t *found;
};

static bool is_data_folder(const char *file)
{
    static const char *const names[] = {"chunks", "manifests", "tmp", "damaged", "lost+found"};
    for (size_t i = 0; i < array_len(names); i++) {
        if (strcmp(file, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Takes @facts. @error is NULL if the backup is whole. */
static void add_found(struct search *s, const char *file, json_t *facts, const char *error)
{
    const char *slash = strrchr(file, '/');
    json_set_bool(facts, "whole", error == NULL);
    json_set_bool(facts, "kept", true);
    json_set_bool(facts, "partial", backup_folder_is_partial(slash != NULL ? slash + 1 : file));
    json_set_str(facts, "error", error);
    if (json_object_set_new(facts, "file", json_string_nocheck(file)) != 0 ||
        json_array_append_new(s->found, facts) != 0) {
        tsr_out_of_memory();
    }
}

static void examine_file(struct search *s, const char *file, const char *path)
{
    struct stat st;
    struct err err = {0};
    json_auto_t *facts = NULL;
    /* Opening a pipe would block, and a link may lead nowhere. */
    if (stat(path, &st) == 0 ? !S_ISREG(st.st_mode) : errno == ENOENT || errno == ELOOP) {
        return;
    }
    int rv = backup_facts(fs_real(), path, &facts, &err);
    bool lacks_header = rv == TSR_EINVAL;
    if (!lacks_header || backup_folder_is_backup(file)) {
        add_found(s, file, json_incref(facts), rv != 0 ? err.msg : NULL);
    }
}

static int examine_entry(void *arg, const char *name, bool is_dir)
{
    struct search *s = arg;
    char path[USER_FILE_ROOM];
    buf_auto_t file = {0};
    if (buf_printf(&file, "%s%s", s->folder, name) != 0) {
        return TSR_ENOMEM;
    }
    if (strlen(s->dir->path) + file.size + 3 > sizeof(path)) {
        return TSR_ETOOBIG;
    }
    (void)backup_dir_path(s->dir, file.data, path);
    if (!is_dir) {
        bool in_order = s->folder[0] == '\0' && backup_folder_is_backup(name);
        /* Where locks are mandatory, as on SMB, our own lock would block the read. */
        if (!in_order && !backup_folder_is_part(name) && strcmp(file.data, "lock") != 0) {
            examine_file(s, file.data, path);
        }
        return 0;
    }
    if (is_data_folder(file.data) || backup_dir_is(path)) {
        return 0;
    }
    bool added = buf_append_str(&file, "/") == 0 &&
                 json_array_append_new(s->folders, json_string_nocheck(file.data)) == 0;
    return added ? 0 : TSR_ENOMEM;
}

static void search_folders(struct search *s)
{
    char path[USER_FILE_ROOM];
    for (size_t i = 0; i < json_array_size(s->folders); i++) {
        s->folder = json_string_value(json_array_get(s->folders, i));
        int rv = fs_list(fs_real(), backup_dir_path(s->dir, s->folder, path), examine_entry, s);
        if (rv != 0) {
            struct err err = {0};
            (void)err_set(&err, rv, "the folder cannot be searched for backups: %s", err_text(rv));
            add_found(s, i == 0 ? "." : s->folder, tsr_need(json_object()), err.msg);
        }
    }
}

int backup_kept_list_all(const struct backup_dir *dir, json_t **out, struct err *err)
{
    json_auto_t *backups = NULL, *found = tsr_need(json_array());
    json_auto_t *folders = tsr_need(json_pack("[s]", ""));
    int rv = backup_order_list(dir->path, &backups, err);
    if (rv != 0) {
        return rv;
    }
    search_folders(&(struct search){.dir = dir, .folders = folders, .found = found});
    backup_order_sort(found);
    for (size_t i = 0; i < json_array_size(found); i++) {
        json_set_bool(json_array_get(found, i), "ends_branch", false);
    }
    if (json_array_extend(backups, found) != 0) {
        tsr_out_of_memory();
    }
    *out = json_incref(backups);
    return 0;
}

/* --- backups in subfolders ------------------------------------------------------------------ */

/* A subfolder may also be the target of other backups. Only a backup that was written into a
 * directory names those that it follows. */
static bool was_made_in(const struct backup_dir *dir, const json_t *facts)
{
    bool same_cluster = dir->cluster_id[0] == '\0' ||
                        strcmp(json_str_or(facts, "cluster_id", ""), dir->cluster_id) == 0;
    return same_cluster && json_arr(facts, "follows") != NULL &&
           !json_bool(facts, "metadata_only", false);
}

int backup_kept_list_own(const struct backup_dir *dir, json_t **out, struct err *err)
{
    int rv = backup_kept_list_all(dir, out, err);
    for (size_t n = rv == 0 ? json_array_size(*out) : 0; n > 0; n--) {
        const json_t *backup = json_array_get(*out, n - 1);
        if (strchr(json_str(backup, "file"), '/') != NULL && json_bool(backup, "whole", false) &&
            !was_made_in(dir, backup)) {
            (void)json_array_remove(*out, n - 1);
        }
    }
    return rv;
}

static bool has_data_of(const char *folder, const char *file)
{
    struct err err = {0};
    backup_dir_auto_t dir = {.lock = -1};
    json_auto_t *facts = NULL;
    return backup_facts(fs_real(), file, &facts, &err) == 0 &&
           backup_dir_open(&dir, folder, BACKUP_DIR_READ, &err) == 0 && was_made_in(&dir, facts);
}

bool backup_kept_find_dir(const char *file, char dir_out[USER_FILE_ROOM],
                          char name_out[USER_FILE_ROOM])
{
    struct stat st;
    if (backup_dir_holds(file, dir_out)) {
        const char *slash = strrchr(file, '/');
        return str_copy(name_out, USER_FILE_ROOM, slash != NULL ? slash + 1 : file);
    }
    if (user_file_is_standard(file) || stat(file, &st) != 0 || !S_ISREG(st.st_mode)) {
        return false;
    }
    char_auto_t *real = realpath(file, NULL);
    if (real == NULL || !str_copy(dir_out, USER_FILE_ROOM, real)) {
        return false;
    }
    for (char *slash = strrchr(dir_out, '/'); slash > dir_out; slash = strrchr(dir_out, '/')) {
        *slash = '\0';
        if (backup_dir_is(dir_out)) {
            return has_data_of(dir_out, real) &&
                   str_copy(name_out, USER_FILE_ROOM, real + strlen(dir_out) + 1);
        }
    }
    return false;
}
