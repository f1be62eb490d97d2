/* An entry has the id "<image>/<project>/<link id>", so that the links of an image, and those of
 * one project among them, lie together. Its name is the link id, by which a URL finds it. */
#include "tessera/image/link.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/model/image_status.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/identity/grant.h"
#include "tessera/meta/directory.h"
#include "tessera/meta/soft_delete.h"
#include "tessera/meta.h"
#include "tessera/meta/pending.h"
#include "tessera/sys/expiry.h"

enum { USUAL_S = 3600, LONGEST_S = 365 * 24 * 3600, FILE_NAME_MAX = 100, ENTRY_ID = 160 };
enum { PAGE_LINKS = 1000, PROJECT_LINKS_MAX = 1000 /* to one image */ };

/* Boot loaders and BMCs do not agree on percent-encoding, so file names need none. */
static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";

/* --- reading -------------------------------------------------------------------------------- */

/* A backup does not know which links were revoked after it, so a restore ends them all. */
static bool is_live(const json_t *link, int64_t restored_us, int64_t now_us)
{
    return json_int(link, "restored_at", 0) == restored_us &&
           now_us < json_int(link, "expires_at", 0);
}

int link_get(struct meta_view *view, const char *link_id, int64_t now_us, json_t **out)
{
    json_auto_t *link = NULL;
    int64_t restored_us = 0;
    *out = NULL;
    int rv = strlen(link_id) == LINK_ID_TEXT ? meta_last_restore(view, &restored_us) : TSR_ENOENT;
    if (rv != 0) {
        return rv;
    }
    rv = meta_dir_find(view, DIR_LINK, "", link_id, &link);
    if (rv != 0) {
        return rv;
    }
    if (!is_live(link, restored_us, now_us) ||
        pending_deletes(view, DIR_LINK, json_str_or(link, "id", ""))) {
        return TSR_ENOENT;
    }
    *out = json_incref(link);
    return 0;
}

void link_secret(const struct identity *identity, const json_t *link,
                 char out[LINK_SECRET_TEXT + 1])
{
    char text[ENTRY_ID + 64];
    uint8_t mac[32];
    (void)snprintf(text, sizeof(text), "link 1 %.*s %lld", ENTRY_ID, json_str_or(link, "id", ""),
                   (long long)json_int(link, "created_at", 0));
    identity_mac(identity, text, strlen(text), mac);
    (void)str_copy(out, LINK_ID_TEXT + 1, json_str_or(link, "name", ""));
    hex_encode(mac, (LINK_SECRET_TEXT - LINK_ID_TEXT) / 2, out + LINK_ID_TEXT);
}

int link_open(const struct identity *identity, struct meta_view *view, const char *secret,
              const char *file_name, int64_t now_us, json_t **out)
{
    char link_id[LINK_ID_TEXT + 1], expected[LINK_SECRET_TEXT + 1];
    json_t *link = NULL;
    (void)str_copy(link_id, sizeof(link_id), secret);
    int rv =
        strlen(secret) == LINK_SECRET_TEXT ? link_get(view, link_id, now_us, &link) : TSR_ENOENT;
    if (rv != 0) {
        return rv;
    }
    link_secret(identity, link, expected);
    if (digest_compare(expected, secret, LINK_SECRET_TEXT) != 0 ||
        strcmp(json_str_or(link, "file_name", ""), file_name) != 0 ||
        expiry_is_future(json_int(link, "created_at", 0), now_us)) {
        json_decref(link);
        return TSR_ENOENT;
    }
    *out = link;
    return 0;
}

static bool is_maker(const struct caller *caller, const json_t *link)
{
    const char *user = json_str(json_obj(link, "maker"), "user");
    return user != NULL && strcmp(user, caller->user_id) == 0;
}

