/* Structured log lines: time, level, module, and a message with key=value pairs.
 *
 * Where the lines go is the one process-wide object of base/. Log where you decide, and not where
 * an error passes through: a function either logs an error or returns it. Never log tokens,
 * passwords or keys. Thread: any. A line is written with one write(2). */
#ifndef TESSERA_BASE_LOG_H
#define TESSERA_BASE_LOG_H

#include <stdbool.h>
#include <stdint.h>

enum log_level { LOG_ERROR, LOG_WARN, LOG_INFO, LOG_DEBUG };

/* Called with one complete line without newline. */
typedef void (*log_sink_fn)(void *arg, enum log_level level, const char *line);

/* Append lines to @path (NULL = standard error, which never holds up the caller: lines that it does
 * not take at once are lost, and counted in the log). Returns 0 or the error of the open. Reopens
 * on a second call. */
int log_open(const char *path);
/* Lines that would go to standard error go to systemd's journal instead, if that is where standard
 * error leads. There, each `key=value` of a message is a field of its own. @socket_path: the
 * journal's. Returns whether they do. Call it before there are other threads. */
bool log_find_journal(const char *socket_path);
/* Opens the file anew if @path, with which it was opened, names another one or none: somebody has
 * moved or removed it, and sends no signal. Call it now and then; it acts at the second call, as
 * log rotation may be at work. Thread: that of log_open. */
void log_follow(const char *path);
/* Why the last line could not be written into the file, or the file not be opened anew (errno), or
 * 0. Such lines go to standard error or to the journal. ETIMEDOUT: a write does not return. */
int log_file_error(void);
/* From now on a thread writes the lines, so that a stuck file holds up nobody else. Lines that do
 * not fit into its queue are lost, and counted in the log. Call it before there are other threads.
 */
int log_start_thread(void);
/* Waits a short while until that thread has written all lines. Call it before the process ends. */
void log_flush(void);
/* log_flush, and then _exit(2). */
_Noreturn void log_exit(int code);
void log_set_level(enum log_level level);
/* Replace the sink (tests, simulator); NULL restores the file. */
void log_set_sink(log_sink_fn fn, void *arg);
/* Name of the host shown in each line of the calling thread (simulator: many hosts in one). */
void log_set_host(const char *name);
/* That name, or "" if there is none. Threads of loops and pools inherit it from their creator. */
const char *log_host(void);
/* Where times come from, microseconds since the epoch (simulator); NULL restores the wall clock. */
void log_set_clock(int64_t (*fn)(void *arg), void *arg);

void log_write(enum log_level level, const char *module, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* As log_info, for a caller that has redacted each value before it quoted it. log_write redacts the
 * whole message, and may take a closing quote for part of a URL's password. */
void log_redacted(const char *module, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#define log_error(module, ...) log_write(LOG_ERROR, module, __VA_ARGS__)
#define log_warn(module, ...) log_write(LOG_WARN, module, __VA_ARGS__)
#define log_info(module, ...) log_write(LOG_INFO, module, __VA_ARGS__)
#define log_debug(module, ...) log_write(LOG_DEBUG, module, __VA_ARGS__)

#endif
