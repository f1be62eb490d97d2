/* Private to base: the thread that writes the log, so that no other thread waits for its disk. */
#ifndef BASE_LOG_QUEUE_H
#define BASE_LOG_QUEUE_H

#include <stdbool.h>
#include <stddef.h>

/* These run on that thread, and may block. */
struct log_queue_ops {
    void (*write)(const char *lines, size_t size);
    void (*lost)(unsigned lines);
    void (*follow)(const char *path);
    void (*reopen)(const char *path);
};

enum log_queue_rank {
    LOG_QUEUE_BULK, /* may wait a moment for more lines */
    LOG_QUEUE_USUAL,
    LOG_QUEUE_URGENT, /* may use the last part of the queue */
};

int log_queue_start(const struct log_queue_ops *ops);
/* These three return false without such a thread. A line that finds no room is counted as lost. */
bool log_queue_push(const char *line, size_t size, enum log_queue_rank rank);
bool log_queue_follow(const char *path);
bool log_queue_reopen(const char *path);
/* Waits until all lines are written, but not for a log that is stuck. */
void log_queue_flush(void);
/* Whether the thread has waited for one call for several seconds. */
bool log_queue_stuck(void);

#endif
