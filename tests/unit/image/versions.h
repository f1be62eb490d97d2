/* A world with versions of names, which are records without data. */
#ifndef TEST_IMAGE_VERSIONS_H
#define TEST_IMAGE_VERSIONS_H

#include "world.h"

#include "tessera/base/scoped.h"
#include "tessera/image/replace.h"

static struct world w;
static unsigned made;

struct version {
    char id[40];
};

static inline int begin(void **state)
{
    (void)state;
    world_open(&w);
    w.limits.member_quota = 10;
    return 0;
}

static inline int end(void **state)
{
    (void)state;
    world_close(&w);
    return 0;
}

/* Takes @command. */
static inline void apply(json_t *command)
{
    char_auto_t *text = json_text(command, NULL);
    world_submit(&w, text);
    json_decref(command);
}

static inline struct version queued(const char *name, const char *owner, const char *visibility,
                                    bool hidden)
{
    struct version v;
    (void)snprintf(v.id, sizeof(v.id), "00000000-0000-4000-8000-%012u", ++made);
    apply(json_pack("{s:s, s:{s:s, s:s, s:s?, s:s, s:b, s:s, s:s}}", "op", "image.create", "image",
                    "id", v.id, "name", name, "owner", owner, "visibility", visibility, "os_hidden",
                    hidden, "disk_format", "raw", "container_format", "bare"));
    return v;
}

/* Versions with the same number as their @data have the same hash. */
static inline struct version with_data(const char *name, const char *owner, const char *visibility,
                                       bool hidden, unsigned data)
{
    struct version v = queued(name, owner, visibility, hidden);
    apply(json_pack("{s:s, s:s, s:s, s:i}", "op", "image.saving", "id", v.id, "session", "s",
                    "host", 1));
    apply(json_pack("{s:s, s:s, s:s, s:i, s:[i], s:[i], s:o, s:s, s:o}", "op", "image.activate",
                    "id", v.id, "session", "s", "size", 1, "replicas", 1, "placement", 1,
                    "manifest", json_sprintf("%064u", made), "os_hash_algo", "sha512",
                    "os_hash_value", json_sprintf("%0128u", data)));
    return v;
}

static inline struct version active(const char *name, const char *owner, const char *visibility,
                                    bool hidden)
{
    return with_data(name, owner, visibility, hidden, 1000 + made);
}

static inline void share(struct version v, const char *project, const char *status)
{
    apply(json_pack("{s:s, s:s, s:s}", "op", "member.add", "id", v.id, "member", project));
    apply(json_pack("{s:s, s:s, s:s, s:s}", "op", "member.status", "id", v.id, "member", project,
                    "status", status));
}

static inline int finish(struct answer *a)
{
    virtual_until(&w.c.v, &a->done);
    json_decref(a->result);
    return a->status;
}

static inline int replace_as(const struct caller *caller, struct version v, const char *name)
{
    struct answer a = {0};
    replace_versions(&w.ctx, caller, v.id, &(struct replace_request){.name = name}, answer_cb, &a);
    return finish(&a);
}

static inline int switch_to(struct version v, struct replace_request request)
{
    struct answer a = {0};
    replace_versions(&w.ctx, &w.owner, v.id, &request, answer_cb, &a);
    return finish(&a);
}

static inline bool is_listed(struct version v)
{
    json_auto_t *record = world_record(&w, v.id);
    return !json_bool(record, "os_hidden", true);
}

static inline void check_member(struct version v, const char *project, const char *want)
{
    meta_view_auto_t *view = NULL;
    json_auto_t *member = NULL;
    check_ok(meta_view_open(w.meta, &view));
    (void)meta_member_get(view, v.id, project, &member);
    check_str(json_str(member, "status"), want);
}

#define with(f) cmocka_unit_test_setup_teardown(f, begin, end)

#endif
