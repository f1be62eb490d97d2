/* Sends a request, and says what became of it if it has failed. A change has three outcomes: it was
 * made, it was refused, or nobody knows because the reply was lost. */
#ifndef CLI_OUTCOME_H
#define CLI_OUTCOME_H

#include "cli/cli.h"

/* What a change is about, for sentences such as "host host3 was not removed". */
struct outcome_subject {
    const char *label; /* "host host3"; it is safe to print */
    const char *done;  /* "removed" */
    bool among_others; /* a refusal must say which thing it is about */
};

/* Prints why a request has ended with @status, which is an HTTP status or a negative code, and with
 * @answer. Returns the exit code. @subject is NULL for a request that changes nothing. */
int outcome_tell_failure(const struct cli *cli, const struct outcome_subject *subject, int status,
                         const json_t *answer);
/* Sends a request as cli_call does. If it fails, the message names @subject. */
int outcome_call(struct cli *cli, const struct outcome_subject *subject, const char *method,
                 const char *path, const json_t *body, json_t **out);
/* The second half of that, for a request that was sent already. It borrows @answer. */
int outcome_of_reply(const struct cli *cli, const struct outcome_subject *subject, int status,
                     json_t *answer, json_t **out);

#endif