json_t *link_render(const json_t *link, const struct caller *caller)
{
    const json_t *maker = json_obj(link, "maker");
    bool names_user = caller_is_admin(caller) || is_maker(caller, link) ||
                      strcmp(json_str_or(maker, "project", ""), caller->project_id) == 0;
    const json_t *named = names_user ? maker : NULL;
    char created[TIME_TEXT], expires[TIME_TEXT];
    time_format_seconds(json_int(link, "created_at", 0), created);
    time_format_seconds(json_int(link, "expires_at", 0), expires);
    return json_pack("{s:s,s:s,s:s,s:s?,s:s?,s:s?,s:s,s:s,s:b}", "id", json_str(link, "name"),
                     "image", json_str(link, "image"), "file_name", json_str(link, "file_name"),
                     "user", json_str(named, "user"), "user_name", json_str(named, "user_name"),
                     "project", json_str(maker, "project"), "created_at", created, "expires_at",
                     expires, "ends_with_login", json_str(maker, "token") != NULL);
}

static void project_prefix(const struct caller *caller, const char *image_id, char out[ENTRY_ID])
{
    (void)snprintf(out, ENTRY_ID, "%.36s/%s/", image_id, caller->project_id);
}

/* A link works again when its image is shared again or undeleted. So its project must be able to
 * revoke it meanwhile. */
static bool has_own_links(struct meta_view *view, const struct caller *caller, const char *prefix)
{
    json_auto_t *first = NULL;
    return caller->project_id[0] != '\0' && !caller->rights_ended &&
           meta_dir_list(view, DIR_LINK, prefix, "", 1, &first) == 0 && json_array_size(first) > 0;
}

static bool is_gone_for_good(struct meta_view *view, const char *id)
{
    json_auto_t *live = NULL, *deleted = NULL;
    return meta_image_get(view, id, &live) == TSR_ENOENT &&
           soft_delete_get(view, id, &deleted) == TSR_ENOENT;
}

/* The ids of the entries that the caller sees begin with this. The image's project and
 * administrators see all, and other projects see their own. */
static int visible_prefix(struct meta_view *view, const struct caller *caller, const char *id,
                          char out[ENTRY_ID], struct err *err)
{
    json_auto_t *image = NULL;
    int rv = image_find(view, caller, id, ACT_SHOW, &image, err);
    if (rv != 0) {
        project_prefix(caller, id, out);
        bool out_of_reach = (rv == TSR_ENOENT || rv == TSR_EFORBIDDEN) && uuid_valid(id) &&
                            !is_gone_for_good(view, id);
        return out_of_reach && has_own_links(view, caller, out) ? 0 : rv;
    }
    const char *owner = json_str(image, "owner");
    project_prefix(caller, json_str_or(image, "id", ""), out);
    if (caller_is_admin(caller) || (owner != NULL && strcmp(owner, caller->project_id) == 0)) {
        out[strcspn(out, "/") + 1] = '\0';
    }
    return 0;
}

/* Reads up to PAGE_LINKS entries with @prefix, and keeps those that have not ended. */
static int read_page(struct meta_view *view, const char *prefix, const struct link_query *query,
                     struct link_page *out)
{
    json_auto_t *entries = NULL, *links = json_array();
    json_t *link = NULL;
    int64_t restored_us = 0;
    size_t i;
    int rv = meta_last_restore(view, &restored_us);
    if (rv != 0) {
        return rv;
    }
    rv = meta_dir_list(view, DIR_LINK, prefix, query->marker, PAGE_LINKS, &entries);
    if (rv != 0) {
        return rv;
    }
    json_array_foreach(entries, i, link)
    {
        if (is_live(link, restored_us, query->now_us) &&
            !(query->own_identity && grant_has_ended(view, json_obj(link, "maker")))) {
            (void)json_array_append(links, link);
        }
    }
    out->links = tsr_need(json_incref(links));
    out->marker = i == PAGE_LINKS ? tsr_need(strdup(json_str_or(link, "id", ""))) : NULL;
    return 0;
}

int link_list(struct meta_view *view, const struct caller *caller, const struct link_query *query,
              struct link_page *out, struct err *err)
{
    char prefix[ENTRY_ID];
    const char *marker = query->marker;
    int rv = visible_prefix(view, caller, query->image, prefix, err);
    if (rv != 0) {
        return rv;
    }
    if (marker[0] != '\0' && (!str_starts(marker, prefix) || strlen(marker) >= ENTRY_ID)) {
        return err_set(err, TSR_EINVAL, "The marker does not belong to this list.");
    }
    return read_page(view, prefix, query, out);
}

