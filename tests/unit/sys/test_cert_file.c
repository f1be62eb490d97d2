/* What is found wrong with certificate files before clients do.
 * tests/scenario/network/test_certificates.py has the chains with intermediates, and the status
 * that tells of them. */
#include <stdlib.h>
#include <time.h>

#include <openssl/pem.h>

#include "heap.h"
#include "sys/keys/pem.h"
#include "test.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/cert_file.h"

static char *ca, *ca_key, *key, *cert;
static const char *const names[] = {"DNS:images.example.org", "IP:192.0.2.1"};

static int make(void **state)
{
    char *csr = NULL;
    (void)state;
    check_ok(cert_authority_new("Authority", 365, &ca, &ca_key));
    check_ok(cert_key_new(&key));
    check_ok(cert_request_new(key, "host", &csr));
    check_ok(cert_sign(csr, "host", names, 2, 30, ca, ca_key, &cert, NULL));
    free(csr);
    return 0;
}

static int drop(void **state)
{
    (void)state;
    free(ca), free(ca_key), free(key), free(cert);
    return 0;
}

/* @second may be "". */
static struct cert_facts facts_of(const char *first, const char *second, const char *with_key,
                                  const char *const *wanted, size_t count)
{
    char text[16384];
    struct cert_facts facts;
    (void)snprintf(text, sizeof(text), "%s%s", first, second);
    check_ok(cert_chain_facts(text, with_key, wanted, count, &facts, NULL));
    return facts;
}

static void a_good_file_has_its_dates_and_no_trouble(void **state)
{
    (void)state;
    int64_t now = time(NULL), day = 86400;
    struct cert_facts f = facts_of(cert, ca, key, names + 1, 1);
    check_str(f.trouble, "");
    check_str(f.issuer, "");
    check(f.from_s < now && f.until_s > now + 29 * day && f.until_s < now + 31 * day);
    f = facts_of(cert, "", key, NULL, 0);
    check_str(f.trouble, "");
    check_str(f.issuer, "Authority"); /* which clients must have */
    check_ok(cert_trusted_facts(ca, &f, NULL));
    check(f.from_s < now && f.until_s > now + 364 * day);
}

/* The host's key, under a passphrase. */
static const char *locked_key(void)
{
    static char text[4096], secret[] = "secret";
    BIO *in = pem_bio(key), *out = BIO_new(BIO_s_mem());
    EVP_PKEY *open = pem_key(in, NULL);
    check_int(PEM_write_bio_PKCS8PrivateKey(out, open, EVP_aes_256_cbc(), secret, 6, NULL, NULL),
              1);
    check(BIO_read(out, text, sizeof(text) - 1) > 0);
    EVP_PKEY_free(open);
    BIO_free(in);
    BIO_free(out);
    return text;
}

static void each_trouble_has_its_own_words(void **state)
{
    (void)state;
    const char *others[] = {"DNS:other.example.org"};
    check(strstr(facts_of(cert, ca, ca_key, NULL, 0).trouble, "wrong order") != NULL);
    check(strstr(facts_of(ca, cert, key, NULL, 0).trouble, "wrong order") != NULL);
    check(strstr(facts_of(cert, "", ca_key, NULL, 0).trouble, "another certificate") != NULL);
    check(strstr(facts_of(cert, "", locked_key(), NULL, 0).trouble, "passphrase") != NULL);
    check(strstr(facts_of(cert, "", "no key", NULL, 0).trouble, "cannot be read") != NULL);
    check(strstr(facts_of(cert, "", "", NULL, 0).trouble, "cannot be read") != NULL);
    check(strstr(facts_of(ca, "", ca_key, NULL, 0).trouble, "names no host") != NULL);
    check(strstr(facts_of(cert, ca, key, others, 1).trouble, "(other.example.org)") != NULL);
}

