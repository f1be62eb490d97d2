/* The metadata definitions that a new cluster begins with: the image properties that Nova reads, so
 * that Horizon and other user interfaces offer them. They are ordinary namespaces, which an
 * administrator may change or delete. */
#include <stdlib.h>
#include <string.h>

#include "image/metadef/metadef.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"
#include "tessera/meta/kinds.h"

struct property {
    const char *name, *type, *title, *description;
    const char *values; /* with commas; NULL: any */
    int minimum;        /* of integers */
};

static const struct property hardware[] = {
    {"architecture", "string", "CPU architecture", "Guests start only on hosts with such a CPU.",
     "x86_64,i686,aarch64,armv7l,ppc64le,s390x,riscv64", 0},
    {"hw_firmware_type", "string", "Firmware", "Images with an EFI partition only need uefi.",
     "bios,uefi", 0},
    {"hw_machine_type", "string", "Machine type", "The machine that QEMU emulates, such as q35.",
     NULL, 0},
    {"hw_boot_menu", "boolean", "Boot menu", "Whether the firmware offers a menu at boot.", NULL,
     0},
    {"hw_disk_bus", "string", "Disk bus",
     "How the guest reaches its disks. Windows needs a driver "
     "for virtio.",
     "virtio,scsi,sata,ide,usb,fdc", 0},
    {"hw_cdrom_bus", "string", "CD bus", "How the guest reaches CD drives.",
     "virtio,scsi,sata,ide,usb", 0},
    {"hw_scsi_model", "string", "SCSI controller",
     "virtio-scsi lets the guest give back free "
     "space.",
     "virtio-scsi,lsilogic,lsisas1068,lsisas1078,buslogic,vmpvscsi,ibmvscsi", 0},
    {"hw_vif_model", "string", "Network card", "The card that the guest sees.",
     "virtio,e1000,e1000e,ne2k_pci,pcnet,rtl8139,vmxnet3,igb", 0},
    {"hw_vif_multiqueue_enabled", "boolean", "Network queues",
     "Whether network cards have one queue for each CPU.", NULL, 0},
    {"hw_video_model", "string", "Graphics card", "The card behind the guest's console.",
     "virtio,qxl,vga,cirrus,vmvga,xen,gop,bochs,none", 0},
    {"hw_video_ram", "integer", "Graphics memory", "Memory of the graphics card, in MiB.", NULL, 0},
    {"hw_input_bus", "string", "Input devices", "Where keyboard and pointer are attached.",
     "usb,virtio", 0},
    {"hw_cpu_sockets", "integer", "CPU sockets", "Sockets that the guest's CPUs are spread over.",
     NULL, 1},
    {"hw_cpu_cores", "integer", "Cores a socket",
     "Some systems are licensed by sockets, and want "
     "cores instead.",
     NULL, 1},
    {"hw_cpu_threads", "integer", "Threads a core", "Threads that each core shows.", NULL, 1},
    {"hw_cpu_policy", "string", "CPU pinning",
     "dedicated gives each CPU of the guest one of the "
     "host's.",
     "shared,dedicated,mixed", 0},
    {"hw_cpu_thread_policy", "string", "Sibling threads",
     "Whether pinned CPUs use threads of the same cores.", "prefer,isolate,require", 0},
    {"hw_mem_page_size", "string", "Memory pages", "small, large, any, or a size such as 2MB.",
     NULL, 0},
    {"hw_numa_nodes", "integer", "NUMA nodes", "Nodes that CPUs and memory are spread over.", NULL,
     1},
    {"hw_mem_encryption", "boolean", "Encrypted memory",
     "Whether the guest needs memory that its host cannot read.", NULL, 0},
    {"hw_tpm_model", "string", "TPM model", "The TPM that the guest sees; needs a version, too.",
     "tpm-tis,tpm-crb", 0},
    {"hw_tpm_version", "string", "TPM version", "Windows 11 asks for 2.0.", "1.2,2.0", 0},
    {"hw_rng_model", "string", "Random numbers", "A device that gives the guest random numbers.",
     "virtio", 0},
    {"hw_watchdog_action", "string", "Watchdog", "What happens to a guest that hangs.",
     "disabled,reset,poweroff,pause,none", 0},
    {"hw_qemu_guest_agent", "boolean", "Guest agent",
     "Whether qemu-guest-agent runs in the image. Snapshots can be consistent then.", NULL, 0},
    {"hw_pmu", "boolean", "Performance counters", "Whether the guest sees those of its CPUs.", NULL,
     0},
    {"hw_serial_port_count", "integer", "Serial ports", "How many the guest has.", NULL, 0},
    {"hw_rescue_device", "string", "Rescue device",
     "The device type of the image when it is used to rescue a guest.", "cdrom,disk,floppy", 0},
    {"hw_rescue_bus", "string", "Rescue bus", "The bus of the rescue device.",
     "virtio,scsi,sata,ide,usb", 0},
};

