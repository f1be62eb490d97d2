/* What a caller sees of an event depends on its fields, and not on its words. */
#include "world.h"

#include "tessera/model/old_text.h"
#include "tessera/identity/rules.h"
#include "tessera/image/import.h"
#include "tessera/image/visible.h"

static const char protections[] =
    "[secret]\ncreate = admin\nread = admin\nupdate = admin\ndelete = admin\n"
    "[.*]\ncreate = @\nread = @\nupdate = @\ndelete = @\n";

/* @members are added to an event of a new image of p1. @wanted: the text that a member of p1 gets,
 * or NULL if the event is hidden. */
static void check_shown(const char *members, const char *wanted)
{
    struct world w;
    struct err err = {0};
    struct property_rules *rules;
    struct meta_view *view;
    char id[40];
    world_open(&w);
    world_create(&w, "{}", id);
    check_ok(property_rules_parse(protections, strlen(protections), false, NULL, &rules, &err));
    struct caller member = w.owner;
    member.properties = rules;
    json_auto_t *event = json_parse(members, strlen(members));
    check_ok(json_object_set_new(
        event, "object", json_pack("{s:s,s:s,s:s}", "type", "image", "id", id, "name", "n")));
    check_ok(meta_view_open(w.meta, &view));
    check_int(image_event_visible(view, &member, event), wanted != NULL);
    if (wanted != NULL) {
        check_str(json_str(event, "text"), wanted);
        check(json_str(event, "detail") == NULL);
    }
    meta_view_close(view);
    property_rules_free(rules);
    world_close(&w);
}

#define UPDATED(property, more) \
    "{\"kind\":\"image.updated\",\"properties\":[\"" property "\"]," more "}"

static void a_change_of_a_secret_property_is_hidden_in_any_words(void **state)
{
    (void)state;
    check_shown(UPDATED("secret", "\"text\":\"other words\",\"changed\":[\"properties\"]"), NULL);
    check_shown(UPDATED("secret", "\"text\":\"x\",\"changed\":[\"protected\",\"properties\"]"),
                "Image \"n\" was changed: protection.");
    check_shown(UPDATED("open", "\"text\":\"x\",\"changed\":[\"properties\"]"), "x");
}

static void an_old_change_is_hidden_unless_it_is_understood(void **state)
{
    (void)state;
    check_shown(UPDATED("secret", "\"text\":\"Image \\\"n\\\" was changed: properties.\""), NULL);
    check_shown(UPDATED("secret", "\"text\":\"Image \\\"n\\\" was changed: tags, properties.\""),
                "Image \"n\" was changed: tags.");
    check_shown(UPDATED("secret", "\"text\":\"Image n has a new secret.\""), NULL);
}

static void the_failure_of_anothers_task_is_hidden_in_any_words(void **state)
{
    (void)state;
    check_shown("{\"kind\":\"image.upload_failed\",\"task\":{\"owner\":\"p0\"},"
                "\"text\":\"It failed at http://x/\",\"detail\":\"at http://x/\"}",
                "Image \"n\" got no data.");
}

/* Tasks store only their message. */
static void a_canceled_import_is_known_by_its_words(void **state)
{
    (void)state;
    check(old_text_import_canceled(IMAGE_IMPORT_CANCELED));
}

TEST_MAIN(cmocka_unit_test(a_change_of_a_secret_property_is_hidden_in_any_words),
          cmocka_unit_test(an_old_change_is_hidden_unless_it_is_understood),
          cmocka_unit_test(the_failure_of_anothers_task_is_hidden_in_any_words),
          cmocka_unit_test(a_canceled_import_is_known_by_its_words))
