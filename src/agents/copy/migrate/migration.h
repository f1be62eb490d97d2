/* A migration: the images of Glance, what to do with each of them, and the threads that do it. */
#ifndef AGENTS_COPY_MIGRATE_MIGRATION_H
#define AGENTS_COPY_MIGRATE_MIGRATION_H

#include <stdatomic.h>

#include "agents/copy/migrate/late.h"
#include "agents/copy/migrate/merge.h"
#include "agents/copy/migrate/remote.h"
#include "agents/copy/migrate/step.h"
#include "tessera/base/map.h"

enum { ITEM_ID = 40 };

struct item {
    char id[ITEM_ID], owner[68];
    char *name;
    enum step step;
    enum merge_conflict conflict;
    bool widened;    /* a change in Glance lets more projects read it */
    bool shared;     /* it may have members, which the list does not contain */
    bool is_private; /* it may have members, which Glance does not tell */
    bool confined;   /* it is public at the source, and private here: see migration_confine */
    bool data_seen;  /* Glance has sent some of its data */
    bool old_origin; /* Tessera has it with an origin that this run must replace */
    int64_t size;    /* the size of its data; 0: it has none, or Glance does not know it */
    char *why;       /* why it was left out or failed; NULL: neither happened */
    const char *odd; /* why it will not boot, although it is copied; a constant or NULL */
    char *listed;    /* as Glance listed it, if the run may need that; else NULL */
};

/* The settings by which Tessera refuses images. */
struct rules {
    bool allow_cut_off, raw_strict, nova_strict;
    bool keeps_odd; /* it marks what nova_strict would refuse in an upload */
    int64_t size_cap;
    int64_t members; /* negative: any number */
};

struct migration {
    struct remote source;
    struct site target;
    /* The survey has listed the images, and now begins to examine them. May be NULL. */
    void (*on_listed)(const struct migration *m);
    unsigned jobs;
    bool plan;          /* it checks all that it would copy */
    bool dry_run;       /* it changes nothing */
    char source_id[65]; /* the id under which the pairs with this source are stored */
    json_t *projects;   /* ids in Tessera by ids in Glance; NULL: they are the same */
    json_t *partners;   /* the same for the stored pairs alone, as the run has found them */
    json_t *former_ids; /* the same by the ids that copies got before their project was paired */
    json_t *unknown;    /* projects that have no partner in Tessera: {id: name} */
    json_t *unlisted;   /* {id: true} of the paired projects that the source no longer lists */
    json_t *pair_notes; /* as in struct pairing */
    json_t *history;    /* the source's {generation, continues}; NULL for a Glance */
    bool confines;      /* public images end at their domain at the source, but not here */
    atomic_bool rolled_back; /* the source has an image that is older than its merge base */
    struct rules rules;
    const json_t *glance_rules; /* of a plan: see glance_rules.h */
    int64_t replicas;           /* how many replicas Tessera makes */

    uint64_t listed_ms; /* when that was */
    struct item *items; /* all images of Glance */
    size_t count, room;
    struct map here; /* their numbers, from 1, by id; valid during the survey */
    json_t *deleted; /* images that came from there and have been deleted there: [{id, name}] */
    json_t
        *outlived; /* the same for those that have changed here, and so stay: [{id, name, why}] */
    json_t *metadefs; /* [{namespace, step, why}] */
    size_t unproven;  /* images that Glance does not have, and that may have come from another */
    size_t other_url; /* images that Glance has, and that were copied from another URL */
    size_t removed;   /* images that this run has deleted in Tessera */
    struct late late;
    bool ceph; /* Glance keeps data in Ceph */

    atomic_llong sent;         /* bytes of data in this run */
    atomic_llong images_ended; /* images that took work and are done */
    atomic_llong room_left;    /* what Tessera can still take, once an image was too large for it */
    atomic_bool stopped;       /* one of the services does not answer any more */
    struct err stopped_by;
};

/* What each thread has for itself. */
struct worker {
    struct migration *m;
    struct site_link source, target;
    /* As in struct migration, with the changes that pairs_refresh has found. */
    json_t *projects, *former_ids;
    uint64_t pairs_read_ms; /* when that was */
};

void migration_init(struct migration *m);
void migration_free(struct migration *m);
/* Adds an item, which may move the others. */
struct item *migration_add(struct migration *m, const char *id, const char *name);
struct worker migration_worker(struct migration *m);
void migration_worker_free(struct worker *w);

