/* One run of a volume command on this host, and the steps that the commands share.
 *
 * Three parties know something: the records on this machine, the block storage service, and the
 * daemon. Each step compares them and can be repeated, so a run may be killed anywhere. */
#ifndef AGENTS_VOLUME_HOST_H
#define AGENTS_VOLUME_HOST_H

#include "agents/volume/cinder.h"
#include "agents/volume/record.h"
#include "tessera/client/connection.h"

struct volume_host {
    struct connection *conn;
    const char *config; /* the path of the settings */
    struct volume_settings settings;
    struct cinder cinder;
    struct volume *volumes;
    int lock;
    json_t *daemon;    /* its last answer about its disks; NULL: it has given none */
    struct err silent; /* why not. TSR_EAGAIN: the host is in no cluster yet */
    char cluster[UUID_TEXT + 1], id[24];
};

/* host.c. @conn leads to this machine's socket. Call host_close also after a failure. */
int host_open(struct volume_host *h, struct connection *conn, const char *config, bool lock,
              struct err *err);
void host_close(struct volume_host *h);
int host_need_daemon(const struct volume_host *h, struct err *err);
/* Tells the operator what was done to a volume. */
void volume_say(const struct volume *v, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Asks the daemon to add, adopt, drain or remove the volume's disk. @flag may be NULL. */
int host_disk_call(struct volume_host *h, const struct volume *v, const char *verb,
                   const char *flag, struct err *err);
/* The volume's disk as the daemon shows it, or NULL. The next call of the daemon frees it. */
const json_t *host_disk(const struct volume_host *h, const struct volume *v);
bool host_disk_is(const struct volume_host *h, const struct volume *v, const char *state);
/* Waits a while until the cluster counts the disk's room, so that an upload can follow at once. */
void host_await_disk(struct volume_host *h, const struct volume *v);
/* Sets "wanted" or "warnings" in the daemon. Takes the reference to @value. */
int host_tell(struct volume_host *h, const char *key, json_t *value, struct err *err);
/* The status of the cluster's host with this id; NULL in *@out: there is none. */
int host_member(struct volume_host *h, const char *id, json_t **out, struct err *err);
/* The metadata that makes a volume this host's, and whether a volume has it. */
json_t *host_metadata(const struct volume_host *h, const char *state);
bool host_owns(const struct volume_host *h, const json_t *volume);

/* attach.c. Reads v->cloud again. TSR_EGONE: the volume was deleted. */
int volume_refresh(struct volume_host *h, struct volume *v, struct err *err);
/* Whether v->cloud shows our attachment as complete. */
bool volume_is_attached(const struct volume *v);
/* Whether our attachment exists, complete or not. */
int volume_find_attachment(struct volume_host *h, const struct volume *v, bool *exists,
                           struct err *err);
/* Replaces our attachment by a new one. TSR_ECONFLICT: another machine has one. */
int volume_attach(struct volume_host *h, struct volume *v, struct err *err);
/* Disconnects, and asks the service again how to connect under the same attachment. */
int volume_update(struct volume_host *h, struct volume *v, struct err *err);
/* Sets v->device. */
int volume_connect(struct volume_host *h, struct volume *v, struct err *err);
int volume_complete(struct volume_host *h, const struct volume *v, struct err *err);
/* Makes v->device name the mounted device. A record of release 0.3.0 names none. */
int volume_note_device(struct volume *v, struct err *err);
int volume_unmount(struct volume *v, bool lazily, struct err *err);
/* Unmounts, disconnects, and deletes our attachment. Each needs the one before to have worked. */
int volume_detach(struct volume_host *h, struct volume *v, struct err *err);
/* Deletes the attachments that a killed run left, and with @fence those of other machines. */
int volume_clear(struct volume_host *h, struct volume *v, bool fence, struct err *err);
/* Puts an attachment back into a record that has lost it, if its device is on this machine. */
int volume_recover_attachment(struct volume_host *h, struct volume *v, struct err *err);
/* Stops using a volume that was taken from this machine. */
int volume_abandon(struct volume_host *h, struct volume *v, struct err *err);

/* create.c. Adds the records that this host's volumes in the cloud lack. */
int volumes_discover(struct volume_host *h, struct err *err);
/* Creates one more volume and brings it into use. */
int volumes_add(struct volume_host *h, struct err *err);
/* A new volume is deleted for this cause. TSR_ENOTSUP in it: another would be the same. */
void volumes_note_unusable(const struct volume_host *h, const struct err *cause);
/* Fails with the cause while the last new volumes show that another would be unusable, too. */
int volumes_check_pause(const struct volume_host *h, struct err *err);
/* Whether the settings would still order a volume like this new one. */
bool volume_is_as_wanted(const struct volume_host *h, const struct volume *v);
/* Takes a connected new volume to the stage IN_USE. */
int volume_format(struct volume_host *h, struct volume *v, struct err *err);

/* reconcile.c. Does whatever the volume needs next, as far as the service and the daemon answer. */
int reconcile_volume(struct volume_host *h, struct volume *v, struct err *err);

/* serve.c. @checked: this run has seen that the mounted device is the volume. */
int volume_serve(struct volume_host *h, struct volume *v, bool checked, struct err *err);
/* Writes this host's metadata to the volume. */
int volume_claim(struct volume_host *h, struct volume *v, struct err *err);

/* grow.c. TSR_ENOTSUP: the service did not extend it. */
int volume_extend(struct volume_host *h, struct volume *v, int64_t gib, struct err *err);
/* Grows the file system to the size of the volume. */
int volume_fit(struct volume_host *h, struct volume *v, struct err *err);
int64_t volume_next_size(const struct volume_host *h, const struct volume *v);
/* Extends the volume if the settings say that it is full. */
int volume_grow(struct volume_host *h, struct volume *v, struct err *err);
/* Adds a volume if there is none, or if they are full and none of them grows. */
int volumes_make_room(struct volume_host *h, struct err *err);

/* retire.c. */
int volume_retire(struct volume_host *h, struct volume *v, bool accept_loss, struct err *err);
/* Whether volume_retire moves the data first. */
bool volume_can_drain(const struct volume_host *h, const struct volume *v);
/* The next step for a volume that is DRAINING or RELEASED. After the last one it is gone. */
int volume_retire_step(struct volume_host *h, struct volume *v, struct err *err);
/* Detaches, deletes and forgets it. */
int volume_destroy(struct volume_host *h, struct volume *v, struct err *err);

#endif
