#include "disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tessera/base/assert.h"

enum { FILES_MAX = 12, STATES_MAX = 16, NAME_BYTES = 32, PATH_SIZE = 300, PAGE = 4096 };

struct name {
    char text[NAME_BYTES];
    ino_t inode;
    bool is_link; /* to LMDB's lock table in the memory of the process that made it */
};

/* The names of the folder at one time. */
struct names {
    struct name list[FILES_MAX];
    unsigned count;
};

/* What a file held when it was last synced; none: nothing. */
struct durable {
    ino_t inode;
    char *data;
    size_t size;
};

static struct disk {
    pthread_mutex_t lock;
    char folder[PATH_SIZE], target[PATH_SIZE];
    struct durable files[FILES_MAX], next[FILES_MAX]; /* @next: in the target folder */
    struct names states[STATES_MAX];                  /* since the folder was synced */
    unsigned state_count, calls, end_at, fail_at, fail_until;
    int error;
    enum disk_end how;
    bool ended, failed, made;
    uint64_t random;
    void (*on_end)(void);
} disk = {.lock = PTHREAD_MUTEX_INITIALIZER};

static uint64_t draw(uint64_t below)
{
    disk.random ^= disk.random << 13;
    disk.random ^= disk.random >> 7;
    disk.random ^= disk.random << 17;
    return (disk.random >> 11) % below;
}

/* --- files ------------------------------------------------------------------------------------ */

static void path_of(char out[PATH_SIZE + NAME_BYTES], const char *folder, const char *name)
{
    tsr_assert(snprintf(out, PATH_SIZE + NAME_BYTES, "%s/%s", folder, name) <
               PATH_SIZE + NAME_BYTES);
}

static void list_names(struct names *out)
{
    char path[PATH_SIZE + NAME_BYTES];
    struct stat st;
    DIR *dir = opendir(disk.folder);
    out->count = 0;
    for (struct dirent *e = dir != NULL ? readdir(dir) : NULL; e != NULL; e = readdir(dir)) {
        path_of(path, disk.folder, e->d_name);
        if (e->d_name[0] != '.' && lstat(path, &st) == 0) {
            tsr_assert(out->count < FILES_MAX && strlen(e->d_name) < NAME_BYTES);
            struct name *n = &out->list[out->count++];
            (void)snprintf(n->text, sizeof(n->text), "%.31s", e->d_name);
            n->inode = st.st_ino;
            n->is_link = S_ISLNK(st.st_mode);
        }
    }
    if (dir != NULL) {
        (void)closedir(dir);
    }
}

static const char *name_of(const struct names *names, ino_t inode)
{
    for (unsigned i = 0; i < names->count; i++) {
        if (names->list[i].inode == inode) {
            return names->list[i].text;
        }
    }
    return NULL;
}

static char *read_file(const char *path, size_t *size_out)
{
    struct stat st;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    tsr_assert(fd >= 0 && fstat(fd, &st) == 0);
    char *data = malloc((size_t)st.st_size + 1);
    tsr_assert(data != NULL && read(fd, data, (size_t)st.st_size) == st.st_size);
    (void)close(fd);
    *size_out = (size_t)st.st_size;
    return data;
}

static ino_t write_file(const char *path, const char *data, size_t size)
{
    struct stat st;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    tsr_assert(fd >= 0 && write(fd, data, size) == (ssize_t)size && fstat(fd, &st) == 0);
    (void)close(fd);
    return st.st_ino;
}

static struct durable *durable_of(struct durable *files, ino_t inode, bool make)
{
    struct durable *unused = NULL;
    for (unsigned i = 0; i < FILES_MAX; i++) {
        if (files[i].inode == inode) {
            return &files[i];
        }
        unused = unused == NULL && files[i].inode == 0 ? &files[i] : unused;
    }
    if (make) {
        tsr_assert(unused != NULL);
        *unused = (struct durable){.inode = inode};
        return unused;
    }
    return NULL;
}

static void keep(struct durable *files, ino_t inode, char *data, size_t size)
{
    struct durable *d = durable_of(files, inode, true);
    free(d->data);
    d->data = data;
    d->size = size;
}

static void forget(struct durable *files)
{
    for (unsigned i = 0; i < FILES_MAX; i++) {
        free(files[i].data);
        files[i] = (struct durable){0};
    }
}

/* --- the end ---------------------------------------------------------------------------------- */

