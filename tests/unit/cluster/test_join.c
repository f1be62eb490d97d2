/* One-time tokens, and the admission of hosts that bring one. */
#include "service.h"

#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/str.h"
#include "tessera/cluster/authority.h"
#include "tessera/cluster.h"
#include "tessera/sys/cert.h"

static char *csr;

static void open_cluster(unsigned hosts)
{
    char *cert, *key, *text;
    json_t *record;
    service_open(hosts, hosts);
    if (csr == NULL) {
        check_ok(cert_key_new(&key));
        check_ok(cert_request_new(key, "new", &csr));
        free(key);
    }
    check_ok(cert_authority_new("cluster", 10, &cert, &key));
    check_ok(authority_record(service_key, cert, key, &record));
    text = json_text(record, NULL);
    check_ok(run(&w.s, "{'op':'dir.put','kind':'secret','id':'ca','value':%s}", text));
    free(text);
    json_decref(record);
    free(cert);
    free(key);
}

/* A new token; lives until the next one. */
static const char *token_new(const char *args)
{
    static char token[2100];
    ask("token.create", "%s", args);
    check_ok(answered(1000));
    snprintf(token, sizeof(token), "%s", json_str_or(last.result, "token", ""));
    return token;
}

/* A host @name at port @port asks to join with @secret; the answer's code. */
static int admit_as(const char *version, const char *secret, const char *name, unsigned port)
{
    char raft[32];
    snprintf(raft, sizeof(raft), "new:%u", port);
    json_t *args =
        json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:[s,i]}", "secret", secret, "csr", csr, "name",
                  name, "api_url", "https://new:9292", "peer_address", "new:9293", "raft_address",
                  raft, "version", version, "alt_names", "DNS:new", 5);
    char *text = json_text(args, NULL);
    json_decref(args);
    ask("host.admit", "%s", text);
    free(text);
    return answered(1000);
}

static int admit(const char *secret, const char *name, unsigned port)
{
    return admit_as("9", secret, name, port);
}

static void a_host_before_the_previous_release_is_refused_and_keeps_its_token(void **state)
{
    (void)state;
    struct join_token token;
    open_cluster(3);
    check_ok(join_token_parse(token_new("{}"), &token));
    check_code(admit_as("2.0.0", token.secret, "new", 9294), TSR_ECONFLICT);
    check(strstr(last.why, "runs version 2.0.0") != NULL);
    check_int(applied("host.add"), 0);
    check_ok(admit_as("2.1.0", token.secret, "new", 9294));
    service_close();
}

static void a_token_works_once(void **state)
{
    (void)state;
    struct join_token token;
    open_cluster(3);
    check_ok(join_token_parse(token_new("{'role':'witness'}"), &token));
    check_str(json_str(last.result, "role"), "witness");
    check_int(json_int(last.result, "expires_at_us", 0) / 1000000,
              loop_wall_us(w.loop) / 1000000 + TOKEN_LIFE_S);
    check_str(token.address, "https://h1:9292");
    check_int(token.ca[0], 0xca);
    check_ok(admit(token.secret, "new", 9294));
    check_int(json_int(last.result, "host_id", 0), 4);
    check_int(json_int(last.result, "raft_id", 0), 4 << 16 | 1);
    check_int(json_int(last.result, "chunk_bytes", 0), 4096);
    check_int(json_array_size(json_arr(last.result, "hosts")), 3);
    check_str(json_str(json_array_get(json_arr(last.result, "hosts"), 2), "peer_address"),
              "h3:9293");
    const char *cert = json_str(last.result, "cert");
    const char *names[] = {"DNS:new"};
    check(cert_serves(cert, names, 1, 0, loop_wall_us(w.loop) / 1000000));
    json_t *record = NULL;
    struct meta_view *v = view(&w.s);
    check_ok(meta_host_get(v, 4, &record));
    meta_view_close(v);
    check_str(json_string_value(json_array_get(json_arr(record, "roles"), 0)), "witness");
    json_decref(record);
    passes(1000);
    check(member_of(4 << 16 | 1) != NULL); /* the leader takes it into the group */
    check_str(member_of(4 << 16 | 1)->address, "new:9294");
    check_code(admit(token.secret, "next", 9295), TSR_EFORBIDDEN);
    check_str(last.why, "the join token was used already, or is for another cluster: a token works "
                        "once, make a new one with `tessera cluster token create`");
    service_close();
}

