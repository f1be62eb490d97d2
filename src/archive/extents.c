#include "archive/extents.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { SECTOR = 512, LINE_BYTES = 4096 };

static bool take_word(const char **at, const char *word)
{
    size_t size = strlen(word);
    if (strncasecmp(*at, word, size) != 0 || ((*at)[size] != ' ' && (*at)[size] != '\t')) {
        return false;
    }
    *at += size + strspn(*at + size, " \t");
    return true;
}

/* @at: SECTORS TYPE "FILE" OFFSET. Returns whether the file is a raw disk from its first byte. */
static bool take_flat(struct extents *e, const char *path, const char *at)
{
    char *end;
    unsigned long long sectors = strtoull(at, &end, 10);
    at = end + strspn(end, " \t");
    if (sectors > UINT64_MAX / SECTOR || (!take_word(&at, "FLAT") && !take_word(&at, "VMFS"))) {
        return false;
    }
    const char *close = *at == '"' ? strchr(at + 1, '"') : NULL;
    if (close == NULL) {
        return false;
    }
    e->file = name_of(path, at + 1, (size_t)(close - at - 1));
    e->size = sectors * SECTOR;
    return strtoull(close + 1, NULL, 10) == 0;
}

struct extents extents_read(const char *path, const char *text, size_t size)
{
    struct extents e = {0};
    size_t count = 0;
    bool flat = false, parent = false, elsewhere = false;
    for (size_t at = 0, length = 0; at < size; at += length + 1) {
        char line[LINE_BYTES];
        const char *end = memchr(text + at, '\n', size - at);
        length = end != NULL ? (size_t)(end - text) - at : size - at;
        size_t kept = length < sizeof(line) ? length : sizeof(line) - 1;
        memcpy(line, text + at, kept);
        line[kept] = 0;
        const char *word = line + strspn(line, " \t");
        parent = parent || strncasecmp(word, "parentFileNameHint", 18) == 0;
        if (take_word(&word, "RW") || take_word(&word, "RDONLY") || take_word(&word, "NOACCESS")) {
            flat = count++ == 0 && take_flat(&e, path, word);
            elsewhere = elsewhere || strpbrk(word, "/\\:") != NULL;
        }
    }
    e.trouble = parent  ? "its disk has only the changes to another disk"
                : !flat ? "its VMDK is split into several files. Unpack it, and join them with "
                          "qemu-img convert"
                        : NULL;
    e.all_beside = count > 0 && !parent && !elsewhere;
    return e;
}
