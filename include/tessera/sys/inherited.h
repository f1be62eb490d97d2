/* What a process inherits from the one that started it: open files, signal dispositions, the signal
 * mask, the file mode mask and limits. A shell, a service manager or a test may leave any of them
 * in an unusual state, which must not change how the program behaves. Thread: the first one, before
 * there are others. */
#ifndef TESSERA_SYS_INHERITED_H
#define TESSERA_SYS_INHERITED_H

#include <stdint.h>

/* Makes sure that standard input, output and error exist, by opening /dev/null for those that are
 * closed. Otherwise the next opened file would get their number, and messages would be written into
 * it. */
void inherited_files(void);

/* Does the above, and resets the rest. Each signal has its default action, and none is blocked. A
 * broken pipe and a file over the size limit are errors of the call and do not end the process.
 * This process can read what it creates, and only its own user can change it. Limits are as high as
 * this process may set them. */
void inherited_settle(void);

/* The largest file that this process may write; UINT64_MAX without a limit. */
uint64_t inherited_file_max(void);

/* How many listening sockets the service manager has passed (see sd_listen_fds(3)). listener_open
 * takes one by INHERITED_ADDRESS and its file descriptor. */
int inherited_sockets(void);
enum { INHERITED_SOCKET_FIRST = 3 };
#define INHERITED_ADDRESS "inherited/"

/* For a process that is about to execute its program again, on any thread. Only the standard files
 * and the service manager's sockets will stay open. Libraries such as LMDB and libcurl open others
 * without O_CLOEXEC. */
void inherited_pass_on(void);

#endif
