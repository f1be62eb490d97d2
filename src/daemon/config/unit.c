#include "daemon/config/unit.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"
#include "tessera/sys/mounts.h"

/* The places that ProtectHome, PrivateTmp and ProtectSystem cover (systemd.exec(5)). */
static const char *const homes[] = {"/home", "/root", "/run/user", NULL};
static const char *const temporary[] = {"/tmp", "/var/tmp", NULL};
static const char *const read_only[] = {"/usr", "/boot", "/efi", "/etc", NULL};

const char *setting_path(const struct config *cfg, const struct config_setting *s)
{
    static const char *const endings[] = {"_file", "_dir", "_hook", "_socket"};
    const char *ending = strrchr(s->name, '_');
    for (size_t i = 0; s->type == CONFIG_STRING && ending != NULL && i < array_len(endings); i++) {
        if (strcmp(ending, endings[i]) == 0) {
            const char *path = *(char *const *)(const void *)((const char *)cfg + s->offset);
            return path[0] != '\0' ? path : NULL;
        }
    }
    return NULL;
}

/* Follows the links in the part of @path that exists, and drops the rest. */
static void resolve(const char *path, char out[PATH_MAX])
{
    char part[PATH_MAX];
    (void)str_copy(part, sizeof(part), path);
    while (realpath(part, out) == NULL) {
        char *slash = strrchr(part, '/');
        if (slash == NULL) {
            (void)str_copy(out, PATH_MAX, "/");
            return;
        }
        *slash = '\0';
    }
}

static bool touches(const char *path, const char *const *places)
{
    char real[PATH_MAX];
    resolve(path, real);
    for (; *places != NULL; places++) {
        if (mounts_below(path, *places) || mounts_below(real, *places)) {
            return true;
        }
    }
    return false;
}

static bool any_setting_touches(const struct config *cfg, const char *const *places)
{
    for (size_t i = 0; i < cfg->disks.count; i++) {
        if (touches(cfg->disks.items[i], places)) {
            return true;
        }
    }
    size_t count;
    const struct config_setting *table = config_settings(&count);
    for (size_t i = 0; i < count; i++) {
        const char *path = setting_path(cfg, &table[i]);
        if (path != NULL && touches(path, places)) {
            return true;
        }
    }
    return false;
}

/* Quotes @path as systemd.syntax(7) demands. */
static void print_path(const char *key, const char *prefix, const char *path)
{
    if (path[0] != '/') {
        return;
    }
    (void)printf("%s=\"%s", key, prefix);
    for (const char *c = path; *c != '\0'; c++) {
        (void)printf("%s%c", *c == '%' ? "%" : *c == '"' || *c == '\\' ? "\\" : "", *c);
    }
    (void)puts("\"");
}

static void allow_writing(const char *dir)
{
    if (touches(dir, read_only)) {
        print_path("ReadWritePaths", "-", dir); /* "-": the daemon reports a missing directory */
    }
}

static void allow_making(const char *file)
{
    char copy[PATH_MAX];
    (void)str_copy(copy, sizeof(copy), file);
    allow_writing(dirname(copy));
}

void unit_print_drop_in(const struct config *cfg)
{
    (void)puts("# What the settings of tesserad need. `systemctl daemon-reload` renews this file.\n"
               "[Unit]");
    print_path("RequiresMountsFor", "", cfg->data_dir);
    (void)puts("[Service]");
    allow_writing(cfg->data_dir);
    /* Disks are not required, because the host serves without them. The list in data_dir is not
     * read: the service writes it, and must not be able to open its own sandbox. */
    for (size_t i = 0; i < cfg->disks.count; i++) {
        allow_writing(cfg->disks.items[i]);
    }
    allow_making(cfg->log_file);
    allow_making(cfg->admin_socket);
    if (any_setting_touches(cfg, homes)) {
        (void)puts("ProtectHome=no");
    }
    if (any_setting_touches(cfg, temporary)) {
        (void)puts("PrivateTmp=no");
    }
    if (cfg->virtual_ip.count > 0) {
        (void)puts("AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW\n"
                   "CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW\n"
                   "RestrictAddressFamilies=AF_PACKET");
    }
}

bool unit_discards(const char *path)
{
    char real[PATH_MAX];
    resolve(path, real);
    const char *option = mounts_sandbox(real);
    return option != NULL && strcmp(option, "PrivateTmp") == 0;
}
