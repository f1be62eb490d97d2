/* Which names a certificate covers, and which hosts clients would refuse. */
#include "cluster/certificates/certificates.h"

#include <openssl/x509v3.h>
#include <stdlib.h>

#include "sys/keys/pem.h"
#include "tessera/base/scoped.h"
#include "tessera/cluster/host.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/cert_about.h"
#include "test.h"

#define SHARED "DNS:images.example.test"

static char *certificate_for(const char *name)
{
    char_auto_t *ca = NULL, *key = NULL, *csr = NULL;
    char *cert = NULL;
    check_ok(cert_authority_new("Company", 10, &ca, &key));
    check_ok(cert_request_new(key, "leaf", &csr));
    check_ok(cert_sign(csr, "leaf", &name, 1, 5, ca, key, &cert, &(struct err){0}));
    return cert;
}

static void draw_name(unsigned *seed, char out[32])
{
    static const char *const labels[] = {"a", "A", "ab", "b"};
    int size = 0;
    for (int count = 1 + rand_r(seed) % 4; count > 0; count--) {
        size += snprintf(out + size, (size_t)(32 - size), "%s%s", size > 0 ? "." : "",
                         labels[rand_r(seed) % 4]);
    }
}

static void names_match_as_in_openssl(void **state)
{
    (void)state;
    unsigned seed = 1, matches = 0;
    for (int round = 0; round < 30; round++) {
        char name[32], entry[40];
        draw_name(&seed, name);
        snprintf(entry, sizeof(entry), "DNS:%s%s", round % 2 == 0 ? "*." : "", name);
        char_auto_t *pem = certificate_for(entry);
        json_auto_t *about = cert_about(pem);
        BIO *bio = pem_bio(pem);
        X509 *cert = pem_cert(bio);
        for (int i = 0; i < 300; i++) {
            draw_name(&seed, name);
            bool expected = X509_check_host(cert, name, 0, 0, NULL) == 1;
            check_int(cert_names_cover(json_arr(about, "names"), name), expected);
            matches += expected;
        }
        X509_free(cert);
        BIO_free(bio);
    }
    check(matches > 50);
}

static void addresses_match_only_addresses(void **state)
{
    (void)state;
    json_auto_t *names = json_pack("[s,s]", "IP:2001:db8::1", "DNS:*.0.2.1");
    check(cert_names_cover(names, "2001:DB8:0::1"));
    check(!cert_names_cover(names, "2001:db8::2"));
    check(!cert_names_cover(names, "192.0.2.1"));
}

static json_t *host_with(int id, const char *name)
{
    char_auto_t *cert = name != NULL ? certificate_for(name) : NULL;
    return json_pack("{s:i,s:s,s:[s],s:o,s:{s:s*}}", "id", id, "state", "up", "roles", "image",
                     "api_url", json_sprintf("https://host%d.example.test:9292", id),
                     "certificates", "api", cert);
}

static void a_host_is_named_only_if_clients_can_come_and_would_refuse_it(void **state)
{
    (void)state;
    static const struct {
        const char *installed, *endpoint, *first, *second; /* the last two: api_cert_file */
        bool virtual_ip, second_lacks;
    } cases[] = {
        {.endpoint = SHARED, .virtual_ip = true},
        {.endpoint = SHARED, .first = SHARED, .second_lacks = true},
        {.endpoint = SHARED, .first = SHARED, .second = "DNS:*.example.test"},
        {.endpoint = SHARED, .first = SHARED, .installed = SHARED},
        {.endpoint = SHARED, .installed = SHARED, .second = "DNS:other", .second_lacks = true},
        {.endpoint = "DNS:proxy.example.test", .first = SHARED},
        {.endpoint = "DNS:host1.example.test", .first = "DNS:host1.example.test"},
        {.first = SHARED},
        {.first = SHARED, .virtual_ip = true, .second_lacks = true},
        {.installed = "DNS:*.example.test", .second = SHARED, .virtual_ip = true},
        {.installed = SHARED, .second = "DNS:other", .virtual_ip = true, .second_lacks = true},
    };
    for (size_t i = 0; i < array_len(cases); i++) {
        json_auto_t *records =
            json_pack("[o,o]", host_with(1, cases[i].first), host_with(2, cases[i].second));
        json_auto_t *record =
            cases[i].installed != NULL ? json_pack("{s:[s]}", "names", cases[i].installed) : NULL;
        json_auto_t *endpoints = json_pack("[s*]", cases[i].endpoint);
        hosts_auto_t *hosts = hosts_decode(records);
        const struct coverage all = {record, hosts, endpoints, cases[i].virtual_ip};
        json_auto_t *first = coverage_lacking(&all, hosts_by_id(hosts, 1));
        json_auto_t *second = coverage_lacking(&all, hosts_by_id(hosts, 2));
        if (first != NULL || (second != NULL) != cases[i].second_lacks) {
            fail_msg("case %zu", i);
        }
    }
}

TEST_MAIN(cmocka_unit_test(names_match_as_in_openssl),
          cmocka_unit_test(addresses_match_only_addresses),
          cmocka_unit_test(a_host_is_named_only_if_clients_can_come_and_would_refuse_it))
