#include "cli/host/systemd.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/user_file.h"
#include "tessera/sys/process.h"

/* A stop waits for transfers, and a first backup reads the whole library. */
static const uint64_t job_ms = UINT64_C(20) * 24 * 3600 * 1000;
enum { QUESTION_MS = 60000 };

pid_t systemd_process_at(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct ucred peer = {0};
    socklen_t size = sizeof(peer);
    if (path == NULL || !str_copy(address.sun_path, sizeof(address.sun_path), path)) {
        return 0;
    }
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return 0;
    }
    bool known = connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0 &&
                 getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0;
    (void)close(fd);
    return known ? peer.pid : 0;
}

bool systemd_runs(pid_t pid)
{
    if (pid <= 0 || access("/run/systemd/system", F_OK) != 0) {
        return false;
    }
    char_auto_t *main_pid = systemd_property("tesserad.service", "MainPID");
    return strtol(main_pid, NULL, 10) == pid;
}

static int run(const char *const *words, uint64_t timeout_ms, struct buf *output, struct err *err)
{
    const struct process_options options = {.argv = words,
                                            .dir = "/",
                                            .output = output,
                                            .trusted = true,
                                            .urgent = true,
                                            .network = true,
                                            .timeout_ms = timeout_ms};
    return process_run(&options, err);
}

bool systemd_is_inside(const char *unit)
{
    char line[USER_FILE_ROOM];
    bool inside = false;
    FILE *groups = fopen("/proc/self/cgroup", "re");
    if (groups == NULL) {
        return false;
    }
    while (!inside && fgets(line, sizeof(line), groups) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        const char *slash = strrchr(line, '/');
        inside = slash != NULL && strcmp(slash + 1, unit) == 0;
    }
    (void)fclose(groups);
    return inside;
}

bool systemd_do(const char *const *words)
{
    struct err err = {0};
    int rv = run(words, job_ms, NULL, &err);
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s\n", err.msg[0] != '\0' ? err.msg : err_text(rv));
    }
    return rv == 0;
}

char *systemd_property(const char *unit, const char *name)
{
    struct err err = {0};
    buf_auto_t output = {0};
    int rv = run(SYSTEMD_WORDS("show", "-P", name, unit), QUESTION_MS, &output, &err);
    const char *text = rv == 0 && output.data != NULL ? output.data : "";
    return tsr_need(strndup(text, strcspn(text, "\n")));
}

bool systemd_write_file(const char *path, const char *text)
{
    struct output to;
    struct stat old;
    mode_t mode = stat(path, &old) == 0 ? old.st_mode & 0777 : 0644;
    int fd = output_find(&to, path) ? output_open(&to, mode) : -1;
    if (fd < 0) {
        return false;
    }
    bool whole = fchmod(fd, mode) == 0 && dprintf(fd, "%s", text) == (int)strlen(text);
    if (!whole) {
        user_file_complain(path, errno);
    }
    return output_close(&to, fd, whole);
}

bool systemd_drop_in(const char *unit, const char *name, const char *text)
{
    char dir[128], path[256];
    (void)snprintf(dir, sizeof(dir), "/etc/systemd/system/%s.d", unit);
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    if (text == NULL) {
        if (unlink(path) != 0 && errno != ENOENT) {
            user_file_complain(path, errno);
            return false;
        }
        return true;
    }
    if (mkdir(dir, 0755) != 0 && errno != EEXIST) {
        user_file_complain(dir, errno);
        return false;
    }
    return systemd_write_file(path, text);
}
