/* What the files of the inspection share: the bytes that it keeps, and the functions for each
 * format.
 *
 * The data is seen only once. The inspection keeps its first INSPECT_HEAD bytes, up to three later
 * parts that a format asked for (which always lie ahead of the current position), and its last 1536
 * bytes if a format wants them. The functions of a format are pure: they read only the bytes that
 * were kept, and never trust a length in them. */
#ifndef INSPECT_PRIVATE_H
#define INSPECT_PRIVATE_H

#include "tessera/inspect.h"
#include "tessera/model/reason.h"

enum {
    INSPECT_SECTOR = 512,
    INSPECT_HEADER_MIN = 72,    /* the shortest header, which is that of qcow2 version 2 */
    INSPECT_VOLUME = 32 * 1024, /* the descriptors of ISO 9660 and UDF volumes begin here */
    INSPECT_HEAD = INSPECT_VOLUME + 2 * 2048,
    INSPECT_TAIL = 3 * INSPECT_SECTOR,
    INSPECT_ENTRY_MAX = 128, /* the longest entry of a table, which is that of a GPT */
    INSPECT_CAPTURE_MAX = 1024 * 1024,
};

enum inspect_format {
    INSPECT_RAW,
    INSPECT_QCOW2,
    INSPECT_QED,
    INSPECT_VMDK,
    INSPECT_VMDK_TEXT, /* a descriptor alone, whose data would be in other files */
    INSPECT_VMDK_COWD, /* the sparse format of old ESX hosts */
    INSPECT_VHD,
    INSPECT_VHDX,
    INSPECT_VDI,
    INSPECT_LUKS,
    INSPECT_PLOOP,
    INSPECT_ISO,
    INSPECT_MBR,
    INSPECT_FORMAT_COUNT
};

/* Why Nova, Cinder or QEMU refuse a disk that is safe and complete. nova.c has the explanations. Of
 * several obstacles, the one that comes last here is reported. */
enum inspect_obstacle {
    OBSTACLE_NONE,
    /* Only the checks of Nova or Cinder refuse these. */
    OBSTACLE_FORMAT_NAME,
    OBSTACLE_PLOOP,
    OBSTACLE_VHD,
    OBSTACLE_UDF,
    OBSTACLE_LUKS,
    OBSTACLE_QCOW2_EXTENSION,
    OBSTACLE_VMDK_LINE,
    OBSTACLE_VMDK_NOT_ASCII,
    OBSTACLE_VMDK_FOOTER,
    /* QEMU cannot open these. */
    OBSTACLE_QCOW2_ENCRYPTED,
    OBSTACLE_FIRST_UNREADABLE = OBSTACLE_QCOW2_ENCRYPTED,
    OBSTACLE_VMDK_NO_ID,
    OBSTACLE_VDI_LAYOUT,
    OBSTACLE_VHDX_SECTORS,
    OBSTACLE_VHDX_LOG,
    OBSTACLE_VHDX_HEADERS,
    OBSTACLE_COUNT
};

/* What the newer of the two headers of a VHDX says about its log. */
struct inspect_vhdx_log {
    bool found; /* an intact header was seen */
    uint64_t sequence, offset, size;
    uint8_t id[16]; /* zeros: the log is empty */
};

/* The bytes [offset, offset + size) of the stream, as far as they have arrived. */
struct inspect_capture {
    uint64_t offset;
    size_t size, have;
    uint8_t *data;
};

typedef void (*inspect_entry_fn)(struct inspect *i, const uint8_t *entry);

/* A table in the data. @take gets each entry as it arrives. */
struct inspect_table {
    uint64_t offset;
    uint32_t count, width;
    inspect_entry_fn take;
};

/* How far the data must reach according to its tables (cut_off.c). */
struct inspect_extent {
    uint64_t least;               /* a shorter image is certainly cut off */
    uint64_t usual;               /* where the last thing that the tables name ends */
    uint64_t compressed_end;      /* where the farthest compressed cluster or grain may end */
    uint64_t unit;                /* the size of a cluster, grain or block */
    uint64_t last_block;          /* vhdx: the offset of the farthest block */
    uint64_t at;                  /* the bytes before this have gone by */
    struct inspect_table *tables; /* those that are still to come */
    size_t count, room;
    struct inspect_table table; /* what is left of the one that is arriving */
    uint8_t entry[INSPECT_ENTRY_MAX];
    size_t have;
    bool no_memory;
};

struct inspect {
    bool on;    /* false: the container format is not `bare`, and nothing is inspected */
    bool ended; /* nothing more is needed from the middle of the stream */
    bool raw_strict, nova_strict, may_be_empty, refuse_cut_off, keep_odd, only_if_declared;
    bool nova_seen;
    const char *nova;               /* why Nova refuses the image; NULL: no reason is known */
    enum inspect_obstacle obstacle; /* becomes `nova` at the end */
    char declared[16];
    char guess[16]; /* see inspect_guessed, or "". `declared` is "" until the head was seen. */
    uint64_t at;    /* how many bytes have been seen */
    bool sector_seen, head_seen;
    unsigned found; /* a set of enum inspect_format */
    int64_t virtual_size;
    uint8_t *head;
    size_t head_size;
    struct inspect_capture capture;
    unsigned stage; /* the next step of the format that captures data */
    uint64_t base;  /* vhdx: where its metadata region begins */
    struct inspect_vhdx_log log;
    bool want_tail;
    bool want_footer; /* vmdk: the tail must contain the second header */
    /* the first sector has the signature of a partition table, with or without a table */
    bool mbr_signed;
    bool fixed_vhd; /* the tail has the footer of a fixed VHD, and the disk before it is plain */
    uint8_t tail[INSPECT_TAIL]; /* the newest INSPECT_TAIL bytes, oldest first */
    size_t tail_size;
    struct inspect_extent extent;
    struct inspect_verdict verdict;
};

