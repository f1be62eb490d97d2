/* The image service in Keystone's catalog: registered once, and its admin endpoint kept current by
 * the host that leads. */
#include "played_keystone.h"

#include "../meta/fixture.h"
#include "tessera/base/scoped.h"
#include <sys/stat.h>

enum { TIMEOUT_MS = 5000 };

static struct sim *sim;
static struct loop *loop;
static struct keystone *k;
static struct keystone_job job;
static bool ended, no_majority, leading;
static int outcome;
static struct store s;

/* --- the log, for the keeper ---------------------------------------------------------------- */

static void read_return(void *arg)
{
    struct consensus_read *req = arg;
    req->cb(req, no_majority ? TSR_ENOQUORUM : 0);
}

void consensus_read_index(struct consensus *consensus, struct consensus_read *req)
{
    (void)consensus;
    sim_after(sim, 1, 1000, read_return, NULL, req);
}

void consensus_submit(struct consensus *consensus, struct consensus_submit *req)
{
    (void)consensus;
    (void)req;
    fail_msg("nothing is changed here");
}

/* --- jobs ----------------------------------------------------------------------------------- */

static int setup(void **state)
{
    struct err err = {0};
    const char *secret = test_path(test_dir(), "secret");
    (void)state;
    sim = sim_new(1);
    loop = sim_loop_new(sim, 1);
    ks_open(loop);
    FILE *f = fopen(secret, "w");
    assert_non_null(f);
    fputs("x", f);
    fclose(f);
    check_int(chmod(secret, 0600), 0);
    struct keystone_options options = {.loop = loop,
                                       .pool = sim_pool_new(sim, 1, 1, 1000, 1000),
                                       .duty_pool = sim_pool_new(sim, 1, 1, 1000, 1000),
                                       .url = "http://keystone",
                                       .ca_file = "",
                                       .username = "u",
                                       .password_file = secret,
                                       .user_domain = "d",
                                       .project = "p",
                                       .project_domain = "d",
                                       .appcred_id = "",
                                       .appcred_secret_file = "",
                                       .cache_ms = 1000,
                                       .timeout_ms = TIMEOUT_MS};
    check_ok(keystone_new(&options, &k, &err));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    json_decref(job.result);
    job.result = NULL;
    keystone_free(k);
    ks_close();
    sim_free(sim);
    return 0;
}

static void job_cb(struct keystone_job *done, int status)
{
    check(done == &job);
    ended = true;
    outcome = status;
}

static int run_job(void (*start)(struct keystone *, struct keystone_job *), const char *admin,
                   uint64_t epoch, const json_t *hosts)
{
    json_decref(job.result);
    job = (struct keystone_job){.loop = loop,
                                .token = "operator",
                                .region = "Region One",
                                .urls = {"http://public", "http://internal", admin},
                                .epoch = epoch,
                                .hosts = hosts,
                                .cb = job_cb};
    ended = false;
    start(k, &job);
    sim_run_for(sim, 100);
    check(ended);
    return outcome;
}

static int register_at(const char *admin, uint64_t epoch)
{
    return run_job(keystone_register, admin, epoch, NULL);
}

/* The state that a move ends with, or NULL. */
static const char *moved_to(const char *admin, uint64_t epoch)
{
    json_t *hosts = json_pack("[s,s]", "http://h1", "http://h2");
    int rv = run_job(keystone_move, admin, epoch, hosts);
    json_decref(hosts);
    return rv == 0 ? json_str(job.result, "state") : NULL;
}

/* What was done, a line for each. */
static const char *done(void)
{
    static char text[2048];
    const json_t *list = json_arr(job.result, "done");
    text[0] = '\0';
    for (size_t i = 0; i < json_array_size(list); i++) {
        strcat(text, json_string_value(json_array_get(list, i)));
        strcat(text, "\n");
    }
    return text;
}

static json_t *endpoint(const char *interface)
{
    json_t *found = NULL;
    for (size_t i = 0; i < json_array_size(ks.endpoints); i++) {
        json_t *one = json_array_get(ks.endpoints, i);
        found = strcmp(json_str_or(one, "interface", ""), interface) == 0 ? one : found;
    }
    assert_non_null(found);
    return found;
}

