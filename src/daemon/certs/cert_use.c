/* Certificate files that the settings name, and the cluster's own authority. They are read at the
 * start and at a reload, and compared with the clock from then on, so that operators learn about a
 * certificate that ends before their clients do. */
#include "daemon/certs/cert_use.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "tessera/base/log.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/warning.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/pem_blocks.h"
#include "tessera/sys/tls_sni.h"

enum { PEM_MAX = 1024 * 1024, HOUR_S = 3600, DAY_S = 86400, NOW_DAYS = 7, TEXT = 480 };

static const char reload_it[] = "put a new one there and reload the settings";
static const char restart_it[] = "put a new one there and restart tesserad";
static const char new_authority[] = "replace the authority (tessera cert rotate-ca)";

/* --- reading -------------------------------------------------------------------------------- */

static int read_file(const char *path, char **out, size_t *size_out, struct err *err)
{
    int rv = fs_read_file(fs_real(), path, PEM_MAX, out, size_out);
    return rv == 0 ? 0 : err_set(err, rv, "%s cannot be read: %s", path, err_text(rv));
}

int cert_use_read_pem(const char *path, char **out, struct err *err)
{
    size_t size = 0;
    int rv = read_file(path, out, &size, err);
    if (rv == 0) {
        pem_blocks_string(*out, size);
    }
    return rv;
}

static struct cert_use *use_add(struct cert_uses *uses, const char *setting, const char *path,
                                const char *remedy)
{
    struct cert_use *u = &uses->list[uses->count++];
    *u = (struct cert_use){.setting = setting, .remedy = remedy};
    /* only shown to people, so the end may be missing */
    (void)str_copy(u->path, sizeof(u->path), path);
    return u;
}

static int read_facts(const struct config *cfg, const char **names, size_t count,
                      struct cert_use *u, struct err *err)
{
    char_auto_t *cert = NULL, *key = NULL;
    int rv = cert_use_read_pem(cfg->api_cert_file, &cert, err);
    if (rv != 0) {
        return rv;
    }
    rv = cert_use_read_pem(cfg->api_key_file, &key, err);
    if (rv != 0 || (rv = cert_chain_facts(cert, key, names, count, &u->facts, err)) != 0) {
        return rv;
    }
    struct cert_facts *facts = &u->facts;
    const char *fault = facts->unread[0] != '\0' ? facts->unread : facts->odd_key;
    if (fault[0] != '\0' && (facts->trouble[0] == '\0' || facts->only_strict)) {
        (void)str_copy(facts->trouble, sizeof(facts->trouble), fault);
        facts->mild = true;
    }
    return 0;
}

static int load_served(struct daemon *d, const struct config *cfg, struct cert_uses *out,
                       struct err *err)
{
    const char *names[8];
    size_t count = 0, i;
    struct err why = {0};
    json_auto_t *list = host_endpoint_names(cfg, &d->host.addresses);
    json_t *v;
    json_array_foreach(list, i, v)
    {
        names[count++] = json_string_value(v);
    }
    struct cert_use *u = use_add(out, "api_cert_file", cfg->api_cert_file, reload_it);
    u->served = true;
    int rv = read_facts(cfg, names, count, u, &why);
    return rv == 0 ? 0 : err_set(err, rv, "api_cert_file %.100s: %.130s", u->path, why.msg);
}

/* The status reports a file that cannot be used, because the rest of the service works without
 * it. */
static void load_trusted(struct cert_uses *out, const char *setting, const char *path)
{
    char_auto_t *text = NULL;
    struct err why = {0};
    struct stat st;
    size_t size = 0;
    if (path[0] == '\0' || (stat(path, &st) == 0 && S_ISDIR(st.st_mode))) {
        return; /* libcurl also takes a directory that `openssl rehash` has prepared */
    }
    struct cert_use *u = use_add(
        out, setting, path, config_find(setting)->reload == CONFIG_LIVE ? reload_it : restart_it);
    if (read_file(path, &text, &size, &why) != 0 ||
        cert_trusted_facts(text, &u->facts, &why) != 0) {
        (void)str_copy(u->facts.trouble, sizeof(u->facts.trouble), why.msg);
    }
}

void cert_uses_add_trusted(const struct config *cfg, struct cert_uses *out)
{
    if (strcmp(cfg->identity, "keystone") == 0) {
        load_trusted(out, "keystone_ca_file", cfg->keystone_ca_file);
    }
    load_trusted(out, "import_ca_file", cfg->import_ca_file);
    if (cfg->webhook_url[0] != '\0') {
        load_trusted(out, "webhook_ca_file", cfg->webhook_ca_file);
    }
}

