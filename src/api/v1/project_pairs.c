/* Cluster API /v1: which project here stands for which project of a source (ADR 0020). */
#include <stdio.h>
#include <string.h>

#include "api/identity/face.h"
#include "api/v1/mirror.h"
#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/meta/directory.h"

enum { PAGE = 1000, SOURCE_MAX = 64, TEXT_MAX = 1024 };

static const char *const texts[] = {"source",      "from",          "source_project",
                                    "source_name", "source_domain", "project",
                                    "stand_in",    "reason",        "source_state"};

static json_t *copy_fields(const json_t *from)
{
    json_t *pair = tsr_need(json_object());
    for (size_t i = 0; i < array_len(texts); i++) {
        if (json_str(from, texts[i]) != NULL) {
            json_set_str(pair, texts[i], json_str(from, texts[i]));
        }
    }
    json_set_int(pair, "version", json_int(from, "version", 0));
    return pair;
}

int api_project_pairs_page(struct meta_view *view, const char *after, json_t *out)
{
    json_auto_t *entries = NULL, *pairs = tsr_need(json_array());
    if (strlen(after) >= META_DIR_ID) {
        return TSR_EINVAL;
    }
    int rv = meta_dir_list(view, DIR_PROJECT_PAIR, "", after, PAGE, &entries);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_array_append_new(pairs, copy_fields(json_array_get(entries, i)));
    }
    json_object_set(out, "pairs", pairs);
    return json_set_str(out, "next_pair", json_str(json_array_get(entries, PAGE - 1), "id"));
}

void api_project_pairs_list(struct api_req *r)
{
    const char *marker = api_param(r, "marker");
    json_auto_t *out = tsr_need(json_object());
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = api_project_pairs_page(view, marker != NULL ? marker : "", out);
    meta_view_close(view);
    if (rv != 0) {
        api_errorf(r, rv, "The pairs could not be read.");
        return;
    }
    api_json(r, 200, json_incref(out));
}

static int check_pair(const json_t *pair, char id_out[META_DIR_ID], struct err *err)
{
    for (size_t i = 0; i < array_len(texts); i++) {
        size_t size = strlen(json_str_or(pair, texts[i], ""));
        if (json_object_get(pair, texts[i]) != NULL && (size == 0 || size > TEXT_MAX)) {
            return err_set(err, TSR_EINVAL, "%s must be a text of 1 to %d bytes.", texts[i],
                           TEXT_MAX);
        }
    }
    const char *source = json_str(pair, "source"), *theirs = json_str(pair, "source_project");
    if (source == NULL || theirs == NULL || json_str(pair, "reason") == NULL ||
        (json_str(pair, "project") == NULL) == (json_str(pair, "stand_in") == NULL)) {
        return err_set(err, TSR_EINVAL,
                       "A pair needs source, source_project, reason, and project or stand_in.");
    }
    if (strlen(source) > SOURCE_MAX || strchr(source, '/') != NULL ||
        snprintf(id_out, META_DIR_ID, "%s/%s", source, theirs) >= META_DIR_ID) {
        return err_set(err, TSR_EINVAL, "The id of the source or of its project is invalid.");
    }
    return 0;
}

static int add_command(struct meta_view *view, const json_t *pair, json_t *commands,
                       struct err *err)
{
    char id[META_DIR_ID];
    json_auto_t *old = NULL;
    int rv = check_pair(pair, id, err);
    if (rv != 0) {
        return rv;
    }
    rv = meta_dir_get(view, DIR_PROJECT_PAIR, id, &old);
    if (rv != 0 && rv != TSR_ENOENT) {
        return err_set(err, rv, "The pairs could not be read.");
    }
    int64_t version = json_int(old, "version", 0);
    if (json_int(pair, "version", 0) != version) {
        return err_set(err, TSR_ECONFLICT, "A pair was changed meanwhile.");
    }
    json_t *entry = copy_fields(pair);
    json_set_int(entry, "version", version + 1);
    /* The log keeps names unique in a domain, and so a project has one partner in a source. */
    json_set_str(entry, "name", json_str(pair, "project"));
    json_set_str(entry, "domain", json_str(pair, "source"));
    json_t *command = tsr_need(ident_put(DIR_PROJECT_PAIR, id, entry, "any"));
    json_set_int(command, "version", version);
    json_array_append_new(commands, command);
    return 0;
}

void api_project_pairs_post(struct api_req *r)
{
    const json_t *pairs = json_arr(r->body, "pairs");
    json_auto_t *commands = tsr_need(json_array());
    struct err err = {0};
    if (json_array_size(pairs) == 0 || json_array_size(pairs) > PAGE) {
        api_errorf(r, TSR_EINVAL, "The request body must have a list of 1 to %d pairs.", PAGE);
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = 0;
    for (size_t i = 0; i < json_array_size(pairs) && rv == 0; i++) {
        rv = add_command(view, json_array_get(pairs, i), commands, &err);
    }
    meta_view_close(view);
    if (rv != 0) {
        api_error(r, rv, &err);
        return;
    }
    ident_submit(
        r, &(struct ident_change){.command = ident_batch(json_incref(commands)),
                                  .status = 204,
                                  .conflict = "The project already has a partner in that source."});
}
