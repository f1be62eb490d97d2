/* Compares the names of an archive's files with those in its descriptors and manifests. They may
 * differ in encoding, case and folder, and have any length. No locale has an effect. Pure. */
#ifndef ARCHIVE_NAME_H
#define ARCHIVE_NAME_H

#include <stddef.h>
#include <stdint.h>

enum { NAME_SHOWN = 56 };

/* Hashes of three forms. A name that is all zeros is like no other. */
struct name {
    uint64_t path, base;
    uint64_t ascii;         /* the base name, in which all runs of other characters are alike */
    char shown[NAME_SHOWN]; /* the end of the base name, as printable UTF-8 */
};

enum likeness { LIKE_NOT, LIKE_ASCII, LIKE_BASE, LIKE_PATH };

/* The first @size bytes of @path, which is relative to the folder of the file @beside, or to the
 * archive if that is "". Each is read as UTF-8 if it is valid, and else as code page 437. */
struct name name_of(const char *beside, const char *path, size_t size);
enum likeness name_likeness(const struct name *a, const struct name *b);
/* What follows the last slash or backslash. */
const char *name_base(const char *path);

#endif
