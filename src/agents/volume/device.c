#include "agents/volume/device.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/disk_owner.h"
#include "tessera/sys/mounts.h"
#include "tessera/sys/process.h"

enum { TOOL_MS = 300000, SIZE_WAIT_MS = 30000, BUSY_WAIT_MS = 5000, PAUSE_MS = 250 };
enum { BLKID_NOTHING = 2, BLKID_AMBIGUOUS = 8 };

/* cron and `su` leave out the directories of the administrator's tools. */
static void widen_path(void)
{
    static const char tools[] = "/usr/sbin:/usr/bin:/sbin:/bin";
    const char *path = getenv("PATH");
    buf_auto_t wider = {0};
    path = path != NULL && path[0] != '\0' ? path : "/usr/local/sbin";
    if (strstr(path, tools) == NULL && buf_printf(&wider, "%s:%s", path, tools) == 0) {
        (void)setenv("PATH", wider.data, 1);
    }
}

static struct process_options tool(const char *const *argv, struct buf *output)
{
    widen_path();
    return (struct process_options){.argv = argv,
                                    .dir = "/",
                                    .output = output,
                                    .trusted = true,
                                    .network = true,
                                    .timeout_ms = TOOL_MS};
}

int device_tool(const char *const *argv, const char *input, struct buf *output, struct err *err)
{
    struct process_options options = tool(argv, output);
    options.input = input;
    return process_run(&options, err);
}

int device_tools_check(struct err *err)
{
    static const char *const tools[] = {"mkfs.xfs", "blkid", "mount"};
    for (size_t i = 0; i < array_len(tools); i++) {
        int rv = device_tool((const char *[]){tools[i], "-V", NULL}, NULL, NULL, err);
        if (rv != 0) {
            return err_wrap(err, rv, "volumes need the packages xfsprogs and util-linux");
        }
    }
    return 0;
}

/* --- devices -------------------------------------------------------------------------------- */

/* Reads from the device itself and not from its cache, which another host's writes outdate. */
static int check_readable(const char *device, struct err *err)
{
    char block[4096];
    int fd = open(device, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return err_set(err, errno == ENOENT ? TSR_ENOENT : TSR_EIO, "%s cannot be opened: %s",
                       device, strerror(errno));
    }
    bool readable = ioctl(fd, BLKFLSBUF, 0) == 0 && read(fd, block, sizeof(block)) > 0;
    (void)close(fd);
    return readable ? 0 : err_set(err, TSR_EIO, "%s is not a readable block device", device);
}

static void take_field(const struct buf *output, const char *key, char out[64])
{
    const char *at = output->size > 0 ? strstr(output->data, key) : NULL;
    if (at != NULL) {
        at += strlen(key);
        size_t size = strcspn(at, "\n");
        (void)str_copy(out, size < 64 ? size + 1 : 64, at);
    }
}

int device_probe(const char *device, struct device_content *out, struct err *err)
{
    const char *argv[] = {"blkid", "-p", "-o", "export", device, NULL};
    buf_auto_t output = {0};
    struct process_options options = tool(argv, &output);
    int code = 0;
    options.code_out = &code;
    /* blkid has the same exit code for an empty device and for one that it cannot read. */
    int rv = check_readable(device, err);
    if (rv == 0) {
        rv = process_run(&options, err);
        if (rv == TSR_ENOENT) {
            rv = err_set(err, TSR_EIO, "blkid is not installed");
        }
    }
    *out = (struct device_content){.empty = code == BLKID_NOTHING, .type = "unknown"};
    take_field(&output, "\nPTTYPE=", out->type);
    take_field(&output, "\nTYPE=", out->type);
    take_field(&output, "\nUUID=", out->uuid);
    take_field(&output, "\nLABEL=", out->label);
    return code == BLKID_NOTHING || code == BLKID_AMBIGUOUS ? 0 : rv;
}

bool device_holds(const struct device_content *content, const char *volume_id)
{
    return strcmp(content->type, "xfs") == 0 && str_ieq(content->uuid, volume_id);
}

int device_await_size(const char *device, int64_t gib, struct err *err)
{
    int fd = open(device, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) {
        return err_set(err, TSR_EIO, "%s cannot be opened: %s", device, strerror(errno));
    }
    int64_t has = lseek(fd, 0, SEEK_END) / (1 << GIB_SHIFT);
    for (int ms = 0; has < gib && ms < SIZE_WAIT_MS; ms += PAUSE_MS) {
        (void)usleep(PAUSE_MS * 1000);
        has = lseek(fd, 0, SEEK_END) / (1 << GIB_SHIFT);
    }
    (void)close(fd);
    return has >= gib ? 0
                      : err_set(err, TSR_EIO, "it has %lld GiB, but the kernel shows %lld for %s",
                                (long long)gib, (long long)has, device);
}

