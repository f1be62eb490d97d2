/* The warnings about single disks and about volumes. */
#include <stdlib.h>
#include <string.h>

#include "cluster/disks/disks.h"
#include "cluster/text.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/quote.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"

enum { VOLUME_WARNINGS_MAX = 8, VOLUME_MESSAGE_MAX = 400 };

struct volume_warnings {
    json_t *list; /* as disks_set_volume_warnings last got them; NULL: none */
};

struct volume_warnings *volume_warnings_new(void)
{
    struct volume_warnings *warnings = tsr_need(calloc(1, sizeof(*warnings)));
    return warnings;
}

void volume_warnings_free(struct volume_warnings *warnings)
{
    json_decref(warnings->list);
    free(warnings);
}

static bool has_text(const json_t *object, const char *key, const char *text)
{
    return strcmp(json_str_or(object, key, ""), text) == 0;
}

static struct warning of_disk(const char *code, const char *host, const json_t *disk)
{
    const char *cause = json_str_or(disk, "cause", "");
    return (struct warning){.code = code,
                            .host = host,
                            .disk = json_str_or(disk, "path", "?"),
                            .detail = cause[0] != '\0' ? cause : NULL};
}

/* Gives the last warning a reason and a remedy of its own, and takes the reference to @remedy. */
static void advise(json_t *list, const char *reason, json_t *remedy)
{
    json_t *warning = json_array_get(list, json_array_size(list) - 1);
    (void)json_set_str(warning, "reason", reason);
    (void)json_object_set_new(warning, "remedy", remedy);
}

/* Returns whether the disk has an obstacle, which then explains its state and its lack of room. */
static bool warn_obstacle(json_t *list, const struct host *host, const json_t *disk)
{
    const char *name = host->name, *path = json_str_or(disk, "path", "?");
    size_t before = json_array_size(list);
    buf_auto_t quoted = {0};
    const char *word = quote_word(&quoted, path) == 0 ? quoted.data : "DIR";
    if (has_text(disk, "obstacle", "permission")) {
        warning_add(list, of_disk(WARNING_DISK_ERRORS, name, disk),
                    "host %s: disk %s has files with the wrong owner or permissions, such as "
                    "%s: their data is unavailable, because the service's user may not use them",
                    name, path, json_str_or(disk, "denied", "?"));
        advise(list, "permission",
               json_sprintf("On that host, make sure that the disk is mounted. Then run "
                            "`chown -R %s %s/` and `chmod -R u+rwX %s/` "
                            "as root. The host continues automatically.",
                            json_str_or(disk, "user", "tessera:"), word, word));
    } else if (has_text(disk, "obstacle", "swapped")) {
        warning_add(list, of_disk(WARNING_DISK_GONE, name, disk), "host %s: disk %s is refused: %s",
                    name, path, json_str_or(disk, "cause", ""));
        advise(list, "swapped",
               json_sprintf("Mount each disk in its own place. Or run `tessera disk add %s` on "
                            "that host, which then uses the disk where it is.",
                            word));
    } else if (has_text(disk, "obstacle", "open-files")) {
        warning_add(list, of_disk(WARNING_DISK_ERRORS, name, disk),
                    "host %s: disk %s could not be used within the last minute, because there "
                    "were too many open files",
                    name, path);
        advise(list, "open_files",
               json_string("Raise LimitNOFILE in the unit of tesserad, or the kernel's "
                           "fs.file-max, and restart the service. The disk is not at fault."));
    } else if (has_text(disk, "obstacle", "inodes")) {
        warning_add(list, of_disk(WARNING_DISK_NEARFULL, name, disk),
                    "host %s: disk %s is full, because it has no free inodes (df -i)", name, path);
        advise(list, "inodes",
               json_string("Delete other files on that file system, or add a disk."));
    } else if (has_text(disk, "obstacle", "quota")) {
        warning_add(list, of_disk(WARNING_DISK_NEARFULL, name, disk),
                    "host %s: disk %s is full, because a quota of its file system is exceeded",
                    name, path);
        advise(list, "quota",
               json_string("Raise the disk quota of the service's user or group, or add a disk."));
    }
    return json_array_size(list) > before;
}

bool disks_limited(const struct host *host)
{
    const json_t *disks = host->disks;
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const json_t *disk = json_array_get(disks, i);
        if (has_text(disk, "obstacle", "inodes") || has_text(disk, "obstacle", "quota")) {
            return true;
        }
    }
    return false;
}

