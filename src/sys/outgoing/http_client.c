/* Outgoing HTTP with libcurl's easy interface. Each call has a handle, or uses that of a session.
 *
 * A pin replaces OpenSSL's check of the chain. The pinned end of the chain that is shown must have
 * the fingerprint, and the last must really have signed the server's (tls_chain_check). Names are
 * not checked, because a joining host may only know an address.
 *
 * The libcurl of a host may be as old as 7.76, whatever the headers said at build time. It refuses
 * an option that it does not know, so each newer option has a fallback here. */
#include "tessera/sys/http_client.h"

#include <ctype.h>
#include <curl/curl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sys/net/tls.h"
#include "sys/keys/trust.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/sys/link_meter.h"

enum {
    CLIENT_CONNECT_MS = 15000,
    CLIENT_STALL_MS = 120000,
    CLIENT_REPLY_MAX = 16 << 20,
    CLIENT_HEADERS_MAX = 256 << 10,
    /* A silent connection is probed, so that a machine that has taken over its address resets it.
     * Probes without an answer end it only after the usual stall time. */
    KEEPALIVE_S = 3,
    KEEPALIVE_PROBES = CLIENT_STALL_MS / 1000 / KEEPALIVE_S,
    /* One retransmission may be a lost packet. The kernel spaces them by the link's round trip. */
    SILENT_RETRANSMISSIONS = 2,
    SESSION_SOCKETS = 8,  /* libcurl keeps five connections, and may try two addresses at once */
    CURL_TOO_LARGE = 100, /* CURLE_TOO_LARGE, which libcurl has since 8.6 */
    /* Numbers, because old headers lack the first name and new ones deprecate the second. */
    OPTION_PROTOCOLS_STR = CURLOPTTYPE_STRINGPOINT + 318, /* since 7.85 */
    OPTION_PROTOCOLS = CURLOPTTYPE_LONG + 181,
};

struct http_client_session {
    CURL *curl; /* its connections live longer than a call and its options */
    int socket; /* of the newest one */
    bool replaces_silent;
    int open[SESSION_SOCKETS]; /* if it does: the sockets of all its connections */
    size_t open_count;
};

struct call {
    const struct http_client_request *request;
    struct http_client_reply *reply;
    CURL *curl;
    struct curl_slist *headers;
    size_t body_at;
    size_t reply_max;
    int status;                /* why a callback ended the call */
    bool head_over, body_over; /* that was too large */
    bool head_ended;           /* the final head has arrived completely */
    bool refused;              /* an address was refused */
    bool tried;                /* another one was not */
    bool connected;            /* it has not used a kept connection, or no longer does */
    bool kept_is_silent;
};

static void curl_start(void)
{
    curl_global_init(CURL_GLOBAL_DEFAULT);
}

/* --- callbacks ------------------------------------------------------------------------------ */

/* The empty line after the head has come. 1xx: another head follows. */
static void tell_head(struct call *call)
{
    long status = 0;
    curl_easy_getinfo(call->curl, CURLINFO_RESPONSE_CODE, &status);
    call->reply->status = (int)status;
    call->head_ended = status >= 200;
    if (call->head_ended && call->request->head != NULL) {
        call->request->head(call->request->arg, call->reply);
    }
}

static size_t header_cb(char *data, size_t size, size_t count, void *arg)
{
    struct call *call = arg;
    struct buf *headers = &call->reply->headers;
    size_t bytes = size * count;
    if (bytes >= 5 && memcmp(data, "HTTP/", 5) == 0) {
        buf_clear(headers); /* after 100 Continue comes the real head */
    }
    call->head_over = headers->size + bytes > CLIENT_HEADERS_MAX;
    if (call->head_over || buf_append(headers, data, bytes) != 0) {
        call->status = call->head_over ? TSR_ETOOBIG : TSR_ENOMEM;
        return 0;
    }
    if (!call->head_ended && (data[0] == '\r' || data[0] == '\n')) {
        tell_head(call);
    }
    return bytes;
}

