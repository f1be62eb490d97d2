#include "agents/backup/backup_folder.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tessera/base/str.h"
#include "tessera/sys/fs.h"

static const char prefix[] = "tessera-", stale_prefix[] = "stale-", partial_prefix[] = "partial-";

static void add_prefix(char path[USER_FILE_ROOM], const char *word)
{
    char *name = strrchr(path, '/') + 1, old[64];
    (void)str_copy(old, sizeof(old), name);
    /* backup_folder_reserve left the room */
    (void)snprintf(name, USER_FILE_ROOM - (size_t)(name - path), "%s%s", word, old);
}

void backup_folder_stale_name(char path[USER_FILE_ROOM])
{
    add_prefix(path, stale_prefix);
}

void backup_folder_partial_name(char path[USER_FILE_ROOM])
{
    add_prefix(path, partial_prefix);
}

/* Makes the part of a backup that nobody else has made or makes. Other errors than the name's are
 * reported when it is opened. */
static bool reserve(const char *path)
{
    char part[USER_FILE_ROOM + 8], stale[USER_FILE_ROOM], partial[USER_FILE_ROOM];
    (void)snprintf(part, sizeof(part), "%s.part", path);
    (void)str_copy(stale, sizeof(stale), path);
    backup_folder_stale_name(stale);
    (void)str_copy(partial, sizeof(partial), path);
    backup_folder_partial_name(partial);
    int fd = open(part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return errno != EEXIST;
    }
    (void)close(fd);
    if (access(path, F_OK) == 0 || access(stale, F_OK) == 0 || access(partial, F_OK) == 0) {
        (void)unlink(part);
        return false;
    }
    return true;
}

static void name_for(const char *dir, time_t time_s, char path_out[USER_FILE_ROOM])
{
    char when[32];
    struct tm tm;
    (void)gmtime_r(&time_s, &tm);
    (void)strftime(when, sizeof(when), "%Y%m%dT%H%M%SZ", &tm);
    (void)snprintf(path_out, USER_FILE_ROOM, "%.*s/%s%s.backup", USER_FILE_ROOM - 64, dir, prefix,
                   when);
}

/* Hosts with the same crontab may begin in the same second. The others then wait for the next
 * one. */
void backup_folder_reserve(const char *dir, char path_out[USER_FILE_ROOM])
{
    name_for(dir, time(NULL), path_out);
    while (!reserve(path_out)) {
        (void)usleep(50000);
        name_for(dir, time(NULL), path_out);
    }
}

int backup_folder_redate(struct output *to, int64_t made_at_s)
{
    struct output dated = *to;
    char dir[USER_FILE_ROOM];
    (void)str_copy(dir, sizeof(dir), to->path);
    *strrchr(dir, '/') = '\0';
    do {
        name_for(dir, made_at_s++, dated.path);
    } while (!reserve(dated.path));
    (void)snprintf(dated.part, sizeof(dated.part), "%s.part", dated.path);
    int rv = fs_rename(fs_real(), to->part, dated.part);
    if (rv == 0) {
        *to = dated;
    } else {
        (void)unlink(dated.part);
    }
    return rv;
}

/* Whether @name is one of name_for, followed by @suffix. Other files are the operator's. */
static bool is_ours(const char *name, const char *suffix)
{
    static const char time_form[] = "00000000T000000Z";
    if (!str_starts(name, prefix)) {
        return false;
    }
    const char *at = name + strlen(prefix);
    for (const char *form = time_form; *form != '\0'; form++, at++) {
        if (*form == '0' ? !isdigit((unsigned char)*at) : *at != *form) {
            return false;
        }
    }
    return strcmp(at, suffix) == 0;
}

bool backup_folder_is_part(const char *name)
{
    const char *suffix = strrchr(name, '.');
    return suffix != NULL && strcmp(suffix, ".part") == 0;
}

bool backup_folder_is_backup(const char *name)
{
    const char *suffix = strrchr(name, '.');
    return suffix != NULL && suffix > name && strcmp(suffix, ".backup") == 0;
}

bool backup_folder_is_partial(const char *name)
{
    return str_starts(name, partial_prefix);
}

bool backup_folder_rotates(const char *name, bool partial_too)
{
    if (partial_too && backup_folder_is_partial(name)) {
        name += strlen(partial_prefix);
    } else if (str_starts(name, stale_prefix)) {
        name += strlen(stale_prefix);
    }
    return is_ours(name, ".backup");
}

const char *backup_folder_path(const char *dir, const char *name, char out[USER_FILE_ROOM])
{
    (void)snprintf(out, USER_FILE_ROOM, "%.*s/%.255s", USER_FILE_ROOM - 300, dir, name);
    return out;
}

static int remove_part(void *arg, const char *name, bool is_dir)
{
    char path[USER_FILE_ROOM];
    if (!is_dir && (is_ours(name, ".backup.part") || is_ours(name, ".backup.head.backup.part"))) {
        part_remove_dead(backup_folder_path(*(const char **)arg, name, path));
    }
    return 0;
}

void backup_folder_tidy(const char *dir)
{
    (void)fs_list(fs_real(), dir, remove_part, (void *)&dir);
}
