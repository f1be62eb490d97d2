/* Preloaded into a tesserad that a script starts through a loader or an emulator
 * (test_portable.py, test_processors.py). TESSERA_LAUNCHER names that script. */
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

/* tesserad executes itself when it has joined a cluster, which must go through the script again. */
int execv(const char *path, char *const argv[])
{
    const char *script = strstr(argv[0], "tesserad") != NULL ? getenv("TESSERA_LAUNCHER") : NULL;
    unsetenv("LD_PRELOAD");
    return execve(script != NULL ? script : path, argv, environ);
}

/* QEMU 7.2 maps anonymous memory before it maps a file there. Without this flag, LMDB's sparse maps
 * would have to fit into the machine's memory. */
void *mmap(void *addr, size_t len, int prot, int flags, int fd, off_t offset)
{
    return mmap64(addr, len, prot, flags | MAP_NORESERVE, fd, offset);
}
