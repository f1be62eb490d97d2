/* An external Keystone (identity = keystone): checks its tokens for the APIs, registers the image
 * service and its endpoints in its catalog, and keeps the admin endpoint's URL there up to date.
 *
 * Tokens are validated by GET /v3/auth/tokens with the token of a service user. The answer is
 * remembered for cache_ms, but never past the token's end, and refused tokens for at most 10 s.
 * Tokens are stored by their SHA-256, never as text. Each token has at most one validation under
 * way. All validations together have a limited queue and threads of their own, so a Keystone that
 * hangs only delays requests that need it. Life: keystone_new -> checks and jobs -> keystone_stop
 * -> the pool's end -> keystone_free. Thread: any. */
#ifndef TESSERA_IDENTITY_KEYSTONE_H
#define TESSERA_IDENTITY_KEYSTONE_H

#include "tessera/base/list.h"
#include "tessera/identity.h"

enum {
    KEYSTONE_RELAY_THREADS = 32,
    KEYSTONE_DUTY_THREADS = 4, /* the admin endpoint, the limits, the catalog, and an operator */
};

struct keystone;
/* Texts are borrowed for the life of the object; "" = not set. */
struct keystone_options {
    struct loop *loop; /* only used for the time */
    /* Their threads wait for Keystone, so each kind of work has its own: the checks of tokens, the
     * calls of keystone_relay.h (KEYSTONE_RELAY_THREADS), and the work on the catalog and the
     * limits (KEYSTONE_DUTY_THREADS). */
    struct pool *pool, *relay_pool, *duty_pool;
    void (*free_pool)(struct pool *pool); /* keystone_free ends the last two with it; may be NULL */
    const char *url;                      /* "https://host:5000", with or without "/v3" */
    const char *ca_file;                  /* "": the system's authorities */
    const char *proxy;                    /* NULL: none */
    /* The service user, by password or by application credential. The files have the secret in
     * their first line and are read at each login, so a new secret needs no restart. */
    const char *username, *password_file, *user_domain, *project, *project_domain;
    const char *appcred_id, *appcred_secret_file;
    uint64_t cache_ms, timeout_ms; /* timeout: for a whole check, including waiting */
    unsigned
        threads; /* so many tokens are checked at once, or all if it is 0; a probe needs one more */
    uint64_t allow_expired_ms; /* how long after its end a token is accepted from a service */
};
/* TSR_EINVAL (the URL is wrong, or a secret's file cannot be read or is open to everybody),
 * TSR_ENOMEM. */
int keystone_new(const struct keystone_options *options, struct keystone **out, struct err *err);
void keystone_set_allow_expired(struct keystone *k, uint64_t allow_expired_ms);
/* Refuses new checks, and ends those under way within about a second. Their loops must run until
 * the pool has ended. */
void keystone_stop(struct keystone *k);
void keystone_free(struct keystone *k); /* after the pool of the checks */

/* --- checking a token ----------------------------------------------------------------------- */

struct keystone_check {
    struct loop *loop;         /* where cb runs */
    const char *token;         /* borrowed until the end, as all texts here */
    const char *service_token; /* X-Service-Token, or NULL */
    const char *method, *path; /* of the request, for access rules */
    bool asks_service;         /* also find out caller.with_service */
    void (*cb)(struct keystone_check *check, int status); /* status as described below */
    void *arg;
    struct caller caller; /* out, on 0 */
    char *other_roles;    /* out: text that the caller borrows, or NULL; free it with free() */
    /* private */
    struct task task;
    struct timer timer;
    struct list link;
    struct keystone *keystone;
    struct keystone_flight *flight; /* the look-up that it waits for, or NULL */
    uint64_t deadline_ms;           /* of that wait */
    int status;
    unsigned lookups;
    uint64_t serial; /* of the last answer that came before it began */
};
/* 0: the token is valid. TSR_EUNAUTHORIZED: it is not. TSR_EBUSY: too many checks wait.
 * These come at once, without cb. TSR_EAGAIN: Keystone is being asked, and cb gets one of these
 * results or TSR_EUNAVAILABLE (no answer, a useless one, or Keystone refuses the service user).
 * Thread: that of the check's loop. */
int keystone_check(struct keystone *k, struct keystone_check *check);

/* Whether Keystone works for the service user. False after one of its calls has failed, until the
 * next one succeeds. @text has the reason. */
bool keystone_works(struct keystone *k, char *text, size_t size);
/* Whether checks were refused within the last minute, because more came than Keystone manages. That
 * is no fault of this host. */
