/* Finds out whether a disk lacks its end. Each format has tables that say where its data is. They
 * are read while they stream by, and the farthest place that they name is compared with the size at
 * the end. A table that has gone by before anything names it is not read, so a cut can be missed.
 * A whole image is never called cut off:
 *
 * - The last cluster, grain or table may be incomplete, because QEMU reads zeros for the rest.
 * - Clusters that are allocated but read as zeros do not count, and neither do reference counts.
 * - An ISO image may lack the padding that its volume descriptor includes.
 * - Partitions that reach beyond the end prove nothing: vendors leave out the unused end of a raw
 *   disk. That size is reported, but is not certain. */
#include <stdlib.h>
#include <string.h>

#include "inspect/private.h"

enum { TABLES_MAX = 1 << 15, MIB = 1 << 20 };
#define PLACE_MAX (UINT64_C(1) << 56) /* a larger offset is damage, and says nothing of the end */

/* Something of @size bytes begins at @offset, and at least @least of them must be there. */
static void expect(struct inspect_extent *e, uint64_t offset, uint64_t least, uint64_t size)
{
    if (offset < PLACE_MAX && size < PLACE_MAX) {
        e->least = least > 0 && offset + least > e->least ? offset + least : e->least;
        e->usual = offset + size > e->usual ? offset + size : e->usual;
    }
}

static void expect_compressed(struct inspect_extent *e, uint64_t offset, uint64_t most)
{
    if (offset < PLACE_MAX && offset + most > e->compressed_end) {
        e->compressed_end = offset + most;
    }
}

/* --- the tables that are still to come: a heap by offset ------------------------------------ */

static void table_add(struct inspect *i, uint64_t offset, uint64_t count, uint32_t width,
                      inspect_entry_fn take)
{
    struct inspect_extent *e = &i->extent;
    if (offset < e->at || offset >= PLACE_MAX || count == 0 || count > UINT32_MAX ||
        e->count == TABLES_MAX) {
        return;
    }
    if (e->count == e->room) {
        size_t room = e->room > 0 ? 2 * e->room : 8;
        struct inspect_table *more = realloc(e->tables, room * sizeof(*more));
        if (more == NULL) {
            e->no_memory = true;
            return;
        }
        e->tables = more;
        e->room = room;
    }
    size_t n = e->count++;
    for (; n > 0 && e->tables[(n - 1) / 2].offset > offset; n = (n - 1) / 2) {
        e->tables[n] = e->tables[(n - 1) / 2];
    }
    e->tables[n] = (struct inspect_table){offset, (uint32_t)count, width, take};
}

void inspect_extent_watch(struct inspect *i, struct inspect_table table)
{
    table_add(i, table.offset, table.count, table.width, table.take);
}

static struct inspect_table table_pop(struct inspect_extent *e)
{
    struct inspect_table first = e->tables[0], last = e->tables[--e->count];
    size_t n = 0;
    for (size_t child; (child = 2 * n + 1) < e->count; n = child) {
        child += child + 1 < e->count && e->tables[child + 1].offset < e->tables[child].offset;
        if (e->tables[child].offset >= last.offset) {
            break;
        }
        e->tables[n] = e->tables[child];
    }
    e->tables[n] = last;
    return first;
}

uint64_t inspect_extent_wants(const struct inspect *i)
{
    const struct inspect_extent *e = &i->extent;
    return e->table.count > 0 ? i->at : e->count > 0 ? e->tables[0].offset : UINT64_MAX;
}

/* Each byte belongs to one table at most, so no image can make this slow. */
void inspect_extent_write(struct inspect *i, const uint8_t *data, size_t size)
{
    struct inspect_extent *e = &i->extent;
    uint64_t end = i->at + size;
    e->at = i->at;
    while (e->at < end && (e->table.count > 0 || (e->count > 0 && e->tables[0].offset < end))) {
        if (e->table.count == 0) {
            struct inspect_table next = table_pop(e);
            if (next.offset >= e->at) {
                e->table = next;
                e->at = next.offset;
            }
            continue;
        }
        size_t left = e->table.width - e->have;
        size_t n = end - e->at < left ? (size_t)(end - e->at) : left;
        memcpy(e->entry + e->have, data + (e->at - i->at), n);
        e->at += n;
        e->have += n;
        if (e->have == e->table.width) {
            e->have = 0;
            e->table.count--;
            e->table.take(i, e->entry);
        }
    }
    e->at = end;
}

