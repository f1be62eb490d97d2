/* Reports a stalled upload to the observer, and decides how long the upload waits. It reports the
 * reason once, within seconds, and after that the time that has passed. Only the main thread calls
 * these functions. */
#ifndef CLIENT_TRANSFER_STALL_H
#define CLIENT_TRANSFER_STALL_H

#include <stdbool.h>
#include <stdint.h>

struct stall {
    uint64_t hosts_ms, room_ms; /* how long it waits for hosts, and for room on their disks */
    bool undone;                /* an upload that ends early cannot be continued */
    /* private */
    uint64_t since_ms, shown_ms; /* when something arrived last */
    uint64_t full_ms;            /* when hosts first had no room after that; 0: they had */
    bool told;
    enum stall_kind { STALL_SILENT, STALL_REFUSED, STALL_FULL } kind;
    char why[400];
};

void stall_begin(struct stall *p, uint64_t hosts_ms, uint64_t room_ms);
/* Something arrived: all is well. */
void stall_arrived(struct stall *p);
/* Data flows. That proves nothing after hosts refused what had flowed to them. */
void stall_flows(struct stall *p);
/* Nothing gets through at present: no host answers, or those that answer refuse the data, or there
 * is no room on them. @why may be NULL: the reason is not known. */
void stall_fails(struct stall *p, enum stall_kind kind, const char *why);
/* Whether hosts have lacked room for so short a time that others may have some. */
bool stall_full_unsure(const struct stall *p);
/* Tells the user when it is time. Call it about once a second. Returns whether to go on. */
bool stall_look(struct stall *p);
/* stall_look said no: tells how it goes on, and returns the error code. */
int stall_end(const struct stall *p);
/* Whether it waits, and has said so. */
bool stall_told(const struct stall *p);

#endif
