/* The local data of `image upload`: a file, a pipe, an exported folder, or a disk in an export. It
 * is inspected here as the service does it, so that warnings and --strict work with any service.
 *
 * Lifetime: open; unpack if the user wants that; check_sum; convert (convert.h) likewise; describe;
 * read, unless the file is sent in pieces; close. Calls that return an exit code or false print the
 * reason for a failure. */
#ifndef CLI_IMAGE_SOURCE_H
#define CLI_IMAGE_SOURCE_H

#include <sys/stat.h>

#include "cli/image/file_format.h"
#include "cli/image/from_url.h"
#include "cli/image/unpacked.h"
#include "cli/image/vendor_sum.h"
#include "client/transfer/stall.h"
#include "tessera/client/meter.h"

struct format_offer;

struct source {
    struct file_range file;     /* its fd is -1 for a folder, and for a `disk` */
    struct verified_disk *disk; /* the data lies in its ranges; or NULL */
    struct file_view view;      /* of the file or the disk */
    int64_t position;           /* of the next read in the disk */
    struct ovf_folder *folder;
    const char *path;
    int64_t size; /* -1: not known */
    bool strict, warned;
    bool guessed;            /* its format was not given */
    bool wants_disk;         /* see upload_options */
    bool no_disk;            /* it is refused, because it is no disk */
    bool end_unproven;       /* it is from a pipe, whose producer may have died */
    bool lacks_footer;       /* `finding` is about its end, where a VHD or VMDK has a footer */
    bool fixed_vhd;          /* the end of a stream that was taken for raw has shown that */
    struct inspect *inspect; /* of the data in its declared format; NULL: it has ended */
    struct inspect_verdict verdict;
    const char *obstacle;      /* why Nova, Cinder or QEMU will refuse the disk, or NULL */
    bool bare;                 /* services inspect only such images */
    struct err finding;        /* in an image that is not bare */
    struct inspect *probe;     /* of a stream that is taken for raw until its end is known */
    struct unpacked *unpacked; /* NULL: the data is sent as it is */
    json_t *properties;        /* that an export or a conversion has led to, or NULL */
    struct vendor_sum sum;
    bool checked;               /* the file that is sent has matched `sum` */
    struct piece_sums sums;     /* of the bytes that matched, if they go in pieces */
    struct vendor_sum sent_sum; /* `sum` again, for what one request has sent of such a file */
    struct err err;             /* why the data cannot be read or must not be stored */
    char head[FORMAT_HEAD];     /* of a pipe: what was read to find the format, and is sent first */
    size_t head_size, head_sent;
    off_t begin;           /* where the data begins in its file; -1: it cannot be read twice */
    struct digest *sha512; /* of what was read for one request or stream */
    int64_t sent;
    struct meter meter;
};

/* Close @s in either case. */
bool source_open(struct source *s, const struct upload_options *o);
void source_close(struct source *s);
/* The name for the image, which the caller frees. NULL: it cannot be used, as it says. */
char *source_name(const struct source *s, const struct upload_options *o);
/* Adds the name, the formats and the user's @fields to the properties in @body. */
void source_complete_body(json_t *body, const struct upload_options *o, const char *format,
                          json_t *fields);

/* Unpacks the data from now on, if it is packed. @disk: see unpack_choose; may be NULL. */
void source_unpack(struct source *s, const char *disk);
/* A plain file is compared with its vendor's checksum now, and a stream while it is read. For a
 * large file, @conn must be connected. @converts: another file may be sent in its place. */
int source_check_sum(struct source *s, struct connection *conn, bool converts);
/* The disk_format of a stream. An error of reading it comes again when the data is sent. */
const char *source_look_at_head(struct source *s);
/* Finds the format, unless @format is given, and makes the body that creates the image. */
int source_describe(struct source *s, const char *name, const char *format, const char *container,
                    json_t **body_out);

/* The next bytes after any unpacking; 0 at the end, if all checksums hold; or an error. */
long source_read_data(struct source *s, void *data, size_t size);
/* The same as the body of a request, which is hashed and inspected. @arg: the source. */
long source_read_body(void *arg, void *data, size_t size);

/* After the last read: whether data with this @verdict must be refused for its missing end. */
bool source_is_cut(const struct source *s, const struct inspect_verdict *verdict);
/* Prints what is wrong with the data. @id: of the image; it and @offer are NULL if there is none.
 */
void source_print_verdict(struct source *s, const char *id, struct format_offer *offer);
/* Prints `err`, and returns the exit code for it. */
int source_failed(struct source *s);

#endif