static inline bool inspect_found(const struct inspect *i, enum inspect_format format)
{
    return (i->found & (1u << format)) != 0;
}

/* Whether the Image API has a disk_format of this name for data with a format of its own. */
bool inspect_is_disk_format(const char *name);
/* Starts to capture that part of the data. Returns false if it has already gone by, is too large,
 * or if there is no memory. */
bool inspect_capture_start(struct inspect *i, uint64_t offset, size_t size);
/* Sets the message "Image failed safety checks: @why". */
int inspect_unsafe(struct err *err, const char *why);
/* The same with a more precise reason than REASON_UNSAFE. */
int inspect_unsafe_as(struct err *err, enum reason reason, const char *why);

/* --- little- and big-endian numbers of kept bytes ------------------------------------------- */
static inline uint64_t inspect_le(const uint8_t *p, size_t size)
{
    uint64_t v = 0;
    while (size > 0) {
        v = v << 8 | p[--size];
    }
    return v;
}
static inline uint64_t inspect_be(const uint8_t *p, size_t size)
{
    uint64_t v = 0;
    for (size_t n = 0; n < size; n++) {
        v = v << 8 | p[n];
    }
    return v;
}

/* --- one file a format ---------------------------------------------------------------------- */

/* Checks a complete first sector for safety, and reads the virtual size. Returns 0 or
 * TSR_EMEDIA. */
int inspect_qcow2(const uint8_t *sector, int64_t *virtual_size_out, struct err *err);
bool inspect_qcow2_extended(const uint8_t *sector); /* Does the image have extended L2 entries? */
enum inspect_obstacle inspect_qcow2_obstacle(const uint8_t *sector);
enum inspect_obstacle inspect_vdi_obstacle(const uint8_t *sector);
int inspect_vhd(const uint8_t *sector, int64_t *virtual_size_out, struct err *err);
int inspect_vdi(const uint8_t *sector, int64_t *virtual_size_out, struct err *err);
/* Is @footer, the last sector of @size bytes, the footer of a fixed VHD of this size? */
bool inspect_vhd_fixed(const uint8_t *footer, uint64_t size, int64_t *virtual_size_out);
/* @descriptors: the 4 KiB at INSPECT_VOLUME. */
bool inspect_iso_found(const uint8_t *descriptors);
/* Is this a UDF volume without ISO 9660? It can be a disc or a hard disk, so the owner's
 * declaration decides. */
bool inspect_udf_found(const uint8_t *descriptors);
bool inspect_mbr_found(const uint8_t *sector);
/* Does the sector end like a partition table? Some programs check nothing else. */
bool inspect_mbr_signed(const uint8_t *sector);
/* Returns why other programs refuse this partition table, or NULL if they accept it. */
const char *inspect_mbr_trouble(const uint8_t *sector);
/* Does the data begin with a text that QEMU takes for a vmdk descriptor? @size: at most a
 * sector. */
bool inspect_vmdk_text_found(const uint8_t *data, size_t size);

/* Finds what Nova refuses at boot (nova.c). Call it when the first sector is complete, or when all
 * data has arrived and there is none. Returns TSR_EMEDIA if the upload must be refused for it. */
enum { INSPECT_KERNEL_MARK_END = 518 }; /* of "HdrS", just behind that sector */
int inspect_nova_sector(struct inspect *i, struct err *err);
int inspect_nova_empty(struct inspect *i, struct err *err);
/* The formats note their obstacles while they are read, and the end decides what is reported. */
void inspect_nova_note(struct inspect *i, enum inspect_obstacle obstacle);
void inspect_nova_finish(struct inspect *i);

/* vmdk: the header starts the capture of the descriptor, which is checked next; the footer is
 * checked at the end. */
int inspect_vmdk_header(struct inspect *i, struct err *err);
int inspect_vmdk_descriptor(struct inspect *i, struct err *err);
int inspect_vmdk_footer(const struct inspect *i, struct err *err);

/* vhdx: starts the first capture. Each complete capture leads to the next one. */
void inspect_vhdx_start(struct inspect *i);
int inspect_vhdx_step(struct inspect *i, struct err *err);

/* cut_off.c. Call _begin after the first sector, _iso when a volume was found, _write for each
 * piece before i->at moves, and _finish at the end. _wants: the offset of the next table. */
void inspect_extent_begin(struct inspect *i);
void inspect_extent_iso(struct inspect *i);
void inspect_extent_vhdx_blocks(struct inspect *i, uint64_t offset, uint64_t size);
void inspect_extent_vhdx_parameters(struct inspect *i, uint64_t offset);
/* Passes each entry of a table to @take as it arrives, unless the table has gone by already. */
void inspect_extent_watch(struct inspect *i, struct inspect_table table);
void inspect_extent_write(struct inspect *i, const uint8_t *data, size_t size);
uint64_t inspect_extent_wants(const struct inspect *i);
void inspect_extent_finish(struct inspect *i, uint64_t size);

#endif
