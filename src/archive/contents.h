/* Keeps what the files of an archive have shown so far, and chooses the disk among them. Bytes that
 * were passed on cannot be taken back, so the choice is a guess until verdict.h has confirmed it
 * with the whole archive. Errors are TSR_EMEDIA with a sentence, and TSR_ENOMEM. */
#ifndef ARCHIVE_CONTENTS_H
#define ARCHIVE_CONTENTS_H

#include "archive/extents.h"
#include "archive/ova_manifest.h"
#include "archive/member.h"
#include "archive/ovf.h"

/* The file that is passed on, or the chunks of one. */
struct chosen_disk {
    size_t parts; /* 0: none was chosen yet */
    size_t first; /* among the members */
    struct name unpacked_name;
    uint64_t stored, unpacked; /* bytes in the archive, and after their decompression */
    struct summing joining, unpacking;
    struct inspect *inspect; /* of the unpacked bytes; NULL: it has refused them */
};

/* Which of several disks was asked for. With zeros, the archive must have only one. */
struct wanted_disk {
    size_t number; /* from 1; 0: it has a name */
    struct name name;
};

/* It begins as zeros. */
struct contents {
    struct wanted_disk wanted;
    bool leaves_siblings;             /* see unpack_leave_siblings */
    const struct ovf_disk *described; /* NULL: no descriptor says which file is the disk */
    struct member *members;
    size_t count, capacity;
    struct ovf ovf;
    struct ova_manifest manifest;
    struct extents extents;
    bool has_extents;
    struct chosen_disk disk;
    uint64_t other_bytes, text_bytes; /* beside the disk; of descriptors and manifests */
    uint64_t sibling_bytes;           /* they do not count among other_bytes */
    const struct name *wrong_size, *missing_nvram; /* files of which the verdict warns, or NULL */
    const struct name *idle_manifest;              /* the same: it does not verify the disk */

    bool in_disk; /* the newest member belongs to the disk */
    struct summing summing;
};

enum { CONTENTS_OTHERS_MAX = 1 << 30, CONTENTS_MEMBERS_MAX = 10000, CONTENTS_TEXTS_MAX = 16 << 20 };

enum contents_use {
    CONTENTS_SKIP,
    CONTENTS_PASS_ON,
    /* It is complete in its head, and is the disk only if no other follows: an ISO image, which a
     * later descriptor may show to be a CD. */
    CONTENTS_HOLD_BACK,
};

/* Before the first file. @disk: see unpack_choose. */
void contents_want(struct contents *c, const char *disk);
/* After a descriptor: sets `described` to the wanted disk, or refuses the choice. */
int contents_find_described(struct contents *c, struct err *err);
/* Begins a file. The arguments are as for member_identify, and @path must last until its end. */
int contents_begin(struct contents *c, const char *path, const char *link, const void *head,
                   size_t size, enum contents_use *use_out, struct err *err);
/* Takes all bytes of the file, from the first. */
int contents_write(struct contents *c, const void *data, size_t size, struct err *err);
int contents_end(struct contents *c, struct err *err);
/* Refuses the archive if @size more bytes beside the disk are too many. */
int contents_check_room(const struct contents *c, uint64_t size, struct err *err);
/* Makes the member @index, which was held back, the disk. */
int contents_choose(struct contents *c, size_t index, struct err *err);
/* Takes the bytes that were passed on, after their decompression. */
void contents_write_unpacked(struct contents *c, const void *data, size_t size);
void contents_free(struct contents *c);

/* Whether @m is the disk or its first chunk, by all that is known now. */
bool contents_is_disk(const struct contents *c, const struct member *m);
/* The disk of a descriptor that @m is, or is a chunk of; or NULL. */
const struct ovf_disk *contents_disk_of(const struct contents *c, const struct member *m);
/* Whether a descriptor names @m. */
bool contents_is_referenced(const struct contents *c, const struct member *m);
int contents_refuse(struct err *err, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Notes in @err that naming another disk may mend the refusal @rv, which it returns. */
int contents_blame_choice(struct err *err, int rv);

#endif
