/* TLS contexts: versions, certificates, verification, application protocol (RFC 7301). */
#include "sys/net/tls.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "sys/keys/pem.h"
#include "sys/keys/trust.h"
#include "sys/net/tls_socket.h"
#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/sys/cert_about.h"
#include "tessera/sys/tls_sni.h"

enum { TLS_ALPN_MAX = 64, TLS_CHAIN_MAX = 8 };

struct tls {
    atomic_uint refs;
    enum tls_role role;
    SSL_CTX *ctx;
    unsigned char alpn[TLS_ALPN_MAX + 1]; /* length byte, then the name */
    unsigned alpn_size;                   /* with the length byte; 0 = none */
    STACK_OF(X509) * known;               /* peers that are accepted by themselves; NULL: none */
    SSL_CTX *named;                       /* of tls_sni_add, or NULL */
    json_t *about_named;                  /* its cert_about */
};

static void sigpipe_ignore_once(void)
{
    struct sigaction now;
    if (sigaction(SIGPIPE, NULL, &now) == 0 && now.sa_handler == SIG_DFL) {
        signal(SIGPIPE, SIG_IGN);
    }
}

void tls_ignore_sigpipe(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, sigpipe_ignore_once);
}

/* The server speaks its protocol or none, so a client that offers only others is refused. */
static int alpn_select(SSL *ssl, const unsigned char **out, unsigned char *out_size,
                       const unsigned char *in, unsigned in_size, void *arg)
{
    struct tls *tls = arg;
    (void)ssl;
    unsigned char *chosen;
    int found = SSL_select_next_proto(&chosen, out_size, tls->alpn, tls->alpn_size, in, in_size);
    if (found != OPENSSL_NPN_NEGOTIATED) {
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    }
    *out = chosen;
    return SSL_TLSEXT_ERR_OK;
}

static int alpn_set(struct tls *tls, const char *name, struct err *err)
{
    size_t size = strlen(name);
    if (size == 0 || size > TLS_ALPN_MAX) {
        return err_set(err, TSR_EINVAL, "invalid application protocol name");
    }
    tls->alpn[0] = (unsigned char)size;
    memcpy(tls->alpn + 1, name, size);
    tls->alpn_size = (unsigned)size + 1;
    if (tls->role == TLS_SERVER) {
        SSL_CTX_set_alpn_select_cb(tls->ctx, alpn_select, tls);
        return 0;
    }
    /* Unlike its neighbours, this call returns 0 for success. */
    return SSL_CTX_set_alpn_protos(tls->ctx, tls->alpn, tls->alpn_size) == 0 ? 0 : TSR_ENOMEM;
}

/* Why the last call failed, in OpenSSL's words. */
static const char *last_reason(void)
{
    const char *text = ERR_reason_error_string(ERR_peek_last_error());
    return text != NULL ? text : "no reason given";
}

/* OpenSSL parses a certificate's extensions at its first use, which would be in the handshakes of
 * several threads. The thread sanitizer cannot see how the library orders those. */
static X509 *parsed(X509 *cert)
{
    (void)ERR_set_mark();
    (void)X509_get_extension_flags(cert);
    (void)ERR_pop_to_mark();
    return cert;
}

/* All certificates behind the first. */
static int issuers_set(SSL_CTX *ctx, const char *cert_pem)
{
    STACK_OF(X509) *chain = NULL;
    int status = trust_read(cert_pem, &chain);
    for (int i = 1; status == 0 && i < sk_X509_num(chain); i++) {
        status =
            SSL_CTX_add1_chain_cert(ctx, parsed(sk_X509_value(chain, i))) == 1 ? 0 : TSR_ENOMEM;
    }
    sk_X509_pop_free(chain, X509_free);
    return status;
}

