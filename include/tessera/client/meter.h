/* Measures the rate of a transfer, and gives the observer a reading once a second. */
#ifndef TESSERA_CLIENT_METER_H
#define TESSERA_CLIENT_METER_H

#include <stdbool.h>
#include <stdint.h>

struct meter {
    const char *what; /* "sent"; NULL: nothing stands before the numbers */
    bool show;        /* false: nobody wants readings */
    /* private */
    bool shown;
    uint64_t shown_ms;
    int64_t before; /* done by then */
    double rate;    /* bytes a second, smoothed */
};
/* @from: what was there before, which is no part of the rate. */
void meter_start(struct meter *m, const char *what, int64_t from);
/* @total 0: not known. Cheap: may be called as often as one likes. */
void meter_set(struct meter *m, int64_t done, int64_t total);
/* Withdraws the last reading. */
void meter_end(struct meter *m);

#endif
