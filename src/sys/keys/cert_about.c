#include "tessera/sys/cert_about.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "sys/keys/pem.h"
#include "sys/keys/trust.h"
#include "tessera/base/id.h"
#include "tessera/base/network.h"
#include "tessera/base/str.h"

static X509 *first_in(const char *pem)
{
    BIO *bio = pem_bio(pem);
    X509 *cert = pem_cert(bio);
    BIO_free(bio);
    return cert;
}

/* The common name, or the whole name if there is none. Text of other people may be no UTF-8. */
static void put_name(json_t *out, const char *key, X509_NAME *name)
{
    int at = X509_NAME_get_index_by_NID(name, NID_commonName, -1);
    unsigned char *utf8 = NULL;
    int size =
        at < 0
            ? -1
            : ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at)));
    char line[256] = "";
    if (size < 0) {
        (void)X509_NAME_oneline(name, line, sizeof(line));
    }
    const char *text = size >= 0 ? (const char *)utf8 : line;
    (void)json_set_str(out, key, utf8_valid(text, strlen(text)) ? text : "?");
    OPENSSL_free(utf8);
}

static void put_time(json_t *out, const char *key, const ASN1_TIME *time)
{
    ASN1_TIME *epoch = ASN1_TIME_set(NULL, 0);
    int days = 0, seconds = 0;
    if (epoch != NULL && ASN1_TIME_diff(&days, &seconds, epoch, time) == 1) {
        (void)json_set_int(out, key, (int64_t)days * 86400 + seconds);
    }
    ASN1_TIME_free(epoch);
}

/* "DNS:name" or "IP:address"; false for names of other kinds, which no client here uses. */
static bool alt_name_text(const GENERAL_NAME *name, char *out, size_t size)
{
    char ip[INET6_ADDRSTRLEN];
    if (name->type == GEN_DNS) {
        const char *text = (const char *)ASN1_STRING_get0_data(name->d.dNSName);
        int n = ASN1_STRING_length(name->d.dNSName);
        return utf8_valid(text, (size_t)n) && snprintf(out, size, "DNS:%.*s", n, text) < (int)size;
    }
    if (name->type != GEN_IPADD) {
        return false;
    }
    int family = ASN1_STRING_length(name->d.iPAddress) == 4 ? AF_INET : AF_INET6;
    return (family == AF_INET || ASN1_STRING_length(name->d.iPAddress) == 16) &&
           inet_ntop(family, ASN1_STRING_get0_data(name->d.iPAddress), ip, sizeof(ip)) != NULL &&
           snprintf(out, size, "IP:%s", ip) < (int)size;
}

static json_t *alt_names(const X509 *cert)
{
    json_t *list = json_array();
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; names != NULL && i < sk_GENERAL_NAME_num(names); i++) {
        char text[300];
        if (alt_name_text(sk_GENERAL_NAME_value(names, i), text, sizeof(text))) {
            (void)json_array_append_new(list, json_string(text));
        }
    }
    GENERAL_NAMES_free(names);
    return list;
}

json_t *cert_about(const char *pem)
{
    unsigned char digest[32];
    char hex[65];
    unsigned size = 0;
    X509 *cert = first_in(pem);
    json_t *out = NULL;
    if (cert != NULL && X509_digest(cert, EVP_sha256(), digest, &size) == 1 &&
        size == sizeof(digest)) {
        out = json_object();
        hex_encode(digest, sizeof(digest), hex);
        put_name(out, "subject", X509_get_subject_name(cert));
        put_name(out, "issuer", X509_get_issuer_name(cert));
        (void)json_object_set_new(out, "names", alt_names(cert));
        put_time(out, "from_s", X509_get0_notBefore(cert));
        put_time(out, "until_s", X509_get0_notAfter(cert));
        (void)json_set_str(out, "fingerprint", hex);
    }
    X509_free(cert);
    ERR_clear_error();
    return out;
}

static const char *entry_at(const json_t *names, size_t index)
{
    const char *entry = json_string_value(json_array_get(names, index));
    return entry != NULL ? entry : "";
}

