#include "agents/volume/plan.h"

static enum plan_step look_at_device(const struct plan_sight *s)
{
    return s->device == DEVICE_UNSEEN ? STEP_CONNECT : STEP_PROBE;
}

static bool is_unread(const struct plan_sight *s)
{
    return s->device == DEVICE_UNSEEN || s->device == DEVICE_CONNECTED;
}

/* An empty device has no identity, so each run begins with a new attachment. If that fails, the old
 * one is good enough as long as it exists, unless it only names a path. */
static enum plan_step for_unformatted(const struct plan_sight *s)
{
    if (s->service == SERVICE_SILENT) {
        return STEP_STOP;
    }
    if (s->was_formatted) {
        return STEP_NOTE_FORMAT;
    }
    if (s->stage == VOLUME_NEW && (s->is_unusable || s->is_unwanted)) {
        return STEP_DISCARD;
    }
    if (s->export == EXPORT_OLD) {
        return STEP_ATTACH;
    }
    if (s->attachment == ATTACHMENT_NONE || !s->has_connection || s->is_unusable ||
        (s->export == EXPORT_FAILED && s->is_by_path) || s->device == DEVICE_FAILED) {
        return STEP_STOP;
    }
    if (is_unread(s)) {
        return look_at_device(s);
    }
    if (s->attachment == ATTACHMENT_OPEN) {
        return STEP_COMPLETE;
    }
    return s->device == DEVICE_OTHER ? STEP_KEEP : STEP_FORMAT;
}

/* Only the label shows that no other host has adopted the volume. */
static enum plan_step without_service(const struct plan_sight *s)
{
    if (s->mount == MOUNT_WORKING || !s->has_connection || s->export == EXPORT_FAILED) {
        return STEP_STOP;
    }
    if (is_unread(s)) {
        return look_at_device(s);
    }
    return s->device == DEVICE_OURS && s->has_our_label ? STEP_MOUNT : STEP_STOP;
}

/* The target may have moved, or it may only be late. So the attachment stays if possible: the
 * service might delete it and then fail to make another. */
static enum plan_step for_bad_device(const struct plan_sight *s)
{
    if (s->export != EXPORT_OLD) {
        return STEP_STOP;
    }
    if (s->is_long_failed) {
        return STEP_ATTACH;
    }
    if (s->can_update) {
        return STEP_UPDATE;
    }
    return s->device == DEVICE_FAILED ? STEP_STOP : STEP_ATTACH;
}

static enum plan_step for_formatted(const struct plan_sight *s)
{
    if (s->export == EXPORT_FAILED) {
        return STEP_STOP;
    }
    if (s->attachment == ATTACHMENT_NONE || (!s->has_connection && s->mount == MOUNT_NONE)) {
        return s->export == EXPORT_OLD ? STEP_ATTACH : STEP_STOP;
    }
    if (s->mount == MOUNT_WORKING) {
        return s->attachment == ATTACHMENT_OPEN ? STEP_COMPLETE : STEP_SERVE;
    }
    if (is_unread(s)) {
        return look_at_device(s);
    }
    if (s->device != DEVICE_OURS) {
        return for_bad_device(s);
    }
    return s->attachment == ATTACHMENT_COMPLETE || s->has_our_label ? STEP_MOUNT : STEP_COMPLETE;
}

enum plan_step plan_next(const struct plan_sight *s)
{
    if (s->service == SERVICE_LOST) {
        return STEP_ABANDON;
    }
    if (record_is_unformatted(s->stage)) {
        return for_unformatted(s);
    }
    if (s->mount == MOUNT_HUNG) {
        return STEP_STOP; /* the daemon warns of it, and any step would hang this run too */
    }
    if (s->mount == MOUNT_BROKEN) {
        return STEP_UNMOUNT;
    }
    return s->service == SERVICE_SILENT ? without_service(s) : for_formatted(s);
}
