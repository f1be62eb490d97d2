#include "daemon/forming/meet_call.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/host/meet.h"
#include "tessera/sys/http_client.h"

enum { ASK_THREADS = 2, REPLY_MAX = 16 * 1024 };

json_t *meet_call(const char *api_url, const char *statement)
{
    char url[400];
    json_t *answer = NULL;
    (void)snprintf(url, sizeof(url), "%.380s/v1/generation", api_url);
    struct http_client_request req = {.method = "POST",
                                      .url = url,
                                      .body = statement,
                                      .body_size = strlen(statement),
                                      .content_type = "application/json",
                                      .any_certificate = true,
                                      .connect_timeout_ms = MEET_CONNECT_MS,
                                      .timeout_ms = MEET_TIMEOUT_MS,
                                      .reply_max = REPLY_MAX};
    struct http_client_reply reply = {0};
    if (http_client_call(&req, &reply, NULL) == 0) {
        answer = reply.status == 200 ? json_parse(reply.body.data, reply.body.size) : NULL;
        http_client_reply_free(&reply);
    }
    return answer;
}

static void ask_run(struct work *work)
{
    struct meet_request *req = container_of(work, struct meet_request, work);
    req->answer = atomic_load(&req->h->stopping) ? NULL : meet_call(req->url, req->text);
}

static void ask_done(struct work *work)
{
    struct meet_request *req = container_of(work, struct meet_request, work);
    req->done(req);
}

int meet_call_start(struct local_host *h, struct meet_request *req)
{
    struct daemon *d = daemon_of(h);
    int rv = d->meet_pool == NULL ? thread_pool_new("meet", ASK_THREADS, &d->meet_pool) : 0;
    if (rv == 0) {
        req->work = (struct work){.loop = d->control, .run = ask_run, .done = ask_done};
        pool_submit(d->meet_pool, &req->work);
    }
    return rv;
}
