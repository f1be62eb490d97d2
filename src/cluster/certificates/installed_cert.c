#include "tessera/cluster/installed_cert.h"

#include <string.h>

#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/cluster/authority.h"
#include "tessera/meta.h"
#include "tessera/meta/directory.h"
#include "tessera/sys/cert_about.h"
#include "tessera/sys/cert_file.h"
#include "tessera/sys/net.h"

enum { PEM_MAX = 32 * 1024 };

/* --- the record ----------------------------------------------------------------------------- */

static int check_facts(const struct cert_facts *facts, int64_t now_s, struct err *err)
{
    char when[TIME_TEXT];
    if (facts->trouble[0] != '\0' && !facts->only_strict) {
        return err_set(err, TSR_EINVAL, "%s", facts->trouble);
    }
    if (facts->from_s > now_s) {
        time_format_seconds(facts->from_s * 1000000, when);
        return err_set(err, TSR_EINVAL, "it or its chain is not valid before %s", when);
    }
    if (facts->until_s <= now_s) {
        time_format_seconds(facts->until_s * 1000000, when);
        return err_set(err, TSR_EINVAL, "it or its chain expired at %s", when);
    }
    return 0;
}

static int check_usable(const char *chain_pem, const char *key_pem, struct err *err)
{
    struct tls *tls = NULL;
    const struct tls_options options = {
        .role = TLS_SERVER, .cert_pem = chain_pem, .key_pem = key_pem};
    int rv = tls_new(&options, &tls, err);
    tls_unref(tls);
    return rv;
}

static json_t *dns_names(const json_t *about)
{
    json_t *names = tsr_need(json_array()), *name;
    size_t i;
    json_array_foreach(json_arr(about, "names"), i, name)
    {
        if (str_starts(json_string_value(name), "DNS:")) {
            (void)json_array_append(names, name);
        }
    }
    return names;
}

/* Names in certificates need not be UTF-8. */
static void set_text(json_t *record, const char *key, const char *text)
{
    if (text[0] != '\0') {
        json_set_str(record, key, utf8_valid(text, strlen(text)) ? text : "?");
    }
}

int installed_cert_record(const uint8_t cluster_key[32], const char *chain_pem, const char *key_pem,
                          int64_t now_s, struct cert_facts *facts, json_t **out, struct err *err)
{
    if (strlen(chain_pem) > PEM_MAX || strlen(key_pem) > PEM_MAX) {
        return err_set(err, TSR_EINVAL, "its chain and its key may have %d KiB each",
                       PEM_MAX / 1024);
    }
    int rv = cert_chain_facts(chain_pem, key_pem, NULL, 0, facts, err);
    if (rv != 0 || (rv = check_facts(facts, now_s, err)) != 0 ||
        (rv = check_usable(chain_pem, key_pem, err)) != 0) {
        return rv;
    }
    json_auto_t *about = cert_about(chain_pem), *names = dns_names(about);
    if (json_array_size(names) == 0) {
        return err_set(err, TSR_EINVAL,
                       "it has no DNS name, and hosts keep their own certificates for addresses");
    }
    /* One file may have both chain and key, and the chain is stored in the clear. */
    char_auto_t *chain = tsr_need(cert_chain_alone(chain_pem));
    rv = authority_record(cluster_key, chain, key_pem, out);
    if (rv != 0) {
        return err_set(err, rv, "its key cannot be sealed: %s", err_text(rv));
    }
    (void)json_object_set(*out, "names", names);
    json_set_str(*out, "fingerprint", json_str(about, "fingerprint"));
    json_set_int(*out, "until_s", facts->until_s);
    set_text(*out, "chain_issuer", facts->issuer);
    set_text(*out, "warning", facts->trouble);
    return 0;
}

int installed_cert_read_in(struct meta_view *view, json_t **out)
{
    *out = NULL;
    int rv = meta_dir_get(view, DIR_SECRET, INSTALLED_CERT_ID, out);
    return rv == TSR_ENOENT ? 0 : rv;
}

int installed_cert_read(struct meta *meta, json_t **out)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(meta, &view);
    return rv != 0 ? rv : installed_cert_read_in(view, out);
}

/* --- what a host presents ------------------------------------------------------------------- */

static const char *file_of(const struct host *host)
{
    return json_str(host->certificates, "api");
}

json_t *installed_cert_names(const json_t *record, const struct host *host)
{
    if (file_of(host) == NULL) {
        return json_incref(json_arr(record, "names"));
    }
    json_auto_t *about = cert_about(file_of(host));
    return json_incref(json_arr(about, "names"));
}

enum presented installed_cert_presented(const json_t *record, const struct host *host,
                                        const char *name)
{
    json_auto_t *names = installed_cert_names(record, host);
    bool covered = cert_names_cover(names, name);
    if (file_of(host) != NULL) {
        return covered ? PRESENTED_FILE : PRESENTED_MISMATCH;
    }
    return covered ? PRESENTED_INSTALLED : PRESENTED_CLUSTER;
}

bool installed_cert_is_behind(const json_t *record, const struct host *host)
{
    return file_of(host) == NULL && strcmp(json_str_or(host->certificates, "installed", ""),
                                           json_str_or(record, "fingerprint", "")) != 0;
}
