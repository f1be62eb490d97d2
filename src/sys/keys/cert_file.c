/* Finds what clients will object to in a certificate file (RFC 5280 section 6, RFC 6125, RFC 8446
 * section 4.4.2) before they do. */
#include "tessera/sys/cert_file.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "sys/keys/pem.h"
#include "sys/keys/trust.h"
#include "tessera/base/fips.h"
#include "tessera/base/str.h"

enum {
    STRENGTH_MIN = 112, /* bits of security: RSA with 2048, SHA-224; OpenSSL's level 2 */
};

static bool seconds_of(const ASN1_TIME *time, int64_t *out)
{
    ASN1_TIME *epoch = ASN1_TIME_set(NULL, 0);
    int days = 0, seconds = 0;
    bool ok = epoch != NULL && ASN1_TIME_diff(&days, &seconds, epoch, time) == 1;
    ASN1_TIME_free(epoch);
    *out = (int64_t)days * 86400 + seconds;
    return ok;
}

static bool span_of(X509 *cert, int64_t *from_s, int64_t *until_s)
{
    return seconds_of(X509_get0_notBefore(cert), from_s) &&
           seconds_of(X509_get0_notAfter(cert), until_s);
}

/* The common name, or the whole subject if there is none. */
static void name_text(X509_NAME *name, char *out, size_t size)
{
    if (X509_NAME_get_text_by_NID(name, NID_commonName, out, (int)size) <= 0) {
        (void)X509_NAME_oneline(name, out, (int)size);
    }
}

static bool issued(X509 *issuer, X509 *cert)
{
    return X509_check_issued(issuer, cert) == X509_V_OK;
}

static bool signed_itself(X509 *cert)
{
    return issued(cert, cert);
}

/* --- what can be wrong ---------------------------------------------------------------------- */

static bool key_fits(X509 *cert, const char *key_pem)
{
    BIO *bio = pem_bio(key_pem);
    EVP_PKEY *key = bio != NULL ? pem_key(bio, NULL) : NULL;
    bool fits = key != NULL && X509_check_private_key(cert, key) == 1;
    EVP_PKEY_free(key);
    BIO_free(bio);
    return fits;
}

/* A key that needs a passphrase says so. */
static bool key_reads(const char *key_pem, struct cert_facts *out)
{
    struct err why = {0};
    BIO *bio = pem_bio(key_pem);
    EVP_PKEY *key = pem_key(bio, &why);
    bool reads = key != NULL;
    if (!reads) {
        (void)str_copy(out->trouble, sizeof(out->trouble), why.msg);
    }
    EVP_PKEY_free(key);
    BIO_free(bio);
    return reads;
}

/* OpenSSL can read keys that none of its providers can use. */
static bool key_usable(X509 *cert)
{
    EVP_PKEY *key = X509_get0_pubkey(cert);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool usable =
        key != NULL && ctx != NULL && EVP_DigestVerifyInit(ctx, NULL, NULL, NULL, key) == 1;
    EVP_MD_CTX_free(ctx);
    return usable;
}

static void check_key(STACK_OF(X509) * chain, const char *key_pem, struct cert_facts *out)
{
    if (fips_mode() && !key_usable(sk_X509_value(chain, 0))) {
        (void)str_copy(out->trouble, sizeof(out->trouble),
                       "FIPS mode forbids its type of key: use RSA, or ECDSA with P-256 or P-384");
        return;
    }
    if (!key_reads(key_pem, out) || key_fits(sk_X509_value(chain, 0), key_pem)) {
        return;
    }
    for (int i = 1; i < sk_X509_num(chain); i++) {
        if (key_fits(sk_X509_value(chain, i), key_pem)) {
            (void)str_copy(out->trouble, sizeof(out->trouble),
                           "its certificates are in the wrong order: the host's own has to come "
                           "first, then that of its issuer, and so on");
            return;
        }
    }
    (void)str_copy(out->trouble, sizeof(out->trouble),
                   "its key belongs to another certificate: give the key with which this "
                   "certificate was requested");
}

