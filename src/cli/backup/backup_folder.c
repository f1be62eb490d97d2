#include "cli/backup/backup_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cli/backup/backup_facts.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

static const char prefix[] = "tessera-", stale_prefix[] = "stale-", partial_prefix[] = "partial-";

/* --- names ---------------------------------------------------------------------------------- */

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

/* Hosts with the same crontab may begin in the same second. The others then wait for the next
 * one. */
void backup_folder_reserve(const char *dir, char path_out[USER_FILE_ROOM])
{
    for (;;) {
        char when[32];
        struct tm tm;
        time_t now = time(NULL);
        (void)gmtime_r(&now, &tm);
        (void)strftime(when, sizeof(when), "%Y%m%dT%H%M%SZ", &tm);
        (void)snprintf(path_out, USER_FILE_ROOM, "%.*s/%s%s.backup", USER_FILE_ROOM - 64, dir,
                       prefix, when);
        if (reserve(path_out)) {
            return;
        }
        (void)usleep(50000);
    }
}

/* Whether the command may have given a file this name. Other files are the operator's. */
static bool is_ours(const char *name, const char *suffix)
{
    size_t size = strlen(name), end = strlen(suffix);
    return str_starts(name + (str_starts(name, stale_prefix) ? strlen(stale_prefix) : 0), prefix) &&
           size > end && strcmp(name + size - end, suffix) == 0;
}

static const char *path_in(const char *dir, const char *name, char out[USER_FILE_ROOM])
{
    (void)snprintf(out, USER_FILE_ROOM, "%.*s/%.255s", USER_FILE_ROOM - 300, dir, name);
    return out;
}

static int remove_part(void *arg, const char *name, bool is_dir)
{
    char path[USER_FILE_ROOM];
    if (!is_dir && is_ours(name, ".backup.part")) {
        part_remove_dead(path_in(*(const char **)arg, name, path));
    }
    return 0;
}

void backup_folder_tidy(const char *dir)
{
    (void)fs_list(fs_real(), dir, remove_part, (void *)&dir);
}

/* --- pruning -------------------------------------------------------------------------------- */

struct found {
    char name[256];
    int64_t index;
    bool stale;
};

struct survey {
    const char *dir;
    json_t *facts; /* of the new backup */
    struct found made, *older;
    size_t count;
    backup_has_data_fn has_data;
    void *arg;
};

/* The index of the log orders backups, whatever the clocks showed. Two of one index have the same
 * content, and their names only keep two commands from deleting each other's. */
static int newest_first(const void *left, const void *right)
{
    const struct found *a = left, *b = right;
    return a->index != b->index ? (a->index > b->index ? -1 : 1) : strcmp(b->name, a->name);
}

static struct found found_of(const char *name, const json_t *facts)
{
    struct found f = {.index = json_int(facts, "index", 0),
                      .stale = json_bool(facts, "stale", false)};
    (void)str_copy(f.name, sizeof(f.name), name);
    return f;
}

static int note_backup(void *arg, const char *name, bool is_dir)
{
    struct survey *s = arg;
    char path[USER_FILE_ROOM];
    struct stat st;
    struct err err = {0};
    json_auto_t *facts = NULL;
    bool partial = s->has_data != NULL && str_starts(name, partial_prefix);
    if (is_dir || !is_ours(name + (partial ? strlen(partial_prefix) : 0), ".backup") ||
        strcmp(name, s->made.name) == 0 || lstat(path_in(s->dir, name, path), &st) != 0 ||
        !S_ISREG(st.st_mode)) {
        return 0;
    }
    int rv = backup_facts(fs_real(), path, &facts, &err);
    struct found f = found_of(name, facts);
    if (rv != 0 && rv != TSR_ENOENT) { /* another host's command may have deleted it just now */
        (void)fprintf(stderr, "tessera: warning: %s is kept, and does not count: %s\n", path,
                      err.msg);
    } else if (rv == 0 && backup_facts_same_history(facts, s->facts) &&
               newest_first(&s->made, &f) < 0) {
        struct found *older = tsr_need(realloc(s->older, (s->count + 1) * sizeof(*older)));
        s->older = older;
        s->older[s->count++] = f;
    }
    return 0;
}

static bool delete_oldest(struct survey *s, size_t keep)
{
    char path[USER_FILE_ROOM];
    size_t kept = 1;
    bool done = true;
    if (s->count > 0) {
        qsort(s->older, s->count, sizeof(*s->older), newest_first);
    }
    for (size_t i = 0; i < s->count; i++) {
        if (kept < keep) {
            const struct found *f = &s->older[i];
            kept += !f->stale && !str_starts(f->name, partial_prefix) &&
                    (s->has_data == NULL || s->has_data(s->arg, f->name));
        } else if (unlink(path_in(s->dir, s->older[i].name, path)) != 0 && errno != ENOENT) {
            (void)fprintf(stderr, "tessera: %s cannot be deleted: %s\n", path, strerror(errno));
            done = false;
        }
    }
    return done;
}

bool backup_folder_prune(const char *dir, const char *made, size_t keep,
                         backup_has_data_fn has_data, void *arg)
{
    struct survey s = {.dir = dir, .has_data = has_data, .arg = arg};
    struct err err = {0};
    int rv = backup_facts(fs_real(), made, &s.facts, &err);
    s.made = found_of(strrchr(made, '/') + 1, s.facts);
    if (rv == 0 && !s.made.stale) {
        rv = fs_sync_dir(fs_real(), dir); /* the new name must be durable before an old one goes */
        if (rv == 0 || rv == TSR_EINVAL) {
            rv = fs_list(fs_real(), dir, note_backup, &s);
        }
    }
    /* ENOENT: a command that made a newer backup has deleted this one, and the older ones. */
    bool done = rv == 0 ? delete_oldest(&s, keep) : rv == TSR_ENOENT;
    if (rv != 0 && !done) {
        (void)fprintf(stderr, "tessera: no old backup in %s was deleted: %s\n", dir,
                      err.msg[0] != '\0' ? err.msg : err_text(rv));
    }
    free(s.older);
    json_decref(s.facts);
    return done;
}