static void a_full_cluster_says_so(void **state)
{
    (void)state;
    struct join_token token;
    char name[24];
    open_cluster(3);
    for (unsigned n = 4; n <= CLUSTER_HOSTS_MAX + 1; n++) {
        (void)snprintf(name, sizeof(name), "new%u", n);
        check_ok(join_token_parse(token_new("{}"), &token));
        check_code(admit(token.secret, name, 10000 + n),
                   n <= CLUSTER_HOSTS_MAX ? 0 : TSR_ECONFLICT);
    }
    check(strstr(last.why, "has 64 hosts, and accepts no more") != NULL);
    check_ok(run(&w.s, "{'op':'host.state','id':4,'state':'down'}"));
    check_ok(admit(token.secret, "new4", 10004)); /* this one has its place */
    service_close();
}

static void a_token_ends(void **state)
{
    (void)state;
    struct join_token token;
    open_cluster(1);
    check_ok(join_token_parse(token_new("{}"), &token));
    sim_run_for(w.sim, (TOKEN_LIFE_S + 1) * 1000ull);
    check_code(admit(token.secret, "new", 9294), TSR_EFORBIDDEN);
    check(strstr(last.why, "the join token expired at 2026-") == last.why);
    check_int(applied("host.add") + applied("batch"), 0);
    service_close();
}

static void what_a_request_lacks_is_named(void **state)
{
    (void)state;
    static const char *const needed[] = {"secret",  "csr",          "name",
                                         "api_url", "peer_address", "raft_address"};
    open_cluster(1);
    for (size_t i = 0; i < array_len(needed); i++) {
        char want[64];
        for (unsigned empty = 0; empty < 2; empty++) {
            json_t *args = json_object();
            for (size_t k = 0; k < array_len(needed); k++) {
                if (k != i || empty != 0) {
                    json_set_str(args, needed[k], k != i ? "x" : "");
                }
            }
            char *text = json_text(args, NULL);
            json_decref(args);
            ask("host.admit", "%s", text);
            free(text);
            check_code(answered(100), TSR_EINVAL);
            snprintf(want, sizeof(want), "the request to join lacks %s", needed[i]);
            check_str(last.why, want);
        }
    }
    service_close();
}

static void names_and_addresses_are_taken_by_one_host(void **state)
{
    (void)state;
    struct join_token token;
    open_cluster(3);
    check_ok(join_token_parse(token_new("{}"), &token));
    check_code(admit(token.secret, "host3", 9294), TSR_EEXIST);
    check(strstr(last.why, "a host named host3 is up in this cluster: ") == last.why);
    snprintf(w.group.members[1].address, MEMBER_ADDRESS_MAX, "new:9294");
    check_code(admit(token.secret, "new", 9294), TSR_EEXIST);
    check_str(last.why, "new:9294 is the address of host host2: join under that name, remove that "
                        "host first, or use another port");
    /* One that is down comes back under its name, with its address, as the next incarnation. */
    w.hosts[2].silent = true;
    passes(DOWN_MS + 1000);
    check_ok(admit(token.secret, "host2", 9294));
    check_int(json_int(last.result, "host_id", 0), 2);
    check_int(json_int(last.result, "raft_id", 0), 2 << 16 | 2);
    check_int(json_array_size(json_arr(last.result, "hosts")), 2);
    service_close();
}

/* Of two hosts, one was emptied. The other one cannot record that it is down, so waiting is no use.
 */
static void without_a_leader_nobody_is_told_to_wait(void **state)
{
    (void)state;
    struct join_token token;
    open_cluster(2);
    check_ok(join_token_parse(token_new("{}"), &token));
    leads(false);
    w.group.leader = 0;
    check_code(admit(token.secret, "host2", 9294), TSR_ENOQUORUM);
    check_str(last.why, "no majority of voters can be reached, so no host can join: `tessera "
                        "status` on a host of the cluster says what to do");
    service_close();
}

/* The general advice names an Idempotency-Key, which a host that joins does not have. */
static void a_leader_that_loses_its_majority_says_how_to_go_on(void **state)
{
    (void)state;
    struct join_token token;
    open_cluster(3);
    check_ok(join_token_parse(token_new("{}"), &token));
    w.no_majority = true;
    check_code(admit(token.secret, "new", 9294), TSR_ENOQUORUM);
    check_str(last.why, "no majority of voters can be reached. Try again later; if the token "
                        "counts as used then, make a new one");
    w.no_majority = false;
    check_ok(admit(token.secret, "new", 9294));
    service_close();
}

