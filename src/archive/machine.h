/* Turns the virtual machine of a descriptor into the properties with which Nova boots its disk. The
 * guest is not modified, so it gets devices for which it has drivers already, and which the
 * firmware and every build of QEMU have too. docs/vmware.md has the table. Pure. */
#ifndef ARCHIVE_MACHINE_H
#define ARCHIVE_MACHINE_H

#include "tessera/base/buf.h"
#include "tessera/base/json.h"

enum machine_bus { BUS_UNKNOWN, BUS_IDE, BUS_SATA, BUS_SCSI, BUS_NVME, BUS_VIRTIO_SCSI };

/* What a machine may have, but an image cannot. */
enum machine_extra {
    EXTRA_SIZING = 1 << 0,
    EXTRA_REMOVABLE = 1 << 1,
    EXTRA_PORTS = 1 << 2,
    EXTRA_HOST_DEVICE = 1 << 3,
    EXTRA_SETTINGS = 1 << 4,
    EXTRA_VBS = 1 << 5,
};

/* Zeros stand for what the descriptor does not say. */
struct machine {
    char system[48];      /* as VMware or VirtualBox call it, such as rhel9_64Guest */
    long cim_system;      /* its number in CIM_OperatingSystem.OSType */
    const char *firmware; /* "bios" or "uefi" */
    char card[48];        /* the kind of its first network card */
    enum machine_bus bus; /* of the disk that boots */
    bool secure_boot, tpm;
    bool arm; /* its platform says so; the name of the system may say it too */
    unsigned extras;
    char empty_disks[96]; /* their sizes, such as "100 GiB, 2 GiB" */
};

/* Adds to @properties what the image needs beside those that it was @given, and appends to @notes a
 * line for each thing that was set, kept, dropped or is doubtful. */
void machine_describe(const struct machine *m, const json_t *given, json_t *properties,
                      struct buf *notes);

#endif
