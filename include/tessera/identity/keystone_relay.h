/* Passes users' calls to an external Keystone. The web UI logs in through a host, because a browser
 * may not reach Keystone, may not trust its certificate, or may be refused because of its origin.
 *
 * The reply is Keystone's own, whatever it is. Passwords pass through and are not stored. Lifetime
 * as for keystone_check. */
#ifndef TESSERA_IDENTITY_KEYSTONE_RELAY_H
#define TESSERA_IDENTITY_KEYSTONE_RELAY_H

#include "tessera/identity/keystone.h"
#include "tessera/sys/http_client.h"

/* In the place of passing a call on, a relay can ask for the names of projects. */
enum keystone_names {
    KEYSTONE_NAMES_NONE,
    KEYSTONE_NAMES_ONE, /* of `project` */
    KEYSTONE_NAMES_OWN, /* of those on which the token's user has a role */
    KEYSTONE_NAMES_ALL,
};

/* The caller owns it and may not touch it until cb has run. Texts and body are borrowed until
 * then. */
struct keystone_relay {
    struct loop *loop;           /* where cb runs */
    const char *method, *path;   /* path: after "/v3" */
    const char *token, *subject; /* X-Auth-Token, X-Subject-Token; NULL: none */
    json_t *body;                /* or NULL */
    enum keystone_names names;
    const char *project;
    void (*cb)(struct keystone_relay *relay, int status);
    void *arg;
    struct http_client_reply reply; /* out, on 0 without names: free it */
    json_t *projects; /* out, on 0 with names: a new [{id name domain_id domain_name}] */
    struct err err;   /* out, otherwise */
    /* private */
    struct work work;
    struct list link;
    const char *party;
    struct keystone *keystone;
    int status;
};
/* 0: cb gets 0 (see reply) or TSR_EUNAVAILABLE. TSR_EBUSY, at once: too many calls are under
 * way, in all or for this user's domain. */
int keystone_relay_start(struct keystone *k, struct keystone_relay *relay);

#endif