/* The mkfs.xfs of a killed run may take a moment to end. */
static bool await_unused(const char *device)
{
    for (int ms = 0; ms < BUSY_WAIT_MS; ms += PAUSE_MS) {
        int fd = open(device, O_RDONLY | O_EXCL | O_CLOEXEC);
        if (fd >= 0) {
            (void)close(fd);
            return true;
        }
        (void)usleep(PAUSE_MS * 1000);
    }
    return false;
}

int device_format(const char *device, const char *volume_id, struct err *err)
{
    struct device_content content;
    char uuid[64];
    if (!await_unused(device)) {
        return err_set(err, TSR_EBUSY,
                       "%s is in use, so it is not formatted yet; if multipathd has taken it, set "
                       "multipath = yes",
                       device);
    }
    int rv = device_probe(device, &content, err);
    if (rv != 0) {
        return rv;
    }
    if (!content.empty && !device_holds(&content, volume_id)) {
        return err_set(err, TSR_EEXIST, "%s is not empty (%s), so it is not formatted", device,
                       content.type);
    }
    (void)snprintf(uuid, sizeof(uuid), "uuid=%.36s", volume_id);
    /* -K: a new volume has nothing to discard, and some arrays take minutes for that. */
    const char *argv[] = {"mkfs.xfs", content.empty ? "-qK" : "-qKf", "-m", uuid, device, NULL};
    return device_tool(argv, NULL, NULL, err);
}

/* --- mounts --------------------------------------------------------------------------------- */

bool device_is_mounted(const char *dir)
{
    struct mount found;
    return mounts_find(dir, &found) == 0 && strcmp(found.path, dir) == 0;
}

bool device_is_working(const char *dir)
{
    struct stat st;
    return stat(dir, &st) == 0;
}

struct device_space device_space(const char *dir)
{
    struct statvfs st;
    if (statvfs(dir, &st) != 0) {
        return (struct device_space){0, 0};
    }
    return (struct device_space){.used = (double)(st.f_blocks - st.f_bavail) * (double)st.f_frsize,
                                 .total = (double)st.f_blocks * (double)st.f_frsize};
}

int device_give(const char *dir, uid_t uid, gid_t gid, struct err *err)
{
    int error = disk_owner_give(dir, uid, gid);
    if (error != 0 || chmod(dir, 0700) != 0) {
        return err_set(err, TSR_EIO, "it cannot be given to the user of tesserad: %s",
                       strerror(error != 0 ? error : errno));
    }
    return 0;
}

int device_of_mount(const char *dir, char out[VOLUME_PATH], struct err *err)
{
    buf_auto_t output = {0};
    int rv = device_tool((const char *[]){"findmnt", "-nfo", "SOURCE", "-M", dir, NULL}, NULL,
                         &output, err);
    (void)str_copy(out, VOLUME_PATH, output.size > 0 ? output.data : "");
    out[strcspn(out, "\n")] = '\0';
    return rv;
}

int device_mount(const char *device, const char *dir, struct err *err)
{
    if (mkdir(dir, 0555) != 0 && errno != EEXIST) {
        return err_set(err, TSR_EIO, "%s cannot be created: %s", dir, strerror(errno));
    }
    /* _netdev makes systemd unmount it before the network goes down. */
    const char *argv[] = {"mount", "-w", "-t", "xfs", "-o", "nodev,nosuid,noexec,noatime,_netdev",
                          device,  dir,  NULL};
    return device_tool(argv, NULL, NULL, err);
}

int device_unmount(const char *dir, bool lazily, struct err *err)
{
    const char *argv[] = {"umount", lazily ? "-cl" : "-c", dir, NULL};
    for (int ms = 0; device_is_mounted(dir); ms += PAUSE_MS) {
        int rv = device_tool(argv, NULL, NULL, err);
        if (rv != TSR_EIO || ms >= BUSY_WAIT_MS) {
            return rv;
        }
        (void)usleep(PAUSE_MS * 1000);
    }
    return 0;
}

int device_label(const char *dir, const char *text, struct err *err)
{
    char has[FSLABEL_MAX] = "", wanted[FSLABEL_MAX] = "";
    (void)str_copy(wanted, DEVICE_LABEL + 1, text);
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rv = 0;
    if (fd < 0 || ioctl(fd, FS_IOC_GETFSLABEL, has) != 0 ||
        (strcmp(has, wanted) != 0 && ioctl(fd, FS_IOC_SETFSLABEL, wanted) != 0)) {
        rv = err_set(err, TSR_EIO, "its file system cannot be labelled: %s", strerror(errno));
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return rv;
}
