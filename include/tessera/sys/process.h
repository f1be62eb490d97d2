/* A program in a process of its own, held by limits: no network unless it is asked for,
 * no core file, none of this process's capabilities, nothing inherited but a small
 * environment, and killed with its group when time is up, when the caller wants to stop, and by the
 * kernel when this process dies. Thread: a pool's, as it blocks. */
#ifndef TESSERA_SYS_PROCESS_H
#define TESSERA_SYS_PROCESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/buf.h"
#include "tessera/base/err.h"

enum { PROCESS_VARIABLES_MAX = 16, PROCESS_INPUT_MAX = 4096 /* a pipe always takes this much */ };

struct confinement; /* sys/confinement.h */

struct process_options {
    const char *const *argv;        /* ends with NULL; argv[0] is looked for in PATH */
    const char *dir;                /* to work in */
    const char *const *environment; /* "NAME=value", ends with NULL, besides PATH and LC_ALL; NULL:
                                       no more than these */
    const char *input;  /* its standard input, shorter than PROCESS_INPUT_MAX; NULL: none */
    int *code_out;      /* NULL, or gets its exit code if it ends by itself in time */
    struct buf *output; /* NULL, or gets its standard output, which @err then does not quote */
    size_t output_max;  /* of @output; 0: 1 MiB */
    bool output_despite_failure;
    /* Descriptors above 2 in place of @input and @output, which stay the caller's; 0: none. */
    int input_fd, output_fd;
    struct confinement *confinement; /* NULL: it can open all files that this process can */
    /* A tool of the administrator: only its time is limited, its input may be longer, and its PATH
     * has the sbin directories. */
    bool trusted;
    bool urgent;             /* it has the priority of this process, and not a low one */
    bool network;            /* it has the network of this process */
    uint64_t memory_max;     /* bytes of address space */
    uint64_t resident_max;   /* bytes of memory in use, as seen ten times a second; 0: any */
    uint64_t file_max;       /* bytes of a file that it writes */
    uint64_t timeout_ms;     /* also the most CPU seconds that it may use */
    bool (*stop)(void *arg); /* asked ten times a second: true ends it. NULL: never */
    void *arg;
};

/* Until it has ended. 0: it ended with 0. TSR_ENOENT: there is no such program; TSR_ETIMEOUT;
 * TSR_ECANCELED: stopped; TSR_ETOOBIG: it passed resident_max; TSR_EIO: it failed, @err has what it
 * said last; TSR_ENOMEM: no process.
 */
int process_run(const struct process_options *options, struct err *err);

/* Whether @path is a file that this process may run. */
bool process_is_program(const char *path);
/* Looks for the program @name in the absolute directories of this process's PATH. Returns its path,
 * which the caller frees, or NULL. */
char *process_find(const char *name);

#endif
