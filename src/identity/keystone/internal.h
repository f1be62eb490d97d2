/* The object behind identity/keystone.h, and what its files share. */
#ifndef IDENTITY_KEYSTONE_INTERNAL_H
#define IDENTITY_KEYSTONE_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "identity/access.h"
#include "tessera/base/map.h"
#include "tessera/identity/keystone.h"
#include "tessera/sys/http_client.h"

enum {
    KEYSTONE_URL_MAX = 1024,
    KEYSTONE_PATH_MAX = 512,
    /* how many valid tokens are remembered; the one that was unused longest is replaced */
    KEYSTONE_GOOD_MAX = 8192,
    /* refused tokens have their own limit, so that a flood of them displaces no valid one */
    KEYSTONE_BAD_MAX = 2048,
    KEYSTONE_BAD_MS = 10000,
    KEYSTONE_WAITING_MAX = 1024,
    KEYSTONE_SESSIONS_MAX = 32,
};

/* --- keystone/token.c: what Keystone says of a token. Pure ---------------------------------- */

/* Reads the body of GET or POST /v3/auth/tokens. Roles are recognized in any letter case, and
 * Keystone decides what they imply. TSR_EPROTO with a reason: it is no such body, or its ids are
 * too long. @roles_out is the text of caller_out->other_roles, or NULL if there are none; free it
 * with free(). If @roles_out itself is NULL, the caller gets no other roles. Free @rules_out (may
 * be NULL) with access_rules_free. */
int keystone_token_parse(const char *body, size_t size, struct caller *caller_out, char **roles_out,
                         struct access_rules *rules_out, struct err *err);
/* Whether it is printable ASCII without blanks, and not longer than a token may be. */
bool keystone_token_text_ok(const char *token);

/* --- keystone/cache.c: tokens that were looked at, under keystone->lock --------------------- */

struct known_token {
    struct list link; /* in order of use */
    uint8_t digest[32];
    bool good;
    uint64_t until_ms; /* of the loop's clock */
    int64_t until_us;  /* of the time of day, because the other may stand still in a suspended VM */
    uint64_t serial;   /* later answers have higher ones */
    struct caller caller;
    char *other_roles; /* text that the caller borrows */
    struct access_rules rules;
};
struct known_tokens {
    struct map map;
    struct list good, bad; /* the least recently used comes first */
    size_t good_count, bad_count;
    uint64_t last_serial;
};
void keystone_cache_init(struct known_tokens *known);
void keystone_cache_free(struct known_tokens *known);
/* NULL if it is absent. It may have expired. */
const struct known_token *keystone_cache_get(struct known_tokens *known, const uint8_t digest[32]);
/* Takes @token and frees it later. A token with the same digest is replaced. */
void keystone_cache_put(struct known_tokens *known, struct known_token *token);
void keystone_cache_drop(struct known_tokens *known, const uint8_t digest[32]);
void keystone_cache_token_free(struct known_token *token);

/* --- keystone/pace.c: the queue of look-ups. Pure, under keystone->lock ----------------------- */

/* A look-up's place in the queue. Until it begins, its owner may remove it or give it more time. */
struct keystone_turn {
    struct list link; /* empty once it has begun */
    uint64_t deadline_ms, began_ms;
    bool waited; /* it could not begin at once */
};
struct keystone_pace {
    uint64_t timeout_ms;
    size_t threads;
    size_t window; /* so many look-ups may run at once; from 1 to `threads` */
    size_t running;
    struct list queue;               /* in the order of arrival */
    uint64_t answer_ms, answered_ms; /* how long the last answer took, and when it came */
    bool has_failed;                 /* a call has run at least as long since, and got no answer */
    uint64_t slowest_ms, slowest_until_ms; /* the longest answer, which counts for one time-out */
    uint64_t in_order_until_ms;            /* until then, failures do not show a stall */
    uint64_t probed_until_ms;              /* until then, the answer to the last probe counts */
    bool needs_sample;                     /* a call has failed since the last sample began */
    const struct keystone_turn *sample;    /* the one that runs, or NULL */
    uint64_t ended_ms;                     /* when the last call ended */
};
void keystone_pace_init(struct keystone_pace *p, uint64_t timeout_ms, size_t threads);
void keystone_pace_add(struct keystone_pace *p, struct keystone_turn *turn, uint64_t now_ms);
/* Takes the look-up that begins now out of the queue. NULL: the window is full, or none that waits
 * has time left. */
struct keystone_turn *keystone_pace_next(struct keystone_pace *p, uint64_t now_ms);
void keystone_pace_ended(struct keystone_pace *p, const struct keystone_turn *turn, bool answered,
                         uint64_t now_ms);