static const struct property systems[] = {
    {"os_type", "string", "Kind of system", "Nova sets the clock and disks up for it.",
     "linux,windows", 0},
    {"os_distro", "string", "Distribution", "Its short name in lower case, such as debian.", NULL,
     0},
    {"os_version", "string", "Version", "The distribution's version number, such as 12 or 24.04.",
     NULL, 0},
    {"os_admin_user", "string", "Administrator", "The user whose password Nova may set.", NULL, 0},
    {"os_command_line", "string", "Kernel command line",
     "Used with images that have their kernel in an image of its own.", NULL, 0},
    {"os_require_quiesce", "boolean", "Consistent snapshots",
     "Refuse a snapshot when the guest agent cannot quiesce the file systems.", NULL, 0},
    {"os_secure_boot", "string", "Secure boot", "Needs the firmware uefi.",
     "required,disabled,optional", 0},
    {"os_shutdown_timeout", "integer", "Time to shut down",
     "Seconds that a guest has before it is switched off.", NULL, 0},
    {"img_config_drive", "string", "Configuration drive",
     "Whether the image reads its configuration from a drive.", "mandatory,optional", 0},
    {"img_hide_hypervisor_id", "boolean", "Hidden hypervisor",
     "Some drivers refuse to work when they detect a hypervisor.", NULL, 0},
};

static const struct set {
    const char *name, *title, *description;
    const struct property *properties;
    size_t count;
} sets[] = {
    {"Tessera::Hardware", "Virtual hardware", "The virtual hardware on which Nova boots an image.",
     hardware, array_len(hardware)},
    {"Tessera::OperatingSystem", "Operating system", "What is in an image, and what it needs.",
     systems, array_len(systems)},
};

static json_t *values_json(const char *values)
{
    json_t *out = json_array();
    for (const char *at = values; at != NULL && *at != '\0'; at += *at == ',') {
        size_t size = strcspn(at, ",");
        (void)json_array_append_new(out, json_stringn(at, size));
        at += size;
    }
    return out;
}

static json_t *property_json(const struct property *p)
{
    json_t *out = json_pack("{s:s, s:s, s:s}", "title", p->title, "type", p->type, "description",
                            p->description);
    if (p->values != NULL) {
        (void)json_object_set_new(out, "enum", values_json(p->values));
    }
    if (strcmp(p->type, "integer") == 0) {
        (void)json_object_set_new(out, "minimum", json_integer(p->minimum));
    }
    return out;
}

/* As a client would send it. */
static json_t *set_json(const struct set *s)
{
    json_t *properties = json_object();
    for (size_t n = 0; n < s->count; n++) {
        (void)json_object_set_new(properties, s->properties[n].name,
                                  property_json(&s->properties[n]));
    }
    return json_pack("{s:s, s:s, s:s, s:s, s:b, s:[{s:s}], s:o}", "namespace", s->name,
                     "display_name", s->title, "description", s->description, "visibility",
                     "public", "protected", 0, "resource_type_associations", "name",
                     "OS::Glance::Image", "properties", properties);
}

static int add_command(const struct set *s, const char *id, int64_t now, json_t *commands,
                       struct err *err)
{
    json_auto_t *body = set_json(s), *value = NULL, *record = NULL, *shown = NULL;
    int rv = body != NULL ? metadef_check(METADEF_CREATE, body, &value, err) : TSR_ENOMEM;
    if (rv != 0) {
        return rv;
    }
    struct metadef_edit edit = {
        .op = METADEF_CREATE, .value = value, .project = "", .id = id, .now = now};
    rv = metadef_edit(NULL, &edit, &record, &shown, err);
    if (rv != 0) {
        return rv;
    }
    if (json_array_append_new(commands, json_pack("{s:s, s:s, s:s, s:O, s:s}", "op", "dir.put",
                                                  "kind", dir_kind_name(DIR_METADEF), "id", id,
                                                  "value", record, "if", "absent")) != 0) {
        return TSR_ENOMEM;
    }
    return 0;
}

int metadef_standard(struct loop *loop, json_t *commands, struct err *err)
{
    int rv = 0;
    for (size_t n = 0; n < array_len(sets) && rv == 0; n++) {
        char id[UUID_TEXT + 1];
        uint8_t random[16];
        loop_random(loop, random, sizeof(random));
        uuid_format(random, id);
        rv = add_command(&sets[n], id, loop_wall_us(loop), commands, err);
    }
    return rv;
}
