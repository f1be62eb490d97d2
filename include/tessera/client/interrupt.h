/* What ends the command from outside: Ctrl+C, an order to stop (SIGTERM), and a terminal that is
 * closed (SIGHUP). */
#ifndef TESSERA_CLIENT_INTERRUPT_H
#define TESSERA_CLIENT_INTERRUPT_H

#include <stdbool.h>

/* After this call, the first such signal only makes interrupt_came true, so that the caller can
 * clean up. The second one ends the command. */
void interrupt_catch(void);
bool interrupt_came(void);
/* The same as a http_client_request.stop, for data that its host does not take. */
bool interrupt_stops(void *arg);

/* From now on such a signal prints @hint before it ends the command: how to continue, or that the
 * work goes on in the cluster. */
void interrupt_say(const char *hint);
/* Before the hint, the signal then writes a copy of @result to standard output, as one or more
 * lines. NULL ends that. Only for a command with one thread. */
void interrupt_print(const char *result);

/* Between these two calls such a signal only makes interrupt_came true, so that the caller can end
 * its step and report it. interrupt_release then lets the signal do what it would have done. A
 * second signal does that at once. A reader of the output that has gone ends nothing meanwhile. */
void interrupt_hold(void);
void interrupt_release(void);

/* The exit code of a command that would end with @code. If it ends early because of SIGTERM or
 * SIGHUP, it ends by that signal, as it would if it had nothing to clean up. */
int interrupt_end(int code);

#endif