/* @pem without the extension @nid (0: with all), signed again. */
static const char *signed_again(const char *pem, int nid, const EVP_MD *digest)
{
    static char text[4096];
    BIO *in = pem_bio(pem), *key_in = pem_bio(ca_key), *out = BIO_new(BIO_s_mem());
    X509 *x = PEM_read_bio_X509(in, NULL, NULL, NULL);
    EVP_PKEY *signer = pem_key(key_in, NULL);
    int at = nid != 0 ? X509_get_ext_by_NID(x, nid, -1) : -1;
    check(nid == 0 || at >= 0);
    if (at >= 0) {
        X509_EXTENSION_free(X509_delete_ext(x, at));
    }
    check(X509_sign(x, signer, digest) > 0);
    check_int(PEM_write_bio_X509(out, x), 1);
    int n = BIO_read(out, text, sizeof(text) - 1);
    check(n > 0);
    text[n] = '\0';
    X509_free(x);
    EVP_PKEY_free(signer);
    BIO_free(in);
    BIO_free(key_in);
    BIO_free(out);
    return text;
}

static const char *lacking(const char *pem, int nid)
{
    return signed_again(pem, nid, EVP_sha256());
}

/* The root is not counted: clients have it. */
static void the_shortest_term_of_the_chain_counts(void **state)
{
    (void)state;
    int64_t now = time(NULL), day = 86400;
    char *old, *old_key, *link;
    check_ok(cert_authority_new("Authority", 20, &old, &old_key));
    check_ok(cert_authority_link(ca, old, old_key, 10, &link));
    struct cert_facts f = facts_of(cert, link, key, NULL, 0);
    check(f.until_s > now + 9 * day && f.until_s < now + 11 * day);
    f = facts_of(old, "", old_key, NULL, 0); /* a host's own, which nobody else signed */
    check(f.until_s > now + 19 * day && f.until_s < now + 21 * day);
    free(old), free(old_key), free(link);
}

/* Clients know the root, and do not look at its own signature. */
static void a_weak_signature_is_told_unless_it_is_the_roots_own(void **state)
{
    (void)state;
    struct cert_facts f = facts_of(signed_again(cert, 0, EVP_sha1()), ca, key, NULL, 0);
    check(strstr(f.trouble, "signed with SHA1, which is too weak") != NULL);
    f = facts_of(cert, signed_again(ca, 0, EVP_sha1()), key, NULL, 0);
    check_str(f.trouble, "");
}

static void what_only_strict_clients_refuse_is_told_and_accepted(void **state)
{
    (void)state;
    static const char python[] = "Python 3.13 or later refuse it";
    for (int with_ca = 0; with_ca < 2; with_ca++) {
        struct cert_facts f =
            facts_of(lacking(cert, NID_authority_key_identifier), with_ca ? ca : "", key, NULL, 0);
        check(f.mild && strstr(f.trouble, python) != NULL);
        check(strstr(f.trouble, "Authority Key Identifier in \"host\"") != NULL);
    }
    struct cert_facts f = facts_of(cert, lacking(ca, NID_key_usage), key, NULL, 0);
    check(f.mild && strstr(f.trouble, python) != NULL && strstr(f.trouble, "Authority") != NULL);
    f = facts_of(cert, ca, key, NULL, 0);
    check(!f.mild);
}

static void the_renewal_is_due_in_the_last_quarter_and_month(void **state)
{
    (void)state;
    enum { DAY = 86400 };
    static const int64_t lives[][2] = {
        {6 * DAY, 36 * 3600}, {44 * DAY, 11 * DAY}, {120 * DAY, 30 * DAY}, {397 * DAY, 30 * DAY}};
    for (size_t i = 0; i < array_len(lives); i++) {
        BIO *in = pem_bio(cert);
        X509 *x = pem_cert(in);
        time_t from = 1800000000;
        check(ASN1_TIME_set(X509_getm_notBefore(x), from) != NULL);
        check(ASN1_TIME_set(X509_getm_notAfter(x), from + lives[i][0]) != NULL);
        check(i2d_re_X509_tbs(x, NULL) > 0); /* drops the encoding that was read */
        char_auto_t *text = pem_text(x);
        struct cert_facts chain, trusted;
        check_ok(cert_chain_outline(text, &chain, NULL));
        check_ok(cert_trusted_facts(text, &trusted, NULL));
        check_int(chain.until_s - chain.due_s, lives[i][1]);
        check_int(trusted.due_s, chain.due_s);
        X509_free(x);
        BIO_free(in);
    }
}

