/* The properties of links, for the fuzz target and the seeded test: a request is refused with a
 * sentence or gives a link, which opens only with its own URL, and only until it expires. */
#ifndef TSR_TESTS_FUZZ_LINK_WORLD_H
#define TSR_TESTS_FUZZ_LINK_WORLD_H

#include "image_store.h"
#include "sim_loop.h"
#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/log.h"
#include "tessera/base/redact.h"
#include "tessera/base/str.h"
#include "tessera/image/link.h"

enum { LINK_PATH_ROOM = 256 };

struct link_world {
    struct image_store store;
    struct sim *sim;
    struct identity *identity;
};

/* A store with one active image. It has no name if @name is not a valid one. */
static inline void link_world_open(struct link_world *w, const char *name)
{
    static const uint8_t key[32] = {1, 2, 3};
    log_set_level(LOG_ERROR);
    image_store_open(&w->store);
    w->sim = sim_new(1);
    struct identity_options options = {.meta = w->store.meta, .cluster_key = key};
    fuzz_check(identity_new(&options, &w->identity) == 0);
    char hex[129] = "";
    memset(hex, 'a', 128);
    json_t *commands[] = {
        json_pack("{s:s,s:s,s:s,s:i}", "op", "cluster.init", "cluster_id", "c", "name", "n",
                  "chunk_bytes", 4 << 20),
        json_pack("{s:s,s:s,s:s,s:[s,s],s:s,s:s,s:s,s:s}", "op", "host.add", "name", "h", "zone",
                  "z", "roles", "image", "voter", "api_url", "https://h:1", "peer_address", "h:2",
                  "raft_address", "h:3", "version", "0.3.0"),
        json_pack("{s:s,s:{s:s,s:o*,s:s,s:s,s:s}}", "op", "image.create", "image", "id",
                  image_store_id, "name", strlen(name) <= 255 ? json_string(name) : NULL, "owner",
                  "p1", "disk_format", "raw", "container_format", "bare"),
        json_pack("{s:s,s:s,s:s#,s:i,s:s}", "op", "image.saving", "id", image_store_id, "session",
                  hex, 32, "host", 1, "kind", "upload"),
        json_pack("{s:s,s:s,s:s#,s:s#,s:i,s:i,s:s#,s:s,s:s,s:[i],s:[i],s:i}", "op",
                  "image.activate", "id", image_store_id, "session", hex, 32, "manifest", hex, 64,
                  "size", 1, "virtual_size", 1, "checksum", hex, 32, "os_hash_algo", "sha512",
                  "os_hash_value", hex, "replicas", 1, "placement", 1, "write_replicas", 1),
    };
    for (size_t i = 0; i < array_len(commands); i++) {
        fuzz_check(image_store_run_json(&w->store, commands[i]) == 0);
    }
}

static inline void link_world_close(struct link_world *w)
{
    identity_free(w->identity);
    sim_free(w->sim);
    meta_close(w->store.meta);
}

/* Returns the stored link, or NULL if the request is refused. */
static inline json_t *link_world_make(struct link_world *w, const json_t *request)
{
    struct image_ctx ctx = {.loop = sim_loop_new(w->sim, 0), .meta = w->store.meta};
    struct caller caller = image_store_caller(false);
    struct meta_view *view;
    struct err err = {0};
    json_t *link = NULL;
    fuzz_check(meta_view_open(ctx.meta, &view) == 0);
    int rv = link_draft(&ctx, view, &caller, true, image_store_id, request, &link, &err);
    meta_view_close(view);
    if (rv != 0) {
        fuzz_check(rv == TSR_EINVAL && err.msg[0] != '\0' && request != NULL);
        return NULL;
    }
    json_t *put = json_pack("{s:s,s:s,s:s,s:O}", "op", "dir.put", "kind", "link", "id",
                            json_str(link, "id"), "value", link);
    fuzz_check(image_store_run_json(&w->store, put) == 0);
    return link;
}