static size_t reply_cb(char *data, size_t size, size_t count, void *arg)
{
    struct call *call = arg;
    struct buf *body = &call->reply->body;
    size_t bytes = size * count;
    long status = 0;
    curl_easy_getinfo(call->curl, CURLINFO_RESPONSE_CODE, &status);
    if (call->request->write_body != NULL && status >= 200 && status < 300) {
        int result = call->request->write_body(call->request->arg, data, bytes);
        if (result != 0) {
            call->status = result;
            return bytes + 1; /* differs from any valid result, also for 0 bytes */
        }
        return bytes;
    }
    if (bytes > call->reply_max - body->size) {
        call->status = TSR_ETOOBIG;
        call->body_over = true;
    } else if (buf_append(body, data, bytes) != 0) {
        call->status = TSR_ENOMEM;
    } else {
        return bytes;
    }
    return bytes + 1;
}

static size_t body_cb(char *out, size_t size, size_t count, void *arg)
{
    struct call *call = arg;
    const struct http_client_request *r = call->request;
    size_t room = size * count;
    long n;
    if (r->read_body != NULL) {
        n = r->read_body(r->arg, out, room);
    } else {
        size_t left = r->body_size - call->body_at;
        n = (long)(left < room ? left : room);
        memcpy(out, (const char *)r->body + call->body_at, (size_t)n);
        call->body_at += (size_t)n;
    }
    if (n < 0) {
        call->status = (int)n;
        return CURL_READFUNC_ABORT;
    }
    return (size_t)n;
}

/* libcurl calls this when it must send a body from memory again on another connection. */
static int seek_cb(void *arg, curl_off_t offset, int origin)
{
    struct call *call = arg;
    if (call->request->body == NULL || origin != SEEK_SET || offset < 0 ||
        (size_t)offset > call->request->body_size) {
        return CURL_SEEKFUNC_CANTSEEK;
    }
    call->body_at = (size_t)offset;
    return CURL_SEEKFUNC_OK;
}

static bool replaces_silent(const struct http_client_session *session)
{
    return session != NULL && session->replaces_silent;
}

/* Whether the request went into a kept connection, and its peer's machine does not acknowledge it.
 * The kernel does that even for a process that is slow or paused. TCP_USER_TIMEOUT would also end
 * calls that have arrived, if the link drops out while they wait for their reply.
 *
 * libcurl does not say which connection a call uses, but the idle ones have nothing to send. */
static bool kept_is_silent(const struct call *call)
{
    const struct http_client_session *session = call->request->session;
    if (!replaces_silent(session) || call->connected || call->reply->headers.size > 0) {
        return false;
    }
    for (size_t n = 0; n < session->open_count; n++) {
        struct tcp_info info = {0};
        socklen_t size = sizeof info;
        if (getsockopt(session->open[n], IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
            info.tcpi_retransmits >= SILENT_RETRANSMISSIONS) {
            return true;
        }
    }
    return false;
}

static int progress_cb(void *arg, curl_off_t received_total, curl_off_t received,
                       curl_off_t sent_total, curl_off_t sent)
{
    struct call *call = arg;
    const struct http_client_request *r = call->request;
    if (r->progress != NULL) {
        r->progress(r->arg, sent, sent_total, received, received_total);
    }
    if (r->stop != NULL && r->stop(r->arg)) {
        call->status = TSR_ECANCELED;
        return 1;
    }
    call->kept_is_silent = call->kept_is_silent || kept_is_silent(call);
    return call->kept_is_silent;
}

/* The only place where connections of a call begin. */
static curl_socket_t socket_cb(void *arg, curlsocktype purpose, struct curl_sockaddr *address)
{
    struct call *call = arg;
    const struct http_client_request *r = call->request;
    if (purpose != CURLSOCKTYPE_IPCXN || !r->address_allowed(r->address_arg, &address->addr)) {
        call->refused = true;
        return CURL_SOCKET_BAD;
    }
    call->tried = true;
    return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

/* Has no effect on a local socket, whose host cannot be lost. */
static int socket_options_cb(void *arg, curl_socket_t fd, curlsocktype purpose)
{
    struct call *call = arg;
    struct http_client_session *session = call->request->session;
    const int on = 1, seconds = KEEPALIVE_S, probes = KEEPALIVE_PROBES;
    unsigned ms = (unsigned)call->request->send_timeout_ms;
    (void)purpose;
    call->connected = true;
    if (session != NULL) {
        session->socket = fd;
        if (session->replaces_silent && session->open_count < SESSION_SOCKETS) {
            session->open[session->open_count++] = fd;
        }
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof seconds);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms);
    return CURL_SOCKOPT_OK;
}

static int socket_close_cb(void *arg, curl_socket_t fd)
{
    struct http_client_session *session = arg;
    for (size_t n = 0; n < session->open_count; n++) {
        if (session->open[n] == fd) {
            session->open[n] = session->open[--session->open_count];
            break;
        }
    }
    return close(fd);
}

/* The cluster's authority also signs for caches (peer_cert_name), which must not learn the secret
 * of a joining host. */
static bool is_cache(X509 *cert)
{
    char name[TLS_NAME_MAX] = "";
    (void)X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName, name, sizeof name);
    const char *cluster = strchr(name, '.');
    return strncmp(name, "cache-", 6) == 0 && cluster != NULL && uuid_valid(cluster + 1);
}

