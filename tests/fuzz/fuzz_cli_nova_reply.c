/* A reply of Nova is refused with a reason, or says all that is needed to call an image unused. */
#include "fuzz.h"

#include "cli/image/nova_reply.h"

static bool has(const json_t *item, const char *key, const char *value)
{
    return strcmp(json_str_or(item, key, ""), value) == 0;
}

static bool any_has(const json_t *items, const char *key, const char *value)
{
    bool found = false;
    for (size_t i = 0; i < json_array_size(items); i++) {
        found |= has(json_array_get(items, i), key, value);
    }
    return found;
}

static bool is_accepted(int rv, struct err *err)
{
    fuzz_check(rv == 0 || (rv == TSR_EUNAVAILABLE && strstr(err->msg, "Nova") != NULL));
    *err = (struct err){0};
    return rv == 0;
}

static void check_page(const json_t *page)
{
    const json_t *servers = json_arr(page, "servers");
    fuzz_check(servers != NULL);
    fuzz_check(!any_has(servers, "id", ""));
    fuzz_check(!any_has(servers, "status", ""));
    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *image = json_object_get(json_array_get(servers, i), "image");
        fuzz_check(json_is_string(image) ? json_string_length(image) == 0 : !has(image, "id", ""));
    }
    fuzz_check(nova_reply_has_next(page) ==
               any_has(json_arr(page, "servers_links"), "rel", "next"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    json_auto_t *reply = size > 0 ? json_parse((const char *)data, size) : NULL;
    const json_t *server = json_obj(reply, "server"), *services = json_arr(reply, "services");
    struct err err = {0};
    if (is_accepted(nova_reply_page(reply, "Nova", &err), &err)) {
        check_page(reply);
    }
    if (is_accepted(nova_reply_services(reply, "Nova", &err), &err)) {
        fuzz_check(services != NULL && !any_has(services, "status", "UNKNOWN"));
    }
    if (is_accepted(nova_reply_server(reply, "Nova", &err), &err) &&
        !nova_reply_is_shelved(server)) {
        fuzz_check(!has(server, "status", "") && !has(server, "status", "UNKNOWN"));
    }
    return 0;
}