/* Keystone has checked the service user's own token. */
void keystone_pace_probed(struct keystone_pace *p, uint64_t began_ms, uint64_t now_ms);
/* Within one time-out. */
bool keystone_pace_has_answered_lately(const struct keystone_pace *p, uint64_t now_ms);
/* Whether an overload explains a time-out. @waited: the look-up has spent a part of its time in the
 * queue. */
bool keystone_pace_is_overload(const struct keystone_pace *p, bool waited, uint64_t now_ms);

/* --- keystone/client.c: calls with the service user's token. Blocking ----------------------- */

/* The service user's token, and what its logins have shown (login.c). */
struct keystone_login {
    char token[TOKEN_TEXT_MAX + 1];    /* "": there is none */
    char project[IDENTITY_ID_MAX + 1]; /* its scope */
    int64_t renew_us;                  /* after this time it is renewed */
    uint64_t attempts;
    uint8_t digest[32];        /* of the secret of the last attempt */
    struct err failure;        /* of the last attempt */
    char reason[ERR_MSG_SIZE]; /* what Keystone has said about that failure, or "" */
    uint64_t reloads;          /* how often an operator has asked for another try */
    /* While a password is held back: */
    uint64_t pause_ms; /* 0: none is */
    uint64_t pause_end_ms, pause_reloads;
    struct err refusal;
};

/* The comparison of the catalog with the registrations (watch.c). */
struct keystone_watch {
    uint64_t next_ms;      /* the control loop's, */
    char virtual_url[128]; /* as is this */
    atomic_bool busy;      /* the following belong to the pool, and not to the control loop */
    struct work work;
    json_t *asked, *host_urls;
    json_t *admin_urls; /* those of the hosts, and the virtual IP */
    char failure[ERR_MSG_SIZE];
    /* Under the lock: */
    json_t *judged;     /* the registrations that were last compared */
    json_t *followed;   /* the same, with the hosts that the catalog names */
    struct buf finding; /* their differences */
};
void keystone_watch_free(struct keystone_watch *w);

struct keystone {
    struct keystone_options o;
    char base[KEYSTONE_URL_MAX]; /* ends in "/v3" */
    atomic_bool stopping;
    atomic_uint_fast64_t allow_expired_ms; /* replaces that of @o */
    atomic_bool probing;                   /* `probe` is with the pool (probe.c) */
    struct work probe;
    struct keystone_watch watch;

    /* Known tokens and look-ups under way, which all workers and the pool share. The lock is held
     * for memory accesses only, as in struct identity. */
    pthread_mutex_t lock;
    struct known_tokens known;
    struct map flights; /* digest -> struct keystone_flight */
    size_t waiting;     /* the checks on all flights */
    struct keystone_pace pace;
    uint64_t overloaded_until_ms;
    struct list relays; /* those under way (relay.c) */
    struct http_client_session *sessions[KEYSTONE_SESSIONS_MAX];
    size_t session_count;
    bool works;
    char trouble[ERR_MSG_SIZE];
    uint64_t reported_ms;
    uint64_t noted_ms;      /* when a call last showed whether Keystone works; 0: a probe is due */
    bool refused;           /* it has refused the service user since it last worked */
    bool forbidden;         /* the last failure was a 403 for the check of a token */
    bool own_check_fails;   /* so was the last check of the service user's own token */
    uint64_t worked_ms;     /* of the last success, or else of the first failure */
    uint64_t probed_ms;     /* when the last probe began */
    unsigned failed_probes; /* in a row, with those that a refusal has made needless */
    struct keystone_login login;

    pthread_mutex_t
        login_lock; /* one login at a time; only threads of the pool hold it during a login */
};

/* keystone.c: begins the look-ups that the pace allows now. Under the lock. */
void keystone_start_flights(struct keystone *k);
/* keystone.c: this host has passed on a request to revoke @token, so Keystone must be asked about
 * it again. @is_revoked: Keystone has confirmed it, which overrules a look-up that is under way. */
void keystone_forget(struct keystone *k, const char *token, bool is_revoked);

struct keystone_request {
    const char *method, *path; /* path: after "/v3" */
    const char *subject;       /* X-Subject-Token, or NULL */
    const char *token;         /* use this token; "": none; NULL: the service user's */
    bool own_subject;          /* the token of the call is its subject too */
    json_t *body;              /* borrowed; NULL = none */
    bool for_client;           /* a client waits for it, and not only a duty of the host */
    bool waited;               /* it has spent a part of its time in the queue */
    bool aside;                /* its failure does not show that tokens cannot be checked */
    bool large;                /* the reply grows with the cloud */
    uint64_t deadline_ms;
};
/* Any HTTP status counts as success (0), so check @reply, and free it with http_client_reply_free.
 * With the service user's token, a 401 leads to a second attempt with a new token, and to
 * TSR_EUNAVAILABLE if that does not help. TSR_EUNAVAILABLE also if Keystone does not answer in time
 * or refuses the service user's login, or if the reply is about another token than the subject.
 * Only the failures of calls with the service user's token are noted. */
