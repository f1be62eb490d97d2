/* The parent makes the rules, because that needs memory and a mutex, and the child only enters
 * them. A rule belongs to a file and not to its name, so it also holds for a file that was deleted,
 * and that the program opens through /proc/self/fd. */
#include "tessera/sys/confinement.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "sys/call_filter.h"
#include "sys/confinement/program_files.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/mounts.h"

/* --- the kernel's interface ----------------------------------------------------------------- */

/* The headers of the systems that build Tessera are older than the kernels that run it. These calls
 * have the same numbers on all processors. */
enum {
    CALL_OPENAT2 = 437,
    CALL_CREATE_RULESET = 444,
    CALL_ADD_RULE = 445,
    CALL_RESTRICT_SELF = 446,
    CALL_FCHMODAT2 = 452,
    CALL_SETXATTRAT = 463,
    CALL_REMOVEXATTRAT = 466,
};
enum { ASK_VERSION = 1, RULE_PATH_BENEATH = 1 };
enum {
    MAY_EXECUTE = 1 << 0,
    MAY_WRITE = 1 << 1,
    MAY_READ = 1 << 2,
    MAY_LIST = 1 << 3,
    MAY_TRUNCATE = 1 << 14,
};

struct landlock_handled {
    uint64_t files, network, scopes;
};

struct __attribute__((packed)) landlock_rule {
    uint64_t rights;
    int32_t fd;
};

/* All that each version can refuse. A kernel rejects the bits of later versions. */
static struct landlock_handled handled_by(int version)
{
    static const struct landlock_handled versions[] = {
        {0x1fff, 0, 0}, /* 1: opening, creating and deleting files */
        {0x3fff, 0, 0}, /* 2: moving them to another directory, which version 1 never allows */
        {0x7fff, 0, 0}, /* 3: truncating them */
        {0x7fff, 3, 0}, /* 4: TCP's bind and connect */
        {0xffff, 3, 0}, /* 5: ioctl on devices */
        {0xffff, 3, 3}, /* 6: abstract sockets of other processes, and signals to them */
    };
    size_t known = array_len(versions);
    return versions[((size_t)version < known ? (size_t)version : known) - 1];
}

static int rules_new(int version)
{
    struct landlock_handled handled = handled_by(version);
    return (int)syscall(CALL_CREATE_RULESET, &handled, sizeof(handled), 0U);
}

static bool rule_add(int rules, int fd, uint64_t rights)
{
    struct landlock_rule rule = {.rights = rights, .fd = fd};
    return syscall(CALL_ADD_RULE, rules, RULE_PATH_BENEATH, &rule, 0U) == 0;
}

/* --- whether it is allowed ------------------------------------------------------------------ */

enum { TRIAL_REFUSED = 0, VERSION_MAX = 100, TRIAL_FAILED = 101 };

/* Makes each of the three calls, and returns the highest version that works. */
static int trial(void)
{
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    long offered = syscall(CALL_CREATE_RULESET, NULL, (size_t)0, ASK_VERSION);
    int version = offered < VERSION_MAX ? (int)offered : VERSION_MAX;
    if (version <= 0) {
        return TRIAL_REFUSED;
    }
    /* RHEL 9.7 states version 6, but refuses the scopes that came with it. */
    int rules = rules_new(version);
    while (rules < 0 && (errno == EINVAL || errno == E2BIG) && version > 1) {
        rules = rules_new(--version);
    }
    int root = rules >= 0 ? open("/", O_PATH) : -1;
    if (root >= 0 && rule_add(rules, root, MAY_READ) &&
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
        syscall(CALL_RESTRICT_SELF, rules, 0U) == 0) {
        return version;
    }
    /* Clients can cause a shortage, and must not get a program without confinement by that. */
    return errno == ENOMEM || errno == EMFILE || errno == ENFILE ? TRIAL_FAILED : TRIAL_REFUSED;
}