/* --- qcow2 ---------------------------------------------------------------------------------- */

/* 0 if the entry names no cluster. One with reserved bits is damaged, and says nothing. */
static uint64_t qcow2_offset(const struct inspect *i, const uint8_t *entry)
{
    uint64_t offset = inspect_be(entry, 8) & INT64_MAX;
    return offset < PLACE_MAX && offset % i->extent.unit == 0 ? offset : 0;
}

static void qcow2_cluster(struct inspect *i, const uint8_t *entry)
{
    uint64_t offset = qcow2_offset(i, entry);
    if (offset != 0) {
        expect(&i->extent, offset, 1, i->extent.unit);
    }
}

static void qcow2_l2_entry(struct inspect *i, const uint8_t *entry)
{
    uint64_t value = inspect_be(entry, 8), bits = inspect_be(i->head + 20, 4);
    bool compressed = (value >> 62 & 1) != 0, zeros = (value & 1) != 0;
    if (compressed) {
        uint64_t offset = value & ((UINT64_C(1) << (70 - bits)) - 1);
        uint64_t sectors = 1 + (value >> (70 - bits) & ((UINT64_C(1) << (bits - 8)) - 1));
        expect(&i->extent, offset, 1, 1);
        expect_compressed(&i->extent, offset - offset % INSPECT_SECTOR, sectors * INSPECT_SECTOR);
    } else if (!zeros) {
        qcow2_cluster(i, entry);
    }
}

static void qcow2_l1_entry(struct inspect *i, const uint8_t *entry)
{
    uint64_t offset = qcow2_offset(i, entry);
    qcow2_cluster(i, entry);
    if (!inspect_qcow2_extended(i->head)) { /* those tables have other entries */
        table_add(i, offset, i->extent.unit / 8, 8, qcow2_l2_entry);
    }
}

static void qcow2_begin(struct inspect *i)
{
    const uint8_t *h = i->head;
    uint64_t bits = inspect_be(h + 20, 4), l1_count = inspect_be(h + 36, 4);
    if (bits < 9 || bits > 21) {
        return;
    }
    uint64_t cluster = i->extent.unit = UINT64_C(1) << bits;
    if (l1_count > 0) {
        expect(&i->extent, inspect_be(h + 40, 8), 1, 8 * l1_count);
        table_add(i, inspect_be(h + 40, 8), l1_count, 8, qcow2_l1_entry);
    }
    /* the table that names the blocks of reference counts, and the table of snapshots */
    table_add(i, inspect_be(h + 48, 8), inspect_be(h + 56, 4) * cluster / 8, 8, qcow2_cluster);
    if (inspect_be(h + 60, 4) > 0) {
        expect(&i->extent, inspect_be(h + 64, 8), 1, 1);
    }
}

/* --- vmdk ----------------------------------------------------------------------------------- */

static void vmdk_grain(struct inspect *i, const uint8_t *entry)
{
    uint64_t sector = inspect_le(entry, 4);
    if (sector > 1) { /* 1 stands for zeros */
        expect(&i->extent, sector * INSPECT_SECTOR, 1, i->extent.unit);
        expect_compressed(&i->extent, sector * INSPECT_SECTOR,
                          inspect_le(i->head + 20, 8) * INSPECT_SECTOR);
    }
}

static void vmdk_directory_entry(struct inspect *i, const uint8_t *entry)
{
    uint64_t sector = inspect_le(entry, 4), count = inspect_le(i->head + 44, 4);
    if (sector > 1) {
        expect(&i->extent, sector * INSPECT_SECTOR, 1, 4 * count);
        table_add(i, sector * INSPECT_SECTOR, count, 4, vmdk_grain);
    }
}