/* Of what was written since the sync some reached the disk, as it likes. */
static size_t mix(char *now, size_t size, const struct durable *d)
{
    size_t old = d != NULL ? d->size : 0, unit = draw(4) == 0 ? 512 : PAGE;
    uint64_t of_eight = 1 + draw(7);
    bool metas = draw(4) != 0;
    for (size_t at = 0; at < size; at += unit) {
        size_t n = size - at < unit ? size - at : unit;
        if (draw(8) < of_eight || (metas && at < 2UL * PAGE)) {
            continue;
        }
        size_t had = at >= old ? 0 : old - at < n ? old - at : n;
        if (had > 0) {
            memcpy(now + at, d->data + at, had);
        }
        memset(now + at + had, 0, n - had);
    }
    if (size <= old) { /* cut shorter since: not done by what is tested here */
        return size;
    }
    return draw(2) == 0 ? old : old + draw((size - old) / PAGE + 1) * PAGE;
}

static void copy_file(const struct name *name, const struct names *now)
{
    char from[PATH_SIZE + NAME_BYTES], to[PATH_SIZE + NAME_BYTES], *data, *before = NULL;
    const char *current = name_of(now, name->inode);
    const struct durable *d = durable_of(disk.files, name->inode, false);
    size_t size = 0, old = d != NULL ? d->size : 0;
    path_of(to, disk.target, name->text);
    if (name->is_link) { /* in the next process it leads nowhere */
        tsr_assert(symlink("/proc/self/fd/9999", to) == 0);
        return;
    }
    if (current != NULL) {
        path_of(from, disk.folder, current);
        data = read_file(from, &size);
    } else { /* unlinked since */
        data = malloc(old + 1);
        tsr_assert(data != NULL);
        size = old;
        memcpy(data, old > 0 ? d->data : "", old);
    }
    if (disk.how == DISK_CUT) {
        size = mix(data, size, d);
    } else if (old > 0) {
        before = malloc(old);
        tsr_assert(before != NULL);
        memcpy(before, d->data, old);
    }
    ino_t inode = write_file(to, data, size);
    if (disk.how == DISK_CUT) {
        keep(disk.next, inode, data, size);
    } else {
        free(data);
        keep(disk.next, inode, before, old);
    }
}

static void end_now(void)
{
    struct names now;
    list_names(&now);
    const struct names *names = &now;
    if (disk.how == DISK_CUT && disk.state_count > 0) {
        unsigned which = (unsigned)draw(disk.state_count + 1);
        names = which == disk.state_count ? &now : &disk.states[which];
    }
    disk.ended = true;
    disk.on_end();
    tsr_assert(mkdir(disk.target, 0700) == 0);
    for (unsigned i = 0; i < names->count; i++) {
        copy_file(&names->list[i], &now);
    }
}

/* --- watching --------------------------------------------------------------------------------- */

/* Counts a call; an error that it shall return, or 0. */
static int call(void)
{
    disk.calls++;
    if (disk.how != DISK_RUNS && !disk.ended && disk.calls == disk.end_at) {
        end_now();
    }
    if (disk.error != 0 && disk.calls >= disk.fail_at && disk.calls < disk.fail_until) {
        disk.failed = true;
        return disk.error;
    }
    return 0;
}

static void note_names(bool synced)
{
    disk.state_count = synced ? 0 : disk.state_count;
    if (disk.state_count < STATES_MAX) {
        list_names(&disk.states[disk.state_count++]);
    }
}

static bool in_folder(int fd, struct stat *st, bool *is_folder_out)
{
    struct names now;
    struct stat folder;
    *is_folder_out = false;
    if (disk.folder[0] == '\0' || fstat(fd, st) != 0 || stat(disk.folder, &folder) != 0 ||
        st->st_dev != folder.st_dev) {
        return false;
    }
    *is_folder_out = st->st_ino == folder.st_ino;
    list_names(&now);
    return *is_folder_out || name_of(&now, st->st_ino) != NULL;
}

static int sync_fd(int fd)
{
    struct stat st;
    struct names now;
    char path[PATH_SIZE + NAME_BYTES];
    bool is_folder;
    int error = 0;
    pthread_mutex_lock(&disk.lock);
    if (in_folder(fd, &st, &is_folder)) {
        error = call();
        list_names(&now);
        const char *name = name_of(&now, st.st_ino);
        if (error == 0 && is_folder) {
            note_names(true);
        } else if (error == 0 && name != NULL) {
            size_t size;
            path_of(path, disk.folder, name);
            char *data = read_file(path, &size);
            keep(disk.files, st.st_ino, data, size);
        }
    }
    pthread_mutex_unlock(&disk.lock);
    errno = error;
    return error == 0 ? 0 : -1;
}

/* Locks, and counts the call when it is on a file of the folder. */
static int begin_write(int fd)
{
    struct stat st;
    bool is_folder;
    pthread_mutex_lock(&disk.lock);
    return in_folder(fd, &st, &is_folder) ? call() : 0;
}

