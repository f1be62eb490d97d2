/* Only the folders for programs and libraries count, and never a whole prefix: /usr/local and
 * /opt/NAME also have settings in `etc`, and data in `var`. */
#include "sys/confinement/program_files.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/process.h"

#define LOADER_CACHE "/etc/ld.so.cache"
enum { SCRIPT_MAX = 64 << 10, LOADER_CACHE_MAX = 16 << 20, PROGRAMS_MAX = 16 };

struct search {
    void (*cb)(void *arg, const char *path);
    void *arg;
    const char *name;             /* of the program that is run */
    char *programs[PROGRAMS_MAX]; /* that one, and those that it leads to */
    size_t count;
};

static void report_in(const struct search *s, const char *dir, const char *name)
{
    char path[PATH_MAX];
    if (snprintf(path, sizeof(path), "%s/%s", dir, name) < (int)sizeof(path)) {
        s->cb(s->arg, path);
    }
}

static void report_prefix(const struct search *s, const char *prefix)
{
    static const char *const folders[] = {"bin", "sbin", "libexec", "lib", "lib64"};
    for (size_t i = 0; i < array_len(folders); i++) {
        report_in(s, prefix, folders[i]);
    }
}

/* ld.so.conf can add libraries anywhere. Each format of the loader's cache has their paths as
 * strings. */
static void report_registered_libraries(const struct search *s)
{
    char_auto_t *cache = NULL;
    size_t size = 0;
    s->cb(s->arg, LOADER_CACHE);
    if (fs_read_file(fs_real(), LOADER_CACHE, LOADER_CACHE_MAX, &cache, &size) != 0) {
        return;
    }
    for (const char *at = cache; at < cache + size; at += strlen(at) + 1) {
        bool reported = str_starts(at, "/lib/") || str_starts(at, "/lib64/") ||
                        str_starts(at, "/usr/lib/") || str_starts(at, "/usr/lib64/");
        if (at[0] == '/' && !reported && strstr(at, ".so") != NULL) {
            s->cb(s->arg, at);
        }
    }
}

/* A program outside a `bin` may lie among a user's other files. Only those that look like its own
 * libraries or like another version of it count. */
static void report_neighbours(const struct search *s, const char *dir)
{
    DIR *list = opendir(dir);
    if (list == NULL) {
        return;
    }
    for (const struct dirent *e = readdir(list); e != NULL; e = readdir(list)) {
        char path[PATH_MAX + NAME_MAX + 2];
        (void)snprintf(path, sizeof(path), "%s/%s", dir, e->d_name);
        bool is_library = str_starts(e->d_name, "lib") && strstr(e->d_name, ".so") != NULL;
        bool is_program = strstr(e->d_name, s->name) != NULL && process_is_program(path);
        if (is_library || is_program || strcmp(e->d_name, "lib") == 0) {
            s->cb(s->arg, path);
        }
    }
    (void)closedir(list);
}

static void report_installation(const struct search *s, const char *program)
{
    char dir[PATH_MAX];
    s->cb(s->arg, program);
    (void)str_copy(dir, sizeof(dir), program);
    *strrchr(dir, '/') = '\0';
    char *last = strrchr(dir, '/');
    if (last != NULL && (strcmp(last, "/bin") == 0 || strcmp(last, "/sbin") == 0 ||
                         strcmp(last, "/libexec") == 0)) {
        *last = '\0';
        report_prefix(s, dir);
    } else {
        report_neighbours(s, dir);
    }
}

static void add_program(struct search *s, const char *path)
{
    for (size_t i = 0; i < s->count; i++) {
        if (strcmp(s->programs[i], path) == 0) {
            return;
        }
    }
    if (s->count < PROGRAMS_MAX && path[0] == '/' && process_is_program(path)) {
        s->programs[s->count++] = tsr_need(strdup(path));
    }
}

/* @path begins with a slash, and follows something like $(dirname "$0") in the @script. */
static void add_beside(struct search *s, const char *script, const char *path)
{
    char joined[PATH_MAX];
    int dir = (int)(strrchr(script, '/') - script);
    if (snprintf(joined, sizeof(joined), "%.*s%s", dir, script, path) < (int)sizeof(joined)) {
        char_auto_t *real = realpath(joined, NULL);
        add_program(s, real != NULL ? real : "");
    }
}

/* A wrapper script needs its interpreter, and the real program, which it names by a path. */
static void add_wrapped(struct search *s, const char *program)
{
    static const char separators[] = " \t\n\"'`;()=";
    char_auto_t *script = NULL;
    size_t size = 0;
    if (fs_read_file(fs_real(), program, SCRIPT_MAX, &script, &size) != 0 ||
        !str_starts(script, "#!")) {
        return;
    }
    char *rest = NULL, *interpreter = strtok_r(script + strlen("#!"), separators, &rest);
    for (char *word = interpreter; word != NULL; word = strtok_r(NULL, separators, &rest)) {
        const char *last = strrchr(word, '/');
        if (word == interpreter) {
            add_program(s, word);
        } else if (last != NULL && strstr(last, s->name) != NULL) {
            add_program(s, word);
            add_beside(s, program, strchr(word, '/'));
        }
    }
}

void program_files_each(const char *program, void (*cb)(void *arg, const char *path), void *arg)
{
    struct search s = {.cb = cb, .arg = arg, .name = strrchr(program, '/') + 1};
    report_prefix(&s, "");
    report_prefix(&s, "/usr");
    report_prefix(&s, "/usr/local");
    cb(arg, "/nix/store"); /* there, each library has a prefix of its own */
    report_registered_libraries(&s);
    add_program(&s, program);
    for (size_t i = 0; i < s.count; i++) {
        char_auto_t *target = realpath(s.programs[i], NULL);
        report_installation(&s, s.programs[i]);
        add_wrapped(&s, s.programs[i]);
        add_program(&s, target != NULL ? target : "");
    }
    for (size_t i = 0; i < s.count; i++) {
        free(s.programs[i]);
    }
}
