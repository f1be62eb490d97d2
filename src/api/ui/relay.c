/* Logs the web UI's users in at an external Keystone, through this host. With the embedded identity
 * service, identity/v3.c serves the same paths. It also tells them the names of Keystone's
 * projects. */
#include "api/ui/relay.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/image/face.h"
#include "tessera/identity/keystone_relay.h"

struct login {
    struct keystone_relay relay;
    struct api_req *r;
    char *token, *subject, *project; /* the request may end before the call */
};

static void login_free(struct login *l)
{
    char *const secrets[] = {l->token, l->subject};
    for (size_t i = 0; i < 2; i++) {
        if (secrets[i] != NULL) {
            explicit_bzero(secrets[i], strlen(secrets[i]));
            free(secrets[i]);
        }
    }
    json_decref(l->relay.body);
    json_decref(l->relay.projects);
    free(l->project);
    free(l);
}

static void relayed(struct keystone_relay *relay, int status)
{
    struct login *l = relay->arg;
    struct api_req *r = l->r;
    char token[TOKEN_TEXT_MAX + 1];
    bool gone = api_release(r);
    if (!gone && status != 0) {
        /* Not 503, because the page would try another host, which waits for the same Keystone. */
        char text[ERR_MSG_SIZE + 64];
        (void)snprintf(text, sizeof(text), "The login was not checked: %s.", relay->err.msg);
        api_error_status(r, 502, text);
    } else if (!gone) {
        if (http_client_header(&relay->reply, "X-Subject-Token", token, sizeof(token))) {
            http_set_header(r->http, "X-Subject-Token", token);
        }
        http_set_header(r->http, "Vary", "X-Auth-Token");
        http_reply(r->http, relay->reply.status, "application/json", relay->reply.body.data,
                   relay->reply.body.size);
        api_replied(r);
    }
    if (status == 0) {
        http_client_reply_free(&relay->reply);
    }
    login_free(l);
}

static char *copy_of(const char *text)
{
    return text != NULL ? strdup(text) : NULL;
}

/* Replies and returns NULL if there is no memory. */
static struct login *login_new(struct api_req *r, void (*cb)(struct keystone_relay *, int))
{
    struct login *l = calloc(1, sizeof(*l));
    if (l == NULL) {
        api_error(r, TSR_ENOMEM, NULL);
        return NULL;
    }
    l->r = r;
    l->token = copy_of(api_request_token(r));
    l->relay = (struct keystone_relay){
        .loop = r->o->loop, .method = "GET", .token = l->token, .cb = cb, .arg = l};
    return l;
}

static void login_start(struct login *l)
{
    struct api_req *r = l->r;
    api_hold(r);
    int rv = keystone_relay_start(r->o->keystone, &l->relay);
    if (rv != 0) {
        login_free(l);
        if (!api_release(r)) {
            api_error(r, rv, NULL);
        }
    }
}

static void relay(struct api_req *r)
{
    static const char prefix[] = "/identity/v3";
    struct login *l = login_new(r, relayed);
    if (l == NULL) {
        return;
    }
    l->subject = copy_of(http_header(r->http, "X-Subject-Token"));
    l->relay.method = http_method_text(r->http);
    l->relay.path = r->route->pattern + sizeof(prefix) - 1;
    l->relay.subject = l->subject;
    l->relay.body = json_incref(r->body);
    login_start(l);
}

/* --- the names of projects ------------------------------------------------------------------ */

static void named(struct keystone_relay *relay, int status)
{
    struct login *l = relay->arg;
    bool gone = api_release(l->r);
    if (!gone && status == 0) {
        api_json(l->r, 200, json_pack("{s:O}", "projects", relay->projects));
    } else if (!gone) {
        api_error(l->r, status, &relay->err);
    }
    login_free(l);
}

/* As in about.c, only sharing tells who the owner is. Replies and returns NULL otherwise. */
static char *sharer_of(struct api_req *r, const char *id)
{
    struct err err = {0};
    json_auto_t *image = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return NULL;
    }
    int rv = image_read(r, view, id, ACT_SHOW, &image, &err);
    meta_view_close(view);
    if (rv == 0 && strcmp(json_str_or(image, "visibility", ""), "shared") != 0) {
        rv = err_set(&err, TSR_EFORBIDDEN, "Only a shared image tells the name of its owner.");
    }
    char *owner = rv == 0 ? strdup(json_str_or(image, "owner", "")) : NULL;
    if (owner == NULL) {
        api_error(r, rv != 0 ? rv : TSR_ENOMEM, &err);
    }
    return owner;
}

void relay_project_names(struct api_req *r)
{
    const char *image = api_param(r, "image");
    if (r->o->keystone == NULL) {
        api_errorf(r, TSR_ECONFLICT, "Identity is embedded: ask /identity/v3/projects.");
        return;
    }
    if (api_request_token(r) == NULL) { /* the local socket */
        api_errorf(r, TSR_EINVAL, "This call needs a token, with which Keystone is asked.");
        return;
    }
    char *project = image != NULL ? sharer_of(r, image) : NULL;
    struct login *l = image == NULL || project != NULL ? login_new(r, named) : NULL;
    if (l == NULL) {
        free(project);
        return;
    }
    l->relay.project = l->project = project;
    l->relay.names = project != NULL               ? KEYSTONE_NAMES_ONE
                     : caller_is_admin(&r->caller) ? KEYSTONE_NAMES_ALL
                                                   : KEYSTONE_NAMES_OWN;
    login_start(l);
}

const struct api_route api_relay_routes[] = {
    {HTTP_METHOD_POST, "/identity/v3/auth/tokens", relay, API_OPEN | API_JSON},
    {HTTP_METHOD_GET, "/identity/v3/auth/tokens", relay, API_OPEN | API_NO_BODY},
    {HTTP_METHOD_DELETE, "/identity/v3/auth/tokens", relay, API_OPEN | API_NO_BODY},
    {HTTP_METHOD_GET, "/identity/v3/auth/projects", relay, API_OPEN | API_NO_BODY},
    {0},
};
