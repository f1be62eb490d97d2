#include "archive/ovf_hardware.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/str.h"

/* CIM_ResourceAllocationSettingData.ResourceType */
enum {
    TYPE_CPU = 3,
    TYPE_MEMORY = 4,
    TYPE_IDE = 5,
    TYPE_SCSI = 6,
    TYPE_ETHERNET = 10,
    TYPE_FLOPPY = 14,
    TYPE_CD = 15,
    TYPE_DVD = 16,
    TYPE_DISK = 17,
    TYPE_OTHER_STORAGE = 20,
    TYPE_SERIAL = 21,
    TYPE_PARALLEL = 22,
    TYPE_USB = 23,
    TYPE_SOUND = 35,
};

static bool is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static bool mentions(const char *text, const char *word)
{
    return strcasestr(text, word) != NULL;
}

static bool is_item(const char *element)
{
    return is(element, "Item") || is(element, "StorageItem") || is(element, "EthernetPortItem");
}

/* --- settings ------------------------------------------------------------------------------- */

static void take_firmware(struct machine *m, const char *value)
{
    if (m->firmware == NULL && mentions(value, "efi")) {
        m->firmware = "uefi";
    } else if (m->firmware == NULL && mentions(value, "bios")) {
        m->firmware = "bios";
    }
}

static bool is_on(struct xml *x)
{
    const char *value = xml_attribute(x, "value");
    return str_ieq(value, "true") || is(value, "1");
}

/* vSphere writes the keys of its API, and Workstation those of a .vmx file. */
static void take_setting(struct ovf_hardware *h, struct xml *x)
{
    struct machine *m = &h->machines[h->machine];
    char key[OVF_WORD];
    (void)str_copy(key, sizeof(key), xml_attribute(x, "key"));
    if (is(key, "firmware")) {
        take_firmware(m, xml_attribute(x, "value"));
    } else if (str_ieq(key, "bootOptions.efiSecureBootEnabled") ||
               str_ieq(key, "uefi.secureBoot.enabled")) {
        m->secure_boot = m->secure_boot || is_on(x);
    } else if (str_ieq(key, "bios.hddOrder")) {
        (void)str_copy(h->disk_orders[h->machine], OVF_WORD, xml_attribute(x, "value"));
    } else if (str_ieq(key, "vtpm.present")) {
        m->tpm = m->tpm || is_on(x);
    } else if (str_ieq(key, "flags.vbsEnabled") && is_on(x)) {
        m->extras |= EXTRA_VBS;
    }
}

/* OVF 0.9 gives the kind of a section in an attribute. */
static bool is_system_section(const char *element, struct xml *x)
{
    const char *kind = is(element, "Section") ? xml_attribute(x, "type") : element;
    return strstr(kind, "OperatingSystemSection") != NULL;
}

static void begin_machine(struct ovf_hardware *h)
{
    if (h->machine_ended && h->machine + 1 == OVF_MACHINES_MAX) {
        h->overflowed = true;
    } else if (h->machine_ended) {
        h->machine++;
    }
    h->machine_ended = false;
}

void ovf_hardware_open(struct ovf_hardware *h, const char *element, struct xml *x)
{
    struct machine *m = &h->machines[h->machine];
    char *boot_drive = h->boot_drives[h->machine];
    if (is(element, "VirtualSystem")) {
        begin_machine(h);
    } else if (is_item(element)) {
        h->item = (struct ovf_item){.machine = h->machine};
    } else if (is(element, "Property")) {
        m->extras |= EXTRA_SETTINGS;
    } else if (is_system_section(element, x)) {
        m->cim_system = strtol(xml_attribute(x, "id"), NULL, 10);
        (void)str_copy(m->system, sizeof(m->system), xml_attribute(x, "osType"));
    } else if (is(element, "BootOrderSection") && boot_drive[0] == 0 &&
               is(xml_attribute(x, "type"), "disk")) {
        (void)str_copy(boot_drive, OVF_WORD, xml_attribute(x, "instanceId"));
    } else if (is(element, "Config") || is(element, "ExtraConfig")) {
        take_setting(h, x);
    } else if (is(element, "Firmware")) { /* VirtualBox */
        take_firmware(m, xml_attribute(x, "type"));
    } else if (is(element, "Platform")) { /* VirtualBox */
        m->arm = str_ieq(xml_attribute(x, "architecture"), "ARM");
    } else if (is(element, "TrustedPlatformModule")) { /* VirtualBox */
        m->tpm = m->tpm || is(xml_attribute(x, "type"), "v2_0");
    }
}

/* --- devices -------------------------------------------------------------------------------- */

static unsigned extra_of(const struct ovf_item *item)
{
    switch (item->type) {
    case TYPE_CPU:
    case TYPE_MEMORY:
        return EXTRA_SIZING;
    case TYPE_FLOPPY:
    case TYPE_CD:
    case TYPE_DVD:
        return EXTRA_REMOVABLE;
    case TYPE_SERIAL:
    case TYPE_PARALLEL:
    case TYPE_USB:
    case TYPE_SOUND:
        return EXTRA_PORTS;
    default:
        break;
    }
    if (mentions(item->subtype, "soundcard")) {
        return EXTRA_PORTS;
    }
    bool of_host = mentions(item->subtype, "pci.passthrough") || mentions(item->subtype, "nvdimm");
    return of_host ? EXTRA_HOST_DEVICE : 0;
}

