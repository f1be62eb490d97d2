/* A command that runs under a timer tells the cluster how it went. The status, the web page and the
 * metrics then show its last good run, and the images that it does not protect. They warn of these,
 * and of a run that has failed or is overdue.
 *
 *     struct run_report run = {.kind = "backup", .subject = dir, .every_ms = interval};
 *     run_report_begin(conn, &run);
 *     ... the work ...
 *     run_report_count(&run, (struct unprotected){.reason = "lost", .images = n, .why = "..."});
 *     run_report_end(conn, &run, good ? NULL : "the disk is full", json_pack("{s:I}", "images",
 * n));
 *
 * A report that does not arrive causes a warning, and does not fail the run. */
#ifndef TESSERA_CLIENT_RUN_REPORT_H
#define TESSERA_CLIENT_RUN_REPORT_H

#include "tessera/client/connection.h"
#include "tessera/client/user_file.h"

enum { RUN_REASONS_MAX = 12, RUN_EVERY_MIN_MS = 1000 };
#define RUN_EVERY_MAX_MS (INT64_C(366) * 24 * 3600 * 1000)

/* The images that have no current copy for one reason. */
struct unprotected {
    const char *reason; /* one word in lower case */
    int64_t images;
    const char *why; /* the cause and the remedy, in at most 255 bytes that name no image */
    bool expected;   /* the status shows the number, but does not warn */
};

struct run_report {
    const char *kind;    /* one word in lower case */
    const char *subject; /* what tells runs of one kind apart: an absolute path, or a URL */
    int64_t every_ms;    /* the timer's interval; 0: somebody started it by hand */
    bool own_line;       /* even by hand, so that no run with another subject hides a failure */
    bool one_line;       /* a cluster has one subject at a time, so a new one replaces the last */
                         /* private */
    uint64_t began_ms;
    struct unprotected counts[RUN_REASONS_MAX];
    size_t reason_count;
};

/* The subject for a file or directory. Returns @out. */
const char *run_report_path(const char *path, char out[USER_FILE_ROOM]);
/* Call this before the work reads anything, because a good run's age counts from here. */
void run_report_begin(struct connection *conn, struct run_report *run);
/* Sets the number for one reason, whose texts must stay valid until run_report_end. Report a zero,
 * too: without any count, the status does not know that all images are protected. */
void run_report_count(struct run_report *run, struct unprotected count);
/* @error: NULL for a good run, or else a short cause that names no image. @facts: NULL, or at most
 * 16 whole numbers under names such as "new_bytes". Takes the reference. */
void run_report_end(struct connection *conn, const struct run_report *run, const char *error,
                    json_t *facts);
/* Reports a good run that began @age_ms ago, unless that is in the future or over a year ago. */
void run_report_past(struct connection *conn, const struct run_report *run, int64_t age_ms,
                     json_t *facts);

#endif
