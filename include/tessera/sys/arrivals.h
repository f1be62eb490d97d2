/* When another machine last completed a TCP handshake with this process's API. Most firewalls leave
 * established connections alone, so only a new one shows what the next client will get.
 *
 * Thread: any. */
#ifndef TESSERA_SYS_ARRIVALS_H
#define TESSERA_SYS_ARRIVALS_H

#include <stdint.h>

enum { ARRIVALS_LONG_AGO_MS = 3600 * 1000 }; /* the highest age, which also stands for never */

/* While an accept queue of the API is full, handshakes fail because too many have succeeded. Both
 * ages are 0 then. */
struct arrival_ages {
    uint64_t any_ms;     /* at the advertised address or the virtual IP */
    uint64_t virtual_ms; /* at the virtual IP */
};

/* Names the advertised "host:port" of the API. The machine's other addresses may be on other
 * networks, so they count only if this one is a name or is translated by NAT. */
void arrivals_watch(const char *address);
void arrivals_note(int fd); /* some listener has accepted it */
struct arrival_ages arrivals_ages(void);

#endif
