#include "archive/system.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "tessera/base/assert.h"
#include "tessera/base/str.h"

/* In each table, the first row counts whose prefix the name has. */
static const struct {
    const char *prefix, *version, *card;
    bool before_sata;
} windows[] = {
    {"windows2022srvNext", "2025", "e1000e", false},
    {"windows2019srvNext", "2022", "e1000e", false},
    {"windows2025", "2025", "e1000e", false},
    {"windows2022", "2022", "e1000e", false},
    {"windows2019", "2019", "e1000e", false},
    {"windows2016", "2016", "e1000e", false},
    {"windows9Server", "2016", "e1000e", false},
    {"windows2012", "2012", "e1000e", false},
    {"windows8Server", "2012", "e1000e", false},
    {"windows7Server", "2008 R2", "e1000", false},
    {"windows2008", "2008", "e1000", false},
    {"winLonghorn", "2008", "e1000", false},
    {"windows11", "11", "e1000e", false},
    {"windows10", "10", "e1000e", false},
    {"windows95", "95", "pcnet", true},
    {"windows98", "98", "pcnet", true},
    {"windows9", "10", "e1000e", false},
    {"windows81", "8.1", "e1000e", false},
    {"windows8", "8", "e1000e", false},
    {"windows7", "7", "e1000", false},
    {"winVista", "Vista", "e1000", false},
    {"windowsVista", "Vista", "e1000", false},
    {"winNet", "2003", "rtl8139", true},
    {"windows2003", "2003", "rtl8139", true},
    {"winXP", "XP", "rtl8139", true},
    {"windowsXP", "XP", "rtl8139", true},
    {"win2000", "2000", "rtl8139", true},
    {"windows2000", "2000", "rtl8139", true},
    {"winNT", "NT", "pcnet", true},
    {"win31", "3.1", "pcnet", true},
    {"win9", "", "pcnet", true},
    {"winMe", "Me", "pcnet", true},
    {"win", "", "e1000", false},
};

static const struct {
    const char *prefix, *distro;
    long first_with_virtio; /* the earlier versions get Intel's card */
} linuxes[] = {
    {"rhel", "rhel", 6},          {"redhat", "rhel", 6},       {"centos", "centos", 6},
    {"oracle", "oraclelinux", 6}, {"rocky", "rocky", 0},       {"alma", "almalinux", 0},
    {"fedora", "fedora", 0},      {"ubuntu", "ubuntu", 0},     {"debian", "debian", 6},
    {"sles", "sles", 11},         {"opensuse", "opensuse", 0}, {"suse", "opensuse", 0},
    {"amazonlinux", "amazon", 0}, {"coreos", "coreos", 0},     {"archlinux", "arch", 0},
    {"gentoo", "gentoo", 0},      {"mandriva", "mandriva", 0},
};

static const char *name_of_cim(long cim)
{
    static const struct {
        long first, last;
        const char *name;
    } names[] = {{36, 36, "linux"},
                 {42, 42, "freebsd"},
                 {58, 58, "win2000"},
                 {67, 67, "winXP"},
                 {69, 70, "winNet"},
                 {76, 77, "winLonghorn"},
                 {78, 78, "freebsd"},
                 {79, 80, "rhel"},
                 {84, 85, "sles"},
                 {93, 94, "ubuntu"},
                 {95, 96, "debian"},
                 {99, 101, "linux"},
                 {103, 103, "windows7Server"},
                 {105, 105, "windows7"},
                 {106, 107, "centos"}};
    for (size_t n = 0; n < array_len(names); n++) {
        if (cim >= names[n].first && cim <= names[n].last) {
            return names[n].name;
        }
    }
    return "";
}

static bool begins(const char *name, const char *prefix)
{
    return strncasecmp(name, prefix, strlen(prefix)) == 0;
}

/* The 7 of centos7_64Guest. The 64 of centos64Guest is no version, and 0 stands for none. */
static long take_version(struct system *s, const char *name)
{
    const char *digits = name + strcspn(name, "0123456789");
    size_t count = strspn(digits, "0123456789");
    int64_t version = 0;
    if (count <= 2 && !str_starts(digits, "64")) {
        (void)snprintf(s->version, sizeof(s->version), "%.*s", (int)count, digits);
        (void)str_to_i64(s->version, 0, 99, &version);
    }
    return (long)version;
}

static struct system find(const char *name)
{
    struct system s = {0};
    for (size_t n = 0; n < array_len(windows); n++) {
        if (begins(name, windows[n].prefix)) {
            s = (struct system){"windows", "windows", "", windows[n].card, windows[n].before_sata};
            (void)str_copy(s.version, sizeof(s.version), windows[n].version);
            return s;
        }
    }
    for (size_t n = 0; n < array_len(linuxes); n++) {
        if (begins(name, linuxes[n].prefix)) {
            long version = take_version(&s, name);
            s.type = "linux";
            s.distro = linuxes[n].distro;
            s.card = version > 0 && version < linuxes[n].first_with_virtio ? "e1000" : "virtio";
            return s;
        }
    }
    if (begins(name, "freebsd")) {
        (void)take_version(&s, name);
        s.distro = "freebsd";
    } else if (strcasestr(name, "linux") != NULL || strcasestr(name, "photon") != NULL) {
        s.type = "linux"; /* the kernel of an appliance may have few drivers */
    }
    s.before_sata = begins(name, "dos") || begins(name, "os2") || begins(name, "netware") ||
                    begins(name, "other24x") || begins(name, "linux24");
    return s;
}

struct system system_named(const char *name, long cim)
{
    struct system s = find(begins(name, "arm-") ? name + strlen("arm-") : name);
    return s.type != NULL || s.distro != NULL || s.before_sata ? s : find(name_of_cim(cim));
}