static void what_is_missing_is_made_and_nothing_twice(void **state)
{
    (void)state;
    check_ok(register_at("http://h1", 4));
    check_str(done(),
              "created role admin\ncreated role member\ncreated role reader\ncreated role service\n"
              "created service image, named glance\ncreated region Region One\n"
              "created the public endpoint: http://public\n"
              "created the internal endpoint: http://internal\n"
              "created the admin endpoint: http://h1\n");
    check_int(json_array_size(ks.endpoints), 3);
    check_int(keystone_epoch(endpoint("admin")), 4);
    check_str(json_str(endpoint("admin"), "description"),
              "(tessera_before none) (tessera_epoch 4)");
    check_int(keystone_epoch(endpoint("public")), 0);
    check_str(json_str(endpoint("public"), "region_id"), "Region One");
    check_str(json_str(json_obj(json_obj(job.result, "endpoints"), "internal"), "url"),
              "http://internal");
    check_str(json_str(json_obj(json_obj(job.result, "endpoints"), "admin"), "id"),
              json_str(endpoint("admin"), "id"));
    check_str(json_str(job.result, "service_id"), json_str(json_array_get(ks.services, 0), "id"));
    unsigned changes = ks.changes;
    check_ok(register_at("http://h1", 4));
    check_str(done(), "");
    check_int(ks.changes, changes);
}

static void what_differs_is_changed(void **state)
{
    (void)state;
    json_array_append_new(ks.roles, json_pack("{s:s}", "name", "Member"));
    json_array_append_new(ks.roles, json_pack("{s:s,s:s}", "name", "reader", "domain_id", "d"));
    json_array_append_new(ks.services, json_pack("{s:s,s:s,s:s,s:b}", "id", "old", "type", "image",
                                                 "name", "other", "enabled", 0));
    json_array_append_new(ks.services, json_pack("{s:s,s:s,s:s,s:b}", "id", "svc", "type", "image",
                                                 "name", "glance", "enabled", 0));
    json_array_append_new(ks.endpoints,
                          json_pack("{s:s,s:s,s:s,s:s,s:s,s:b}", "id", "e1", "interface", "public",
                                    "service_id", "svc", "region_id", "Region One", "url",
                                    "http://old", "enabled", 0));
    json_array_append_new(ks.endpoints, json_pack("{s:s,s:s,s:s,s:s,s:s}", "id", "e2", "interface",
                                                  "admin", "service_id", "svc", "region_id",
                                                  "Region One", "url", "http://h1"));
    json_array_append_new(ks.endpoints,
                          json_pack("{s:s,s:s,s:s,s:s,s:s}", "id", "e3", "interface", "internal",
                                    "service_id", "svc", "region_id", "Two", "url", "http://two"));
    check_ok(register_at("http://h1", 4));
    check_str(done(), "created role admin\ncreated role reader\ncreated role service\n"
                      "enabled service image, named glance\ncreated region Region One\n"
                      "enabled the public endpoint\n"
                      "changed the public endpoint from http://old to http://public\n"
                      "created the internal endpoint: http://internal\n");
    check(json_bool(json_array_get(ks.endpoints, 0), "enabled", false));
    check_int(keystone_epoch(json_array_get(ks.endpoints, 1)), 4);
    check_str(json_str(json_array_get(ks.endpoints, 2), "url"), "http://two");
    unsigned changes = ks.changes;
    check_ok(register_at("http://h1", 4));
    check_str(done(), "");
    check_int(ks.changes, changes);
}

/* An id may be as long as any in the directory, and no longer. */
static void a_service_has_an_id_of_up_to_64_characters(void **state)
{
    (void)state;
    for (size_t size = IDENTITY_ID_MAX - 1; size <= IDENTITY_ID_MAX + 1; size++) {
        char id[IDENTITY_ID_MAX + 2] = "";
        memset(id, 'a', size);
        json_array_clear(ks.services);
        json_array_append_new(
            ks.services, json_pack("{s:s,s:s,s:s}", "id", id, "type", "image", "name", "glance"));
        check_code(register_at("http://h1", 4), size <= IDENTITY_ID_MAX ? 0 : TSR_EPROTO);
        check(size > IDENTITY_ID_MAX || strcmp(json_str(job.result, "service_id"), id) == 0);
    }
}

/* ' stands for ". */
static json_t *services_of(const char *text)
{
    char copy[256];
    snprintf(copy, sizeof(copy), "%s", text);
    for (char *p = copy; *p != '\0'; p++) {
        *p = *p == '\'' ? '"' : *p;
    }
    json_t *list = json_parse(copy, strlen(copy));
    assert_non_null(list);
    for (size_t n = 0; n < json_array_size(list); n++) {
        json_set_str(json_array_get(list, n), "type", "image");
    }
    return list;
}