static void a_block_that_cannot_be_read_is_named(void **state)
{
    (void)state;
    char_auto_t *cut = strndup(ca, strlen(ca) - 60), *wrong = strdup(ca);
    struct cert_facts f = facts_of(cert, cut, key, NULL, 0);
    check(f.trouble[0] == '\0' && strstr(f.unread, "block 2") && strstr(f.unread, "cut off"));
    memset(strchr(wrong, '\n') + 1, 'A', 8);
    check(strstr(facts_of(cert, wrong, key, NULL, 0).unread, "no certificate") != NULL);
    f = facts_of(wrong, ca, key, NULL, 0);
    check(!f.mild && strstr(f.trouble, "block 1 (line 1)") != NULL);
    check_str(facts_of(key, cert, key, NULL, 0).unread, "");
}

/* libcurl reads these files, so what can be mended in a chain is a fault here. */
static void authorities_that_openssl_misses_are_told(void **state)
{
    (void)state;
    int whole = (int)strlen(ca);
    const struct {
        int first;
        const char *between, *says;
    } cases[] = {
        {whole, "# The second one\r\n", NULL},
        {whole - 1, "", "none of its CAs is trusted, because its block 1 (line 1) has no line end"},
        {whole, "  ", "not all of its CAs are trusted, because its block 2"},
        {whole - 60, "\n", "its block 1 (line 1) is cut off"},
    };
    for (size_t i = 0; i < array_len(cases); i++) {
        char text[8192];
        struct cert_facts f;
        (void)snprintf(text, sizeof(text), "%.*s%s%s", cases[i].first, ca, cases[i].between, cert);
        check_ok(cert_trusted_facts(text, &f, NULL));
        check(cases[i].says != NULL ? f.mild && strstr(f.trouble, cases[i].says) != NULL
                                    : f.trouble[0] == '\0');
    }
}

/* Damaged files are refused or judged, and read no memory of others. */
static void damaged_files_are_no_danger(void **state)
{
    (void)state;
    struct cert_facts facts;
    struct err err = {0};
    check_code(cert_chain_facts("", key, NULL, 0, &facts, &err), TSR_EINVAL);
    check(strstr(err.msg, "no certificate") != NULL);
    for (uint64_t n = 0; heap_can_fail() && n < 2; n++) {
        heap_fail(n, false);
        check_code(cert_chain_facts(cert, key, NULL, 0, &facts, &err), TSR_ENOMEM);
        check(heap_ok());
        check_str(err.msg, "out of memory");
    }
    check_code(cert_trusted_facts(key, &facts, &err), TSR_EINVAL);
    uint32_t seed = 1;
    for (int n = 0; n < 300; n++) {
        char *copy = strdup(cert);
        for (int k = 0; k < 3; k++) {
            seed = seed * 1664525U + 1013904223U;
            copy[(seed >> 8) % strlen(cert)] = "A/+z9\n=-"[seed >> 29];
        }
        if (cert_chain_facts(copy, key, names, 2, &facts, &err) == 0) {
            check(strlen(facts.trouble) < sizeof(facts.trouble));
        }
        (void)cert_trusted_facts(copy, &facts, &err);
        free(copy);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_good_file_has_its_dates_and_no_trouble),
        cmocka_unit_test(each_trouble_has_its_own_words),
        cmocka_unit_test(the_shortest_term_of_the_chain_counts),
        cmocka_unit_test(a_weak_signature_is_told_unless_it_is_the_roots_own),
        cmocka_unit_test(what_only_strict_clients_refuse_is_told_and_accepted),
        cmocka_unit_test(the_renewal_is_due_in_the_last_quarter_and_month),
        cmocka_unit_test(a_block_that_cannot_be_read_is_named),
        cmocka_unit_test(authorities_that_openssl_misses_are_told),
        cmocka_unit_test(damaged_files_are_no_danger),
    };
    return cmocka_run_group_tests(tests, make, drop);
}
