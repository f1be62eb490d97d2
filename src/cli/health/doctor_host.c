/* Checks that only the host itself can make. */
#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cli/health/doctor.h"
#include "tessera/base/assert.h"
#include "tessera/model/old_text.h"
#include "tessera/model/ports.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/built.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/port.h"
#include "tessera/sys/process.h"
#include "tessera/sys/usable.h"
#include "tessera/model/warning_codes.h"

enum {
    PATH_ROOM = 2048,
    REACH_MS = 3000,
    CHECK_MS = 20 * 1000,
    ROOM_MIN = 16 * 1024 * 1024, /* with less, a host accepts no changes */
    LOG_END = 256 * 1024,
};
#define SOME_GIB (8ull * 1024 * 1024 * 1024)

/* --- settings ------------------------------------------------------------------------------- */

/* The program that belongs to this one. */
static void daemon_path(char out[PATH_ROOM])
{
    ssize_t n = readlink("/proc/self/exe", out, PATH_ROOM - 32);
    out[n > 0 ? n : 0] = '\0';
    char *slash = strrchr(out, '/');
    strcpy(slash != NULL ? slash + 1 : out, "tesserad");
    if (access(out, X_OK) != 0) {
        strcpy(out, "tesserad");
    }
}

/* tesserad itself checks the settings and the files that they name. */
void doctor_settings(struct doctor *d)
{
    char program[PATH_ROOM];
    struct err err = {0};
    daemon_path(program);
    char_auto_t *path = realpath(d->config_path, NULL); /* it runs in another directory */
    const char *argv[] = {program, "--check-config", path != NULL ? path : d->config_path, NULL};
    struct process_options o = {.argv = argv,
                                .dir = "/",
                                .network = true,
                                .memory_max = SOME_GIB,
                                .file_max = 1,
                                .timeout_ms = CHECK_MS};
    int rv = process_run(&o, &err);
    if (rv == TSR_EIO) {
        doctor_find(d, "SETTINGS_WRONG",
                    "Correct the settings; `tesserad --check-config` lists every problem.", "%s",
                    err.msg);
    } else if (rv != 0) {
        doctor_find(d, "SETTINGS_UNCHECKED", "Run `tesserad --check-config` yourself.",
                    "the settings were not checked: %s", err_text(rv));
    }
}

/* --- ports ---------------------------------------------------------------------------------- */

static struct addrinfo *look_up(const char *address, const char **why)
{
    char host[256], port_text[8];
    uint16_t port;
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *list = NULL;
    if (config_address(address, host, sizeof(host), &port) != 0) {
        *why = "it is not an address";
        return NULL;
    }
    (void)snprintf(port_text, sizeof(port_text), "%u", port);
    int rv = getaddrinfo(host[0] != '\0' ? host : NULL, port_text, &hints, &list);
    *why = rv != 0 ? gai_strerror(rv) : NULL;
    return rv == 0 ? list : NULL;
}

static const char *try_connect(const struct addrinfo *a)
{
    int fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), error = 0;
    if (fd < 0) {
        return strerror(errno);
    }
    struct pollfd p = {.fd = fd, .events = POLLOUT};
    socklen_t size = sizeof(error);
    if (connect(fd, a->ai_addr, a->ai_addrlen) != 0) {
        error = errno;
        if (error == EINPROGRESS) {
            error = poll(&p, 1, REACH_MS) == 1 ? 0 : ETIMEDOUT;
        }
        if (error == 0) {
            (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size);
        }
    }
    (void)close(fd);
    return error == 0 ? NULL : strerror(error);
}

const char *doctor_reach(const char *address)
{
    const char *why = NULL;
    struct addrinfo *list = look_up(address, &why);
    for (const struct addrinfo *a = list; a != NULL; a = a->ai_next) {
        why = try_connect(a);
        if (why == NULL) {
            break;
        }
    }
    if (list != NULL) {
        freeaddrinfo(list);
    }
    return why;
}

static void find_port(void *arg, const char *setting, const char *address, const struct err *why)
{
    struct doctor *d = arg;
    if (why->code == TSR_EEXIST) {
        char remedy[400];
        (void)snprintf(
            remedy, sizeof(remedy),
            "`ss -ltnp` shows which program it is. If it is tesserad, wait until it has started, "
            "or name its settings with --config. Otherwise set another port in %s, or stop that "
            "program. "
            "On a controller of a cloud, leave the port to its HAProxy or Glance "
            "(docs/install.md).",
            setting);
        doctor_find(d, "PORT_IN_USE", remedy, "%s = %s: another program listens there", setting,
                    address);
    } else {
        doctor_find(d, "ADDRESS_UNKNOWN", "Set an address that `ip address` shows, and restart.",
                    "%s = %s cannot be used: %s", setting, address, why->msg);
    }
}

void doctor_ports(struct doctor *d)
{
    ports_try(&d->cfg, find_port, d);
}

/* --- disk, clock, certificate ----------------------------------------------------------------- */

