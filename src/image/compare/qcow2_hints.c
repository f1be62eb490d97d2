#include "image/compare/qcow2_hints.h"

#include <stdlib.h>
#include <string.h>

enum {
    TABLES_MAX = 16 * 1024,    /* 8 TiB with clusters of 64 KiB */
    CLUSTERS_MAX = 128 * 1024, /* 8 GiB whose tables have come before the data */
    EXTENDED_L2 = 1 << 4,
    SECTOR = 512,
};
#define OFFSET_MASK UINT64_C(0x00fffffffffffe00)
#define COMPRESSED (UINT64_C(1) << 62)

static uint64_t big_endian(const uint8_t *data, size_t size)
{
    uint64_t number = 0;
    for (size_t i = 0; i < size; i++) {
        number = number << 8 | data[i];
    }
    return number;
}

struct qcow2_layout qcow2_hints_layout(const uint8_t head[QCOW2_HEAD_BYTES])
{
    uint64_t bits = big_endian(head + 20, 4);
    if (memcmp(head, "QFI\xfb", 4) != 0 || bits < 9 || bits > 21) {
        return (struct qcow2_layout){0};
    }
    bool extended = big_endian(head + 4, 4) >= 3 && (big_endian(head + 72, 8) & EXTENDED_L2) != 0;
    return (struct qcow2_layout){.cluster_bits = (unsigned)bits,
                                 .entry_bytes = extended ? 16 : 8,
                                 .l1_offset = big_endian(head + 40, 8) & OFFSET_MASK,
                                 .l1_count = (uint32_t)big_endian(head + 36, 4)};
}

uint32_t qcow2_hints_per_table(const struct qcow2_layout *layout)
{
    return (UINT32_C(1) << layout->cluster_bits) / layout->entry_bytes;
}

uint64_t qcow2_hints_table(const uint8_t entry[8])
{
    return big_endian(entry, 8) & OFFSET_MASK;
}

/* The entry of a compressed cluster only tells in which sector its bytes end. */
struct qcow2_cluster qcow2_hints_cluster(const struct qcow2_layout *layout, const uint8_t entry[8])
{
    uint64_t bits = big_endian(entry, 8);
    if ((bits & COMPRESSED) == 0) {
        return (struct qcow2_cluster){.offset = bits & OFFSET_MASK,
                                      .length = (1u << layout->cluster_bits) & INT32_MAX};
    }
    unsigned shift = 62 - (layout->cluster_bits - 8);
    uint64_t offset = bits & ((UINT64_C(1) << shift) - 1);
    uint64_t sectors = ((bits & (COMPRESSED - 1)) >> shift) + 1;
    return (struct qcow2_cluster){.offset = offset,
                                  .length = (sectors * SECTOR - offset % SECTOR) & INT32_MAX,
                                  .compressed = 1};
}

/* --- the lists ------------------------------------------------------------------------------ */

static struct qcow2_cluster *items(const struct buf *list)
{
    return (struct qcow2_cluster *)(void *)list->data;
}

static size_t count(const struct buf *list)
{
    return list->size / sizeof(struct qcow2_cluster);
}

static void add(struct buf *list, size_t max, const struct qcow2_cluster *item)
{
    if (count(list) < max) {
        (void)buf_append(list, item, sizeof(*item));
    }
}

static int by_offset(const void *a, const void *b)
{
    const struct qcow2_cluster *x = a, *y = b;
    int order = (x->offset > y->offset) - (x->offset < y->offset);
    return order != 0 ? order : (x->guest > y->guest) - (x->guest < y->guest);
}

static void sort_if_grown(struct buf *list, size_t before)
{
    if (count(list) > before) {
        qsort(list->data, count(list), sizeof(struct qcow2_cluster), by_offset);
    }
}

static void drop_first(struct buf *list, size_t n)
{
    if (n > 0) {
        buf_consume(list, n * sizeof(struct qcow2_cluster));
    }
}

/* --- the tables ----------------------------------------------------------------------------- */

/* The number of the first entry of the table at @table that does not begin before @offset. */
static uint64_t first_entry(uint64_t table, unsigned entry_bytes, uint64_t offset)
{
    return offset > table ? (offset - table + entry_bytes - 1) / entry_bytes : 0;
}

