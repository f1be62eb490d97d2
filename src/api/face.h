/* What all APIs share: the route tables, the steps of a request (route -> token -> consistency ->
 * body -> handler), and the functions that write replies and errors. Private to api/. */
#ifndef API_FACE_H
#define API_FACE_H

#include "tessera/api.h"
#include "tessera/base/request_time.h"

struct api_req;
typedef void (*api_fn)(struct api_req *r);

enum api_flags {
    API_OPEN = 1,    /* needs no token, and ignores one */
    API_READ = 2,    /* linearizable: the handler runs after a read barrier */
    API_NO_BODY = 4, /* a body is 400 "A body is not expected with this request." */
    API_JSON = 8,    /* body is collected and parsed into r->body (missing or bad JSON: 400) */
    API_JSON_OPTIONAL = 16, /* like API_JSON, but no body gives r->body NULL */
    API_LOCAL = 32,         /* only over the local socket */
    API_ADMIN = 64,         /* role admin (or the local socket) */
    API_UNFORMED = 128,     /* works on a host that is not in a cluster */
    API_DATA = 512,      /* the body is image data, which a client may not be able to send again */
    API_IDENTITY = 256,  /* errors and 401 have the identity service's form */
    API_TICKET = 1024,   /* token and image are in the path (ui/ticket.h), which is not logged */
    API_HEAR_OUT = 2048, /* the body is short, so all of it is read, whatever the reply */
    /* A long answer that is made in one piece. It waits for its turn, so that many of them do not
     * add up for the requests beside them. */
    API_LONG = 4096,
    API_LINK = 16384, /* with API_OPEN: the path has a secret that stands for a user's rights */
    API_ABOUT_TOKEN = 8192, /* the access rules of an application credential do not apply */
    API_SERVICE = 32768,    /* with a Ceph pool, the reply depends on X-Service-Token */
};

/* Pattern: "/v2/images/{}/file"; {} matches one non-empty segment, decoded into r->args[n]. */
/* {*} at the end of a pattern matches the rest of the path, as clients do not encode the slashes of
 * a tag. */
struct api_route {
    enum http_method method;
    const char *pattern;
    api_fn fn;
    unsigned flags;
};
/* Each table ends with {0}, and route.c lists them all. */
extern const struct api_route api_image_routes[];
extern const struct api_route api_image_file_routes[];
extern const struct api_route api_metadef_routes[];
extern const struct api_route api_identity_routes[];
extern const struct api_route api_cluster_routes[];
extern const struct api_route api_quota_routes[];
extern const struct api_route api_undelete_routes[];
extern const struct api_route api_replace_routes[];
extern const struct api_route api_uploads_routes[];
extern const struct api_route api_openrc_routes[];
extern const struct api_route api_health_routes[];
extern const struct api_route api_keystone_routes[];
extern const struct api_route api_ui_routes[];
extern const struct api_route api_site_routes[];
extern const struct api_route api_ticket_routes[];
extern const struct api_route api_relay_routes[];
extern const struct api_route api_scrub_routes[];
extern const struct api_route api_backup_routes[];
extern const struct api_route api_reset_routes[];
extern const struct api_route api_disk_routes[];
extern const struct api_route api_generation_routes[];
extern const struct api_route api_format_routes[];
extern const struct api_route api_link_routes[];
extern const struct api_route api_migrate_routes[];
extern const struct api_route api_certs_routes[];
extern const struct api_route api_caches_routes[];
extern const struct api_route api_job_routes[];
extern const struct api_route api_rights_routes[];

/* turns.c: work that runs in slices of API_TURN_NS, with the loop's other events in between. The
 * projects take turns, and so do the requests of each. */
enum { API_TURN_NS = 1000000 };
struct api_turn {
    struct list link;
    void (*run)(struct api_turn *turn); /* once for each api_turn_wait */
    uint32_t party;                     /* a hash of its project */
    uint64_t round;                     /* in which it runs; each party runs once in a round */
};
struct api_turns {
    struct loop *loop;
    struct list waiting; /* by round */
    uint64_t round;      /* of the last slice */
    struct task task;    /* posted while somebody waits */
};
void api_turns_init(struct api_turns *t, struct loop *loop);
void api_turns_add(struct api_turns *t, struct api_turn *turn, const char *project);

