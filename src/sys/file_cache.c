#include "tessera/sys/file_cache.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

enum {
    /* Each direct transfer waits for the disk. The cache sends many small ones together. */
    DIRECT_MIN = 256 * 1024,
    PAGES_AT_ONCE = 1024,
};

void file_cache_forget(int fd)
{
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
}

/* @offset is a multiple of the page size, and @size has at most PAGES_AT_ONCE pages. */
static bool has_pages(int fd, int64_t offset, size_t size, size_t page)
{
    unsigned char pages[PAGES_AT_ONCE];
    void *map = mmap(NULL, size, PROT_READ, MAP_SHARED, fd, offset);
    if (map == MAP_FAILED) {
        return false;
    }
    bool has = mincore(map, size, pages) == 0;
    for (size_t i = 0; has && i * page < size; i++) {
        has = (pages[i] & 1) != 0;
    }
    (void)munmap(map, size);
    return has;
}

bool file_cache_has(int fd, int64_t offset, size_t size)
{
    int64_t page = sysconf(_SC_PAGESIZE), step = PAGES_AT_ONCE * page;
    int64_t end = offset + (int64_t)size;
    for (int64_t at = offset / page * page; at < end; at += step) {
        if (!has_pages(fd, at, (size_t)(end - at < step ? end - at : step), (size_t)page)) {
            return false;
        }
    }
    return true;
}

/* Returns the flags to restore afterwards, or -1 if this transfer cannot be direct. */
static int direct_begin(int fd, const void *data, size_t size, int64_t offset)
{
    if (size < DIRECT_MIN || ((uintptr_t)data | (uint64_t)offset) % FILE_CACHE_ALIGN != 0) {
        return -1;
    }
    int flags = fcntl(fd, F_GETFL);
    return flags >= 0 && fcntl(fd, F_SETFL, flags | O_DIRECT) == 0 ? flags : -1;
}

/* Whether @result counts. Some file systems accept the flag and then refuse the transfer, for
 * example because their blocks are larger than ours. */
static bool direct_end(int fd, int flags, ssize_t result)
{
    int error = errno;
    (void)fcntl(fd, F_SETFL, flags);
    errno = error;
    return result >= 0 || (error != EINVAL && error != EOPNOTSUPP);
}

ssize_t file_direct_read(int fd, void *data, size_t size, int64_t offset)
{
    int flags = direct_begin(fd, data, size, offset);
    if (flags >= 0) {
        ssize_t n = pread(fd, data, size - size % FILE_CACHE_ALIGN, offset);
        if (direct_end(fd, flags, n)) {
            return n;
        }
    }
    return pread(fd, data, size, offset);
}

ssize_t file_direct_write(int fd, const void *data, size_t size, int64_t offset)
{
    int flags = direct_begin(fd, data, size, offset);
    if (flags >= 0) {
        ssize_t n = pwrite(fd, data, size - size % FILE_CACHE_ALIGN, offset);
        if (direct_end(fd, flags, n)) {
            return n;
        }
    }
    return pwrite(fd, data, size, offset);
}
