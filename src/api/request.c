/* The life of a request, and what its head says. Its memory is freed when it was answered or the
 * client has gone, and both its handler and the last service call have returned. */
#include <stdlib.h>
#include <string.h>

#include "api/request.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

static void req_free(struct api_req *r)
{
    http_segments_free(&r->segments);
    http_params_free(&r->params);
    json_decref(r->body);
    json_decref(r->expected);
    free(r->check_texts);
    free(r->ticket);
    json_decref(r->link);
    r->api->live--;
    free(r);
}

void api_hold(struct api_req *r)
{
    r->refs++;
}

bool api_release(struct api_req *r)
{
    tsr_assert(r->refs > 0);
    bool gone = r->dead || r->replied;
    if (--r->refs == 0) {
        req_free(r);
    }
    return gone;
}

void api_run_handler(struct api_req *r)
{
    api_hold(r);
    r->route->fn(r);
    (void)api_release(r);
}

void api_replied(struct api_req *r)
{
    tsr_assert(!r->replied);
    api_request_timed(r);
    r->replied = true;
    r->http = NULL;
    api_release(r);
}

void api_aborted(struct http_req *http)
{
    struct api_req *r = http_data(http);
    api_request_timed(r); /* the client may have waited for too long */
    if (r->on_dead != NULL) {
        void (*on_dead)(struct api_req *) = r->on_dead;
        r->on_dead = NULL;
        on_dead(r);
    }
    r->dead = true;
    r->http = NULL;
    api_release(r);
}

void api_note_caller(const struct api_req *r, const struct caller *caller)
{
    struct http_notes *notes = http_notes(r->http);
    api_client(r, notes->client);
    http_note_user(r->http, caller->user_id, caller->user_name, caller->project_id);
    if (r->route != NULL) {
        enum request_kind kind = api_request_kind(r->route);
        notes->transfer |= kind == REQUEST_upload || kind == REQUEST_download;
        notes->probe = str_starts(r->route->pattern, "/health");
    }
}

const char *api_param(const struct api_req *r, const char *name)
{
    return http_param(&r->params, name);
}

const char *api_request_token(const struct api_req *r)
{
    if (r->token != NULL) {
        return r->token;
    }
    const char *token = http_header(r->http, "X-Auth-Token"); /* without blanks around it */
    return token != NULL && token[0] != '\0' && strlen(token) <= TOKEN_TEXT_MAX ? token : NULL;
}

bool api_client_repeats(const struct api_req *r)
{
    static const char *const agents[] = {"openstacksdk", "keystoneauth", "glanceclient"};
    const char *agent = http_header(r->http, "User-Agent");
    for (size_t i = 0; i < array_len(agents) && agent != NULL; i++) {
        if (strstr(agent, agents[i]) != NULL) {
            return true;
        }
    }
    return false;
}
