/* A download that has broken off cannot always continue: its server has no ranges, the signed URL
 * behind a redirect has expired, or another node of a CDN names the file differently. The import
 * then begins again from the user's URL.
 *
 * A new job does that, under a new session. So nothing of the earlier bytes can reach the image,
 * the hosts drop them, and their quota is free before the first new byte arrives. */
#include <string.h>

#include "image/import/job.h"
#include "tessera/base/hosts.h"
#include "tessera/meta.h"

enum { RESTARTS_MAX = 3 };

/* Hosts of 2.1.0 do not know the command import.restart. */
static bool hosts_know_command(const struct image_ctx *ctx)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *hosts = NULL;
    bool know = meta_view_open(ctx->meta, &view) == 0 && meta_host_list(view, &hosts) == 0;
    for (size_t i = 0; know && i < json_array_size(hosts); i++) {
        const json_t *host = json_array_get(hosts, i);
        know = hosts_left(host) || strverscmp(json_str_or(host, "version", ""), "2.2.0") >= 0;
    }
    return know;
}

static uint64_t lost_ms(const struct import_job *job)
{
    return job->lost_ms + loop_now_ms(job->ctx->loop) - job->download.began_ms;
}

bool import_restart_possible(const struct import_job *job)
{
    return job->kind == IMPORT_WEB && job->restarts < RESTARTS_MAX &&
           lost_ms(job) < job->rules->total_ms && hosts_know_command(job->ctx);
}

/* A checksum that a list has given stays, so the list is not read again. */
static void hand_over_request(struct import_job *from, struct import_job *to)
{
    to->kind = from->kind;
    to->rules = from->rules;
    to->url = from->url;
    from->url = NULL;
    if (from->digests.count == 0) {
        to->checksum_url = from->checksum_url;
        from->checksum_url = NULL;
    }
    to->digests = from->digests;
    to->by_admin = from->by_admin;
    to->taken_over = from->taken_over;
    to->detect_format = from->detect_format;
    to->refuse_packed = from->refuse_packed;
    to->unpack.required = from->unpack.required;
    to->unpack.forbidden = from->unpack.forbidden;
    to->unpack.follows = from->unpack.follows;
    memcpy(to->unpack.disk, from->unpack.disk, sizeof(to->unpack.disk));
    memcpy(to->other_file, from->other_file, sizeof(to->other_file));
    memcpy(to->task, from->task, sizeof(to->task));
    memcpy(to->request, from->request, sizeof(to->request));
    memcpy(to->project, from->project, sizeof(to->project));
}

/* A caller that waits for the end of the import has the rest of its time. */
static void hand_over_caller(struct import_job *from, struct import_job *to)
{
    to->cb = from->cb;
    to->cb_arg = from->cb_arg;
    from->cb = NULL;
    uint64_t waited_ms = to->lost_ms - from->lost_ms;
    to->wait_ms = from->wait_ms > waited_ms ? from->wait_ms - waited_ms : 0;
}

int import_restart(struct import_job *job, struct err *err)
{
    (void)err;
    struct import_job *next = import_job_new(job->ctx, job->id);
    if (next == NULL) {
        return TSR_ENOMEM;
    }
    next->start = json_pack("{s:s, s:s, s:s, s:s}", "op", "import.restart", "id", job->id,
                            "session", job->session_hex, "next", next->session_hex);
    if (next->start == NULL) {
        import_job_end(next);
        return TSR_ENOMEM;
    }
    next->restarts = job->restarts + 1;
    next->lost_ms = lost_ms(job);
    hand_over_request(job, next);
    hand_over_caller(job, next);
    import_job_end(job);
    import_job_run(next, import_job_start);
    return 0;
}
