/* What the name of a guest's operating system in a descriptor says about it. Pure. */
#ifndef ARCHIVE_SYSTEM_H
#define ARCHIVE_SYSTEM_H

#include <stdbool.h>

/* Each text is NULL or empty if it is unknown. */
struct system {
    const char *type, *distro; /* for os_type and os_distro */
    char version[16];
    const char *card; /* a value of hw_vif_model for which it comes with a driver */
    bool before_sata; /* it has no driver for AHCI */
};

/* @cim: the number from CIM_OperatingSystem.OSType, which counts if @name says nothing. */
struct system system_named(const char *name, long cim);

#endif
