/* Follows the tables of a qcow2 file that streams by, to tell which of the guest's clusters each
 * part of it is. `qemu-img convert` writes each table before its data. The tables are only hints,
 * so wrong ones, and those that come late or find no memory, cost room and nothing else. Pure. */
#ifndef IMAGE_COMPARE_QCOW2_HINTS_H
#define IMAGE_COMPARE_QCOW2_HINTS_H

#include "tessera/base/buf.h"

enum { QCOW2_HEAD_BYTES = 80 };

struct qcow2_layout {
    unsigned cluster_bits; /* 0: the file is no qcow2 */
    unsigned entry_bytes;  /* of an L2 table */
    uint64_t l1_offset;
    uint32_t l1_count;
};
struct qcow2_layout qcow2_hints_layout(const uint8_t head[QCOW2_HEAD_BYTES]);
/* How many clusters one L2 table has. */
uint32_t qcow2_hints_per_table(const struct qcow2_layout *layout);
/* The offset of the table that an entry of the L1 table names, or 0. */
uint64_t qcow2_hints_table(const uint8_t entry[8]);

struct qcow2_cluster {
    uint64_t offset; /* 0: it has no data */
    uint32_t guest;  /* its number */
    uint32_t length : 31, compressed : 1;
};
struct qcow2_cluster qcow2_hints_cluster(const struct qcow2_layout *layout, const uint8_t entry[8]);

/* A part of the bytes that were scanned. */
struct hint {
    uint32_t at, length;
    bool in_cluster, compressed;
    uint32_t guest, within; /* the cluster, and how many of its bytes come before this part */
};

/* A zeroed one is ready. */
struct qcow2_hints {
    struct qcow2_layout layout;
    uint64_t offset;             /* of the next bytes */
    struct buf tables, clusters; /* of struct qcow2_cluster, in order; all that are still to come */
};
/* Takes the next bytes of the file, and makes @out the hints that cover them in order. These are
 * at most @max, which is 3 or more. Failures stay in out->failed. */
void qcow2_hints_scan(struct qcow2_hints *h, const uint8_t *data, size_t size, size_t max,
                      struct buf *out);
void qcow2_hints_free(struct qcow2_hints *h);

#endif
