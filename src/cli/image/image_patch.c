#include "cli/image/image_patch.h"

#include <stdlib.h>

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

int image_patch_send(struct cli *cli, const char *id, json_t *changes, const char *failure)
{
    char path[300];
    json_auto_t *answer = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.255s", id);
    int status = json_array_size(changes) > 0
                     ? connection_try(&cli->conn, "PATCH", path, changes, &answer)
                     : 200;
    if (status != 200) {
        (void)fprintf(stderr, "tessera: %s: %s\n", failure,
                      json_str_or(json_obj(answer, "error"), "message", ""));
    }
    json_decref(changes);
    return status == 200 ? CLI_OK : CLI_FAILED;
}