static void check_strength(X509 *cert, struct cert_facts *out)
{
    EVP_PKEY *key = X509_get0_pubkey(cert);
    int digest = 0, bits = 0;
    if (key != NULL && EVP_PKEY_get_security_bits(key) < STRENGTH_MIN) {
        (void)snprintf(out->trouble, sizeof(out->trouble),
                       "its key is too weak (%d bits): have one made with a key of 2048 bits or "
                       "more (RSA), or 256 (EC)",
                       EVP_PKEY_get_bits(key));
    } else if (!signed_itself(cert) &&
               X509_get_signature_info(cert, &digest, NULL, &bits, NULL) == 1 &&
               digest != NID_undef && bits < STRENGTH_MIN) {
        (void)snprintf(out->trouble, sizeof(out->trouble),
                       "it is signed with %s, which is too weak: have it signed with SHA-256",
                       OBJ_nid2sn(digest));
    }
}

/* Each certificate must be followed by its issuer's. The root may be left out. */
static void check_order(STACK_OF(X509) * chain, struct cert_facts *out)
{
    int count = sk_X509_num(chain);
    for (int i = 0; i + 1 < count; i++) {
        X509 *cert = sk_X509_value(chain, i);
        if (signed_itself(cert) || issued(sk_X509_value(chain, i + 1), cert)) {
            continue;
        }
        bool there = false;
        for (int k = 0; k < count; k++) {
            there = there || (k != i && issued(sk_X509_value(chain, k), cert));
        }
        char issuer[96];
        name_text(X509_get_issuer_name(cert), issuer, sizeof(issuer));
        (void)snprintf(out->trouble, sizeof(out->trouble),
                       there ? "its certificates are in the wrong order: that of the issuer, "
                               "\"%.60s\", has to follow right after the one that it signed"
                             : "its chain has a gap: add the certificate of the issuer, "
                               "\"%.60s\", after the one that it signed",
                       issuer);
        return;
    }
}

static bool is_named(X509 *cert, const char *name)
{
    return strncmp(name, "IP:", 3) == 0
               ? X509_check_ip_asc(cert, name + 3, 0) == 1
               : strncmp(name, "DNS:", 4) == 0 &&
                     X509_check_host(cert, name + 4, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT,
                                     NULL) == 1;
}

static void check_names(X509 *cert, const char *const *names, size_t count, struct cert_facts *out)
{
    GENERAL_NAMES *all = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    bool any = all != NULL;
    GENERAL_NAMES_free(all);
    if (!any) {
        (void)str_copy(out->trouble, sizeof(out->trouble),
                       "it names no host: have one made with the host's name as a subject "
                       "alternative name, as clients do not look at the common name");
        return;
    }
    char list[100] = "";
    for (size_t i = 0; i < count; i++) {
        if (is_named(cert, names[i])) {
            return;
        }
        const char *name = strchr(names[i], ':') + 1;
        if (strlen(list) + strlen(name) + 3 < sizeof(list)) {
            strcat(strcat(list, i > 0 ? ", " : ""), name);
        }
    }
    if (count > 0) {
        (void)snprintf(out->trouble, sizeof(out->trouble),
                       "it names none of this host's endpoints (%s): have one made for them", list);
    }
}

/* An issuer that is not in the file is no fault. */
static int note_fault(int ok, X509_STORE_CTX *ctx)
{
    int *first = X509_STORE_CTX_get_app_data(ctx);
    switch (X509_STORE_CTX_get_error(ctx)) {
    case X509_V_OK:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_UNTRUSTED:
        return 1;
    default:
        break;
    }
    if (!ok && first[0] == X509_V_OK) {
        first[0] = X509_STORE_CTX_get_error(ctx);
        first[1] = X509_STORE_CTX_get_error_depth(ctx);
    }
    return 1;
}

/* Verifies the chain as clients do, but at no special time. Returns X509_V_OK or the first fault,
 * which is in certificate number *at_out. */
static int find_fault(STACK_OF(X509) * chain, unsigned long flags, int *at_out)
{
    int first[2] = {X509_V_OK, 0}, last = sk_X509_num(chain) - 1;
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    if (store != NULL && ctx != NULL &&
        X509_STORE_CTX_init(ctx, store, sk_X509_value(chain, 0), chain) == 1 &&
        X509_STORE_CTX_set_default(ctx, "ssl_server") == 1) {
        X509_STORE_CTX_set_flags(ctx, flags | X509_V_FLAG_NO_CHECK_TIME);
        X509_STORE_CTX_set_app_data(ctx, first);
        X509_STORE_CTX_set_verify_cb(ctx, note_fault);
        (void)X509_verify_cert(ctx);
    }
    X509_STORE_CTX_free(ctx);
    X509_STORE_free(store);
    *at_out = first[1] < last ? first[1] : last;
    return first[0];
}

