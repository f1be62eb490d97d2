/* The one path of a command that changes something:
 *
 *     select -> show -> ask -> select again -> act on each thing, and report its outcome
 *
 * A command describes its steps in a struct change_verb, and calls change_run. A selection is a set
 * of things, each with the facts on which a yes depends. People take their time to answer, so after
 * a yes the command selects again, and acts only on what both selections have with the same facts.
 * A thing can still change before its turn comes, so its request may also name a condition.
 *
 * Previews go to standard output, and questions to standard error. Each outcome is printed as it
 * happens. Calls that return an exit code print the reason for a failure. */
#ifndef CLI_CHANGE_H
#define CLI_CHANGE_H

#include "cli/outcome.h"
#include "tessera/base/buf.h"

enum change_consent {
    CHANGE_UNASKED,
    CHANGE_ASKS_PERSON, /* it asks at a terminal, and a script goes on */
    CHANGE_NEEDS_YES,   /* it asks at a terminal, and a script needs --yes */
};

struct change;

struct change_verb {
    const char *done; /* what becomes of a thing: "deleted" */
    bool several;     /* it can take several things, so each refusal names its own */
    /* Finds the things, and calls change_add for each. It changes nothing. */
    int (*select)(struct change *c);
    /* Prints the preview of the first selection, and words the question. May be NULL. */
    void (*show)(struct change *c);
    /* Changes the thing of this @record, and prints that if it succeeds. */
    int (*act)(struct change *c, json_t *record);
    /* Prints the JSON of c->done, also after an interruption or a dry run. May be NULL. */
    void (*finish)(struct change *c);
};

struct change {
    /* The command sets these. */
    struct cli *cli;
    const struct change_verb *verb;
    void *arg;
    bool yes, dry_run;

    /* `select` or `show` may set these. */
    enum change_consent consent;
    struct buf question; /* whole lines, which name what the yes is about */
    const char *prompt;  /* replaces "Go on?", and then only the whole word "yes" counts */
    bool provisional;    /* the selection cannot be acted on, so it is repeated even if unasked */

    /* The steps may read these. */
    json_t *shown; /* during the second selection the keys of the first, and otherwise NULL */
    json_t *done;  /* the records of the things that were changed */
    struct outcome_subject subject; /* the thing that `act` is called for */
    int refused;                    /* the exit code for the things that were left out */

    /* private */
    json_t *things;          /* key -> {label, record, facts, refusal, condition} */
    const json_t *condition; /* of the thing that `act` is called for, until it has been changed */
};
void change_free(struct change *c);
#define change_auto_t struct change __attribute__((cleanup(change_free)))

/* Goes the whole path. It goes on after a thing was refused, and returns the first failure. A
 * signal ends the command between two things, after `finish`. */
int change_run(struct change *c);
/* The steps before the acting, for an engine that acts by itself on what change_has. */
int change_agree(struct change *c);
/* Only asks the question. This is for a change whose request names the state that was shown, as a
 * plan's version or an open file does, so that nothing else can be hit. */
int change_ask(struct change *c);

/* --- for the steps -------------------------------------------------------------------------- */

/* Adds a thing. It borrows @record, and takes @facts; both may be NULL. The format gives its label,
 * such as "host host3". */
void change_add(struct change *c, const char *key, json_t *record, json_t *facts,
                const char *format, ...) __attribute__((format(printf, 5, 6)));
/* The first request for the thing succeeds only under @condition (model/image_facts.h), which is
 * taken. NULL: it has none. */
void change_expect(struct change *c, const char *key, json_t *condition);
/* The records show that the thing would be refused, so it is only reported. */
void change_foresee_refusal(struct change *c, const char *key, const char *why);
/* Whether the selection has that thing, and how many it has. Neither counts foreseen refusals. */
bool change_has(const struct change *c, const char *key);
size_t change_count(const struct change *c);
/* A new object with the records of those things, by their keys. */
json_t *change_records(const struct change *c);

/* Adds a line to the question, and raises the consent to at least @consent. */
void change_question(struct change *c, enum change_consent consent, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Whether a person would get the question, if there is one. */
bool change_has_person(const struct change *c);
/* Where previews go. That is standard output, unless it is for JSON. */
FILE *change_preview(const struct cli *cli);
/* Sends a request for the thing that `act` was called for. Otherwise as cli_call. */
int change_call(struct change *c, const char *method, const char *path, const json_t *body,
                json_t **out);
/* The same, but as connection_try_checked: it returns the HTTP status, and prints nothing. */
int change_try(struct change *c, const char *method, const char *path, const json_t *body,
               json_t **out);

/* --- a change of one request ---------------------------------------------------------------- */

/* Its operands are its selection, and it has no question. */
struct change_request {
    const char *kind, *name; /* "host" and "host3", or "the rebalance" and NULL */
    const char *done;        /* "removed" */
    const char *method, *path;
    const json_t *body;
};
/* Sends it, and leaves it to the caller to print a success. Otherwise as cli_call. */
int change_send(struct cli *cli, const struct change_request *request, json_t **out);
/* The same, and it prints a success as change_tell does. */
int change_send_and_tell(struct cli *cli, const struct change_request *request);
/* Prints "Host host3 was removed.", unless the output is JSON or quiet. */
void change_tell(const struct cli *cli, const struct outcome_subject *subject);

#endif
