#include "agents/copy/migrate/late.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/str.h"
#include "tessera/client/clouds.h"
#include "tessera/client/login.h"

/* A cluster may also copy from the Glance of another region or another cloud, which stays in use.
 * The source's own catalog shows whether `register` was about it. */
static bool was_replaced(const struct remote *source, const json_t *registration)
{
    const json_t *service = NULL;
    const json_t *endpoint = login_endpoint(source->cloud, source->token, "image", &service);
    const char *interface;
    json_t *url;
    if (strcmp(login_region(endpoint), json_str_or(registration, "region", "")) != 0) {
        return false;
    }
    json_object_foreach(json_obj(registration, "urls"), interface, url)
    {
        if (json_equal(url, json_object_get(endpoint, "url"))) {
            return true;
        }
    }
    return source->remembered || remote_has_note(endpoint);
}

static int64_t time_of(const json_t *object, const char *key)
{
    int64_t us = 0;
    return time_parse(json_str_or(object, key, ""), &us) == 0 ? us : 0;
}

void late_begin(struct late *late, const struct remote *source, const json_t *registrations)
{
    json_t *registration;
    size_t i;
    *late = (struct late){0};
    json_array_foreach(json_arr(registrations, "registrations"), i, registration)
    {
        if (was_replaced(source, registration)) {
            late->registered_us = time_of(registration, "registered_at");
        }
    }
}

/* Both times are whole seconds. Within the same one, what was copied already is taken to be the
 * earlier. */
static bool is_late(const struct late *late, int64_t us, enum step step)
{
    return us > late->registered_us || (us == late->registered_us && step != STEP_SAME);
}

void late_note(struct late *late, const json_t *image, enum step step)
{
    int64_t updated_us = time_of(image, "updated_at");
    if (late->registered_us == 0 || !is_late(late, updated_us, step)) {
        return;
    }
    if (is_late(late, time_of(image, "created_at"), step)) {
        late->added++;
    } else {
        late->changed++;
    }
    late->last_us = updated_us > late->last_us ? updated_us : late->last_us;
}

json_t *late_text(const struct late *late)
{
    char added[COUNT_TEXT], changed[COUNT_TEXT], registered[TIME_TEXT], last[TIME_TEXT];
    if (late->added == 0 && late->changed == 0) {
        return NULL;
    }
    time_format_seconds(late->registered_us, registered);
    time_format_seconds(late->last_us, last);
    return json_sprintf(
        "Glance has accepted %s%s%s%s since `tessera keystone register` ran at %s, most recently "
        "at "
        "%s. Clients that logged in before, and services that have Glance's URL in their files, "
        "still reach it. Unless Glance was read-only before this run began, make it so and copy "
        "again (docs/migration.md).",
        late->added > 0 ? str_count(added, late->added, "new image") : "",
        late->added > 0 && late->changed > 0 ? " and " : "", late->changed > 0 ? "changes to " : "",
        late->changed > 0 ? str_count(changed, late->changed, "image") : "", registered, last);
}
