/* Requests over the local socket of a host that is in a cluster: who runs the host needs no token.
 * What such a host says about the cluster's authority is here too. */
#include "store.h"

#include <fcntl.h>
#include <unistd.h>

#include "tessera/base/str.h"
#include "tessera/cluster/authority.h"
#include "tessera/sys/cert.h"

static struct member owner;

static void options(struct api_options *o)
{
    o->own_authority = true;
}

static int open_local(void **state)
{
    site_options = options;
    int rv = store_open(state);
    on_loop(open_socket);
    make_member("owner", &owner);
    return rv;
}

static int ask(const char *method, const char *path, const char *token, const char *body)
{
    struct sent sent = {.token = token,
                        .type = "application/json",
                        .body = body,
                        .size = body != NULL ? strlen(body) : 0,
                        .local = true};
    return send_it(method, path, sent);
}

static bool reply_has(const char *text)
{
    check_ok(buf_append(&last.body, "", 1));
    return strstr(last.body.data, text) != NULL;
}

static void who_has_no_token_administers_the_cluster(void **state)
{
    (void)state;
    check_int(ask("POST", "/v2/images", NULL, "{\"visibility\":\"public\"}"), 201);
    check_int(ask("GET", "/v1/quotas", NULL, NULL), 200);
    check_int(ask("GET", "/identity/v3/users", NULL, NULL), 200);
    check_int(ask("GET", "/v1/jobs", NULL, NULL), 200);
    check_int(ask("GET", "/v1/events", NULL, NULL), 200);
    check_int(ask("GET", "/metrics", NULL, NULL), 200);
    check_int(ask("GET", "/v2/none", NULL, NULL), 404);
    check_int(ask("GET", "/v1/quotas", owner.token, NULL),
              403); /* with a token, its rights count */
    check_int(ask("GET", "/v1/quotas", "tsr1.x", NULL), 401);
}

/* Over the socket, the client has not named the host. */
static void links_lead_to_the_address_that_other_hosts_know(void **state)
{
    (void)state;
    check_int(ask("GET", "/v1/openrc", owner.token, NULL), 200);
    check(reply_has("\nexport OS_AUTH_URL='https://holder:9292/identity/v3'\n"));
    check_int(ask("GET", "/v1/openrc", NULL, NULL), 200);
    check(reply_has("\nexport OS_PROJECT_NAME='admin'\n"));
}

static void a_host_stays_in_its_cluster(void **state)
{
    (void)state;
    static const char *const paths[] = {"/v1/init", "/v1/join-cluster"};
    for (size_t i = 0; i < array_len(paths); i++) {
        check_int(ask("POST", paths[i], NULL, "{}"), 409);
        check(reply_says("This host is part of a cluster already, and waits for the others"));
    }
    check_int(ask("POST", "/v1/restore", NULL, "x"), 409);
    check(reply_says("This host is part of a cluster already. Single images come back with"));
    store_now("{'op':'cluster.init','cluster_id':'c','name':'n','chunk_bytes':4096}");
    check_int(ask("POST", "/v1/init", NULL, "{}"), 409);
    check(reply_says("This host is part of a cluster already: n, with 1 host. To form or join"));
    for (int hosts = 2; hosts > 0; hosts--) {
        char want[100];
        store_now(hosts == 2 ? "{'op':'host.add','name':'h2','zone':'','roles':['image'],'api_url':"
                               "'https://h2:9292','peer_address':'127.0.0.1:4','raft_address':"
                               "'127.0.0.1:5','version':'1'}"
                             : "{'op':'host.remove','id':2}");
        snprintf(want, sizeof(want), "This host is part of a cluster already: n, with %d host%s.",
                 hosts, hosts == 2 ? "s" : "");
        check_int(ask("POST", "/v1/init", NULL, "{}"), 409);
        check(reply_says(want));
    }
}

/* The client hears of it before the first byte. */
static void a_backup_that_cannot_be_written_is_refused(void **state)
{
    (void)state;
    const char *dir = s.image.convert_dir;
    (void)rmdir(dir);
    int fd = open(dir, O_CREAT | O_EXCL | O_WRONLY, 0600);
    check(fd >= 0);
    close(fd);
    check_int(ask("GET", "/v1/backup", NULL, NULL), 409); /* a file has its name */
    check_int(unlink(dir), 0);
    check_int(ask("GET", "/v1/backup", NULL, NULL), 200);
}

static void a_backup_may_have_the_secrets(void **state)
{
    (void)state;
    check_int(ask("GET", "/v1/backup?secrets=false", NULL, NULL), 200);
    size_t plain = last.body.size;
    check_int(ask("GET", "/v1/backup?secrets=true", NULL, NULL), 200);
    check(last.body.size > plain);
}

static void store_authority(const json_t *record)
{
    store_command(NULL, json_pack("{s:s,s:s,s:s,s:O}", "op", "dir.put", "kind", "secret", "id",
                                  "ca", "value", record));
}

/* Clients need the certificates of both while one follows the other. */
static void clients_get_the_authorities_to_trust(void **state)
{
    (void)state;
    static const uint8_t cluster_key[32] = {5};
    static const char path[] = "/ui/ca.pem", change[] = "authority is being replaced";
    char *cert = NULL, *key = NULL;
    json_t *record = NULL, *next = NULL;
    check_int(send_it("GET", path, (struct sent){.token = NULL}), 503);
    check(reply_says("This host does not know the cluster's authority yet."));
    check_ok(cert_authority_new("cluster", 7000, &cert, &key));
    check_ok(authority_record(cluster_key, cert, key, &record));
    store_authority(record);
    check_int(send_it("GET", path, (struct sent){.token = NULL}), 200);
    check_str(reply_header("Content-Disposition"), "attachment; filename=\"tessera-ca.pem\"");
    check_str(reply_header("Content-Type"), "application/x-pem-file");
    check_int(last.body.size, strlen(cert));
    check(reply_has(cert));
    check_int(send_it("GET", "/v1/openrc", (struct sent){.token = owner.token}), 200);
    check(!reply_has(change));
    check_ok(authority_begin(record, cluster_key, 1, &next));
    store_authority(next);
    check_int(send_it("GET", path, (struct sent){.token = NULL}), 200);
    check(last.body.size > strlen(cert));
    check_int(send_it("GET", "/v1/openrc", (struct sent){.token = owner.token}), 200);
    check(reply_has(change));
    json_decref(record);
    json_decref(next);
    free(cert);
    free(key);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(who_has_no_token_administers_the_cluster),
        cmocka_unit_test(links_lead_to_the_address_that_other_hosts_know),
        cmocka_unit_test(a_host_stays_in_its_cluster),
        cmocka_unit_test(a_backup_that_cannot_be_written_is_refused),
        cmocka_unit_test(a_backup_may_have_the_secrets),
        cmocka_unit_test(clients_get_the_authorities_to_trust),
    };
    return cmocka_run_group_tests(tests, open_local, store_close);
}