/* Clients only see enabled services, and of several ones those named glance. Keystone may cut a
 * list after its first item. */
static void the_service_that_clients_use_is_registered(void **state)
{
    (void)state;
    static const struct {
        const char *services, *wanted; /* NULL: a new one */
        bool enables;
    } rows[] = {
        {"[]", NULL, false},
        {"[{'id':'a','name':'images','enabled':true}]", "a", false},
        {"[{'id':'a','name':'images','enabled':false}]", "a", true},
        {"[{'id':'a','name':'images'},{'id':'b','name':'glance'}]", "b", false},
        {"[{'id':'a','name':'images','enabled':true},{'id':'b','name':'glance','enabled':false}]",
         "a", false},
        {"[{'id':'a','name':'images','enabled':false},{'id':'b','name':'glance','enabled':false}]",
         "b", true},
        {"[{'name':'glance'},{'id':'b','name':'images'}]", "b", false}, /* one is unusable */
    };
    for (size_t i = 0; i < 2 * array_len(rows); i++) {
        const char *wanted = rows[i / 2].wanted;
        json_decref(ks.services);
        ks.services = services_of(rows[i / 2].services);
        size_t before = json_array_size(ks.services);
        ks.most = i % 2 != 0 && strstr(rows[i / 2].services, "{'name'") == NULL ? 1 : 0;
        check_ok(register_at("http://h1", 4));
        check_int(json_array_size(ks.services) - before, wanted == NULL);
        if (wanted != NULL) {
            check_str(json_str(job.result, "service_id"), wanted);
        }
        check_int(strstr(done(), "enabled service") != NULL, rows[i / 2].enables);
        check(i != 0 || strstr(done(), "created service image") != NULL);
    }
}

static void the_admin_endpoint_moves_between_our_hosts_only(void **state)
{
    (void)state;
    check_str(moved_to("http://h1", 1), "unregistered");
    check_ok(register_at("http://h1", 4));
    check_str(moved_to("http://h1", 5), "current");
    check_str(moved_to("http://h2", 5), "moved");
    check_str(json_str(endpoint("admin"), "url"), "http://h2");
    check_int(keystone_epoch(endpoint("admin")), 5);
    check_str(json_str(endpoint("public"), "url"), "http://public");
    check(moved_to("http://h1", 4) == NULL); /* of a leader that was replaced */
    check_code(outcome, TSR_EVERSION);
    check_str(moved_to("http://h1", 5), "moved");
    json_set_str(endpoint("admin"), "url", "http://balancer");
    unsigned changes = ks.changes;
    check_str(moved_to("http://h1", 6), "foreign");
    json_set_str(endpoint("admin"), "url", "http://h2");
    json_set_bool(endpoint("admin"), "enabled", false);
    check_str(moved_to("http://h1", 6), "unregistered");
    json_set_bool(endpoint("admin"), "enabled", true);
    json_set_bool(json_array_get(ks.services, 0), "enabled", false);
    check_str(moved_to("http://h1", 6), "unregistered");
    check_int(ks.changes, changes);
}

/* Call @n from now on fails, and only that. */
static void fails_once(unsigned n)
{
    ks.status = 503;
    ks.once = true;
    ks.good = n;
}

/* As the first release registered it. Keystone 2025.1 stores attributes that it does not know, and
 * then refuses to list any endpoints. */