/* A child tries it, because a filter may kill the process that makes a forbidden call. */
static int usable_version(void)
{
    int status = 0;
    pid_t child = fork();
    if (child == 0) {
        _exit(trial());
    }
    if (child < 0 || TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) != child) {
        return TRIAL_FAILED;
    }
    if (WIFSIGNALED(status)) {
        return WTERMSIG(status) == SIGSYS ? TRIAL_REFUSED : TRIAL_FAILED;
    }
    return WEXITSTATUS(status);
}

/* --- private paths -------------------------------------------------------------------------- */

/* Each of these lists is a row of strings with their zero bytes. */
static struct buf hidden;
static pthread_mutex_t hidden_lock = PTHREAD_MUTEX_INITIALIZER;

static void list_add(struct buf *list, const char *path)
{
    (void)tsr_need(buf_append(list, path, strlen(path) + 1) == 0 ? list : NULL);
}

static bool list_has(const struct buf *list, const char *path)
{
    for (size_t at = 0; at < list->size; at += strlen(list->data + at) + 1) {
        if (strcmp(list->data + at, path) == 0) {
            return true;
        }
    }
    return false;
}

static bool list_has_below(const struct buf *list, const char *dir)
{
    for (size_t at = 0; at < list->size; at += strlen(list->data + at) + 1) {
        if (mounts_below(list->data + at, dir)) {
            return true;
        }
    }
    return false;
}

void confinement_hide(const char *path)
{
    (void)pthread_mutex_lock(&hidden_lock);
    if (!list_has(&hidden, path)) {
        list_add(&hidden, path);
    }
    (void)pthread_mutex_unlock(&hidden_lock);
}

/* Follows the links as they are now. That may wait for a disk, so it does not hold the lock. */
static void hidden_resolve(struct buf *out)
{
    buf_auto_t given = {0};
    (void)pthread_mutex_lock(&hidden_lock);
    for (size_t at = 0; at < hidden.size; at += strlen(hidden.data + at) + 1) {
        list_add(&given, hidden.data + at);
    }
    (void)pthread_mutex_unlock(&hidden_lock);
    for (size_t at = 0; at < given.size; at += strlen(given.data + at) + 1) {
        char path[PATH_MAX];
        list_add(out, realpath(given.data + at, path) != NULL ? path : given.data + at);
    }
}

/* --- the rules ------------------------------------------------------------------------------ */

struct rules {
    int fd;
    uint64_t handled; /* the rights for files that the kernel knows */
    struct buf hidden;
    int error; /* errno of a rule that could not be added */
};

static void allow_fd(struct rules *r, int fd, uint64_t rights)
{
    /* EBADFD: the file is only in memory, like a pipe, and Landlock never refuses such a file. */
    if (fd >= 0 && !rule_add(r->fd, fd, rights & r->handled) && errno != EBADFD) {
        r->error = errno;
    }
}

static void allow_path(struct rules *r, const char *path, uint64_t rights)
{
    struct stat st;
    int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        r->error = errno == ENOENT || errno == EACCES ? r->error : errno;
        return;
    }
    if (fstat(fd, &st) == 0 && !S_ISLNK(st.st_mode)) {
        allow_fd(r, fd, S_ISDIR(st.st_mode) ? rights | MAY_LIST : rights);
    }
    (void)close(fd);
}

static void list_add_entries(struct buf *list, const char *dir)
{
    DIR *entries = opendir(dir);
    if (entries == NULL) {
        return;
    }
    for (const struct dirent *e = readdir(entries); e != NULL; e = readdir(entries)) {
        char path[PATH_MAX];
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0 &&
            snprintf(path, sizeof(path), "%s/%s", dir, e->d_name) < (int)sizeof(path)) {
            list_add(list, path);
        }
    }
    (void)closedir(entries);
}

/* A rule cannot have exceptions. So a directory with a private path gets none, and each of its
 * other entries gets one. */
static void allow_to_run(void *arg, const char *name)
{
    struct rules *r = arg;
    char path[PATH_MAX];
    buf_auto_t waiting = {0};
    if (realpath(name, path) == NULL) {
        return;
    }
    list_add(&waiting, path);
    for (size_t at = 0; at < waiting.size; at += strlen(path) + 1) {
        (void)snprintf(path, sizeof(path), "%s", waiting.data + at);
        if (!list_has_below(&r->hidden, path)) {
            allow_path(r, path, MAY_READ | MAY_EXECUTE);
        } else if (!list_has(&r->hidden, path)) {
            list_add_entries(&waiting, path);
        }
    }
}

