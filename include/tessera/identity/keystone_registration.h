/* What the cluster remembers of `keystone register`, and whether Keystone's catalog still says so.
 *
 * The directory has one `registration` entry for each region: {id, at, urls {public, internal,
 * admin}, others []}. `others` are the URLs of further endpoints that were there at that time,
 * which the operator was told about. Thread: any; no state. */
#ifndef TESSERA_IDENTITY_KEYSTONE_REGISTRATION_H
#define TESSERA_IDENTITY_KEYSTONE_REGISTRATION_H

#include "tessera/base/buf.h"
#include "tessera/base/json.h"
#include "tessera/meta.h"

/* All entries, as a new array. */
int keystone_registration_list(struct meta_view *view, json_t **list_out);
/* A new array of the URLs between which the admin endpoint moves: those of the hosts, and
 * @virtual_url unless it is NULL or "". */
int keystone_registration_host_urls(struct meta_view *view, const char *virtual_url,
                                    json_t **urls_out);
/* Adds the registered URLs of the entry @registration, which may be NULL, to the array @urls. */
void keystone_registration_add_urls(const json_t *registration, json_t *urls);
/* Whether the array @urls has @url. Letter case, a default port, a version and a slash at the end
 * make no difference. */
bool keystone_registration_has_url(const json_t *urls, const char *url);
/* Without a quorum, `register` moves the catalog from one host to another, but cannot store that.
 * So where both the entry @registration and the @catalog name one of the @host_urls, this gives the
 * entry the catalog's URL. */
void keystone_registration_follow(json_t *registration, const json_t *catalog,
                                  const json_t *host_urls);
/* Appends to @text where the @catalog of a token differs from the entry @registration, with "; "
 * before each difference unless @text is empty. */
void keystone_registration_compare(const json_t *registration, const json_t *catalog,
                                   const json_t *host_urls, struct buf *text);

#endif