static void an_old_epoch_moves_into_the_description(void **state)
{
    (void)state;
    for (unsigned broken = 0; broken < 4; broken++) { /* at each call of the renewal */
        json_array_clear(ks.endpoints);
        check_ok(register_at("http://h1", 4));
        json_set_int(endpoint("admin"), "tessera_epoch", 4);
        json_set_str(endpoint("admin"), "description", "Images, for Bob");
        check(moved_to("http://h2", 3) == NULL); /* a leader that was replaced changes nothing */
        check(keystone_epoch_is_old(endpoint("admin")));
        fails_once(2 + broken);
        bool whole = moved_to("http://h1", 5) != NULL;
        check_int(whole, ks.status != 0); /* nothing has failed */
        ks.status = 0;
        ks.strict = broken % 2 != 0;
        json_t *foreign = json_deep_copy(endpoint("admin")); /* of a cluster in another region */
        json_set_str(foreign, "id", "foreign");
        json_set_str(foreign, "region_id", "Two");
        json_object_del(foreign, "tessera_epoch");
        json_array_insert_new(ks.endpoints, 0, foreign);
        check_str(moved_to("http://h2", 6), "moved");
        check_int(json_array_size(ks.endpoints), 4);
        check_str(json_str(json_array_get(ks.endpoints, 0), "region_id"), "Two");
        check(!keystone_epoch_is_old(endpoint("admin")));
        check_str(json_str(endpoint("admin"), "description"), "Images, for Bob (tessera_epoch 6)");
        check_str(json_str(endpoint("admin"), "url"), "http://h2");
        json_set_int(endpoint("admin"), "tessera_epoch", 99);
        check_ok(register_at("http://h1", 1)); /* of a new cluster */
        check_int(keystone_epoch(endpoint("admin")), 1);
        ks.strict = true;
        json_set_int(endpoint("admin"), "tessera_epoch", 1);
        check_str(moved_to("http://h2", 7), "moved"); /* the foreign one does not replace it */
        ks.strict = false;
    }
}

static void refusals_say_what_was_asked(void **state)
{
    (void)state;
    static const struct {
        int status, code;
        const char *body, *text;
    } rows[] = {
        {200, TSR_EPROTO, "{}", "Keystone's answer to GET /roles is not understood"},
        {404, TSR_ENOENT, "", "Keystone knows no /roles"},
        {409, TSR_EEXIST, "", "Keystone has this already: GET /roles"},
        {401, TSR_EUNAUTHORIZED, "", "Keystone refuses GET /roles (HTTP 401): no reason given"},
        {403, TSR_EFORBIDDEN, "{\"error\":{\"message\":\"not you\"}}",
         "Keystone refuses GET /roles (HTTP 403): not you"},
        {503, TSR_EUNAVAILABLE, "", "Keystone answers HTTP 503"},
    };
    for (size_t i = 0; i < array_len(rows); i++) {
        ks.status = rows[i].status;
        ks.body = rows[i].body;
        check_code(register_at("http://h1", 4), rows[i].code);
        check_str(job.err.msg, rows[i].text);
    }
}

static void no_failure_is_taken_for_success(void **state)
{
    (void)state;
    unsigned n = 0;
    for (bool failed = true; failed; n++) {
        json_t *const lists[] = {ks.roles, ks.services, ks.regions, ks.endpoints};
        for (size_t i = 0; i < array_len(lists); i++) {
            json_array_clear(lists[i]);
        }
        if (n % 2 != 0) { /* otherwise there is none */
            json_array_append_new(ks.services, json_pack("{s:s,s:s,s:s,s:b}", "id", "svc", "type",
                                                         "image", "name", "glance", "enabled", 0));
        }
        fails_once(n / 2);
        (void)register_at("http://h1", 4);
        failed = ks.status == 0;
        check_code(outcome, failed ? TSR_EUNAVAILABLE : 0);
    }
    check(n > 24);
    fails_once(n = 0);
    while (moved_to("http://h2", 5) == NULL) {
        check_code(outcome, TSR_EUNAVAILABLE);
        check_str(json_str(endpoint("admin"), "url"), "http://h1");
        fails_once(++n);
    }
    check(n > 2);
    check_str(json_str(endpoint("admin"), "url"), "http://h2");
}

/* --- Platform9, and the way back ------------------------------------------------------------ */

static void start_undo(struct keystone *keystone, struct keystone_job *asked)
{
    asked->undo = true;
    keystone_register(keystone, asked);
}

static int undo(void)
{
    return run_job(start_undo, "http://h1", 4, NULL);
}

static unsigned draw(unsigned count)
{
    unsigned number;
    loop_random(loop, &number, sizeof(number));
    return number % count;
}

