/* Certificates of the cluster's authority, on OpenSSL 3 (RFC 5280; EC P-256 with SHA-256). */
#include "tessera/sys/cert.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include "sys/keys/pem.h"
#include "tessera/sys/built.h"
#include "tessera/sys/clock.h"

enum { CERT_BACKDATE_DAYS = 30, CERT_SERIAL_BYTES = 16, DAY_S = 86400 };

static X509 *cert_parse(const char *pem)
{
    BIO *bio = pem_bio(pem);
    X509 *cert = pem_cert(bio);
    BIO_free(bio);
    return cert;
}

static EVP_PKEY *key_parse(const char *pem)
{
    BIO *bio = pem_bio(pem);
    EVP_PKEY *key = pem_key(bio, NULL);
    BIO_free(bio);
    return key;
}

static X509_REQ *request_parse(const char *pem)
{
    BIO *bio = pem_bio(pem);
    X509_REQ *csr = pem_request(bio);
    BIO_free(bio);
    return csr;
}

static char *key_text(EVP_PKEY *key)
{
    BIO *bio = BIO_new(BIO_s_mem());
    char *text = NULL;
    if (bio != NULL && PEM_write_bio_PKCS8PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL) == 1) {
        text = pem_of_bio(bio);
    }
    BIO_free(bio);
    return text;
}

int cert_key_new(char **key_pem_out)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    char *text = key != NULL ? key_text(key) : NULL;
    EVP_PKEY_free(key);
    if (text == NULL) {
        return TSR_ENOMEM;
    }
    *key_pem_out = text;
    return 0;
}

static bool name_set(X509_NAME *name, const char *common_name)
{
    return X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, (const unsigned char *)common_name,
                                      -1, -1, 0) == 1;
}

/* RFC 5280 section 4.1.2.2: a positive serial. 127 random bits never repeat. */
static bool serial_set(X509 *cert)
{
    unsigned char bytes[CERT_SERIAL_BYTES];
    if (RAND_bytes(bytes, sizeof bytes) != 1) {
        return false;
    }
    bytes[0] = (unsigned char)((bytes[0] & 0x7f) | 0x40);
    BIGNUM *number = BN_bin2bn(bytes, sizeof bytes, NULL);
    bool ok = number != NULL && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(cert)) != NULL;
    BN_free(number);
    return ok;
}

