/* Root gives a disk to the service's user, who cannot take it. */
#ifndef TESSERA_CLIENT_DISK_OWNER_H
#define TESSERA_CLIENT_DISK_OWNER_H

#include <stdbool.h>
#include <sys/types.h>

/* Whether @dir has the identity file and the chunk directory of a disk. */
bool disk_owner_is_laid_out(const char *dir);
/* Whether @dir can be read and holds nothing but lost+found. */
bool disk_owner_is_blank(const char *dir);
/* Changes the owner of @dir and of its content, without lost+found. It follows no link, and enters
 * no other file system. @dir comes last, so its owner shows that the work is complete. Returns 0 or
 * an errno value. */
int disk_owner_give(const char *dir, uid_t uid, gid_t gid);

#endif
