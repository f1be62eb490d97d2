/* Carries the calls of a stream (sender.h) to the hosts. All go to the user's address for as long
 * as that answers, because a firewall may hide the others. After that they go to the host that has
 * answered last. Calls block. Thread: any, and one at a time on each line. */
#ifndef CLIENT_TRANSFER_STREAM_HOSTS_H
#define CLIENT_TRANSFER_STREAM_HOSTS_H

#include "client/transfer/stall.h"
#include "client/transfer/stream.h"
#include "tessera/sender.h"

struct stream_hosts;
/* Borrows @s. @loop does not run yet, and makes the grant. */
struct stream_hosts *stream_hosts_new(const struct stream *s, struct loop *loop);
void stream_hosts_free(struct stream_hosts *h);

/* These return the HTTP status, or a negative code. *@answer_out is a new reference, or NULL. */

/* Begins the stream. It waits only for an election. */
int stream_hosts_begin(struct stream_hosts *h, json_t **answer_out);
/* Repeats @call until a host answers it, or until stream_hosts_stop. A renewal is tried only once
 * at each host. */
int stream_hosts_call(struct stream_hosts *h, const struct sender_call *call, json_t **answer_out);
/* The same for the announcement of the piece in @call. 200: it is admitted. */
int stream_hosts_announce(struct stream_hosts *h, const struct sender_call *call,
                          json_t **answer_out);

/* Ends all calls within a second. */
void stream_hosts_stop(struct stream_hosts *h);
/* Cancels the stream, if a host answers at once. No other call may run. */
void stream_hosts_cancel(struct stream_hosts *h);

/* The URL of the host that has answered last. */
const char *stream_hosts_current(struct stream_hosts *h);
/* What the pieces have shown of the network. */
struct link_meter stream_hosts_link(struct stream_hosts *h);
/* Whether a call gets through to no host. If so, it gives @stall the reason. Thread: the stall's.
 */
bool stream_hosts_fail(struct stream_hosts *h, struct stall *stall);

#endif
