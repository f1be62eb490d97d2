/* An operator who skips a release in a running cluster must find out at the first host, and must be
 * able to go back there. Opening the stores may change their formats, so the question comes first.
 *
 * The records of the hosts cannot answer it, because after a stop of all hosts they are older than
 * the programs. So each host in hosts.json is asked, with a method that every release answers
 * without a quorum. Only an answer counts: a host that is silent may have been stopped for its own
 * upgrade. If it returns with its old program, the leader sees that in its reports (FLAW_TOO_OLD).
 *
 * Only the first start of a version asks, or such a host would keep healthy ones from restarting.
 * Every release rewrites hosts.json when it runs, so going back also removes `ran_as` there. */
#include "daemon/forming/older_hosts.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/log.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/base/version.h"

enum { ANSWER_MS = 3000 };

struct inquiry {
    struct loop *loop;
    struct task begin;
    struct peer_client *peers;
    const json_t *hosts;     /* of hosts.json */
    struct peer_call *calls; /* one for each of them */
    size_t unanswered;
    char name[64], version[48]; /* of a host that is too old; empty: none has answered */
};

static const json_t *find_host(const json_t *hosts, uint64_t id)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        if ((uint64_t)json_int(json_array_get(hosts, i), "id", 0) == id) {
            return json_array_get(hosts, i);
        }
    }
    return NULL;
}

static bool address_of(void *arg, uint64_t id, char *out, size_t size)
{
    const struct inquiry *q = arg;
    const char *address = json_str(find_host(q->hosts, id), "peer_address");
    return address != NULL && str_copy(out, size, address);
}

/* Releases up to 1.1.0 have it only in their own row. Its report is newer than its record. */
static const char *version_in(const json_t *answer, uint64_t id)
{
    const json_t *row = find_host(json_arr(answer, "hosts"), id);
    const char *in_row = json_str_or(json_obj(row, "report"), "version", json_str(row, "version"));
    return json_str_or(answer, "version", in_row);
}

static void closed(void *arg)
{
    const struct inquiry *q = arg;
    uv_loop_stop(q->loop);
}

static void answered(struct peer_call *call, int status, struct peer_bytes head,
                     struct peer_bytes body)
{
    struct inquiry *q = call->arg;
    (void)body;
    json_auto_t *answer = status == 0 ? json_parse(head.data, head.size) : NULL;
    const char *version = version_in(answer, call->host_id);
    if (version_is_too_old(version)) {
        const json_t *host = find_host(q->hosts, call->host_id);
        (void)str_copy(q->name, sizeof(q->name), json_str_or(host, "name", "?"));
        (void)str_copy(q->version, sizeof(q->version), version);
    }
    if (--q->unanswered == 0) {
        peer_client_close(q->peers, closed, q);
    }
}

static void ask_all(struct task *task)
{
    static const char request[] = "{\"method\":\"host.list\"}";
    struct inquiry *q = container_of(task, struct inquiry, begin);
    q->unanswered = json_array_size(q->hosts);
    for (size_t i = 0; i < json_array_size(q->hosts); i++) {
        q->calls[i] = (struct peer_call){
            .host_id = (uint64_t)json_int(json_array_get(q->hosts, i), "id", 0),
            .type = PEER_CONTROL,
            .head = {request, strlen(request)},
            .timeout_ms = ANSWER_MS,
            .cb = answered,
            .arg = q,
        };
        peer_call_start(peer_client_net(q->peers), &q->calls[i]);
    }
}

/* The control loop cannot run before the host is open, so the calls get a loop of their own. */
static int inquire(struct inquiry *q, struct tls *tls, const char *cluster_id)
{
    int rv = uv_loop_create("versions", &q->loop);
    if (rv != 0) {
        return rv;
    }
    rv = peer_client_new(q->loop, tls, cluster_id, address_of, q, &q->peers);
    if (rv == 0) {
        q->calls = tsr_need(calloc(json_array_size(q->hosts), sizeof(*q->calls)));
        q->begin.run = ask_all;
        loop_post(q->loop, &q->begin);
        uv_loop_run(q->loop);
        free(q->calls);
    }
    uv_loop_free(q->loop);
    return rv;
}

/* No older release tells its version before it has admitted a host. The record that stays there
 * would hold up the very upgrade that the refusal advises. */
static void explain_record(const struct host_files *files)
{
    log_error("daemon",
              "the cluster has recorded this new host, and lists it as down. That holds up an "
              "upgrade host by host, so before one, run `tessera host remove %s` on one of its "
              "hosts and `tessera host reset` here. Join again after the upgrade",
              files->me.name);
}

int older_hosts_check(struct daemon *d, struct err *err)
{
    const struct host_files *files = &d->host.files;
    json_auto_t *file = host_files_read_json(fs_real(), d->cfg.data_dir, "hosts.json");
    struct inquiry q = {.hosts = json_arr(file, "hosts")};
    if (json_array_size(q.hosts) == 0 || files->certificate_lost ||
        strcmp(json_str_or(file, "ran_as", ""), tsr_version) == 0) {
        return 0;
    }
    struct tls *tls = NULL;
    if (host_tls_peer_client(d, &tls, &(struct err){0}) != 0) {
        return 0; /* no host can be asked, and the start mends the certificate or names the cause */
    }
    int rv = inquire(&q, tls, files->me.cluster_id);
    tls_unref(tls);
    if (rv != 0) {
        return err_set(err, rv, "the other hosts cannot be asked for their versions");
    }
    if (q.version[0] == '\0') {
        return 0;
    }
    if (files->fresh && json_object_get(file, "contact_s") == NULL) { /* as a join writes it */
        explain_record(files);
    }
    return err_set(err, TSR_ENOTSUP,
                   "host %s runs version %s, which is too old to run beside %s. Upgrade all hosts "
                   "to %s first, or stop all hosts, install this version on each, and start them. "
                   "This host's data is unchanged",
                   q.name, q.version, tsr_version, VERSION_OLDEST_PEER);
}
