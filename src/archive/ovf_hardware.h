/* Collects the virtual machines of one descriptor with their devices, from the events of its XML.
 * Private to ovf.c. Pure. */
#ifndef ARCHIVE_OVF_HARDWARE_H
#define ARCHIVE_OVF_HARDWARE_H

#include "archive/machine.h"
#include "archive/name.h"
#include "archive/xml.h"

enum { OVF_ITEMS_MAX = 512, OVF_MACHINES_MAX = 64, OVF_WORD = 48 };

/* A device. Only controllers and disk drives are kept. */
struct ovf_item {
    char id[OVF_WORD], parent[OVF_WORD], subtype[OVF_WORD];
    struct name disk;   /* in a drive: ovf:/disk/ID */
    long type, address; /* on its controller */
    long number;        /* of a controller, among those of its kind */
    size_t machine;
};

/* It begins as zeros. */
struct ovf_hardware {
    size_t item_count, machine; /* the one that is being read */
    bool machine_ended, overflowed;
    struct ovf_item item, items[OVF_ITEMS_MAX];
    struct machine machines[OVF_MACHINES_MAX];
    char boot_drives[OVF_MACHINES_MAX][OVF_WORD]; /* ids; "": the descriptor has no boot order */
    char disk_orders[OVF_MACHINES_MAX][OVF_WORD]; /* bios.hddOrder, such as scsi0:1,sata0:0 */
};

void ovf_hardware_open(struct ovf_hardware *h, const char *element, struct xml *x);
void ovf_hardware_close(struct ovf_hardware *h, const char *element, const char *text);
bool ovf_hardware_is_drive(const struct ovf_item *item);
/* Whether their machine tries @drive before @other, which the descriptor lists earlier. */
bool ovf_hardware_boots_before(const struct ovf_hardware *h, const struct ovf_item *drive,
                               const struct ovf_item *other);
enum machine_bus ovf_hardware_bus(const struct ovf_hardware *h, const struct ovf_item *drive);

#endif
