/* Certificates and names of hosts, as operators ask for them. */
#include "service.h"

#include "tessera/base/str.h"
#include "tessera/cluster/authority.h"
#include "tessera/cluster.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/clock.h"

static unsigned renewals;
static int renewal_code;

static void renew(void *arg, struct cluster_renewal *renewal)
{
    (void)arg;
    renewals++;
    renewal->done(renewal, renewal_code,
                  &(struct err){.code = renewal_code, .msg = "the disk is full"});
}

/* Three hosts, an authority, and a certificate of host 1 for everybody. */
static char *open_cluster(void)
{
    char *cert, *key, *csr, *leaf = NULL, *text;
    struct err err = {0};
    const char *names[] = {"DNS:h1"};
    json_t *record;
    service_open(3, 3);
    w.c->o.renew = renew;
    renewals = 0;
    renewal_code = 0;
    check_ok(cert_authority_new("cluster", 7000, &cert, &key));
    check_ok(authority_record(service_key, cert, key, &record));
    text = json_text(record, NULL);
    check_ok(run(&w.s, "{'op':'dir.put','kind':'secret','id':'ca','value':%s}", text));
    check_ok(cert_request_new(key, "x", &csr));
    check_ok(cert_sign(csr, "x", names, 1, 100, cert, key, &leaf, &err));
    free(text), free(cert), free(key), free(csr);
    json_decref(record);
    return leaf;
}

/* What host @id would tell of itself. */
static void tells_certificates(unsigned id, const char *cert)
{
    struct authority a;
    uint8_t print[32];
    char hex[2][65] = {"", ""};
    check_ok(authority_read(w.s.m, service_key, &a));
    check_ok(cert_fingerprint(a.trusted, print));
    hex_encode(print, 32, hex[0]);
    const char *second = strstr(a.trusted + 1, "-----BEGIN");
    if (second != NULL) {
        check_ok(cert_fingerprint(second, print));
        hex_encode(print, 32, hex[1]);
    }
    authority_free(&a);
    json_t *value = json_pack("{s:s,s:[s,s]}", "host", cert, "trusted", hex[0], hex[1]);
    char *text = json_text(value, NULL);
    check_ok(run(&w.s, "{'op':'host.update','id':%u,'set':{'certificates':%s}}", id, text));
    free(text);
    json_decref(value);
}

static json_t *first_of(const char *list)
{
    return json_array_get(json_arr(last.result, list), 0);
}

static void any_host_lists_all_certificates(void **state)
{
    (void)state;
    char *leaf = open_cluster();
    tells_certificates(1, leaf);
    w.hosts[3].silent = true;
    passes(DOWN_MS + 3000);
    leads(false);
    ask("cert.list", "{}");
    check_ok(answered(1000));
    check_int(json_array_size(json_arr(last.result, "authorities")), 1);
    check_str(json_str(first_of("authorities"), "subject"), "cluster");
    check(json_int(first_of("authorities"), "days_left", 0) > 6900);
    const json_t *list = json_arr(last.result, "certificates");
    check_int(json_array_size(list), 3);
    check_str(json_str(first_of("certificates"), "for"), "hosts and clients");
    check_str(json_str(first_of("certificates"), "authority"), "current");
    check_str(json_string_value(json_array_get(json_arr(first_of("certificates"), "names"), 0)),
              "DNS:h1");
    check(json_str(json_array_get(list, 1), "fingerprint") == NULL); /* it has told nothing yet */
    check_str(json_str(json_array_get(list, 2), "state"), "down");
    check(json_is_null(json_object_get(last.result, "change")));
    ask("status", "{}");
    check_ok(answered(1000));
    check(json_object_get(first_of("hosts"), "certificates") == NULL);
    free(leaf);
    service_close();
}

/* The days that are left when the clock is @left_s seconds before the end of the certificate. */
static int days_left(int64_t until_us, int64_t left_s)
{
    int64_t base_us = until_us - left_s * 1000000 - (int64_t)(loop_now_ns(w.loop) / 1000);
    sim_loop_anchor(w.loop,
                    &(struct clock_anchor){.base_us = base_us, .believed_from_us = INT64_MAX});
    ask("cert.list", "{}");
    check_ok(answered(1000));
    return (int)json_int(first_of("certificates"), "days_left", 999);
}

