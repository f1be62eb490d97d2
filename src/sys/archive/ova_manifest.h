/* Collects the lines of all manifests (.mf) and checksum lists of an archive. Pure. */
#ifndef SYS_ARCHIVE_OVA_MANIFEST_H
#define SYS_ARCHIVE_OVA_MANIFEST_H

#include "sys/archive/name.h"
#include "sys/archive/sums.h"
#include "sys/archive/text.h"

enum { MANIFEST_LINES_MAX = 10000, MANIFEST_LINE_BYTES = 1 << 16 };

struct ova_manifest_line {
    struct name name;
    enum sum_algo algo; /* SUM_ALGOS: the checksum is malformed, or of an unknown kind */
    uint8_t value[DIGEST_MAX];
    bool required; /* the file must be in the archive. A list may cover a whole release. */
};

/* It begins as zeros. */
struct ova_manifest {
    struct ova_manifest_line *lines;
    size_t count, capacity;
    const char *trouble; /* why the archive must be refused, or NULL */

    /* of the file that is being read */
    const char *path;
    struct name own_name;
    bool required;
    struct text input;
    size_t line_size;
    char line[MANIFEST_LINE_BYTES];
};

/* @path must last until ova_manifest_end. */
void ova_manifest_begin(struct ova_manifest *m, const char *path, bool required);
void ova_manifest_write(struct ova_manifest *m, const void *data, size_t size);
void ova_manifest_end(struct ova_manifest *m);
/* The set of algorithms with which the lines so far may mean @name. */
unsigned ova_manifest_algos(const struct ova_manifest *m, const struct name *name);
void ova_manifest_free(struct ova_manifest *m);

#endif