/* The leaf comes first, followed by the chain. */
static int identity_set(SSL_CTX *ctx, const char *cert_pem, const char *key_pem, struct err *err)
{
    int status = TSR_EINVAL;
    BIO *certs = pem_bio(cert_pem), *keys = pem_bio(key_pem);
    X509 *cert = pem_dated_cert(certs, err);
    EVP_PKEY *key = cert != NULL ? pem_key(keys, err) : NULL;
    if (key == NULL) {
        goto out; /* @err has it */
    }
    if (SSL_CTX_use_certificate(ctx, parsed(cert)) != 1) {
        err_set(err, status, "the certificate cannot be used: %s", last_reason());
        goto out;
    }
    if (SSL_CTX_use_PrivateKey(ctx, key) != 1 || SSL_CTX_check_private_key(ctx) != 1) {
        err_set(err, status, "the private key does not match the certificate");
        goto out;
    }
    status = issuers_set(ctx, cert_pem);
out:
    X509_free(cert);
    EVP_PKEY_free(key);
    BIO_free(certs);
    BIO_free(keys);
    return status;
}

static int authorities_set(SSL_CTX *ctx, const char *ca_pem, bool server, struct err *err)
{
    X509_STORE *store = SSL_CTX_get_cert_store(ctx);
    STACK_OF(X509) *certs = NULL;
    int status = trust_read(ca_pem, &certs);
    for (int i = 0; status == 0 && i < sk_X509_num(certs); i++) {
        X509 *cert = parsed(sk_X509_value(certs, i));
        if (X509_STORE_add_cert(store, cert) != 1 ||
            (server && SSL_CTX_add_client_CA(ctx, cert) != 1)) {
            status = TSR_ENOMEM;
        }
    }
    sk_X509_pop_free(certs, X509_free);
    return status == TSR_EINVAL ? err_set(err, status, "no trusted certificate can be read")
                                : status;
}

static int verify_chain(X509_STORE_CTX *ctx, void *arg)
{
    const struct tls *tls = arg;
    return trust_verify(ctx, tls->known);
}

static int verification_set(struct tls *tls, const struct tls_options *o, struct err *err)
{
    SSL_CTX *ctx = tls->ctx;
    bool server = o->role == TLS_SERVER;
    bool verify = server ? o->verify_peer : o->ca_pem != NULL || o->system_store;
    int mode = verify ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT : SSL_VERIFY_NONE;
    if (server && verify && o->ca_pem == NULL) {
        return err_set(err, TSR_EINVAL,
                       "client certificates are required, but no authority is trusted");
    }
    SSL_CTX_set_verify(ctx, mode, NULL);
    SSL_CTX_set_verify_depth(ctx, TLS_CHAIN_MAX);
    if (trust_read(o->known_pem, &tls->known) == TSR_ENOMEM) {
        return TSR_ENOMEM;
    }
    if (tls->known != NULL) {
        SSL_CTX_set_cert_verify_callback(ctx, verify_chain, tls);
    }
    if (o->any_time) {
        X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ctx), X509_V_FLAG_NO_CHECK_TIME);
    }
    if (!server && o->system_store && SSL_CTX_set_default_verify_paths(ctx) != 1) {
        return err_set(err, TSR_EINVAL, "the system's certificates cannot be read");
    }
    return o->ca_pem != NULL ? authorities_set(ctx, o->ca_pem, server, err) : 0;
}

/* Whether the suites of TLS 1.3 are OpenSSL's own, in its order. They come first in the list. */
static bool has_default_suites(const SSL_CTX *ctx)
{
    static const uint32_t defaults[] = {TLS1_3_CK_AES_256_GCM_SHA384,
                                        TLS1_3_CK_CHACHA20_POLY1305_SHA256,
                                        TLS1_3_CK_AES_128_GCM_SHA256};
    const STACK_OF(SSL_CIPHER) *ciphers = SSL_CTX_get_ciphers(ctx);
    for (size_t i = 0; i < array_len(defaults); i++) {
        const SSL_CIPHER *cipher = sk_SSL_CIPHER_value(ciphers, (int)i);
        if (cipher == NULL || SSL_CIPHER_get_id(cipher) != defaults[i]) {
            return false;
        }
    }
    const SSL_CIPHER *next = sk_SSL_CIPHER_value(ciphers, (int)array_len(defaults));
    return next == NULL || SSL_CIPHER_get_kx_nid(next) != NID_kx_any;
}

