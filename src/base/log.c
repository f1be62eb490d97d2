#include "tessera/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/log_journal.h"
#include "base/log_queue.h"
#include "tessera/base/err.h"
#include "tessera/base/quote.h"
#include "tessera/base/redact.h"
#include "tessera/base/log_reopen.h"
#include "tessera/base/str.h"

/* This needs no lock, because the descriptor's number never changes once a file is open. Opening a
 * file again replaces the file behind the number with dup3, so a writer on another thread never
 * uses a closed one. */

enum { LINE_MAX_BYTES = 8192, MESSAGE_MAX_BYTES = 4096, HOST_MAX = 64 };

static atomic_int log_fd = STDERR_FILENO;
static atomic_bool in_file;
static atomic_int file_errno; /* of the last line */
static atomic_int gone_errno; /* of the last attempt to open the file anew */
static atomic_bool torn;      /* the file ends in the middle of a line */
static atomic_uint lost;      /* lines that standard error did not take */
static atomic_int log_level_max = LOG_INFO;
static _Atomic(log_sink_fn) sink_fn;
static _Atomic(void *) sink_arg;
static int64_t (*_Atomic clock_fn)(void *);
static _Atomic(void *) clock_arg;
static _Thread_local char host_name[HOST_MAX];

static const char *const level_names[] = {"ERROR", "WARN", "INFO", "DEBUG"};

int log_open(const char *path)
{
    int current = atomic_load(&log_fd);
    int fd = STDERR_FILENO;
    if (path != NULL) {
        fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0640);
        if (fd < 0) {
            return err_from_errno(errno);
        }
        atomic_store(&in_file, true);
        if (current == STDERR_FILENO) {
            atomic_store(&log_fd, fd);
            return 0;
        }
    }
    if (fd == current) {
        return 0;
    }
    int rv = dup3(fd, current, O_CLOEXEC) < 0 ? TSR_EIO : 0;
    if (path != NULL) {
        close(fd);
    } else {
        atomic_store(&in_file, false);
    }
    return rv;
}

static void follow(const char *path)
{
    static bool missed;
    struct stat named, opened;
    bool same = stat(path, &named) == 0 && fstat(atomic_load(&log_fd), &opened) == 0 &&
                named.st_ino == opened.st_ino && named.st_dev == opened.st_dev;
    if (same || !atomic_load(&in_file)) {
        missed = false;
        atomic_store(&gone_errno, 0);
    } else if (!missed) {
        missed = true;
    } else {
        errno = 0;
        atomic_store(&gone_errno, log_open(path) == 0 ? 0 : errno);
    }
}

void log_follow(const char *path)
{
    if (!log_queue_follow(path)) {
        follow(path);
    }
}

static void reopen(const char *path)
{
    if (log_open(path[0] != '\0' ? path : NULL) != 0) {
        log_warn("daemon", "cannot open the log file %s", path);
    }
}

void log_reopen(const char *path)
{
    if (!log_queue_reopen(path)) {
        reopen(path);
    }
}

void log_set_level(enum log_level level)
{
    atomic_store(&log_level_max, (int)level);
}

void log_set_sink(log_sink_fn fn, void *arg)
{
    atomic_store(&sink_fn, NULL);
    atomic_store(&sink_arg, arg);
    atomic_store(&sink_fn, fn);
}

void log_set_clock(int64_t (*fn)(void *arg), void *arg)
{
    atomic_store(&clock_fn, NULL);
    atomic_store(&clock_arg, arg);
    atomic_store(&clock_fn, fn);
}

void log_set_host(const char *name)
{
    (void)str_copy(host_name, sizeof(host_name), name == NULL ? "" : name);
}

const char *log_host(void)
{
    return host_name;
}

static int64_t wall_us(void)
{
    int64_t (*fn)(void *) = atomic_load(&clock_fn);
    if (fn != NULL) {
        return fn(atomic_load(&clock_arg));
    }
    struct timespec ts;
    clock_gettime(CLOCK_REALTIME, &ts);
    return (int64_t)ts.tv_sec * 1000000 + ts.tv_nsec / 1000;
}

static size_t put_head(char *line, size_t size, enum log_level level, const char *module)
{
    char when[TIME_TEXT];
    time_format_micros(wall_us(), when);
    memcpy(when + strlen(when) - 4, "Z", 2); /* milliseconds are enough */
    const char *sep = host_name[0] == 0 ? "" : " host=";
    int n = snprintf(line, size, "%s %s %s%s%s ", when, level_names[level], module, sep, host_name);
    return n < 0 ? 0 : (size_t)n < size ? (size_t)n : size - 1;
}

/* A message from outside must not be able to add a line or move a terminal's cursor. */
size_t log_escape(char *out, size_t size, const char *text, size_t length)
{
    static const char digits[] = "0123456789abcdef";
    size_t n = 0;
    bool in_high = false; /* the first byte of U+0080 to U+009F came last */
    for (size_t i = 0; i < length && n + 4 < size; i++) {
        unsigned char c = (unsigned char)text[i];
        bool high = c == 0xc2 && i + 1 < length && text_control_size(text + i) > 0;
        if (c >= 0x20 && c != 0x7f && !high && !in_high) {
            out[n++] = (char)c;
            continue;
        }
        in_high = high;
        out[n++] = '\\';
        if (c == '\n' || c == '\t' || c == '\r') {
            out[n++] = c == '\n' ? 'n' : c == '\t' ? 't' : 'r';
        } else {
            out[n++] = 'x';
            out[n++] = digits[c >> 4];
            out[n++] = digits[c & 15];
        }
    }
    out[n] = 0;
    return n;
}

