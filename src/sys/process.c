/* fork, limits, exec. Between fork and exec the child calls the kernel only, as other threads of
 * the parent may hold any lock. */
#include "tessera/sys/process.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "sys/no_network.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/confinement.h"

enum { LOOK_MS = 100, SAID_MAX = 160, NOT_FOUND = 127, NICE = 10, FILES_MAX = 64 };
enum { OUTPUT_MAX = 1 << 20 };

static uint64_t now_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

/* What the parent has prepared for the child. */
struct launch {
    const char *program;
    int rules;  /* of its confinement; -1: none */
    int output; /* -1: it goes where the errors go */
};

/* --- the child ------------------------------------------------------------------------------ */

/* A lower limit that this process has itself stays: only the administrator may raise it. */
static bool limit(__rlimit_resource_t what, uint64_t most)
{
    struct rlimit now, r = {most, most};
    if (getrlimit(what, &now) == 0 && now.rlim_max < most) {
        r = (struct rlimit){now.rlim_max, now.rlim_max};
    }
    return setrlimit(what, &r) == 0;
}

static bool limits_set(const struct process_options *o)
{
    return limit(RLIMIT_AS, o->memory_max) && limit(RLIMIT_FSIZE, o->file_max) &&
           limit(RLIMIT_CPU, o->timeout_ms / 1000 + 1) && limit(RLIMIT_CORE, 0) &&
           limit(RLIMIT_NOFILE, FILES_MAX);
}

/* Ignored signals stay ignored over exec: a program would not end when its pipe is closed, and
 * could not wait for its own children. */
static void signals_default(void)
{
    struct sigaction usual = {.sa_handler = SIG_DFL};
    sigset_t none;
    for (int number = 1; number < NSIG; number++) {
        (void)sigaction(number, &usual, NULL);
    }
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
}

/* A sandbox around this process may refuse close_range (Linux 5.9). */
static void close_others(void)
{
    struct rlimit files = {.rlim_cur = FILES_MAX};
    if (syscall(SYS_close_range, 3U, ~0U, 0U) != 0 && getrlimit(RLIMIT_NOFILE, &files) == 0) {
        for (int fd = 3; (rlim_t)fd < files.rlim_cur; fd++) {
            (void)close(fd);
        }
    }
}

/* A unit may give this process capabilities that outlive an exec. */
static void capabilities_leave(void)
{
    (void)prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0);
}

/* A descriptor from which the program reads its input; -1 after an error. */
static int input_open(const char *input, bool trusted)
{
    int ends[2];
    if (input == NULL) {
        return open("/dev/null", O_RDWR);
    }
    size_t size = strlen(input);
    if ((size >= PROCESS_INPUT_MAX && !trusted) || pipe(ends) != 0 ||
        (size >= PROCESS_INPUT_MAX && fcntl(ends[1], F_SETPIPE_SZ, (int)size) < 0)) {
        return -1;
    }
    bool whole = write(ends[1], input, size) == (ssize_t)size;
    (void)close(ends[1]);
    return whole ? ends[0] : -1;
}

static _Noreturn void give_up(const char *why)
{
    ssize_t n = write(STDERR_FILENO, why, strlen(why));
    (void)n;
    _exit(NOT_FOUND - 1);
}

static void child(const struct process_options *o, const struct launch *l, int errors, pid_t parent)
{
    const char *environment[PROCESS_VARIABLES_MAX + 3] = {
        o->trusted ? "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
                   : "PATH=/usr/local/bin:/usr/bin:/bin",
        "LC_ALL=C"};
    for (int i = 0; o->environment != NULL && i < PROCESS_VARIABLES_MAX; i++) {
        environment[i + 2] = o->environment[i];
        if (o->environment[i] == NULL) {
            break;
        }
    }
    int input = o->input_fd > 0 ? o->input_fd : input_open(o->input, o->trusted);
    errors = fcntl(errors, F_DUPFD, STDERR_FILENO + 1); /* not one of those that are replaced */
    int output = l->output >= 0 ? fcntl(l->output, F_DUPFD, STDERR_FILENO + 1) : errors;
    int rules = l->rules >= 0 ? fcntl(l->rules, F_DUPFD, STDERR_FILENO + 1) : -1;
    signals_default();
    bool ok = setpgid(0, 0) == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent &&
              (o->trusted || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0) && input >= 0 &&
              dup2(input, 0) == 0 && dup2(output, 1) == 1 && dup2(errors, 2) == 2;
    if (ok && l->rules >= 0 && !confinement_enter(rules)) {
        give_up("it cannot be confined");
    }
    close_others();
    ok = ok && (o->trusted || limits_set(o)) && chdir(o->dir) == 0;
    (void)umask(077);
    if (!o->urgent) {
        (void)setpriority(PRIO_PROCESS, 0, NICE);
    }
    if (!ok) {
        give_up("its limits or its directory cannot be set");
    }
    if (!o->network && !network_leave()) {
        give_up("it must run without network, and this system allows neither a network namespace "
                "nor a seccomp filter");
    }
    capabilities_leave();
    (void)execvpe(l->program, (char *const *)(uintptr_t)o->argv,
                  (char *const *)(uintptr_t)environment);
    _exit(errno == ENOENT ? NOT_FOUND : NOT_FOUND - 1);
}