void link_page_free(struct link_page *page)
{
    json_decref(page->links);
    free(page->marker);
}

/* --- making --------------------------------------------------------------------------------- */

/* "Ubuntu 24.04" becomes "Ubuntu-24.04.qcow2". Tools take the format from the extension. */
static void usual_file_name(const json_t *image, char out[FILE_NAME_MAX + 1])
{
    char stem[81] = "", extension[16];
    size_t size = 0;
    for (const char *p = json_str_or(image, "name", ""); *p != '\0' && size + 1 < sizeof(stem);
         p++) {
        const char *c = strchr(plain, *p) != NULL ? p : "-";
        if (strchr(".-", *c) == NULL || (size > 0 && stem[size - 1] != *c)) {
            stem[size++] = *c;
        }
    }
    while (size > 0 && strchr(".-", stem[size - 1]) != NULL) {
        stem[--size] = '\0';
    }
    (void)snprintf(extension, sizeof(extension), ".%.14s",
                   json_str_or(image, "disk_format", "raw"));
    extension[strspn(extension, plain)] = '\0';
    const char *last = strrchr(stem, '.');
    (void)snprintf(out, FILE_NAME_MAX + 1, "%s%s", size > 0 ? stem : "image",
                   last != NULL && str_ieq(last, extension) ? "" : extension);
}

static int request_check(const json_t *request, struct err *err)
{
    const json_t *seconds = json_object_get(request, "seconds");
    const json_t *file_name = json_object_get(request, "file_name");
    const char *name = json_str_or(request, "file_name", "");
    size_t known = (size_t)(seconds != NULL) + (size_t)(file_name != NULL), size = strlen(name);
    if (request != NULL && (!json_is_object(request) || json_object_size(request) != known)) {
        return err_set(err, TSR_EINVAL,
                       "The body must be an object that has only 'seconds' and 'file_name'.");
    }
    if (seconds != NULL &&
        (json_integer_value(seconds) < 1 || json_integer_value(seconds) > LONGEST_S)) {
        return err_set(err, TSR_EINVAL, "A link lasts from 1 to %d seconds (365 days).", LONGEST_S);
    }
    if (file_name != NULL &&
        (size == 0 || size > FILE_NAME_MAX || name[0] == '.' || strspn(name, plain) != size)) {
        return err_set(err, TSR_EINVAL,
                       "The file name must have 1 to %d letters, digits, dots, hyphens and "
                       "underscores, and must not begin with a dot.",
                       FILE_NAME_MAX);
    }
    return 0;
}

/* Links that have ended are not listed, so nobody can revoke them. Therefore they do not count. */
static int check_room(struct meta_view *view, const char *prefix, struct link_query query,
                      struct err *err)
{
    char marker[ENTRY_ID] = "";
    size_t count = 0;
    query.marker = marker;
    for (bool more = true; more && count < PROJECT_LINKS_MAX;) {
        struct link_page page;
        int rv = read_page(view, prefix, &query, &page);
        if (rv != 0) {
            return rv;
        }
        count += json_array_size(page.links);
        more = page.marker != NULL;
        (void)str_copy(marker, sizeof(marker), more ? page.marker : "");
        link_page_free(&page);
    }
    return count < PROJECT_LINKS_MAX
               ? 0
               : err_set(err, TSR_ETOOBIG,
                         "Your project has %d links to this image. Revoke some of them.",
                         PROJECT_LINKS_MAX);
}

/* A user who repeats a request with its Idempotency-Key arrives at the same link. */
static void new_link_id(struct image_ctx *ctx, const struct caller *caller,
                        char out[LINK_ID_TEXT + 1])
{
    uint8_t bytes[32];
    if (caller->keyed) {
        hmac_sha256(caller->key_id, sizeof(caller->key_id), caller->user_id,
                    strlen(caller->user_id), bytes);
    } else {
        loop_random(ctx->loop, bytes, sizeof(bytes));
    }
    hex_encode(bytes, LINK_ID_TEXT / 2, out);
}

