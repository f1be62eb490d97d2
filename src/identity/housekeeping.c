/* Housekeeping by the leader: makes a new token key each day, and deletes what has ended. It sends
 * at most one batch a minute. If a batch is refused because something changed meanwhile, the next
 * one finds the same work again. There may be many revoked tokens, so each minute reads a part of
 * them. */
#include <stdlib.h>
#include <string.h>

#include "identity/internal.h"
#include "tessera/base/config.h"
#include "tessera/base/log.h"
#include "tessera/base/str.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/meta.h"

static const int64_t second_us = 1000000;
enum { DAY_S = 24 * 3600, GRACE_S = 5 * 60, SWEEP_MAX = 500, SWEEP_READ = 1000 };

struct sweep {
    struct meta_submit req;
    struct identity *identity;
};

/* The greatest value that a setting can have had, or can get. */
static int64_t longest_us(const char *setting)
{
    return config_find(setting)->max * 1000;
}

static void add_put(json_t *commands, enum dir_kind kind, const char *id, json_t *value)
{
    (void)json_array_append_new(commands, json_pack("{s:s,s:s,s:s,s:o,s:s}", "op", "dir.put",
                                                    "kind", dir_kind_name(kind), "id", id, "value",
                                                    value, "if", "absent"));
}

static void add_delete(json_t *commands, enum dir_kind kind, const char *id)
{
    (void)json_array_append_new(commands, json_pack("{s:s,s:s,s:s}", "op", "dir.delete", "kind",
                                                    dir_kind_name(kind), "id", id));
}

/* The creation time of the first key after @created; INT64_MAX if there is none. */
static int64_t successor(const json_t *keys, int64_t created)
{
    int64_t best = INT64_MAX;
    const json_t *key;
    size_t i;
    json_array_foreach(keys, i, key)
    {
        int64_t at = json_int(key, "created_at", 0);
        best = at > created && at < best ? at : best;
    }
    return best;
}

static void sweep_keys(struct identity *id, struct meta_view *view, struct loop *loop,
                       json_t *commands)
{
    json_auto_t *keys = NULL;
    json_t *key, *value = NULL;
    int64_t now = loop_wall_us(loop), newest = INT64_MIN;
    /* A token keeps its end when token_life_ms shrinks. */
    int64_t keep = longest_us("token_life_ms") + id->expired_window_us + GRACE_S * second_us;
    char name[9];
    size_t i;
    if (meta_dir_list(view, DIR_TOKEN_KEY, "", "", SWEEP_MAX, &keys) != 0) {
        return;
    }
    json_array_foreach(keys, i, key)
    {
        int64_t created = json_int(key, "created_at", 0), next = successor(keys, created);
        newest = created > newest ? created : newest;
        if (next != INT64_MAX && next < now - keep) {
            add_delete(commands, DIR_TOKEN_KEY, json_str_or(key, "id", ""));
        }
    }
    if ((newest == INT64_MIN || newest < now - DAY_S * second_us) &&
        key_record_new(id->cluster_key, loop, now, name, &value) == 0) {
        add_put(commands, DIR_TOKEN_KEY, name, value);
        log_info("identity", "new token key %s", name);
    }
}

static bool has_ended(struct meta_view *view, enum dir_kind kind, const json_t *record,
                      int64_t before)
{
    if (dir_kind_row(kind)->expiry == DIR_EXPIRES_WITH_IMAGE) {
        const char *id = json_str_or(record, "id", "");
        json_auto_t *kept = NULL;
        return meta_image_deleted(view, id) && soft_delete_get(view, id, &kept) == TSR_ENOENT;
    }
    return json_int(record, "expires_at", INT64_MAX) < before;
}

/* Reads on after the id @after, and moves it on up to the first entry that has ended, as the batch
 * may be refused. After the last entry it begins again. */
static void sweep_expired(struct meta_view *view, enum dir_kind kind, int64_t before,
                          char after[SWEEP_ID_MAX], json_t *commands)
{
    json_auto_t *list = NULL;
    json_t *record;
    size_t i;
    bool ended = false;
    size_t most = kind == DIR_MERGE_BASE ? SWEEP_READ / 10 : SWEEP_READ; /* these are large */
    if (meta_dir_list(view, kind, "", after, most, &list) != 0) {
        return;
    }
    json_array_foreach(list, i, record)
    {
        const char *id = json_str_or(record, "id", "");
        if (json_array_size(commands) >= SWEEP_MAX) {
            break;
        }
        if (has_ended(view, kind, record, before)) {
            add_delete(commands, kind, id);
            ended = true;
        } else if (!ended) {
            (void)str_copy(after, SWEEP_ID_MAX, id);
        }
    }
    if (!ended && i == json_array_size(list) && i < most) {
        after[0] = '\0';
    }
}

static void swept(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct sweep *s = req->arg;
    (void)result;
    if (status != 0 && status != TSR_ENOENT && status != TSR_ECANCELED) {
        log_warn("identity", "housekeeping of the directory failed: %s",
                 err != NULL && err->msg[0] != '\0' ? err->msg : err_text(status));
    }
    atomic_store(&s->identity->duties_busy, false);
    free(s);
}

json_t *housekeeping_commands(struct identity *id, struct loop *loop)
{
    meta_view_auto_t *view = NULL;
    json_t *commands = json_array();
    int64_t now = loop_wall_us(loop);
    if (commands == NULL || meta_view_open(id->meta, &view) != 0) {
        return commands;
    }
    sweep_keys(id, view, loop, commands);
    for (enum dir_kind kind = 0; kind < DIR_UNKNOWN; kind++) {
        enum dir_expiry expiry = dir_kind_row(kind)->expiry;
        if (expiry == DIR_EXPIRES_AT_ONCE || expiry == DIR_EXPIRES_WITH_IMAGE) {
            sweep_expired(view, kind, now, id->swept_to[kind], commands);
        } else if (expiry == DIR_EXPIRES_AFTER_TOKENS) {
            /* A window that grows must not bring a revoked token back. */
            int64_t keep = longest_us("token_expired_window_ms") + GRACE_S * second_us;
            sweep_expired(view, kind, now - keep, id->swept_to[kind], commands);
        }
    }
    return commands;
}

void identity_duties(struct identity *id, struct loop *loop)
{
    if (atomic_exchange(&id->duties_busy, true)) {
        return; /* the last batch is still under way */
    }
    struct sweep *s = calloc(1, sizeof(*s));
    json_t *commands = housekeeping_commands(id, loop);
    if (s == NULL || json_array_size(commands) == 0) {
        json_decref(commands);
        free(s);
        atomic_store(&id->duties_busy, false);
        return;
    }
    s->identity = id;
    s->req.loop = loop;
    s->req.command = meta_mark_routine(json_pack("{s:s,s:o}", "op", "batch", "commands", commands));
    s->req.cb = swept;
    s->req.arg = s;
    meta_submit(id->meta, &s->req);
}
