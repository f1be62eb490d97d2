#include "tessera/sys/mounts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/base/err.h"
#include "tessera/base/str.h"

/* Blanks and backslashes in names are written as three octal digits, like \040. */
static bool octal(const char *p, char *out)
{
    if (p[0] < '0' || p[0] > '3' || p[1] < '0' || p[1] > '7' || p[2] < '0' || p[2] > '7') {
        return false;
    }
    *out = (char)((p[0] - '0') * 64 + (p[1] - '0') * 8 + (p[2] - '0'));
    return *out != '\0';
}

static bool take_word(const char *p, char *out, size_t size)
{
    size_t n = 0;
    while (*p != ' ' && *p != '\0' && *p != '\n') {
        if (n + 1 == size) {
            return false;
        }
        if (*p == '\\' && octal(p + 1, &out[n])) {
            p += 4;
        } else {
            out[n] = *p++;
        }
        n++;
    }
    out[n] = '\0';
    return n > 0;
}

/* Each subvolume of btrfs has a device number of its own in stat(2), but not in this table. The
 * source of a ZFS dataset is "pool/name". The result is an FNV-1a hash of what they share. */
static uint64_t pool_of(const struct mount *m, const char *type_and_source)
{
    const char *name = m->device;
    uint64_t hash = 0xcbf29ce484222325;
    if (strncmp(type_and_source, "zfs ", 4) == 0) {
        name = type_and_source + 4;
    } else if (strcmp(m->type, "btrfs") != 0) {
        return 0;
    }
    for (size_t i = 0, size = strcspn(name, "/ \n"); i < size; i++) {
        hash = (hash ^ (uint8_t)name[i]) * 0x100000001b3;
    }
    return hash;
}

/* "36 35 98:0 /root /mount/point options [more ...] - type source options" */
bool mounts_parse(const char *line, struct mount *out)
{
    const char *words[5] = {line}, *type = strstr(line, " - ");
    for (int i = 1; i < 5; i++) {
        const char *blank = strchr(words[i - 1], ' ');
        if (blank == NULL) {
            return false;
        }
        words[i] = blank + 1;
    }
    bool valid = type != NULL && words[4] < type && words[4][0] == '/' &&
                 take_word(words[2], out->device, sizeof(out->device)) &&
                 take_word(words[3], out->root, sizeof(out->root)) &&
                 take_word(words[4], out->path, sizeof(out->path)) &&
                 take_word(type + 3, out->type, sizeof(out->type));
    out->pool = valid ? pool_of(out, type + 3) : 0;
    return valid;
}

bool mounts_below(const char *path, const char *mount)
{
    size_t size = strlen(mount);
    if (strcmp(mount, "/") == 0) {
        return path[0] == '/';
    }
    return strncmp(path, mount, size) == 0 && (path[size] == '/' || path[size] == '\0');
}

/* Whether the directory at @m would be the same without this mount, because @below is there. */
static bool over_itself(const struct mount *m, const struct mount *below)
{
    size_t root = strcmp(below->root, "/") == 0 ? 0 : strlen(below->root);
    size_t path = strcmp(below->path, "/") == 0 ? 0 : strlen(below->path);
    return strcmp(m->device, below->device) == 0 && strncmp(m->root, below->root, root) == 0 &&
           strcmp(m->root + root, m->path + path) == 0;
}

int mounts_find(const char *path, struct mount *out)
{
    FILE *f = fopen("/proc/self/mountinfo", "re");
    struct mount one;
    char *line = NULL;
    size_t capacity = 0;
    int rv = TSR_ENOENT;
    while (f != NULL && getline(&line, &capacity, f) > 0) {
        /* Takes the longest mount point. Of several mounts at one place, the last one hides the
         * others. */
        if (mounts_parse(line, &one) && mounts_below(path, one.path) &&
            (rv != 0 || (strlen(one.path) >= strlen(out->path) && !over_itself(&one, out)))) {
            *out = one;
            rv = 0;
        }
    }
    free(line);
    if (f != NULL) {
        (void)fclose(f);
    }
    return rv;
}

const char *mounts_sandbox(const char *path)
{
    struct mount m;
    const char *service = getenv("SYSTEMD_EXEC_PID");
    if (service == NULL || strtol(service, NULL, 10) != getpid() || mounts_find(path, &m) != 0) {
        return NULL;
    }
    if (strstr(m.root, "/systemd-private-") != NULL) {
        return "PrivateTmp";
    }
    return strstr(m.root, "/inaccessible/dir") != NULL ? "ProtectHome" : NULL;
}
