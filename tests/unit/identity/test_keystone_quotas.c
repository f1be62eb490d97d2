/* The leader's duty that keeps quotas as Keystone's limits say: what is taken over, what is left
 * alone, and what happens when Keystone or the majority is away. */
#include "played_keystone.h"

#include "../meta/fixture.h"
#include "tessera/base/log.h"
#include "tessera/identity/keystone_limits.h"
#include "tessera/meta/directory.h"
#include <sys/stat.h>

enum { TICK_MS = 1000, LOOK_AGAIN_MS = 60000, TRY_AGAIN_MS = 10000, BATCH_MAX = 100 };

static struct sim *sim;
static struct loop *loop;
static struct keystone *k;
static struct keystone_options options;
static struct keystone_limits *limits;
static struct store s;
static bool leading, no_majority;
static unsigned submits;

static void quiet(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)level, (void)line;
}

/* --- the log ------------------------------------------------------------------------------------
 */

struct outcome {
    struct consensus_submit *req;
    int status;
    struct fsm_command command;
};

static void submit_return(void *arg)
{
    struct outcome *o = arg;
    o->req->cb(o->req, o->status, o->command.code, o->command.result, o->command.result_size);
    free(o->command.result);
    free(o);
}

void consensus_submit(struct consensus *consensus, struct consensus_submit *req)
{
    struct outcome *o = calloc(1, sizeof(*o));
    (void)consensus;
    assert_non_null(o);
    *o = (struct outcome){.req = req,
                          .status = no_majority ? TSR_ENOQUORUM : 0,
                          .command = {.data = req->data, .size = req->size}};
    submits++;
    if (!no_majority) {
        struct fsm *fsm = meta_fsm(s.m);
        struct fsm_entry entry = {.index = ++s.index,
                                  .term = 1,
                                  .wall_us = loop_wall_us(loop),
                                  .commands = &o->command,
                                  .count = 1};
        json_t *batch = json_parse(req->data, req->size);
        check(json_array_size(json_arr(batch, "commands")) <= BATCH_MAX);
        json_decref(batch);
        memcpy(o->command.id, req->id, sizeof(o->command.id));
        check_ok(fsm->ops->apply(fsm, &entry, 1));
        check_ok(o->command.code);
    }
    sim_after(sim, 1, 1000, submit_return, NULL, o);
}

void consensus_read_index(struct consensus *consensus, struct consensus_read *req)
{
    (void)consensus;
    (void)req;
    fail_msg("nobody asks for that");
}

/* --- life ---------------------------------------------------------------------------------------
 */

static bool leads(void *arg)
{
    (void)arg;
    return leading;
}

static void begin(void)
{
    struct keystone_limits_options o = {
        .loop = loop, .keystone = k, .meta = s.m, .region = "West", .leads = leads};
    check_ok(keystone_limits_new(&o, &limits));
}

static void closed(void *arg)
{
    *(bool *)arg = true;
}

static void end(void)
{
    bool done = false;
    keystone_limits_close(limits, closed, &done);
    sim_run_for(sim, 1000);
    check(done);
}

static void open_keystone(void)
{
    struct err err = {0};
    check_ok(keystone_new(&options, &k, &err));
}

