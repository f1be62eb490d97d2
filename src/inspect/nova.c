/* Finds images that Nova or Cinder will refuse. Both inspect an image by rules of their own before
 * they hand it to QEMU, and QEMU does not implement every variant of each format. The user should
 * hear of such a problem at the upload, and not weeks later when a server fails to start.
 *
 * A few of these images are refused with nova_strict. The others only get a warning, because the
 * rules differ between releases, and other consumers may take the image. The scenario `consumers`
 * compares the warnings with what Debian's Nova, Cinder and qemu-img really do.
 *
 * Boot sectors of file systems are not checked, because they begin volumes and not disks, and
 * nobody boots them. */
#include <string.h>

#include "inspect/private.h"

#define CONVERT ". To fix it: convert it, as the option --convert qcow2 of an upload does"

/* Images keep these texts as a property, of which Nova copies at most 255 characters. */
static const char *const explanations[OBSTACLE_COUNT] = {
    [OBSTACLE_FORMAT_NAME] = "the disk_format is gpt or ami, which Nova refuses in some releases, "
                             "such as Debian 12's. To fix it: declare it as raw",
    [OBSTACLE_PLOOP] = "the disk is a ploop image, which Nova and Cinder refuse" CONVERT,
    [OBSTACLE_VHD] = "the disk is a VHD, which Nova and Cinder refuse in some releases, such as "
                     "Debian 12's" CONVERT,
    [OBSTACLE_UDF] = "the disc has only UDF, which Nova refuses as an ISO image. To fix it: make "
                     "it again with ISO 9660 as well, or declare it as raw",
    [OBSTACLE_LUKS] = "the whole disk is a LUKS volume, which Nova refuses as the image of a "
                      "server. To use it: make an encrypted volume from it",
    [OBSTACLE_QCOW2_EXTENSION] = "the qcow2 of version 2 has a header extension, which Nova and "
                                 "Cinder refuse as an unknown feature" CONVERT,
    [OBSTACLE_VMDK_LINE] = "the VMDK's descriptor has a space before an equals sign, or bytes "
                           "behind its end, which Nova and Cinder refuse" CONVERT,
    [OBSTACLE_VMDK_NOT_ASCII] = "the VMDK's descriptor has characters other than ASCII, which Nova "
                                "and Cinder refuse" CONVERT,
    [OBSTACLE_VMDK_FOOTER] = "the VMDK names its directory in a footer, which Cinder refuses, and "
                             "so does Nova up to 2024.1" CONVERT,
    [OBSTACLE_QCOW2_ENCRYPTED] = "the qcow2 is encrypted, and QEMU cannot open it without its key. "
                                 "To fix it: decrypt it with qemu-img convert",
    [OBSTACLE_VMDK_NO_ID] = "the VMDK's descriptor lacks the line CID or parentCID, so QEMU cannot "
                            "open it. To fix it: export the disk again",
    [OBSTACLE_VDI_LAYOUT] = "the VDI has a version or a block size that QEMU cannot open. To fix "
                            "it: copy it with VBoxManage clonemedium --format RAW",
    [OBSTACLE_VHDX_SECTORS] = "the VHDX has logical sectors of more than 512 bytes, so QEMU cannot "
                              "open it. To fix it: copy the guest's files to a disk with sectors "
                              "of 512 bytes",
    [OBSTACLE_VHDX_LOG] = "the VHDX has a pending log, as its machine was running or crashed, so "
                          "QEMU cannot open it. To fix it: shut the machine down and copy the disk "
                          "again, or replay the log with qemu-img check -r all",
    [OBSTACLE_VHDX_HEADERS] = "both headers of the VHDX are damaged, so QEMU cannot open it. To "
                              "fix it: get the file again",
};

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

/* --- obstacles, which are never a reason for a refusal -------------------------------------- */

void inspect_nova_note(struct inspect *i, enum inspect_obstacle obstacle)
{
    i->obstacle = obstacle > i->obstacle ? obstacle : i->obstacle;
}

/* Nova and Cinder compare the disk_format with the name that their own inspector finds, and with
 * the one that qemu-img finds. For these formats the three names never agree. */
static enum inspect_obstacle obstacle_of_format(const struct inspect *i)
{
    if (inspect_found(i, INSPECT_VHD) || i->fixed_vhd) {
        return OBSTACLE_VHD;
    }
    if (inspect_found(i, INSPECT_PLOOP)) {
        return OBSTACLE_PLOOP;
    }
    if (inspect_found(i, INSPECT_LUKS)) {
        return OBSTACLE_LUKS;
    }
    if (inspect_found(i, INSPECT_ISO) && !inspect_iso_found(i->head + INSPECT_VOLUME)) {
        return OBSTACLE_UDF;
    }
    return OBSTACLE_NONE;
}

void inspect_nova_finish(struct inspect *i)
{
    if (i->verdict.data_is.kind != DATA_UNREMARKABLE || i->verdict.cut_off) {
        return; /* that must be corrected first, and has a remedy of its own */
    }
    inspect_nova_note(i, obstacle_of_format(i));
    if (i->head_size > 0 && (declared_is(i, "gpt") || declared_is(i, "ami"))) {
        inspect_nova_note(i, OBSTACLE_FORMAT_NAME);
    }
    i->verdict.unreadable = i->obstacle >= OBSTACLE_FIRST_UNREADABLE;
    if (i->nova == NULL || i->verdict.unreadable) {
        i->nova = explanations[i->obstacle];
    }
}

bool inspect_nova_means_unreadable(const char *text)
{
    for (size_t n = OBSTACLE_FIRST_UNREADABLE; n < OBSTACLE_COUNT; n++) {
        if (strcmp(explanations[n], text) == 0) {
            return true;
        }
    }
    return false;
}
