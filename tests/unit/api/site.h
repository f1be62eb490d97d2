/* One host with its own consensus, the Identity face and images without data over real HTTP, and a
 * client. */
#ifndef TEST_API_SITE_H
#define TEST_API_SITE_H

#include "test.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "tessera/api.h"
#include "tessera/base/id.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/http_client.h"

#define PASSWORD "correct horse"
#define DEADLINE 20000

struct site {
    struct loop *loop;
    struct pool *log, *apply, *disk, *auth;
    struct kv *kv;
    struct meta *meta;
    struct consensus *consensus;
    struct consensus_net net;
    struct identity *identity;
    struct http_server *server;
    struct api *api;
    struct cluster_load *load;
    struct image_limits limits;
    struct replica_ctx replica; /* without a store of data */
    struct image_ctx image;
    struct meta_submit init;
    struct task stop;
    bool done;
    char url[64];
    char admin_token[512];
};
extern struct site s;
extern struct cluster *site_cluster;   /* set it before site_open; NULL: the API has none */
extern struct keystone *site_keystone; /* the same; NULL: identity is embedded */
/* More of the host, such as a store of data: opened before its loop runs, and closed on the loop,
 * which goes on with @then. NULL: no more. */
extern void (*site_more)(void);
extern void (*site_less)(void (*then)(void));
extern void (*site_options)(struct api_options *options); /* changes them; NULL: they stay */

/* --- the host ------------------------------------------------------------------------------- */

int site_open(void **state);
int site_close(void **state);

/* --- the client ----------------------------------------------------------------------------- */

struct answer {
    int status;
    json_t *body; /* borrowed until the next call */
    char subject[512], location[256], challenge[256], vary[64];
};

extern const char *idempotency; /* header of the next calls; NULL = none */
extern const char *media_type;  /* of the bodies of the next calls */

/* Paths below /v3 are the Identity face's. One answer lives at a time. @text: ' stands for "; NULL
 * = no body. @subject: NULL = none. */
struct answer *call_subject(const char *method, const char *path, const char *token,
                            const char *subject, const char *text);
struct answer *call(const char *method, const char *path, const char *token, const char *text);
__attribute__((format(printf, 3, 4))) struct answer *get(const char *token, int want,
                                                         const char *path, ...);
const char *message(const struct answer *a);
struct answer *login(const char *user, const char *password, const char *project);
const char *admin(void);

/* Make one thing as administrator; its id. */
void create(const char *kind, const char *text, char id[33]);
const char *role_id(const char *name);
int grant(const char *method, const char *project, const char *user, const char *role);

/* A member "<name>" of a new project "<name>-project". */
struct member {
    char user[33], project[33], token[512];
};
void make_member(const char *name, struct member *m);

/* The id of a new user "<name>" of that domain, with the password "pw". */
void make_user(const char *name, const char *domain, char id[33]);

/* @where: "projects/<id>", "domains/<id>" or "system". */
void give(const char *where, const char *user, const char *role);

/* @scope: "'project':{'id':'...'}" and the like. */
void token_for(const char *user, const char *scope, char token[512]);

/* A new user with that role on the domain, and a token for it. */
void make_in_domain(const char *name, const char *domain, const char *role, char token[512]);

/* An administrator of the domain, with a token for it. */
void make_boss(const char *name, const char *domain, char token[512]);

/* --- beside the face ------------------------------------------------------------------------ */

void stored(struct meta_submit *req, int status, json_t *result, const struct err *err);

/* A command that the face would not make, as another version may have; @id NULL: any. */
void store_command(const uint8_t *id, json_t *command);

/* @text: ' stands for ". */
void store_as(const uint8_t *id, const char *text);
void store_now(const char *text);

/* Runs it on the loop of the host, and returns afterwards. */
void on_loop(void (*run)(void));

/* The same token, as one that ended @ago_s seconds ago. */
void end_token(const char *token, int64_t ago_s, char ended[512]);

/* Another administrator, who repeats one change until it is stopped. */
struct writer {
    const char *method, *body;
    char url[200], token[600];
    atomic_bool stop;
    pthread_t thread;
};

void writer_start(struct writer *w);
void writer_stop(struct writer *w);

#endif