static int setup(void **state)
{
    const char *secret = test_path(test_dir(), "secret");
    (void)state;
    log_set_sink(quiet, NULL);
    sim = sim_new(1);
    loop = sim_loop_new(sim, 1);
    ks_open(loop);
    FILE *f = fopen(secret, "w");
    assert_non_null(f);
    fputs("pass", f);
    fclose(f);
    check_int(chmod(secret, 0600), 0);
    options = (struct keystone_options){.loop = loop,
                                        .pool = sim_pool_new(sim, 1, 1, 1000, 1000),
                                        .duty_pool = sim_pool_new(sim, 1, 1, 1000, 1000),
                                        .url = "http://keystone",
                                        .ca_file = "",
                                        .username = "ann",
                                        .password_file = secret,
                                        .user_domain = "d",
                                        .project = "p",
                                        .project_domain = "d",
                                        .appcred_id = "",
                                        .appcred_secret_file = secret,
                                        .cache_ms = 1000,
                                        .timeout_ms = 5000};
    open_keystone();
    store_open(&s);
    meta_attach(s.m, (struct consensus *)(void *)&s, loop);
    json_array_append_new(ks.services, json_pack("{s:s,s:s}", "id", "img", "type", "image"));
    json_array_append_new(ks.services, json_pack("{s:s,s:s}", "id", "vol", "type", "volume"));
    leading = true;
    no_majority = false;
    submits = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    meta_detach(s.m);
    store_close(&s);
    keystone_free(k);
    ks_close();
    sim_free(sim);
    log_set_sink(NULL, NULL);
    return 0;
}

/* --- what Keystone and the store have -----------------------------------------------------------
 */

static void limit_all(const char *service, const char *name, int value)
{
    json_array_append_new(ks.registered, json_pack("{s:s,s:s,s:i}", "service_id", service,
                                                   "resource_name", name, "default_limit", value));
}

static void limit(const char *project, const char *name, int value)
{
    json_array_append_new(ks.limits,
                          json_pack("{s:s,s:s,s:s,s:i}", "service_id", "img", "project_id", project,
                                    "resource_name", name, "resource_limit", value));
}

/* An entry without id and version, as text; NULL if there is none. */
static const char *quota(const char *project)
{
    static char text[512];
    json_t *entry = NULL;
    struct meta_view *v = view(&s);
    int rv = meta_dir_get(v, DIR_QUOTA, project, &entry);
    meta_view_close(v);
    if (rv != 0) {
        check_code(rv, TSR_ENOENT);
        return NULL;
    }
    check(json_int(entry, "version", 0) > 0);
    (void)json_object_del(entry, "id");
    (void)json_object_del(entry, "version");
    char *all = json_text(entry, NULL);
    snprintf(text, sizeof(text), "%s", all);
    free(all);
    json_decref(entry);
    return text;
}

static const char *trouble(void)
{
    static char text[ERR_MSG_SIZE];
    bool is = keystone_limits_trouble(limits, text, sizeof(text));
    check_int(is, text[0] != '\0');
    return text;
}

/* --- tests --------------------------------------------------------------------------------------
 */

static void quotas_become_what_keystone_says(void **state)
{
    (void)state;
    check_ok(run(&s, "{'op':'dir.put','kind':'quota','id':'p1','value':{'image_count_total':9,"
                     "'image_size_total':9,'user_storage_quota':77,'version':4}}"));
    limit_all("img", "image_count_total", 5);
    limit_all("vol", "image_size_total", 6);
    limit("p1", "image_count_total", 3);
    limit("p2", "image_size_total", 1000);
    leading = false;
    begin();
    sim_run_for(sim, 5 * TICK_MS);
    check_str(ks.last, ""); /* others lead */
    leading = true;
    sim_run_for(sim, TICK_MS + 100);
    check_str(quota("*"), "{\"image_count_total\":5}");
    check_str(quota("p1"), "{\"image_count_total\":3,\"user_storage_quota\":77}");
    check_str(quota("p2"), "{\"image_size_total\":1000}");
    check(quota("p3") == NULL);
    check(ks.of_system); /* else only the project's own limits are shown */
    check_str(ks.secret, "pass");
    check_str(trouble(), "");
    check_int(submits, 1);
    end();
}

