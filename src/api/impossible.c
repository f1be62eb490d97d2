/* OpenStack's clients do not know whether the user has typed a name or an id. They try it as an id
 * first, and search for the name only after a 404. A host that lacks changes must therefore keep
 * its doubts for those texts that can be ids. */
#include "api/impossible.h"

#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"
#include "tessera/image/link.h"

static bool is_hex(const char *text, size_t digits)
{
    return strlen(text) == digits && strspn(text, "0123456789abcdefABCDEF") == digits;
}

static bool is_identity_id(const char *text)
{
    return is_hex(text, ID_HEX);
}

static bool is_domain_id(const char *text)
{
    return is_identity_id(text) || strcmp(text, "default") == 0;
}

static bool is_role_id(const char *text)
{
    return identity_role_find(text) != NULL;
}

static bool is_link(const char *text)
{
    return is_hex(text, LINK_ID_TEXT) || is_hex(text, LINK_SECRET_TEXT);
}

/* Each row is the part of a pattern before an argument, and what that argument must be. */
static const struct {
    const char *before;
    bool (*can_exist)(const char *text);
} forms[] = {
    {"/images/", uuid_valid},
    {"/deleted-images/", uuid_valid},
    {"/mirror/deletions/", uuid_valid},
    {"/v1/uploads/", uuid_valid},
    {"/v2/tasks/", uuid_valid},
    {"/v2/cache/", uuid_valid},
    {"/v2/cache/nodes/", uuid_valid},
    {"/v2/stores/{}/", uuid_valid},
    {"/links/", is_link},
    {"/users/", is_identity_id},
    {"/projects/", is_identity_id},
    {"/application_credentials/", is_identity_id},
    {"/access_rules/", is_identity_id},
    {"/domains/", is_domain_id},
    {"/roles/", is_role_id},
};

/* @end is the place in @pattern of the argument @text. */
static bool can_exist(const char *pattern, size_t end, const char *text)
{
    for (size_t i = 0; i < array_len(forms); i++) {
        size_t size = strlen(forms[i].before);
        if (size <= end && str_starts(pattern + end - size, forms[i].before)) {
            return forms[i].can_exist(text);
        }
    }
    return true;
}

bool impossible_path(const struct api_req *r)
{
    const char *pattern = r->route->pattern;
    size_t arg = 0;
    for (const char *at = strchr(pattern, '{'); at != NULL; at = strchr(at + 1, '{')) {
        if (!can_exist(pattern, (size_t)(at - pattern), r->args[arg++])) {
            return true;
        }
    }
    return false;
}
