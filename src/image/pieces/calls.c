/* The calls of clients about an upload in pieces, except those that send the pieces. */
#include <stdlib.h>
#include <string.h>

#include "image/change.h"
#include "image/pieces/pieces.h"
#include "image/upload/ledger.h"
#include "image/upload/precheck.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"
#include "tessera/identity/asker.h"
#include "tessera/meta/uploads.h"
#include "tessera/meta/usage.h"

/* One call, from its checks to its answer. */
struct call {
    struct image_ctx *ctx;
    struct caller caller; /* for the call that starts an upload */
    json_t *entry;
    struct pieces_upload upload;
    bool digests;
    bool hidden;                     /* the caller may upload to the image, but not read it */
    char digest[PIECES_DIGEST_TEXT]; /* of the seal; "": none */
    unsigned tries;
    image_cb cb;
    void *arg;
    json_t *command; /* sent when the hosts have answered */
    struct meta_submit submit;
};

static void call_free(struct call *c)
{
    json_decref(c->entry);
    json_decref(c->command);
    free(c);
}

/* Takes @result. */
static void call_answer(struct call *c, int status, json_t *result, const struct err *err)
{
    struct err none = {0};
    c->cb(c->arg, status, result, err != NULL ? err : &none);
    json_decref(result);
    call_free(c);
}

/* Takes @entry. */
static struct call *call_new(struct image_ctx *ctx, json_t *entry, image_cb cb, void *arg)
{
    struct call *c = tsr_need(calloc(1, sizeof(*c)));
    c->ctx = ctx;
    c->entry = entry;
    c->cb = cb;
    c->arg = arg;
    return c;
}

/* Copies a digest from a client in lower case. NULL becomes "". */
static int take_digest(const char *name, const char *text, char out[PIECES_DIGEST_TEXT],
                       struct err *err)
{
    uint8_t bytes[PIECES_DIGEST_TEXT / 2];
    out[0] = '\0';
    if (text == NULL) {
        return 0;
    }
    if (hex_decode(text, strlen(text), bytes, sizeof(bytes)) != 0) {
        return err_set(err, TSR_EINVAL, "'%s' must have 64 hexadecimal digits.", name);
    }
    hex_encode(bytes, sizeof(bytes), out);
    return 0;
}

/* As pieces_visible. */
static int visible(struct image_ctx *ctx, const struct caller *caller, const json_t *entry)
{
    struct meta_view *view = NULL;
    int rv = meta_view_open(ctx->meta, &view);
    if (rv == 0) {
        rv = pieces_visible(view, caller, entry);
        meta_view_close(view);
    }
    return rv;
}

/* --- what it looks like --------------------------------------------------------------------- */

/* Adds the name and API address of the hosts that answered. */
static void add_hosts(struct image_ctx *ctx, const struct piece_set *set, json_t *out)
{
    struct meta_view *view = NULL;
    json_t *urls = json_array(), *pieces = json_object();
    bool open = meta_view_open(ctx->meta, &view) == 0;
    for (size_t i = 0; open && i < set->host_count; i++) {
        json_t *host = NULL;
        if (meta_host_get(view, set->hosts[i], &host) == 0) {
            (void)json_array_append(urls, json_object_get(host, "api_url"));
            (void)json_object_set_new(pieces, json_str_or(host, "name", "?"),
                                      piece_set_ranges(set, (int)i));
        }
        json_decref(host);
    }
    meta_view_close(view);
    (void)json_object_set_new(out, "hosts", urls);
    (void)json_object_set_new(out, "pieces", pieces);
}

