#include "tessera/api/error_body.h"

#include "api/error_page.h"
#include "tessera/http.h"

void error_body_repeat_message(const struct http_req *req, json_t *body)
{
    json_t *message = json_object_get(json_obj(body, "error"), "message");
    if (message != NULL && error_page_prefers_json(http_header(req, "Accept"))) {
        (void)json_object_set(body, "message", message);
    }
}