/* A reason as JSON; null for NULL. It may have been cut within a character, or come from a service
 * that sends other texts than UTF-8. */
json_t *migration_reason(const char *why);

/* Calls @fn for each item, from several threads. @progress: show how far it is. If @fn fails, the
 * item keeps the reason in `why`. The call ends early when the migration is stopped. */
void migration_each(struct migration *m,
                    int (*fn)(struct worker *w, struct item *i, struct err *err), bool progress);
bool migration_to_copy(const struct item *i); /* Must its data be copied? */

/* find_source.c: makes sure that the source is not the cluster that has this @status. If the
 * catalog names that cluster, the source becomes the Glance that the catalog named in earlier runs.
 */
int migration_source(struct migration *m, const json_t *status, struct err *err);
/* Calls @fn with {id, name, from} for each image in Tessera that a migration has brought. */
int migration_each_origin(struct migration *m, int (*fn)(void *arg, const json_t *image), void *arg,
                          struct err *err);
/* original.c: a public image of a source with `public_scope = domain` is public only within its
 * domain. If it would be public everywhere here, a run takes it for private. Call this when
 * `history` is set. @own_history is the same of this cluster. */
void migration_confine(struct migration *m, const json_t *own_history);
/* Whether an image from one of the next two functions is private only for that reason. */
bool migration_is_confined(const json_t *original);
extern const char migration_confined_text[];
/* Returns TSR_EFORBIDDEN with the line for a Tessera that has refused a call for administrators. */
int migration_no_admin(const struct site *site, struct err *err);
/* As site_each_image and migration_read, for the source's images as a run copies them. */
int migration_each_original(struct worker *w, int (*fn)(void *arg, const json_t *image), void *arg,
                            struct err *err);
int migration_read_original(struct worker *w, const char *id, json_t **out, struct err *err);
/* preflight.c: says why an image could not be copied. For migration_each. */
int migration_judge(struct worker *w, struct item *i, struct err *err);
/* survey.c: lists the images of both services, and decides what to do with each. Changes
 * nothing. */
int migration_survey(struct migration *m, struct err *err);
/* projects.c: returns them as in struct pairing. *out stays NULL with an external Keystone. */
int migration_own_projects(struct site_link *target, json_t **out, struct err *err);
int migration_their_projects(struct migration *m, json_t *ours, json_t **out, struct err *err);
/* quotas.c: leaves out images that the quotas of their projects do not admit. */
int migration_quotas(struct migration *m, struct err *err);
/* Whether one more image of @size bytes is known to exceed the quota of @project. */
bool migration_exceeds_quota(struct site_link *target, const char *project, int64_t size);
/* copy.c: copies one image, or merges the changes of both sides. For migration_each. */
int migration_copy(struct worker *w, struct item *i, struct err *err);
/* Takes from a copy the readers that the merge will take from it. For struct closing. */
int migration_close(struct worker *w, const char *id, struct err *err);
/* Stops the migration if Glance fails whatever it is asked for. */
void migration_stop_without_source(struct worker *w);
/* The same if either service does. */
void migration_stop_without_sites(struct worker *w);
/* Deletes an image in Tessera, even a protected one. The caller has the evidence. */
int migration_delete(struct worker *w, const char *id, struct err *err);
/* 0 for a result of site_call that means success, and otherwise a code. */
int migration_code(int status);
/* Finds the step and the conflict of an image that both have, and changes nothing. Returns
 * TSR_ECONFLICT with the differences if a run would change it or name it. */
int migration_compare(struct worker *w, struct item *i, struct err *err);
/* Reads an image as either service shows it. *image_out is NULL if the service answers that it has
 * none. */
int migration_read(struct site_link *link, const char *id, json_t **image_out, struct err *err);
/* A deletion is merged like any other change. TSR_ECONFLICT: the image has changed here since it
 * was copied, or no record says whether it has, so it must stay. */
int migration_check_unchanged(struct worker *w, const char *id, struct err *err);
/* Deletes an unchanged image in Tessera if Glance says now that it does not have it. */
int migration_remove(struct worker *w, const char *id, struct err *err);
/* How much image data the cluster can still take, counting each image once; -1: unknown. */
int64_t migration_room(struct migration *m, struct site_link *target);
/* metadefs.c: copies metadata definitions. @dry_run: only compares. */
int migration_metadefs(struct migration *m, bool dry_run, struct err *err);

#endif