static void add_any_service(const char *type)
{
    static const char *const urls[] = {"https://glance:9494", "http://g/%(project_id)s",
                                       "http://g/(x)", "http://public"};
    static const char *const texts[] = {"", "Images", "Bob's (old) one", "B\xc3\xa4r)"};
    json_array_append_new(ks.services,
                          json_pack("{s:s,s:s,s:b,s:s}", "id", type, "type", type, "enabled",
                                    draw(4) != 0, "description", texts[draw(4)]));
    for (unsigned n = draw(6); n > 0; n--) {
        json_array_append_new(
            ks.endpoints,
            json_pack("{s:o,s:s,s:s,s:s,s:s,s:b,s:s}", "id", json_sprintf("e%u", ++ks.next_id),
                      "service_id", type, "region_id", draw(4) != 0 ? "Region One" : "Two",
                      "interface", keystone_interfaces[draw(3)], "url", urls[draw(4)], "enabled",
                      draw(4) != 0, "description", texts[draw(4)]));
    }
}

static void any_catalog_is_restored_whichever_call_fails(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 300; round++) {
        json_array_clear(ks.services);
        json_array_clear(ks.endpoints);
        if (draw(4) != 0) {
            add_any_service("image");
        }
        if (draw(4) != 0) {
            add_any_service("image-cluster");
        }
        json_t *services = json_deep_copy(ks.services), *endpoints = json_deep_copy(ks.endpoints);
        fails_once(draw(16));
        (void)register_at("http://h2", 3);
        ks.status = 0;
        if (draw(2) != 0) {
            check_ok(register_at("http://h1", 4));
            check_str(moved_to("http://h2", 5), "moved");
            check(json_str(job.result, "stray") == NULL);
        }
        fails_once(draw(16));
        if (undo() != 0) {
            check_ok(undo());
        }
        ks.status = 0;
        check(json_equal(services, ks.services) && json_equal(endpoints, ks.endpoints));
        json_decref(services);
        json_decref(endpoints);
    }
}

static void the_second_service_follows_the_admin_endpoint(void **state)
{
    (void)state;
    json_array_append_new(ks.services, json_pack("{s:s,s:s}", "id", "c", "type", "image-cluster"));
    check_ok(register_at("http://h1", 4));
    json_t *second = endpoint("admin");
    check_str(json_str(second, "service_id"), "c");
    check_str(moved_to("http://h2", 5), "moved");
    check_str(json_str(second, "url"), "http://h2");
    json_set_str(second, "url", "https://glance:9494");
    check_str(moved_to("http://h1", 6), "moved");
    check_str(json_str(job.result, "stray"), "https://glance:9494");
}

static void the_registration_of_an_older_release_is_not_called_undone(void **state)
{
    (void)state;
    check_ok(register_at("http://h1", 4));
    json_set_str(endpoint("admin"), "description", "(tessera_epoch 4)");
    check_str(moved_to("http://h2", 5), "moved");
    check_ok(register_at("http://h2", 6));
    check_code(undo(), TSR_ECONFLICT);
    check_str(json_str(endpoint("admin"), "url"), "http://h2");
    check_int(json_array_size(ks.services), 1);
}

static void start_mistyped_undo(struct keystone *keystone, struct keystone_job *asked)
{
    asked->region = "region one";
    start_undo(keystone, asked);
}

static void start_undo_of_lost_region(struct keystone *keystone, struct keystone_job *asked)
{
    asked->was_registered = true;
    start_mistyped_undo(keystone, asked);
}

static void an_undo_in_a_mistyped_region_is_refused(void **state)
{
    (void)state;
    check_ok(register_at("http://h1", 4));
    check_code(run_job(start_mistyped_undo, "http://h1", 4, NULL), TSR_EINVAL);
    check(strstr(job.err.msg, "no region region one") != NULL);
    check_str(json_str(endpoint("admin"), "url"), "http://h1");
    check_ok(run_job(start_undo_of_lost_region, "http://h1", 4, NULL));
}

static void an_undo_that_leaves_clients_here_fails(void **state)
{
    (void)state;
    static const struct {
        const char *before; /* what a deployment tool has written */
        bool enabled;
        int code;
    } rows[] = {
        {"http://public", true, TSR_ECONFLICT},    /* so it gets no note */
        {"HTTP://h2:80/v2/", true, TSR_ECONFLICT}, /* so its note leads here */
        {"http://public", false, 0},
        {"http://glance", true, 0},
    };
    json_auto_t *own = json_pack("[s,s,s]", "http://public", "http://h1", "http://h2");
    json_array_append_new(ks.services, json_pack("{s:s,s:s}", "id", "svc", "type", "image"));
    for (size_t i = 0; i < array_len(rows); i++) {
        json_array_clear(ks.endpoints);
        json_array_append_new(ks.endpoints,
                              json_pack("{s:s,s:s,s:s,s:s,s:s,s:b}", "id", "e1", "interface",
                                        "public", "service_id", "svc", "region_id", "Region One",
                                        "url", rows[i].before, "enabled", rows[i].enabled));
        check_ok(register_at("http://h1", 4));
        for (unsigned again = 0; again < 2; again++) {
            check_code(run_job(start_undo, "http://h1", 4, own), rows[i].code);
            check(rows[i].code == 0 || strstr(job.err.msg, "--url URL e1`") != NULL);
        }
        json_set_str(endpoint("public"), "url", "http://glance");
        check_ok(run_job(start_undo, "http://h1", 4, own));
    }
}