static void end_item(struct ovf_hardware *h)
{
    const struct ovf_item *item = &h->item;
    struct machine *m = &h->machines[item->machine];
    long type = item->type;
    m->extras |= extra_of(item);
    m->tpm = m->tpm || mentions(item->subtype, "vtpm");
    if (type == TYPE_ETHERNET && m->card[0] == 0) {
        (void)str_copy(m->card, sizeof(m->card), item->subtype);
    }
    if (type != TYPE_IDE && type != TYPE_SCSI && type != TYPE_DISK && type != TYPE_OTHER_STORAGE) {
        return;
    }
    if (h->item_count == OVF_ITEMS_MAX) {
        h->overflowed = true;
        return;
    }
    h->items[h->item_count++] = *item;
}

void ovf_hardware_close(struct ovf_hardware *h, const char *element, const char *text)
{
    struct ovf_item *item = &h->item;
    struct machine *m = &h->machines[h->machine];
    if (is(element, "VirtualSystem")) {
        h->machine_ended = true;
    } else if (is_item(element)) {
        end_item(h);
    } else if (str_ieq(element, "InstanceID")) {
        (void)str_copy(item->id, sizeof(item->id), text);
    } else if (is(element, "Parent")) {
        (void)str_copy(item->parent, sizeof(item->parent), text);
    } else if (is(element, "AddressOnParent")) {
        item->address = strtol(text, NULL, 10);
    } else if (is(element, "Address")) {
        item->number = strtol(text, NULL, 10);
    } else if (is(element, "ResourceType")) {
        item->type = strtol(text, NULL, 10);
    } else if (is(element, "ResourceSubType")) {
        /* oVirt gives the kind of a network card as a number, and its guests have virtio. */
        (void)str_copy(item->subtype, sizeof(item->subtype), is(text, "3") ? "virtio" : text);
    } else if (is(element, "HostResource")) {
        item->disk = name_of("", text, strlen(text));
    } else if (is(element, "OSType") && m->system[0] == 0) { /* VirtualBox */
        (void)str_copy(m->system, sizeof(m->system), text);
    }
}

bool ovf_hardware_is_drive(const struct ovf_item *item)
{
    return item->type == TYPE_DISK;
}

static enum machine_bus bus_of(const struct ovf_item *controller)
{
    if (mentions(controller->subtype, "virtio")) {
        return BUS_VIRTIO_SCSI;
    }
    if (controller->type != TYPE_OTHER_STORAGE) {
        return controller->type == TYPE_IDE ? BUS_IDE : BUS_SCSI;
    }
    if (mentions(controller->subtype, "nvme")) {
        return BUS_NVME;
    }
    return mentions(controller->subtype, "sas") ? BUS_SCSI : BUS_SATA;
}

static const struct ovf_item *controller_of(const struct ovf_hardware *h,
                                            const struct ovf_item *drive)
{
    for (const struct ovf_item *i = h->items; i < h->items + h->item_count; i++) {
        if (i->machine == drive->machine && i->type != TYPE_DISK && i->id[0] != 0 &&
            is(i->id, drive->parent)) {
            return i;
        }
    }
    return NULL;
}

enum machine_bus ovf_hardware_bus(const struct ovf_hardware *h, const struct ovf_item *drive)
{
    const struct ovf_item *controller = controller_of(h, drive);
    return controller != NULL ? bus_of(controller) : BUS_UNKNOWN;
}

/* Where bios.hddOrder names @drive, or SIZE_MAX. */
static size_t place_in_order(const struct ovf_hardware *h, const struct ovf_item *drive)
{
    static const char *const buses[] = {[BUS_IDE] = "ide",
                                        [BUS_SATA] = "sata",
                                        [BUS_SCSI] = "scsi",
                                        [BUS_NVME] = "nvme",
                                        [BUS_VIRTIO_SCSI] = "scsi"};
    const struct ovf_item *controller = controller_of(h, drive);
    const char *order = h->disk_orders[drive->machine];
    char name[64];
    if (controller == NULL) {
        return SIZE_MAX;
    }
    (void)snprintf(name, sizeof(name), "%s%ld:%ld", buses[bus_of(controller)], controller->number,
                   drive->address);
    for (const char *at = order; (at = strcasestr(at, name)) != NULL; at++) {
        if (strchr(", ", at[strlen(name)]) != NULL) {
            return (size_t)(at - order);
        }
    }
    return SIZE_MAX;
}

bool ovf_hardware_boots_before(const struct ovf_hardware *h, const struct ovf_item *drive,
                               const struct ovf_item *other)
{
    const char *first = h->boot_drives[drive->machine];
    if (first[0] != 0 && (is(drive->id, first) || is(other->id, first))) {
        return !is(other->id, first);
    }
    size_t place = place_in_order(h, drive), other_place = place_in_order(h, other);
    if (place != other_place) {
        return place < other_place;
    }
    if (is(drive->parent, other->parent)) {
        return drive->address < other->address;
    }
    const struct ovf_item *a = controller_of(h, drive), *b = controller_of(h, other);
    return a != NULL && b != NULL && bus_of(a) == bus_of(b) && a->number < b->number;
}
