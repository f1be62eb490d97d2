/* Makes the URLs that a client is given fit the certificates that answer there.
 *
 * A client that came by a name of the operator's certificate trusts the operator's authority, and
 * perhaps no other. At the virtual IP or a host's address it would get a certificate that it
 * refuses. So it is given the URL by which it came instead. URLs from the settings never change.
 *
 * Lifetime: open, use, and let the scope close it. Private to api/. */
#ifndef API_URL_FIT_H
#define API_URL_FIT_H

#include "api/face.h"
#include "tessera/cluster/installed_cert.h"

struct url_fit {
    json_t *record;      /* of the installed certificate, or NULL */
    struct hosts *hosts; /* NULL: every URL fits */
    uint64_t self;
    char origin[512];       /* a URL at which the client accepts this cluster */
    enum presented trusted; /* what it gets there */
};

int url_fit_open(const struct api_req *r, struct meta_view *view, struct url_fit *out);
/* The same with a view of its own. After a failure the error was replied, and the result is false.
 */
bool url_fit_open_or_reply(struct api_req *r, struct url_fit *out);
void url_fit_close(struct url_fit *fit);
/* `url_fit_auto_t fit = {0};` (see base/scoped.h) */
#define url_fit_auto_t struct url_fit __attribute__((cleanup(url_fit_close)))

/* Whether the client accepts the certificate at @url, which is a host's or the virtual IP's. */
bool url_fit_accepts(const struct url_fit *fit, const char *url);
/* @url if it does, and otherwise the client's own. */
const char *url_fit_choose(const struct url_fit *fit, const char *url);
/* The same in place, for a URL that stands for the whole cluster, such as one of the catalog. A
 * client of the installed certificate always keeps its name, because that outlives a host. */
void url_fit_endpoint(const struct url_fit *fit, char *url, size_t size);
/* The installed certificate with its chain, in PEM, if that answers at @url. Otherwise NULL. */
const char *url_fit_installed(const struct url_fit *fit, const char *url);

#endif