/* write(2) waits while the reader of a pipe or a terminal does not read, and the whole host would
 * wait with it. The flag O_NONBLOCK would also count for other processes that have the same
 * standard error, so the pipe is opened once more. */
static ssize_t write_soon(const char *line, size_t size)
{
    struct stat s;
    if (fstat(STDERR_FILENO, &s) != 0 || S_ISREG(s.st_mode)) {
        return write(STDERR_FILENO, line, size);
    }
    if (S_ISSOCK(s.st_mode)) {
        return send(STDERR_FILENO, line, size, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
    int fd = open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd < 0) { /* a terminal of another user */
        struct pollfd p = {.fd = STDERR_FILENO, .events = POLLOUT};
        return poll(&p, 1, 0) == 1 ? write(STDERR_FILENO, line, size) : -1;
    }
    ssize_t wrote = write(fd, line, size);
    (void)close(fd);
    return wrote;
}

static void write_error(const char *line, size_t size)
{
    char notice[256];
    unsigned count = atomic_exchange(&lost, 0);
    if (count > 0) {
        size_t n = put_head(notice, sizeof(notice), LOG_WARN, "log");
        n += (size_t)snprintf(notice + n, sizeof(notice) - n,
                              "%u lines were lost, because standard error was blocked\n", count);
        if (write_soon(notice, n) != (ssize_t)n) {
            (void)atomic_fetch_add(&lost, count + 1);
            return;
        }
    }
    if (write_soon(line, size) < 0) {
        (void)atomic_fetch_add(&lost, 1);
    }
}

/* Returns 0 or the errno. */
static int write_file(const char *line, size_t size)
{
    int fd = atomic_load(&log_fd);
    if (atomic_load(&torn) && write(fd, "\n", 1) == 1) {
        atomic_store(&torn, false);
    }
    ssize_t wrote = write(fd, line, size);
    if (wrote > 0 && wrote < (ssize_t)size) {
        atomic_store(&torn, true);
    }
    return wrote == (ssize_t)size ? 0 : wrote < 0 ? errno : ENOSPC;
}

static bool journal_stands_in(void)
{
    return journal_found() && atomic_load(&in_file) && atomic_load(&file_errno) != 0;
}

/* A full disk must not stop the service. The lines then go where they would go without a file. */
static void write_lines(const char *lines, size_t size)
{
    if (atomic_load(&in_file)) {
        bool in_journal = journal_stands_in();
        int failed = write_file(lines, size);
        atomic_store(&file_errno, failed);
        if (failed == 0 || in_journal) {
            return;
        }
    }
    for (const char *line = lines; line < lines + size;) {
        const char *next = (const char *)rawmemchr(line, '\n') + 1;
        write_error(line, (size_t)(next - line));
        line = next;
    }
}

static enum log_queue_rank rank_of(const struct log_record *r)
{
    if (r->level <= LOG_WARN) {
        return LOG_QUEUE_URGENT;
    }
    return strcmp(r->module, "access") == 0 ? LOG_QUEUE_BULK : LOG_QUEUE_USUAL;
}

static void write_record(struct log_record *r)
{
    char line[LINE_MAX_BYTES];
    log_sink_fn sink = atomic_load(&sink_fn);
    if (sink == NULL && journal_found() && !atomic_load(&in_file) && journal_send(r)) {
        return;
    }
    size_t n = put_head(line, sizeof(line) - 1, r->level, r->module);
    n += log_escape(line + n, sizeof(line) - 1 - n, r->message, strlen(r->message));
    if (sink != NULL) {
        sink(atomic_load(&sink_arg), r->level, line);
        return;
    }
    line[n++] = '\n';
    if (journal_stands_in()) {
        (void)journal_send(r);
    }
    if (!log_queue_push(line, n, rank_of(r))) {
        write_lines(line, n);
    }
}

static void tell_lost(unsigned lines)
{
    log_warn("log", "%u lines were lost, because the log was written too slowly", lines);
}

int log_start_thread(void)
{
    static const struct log_queue_ops ops = {
        .write = write_lines, .lost = tell_lost, .follow = follow, .reopen = reopen};
    return log_queue_start(&ops);
}

void log_flush(void)
{
    log_queue_flush();
}

void log_exit(int code)
{
    log_flush();
    _exit(code);
}

int log_file_error(void)
{
    int failed = log_queue_stuck() ? ETIMEDOUT : atomic_load(&file_errno);
    return failed != 0 ? failed : atomic_load(&gone_errno);
}

static void write_message(enum log_level level, const char *module, bool redact, const char *fmt,
                          va_list args)
{
    if ((int)level > atomic_load_explicit(&log_level_max, memory_order_relaxed)) {
        return;
    }
    int saved_errno = errno;
    char message[MESSAGE_MAX_BYTES];
    struct log_record record = {
        .level = level, .module = module, .host = host_name, .message = message, .fmt = fmt};
    va_copy(record.args, args);
    int need = vsnprintf(message, sizeof(message), fmt, args);
    if (need < 0) {
        message[0] = 0;
    } else if ((size_t)need >= sizeof(message)) {
        memcpy(message + sizeof(message) - 4, "...", 4);
    }
    if (redact && redact_access(message)) {
        record.fmt = ""; /* the journal's fields are no longer where the format puts them */
    }
    write_record(&record);
    va_end(record.args);
    errno = saved_errno;
}

void log_write(enum log_level level, const char *module, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    write_message(level, module, true, fmt, args);
    va_end(args);
}

void log_redacted(const char *module, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    write_message(LOG_INFO, module, false, fmt, args);
    va_end(args);
}