static json_t *shown(const struct call *c, const struct piece_set *set)
{
    bool complete = c->upload.state == PIECES_COMPLETE;
    if (c->hidden) {
        return json_pack("{s:s, s:s}", "id", c->upload.id, "state",
                         pieces_state_name(c->upload.state));
    }
    json_t *out = pieces_render(c->entry);
    if (out == NULL) {
        return NULL;
    }
    add_hosts(c->ctx, set, out);
    (void)json_object_set_new(out, "missing", complete ? json_array() : piece_set_ranges(set, -1));
    (void)json_set_int(out, "bytes_checked",
                       complete                             ? c->upload.size
                       : c->upload.state == PIECES_CHECKING ? (int64_t)set->checked
                                                            : 0);
    return out;
}

static json_t *digests_of(const struct piece_set *set)
{
    json_t *list = json_array();
    for (uint32_t i = 0; list != NULL && i < set->count; i++) {
        char hex[65];
        hex_encode(set->found[i].piece.sha256, 32, hex);
        if (set->found[i].hosts != 0) {
            (void)json_array_append_new(
                list, json_pack("{s:I, s:s}", "piece", (json_int_t)i, "sha256", hex));
        }
    }
    return json_pack("{s:o}", "pieces", list);
}

static void show_asked(void *arg, int status, struct piece_set *set)
{
    struct call *c = arg;
    json_t *out = status != 0 ? NULL : c->digests ? digests_of(set) : shown(c, set);
    piece_set_free(set);
    status = status == 0 && out == NULL ? TSR_ENOMEM : status;
    call_answer(c, status, out, NULL);
}

/* Answers with the entry of @c. */
static void show(struct call *c)
{
    struct err err = {0};
    int rv = pieces_read_or_say(c->entry, &c->upload, &err);
    if (rv != 0) {
        call_answer(c, rv, NULL, &err);
        return;
    }
    piece_ask(c->ctx, &c->upload, show_asked, c);
}

void image_pieces_show(struct image_ctx *ctx, const struct caller *caller, const char *id,
                       bool digests, image_cb cb, void *arg)
{
    struct err err = {0};
    json_t *entry = NULL;
    int rv = pieces_find(ctx, caller, id, &entry, &err);
    if (rv == 0 && (rv = visible(ctx, caller, entry)) == TSR_ENOENT) {
        (void)err_set(&err, rv, "No upload found with ID %s", id);
    }
    if (rv != 0) {
        json_decref(entry);
        change_answer(ctx, rv, NULL, &err, cb, arg);
        return;
    }
    struct call *c = call_new(ctx, entry, cb, arg);
    c->digests = digests;
    show(c);
}

struct listing {
    struct meta_view *view;
    const struct caller *caller;
    json_t *list;
    int rv;
};

/* Adds an upload, unless it is complete or hidden from the caller. */
static bool list_one(void *arg, const struct meta_text *record)
{
    struct listing *l = arg;
    json_t *entry = json_parse(record->text, record->size);
    if (strcmp(json_str_or(entry, "state", ""), pieces_state_name(PIECES_COMPLETE)) != 0) {
        l->rv = entry != NULL ? pieces_visible(l->view, l->caller, entry) : TSR_ENOMEM;
        if (l->rv == 0) {
            (void)json_array_append_new(l->list, pieces_render(entry));
        }
        l->rv = l->rv == TSR_ENOENT ? 0 : l->rv;
    }
    json_decref(entry);
    return l->rv == 0;
}

int image_pieces_list(struct meta_view *view, const struct caller *caller, json_t **out)
{
    struct listing l = {.view = view, .caller = caller, .list = json_array()};
    int rv = meta_upload_scan(view, caller->project_id, list_one, &l);
    rv = rv == 0 ? l.rv : rv;
    if (rv != 0) {
        json_decref(l.list);
        return rv;
    }
    *out = json_pack("{s:o}", "uploads", l.list);
    return *out != NULL ? 0 : TSR_ENOMEM;
}

