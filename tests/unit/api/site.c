#include "site.h"

struct site s;
struct cluster *site_cluster;
struct keystone *site_keystone;
void (*site_more)(void);
void (*site_less)(void (*then)(void));
void (*site_options)(struct api_options *options);

/* --- the host ------------------------------------------------------------------------------- */

static void net_send(struct consensus_net *net, uint64_t to, const char *address, const void *data,
                     size_t size)
{
    (void)net, (void)to, (void)address, (void)data, (void)size;
}

static size_t net_queued(struct consensus_net *net, uint64_t to)
{
    (void)net, (void)to;
    return 0;
}

static const struct consensus_net_ops net_ops = {net_send, net_queued};

static void on_leader(void *arg, uint64_t term)
{
    (void)term;
    *(bool *)arg = true;
}

static void on_lost(void *arg)
{
    (void)arg;
}

static void on_fatal(void *arg, int code, const char *reason)
{
    (void)arg;
    fail_msg("consensus: %s: %s", err_name(code), reason);
}

static void open_consensus(void)
{
    struct err err = {0};
    const char *dir = test_path(test_dir(), "raft");
    s.net.ops = &net_ops;
    struct consensus_options options = {
        .loop = s.loop,
        .log_pool = s.log,
        .apply_pool = s.apply,
        .disk_pool = s.disk,
        .fs = fs_real(),
        .dir = dir,
        .fsm = meta_fsm(s.meta),
        .net = &s.net,
        .events = {.on_leader = on_leader, .on_lost = on_lost, .on_fatal = on_fatal},
        .arg = &s.done,
        .self = 1 << 16,
        .address = "127.0.0.1:1",
        .election_ms = 100,
        .heartbeat_ms = 10,
        .snapshot_entries = 50000,
        .snapshot_bytes = 64 << 20,
        .snapshot_trailing = 5000,
        .segment_bytes = 1 << 20,
        .window_bytes = 4 << 20,
    };
    check_ok(consensus_bootstrap(fs_real(), dir, options.self, options.address));
    check_ok(consensus_open(&options, &s.consensus, &err));
    check_ok(consensus_start(s.consensus));
    meta_attach(s.meta, s.consensus, s.loop);
    test_run_until(s.loop, &s.done, DEADLINE);
}

static void init_done(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    (void)req, (void)result;
    if (status != 0) {
        print_message("init: %s\n", err->msg);
    }
    check_ok(status);
    s.done = true;
}

static void submit_now(json_t *command)
{
    s.done = false;
    s.init = (struct meta_submit){.loop = s.loop, .command = command, .cb = init_done};
    meta_submit(s.meta, &s.init);
    test_run_until(s.loop, &s.done, DEADLINE);
}

static void first_commands(const uint8_t cluster_key[32])
{
    json_t *commands = NULL;
    check_ok(identity_init_commands(cluster_key, PASSWORD, s.loop, &commands));
    submit_now(json_pack("{s:s,s:o}", "op", "batch", "commands", commands));
    submit_now(json_pack("{s:s,s:s,s:s,s:[s],s:s,s:s,s:s,s:s}", "op", "host.add", "name", "holder",
                         "zone", "", "roles", "image", "api_url", "https://holder:9292",
                         "peer_address", "127.0.0.1:2", "raft_address", "127.0.0.1:3", "version",
                         "1"));
    submit_now(json_pack("{s:s,s:i,s:i,s:s,s:s}", "op", "endpoint.grant", "host", 1, "epoch", 1,
                         "address", "", "reason", "test"));
}

static void open_server(void)
{
    unsigned port = 0;
    struct err err = {0};
    s.limits = (struct image_limits){.image_size_cap = 1000,
                                     .property_quota = 128,
                                     .tag_quota = 128,
                                     .member_quota = 128,
                                     .location_quota = 10,
                                     .shown = {.store_id = "tessera"}};
    s.load = cluster_load_new();
    s.image = (struct image_ctx){.loop = s.loop,
                                 .meta = s.meta,
                                 .replica = &s.replica,
                                 .load = s.load,
                                 .limits = &s.limits,
                                 .self = 1};
    struct api_options options = {.loop = s.loop,
                                  .meta = s.meta,
                                  .identity = s.identity,
                                  .cluster = site_cluster,
                                  .keystone = site_keystone,
                                  .keystone_uri = "https://keystone:5000",
                                  .image = &s.image,
                                  .public_endpoint = "",
                                  .internal_endpoint = "http://inside:9292/",
                                  .region = "RegionOne",
                                  .store_id = "tessera",
                                  .host_name = "host1",
                                  .self = 1,
                                  .ui = true,
                                  .json_body_max = 1 << 20,
                                  .limit_default = 25,
                                  .limit_max = 1000};
    struct http_options http = {0};
    if (site_options != NULL) {
        site_options(&options);
    }
    check_ok(api_new(&options, &s.api));
    check_ok(http_server_new(s.loop, &http, api_handle, s.api, &s.server));
    check_ok(http_server_listen(s.server, "127.0.0.1:0", NULL, &port, &err));
    snprintf(s.url, sizeof(s.url), "http://127.0.0.1:%u", port);
}