int confinement_prepare(struct confinement *c, const char *program, int *rules_out, struct err *err)
{
    int version = usable_version();
    *rules_out = -1;
    c->refused = version == TRIAL_REFUSED;
    if (c->refused) {
        return 0;
    }
    struct rules r = {.fd = version <= VERSION_MAX ? rules_new(version) : -1};
    if (r.fd < 0) {
        return err_set(err, TSR_ENOMEM,
                       "%s cannot be confined for lack of memory, processes or descriptors",
                       program);
    }
    r.handled = handled_by(version).files;
    hidden_resolve(&r.hidden);
    program_files_each(program, allow_to_run, &r);
    buf_free(&r.hidden);
    allow_path(&r, "/dev/null", MAY_READ | MAY_WRITE | MAY_TRUNCATE);
    allow_fd(&r, c->input, MAY_READ);
    allow_fd(&r, c->output, MAY_READ | MAY_WRITE | MAY_TRUNCATE);
    if (r.error != 0) {
        (void)close(r.fd);
        return err_set(err, TSR_EIO, "%s cannot be confined: %s", program, strerror(r.error));
    }
    *rules_out = r.fd;
    return 0;
}

/* --- in the child --------------------------------------------------------------------------- */

/* The access mode 3 asks for neither reading nor writing, so Landlock lets it open any file. */
#define REFUSE_MODE_3(call, flags)                                                  \
    LOAD(nr), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, (call), 0, 4), LOAD(args[flags]), \
        BPF_STMT(BPF_ALU | BPF_AND | BPF_K, O_ACCMODE),                             \
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, O_ACCMODE, 0, 1), FAIL(EACCES)

/* Landlock lets a program change the mode, the owner, the times and the attributes of any file,
 * by its name or by a descriptor that is only open for reading. Before Linux 6.2 it can also empty
 * any file. An emulator has no filters, and goes without. */
static void refuse_other_changes(void)
{
#ifdef CALL_FILTER_ARCH
    struct sock_filter steps[] = {
        REFUSE_OTHER_ABIS,
        REFUSE(SYS_truncate, EACCES),
        REFUSE(SYS_fchmod, EACCES),
        REFUSE(SYS_fchmodat, EACCES),
        REFUSE(CALL_FCHMODAT2, EACCES),
        REFUSE(SYS_fchown, EACCES),
        REFUSE(SYS_fchownat, EACCES),
        REFUSE(SYS_utimensat, EACCES),
        REFUSE(SYS_setxattr, EACCES),
        REFUSE(SYS_lsetxattr, EACCES),
        REFUSE(SYS_fsetxattr, EACCES),
        REFUSE(CALL_SETXATTRAT, EACCES),
        REFUSE(SYS_removexattr, EACCES),
        REFUSE(SYS_lremovexattr, EACCES),
        REFUSE(SYS_fremovexattr, EACCES),
        REFUSE(CALL_REMOVEXATTRAT, EACCES),
        REFUSE(CALL_OPENAT2, ENOSYS), /* a filter cannot see its flags */
#ifdef SYS_open                       /* arm64 does not have these older calls */
        REFUSE(SYS_chmod, EACCES),
        REFUSE(SYS_chown, EACCES),
        REFUSE(SYS_lchown, EACCES),
        REFUSE(SYS_utime, EACCES),
        REFUSE(SYS_utimes, EACCES),
        REFUSE(SYS_futimesat, EACCES),
        REFUSE_MODE_3(SYS_open, 1),
#endif
        REFUSE_MODE_3(SYS_openat, 2),
        ALLOW_THE_REST,
    };
    struct sock_fprog filter = {.len = array_len(steps), .filter = steps};
    (void)prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter);
#endif
}

bool confinement_enter(int rules)
{
    refuse_other_changes();
    return syscall(CALL_RESTRICT_SELF, rules, 0U) == 0;
}