/* A disk whose directory is named by its footer is refused without that footer (vmdk.c). */
static void vmdk_begin(struct inspect *i)
{
    const uint8_t *h = i->head;
    uint64_t grain = inspect_le(h + 20, 8), in_table = inspect_le(h + 44, 4);
    uint64_t directory = inspect_le(h + 56, 8), sectors = inspect_le(h + 12, 8);
    if (directory > UINT32_MAX || grain == 0 || grain > MIB || in_table == 0 || in_table > 512) {
        return;
    }
    bool compressed = (inspect_le(h + 8, 4) & 0x10000) != 0;
    uint64_t count = (sectors - 1) / (grain * in_table) + 1;
    i->extent.unit = (compressed ? 1 : grain) * INSPECT_SECTOR;
    expect(&i->extent, directory * INSPECT_SECTOR, 1, 4 * count);
    table_add(i, directory * INSPECT_SECTOR, count, 4, vmdk_directory_entry);
}

/* --- vhd ------------------------------------------------------------------------------------ */

/* The footer follows everything else. Old versions of Virtual PC left out its last byte. */
static void vhd_expect(struct inspect *i, uint64_t offset, uint64_t size)
{
    expect(&i->extent, offset, size + INSPECT_SECTOR - 1, size + INSPECT_SECTOR);
}

static void vhd_block(struct inspect *i, const uint8_t *entry)
{
    uint64_t sector = inspect_be(entry, 4);
    if (sector != UINT32_MAX) {
        vhd_expect(i, sector * INSPECT_SECTOR, i->extent.unit);
    }
}

static void vhd_header(struct inspect *i, const uint8_t *h)
{
    uint64_t table = inspect_be(h + 16, 8), count = inspect_be(h + 28, 4);
    uint64_t block = inspect_be(h + 32, 4), bitmap = block / INSPECT_SECTOR / 8;
    if (memcmp(h, "cxsparse", 8) == 0) {
        i->extent.unit = block + (bitmap + INSPECT_SECTOR - 1) / INSPECT_SECTOR * INSPECT_SECTOR;
        vhd_expect(i, table, 4 * count);
        table_add(i, table, count, 4, vhd_block);
    }
}

static void vhd_begin(struct inspect *i)
{
    uint64_t header = inspect_be(i->head + 16, 8);
    i->want_tail = true;
    vhd_expect(i, header, 2 * INSPECT_SECTOR);
    table_add(i, header, 1, 36, vhd_header);
}

static bool vhd_has_footer(const struct inspect *i)
{
    const uint8_t *end = i->tail + i->tail_size;
    return i->tail_size > INSPECT_SECTOR && (memcmp(end - INSPECT_SECTOR, "conectix", 8) == 0 ||
                                             memcmp(end - INSPECT_SECTOR + 1, "conectix", 8) == 0);
}

/* --- vhdx ----------------------------------------------------------------------------------- */

static void vhdx_block(struct inspect *i, const uint8_t *entry)
{
    uint64_t value = inspect_le(entry, 8), offset = value & ~(uint64_t)(MIB - 1);
    if ((value & 7) == 6 && offset > i->extent.last_block) { /* fully present */
        i->extent.last_block = offset;
    }
}

static void vhdx_parameters(struct inspect *i, const uint8_t *entry)
{
    i->extent.unit = inspect_le(entry, 4);
}

void inspect_extent_vhdx_blocks(struct inspect *i, uint64_t offset, uint64_t size)
{
    expect(&i->extent, offset, 1, size);
    table_add(i, offset, size / 8, 8, vhdx_block);
}

void inspect_extent_vhdx_parameters(struct inspect *i, uint64_t offset)
{
    table_add(i, offset, 1, 4, vhdx_parameters);
}