/* --- the watch ------------------------------------------------------------------------------ */

/* The finding after a minute; "": none. */
static const char *watched(void)
{
    static char text[512];
    for (unsigned second = 0; second < 55; second += 5) {
        keystone_watch(k, s.m);
        sim_run_for(sim, 5000);
    }
    char *finding = keystone_watch_finding(k, s.m);
    snprintf(text, sizeof(text), "%s", finding != NULL ? finding : "");
    free(finding);
    return text;
}

static void store_registration(int at)
{
    check_ok(run(&s,
                 "{'op':'dir.put','kind':'registration','id':'Region One','value':{'at':%d,'urls':{"
                 "'public':'http://public','internal':'http://internal','admin':'https://h1:9292'},"
                 "'others':['http://known']}}",
                 at));
}

static void each_difference_of_the_catalog_is_found(void **state)
{
    (void)state;
    static const struct {
        const char *interface, *url; /* url NULL: it is deleted */
        bool added;
        const char *text;
    } rows[] = {
        {"public", "http://glance", false,
         "the public endpoint of region Region One is http://glance instead of http://public"},
        {"internal", "https://h2:9292", false,
         "the internal endpoint of region Region One is https://h2:9292 instead of "
         "http://internal"},
        {"admin", "http://glance", false,
         "the admin endpoint of region Region One is http://glance instead of https://h1:9292"},
        {"public", "http://known", false,
         "the public endpoint of region Region One is http://known instead of http://public"},
        {"public", "http://glance", true,
         "a second public endpoint of region Region One is http://glance instead of http://public"},
        {"public", NULL, false,
         "the public endpoint of region Region One, http://public, is missing or disabled"},
        {"public", "http://known", true, ""},
        {"public", "http://Public:80/v2/", false, ""},
        {"admin", "https://h2:9292", false, ""},
        {"admin", "https://virtual:9292", false, ""},
        {"admin", NULL, false, ""},
    };
    store_open(&s);
    add_hosts(&s, 2);
    store_registration(1);
    keystone_watch_set_virtual_url(k, "https://virtual:9292");
    for (size_t i = 0; i < array_len(rows); i++) {
        json_array_clear(ks.endpoints);
        check_ok(register_at("https://h1:9292", 1));
        check_str(watched(), "");
        if (rows[i].added) {
            json_array_append_new(ks.endpoints, json_deep_copy(endpoint(rows[i].interface)));
        }
        json_set_str(endpoint(rows[i].interface), rows[i].url != NULL ? "url" : "region_id",
                     rows[i].url != NULL ? rows[i].url : "Two");
        unsigned changes = ks.changes;
        check_str(watched(), rows[i].text);
        check_int(ks.changes, changes);
    }
    store_close(&s);
}

static void a_finding_outlasts_an_outage_but_not_its_registration(void **state)
{
    (void)state;
    char text[ERR_MSG_SIZE];
    store_open(&s);
    check_ok(register_at("https://h1:9292", 1));
    json_set_str(endpoint("public"), "url", "http://glance");
    check_str(watched(), "");
    check_int(ks.logins, 0); /* nothing is stored, so nothing is asked */
    store_registration(1);
    check(watched()[0] != '\0');
    ks.status = 500;
    check(watched()[0] != '\0');
    check(keystone_works(k, text, sizeof(text)));
    store_registration(2);
    check(keystone_watch_finding(k, s.m) == NULL);
    ks.status = 0;
    check(watched()[0] != '\0');
    check_ok(run(&s, "{'op':'dir.delete','kind':'registration','id':'Region One'}"));
    check(keystone_watch_finding(k, s.m) == NULL);
    store_close(&s);
}

/* --- the leader's duty ---------------------------------------------------------------------- */

static bool leads(void *arg)
{
    (void)arg;
    return leading;
}

