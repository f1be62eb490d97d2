#include "tessera/archive/converter.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/scoped.h"
#include "tessera/sys/confinement.h"

#define PROGRAM "qemu-img"
enum { SECTOR = 512, QCOW2_AT_SIZE = 24 };
#define MEMORY_MAX (UINT64_C(4) << 30)

/* A VHD states its size twice: exactly, and as a geometry that is rounded down. Before release 10,
 * QEMU goes by the geometry unless it knows the program that made the file. That cuts the end off
 * the disks of Azure and VirtualBox, so we tell it which size counts. */
static const char *driver_of(const char *format)
{
    if (strcmp(format, "vhd") == 0) {
        return "vpc,force_size_calc=current_size";
    }
    return strcmp(format, "ploop") == 0 ? "parallels" : format;
}

/* The size of the disk in the file @fd as a guest sees it, or an error. */
static int64_t disk_size(int fd, const char *format)
{
    if (strcmp(format, "raw") == 0) {
        struct stat file;
        return fstat(fd, &file) == 0 ? file.st_size : err_from_errno(errno);
    }
    uint64_t size;
    if (pread(fd, &size, sizeof(size), QCOW2_AT_SIZE) != sizeof(size)) {
        return TSR_EIO;
    }
    return be64toh(size) <= INT64_MAX ? (int64_t)be64toh(size) : TSR_EIO;
}

static int check_result(const struct converter_options *o, int fd, struct err *err)
{
    int64_t size = disk_size(fd, o->to);
    if (size < 0) {
        return err_set(err, TSR_EIO, "the result of qemu-img cannot be read: %s",
                       err_text((int)size));
    }
    /* A header may state any number of bytes, but a guest sees only whole sectors. */
    if (size / SECTOR < o->virtual_size / SECTOR) {
        return err_set(
            err, TSR_EMEDIA,
            "qemu-img made a disk of %lld bytes from one of %lld bytes, so its end would "
            "be lost. To fix it: export the disk in another format",
            (long long)size, (long long)o->virtual_size);
    }
    return 0;
}

/* Each run of qemu-img takes this way. */
static int run(struct process_options process, const char *const *argv, struct confinement *files,
               struct err *err)
{
    process.argv = argv;
    process.confinement = files;
    process.memory_max = MEMORY_MAX;
    return process_run(&process, err);
}

static int convert(struct converter_options *options, struct confinement *files, struct err *err)
{
    char input[NAME_MAX + 80];
    (void)snprintf(input, sizeof(input), "driver=%s,file.filename=%s", driver_of(options->from),
                   options->in != NULL ? options->in : "/proc/self/fd/0");
    const char *output = options->out != NULL ? options->out : "/proc/self/fd/1";
    const char *argv[] = {PROGRAM,  "convert",      "-O",  options->to, "-t",
                          "unsafe", "--image-opts", input, output,      NULL};
    int rv = run(options->process, argv, files, err);
    options->unconfined = files->refused;
    return rv;
}

/* Returns a descriptor, or an error. */
static int open_in(const char *dir, const char *name, int flags, struct err *err)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    int fd = open(path, flags | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (fd < 0) {
        int code = err_from_errno(errno);
        return err_set(err, code, "the file `%s` cannot be opened: %s", name, err_text(code));
    }
    return fd;
}

static int convert_named(struct converter_options *options, struct err *err)
{
    const char *dir = options->process.dir;
    struct confinement files = {.input = open_in(dir, options->in, O_RDONLY, err)};
    if (files.input < 0) {
        return files.input;
    }
    /* qemu-img may not create a file. */
    files.output = open_in(dir, options->out, O_RDWR | O_CREAT | O_TRUNC, err);
    if (files.output < 0) {
        (void)close(files.input);
        return files.output;
    }
    int rv = convert(options, &files, err);
    (void)close(files.input);
    (void)close(files.output);
    return rv;
}

int converter_run(struct converter_options *options, struct err *err)
{
    const struct process_options *process = &options->process;
    if (options->in == NULL) {
        struct confinement files = {.input = process->input_fd, .output = process->output_fd};
        int rv = convert(options, &files, err);
        return rv == 0 ? check_result(options, files.output, err) : rv;
    }
    int rv = convert_named(options, err);
    if (rv != 0) {
        return rv;
    }
    int result = open_in(process->dir, options->out, O_RDONLY, err); /* as the caller will */
    if (result < 0) {
        return result;
    }
    rv = check_result(options, result, err);
    (void)close(result);
    return rv;
}

bool converter_is_installed(void)
{
    char_auto_t *path = process_find(PROGRAM);
    return path != NULL;
}

int converter_try(struct process_options process, struct err *err)
{
    static const char *const argv[] = {PROGRAM, "--version", NULL};
    struct confinement no_files = {.input = -1, .output = -1};
    return run(process, argv, &no_files, err);
}