int image_pieces_free(struct meta_view *view, const char *image_id, struct err *err)
{
    json_t *entry = NULL;
    int rv = meta_dir_find(view, "upload", "", image_id, &entry);
    if (rv == 0) {
        rv = strcmp(json_str_or(entry, "state", ""), pieces_state_name(PIECES_COMPLETE)) == 0
                 ? 0
                 : err_set(err, TSR_ECONFLICT,
                           "The image's data is being uploaded in pieces (upload %s). Go on with "
                           "that upload, or give it up first.",
                           json_str_or(entry, "id", ""));
    }
    json_decref(entry);
    return rv == TSR_ENOENT ? 0 : rv;
}

/* --- starting ------------------------------------------------------------------------------- */

/* The number of a project's uploads is limited, because every host watches over all of them. */
static int check_count(struct image_ctx *ctx, const char *project, struct err *err)
{
    struct meta_view *view = NULL;
    struct meta_usage open = {0};
    int rv = meta_view_open(ctx->meta, &view);
    rv = rv == 0 ? meta_usage_add_reserved(view, project, &open) : rv;
    meta_view_close(view);
    if (rv == 0 && open.uploading >= PIECES_PROJECT_MAX) {
        return err_set(err, TSR_ETOOBIG,
                       "The project has %d unfinished uploads in pieces, and cannot begin more. "
                       "Finish or cancel some of them.",
                       (int)open.uploading);
    }
    return rv;
}

static int start_checks(struct image_ctx *ctx, const struct caller *caller, const char *image_id,
                        int64_t size, char owner[IDENTITY_ID_MAX + 1], struct err *err)
{
    struct image_upload_options o = {.content_length = size, .size_header = -1};
    struct upload_hosts hosts;
    json_t *image = NULL;
    int rv = change_find(ctx, caller, image_id, ACT_UPLOAD, &image, err);
    rv = rv == 0 ? upload_check(ctx, image, &o, err) : rv;
    (void)str_copy(owner, IDENTITY_ID_MAX + 1, json_str_or(image, "owner", ""));
    json_decref(image);
    if (rv == 0 && size <= 0) {
        rv = err_set(err, TSR_EINVAL, "'size' must be the number of bytes to come, at least 1.");
    }
    rv = rv == 0 && owner[0] != '\0' ? check_count(ctx, owner, err) : rv;
    rv = rv == 0 ? upload_hosts_choose(ctx, image_id, size, &hosts, err) : rv;
    return rv == 0 ? upload_hosts_suffice(ctx, &hosts, err) : rv;
}

static json_t *entry_new(struct image_ctx *ctx, const char *image_id, const char *owner,
                         int64_t size)
{
    uint8_t random[16];
    char id[UUID_TEXT + 1];
    uint32_t bytes = ctx->pieces->piece_bytes;
    loop_random(ctx->loop, random, sizeof(random));
    uuid_format(random, id);
    /* the chunks of pieces become the chunks of the image */
    bytes -= bytes % ctx->replica->chunk_bytes;
    return json_pack("{s:s, s:s, s:s, s:I, s:I, s:s, s:n, s:n, s:i, s:I, s:I, s:i}", "id", id,
                     "name", image_id, "project_id", owner, "size", (json_int_t)size, "piece_bytes",
                     (json_int_t)bytes, "state", pieces_state_name(PIECES_COMING), "error",
                     "error_status", "host", 0, "created_at", (json_int_t)loop_wall_us(ctx->loop),
                     "expires_at", (json_int_t)pieces_expiry(ctx, 1), "version", 1);
}

static void started(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct call *c = req->arg;
    struct err why = *err;
    if (status == TSR_EEXIST) {
        status = err_set(&why, TSR_ECONFLICT, "Another upload in pieces has the image.");
    }
    call_answer(c, status,
                status == 0 ? json_incref(json_obj(image_result_answer(result), "body")) : NULL,
                &why);
}

/* The answer is made before the command is sent, because the command stores it for a repeated
 * request with the same key. */
