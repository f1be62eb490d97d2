/* Shares the buffers for uploads among projects. Thread: the writer's loop. */
#ifndef TESSERA_REPLICA_WRITER_SHARE_H
#define TESSERA_REPLICA_WRITER_SHARE_H

struct replica_writer;
struct shares;

/* The writer's buffers count as one unit each for @project, which is copied. Call it before the
 * first write. @shares NULL: there are no limits. TSR_ENOMEM. */
int replica_writer_share(struct replica_writer *w, struct shares *shares, const char *project);

#endif