bool keystone_is_overloaded(struct keystone *k, char *text, size_t size);
/* Keeps keystone_works current while no client sends a new token. Call it every few seconds, and
 * not after keystone_stop. It asks Keystone only if nothing else has lately, and never repeats a
 * login that Keystone has refused. */
void keystone_probe(struct keystone *k);
/* The same, if the last success should be seconds old instead of a minute. */
void keystone_probe_often(struct keystone *k);
/* Adds what the leader needs to tell this host's fault from Keystone's
 * (cluster/fitness/verdicts.c). */
void keystone_probe_report(struct keystone *k, json_t *report);
/* An operator wants the next keystone_probe or check to ask, even after a refusal. */
void keystone_probe_again(struct keystone *k);

/* --- its catalog ---------------------------------------------------------------------------- */

enum { KEYSTONE_INTERFACES = 3 };
extern const char *const keystone_interfaces[KEYSTONE_INTERFACES]; /* public, internal, admin */

/* A blocking job on Keystone's threads. The caller may not touch it until cb has run on @loop. */
struct keystone_job {
    struct loop *loop;
    const char *token; /* act with this token; NULL: with the service user's */
    const char *region;
    const char *urls[KEYSTONE_INTERFACES]; /* register: all three */
    bool undo;                             /* register: restore what it has changed */
    bool was_registered;                   /* undo: the cluster has a record of that region */
    uint64_t epoch;                        /* move: of the admin endpoint */
    const json_t *hosts; /* move: API URLs of this cluster's hosts; undo: all that name it */
    json_t *others;      /* register: gets the URLs of further endpoints for images; may be NULL */
    void (*cb)(struct keystone_job *job, int status);
    void *arg;
    json_t *result; /* out, a new reference or NULL */
    struct err err;
    /* private */
    struct work work;
    struct keystone *keystone;
    bool move;
};
/* Makes what is missing: the service `image` named glance, its endpoints in the region (and sets
 * their URLs), and the roles reader, member, admin and service. It can be repeated without effect.
 * Result {service_id, region, endpoints {public, internal, admin: {id, url}}, done and notes
 * [sentences], image_cluster_service_id (on Platform9)}. With `undo`: {region, done, notes}, or
 * TSR_ECONFLICT if the former URLs are unknown, so that clients would still come here. */
void keystone_register(struct keystone *k, struct keystone_job *job);
/* Sets the URL of the registered admin endpoint to urls[2]. Leaves it alone if there is none, or if
 * its URL is none of @hosts, because then the operator chose it. TSR_EVERSION: the endpoint has a
 * later epoch already. Result {state: "current" | "moved" | "unregistered" | "foreign", url,
 * stray (a URL of Platform9's service image-cluster that should be ours and is not)}. */
void keystone_move(struct keystone *k, struct keystone_job *job);

/* Compares the catalog with the registrations in @meta (keystone_registration.h) if that is due.
 * Call it as keystone_probe. Control loop, as the next two. */
void keystone_watch(struct keystone *k, struct meta *meta);
/* The admin endpoint may move to this @url, which is copied; "": there is no virtual IP. */
void keystone_watch_set_virtual_url(struct keystone *k, const char *url);
/* Where the catalog differs, or NULL. The caller frees it. */
char *keystone_watch_finding(struct keystone *k, struct meta *meta);
/* A new array of the registrations, with the hosts that the catalog was last seen to name. NULL if
 * there are none. */
json_t *keystone_watch_registrations(struct keystone *k, struct meta *meta);

/* A duty of the leader: Keystone's admin endpoint follows the cluster's. Control loop. */
struct keystone_keeper;
struct keystone_keeper_options {
    struct loop *loop;
    struct keystone *keystone;
    struct meta *meta;
    const char *region;
    const char *virtual_url;  /* of the virtual IP, which the admin endpoint has; "": none */
    uint64_t timeout_ms;      /* of a call; a call of the previous leader can arrive this late */
    bool (*leads)(void *arg); /* this host leads the cluster */
    void *arg;
};
int keystone_keeper_new(const struct keystone_keeper_options *options,
                        struct keystone_keeper **out);
/* @region is borrowed for the life of the keeper, as that of the options. */
void keystone_keeper_set_region(struct keystone_keeper *keeper, const char *region);
/* The same for the URL of the virtual IP. The entry follows it from the former one. */
void keystone_keeper_set_virtual_url(struct keystone_keeper *keeper, const char *url);
/* @cb runs at the end, and the keeper is gone then. */
void keystone_keeper_close(struct keystone_keeper *keeper, void (*cb)(void *arg), void *arg);
/* Why Keystone's admin endpoint is not up to date. False if it is, or if another host leads. */
bool keystone_keeper_trouble(const struct keystone_keeper *keeper, char *text, size_t size);

#endif