static void start_asked(void *arg, int status, struct piece_set *set)
{
    struct call *c = arg;
    json_t *body = status == 0 ? shown(c, set) : NULL;
    piece_set_free(set);
    json_t *command = body == NULL
                          ? NULL
                          : json_pack("{s:s, s:s, s:s, s:s, s:O, s:{s:i, s:o}}", "op", "dir.put",
                                      "kind", "upload", "id", c->upload.id, "if", "absent", "value",
                                      c->entry, "answer", "status", 201, "body", body);
    command = quota_guard(c->ctx, c->upload.image, c->upload.size, command);
    if (command == NULL) {
        call_answer(c, status != 0 ? status : TSR_ENOMEM, NULL, NULL);
        return;
    }
    (void)change_key(&c->caller, 0, command, c->submit.id);
    c->submit.loop = c->ctx->loop;
    c->submit.command = command;
    c->submit.cb = started;
    c->submit.arg = c;
    meta_submit(c->ctx->meta, &c->submit);
}

void image_pieces_start(struct image_ctx *ctx, const struct caller *caller, const char *image_id,
                        int64_t size, bool keep_image, const char *fingerprint, image_cb cb,
                        void *arg)
{
    struct err err = {0};
    char owner[IDENTITY_ID_MAX + 1], known_by[PIECES_DIGEST_TEXT];
    int rv = take_digest("fingerprint", fingerprint, known_by, &err);
    rv = rv == 0 ? start_checks(ctx, caller, image_id, size, owner, &err) : rv;
    json_t *entry = rv == 0 ? entry_new(ctx, image_id, owner, size) : NULL;
    if (entry == NULL) {
        change_answer(ctx, rv != 0 ? rv : TSR_ENOMEM, NULL, &err, cb, arg);
        return;
    }
    if (!keep_image) {
        (void)json_object_set_new(entry, "keep_image", json_false());
    }
    if (fingerprint != NULL) {
        (void)json_set_str(entry, "fingerprint", known_by);
    }
    asker_sign(caller, entry);
    struct call *c = call_new(ctx, entry, cb, arg);
    c->caller = *caller;
    rv = pieces_read(entry, &c->upload);
    if (rv != 0) {
        change_answer(ctx, rv, NULL, &err, cb, arg);
        call_free(c);
        return;
    }
    piece_ask(ctx, &c->upload, start_asked, c);
}

/* --- sealing -------------------------------------------------------------------------------- */

static void seal(struct call *c);

static void sealed(struct meta_submit *req, int status, json_t *result, const struct err *err)
{
    struct call *c = req->arg;
    (void)result;
    if (status == TSR_EVERSION && ++c->tries < IMAGE_ATTEMPTS) {
        /* a piece has arrived, or the upload was sealed */
        struct meta_view *view = NULL;
        json_t *fresh = NULL;
        status = meta_view_open(c->ctx->meta, &view);
        if (status == 0) {
            status = meta_dir_get(view, "upload", c->upload.id, &fresh);
            meta_view_close(view);
        }
        if (status == 0) {
            json_decref(c->entry);
            c->entry = fresh;
            seal(c);
            return;
        }
    }
    if (status != 0) {
        call_answer(c, status, NULL, err);
        return;
    }
    json_decref(c->entry);
    c->entry = json_incref(json_obj(c->command, "value"));
    show(c);
}

/* TSR_ECONFLICT if the seal has a digest, and it is not @actual. NULL: that is unknown. */
static int compare_digest(const struct call *c, const char *actual, struct err *err)
{
    if (c->digest[0] == '\0' || actual == NULL || strcmp(c->digest, actual) == 0) {
        return 0;
    }
    return err_set(err, TSR_ECONFLICT,
                   "The pieces do not have this digest: at least one has other data. "
                   "GET /v1/uploads/%s/pieces lists the SHA-256 of each.",
                   c->upload.id);
}

