/* Finds programs without running them. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/process.h"

bool process_is_program(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISREG(st.st_mode) && access(path, X_OK) == 0;
}

char *process_find(const char *name)
{
    const char *search = getenv("PATH");
    char_auto_t *dirs = tsr_need(strdup(search != NULL ? search : "/bin:/usr/bin"));
    for (char *rest = dirs; rest != NULL;) {
        char path[PATH_MAX];
        const char *dir = strsep(&rest, ":");
        if (dir[0] == '/' && snprintf(path, sizeof(path), "%s/%s", dir, name) < (int)sizeof(path) &&
            process_is_program(path)) {
            return tsr_need(strdup(path));
        }
    }
    return NULL;
}
