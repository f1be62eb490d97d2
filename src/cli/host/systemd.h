/* The packaged units of this machine, for commands that set them up. Calls block. A function that
 * returns false has printed the reason, unless it asks a question. */
#ifndef CLI_HOST_SYSTEMD_H
#define CLI_HOST_SYSTEMD_H

#include <stdbool.h>
#include <sys/types.h>

#define SYSTEMD_WORDS(...) ((const char *const[]){"systemctl", __VA_ARGS__, NULL})

/* Returns the process that listens on the local socket at @path, or 0 if it is unknown. */
pid_t systemd_process_at(const char *path);
/* Whether @pid is tesserad.service. A daemon that was started in another way is not, and a command
 * for it must leave the units alone. */
bool systemd_runs(pid_t pid);
/* Whether this process belongs to the service @unit. */
bool systemd_is_inside(const char *unit);

/* Runs SYSTEMD_WORDS(...), and waits for it without a limit that matters. */
bool systemd_do(const char *const *words);
/* Returns a property of a unit, which the caller frees. It is empty if systemd does not tell. */
char *systemd_property(const char *unit, const char *name);

/* Replaces a file in one step. It keeps its mode, and a new one can be read by all. */
bool systemd_write_file(const char *path, const char *text);
/* The same for the drop-in @name of @unit. NULL as @text removes it. Run daemon-reload next. */
bool systemd_drop_in(const char *unit, const char *name, const char *text);

#endif
