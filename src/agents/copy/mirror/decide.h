/* What a mirror does next with one image. Pure. */
#ifndef AGENTS_COPY_MIRROR_DECIDE_H
#define AGENTS_COPY_MIRROR_DECIDE_H

#include "agents/copy/migrate/step.h"

/* What this cluster has under the image's id. */
enum here {
    HERE_NOTHING,
    HERE_OWN,      /* an image that no mirror has brought */
    HERE_PROMOTED, /* a former copy, which is this cluster's own now */
    HERE_OTHER,    /* a copy from another cluster than the source */
    HERE_COPY,     /* a copy from the source */
};

/* What the source says about the id. */
enum there {
    THERE_UNKNOWN, /* it shows neither the image nor a record of its deletion */
    THERE_PRESENT,
    THERE_PENDING, /* it has deleted the image, which may still be undeleted */
    THERE_DELETED, /* it has deleted the image for good */
};

struct facts {
    enum here here;
    enum there there;
    enum step step;    /* how the two differ, if the source has the image */
    bool selected;     /* the source has it, with one of the wanted tags */
    bool adopt;        /* the operator lets the source take over images that are here */
    bool same_url;     /* the copy came from the URL at which the source is now */
    bool same_history; /* that answer is from the history that last had the image, without a loss */
    bool merged;       /* the way back has left it to this cluster */
    bool half_copied;  /* the source has promoted its copy before the data arrived */
    bool served;       /* it is active here */
    enum there noted;  /* the deletion that this cluster has noted, or THERE_UNKNOWN */
    int64_t noted_ms;  /* for how long */
    int64_t delay_ms;
    enum there gone_here; /* this cluster's own deletion of the id, or THERE_UNKNOWN */
};

enum action {
    /* These are followed by another look at the image. */
    ACTION_CREATE,
    ACTION_ADOPT,
    ACTION_FILL,     /* copy its data */
    ACTION_WITHDRAW, /* deactivate it, and note the deletion */
    /* These leave it as it should be. */
    ACTION_ALIGN, /* copy everything except the data */
    ACTION_DELETE,
    ACTION_IGNORE,
    ACTION_AWAIT_DATA,
    ACTION_AWAIT_PURGE,
    ACTION_AWAIT_DELAY,
    ACTION_LEAVE_PROMOTED,
    ACTION_LEAVE_MERGED,      /* it has changes that the source lacks */
    ACTION_LEAVE_WHOLE,       /* it has the data that the source lacks */
    ACTION_LEAVE_OWN,         /* the source has deleted an image that is this cluster's own */
    ACTION_LEAVE_UNDELETABLE, /* this cluster has deleted it, and still keeps it */
    ACTION_LEAVE_DELETED,     /* this cluster has deleted it for good */
    /* These change nothing, and need an operator. */
    ACTION_KEEP_UNPROVEN,
    ACTION_KEEP_RESTORED,
    ACTION_KEEP_REPLACED,
    ACTION_KEEP_OWN,
    ACTION_KEEP_CLASH,
    ACTION_COUNT,
};

enum action decide_action(const struct facts *f);

#endif
