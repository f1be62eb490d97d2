/* Tells the cluster which certificates this host uses and which authorities it trusts, whenever its
 * record says something else. Operators see it in `tessera cert list`, and the replacement of the
 * authority continues when all hosts have reported. A host reports only what is on its disk. */
#include <stdlib.h>
#include <string.h>

#include "daemon/certs/cert_store.h"
#include "daemon/daemon.h"
#include "tessera/base/assert.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/meta.h"
#include "tessera/sys/cert.h"
#include "tessera/sys/tls_sni.h"

enum { AGAIN_MS = 5000 /* there is no leader */ };

struct telling {
    struct cluster_call call;
    struct daemon *d;
};

/* The fingerprints of all certificates in @pem. */
static json_t *fingerprints(const char *pem)
{
    static const char begin[] = "-----BEGIN CERTIFICATE-----";
    json_t *list = json_array();
    for (const char *p = pem; (p = strstr(p, begin)) != NULL; p += sizeof(begin)) {
        uint8_t print[32];
        char text[65];
        if (cert_fingerprint(p, print) == 0) {
            hex_encode(print, sizeof(print), text);
            (void)json_array_append_new(list, json_string(text));
        }
    }
    return list;
}

static json_t *facts(const struct daemon *d)
{
    char_auto_t *api = tls_shown(d->api_tls);
    bool own = api != NULL && strcmp(api, d->host.files.cert_pem) != 0;
    json_t *out = json_pack("{s:s,s:s*,s:s*,s:o}", "host", d->host.files.cert_pem, "api",
                            own ? api : NULL, "installed", tls_sni_fingerprint(d->api_tls),
                            "trusted", fingerprints(d->host.files.ca_pem));
    const struct cert_use *file = &d->certs.list[0];
    if (own && file->served && file->facts.until_s != INT64_MAX) { /* an issuer may end earlier */
        json_set_int(out, "api_until_s", file->facts.until_s);
        json_set_int(out, "api_due_s", file->facts.due_s);
    }
    return out;
}

/* Whether the record says the same. Also true while this host has no record. */
static bool is_reported(const struct daemon *d, const json_t *now)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *record = NULL;
    if (meta_view_open(d->host.meta, &view) != 0) {
        return true;
    }
    (void)meta_host_get(view, d->host.files.me.host_id, &record);
    return record == NULL || json_equal(json_object_get(record, "certificates"), now);
}

static void on_reported(struct cluster_call *call, int status, json_t *result,
                        const struct err *err)
{
    struct telling *t = call->arg;
    struct daemon *d = t->d;
    (void)result, (void)err;
    free(t);
    d->telling = false;
    d->tell_next_ms = status == 0 ? 0 : loop_now_ms(d->control) + AGAIN_MS;
}

void cert_tell(struct daemon *d)
{
    if (d->telling || loop_now_ms(d->control) < d->tell_next_ms || !cert_store_is_current(d)) {
        return;
    }
    json_t *now = facts(d);
    if (now == NULL || is_reported(d, now)) {
        json_decref(now);
        return;
    }
    struct telling *t = tsr_need(calloc(1, sizeof(*t)));
    t->d = d;
    t->call = (struct cluster_call){.loop = d->control,
                                    .method = "host.certificates",
                                    .args = json_pack("{s:o}", "certificates", now),
                                    .cb = on_reported,
                                    .arg = t};
    d->telling = true;
    cluster_call(d->host.cluster, &t->call);
}