int site_open(void **state)
{
    (void)state;
    uint8_t cluster_key[32] = {5};
    struct err err = {0};
    check_ok(uv_loop_create("site", &s.loop));
    check_ok(thread_pool_new("log", 1, &s.log));
    check_ok(thread_pool_new("apply", 1, &s.apply));
    check_ok(thread_pool_new("disk", 1, &s.disk));
    check_ok(thread_pool_new("auth", 1, &s.auth));
    check_ok(kv_mem_open(meta_database_count, &s.kv));
    check_ok(meta_open(s.kv, &s.meta, &err));
    open_consensus();
    first_commands(cluster_key);
    struct identity_options identity = {.meta = s.meta,
                                        .auth_pool = s.auth,
                                        .cluster_key = cluster_key,
                                        .token_life_us = 3600 * INT64_C(1000000),
                                        .expired_window_us = 3600 * INT64_C(1000000)};
    check_ok(identity_new(&identity, &s.identity));
    open_server();
    if (site_more != NULL) {
        site_more();
    }
    check_ok(uv_loop_start_thread(s.loop));
    return 0;
}

static void consensus_closed(void *arg)
{
    (void)arg;
    uv_loop_stop(s.loop);
}

static void services_closed(void)
{
    meta_detach(s.meta);
    consensus_close(s.consensus, consensus_closed, NULL);
}

static void server_closed(void *arg)
{
    (void)arg;
    if (site_less != NULL) {
        site_less(services_closed);
    } else {
        services_closed();
    }
}

static void stop_now(struct task *task)
{
    (void)task;
    http_server_close(s.server, 0, server_closed, NULL);
}

int site_close(void **state)
{
    (void)state;
    s.stop.run = stop_now;
    loop_post(s.loop, &s.stop);
    uv_loop_join(s.loop);
    thread_pool_free(s.auth);
    thread_pool_free(s.log);
    thread_pool_free(s.apply);
    thread_pool_free(s.disk);
    identity_free(s.identity);
    api_free(s.api);
    meta_close(s.meta);
    cluster_load_free(s.load);
    uv_loop_free(s.loop);
    return 0;
}

/* --- the client ----------------------------------------------------------------------------- */

const char *idempotency;
const char *media_type = "application/json";

struct answer *call_subject(const char *method, const char *path, const char *token,
                            const char *subject, const char *text)
{
    static struct answer a;
    static char url[1024], token_header[600], subject_header[600], body[4096];
    const char *headers[3];
    struct http_client_reply reply;
    struct err err = {0};
    size_t count = 0;
    json_decref(a.body);
    memset(&a, 0, sizeof(a));
    snprintf(url, sizeof(url), "%s%s%s", s.url, strncmp(path, "/v3", 3) == 0 ? "/identity" : "",
             path);
    if (token != NULL) {
        snprintf(token_header, sizeof(token_header), "X-Auth-Token: %s", token);
        headers[count++] = token_header;
    }
    if (subject != NULL) {
        snprintf(subject_header, sizeof(subject_header), "X-Subject-Token: %s", subject);
        headers[count++] = subject_header;
    }
    if (idempotency != NULL) {
        headers[count++] = idempotency;
    }
    snprintf(body, sizeof(body), "%s", text != NULL ? text : "");
    for (char *p = body; *p != '\0'; p++) {
        *p = *p == '\'' ? '"' : *p;
    }
    struct http_client_request request = {.method = method,
                                          .url = url,
                                          .headers = headers,
                                          .header_count = count,
                                          .content_type = media_type,
                                          .body = text != NULL ? body : NULL,
                                          .body_size = strlen(body),
                                          .timeout_ms = DEADLINE};
    check_ok(http_client_call(&request, &reply, &err));
    a.status = reply.status;
    a.body = json_parse(reply.body.data, reply.body.size);
    (void)http_client_header(&reply, "X-Subject-Token", a.subject, sizeof(a.subject));
    (void)http_client_header(&reply, "Location", a.location, sizeof(a.location));
    (void)http_client_header(&reply, "WWW-Authenticate", a.challenge, sizeof(a.challenge));
    (void)http_client_header(&reply, "Vary", a.vary, sizeof(a.vary));
    http_client_reply_free(&reply);
    return &a;
}

