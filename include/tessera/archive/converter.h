/* Converts a disk with qemu-img, for the command and for the hosts.
 *
 * A disk can name other files, such as a backing file, and qemu-img would copy them into the
 * result. So it must get only a disk that has passed the safety inspection, and we give it the
 * format so that it does not guess. In case a disk misleads it all the same, each run is confined
 * (sys/confinement.h). Thread: one that may block. */
#ifndef TESSERA_ARCHIVE_CONVERTER_H
#define TESSERA_ARCHIVE_CONVERTER_H

#include "tessera/sys/process.h"

struct converter_options {
    const char *from;     /* the disk_format that the inspection has confirmed */
    const char *to;       /* "qcow2" or "raw" */
    int64_t virtual_size; /* as the inspection has found it; -1: it knows none */
    /* The files in process.dir, whose names have no comma or colon. NULL: they are process.input_fd
     * and process.output_fd. */
    const char *in, *out;
    struct process_options process; /* the caller's directory, descriptors and limits */
    bool unconfined; /* out: this machine refuses Landlock, so qemu-img ran without it */
};

/* Returns 0 if the result holds the whole disk. TSR_EMEDIA: qemu-img has succeeded, but its result
 * is a smaller disk. The other errors are those of process_run. The result is not synced, and after
 * an error the caller removes it. */
int converter_run(struct converter_options *options, struct err *err);

/* Whether qemu-img is in PATH. It runs nothing. */
bool converter_is_installed(void);
/* Whether qemu-img starts, within the limits of @process. Returns the errors of process_run. */
int converter_try(struct process_options process, struct err *err);

#endif
