/* Formats that a few sectors describe completely: VHD (with its footer at the end, of which dynamic
 * disks have a copy at the start), VDI, ISO 9660 and UDF volumes, and partition tables. */
#include <string.h>

#include "inspect/private.h"

enum {
    VHD_AT_SIZE = 48, /* the current size; the original size is the field before it */
    VHD_AT_TYPE = 60,
    VHD_DYNAMIC = 3,
    VHD_FIXED = 2,
    VHD_DIFFERENCING = 4,
    VDI_AT_VERSION = 68,
    VDI_AT_TYPE = 76,
    VDI_AT_MAP = 340,
    VDI_AT_DATA = 344,
    VDI_AT_SECTOR_SIZE = 360,
    VDI_AT_SIZE = 368,
    VDI_AT_BLOCK_SIZE = 376,
    VDI_AT_PARENT = 424, /* two UUIDs: of the parent disk, and of the parent's state */
    VDI_PARENT_BYTES = 32,
    VDI_DYNAMIC = 1,
    VDI_FIXED = 2,
    VOLUME_DESCRIPTOR = 2048,
};

static int size_known(uint64_t size, int64_t *out, struct err *err)
{
    if (size > INT64_MAX) {
        return inspect_unsafe(err, "an impossible virtual size");
    }
    *out = (int64_t)size;
    return 0;
}

int inspect_vhd(const uint8_t *sector, int64_t *virtual_size_out, struct err *err)
{
    uint64_t type = inspect_be(sector + VHD_AT_TYPE, 4);
    if (type == VHD_DIFFERENCING) {
        return inspect_unsafe(err, "the vhd has a parent file");
    }
    if (type != VHD_DYNAMIC && type != VHD_FIXED) {
        return inspect_unsafe(err, "an unknown type of vhd");
    }
    return size_known(inspect_be(sector + VHD_AT_SIZE, 8), virtual_size_out, err);
}

/* The size must match. Otherwise this could be the end of a dynamic disk, or of some other data. */
bool inspect_vhd_fixed(const uint8_t *footer, uint64_t size, int64_t *virtual_size_out)
{
    if (memcmp(footer, "conectix", 8) != 0 || inspect_be(footer + VHD_AT_TYPE, 4) != VHD_FIXED ||
        inspect_be(footer + VHD_AT_SIZE, 8) != size - INSPECT_SECTOR) {
        return false;
    }
    *virtual_size_out = (int64_t)(size - INSPECT_SECTOR);
    return true;
}

int inspect_vdi(const uint8_t *sector, int64_t *virtual_size_out, struct err *err)
{
    static const uint8_t none[VDI_PARENT_BYTES];
    uint64_t type = inspect_le(sector + VDI_AT_TYPE, 4);
    if ((type != VDI_DYNAMIC && type != VDI_FIXED) ||
        memcmp(sector + VDI_AT_PARENT, none, VDI_PARENT_BYTES) != 0) {
        return inspect_unsafe(err, "the vdi is a differencing disk");
    }
    return size_known(inspect_le(sector + VDI_AT_SIZE, 8), virtual_size_out, err);
}

/* QEMU implements only what VirtualBox writes by default. */
enum inspect_obstacle inspect_vdi_obstacle(const uint8_t *sector)
{
    enum { VERSION_1_1 = 0x00010001, BLOCK = 1 << 20 };
    bool usual = inspect_le(sector + VDI_AT_VERSION, 4) == VERSION_1_1 &&
                 inspect_le(sector + VDI_AT_MAP, 4) % INSPECT_SECTOR == 0 &&
                 inspect_le(sector + VDI_AT_DATA, 4) % INSPECT_SECTOR == 0 &&
                 inspect_le(sector + VDI_AT_SECTOR_SIZE, 4) == INSPECT_SECTOR &&
                 inspect_le(sector + VDI_AT_BLOCK_SIZE, 4) == BLOCK;
    return usual ? OBSTACLE_NONE : OBSTACLE_VDI_LAYOUT;
}

