/* Opens the log again while a daemon runs, as log rotation asks for. */
#ifndef TESSERA_BASE_LOG_REOPEN_H
#define TESSERA_BASE_LOG_REOPEN_H

/* Like log_open, but "" means standard error, and a failure is logged. Creating a file may wait for
 * the disk, so the thread of log_start_thread does it, before it writes any later line. */
void log_reopen(const char *path);

#endif
