/* What forming and restoring a cluster share (form.c). */
#ifndef DAEMON_FORMING_FORM_H
#define DAEMON_FORMING_FORM_H

#include "daemon/daemon.h"

/* Makes a host certificate, and also the authority that signs it if there is none in @f and
 * *ca_key. */
int form_certificates(struct daemon *d, struct host_files *f, char **ca_key, struct err *err);
/* Begins a generation in @f, the files of this host, and stores them. @next has the fork and its
 * cause. When this returns 0, the next start completes it (host/fork.c). */
int form_fork(struct daemon *d, struct host_files *f, struct generation next);
/* Removes what an unfinished attempt may have left. Damaged files are moved away. */
int form_remove_leftovers(struct daemon *d);
void form_password(struct loop *loop, char out[25]);
/* Sends a request to join to the hosts that the token names. @text: the token as typed. Blocks. */
int form_ask_hosts(struct loop *loop, const struct join_token *token, const char *text,
                   const json_t *request, json_t **answer_out, struct err *err);

/* restore.c: makes this host the first one of the cluster whose backup is @path. */
int restore_run(struct daemon *d, const char *path, bool drill, json_t **result_out,
                struct err *err);

#endif
