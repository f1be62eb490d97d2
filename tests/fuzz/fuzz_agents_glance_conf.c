/* Any text is refused as a glance-api.conf with a sentence, or gives settings that a host accepts.
 */
#include "fuzz.h"

#include <stdlib.h>
#include <string.h>

#include "agents/copy/migrate/glance_conf.h"
#include "tessera/model/config.h"
#include "tessera/base/scoped.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct err err = {0};
    char_auto_t *text = calloc(1, size + 1);
    json_auto_t *options = json_object();
    if (size > 0) {
        memcpy(text, data, size);
    }
    if (glance_conf_parse(text, size, options, &err) != 0) {
        fuzz_check(err.msg[0] != '\0');
        return 0;
    }
    json_auto_t *found = glance_conf_match(options);
    struct config cfg;
    const char *name;
    json_t *value;
    fuzz_check(config_init_defaults(&cfg) == 0);
    json_object_foreach(json_obj(found, "settings"), name, value)
    {
        fuzz_check(config_set(&cfg, name, json_string_value(value), &err) == 0);
    }
    config_free(&cfg);
    return 0;
}