/* AES-128 takes a third less time than AES-256, and is as strong as the usual key exchange. A
 * system that has chosen its suites or their order keeps them. False: out of memory. */
static bool prefer_aes_128(SSL_CTX *ctx)
{
    static const char suites[] =
        "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
    return !has_default_suites(ctx) || SSL_CTX_set_ciphersuites(ctx, suites) == 1;
}

static int context_set(struct tls *tls, const struct tls_options *o, struct err *err)
{
    static const unsigned char session_context[] = "tessera";
    SSL_CTX *ctx = tls->ctx;
    SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
    SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE);
    /* The retry after WANT_WRITE has equal bytes, but sometimes at another address. Buffers are
     * released between records, because most connections are idle. */
    SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                              SSL_MODE_RELEASE_BUFFERS);
    /* One read(2) fetches the record's head together with its body. */
    SSL_CTX_set_read_ahead(ctx, 1);
    if (o->role == TLS_SERVER) {
        SSL_CTX_set_session_id_context(ctx, session_context, sizeof session_context - 1);
        SSL_CTX_set_num_tickets(ctx, 1);
    }
    int status = prefer_aes_128(ctx) ? verification_set(tls, o, err) : TSR_ENOMEM;
    if (status == 0 && o->cert_pem != NULL && o->key_pem != NULL) {
        status = identity_set(ctx, o->cert_pem, o->key_pem, err);
    } else if (status == 0 && (o->role == TLS_SERVER || o->cert_pem != o->key_pem)) {
        status = err_set(err, TSR_EINVAL, "a certificate needs its key, and a key its certificate");
    }
    if (status == 0 && o->alpn != NULL) {
        status = alpn_set(tls, o->alpn, err);
    }
    return status;
}

