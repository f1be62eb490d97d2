#include "tessera/inspect/property.h"

#include <string.h>
#include <strings.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"

#define BUSES "virtio, scsi, sata, ide, usb, fdc, xen, lxc, uml"
#define ARCHITECTURES                                                                           \
    "x86_64, i686, aarch64, alpha, armv6, armv7l, armv7b, cris, ia64, lm32, m68k, microblaze, " \
    "microblazeel, mips, mipsel, mips64, mips64el, openrisc, parisc, parisc64, ppc, ppcle, "    \
    "ppc64, ppc64le, ppcemb, riscv64, s390, s390x, sh4, sh4eb, sparc, sparc64, unicore32, "     \
    "xtensa, xtensaeb"
#define OLD_ARCHITECTURES "i386, i486, i586, x86_32, x86_32p, amd64"
#define HYPERVISORS                                                                                \
    "qemu, kvm, vmware, ironic, baremetal, bhyve, docker, fake, hyperv, kqemu, lxc, lxd, openvz, " \
    "parallels, phyp, prsm, test, uml, vbox, vz, xen, zvm"

/* The enumerations of Nova's ImageMetaProps. Those with `aliases` also ignore case. */
static const struct {
    const char *key, *values, *aliases;
} choices[] = {
    {"architecture", ARCHITECTURES, OLD_ARCHITECTURES},
    {"hw_architecture", ARCHITECTURES, OLD_ARCHITECTURES},
    {"hw_emulation_architecture", ARCHITECTURES, OLD_ARCHITECTURES},
    {"hw_cdrom_bus", BUSES, NULL},
    {"hw_cpu_policy", "shared, dedicated, mixed", NULL},
    {"hw_cpu_thread_policy", "prefer, isolate, require", NULL},
    {"hw_disk_bus", BUSES, NULL},
    {"hw_ephemeral_encryption_format", "plain, luks, luksv2", NULL},
    {"hw_firmware_type", "bios, uefi", NULL},
    {"hw_floppy_bus", BUSES, NULL},
    {"hw_input_bus", "usb, virtio", NULL},
    {"hw_maxphysaddr_mode", "passthrough, emulate", NULL},
    {"hw_mem_encryption_model", "amd-sev, amd-sev-es, amd-sev-snp, intel-tdx", NULL},
    {"hw_pci_numa_affinity_policy", "required, legacy, preferred, socket", NULL},
    {"hw_pointer_model", "usbtablet", NULL},
    {"hw_rescue_bus", BUSES, NULL},
    {"hw_rescue_device", "disk, cdrom, floppy, fs, lun", NULL},
    {"hw_rng_model", "virtio", NULL},
    {"hw_scsi_model", "virtio-scsi, buslogic, ibmvscsi, lsilogic, lsisas1068, lsisas1078, vmpvscsi",
     "lsilogicsas, paravirtual"},
    {"hw_sound_model", "virtio, ich9, ich6, ac97, es1370, sb16, pcspk, usb", NULL},
    {"hw_tpm_model", "tpm-tis, tpm-crb", NULL},
    {"hw_tpm_version", "1.2, 2.0", NULL},
    {"hw_usb_model", "qemu-xhci, nec-xhci, none", NULL},
    {"hw_video_model", "virtio, vga, cirrus, qxl, vmvga, xen, gop, bochs, none", NULL},
    {"hw_vif_model",
     "virtio, e1000, e1000e, igb, rtl8139, vmxnet3, vmxnet, pcnet, ne2k_pci, netfront, spapr-vlan, "
     "lan9118, sriov",
     "virtuale1000, virtuale1000e, virtualpcnet32, virtualsriovethernetcard, virtualvmxnet, "
     "virtualvmxnet3"},
    {"hw_viommu_model", "intel, smmuv3, virtio, auto", NULL},
    {"hw_vm_mode", "hvm, xen, uml, exe", "pv, hv, baremetal"},
    {"hw_watchdog_action", "none, pause, poweroff, reset, disabled", NULL},
    {"hypervisor_type", HYPERVISORS, "xapi"},
    {"img_config_drive", "optional, mandatory", NULL},
    {"img_hv_type", HYPERVISORS, "xapi"},
    {"img_signature_hash_method", "SHA-224, SHA-256, SHA-384, SHA-512", NULL},
    {"img_signature_key_type",
     "RSA-PSS, DSA, ECC_SECP384R1, ECC_SECP521R1, ECC_SECT409K1, ECC_SECT409R1, ECC_SECT571K1, "
     "ECC_SECT571R1",
     NULL},
    {"os_secure_boot", "required, optional, disabled", NULL},
    {"os_type", "linux, windows", ""},
    {"vm_mode", "hvm, xen, uml, exe", "pv, hv, baremetal"},
};

static const char numbers[] = "hw_cpu_cores, hw_cpu_sockets, hw_cpu_threads, hw_cpu_max_cores, "
                              "hw_cpu_max_sockets, hw_cpu_max_threads, hw_device_id, "
                              "hw_numa_nodes, hw_serial_port_count, hw_video_ram, "
                              "hw_maxphysaddr_bits, img_compression_level, img_version, "
                              "hw_redirected_usb_ports, vmware_image_version";

static bool lists(const char *list, const char *word, bool any_case)
{
    while (list[0] != 0) {
        size_t size = strcspn(list, ",");
        int order = any_case ? strncasecmp(list, word, size) : strncmp(list, word, size);
        if (order == 0 && word[size] == 0) {
            return true;
        }
        list += size + strspn(list + size, ", ");
    }
    return false;
}

const char *property_expected(const char *key, const char *value)
{
    if (lists(numbers, key, false)) {
        return str_to_i64(value, INT64_MIN, INT64_MAX, &(int64_t){0}) == 0 ? NULL : "a number";
    }
    for (size_t n = 0; n < array_len(choices); n++) {
        const char *aliases = choices[n].aliases;
        if (strcmp(choices[n].key, key) == 0) {
            bool known = lists(choices[n].values, value, aliases != NULL) ||
                         (aliases != NULL && lists(aliases, value, true));
            return known ? NULL : choices[n].values;
        }
    }
    return NULL;
}
