/* The names of an image's statuses are stored, so they never change. */
#include "tessera/model/image_status.h"
#include "test.h"

static void each_status_has_its_stored_name_and_its_sets(void **state)
{
    static const struct {
        const char *name;
        enum image_status status;
        bool receiving, complete;
    } rows[] = {
        {"queued", IMAGE_QUEUED, false, false},
        {"saving", IMAGE_SAVING, true, false},
        {"uploading", IMAGE_UPLOADING, true, false},
        {"importing", IMAGE_IMPORTING, true, false},
        {"active", IMAGE_ACTIVE, false, true},
        {"deactivated", IMAGE_DEACTIVATED, false, true},
        {"", IMAGE_STATUS_UNKNOWN, false, false},
    };
    (void)state;
    for (size_t i = 0; i < array_len(rows); i++) {
        json_auto_t *image = json_pack("{s:s}", "status", rows[i].name);
        check_str(image_status_name(rows[i].status), rows[i].name);
        check_int(image_status_find(rows[i].name), rows[i].status);
        check(image_status_in(image, IMAGE_RECEIVING) == rows[i].receiving);
        check(image_status_in(image, IMAGE_COMPLETE) == rows[i].complete);
    }
    check_int(image_status_find("killed"), IMAGE_STATUS_UNKNOWN);
    check(!image_status_in(NULL, ~0U));
}

TEST_MAIN(cmocka_unit_test(each_status_has_its_stored_name_and_its_sets))
