/* What certificates say, and whom hosts accept. */
#include <stdlib.h>

#include "test.h"

#include <openssl/x509_vfy.h>

#include "sys/keys/pem.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/cert_about.h"

static char *leaf_of(const char *name, const char *key, const char *ca, const char *ca_key)
{
    const char *names[] = {"DNS:a.example", "IP:192.0.2.7", "IP:2001:db8::1"};
    char *csr = NULL, *cert = NULL;
    struct err err = {0};
    check_ok(cert_request_new(key, name, &csr));
    check_ok(cert_sign(csr, name, names, 3, 30, ca, ca_key, &cert, &err));
    free(csr);
    return cert;
}

static char *both(const char *a, const char *b)
{
    char *text = NULL;
    check(asprintf(&text, "%s%s", a, b) > 0);
    return text;
}

static void a_certificate_says_who_and_until_when(void **state)
{
    (void)state;
    char *ca, *ca_key, *key, hex[] = "0123456789abcdef";
    check_ok(cert_authority_new("Top", 365, &ca, &ca_key));
    check_ok(cert_key_new(&key));
    char *leaf = leaf_of("host-1", key, ca, ca_key);
    json_t *about = cert_about(leaf);
    check_str(json_str(about, "subject"), "host-1");
    check_str(json_str(about, "issuer"), "Top");
    const json_t *names = json_arr(about, "names");
    check_int(json_array_size(names), 3);
    check_str(json_string_value(json_array_get(names, 1)), "IP:192.0.2.7");
    check_str(json_string_value(json_array_get(names, 2)), "IP:2001:db8::1");
    check(json_int(about, "until_s", 0) - json_int(about, "from_s", 0) >= 60 * 86400);
    check_int(strspn(json_str(about, "fingerprint"), hex), 64);
    json_decref(about);
    check(cert_issued_by(leaf, ca));
    check(cert_issued_by(ca, ca));
    check(!cert_issued_by(ca, leaf));
    check(cert_about("") == NULL && cert_about("no certificate") == NULL);
    check(!cert_issued_by("", ca) && !cert_issued_by(leaf, ""));
    free(ca), free(ca_key), free(key), free(leaf);
}

static void a_link_leads_to_the_authority_before(void **state)
{
    (void)state;
    char *old, *old_key, *new, *new_key, *key, *link = NULL, *other, *other_key;
    check_ok(cert_authority_new("Same", 365, &old, &old_key));
    check_ok(cert_authority_new("Same", 365, &new, &new_key));
    check_ok(cert_authority_new("Other", 365, &other, &other_key));
    check_ok(cert_key_new(&key));
    check_ok(cert_authority_link(new, old, old_key, 365, &link));
    char *leaf = leaf_of("host-1", key, new, new_key), *chain = both(leaf, link);
    char *trusted = both(old, new);
    check(cert_accepted(leaf, new, NULL));
    check(!cert_accepted(leaf, old, NULL));
    check(cert_accepted(chain, old, NULL));
    check(cert_accepted(chain, new, ""));
    check(cert_accepted(leaf, trusted, NULL));
    check(!cert_accepted(chain, other, NULL));
    /* only with the same name, as the old one allows no other authority below it */
    char *none = NULL;
    check_code(cert_authority_link(other, old, old_key, 365, &none), TSR_EINVAL);
    check_code(cert_authority_link(new, old, "", 365, &none), TSR_EINVAL);
    check(none == NULL);
    free(old), free(old_key), free(new), free(new_key), free(key), free(link), free(other);
    free(other_key), free(leaf), free(chain), free(trusted);
}

static X509 *parsed(const char *pem)
{
    BIO *in = pem_bio(pem);
    X509 *cert = pem_cert(in);
    check(cert != NULL);
    BIO_free(in);
    return cert;
}

/* What a client says that keeps to the letter of RFC 5280, as Python does from 3.13 on. @link: what
 * the host sends after its own certificate, or NULL. */
