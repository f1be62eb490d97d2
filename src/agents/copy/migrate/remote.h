/* The source of the images: the image service of another cloud, a Glance or a Tessera, which is
 * found through its Keystone. */
#ifndef AGENTS_COPY_MIGRATE_REMOTE_H
#define AGENTS_COPY_MIGRATE_REMOTE_H

#include "agents/copy/migrate/origin.h"

struct remote {
    struct site site;
    struct site keystone;     /* uses the same token; its URL ends before /v3 */
    char entry[ORIGIN_ENTRY]; /* the image service in the catalog: SERVICE/REGION, or empty */
    char origin[ORIGIN_TEXT]; /* what is stored with the images of this run */
    bool remembered;          /* its URLs are those that the catalog had before it named Tessera */
    char who[160];
    bool admin;            /* the user can see the images of all projects */
    json_t *cloud, *token; /* the settings of the login, and what its first token says */
};

/* Logs in to the cloud @name and finds its image service. Messages call the two services @service
 * and @identity. */
int remote_open(struct remote *r, const char *service, const char *identity, const char *name,
                const struct site_pins *pins, struct err *err);
/* Takes the URLs that the catalog had before `keystone register`. False: it does not say them. */
bool remote_before_register(struct remote *r);
/* Whether `keystone register` has changed this endpoint of the catalog. */
bool remote_has_note(const json_t *endpoint);
void remote_close(struct remote *r);

#endif
