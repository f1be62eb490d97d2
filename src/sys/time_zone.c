#include "tessera/sys/time_zone.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "tessera/base/need.h"
#include "tessera/base/str.h"

static char *users_zone; /* "TZ=...", or NULL if the user has set none */

void time_zone_use_utc(void)
{
    const char *zone = getenv("TZ");
    if ((zone != NULL && asprintf(&users_zone, "TZ=%s", zone) < 0) ||
        setenv("TZ", "UTC0", 1) != 0) {
        tsr_out_of_memory();
    }
    tzset();
}

char **time_zone_users_environment(void)
{
    size_t count = 0, kept = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **variables = tsr_need(calloc(count + 2, sizeof(*variables)));
    for (size_t i = 0; i < count; i++) {
        if (!str_starts(environ[i], "TZ=")) {
            variables[kept++] = environ[i];
        }
    }
    variables[kept] = users_zone;
    return variables;
}
