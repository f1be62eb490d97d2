/* The system's settings for OpenSSL may allow protocols that are too old. This service does not.
 * But it keeps their order of cipher suites. */
#include "test.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "sys/net/tls.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/fs.h"

static void settings_of_the_system_bring_back_no_old_protocol(void **state)
{
    (void)state;
    static const char settings[] = "openssl_conf = all\n[all]\nssl_conf = tls\n[tls]\n"
                                   "system_default = old\n[old]\nMinProtocol = TLSv1\n"
                                   "CipherString = DEFAULT@SECLEVEL=0\n"
                                   "Ciphersuites = TLS_AES_256_GCM_SHA384:TLS_AES_128_GCM_SHA256\n";
    const char *path = test_path(test_dir(), "openssl.cnf");
    check_ok(fs_write_file(fs_real(), path, settings, sizeof(settings) - 1));
    check_int(setenv("OPENSSL_CONF", path, 1), 0); /* read at the first call of OpenSSL */
    SSL_CTX *usual = SSL_CTX_new(TLS_method());
    check_int(SSL_CTX_get_min_proto_version(usual), TLS1_VERSION); /* else this tests nothing */
    SSL_CTX_free(usual);

    char *cert, *key;
    check_ok(cert_authority_new("x", 30, &cert, &key));
    for (int server = 0; server < 2; server++) {
        const struct tls_options o = {
            .role = server ? TLS_SERVER : TLS_CLIENT, .cert_pem = cert, .key_pem = key};
        struct tls *tls;
        int fds[2];
        check_ok(tls_new(&o, &tls, NULL));
        check_int(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
        SSL *session = tls_session_new(tls, fds[0], NULL);
        check(session != NULL);
        check_int(SSL_get_min_proto_version(session), TLS1_2_VERSION);
        assert_string_equal(SSL_get_cipher_list(session, 0), "TLS_AES_256_GCM_SHA384");
        SSL_free(session);
        tls_unref(tls);
        close(fds[0]);
        close(fds[1]);
    }
    free(cert);
    free(key);
}

TEST_MAIN(cmocka_unit_test(settings_of_the_system_bring_back_no_old_protocol))