/* What only a verification shows. Python 3.13 and later verify strictly. */
static void check_verified(STACK_OF(X509) * chain, struct cert_facts *out)
{
    char name[96];
    int at = 0, last = sk_X509_num(chain) - 1;
    int fault = find_fault(chain, 0, &at);
    const char *who = "clients refuse it";
    bool only_strict = fault == X509_V_OK;
    if (only_strict) {
        who = "clients with Python 3.13 or later refuse it";
        fault = find_fault(chain, X509_V_FLAG_X509_STRICT, &at);
    }
    if (fault == X509_V_OK && !signed_itself(sk_X509_value(chain, last)) &&
        X509_get0_authority_key_id(sk_X509_value(chain, last)) == NULL) {
        fault = X509_V_ERR_MISSING_AUTHORITY_KEY_IDENTIFIER; /* OpenSSL needs the issuer for that */
        at = last;
    }
    if (fault != X509_V_OK) {
        out->mild = true;
        out->only_strict = only_strict;
        name_text(X509_get_subject_name(sk_X509_value(chain, at)), name, sizeof(name));
        (void)snprintf(
            out->trouble, sizeof(out->trouble),
            "%s (%.60s in \"%.40s\"): have that certificate reissued as docs/debugging.md says",
            who, X509_verify_cert_error_string(fault), name);
    }
}

/* --- calls ---------------------------------------------------------------------------------- */

/* Files that were put together without a line end between them have two marks in a line. */
static int none_in_it(int status, const char *pem, struct err *err)
{
    if (status == TSR_ENOMEM) {
        return err_set(err, status, "out of memory");
    }
    return err_set(err, TSR_EINVAL,
                   strstr(pem, "----------BEGIN") != NULL
                       ? "a line has both the end of one certificate and the beginning of the "
                         "next: begin a new line at -----BEGIN"
                       : "there is no certificate in it (PEM is needed)");
}

int cert_chain_facts(const char *chain_pem, const char *key_pem, const char *const *names,
                     size_t name_count, struct cert_facts *out, struct err *err)
{
    *out = (struct cert_facts){.from_s = INT64_MIN, .until_s = INT64_MAX};
    STACK_OF(X509) * chain;
    int rv = trust_read(chain_pem, &chain);
    if (rv != 0) {
        return none_in_it(rv, chain_pem, err);
    }
    X509 *leaf = sk_X509_value(chain, 0), *last = sk_X509_value(chain, sk_X509_num(chain) - 1);
    check_key(chain, key_pem, out);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *cert = sk_X509_value(chain, i);
        int64_t from_s = 0, until_s = 0;
        if (i > 0 && signed_itself(cert)) {
            continue; /* clients use their own copy of a root */
        }
        if (!span_of(cert, &from_s, &until_s)) {
            (void)str_copy(out->trouble, sizeof(out->trouble),
                           "the dates of a certificate cannot be read: have it reissued");
            break;
        }
        out->from_s = from_s > out->from_s ? from_s : out->from_s;
        out->until_s = until_s < out->until_s ? until_s : out->until_s;
        if (out->trouble[0] == '\0') {
            check_strength(cert, out);
        }
    }
    if (out->trouble[0] == '\0') {
        check_order(chain, out);
    }
    if (out->trouble[0] == '\0') {
        check_names(leaf, names, name_count, out);
    }
    if (out->trouble[0] == '\0') {
        check_verified(chain, out);
    }
    if (!signed_itself(last)) {
        name_text(X509_get_issuer_name(last), out->issuer, sizeof(out->issuer));
    }
    sk_X509_pop_free(chain, X509_free);
    ERR_clear_error();
    return 0;
}

int cert_trusted_facts(const char *pem, struct cert_facts *out, struct err *err)
{
    *out = (struct cert_facts){.from_s = INT64_MAX, .until_s = INT64_MIN};
    STACK_OF(X509) * list;
    int rv = trust_read(pem, &list);
    if (rv != 0) {
        return none_in_it(rv, pem, err);
    }
    for (int i = 0; i < sk_X509_num(list); i++) {
        int64_t from_s = 0, until_s = 0;
        if (span_of(sk_X509_value(list, i), &from_s, &until_s)) {
            out->from_s = from_s < out->from_s ? from_s : out->from_s;
            out->until_s = until_s > out->until_s ? until_s : out->until_s;
        }
    }
    sk_X509_pop_free(list, X509_free);
    ERR_clear_error();
    return 0;
}