/* @path: "SECRET/FILE". */
static inline bool link_world_opens(struct link_world *w, const char *path, int64_t now_us)
{
    struct fuzz_in in = {(const uint8_t *)path, strlen(path)};
    char *secret = fuzz_text(fuzz_until(&in, '/'));
    char *file_name = fuzz_text(in);
    struct meta_view *view;
    json_t *link = NULL;
    fuzz_check(meta_view_open(w->store.meta, &view) == 0);
    int rv = link_open(w->identity, view, secret, file_name, now_us, &link);
    fuzz_check(rv == (link != NULL ? 0 : TSR_ENOENT));
    meta_view_close(view);
    json_decref(link);
    free(secret);
    free(file_name);
    return rv == 0;
}

/* Replaces, inserts or deletes a byte, as three bytes of @edits say. */
static inline void link_path_edit(char path[LINK_PATH_ROOM], struct fuzz_in *edits)
{
    size_t size = strlen(path), at = fuzz_u8(edits) % (size + 1);
    int kind = fuzz_u8(edits) % 3;
    char byte = (char)fuzz_u8(edits);
    if (kind == 0 && at < size) {
        path[at] = byte;
    } else if (kind == 1 && size + 1 < LINK_PATH_ROOM) {
        memmove(path + at + 1, path + at, size - at + 1);
        path[at] = byte;
    } else {
        memmove(path + at, path + at + 1, size - at);
    }
}

static inline void link_check_text(const char *secret, const char *file_name)
{
    char url[2 * LINK_PATH_ROOM];
    struct buf encoded = {0};
    fuzz_check(file_name[0] != '\0' && file_name[0] != '.' && strlen(file_name) <= 100);
    (void)percent_encode(&encoded, file_name, false);
    fuzz_check(strcmp(encoded.data, file_name) == 0);
    buf_free(&encoded);
    snprintf(url, sizeof(url), "https://host/v1/links/%s/file", secret);
    fuzz_check(redact_text(url) && strstr(url, secret + LINK_ID_TEXT) == NULL);
}

/* Each of @edits is tried alone, and on top of those before it. */
static inline void link_world_check(struct link_world *w, const json_t *link, struct fuzz_in edits)
{
    char secret[LINK_SECRET_TEXT + 1], path[LINK_PATH_ROOM], once[LINK_PATH_ROOM],
        often[LINK_PATH_ROOM];
    int64_t start = json_int(link, "created_at", 0), end = json_int(link, "expires_at", 0);
    fuzz_check(start < end && (end - start) / 1000000 <= 365 * 24 * 3600);
    link_secret(w->identity, link, secret);
    link_check_text(secret, json_str_or(link, "file_name", ""));
    snprintf(path, sizeof(path), "%s/%.100s", secret, json_str_or(link, "file_name", ""));
    fuzz_check(link_world_opens(w, path, end - 1) && !link_world_opens(w, path, end));
    strcpy(often, path);
    while (edits.size > 0) {
        struct fuzz_in same = edits;
        link_path_edit(strcpy(once, path), &same);
        link_path_edit(often, &edits);
        fuzz_check(link_world_opens(w, once, start) == (strcmp(once, path) == 0));
        fuzz_check(link_world_opens(w, often, start) == (strcmp(often, path) == 0));
    }
    json_t *revoke =
        json_pack("{s:s,s:s,s:s}", "op", "dir.delete", "kind", "link", "id", json_str(link, "id"));
    fuzz_check(image_store_run_json(&w->store, revoke) == 0);
    fuzz_check(!link_world_opens(w, path, start));
}

/* Returns whether the request was accepted. */
static inline bool link_world_try(const char *name, const json_t *request, struct fuzz_in edits)
{
    struct link_world w;
    link_world_open(&w, name);
    json_t *link = link_world_make(&w, request);
    bool accepted = link != NULL;
    if (accepted) {
        link_world_check(&w, link, edits);
    }
    json_decref(link);
    link_world_close(&w);
    return accepted;
}

#endif