static int pin_check_cb(X509_STORE_CTX *ctx, void *arg)
{
    struct call *call = arg;
    uint8_t leaf[32], root[32];
    int status = tls_chain_check(X509_STORE_CTX_get0_cert(ctx), X509_STORE_CTX_get0_untrusted(ctx),
                                 leaf, root);
    bool of_root = call->request->pin_root_sha256 != NULL;
    const uint8_t *pin = of_root ? call->request->pin_root_sha256 : call->request->pin_leaf_sha256;
    if (status == 0 && digest_compare(of_root ? root : leaf, pin, sizeof root) == 0 &&
        !is_cache(X509_STORE_CTX_get0_cert(ctx))) {
        X509_STORE_CTX_set_error(ctx, X509_V_OK);
        return 1;
    }
    X509_STORE_CTX_set_error(ctx, X509_V_ERR_CERT_UNTRUSTED);
    call->status = TSR_EUNAUTHORIZED;
    return 0;
}

/* For its DNS name a host may present the operator's certificate, which the pinned authority has
 * not signed. Asked for no name, it presents its own. libcurl has no option for that. */
static void omit_server_name_cb(const SSL *ssl, int where, int result)
{
    (void)result;
    if ((where & SSL_CB_HANDSHAKE_START) != 0) {
        (void)SSL_set_tlsext_host_name((SSL *)(uintptr_t)ssl, NULL);
    }
}

static CURLcode pin_setup_cb(CURL *curl, void *ssl_ctx, void *arg)
{
    const struct call *call = arg;
    (void)curl;
    if (call->request->pin_root_sha256 != NULL) {
        SSL_CTX_set_info_callback(ssl_ctx, omit_server_name_cb);
    }
    SSL_CTX_set_verify(ssl_ctx, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_cert_verify_callback(ssl_ctx, pin_check_cb, arg);
    return CURLE_OK;
}

/* Does the work of CURLOPT_CAINFO_BLOB, which libcurl has only since 7.77. */
static CURLcode authorities_setup_cb(CURL *curl, void *ssl_ctx, void *arg)
{
    const struct call *call = arg;
    STACK_OF(X509) *certs = NULL;
    (void)curl;
    int status = trust_read(call->request->ca_pem, &certs);
    for (int i = 0; status == 0 && i < sk_X509_num(certs); i++) {
        if (X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl_ctx), sk_X509_value(certs, i)) != 1) {
            status = TSR_ENOMEM;
        }
    }
    sk_X509_pop_free(certs, X509_free);
    if (status != 0) {
        return status == TSR_ENOMEM ? CURLE_OUT_OF_MEMORY : CURLE_SSL_CACERT_BADFILE;
    }
    return CURLE_OK;
}

/* --- setting up ----------------------------------------------------------------------------- */

#define SET(option, value) (curl_easy_setopt(curl, option, value) == CURLE_OK)

