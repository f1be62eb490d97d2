#include "agents/volume/nfs.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agents/volume/device.h"
#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/fs.h"

enum { MD5_BYTES = 16, WORDS_MAX = 32, DETACH_WAIT_MS = 5000, PAUSE_MS = 250 };

struct share {
    const char *export;
    char dir[VOLUME_PATH / 2], file[VOLUME_PATH];
    bool own; /* the mount is ours, and not that of an OpenStack service on this machine */
};

/* OpenStack's services mount a share at mount_point_base/MD5(export). Such a mount is used if it
 * exists. Otherwise the place is ours to choose, and not the cloud's. */
static int locate(const struct volume_settings *s, const json_t *connection, struct share *out,
                  struct err *err)
{
    const char *name = json_str_or(connection, "name", "");
    uint8_t md5[DIGEST_MAX];
    char hex[2 * MD5_BYTES + 1];
    *out = (struct share){.export = json_str_or(connection, "export", "")};
    if (strchr(out->export, ':') == NULL || out->export[0] == '-' || name[0] == '\0' ||
        strchr(name, '/') != NULL || strlen(name) >= VOLUME_TEXT) {
        return err_set(err, TSR_EPROTO, "the service names no valid NFS share and file");
    }
    digest_of(DIGEST_MD5, out->export, strlen(out->export), md5);
    hex_encode(md5, MD5_BYTES, hex);
    (void)snprintf(out->dir, sizeof(out->dir), "%.400s/%s",
                   json_str_or(connection, "mount_point_base", ""), hex);
    out->own = !device_is_mounted(out->dir);
    if (out->own) {
        (void)snprintf(out->dir, sizeof(out->dir), "%s/.state/nfs-%s", s->mount_dir, hex);
    }
    (void)snprintf(out->file, sizeof(out->file), "%.511s/%.255s", out->dir, name);
    return 0;
}

/* @options is as in Cinder's list of shares: "-o vers=4.1,nconnect=4". */
static int mount_share(const struct share *share, const char *options, struct err *err)
{
    const char *argv[WORDS_MAX] = {
        "mount", "-t", "nfs", share->export, share->dir, "-o", "nodev,nosuid,noexec,retry=0"};
    size_t count = 7;
    char words[VOLUME_PATH], *rest = NULL;
    (void)str_copy(words, sizeof(words), options);
    for (char *w = strtok_r(words, " ", &rest); w != NULL && count + 2 < array_len(argv);
         w = strtok_r(NULL, " ", &rest)) {
        w += str_starts(w, "-o") ? 2 : 0;
        if (w[0] != '\0') {
            argv[count++] = "-o";
            argv[count++] = w;
        }
    }
    if (access("/sbin/mount.nfs", X_OK) != 0) {
        return err_set(err, TSR_ENOTSUP,
                       "the connector for nfs needs mount.nfs: install nfs-common or nfs-utils");
    }
    (void)fs_mkdir(fs_real(), share->dir); /* mount reports a failure */
    return device_tool(argv, NULL, NULL, err);
}

/* Runs losetup and takes the first device that it prints, or "". */
static int loop_device(const char *const *argv, char out[VOLUME_PATH], struct err *err)
{
    buf_auto_t output = {0};
    int rv = device_tool(argv, NULL, &output, err);
    (void)str_copy(out, VOLUME_PATH, output.size > 0 ? output.data : "");
    out[strcspn(out, " \n")] = '\0';
    return rv;
}

static int loop_find(const struct share *share, char out[VOLUME_PATH], struct err *err)
{
    return loop_device((const char *[]){"losetup", "-nO", "NAME", "-j", share->file, NULL}, out,
                       err);
}

static int loop_change(const struct share *share, const char *option, struct err *err)
{
    char device[VOLUME_PATH];
    int rv = loop_find(share, device, err);
    return rv != 0 || device[0] == '\0'
               ? rv
               : device_tool((const char *[]){"losetup", option, device, NULL}, NULL, NULL, err);
}

/* The kernel keeps a loop device until its last user has closed it, although losetup succeeds. */
static int loop_detach(const struct share *share, struct err *err)
{
    char device[VOLUME_PATH];
    int rv = loop_change(share, "--detach", err);
    for (int ms = 0; rv == 0; ms += PAUSE_MS) {
        rv = loop_find(share, device, err);
        if (rv != 0 || device[0] == '\0') {
            return rv;
        }
        if (ms >= DETACH_WAIT_MS) {
            return err_set(err, TSR_EBUSY, "%s is still in use", device);
        }
        (void)usleep(PAUSE_MS * 1000);
    }
    return rv;
}

int nfs_connect(const struct volume_settings *s, const json_t *connection,
                char device_out[VOLUME_PATH], struct err *err)
{
    struct share share;
    int rv = locate(s, connection, &share, err);
    if (rv != 0) {
        return rv;
    }
    if (!device_is_mounted(share.dir)) {
        rv = mount_share(&share, json_str_or(connection, "options", ""), err);
    }
    if (rv != 0) {
        return rv;
    }
    rv = loop_find(&share, device_out, err);
    if (rv != 0 || device_out[0] != '\0') {
        return rv;
    }
    const char *argv[] = {"losetup", "--find", "--show", "--direct-io=on", share.file, NULL};
    return loop_device(argv, device_out, err);
}

int nfs_disconnect(const struct volume_settings *s, const json_t *connection, struct err *err)
{
    struct share share;
    if (locate(s, connection, &share, NULL) != 0) {
        return 0; /* so it was never connected */
    }
    int rv = loop_detach(&share, err);
    if (rv == 0 && share.own) {
        /* This fails while another volume uses the share. */
        (void)device_tool((const char *[]){"umount", share.dir, NULL}, NULL, NULL, NULL);
        (void)rmdir(share.dir);
    }
    return rv;
}

int nfs_extend(const struct volume_settings *s, const json_t *connection, struct err *err)
{
    struct share share;
    int rv = locate(s, connection, &share, err);
    return rv != 0 ? rv : loop_change(&share, "--set-capacity", err);
}
