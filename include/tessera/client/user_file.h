/* Files that the user names, to read and to write. "-" is standard input or standard output; a file
 * of that name is "./-". Unless it says otherwise, a function tells the observer why it fails.
 */
#ifndef TESSERA_CLIENT_USER_FILE_H
#define TESSERA_CLIENT_USER_FILE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "tessera/base/err.h"
#include "tessera/base/json.h"

enum { USER_FILE_ROOM = 4096 };

/* Tells the path, and what the errno value @error means. */
void user_file_complain(const char *path, int error);
bool user_file_is_standard(const char *path);
/* As open(), to read: -1 with errno. Tells nothing. */
int user_file_open(const char *path, int flags);

/* Opens @path to read; -1: it cannot be read. *size_out: what there is to read, or -1 for a pipe,
 * and for devices other than disks. */
int user_file_read(const char *path, int64_t *size_out);
/* Appends all of a small file or a pipe to @out. Returns 0 or an errno value, which is EFBIG for
 * more than @max bytes. Tells nothing. */
struct buf;
int user_file_load(const char *path, size_t max, struct buf *out);

/* The JSON in a file that somebody may have edited, or NULL with the reason, which names neither
 * the file nor this program. @size_max: of the file. */
json_t *user_file_json(const char *path, size_t size_max, struct err *err);

/* A regular file gets its name only when it is whole, and until then the old one stays. A device
 * or a pipe is written itself, and so is the file that a link names. */
struct output {
    bool direct;                   /* a device, a pipe or standard output */
    bool standard;                 /* standard output */
    char path[USER_FILE_ROOM];     /* what the user named, with links followed */
    char part[USER_FILE_ROOM + 8]; /* its name until it is whole */
};

bool output_find(struct output *o, const char *name);
/* Opens the part anew, or the device; -1: it cannot be written. */
int output_open(const struct output *o, mode_t mode);
/* Gives the part its name. */
bool output_name(const struct output *o);
/* Ends what output_open began: the data is on the disk under its name, or, unless @whole, gone. */
bool output_close(const struct output *o, int fd, bool whole);

/* Opens a file that gets its name later, and creates it if it is not there. Only one command at a
 * time can have it open. */
int part_open(const char *path, mode_t mode);
/* Whether the errno value of a failed lock says that another program holds it. */
bool part_is_taken(int error);
/* Removes such a file if the command that wrote it was killed. */
void part_remove_dead(const char *path);

#endif
