#include "archive/member.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "archive/decompress.h"
#include "tessera/base/assert.h"
#include "tessera/base/checksums.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/inspect/other.h"

#define DIGITS "0123456789"

enum { SECTOR = 512, PEEK = 68 << 10, CHUNK_DIGITS = 9 };
enum { FIRMWARE_MAX = 64 << 20 }; /* the flash of an ARM machine */

static const char *const packed_endings[] = {".gz", ".xz", ".zst", ".bz2", ".lz4",
                                             ".lz", ".7z", ".zip", NULL};
static const char *const disk_endings[] = {".raw", ".img",  ".qcow2", ".qcow", ".vmdk",
                                           ".vhd", ".vhdx", ".vdi",   ".iso",  ".ova",
                                           ".dd",  ".hdd",  ".dsk",   ".qed",  NULL};

/* --- the name ------------------------------------------------------------------------------- */

static bool ends(const char *text, size_t size, const char *ending)
{
    size_t n = strlen(ending);
    return size >= n && strncasecmp(text + size - n, ending, n) == 0;
}

/* @size without the first of @endings that the text has. */
static size_t without(const char *text, size_t size, const char *const *endings)
{
    for (; *endings != NULL; endings++) {
        if (ends(text, size, *endings)) {
            return size - strlen(*endings);
        }
    }
    return size;
}

static size_t without_any(const char *text, size_t size, const char *characters)
{
    while (size > 0 && strchr(characters, text[size - 1]) != NULL) {
        size--;
    }
    return size;
}

bool member_is_packed_name(const char *path, size_t size)
{
    return without(path, size, packed_endings) < size;
}

bool member_is_disk_name(const char *path, size_t size)
{
    size = without(path, size, packed_endings);
    return without(path, size, disk_endings) < size;
}

/* Firmware is often named .bin, and has no mark of its own. */
static bool is_firmware_name(const char *base)
{
    static const char *const words[] = {"bios",  "uefi",   "firmware", "flash",
                                        "nvram", "u-boot", "vars"};
    for (size_t n = 0; n < array_len(words); n++) {
        if (strcasestr(base, words[n]) != NULL) {
            return true;
        }
    }
    return false;
}

static bool is_nondescript(const char *base)
{
    static const char *const endings[] = {".bin",  ".dat",   ".data", ".disk",
                                          ".dump", ".image", ".vol",  NULL};
    size_t size = without_any(base, without(base, strlen(base), packed_endings), DIGITS ".");
    return !is_firmware_name(base) &&
           (memchr(base, '.', size) == NULL || without(base, size, endings) < size);
}

/* Firmware, the saved state of a machine, packages, databases and documents. */
static uint64_t explained_size(const char *base)
{
    static const char *const endings[] = {
        ".fd",  ".rom", ".nvram", ".efi", ".vmem", ".vmss", ".vmsn", ".vswp", ".vmgs",   ".vmrs",
        ".sav", ".mem", ".rpm",   ".msi", ".exe",  ".dll",  ".tar",  ".db",   ".sqlite", ".pdf",
        ".doc", ".xls", ".ppt",   ".png", ".jpg",  ".bmp",  ".mp4",  NULL};
    size_t size = without(base, strlen(base), packed_endings);
    bool boots = strcasestr(base, "vmlinu") != NULL || strcasestr(base, "initrd") != NULL ||
                 strcasestr(base, "initramfs") != NULL;
    if (boots || without(base, size, endings) < size) {
        return UINT64_MAX;
    }
    return is_firmware_name(base) ? FIRMWARE_MAX : 0;
}

/* split(1) counts aa, ab and so on. */
static size_t without_letters(const char *path, size_t size)
{
    return size > 2 && path[size - 2] == 'a' && path[size - 1] >= 'a' && path[size - 1] <= 'z'
               ? size - 2
               : size;
}

