/* volumes.conf is refused with a sentence, or all its values are within their bounds. */
#include "agents/volume/settings.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct volume_settings s;
    struct err err = {0};
    char *text = calloc(1, size + 1);
    fuzz_check(text != NULL);
    memcpy(text, data, size);
    if (volume_settings_parse(text, size, &s, &err) == 0) {
        fuzz_check(s.cloud[0] != '\0' && s.mount_dir[0] == '/');
        fuzz_check(s.size_gib >= 1 && s.size_gib <= s.size_max_gib && s.size_max_gib <= INT32_MAX);
        fuzz_check(s.count_max >= 0 && s.count_max <= VOLUME_COUNT_MAX);
    } else {
        fuzz_check(err.code == TSR_EINVAL && err.msg[0] != '\0');
    }
    free(text);
    return 0;
}