static ssize_t end_write(int error, ssize_t rv)
{
    int number = error != 0 ? error : errno;
    pthread_mutex_unlock(&disk.lock);
    errno = number;
    return error != 0 ? -1 : rv;
}

static int begin_names(const char *path)
{
    size_t n = strlen(disk.folder);
    pthread_mutex_lock(&disk.lock);
    if (n == 0 || strncmp(path, disk.folder, n) != 0 || path[n] != '/') {
        return 0;
    }
    note_names(false);
    return call();
}

/* --- in place of the C library's -------------------------------------------------------------- */

int fsync(int fd)
{
    return sync_fd(fd);
}

int fdatasync(int fd)
{
    return sync_fd(fd);
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t at)
{
    int error = begin_write(fd);
    return end_write(error, error != 0 ? -1 : syscall(SYS_pwrite64, fd, data, size, at));
}

ssize_t pwrite64(int fd, const void *data, size_t size, off_t at) __attribute__((alias("pwrite")));

ssize_t writev(int fd, const struct iovec *parts, int count)
{
    int error = begin_write(fd);
    return end_write(error, error != 0 ? -1 : syscall(SYS_writev, fd, parts, count));
}

int ftruncate(int fd, off_t size)
{
    int error = begin_write(fd);
    return (int)end_write(error, error != 0 ? -1 : syscall(SYS_ftruncate, fd, size));
}

int ftruncate64(int fd, off_t size) __attribute__((alias("ftruncate")));

int rename(const char *from, const char *to)
{
    int error = begin_names(from);
    return (int)end_write(error,
                          error != 0 ? -1 : syscall(SYS_renameat, AT_FDCWD, from, AT_FDCWD, to));
}

int unlink(const char *path)
{
    int error = begin_names(path);
    return (int)end_write(error, error != 0 ? -1 : syscall(SYS_unlinkat, AT_FDCWD, path, 0));
}

/* --- for the test ----------------------------------------------------------------------------- */

void disk_observe(const char *folder)
{
    struct names now;
    char path[PATH_SIZE + NAME_BYTES];
    pthread_mutex_lock(&disk.lock);
    bool follows = disk.ended && strcmp(folder, disk.target) == 0;
    if (follows) {
        forget(disk.files);
        memcpy(disk.files, disk.next, sizeof(disk.files));
        memset(disk.next, 0, sizeof(disk.next));
    } else if (strcmp(folder, disk.folder) != 0) {
        forget(disk.files);
        forget(disk.next);
    }
    (void)snprintf(disk.folder, sizeof(disk.folder), "%s", folder);
    list_names(&now);
    for (unsigned i = 0; i < now.count; i++) {
        if (!now.list[i].is_link && durable_of(disk.files, now.list[i].inode, false) == NULL) {
            size_t size;
            path_of(path, folder, now.list[i].text);
            char *data = read_file(path, &size);
            keep(disk.files, now.list[i].inode, data, size);
        }
    }
    disk.state_count = 0;
    note_names(true);
    disk.how = DISK_RUNS;
    disk.ended = false;
    disk.error = 0;
    pthread_mutex_unlock(&disk.lock);
}

void disk_end_at(unsigned calls, enum disk_end how, uint64_t seed, const char *target,
                 void (*on_end)(void))
{
    pthread_mutex_lock(&disk.lock);
    (void)snprintf(disk.target, sizeof(disk.target), "%s", target);
    disk.random = seed * 0x9e3779b97f4a7c15u | 1;
    disk.on_end = on_end;
    disk.how = how;
    disk.ended = false;
    disk.end_at = disk.calls + calls;
    if (calls == 0 && how != DISK_RUNS) {
        end_now();
    }
    pthread_mutex_unlock(&disk.lock);
}

bool disk_ended(void)
{
    pthread_mutex_lock(&disk.lock);
    bool ended = disk.ended;
    pthread_mutex_unlock(&disk.lock);
    return ended;
}

void disk_fail_at(unsigned calls, unsigned count, int error)
{
    pthread_mutex_lock(&disk.lock);
    disk.fail_at = disk.calls + calls;
    disk.fail_until = disk.fail_at + count;
    disk.error = calls == 0 ? 0 : error;
    disk.failed = false;
    pthread_mutex_unlock(&disk.lock);
}

bool disk_failed(void)
{
    pthread_mutex_lock(&disk.lock);
    bool failed = disk.failed;
    pthread_mutex_unlock(&disk.lock);
    return failed;
}

unsigned disk_calls(void)
{
    pthread_mutex_lock(&disk.lock);
    unsigned calls = disk.calls;
    pthread_mutex_unlock(&disk.lock);
    return calls;
}
