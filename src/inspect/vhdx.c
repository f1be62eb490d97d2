/* VHDX ([MS-VHDX] 2.2): the region table says where the metadata is, and the table of the metadata
 * says where the virtual size is. The inspection can follow them only forwards. If something lies
 * behind the current position or makes no sense, the size stays unknown, and data that is declared
 * as vhdx is refused at its end. Differencing disks, whose metadata names a parent file, are
 * refused. Before all that come two copies of the header, which say whether a log is pending. */
#include <stdlib.h>
#include <string.h>

#include "inspect/private.h"
#include "tessera/base/digest.h"

enum {
    FIRST_HEADER_AT = 65536,
    SECOND_HEADER_AT = 131072,
    HEADER_BYTES = 4096,
    HEADER_AT_SEQUENCE = 8,
    HEADER_AT_LOG_ID = 48,
    HEADER_AT_LOG_SIZE = 68,
    HEADER_AT_LOG_OFFSET = 72,
    LOG_ENTRY_AT_ID = 32,
    REGION_AT = 196608,
    TABLE_BYTES = 65536,
    CHECKSUM_AT = 4,
    ENTRY_BYTES = 32,
    ENTRIES_MAX = 2047,
    REGION_ENTRIES_AT = 16,
    METADATA_ENTRIES_AT = 32,
};
enum { STAGE_FIRST_HEADER, STAGE_SECOND_HEADER, STAGE_REGION, STAGE_METADATA, STAGE_SIZE };

/* 8B7CA206-4790-4B9A-B8FE-575F050F886E and 2FA54224-CD1B-4876-B211-5DBED83BF4B8 as they are
 * stored. */
static const uint8_t metadata_region[16] = {0x06, 0xa2, 0x7c, 0x8b, 0x90, 0x47, 0x9a, 0x4b,
                                            0xb8, 0xfe, 0x57, 0x5f, 0x05, 0x0f, 0x88, 0x6e};
static const uint8_t virtual_size_item[16] = {0x24, 0x42, 0xa5, 0x2f, 0x1b, 0xcd, 0x76, 0x48,
                                              0xb2, 0x11, 0x5d, 0xbe, 0xd8, 0x3b, 0xf4, 0xb8};
/* A8D35F2D-B30B-454D-ABF7-D3D84834AB0C */
static const uint8_t parent_locator_item[16] = {0x2d, 0x5f, 0xd3, 0xa8, 0x0b, 0xb3, 0x4d, 0x45,
                                                0xab, 0xf7, 0xd3, 0xd8, 0x48, 0x34, 0xab, 0x0c};

/* 2DC27766-F623-4200-9D64-115E9BFD4A08 and CAA16737-FA36-4D43-B3B6-33F0AA44E76B */
static const uint8_t blocks_region[16] = {0x66, 0x77, 0xc2, 0x2d, 0x23, 0xf6, 0x00, 0x42,
                                          0x9d, 0x64, 0x11, 0x5e, 0x9b, 0xfd, 0x4a, 0x08};
static const uint8_t parameters_item[16] = {0x37, 0x67, 0xa1, 0xca, 0x36, 0xfa, 0x43, 0x4d,
                                            0xb3, 0xb6, 0x33, 0xf0, 0xaa, 0x44, 0xe7, 0x6b};

/* 8141BF1D-A96F-4709-BA47-F233A8FAAB5F */
static const uint8_t sector_size_item[16] = {0x1d, 0xbf, 0x41, 0x81, 0x6f, 0xa9, 0x09, 0x47,
                                             0xba, 0x47, 0xf2, 0x33, 0xa8, 0xfa, 0xab, 0x5f};

static void give_up(struct inspect *i)
{
    free(i->capture.data);
    i->capture = (struct inspect_capture){0};
}

static void follow(struct inspect *i, unsigned stage, uint64_t offset, size_t size)
{
    i->stage = stage;
    if (!inspect_capture_start(i, offset, size)) {
        give_up(i);
    }
}

void inspect_vhdx_start(struct inspect *i)
{
    follow(i, STAGE_FIRST_HEADER, FIRST_HEADER_AT, HEADER_BYTES);
}

/* Headers and region tables begin with a signature and a checksum. This erases the checksum. */
static bool capture_is_intact(const struct inspect_capture *c, const char signature[4])
{
    uint64_t want = inspect_le(c->data + CHECKSUM_AT, 4);
    memset(c->data + CHECKSUM_AT, 0, 4);
    return memcmp(c->data, signature, 4) == 0 && crc32c(0, c->data, c->size) == want;
}

/* --- the headers and the log ---------------------------------------------------------------- */

static void take_header(struct inspect *i)
{
    const uint8_t *header = i->capture.data;
    uint64_t sequence = inspect_le(header + HEADER_AT_SEQUENCE, 8);
    if (!capture_is_intact(&i->capture, "head") || (i->log.found && sequence < i->log.sequence)) {
        return;
    }
    i->log = (struct inspect_vhdx_log){.found = true,
                                       .sequence = sequence,
                                       .offset = inspect_le(header + HEADER_AT_LOG_OFFSET, 8),
                                       .size = inspect_le(header + HEADER_AT_LOG_SIZE, 4)};
    memcpy(i->log.id, header + HEADER_AT_LOG_ID, sizeof(i->log.id));
}

