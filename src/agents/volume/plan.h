/* The next step for one volume, as a function of what the present run has seen. reconcile.c looks
 * and acts. A failure ends a run, and the next one begins by looking again. */
#ifndef AGENTS_VOLUME_PLAN_H
#define AGENTS_VOLUME_PLAN_H

#include "agents/volume/record.h"

enum plan_service {
    SERVICE_SILENT, /* it has not answered, or only the daemon could say whose the volume is */
    SERVICE_LOST,   /* the volume was deleted, or belongs to another host */
    SERVICE_OURS,
};

enum plan_attachment {
    ATTACHMENT_NONE,
    ATTACHMENT_OPEN, /* it exists, but is not complete */
    ATTACHMENT_COMPLETE,
};

enum plan_mount { MOUNT_NONE, MOUNT_HUNG, MOUNT_BROKEN, MOUNT_WORKING };

enum plan_device {
    DEVICE_UNSEEN,
    DEVICE_CONNECTED, /* and not read yet */
    DEVICE_FAILED,    /* it could not be connected or read */
    DEVICE_EMPTY,
    DEVICE_OURS, /* its file system has the volume's UUID */
    DEVICE_OTHER,
};

/* Whether this run has asked the service how to connect the volume. */
enum plan_export { EXPORT_OLD, EXPORT_FAILED, EXPORT_FRESH };

struct plan_sight {
    enum volume_stage stage;
    enum plan_service service;
    enum plan_attachment attachment;
    enum plan_mount mount;
    enum plan_device device;
    enum plan_export export;
    bool has_connection;
    bool is_by_path;     /* the connection is only a device's name, which may change its meaning */
    bool has_our_label;  /* nobody has mounted the device under another attachment */
    bool was_formatted;  /* the service's metadata or the daemon says so */
    bool is_unwanted;    /* the settings no longer ask for a volume like this new one */
    bool is_unusable;    /* the service could not create it, or describes one that we cannot use */
    bool can_update;     /* the volume's status lets the service repeat the export */
    bool is_long_failed; /* the device has been unusable in many runs in a row */
};

enum plan_step {
    STEP_STOP, /* and report what went wrong, if anything did */
    STEP_ABANDON,
    STEP_DISCARD,
    STEP_KEEP,        /* a new volume has somebody's data */
    STEP_NOTE_FORMAT, /* the record is older than the file system */
    STEP_ATTACH,      /* disconnect, and replace the attachment */
    STEP_UPDATE,      /* disconnect, and repeat the export under the same attachment */
    STEP_CONNECT,
    STEP_PROBE,
    STEP_COMPLETE,
    STEP_FORMAT,
    STEP_UNMOUNT,
    STEP_MOUNT,
    STEP_SERVE,
};

enum plan_step plan_next(const struct plan_sight *s);

#endif
