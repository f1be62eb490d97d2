/* How the leader's table of hosts travels. The table has each host's whole report, and each host
 * gets it twice a second, although hardly anything in it changes. So a host says which version it
 * has, and the leader sends only the fields that have changed since (docs/formats.md). The leader
 * remembers nothing about the receivers, so a lost answer needs no special treatment.
 *
 * A table is an object with the array `hosts` and the object `reports`. Their elements are its
 * rows. Both structs begin as zeros. Private to cluster/; the functions are pure. */
#ifndef CLUSTER_REPORT_TABLE_H
#define CLUSTER_REPORT_TABLE_H

#include "tessera/cluster.h"

struct report_row {
    char name[24];
    json_t *fields;
    json_t *versions;      /* in which each field last changed, if that was after `whole_version` */
    int64_t whole_version; /* in which the row was made, or lost a field */
    uint64_t clocks_ms;    /* when its clocks were last brought up to date */
};

/* The leader's side. */
struct report_table {
    int64_t id; /* random; the owner sets it before the first use */
    int64_t version;
    int64_t first_version; /* that had the present set of rows */
    size_t count;
    struct report_row rows[2 * CLUSTER_HOSTS_MAX];
};
/* Replaces the table in @answer with what a host lacks that has the version @known. */
void report_table_encode(struct report_table *t, const json_t *known, uint64_t now_ms,
                         json_t *answer);
void report_table_clear(struct report_table *t);

/* A receiver's side. */
struct report_table_copy {
    int64_t id, version;
    json_t *rows;
};
/* Returns the `known` for the next answer, as a new reference. */
json_t *report_table_known(const struct report_table_copy *copy);
/* Puts the whole table back into @answer, unless that has it anyway. Rows of earlier answers stay
 * unchanged. False: @answer does not fit the copy, which is empty now. */
bool report_table_decode(struct report_table_copy *copy, json_t *answer);
void report_table_forget(struct report_table_copy *copy);

#endif