static void the_days_of_a_certificate_are_counted(void **state)
{
    (void)state;
    enum { DAY = 86400 };
    int64_t from, until;
    char *leaf = open_cluster();
    tells_certificates(1, leaf);
    ask("cert.list", "{}");
    check_ok(answered(1000));
    check_ok(time_parse(json_str_or(first_of("certificates"), "from", ""), &from));
    check_ok(time_parse(json_str_or(first_of("certificates"), "until", ""), &until));
    check((until - from) / 1000000 >= 100 * DAY);
    check_int(days_left(until, 2 * DAY + 5), 2);
    check_int(days_left(until, 2 * DAY - 5), 1);
    check_int(days_left(until, 5), 0);
    check_int(days_left(until, -5), -1); /* it has expired */
    check_int(days_left(until, -DAY - 5), -2);
    free(leaf);
    service_close();
}

static void a_host_renews_when_it_is_told(void **state)
{
    (void)state;
    free(open_cluster());
    ask("cert.renew", "{'host':'host1'}");
    check_ok(answered(1000));
    check_int(renewals, 1);
    renewal_code = TSR_ENOSPC;
    ask("cert.renew", "{'host':'host1'}");
    check_code(answered(1000), TSR_ENOSPC);
    check_str(last.why, "the certificate was not renewed: the disk is full");
    ask("cert.renew", "{'host':'nobody'}");
    check_code(answered(1000), TSR_ENOENT);
    check_str(last.why, "there is no host named nobody");
    ask("cert.renew", "{'host':'host2'}");
    check_ok(answered(1000));
    check_int(w.called_host, 2);
    check_str(json_str(w.called, "method"), "cert.renew");
    w.call_code = TSR_ENOENT;
    w.call_answer = "{'error':'its key is missing'}";
    ask("cert.renew", "{'host':'host2'}");
    check_code(answered(1000), TSR_ENOENT);
    check_str(last.why, "host host2: its key is missing");
    w.call_answer = NULL;
    w.call_code = TSR_ETIMEOUT;
    ask("cert.renew", "{'host':'host2'}");
    check_code(answered(9000), TSR_EUNAVAILABLE);
    check_str(last.why, "host host2 does not answer: start it, and try again");
    check_int(renewals, 2);
    service_close();
}

static void an_authority_waits_for_hosts_and_operators(void **state)
{
    (void)state;
    struct join_token token;
    char *leaf = open_cluster();
    passes(2000);
    ask("cert.rotate", "{'step':'finish'}");
    check_code(answered(1000), TSR_ECONFLICT);
    ask("cert.rotate", "{'step':'sideways'}");
    check_code(answered(1000), TSR_EINVAL);
    ask("cert.rotate", "{'step':'begin'}");
    check_ok(answered(1000));
    ask("cert.rotate", "{'step':'begin'}");
    check_ok(answered(1000)); /* the same change */
    ask("cert.list", "{}");
    check_ok(answered(1000));
    check_int(json_array_size(json_arr(last.result, "authorities")), 2);
    check_int(json_array_size(json_arr(json_obj(last.result, "change"), "waits_for")), 3);
    ask("cert.rotate", "{'step':'finish'}");
    check_code(answered(1000), TSR_EBUSY);
    check(strstr(last.why, "host host1 does not trust the new authority yet") == last.why);
    for (unsigned id = 1; id <= 3; id++) {
        tells_certificates(id, leaf);
    }
    /* a token that is made now also works after the change */
    json_t *record = authority_stored(w.s.m);
    check_ok(cert_fingerprint(json_str(record, "cert"), w.c->o.ca_fingerprint));
    json_decref(record);
    ask("token.create", "{}");
    check_ok(answered(1000));
    check_ok(join_token_parse(json_str_or(last.result, "token", ""), &token));
    check(token.has_next && memcmp(token.ca, token.next, 32) != 0);

    ask("cert.rotate", "{'step':'finish'}");
    check_ok(answered(1000));
    ask("cert.rotate", "{'step':'cancel'}");
    check_code(answered(1000), TSR_ECONFLICT);
    passes(3000);
    record = authority_stored(w.s.m);
    check_int(authority_step(record), AUTHORITY_ISSUE); /* all hosts run, and none has followed */
    json_decref(record);
    for (unsigned id = 2; id <= 3; id++) {
        w.hosts[id].silent = true;
    }
    passes(DOWN_MS + 3000);
    record = authority_stored(w.s.m);
    check_int(authority_step(record), AUTHORITY_ISSUE); /* this one still runs */
    json_decref(record);
    free(leaf);
    service_close();
}

