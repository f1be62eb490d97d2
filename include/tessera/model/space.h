/* What image data costs on a host (ADR 0029). Everything that asks whether data fits asks
 * space_cost. Pure.
 *
 * Data has two sizes. Its plain bytes are those that a manifest describes. Its stored bytes are
 * those that it takes of a disk: zeros take none, a repeated chunk counts once, and the host may
 * compress the rest. The two have different types, and only space_cost turns one into the other.
 *
 * The result is a range, and an estimate. Use it to choose among hosts. Only a host that has tried
 * can say that the data does not fit. */
#ifndef TESSERA_MODEL_SPACE_H
#define TESSERA_MODEL_SPACE_H

#include "tessera/model/manifest.h"

enum { SPACE_UNKNOWN = -1 };

struct plain_bytes {
    int64_t n;
};
struct stored_bytes {
    int64_t n;
};

/* How a host stores new chunks, or how those were stored that somebody has measured. */
enum space_form { SPACE_EITHER, SPACE_PLAIN, SPACE_PACKED };

/* What is known about some data. Each figure may be SPACE_UNKNOWN. */
struct space_data {
    struct plain_bytes length;    /* of its manifest */
    struct plain_bytes distinct;  /* of its chunks, each once, without the chunks of zeros */
    struct stored_bytes measured; /* what a whole replica has taken */
    enum space_form measured_as;
};

/* What is known about a host. A zeroed one has nothing of the data, and may compress or not. */
struct space_host {
    enum space_form form;
    struct plain_bytes has; /* of the data's distinct chunks; SPACE_UNKNOWN: it may have any */
};

struct space_cost {
    struct stored_bytes low, high; /* `high` is SPACE_UNKNOWN if the data's length is */
};

/* How much of its room @host needs for @data. */
struct space_cost space_cost(const struct space_data *data, struct space_host host);

/* Data that has yet to arrive. @length may be SPACE_UNKNOWN. */
struct space_data space_of_length(struct plain_bytes length);
/* The data of an image with this `size` and `stored` in its record, which may lack either. A record
 * does not say how `stored` was measured, so @measured_as is what the caller knows about that. */
struct space_data space_of_record(struct plain_bytes size, struct stored_bytes stored,
                                  enum space_form measured_as);

/* Finds the repeated chunks of one manifest, which may still grow. A zeroed one is empty. */
struct space_seen {
    uint32_t *slots; /* positions in the manifest, plus 1 */
    size_t count, capacity;
};
/* Whether chunk @n takes room: it has data, and no earlier call was about an equal chunk. Without
 * memory, a repeated chunk counts again. */
bool space_seen_add(struct space_seen *seen, const struct manifest *m, uint32_t n);
void space_seen_free(struct space_seen *seen);
/* The `distinct` of the manifest's data. */
struct plain_bytes space_distinct(const struct manifest *m);

#endif
