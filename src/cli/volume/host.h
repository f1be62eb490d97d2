/* One run of a volume command on this host, and the steps that the commands share.
 *
 * Three parties know something: the records on this machine, the block storage service, and the
 * daemon. Each step compares them and can be repeated, so a run may be killed anywhere. */
#ifndef CLI_VOLUME_HOST_H
#define CLI_VOLUME_HOST_H

#include "cli/cli.h"
#include "cli/volume/cinder.h"
#include "cli/volume/record.h"

struct volume_host {
    struct cli *cli;
    const char *config; /* the path of the settings */
    struct volume_settings settings;
    struct cinder cinder;
    struct volume *volumes;
    int lock;
    json_t *daemon;    /* its last answer about its disks; NULL: it has given none */
    struct err silent; /* why not. TSR_EAGAIN: the host is in no cluster yet */
    char cluster[UUID_TEXT + 1], id[24];
};

/* host.c. Call host_close also after a failure. */
int host_open(struct volume_host *h, struct cli *cli, const char *config, bool lock,
              struct err *err);
void host_close(struct volume_host *h);
int host_need_daemon(const struct volume_host *h, struct err *err);
/* Tells the operator what was done to a volume. */
void host_say(const struct volume_host *h, const struct volume *v, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Prints the cause in one line, and returns the exit code. */
int host_fail(struct err *err);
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
/* Makes a new attachment in place of ours, and connects it. TSR_ECONFLICT: another machine has one.
 */
int volume_attach(struct volume_host *h, struct volume *v, char device_out[VOLUME_PATH],
                  struct err *err);
/* Unmounts, disconnects, and deletes our attachment, in this order. */
int volume_detach(struct volume_host *h, struct volume *v, struct err *err);
/* Deletes the attachments that a killed run left, and with @fence those of other machines. */
int volume_clear(struct volume_host *h, struct volume *v, bool fence, struct err *err);
/* Stops using a volume that was taken from this machine. */
void volume_abandon(struct volume_host *h, struct volume *v);

/* create.c. Adds the records that this host's volumes in the cloud lack. */
int volumes_discover(struct volume_host *h, struct err *err);
/* Creates one more volume and brings it into use. */
int volumes_add(struct volume_host *h, struct err *err);
/* Fails with the cause while the last new volume shows that another would be unusable, too. */
int volumes_check_pause(const struct volume_host *h, struct err *err);
/* Takes a new volume to the stage IN_USE, or deletes it if it cannot be used. */
int volume_format(struct volume_host *h, struct volume *v, struct err *err);

/* reconcile.c. Does whatever the volume needs next, as far as the service and the daemon answer. */
int reconcile_volume(struct volume_host *h, struct volume *v, struct err *err);
/* Writes this host's metadata to the volume. */
int reconcile_claim(struct volume_host *h, struct volume *v, struct err *err);

/* grow.c. TSR_ENOTSUP: the back end cannot extend an attached volume. */
int volume_extend(struct volume_host *h, struct volume *v, int64_t gib, struct err *err);
/* Grows the file system to the size of the volume. */
int volume_fit(struct volume_host *h, struct volume *v, struct err *err);
int64_t volume_next_size(const struct volume_host *h, const struct volume *v);
/* Extends or adds volumes as the settings say. */
int volumes_grow(struct volume_host *h, struct err *err);

/* retire.c. */
int volume_retire(struct volume_host *h, struct volume *v, bool accept_loss, struct err *err);
/* The next step for a volume that is DRAINING or RELEASED. After the last one it is gone. */
int volume_retire_step(struct volume_host *h, struct volume *v, struct err *err);
/* Detaches, deletes and forgets it. */
int volume_destroy(struct volume_host *h, struct volume *v, struct err *err);

#endif