/* Of a block that may be the disk's last one, only the part that a guest sees must be there. */
static void expect_last_block(struct inspect_extent *e, uint64_t offset, uint64_t block,
                              int64_t virtual_size)
{
    uint64_t part = block > 0 && virtual_size > 0 ? ((uint64_t)virtual_size - 1) % block + 1 : 1;
    expect(e, offset, part, block > part ? block : part);
}

/* --- vdi, ISO 9660, partition tables -------------------------------------------------------- */

static void vdi_begin(struct inspect *i)
{
    uint64_t data = inspect_le(i->head + 344, 4), block = inspect_le(i->head + 376, 4);
    uint64_t allocated = inspect_le(i->head + 388, 4);
    if (allocated > 0) {
        expect_last_block(&i->extent, data + (allocated - 1) * block, block, i->virtual_size);
    }
}

void inspect_extent_iso(struct inspect *i)
{
    enum { PADDING = 150 * 2048 };
    const uint8_t *volume = i->head + INSPECT_VOLUME;
    uint64_t size = inspect_le(volume + 80, 4) * inspect_le(volume + 128, 2);
    /* The volume decides, and not the partitions of a disc that also boots from a USB stick. */
    i->extent.count = 0;
    i->extent.table.count = 0;
    i->extent.usual = 0;
    if (memcmp(volume, "\001CD001", 6) == 0 && size > PADDING) {
        expect(&i->extent, 0, size - PADDING, size);
    }
}

static void gpt_entry(struct inspect *i, const uint8_t *entry)
{
    static const uint8_t unused[16];
    uint64_t last = inspect_le(entry + 40, 8);
    if (memcmp(entry, unused, sizeof(unused)) != 0 && last < PLACE_MAX / INSPECT_SECTOR) {
        expect(&i->extent, 0, 0, (last + 1) * INSPECT_SECTOR);
    }
}

static void gpt_header(struct inspect *i, const uint8_t *h)
{
    if (memcmp(h, "EFI PART", 8) == 0 && inspect_le(h + 84, 4) == INSPECT_ENTRY_MAX) {
        table_add(i, inspect_le(h + 72, 8) * INSPECT_SECTOR, inspect_le(h + 80, 2),
                  INSPECT_ENTRY_MAX, gpt_entry);
    }
}

static void partitions_begin(struct inspect *i)
{
    for (const uint8_t *p = i->head + 446; p < i->head + 510; p += 16) {
        if (p[4] == 0xee) {
            table_add(i, INSPECT_SECTOR, 1, 88, gpt_header);
        } else if (p[4] != 0) {
            expect(&i->extent, inspect_le(p + 8, 4) * INSPECT_SECTOR, 0,
                   inspect_le(p + 12, 4) * INSPECT_SECTOR);
        }
    }
}

/* --- all formats ---------------------------------------------------------------------------- */

void inspect_extent_begin(struct inspect *i)
{
    if (inspect_found(i, INSPECT_QCOW2)) {
        qcow2_begin(i);
    } else if (inspect_found(i, INSPECT_VMDK)) {
        vmdk_begin(i);
    } else if (inspect_found(i, INSPECT_VHD)) {
        vhd_begin(i);
    } else if (inspect_found(i, INSPECT_VDI)) {
        vdi_begin(i);
    } else if (inspect_found(i, INSPECT_MBR)) {
        partitions_begin(i);
    }
}

void inspect_extent_finish(struct inspect *i, uint64_t size)
{
    struct inspect_extent *e = &i->extent;
    if (i->fixed_vhd || (inspect_found(i, INSPECT_VHD) && vhd_has_footer(i))) {
        return;
    }
    if (e->last_block > 0) {
        expect_last_block(e, e->last_block, e->unit, i->virtual_size);
    }
    i->verdict.cut_off = e->least > size;
    i->verdict.may_go_on = e->usual > size || e->compressed_end > size;
    if (i->verdict.cut_off || (e->least == 0 && e->usual > size)) {
        i->verdict.missing_bytes = e->usual - size;
    }
}
