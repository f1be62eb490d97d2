#include "client/transfer/stall.h"

#include <stdio.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/terminal/meter.h"
#include "tessera/base/str.h"
#include "tessera/sys/clock.h"

enum { MINUTE_MS = 60 * 1000, DAY_MINUTES = 24 * 60, SCRIPTS_WAIT_MINUTES = 5 };
/* Hosts that choose a leader or change an address are back before that. */
enum { TELL_AFTER_MS = 6000, SHOW_EVERY_MS = 1000 };
/* When a host has filled up, the others know it within a second or two, and then choose another. */
enum { FULL_SURE_MS = 4000 };

bool stall_begin(struct stall *p, const char *minutes, bool quiet)
{
    int64_t limit = isatty(STDERR_FILENO) == 1 ? DAY_MINUTES : -1;
    if (minutes != NULL && str_to_i64(minutes, 0, 7 * DAY_MINUTES, &limit) != 0) {
        (void)fprintf(stderr, "tessera: --wait takes minutes, from 0 to %d\n", 7 * DAY_MINUTES);
        return false;
    }
    uint64_t hosts_minutes = (uint64_t)(limit >= 0 ? limit : SCRIPTS_WAIT_MINUTES);
    *p = (struct stall){.quiet = quiet,
                        .hosts_ms = hosts_minutes * MINUTE_MS,
                        .room_ms = (uint64_t)(limit >= 0 ? limit : 0) * MINUTE_MS,
                        .since_ms = clock_now_ms()};
    return true;
}

static bool shows(const struct stall *p)
{
    return !p->quiet && isatty(STDERR_FILENO) == 1;
}

static void clear_line(const struct stall *p)
{
    if (shows(p)) {
        (void)fputs("\r\033[K", stderr);
    }
}

void stall_arrived(struct stall *p)
{
    if (p->told) {
        clear_line(p);
        (void)fputs("tessera: the upload continues\n", stderr);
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
    char limit[32];
    format_duration(limit_of(p) / 1000, limit);
    if (p->kind == STALL_FULL) {
        (void)fprintf(stderr,
                      "tessera: %s Delete images that nobody needs and purge those that are kept, "
                      "or ask an administrator for "
                      "more room.",
                      p->why);
    } else if (p->why[0] != '\0') {
        (void)fprintf(stderr,
                      "tessera: no host accepts data at the moment (%s). Check the network, or ask "
                      "an administrator to start the hosts.",
                      p->why);
    } else {
        (void)fputs("tessera: no host has accepted data for a while. They are busy, or the network "
                    "is slow or down.",
                    stderr);
    }
    (void)fprintf(stderr, " The upload waits for up to %s, and resumes automatically.", limit);
    if (!p->undone) {
        (void)fprintf(stderr, " If you end it, run the same command again %s to continue.",
                      p->kind == STALL_FULL ? "soon" : "within a day");
    }
    (void)fputc('\n', stderr);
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
    char text[32];
    if (waited >= limit_of(p)) {
        clear_line(p);
        return false;
    }
    if (!p->told && (p->kind == STALL_FULL || waited >= TELL_AFTER_MS)) {
        clear_line(p);
        tell(p);
    }
    if (p->told && shows(p) && now - p->shown_ms >= SHOW_EVERY_MS) {
        format_duration(waited / 1000, text);
        (void)fprintf(stderr, "\r\033[Kwaiting for %s", text);
        p->shown_ms = now;
    }
    return true;
}

int stall_end(const struct stall *p)
{
    if (p->kind == STALL_FULL) {
        (void)fprintf(stderr,
                      "tessera: %s Make room, and run the same command again%s (HTTP 413)\n",
                      p->why, p->undone ? "" : " soon to continue");
        return CLI_REFUSED;
    }
    (void)fputs("tessera: no host accepts the upload at present", stderr);
    if (p->why[0] != '\0') {
        (void)fprintf(stderr, " (%s)", p->why);
    }
    (void)fprintf(stderr, ". Run the same command again%s\n",
                  p->undone ? "" : " within a day to continue");
    return CLI_UNAVAILABLE;
}

bool stall_told(const struct stall *p)
{
    return p->told;
}
