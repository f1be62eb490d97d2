#include "tessera/sys/time_zone.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

void time_zone_use_utc(void)
{
    const char *zone = getenv("TZ");
    char_auto_t *users = zone != NULL ? tsr_need(strdup(zone)) : NULL;
    if (setenv("TZ", "UTC0", 1) != 0) {
        tsr_out_of_memory();
    }
    tzset();
    if ((users != NULL ? setenv("TZ", users, 1) : unsetenv("TZ")) != 0) {
        tsr_out_of_memory();
    }
}