/* --- the parent ----------------------------------------------------------------------------- */

/* Its last words: the end of what it said, in one line. */
struct last_words {
    char text[SAID_MAX + 1];
    size_t size;
    bool cut;
};

static void hear(struct last_words *s, const char *data, size_t size)
{
    s->cut = s->cut || s->size + size > SAID_MAX;
    if (size >= SAID_MAX) {
        data += size - SAID_MAX;
        size = SAID_MAX;
    }
    size_t keep = s->size + size <= SAID_MAX ? s->size : SAID_MAX - size;
    memmove(s->text, s->text + s->size - keep, keep);
    memcpy(s->text + keep, data, size);
    s->size = keep + size;
    for (size_t n = 0; n < s->size; n++) {
        s->text[n] = s->text[n] >= ' ' && s->text[n] < 0x7f ? s->text[n] : ' ';
    }
}

/* Reads what there is; false at the end. */
static bool listen_to(int fd, struct last_words *s)
{
    char piece[4096];
    struct pollfd p = {.fd = fd, .events = POLLIN};
    if (poll(&p, 1, LOOK_MS) <= 0) {
        return true;
    }
    ssize_t n = read(fd, piece, sizeof(piece));
    if (n > 0) {
        hear(s, piece, (size_t)n);
    }
    return n > 0 || (n < 0 && (errno == EINTR || errno == EAGAIN));
}

static int not_installed(const struct process_options *o, struct err *err)
{
    return err_set(err, TSR_ENOENT, "%s is not installed on this host", o->argv[0]);
}

static int outcome(int status, const struct process_options *o, const struct last_words *s,
                   struct err *err)
{
    if (WIFEXITED(status) && o->code_out != NULL) {
        *o->code_out = WEXITSTATUS(status);
    }
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) {
        return 0;
    }
    /* A confined program was found before. The code is then the loader's, which says more. */
    if (WIFEXITED(status) && WEXITSTATUS(status) == NOT_FOUND && o->confinement == NULL) {
        return not_installed(o, err);
    }
    if (WIFSIGNALED(status)) {
        return err_set(err, TSR_EIO, "%s was ended by signal %d", o->argv[0], WTERMSIG(status));
    }
    if (WEXITSTATUS(status) == NOT_FOUND && !o->confinement->refused) {
        return err_set(err, TSR_EIO,
                       "%s cannot be loaded while Landlock confines it (docs/SECURITY.md): %.*s",
                       o->argv[0], (int)s->size, s->text);
    }
    if (s->size == 0) {
        return err_set(err, TSR_EIO, "%s failed: exit code %d, and no output", o->argv[0],
                       WEXITSTATUS(status));
    }
    const char *blank = s->cut ? memchr(s->text, ' ', s->size / 2) : NULL; /* after half a word */
    const char *text = blank != NULL ? blank : s->text;
    return err_set(err, TSR_EIO, "%s failed: %s%.*s", o->argv[0], s->cut ? "..." : "",
                   (int)(s->text + s->size - text), text);
}

/* Without a status nobody knows whether its work is whole. */
static int no_status(const struct process_options *o, struct err *err)
{
    return err_set(err, TSR_EIO, "%s has ended, and the system does not tell how: %s", o->argv[0],
                   errno == ECHILD ? "something else in this process waits for its children"
                                   : "waitpid failed");
}

enum { PROC_TEXT = 256, STAT_FLAGS_FIELD = 7 /* behind the name */, FORKED_WITHOUT_EXEC = 0x40 };