static void warn_unusable(json_t *list, const char *host, const json_t *disk)
{
    const char *state = json_str_or(disk, "state", "?"), *cause = json_str_or(disk, "cause", "");
    bool gone = strcmp(state, "missing") == 0 || strcmp(state, "refused") == 0;
    warning_add(list, of_disk(gone ? WARNING_DISK_GONE : WARNING_DISK_ERRORS, host, disk),
                "host %s: disk %s is %s%s%s", host, json_str_or(disk, "path", "?"), state,
                cause[0] != '\0' ? ": " : "", cause);
}

static void warn_nearly_full(json_t *list, const char *host, const json_t *disk)
{
    long long available = json_int(disk, "free_bytes", -1),
              total = json_int(disk, "total_bytes", -1);
    if (available >= 0 && available < total / 10 && json_bool(disk, "takes_chunks", true)) {
        warning_add(list, of_disk(WARNING_DISK_NEARFULL, host, disk),
                    "host %s: disk %s has %lld of %lld MiB left", host,
                    json_str_or(disk, "path", "?"), available >> 20, total >> 20);
    }
}

bool disks_all_closed(const struct host *host)
{
    const json_t *disks = host->disks;
    bool usable = false;
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const json_t *disk = json_array_get(disks, i);
        if (json_bool(disk, "takes_chunks", true)) {
            return false;
        }
        usable = usable || json_bool(disk, "usable", true);
    }
    return usable;
}

bool disks_warn(json_t *list, const struct host *host)
{
    const json_t *disks = host->disks;
    const struct host_report *report = &host->report;
    const json_t *volumes = report->volume_warnings;
    const char *name = host->name;
    bool several = json_array_size(disks) > 1, unusable = false;
    if (host->state != HOST_UP) {
        return false;
    }
    /* If data_dir is read-only, a notice of the host names it. */
    bool named = !several && report->stopped;
    for (size_t i = 0; i < json_array_size(disks) && !named; i++) {
        const json_t *disk = json_array_get(disks, i);
        bool usable = json_bool(disk, "usable", true);
        unusable = unusable || !usable;
        if (!several && report->no_inodes && disks_limited(host)) {
            continue; /* DISK_FULL says that of data_dir */
        }
        if (!usable && has_text(disk, "obstacle", "open-files")) {
            warn_unusable(list, name, disk); /* that is no cause of a failure */
        }
        if (warn_obstacle(list, host, disk)) {
            continue;
        }
        if (!usable) {
            warn_unusable(list, name, disk);
        } else if (several) {
            warn_nearly_full(list, name, disk);
        }
    }
    for (size_t i = 0; i < json_array_size(volumes); i++) {
        const json_t *w = json_array_get(volumes, i);
        warning_add_detail(list,
                           (struct warning){.code = json_str_or(w, "code", WARNING_VOLUME_FAILED),
                                            .host = name,
                                            .detail = json_str_or(w, "message", "")});
    }
    return unusable;
}

static bool is_volume_code(const char *code)
{
    return strcmp(code, WARNING_VOLUME_API_DOWN) == 0 ||
           strcmp(code, WARNING_VOLUME_DELETED) == 0 || strcmp(code, WARNING_VOLUME_FAILED) == 0;
}

/* The message may quote the cloud's answer, and it ends up on terminals. */
static json_t *one_line(const char *message)
{
    char text[VOLUME_MESSAGE_MAX + 1];
    (void)str_copy(text, sizeof(text), message);
    text_end_whole(text);
    for (char *at = text; *at != '\0'; at++) {
        if ((unsigned char)*at < ' ') {
            *at = ' ';
        }
    }
    return json_string(text);
}

int disks_set_volume_warnings(struct cluster *c, const json_t *given, struct err *err)
{
    json_t *list = json_array();
    for (size_t i = 0; i < json_array_size(given); i++) {
        const json_t *w = json_array_get(given, i);
        const char *code = json_str_or(w, "code", ""), *message = json_str(w, "message");
        if (i == VOLUME_WARNINGS_MAX || !is_volume_code(code) || message == NULL) {
            json_decref(list);
            return err_set(err, TSR_EINVAL,
                           "there may be %d warnings, each with a message and the code "
                           "VOLUME_API_DOWN, VOLUME_DELETED or VOLUME_FAILED",
                           VOLUME_WARNINGS_MAX);
        }
        (void)json_array_append_new(
            list, json_pack("{s:s,s:o}", "code", code, "message", one_line(message)));
    }
    json_decref(c->volume_warnings->list);
    c->volume_warnings->list = list;
    return 0;
}

void disks_report_volumes(struct cluster *c, json_t *report)
{
    if (json_array_size(c->volume_warnings->list) > 0) {
        (void)json_object_set(report, "volume_warnings", c->volume_warnings->list);
    }
}