int keystone_call(struct keystone *k, const struct keystone_request *request,
                  struct http_client_reply *reply, struct err *err);
uint64_t keystone_deadline(struct keystone *k);
void keystone_note(struct keystone *k, bool works, const char *text);
/* A check was refused or has timed out although Keystone answers. Under the lock. */
void keystone_note_overload(struct keystone *k);
/* Notes a failure that a probe must not repeat: the service user's secret or rights are wrong. */
void keystone_note_refusal(struct keystone *k, const char *text);
/* Has Keystone check the service user's own token. 0: it does check tokens. Otherwise the failure
 * has been noted. */
int keystone_check_own_token(struct keystone *k, bool for_client, uint64_t deadline_ms);
/* Notes that Keystone has answered the check of a token with a @status that says nothing about that
 * token. Returns TSR_EUNAVAILABLE. */
int keystone_note_failed_check(struct keystone *k, int status);
void keystone_client_free(struct keystone *k);

/* --- keystone/login.c: the service user's secret and tokens. Blocking ------------------------- */

const char *keystone_secret_file(const struct keystone *k);
int keystone_secret_readable(const char *path, struct err *err);
/* False if the file has the secret that was last sent to Keystone. */
bool keystone_secret_is_new(struct keystone *k);
/* The token for the call @q, after a login if that is needed and allowed. The caller wipes it.
 * TSR_EUNAVAILABLE, which has been noted. */
int keystone_login_token(struct keystone *k, const struct keystone_request *q,
                         char out[TOKEN_TEXT_MAX + 1], struct err *err);
/* Keystone no longer accepts this token. */
void keystone_login_drop(struct keystone *k, const char *token);
/* A new token of the system, for a service user with a password. No client waits for it.
 * TSR_EUNAVAILABLE, or TSR_EFORBIDDEN if the user has no role there. */
int keystone_login_system(struct keystone *k, char out[TOKEN_TEXT_MAX + 1], struct err *err);

/* --- keystone/grant.c: what is left of a grant ----------------------------------------------- */

/* The text that stands for a grant where a check has a token. The caller frees it. */
char *keystone_grant_text(const json_t *grant);
bool keystone_is_grant(const char *text);
/* Fills the caller and its roles into @out. 0, TSR_EUNAUTHORIZED or TSR_EUNAVAILABLE. Blocking. */
int keystone_grant_ask(struct keystone *k, const char *text, uint64_t deadline_ms,
                       struct known_token *out);

/* --- keystone/list.c: answers and lists. Blocking --------------------------------------------- */

/* keystone_call, with an error for each status but 2xx, and for a body without @key (NULL: any body
 * will do). @answer_out: the whole body, a new reference or NULL. */
int keystone_ask(struct keystone *k, const struct keystone_request *q, const char *key,
                 json_t **answer_out, struct err *err);

struct keystone_list {
    const char *token; /* as in a request */
    bool for_client;   /* the same */
    const char *path;  /* with a query */
    const char *key;   /* of the list in the answer */
    /* A filter, and all its values that matter. They divide a list that Keystone has cut. */
    const char *part_by, *const *parts;
    size_t part_count;
    uint64_t extra_ms; /* for each call, beyond keystone_timeout_ms */
    bool may_be_cut;   /* otherwise a list that is not whole is TSR_EPROTO */
    json_t *items;     /* out: a new array, or NULL after an error */
    bool cut;          /* out: Keystone has more items than it shows */
};
int keystone_list_read(struct keystone *k, struct keystone_list *list, struct err *err);

/* --- keystone/description.c: what an entry of the catalog carries. Pure ----------------------- */

/* An endpoint or a service before it was first registered. */
struct keystone_before {
    bool existed, enabled;
    char url[KEYSTONE_URL_MAX]; /* "": it had none */
    size_t description_size;    /* so many bytes of the description are the operator's */
};
/* False: @entry has no such note. */
bool keystone_before_get(const json_t *entry, struct keystone_before *out);
/* Notes the state of @entry (NULL: a new one) in the @fields of a change, unless it has a note
 * already. Call it before keystone_epoch_set. */
int keystone_before_set(json_t *fields, const json_t *entry);

/* 0: none. */
uint64_t keystone_epoch(const json_t *endpoint);
/* Whether it is kept as in the first release, which Keystone 2025.1 does not bear. */
bool keystone_epoch_is_old(const json_t *endpoint);
/* Puts it into the @fields of a change. What else the description of @endpoint (NULL: a new one)
 * says stays. */
int keystone_epoch_set(json_t *fields, const json_t *endpoint, uint64_t epoch);

#endif
