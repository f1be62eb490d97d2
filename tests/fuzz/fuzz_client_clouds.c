/* An entry of clouds.yaml is refused with a reason, or it gives a request for a token. */
#include "client/login/yaml_file.h"
#include "fuzz.h"
#include "tessera/client/login.h"
#include "tessera/client/settings.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct err err = {0};
    FILE *f = size > 0 ? fmemopen((void *)(uintptr_t)data, size, "r") : NULL;
    if (f == NULL) {
        return 0;
    }
    json_t *entry = yaml_file_parse(f, "clouds.yaml", &err), *cloud = json_object();
    (void)fclose(f);
    settings_overlay(cloud, entry);
    if (entry != NULL && settings_select_region(cloud, NULL, &err) == 0 &&
        settings_finish(cloud, &err) == 0) {
        json_t *body = login_body(cloud);
        fuzz_check(json_obj(json_obj(body, "auth"), "identity") != NULL);
        json_decref(body);
    } else {
        fuzz_check(err.msg[0] != '\0');
    }
    json_decref(cloud);
    json_decref(entry);
    return 0;
}
