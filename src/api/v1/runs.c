/* Cluster API /v1: commands under a timer report their runs (cluster/runs.h). */
#include "api/v1/runs.h"

#include <string.h>

#include "api/identity/face.h"
#include "tessera/base/str.h"
#include "tessera/cluster/runs.h"
#include "tessera/meta/directory.h"

void api_runs_post(struct api_req *r)
{
    struct err err = {0};
    json_auto_t *entries = NULL;
    json_t *command = NULL;
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = meta_dir_list(view, DIR_RUN, "", "", SIZE_MAX, &entries);
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, NULL);
        return;
    }
    if (r->local) { /* the operator's own jobs name no machine */
        json_set_str(r->body, "machine", r->o->host_name);
    }
    rv = runs_command(entries, r->body, loop_wall_us(r->o->loop), &command, &err);
    if (rv != 0) {
        api_error(r, rv, &err);
    } else if (command == NULL) {
        api_empty(r, 204);
    } else {
        ident_submit(r, &(struct ident_change){.command = command, .status = 204, .several = true});
    }
}

void api_runs_delete(struct api_req *r)
{
    static const char missing[] = "No run has this id. The status shows the ids.";
    size_t size = strlen(r->args[0]);
    if (size >= META_DIR_ID || !utf8_valid(r->args[0], size)) {
        api_errorf(r, TSR_ENOENT, "%s", missing);
        return;
    }
    ident_submit(r, &(struct ident_change){.command = ident_delete(DIR_RUN, r->args[0]),
                                           .status = 204,
                                           .missing = missing});
}
