#include "tessera/base/sm.h"

#include <stdio.h>

#include "tessera/base/assert.h"

void sm_check(const struct sm_state *table, unsigned from, unsigned to, const char *file, int line)
{
    if (from == to || (table[from].next & SM_TO(to)) != 0) {
        return;
    }
    char text[128];
    (void)snprintf(text, sizeof(text), "the state \"%s\" must not follow \"%s\"", table[to].name,
                   table[from].name);
    tsr_assert_fail(text, file, line);
}
