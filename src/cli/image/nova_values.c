#include "cli/image/nova_values.h"

#include <stdio.h>

#include "tessera/inspect/property.h"

void nova_values_warn(const json_t *fields)
{
    const char *key;
    json_t *member;
    json_object_foreach((json_t *)(uintptr_t)fields, key, member)
    {
        const char *value = json_string_value(member);
        const char *instead = value != NULL ? property_expected(key, value) : NULL;
        if (instead != NULL) {
            (void)fprintf(stderr,
                          "tessera: warning: Nova rejects %s=%s, and starts no server from such an "
                          "image. It takes %s\n",
                          key, value, instead);
        }
    }
}