/* The beginning of /proc/@pid/@name, or "". */
static void proc_read(pid_t pid, const char *name, char out[PROC_TEXT])
{
    (void)snprintf(out, PROC_TEXT, "/proc/%d/%s", (int)pid, name);
    int fd = open(out, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd >= 0 ? read(fd, out, PROC_TEXT - 1) : 0;
    out[n > 0 ? n : 0] = '\0';
    if (fd >= 0) {
        (void)close(fd);
    }
}

static bool has_executed(pid_t pid)
{
    char text[PROC_TEXT];
    proc_read(pid, "stat", text);
    const char *at = strrchr(text, ')');
    for (int n = 0; n < STAT_FLAGS_FIELD && at != NULL; n++) {
        at = strchr(at + 1, ' ');
    }
    return at != NULL && (strtoull(at, NULL, 10) & FORKED_WITHOUT_EXEC) == 0;
}

/* Without its libraries, which others share. 0: the system does not tell, or the child is still a
 * copy of this process, and shows our memory. */
static uint64_t resident_bytes(pid_t pid)
{
    char text[PROC_TEXT], *at = text;
    if (!has_executed(pid)) {
        return 0;
    }
    proc_read(pid, "statm", text);
    (void)strtoull(at, &at, 10); /* the address space */
    uint64_t resident = strtoull(at, &at, 10);
    uint64_t shared = strtoull(at, &at, 10);
    return resident > shared ? (resident - shared) * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}

/* Waits for its end, or makes it. */
static int attend(pid_t pid, int fd, const struct process_options *o, struct err *err)
{
    struct last_words s = {.size = 0};
    uint64_t end = now_ms() + o->timeout_ms;
    int status = 0, rv = 0;
    bool talks = true;
    for (;;) {
        if (talks) {
            talks = listen_to(fd, &s);
        } else {
            (void)poll(NULL, 0, LOOK_MS / 10);
        }
        pid_t done = waitpid(pid, &status, WNOHANG);
        if (done < 0 && errno != EINTR) {
            rv = rv != 0 ? rv : no_status(o, err);
            break;
        }
        if (done == pid) {
            break;
        }
        if (rv == 0 && o->stop != NULL && o->stop(o->arg)) {
            rv = err_set(err, TSR_ECANCELED, "%s was stopped", o->argv[0]);
            (void)kill(-pid, SIGKILL);
        } else if (rv == 0 && o->resident_max > 0 && resident_bytes(pid) > o->resident_max) {
            rv = err_set(err, TSR_ETOOBIG, "%s needs more than %llu MiB of memory", o->argv[0],
                         (unsigned long long)o->resident_max >> 20);
            (void)kill(-pid, SIGKILL);
        } else if (rv == 0 && now_ms() >= end) {
            rv = err_set(err, TSR_ETIMEOUT, "%s took longer than %llu s", o->argv[0],
                         (unsigned long long)o->timeout_ms / 1000);
            (void)kill(-pid, SIGKILL);
        }
    }
    (void)kill(-pid, SIGKILL); /* what it may have left behind */
    while (talks && listen_to(fd, &s) &&
           poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) > 0) {
    }
    return rv != 0 ? rv : outcome(status, o, &s, err);
}

static int launch(const struct process_options *options, const struct launch *l, struct err *err)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return err_set(err, TSR_ENOMEM, "no pipe");
    }
    pid_t parent = getpid(), pid = fork();
    if (pid == 0) {
        child(options, l, ends[1], parent);
    }
    (void)close(ends[1]);
    if (pid < 0) {
        (void)close(ends[0]);
        return err_set(err, TSR_ENOMEM, "no process");
    }
    (void)setpgid(pid, pid); /* the child does the same; one of the two is first */
    int rv = attend(pid, ends[0], options, err);
    (void)close(ends[0]);
    return rv;
}

static int run(const struct process_options *options, int output, struct err *err)
{
    struct launch l = {.program = options->argv[0], .rules = -1, .output = output};
    if (options->confinement == NULL) {
        return launch(options, &l, err);
    }
    char_auto_t *program = process_find(options->argv[0]);
    if (program == NULL) {
        return not_installed(options, err);
    }
    l.program = program;
    int rv = confinement_prepare(options->confinement, program, &l.rules, err);
    if (rv != 0) {
        return rv;
    }
    rv = launch(options, &l, err);
    if (l.rules >= 0) {
        (void)close(l.rules);
    }
    return rv;
}

static int output_read(int fd, const struct process_options *o, struct err *err)
{
    char piece[4096];
    ssize_t n;
    off_t most = o->output_max > 0 ? (off_t)o->output_max : OUTPUT_MAX;
    for (off_t at = 0; (n = pread(fd, piece, sizeof(piece), at)) > 0; at += n) {
        if (at >= most || buf_append(o->output, piece, (size_t)n) != 0) {
            return err_set(err, TSR_EIO, "the output of %s is too long", o->argv[0]);
        }
    }
    return n == 0 ? 0 : err_set(err, TSR_EIO, "the output of %s cannot be read", o->argv[0]);
}

int process_run(const struct process_options *options, struct err *err)
{
    if (options->output == NULL) {
        return run(options, options->output_fd > 0 ? options->output_fd : -1, err);
    }
    int output = memfd_create("output", MFD_CLOEXEC);
    if (output < 0) {
        return err_set(err, TSR_ENOMEM, "no file for the output of %s", options->argv[0]);
    }
    int rv = run(options, output, err);
    if (rv == 0) {
        rv = output_read(output, options, err);
    } else if (options->output_despite_failure) {
        (void)output_read(output, options, NULL);
    }
    (void)close(output);
    return rv;
}