static bool extension_add(X509 *cert, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx_nodb(&context);
    X509V3_set_ctx(&context, issuer, cert, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    bool ok = extension != NULL && X509_add_ext(cert, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    return ok;
}

struct validity {
    time_t from, until;
};

/* The clock may be hours ahead or years behind now, and be corrected later. So a certificate is
 * valid from a month before this program was built, and for at least @days from now. */
static struct validity validity_for(int days)
{
    time_t now = clock_wall_us() / 1000000, built = built_s() != 0 ? built_s() : now;
    time_t first = now < built ? now : built, last = now > built ? now : built;
    return (struct validity){.from = first - (time_t)CERT_BACKDATE_DAYS * DAY_S,
                             .until = last + (time_t)days * DAY_S};
}

/* Clients limit the whole span of a server's certificate, including the part that is in the past.
 * So it begins later if the program is old, or the clock far off, but not after @since_s. */
static struct validity leaf_validity_for(int64_t since_s, int days)
{
    struct validity v = validity_for(days);
    time_t earliest = v.until - (time_t)CERT_SPAN_MAX_DAYS * DAY_S;
    v.from = v.from > earliest ? v.from : earliest;
    v.from = v.from < since_s ? v.from : since_s;
    return v;
}

/* Sets version, serial, validity, subject and key. */
static bool cert_fill(X509 *cert, const char *common_name, struct validity valid, EVP_PKEY *key)
{
    return X509_set_version(cert, X509_VERSION_3) == 1 && serial_set(cert) &&
           ASN1_TIME_set(X509_getm_notBefore(cert), valid.from) != NULL &&
           ASN1_TIME_set(X509_getm_notAfter(cert), valid.until) != NULL &&
           name_set(X509_get_subject_name(cert), common_name) && X509_set_pubkey(cert, key) == 1;
}

/* @signer has @signer_key; it is @cert itself for an authority that signs its own certificate. */
static bool authority_fill(X509 *cert, const char *common_name, int days, EVP_PKEY *key,
                           X509 *signer, EVP_PKEY *signer_key)
{
    return cert_fill(cert, common_name, validity_for(days), key) &&
           X509_set_issuer_name(cert, X509_get_subject_name(signer)) == 1 &&
           extension_add(cert, signer, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
           extension_add(cert, signer, NID_key_usage, "critical,keyCertSign,cRLSign") &&
           extension_add(cert, signer, NID_subject_key_identifier, "hash") &&
           extension_add(cert, signer, NID_authority_key_identifier, "keyid:always") &&
           X509_sign(cert, signer_key, EVP_sha256()) != 0;
}

int cert_authority_new(const char *common_name, int days, char **cert_pem_out, char **key_pem_out)
{
    int status = TSR_EINVAL;
    char *cert_pem = NULL;
    char *key_pem = NULL;
    X509 *cert = X509_new();
    EVP_PKEY *key = EVP_EC_gen("P-256");
    if (cert == NULL || key == NULL) {
        status = TSR_ENOMEM;
        goto out;
    }
    if (!authority_fill(cert, common_name, days, key, cert, key)) {
        goto out;
    }
    cert_pem = pem_text(cert);
    key_pem = key_text(key);
    status = cert_pem != NULL && key_pem != NULL ? 0 : TSR_ENOMEM;
out:
    X509_free(cert);
    EVP_PKEY_free(key);
    status = pem_status(status);
    if (status != 0) {
        free(cert_pem);
        free(key_pem);
        return status;
    }
    *cert_pem_out = cert_pem;
    *key_pem_out = key_pem;
    return 0;
}

/* The old authority allows no other authority below it (pathlen:0). But RFC 5280 section 4.2.1.9
 * does not count certificates whose subject is also their issuer, so both have the same name. */
int cert_authority_link(const char *cert_pem, const char *old_pem, const char *old_key_pem,
                        int days, char **link_pem_out)
{
    char name[128], *text = NULL;
    X509 *link = X509_new(), *cert = cert_parse(cert_pem), *old = cert_parse(old_pem);
    EVP_PKEY *old_key = key_parse(old_key_pem);
    bool good = link != NULL && cert != NULL && old != NULL && old_key != NULL &&
                X509_NAME_cmp(X509_get_subject_name(cert), X509_get_subject_name(old)) == 0 &&
                X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName, name,
                                          sizeof(name)) > 0 &&
                authority_fill(link, name, days, X509_get0_pubkey(cert), old, old_key);
    text = good ? pem_text(link) : NULL;
    X509_free(link);
    X509_free(cert);
    X509_free(old);
    EVP_PKEY_free(old_key);
    int status = pem_status(text != NULL ? 0 : good ? TSR_ENOMEM : TSR_EINVAL);
    if (status != 0) {
        return status;
    }
    *link_pem_out = text;
    return 0;
}

/* A file has several keys only while its certificate is being replaced. */
int cert_key_of(const char *cert_pem, const char *keys_pem, char **key_pem_out)
{
    X509 *cert = cert_parse(cert_pem);
    BIO *bio = pem_bio(keys_pem);
    EVP_PKEY *key;
    char *text = NULL;
    while (text == NULL && cert != NULL && bio != NULL && (key = pem_key(bio, NULL)) != NULL) {
        text = X509_check_private_key(cert, key) == 1 ? key_text(key) : NULL;
        EVP_PKEY_free(key);
    }
    X509_free(cert);
    BIO_free(bio);
    int status = pem_status(text != NULL ? 0 : TSR_EINVAL);
    if (status != 0) {
        return status;
    }
    *key_pem_out = text;
    return 0;
}

int cert_request_new(const char *key_pem, const char *common_name, char **csr_pem_out)
{
    int status = TSR_EINVAL;
    char *text = NULL;
    BIO *bio = BIO_new(BIO_s_mem());
    X509_REQ *csr = X509_REQ_new();
    EVP_PKEY *key = key_parse(key_pem);
    if (bio == NULL || csr == NULL) {
        status = TSR_ENOMEM;
        goto out;
    }
    if (key == NULL || X509_REQ_set_version(csr, X509_REQ_VERSION_1) != 1 ||
        !name_set(X509_REQ_get_subject_name(csr), common_name) ||
        X509_REQ_set_pubkey(csr, key) != 1 || X509_REQ_sign(csr, key, EVP_sha256()) == 0) {
        goto out;
    }
    text = PEM_write_bio_X509_REQ(bio, csr) == 1 ? pem_of_bio(bio) : NULL;
    status = text != NULL ? 0 : TSR_ENOMEM;
out:
    BIO_free(bio);
    X509_REQ_free(csr);
    EVP_PKEY_free(key);
    status = pem_status(status);
    if (status == 0) {
        *csr_pem_out = text;
    }
    return status;
}

/* Makes a subjectAltName from "DNS:..." and "IP:..." texts. Each value is set directly and not
 * through OpenSSL's configuration syntax, in which a name with a comma could add another name. */
static GENERAL_NAME *alt_name_of(const char *text)
{
    if (strncmp(text, "DNS:", 4) == 0 && text[4] != 0) {
        return a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_DNS, text + 4, 0);
    }
    if (strncmp(text, "IP:", 3) == 0 && text[3] != 0) {
        return a2i_GENERAL_NAME(NULL, NULL, NULL, GEN_IPADD, text + 3, 0);
    }
    return NULL;
}

static int alt_names_add(X509 *cert, const char *const *alt_names, size_t alt_count,
                         struct err *err)
{
    int status = 0;
    GENERAL_NAMES *names = sk_GENERAL_NAME_new_null();
    if (names == NULL) {
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    for (size_t i = 0; i < alt_count && status == 0; i++) {
        GENERAL_NAME *name = alt_name_of(alt_names[i]);
        if (name == NULL || sk_GENERAL_NAME_push(names, name) == 0) {
            GENERAL_NAME_free(name);
            status = err_set(err, TSR_EINVAL, "alternative name %zu is not DNS:name or IP:address",
                             i + 1);
        }
    }
    if (status == 0 && alt_count > 0 &&
        X509_add1_ext_i2d(cert, NID_subject_alt_name, names, 0, X509V3_ADD_DEFAULT) != 1) {
        status = err_set(err, TSR_ENOMEM, "out of memory");
    }
    sk_GENERAL_NAME_pop_free(names, GENERAL_NAME_free);
    return status;
}

static bool leaf_fill(X509 *cert, const char *common_name, int64_t since_s, int days,
                      EVP_PKEY *public_key, X509 *ca)
{
    return days < CERT_SPAN_MAX_DAYS &&
           cert_fill(cert, common_name, leaf_validity_for(since_s, days), public_key) &&
           X509_set_issuer_name(cert, X509_get_subject_name(ca)) == 1 &&
           extension_add(cert, ca, NID_basic_constraints, "critical,CA:FALSE") &&
           extension_add(cert, ca, NID_key_usage, "critical,digitalSignature,keyAgreement") &&
           extension_add(cert, ca, NID_ext_key_usage, "serverAuth,clientAuth") &&
           extension_add(cert, ca, NID_subject_key_identifier, "hash") &&
           extension_add(cert, ca, NID_authority_key_identifier, "keyid:always");
}

int cert_sign(const char *csr_pem, const char *common_name, const char *const *alt_names,
              size_t alt_count, int days, const char *ca_cert_pem, const char *ca_key_pem,
              char **cert_pem_out, struct err *err)
{
    return cert_sign_since(csr_pem, common_name, alt_names, alt_count, INT64_MAX, days, ca_cert_pem,
                           ca_key_pem, cert_pem_out, err);
}

int cert_sign_since(const char *csr_pem, const char *common_name, const char *const *alt_names,
                    size_t alt_count, int64_t since_s, int days, const char *ca_cert_pem,
                    const char *ca_key_pem, char **cert_pem_out, struct err *err)
{
    int status;
    char *text = NULL;
    X509 *cert = X509_new();
    X509 *ca = cert_parse(ca_cert_pem);
    EVP_PKEY *ca_key = key_parse(ca_key_pem);
    X509_REQ *csr = request_parse(csr_pem);
    EVP_PKEY *public_key = csr != NULL ? X509_REQ_get0_pubkey(csr) : NULL;
    if (ca == NULL || ca_key == NULL || X509_check_private_key(ca, ca_key) != 1) {
        status = err_set(err, TSR_EINVAL, "the authority's certificate and key do not match");
        goto out;
    }
    /* The request's own signature proves that the requester has the key (RFC 2986 section 3). */
    if (public_key == NULL || X509_REQ_verify(csr, public_key) != 1) {
        status = err_set(err, TSR_EINVAL, "the certificate request is damaged");
        goto out;
    }
    if (cert == NULL || !leaf_fill(cert, common_name, since_s, days, public_key, ca)) {
        status = err_set(err, TSR_EINVAL, "the certificate's name or lifetime is invalid");
        goto out;
    }
    status = alt_names_add(cert, alt_names, alt_count, err);
    if (status != 0) {
        goto out;
    }
    text = X509_sign(cert, ca_key, EVP_sha256()) != 0 ? pem_text(cert) : NULL;
    if (text == NULL) {
        status = err_set(err, TSR_ENOMEM, "the certificate cannot be signed");
        goto out;
    }
    *cert_pem_out = text;
out:
    X509_free(cert);
    X509_free(ca);
    EVP_PKEY_free(ca_key);
    X509_REQ_free(csr);
    int why = pem_status(status);
    return why == status ? status : err_set(err, why, "out of memory");
}

int cert_fingerprint(const char *cert_pem, uint8_t out[32])
{
    X509 *cert = cert_parse(cert_pem);
    uint8_t digest[32];
    unsigned size = 0;
    bool ok = cert != NULL && X509_digest(cert, EVP_sha256(), digest, &size) == 1 &&
              size == sizeof digest;
    X509_free(cert);
    int status = pem_status(ok ? 0 : TSR_EINVAL);
    if (status != 0) {
        return status;
    }
    memcpy(out, digest, sizeof digest);
    return 0;
}

int cert_not_after(const char *cert_pem, int64_t *seconds_out)
{
    X509 *cert = cert_parse(cert_pem);
    ASN1_TIME *epoch = ASN1_TIME_set(NULL, 0);
    int days = 0;
    int seconds = 0;
    bool ok = cert != NULL && epoch != NULL &&
              ASN1_TIME_diff(&days, &seconds, epoch, X509_get0_notAfter(cert)) == 1;
    X509_free(cert);
    ASN1_TIME_free(epoch);
    int status = pem_status(ok ? 0 : TSR_EINVAL);
    if (status != 0) {
        return status;
    }
    *seconds_out = (int64_t)days * DAY_S + seconds;
    return 0;
}

static bool cert_names(X509 *cert, const char *alt_name)
{
    return strncmp(alt_name, "IP:", 3) == 0
               ? X509_check_ip_asc(cert, alt_name + 3, 0) == 1
               : strncmp(alt_name, "DNS:", 4) == 0 &&
                     X509_check_host(cert, alt_name + 4, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT,
                                     NULL) == 1;
}

static bool span_is_accepted(const X509 *cert)
{
    int days = 0, seconds = 0;
    return ASN1_TIME_diff(&days, &seconds, X509_get0_notBefore(cert), X509_get0_notAfter(cert)) ==
               1 &&
           days <= CERT_SPAN_MAX_DAYS;
}

bool cert_covers(const char *cert_pem, const char *const *alt_names, size_t alt_count,
                 int64_t from_s, int64_t until_s)
{
    X509 *cert = cert_parse(cert_pem);
    time_t from = from_s, until = until_s;
    bool ok = cert != NULL && (from == 0 || X509_cmp_time(X509_get0_notBefore(cert), &from) < 0) &&
              X509_cmp_time(X509_get0_notAfter(cert), &until) > 0;
    for (size_t i = 0; ok && i < alt_count; i++) {
        ok = cert_names(cert, alt_names[i]);
    }
    X509_free(cert);
    ERR_clear_error();
    return ok;
}

bool cert_serves(const char *cert_pem, const char *const *alt_names, size_t alt_count,
                 int64_t from_s, int64_t until_s)
{
    X509 *cert = cert_parse(cert_pem);
    bool accepted = cert != NULL && span_is_accepted(cert);
    X509_free(cert);
    ERR_clear_error();
    return accepted && cert_covers(cert_pem, alt_names, alt_count, from_s, until_s);
}