int tls_new(const struct tls_options *options, struct tls **tls_out, struct err *err)
{
    tls_ignore_sigpipe();
    struct tls *tls = calloc(1, sizeof *tls);
    if (tls == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    atomic_init(&tls->refs, 1);
    tls->role = options->role;
    tls->ctx = SSL_CTX_new(options->role == TLS_SERVER ? TLS_server_method() : TLS_client_method());
    int status = TSR_ENOMEM;
    if (tls->ctx != NULL) {
        status = context_set(tls, options, err);
    }
    status = pem_status(status);
    if (status != 0) {
        tls_unref(tls);
        return status == TSR_ENOMEM ? err_set(err, status, "out of memory") : status;
    }
    *tls_out = tls;
    return 0;
}

void tls_ref(struct tls *tls)
{
    if (tls != NULL) {
        atomic_fetch_add(&tls->refs, 1);
    }
}

void tls_unref(struct tls *tls)
{
    if (tls != NULL && atomic_fetch_sub(&tls->refs, 1) == 1) {
        SSL_CTX_free(tls->ctx);
        sk_X509_pop_free(tls->known, X509_free);
        SSL_CTX_free(tls->named);
        json_decref(tls->about_named);
        free(tls);
    }
}

char *tls_shown(const struct tls *tls)
{
    X509 *cert = tls != NULL ? SSL_CTX_get0_certificate(tls->ctx) : NULL;
    return cert != NULL ? pem_text(cert) : NULL;
}

static bool address_literal(const char *name)
{
    unsigned char bytes[16];
    return inet_pton(AF_INET, name, bytes) == 1 || inet_pton(AF_INET6, name, bytes) == 1;
}

/* Some clients send an address as the name, although RFC 6066 forbids it. */
static int sni_select(SSL *ssl, int *alert, void *arg)
{
    const struct tls *tls = arg;
    const char *name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    if (name == NULL || address_literal(name) ||
        !cert_names_cover(json_arr(tls->about_named, "names"), name)) {
        return SSL_TLSEXT_ERR_NOACK;
    }
    if (SSL_set_SSL_CTX(ssl, tls->named) == NULL) {
        *alert = SSL_AD_INTERNAL_ERROR;
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    }
    return SSL_TLSEXT_ERR_OK;
}

int tls_sni_add(struct tls *server, const struct tls *named)
{
    tsr_assert(server->role == TLS_SERVER && server->about_named == NULL);
    tsr_assert(named->alpn_size == 0 && named->known == NULL); /* their callbacks point to @named */
    char_auto_t *pem = tls_shown(named);
    server->about_named = cert_about(pem);
    if (server->about_named == NULL || SSL_CTX_up_ref(named->ctx) != 1) {
        return TSR_ENOMEM;
    }
    server->named = named->ctx;
    SSL_CTX_set_tlsext_servername_callback(server->ctx, sni_select);
    SSL_CTX_set_tlsext_servername_arg(server->ctx, server);
    return 0;
}

const char *tls_sni_fingerprint(const struct tls *server)
{
    return json_str(server->about_named, "fingerprint");
}

static bool expect_name(SSL *ssl, const char *name)
{
    if (address_literal(name)) {
        return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1;
    }
    return SSL_set_tlsext_host_name(ssl, name) == 1 && SSL_set1_host(ssl, name) == 1;
}

SSL *tls_session_new(struct tls *tls, int fd, const char *server_name)
{
    SSL *ssl = SSL_new(tls->ctx);
    bool ok = ssl != NULL && tls_socket_attach(ssl, fd);
    if (ok && tls->role == TLS_CLIENT && server_name != NULL) {
        ok = expect_name(ssl, server_name);
    }
    if (!ok) {
        SSL_free(ssl);
        ERR_clear_error();
        return NULL;
    }
    if (tls->role == TLS_SERVER) {
        SSL_set_accept_state(ssl);
    } else {
        SSL_set_connect_state(ssl);
    }
    return ssl;
}

bool tls_peer_name(SSL *ssl, char out[TLS_NAME_MAX])
{
    X509 *cert = SSL_get0_peer_certificate(ssl);
    if (cert == NULL || (SSL_get_verify_mode(ssl) & SSL_VERIFY_PEER) == 0 ||
        SSL_get_verify_result(ssl) != X509_V_OK) {
        return false;
    }
    X509_NAME *subject = X509_get_subject_name(cert);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (at < 0) {
        return false;
    }
    unsigned char *utf8 = NULL;
    int size =
        ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    /* A name with a 0 byte, or a truncated one, could be mistaken for another name. */
    bool ok = size > 0 && size < TLS_NAME_MAX && memchr(utf8, 0, (size_t)size) == NULL;
    if (ok) {
        memcpy(out, utf8, (size_t)size);
        out[size] = 0;
    }
    OPENSSL_free(utf8);
    ERR_clear_error();
    return ok;
}

static bool fingerprint(X509 *cert, uint8_t out[32])
{
    unsigned size = 0;
    return X509_digest(cert, EVP_sha256(), out, &size) == 1 && size == 32;
}

/* At any time, and up to the last certificate shown, which need not be a root: the caller compares
 * it with its pin. */
static bool signed_by(X509 *leaf, STACK_OF(X509) * chain, X509 *root)
{
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    bool ok = store != NULL && ctx != NULL && X509_STORE_add_cert(store, root) == 1 &&
              X509_STORE_CTX_init(ctx, store, leaf, chain) == 1;
    if (ok) {
        X509_STORE_CTX_set_flags(ctx, X509_V_FLAG_NO_CHECK_TIME | X509_V_FLAG_PARTIAL_CHAIN);
        ok = X509_verify_cert(ctx) == 1;
    }
    X509_STORE_CTX_free(ctx);
    X509_STORE_free(store);
    return ok;
}

int tls_chain_check(X509 *leaf, STACK_OF(X509) * chain, uint8_t leaf_out[32], uint8_t root_out[32])
{
    if (leaf == NULL) {
        return TSR_ENOENT;
    }
    int count = chain != NULL ? sk_X509_num(chain) : 0;
    X509 *root = count > 0 ? sk_X509_value(chain, count - 1) : leaf;
    int status = TSR_EUNAUTHORIZED;
    if (count <= TLS_CHAIN_MAX && signed_by(leaf, chain, root)) {
        status = fingerprint(leaf, leaf_out) && fingerprint(root, root_out) ? 0 : TSR_ENOMEM;
    }
    ERR_clear_error();
    return status;
}
