/* The pipeline's inspection. This is the one place that feeds the inspector, and that turns its
 * result into a refusal or into the image's mark.
 *
 * Glance accepts data that is declared `raw` and is something else, because its stock clients
 * declare everything as `raw`. No guest can boot it, so the property IMAGE_DATA_IS marks the image
 * with what its data is. IMAGE_MISSING_BYTES marks a disk that lacks its end, and
 * IMAGE_UNBOOTABLE one that Nova, Cinder or QEMU will refuse. Private to image/. */
#ifndef IMAGE_UPLOAD_INSPECTION_H
#define IMAGE_UPLOAD_INSPECTION_H

#include "tessera/image.h"
#include "tessera/inspect.h"

/* What an image's record says about its data. */
struct declared {
    char disk_format[64], container_format[64]; /* "": any */
    bool guessed; /* the data decides on disk_format, which inspection_finish then corrects */
    bool may_be_empty;
    bool provisional;   /* the setting disk_formats has yet to judge disk_format */
    bool copied;        /* by a migration or a mirror, which keep what is odd but safe */
    bool stored_before; /* the data comes back from an export, or from another service */
    bool marked; /* the record has a mark already, because it was copied from another image */
};
void inspection_declared_of(const json_t *record, struct declared *out);

/* A zeroed one inspects nothing. */
struct inspection {
    struct declared declared;
    const struct image_limits *limits;
    struct inspect *inspect;
    int64_t virtual_size; /* -1: unknown */
};
int inspection_begin(struct inspection *s, const struct image_ctx *ctx,
                     const struct declared *declared);
/* These two return the refusal of the data, or 0. */
int inspection_write(struct inspection *s, const void *data, size_t size, struct err *err);
int inspection_finish(struct inspection *s, uint64_t size, struct err *err);
/* Would the inspection recognize the rest of a body as such, if a client sent only that? */
bool inspection_knows_rest(const struct inspection *s);
/* Takes @command, which activates the image, and returns the one to send. That one names the
 * formats that were inspected, and sets the marks and @properties in the same step. NULL: out of
 * memory. */
json_t *inspection_apply(const struct inspection *s, json_t *properties, json_t *command);
/* Logs the mark, once the image @id is active. */
void inspection_log(const struct inspection *s, const char *id);
void inspection_end(struct inspection *s);

#endif
