/* Certificates of hosts and their authority, as operators see and change them. Private to
 * cluster/. */
#ifndef CLUSTER_CERTIFICATES_CERTIFICATES_H
#define CLUSTER_CERTIFICATES_CERTIFICATES_H

#include "cluster/internal.h"

/* certificates.c */
void certificates_op_list(struct cluster_op *op);
void certificates_op_renew(struct cluster_op *op); /* args: host, by name */
/* Leader: the calling host says which certificates it uses, and whom it trusts. */
void certificates_op_report(struct cluster_op *op);
/* Whether that host says what it uses, which hosts of the first release do not. */
bool certificates_known(struct cluster *c, const struct host *host);
/* What is being changed about the authority, for operators: {step, since, waits_for, away}, or
 * null. A new reference. */
json_t *certificates_change(struct cluster *c, const struct hosts *hosts);

/* rotation.c */
struct rotation *rotation_new(void);     /* release it with free() */
void rotation_op(struct cluster_op *op); /* leader; args: step, which is begin, finish or cancel */
void rotation_duty(struct cluster *c);   /* leader */

#endif
