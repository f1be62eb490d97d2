/* What a migration says about images that Glance has accepted since `keystone register`. */
#include "test.h"

#include "agents/copy/migrate/late.h"
#include "tessera/base/scoped.h"

#define BEFORE "2030-01-01T11:59:59Z"
#define REGISTERED "2030-01-01T12:00:00Z"
#define AFTER "2030-01-01T12:00:01Z"
#define TESSERA "https://images.example.org:9292"
#define GLANCE "https://glance.example.org:9292"

/* The source's catalog has one endpoint, and this cluster was registered in the region West. */
static struct late begin(const char *region, const char *url, const char *description)
{
    json_auto_t *cloud = json_object();
    json_auto_t *token = json_pack("{s:[{s:s,s:[{s:s,s:s,s:s,s:s}]}]}", "catalog", "type", "image",
                                   "endpoints", "interface", "public", "region_id", region, "url",
                                   url, "description", description);
    json_auto_t *registrations =
        json_pack("{s:[{s:s,s:s,s:{s:s}}]}", "registrations", "region", "West", "registered_at",
                  REGISTERED, "urls", "public", TESSERA);
    struct late late;
    late_begin(&late, &(struct remote){.cloud = cloud, .token = token}, registrations);
    return late;
}

static void note(struct late *late, const char *created, const char *updated, enum step step)
{
    json_auto_t *image = json_pack("{s:s,s:s}", "created_at", created, "updated_at", updated);
    late_note(late, image, step);
}

static bool warns(struct late late)
{
    note(&late, AFTER, AFTER, STEP_NEW);
    json_auto_t *text = late_text(&late);
    return text != NULL;
}

static void only_the_glance_that_was_replaced_counts(void **state)
{
    (void)state;
    check(warns(begin("West", TESSERA, "")));
    check(warns(begin("West", GLANCE, "(tessera_before " GLANCE ")"))); /* a tool has set it back */
    check(!warns(begin("East", GLANCE, "(tessera_before " GLANCE ")")));
    check(!warns(begin("West", GLANCE, ""))); /* another cloud, with a region of that name */
    struct late late;
    late_begin(&late, &(struct remote){0}, NULL);
    check(!warns(late));
}

static void new_images_and_changes_are_counted(void **state)
{
    (void)state;
    struct late late = begin("West", TESSERA, "");
    note(&late, BEFORE, BEFORE, STEP_NEW);
    note(&late, REGISTERED, REGISTERED, STEP_SAME);
    note(&late, "never", "", STEP_NEW);
    check(late_text(&late) == NULL);
    note(&late, BEFORE, AFTER, STEP_DATA);
    json_auto_t *changed = late_text(&late);
    check(strstr(json_string_value(changed), "accepted changes to 1 image since") != NULL);
    note(&late, AFTER, AFTER, STEP_SAME);
    note(&late, REGISTERED, REGISTERED, STEP_NEW);
    json_auto_t *both = late_text(&late);
    check(strstr(json_string_value(both), "2 new images and changes to 1 image since") != NULL);
    check(strstr(json_string_value(both), REGISTERED ", most recently at " AFTER) != NULL);
}

TEST_MAIN(cmocka_unit_test(only_the_glance_that_was_replaced_counts),
          cmocka_unit_test(new_images_and_changes_are_counted))
