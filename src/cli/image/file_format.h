/* The format of a file on this machine, as the service would determine it. */
#ifndef CLI_IMAGE_FILE_FORMAT_H
#define CLI_IMAGE_FILE_FORMAT_H

#include <stdint.h>

#include "tessera/inspect.h"
#include "tessera/sys/file_view.h"

/* Passes the parts of the file that @i wants; then call inspect_finish. TSR_EMEDIA, TSR_EIO. */
int file_format_inspect(const struct file_view *file, uint64_t size, struct inspect *i,
                        struct err *err);
/* Whether there is a partition table, a boot sector or a file system, as raw disks begin with. */
bool file_format_begins_as_disk(int fd);
/* Why the data of a raw disk is probably none, as the end of a sentence, or "". @other: what
 * inspect_found_other says of it. */
enum { DOUBT_TEXT = 320 };
void file_format_doubt(int fd, uint64_t size, struct data_type other, char out[DOUBT_TEXT]);
/* The disk_format to declare for the file, or "raw" if nothing is recognized. *@virtual_size_out is
 * -1 if it is not known. */
const char *file_format(const struct file_view *file, uint64_t size, int64_t *virtual_size_out);
/* The same for data of which only the beginning is known, as of a pipe. A fixed VHD
 * is not recognized, because its mark is at the end. */
enum { FORMAT_HEAD = 1 << 16 };
const char *file_format_of_head(const void *data, size_t size);

#endif