/* turns.c: a long answer that is made in steps over one view. Each slice runs as many steps as fit
 * into it. Embed it in your own state, and set these members. When the client disconnects, the view
 * is closed at once, and no further step runs. */
struct api_steps {
    struct api_req *r;
    struct meta_view *view; /* taken */
    /* Does a small part of the work. TSR_EAGAIN: more is left. */
    int (*step)(struct api_steps *steps);
    /* May be NULL. Closes what must not outlive the view, such as a list. */
    void (*leave_view)(struct api_steps *steps);
    /* Replies to @r with the last step's result, and frees the state. TSR_EUNAVAILABLE: it took too
     * long. @r NULL: the client is gone. */
    void (*end)(struct api_steps *steps, struct api_req *r, int status);
    /* private */
    struct api_turn turn;
    uint64_t started_ms;
};
void api_steps_start(struct api_steps *steps);

/* One request inside the APIs. The reply functions free it, or it is freed when the client
 * disconnects. */
struct api_req {
    struct http_req *http;
    struct api *api;
    const struct api_options *o;
    const struct api_route *route;
    struct http_segments segments;
    const char *args[4];
    struct http_params params;
    struct caller caller;
    json_t *body;        /* API_JSON */
    json_t *expected;    /* api/expectation.h */
    bool stale;          /* a read that was served from old local state */
    bool confirmed;      /* a majority has answered this host since the request arrived */
    bool certain;        /* its refusal follows from the request alone, whatever the log has */
    bool unknown_marker; /* it asks for the page behind an id that this host does not find */
    bool local;          /* over the local socket */
    bool dead;     /* the client is gone, so a late service callback must only call api_release */
    unsigned refs; /* service calls in flight + 1 for the open request */
    /* For handlers: their own state, and how to stop it when the client disconnects (called once,
     * before dead). */
    void *state;
    void (*on_dead)(struct api_req *r);
    json_t *link; /* the link that is being made or used; freed with the request */
    /* private */
    uint64_t started_ns;
    struct meta_barrier barrier;
    struct keystone_check check;
    /* the texts that the check borrows, because the client may disconnect before the check ends */
    char *check_texts;
    api_fn check_next;
    char *ticket;      /* API_TICKET: the opened ticket */
    bool ticket_old;   /* it only continues a download that has begun */
    const char *token; /* the token in it; NULL: use that of the header */
    bool replied;
    /* how many attempts were refused because others changed the record first */
    unsigned key_attempt;
    bool token_again;     /* the token was checked again after a barrier */
    struct api_turn turn; /* API_LONG */
};

struct api_match {
    const struct api_route *route; /* NULL: none */
    char allow[64];                /* the methods of all routes with this path */
};
/* route.c: finds the route for r->segments, removes the version from the path, and fills
 * r->args. */
void api_route_find(struct api_req *r, struct api_match *m);

/* Whether the client repeats requests by itself after a 503 or a broken connection. openstacksdk
 * and Nova's use of glanceclient do. Their retry sends only the unread rest of the body, so we
 * would silently store a truncated image. */
bool api_client_repeats(const struct api_req *r);
/* The token of the request without white space around it, or NULL. */
const char *api_request_token(const struct api_req *r);
/* caller.c: whether the check of the token has to find out caller.with_service. */
bool api_asks_service(const struct api_req *r);
/* keystone.c: asks an external Keystone for the caller, fills r->caller, and calls @next or sends
 * the refusal. */
void api_keystone_step(struct api_req *r, api_fn next);

/* Keeps the request during an asynchronous call. The callback begins with
 *     if (api_release(r)) return;   -- true: the client is gone, nothing to answer (r may be
 *                                   freed) */
void api_hold(struct api_req *r);
bool api_release(struct api_req *r);

/* Checks the caller's token again after a read barrier, because its rights may have changed through
 * another host. False: it is no longer valid, and the error was replied. */
bool api_token_again(struct api_req *r);

/* ui/page.c: whether a browser asks for "/". It is then redirected to the web UI. */
bool api_ui_wanted(struct api_req *r);
void api_ui_redirect(struct api_req *r);

/* request_time.c: the kind that a route belongs to in /metrics. REQUEST_KIND_COUNT: it is not
 * timed, as health checks and the parts of the web UI are not. */