static void closed(void *arg)
{
    *(bool *)arg = true;
}

static struct keystone_keeper *keeper_open_at(const char *virtual_url)
{
    struct keystone_keeper *keeper;
    store_open(&s);
    add_hosts(&s, 2);
    check_ok(run(&s, "{'op':'endpoint.grant','host':1,'epoch':1,'address':'','reason':'x'}"));
    meta_attach(s.m, (struct consensus *)(void *)&s, loop);
    check_ok(register_at("https://h1:9292", 1));
    leading = no_majority = false;
    struct keystone_keeper_options options = {.loop = loop,
                                              .keystone = k,
                                              .meta = s.m,
                                              .region = "Region One",
                                              .virtual_url = virtual_url,
                                              .timeout_ms = TIMEOUT_MS,
                                              .leads = leads};
    check_ok(keystone_keeper_new(&options, &keeper));
    return keeper;
}

static struct keystone_keeper *keeper_open(void)
{
    return keeper_open_at(NULL);
}

static void keeper_end(struct keystone_keeper *keeper)
{
    bool done = false;
    keystone_keeper_close(keeper, closed, &done);
    sim_run_for(sim, 2000);
    check(done);
    meta_detach(s.m);
    store_close(&s);
}

static void the_leader_moves_it_with_the_clusters(void **state)
{
    (void)state;
    struct keystone_keeper *keeper = keeper_open();
    check_ok(run(&s, "{'op':'endpoint.grant','host':2,'epoch':2,'address':'','reason':'x'}"));
    sim_run_for(sim, 5000);
    check_str(json_str(endpoint("admin"), "url"), "https://h1:9292"); /* others lead */
    leading = no_majority = true;
    sim_run_for(sim, 5000);
    check_str(json_str(endpoint("admin"), "url"), "https://h1:9292"); /* or may */
    no_majority = false;
    sim_run_for(sim, 1000);
    check_str(json_str(endpoint("admin"), "url"), "https://h2:9292");
    check_int(keystone_epoch(endpoint("admin")), 2);
    /* A call of the leader before may come late: it is looked at again when that is over. */
    json_set_str(endpoint("admin"), "url", "https://h1:9292");
    sim_run_for(sim, TIMEOUT_MS - 500);
    check_str(json_str(endpoint("admin"), "url"), "https://h1:9292");
    sim_run_for(sim, 2500);
    check_str(json_str(endpoint("admin"), "url"), "https://h2:9292");
    sim_run_for(sim, 20000); /* settled: from now on once a minute */
    json_set_str(endpoint("admin"), "url", "https://h1:9292");
    sim_run_for(sim, 30000);
    check_str(json_str(endpoint("admin"), "url"), "https://h1:9292");
    sim_run_for(sim, 31000);
    check_str(json_str(endpoint("admin"), "url"), "https://h2:9292");
    check_ok(run(&s, "{'op':'endpoint.grant','host':1,'epoch':3,'address':'','reason':'x'}"));
    sim_run_for(sim, 1000); /* a new epoch: at once */
    check_str(json_str(endpoint("admin"), "url"), "https://h1:9292");
    keeper_end(keeper);
}

/* The setting can change while the host runs. */
static void it_moves_the_endpoint_of_the_region_that_is_set(void **state)
{
    (void)state;
    struct keystone_keeper *keeper = keeper_open();
    leading = true;
    sim_run_for(sim, 1000);
    json_set_str(endpoint("admin"), "region_id", "Region Two");
    check_ok(run(&s, "{'op':'endpoint.grant','host':2,'epoch':2,'address':'','reason':'x'}"));
    sim_run_for(sim, 1000);
    check_str(json_str(endpoint("admin"), "url"), "https://h1:9292"); /* another cluster's */
    keystone_keeper_set_region(keeper, "Region Two");
    sim_run_for(sim, 61000);
    check_str(json_str(endpoint("admin"), "url"), "https://h2:9292");
    keeper_end(keeper);
}