/* The certificate that the host gets from the authority that signs now. */
static void gets_certificate(unsigned id)
{
    struct authority a;
    struct err err = {0};
    const char *names[] = {"DNS:h1"};
    char *csr, *leaf;
    check_ok(authority_read(w.s.m, service_key, &a));
    check_ok(cert_request_new(a.key, "x", &csr));
    check_ok(cert_sign(csr, "x", names, 1, 100, a.cert, a.key, &leaf, &err));
    tells_certificates(id, leaf);
    authority_free(&a);
    free(csr), free(leaf);
}

static int rotates(const char *step)
{
    ask("cert.rotate", "{'step':'%s'}", step);
    return answered(1000);
}

static enum authority_step step_now(void)
{
    json_t *record = authority_stored(w.s.m);
    enum authority_step step = authority_step(record);
    json_decref(record);
    return step;
}

/* How far the change is: the step, and which hosts it waits for, or does not wait for. */
static void check_change(const char *step, const char *waits_for, const char *away)
{
    ask("cert.list", "{}");
    check_ok(answered(1000));
    const json_t *change = json_obj(last.result, "change");
    char *waits = json_text(json_arr(change, "waits_for"), NULL);
    char *without = json_text(json_arr(change, "away"), NULL);
    check_str(json_str(change, "step"), step);
    check_str(waits, waits_for);
    check_str(without, away);
    check_int(json_str(change, "since") != NULL, strcmp(step, "away") != 0);
    free(waits);
    free(without);
}

static void an_authority_changes_in_order(void **state)
{
    (void)state;
    char *leaf = open_cluster();
    passes(2000);
    check_code(rotates("cancel"), TSR_ECONFLICT);
    check_str(last.why, "no change of the authority is under way");
    check_ok(rotates("begin"));
    check_int(step_now(), AUTHORITY_TRUST);
    check_ok(rotates("cancel"));
    check_int(step_now(), AUTHORITY_STEADY);
    check_ok(rotates("begin"));
    for (unsigned id = 1; id <= 3; id++) {
        tells_certificates(id, leaf);
    }
    check_ok(rotates("finish"));
    check_ok(rotates("finish")); /* asked again */
    check_code(rotates("begin"), TSR_ECONFLICT);
    check_str(last.why, "the hosts are still getting certificates from a new authority");
    w.hosts[3].silent = true;
    gets_certificate(1);
    gets_certificate(2);
    check_int(step_now(), AUTHORITY_ISSUE);
    check_change("issue", "[\"host3\"]", "[]");
    passes(DOWN_MS + 3000);
    check_int(step_now(), AUTHORITY_STEADY); /* the one that is down can come later */
    check_change("away", "[]", "[\"host3\"]");
    check_code(rotates("begin"), TSR_ECONFLICT);
    check_str(last.why, "host host3 has not been back since the last change of the authority: "
                        "start it, or remove it");
    w.hosts[3].silent = false;
    gets_certificate(3);
    passes(3000);
    check_ok(rotates("begin"));
    free(leaf);
    service_close();
}

static void a_host_gets_another_name(void **state)
{
    (void)state;
    json_t *record = NULL;
    free(open_cluster());
    passes(2000);
    static const struct {
        const char *args;
        int code;
        const char *why;
    } refused[] = {
        {"{'host':'nobody','name':'x'}", TSR_ENOENT, "there is no host named nobody"},
        {"{'host':'host2','name':'host3'}", TSR_EEXIST, "another host is named host3"},
        {"{'host':'host2','name':''}", TSR_EINVAL,
         "a host's name has 1 to 63 letters, digits, dots, hyphens and underscores, and begins "
         "with a letter or digit"},
        {"{'host':'host2','name':'a b'}", TSR_EINVAL, NULL},
        {"{'host':'host2','name':'-a'}", TSR_EINVAL, NULL},
        {"{'host':'host2','name':'a/b'}", TSR_EINVAL, NULL},
        {"{'host':'host2','name':'0123456789012345678901234567890123456789012345678901234567890123'"
         "}",
         TSR_EINVAL, NULL},
    };
    for (size_t i = 0; i < array_len(refused); i++) {
        ask("host.name", "%s", refused[i].args);
        check_code(answered(1000), refused[i].code);
        if (refused[i].why != NULL) {
            check_str(last.why, refused[i].why);
        }
    }
    check(command("host.update") == NULL);
    check_ok(run(&w.s, "{'op':'host.update','id':2,'set':{'drain':true}}"));
    ask("host.name", "{'host':'host2','name':'Beta-2.example'}");
    check_ok(answered(1000));
    ask("host.name", "{'host':'Beta-2.example','name':'gamma'}");
    check_ok(answered(1000));
    struct meta_view *v = view(&w.s);
    check_ok(meta_host_get(v, 2, &record));
    meta_view_close(v);
    check_str(json_str(record, "name"), "gamma");
    check(json_bool(record, "drain", false)); /* orders belong to the host, not to its name */
    check_int(json_array_size(json_arr(record, "former")), 2);
    json_decref(record);
    service_close();
}