static void take_log_part(struct inspect *i, const uint8_t *part)
{
    if (memcmp(part, "loge", 4) == 0 &&
        memcmp(part + LOG_ENTRY_AT_ID, i->log.id, sizeof(i->log.id)) == 0) {
        inspect_nova_note(i, OBSTACLE_VHDX_LOG);
    }
}

/* A writer puts a new id into the header when it opens the disk, and removes it when it closes the
 * disk. Entries of the log with that id must be replayed before the disk is read. QEMU cannot do
 * that for Nova and Cinder, which let it open the file only for reading. */
static void watch_log(struct inspect *i)
{
    static const uint8_t no_id[sizeof(i->log.id)];
    if (!i->log.found) {
        inspect_nova_note(i, OBSTACLE_VHDX_HEADERS);
    } else if (memcmp(i->log.id, no_id, sizeof(no_id)) != 0) {
        uint32_t parts = (uint32_t)(i->log.size / INSPECT_ENTRY_MAX);
        inspect_extent_watch(
            i, (struct inspect_table){i->log.offset, parts, INSPECT_ENTRY_MAX, take_log_part});
    }
}

/* --- the metadata --------------------------------------------------------------------------- */

/* Finds the entry with the name @guid in a table whose entries begin at @at. */
static const uint8_t *entry_find(const uint8_t *table, uint64_t count, size_t at,
                                 const uint8_t guid[16])
{
    for (size_t n = 0; n < count && n < ENTRIES_MAX; n++) {
        const uint8_t *entry = table + at + n * ENTRY_BYTES;
        if (memcmp(entry, guid, 16) == 0) {
            return entry;
        }
    }
    return NULL;
}

_Static_assert(METADATA_ENTRIES_AT + ENTRIES_MAX * ENTRY_BYTES <= TABLE_BYTES,
               "tables hold entries");

/* Starts the capture of the metadata, which must lie ahead. A VHDX file has a second region table,
 * which other programs use if the checksum of this one is wrong. */
static void step_region(struct inspect *i)
{
    const uint8_t *table = i->capture.data, *entry = NULL;
    if (capture_is_intact(&i->capture, "regi")) {
        entry = entry_find(table, inspect_le(table + 8, 4), REGION_ENTRIES_AT, metadata_region);
    }
    if (entry == NULL) {
        give_up(i);
        return;
    }
    i->base = inspect_le(entry + 16, 8);
    entry = entry_find(table, inspect_le(table + 8, 4), REGION_ENTRIES_AT, blocks_region);
    if (entry != NULL) {
        inspect_extent_vhdx_blocks(i, inspect_le(entry + 16, 8), inspect_le(entry + 24, 4));
    }
    follow(i, STAGE_METADATA, i->base, TABLE_BYTES);
}

static void take_sector_size(struct inspect *i, const uint8_t *item)
{
    if (inspect_le(item, 4) != INSPECT_SECTOR) {
        inspect_nova_note(i, OBSTACLE_VHDX_SECTORS);
    }
}

static int step_metadata(struct inspect *i, struct err *err)
{
    const uint8_t *table = i->capture.data, *entry = NULL;
    if (memcmp(table, "metadata", 8) == 0) {
        uint64_t count = inspect_le(table + 10, 2);
        if (entry_find(table, count, METADATA_ENTRIES_AT, parent_locator_item) != NULL) {
            return inspect_unsafe(err, "the vhdx has a parent file");
        }
        entry = entry_find(table, count, METADATA_ENTRIES_AT, parameters_item);
        if (entry != NULL) {
            inspect_extent_vhdx_parameters(i, i->base + inspect_le(entry + 16, 4));
        }
        entry = entry_find(table, count, METADATA_ENTRIES_AT, sector_size_item);
        if (entry != NULL) {
            uint64_t offset = i->base + inspect_le(entry + 16, 4);
            inspect_extent_watch(i, (struct inspect_table){offset, 1, 4, take_sector_size});
        }
        entry = entry_find(table, count, METADATA_ENTRIES_AT, virtual_size_item);
    }
    if (entry == NULL || i->base > INT64_MAX - UINT32_MAX) {
        give_up(i);
        return 0;
    }
    follow(i, STAGE_SIZE, i->base + inspect_le(entry + 16, 4), 8);
    return 0;
}

int inspect_vhdx_step(struct inspect *i, struct err *err)
{
    if (i->stage == STAGE_FIRST_HEADER) {
        take_header(i);
        follow(i, STAGE_SECOND_HEADER, SECOND_HEADER_AT, HEADER_BYTES);
        return 0;
    }
    if (i->stage == STAGE_SECOND_HEADER) {
        take_header(i);
        watch_log(i);
        follow(i, STAGE_REGION, REGION_AT, TABLE_BYTES);
        return 0;
    }
    if (i->stage == STAGE_REGION) {
        step_region(i);
        return 0;
    }
    if (i->stage == STAGE_METADATA) {
        return step_metadata(i, err);
    }
    if (inspect_le(i->capture.data, 8) <= INT64_MAX) {
        i->virtual_size = (int64_t)inspect_le(i->capture.data, 8);
    }
    free(i->capture.data);
    i->capture = (struct inspect_capture){0};
    return 0;
}
