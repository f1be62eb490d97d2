#include "tessera/client/namespace.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/connection.h"
#include "tessera/client/observer.h"

enum { DRAFT_NAME = 64, DRAFT_HASH_BYTES = 8 };

int namespace_call(struct site_link *link, const char *method, const char *name, const json_t *body,
                   json_t **out, struct err *err)
{
    char_auto_t *encoded = connection_encode(name);
    json_auto_t *path = tsr_need(json_sprintf(NAMESPACE_PATH "/%s", encoded));
    return site_call(link, method, json_string_value(path), body, out, err);
}

/* The body of a PUT, which erases each of these fields that it lacks. A new reference. */
static json_t *own_fields(const json_t *space)
{
    static const char *const names[] = {"namespace",  "display_name", "description",
                                        "visibility", "protected",    "owner"};
    json_t *fields = tsr_need(json_object());
    for (size_t i = 0; i < array_len(names); i++) {
        (void)json_object_set(fields, names[i], json_object_get(space, names[i]));
    }
    return fields;
}

/* It follows from the name, so that the next run finds the draft of one that was killed. */
static void name_draft(const char *name, char out[DRAFT_NAME])
{
    uint8_t sum[DIGEST_MAX];
    char hex[2 * DRAFT_HASH_BYTES + 1];
    digest_of(DIGEST_SHA256, name, strlen(name), sum);
    hex_encode(sum, DRAFT_HASH_BYTES, hex);
    (void)snprintf(out, DRAFT_NAME, "Tessera::Draft::%s", hex);
}

/* A protected one must lose its protection first. */
static int remove_old(struct site_link *link, const json_t *old, struct err *err)
{
    const char *name = json_str_or(old, "namespace", "");
    if (!json_bool(old, "protected", false)) {
        return namespace_call(link, "DELETE", name, NULL, NULL, err);
    }
    json_auto_t *before = own_fields(old), *open = own_fields(old);
    (void)json_set_bool(open, "protected", false);
    int status = namespace_call(link, "PUT", name, open, NULL, err);
    if (status == 200 && (status = namespace_call(link, "DELETE", name, NULL, NULL, err)) != 204) {
        (void)namespace_call(link, "PUT", name, before, NULL, NULL);
    }
    return status;
}

int namespace_replace(struct site_link *link, const json_t *old, const json_t *wanted,
                      struct err *err)
{
    char draft_name[DRAFT_NAME];
    const char *name = json_str_or(wanted, "namespace", "");
    json_auto_t *draft = tsr_need(json_copy((json_t *)(uintptr_t)wanted));
    json_auto_t *fields = own_fields(wanted);
    name_draft(name, draft_name);
    /* A field of the wrong type stays in the draft, so that it is refused in time. */
    (void)json_set_str(draft, "namespace", draft_name);
    if (json_is_true(json_object_get(draft, "protected"))) {
        (void)json_set_bool(draft, "protected", false);
    }
    (void)namespace_call(link, "DELETE", draft_name, NULL, NULL, NULL);
    int status = site_call(link, "POST", NAMESPACE_PATH, draft, NULL, err);
    if (status != 201) {
        return status;
    }
    status = remove_old(link, old, err);
    if (status >= 400 && status < 500) {
        (void)namespace_call(link, "DELETE", draft_name, NULL, NULL, NULL);
        return status;
    }
    if (status == 204) {
        status = namespace_call(link, "PUT", draft_name, fields, NULL, err);
    }
    if (status != 200) {
        observer_problem("the new definitions may still have the name %s. Run the same command "
                         "again, and delete that namespace if it stays",
                         draft_name);
    }
    return status == 200 ? 201 : status;
}