/* Its settings may still have one of them, so the last eight are kept. */
static void a_host_is_known_by_its_last_names(void **state)
{
    (void)state;
    json_t *record = NULL;
    free(open_cluster());
    passes(2000);
    for (unsigned n = 0; n < 10; n++) {
        ask("host.name", "{'host':'%s%u','name':'n%u'}", n == 0 ? "host" : "n", n == 0 ? 2 : n - 1,
            n);
        check_ok(answered(1000));
    }
    struct meta_view *v = view(&w.s);
    check_ok(meta_host_get(v, 2, &record));
    meta_view_close(v);
    char *former = json_text(json_arr(record, "former"), NULL);
    check_str(former, "[\"n1\",\"n2\",\"n3\",\"n4\",\"n5\",\"n6\",\"n7\",\"n8\"]");
    free(former);
    json_decref(record);
    check_ok(run(&w.s, "{'op':'host.remove','id':3}"));
    ask("host.name", "{'host':'n9','name':'host3'}");
    check_code(answered(1000), TSR_EEXIST);
    check_str(last.why, "host3 is the name of a host that was removed: only a host that joins can "
                        "take it over");
    service_close();
}

/* A host that is off follows later. */
static void a_rotation_begins_while_a_host_is_off(void **state)
{
    (void)state;
    char *leaf = open_cluster();
    w.hosts[3].silent = true;
    passes(DOWN_MS + 1000);
    check_ok(rotates("begin"));
    free(leaf);
    service_close();
}

/* What host 2 asks of this one; the code of the answer. */
static int asked_by_host2(const char *method, json_t *args)
{
    arrives(2, PEER_CONTROL, json_pack("{s:s,s:o}", "method", method, "args", args));
    sim_run_for(w.sim, 100);
    return w.hosts[2].refused;
}

/* Certificates that as JSON are @size bytes. */
static json_t *certificates_of(size_t size)
{
    json_t *args = json_pack("{s:{s:s,s:[]}}", "certificates", "host", "", "trusted"), *given;
    size_t least;
    given = json_obj(args, "certificates");
    free(json_text(given, &least));
    char *text = calloc(1, size - least + 1);
    assert_non_null(text);
    memset(text, 'x', size - least);
    json_set_str(given, "host", text);
    free(text);
    return args;
}

static void a_host_tells_its_certificates(void **state)
{
    (void)state;
    json_t *record = NULL;
    free(open_cluster());
    check_code(asked_by_host2("host.certificates", json_object()), TSR_EINVAL);
    check_str(json_str(w.hosts[2].answer, "error"),
              "a host tells its certificate and whom it trusts");
    check_code(
        asked_by_host2("host.certificates", json_pack("{s:{s:[]}}", "certificates", "trusted")),
        TSR_EINVAL);
    check_code(
        asked_by_host2("host.certificates", json_pack("{s:{s:s}}", "certificates", "host", "x")),
        TSR_EINVAL);
    check_code(asked_by_host2("host.certificates", certificates_of(64 * 1024 + 1)), TSR_EINVAL);
    check(command("host.update") == NULL);
    check_ok(asked_by_host2("host.certificates", certificates_of(64 * 1024)));
    struct meta_view *v = view(&w.s);
    check_ok(meta_host_get(v, 2, &record)); /* its own record, whatever it says */
    meta_view_close(v);
    check_int(strlen(json_str_or(json_obj(record, "certificates"), "host", "")),
              64 * 1024 - strlen("{\"host\":\"\",\"trusted\":[]}"));
    json_decref(record);
    service_close();
}

static void another_host_passes_the_order_to_renew_on(void **state)
{
    (void)state;
    free(open_cluster());
    check_ok(asked_by_host2("cert.renew", json_object()));
    check_int(renewals, 1);
    renewal_code = TSR_ENOSPC;
    check_code(asked_by_host2("cert.renew", json_object()), TSR_ENOSPC);
    check_str(json_str(w.hosts[2].answer, "error"),
              "the certificate was not renewed: the disk is full");
    w.call_code = TSR_ENOSPC; /* and so it is told there */
    w.call_answer = "{'error':'the disk is full'}";
    ask("cert.renew", "{'host':'host2'}");
    check_code(answered(1000), TSR_ENOSPC);
    check_str(last.why, "host host2: the disk is full");
    service_close();
}

