/* Finds what clients will object to in a certificate file (RFC 5280 section 6, RFC 6125, RFC 8446
 * section 4.4.2) before they do. */
#include "tessera/sys/cert_file.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "sys/keys/pem.h"
#include "sys/keys/trust.h"
#include "tessera/base/assert.h"
#include "tessera/base/fips.h"
#include "tessera/base/str.h"

enum {
    STRENGTH_MIN = 112, /* bits of security: RSA with 2048, SHA-224; OpenSSL's level 2 */
    DUE_MAX_S = 30 * 86400,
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

/* ACME clients renew when a third of the life is left, so a timer that works is never warned of. */
static int64_t due_of(int64_t from_s, int64_t until_s)
{
    int64_t quarter_s = until_s > from_s ? (until_s - from_s) / 4 : 0;
    return until_s - (quarter_s < DUE_MAX_S ? quarter_s : DUE_MAX_S);
}

/* The common name, or the whole subject if there is none. It is whole UTF-8. */
static void name_text(X509_NAME *name, char *out, size_t size)
{
    int at = X509_NAME_get_index_by_NID(name, NID_commonName, -1);
    unsigned char *utf8 = NULL;
    if (at < 0 ||
        ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at))) <= 0) {
        (void)X509_NAME_oneline(name, out, (int)size);
    } else {
        (void)str_copy(out, size, (const char *)utf8);
    }
    OPENSSL_free(utf8);
    for (size_t length = strlen(out); !utf8_valid(out, length);) {
        out[--length] = '\0';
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

/* The curve of an EC key, or else the key's type. */
static void kind_of_key(X509 *cert, char *out, size_t size)
{
    EVP_PKEY *key = X509_get0_pubkey(cert);
    const char *type = key != NULL ? EVP_PKEY_get0_type_name(key) : NULL;
    int spelled_out = 0;
    if (key == NULL || EVP_PKEY_get_base_id(key) != EVP_PKEY_EC) {
        (void)str_copy(out, size, type != NULL ? type : "unknown");
        return;
    }
    (void)EVP_PKEY_get_int_param(key, OSSL_PKEY_PARAM_EC_DECODED_FROM_EXPLICIT_PARAMS,
                                 &spelled_out);
    if (spelled_out != 0 || EVP_PKEY_get_group_name(key, out, size, NULL) != 1) {
        (void)str_copy(out, size, "EC with explicit parameters");
    }
}

/* These are the kinds that OpenSSL's clients offer by default in both TLS 1.2 and TLS 1.3. */
static void check_kind_of_key(X509 *cert, struct cert_facts *out)
{
    static const struct {
        const char *kind, *no_browser;
    } usual[] = {
        {"RSA", NULL},          {"prime256v1", NULL},   {"secp384r1", NULL}, {"RSA-PSS", "RSA-PSS"},
        {"secp521r1", "P-521"}, {"ED25519", "Ed25519"}, {"ED448", "Ed448"},
    };
    char kind[40];
    kind_of_key(cert, kind, sizeof(kind));
    for (size_t i = 0; i < array_len(usual); i++) {
        if (str_ieq(kind, usual[i].kind)) {
            out->no_browser_key = usual[i].no_browser;
            return;
        }
    }
    (void)snprintf(out->odd_key, sizeof(out->odd_key),
                   "ordinary clients reject its kind of key (%s): have one made with RSA, or with "
                   "the curve P-256 or P-384",
                   kind);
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
        char issuer[61];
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
    char name[41];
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

/* --- blocks that cannot be read ------------------------------------------------------------- */

static void describe_unread(const struct pem_block *block, char *out, size_t size)
{
    const char *what = block->damage != NULL ? block->damage : "is no certificate, or is damaged";
    const char *remedy = "replace it with the whole certificate in PEM format";
    if (pem_block_is_pkcs7(block)) {
        what = "is a PKCS#7 bundle";
        remedy = "convert it with `openssl pkcs7 -print_certs -in FILE`";
    }
    (void)snprintf(out, size, "its block %u (line %u) %s: %s", block->number, block->line, what,
                   remedy);
    ERR_clear_error();
}

/* Reads the certificates, and fills in out->unread. */
static int read_certs(const char *pem, STACK_OF(X509) * *certs, struct cert_facts *out,
                      struct err *err)
{
    struct pem_block unread;
    int rv = trust_read_noting(pem, certs, &unread);
    if (rv == TSR_ENOMEM) {
        return err_set(err, rv, "out of memory");
    }
    if (unread.number != 0) {
        describe_unread(&unread, out->unread, sizeof(out->unread));
    }
    if (rv != 0) {
        return err_set(err, rv, "%s",
                       unread.number != 0 ? out->unread
                                          : "there is no certificate in it (PEM is needed)");
    }
    return 0;
}

/* --- chains --------------------------------------------------------------------------------- */

static void outline(STACK_OF(X509) * chain, struct cert_facts *out)
{
    X509 *last = sk_X509_value(chain, sk_X509_num(chain) - 1);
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
        if (until_s < out->until_s) {
            out->until_s = until_s;
            out->due_s = due_of(from_s, until_s);
        }
    }
    check_kind_of_key(sk_X509_value(chain, 0), out);
    if (!signed_itself(last)) {
        name_text(X509_get_issuer_name(last), out->issuer, sizeof(out->issuer));
    }
}

static int read_chain(const char *pem, STACK_OF(X509) * *chain, struct cert_facts *out,
                      struct err *err)
{
    *out = (struct cert_facts){.from_s = INT64_MIN, .until_s = INT64_MAX, .due_s = INT64_MAX};
    int rv = read_certs(pem, chain, out, err);
    if (rv == 0) {
        outline(*chain, out);
    }
    return rv;
}

int cert_chain_outline(const char *chain_pem, struct cert_facts *out, struct err *err)
{
    STACK_OF(X509) *chain = NULL;
    int rv = read_chain(chain_pem, &chain, out, err);
    sk_X509_pop_free(chain, X509_free);
    ERR_clear_error();
    return rv;
}

/* A key that does not fit, or a gap, is then only what follows from the missing block. */
static bool blame_unread(struct cert_facts *out)
{
    bool blamed = out->trouble[0] != '\0' && out->unread[0] != '\0';
    if (blamed) {
        (void)str_copy(out->trouble, sizeof(out->trouble), out->unread);
    }
    return blamed;
}

int cert_chain_facts(const char *chain_pem, const char *key_pem, const char *const *names,
                     size_t name_count, struct cert_facts *out, struct err *err)
{
    STACK_OF(X509) * chain;
    int rv = read_chain(chain_pem, &chain, out, err);
    if (rv != 0) {
        return rv;
    }
    if (out->trouble[0] == '\0') {
        check_key(chain, key_pem, out);
        (void)blame_unread(out);
    }
    for (int i = 0; i < sk_X509_num(chain) && out->trouble[0] == '\0'; i++) {
        if (i == 0 || !signed_itself(sk_X509_value(chain, i))) {
            check_strength(sk_X509_value(chain, i), out);
        }
    }
    if (out->trouble[0] == '\0') {
        check_order(chain, out);
        out->mild = blame_unread(out);
    }
    if (out->trouble[0] == '\0') {
        check_names(sk_X509_value(chain, 0), names, name_count, out);
    }
    if (out->trouble[0] == '\0') {
        check_verified(chain, out);
    }
    sk_X509_pop_free(chain, X509_free);
    ERR_clear_error();
    return 0;
}

/* --- authorities ---------------------------------------------------------------------------- */

/* Returns how many blocks are meant as certificates. *flawed is the first block with a flaw. */
static int count_meant(const char *pem, struct pem_block *flawed)
{
    int count = 0;
    struct pem_blocks blocks = {.at = pem};
    *flawed = (struct pem_block){0};
    for (struct pem_block block; pem_blocks_next(&blocks, &block);) {
        count += trust_is_meant(&block);
        *flawed = flawed->flaw == NULL && block.flaw != NULL ? block : *flawed;
    }
    return count;
}

static void describe_missed(const struct pem_block *flawed, bool all, struct cert_facts *out)
{
    const char *effect = all ? "none of its CAs is trusted" : "not all of its CAs are trusted";
    out->mild = true;
    if (out->unread[0] != '\0') {
        (void)snprintf(out->trouble, sizeof(out->trouble), "%s, because %s", effect, out->unread);
    } else if (flawed->flaw != NULL) {
        (void)snprintf(out->trouble, sizeof(out->trouble),
                       "%s, because its block %u (line %u) %s: let each BEGIN and END line stand "
                       "alone, and indent nothing",
                       effect, flawed->number, flawed->line, flawed->flaw);
    } else {
        (void)snprintf(out->trouble, sizeof(out->trouble),
                       "%s, because OpenSSL cannot read it: save it as plain text, with nothing "
                       "but the certificates",
                       effect);
    }
}

int cert_trusted_facts(const char *pem, struct cert_facts *out, struct err *err)
{
    *out = (struct cert_facts){.from_s = INT64_MAX, .until_s = INT64_MIN, .due_s = INT64_MIN};
    struct pem_block flawed;
    STACK_OF(X509) *list = pem_strict_certs(pem);
    int found = sk_X509_num(list), meant = count_meant(pem, &flawed);
    if (found <= 0 || found < meant) {
        sk_X509_pop_free(list, X509_free);
        int rv = read_certs(pem, &list, out, err);
        if (rv != 0) {
            return rv;
        }
        describe_missed(&flawed, found <= 0, out);
    }
    for (int i = 0; i < sk_X509_num(list); i++) {
        int64_t from_s = 0, until_s = 0;
        if (!span_of(sk_X509_value(list, i), &from_s, &until_s)) {
            continue;
        }
        out->from_s = from_s < out->from_s ? from_s : out->from_s;
        if (until_s > out->until_s) {
            out->until_s = until_s;
            out->due_s = due_of(from_s, until_s);
        }
    }
    sk_X509_pop_free(list, X509_free);
    ERR_clear_error();
    return 0;
}

/* --- renewals ------------------------------------------------------------------------------- */

/* The certificate that clients must be able to verify with their CAs: a root, or the last one. */
static X509 *top_of(STACK_OF(X509) * chain)
{
    int at = 0;
    while (at + 1 < sk_X509_num(chain) && !signed_itself(sk_X509_value(chain, at))) {
        at++;
    }
    return sk_X509_value(chain, at);
}

/* A CA may keep its name when it changes its key, so the signature decides. */
static bool signed_by(X509 *cert, X509 *issuer)
{
    EVP_PKEY *key = X509_get0_pubkey(issuer);
    return issued(issuer, cert) && key != NULL && X509_verify(cert, key) == 1;
}

/* The first of the issuers in @chain that has signed @cert, or NULL. */
static X509 *signer_in(STACK_OF(X509) * chain, X509 *cert)
{
    for (int i = 1; i < sk_X509_num(chain); i++) {
        if (signed_by(cert, sk_X509_value(chain, i))) {
            return sk_X509_value(chain, i);
        }
    }
    return NULL;
}

/* Public CAs send their root along with the signature of an older root, and stop that one day. */
static bool has_public_root(X509 *cert)
{
    const char *given = getenv(X509_get_default_cert_dir_env());
    X509 *root = NULL;
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    bool has = store != NULL && ctx != NULL &&
               X509_STORE_load_path(store, given != NULL ? given : X509_get_default_cert_dir()) &&
               X509_STORE_CTX_init(ctx, store, cert, NULL) == 1 &&
               X509_STORE_CTX_get1_issuer(&root, ctx, cert) == 1 && signed_itself(root) &&
               signed_by(cert, root);
    X509_free(root);
    X509_STORE_CTX_free(ctx);
    X509_STORE_free(store);
    return has;
}

static const ASN1_OCTET_STRING *signers_key_id(X509 *cert)
{
    return signed_itself(cert) ? X509_get0_subject_key_id(cert) : X509_get0_authority_key_id(cert);
}

static bool same_signer(X509 *a, X509 *b)
{
    const ASN1_OCTET_STRING *one = signers_key_id(a), *other = signers_key_id(b);
    return X509_NAME_cmp(X509_get_issuer_name(a), X509_get_issuer_name(b)) == 0 &&
           (one == NULL || other == NULL || ASN1_OCTET_STRING_cmp(one, other) == 0);
}

static void compare(STACK_OF(X509) * old, STACK_OF(X509) * next, struct cert_renewal *out)
{
    char old_kind[40], kind[40];
    X509 *old_top = top_of(old), *top = top_of(next);
    X509 *needed = signed_itself(top) ? NULL : signer_in(old, top);
    if (needed != NULL && !signed_itself(needed) && !has_public_root(top)) {
        name_text(X509_get_subject_name(needed), out->lost_issuer, sizeof(out->lost_issuer));
    }
    bool same = same_signer(old_top, top) || signer_in(next, old_top) != NULL;
    if (!same || !same_signer(sk_X509_value(old, 0), sk_X509_value(next, 0))) {
        name_text(X509_get_issuer_name(top), out->authority, sizeof(out->authority));
    }
    if (!same) {
        name_text(X509_get_issuer_name(old_top), out->old_authority, sizeof(out->old_authority));
    }
    out->reaches_as_far = same && sk_X509_num(next) > 1;
    kind_of_key(sk_X509_value(old, 0), old_kind, sizeof(old_kind));
    kind_of_key(sk_X509_value(next, 0), kind, sizeof(kind));
    out->same_kind_of_key = strcmp(old_kind, kind) == 0;
}

int cert_chain_compare(const char *old_pem, const char *new_pem, struct cert_renewal *out)
{
    STACK_OF(X509) *old = NULL, *next = NULL;
    *out = (struct cert_renewal){0};
    int rv = trust_read(old_pem, &old);
    if (rv == 0 && (rv = trust_read(new_pem, &next)) == 0) {
        compare(old, next, out);
    }
    sk_X509_pop_free(old, X509_free);
    sk_X509_pop_free(next, X509_free);
    ERR_clear_error();
    return rv;
}
