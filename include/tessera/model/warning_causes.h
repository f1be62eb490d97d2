/* Which warnings explain which others. One fault often raises several warnings, and the usual
 * advice of a consequence may then be wrong: a host that runs behind a closed port needs no start.
 * The status and the doctor use this table.
 * Thread: any; no state. */
#ifndef TESSERA_MODEL_WARNING_CAUSES_H
#define TESSERA_MODEL_WARNING_CAUSES_H

#include "tessera/base/json.h"

/* A cause explains only warnings that concern its host. That is its `separate_host`, else its
 * `host`, else each of its `hosts`. These say in which members of a consequence it may be named. */
enum warning_link {
    LINK_HOST = 1,    /* `host` */
    LINK_HOSTS = 2,   /* `hosts`, of a warning about the whole cluster */
    LINK_SEEN_BY = 4, /* `seen_by`: the consequence is only what that host sees of the others */
};

enum { WARNING_EFFECTS_MAX = 8 };

struct warning_rule {
    const char *cause;
    const char *only, *unless; /* a `reason` that the cause must have, or must not have */
    unsigned links;            /* of enum warning_link */
    bool drops;                /* the cause makes the advice of these consequences wrong */
    const char *effects[WARNING_EFFECTS_MAX]; /* their codes; the rest is NULL */
    const char *effect_only;                  /* a `reason` that they must have; "": none */
};

/* No code explains itself, not even through others. */
extern const struct warning_rule warning_causes[];
extern const size_t warning_causes_count;

/* Sets the remedy of @warning to @usual and @lasting, and takes both references. Either may be
 * NULL. @lasting is the advice that restores service, and stays whatever the cause is. */
void warning_causes_advise(json_t *warning, json_t *usual, json_t *lasting);

/* Sorts @warnings, which have their `severity` and `remedy`: errors and their causes come first,
 * and each cause precedes its consequences. A consequence gets `causes`, and its remedy begins by
 * naming them. It loses its usual advice, and gets `advice_dropped`, if that is wrong for all of
 * its hosts. A warning that has `causes` already is only sorted. */
void warning_causes_apply(json_t *warnings);

#endif
