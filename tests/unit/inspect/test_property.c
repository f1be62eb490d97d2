/* The scenario vmware_cloud compares the checks with a real Nova, which is too old for these. */
#include "test.h"

#include "tessera/base/assert.h"
#include "tessera/inspect/property.h"

static void properties_of_a_newer_nova_are_checked(void **state)
{
    static const struct {
        const char *key, *good, *bad;
    } cases[] = {
        {"hw_sound_model", "ich9", "hda"},
        {"hw_sound_model", "ac97", "AC97"},
        {"hw_usb_model", "qemu-xhci", "qemu_xhci"},
        {"hw_usb_model", "none", ""},
        {"hw_mem_encryption_model", "amd-sev", "sev"},
        {"hw_mem_encryption_model", "amd-sev-es", "amd-sev-"},
        {"hw_redirected_usb_ports", "4", "four"},
    };
    (void)state;
    for (size_t i = 0; i < array_len(cases); i++) {
        check(property_expected(cases[i].key, cases[i].good) == NULL);
        check(property_expected(cases[i].key, cases[i].bad) != NULL);
    }
}

TEST_MAIN(cmocka_unit_test(properties_of_a_newer_nova_are_checked))