/* The length of @path without a suffix such as .001, .part2 or _aa, if that marks a part. Dates
 * and versions do not, as in disk.img.20240101 and ubuntu-22.04. */
static size_t without_slice(const char *path, size_t size)
{
    static const char *const words[] = {"part", "chunk", "split", "segment", NULL};
    size_t end = without(path, size, packed_endings), count = without_any(path, end, DIGITS);
    bool numbered = count < end;
    count = numbered ? count : without_letters(path, end);
    size_t gap = without_any(path, count, "._-"), word = without(path, gap, words);
    size_t stem = without_any(path, word, "._-");
    if (count == end) {
        return size;
    }
    if (member_is_disk_name(path, stem)) {
        return !numbered || word < gap || path[count] == '0' ? stem : size;
    }
    bool padded = end - count >= 3 && path[count] == '0' && gap < count && path[gap] == '.';
    return numbered && padded ? stem : size;
}

/* Cuts from @path what marks it as a piece of a disk. */
static void take_whole(struct member *m, char *path)
{
    size_t size = strlen(path), count = without_any(path, size, DIGITS);
    if (size - count == CHUNK_DIGITS && ends(path, count, ".")) {
        m->chunk = strtol(path + count, NULL, 10);
        m->slice = true;
        path[count - 1] = 0;
    } else if (ends(path, size, ".vmdk")) {
        size_t stem = size - strlen(".vmdk");
        count = without_any(path, stem, DIGITS);
        m->slice = stem - count == 3 && (ends(path, count, "-s") || ends(path, count, "-f"));
        if (m->slice || ends(path, stem, "-flat")) {
            memmove(path + stem - strlen("-flat"), path + stem, sizeof(".vmdk"));
        }
    } else {
        count = without_slice(path, size);
        m->slice = count < size;
        path[count] = 0;
    }
}

/* Changes @path. */
static uint64_t family_of(char *path)
{
    size_t size = without(path, strlen(path), packed_endings), kept = 0;
    size = member_is_disk_name(path, size) ? size : without_letters(path, size);
    for (size_t n = 0; n < size; n++) {
        path[kept] = path[n];
        kept += strchr(DIGITS "._-", path[n]) == NULL;
    }
    return name_of("", path, kept).path;
}

/* A root file system may have one folder around it, such as rootfs. */
static unsigned system_of(const char *path)
{
    static const char *const folders[] = {"bin/", "boot/", "dev/",  "etc/",  "home/", "lib/",
                                          "opt/", "proc/", "root/", "sbin/", "usr/",  "var/"};
    while (path[0] == '/' || str_starts(path, "./")) {
        path++;
    }
    for (unsigned depth = 0; depth < 2 && strchr(path, '/') != NULL; depth++) {
        for (unsigned n = 0; n < array_len(folders); n++) {
            if (str_starts(path, folders[n])) {
                return 1u << n;
            }
        }
        path = strchr(path, '/') + 1;
    }
    return 0;
}

static bool is_list_name(const char *base)
{
    static const char *const texts[] = {".txt", ".asc", NULL};
    static const char *const lists[] = {"md5sum",   "sha1sum", "sha256sum", "sha512sum", "shasum",
                                        "checksum", ".sum",    "digest",    "digests",   ".hash",
                                        "hashes",   ".mf",     NULL};
    size_t size = without(base, strlen(base), texts);
    size -= ends(base, size, "sums");
    return without(base, size, lists) < size || checksums_algorithm_of_list(base) != NULL;
}

static enum member_role role_of_name(const char *base)
{
    size_t size = strlen(base);
    return ends(base, size, ".ovf")    ? MEMBER_OVF
           : ends(base, size, ".mf")   ? MEMBER_MANIFEST
           : ends(base, size, ".cert") ? MEMBER_CERTIFICATE
                                       : MEMBER_OTHER;
}

/* --- the first bytes ------------------------------------------------------------------------ */