/* One address for all hosts: it stays in the catalog, whichever host has it. */
static void a_virtual_address_takes_the_place_of_the_hosts_own(void **state)
{
    (void)state;
    static const char *const urls[] = {"https://one:9292", "", NULL};
    for (size_t i = 0; i < array_len(urls); i++) {
        bool one = i == 0;
        struct keystone_keeper *keeper = keeper_open_at(urls[i]);
        leading = true;
        sim_run_for(sim, 1000);
        check_str(json_str(endpoint("admin"), "url"), one ? urls[i] : "https://h1:9292");
        check_ok(run(&s, "{'op':'endpoint.grant','host':2,'epoch':2,'address':'','reason':'x'}"));
        sim_run_for(sim, 1000);
        check_str(json_str(endpoint("admin"), "url"), one ? urls[i] : "https://h2:9292");
        json_set_str(endpoint("admin"), "url",
                     "https://h2:9292"); /* as before it had the address */
        sim_run_for(sim, 61000);
        check_str(json_str(endpoint("admin"), "url"), one ? urls[i] : "https://h2:9292");
        keeper_end(keeper);
    }
}

static void failures_are_tried_again_later_and_later(void **state)
{
    (void)state;
    char text[ERR_MSG_SIZE];
    struct keystone_keeper *keeper = keeper_open();
    unsigned tries = 0;
    leading = true;
    ks.status = 500;
    for (unsigned second = 0; second < 124; second++) {
        ks.last[0] = '\0';
        sim_run_for(sim, 1000);
        tries += ks.last[0] != '\0';
    }
    check(tries >= 7 && tries <= 9); /* after 1, 2, 4, 8, 16, 30, 30, 30 seconds */
    check(keystone_keeper_trouble(keeper, text, sizeof(text)));
    check_str(text, "Keystone answers HTTP 500");
    ks.status = 0;
    sim_run_for(sim, 31000);
    check(!keystone_keeper_trouble(keeper, text, sizeof(text)));
    ks.status = 500;
    sim_run_for(sim, 61000);
    check(keystone_keeper_trouble(keeper, text, sizeof(text)));
    leading = false; /* it is another host's trouble now */
    sim_run_for(sim, 1000);
    check(!keystone_keeper_trouble(keeper, text, sizeof(text)));
    leading = true;
    ks.last[0] = '\0';
    sim_run_for(sim, 1000);
    check(ks.last[0] != '\0'); /* a new leader does not wait */
    keeper_end(keeper);
}

static void an_idle_leader_sends_an_outdated_password_once(void **state)
{
    (void)state;
    char text[ERR_MSG_SIZE];
    struct keystone_keeper *keeper = keeper_open();
    leading = true;
    ks.login_status = 401;
    sim_run_for(sim, 3600 * 1000);
    check_int(ks.refused, 1);
    check_ok(register_at("https://h1:9292", 1)); /* with an operator's token */
    check(!keystone_works(k, text, sizeof(text)));
    ks.login_status = 0;
    keystone_probe_again(k);
    sim_run_for(sim, 31000);
    check(!keystone_keeper_trouble(keeper, text, sizeof(text)));
    keeper_end(keeper);
}

static void a_keeper_ends_in_the_middle_of_its_work(void **state)
{
    (void)state;
    for (unsigned after = 0; after < 8; after++) {
        struct keystone_keeper *keeper = keeper_open();
        leading = true;
        sim_run_for(sim, 500);
        for (unsigned step = 0; step < after; step++) {
            check(sim_step(sim));
        }
        keeper_end(keeper);
    }
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
TEST_MAIN(with(what_is_missing_is_made_and_nothing_twice), with(what_differs_is_changed),
          with(any_catalog_is_restored_whichever_call_fails),
          with(the_second_service_follows_the_admin_endpoint),
          with(the_registration_of_an_older_release_is_not_called_undone),
          with(a_service_has_an_id_of_up_to_64_characters),
          with(the_service_that_clients_use_is_registered),
          with(the_admin_endpoint_moves_between_our_hosts_only),
          with(an_old_epoch_moves_into_the_description), with(refusals_say_what_was_asked),
          with(no_failure_is_taken_for_success), with(the_leader_moves_it_with_the_clusters),
          with(it_moves_the_endpoint_of_the_region_that_is_set),
          with(a_virtual_address_takes_the_place_of_the_hosts_own),
          with(failures_are_tried_again_later_and_later),
          with(an_undo_that_leaves_clients_here_fails),
          with(an_undo_in_a_mistyped_region_is_refused),
          with(each_difference_of_the_catalog_is_found),
          with(a_finding_outlasts_an_outage_but_not_its_registration),
          with(an_idle_leader_sends_an_outdated_password_once),
          with(a_keeper_ends_in_the_middle_of_its_work))
