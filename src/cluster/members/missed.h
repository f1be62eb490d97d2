/* The committed commands that this host has not applied, as far as they may revoke access. The
 * leader tells them in its answers to reports. Thread: control. */
#ifndef CLUSTER_MEMBERS_MISSED_H
#define CLUSTER_MEMBERS_MISSED_H

#include "tessera/base/json.h"

struct cluster;

struct missed *missed_new(void); /* release it with free() */

/* The exchange: a host adds its question to @report, and the leader its answer to @table. */
void missed_ask(struct cluster *c, json_t *report);
void missed_answer(struct cluster *c, const json_t *report, json_t *table);
void missed_answered(struct cluster *c, const json_t *table);

/* Forgets what is applied by now. @unanswered: a read barrier has failed, so the rest begins to
 * deny. True: missed_deny would add other commands than before. */
bool missed_update(struct cluster *c, bool unanswered);
bool missed_denies(struct cluster *c); /* whether missed_deny adds any commands */
void missed_deny(struct cluster *c, json_t *pending);
/* Whether a leader has changes that this host has neither applied nor been told. */
bool missed_unknown(struct cluster *c);
/* An index that a working leader has committed, and that this host may not have applied. 0: no
 * leader is known to work. */
uint64_t missed_lacked(struct cluster *c);
void missed_close(struct cluster *c);

#endif
