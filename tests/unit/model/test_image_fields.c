/* What the users of the table of an image's fields rely on. */
#include "test.h"

#include "tessera/base/scoped.h"
#include "tessera/model/image_fields.h"

static void each_row_has_what_its_kind_needs(void **state)
{
    (void)state;
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        check(image_field_find(f->name) == f);
        check(strpbrk(f->description, "\"\\\n") == NULL); /* the schema does not escape it */
        check_int(f->max > 0, f->kind == VALUE_TEXT_NULL);
        check_int(f->words != NULL, f->kind == VALUE_WORD || f->kind == VALUE_WORD_NULL);
        check_int(f->label != NULL && f->unit != NULL, f->kind == VALUE_COUNT);
        check(f->kind != VALUE_WORD || image_field_takes_word(f, f->initial));
    }
}

static void what_clients_set_is_stored_and_has_its_place_in_events(void **state)
{
    (void)state;
    for (const struct image_field *f = image_fields; f->name != NULL; f++) {
        if (image_field_is_settable(f)) {
            check((f->flags & FIELD_STORED) != 0);
            check(image_field_at(f->place) == f);
            check(f->in_event != NULL);
        }
    }
    check(image_field_at(IMAGE_PROPERTIES_PLACE) == NULL);
}

/* Hosts of two releases apply the same log during an upgrade, and must store the same bytes. */
static void a_new_image_has_the_fields_of_earlier_releases(void **state)
{
    (void)state;
    json_auto_t *image = image_fields_new(7);
    char_auto_t *text = json_text(image, NULL);
    check_str(text,
              "{\"checksum\":null,\"container_format\":null,\"created_at\":7,"
              "\"disk_format\":null,\"id\":null,\"min_disk\":0,\"min_ram\":0,\"name\":null,"
              "\"os_hash_algo\":null,\"os_hash_value\":null,\"os_hidden\":false,"
              "\"owner\":null,\"protected\":false,\"size\":null,\"status\":\"queued\","
              "\"tags\":[],\"updated_at\":7,\"virtual_size\":null,\"visibility\":\"shared\"}");
}

TEST_MAIN(cmocka_unit_test(each_row_has_what_its_kind_needs),
          cmocka_unit_test(what_clients_set_is_stored_and_has_its_place_in_events),
          cmocka_unit_test(a_new_image_has_the_fields_of_earlier_releases))
