/* Finds images that Nova refuses to boot, although QEMU would open them. Nova applies rules of its
 * own when a guest starts, and the user should hear of a problem at the upload and not only then.
 *
 * Boot sectors of file systems are not checked, because they begin volumes and not disks, and
 * nobody boots them. */
#include <string.h>

#include "inspect/private.h"

static bool declared_is(const struct inspect *i, const char *format)
{
    return strcmp(i->declared, format) == 0;
}

static int note(struct inspect *i, const char *why, struct err *err)
{
    i->nova = why;
    if (why == NULL || !i->nova_strict) {
        return 0;
    }
    return reason_set(err, TSR_EMEDIA, REASON_UNSAFE,
                      "Image failed safety checks: %s, so Nova does not boot it (nova_strict)",
                      why);
}

/* An x86 kernel begins like a boot sector. Ironic takes it as raw, and Nova never boots it as a
 * disk. */
static bool is_kernel(const struct inspect *i)
{
    return i->head_size >= INSPECT_KERNEL_MARK_END &&
           memcmp(i->head + INSPECT_KERNEL_MARK_END - 4, "HdrS", 4) == 0;
}

int inspect_nova_sector(struct inspect *i, struct err *err)
{
    bool any = i->declared[0] == 0;
    if (inspect_found(i, INSPECT_QCOW2) && (any || declared_is(i, "qcow2"))) {
        return note(i, inspect_qcow2_extended(i->head) ? "the qcow2 has extended L2 entries" : NULL,
                    err);
    }
    bool plain = (i->found & ~(1u << INSPECT_MBR)) == 0;
    if (plain && i->mbr_signed && !is_kernel(i) && (any || declared_is(i, "raw"))) {
        return note(i, inspect_mbr_trouble(i->head), err);
    }
    return 0;
}

int inspect_nova_empty(struct inspect *i, struct err *err)
{
    static const char *const formats[] = {"qcow2", "vmdk", "vhd", "vhdx", "vdi", "iso"};
    for (size_t n = 0; n < sizeof(formats) / sizeof(formats[0]) && !i->may_be_empty; n++) {
        if (declared_is(i, formats[n])) {
            return note(i, "there is no data in it", err);
        }
    }
    return 0;
}
