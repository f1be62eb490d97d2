/* The record of the cluster's authority:
 *
 *   {version, cert, key,                                   what signs; the key is sealed
 *    step: "trust", since, next: {cert, key, link},        step 1
 *    step: "issue", since, old: cert, link,                step 2
 *    away: {host id: its old certificate}, link}           after step 3, while hosts are missing */
#include "tessera/cluster/authority.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/meta.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/cert_about.h"
#include "tessera/meta/directory.h"
#include "tessera/base/hosts.h"

/* --- reading -------------------------------------------------------------------------------- */

void authority_free(struct authority *a)
{
    if (a->key != NULL) {
        explicit_bzero(a->key, strlen(a->key));
    }
    free(a->cert);
    free(a->key);
    free(a->trusted);
    free(a->link);
    free(a->known);
    *a = (struct authority){0};
}

int authority_record(const uint8_t cluster_key[32], const char *cert_pem, const char *key_pem,
                     json_t **out)
{
    uint8_t *sealed = NULL;
    size_t size = 0;
    int rv = seal_encrypt(cluster_key, key_pem, strlen(key_pem), &sealed, &size);
    if (rv != 0) {
        return rv;
    }
    char_auto_t *text = malloc(4 * ((size + 2) / 3) + 1);
    if (text == NULL) {
        free(sealed);
        return TSR_ENOMEM;
    }
    base64url_encode(sealed, size, text);
    *out = json_pack("{s:s,s:s}", "cert", cert_pem, "key", text);
    free(sealed);
    return *out != NULL ? 0 : TSR_ENOMEM;
}

static char *copy(const char *text)
{
    char *out = tsr_need(strdup(text));
    return out;
}

static char *joined(struct buf *text)
{
    char *out = copy(text->size > 0 ? (const char *)text->data : "");
    buf_free(text);
    return out;
}

/* Appends a certificate, so that the next one begins a line. */
static void put_cert(struct buf *out, const char *pem)
{
    size_t size = strlen(pem);
    tsr_assert(buf_printf(out, "%s%s", pem, size > 0 && pem[size - 1] != '\n' ? "\n" : "") == 0);
}

char *authority_trusted(const json_t *record)
{
    struct buf text;
    buf_init(&text);
    const char *next = json_str(json_obj(record, "next"), "cert"), *old = json_str(record, "old");
    if (next == NULL && old == NULL) {
        return copy(json_str_or(record, "cert", ""));
    }
    put_cert(&text, json_str_or(record, "cert", ""));
    put_cert(&text, next != NULL ? next : old);
    return joined(&text);
}

static char *known_of(const json_t *record)
{
    struct buf text;
    buf_init(&text);
    const char *id;
    json_t *cert;
    json_object_foreach(json_obj(record, "away"), id, cert)
    {
        put_cert(&text, json_is_string(cert) ? json_string_value(cert) : "");
    }
    return joined(&text);
}

int authority_open_key(const json_t *record, const uint8_t cluster_key[32], char **key_pem_out)
{
    const char *text = json_str_or(record, "key", "");
    size_t text_size = strlen(text), key_size = 0;
    uint8_t *sealed = tsr_need(malloc(text_size + 1)), *key = NULL;
    long n = base64url_decode(text, text_size, sealed, text_size);
    int rv = n < 0 ? TSR_ECORRUPT : seal_decrypt(cluster_key, sealed, (size_t)n, &key, &key_size);
    free(sealed);
    if (rv != 0) {
        return rv;
    }
    *key_pem_out = tsr_need(calloc(1, key_size + 1));
    memcpy(*key_pem_out, key, key_size);
    explicit_bzero(key, key_size);
    free(key);
    return 0;
}

int authority_open(const json_t *record, const uint8_t cluster_key[32], struct authority *out)
{
    *out = (struct authority){0};
    int rv = authority_open_key(record, cluster_key, &out->key);
    if (rv != 0) {
        return rv;
    }
    out->version = json_int(record, "version", 0);
    out->cert = copy(json_str_or(record, "cert", ""));
    out->trusted = authority_trusted(record);
    out->link = copy(json_str_or(record, "link", ""));
    out->known = known_of(record);
    return 0;
}

static int read_record(struct meta *meta, json_t **out)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(meta, &view);
    return rv != 0 ? rv : meta_dir_get(view, DIR_SECRET, "ca", out);
}

json_t *authority_stored(struct meta *meta)
{
    json_t *record = NULL;
    return read_record(meta, &record) == 0 ? record : NULL;
}

int authority_read(struct meta *meta, const uint8_t cluster_key[32], struct authority *out)
{
    json_auto_t *record = NULL;
    *out = (struct authority){0};
    int rv = read_record(meta, &record);
    return rv != 0 ? rv : authority_open(record, cluster_key, out);
}

/* --- steps ---------------------------------------------------------------------------------- */

enum authority_step authority_step(const json_t *record)
{
    const char *step = json_str_or(record, "step", "");
    return strcmp(step, "trust") == 0   ? AUTHORITY_TRUST
           : strcmp(step, "issue") == 0 ? AUTHORITY_ISSUE
                                        : AUTHORITY_STEADY;
}