enum request_kind api_request_kind(const struct api_route *route);
/* The request has ended. */
void api_request_timed(const struct api_req *r);

/* request.c: tells the access log who asks, and what kind of request this is. */
void api_note_caller(const struct api_req *r, const struct caller *caller);

/* metrics.c: GET /metrics */
void api_metrics(struct api_req *r);

/* cors.c: adds headers for browsers from other origins. True: the request was a preflight, and it
 * was answered. */
bool api_cors(struct api_req *r);

/* Waits for the next turn. Call api_hold for the request before. */
void api_turn_wait(struct api_req *r, struct api_turn *turn);
/* Whether the slice that began at @started_ns is used up. */
bool api_turn_over(const struct api_req *r, uint64_t started_ns);

/* A view for this request's reads. After a failure the error was replied, and the result is
 * NULL. */
struct meta_view *api_view(struct api_req *r);

/* Adds X-Tessera-Stale if the reply is stale. For replies that api_json_text does not make. */
void api_set_stale(struct api_req *r);
/* Replies (reply.c); each ends the request. */
void api_json(struct api_req *r, int status, json_t *body); /* takes the reference */
void api_json_text(struct api_req *r, int status, const char *text, size_t size);
void api_empty(struct api_req *r, int status);
void api_text(struct api_req *r, int status, const char *content_type, const char *text);
/* The reply was sent, or the connection was cut. Called by a handler that streamed the reply
 * itself, after http_end or http_cut. */
void api_replied(struct api_req *r);
/* Answers the request with the result of one method of the cluster service, and @status on success.
 * Takes the reference to @args, which may be NULL. */
void api_cluster_call(struct api_req *r, const char *method, json_t *args, int status);

/* Forms a cluster with this host (api_options.form), and answers the request. Takes the
 * reference. */
void api_form(struct api_req *r, const char *verb, json_t *args);

/* Replies with an error in the Image API's nested form, or the identity service's: {"error": {code,
 * title, message}}. The status is that of the code. Adds Retry-After if a retry may help, and
 * WWW-Authenticate for 401. */
void api_error(struct api_req *r, int code, const struct err *err);
void api_errorf(struct api_req *r, int code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* For a refusal that @setting causes, which only administrators are told. */
void api_error_setting(struct api_req *r, int code, const char *setting, const char *message);
/* The same with another status. */
void api_error_status(struct api_req *r, int status, const char *message);

/* Minor versions of the Image API that are served, newest first: "17", ... */
extern const char *const api_minors[];
extern const size_t api_minor_count;

/* origin.c: "https://host:9292" as the client named this host, directly or through a proxy; and the
 * one for links, which is public_endpoint if that is set. */
void api_origin(const struct api_req *r, char *out, size_t size);
void api_public_url(const struct api_req *r, char *out, size_t size);
/* A proxy may pass on the path of public_endpoint: "/glance/v2/images" is "/v2/images" then. */
void api_prefix_skip(const struct api_req *r);
/* Removes slashes at the end of a setting, because the appended path begins with one. */
void api_trim_slashes(char *url);
/* The client's address: "192.0.2.1:1234", or without a port; "" over the local socket. */
enum { API_CLIENT_TEXT = 64 };
void api_client(const struct api_req *r, char out[API_CLIENT_TEXT]);
/* The first query parameter with that name, or NULL. */
const char *api_param(const struct api_req *r, const char *name);
/* Is this the first segment of paths that the tables know? In origin.c. */
bool api_segment_known(const char *segment, size_t size);
/* Answers a path that is in no table: 300 with the version list, 404, or 401; in image/v2.c. */
void api_route_unknown(struct api_req *r);
/* Idempotency-Key: computes the caller's key from header, project, method, path and body. False:
 * the key is invalid, and that was replied. */
bool api_key_set(struct api_req *r);
/* Whether this request was answered before under the same key. If so, it gets the same answer
 * again. Call it after a barrier. */
bool api_replay(struct api_req *r);
/* The same before a barrier, for the requests whose first change tells their answer. */
bool api_replay_at_once(struct api_req *r);
/* Whether this host knows an outcome under the request's key. */
bool api_is_repeated(struct api_req *r);

#endif