static int compare_pieces(const struct call *c, const struct piece_set *set, struct err *err)
{
    char missing[160], actual[PIECES_DIGEST_TEXT];
    if (piece_set_missing(set, missing, sizeof(missing)) > 0) {
        return err_set(err, TSR_ECONFLICT, "Pieces are missing: %s.", missing);
    }
    piece_set_digest(set->found, set->count, actual);
    return compare_digest(c, actual, err);
}

/* NULL: out of memory. */
static json_t *seal_command(const struct call *c, const struct piece_set *set)
{
    json_t *command = pieces_change(c->ctx, c->entry, PIECES_CHECKING,
                                    pieces_checker(c->ctx, &c->upload, set), NULL);
    json_t *value = json_object_get(command, "value");
    (void)json_object_del(value, "seal_digest"); /* an older version may have left it */
    if (value != NULL && c->digest[0] != '\0' &&
        json_set_str(value, "seal_digest", c->digest) != 0) {
        json_decref(command);
        return NULL;
    }
    return command;
}

static void seal_asked(void *arg, int status, struct piece_set *set)
{
    struct call *c = arg;
    struct err err = {0};
    status = status == 0 ? compare_pieces(c, set, &err) : status;
    if (status == 0 && c->upload.state == PIECES_CHECKING) {
        show_asked(c, 0, set);
        return;
    }
    json_decref(c->command);
    c->command = status == 0 ? seal_command(c, set) : NULL;
    piece_set_free(set);
    if (c->command == NULL) {
        call_answer(c, status != 0 ? status : TSR_ENOMEM, NULL, &err);
        return;
    }
    c->submit = (struct meta_submit){
        .loop = c->ctx->loop, .command = json_incref(c->command), .cb = sealed, .arg = c};
    meta_submit(c->ctx->meta, &c->submit);
}

/* A seal that comes second changes nothing, but its digest is compared all the same. */
static void seal(struct call *c)
{
    struct err err = {0};
    int rv = pieces_read_or_say(c->entry, &c->upload, &err);
    bool checking = c->upload.state == PIECES_CHECKING;
    bool complete = c->upload.state == PIECES_COMPLETE;
    const char *known = checking   ? json_str(c->entry, "seal_digest")
                        : complete ? json_str(c->entry, "digest")
                                   : NULL;
    rv = rv == 0 && c->upload.expired ? TSR_ENOENT : rv;
    rv = rv == 0 ? compare_digest(c, known, &err) : rv;
    if (rv != 0) {
        change_answer(c->ctx, rv, NULL, &err, c->cb, c->arg);
        call_free(c);
    } else if (complete || (checking && (known != NULL || c->digest[0] == '\0'))) {
        show(c);
    } else {
        piece_ask(c->ctx, &c->upload, seal_asked, c);
    }
}

void image_pieces_seal(struct image_ctx *ctx, const struct caller *caller, const char *id,
                       const char *digest, image_cb cb, void *arg)
{
    struct err err = {0};
    struct call *c = call_new(ctx, NULL, cb, arg);
    int rv = pieces_find(ctx, caller, id, &c->entry, &err);
    rv = rv == 0 ? take_digest("digest", digest, c->digest, &err) : rv;
    if (rv != 0) {
        change_answer(ctx, rv, NULL, &err, cb, arg);
        call_free(c);
        return;
    }
    c->hidden = visible(ctx, caller, c->entry) != 0;
    seal(c);
}

/* --- giving up ------------------------------------------------------------------------------ */

void image_pieces_end(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      image_cb cb, void *arg)
{
    struct err err = {0};
    json_t *entry = NULL;
    int rv = pieces_find_entry(ctx, caller, id, &entry, &err);
    json_decref(entry);
    if (rv != 0) {
        change_answer(ctx, rv, NULL, &err, cb, arg);
        return;
    }
    change_submit_keyed(
        ctx, caller, json_pack("{s:s, s:s, s:s}", "op", "dir.delete", "kind", "upload", "id", id),
        RESULT_NONE, cb, arg);
}