static const char *strict_client(const char *leaf, const char *link, const char *trusted)
{
    X509 *host = parsed(leaf), *between = link != NULL ? parsed(link) : NULL;
    X509 *root = parsed(trusted);
    STACK_OF(X509) *sent = sk_X509_new_null();
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *look = X509_STORE_CTX_new();
    check(between == NULL || sk_X509_push(sent, between) == 1);
    check_int(X509_STORE_add_cert(store, root), 1);
    check_int(X509_STORE_CTX_init(look, store, host, sent), 1);
    check_int(X509_STORE_CTX_set_default(look, "ssl_server"), 1);
    X509_STORE_CTX_set_flags(look, X509_V_FLAG_X509_STRICT);
    (void)X509_verify_cert(look);
    const char *said = X509_verify_cert_error_string(X509_STORE_CTX_get_error(look));
    X509_STORE_CTX_free(look);
    X509_STORE_free(store);
    sk_X509_free(sent);
    X509_free(host), X509_free(between), X509_free(root);
    return said;
}

static void strict_clients_accept_them(void **state)
{
    (void)state;
    char *old, *old_key, *new, *new_key, *key, *link = NULL;
    check_ok(cert_authority_new("Same", 365, &old, &old_key));
    check_ok(cert_authority_new("Same", 365, &new, &new_key));
    check_ok(cert_authority_link(new, old, old_key, 365, &link));
    check_ok(cert_key_new(&key));
    char *before = leaf_of("host-1", key, old, old_key),
         *after = leaf_of("host-1", key, new, new_key);
    check_str(strict_client(before, NULL, old), "ok");
    check_str(strict_client(after, NULL, new), "ok");
    check_str(strict_client(after, link, old), "ok"); /* while the authority is being changed */
    check_str(strict_client(after, link, new), "ok");
    check(strcmp(strict_client(after, NULL, old), "ok") != 0);
    free(old), free(old_key), free(new), free(new_key), free(key), free(link);
    free(before), free(after);
}

static void a_known_peer_has_its_name_and_key(void **state)
{
    (void)state;
    char *ca, *ca_key, *other, *other_key, *key, *another;
    check_ok(cert_authority_new("One", 365, &ca, &ca_key));
    check_ok(cert_authority_new("Two", 365, &other, &other_key));
    check_ok(cert_key_new(&key));
    check_ok(cert_key_new(&another));
    char *first = leaf_of("host-1", key, ca, ca_key), *renewed = leaf_of("host-1", key, ca, ca_key),
         *renamed = leaf_of("host-2", key, ca, ca_key),
         *false_one = leaf_of("host-1", another, ca, ca_key);
    check(!cert_accepted(renewed, other, NULL));
    check(cert_accepted(renewed, other, first));
    check(!cert_accepted(renamed, other, first));
    check(!cert_accepted(false_one, other, first));
    check(!cert_accepted(first, "", ""));
    free(ca), free(ca_key), free(other), free(other_key), free(key), free(another);
    free(first), free(renewed), free(renamed), free(false_one);
}

static void the_key_of_a_certificate_is_found(void **state)
{
    (void)state;
    char *ca, *ca_key, *a, *b, *found = NULL;
    check_ok(cert_authority_new("One", 365, &ca, &ca_key));
    check_ok(cert_key_new(&a));
    check_ok(cert_key_new(&b));
    char *leaf = leaf_of("host-1", b, ca, ca_key), *keys = both(a, b);
    check_ok(cert_key_of(leaf, keys, &found));
    check_str(found, b);
    free(found);
    found = NULL;
    check_code(cert_key_of(leaf, a, &found), TSR_EINVAL);
    check_code(cert_key_of("", keys, &found), TSR_EINVAL);
    check(found == NULL);
    free(ca), free(ca_key), free(a), free(b), free(leaf), free(keys);
}

TEST_MAIN(cmocka_unit_test(a_certificate_says_who_and_until_when),
          cmocka_unit_test(a_link_leads_to_the_authority_before),
          cmocka_unit_test(strict_clients_accept_them),
          cmocka_unit_test(a_known_peer_has_its_name_and_key),
          cmocka_unit_test(the_key_of_a_certificate_is_found))
