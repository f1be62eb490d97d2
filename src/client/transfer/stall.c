#include "client/transfer/stall.h"

#include <stdio.h>

#include "tessera/base/err.h"
#include "tessera/base/str.h"
#include "tessera/client/format.h"
#include "tessera/client/observer.h"
#include "tessera/sys/clock.h"

/* Hosts that choose a leader or change an address are back before that. */
enum { TELL_AFTER_MS = 6000, SHOW_EVERY_MS = 1000 };
/* When a host has filled up, the others know it within a second or two, and then choose another. */
enum { FULL_SURE_MS = 4000 };

void stall_begin(struct stall *p, uint64_t hosts_ms, uint64_t room_ms)
{
    *p = (struct stall){.hosts_ms = hosts_ms, .room_ms = room_ms, .since_ms = clock_now_ms()};
}

void stall_arrived(struct stall *p)
{
    if (p->told) {
        observer_transfer_clear();
        observer_problem("the upload continues");
    }
    p->told = false;
    p->kind = STALL_SILENT;
    p->why[0] = '\0';
    p->full_ms = 0;
    p->since_ms = clock_now_ms();
}

void stall_flows(struct stall *p)
{
    if (p->kind == STALL_SILENT) {
        stall_arrived(p);
    }
}

void stall_fails(struct stall *p, enum stall_kind kind, const char *why)
{
    if ((kind == STALL_FULL) != (p->kind == STALL_FULL)) {
        p->told = false; /* another reason is another sentence */
    }
    if (p->why[0] == '\0' && why != NULL && why[0] != '\0') {
        p->told = false; /* now it is known */
    }
    if (kind == STALL_FULL && p->full_ms == 0) {
        p->full_ms = clock_now_ms();
    }
    p->kind = kind;
    (void)str_copy(p->why, sizeof(p->why), why != NULL ? why : "");
}

static uint64_t limit_of(const struct stall *p)
{
    return p->kind == STALL_FULL ? p->room_ms : p->hosts_ms;
}

static void tell(struct stall *p)
{
    char limit[32], again[80] = "", next[200];
    format_duration(limit_of(p) / 1000, limit);
    if (!p->undone) {
        (void)snprintf(again, sizeof(again),
                       " If you end it, run the same command again %s to continue.",
                       p->kind == STALL_FULL ? "soon" : "within a day");
    }
    (void)snprintf(next, sizeof(next),
                   "The upload waits for up to %s, and resumes automatically.%s", limit, again);
    if (p->kind == STALL_FULL) {
        observer_problem("%s Delete images that nobody needs and purge those that are kept, or ask "
                         "an administrator for more room. %s",
                         p->why, next);
    } else if (p->why[0] != '\0') {
        observer_problem("no host accepts data at the moment (%s). Check the network, or ask an "
                         "administrator to start the hosts. %s",
                         p->why, next);
    } else {
        observer_problem("no host has accepted data for a while. They are busy, or the network is "
                         "slow or down. %s",
                         next);
    }
    p->told = true;
}

bool stall_full_unsure(const struct stall *p)
{
    return p->kind == STALL_FULL && clock_now_ms() - p->full_ms < FULL_SURE_MS;
}

bool stall_look(struct stall *p)
{
    if (stall_full_unsure(p)) {
        return true;
    }
    uint64_t now = clock_now_ms(), waited = now - p->since_ms;
    if (waited >= limit_of(p)) {
        observer_transfer_clear();
        return false;
    }
    if (!p->told && (p->kind == STALL_FULL || waited >= TELL_AFTER_MS)) {
        observer_transfer_clear();
        tell(p);
    }
    if (p->told && now - p->shown_ms >= SHOW_EVERY_MS) {
        observer_transfer_waits(waited / 1000);
        p->shown_ms = now;
    }
    return true;
}

int stall_end(const struct stall *p)
{
    if (p->kind == STALL_FULL) {
        observer_problem("%s Make room, and run the same command again%s (HTTP 413)", p->why,
                         p->undone ? "" : " soon to continue");
        return TSR_EFORBIDDEN;
    }
    char cause[sizeof(p->why) + 3] = "";
    if (p->why[0] != '\0') {
        (void)snprintf(cause, sizeof(cause), " (%s)", p->why);
    }
    observer_problem("no host accepts the upload at present%s. Run the same command again%s", cause,
                     p->undone ? "" : " within a day to continue");
    return TSR_EUNAVAILABLE;
}

bool stall_told(const struct stall *p)
{
    return p->told;
}