const char *cert_names_at(const json_t *names, size_t index)
{
    const char *entry = entry_at(names, index), *colon = strchr(entry, ':');
    return colon != NULL ? colon + 1 : entry;
}

static bool dns_name_covers(const char *pattern, const char *host)
{
    size_t label = strcspn(host, ".");
    if (str_starts(pattern, "*.") && strchr(pattern + 2, '.') != NULL && label > 0) {
        pattern++;
        host += label;
    }
    size_t size = strlen(pattern);
    return size > 0 && strncasecmp(pattern, host, size) == 0 &&
           (host[size] == '\0' || strcmp(host + size, ".") == 0);
}

bool cert_names_cover(const json_t *names, const char *host)
{
    uint8_t wanted[NETWORK_ADDRESS], address[NETWORK_ADDRESS];
    bool is_address = network_address(host, wanted);
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = cert_names_at(names, i);
        if (!str_starts(entry_at(names, i), is_address ? "IP:" : "DNS:")) {
            continue;
        }
        if (is_address
                ? network_address(name, address) && memcmp(address, wanted, sizeof(wanted)) == 0
                : dns_name_covers(name, host)) {
            return true;
        }
    }
    return false;
}

static bool covers_any(const json_t *names, const json_t *hosts)
{
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        if (cert_names_cover(names, cert_names_at(hosts, i))) {
            return true;
        }
    }
    return false;
}

bool cert_names_overlap(const json_t *a, const json_t *b)
{
    return covers_any(a, b) || covers_any(b, a);
}

char *cert_chain_alone(const char *pem)
{
    STACK_OF(X509) *chain = NULL;
    BIO *bio = BIO_new(BIO_s_mem());
    bool good = bio != NULL && trust_read(pem, &chain) == 0;
    for (int i = 0; good && i < sk_X509_num(chain); i++) {
        good = PEM_write_bio_X509(bio, sk_X509_value(chain, i)) == 1;
    }
    char *text = good ? pem_of_bio(bio) : NULL;
    BIO_free(bio);
    sk_X509_pop_free(chain, X509_free);
    ERR_clear_error();
    return text;
}

char *cert_chain_last(const char *pem)
{
    STACK_OF(X509) *chain = NULL;
    bool any = trust_read(pem, &chain) == 0;
    char *text = any ? pem_text(sk_X509_value(chain, sk_X509_num(chain) - 1)) : NULL;
    sk_X509_pop_free(chain, X509_free);
    ERR_clear_error();
    return text;
}

bool cert_issued_by(const char *pem, const char *ca_pem)
{
    X509 *cert = first_in(pem), *ca = first_in(ca_pem);
    EVP_PKEY *key = ca != NULL ? X509_get0_pubkey(ca) : NULL;
    bool issued = cert != NULL && key != NULL && X509_verify(cert, key) == 1;
    X509_free(cert);
    X509_free(ca);
    ERR_clear_error();
    return issued;
}

bool cert_accepted(const char *shown_pem, const char *ca_pem, const char *known_pem)
{
    STACK_OF(X509) * shown, *trusted, *known;
    (void)trust_read(shown_pem, &shown);
    (void)trust_read(ca_pem, &trusted);
    (void)trust_read(known_pem, &known);
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    bool good = shown != NULL && store != NULL && ctx != NULL;
    for (int i = 0; good && trusted != NULL && i < sk_X509_num(trusted); i++) {
        good = X509_STORE_add_cert(store, sk_X509_value(trusted, i)) == 1;
    }
    if (good && X509_STORE_CTX_init(ctx, store, sk_X509_value(shown, 0), shown) == 1) {
        X509_STORE_CTX_set_flags(ctx, X509_V_FLAG_NO_CHECK_TIME);
        good = trust_verify(ctx, known) == 1;
    } else {
        good = false;
    }
    X509_STORE_CTX_free(ctx);
    X509_STORE_free(store);
    sk_X509_pop_free(shown, X509_free);
    sk_X509_pop_free(trusted, X509_free);
    sk_X509_pop_free(known, X509_free);
    ERR_clear_error();
    return good;
}