static bool is_udf(const uint8_t *descriptor)
{
    return memcmp(descriptor + 1, "NSR02", 5) == 0 || memcmp(descriptor + 1, "NSR03", 5) == 0;
}

bool inspect_iso_found(const uint8_t *descriptors)
{
    return memcmp(descriptors + 1, "CD001", 5) == 0 || is_udf(descriptors);
}

/* A UDF volume begins with a descriptor that only announces others (ECMA-167). */
bool inspect_udf_found(const uint8_t *descriptors)
{
    return memcmp(descriptors + 1, "BEA01", 5) == 0 && is_udf(descriptors + VOLUME_DESCRIPTOR);
}

/* --- partition tables ------------------------------------------------------------------------- */

enum { ENTRIES = 4, ENTRIES_AT = 446, ENTRY_BYTES = 16, TYPE_GPT = 0xee };

/* Boot sectors of file systems and x86 kernels also end in 55AA. */
static bool is_boot_sector(const uint8_t *sector)
{
    static const char *const owners[] = {"NTFS    ", "EXFAT   ", "-FVE-FS-"};
    for (size_t n = 0; n < sizeof(owners) / sizeof(owners[0]); n++) {
        if (memcmp(sector + 3, owners[n], 8) == 0) {
            return true;
        }
    }
    /* A FAT boot sector has a jump, one or two tables, and a media descriptor. */
    bool jump = sector[0] == 0xe9 || (sector[0] == 0xeb && sector[2] == 0x90);
    bool fat = jump && (sector[16] == 1 || sector[16] == 2) && sector[21] >= 0xf0;
    return fat;
}

/* Is the entry in use, and does it describe a possible partition? */
static bool is_partition(const uint8_t *entry)
{
    return (entry[0] == 0x00 || entry[0] == 0x80) && entry[4] != 0 &&
           (inspect_le(entry + 8, 4) != 0 || inspect_le(entry + 12, 4) != 0);
}

bool inspect_mbr_signed(const uint8_t *sector)
{
    return sector[510] == 0x55 && sector[511] == 0xaa && !is_boot_sector(sector);
}

/* The signature 55AA alone proves little, so at least one entry must make sense, and most entries
 * must not be nonsense. */
bool inspect_mbr_found(const uint8_t *sector)
{
    if (!inspect_mbr_signed(sector)) {
        return false;
    }
    unsigned good = 0, bad = 0;
    for (unsigned n = 0; n < ENTRIES; n++) {
        const uint8_t *entry = sector + ENTRIES_AT + n * ENTRY_BYTES;
        good += is_partition(entry);
        bad += entry[0] != 0x00 && entry[0] != 0x80;
    }
    return good > bad;
}

/* The table has four entries of 16 bytes from byte 446: boot flag, first CHS, type, last CHS, first
 * LBA, count. The protective entry of a GPT must be the first and only one. */
const char *inspect_mbr_trouble(const uint8_t *sector)
{
    unsigned used = 0;
    const uint8_t *protective = NULL;
    for (unsigned n = 0; n < ENTRIES; n++) {
        const uint8_t *e = sector + ENTRIES_AT + n * ENTRY_BYTES;
        if (e[0] != 0x00 && e[0] != 0x80) {
            return "a boot flag of the partition table is neither 0 nor 0x80";
        }
        protective = protective == NULL && e[4] == TYPE_GPT ? e : protective;
        used += e[4] != 0;
    }
    if (used == 0) {
        return "the partition table is empty";
    }
    if (protective != NULL &&
        (used > 1 || protective != sector + ENTRIES_AT ||
         memcmp(protective + 1, "\x00\x02\x00", 3) != 0 || inspect_le(protective + 8, 4) != 1)) {
        return "the protective entry of the GPT is invalid";
    }
    return NULL;
}