/* Somebody emptied it, replaced its disk, and lets it join under its old name. */
static void a_host_that_joins_again_is_not_emptied_any_more(void **state)
{
    (void)state;
    static const struct {
        const char *order;
        bool lasts;
    } rows[] = {{"drain", false}, {"drain_paused", false}, {"maintenance", true}};
    for (size_t i = 0; i < array_len(rows); i++) {
        for (unsigned left = 0; left < 2; left++) {
            struct join_token token;
            json_t *record = NULL;
            open_cluster(3);
            check_ok(join_token_parse(token_new("{}"), &token));
            w.hosts[2].silent = true;
            passes(DOWN_MS + 1000);
            check_ok(run(&w.s, "{'op':'host.update','id':2,'set':{'%s':true}}", rows[i].order));
            if (left == 1) { /* earlier versions removed hosts and left their orders */
                check_ok(run(&w.s, "{'op':'host.remove','id':2}"));
            }
            check_ok(admit(token.secret, "host2", 9294));
            check_int(json_int(last.result, "host_id", 0), 2);
            struct meta_view *v = view(&w.s);
            check_ok(meta_host_get(v, 2, &record));
            meta_view_close(v);
            check_int(json_bool(record, rows[i].order, !rows[i].lasts), rows[i].lasts);
            json_decref(record);
            service_close();
        }
    }
}

static void without_the_authority_nobody_is_signed(void **state)
{
    (void)state;
    struct join_token token;
    struct authority a;
    open_cluster(1);
    uint8_t other[32] = {1};
    check_code(authority_read(w.s.m, other, &a), TSR_ECORRUPT);
    check(a.cert == NULL && a.key == NULL);
    check_ok(authority_read(w.s.m, service_key, &a));
    check(strstr(a.key, "PRIVATE KEY") != NULL && strstr(a.cert, "CERTIFICATE") != NULL);
    check_str(a.trusted, a.cert);
    authority_free(&a);
    check_ok(join_token_parse(token_new("{}"), &token));
    check_ok(run(&w.s, "{'op':'dir.delete','kind':'secret','id':'ca'}"));
    check_code(admit(token.secret, "new", 9294), TSR_ENOENT);
    check_str(last.why, "the cluster's authority cannot be read on this host");
    service_close();
    open_cluster(1);
    check_ok(join_token_parse(token_new("{}"), &token));
    char *good = csr;
    csr = strdup("no request");
    check(admit(token.secret, "new", 9294) < 0);
    check(last.result == NULL || json_str(last.result, "cert") == NULL);
    free(csr);
    csr = good;
    service_close();
}

static void a_token_names_other_hosts_those_that_are_up_first(void **state)
{
    (void)state;
    struct join_token token;
    open_cluster(4);
    w.hosts[2].silent = true;
    passes(DOWN_MS + 1000);
    json_t *addresses = join_token_addresses(token_new("{}"));
    char *text = json_text(addresses, NULL);
    check_str(text, "[\"https://h1:9292\",\"https://h3:9292\",\"https://h4:9292\","
                    "\"https://h2:9292\"]");
    free(text);
    json_decref(addresses);
    check_ok(run(&w.s, "{'op':'host.remove','id':2}")); /* it may serve another cluster by now */
    addresses = join_token_addresses(token_new("{}"));
    check_int(json_array_size(addresses), 3);
    json_decref(addresses);
    check_ok(join_token_parse(json_str_or(last.result, "token", ""), &token));
    check_ok(admit(token.secret, "new", 9295));
    check_int(json_array_size(json_arr(last.result, "hosts")), 3); /* whom it may ask */
    ask("token.create", "{'role':'king'}");
    check_code(answered(100), TSR_EINVAL);
    service_close();
}

static void a_token_has_room_for_seven_others_or_a_thousand_bytes(void **state)
{
    (void)state;
    char longer[251];
    open_cluster(2);
    memset(longer, 'x', 250);
    longer[250] = '\0';
    for (unsigned n = 3; n <= 12; n++) {
        check_ok(run(&w.s,
                     "{'op':'host.add','name':'more%u','zone':'','roles':['image'],'api_url':"
                     "'https://m%u','peer_address':'m%u:1','raft_address':'m%u:2','version':'1'}",
                     n, n, n, n));
    }
    json_t *addresses = join_token_addresses(token_new("{}"));
    check_int(json_array_size(addresses), 8);
    json_decref(addresses);
    for (unsigned n = 3; n <= 12; n++) {
        check_ok(run(&w.s, "{'op':'host.update','id':%u,'set':{'api_url':'%s'}}", n, longer));
    }
    addresses = join_token_addresses(token_new("{}"));
    check_int(json_array_size(addresses), 5); /* this host, host 2, and three long ones */
    json_decref(addresses);
    service_close();
}