static void it_is_looked_at_once_a_minute(void **state)
{
    (void)state;
    limit("p1", "image_count_total", 3);
    begin();
    sim_run_for(sim, TICK_MS + 100);
    check_str(quota("p1"), "{\"image_count_total\":3}");
    json_array_clear(ks.limits);
    limit("p2", "image_count_uploading", 2);
    ks.last[0] = '\0';
    sim_run_for(sim, LOOK_AGAIN_MS - TICK_MS - 100);
    check_str(ks.last, "");
    check_str(quota("p1"), "{\"image_count_total\":3}");
    sim_run_for(sim, 2 * TICK_MS + 100);
    check_str(quota("p1"), "{}"); /* the limit was taken away */
    check_str(quota("p2"), "{\"image_count_uploading\":2}");
    unsigned before = submits;
    sim_run_for(sim, 3 * LOOK_AGAIN_MS);
    check_int(submits, before); /* nothing new, nothing written */
    leading = false;
    sim_run_for(sim, TICK_MS);
    leading = true;
    ks.last[0] = '\0';
    sim_run_for(sim, TICK_MS); /* a new leader does not wait */
    check(ks.last[0] != '\0');
    end();
}

/* A limit for one region counts there alone, and the setting can change while the host runs. */
static void a_new_region_has_its_own_limits(void **state)
{
    (void)state;
    static const char *const regions[] = {"West", "East"};
    for (size_t i = 0; i < array_len(regions); i++) {
        limit("p1", "image_count_total", (int)(3 + i));
        json_set_str(json_array_get(ks.limits, i), "region_id", regions[i]);
    }
    begin();
    sim_run_for(sim, TICK_MS + 100);
    check_str(quota("p1"), "{\"image_count_total\":3}");
    keystone_limits_set_region(limits, "East");
    sim_run_for(sim, LOOK_AGAIN_MS + TICK_MS);
    check_str(quota("p1"), "{\"image_count_total\":4}");
    end();
}

/* An older one may be left in the catalog, and its limits say nothing. */
static void the_limits_are_those_of_the_service_that_clients_use(void **state)
{
    (void)state;
    json_array_insert_new(ks.services, 0,
                          json_pack("{s:s,s:s,s:b}", "id", "old", "type", "image", "enabled", 0));
    limit("p1", "image_count_total", 3);
    begin();
    sim_run_for(sim, TICK_MS + 100);
    check_str(quota("p1"), "{\"image_count_total\":3}");
    end();
}

/* More than one page of entries and one batch of changes, and each number at their edges. */
static void any_number_of_projects_is_taken_over(void **state)
{
    (void)state;
    static const unsigned counts[] = {1, BATCH_MAX - 1, BATCH_MAX, BATCH_MAX + 1, 500, 501, 1003};
    char name[16];
    begin();
    for (size_t i = 0; i < array_len(counts); i++) {
        json_array_clear(ks.limits);
        for (unsigned n = 0; n < counts[i]; n++) {
            snprintf(name, sizeof(name), "p%04u", n);
            limit(name, "image_count_total", (int)(i * 10000 + n));
        }
        unsigned before = submits;
        sim_run_for(sim, LOOK_AGAIN_MS + 2 * TICK_MS);
        for (unsigned n = 0; n < counts[i]; n++) {
            char want[64];
            snprintf(name, sizeof(name), "p%04u", n);
            snprintf(want, sizeof(want), "{\"image_count_total\":%zu}", i * 10000 + n);
            check_str(quota(name), want);
        }
        check_int(submits - before, (counts[i] + BATCH_MAX - 1) / BATCH_MAX);
    }
    json_array_clear(ks.limits);
    sim_run_for(sim, LOOK_AGAIN_MS + 2 * TICK_MS);
    for (unsigned n = 0; n < 1003; n++) {
        snprintf(name, sizeof(name), "p%04u", n);
        check_str(quota(name), "{}");
    }
    end();
}