static bool has(const uint8_t *head, size_t size, size_t at, const char *mark, size_t mark_size)
{
    return size >= at + mark_size && memcmp(head + at, mark, mark_size) == 0;
}

/* ext2 to ext4 with a plausible block size, XFS, Btrfs, swap space, or a volume of LVM. */
static bool is_volume(const uint8_t *head, size_t size)
{
    return (has(head, size, 1080, "\x53\xef", 2) && has(head, size, 1049, "\0\0\0", 3)) ||
           has(head, size, 0, "XFSB", 4) || has(head, size, 0x10040, "_BHRfS_M", 8) ||
           has(head, size, 4086, "SWAPSPACE2", 10) || has(head, size, SECTOR, "LABELONE", 8);
}

/* In any encoding: UTF-16 has a zero byte in most characters. */
static bool is_any_text(const uint8_t *head, size_t size)
{
    size = size < SECTOR ? size : SECTOR;
    for (size_t n = 0; n < size; n++) {
        if (head[n] != 0 && head[n] < '\t' && head[0] < 0xfe) {
            return false;
        }
    }
    return memmem(head, size, "\0\0\0", 3) == NULL;
}

static bool is_text_throughout(const uint8_t *head, size_t size)
{
    for (size_t at = 0; at < size; at += SECTOR) {
        if (!is_any_text(head + at, size - at)) {
            return false;
        }
    }
    return size > 0;
}

static bool has_digits_of_a_sum(const uint8_t *head, size_t size)
{
    size_t run = 0, shortest = sums_digits(SUM_MD5);
    for (size_t n = 0; n < size && run < shortest; n++) {
        run = head[n] == 0 ? run : isxdigit(head[n]) ? run + 1 : 0;
    }
    return run == shortest;
}

/* Kernels, their initial file systems and firmware are often named .img. */
static bool is_boot_file(const char *base, const uint8_t *head, size_t size)
{
    bool img = ends(base, without(base, strlen(base), packed_endings), ".img");
    return has(head, size, 0, "07070", 5) || has(head, size, 0, "\177ELF", 4) ||
           has(head, size, 0x202, "HdrS", 4) || has(head, size, 56, "ARMd", 4) ||
           has(head, size, 0, "MZ", 2) || has(head, size, 40, "_FVH", 4) ||
           (img && (strcasestr(base, "initrd") != NULL || strcasestr(base, "initramfs") != NULL));
}

static int look_at(struct member *m, const char *base, const uint8_t *head, size_t size)
{
    struct err ignored = {0}; /* the caller inspects the disk, and says what is wrong with it */
    int64_t virtual_size;
    struct inspect *i = inspect_new("", "bare");
    if (i == NULL) {
        return TSR_ENOMEM;
    }
    if (inspect_write(i, head, size, &ignored) == 0) {
        (void)inspect_finish(i, size, &virtual_size, &ignored);
    }
    const char *format = inspect_found_name(i);
    m->is = inspect_found_other(i);
    inspect_free(i);
    if (m->is.kind == DATA_UNREMARKABLE && strcmp(format, "raw") == 0) {
        m->is = inspect_packing(head, size);
    }
    m->iso = strcmp(format, "iso") == 0;
    m->text = size > 0 && inspect_is_text(head, size < SECTOR ? size : SECTOR);
    m->explained = is_text_throughout(head, size) ? UINT64_MAX : explained_size(base);
    m->disk_head =
        strcmp(format, "raw") != 0 || (m->is.kind == DATA_UNREMARKABLE && is_volume(head, size));
    bool has_data = has(head, size, 0, "KDMV", 4) || has(head, size, 0, "COWD", 4);
    if (strcmp(format, "vmdk") == 0 && !has_data) {
        m->role = m->compression == UNPACK_NONE ? MEMBER_EXTENTS : MEMBER_NO_DISK;
        m->is = (struct data_type){DATA_OTHER, "the descriptor of a VMDK"};
    } else if (m->disk_head) {
        m->role = MEMBER_DISK;
    } else if (is_boot_file(base, head, size)) {
        m->is = (struct data_type){DATA_OTHER, "a kernel, an initramfs or a program"};
    } else if (inspect_other_by_ending(base).kind != DATA_UNREMARKABLE) {
        /* Beside a snapshot, the disk is out of date. */
        m->is = inspect_other_by_ending(base);
        m->role = m->is.kind == DATA_SNAPSHOT ? MEMBER_NO_DISK : MEMBER_OTHER;
    } else if (m->disk_name) {
        m->is =
            m->is.kind == DATA_UNREMARKABLE && m->text && size < SECTOR ? DATA_TYPE_TEXT : m->is;
        m->role = m->is.kind != DATA_UNREMARKABLE ? MEMBER_NO_DISK : MEMBER_DISK;
    }
    return 0;
}

