/* Progress of long work in the cluster, on a terminal: one line that is updated. */
#ifndef CLI_TERMINAL_PROGRESS_H
#define CLI_TERMINAL_PROGRESS_H

#include "cli/cli.h"
#include "tessera/client/observer.h"

/* Asks how far the work is: a GET, as by cli_call. The work continues while the cluster chooses a
 * leader or a host restarts, so a failure that may pass is tolerated for a minute. */
int progress_ask(struct cli *cli, const char *path, json_t **out);
/* The same, but prints nothing. Returns the status or an error code, as connection_try. */
int progress_look(struct cli *cli, const char *path, json_t **out);

/* What is left of a job, in bytes, with the images of which only a part has arrived. @subject may
 * be NULL. Returns @otherwise if the list of jobs does not know. */
int64_t progress_bytes_left(struct cli *cli, const char *kind, const char *subject,
                            int64_t otherwise);

/* How long the rest takes, in seconds, if @images and @bytes took @ms. */
uint64_t progress_left(int64_t images, int64_t bytes, uint64_t ms, int64_t images_left,
                       int64_t bytes_left);
/* "3 images left, 1.2 GiB, 90 MiB/s, 14 s left". On a terminal the line is overwritten, and
 * otherwise there is one line a minute. Prints nothing with --quiet or -o json. */
void progress_show(struct cli *cli, struct progress *p, int64_t images, int64_t bytes);
/* The next line begins at its start. */
void progress_end(struct cli *cli, const struct progress *p);
/* Tells once that somebody has paused it. */
void progress_paused(struct cli *cli, struct progress *p);
/* Tells which hosts it waits for: @names after @sentence, once for each list. *told: the last list,
 * or NULL; the caller drops the reference. */
void progress_awaits(struct cli *cli, const struct progress *p, const char *sentence, json_t *names,
                     json_t **told);
/* A pause that grows with the duration of the last check. */
uint64_t progress_pause_ms(uint64_t look_ms);
void progress_wait(uint64_t look_ms);

#endif