static void what_is_amiss_is_told_and_lifts_no_limit(void **state)
{
    (void)state;
    static const struct {
        int fails, status;
        bool no_system, cuts, no_service, no_majority;
        const char *text;
    } troubles[] = {
        {.fails = TSR_ECONNECT, .text = "Keystone cannot be reached: no way there"},
        {.no_system = true,
         .text = "user ann may not see them: openstack role add --system all --user ann reader"},
        {.status = 403,
         .text = "Keystone refuses GET /services?type=image (HTTP 403): no reason given"},
        {.cuts = true,
         .text = "Keystone truncates its list of services: raise list_limit in keystone.conf"},
        {.no_service = true, .text = "Keystone knows no image service"},
        {.no_majority = true, .text = NULL},
    };
    limit("p1", "image_count_total", 3);
    begin();
    sim_run_for(sim, TICK_MS + 100);
    for (size_t i = 0; i < array_len(troubles); i++) {
        json_t *services = json_copy(ks.services);
        char want[64];
        snprintf(want, sizeof(want), "{\"image_count_total\":%zu}", 3 + i);
        check_str(quota("p1"), want);
        json_array_clear(ks.limits);
        limit("p1", "image_count_total", (int)(4 + i));
        ks.fails = troubles[i].fails;
        ks.status = troubles[i].status;
        ks.no_system = troubles[i].no_system;
        ks.cuts = troubles[i].cuts;
        no_majority = troubles[i].no_majority;
        if (troubles[i].no_service) {
            (void)json_array_remove(ks.services, 0);
        }
        sim_run_for(sim, LOOK_AGAIN_MS + 2 * TICK_MS);
        check_str(quota("p1"), want);
        check(trouble()[0] != '\0');
        if (troubles[i].text != NULL) {
            check_str(trouble(), troubles[i].text);
        }
        ks.fails = ks.status = 0;
        ks.no_system = ks.cuts = no_majority = false;
        json_array_clear(ks.services);
        json_array_extend(ks.services, services);
        json_decref(services);
        ks.last[0] = '\0';
        sim_run_for(sim, TRY_AGAIN_MS + 2 * TICK_MS); /* sooner than in a minute */
        check(ks.last[0] != '\0');
        check_str(trouble(), "");
    }
    ks.status = 500;
    sim_run_for(sim, LOOK_AGAIN_MS + 2 * TICK_MS);
    check(trouble()[0] != '\0');
    leading = false; /* it is another host's trouble now */
    sim_run_for(sim, TICK_MS);
    check_str(trouble(), "");
    end();
}

/* After the login, or between two of its lists. */
static void a_keystone_that_goes_away_lifts_no_limit(void **state)
{
    (void)state;
    limit_all("img", "image_count_total", 5);
    limit("p1", "image_count_total", 3);
    begin();
    sim_run_for(sim, TICK_MS + 100);
    for (unsigned answers = 1; answers < 4; answers++) {
        ks.fails = TSR_ECONNECT;
        ks.answers = answers;
        sim_run_for(sim, LOOK_AGAIN_MS + TICK_MS);
        check_int(ks.answers, 0);
        check_str(trouble(), "Keystone cannot be reached: no way there");
        check_str(quota("*"), "{\"image_count_total\":5}");
        check_str(quota("p1"), "{\"image_count_total\":3}");
        ks.fails = 0;
        sim_run_for(sim, TRY_AGAIN_MS + 2 * TICK_MS);
        check_str(trouble(), "");
    }
    end();
}

/* Half of the quotas would be a whole list to it. */
static void a_store_that_fails_is_told_and_asked_again(void **state)
{
    (void)state;
    enum { CALLS = 4 }; /* that read the quotas, before any of them is changed */
    begin();
    for (unsigned call = 1; call <= CALLS; call++) {
        char want[64];
        snprintf(want, sizeof(want), "{\"image_count_total\":%u}", call);
        json_array_clear(ks.limits);
        limit("p1", "image_count_total", (int)call);
        unsigned before = submits;
        (void)kv_mem_fail_after(s.kv, call);
        for (unsigned ticks = 0; !kv_mem_failed(s.kv); ticks++) {
            check(ticks < 200);
            sim_run_for(sim, TICK_MS);
        }
        check(trouble()[0] != '\0');
        check_int(submits, before);
        sim_run_for(sim, TRY_AGAIN_MS + 2 * TICK_MS);
        check_str(trouble(), "");
        check_str(quota("p1"), want);
        sim_run_for(sim, LOOK_AGAIN_MS / 2);
    }
    end();
}

