#include "cli/image/image_patch.h"

#include <stdlib.h>

#include "cli/login/connect.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"

void image_patch_add(json_t *changes, const char *op, const char *key, json_t *value)
{
    buf_auto_t path = {0};
    (void)buf_append_str(&path, "/");
    for (const char *p = key; *p != '\0'; p++) { /* RFC 6901 section 3 */
        (void)(*p == '~'   ? buf_append_str(&path, "~0")
               : *p == '/' ? buf_append_str(&path, "~1")
                           : buf_append(&path, p, 1));
    }
    (void)json_array_append_new(changes, json_pack("{s:s,s:s,s:O*}", "op", op, "path",
                                                   tsr_need(path.failed ? NULL : path.data),
                                                   "value", value));
}

/* Returns the HTTP status or a negative code, as cli_try. */
static int try_patch(struct cli *cli, const char *id, const json_t *changes, json_t **answer_out)
{
    size_t size = 0;
    char_auto_t *patch = json_array_size(changes) > 0 ? json_text(changes, &size) : NULL;
    if (patch == NULL) {
        return 200;
    }
    char url[1400], header[8300];
    const char *headers[1];
    struct http_client_request req;
    struct http_client_reply reply = {0};
    struct err err = {0};
    (void)snprintf(url, sizeof(url), "%s/v2/images/%.255s", cli->base, id);
    cli_request(cli, &req, headers, header, sizeof(header));
    req.method = "PATCH";
    req.url = url;
    req.timeout_ms = 60000;
    req.body = patch;
    req.body_size = size;
    req.content_type = "application/openstack-images-v2.1-json-patch";
    int rv = http_client_call(&req, &reply, &err);
    *answer_out = rv == 0 ? json_parse(reply.body.data, reply.body.size)
                          : json_pack("{s:{s:s}}", "error", "message", err.msg);
    int status = rv != 0 ? rv : reply.status;
    http_client_reply_free(&reply);
    return status;
}

int image_patch_call(struct cli *cli, const char *id, const json_t *changes)
{
    json_auto_t *answer = NULL;
    int status = try_patch(cli, id, changes, &answer);
    if (status < 0) {
        (void)fprintf(stderr, "tessera: %s\n", cli_trouble(cli, status, answer));
    }
    return status == 200 ? CLI_OK : status < 0 ? CLI_UNAVAILABLE : cli_fail(status, answer);
}

int image_patch_send(struct cli *cli, const char *id, json_t *changes, const char *failure)
{
    json_auto_t *answer = NULL;
    int status = try_patch(cli, id, changes, &answer);
    if (status != 200) {
        (void)fprintf(stderr, "tessera: %s: %s\n", failure,
                      json_str_or(json_obj(answer, "error"), "message", ""));
    }
    json_decref(changes);
    return status == 200 ? CLI_OK : CLI_FAILED;
}
