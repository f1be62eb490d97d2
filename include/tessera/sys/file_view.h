/* Data that can be read at any position, although it need not be one whole file. The disk of an OVA
 * is a range of the archive, or several ranges if it was cut into chunks, and its first bytes may
 * be replaced by a rewritten header. A view owns nothing. All calls block. Thread: any. */
#ifndef TESSERA_SYS_FILE_VIEW_H
#define TESSERA_SYS_FILE_VIEW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#define FILE_RANGE_ALL INT64_MAX /* the size of a range that ends where its file does */

struct file_range {
    int fd;
    int64_t offset, size;
    struct stat was; /* the file, before anything was read */
};

struct file_view {
    struct file_range *ranges;
    size_t count;
    const void *head; /* stands in place of the first head_size bytes */
    size_t head_size;
};

/* A pointer to the view of a whole file, which lasts as long as the enclosing block. It is only for
 * reading, because it does not know how the file was. */
#define FILE_VIEW_OF(file)                                                                     \
    (&(struct file_view){.ranges = &(struct file_range){.fd = (file), .size = FILE_RANGE_ALL}, \
                         .count = 1})

/* Returns how many bytes were read at @at, which may be fewer than @size; 0 at the end; or an
 * error. */
long file_view_read(const struct file_view *v, void *data, size_t size, int64_t at);
/* Whether all from @from to before @to is a hole, as is everything behind the end of a file. False
 * also if the file system cannot tell. It moves the positions of the files. */
bool file_view_is_hole(const struct file_view *v, int64_t from, int64_t to);

/* From the mildest to the gravest. */
enum file_change {
    FILE_SAME,
    FILE_TOUCHED,  /* only its ctime has moved, which a new name does too */
    FILE_MODIFIED, /* its mtime has moved */
    FILE_RESIZED,  /* or it cannot be examined any more */
};
/* The gravest change among the files. Writing to a block device shows none. */
enum file_change file_view_change(const struct file_view *v);
/* From now on, the present ctimes count as unchanged. */
void file_view_accept_touch(const struct file_view *v);

#endif