struct answer *call(const char *method, const char *path, const char *token, const char *text)
{
    return call_subject(method, path, token, NULL, text);
}

struct answer *get(const char *token, int want, const char *path, ...)
{
    char full[1024];
    va_list args;
    va_start(args, path);
    vsnprintf(full, sizeof(full), path, args);
    va_end(args);
    struct answer *a = call("GET", full, token, NULL);
    if (a->status != want) {
        print_message("GET %s\n", full);
    }
    check_int(a->status, want);
    return a;
}

const char *message(const struct answer *a)
{
    return json_str_or(json_obj(a->body, "error"), "message", "");
}

struct answer *login(const char *user, const char *password, const char *project)
{
    char text[1024], scope[700] = "";
    if (project != NULL) {
        snprintf(scope, sizeof(scope),
                 ",'scope':{'project':{'name':'%s','domain':{'name':'Default'}}}", project);
    }
    snprintf(text, sizeof(text),
             "{'auth':{'identity':{'methods':['password'],'password':{'user':{'name':'%s',"
             "'password':'%s','domain':{'id':'default'}}}}%s}}",
             user, password, scope);
    return call("POST", "/v3/auth/tokens", NULL, text);
}

const char *admin(void)
{
    if (s.admin_token[0] == '\0') {
        struct answer *a = login("admin", PASSWORD, "admin");
        check_int(a->status, 201);
        snprintf(s.admin_token, sizeof(s.admin_token), "%s", a->subject);
    }
    return s.admin_token;
}

void create(const char *kind, const char *text, char id[33])
{
    char path[64];
    snprintf(path, sizeof(path), "/v3/%ss", kind);
    struct answer *a = call("POST", path, admin(), text);
    if (a->status != 201) {
        print_message("%s\n", message(a));
    }
    check_int(a->status, 201);
    snprintf(id, 33, "%s", json_str_or(json_obj(a->body, kind), "id", ""));
    check_int(strlen(id), 32);
}

const char *role_id(const char *name)
{
    for (size_t i = 0; i < IDENTITY_ROLES; i++) {
        if (strcmp(identity_role_table[i].name, name) == 0) {
            return identity_role_table[i].id;
        }
    }
    return "";
}

int grant(const char *method, const char *project, const char *user, const char *role)
{
    char path[256];
    snprintf(path, sizeof(path), "/v3/projects/%s/users/%s/roles/%s", project, user, role_id(role));
    return call(method, path, admin(), NULL)->status;
}

void make_member(const char *name, struct member *m)
{
    char text[512];
    snprintf(text, sizeof(text),
             "{'project':{'name':'%s-project','domain_id':'default','enabled':true,'options':{},"
             "'tags':[]}}",
             name);
    create("project", text, m->project);
    snprintf(
        text, sizeof(text),
        "{'user':{'name':'%s','domain_id':'default','password':'pw','enabled':true,'options':{}}}",
        name);
    create("user", text, m->user);
    check_int(grant("PUT", m->project, m->user, "member"), 204);
    snprintf(text, sizeof(text), "%s-project", name);
    struct answer *a = login(name, "pw", text);
    check_int(a->status, 201);
    snprintf(m->token, sizeof(m->token), "%s", a->subject);
}

void make_user(const char *name, const char *domain, char id[33])
{
    char text[600];
    snprintf(text, sizeof(text), "{'user':{'name':'%s','domain_id':'%s','password':'pw'}}", name,
             domain);
    create("user", text, id);
}

void give(const char *where, const char *user, const char *role)
{
    char path[256];
    snprintf(path, sizeof(path), "/v3/%s/users/%s/roles/%s", where, user, role_id(role));
    check_int(call("PUT", path, admin(), NULL)->status, 204);
}