int cert_uses_load(struct daemon *d, const struct config *cfg, struct cert_uses *out,
                   struct tls **api_tls, struct err *err)
{
    struct err why = {0};
    *out = (struct cert_uses){0};
    bool own = cfg->api_cert_file[0] != '\0';
    int rv = own ? load_served(d, cfg, out, err) : 0;
    if (rv != 0) {
        return rv;
    }
    rv = settings_api_tls(d, cfg, api_tls, &why);
    if (rv != 0) {
        const struct cert_facts *facts = &out->list[0].facts;
        const char *trouble = own && !facts->mild ? facts->trouble : "";
        return own ? err_set(err, rv, "api_cert_file %.80s: %.160s", out->list[0].path,
                             trouble[0] != '\0' ? trouble : why.msg)
                   : err_set(err, rv, "%s", why.msg);
    }
    if (!own && d->installed.tls != NULL && tls_sni_add(*api_tls, d->installed.tls) != 0) {
        tls_unref(*api_tls);
        *api_tls = NULL;
        return err_set(err, TSR_ENOMEM, "out of memory");
    }
    if (!own) {
        struct cert_use *u = use_add(out, NULL, "", new_authority);
        (void)cert_trusted_facts(d->host.files.ca_pem, &u->facts, NULL);
    }
    cert_uses_add_trusted(cfg, out);
    return 0;
}

/* --- judging -------------------------------------------------------------------------------- */

static bool good_at(const struct cert_use *u, int64_t now_s)
{
    return (u->facts.trouble[0] == '\0' || u->facts.mild) && u->facts.from_s <= now_s &&
           now_s < u->facts.until_s;
}

static const struct cert_use *shown(const struct cert_uses *uses)
{
    return uses->count > 0 && (uses->list[0].served || uses->list[0].setting == NULL)
               ? &uses->list[0]
               : NULL;
}

/* "the certificate in api_cert_file (/etc/api.pem)" */
static void what_text(const struct cert_use *u, char *out, size_t size)
{
    if (u->setting == NULL) {
        (void)str_copy(out, size, "the certificate of the cluster's authority");
    } else {
        (void)snprintf(out, size, "the certificate in %s (%.60s)", u->setting, u->path);
    }
}

/* One sentence about @u at @now_s. Returns its warning code, or NULL if all is well. */
static const char *assess(const struct cert_use *u, int64_t now_s, char out[TEXT])
{
    char what[128], when[TIME_TEXT];
    int64_t from_s = u->facts.from_s, until_s = u->facts.until_s;
    what_text(u, what, sizeof(what));
    if (u->facts.trouble[0] != '\0' && !u->facts.mild) {
        (void)snprintf(out, TEXT, "%s is refused: %s", what, u->facts.trouble);
        return WARNING_CERT_INVALID;
    }
    if (from_s > now_s) {
        time_format_seconds(from_s * 1000000, when);
        (void)snprintf(out, TEXT, "%s is not valid before %s: until then it is refused. %s", what,
                       when,
                       u->setting != NULL ? "Use one that is already valid"
                                          : "A clock was ahead when it was made: wait, or set "
                                            "api_cert_file to one of your own");
        return WARNING_CERT_INVALID;
    }
    int64_t days = (until_s - now_s) / DAY_S;
    char left[COUNT_TEXT];
    bool due = now_s >= u->facts.due_s;
    if (!due && u->facts.mild) {
        (void)snprintf(out, TEXT, "%s: %s", what, u->facts.trouble);
        return WARNING_CERT_INVALID;
    }
    if (!due) {
        return NULL;
    }
    time_format_seconds(until_s * 1000000, when);
    if (until_s <= now_s) {
        (void)snprintf(out, TEXT, "%s expired at %s, and is refused: %s", what, when, u->remedy);
    } else {
        (void)snprintf(out, TEXT, "%s expires in %s, at %s: %s%s", what,
                       days > 0 ? str_count(left, days, "day")
                                : str_count(left, (until_s - now_s) / HOUR_S, "hour"),
                       when, u->remedy, days < NOW_DAYS ? " now" : "");
    }
    return WARNING_CERT_EXPIRES;
}

int cert_uses_refuse(const struct daemon *d, const struct cert_uses *next, struct err *err)
{
    int64_t now_s = loop_wall_us(d->control) / 1000000;
    const struct cert_use *old = shown(&d->certs), *new = shown(next);
    char text[TEXT];
    if (!clock_plausible(d, now_s) || old == NULL || new == NULL || !good_at(old, now_s) ||
        (new->facts.from_s <= now_s &&now_s < new->facts.until_s)) {
        return 0;
    }
    (void)assess(new, now_s, text);
    return err_set(err, TSR_EINVAL, "%.250s", text);
}

void cert_uses_warn(const struct daemon *d, json_t *warnings)
{
    int64_t now_s = loop_wall_us(d->control) / 1000000;
    for (size_t i = 0; i < d->certs.count && clock_plausible(d, now_s); i++) {
        const struct cert_use *u = &d->certs.list[i];
        char text[TEXT];
        const char *code = assess(u, now_s, text);
        if (code != NULL && u->setting != NULL) {
            warning_add_detail(
                warnings,
                (struct warning){.code = code, .host = d->host.files.me.name, .detail = text});
        } else if (code != NULL) {
            warning_add(warnings, (struct warning){.code = code, .reason = "ca_certificate"}, "%s",
                        text);
        }
    }
}
