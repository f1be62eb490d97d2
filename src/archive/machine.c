#include "archive/machine.h"

#include <string.h>

#include "archive/system.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/inspect/property.h"

struct choice {
    const struct machine *machine;
    struct system system;
    json_t *given;    /* without those that Nova rejects */
    json_t *rejected; /* their keys, each with the value that was proposed for it, or null */
    json_t *properties;
    struct buf set, kept, remarks;
};

/* What the image will have once its rejected values are corrected, or "". */
static const char *value_of(const struct choice *c, const char *key)
{
    return json_str_or(c->given, key,
                       json_str_or(c->properties, key, json_str_or(c->rejected, key, "")));
}

static bool has(const struct choice *c, const char *key, const char *value)
{
    return str_ieq(value_of(c, key), value);
}

/* @value may be NULL or empty. */
static void propose(struct choice *c, const char *key, const char *value)
{
    if (value == NULL || value[0] == 0) {
        return;
    }
    if (json_object_get(c->rejected, key) != NULL) {
        (void)json_set_str(c->rejected, key, value);
        (void)buf_printf(
            &c->kept,
            "Warning: your %s is invalid. Set it to %s, which the other properties fit.\n", key,
            value);
    } else if (json_object_get(c->given, key) == NULL) {
        (void)json_set_str(c->properties, key, value);
        (void)buf_printf(&c->set, "%s%s=%s", c->set.size > 0 ? ", " : "", key, value);
    } else if (!has(c, key, value)) {
        (void)buf_printf(&c->kept, "Kept: your %s, in place of %s.\n", key, value);
    }
}

static void remark(struct choice *c, const char *line)
{
    (void)buf_printf(&c->remarks, "%s\n", line);
}

/* --- the system and its firmware ------------------------------------------------------------ */

/* If the user names another system, the descriptor's details are wrong too. */
static void choose_system(struct choice *c)
{
    struct system *s = &c->system;
    const char *type = json_str(c->given, "os_type"), *distro = json_str(c->given, "os_distro");
    *s = system_named(c->machine->system, c->machine->cim_system);
    if (distro != NULL && (s->distro == NULL || !str_ieq(distro, s->distro))) {
        struct system named = system_named(distro, 0);
        propose(c, "os_distro", s->distro);
        *s = named.type != NULL || named.distro != NULL ? named : *s;
        s->distro = NULL;
        s->version[0] = 0;
    }
    propose(c, "os_type", s->type);
    if (type != NULL && (s->type == NULL || !str_ieq(type, s->type))) {
        *s = system_named(type, 0);
        s->distro = NULL;
    }
    propose(c, "os_distro", s->distro);
    propose(c, "os_version", s->version);
}

/* Nova takes both the short and the versioned names of QEMU's machines. */
static bool is_q35(const struct choice *c)
{
    return strstr(value_of(c, "hw_machine_type"), "q35") != NULL;
}

/* VMware has names such as arm-ubuntu64Guest, and VirtualBox such as Ubuntu_arm64. */
static bool is_arm(const struct machine *m)
{
    return m->arm || str_starts(m->system, "arm") || strstr(m->system, "_arm") != NULL;
}

static bool is_x86(const struct choice *c)
{
    const char *name =
        json_str_or(c->given, "hw_architecture", json_str_or(c->given, "architecture", ""));
    if (name[0] == 0) {
        return !is_arm(c->machine);
    }
    return strstr(name, "86") != NULL || str_ieq(name, "amd64");
}

static void choose_security(struct choice *c)
{
    bool uefi = has(c, "hw_firmware_type", "uefi");
    if (c->machine->secure_boot && uefi && is_q35(c)) {
        propose(c, "os_secure_boot", "required");
    } else if (has(c, "os_secure_boot", "required") && !(uefi && is_q35(c))) {
        remark(c, "Warning: os_secure_boot=required needs UEFI and the machine type q35, so the "
                  "guest starts without Secure Boot or not at all.");
    } else if (c->machine->secure_boot) {
        remark(c, "Dropped: Secure Boot, which needs UEFI and the machine type q35.");
    }
    if (c->machine->tpm) {
        propose(c, "hw_tpm_version", "2.0");
        propose(c, "hw_tpm_model", has(c, "hw_tpm_version", "2.0") ? "tpm-crb" : NULL);
        remark(c, "Warning: the guest gets a new, empty TPM, so BitLocker asks for its recovery "
                  "key. Nova needs swtpm and a key manager for a TPM.");
    }
    if (uefi) {
        remark(c, "Dropped: the UEFI variables. The firmware starts \\EFI\\BOOT\\BOOTX64.EFI or "
                  "Windows' boot manager.");
    }
}

/* --- devices -------------------------------------------------------------------------------- */

/* None of VMware's SCSI controllers will do: OVMF has no driver for them, Red Hat's QEMU lacks
 * them, and libvirt's lsilogic is another chip than VMware's. NULL: Nova's default, virtio. */
static const char *best_bus(const struct choice *c)
{
    enum machine_bus bus = c->machine->bus;
    if (bus == BUS_VIRTIO_SCSI || json_object_get(c->given, "hw_scsi_model") != NULL) {
        return "scsi";
    }
    bool has_ide = !has(c, "hw_firmware_type", "uefi") && !is_q35(c);
    if (has_ide && (bus == BUS_IDE || c->system.before_sata)) {
        return "ide";
    }
    bool foreign = bus != BUS_UNKNOWN || c->machine->system[0] != 0; /* and not from KVM */
    return foreign || has(c, "os_type", "windows") ? "sata" : NULL;
}

