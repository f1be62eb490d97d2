#include "cli/image/export_folder.h"

#include <dirent.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tessera/base/scoped.h"
#include "tessera/client/user_file.h"
#include "tessera/sys/fs.h"

int export_folder_write_record(const char *dir, json_t *image)
{
    char path[USER_FILE_ROOM];
    (void)snprintf(path, sizeof(path), "%.4000s/image.json", dir);
    char_auto_t *text = json_dumps(image, JSON_INDENT(2) | JSON_SORT_KEYS);
    int rv = text == NULL ? TSR_ENOMEM : fs_write_file(fs_real(), path, text, strlen(text));
    if (rv != 0) {
        (void)fprintf(stderr, "tessera: %s: %s\n", path, err_text(rv));
    }
    return rv == 0 ? CLI_OK : CLI_FAILED;
}

/* Whether the directory is empty, or has only the part of the data that an interrupted export left.
 * A new file system has lost+found. Prints why not. */
static bool is_usable(const char *dir)
{
    DIR *list = access(dir, W_OK) == 0 ? opendir(dir) : NULL;
    const struct dirent *entry;
    bool empty = true;
    if (list == NULL) {
        (void)fprintf(stderr, "tessera: %s: %s\n", dir, strerror(errno));
        return false;
    }
    while (empty && (entry = readdir(list)) != NULL) {
        empty = entry->d_name[0] == '.' || strcmp(entry->d_name, "data.part") == 0 ||
                strcmp(entry->d_name, "lost+found") == 0;
    }
    (void)closedir(list);
    if (!empty) {
        (void)fprintf(stderr, "tessera: %s exists, and is not empty\n", dir);
    }
    return empty;
}

int export_folder_fill(const char *dir, int (*fill)(void *arg, const char *dir), void *arg)
{
    bool made = mkdir(dir, 0777) == 0;
    if (!made && errno != EEXIST) {
        (void)fprintf(stderr, "tessera: %s: %s\n", dir, strerror(errno));
        return CLI_FAILED;
    }
    if (!made && !is_usable(dir)) {
        return CLI_FAILED;
    }
    int rv = fill(arg, dir);
    if (rv != CLI_OK && made) {
        (void)rmdir(dir); /* if nothing is in it */
    }
    return rv;
}
