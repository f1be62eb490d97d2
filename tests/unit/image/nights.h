/* A guest's disk that changes a little each night, and its snapshots as raw or qcow2 files. The
 * qcow2 files have the layout that `qemu-img convert` gives them: each table before its data. */
#ifndef TEST_IMAGE_NIGHTS_H
#define TEST_IMAGE_NIGHTS_H

#include <stdlib.h>
#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/sparse.h"

enum { GUEST_BLOCK = 256, CLUSTER_BITS = 10, CLUSTER = 1 << CLUSTER_BITS, PER_TABLE = CLUSTER / 8 };
enum snapshot_kind { SNAPSHOT_RAW, SNAPSHOT_QCOW2, SNAPSHOT_COMPRESSED, SNAPSHOT_KINDS };

struct guest {
    uint64_t dice;
    uint8_t *disk;
    size_t size; /* whole clusters */
};

static inline uint64_t guest_below(struct guest *g, uint64_t limit)
{
    g->dice += 0x9e3779b97f4a7c15;
    uint64_t x = (g->dice ^ g->dice >> 30) * 0xbf58476d1ce4e5b9;
    x = (x ^ x >> 27) * 0x94d049bb133111eb;
    return (x ^ x >> 31) % limit;
}

static inline void guest_write(struct guest *g, size_t at, size_t size)
{
    for (size_t i = at; i < at + size && i < g->size; i++) {
        g->disk[i] = (uint8_t)(1 + guest_below(g, 255));
    }
}

/* About three quarters of the disk have data. */
static inline struct guest guest_new(uint64_t seed, size_t clusters)
{
    struct guest g = {seed * 0x2545f4914f6cdd1d, calloc(clusters, CLUSTER), clusters * CLUSTER};
    for (size_t at = 0, run; at < g.size; at += run) {
        run = CLUSTER * (1 + guest_below(&g, 9));
        if (at == 0 || guest_below(&g, 4) != 0) {
            guest_write(&g, at, run);
        }
    }
    return g;
}

/* Writes to so many in a thousand of the blocks. Some become zeros, and some clusters are new. */
static inline void guest_work(struct guest *g, unsigned per_mille)
{
    size_t blocks = g->size / GUEST_BLOCK;
    for (size_t n = 0; n < (blocks * per_mille + 999) / 1000; n++) {
        size_t at = guest_below(g, blocks) * GUEST_BLOCK;
        if (guest_below(g, 8) == 0) {
            memset(g->disk + at, 0, GUEST_BLOCK);
        } else {
            guest_write(g, at, GUEST_BLOCK);
        }
    }
}

static inline void put_big_endian(struct buf *file, size_t at, uint64_t number, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        file->data[at + i] = (char)(number >> 8 * (size - 1 - i));
    }
}

static inline size_t add_cluster(struct buf *file)
{
    static const char zeros[CLUSTER];
    (void)buf_append(file, zeros, (CLUSTER - file->size % CLUSTER) % CLUSTER);
    (void)buf_append(file, zeros, CLUSTER);
    return file->size - CLUSTER;
}

/* Appends a cluster, and returns its entry. A "compressed" one only has an odd length. */
static inline uint64_t add_data(struct buf *file, const uint8_t *data, bool compressed)
{
    uint64_t at = file->size, length = compressed ? CLUSTER - 100 - data[0] : CLUSTER;
    (void)buf_append(file, data, length);
    uint64_t sectors = (at + length - 1) / 512 - at / 512;
    return compressed ? UINT64_C(1) << 62 | sectors << (62 - (CLUSTER_BITS - 8)) | at : at;
}

/* The disk has at most PER_TABLE * PER_TABLE clusters. The caller frees the file. */
static inline struct buf guest_snapshot(const struct guest *g, enum snapshot_kind kind)
{
    struct buf file = {0};
    size_t clusters = g->size / CLUSTER, table = 0;
    if (kind == SNAPSHOT_RAW) {
        (void)buf_append(&file, g->disk, g->size - 37);
        return file;
    }
    (void)add_cluster(&file);
    memcpy(file.data, "QFI\xfb\0\0\0\2", 8);
    size_t l1 = add_cluster(&file);
    put_big_endian(&file, 20, CLUSTER_BITS, 4);
    put_big_endian(&file, 24, g->size, 8);
    put_big_endian(&file, 36, (clusters + PER_TABLE - 1) / PER_TABLE, 4);
    put_big_endian(&file, 40, l1, 8);
    for (size_t n = 0; n < clusters; n++) {
        const uint8_t *data = g->disk + n * CLUSTER;
        table = n % PER_TABLE == 0 ? 0 : table;
        if (sparse_is_zero(data, CLUSTER)) {
            continue;
        }
        if (table == 0) {
            table = add_cluster(&file);
            put_big_endian(&file, l1 + n / PER_TABLE * 8, table, 8);
        }
        uint64_t entry = add_data(&file, data, kind == SNAPSHOT_COMPRESSED);
        put_big_endian(&file, table + n % PER_TABLE * 8, entry, 8);
    }
    return file;
}

#endif