static void scan_l1(struct qcow2_hints *h, const uint8_t *data, uint64_t end)
{
    const struct qcow2_layout *l = &h->layout;
    size_t before = count(&h->tables);
    uint64_t most = UINT32_MAX / qcow2_hints_per_table(l);
    most = l->l1_count < most ? l->l1_count : most;
    for (uint64_t i = first_entry(l->l1_offset, 8, h->offset);
         i < most && l->l1_offset + (i + 1) * 8 <= end; i++) {
        struct qcow2_cluster table = {
            .offset = qcow2_hints_table(data + (l->l1_offset + i * 8 - h->offset)),
            .guest = (uint32_t)i * qcow2_hints_per_table(l)};
        if (table.offset > 0 && table.offset >= h->offset) {
            add(&h->tables, TABLES_MAX, &table);
        }
    }
    sort_if_grown(&h->tables, before);
}

/* No byte is read twice, however the tables overlap. */
static void scan_l2(struct qcow2_hints *h, const uint8_t *data, uint64_t end)
{
    const struct qcow2_layout *l = &h->layout;
    size_t before = count(&h->clusters), passed = 0;
    uint64_t at = h->offset;
    for (; passed < count(&h->tables); passed++) {
        const struct qcow2_cluster *table = &items(&h->tables)[passed];
        for (uint64_t i = first_entry(table->offset, l->entry_bytes, at);
             i < qcow2_hints_per_table(l) && table->offset + i * l->entry_bytes + 8 <= end; i++) {
            at = table->offset + i * l->entry_bytes;
            struct qcow2_cluster cluster = qcow2_hints_cluster(l, data + (at - h->offset));
            cluster.guest = table->guest + (uint32_t)i;
            at += 8;
            if (cluster.offset > 0 && cluster.offset >= h->offset) {
                add(&h->clusters, CLUSTERS_MAX, &cluster);
            }
        }
        if (table->offset + (UINT64_C(1) << l->cluster_bits) > end) {
            break;
        }
    }
    drop_first(&h->tables, passed);
    sort_if_grown(&h->clusters, before);
}

/* --- the hints ------------------------------------------------------------------------------ */

static void put_hint(const struct qcow2_hints *h, uint64_t from, uint64_t to,
                     const struct qcow2_cluster *cluster, struct buf *out)
{
    struct hint hint = {.at = (uint32_t)(from - h->offset), .length = (uint32_t)(to - from)};
    if (cluster != NULL) {
        hint.in_cluster = true;
        hint.compressed = cluster->compressed;
        hint.guest = cluster->guest;
        hint.within = (uint32_t)(from - cluster->offset);
    }
    if (to > from) {
        (void)buf_append(out, &hint, sizeof(hint));
    }
}

static void put_hints(struct qcow2_hints *h, uint64_t end, size_t max, struct buf *out)
{
    const struct qcow2_cluster *all = items(&h->clusters);
    size_t n = 0, total = count(&h->clusters);
    uint64_t at = h->offset;
    for (; n < total && all[n].offset < end; n++) {
        uint64_t from = all[n].offset > at ? all[n].offset : at, to = all[n].offset + all[n].length;
        to = n + 1 < total && all[n + 1].offset < to ? all[n + 1].offset : to;
        if (from < to && out->size / sizeof(struct hint) + 3 <= max) {
            put_hint(h, at, from, NULL, out);
            at = to < end ? to : end;
            put_hint(h, from, at, &all[n], out);
        }
        if (to > end) {
            break;
        }
    }
    put_hint(h, at, end, NULL, out);
    drop_first(&h->clusters, n);
}

void qcow2_hints_scan(struct qcow2_hints *h, const uint8_t *data, size_t size, size_t max,
                      struct buf *out)
{
    uint64_t end = h->offset + size;
    if (h->offset == 0 && size >= QCOW2_HEAD_BYTES) {
        h->layout = qcow2_hints_layout(data);
    }
    if (h->layout.cluster_bits != 0) {
        scan_l1(h, data, end);
        scan_l2(h, data, end);
    }
    buf_clear(out);
    put_hints(h, end, max, out);
    h->offset = end;
}

void qcow2_hints_free(struct qcow2_hints *h)
{
    buf_free(&h->tables);
    buf_free(&h->clusters);
}
