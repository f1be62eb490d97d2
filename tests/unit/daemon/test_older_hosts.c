/* The question that a host asks at its first start, to a real server on loopback. */
#include "../peer/fixture.h"

#include "daemon/forming/older_hosts.h"
#include "tessera/base/str.h"
#include "tessera/base/version.h"

#define OLD_RECORD "{\"id\":2,\"version\":\"1.1.0\""
#define OLD_HOST "{\"hosts\":[" OLD_RECORD ",\"report\":{\"version\":\"1.1.0\"}}]}"

static struct {
    struct loop *loop;
    struct peer_service service;
    struct peer_server *server;
    struct task stop;
    const char *answer;
    int code;
    atomic_uint asked;
} other;
static struct daemon d;
static struct err err;

static void answer_call(void *arg, struct peer_request *req)
{
    (void)arg;
    other.asked++;
    req->reply(req, other.code, text(other.answer), nothing());
}

static void stopped(void *arg)
{
    uv_loop_stop(arg);
}

static void stop_other(struct task *task)
{
    (void)task;
    peer_server_close(other.server, stopped, other.loop);
}

static int make_own_files(void **state)
{
    (void)state;
    char name[128], *request = NULL;
    struct host_files *files = &d.host.files;
    (void)str_copy(files->me.cluster_id, sizeof(files->me.cluster_id), CLUSTER);
    peer_cert_name(1, CLUSTER, name);
    files->ca_pem = authority_get()->cert;
    check_ok(cert_key_new(&files->key_pem));
    check_ok(cert_request_new(files->key_pem, name, &request));
    check_ok(cert_sign(request, name, (const char *[]){"IP:127.0.0.1"}, 1, 2, files->ca_pem,
                       authority_get()->key, &files->cert_pem, &err));
    free(request);
    return 0;
}

/* Host 2 gives @answer with @code, or has stopped if that is NULL. Host 3 has no address. @ran_as
 * may be NULL. */
static int starts_beside(const char *answer, int code, const char *ran_as)
{
    char address[32];
    struct tls *tls = tls_of(TLS_SERVER, 2, CALL_ALPN);
    other.answer = answer;
    other.code = code;
    other.asked = 0;
    other.stop.run = stop_other;
    other.service.handlers[PEER_CONTROL].fn = answer_call;
    check_ok(uv_loop_create("other", &other.loop));
    check_ok(peer_server_new(other.loop, tls, CLUSTER, "127.0.0.1:0", &other.service, 1 << 20,
                             &other.server, &err));
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", peer_server_port(other.server));
    json_auto_t *file = json_pack("{s:s*,s:[{s:i},{s:i,s:s,s:s}]}", "ran_as", ran_as, "hosts", "id",
                                  3, "id", 2, "name", "two", "peer_address", address);
    static char folder[PATH_BYTES];
    (void)str_copy(folder, sizeof(folder), test_dir());
    d.cfg.data_dir = folder;
    check_ok(host_files_write_json(fs_real(), d.cfg.data_dir, "hosts.json", file));
    check_ok(uv_loop_start_thread(other.loop));
    int rv = answer != NULL ? older_hosts_check(&d, &err) : 0;
    loop_post(other.loop, &other.stop);
    uv_loop_join(other.loop);
    uv_loop_free(other.loop);
    tls_unref(tls);
    return answer != NULL ? rv : older_hosts_check(&d, &err);
}

static void a_running_older_host_prevents_the_first_start(void **state)
{
    (void)state;
    check_code(starts_beside(OLD_HOST, 0, NULL), TSR_ENOTSUP);
    check(str_starts(err.msg, "host two runs version 1.1.0, which is too old"));
    check(strstr(err.msg, "Upgrade all hosts to 2.1.0 first, or stop all hosts") != NULL);
    check(strstr(err.msg, "data is unchanged") != NULL); /* the message is not cut */
    check_code(starts_beside("{\"hosts\":[" OLD_RECORD "}]}", 0, NULL), TSR_ENOTSUP);
    check_code(starts_beside(OLD_HOST, 0, "1.9.0"), TSR_ENOTSUP);
}

static void old_records_of_upgraded_hosts_prevent_nothing(void **state)
{
    (void)state;
    static const char *const answers[] = {
        "{\"hosts\":[" OLD_RECORD ",\"report\":{\"version\":\"2.1.0\"}}]}",
        "{\"hosts\":[" OLD_RECORD "}],\"version\":\"2.1.0\"}",
        "{\"hosts\":[{\"id\":1,\"version\":\"1.1.0\"},{\"id\":2,\"version\":\"2.1.0\"}]}",
    };
    for (size_t i = 0; i < array_len(answers); i++) {
        check_ok(starts_beside(answers[i], 0, NULL));
        check_int(other.asked, 1);
    }
}

static void only_an_answer_counts(void **state)
{
    (void)state;
    check_ok(starts_beside(NULL, 0, NULL));
    check_ok(starts_beside(OLD_HOST, TSR_EIO, NULL));
    check_ok(starts_beside("{\"hosts\":[]}", 0, NULL)); /* its store is empty */
    check_ok(starts_beside("no JSON", 0, NULL));
}

static void a_host_that_has_run_as_this_version_asks_nobody(void **state)
{
    (void)state;
    check_ok(starts_beside(OLD_HOST, 0, tsr_version));
    check_int(other.asked, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_running_older_host_prevents_the_first_start),
        cmocka_unit_test(old_records_of_upgraded_hosts_prevent_nothing),
        cmocka_unit_test(only_an_answer_counts),
        cmocka_unit_test(a_host_that_has_run_as_this_version_asks_nobody),
    };
    return cmocka_run_group_tests(tests, make_own_files, NULL);
}