static bool set_protocols(CURL *curl)
{
    /* libcurl would take an address without a scheme for plain HTTP, and send secrets there. */
    if (!SET(CURLOPT_DEFAULT_PROTOCOL, "https")) {
        return false;
    }
    return SET((CURLoption)OPTION_PROTOCOLS_STR, "http,https") ||
           SET((CURLoption)OPTION_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
}

static bool set_trust(struct call *call)
{
    const struct http_client_request *r = call->request;
    CURL *curl = call->curl;
    bool ok = true;
    if (r->any_certificate) {
        return SET(CURLOPT_CAINFO, NULL) && SET(CURLOPT_CAPATH, NULL) &&
               SET(CURLOPT_SSL_VERIFYHOST, 0L) && SET(CURLOPT_SSL_VERIFYPEER, 0L);
    }
    if (r->pin_root_sha256 != NULL || r->pin_leaf_sha256 != NULL) {
        /* The system's authorities are not used, and may not even exist. */
        return SET(CURLOPT_CAINFO, NULL) && SET(CURLOPT_CAPATH, NULL) &&
               SET(CURLOPT_SSL_VERIFYHOST, 0L) && SET(CURLOPT_SSL_CTX_DATA, call) &&
               SET(CURLOPT_SSL_CTX_FUNCTION, pin_setup_cb);
    }
    struct stat st;
    if (r->ca_pem == NULL && r->ca_file != NULL && stat(r->ca_file, &st) == 0 &&
        S_ISDIR(st.st_mode)) { /* as `openssl rehash` prepares it */
        return SET(CURLOPT_CAINFO, NULL) && SET(CURLOPT_CAPATH, r->ca_file);
    }
    if (r->ca_pem != NULL) {
        struct curl_blob blob = {(void *)(uintptr_t)r->ca_pem, strlen(r->ca_pem), CURL_BLOB_COPY};
        ok = SET(CURLOPT_CAINFO_BLOB, &blob) ||
             (SET(CURLOPT_CAINFO, NULL) && SET(CURLOPT_SSL_CTX_DATA, call) &&
              SET(CURLOPT_SSL_CTX_FUNCTION, authorities_setup_cb));
    } else if (r->ca_file != NULL) {
        ok = SET(CURLOPT_CAINFO, r->ca_file);
    }
    if (r->ca_pem != NULL || r->ca_file != NULL) {
        ok = ok && SET(CURLOPT_CAPATH, NULL); /* only these, and not the system's in addition */
    }
    return ok;
}

static bool set_client_certificate(CURL *curl, const struct http_client_request *r)
{
    return r->cert_file == NULL ||
           (SET(CURLOPT_SSLCERT, r->cert_file) && SET(CURLOPT_SSLKEY, r->key_file));
}

static bool set_proxy(CURL *curl, const struct http_client_request *r)
{
    if (r->proxy == NULL && r->unix_socket == NULL && r->proxy_from_environment) {
        return true; /* that is libcurl's default */
    }
    return SET(CURLOPT_PROXY, r->proxy != NULL ? r->proxy : "") && SET(CURLOPT_NOPROXY, "");
}

static bool header_add(struct call *call, const char *text)
{
    struct curl_slist *more = curl_slist_append(call->headers, text);
    if (more == NULL) {
        return false;
    }
    call->headers = more;
    return true;
}

static bool has_body(const struct http_client_request *r)
{
    return r->body != NULL || r->read_body != NULL;
}

/* -1: unknown. */
static int64_t body_size(const struct http_client_request *r)
{
    return r->read_body != NULL ? r->read_size : (int64_t)r->body_size;
}

/* A proxy does not know that OpenStack's headers are credentials, and Keystone's replies do not say
 * that they vary by X-Subject-Token. So it would give one user's reply to the next. A login has its
 * credentials in the body. */
static bool is_private(const struct http_client_request *r)
{
    static const char *const names[] = {"X-Auth-Token:", "X-Subject-Token:"};
    for (size_t i = 0; i < r->header_count; i++) {
        for (size_t n = 0; n < sizeof names / sizeof names[0]; n++) {
            if (strncasecmp(r->headers[i], names[n], strlen(names[n])) == 0) {
                return true;
            }
        }
    }
    return has_body(r);
}

static bool set_headers(struct call *call)
{
    const struct http_client_request *r = call->request;
    CURL *curl = call->curl;
    /* Hosts refuse early by themselves, so waiting for 100 Continue only costs a round trip. */
    char type[256];
    bool ok = header_add(call, "Expect:");
    if (ok && r->content_type != NULL) {
        int n = snprintf(type, sizeof type, "Content-Type: %s", r->content_type);
        ok = n > 0 && (size_t)n < sizeof type && strpbrk(type, "\r\n") == NULL &&
             header_add(call, type);
    }
    for (size_t i = 0; i < r->header_count && ok; i++) {
        ok = strpbrk(r->headers[i], "\r\n") == NULL && header_add(call, r->headers[i]);
    }
    if (ok && is_private(r)) { /* RFC 9111, 5.2.1; Pragma is for proxies of HTTP/1.0 */
        ok = header_add(call, "Cache-Control: no-cache, no-store") &&
             header_add(call, "Pragma: no-cache");
    }
    if (ok && r->until_close) {
        ok = header_add(call, "Connection: close") && SET(CURLOPT_IGNORE_CONTENT_LENGTH, 1L);
    }
    if (ok && has_body(r) && body_size(r) < 0) {
        ok = header_add(call, "Transfer-Encoding: chunked");
    }
    return ok && SET(CURLOPT_HTTPHEADER, call->headers);
}

static bool method_is(const struct http_client_request *r, const char *method)
{
    return r->method != NULL && strcasecmp(r->method, method) == 0;
}

static bool set_body(struct call *call)
{
    const struct http_client_request *r = call->request;
    CURL *curl = call->curl;
    bool ok = true;
    if (has_body(r)) {
        ok = SET(CURLOPT_UPLOAD, 1L) && SET(CURLOPT_READFUNCTION, body_cb) &&
             SET(CURLOPT_READDATA, call) && SET(CURLOPT_SEEKFUNCTION, seek_cb) &&
             SET(CURLOPT_SEEKDATA, call) && SET(CURLOPT_UPLOAD_BUFFERSIZE, 512L << 10) &&
             (body_size(r) < 0 || SET(CURLOPT_INFILESIZE_LARGE, (curl_off_t)body_size(r)));
    } else if (method_is(r, "HEAD")) {
        ok = SET(CURLOPT_NOBODY, 1L);
    } else if (method_is(r, "POST") || method_is(r, "PUT") || method_is(r, "PATCH")) {
        ok = SET(CURLOPT_POST, 1L) && SET(CURLOPT_POSTFIELDS, "") &&
             SET(CURLOPT_POSTFIELDSIZE, 0L) &&
             (r->content_type != NULL || header_add(call, "Content-Type:"));
    }
    return ok && (r->method == NULL || SET(CURLOPT_CUSTOMREQUEST, r->method));
}

static long stall_seconds(const struct http_client_request *r)
{
    uint64_t ms = r->stall_timeout_ms != 0 ? r->stall_timeout_ms : CLIENT_STALL_MS;
    return (long)((ms + 999) / 1000);
}

static bool set_all(struct call *call, char error[CURL_ERROR_SIZE])
{
    const struct http_client_request *r = call->request;
    CURL *curl = call->curl;
    uint64_t connect_ms = r->connect_timeout_ms != 0 ? r->connect_timeout_ms : CLIENT_CONNECT_MS;
    bool ok = SET(CURLOPT_URL, r->url) && SET(CURLOPT_ERRORBUFFER, error) && set_protocols(curl) &&
              SET(CURLOPT_NOSIGNAL, 1L) && set_proxy(curl, r) && set_client_certificate(curl, r) &&
              SET(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L) &&
              SET(CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
              SET(CURLOPT_CONNECTTIMEOUT_MS, (long)connect_ms) &&
              SET(CURLOPT_TIMEOUT_MS, (long)r->timeout_ms) && SET(CURLOPT_LOW_SPEED_LIMIT, 1L) &&
              SET(CURLOPT_LOW_SPEED_TIME, stall_seconds(r)) &&
              SET(CURLOPT_HEADERFUNCTION, header_cb) && SET(CURLOPT_HEADERDATA, call) &&
              SET(CURLOPT_WRITEFUNCTION, reply_cb) && SET(CURLOPT_WRITEDATA, call) &&
              SET(CURLOPT_SOCKOPTFUNCTION, socket_options_cb) && SET(CURLOPT_SOCKOPTDATA, call);
    /* libcurl refuses this for the call that follows one with a malformed URL in a session. */
    (void)curl_easy_setopt(curl, CURLOPT_BUFFERSIZE, 256L << 10);
    if (ok && r->unix_socket != NULL) {
        ok = SET(CURLOPT_UNIX_SOCKET_PATH, r->unix_socket);
    }
    if (ok && r->address_allowed != NULL) {
        ok = SET(CURLOPT_OPENSOCKETFUNCTION, socket_cb) && SET(CURLOPT_OPENSOCKETDATA, call);
    }
    if (ok && replaces_silent(r->session)) {
        ok = SET(CURLOPT_CLOSESOCKETFUNCTION, socket_close_cb) &&
             SET(CURLOPT_CLOSESOCKETDATA, r->session);
    }
    if (ok && (r->progress != NULL || r->stop != NULL || replaces_silent(r->session))) {
        ok = SET(CURLOPT_NOPROGRESS, 0L) && SET(CURLOPT_XFERINFOFUNCTION, progress_cb) &&
             SET(CURLOPT_XFERINFODATA, call);
    }
    return ok && set_trust(call) && set_body(call) && set_headers(call);
}

/* --- the call ------------------------------------------------------------------------------- */

static int code_of(CURLcode result)
{
    switch (result) {
    case CURLE_OK:
        return 0;
    case CURLE_URL_MALFORMAT:
    case CURLE_UNSUPPORTED_PROTOCOL:
        return TSR_EINVAL;
    case CURLE_COULDNT_RESOLVE_HOST:
    case CURLE_COULDNT_CONNECT:
        return TSR_ECONNECT;
    case CURLE_OPERATION_TIMEDOUT:
        return TSR_ETIMEOUT;
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
        return TSR_EUNAUTHORIZED;
    case CURLE_PARTIAL_FILE:
    case CURLE_GOT_NOTHING:
        return TSR_EEOF;
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_READ_ERROR:
    case CURLE_WRITE_ERROR:
        return TSR_EIO;
    case CURLE_OUT_OF_MEMORY:
        return TSR_ENOMEM;
    default:
        return TSR_EPROTO;
    }
}

/* libcurl itself limits a line of the head to 100 KiB, and says that it is out of memory. By then
 * the reply has begun, but its body has not. */
static bool head_too_large(struct call *call, CURLcode result)
{
    curl_off_t begun_us = 0, came = 0;
    (void)curl_easy_getinfo(call->curl, CURLINFO_STARTTRANSFER_TIME_T, &begun_us);
    (void)curl_easy_getinfo(call->curl, CURLINFO_SIZE_DOWNLOAD_T, &came);
    return call->head_over || (int)result == CURL_TOO_LARGE ||
           (result == CURLE_OUT_OF_MEMORY && begun_us > 0 && came == 0);
}

/* Replaces libcurl's words where they do not tell a user what happened. */
static void explain(struct call *call, CURLcode result, char error[CURL_ERROR_SIZE])
{
    curl_off_t came = 0, total = -1;
    if (call->head_over) {
        (void)snprintf(error, CURL_ERROR_SIZE, "the header of the reply is too large");
    } else if (call->body_over) {
        (void)snprintf(error, CURL_ERROR_SIZE, "the reply is larger than %zu bytes",
                       call->reply_max);
    } else if (call->status != 0 && call->status != TSR_EUNAUTHORIZED) {
        error[0] = '\0'; /* libcurl only knows that a callback ended the call */
    } else if (result == CURLE_OPERATION_TIMEDOUT && strstr(error, "too slow") != NULL) {
        (void)snprintf(error, CURL_ERROR_SIZE, "no data arrived for %ld seconds",
                       stall_seconds(call->request));
    } else if (result == CURLE_COULDNT_CONNECT && call->request->unix_socket != NULL) {
        /* libcurl would name the host and the port of the URL, which it has not tried. */
        (void)snprintf(error, CURL_ERROR_SIZE, "Failed to connect to %s",
                       call->request->unix_socket);
    } else if (result == CURLE_PARTIAL_FILE) {
        (void)curl_easy_getinfo(call->curl, CURLINFO_SIZE_DOWNLOAD_T, &came);
        (void)curl_easy_getinfo(call->curl, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &total);
        char of[32] = "";
        if (total > 0) {
            (void)snprintf(of, sizeof(of), " of %lld", (long long)total);
        }
        (void)snprintf(error, CURL_ERROR_SIZE, "the connection ended after %lld%s bytes",
                       (long long)came, of);
    } else if (result == CURLE_SSL_CONNECT_ERROR && strstr(error, "wrong version") != NULL) {
        (void)snprintf(error, CURL_ERROR_SIZE,
                       "it does not speak TLS there, so try http:// in the URL");
    } else if (result == CURLE_UNSUPPORTED_PROTOCOL && strstr(error, "HTTP/0.9") != NULL) {
        (void)snprintf(error, CURL_ERROR_SIZE, "what answers there is not a web server");
    }
}

static CURL *handle_new(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    tls_ignore_sigpipe(); /* libcurl's TLS writes with write(2) */
    pthread_once(&once, curl_start);
    return curl_easy_init();
}

struct http_client_session *http_client_session_new(void)
{
    struct http_client_session *session = calloc(1, sizeof *session);
    if (session == NULL) {
        return NULL;
    }
    session->socket = -1;
    session->curl = handle_new();
    if (session->curl == NULL) {
        free(session);
        return NULL;
    }
    return session;
}

void http_client_session_replace_silent(struct http_client_session *session)
{
    session->replaces_silent = true;
}

void http_client_session_disconnect(struct http_client_session *session)
{
    CURL *fresh = session != NULL ? handle_new() : NULL;
    if (fresh != NULL) {
        curl_easy_cleanup(session->curl);
        session->curl = fresh;
        session->socket = -1;
    }
}

int http_client_session_socket(const struct http_client_session *session)
{
    return session != NULL ? session->socket : -1;
}

void http_client_session_free(struct http_client_session *session)
{
    if (session != NULL) {
        curl_easy_cleanup(session->curl);
        free(session);
    }
}

static void handle_done(struct http_client_session *session, CURL *curl)
{
    if (session != NULL) {
        curl_easy_reset(curl); /* removes all pointers to this call's data */
    } else {
        curl_easy_cleanup(curl);
    }
}

/* Nothing of a reply has come through a silent connection, so the call can begin again. */
static CURLcode perform(struct call *call)
{
    CURL *curl = call->curl;
    CURLcode result = curl_easy_perform(curl);
    if (result != CURLE_ABORTED_BY_CALLBACK || !call->kept_is_silent || call->status != 0) {
        return result;
    }
    call->kept_is_silent = false;
    call->body_at = 0;
    return SET(CURLOPT_FRESH_CONNECT, 1L) ? curl_easy_perform(curl) : result;
}

int http_client_call(const struct http_client_request *request, struct http_client_reply *reply,
                     struct err *err)
{
    char error[CURL_ERROR_SIZE] = "";
    memset(reply, 0, sizeof *reply);
    struct call call = {.request = request, .reply = reply};
    call.curl = request->session != NULL ? request->session->curl : handle_new();
    call.reply_max = request->reply_max != 0 ? request->reply_max : CLIENT_REPLY_MAX;
    if (call.curl == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    int status = TSR_EINVAL;
    CURLcode result = CURLE_OK;
    if (set_all(&call, error)) {
        result = perform(&call);
        status = result != CURLE_OK && call.status != 0 ? call.status : code_of(result);
        if (head_too_large(&call, result)) {
            call.head_over = true;
            status = TSR_ETOOBIG;
        }
        explain(&call, result, error);
        if (status == 0 && !call.head_ended) { /* libcurl takes that for an empty body */
            status = TSR_EEOF;
            (void)snprintf(error, sizeof error, "the connection ended in the header of the reply");
        }
        if (result == CURLE_COULDNT_CONNECT && call.refused && !call.tried) {
            status = TSR_EFORBIDDEN;
            (void)snprintf(error, sizeof error, "the address is not allowed");
        }
    }
    long code = 0;
    curl_easy_getinfo(call.curl, CURLINFO_RESPONSE_CODE, &code);
    reply->status = (int)code;
    /* A host that refuses early closes the connection while we still send. Its reply counts. */
    if (status == TSR_EIO && result == CURLE_SEND_ERROR && code >= 400) {
        status = 0;
    }
    handle_done(request->session, call.curl);
    curl_slist_free_all(call.headers);
    if (status == 0) {
        return 0;
    }
    http_client_reply_free(reply);
    return err_set(err, status, "%s", error[0] != 0 ? error : err_text(status));
}

void http_client_reply_free(struct http_client_reply *reply)
{
    buf_free(&reply->headers);
    buf_free(&reply->body);
    reply->status = 0;
}

bool http_client_header(const struct http_client_reply *reply, const char *name, char *out,
                        size_t out_size)
{
    size_t name_size = strlen(name);
    const char *at = reply->headers.data;
    while (at != NULL && *at != 0) {
        size_t line = strcspn(at, "\r\n");
        if (line > name_size && at[name_size] == ':' && strncasecmp(at, name, name_size) == 0) {
            const char *value = at + name_size + 1;
            const char *end = at + line;
            value += strspn(value, " \t");
            while (end > value && (end[-1] == ' ' || end[-1] == '\t')) {
                end--;
            }
            size_t size = value < end ? (size_t)(end - value) : 0;
            if (size >= out_size) {
                return false;
            }
            memcpy(out, value, size);
            out[size] = 0;
            return true;
        }
        at += line;
        at += strspn(at, "\r\n");
    }
    return false;
}

bool http_client_minute_after(const char *later, const char *earlier)
{
    time_t a = curl_getdate(earlier, NULL), b = curl_getdate(later, NULL);
    return a > 0 && b - a >= 60;
}