static void a_request_with_one_key_makes_one_token(void **state)
{
    (void)state;
    char first[2100];
    open_cluster(1);
    const char *key = "{'key':{'id':'000102030405060708090a0b0c0d0e0f','fp':'f'}}";
    snprintf(first, sizeof(first), "%s", token_new(key));
    sim_run_for(w.sim, 5000);
    check_str(token_new(key), first);
    check(strcmp(token_new("{}"), first) != 0);
    check(strcmp(token_new("{'key':{'id':'010102030405060708090a0b0c0d0e0f','fp':'f'}}"), first) !=
          0);
    service_close();
}

/* As mail programs, terminals and people deliver it. */
static void tokens_are_read_with_whatever_is_between_their_letters(void **state)
{
    (void)state;
    struct join_token want, have;
    char text[2200], filled[2300];
    open_cluster(1);
    snprintf(text, sizeof(text), "%s", token_new("{}"));
    check_ok(join_token_parse(text, &want));
    snprintf(filled, sizeof(filled), "\"'` \t%.20s\r\n\xc2\xa0%s\xe2\x80\x9d\n", text, text + 20);
    check_ok(join_token_parse(filled, &have));
    check_mem(&have, &want, sizeof(want));
    static const char *const bad[] = {"", "e30", "eyJhZGRyZXNzIjoieCJ9", "???", " \n"};
    for (size_t i = 0; i < array_len(bad); i++) {
        check_code(join_token_parse(bad[i], &have), TSR_EINVAL);
    }
    check(join_token_addresses("e30") == NULL);
    /* The longest: 2048 bytes that count. */
    char json[1600];
    int n = snprintf(json, sizeof(json), "{\"address\":\"a\",\"ca\":\"%064d\",\"secret\":\"s\"", 0);
    memset(json + n, ' ', 1536 - (size_t)n);
    json[1535] = '}';
    base64url_encode(json, 1536, text);
    check_int(strlen(text), 2048);
    check_ok(join_token_parse(text, &have));
    strcat(text, "A");
    check_code(join_token_parse(text, &have), TSR_EINVAL);
    service_close();
}

static void a_malformed_request_leaves_the_token_good(void **state)
{
    (void)state;
    struct join_token token;
    char garbage[] = "no certificate request";
    open_cluster(3);
    check_ok(join_token_parse(token_new("{}"), &token));
    char *good = csr;
    csr = garbage;
    check_code(admit(token.secret, "other", 9295), TSR_EINVAL);
    csr = good;
    check_str(last.why, "the certificate request is damaged");
    check_ok(admit(token.secret, "new", 9294));
    check_int(json_int(last.result, "host_id", 0), 4); /* so no other host was recorded */
    service_close();
}

TEST_MAIN(cmocka_unit_test(a_malformed_request_leaves_the_token_good),
          cmocka_unit_test(a_token_works_once),
          cmocka_unit_test(a_host_before_the_previous_release_is_refused_and_keeps_its_token),
          cmocka_unit_test(a_full_cluster_says_so),
          cmocka_unit_test(a_leader_that_loses_its_majority_says_how_to_go_on),
          cmocka_unit_test(a_token_ends), cmocka_unit_test(what_a_request_lacks_is_named),
          cmocka_unit_test(names_and_addresses_are_taken_by_one_host),
          cmocka_unit_test(without_a_leader_nobody_is_told_to_wait),
          cmocka_unit_test(a_host_that_joins_again_is_not_emptied_any_more),
          cmocka_unit_test(without_the_authority_nobody_is_signed),
          cmocka_unit_test(a_token_names_other_hosts_those_that_are_up_first),
          cmocka_unit_test(a_token_has_room_for_seven_others_or_a_thousand_bytes),
          cmocka_unit_test(a_request_with_one_key_makes_one_token),
          cmocka_unit_test(tokens_are_read_with_whatever_is_between_their_letters))
