/* Settings and records that change while a host runs: they count at once, and without a restart. */
#include "service.h"

#include "tessera/cluster.h"

static void the_service_hands_over_leadership_itself(void **state)
{
    (void)state;
    service_open(1, 1);
    check(w.keeps_lead); /* the group does not know which disks have room */
    service_close();
}

static bool is_down(uint64_t id)
{
    json_t *record = NULL;
    struct meta_view *v = view(&w.s);
    check_ok(meta_host_get(v, id, &record));
    meta_view_close(v);
    bool down = strcmp(json_str_or(record, "state", ""), "down") == 0;
    json_decref(record);
    return down;
}

static void new_times_count(void **state)
{
    (void)state;
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    service_open(3, 3);
    struct cluster_options o = w.o;
    o.suspect_ms = 6000;
    o.down_ms = 12000;
    o.repair_after_ms = 20000;
    cluster_reconfigure(w.c, &o);
    w.hosts[3].silent = true;
    passes(5500);
    (void)cluster_load_get(w.load, hosts);
    check(hosts[2].up);
    passes(1000);
    (void)cluster_load_get(w.load, hosts);
    check(!hosts[2].up && !is_down(3));
    passes(6000);
    check(is_down(3));
    (void)cluster_load_get(w.load, hosts);
    check(!hosts[2].lost);
    passes(9000);
    (void)cluster_load_get(w.load, hosts);
    check(hosts[2].lost);
    service_close();
}

static void new_numbers_of_replicas_count(void **state)
{
    (void)state;
    service_open(3, 3);
    image_on(1, 1, "[1,2,3]");
    passes(3000);
    check_int(applied("image.place"), 0);
    struct cluster_options o = w.o;
    o.replicas = 2;
    o.write_replicas = 1;
    cluster_reconfigure(w.c, &o);
    passes(1000);
    check_int(json_array_size(json_arr(command("image.place"), "placement")), 2);
    ask("setting.put", "{'name':'replicas','value':1}"); /* as few as an upload needs */
    check_ok(answered(1000));
    service_close();
}

static void new_tokens_are_as_the_settings_say(void **state)
{
    (void)state;
    struct join_token token;
    service_open(1, 1);
    struct cluster_options o = w.o;
    o.join_token_life_us = 60 * 1000000;
    o.ca_fingerprint[0] = 0x11;
    cluster_reconfigure(w.c, &o);
    ask("token.create", "{}");
    check_ok(answered(1000));
    int64_t life_us = json_int(last.result, "expires_at_us", 0) - loop_wall_us(w.loop);
    check(life_us > 50 * 1000000 && life_us <= 60 * 1000000);
    check_ok(join_token_parse(json_str_or(last.result, "token", ""), &token));
    check_int(token.ca[0], 0x11);
    o.ca_fingerprint[0] = 0x22;
    cluster_certificate(w.c, 0, o.ca_fingerprint); /* the authority was replaced */
    ask("token.create", "{}");
    check_ok(answered(1000));
    check_ok(join_token_parse(json_str_or(last.result, "token", ""), &token));
    check_int(token.ca[0], 0x22);
    service_close();
}

/* An upload that begins now must not go by what was true at the last report. */
static void a_changed_record_counts_at_once(void **state)
{
    (void)state;
    struct placement_host hosts[CLUSTER_HOSTS_MAX];
    struct cluster_health health;
    service_open(3, 3);
    passes(500 + BEAT_MS / 2);
    check_ok(run(&w.s, "{'op':'host.update','id':2,'set':{'zone':'far'}}"));
    check_ok(run(&w.s, "{'op':'host.update','id':1,'set':{'maintenance':true}}"));
    sim_run_for(w.sim, 5);
    check_int(cluster_load_get(w.load, hosts), 3);
    check_str(hosts[1].zone, "far");
    cluster_health(w.c, &health);
    check((health.flaws & FLAW_MAINTENANCE) != 0);
    service_close();
}

static void answered_create(struct meta_submit *req, int status, json_t *result,
                            const struct err *err)
{
    (void)result, (void)err;
    *(int *)req->arg = status;
}

/* What becomes of a new image. */
static int creates(unsigned n)
{
    static struct meta_submit req;
    int code = 1;
    req =
        (struct meta_submit){.loop = w.loop,
                             .command = json_pack("{s:s,s:{s:s,s:s,s:s,s:s}}", "op", "image.create",
                                                  "image", "id", uuid(n), "owner", "p1",
                                                  "disk_format", "raw", "container_format", "bare"),
                             .cb = answered_create,
                             .arg = &code};
    meta_submit(w.s.m, &req);
    sim_run_for(w.sim, 20);
    return code;
}

static void new_images_are_refused_while_a_store_is_nearly_full(void **state)
{
    (void)state;
    service_open(3, 3);
    check_ok(creates(1));
    w.hosts[2].told = json_pack("{s:i,s:i}", "map_used", 80, "map_bytes", 100);
    passes(1000);
    check_code(creates(2), TSR_EUNAVAILABLE);
    json_decref(w.hosts[2].told);
    w.hosts[2].told = NULL;
    passes(1000);
    check_ok(creates(2));
    service_close();
}

TEST_MAIN(cmocka_unit_test(the_service_hands_over_leadership_itself),
          cmocka_unit_test(new_times_count), cmocka_unit_test(new_numbers_of_replicas_count),
          cmocka_unit_test(new_tokens_are_as_the_settings_say),
          cmocka_unit_test(a_changed_record_counts_at_once),
          cmocka_unit_test(new_images_are_refused_while_a_store_is_nearly_full))
