/* Collects the lines of all manifests (.mf) and checksum lists of an archive. Pure. */
#ifndef ARCHIVE_OVA_MANIFEST_H
#define ARCHIVE_OVA_MANIFEST_H

#include "archive/name.h"
#include "archive/sums.h"
#include "tessera/base/buf.h"

enum { MANIFEST_LINES_MAX = 10000, MANIFEST_LINE_BYTES = 1 << 16 };

enum ova_manifest_kind {
    MANIFEST_OF_OVA, /* its files must be in the archive */
    MANIFEST_LIST,   /* it is named like one, and may cover a whole release */
    MANIFEST_NOTE,   /* any other text: only what is certainly a checksum counts */
};

struct ova_manifest_line {
    struct name name;
    /* disk.img in disk.img.sha256, if all lines of that list have one name. Otherwise zeros. */
    struct name implied;
    enum ova_manifest_kind kind;
    enum sum_algo algo; /* SUM_ALGOS: the checksum is malformed, or of an unknown kind */
    uint8_t value[DIGEST_MAX];
    bool doubtful; /* its length says `algo`, but a heading or the list's name says otherwise */
    bool nameless; /* `name` is that of its list without the ending, or MANIFEST_NO_NAME */
    bool packed;   /* `name` has an ending such as .gz */
};

#define MANIFEST_NO_NAME "-"

/* It begins as zeros. */
struct ova_manifest {
    struct ova_manifest_line *lines;
    size_t count, capacity;
    const char *trouble; /* why the archive must be refused, or NULL */

    /* of the file that is being read */
    const char *path;
    struct name own_name;
    enum ova_manifest_kind kind;
    const char *algorithm; /* of the last heading or the file's name, or NULL */
    size_t first_line;     /* among `lines` */
    bool overlong;         /* the line in `line` */
    struct buf input;      /* is read when the file ends; the caller limits its size */
    size_t line_size;
    char line[MANIFEST_LINE_BYTES];
};

/* @path must last until ova_manifest_end. */
void ova_manifest_begin(struct ova_manifest *m, const char *path, enum ova_manifest_kind kind);
void ova_manifest_write(struct ova_manifest *m, const void *data, size_t size);
void ova_manifest_end(struct ova_manifest *m);
/* The set of algorithms with which the lines so far may mean @name. */
unsigned ova_manifest_algos(const struct ova_manifest *m, const struct name *name);
/* Whether the manifest of an OVA has a line that may mean @name. */
bool ova_manifest_lists(const struct ova_manifest *m, const struct name *name);
void ova_manifest_free(struct ova_manifest *m);

#endif
