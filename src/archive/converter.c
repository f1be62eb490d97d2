#include "tessera/archive/converter.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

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

static int64_t result_size(const struct converter_options *o)
{
    if (o->out == NULL) {
        return disk_size(o->process.output_fd, o->to);
    }
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/%s", o->process.dir, o->out);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return err_from_errno(errno);
    }
    int64_t size = disk_size(fd, o->to);
    (void)close(fd);
    return size;
}

static int check_result(const struct converter_options *o, struct err *err)
{
    int64_t size = result_size(o);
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

int converter_run(const struct converter_options *options, struct err *err)
{
    char input[NAME_MAX + 80];
    (void)snprintf(input, sizeof(input), "driver=%s,file.filename=%s", driver_of(options->from),
                   options->in != NULL ? options->in : "/proc/self/fd/0");
    const char *output = options->out != NULL ? options->out : "/proc/self/fd/1";
    const char *argv[] = {"qemu-img", "convert",      "-O",  options->to, "-t",
                          "unsafe",   "--image-opts", input, output,      NULL};
    struct process_options process = options->process;
    process.argv = argv;
    process.memory_max = MEMORY_MAX;
    int rv = process_run(&process, err);
    return rv == 0 ? check_result(options, err) : rv;
}
