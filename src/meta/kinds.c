#include "tessera/meta/kinds.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/meta.h"

#define MATTERS false
#define ROUTINE true
#define LEFT_OUT NULL, NULL, NULL
#define FIELDS(kept, with_urls, secret) "id version " kept, with_urls, secret

static const struct dir_row rows[] = {
#define X(constant, name, wakes, expiry, goes_with, if_lost, events, backup) \
    {name, META_##wakes, DIR_EXPIRES_##expiry, goes_with, if_lost, backup},
    DIR_KIND_TABLE(X)
#undef X
};
_Static_assert(array_len(rows) == DIR_UNKNOWN + 1, "loops over the kinds end at DIR_UNKNOWN");

const struct dir_row *dir_kind_row(enum dir_kind kind)
{
    tsr_assert((size_t)kind < array_len(rows));
    return &rows[kind];
}

const char *dir_kind_name(enum dir_kind kind)
{
    return dir_kind_row(kind)->name;
}

enum dir_kind dir_kind_find(const char *name)
{
    for (enum dir_kind kind = 0; name != NULL && kind < DIR_UNKNOWN; kind++) {
        if (rows[kind].name[0] == name[0] && strcmp(rows[kind].name, name) == 0) {
            return kind;
        }
    }
    return DIR_UNKNOWN;
}
