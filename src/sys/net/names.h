/* The addresses of the names to which this process connects (names.c). Private to sys/net/.
 * Thread: any. */
#ifndef SYS_NET_NAMES_H
#define SYS_NET_NAMES_H

#include "sys/net/conn.h"

/* Looks the name up in the background, unless that is under way. The result must be released. NULL:
 * out of memory. */
struct name *names_look_up(const char *host, const char *port, uint64_t now_ms);
/* Gives @c the addresses to try, which may be none. False: ask again in *@wait_ms_out. */
bool names_fill(struct name *name, struct conn *c, uint64_t now_ms, uint64_t *wait_ms_out);
void names_release(struct name *name); /* NULL is fine */

#endif
