/* The series of a library: the snapshots of one server that share chunks (model/image_form.h).
 *
 * A record tells what its image takes alone, and how much of that it has added. So the room of a
 * whole series is an estimate: that of the old chunks of its oldest image, and what each image has
 * added. The plain image with which a series began has no part in it, because the next one lists
 * nearly all of its chunks. Pure. */
#ifndef CLUSTER_PLACEMENT_SERIES_H
#define CLUSTER_PLACEMENT_SERIES_H

#include "tessera/base/map.h"
#include "tessera/repair/image_data.h"

enum { SERIES_HOSTS_MAX = 32 };

struct series {
    unsigned count;            /* of its mapped images */
    struct space_data largest; /* of these */
    int64_t first_old, added;

    /* for a plan */
    bool met; /* the second round has met one of its images */
    unsigned host_count;
    struct series_host {
        int host;        /* its index in the plan */
        unsigned images; /* that stay there */
        bool gained;     /* its load has got the whole series in this round, */
        bool lost;       /* or has lost it */
    } hosts[SERIES_HOSTS_MAX];
};

/* A zeroed one is empty. */
struct series_table {
    struct map by_id;
};
void series_clear(struct series_table *table);
/* Adds @image if it is mapped. Call this in the order of the ids, which begin with the time, so
 * that the oldest comes first. Without memory it counts as an image that shares nothing. */
void series_add(struct series_table *table, const struct image_data *image);
/* Finds the series of an image with this id and this `series` in its data, or returns NULL. */
struct series *series_find(const struct series_table *table, const char *id, const char *series);

/* The room of all its images together. */
int64_t series_bytes(const struct series *s);
/* Describes a part of it that takes @bytes. */
struct space_data series_data(const struct series *s, int64_t bytes);
/* NULL: no image of @s stays there. @s may be NULL. */
struct series_host *series_on(struct series *s, int host);
/* One more image stays there. NULL: the series has too many hosts. */
struct series_host *series_stays(struct series *s, int host);

#endif
