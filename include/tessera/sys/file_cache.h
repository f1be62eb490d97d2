/* The system's page cache for files. */
#ifndef TESSERA_SYS_FILE_CACHE_H
#define TESSERA_SYS_FILE_CACHE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum { FILE_CACHE_ALIGN = 4096 };

/* Drops the cached pages of the file, so that the next read asks the disk. The system may keep them
 * anyway, for example while others write the file. Any thread. */
void file_cache_forget(int fd);

/* Whether all of this range is in memory, so that reading it does not wait for a disk. */
bool file_cache_has(int fd, int64_t offset, size_t size);

/* Like pread(2) and pwrite(2), but with direct I/O, which saves a copy and leaves the cache to
 * other data. That needs a large transfer whose @data and @offset are multiples of
 * FILE_CACHE_ALIGN, and a file system that allows it. Anything else goes through the cache. The
 * result may be short, so call again for the rest. A write still needs a sync to be durable. Only
 * one thread may use @fd meanwhile. */
ssize_t file_direct_read(int fd, void *data, size_t size, int64_t offset);
ssize_t file_direct_write(int fd, const void *data, size_t size, int64_t offset);

#endif
