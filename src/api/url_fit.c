#include "api/url_fit.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/str.h"
#include "tessera/sys/cert_about.h"
#include "tessera/sys/http_client.h"

/* A URL that is no host's own leads to any of them, so this host stands for all. */
static const struct host *host_at(const struct url_fit *fit, const char *url)
{
    hosts_each(host, fit->hosts) {
        if (strcmp(host->api_url, url) == 0) {
            return host;
        }
    }
    return hosts_by_id(fit->hosts, fit->self);
}

static enum presented presented_at(const struct url_fit *fit, const char *url)
{
    struct http_client_url parts;
    if (url == NULL || !str_starts(url, "https://") || http_client_url_parse(url, &parts) != 0) {
        return PRESENTED_MISMATCH;
    }
    return installed_cert_presented(fit->record, host_at(fit, url), parts.host);
}

/* --- callers on the local socket ------------------------------------------------------------ */

static bool take_setting(struct url_fit *fit, const char *url)
{
    return installed_cert_is_operators(presented_at(fit, url)) &&
           str_copy(fit->origin, sizeof(fit->origin), url);
}

/* The first DNS name of the operator's certificate that is no wildcard, at the port of @url. */
static void take_first_name(struct url_fit *fit, const struct host *self, const char *url)
{
    json_auto_t *names = installed_cert_names(fit->record, self);
    const char *port = strrchr(url, ':');
    for (size_t i = 0; port != NULL && i < json_array_size(names); i++) {
        const char *name = cert_names_at(names, i);
        if (str_starts(json_string_value(json_array_get(names, i)), "DNS:") && name[0] != '*') {
            (void)snprintf(fit->origin, sizeof(fit->origin), "https://%.255s%.6s", name, port);
            return;
        }
    }
}

/* Such a caller came by no name, and asks on behalf of clients elsewhere. These are taken to trust
 * the operator's certificate if the settings give them one of its names. For an RC file, the
 * parameter `authority` may say which one they trust. */
static void choose_for_others(const struct api_req *r, const struct host *self, struct url_fit *fit)
{
    const char *virtual = r->o->virtual_url, *asked = api_param(r, "authority");
    const char *address = virtual != NULL && virtual[0] != '\0' ? virtual : self->api_url;
    (void)str_copy(fit->origin, sizeof(fit->origin), address);
    if ((asked != NULL && strcmp(asked, "cluster") == 0) ||
        take_setting(fit, r->o->public_endpoint) || take_setting(fit, r->o->internal_endpoint)) {
        return;
    }
    enum presented there = presented_at(fit, address);
    if (there == PRESENTED_MISMATCH || (there == PRESENTED_CLUSTER && asked != NULL)) {
        take_first_name(fit, self, address);
    }
}

/* --- all callers ---------------------------------------------------------------------------- */

int url_fit_open(const struct api_req *r, struct meta_view *view, struct url_fit *out)
{
    *out = (struct url_fit){.self = r->o->self};
    int rv = installed_cert_read_in(view, &out->record);
    if (rv != 0 || (out->record == NULL && r->o->own_authority)) {
        return rv;
    }
    rv = hosts_load_in(view, &out->hosts);
    const struct host *self = rv == 0 ? hosts_by_id(out->hosts, out->self) : NULL;
    if (self == NULL) {
        url_fit_close(out);
        return rv;
    }
    if (r->local) {
        choose_for_others(r, self, out);
    } else {
        api_origin(r, out->origin, sizeof(out->origin));
    }
    api_trim_slashes(out->origin);
    out->trusted = presented_at(out, out->origin);
    return 0;
}

bool url_fit_open_or_reply(struct api_req *r, struct url_fit *out)
{
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return false;
    }
    int rv = url_fit_open(r, view, out);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, NULL);
    }
    return rv == 0;
}

void url_fit_close(struct url_fit *fit)
{
    json_decref(fit->record);
    hosts_free(fit->hosts);
    *fit = (struct url_fit){0};
}

bool url_fit_accepts(const struct url_fit *fit, const char *url)
{
    /* A client that came without TLS, or despite a wrong name, has not shown whom it trusts. */
    if (fit->hosts == NULL || fit->trusted == PRESENTED_MISMATCH) {
        return true;
    }
    enum presented there = presented_at(fit, url);
    return fit->trusted == PRESENTED_CLUSTER ? there != PRESENTED_INSTALLED
                                             : installed_cert_is_operators(there);
}

const char *url_fit_choose(const struct url_fit *fit, const char *url)
{
    return url_fit_accepts(fit, url) ? url : fit->origin;
}

void url_fit_endpoint(const struct url_fit *fit, char *url, size_t size)
{
    if (fit->trusted == PRESENTED_INSTALLED || !url_fit_accepts(fit, url)) {
        (void)str_copy(url, size, fit->origin);
    }
}

const char *url_fit_installed(const struct url_fit *fit, const char *url)
{
    bool installed = fit->hosts != NULL && presented_at(fit, url) == PRESENTED_INSTALLED;
    return installed ? json_str(fit->record, "cert") : NULL;
}