/* Damage is not reported here, as it matters only if the file is unpacked. */
static int look_inside(struct member *m, const char *base, const void *head, size_t size)
{
    struct decompress *d = NULL;
    char_auto_t *inside = malloc(PEEK);
    int rv = inside != NULL ? decompress_new(m->compression, &d) : TSR_ENOMEM;
    size_t have = 0;
    for (bool moved = true; rv == 0 && moved && have < PEEK;) {
        size_t had = size, made = PEEK - have;
        rv = decompress_step(d, &head, &size, inside + have, &made);
        have += rv == 0 ? made : 0;
        moved = made > 0 || size < had;
    }
    decompress_free(d);
    return rv == TSR_ENOMEM ? rv : look_at(m, base, (const uint8_t *)inside, have);
}

int member_identify(struct member *m, const char *path, const char *link, const void *head,
                    size_t size, struct name *unpacked_out)
{
    char_auto_t *copy = strdup(path);
    if (copy == NULL) {
        return TSR_ENOMEM;
    }
    const char *base = name_base(path);
    *m = (struct member){.name = name_of("", path, strlen(path)),
                         .role = link != NULL ? MEMBER_LINK : role_of_name(base),
                         .chunk = -1,
                         .nondescript = is_nondescript(base),
                         .system = system_of(path),
                         .xva = str_starts(path, "Ref:") || strstr(path, "/Ref:") != NULL};
    m->family = family_of(copy);
    memcpy(copy, path, strlen(path) + 1);
    take_whole(m, copy);
    m->whole = name_of("", copy, strlen(copy));
    m->disk_name = member_is_disk_name(copy, strlen(copy));
    size_t unpacked = without(copy, strlen(copy), packed_endings);
    *unpacked_out = name_of("", copy, unpacked);
    copy[without(copy, unpacked, disk_endings)] = 0;
    m->stem = name_of("", copy, strlen(copy));
    m->stem_family = family_of(copy);
    if (link != NULL) {
        m->target = name_of("", link, strlen(link));
    }
    if (m->role != MEMBER_OTHER || size == 0 || m->chunk > 0) {
        return 0;
    }
    if (!m->disk_name && m->chunk < 0 && is_any_text(head, size) && is_list_name(base)) {
        m->role = MEMBER_LIST;
        return 0;
    }
    if (size < SECTOR && memchr(head, 0, size) == NULL) {
        m->target = name_of(path, head, size);
    }
    enum unpack_kind kind = unpack_detect(head, size);
    if (kind == UNPACK_NONE || kind == UNPACK_TAR || kind == UNPACK_ZIP) {
        int rv = look_at(m, base, head, size < PEEK ? size : PEEK);
        m->note = m->role == MEMBER_OTHER && kind == UNPACK_NONE && size < MEMBER_HEAD &&
                  is_any_text(head, size) && has_digits_of_a_sum(head, size);
        return rv;
    }
    m->compression = kind;
    return look_inside(m, base, head, size);
}