void token_for(const char *user, const char *scope, char token[512])
{
    char text[600];
    snprintf(text, sizeof(text),
             "{'auth':{'identity':{'methods':['password'],'password':{'user':{'id':'%s',"
             "'password':'pw'}}},'scope':{%s}}}",
             user, scope);
    struct answer *a = call("POST", "/v3/auth/tokens", NULL, text);
    check_int(a->status, 201);
    snprintf(token, 512, "%s", a->subject);
}

void make_in_domain(const char *name, const char *domain, const char *role, char token[512])
{
    char user[33], where[100], scope[100];
    make_user(name, domain, user);
    snprintf(where, sizeof(where), "domains/%s", domain);
    give(where, user, role);
    snprintf(scope, sizeof(scope), "'domain':{'id':'%s'}", domain);
    token_for(user, scope, token);
}

void make_boss(const char *name, const char *domain, char token[512])
{
    make_in_domain(name, domain, "admin", token);
}

/* --- beside the face ------------------------------------------------------------------------ */

void stored(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    (void)result, (void)err;
    check_ok(status);
    check_int(sem_post(req->arg), 0);
}

struct command {
    struct task task;
    struct meta_submit req;
};

static void submit_it(struct task *task)
{
    meta_submit(s.meta, &container_of(task, struct command, task)->req);
}

void store_command(const uint8_t *id, json_t *command)
{
    sem_t done;
    struct command c = {.task.run = submit_it,
                        .req = {.loop = s.loop, .command = command, .cb = stored, .arg = &done}};
    check_int(sem_init(&done, 0, 0), 0);
    if (id != NULL) {
        memcpy(c.req.id, id, COMMAND_ID_SIZE);
    }
    loop_post(s.loop, &c.task); /* the loop's random numbers are its own thread's */
    while (sem_wait(&done) != 0) {
    }
    (void)sem_destroy(&done);
}

void store_as(const uint8_t *id, const char *text)
{
    char json[1024];
    snprintf(json, sizeof(json), "%s", text);
    for (char *p = json; *p != '\0'; p++) {
        *p = *p == '\'' ? '"' : *p;
    }
    store_command(id, json_parse(json, strlen(json)));
}

void store_now(const char *text)
{
    store_as(NULL, text);
}

struct on_loop {
    struct task task;
    void (*run)(void);
    sem_t done;
};

static void on_loop_run(struct task *task)
{
    struct on_loop *o = container_of(task, struct on_loop, task);
    o->run();
    check_int(sem_post(&o->done), 0);
}

void on_loop(void (*run)(void))
{
    struct on_loop o = {.task.run = on_loop_run, .run = run};
    check_int(sem_init(&o.done, 0, 0), 0);
    loop_post(s.loop, &o.task);
    while (sem_wait(&o.done) != 0) {
    }
    (void)sem_destroy(&o.done);
}

void end_token(const char *token, int64_t ago_s, char ended[512])
{
    struct caller caller;
    struct meta_view *view;
    int64_t now_us = loop_wall_us(s.loop);
    check_ok(meta_view_open(s.meta, &view));
    check_ok(identity_check(s.identity, view, token, now_us, &caller));
    caller.expires_us = now_us - ago_s * 1000000;
    check_ok(identity_issue(s.identity, view, &caller, ended, 512));
    meta_view_close(view);
}

static void *writer_run(void *arg)
{
    struct writer *w = arg;
    const char *headers[] = {w->token};
    while (!atomic_load(&w->stop)) {
        struct http_client_reply reply;
        struct err err = {0};
        struct http_client_request request = {.method = w->method,
                                              .url = w->url,
                                              .headers = headers,
                                              .header_count = 1,
                                              .content_type = "application/json",
                                              .body = w->body,
                                              .body_size = strlen(w->body),
                                              .timeout_ms = DEADLINE};
        if (http_client_call(&request, &reply, &err) == 0) {
            http_client_reply_free(&reply);
        }
    }
    return NULL;
}

void writer_start(struct writer *w)
{
    snprintf(w->token, sizeof(w->token), "X-Auth-Token: %s", admin());
    check_int(pthread_create(&w->thread, NULL, writer_run, w), 0);
}

void writer_stop(struct writer *w)
{
    atomic_store(&w->stop, true);
    pthread_join(w->thread, NULL);
}
