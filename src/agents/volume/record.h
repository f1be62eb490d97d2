/* What this machine remembers of a volume: one file in mount_dir/.state, which only root can read.
 * It is written before each step that a later run could not recognize by looking. */
#ifndef AGENTS_VOLUME_RECORD_H
#define AGENTS_VOLUME_RECORD_H

#include "agents/volume/settings.h"
#include "tessera/base/id.h"
#include "tessera/base/json.h"

/*   NEW -> [OCCUPIED] -> IN_USE <-> DRAINING -> RELEASED -> (forgotten)
 *                          ^
 *                       ADOPTED */
enum volume_stage {
    VOLUME_NEW,      /* this machine created it, and it has never held data of ours */
    VOLUME_OCCUPIED, /* like NEW, but somebody else has used it: only the operator deletes it */
    VOLUME_ADOPTED,  /* taken from another host, and not yet accepted by the daemon */
    VOLUME_IN_USE,
    VOLUME_DRAINING,
    VOLUME_RELEASED, /* its data is not needed any more */
};

struct volume {
    char id[UUID_TEXT + 1];
    enum volume_stage stage;
    char project[VOLUME_TEXT];      /* a 404 proves a deletion only in the same project */
    char attachment[UUID_TEXT + 1]; /* ours, or empty */
    json_t *connection;             /* its connection_info, which has secrets; or NULL */
    json_t *device;                 /* what the connector answered to connect; or NULL */
    bool untried;                   /* no connector has been asked to make this connection */
    char ordered[VOLUME_PATH];      /* the settings that a NEW volume was created with, or empty */
    int64_t size_gib;               /* of the file system */
    int64_t trimmed_s;
    /* Failures in a row. They decide when to try something else too, and never end the trying. */
    int64_t failed_mounts, failed_growths, failed_growth_s;

    /* The rest is not stored. */
    char dir[VOLUME_PATH], file[VOLUME_PATH];
    json_t *cloud; /* as the service showed it last, or NULL */
    bool gone;     /* deleted, or taken by another host */
    bool serves;   /* the daemon stores new data on it */
    bool refused;  /* the service has refused to extend it in this run */
    struct volume *next;
};

/* Creates and checks mount_dir, and replaces it by its real path. */
int records_prepare(struct volume_settings *s, struct err *err);
/* Waits until no other command works on the volumes. Returns a descriptor to close, or a code. */
int records_lock(const struct volume_settings *s, struct err *err);
/* A damaged file counts as a volume in use of which nothing else is known. */
int records_load(const struct volume_settings *s, struct volume **list, struct err *err);
void records_free(struct volume **list);
struct volume *records_find(struct volume *list, const char *id);
/* Appends a volume without storing it. @id is a valid UUID. */
struct volume *records_add(const struct volume_settings *s, struct volume **list, const char *id,
                           enum volume_stage stage);

int record_save(const struct volume *v, struct err *err);
/* After a failure the stage is the former one. */
int record_enter(struct volume *v, enum volume_stage stage, struct err *err);
/* Only in these stages may a volume be formatted. */
bool record_is_unformatted(enum volume_stage stage);
/* The path of its device, or "". */
const char *record_device(const struct volume *v);
/* Removes the file and the empty mount point. */
void record_forget(struct volume *v);

#endif