/* Not every tick: Keystone has other work. */
static void after_a_failure_it_waits_ten_seconds(void **state)
{
    (void)state;
    unsigned tries = 0;
    ks.fails = TSR_ECONNECT;
    begin();
    for (unsigned second = 0; second < 61; second++) {
        ks.last[0] = '\0';
        sim_run_for(sim, 1000);
        tries += ks.last[0] != '\0';
    }
    check(tries >= 5 && tries <= 7);
    end();
}

/* It has a scope of its own, so a login for the system would be refused. */
static void checked_cb(struct keystone_check *check, int status)
{
    *(int *)check->arg = status;
}

static void an_outdated_password_is_sent_once(void **state)
{
    (void)state;
    int status = 0;
    struct keystone_check client = {.loop = loop, .token = "t", .cb = checked_cb, .arg = &status};
    char text[ERR_MSG_SIZE];
    begin();
    sim_run_for(sim, TICK_MS + 100);
    ks.login_status = 401;
    sim_run_for(sim, 30 * LOOK_AGAIN_MS);
    check_int(ks.refused, 1);
    check(strstr(trouble(), "Keystone refuses the service user's login (HTTP 401)") != NULL);
    check(keystone_works(k, text, sizeof(text))); /* its token still does */
    ks.login_status = 0;                          /* a passing 401 ends with the next client */
    check_code(keystone_check(k, &client), TSR_EAGAIN);
    sim_run_for(sim, TRY_AGAIN_MS + 2 * TICK_MS);
    check_code(status, TSR_EUNAUTHORIZED);
    check_str(trouble(), "");
    end();
}

static void an_application_credential_uses_its_own_token(void **state)
{
    (void)state;
    keystone_free(k);
    options.appcred_id = "a1";
    open_keystone();
    limit("p1", "image_count_total", 3);
    begin();
    sim_run_for(sim, TICK_MS + 100);
    check_str(quota("p1"), "{\"image_count_total\":3}");
    check(!ks.of_system);
    check_str(trouble(), "");
    json_array_clear(ks.limits); /* as Keystone before 29 answers it */
    limit_all("img", "image_count_total", 5);
    sim_run_for(sim, LOOK_AGAIN_MS + 2 * TICK_MS);
    check_str(quota("p1"), "{\"image_count_total\":3}");
    check_str(quota("*"), "{\"image_count_total\":5}");
    check(strstr(trouble(), "application credential") != NULL);
    end();
}

static void it_ends_in_the_middle_of_its_work(void **state)
{
    (void)state;
    limit("p1", "image_count_total", 3);
    for (unsigned after = 0; after < 12; after++) {
        begin();
        sim_run_for(sim, TICK_MS - 1);
        for (unsigned step = 0; step < after; step++) {
            check(sim_step(sim));
        }
        end();
    }
}

#define with(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
TEST_MAIN(with(quotas_become_what_keystone_says), with(it_is_looked_at_once_a_minute),
          with(a_new_region_has_its_own_limits),
          with(the_limits_are_those_of_the_service_that_clients_use),
          with(any_number_of_projects_is_taken_over),
          with(what_is_amiss_is_told_and_lifts_no_limit),
          with(a_keystone_that_goes_away_lifts_no_limit),
          with(a_store_that_fails_is_told_and_asked_again),
          with(after_a_failure_it_waits_ten_seconds), with(an_outdated_password_is_sent_once),
          with(an_application_credential_uses_its_own_token),
          with(it_ends_in_the_middle_of_its_work))
