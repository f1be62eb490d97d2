/* Cluster API /v1: what this cluster remembers about each cluster that it mirrors, so that the way
 * back needs no options and knows when the failover was (ADR 0020). The commands report what they
 * do. All times but `seen_at` are this cluster's. */
#include <string.h>

#include "api/identity/face.h"
#include "api/v1/mirror.h"
#include "tessera/base/need.h"
#include "tessera/meta/directory.h"

enum { TAGS_MAX = 32, TAG_BYTES_MAX = 1024, CLUSTER_MAX = 64 };

/* A site that goes on following the other one has changed roles with it. Its next promotion is
 * then a failover, and not the end of the way back. */
static const int64_t way_back_lasts_us = INT64_C(24) * 3600 * 1000 * 1000;

static bool is_returning(const json_t *entry, int64_t now_us)
{
    return now_us - json_int(entry, "way_back_at", 0) < way_back_lasts_us;
}

static json_t *render(const json_t *entry, int64_t now_us)
{
    json_t *source = tsr_need(json_pack("{s:O?,s:O?}", "tags", json_arr(entry, "tags"),
                                        "promoted_at", json_object_get(entry, "promoted_at")));
    json_set_int(source, "delay_ms", json_int(entry, "delay_ms", 0));
    json_set_bool(source, "returning", is_returning(entry, now_us));
    json_set_bool(source, "handed_back", json_bool(entry, "handed_back", false));
    json_set_bool(source, "failed_over",
                  !json_bool(entry, "ran", true) && !json_bool(entry, "handed_back", false));
    return source;
}

int api_mirror_sources_add(struct meta_view *view, int64_t now_us, json_t *out)
{
    json_auto_t *entries = NULL, *sources = tsr_need(json_object());
    int rv = meta_dir_list(view, DIR_MIRROR_SOURCE, "", "", SIZE_MAX, &entries);
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        json_object_set_new(sources, json_str_or(entry, "id", ""), render(entry, now_us));
    }
    return json_object_set(out, "sources", sources) == 0 ? 0 : TSR_ENOMEM;
}

static bool are_tags(const json_t *tags)
{
    for (size_t i = 0; i < json_array_size(tags); i++) {
        size_t size = json_string_length(json_array_get(tags, i));
        if (size == 0 || size > TAG_BYTES_MAX) {
            return false;
        }
    }
    return json_is_array(tags) && json_array_size(tags) <= TAGS_MAX;
}

/* Operators may promote in several steps. The failover began with the first since the last run. */
static void note_promotion(json_t *entry, int64_t now_us)
{
    if (json_bool(entry, "ran", true)) {
        json_set_int(entry, "promoted_at", now_us);
        json_set_bool(entry, "handed_back", is_returning(entry, now_us));
    }
    json_set_bool(entry, "ran", false);
    json_object_del(entry, "way_back_at");
}

/* Returns false if @body is invalid. */
static bool note_event(json_t *entry, const json_t *body, int64_t now_us)
{
    const char *event = json_str_or(body, "event", "");
    json_t *tags = json_object_get(body, "tags");
    if (strcmp(event, "promotion") == 0) {
        note_promotion(entry, now_us);
        return true;
    }
    json_set_bool(entry, "ran", true);
    json_set_int(entry, "seen_at", json_int(body, "seen_at", 0));
    if (strcmp(event, "way_back") == 0) {
        json_set_int(entry, "way_back_at", now_us);
        return true;
    }
    if (tags != NULL) {
        json_object_set(entry, "tags", tags);
        json_set_int(entry, "delay_ms", json_int(body, "delay_ms", 0));
    }
    return strcmp(event, "run") == 0 && (tags == NULL || are_tags(tags));
}

/* POST /v1/mirror/sources/{} {"event", "seen_at", "tags", "delay_ms"} */
void api_mirror_source_post(struct api_req *r)
{
    const char *cluster = r->args[0];
    int64_t now_us = loop_wall_us(r->o->loop);
    json_auto_t *old = NULL;
    if (strlen(cluster) > CLUSTER_MAX || cluster[strspn(cluster, "0123456789abcdef-")] != '\0') {
        api_errorf(r, TSR_EINVAL, "The path must end with the id of a cluster.");
        return;
    }
    struct meta_view *view = api_view(r);
    if (view == NULL) {
        return;
    }
    int rv = meta_dir_get(view, DIR_MIRROR_SOURCE, cluster, &old);
    meta_view_close(view);
    if (rv != 0 && rv != TSR_ENOENT) {
        api_errorf(r, rv, "The sources could not be read.");
        return;
    }
    json_auto_t *entry = tsr_need(old != NULL ? json_copy(old) : json_object());
    if (!note_event(entry, r->body, now_us)) {
        api_errorf(r, TSR_EINVAL,
                   "The request body must have the event run, way_back or promotion, and at most "
                   "%d tags.",
                   TAGS_MAX);
        return;
    }
    if (json_equal(old, entry)) {
        api_json(r, 200, render(entry, now_us));
        return;
    }
    int64_t version = json_int(old, "version", 0);
    json_set_int(entry, "version", version + 1);
    json_t *command = tsr_need(ident_put(DIR_MIRROR_SOURCE, cluster, json_incref(entry), "any"));
    json_set_int(command, "version", version);
    ident_submit(r, &(struct ident_change){
                        .command = command, .status = 200, .reply = render(entry, now_us)});
}