static void choose_bus(struct choice *c)
{
    enum machine_bus was = c->machine->bus;
    bool uefi = has(c, "hw_firmware_type", "uefi");
    propose(c, "hw_disk_bus", best_bus(c));
    bool ide = has(c, "hw_disk_bus", "ide"), sata = has(c, "hw_disk_bus", "sata");
    if (has(c, "hw_disk_bus", "scsi") && (uefi || was == BUS_VIRTIO_SCSI)) {
        propose(c, "hw_scsi_model", "virtio-scsi");
    }
    if (ide) { /* a cloud's default may be q35, which has no IDE */
        propose(c, "hw_machine_type", "pc");
    } else if (uefi) {
        propose(c, "hw_machine_type", "q35");
    }
    if (ide && is_q35(c)) {
        remark(c, "Warning: the machine type q35 has no IDE, so Nova cannot start the guest.");
    }
    if (uefi && has(c, "hw_disk_bus", "scsi") && !has(c, "hw_scsi_model", "virtio-scsi")) {
        remark(c, "Warning: UEFI may see no disk on another SCSI controller than virtio-scsi.");
    }
    if ((sata && was != BUS_SATA && was != BUS_UNKNOWN) || (ide && was > BUS_IDE)) {
        remark(c, "Warning: the disk is on another controller than before. A guest that loads "
                  "only its old driver at boot does not find it.");
    }
}

/* QEMU emulates Intel's cards everywhere, but VMware's and AMD's only in some builds. */
static const char *best_card(const struct choice *c)
{
    const char *was = c->machine->card;
    if (was[0] == 0) {
        return has(c, "os_type", "windows") ? c->system.card : NULL;
    }
    if (strcasestr(was, "virtio") != NULL) {
        return "virtio";
    }
    if (strcasestr(was, "e1000") != NULL) {
        return strcasestr(was, "e1000e") != NULL ? "e1000e" : "e1000";
    }
    if (c->system.card != NULL) {
        return c->system.card;
    }
    if (strcasestr(was, "vmxnet3") != NULL) {
        return "vmxnet3";
    }
    return strcasestr(was, "pcnet") != NULL ? "pcnet" : "e1000";
}

static void name_extras(struct choice *c)
{
    static const struct {
        enum machine_extra extra;
        const char *line;
    } lines[] = {
        {EXTRA_SIZING, "Dropped: the number of CPUs and the memory, which a flavor gives."},
        {EXTRA_REMOVABLE, "Dropped: the drives for CDs and floppies."},
        {EXTRA_PORTS, "Dropped: serial, parallel and USB ports, or a sound card."},
        {EXTRA_HOST_DEVICE, "Dropped: devices of the host, such as a GPU or an NVDIMM."},
        {EXTRA_SETTINGS, "Dropped: the OVF properties. Nova gives the guest no OVF environment."},
        {EXTRA_VBS, "Dropped: virtualization-based security, which needs nested virtualization."},
    };
    for (size_t n = 0; n < array_len(lines); n++) {
        if ((c->machine->extras & lines[n].extra) != 0) {
            remark(c, lines[n].line);
        }
    }
    if (c->machine->empty_disks[0] != 0) {
        (void)buf_printf(&c->remarks,
                         "Dropped: disks without data (%s). Attach empty volumes in their place.\n",
                         c->machine->empty_disks);
    }
}

static void sort_given(struct choice *c, const json_t *given)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(uintptr_t)given, key, value)
    {
        if (json_is_string(value) && property_expected(key, json_string_value(value)) != NULL) {
            (void)json_object_set_new(c->rejected, key, json_null());
        } else {
            (void)json_object_set(c->given, key, value);
        }
    }
}

void machine_describe(const struct machine *m, const json_t *given, json_t *properties,
                      struct buf *notes)
{
    json_auto_t *valid = tsr_need(json_object()), *rejected = tsr_need(json_object());
    struct choice c = {
        .machine = m, .given = valid, .rejected = rejected, .properties = properties};
    sort_given(&c, given);
    choose_system(&c);
    propose(&c, "hw_firmware_type", m->firmware);
    if (is_x86(&c)) {
        choose_bus(&c);
        propose(&c, "hw_vif_model", best_card(&c));
        bool plain_video = has(&c, "os_type", "windows") || c.system.before_sata;
        propose(&c, "hw_video_model", plain_video ? "vga" : NULL);
        choose_security(&c);
    } else {
        bool told = json_object_get(valid, "architecture") != NULL;
        propose(&c, "hw_architecture", is_arm(m) && !told ? "aarch64" : NULL);
        remark(&c, "Dropped: the devices, because the machine is no PC.");
    }
    name_extras(&c);
    if (c.set.size > 0) {
        (void)buf_printf(notes, "Set: %s.\n", c.set.data);
    }
    (void)buf_append(notes, c.kept.data, c.kept.size);
    (void)buf_append(notes, c.remarks.data, c.remarks.size);
    buf_free(&c.set);
    buf_free(&c.kept);
    buf_free(&c.remarks);
}
