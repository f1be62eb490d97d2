/* Counters and gauges, process-wide, for `GET /metrics` (Prometheus text format 0.0.4).
 * To add one: a row here, metric_add where it happens. Thread: any; relaxed atomics. */
#ifndef TESSERA_BASE_METRIC_H
#define TESSERA_BASE_METRIC_H

#include <stdint.h>

struct buf;

/* X(name, kind, help): shown as tessera_<name>. A counter of MILLISECONDS is shown in seconds. */
#define TSR_METRICS(X)                                                                            \
    X(requests_total, COUNTER, "HTTP requests answered")                                          \
    X(requests_failed_total, COUNTER, "HTTP requests answered with a 5xx status")                 \
    X(requests_active, GAUGE, "HTTP requests being handled")                                      \
    X(connections, GAUGE, "Open client connections")                                              \
    X(client_bytes_in_total, COUNTER, "Bytes received from clients")                              \
    X(client_bytes_out_total, COUNTER, "Bytes sent to clients")                                   \
    X(peer_bytes_in_total, COUNTER, "Bytes received from other hosts")                            \
    X(peer_bytes_out_total, COUNTER, "Bytes sent to other hosts")                                 \
    X(peer_calls_total, COUNTER, "Calls made to other hosts")                                     \
    X(peer_calls_failed_total, COUNTER, "Calls to other hosts that failed")                       \
    X(peer_bad_frames_total, COUNTER, "Host connections dropped for bad frames")                  \
    X(peer_bad_names_total, COUNTER, "Host connections dropped for their name")                   \
    X(peer_stalled_total, COUNTER, "Host connections dropped because they stalled")               \
    X(raft_dropped_total, COUNTER, "Consensus messages dropped before sending")                   \
    X(uploads_total, COUNTER, "Image uploads completed")                                          \
    X(uploads_failed_total, COUNTER, "Image uploads that failed")                                 \
    X(uploads_active, GAUGE, "Image uploads under way")                                           \
    X(downloads_total, COUNTER, "Image downloads completed")                                      \
    X(downloads_failed_total, COUNTER, "Image downloads cut short")                               \
    X(downloads_active, GAUGE, "Image downloads under way")                                       \
    X(download_wait_seconds_total, MILLISECONDS, "Time that downloads waited for a chunk")        \
    X(chunks_written_total, COUNTER, "Chunks stored on this host")                                \
    X(chunks_read_total, COUNTER, "Chunks read from this host's disks")                           \
    X(chunks_bad_total, COUNTER, "Chunks found damaged and quarantined")                          \
    X(keystone_lookups_total, COUNTER, "Tokens that an external Keystone was asked about")        \
    X(keystone_failed_total, COUNTER, "Requests to an external Keystone without a usable answer") \
    X(leader_changes_total, COUNTER, "Changes of the leader seen by this host")                   \
    X(is_leader, GAUGE, "1 while this host leads")                                                \
    X(applied_index, GAUGE, "Index of the last log entry applied")                                \
    X(stale_reads_total, COUNTER, "Reads answered from local state without a quorum")             \
    X(caches, GAUGE, "Caches that have joined the cluster")                                       \
    X(sources_total, COUNTER, "Requests of caches for the sources of chunks")                     \
    X(caches_sent_bytes_total, COUNTER, "Bytes of image data sent to caches")                     \
    X(cache_bytes, GAUGE, "Bytes of image data in this cache")                                    \
    X(cache_limit_bytes, GAUGE, "Bytes of image data that this cache may keep")                   \
    X(cache_wait_seconds_total, MILLISECONDS, "Time that requests waited for a host or a chunk")  \
    X(cache_busy_total, COUNTER, "Requests of other caches that were answered with busy")         \
    X(cache_source_failed_total, COUNTER, "Chunks that a source failed to deliver")               \
    X(cache_offline_total, COUNTER, "Requests served while no image host answered")               \
    X(cache_cut_total, COUNTER, "Replies that this cache had to cut")

/* X(name, label, value, help): a counter METRIC_<name>_<value>, which is shown as
 * tessera_<name>_total{<label>="<value>"}. The first row of a name has the help. */
#define TSR_LABELED_METRICS(X)                                                             \
    X(uploads_uncompared, cause, stalled, "Snapshots that went on without being compared") \
    X(uploads_uncompared, cause, no_file, NULL)                                            \
    X(uploads_uncompared, cause, base_lost, NULL)                                          \
    X(uploads_uncompared, cause, base_too_large, NULL)                                     \
    X(grants, result, granted, "Requests of caches for a grant")                           \
    X(grants, result, refused, NULL)                                                       \
    X(grants, result, failed, NULL)                                                        \
    X(cache_read_bytes, from, disk, "Bytes of image data that this cache read")            \
    X(cache_read_bytes, from, cache, NULL)                                                 \
    X(cache_read_bytes, from, host, NULL)                                                  \
    X(cache_evicted_bytes, why, limit, "Bytes of image data that this cache dropped")      \
    X(cache_evicted_bytes, why, free, NULL)                                                \
    X(cache_evicted_bytes, why, gone, NULL)

enum metric {
#define X(name, kind, help) METRIC_##name,
    TSR_METRICS(X)
#undef X
#define X(name, label, value, help) METRIC_##name##_##value,
        TSR_LABELED_METRICS(X)
#undef X
            METRIC_COUNT
};

void metric_add(enum metric metric, int64_t n); /* a gauge may go down */
void metric_set(enum metric metric, int64_t value);
int64_t metric_get(enum metric metric);

/* Append all of them as text. Returns 0 or TSR_ENOMEM. */
int metric_render(struct buf *out);

#endif