/* Each certificate says which authority signed it, also while these change. */
static void check_signer(const char *want)
{
    ask("cert.list", "{}");
    check_ok(answered(1000));
    check_str(json_str(first_of("certificates"), "authority"), want);
}

static void the_list_says_who_signed_a_certificate(void **state)
{
    (void)state;
    char *foreign = open_cluster();
    service_close();
    char *leaf = open_cluster();
    tells_certificates(1, foreign);
    check_signer("other");
    passes(2000);
    check_ok(rotates("begin"));
    for (unsigned id = 1; id <= 3; id++) {
        tells_certificates(id, leaf);
    }
    check_signer("current");
    check_ok(rotates("finish"));
    check_signer("old");
    gets_certificate(1);
    check_signer("current");
    check_str(json_str(json_obj(last.result, "change"), "step"), "issue");
    free(foreign), free(leaf);
    service_close();
}

static void check_authorities(const char *want)
{
    json_t *states = json_array(), *one;
    size_t i;
    ask("cert.list", "{}");
    check_ok(answered(1000));
    json_array_foreach(json_arr(last.result, "authorities"), i, one)
    {
        check_ok(json_array_append(states, json_object_get(one, "state")));
        check(json_str(one, "fingerprint") != NULL && json_str(one, "pem") != NULL);
    }
    char *text = json_text(states, NULL);
    check_str(text, want);
    free(text);
    json_decref(states);
}

static void the_authority_that_signs_is_listed_first(void **state)
{
    (void)state;
    char *leaf = open_cluster();
    passes(2000);
    check_authorities("[\"current\"]");
    check_ok(rotates("begin"));
    check_authorities("[\"current\",\"next\"]");
    for (unsigned id = 1; id <= 3; id++) {
        tells_certificates(id, leaf);
    }
    check_ok(rotates("finish"));
    check_authorities("[\"current\",\"old\"]");
    free(leaf);
    service_close();
}

/* Its record is damaged, so it cannot sign the next one. */
static void an_authority_that_cannot_sign_is_not_replaced(void **state)
{
    (void)state;
    json_t *record;
    free(open_cluster());
    passes(2000);
    check_ok(authority_record(service_key, "no certificate", "no key", &record));
    char *text = json_text(record, NULL);
    check_ok(run(&w.s, "{'op':'dir.put','kind':'secret','id':'ca','value':%s}", text));
    size_t before = json_array_size(w.commands);
    check(rotates("begin") != 0);
    check(strstr(last.why, "no new authority can be made: ") == last.why);
    check_int(json_array_size(w.commands), before);
    free(text);
    json_decref(record);
    service_close();
}

/* A host may have a certificate of its own for clients. */
static void a_certificate_for_clients_is_listed_besides(void **state)
{
    (void)state;
    char *leaf = open_cluster(), *text;
    json_t *value = json_pack("{s:s,s:s,s:[]}", "host", leaf, "api", leaf, "trusted");
    text = json_text(value, NULL);
    check_ok(run(&w.s, "{'op':'host.update','id':1,'set':{'certificates':%s}}", text));
    ask("cert.list", "{}");
    check_ok(answered(1000));
    const json_t *list = json_arr(last.result, "certificates");
    check_int(json_array_size(list), 4);
    check_str(json_str(json_array_get(list, 0), "for"), "hosts");
    check_str(json_str(json_array_get(list, 1), "for"), "clients");
    check_str(json_str(json_array_get(list, 1), "host"), "host1");
    free(leaf), free(text);
    json_decref(value);
    service_close();
}

TEST_MAIN(cmocka_unit_test(any_host_lists_all_certificates),
          cmocka_unit_test(a_host_tells_its_certificates),
          cmocka_unit_test(a_host_is_known_by_its_last_names),
          cmocka_unit_test(a_rotation_begins_while_a_host_is_off),
          cmocka_unit_test(another_host_passes_the_order_to_renew_on),
          cmocka_unit_test(the_list_says_who_signed_a_certificate),
          cmocka_unit_test(the_authority_that_signs_is_listed_first),
          cmocka_unit_test(an_authority_that_cannot_sign_is_not_replaced),
          cmocka_unit_test(a_certificate_for_clients_is_listed_besides),
          cmocka_unit_test(the_days_of_a_certificate_are_counted),
          cmocka_unit_test(a_host_renews_when_it_is_told),
          cmocka_unit_test(an_authority_waits_for_hosts_and_operators),
          cmocka_unit_test(an_authority_changes_in_order),
          cmocka_unit_test(a_host_gets_another_name))