int link_draft(struct image_ctx *ctx, struct meta_view *view, const struct caller *caller,
               bool own_identity, const char *id, const json_t *request, json_t **out,
               struct err *err)
{
    char prefix[ENTRY_ID], link_id[LINK_ID_TEXT + 1], file_name[FILE_NAME_MAX + 1];
    json_auto_t *image = NULL;
    int64_t restored_us = 0;
    int rv = image_find(view, caller, id, ACT_DOWNLOAD, &image, err);
    project_prefix(caller, json_str_or(image, "id", ""), prefix);
    if (rv != 0) {
        return rv;
    }
    rv = request_check(request, err);
    if (rv != 0) {
        return rv;
    }
    if (!image_status_in(image, IMAGE_ACTIVE)) {
        return err_set(err, TSR_ECONFLICT,
                       "Only an active image can get a link, and this one is %s.",
                       json_str_or(image, "status", ""));
    }
    json_int_t now = loop_wall_us(ctx->loop);
    rv = check_room(view, prefix, (struct link_query){.now_us = now, .own_identity = own_identity},
                    err);
    if (rv != 0) {
        return rv;
    }
    rv = meta_last_restore(view, &restored_us);
    if (rv != 0) {
        return rv;
    }
    new_link_id(ctx, caller, link_id);
    usual_file_name(image, file_name);
    *out = json_pack("{s:s+,s:s,s:s,s:s,s:o,s:I,s:I,s:I}", "id", prefix, link_id, "name", link_id,
                     "image", json_str(image, "id"), "file_name",
                     json_str_or(request, "file_name", file_name), "maker", grant_of(caller),
                     "restored_at", (json_int_t)restored_us, "created_at", now, "expires_at",
                     now + json_int(request, "seconds", USUAL_S) * 1000000);
    return *out != NULL ? 0 : TSR_ENOMEM;
}

void link_store(struct image_ctx *ctx, const struct caller *caller, json_t *link, image_cb cb,
                void *arg)
{
    json_t *command =
        json_pack("{s:s,s:s,s:s,s:o,s:s}", "op", "dir.put", "kind", dir_kind_name(DIR_LINK), "id",
                  json_str(link, "id"), "value", json_deep_copy(link), "if", "absent");
    change_submit_keyed(ctx, caller, command, RESULT_NONE, cb, arg);
}

/* --- revoking ------------------------------------------------------------------------------- */

/* Its maker may always revoke a link. So may others who see it, unless they are only readers. */
static int revoke_check(struct meta_view *view, const struct caller *caller, const char *id,
                        const json_t *link, struct err *err)
{
    char prefix[ENTRY_ID];
    if (is_maker(caller, link) && str_ieq(json_str_or(link, "image", ""), id)) {
        return 0;
    }
    int rv = visible_prefix(view, caller, id, prefix, err);
    if (rv != 0) {
        return rv;
    }
    if (!str_starts(json_str_or(link, "id", ""), prefix)) {
        return err_set(err, TSR_ENOENT, "The image has no such link.");
    }
    if ((caller->roles & (ROLE_MEMBER | ROLE_ADMIN)) == 0) {
        return err_set(err, TSR_EFORBIDDEN,
                       "You need the role member to revoke another user's link.");
    }
    return 0;
}

static int find_revocable(struct image_ctx *ctx, const struct caller *caller, const char *id,
                          const char *link_id, json_t **link_out, struct err *err)
{
    meta_view_auto_t *view = NULL;
    int rv = meta_view_open(ctx->meta, &view);
    if (rv != 0) {
        return rv;
    }
    /* A link that has expired by our clock may still work on another host. */
    rv = link_get(view, link_id, 0, link_out);
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    return revoke_check(view, caller, id, *link_out, err);
}

void link_revoke(struct image_ctx *ctx, const struct caller *caller, const char *id,
                 const char *link_id, image_cb cb, void *arg)
{
    struct err err = {0};
    json_auto_t *link = NULL;
    int rv = find_revocable(ctx, caller, id, link_id, &link, &err);
    if (rv != 0) {
        change_answer(ctx, rv, NULL, &err, cb, arg);
        return;
    }
    json_t *command =
        json_pack("{s:s,s:s,s:s,s:b}", "op", "dir.delete", "kind", dir_kind_name(DIR_LINK), "id",
                  json_str(link, "id"), "revoked", true);
    change_submit_keyed(ctx, caller, command, RESULT_NONE, cb, arg);
}