/* A copy for the next version, without what only the present step needs. */
static json_t *next_version(const json_t *record)
{
    static const char *const of_steps[] = {"step", "since", "next", "old", "link", "away"};
    json_t *next = tsr_need(json_deep_copy(record));
    for (size_t i = 0; i < array_len(of_steps); i++) {
        (void)json_object_del(next, of_steps[i]);
    }
    json_set_int(next, "version", json_int(record, "version", 0) + 1);
    return next;
}

static int linked_record(const struct authority *a, const uint8_t cluster_key[32], const char *cert,
                         const char *key, json_t **out)
{
    char_auto_t *link = NULL;
    int rv = cert_authority_link(cert, a->cert, a->key, AUTHORITY_DAYS, &link);
    if (rv != 0) {
        return rv;
    }
    rv = authority_record(cluster_key, cert, key, out);
    if (rv != 0) {
        return rv;
    }
    json_set_str(*out, "link", link);
    return 0;
}

static int make_next(const struct authority *a, const uint8_t cluster_key[32], json_t **out)
{
    char_auto_t *cert = NULL, *key = NULL;
    json_auto_t *about = cert_about(a->cert);
    int rv =
        cert_authority_new(json_str_or(about, "subject", "Tessera"), AUTHORITY_DAYS, &cert, &key);
    if (rv == 0) {
        rv = linked_record(a, cluster_key, cert, key, out);
    }
    if (key != NULL) {
        explicit_bzero(key, strlen(key));
    }
    return rv;
}

int authority_begin(const json_t *record, const uint8_t cluster_key[32], int64_t now_us,
                    json_t **next_out)
{
    struct authority a;
    json_t *made = NULL;
    int rv = authority_open(record, cluster_key, &a);
    if (rv != 0) {
        return rv;
    }
    rv = make_next(&a, cluster_key, &made);
    authority_free(&a);
    if (rv != 0) {
        return rv;
    }
    *next_out = next_version(record);
    json_set_str(*next_out, "step", "trust");
    json_set_int(*next_out, "since", now_us);
    (void)json_object_set_new(*next_out, "next", made);
    return 0;
}

json_t *authority_cancel(const json_t *record)
{
    tsr_assert(authority_step(record) == AUTHORITY_TRUST);
    return next_version(record);
}

/* From here on nobody has the old authority's key. */
json_t *authority_issue(const json_t *record, int64_t now_us)
{
    tsr_assert(authority_step(record) == AUTHORITY_TRUST);
    const json_t *made = json_obj(record, "next");
    json_t *next = next_version(record);
    json_set_str(next, "cert", json_str_or(made, "cert", ""));
    json_set_str(next, "key", json_str_or(made, "key", ""));
    json_set_str(next, "link", json_str_or(made, "link", ""));
    json_set_str(next, "old", json_str_or(record, "cert", ""));
    json_set_str(next, "step", "issue");
    json_set_int(next, "since", now_us);
    return next;
}

static json_t *settled(const json_t *record, json_t *away)
{
    json_t *next = next_version(record);
    if (json_object_size(away) > 0) {
        json_set_str(next, "link", json_str_or(record, "link", ""));
        (void)json_object_set(next, "away", away);
    }
    return next;
}

static const char *cert_of(const struct host *host)
{
    return json_str(host->certificates, "host");
}

static bool has_new_one(const json_t *record, const struct host *host)
{
    const char *cert = cert_of(host);
    return cert != NULL && cert_issued_by(cert, json_str_or(record, "cert", ""));
}

static bool trusts_next(const json_t *record, const struct host *host)
{
    json_auto_t *next = cert_about(json_str_or(json_obj(record, "next"), "cert", ""));
    const json_t *trusted = json_arr(host->certificates, "trusted");
    const char *wanted = json_str_or(next, "fingerprint", "");
    bool found = false;
    for (size_t i = 0; i < json_array_size(trusted); i++) {
        const json_t *one = json_array_get(trusted, i);
        found = found || (json_is_string(one) && strcmp(json_string_value(one), wanted) == 0);
    }
    return found;
}

bool authority_followed(const json_t *record, const struct host *host)
{
    return authority_step(record) == AUTHORITY_TRUST ? trusts_next(record, host)
                                                     : has_new_one(record, host);
}

/* A host that is recorded as down may still run, cut off from the others. It is accepted all the
 * same, so nobody has to know. */
json_t *authority_advance(const json_t *record, const struct hosts *hosts)
{
    bool issuing = authority_step(record) == AUTHORITY_ISSUE;
    const json_t *before = json_obj(record, "away");
    if (!issuing && before == NULL) {
        return NULL;
    }
    json_auto_t *away = tsr_need(json_object());
    json_t *next = NULL;
    bool wait = false;
    hosts_each(host, hosts) {
        char id[24];
        (void)snprintf(id, sizeof(id), "%lld", (long long)host->id);
        const char *cert = issuing ? cert_of(host) : json_str(before, id);
        if ((cert == NULL && !issuing) || has_new_one(record, host)) {
            continue;
        }
        wait = wait || (issuing && (cert == NULL || host->state != HOST_DOWN));
        json_set_str(away, id, cert != NULL ? cert : "");
    }
    if (!wait && (issuing || json_object_size(away) < json_object_size(before))) {
        next = settled(record, away);
    }
    return next;
}
