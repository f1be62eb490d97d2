/* The outage table of docs/guarantees.md as stories. Each has one layout, one row and one victim,
 * and the name that it has in tests/scenario/cluster/test_outages.py, such as
 * "outage/witness/hang/holder". Host 1 is the holder, and host 2 is the other victim. */
#ifndef TESSERA_TESTS_SIM_OUTAGE_H
#define TESSERA_TESTS_SIM_OUTAGE_H

#include "story.h"
#include "visits.h"

/* Sets of layouts and of victims, as bits. */
enum {
    OUTAGE_TWO = 1,
    OUTAGE_HOOK = 2,
    OUTAGE_WITNESS = 4,
    OUTAGE_THREE = 8,
    OUTAGE_ALL = 15,
};
enum { OUTAGE_HOLDER = 1, OUTAGE_OTHER = 2, OUTAGE_EITHER = 3 };

enum outage_kind {
    OUTAGE_FAULT,        /* it stays, and the waits count from the end of `strike` */
    OUTAGE_SECOND_FAULT, /* the same, but the manual has no row for its running transfers */
    OUTAGE_REPEATED,     /* the waits count while `strike` runs, and transfers may fail */
    OUTAGE_EVENT,        /* the same, and it must cut no transfer; the victim leads */
    OUTAGE_UNLISTED,     /* the manual has no times, and only the status must be right */
};

struct outage {
    const char *name;
    enum outage_kind kind;
    unsigned layouts, victims;
    void (*strike)(struct sim_host *victim);
    const char *row;                          /* in the manual */
    void (*prepare)(struct sim_host *victim); /* before the clients come; may be NULL */
};

/* outage_rows.c */
extern const struct outage outages[];
extern const size_t outage_count;
/* Fails the run unless each row of the manual has a story, or a reason why it has none. */
void outage_rows_are_complete(struct world *w);

/* outage.c: story number @at, or NULL behind the last one. */
const struct story *outage_story(size_t at);
/* For other stories in one of these layouts, such as OUTAGE_HOOK. They have default settings. */
struct story outage_in_layout(unsigned layout, const char *name, void (*teller)(struct world *w));
const char *outage_layout_name(unsigned layout);
void outage_await_whole(struct world *w); /* host 1 has the address, and two hosts are in step */
/* Lets the upload @v finish, and returns its image. One that began slowly is large. */
void outage_upload(struct world *w, struct visit *v, char id[UUID_TEXT + 1]);

#endif
