/* The decoder of image records. Input: the text of a record. */
#include "fuzz.h"
#include "repair/wanted.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct image_data image;
    struct chunk_id manifest;
    int rv = image_data_decode(&(struct meta_text){(const char *)data, size}, &image);
    fuzz_check(rv == 0 || rv == TSR_ECORRUPT);
    fuzz_check(strlen(image.id) < sizeof(image.id));
    fuzz_check(strlen(image.session) < sizeof(image.session));
    fuzz_check(image.placement.count <= IMAGE_DATA_HOSTS_MAX);
    fuzz_check(image.present.count <= IMAGE_DATA_HOSTS_MAX);
    fuzz_check(image.has_manifest || !image_data_manifest(&image, &manifest));
    if (rv == 0 && wanted_verdict(&image, 1) != VERDICT_KEEP) {
        fuzz_check(!image.incomplete && image.placement.count > 0);
        for (size_t i = 0; i < image.placement.count; i++) {
            fuzz_check(image.placement.ids[i] != 1);
            fuzz_check(image_data_is_present(&image, image.placement.ids[i]));
        }
    }
    return 0;
}
