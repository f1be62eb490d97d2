/* Certificates and keys as they should not be: refused with the reason, and nobody is asked. */
#include "test.h"

#include <poll.h>
#include <pty.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <openssl/evp.h>
#include <openssl/pem.h>

#include "sys/keys/pem.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/net.h"
#include "tessera/sys/signature.h"

/* A header that says that what follows can only be read with a passphrase. */
static const char locked_cert[] =
    "-----BEGIN CERTIFICATE-----\nProc-Type: 4,ENCRYPTED\n"
    "DEK-Info: AES-256-CBC,00112233445566778899AABBCCDDEEFF\n\n"
    "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n"
    "-----END CERTIFICATE-----\n";

struct made {
    char *cert, *key, *locked_key, *timeless;
};

static char *text_of(BIO *bio)
{
    char *data = NULL;
    long size = BIO_get_mem_data(bio, &data);
    char *text = calloc(1, (size_t)size + 1);
    memcpy(text, data, (size_t)size);
    BIO_free(bio);
    return text;
}

/* The same key, under a passphrase; the same certificate, with an end that is no time. */
static void make(struct made *m)
{
    static char secret[] = "secret";
    check_ok(cert_authority_new("x", 30, &m->cert, &m->key));
    BIO *in = pem_bio(m->key), *out = BIO_new(BIO_s_mem());
    EVP_PKEY *key = pem_key(in, NULL);
    check_int(PEM_write_bio_PKCS8PrivateKey(out, key, EVP_aes_256_cbc(), secret, 6, NULL, NULL), 1);
    m->locked_key = text_of(out);
    BIO_free(in);
    in = pem_bio(m->cert);
    out = BIO_new(BIO_s_mem());
    X509 *cert = pem_cert(in);
    check_int(ASN1_STRING_set(X509_getm_notAfter(cert), "no time at all", -1), 1);
    check(X509_sign(cert, key, EVP_sha256()) != 0);
    check_int(PEM_write_bio_X509(out, cert), 1);
    m->timeless = text_of(out);
    BIO_free(in);
    X509_free(cert);
    EVP_PKEY_free(key);
}

static void made_free(struct made *m)
{
    free(m->cert), free(m->key), free(m->locked_key), free(m->timeless);
}

static void a_server_refuses_them_by_name(void **state)
{
    (void)state;
    struct made m;
    make(&m);
    const struct {
        const char *cert, *key, *reason;
    } cases[] = {
        {m.cert, m.locked_key, "the private key is protected by a passphrase"},
        {m.timeless, m.key, "the dates of the certificate cannot be read"},
        {locked_cert, m.key, "the certificate is protected by a passphrase"},
        {"nothing", m.key, "the certificate cannot be read"},
        {m.cert, "nothing", "the private key cannot be read"},
    };
    for (size_t i = 0; i < array_len(cases); i++) {
        struct err err = {0};
        struct tls *tls = NULL;
        struct tls_options o = {
            .role = TLS_SERVER, .cert_pem = cases[i].cert, .key_pem = cases[i].key};
        check_code(tls_new(&o, &tls, &err), TSR_EINVAL);
        err.msg[strlen(cases[i].reason)] = '\0';
        check_str(err.msg, cases[i].reason);
    }
    made_free(&m);
}

static void a_signature_is_not_checked_with_them(void **state)
{
    (void)state;
    struct made m;
    uint8_t digest[64] = {0};
    struct err err = {0};
    make(&m);
    check_code(signature_check(m.timeless, "ECC_SECP384R1", DIGEST_SHA256, digest, "x", 1,
                               time(NULL), &err),
               TSR_EINVAL);
    check(strstr(err.msg, "dates") != NULL);
    check(!cert_serves(m.timeless, NULL, 0, 0, time(NULL)));
    made_free(&m);
}

/* --- who is asked --------------------------------------------------------------------------- */

/* With a terminal to ask on. */
static void read_locked_texts(void)
{
    struct err err = {0};
    uint8_t digest[64] = {0};
    struct made m;
    struct tls *tls = NULL;
    make(&m);
    struct tls_options o = {.role = TLS_SERVER, .cert_pem = m.cert, .key_pem = m.locked_key};
    bool refused = tls_new(&o, &tls, &err) == TSR_EINVAL &&
                   signature_check(locked_cert, "DSA", DIGEST_SHA256, digest, "x", 1, time(NULL),
                                   &err) == TSR_EINVAL;
    _exit(refused ? 0 : 1);
}

static void nobody_is_asked_for_a_passphrase(void **state)
{
    (void)state;
    int terminal = -1, status = -1;
    char said[200] = "";
    pid_t pid = forkpty(&terminal, NULL, NULL, NULL);
    check(pid >= 0); /* it needs /dev/pts */
    if (pid == 0) {
        read_locked_texts();
    }
    check(pid != -1); /* else this system has no terminals: mount /dev/pts */
    struct pollfd p = {.fd = terminal, .events = POLLIN};
    check_int(poll(&p, 1, 60000), 1); /* a question, or the end */
    ssize_t n = read(terminal, said, sizeof(said) - 1);
    if (n > 0) {
        (void)kill(pid, SIGKILL);
    }
    check_int(waitpid(pid, &status, 0), pid);
    check_str(said, "");
    check_int(status, 0);
    (void)close(terminal);
}

TEST_MAIN(cmocka_unit_test(a_server_refuses_them_by_name),
          cmocka_unit_test(a_signature_is_not_checked_with_them),
          cmocka_unit_test(nobody_is_asked_for_a_passphrase))