static void check_disk(struct doctor *d)
{
    struct fs_space space;
    const char *dir = d->cfg.data_dir;
    int rv = fs_space(fs_real(), dir, &space);
    if (rv != 0) {
        doctor_find(d, "DATA_DIR_MISSING",
                    "Mount its disk, or correct data_dir. A new host creates the directory itself.",
                    "data_dir %s: %s", dir, err_text(rv));
    } else if (space.no_inodes) {
        doctor_find(d, WARNING_DISK_FULL, "Delete files that are not needed; `df -i` counts them.",
                    "the disk of %s has no free inodes", dir);
    } else if (space.available < ROOM_MIN) {
        doctor_find(d, WARNING_DISK_FULL, "Free space on that disk.", "%s has %lld MiB left", dir,
                    (long long)(space.available >> 20));
    }
}

static void check_further_disks(struct doctor *d)
{
    for (size_t i = 0; i < d->cfg.disks.count; i++) {
        struct fs_space space;
        int rv = fs_space(fs_real(), d->cfg.disks.items[i], &space);
        if (rv != 0) {
            doctor_find(d, rv == TSR_ENOENT ? WARNING_DISK_GONE : WARNING_DISK_ERRORS,
                        "Mount that disk, or correct the setting disks.", "disk %s: %s",
                        d->cfg.disks.items[i], err_text(rv));
        }
    }
}

/* The service has a user of its own, and data_dir belongs to it. A file of somebody else in there
 * stops the service. So this looks with the rights of that user. */
static void check_files(struct doctor *d)
{
    char why[USABLE_WHY];
    struct stat st;
    if (stat(d->cfg.data_dir, &st) != 0) {
        return;
    }
    bool other = geteuid() == 0 && st.st_uid != 0 && seteuid(st.st_uid) == 0;
    int rv = usable_data_dir(d->cfg.data_dir, why);
    if (other && seteuid(0) != 0) {
        return;
    }
    if (rv == TSR_EIO) {
        doctor_find(d, WARNING_DISK_ERRORS,
                    "Read the kernel log, check the disk, and mount it writable.", "%s", why);
    } else if (rv != 0 && (other || geteuid() == st.st_uid)) {
        doctor_find(d, "FILES_UNUSABLE", "Do what the line says, then start the host.", "%s", why);
    }
}

static void check_clock(struct doctor *d)
{
    if (time(NULL) < built_s()) {
        doctor_find(d, WARNING_CLOCK_WRONG, "Set the clock, and keep it synchronized with NTP.",
                    "the clock shows a time before this version was built");
    }
}

static void check_certificate(struct doctor *d)
{
    char path[PATH_ROOM];
    char_auto_t *pem = NULL;
    size_t size;
    int64_t end;
    (void)snprintf(path, sizeof(path), "%s/certs/host.pem", d->cfg.data_dir);
    if (fs_read_file(fs_real(), path, 64 * 1024, &pem, &size) != 0) {
        return; /* in no cluster yet, or we may not read it */
    }
    if (cert_not_after(pem, &end) != 0) {
        doctor_find(d, WARNING_CERT_INVALID,
                    "Restore the file from a copy, or join the host again.", "%s is damaged", path);
    } else if (end < time(NULL)) {
        doctor_find(d, WARNING_CERT_EXPIRES,
                    "Start tesserad: it renews its certificate automatically.", "%s has ended",
                    path);
    }
}

/* --- why it does not run ---------------------------------------------------------------------- */

/* The last line of the log that is an error. */
static void tell_last_error(struct doctor *d)
{
    struct fs_file *f;
    struct fs_stat st;
    if (d->cfg.log_file[0] == '\0' || fs_open(fs_real(), d->cfg.log_file, FS_READ, &f) != 0) {
        return;
    }
    char_auto_t *end = calloc(1, LOG_END + 1);
    char *last = NULL;
    int64_t from = fs_fstat(fs_real(), f, &st) == 0 && st.size > LOG_END ? st.size - LOG_END : 0;
    long n = end != NULL ? fs_pread(fs_real(), f, end, LOG_END, from) : 0;
    fs_close(fs_real(), f);
    for (char *line = n > 0 ? strtok(end, "\n") : NULL; line != NULL; line = strtok(NULL, "\n")) {
        last = old_text_log_is_error(line) ? line : last;
    }
    if (last != NULL) {
        doctor_find(d, "LAST_ERROR", "Do what the line says; docs/debugging.md has more.", "%.400s",
                    last);
    }
}

/* A cache starts on a full disk, and its socket unit holds the API's port. */
static void check_stopped_cache(struct doctor *d)
{
    doctor_find(d, "NOT_RUNNING", "Correct what follows, and start the service tessera-cache.",
                "the cache does not answer on this machine");
    check_files(d);
    check_clock(d);
    struct err why = {0};
    if (port_try(d->cfg.peer_listen, &why) != 0) {
        find_port(d, "peer_listen", d->cfg.peer_listen, &why);
    }
    tell_last_error(d);
}

void doctor_machine(struct doctor *d)
{
    if (config_is_cache(&d->cfg)) {
        check_stopped_cache(d);
        return;
    }
    doctor_find(
        d, "NOT_RUNNING",
        d->cfg.log_file[0] != '\0'
            ? "Correct what follows, then start it: `systemctl start tesserad`."
            : "Correct what follows, then `systemctl start tesserad`; `journalctl -u tesserad` "
              "shows why it stopped.",
        "tesserad does not answer on this machine");
    check_disk(d);
    check_further_disks(d);
    check_files(d);
    check_clock(d);
    check_certificate(d);
    doctor_ports(d);
    tell_last_error(d);
}
