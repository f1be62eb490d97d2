/* Image data over HTTP, from the upload to the download, and what a host says of the data that it
 * has. */
#include "store.h"

#include <unistd.h>

#include "tessera/base/digest.h"
#include "tessera/meta/directory.h"

enum { SIZE = 5 * PIECE + 77 };

static struct member owner, other;
static uint8_t data[SIZE];

static int open_data(void **state)
{
    int rv = store_open(state);
    store_now("{'op':'cluster.init','cluster_id':'c','name':'n','chunk_bytes':4096}");
    make_member("owner", &owner);
    make_member("other", &other);
    uint32_t seed = 3;
    for (size_t i = 0; i < SIZE; i++) {
        seed = seed * 1664525u + 1013904223u;
        data[i] = (uint8_t)(seed >> 24);
    }
    return rv;
}

static const char *hex_of(enum digest_kind kind, size_t bytes, const void *from, size_t size)
{
    static char hex[2 * DIGEST_MAX + 1];
    uint8_t sum[DIGEST_MAX];
    digest_of(kind, from, size, sum);
    hex_encode(sum, bytes, hex);
    return hex;
}

/* Sends these bytes; the path has the id of the image or of the upload for %s. */
static int send_data(const char *method, const char *path, const char *id, const char *header,
                     const void *bytes, size_t size)
{
    char full[200];
    snprintf(full, sizeof(full), path, id);
    return send_it(method, full,
                   (struct sent){.token = owner.token,
                                 .headers = {header},
                                 .type = "application/octet-stream",
                                 .body = bytes,
                                 .size = size});
}

/* Asks again until the image has this status. */
static void becomes(const char *id, const char *status)
{
    for (int i = 0; i < DEADLINE / 10; i++) {
        const char *now =
            json_str_or(get(owner.token, 200, "/v2/images/%s", id)->body, "status", "");
        if (strcmp(now, status) == 0) {
            return;
        }
        (void)usleep(10000);
    }
    fail_msg("the image does not become %s", status);
}

static void is_downloaded(const char *id, const char *range, size_t from, size_t size)
{
    char path[100];
    snprintf(path, sizeof(path), "/v2/images/%s/file", id);
    int status = send_it("GET", path, (struct sent){.token = owner.token, .headers = {range}});
    check_int(status, range != NULL ? 206 : 200);
    check_int(last.body.size, size);
    check(memcmp(last.body.data, data + from, size) == 0);
}

static void what_is_uploaded_is_downloaded(void **state)
{
    (void)state;
    char id[40];
    new_image(owner.token, id);
    check_int(send_data("PUT", "/v2/images/%s/file", id, NULL, data, SIZE), 204);
    struct answer *a = get(owner.token, 200, "/v2/images/%s", id);
    check_str(json_str(a->body, "status"), "active");
    check_int(json_int(a->body, "size", -1), SIZE);
    check_str(json_str(a->body, "os_hash_value"), hex_of(DIGEST_SHA512, 64, data, SIZE));
    is_downloaded(id, NULL, 0, SIZE);
    check_str(reply_header("Content-MD5"), hex_of(DIGEST_MD5, 16, data, SIZE));
    is_downloaded(id, "Range: bytes=0-0", 0, 1);
    is_downloaded(id, "Range: bytes=4095-4097", 4095, 3);
    is_downloaded(id, "Range: bytes=-5", SIZE - 5, 5);
    check_int(send_data("PUT", "/v2/images/%s/file", id, NULL, data, SIZE), 409);
    get(other.token, 404, "/v2/images/%s/file", id);
    is_downloaded(id, NULL, 0, SIZE);
}

static void data_that_is_too_large_leaves_the_image_queued(void **state)
{
    (void)state;
    char id[40];
    size_t size = (1 << 20) + 1;
    char *zeros = calloc(1, size);
    new_image(owner.token, id);
    check_int(send_data("PUT", "/v2/images/%s/file", id, NULL, zeros, size), 413);
    becomes(id, "queued");
    check_int(send_data("PUT", "/v2/images/%s/file", id, NULL, zeros, size - 1), 204);
    free(zeros);
}

static void staged_data_is_imported(void **state)
{
    (void)state;
    char id[40], path[100];
    new_image(owner.token, id);
    snprintf(path, sizeof(path), "/v2/images/%s/import", id);
    static const char body[] = "{'method':{'name':'glance-direct'}}";
    check_int(call("POST", path, owner.token, body)->status, 409);
    check_int(send_data("PUT", "/v2/images/%s/stage", id, NULL, data, SIZE), 204);
    becomes(id, "uploading");
    check_int(call("POST", path, owner.token, "{'method':{'name':'web-download'}}")->status, 400);
    check_int(call("POST", path, other.token, body)->status, 404);
    check_int(call("POST", path, owner.token, body)->status, 202);
    becomes(id, "active");
    is_downloaded(id, NULL, 0, SIZE);
    const json_t *tasks = json_arr(get(owner.token, 200, "/v2/images/%s/tasks", id)->body, "tasks"),
                 *task = json_array_get(tasks, 0);
    check_int(json_array_size(tasks), 1);
    check_str(json_str(task, "status"), "success");
    check_str(json_str(task, "type"), "api_image_import");
    check_str(json_str(task, "owner"), owner.project);
    check(json_is_false(json_object_get(task, "deleted")));
    get(other.token, 404, "/v2/images/%s/tasks", id);
}

static void tasks_need_imports_from_the_web(void **state)
{
    (void)state;
    struct answer *a = call("POST", "/v2/tasks", admin(),
                            "{'type':'import','input':{'import_from':'http://192.0.2.10/a',"
                            "'import_from_format':'raw','image_properties':{}}}");
    check_int(a->status, 400);
    check_str(message(a),
              "Imports from a URL are not enabled. The setting import_methods decides this.");
}

/* --- pieces -------------------------------------------------------------------------------------
 */

static int put_piece(const char *upload, unsigned number, const char *more)
{
    char path[100], header[60];
    size_t from = (size_t)number * PIECE, size = SIZE - from < PIECE ? SIZE - from : PIECE;
    snprintf(path, sizeof(path), "/v1/uploads/%s/pieces", upload);
    snprintf(header, sizeof(header), "X-Tessera-Piece: %u", number);
    return send_it("PUT", path,
                   (struct sent){.token = owner.token,
                                 .headers = {header, more},
                                 .type = "application/octet-stream",
                                 .body = data + from,
                                 .size = size});
}

static void begin_upload(const char *image, char id[40])
{
    char text[120];
    snprintf(text, sizeof(text), "{'image':'%s','size':%d}", image, SIZE);
    struct answer *a = call("POST", "/v1/uploads", owner.token, text);
    check_int(a->status, 201);
    check_int(json_int(a->body, "piece_bytes", 0), PIECE);
    check_int(json_int(a->body, "piece_count", 0), 6);
    snprintf(id, 40, "%s", json_str_or(a->body, "id", ""));
}

static void pieces_become_the_image(void **state)
{
    (void)state;
    char image[40], id[40], path[100];
    new_image(owner.token, image);
    begin_upload(image, id);
    snprintf(path, sizeof(path), "/v1/uploads/%s/seal", id);
    for (unsigned n = 5; n > 0; n--) {
        check_int(put_piece(id, n, NULL), 200);
    }
    json_t *said = json_parse(last.body.data, last.body.size);
    check_str(json_str(said, "sha256"), hex_of(DIGEST_SHA256, 32, data + PIECE, PIECE));
    json_decref(said);
    struct answer *a = call("POST", path, owner.token, NULL);
    check_int(a->status, 409);
    check_str(message(a), "Pieces are missing: 0.");
    a = get(owner.token, 200, "/v1/uploads/%s", id);
    check_str(json_str(a->body, "state"), "uploading");
    check_int(json_array_size(json_arr(a->body, "missing")), 1);
    check_int(json_array_size(json_arr(get(owner.token, 200, "/v1/uploads")->body, "uploads")), 1);
    check_int(json_array_size(json_arr(get(other.token, 200, "/v1/uploads")->body, "uploads")), 0);
    a = get(owner.token, 200, "/v1/uploads/%s/pieces", id);
    check_int(json_array_size(json_arr(a->body, "pieces")), 5);
    check_int(put_piece(id, 0, NULL), 200);
    check_int(call("POST", path, owner.token, NULL)->status, 202);
    becomes(image, "active");
    is_downloaded(image, NULL, 0, SIZE);
}

static void what_is_no_piece_is_refused(void **state)
{
    (void)state;
    static const struct {
        const char *number, *more;
        int status;
        const char *message;
    } rows[] = {
        {NULL, NULL, 400, "X-Tessera-Piece must be the number of the piece, counting from 0."},
        {"X-Tessera-Piece: -1", NULL, 400, "X-Tessera-Piece must be the number of the piece"},
        {"X-Tessera-Piece: 4294967296", NULL, 400, "X-Tessera-Piece must be the number"},
        {"X-Tessera-Piece: 0", "Content-Encoding: gzip", 415,
         "Image data must not have a Content-Encoding."},
        {"X-Tessera-Piece: 6", NULL, 400, ""},
        {"X-Tessera-Piece: 1", "X-Tessera-SHA256: 00", 400, ""},
    };
    char image[40], id[40], path[100];
    new_image(owner.token, image);
    begin_upload(image, id);
    snprintf(path, sizeof(path), "/v1/uploads/%s/pieces", id);
    for (size_t i = 0; i < array_len(rows); i++) {
        struct sent sent = {.token = owner.token,
                            .headers = {rows[i].number, rows[i].more},
                            .type = "application/octet-stream",
                            .body = data,
                            .size = PIECE};
        check_int(send_it("PUT", path, sent), rows[i].status);
        check(reply_says(rows[i].message));
    }
    check_int(put_piece(id, 0, "Content-Encoding: identity"), 200);
    static const char *const bodies[] = {"{}", "{'image':'x'}", "{'image':1,'size':1}",
                                         "{'image':'x','size':'1'}",
                                         "{'image':'x','size':1,'a':1}"};
    for (size_t i = 0; i < array_len(bodies); i++) {
        struct answer *a = call("POST", "/v1/uploads", owner.token, bodies[i]);
        check_int(a->status, 400);
        check_str(message(a), "The body must be {\"image\": ID, \"size\": BYTES}.");
    }
    struct answer *a =
        call("POST", "/v1/uploads?keep_image=no", owner.token, "{'image':'x','size':1}");
    check_str(message(a), "keep_image must be true or false.");
    snprintf(path, sizeof(path), "/v1/uploads/%s", id);
    check_int(call("DELETE", path, other.token, NULL)->status, 404);
    check_int(call("DELETE", path, owner.token, NULL)->status, 204);
    get(owner.token, 404, "/v1/uploads/%s", id);
    check_int(put_piece(id, 0, NULL), 404);
}

/* As when nothing came for a day. Returns when the upload is gone. */
static void expire(const char *id)
{
    struct meta_view *view;
    json_t *entry = NULL;
    check_ok(meta_view_open(s.meta, &view));
    check_ok(meta_dir_get(view, DIR_UPLOAD, id, &entry));
    meta_view_close(view);
    check_ok(json_set_int(entry, "expires_at", 1));
    /* The supervisor reads a record again only if its version is new. */
    check_ok(json_set_int(entry, "version", json_int(entry, "version", 0) + 1));
    store_command(NULL, json_pack("{s:s,s:s,s:s,s:s,s:o}", "op", "dir.put", "kind", "upload", "id",
                                  id, "if", "present", "value", entry));
    do {
        (void)usleep(10000);
        check_ok(meta_view_open(s.meta, &view));
        int rv = meta_dir_get(view, DIR_UPLOAD, id, &entry);
        meta_view_close(view);
        id = rv == TSR_ENOENT ? NULL : id;
        if (rv == 0) {
            json_decref(entry);
        }
    } while (id != NULL);
}

static void an_image_that_was_made_for_an_upload_goes_with_it(void **state)
{
    (void)state;
    for (int keep = 0; keep < 2; keep++) {
        char image[40], text[100], path[100];
        new_image(owner.token, image);
        snprintf(text, sizeof(text), "{'image':'%s','size':10}", image);
        struct answer *a =
            call("POST", keep ? "/v1/uploads?keep_image=true" : "/v1/uploads?keep_image=false",
                 owner.token, text);
        check_int(a->status, 201);
        snprintf(path, sizeof(path), "/v1/uploads/%s", json_str_or(a->body, "id", ""));
        check_int(call("DELETE", path, owner.token, NULL)->status, 204);
        get(owner.token, 200, "/v2/images/%s", image); /* only an abandoned one goes */
        a = call("POST", keep ? "/v1/uploads?keep_image=true" : "/v1/uploads?keep_image=false",
                 owner.token, text);
        snprintf(path, sizeof(path), "%s", json_str_or(a->body, "id", ""));
        expire(path);
        get(owner.token, keep ? 200 : 404, "/v2/images/%s", image);
    }
}

/* --- what this host has -------------------------------------------------------------------------
 */

static int clear_cache(const char *target)
{
    return send_it("DELETE", "/v2/cache", (struct sent){.token = admin(), .headers = {target}});
}

static size_t in_cache(const char *list)
{
    return json_array_size(json_arr(get(admin(), 200, "/v2/cache")->body, list));
}

static void images_are_kept_here_on_request(void **state)
{
    (void)state;
    char id[40], path[100], queued[40];
    new_image(owner.token, queued);
    new_image(owner.token, id);
    check_int(send_data("PUT", "/v2/images/%s/file", id, NULL, data, SIZE), 204);
    snprintf(path, sizeof(path), "/v2/cache/%s", queued);
    struct answer *a = call("PUT", path, admin(), NULL);
    check_int(a->status, 400);
    check_str(message(a), "Only images with status active can be targeted for queueing.");
    snprintf(path, sizeof(path), "/v2/cache/%s", id);
    check_int(call("PUT", path, owner.token, NULL)->status, 403);
    check_int(call("PUT", path, admin(), NULL)->status, 202);
    a = get(admin(), 200, "/v2/cache");
    check_str(json_string_value(json_array_get(json_arr(a->body, "queued_images"), 0)), id);
    check_int(json_array_size(json_arr(a->body, "cached_images")), 0);
    chunk_pin_note(store.chunks, id, CHUNK_PIN_HERE);
    for (int i = 0; i < DEADLINE / 10 && in_cache("cached_images") == 0; i++) {
        (void)usleep(10000);
    }
    const json_t *one =
        json_array_get(json_arr(get(admin(), 200, "/v2/cache")->body, "cached_images"), 0);
    check_str(json_str(one, "image_id"), id);
    check_int(json_int(one, "size", -1), SIZE);
    check_int(json_int(one, "hits", -1), 0);
    check(json_real_value(json_object_get(one, "last_modified")) > 1e9);
    check_int(in_cache("queued_images"), 0);

    check_int(clear_cache("x-image-cache-clear-target: all"), 400);
    check_int(clear_cache("x-image-cache-clear-target: queue"), 204);
    check_int(in_cache("cached_images"), 1);
    a = call("POST", "/v2/cache/prune", admin(), NULL);
    check_int(a->status, 200);
    check_int(json_int(a->body, "total_files_pruned", -1), 0);
    check_int(call("POST", "/v2/cache/clean", admin(), NULL)->status, 200);
    check_int(in_cache("cached_images"), 1);
    check_int(clear_cache("x-image-cache-clear-target: cache"), 204);
    check_int(in_cache("cached_images"), 0);
    check_int(call("PUT", path, admin(), NULL)->status, 202);
    check_int(call("DELETE", path, admin(), NULL)->status, 204);
    check_int(in_cache("queued_images"), 0);
    check_int(call("PUT", path, admin(), NULL)->status, 202);
    check_int(clear_cache(NULL), 204);
    check_int(in_cache("queued_images"), 0);
    get(admin(), 409, "/v2/cache/nodes/%s", id);
}

static void the_format_of_stored_data_is_set_after_a_look(void **state)
{
    (void)state;
    char id[40], path[100], want[300];
    new_image(owner.token, id);
    snprintf(path, sizeof(path), "/v1/images/%s/format", id);
    check_int(call("PUT", path, owner.token, "{'disk_format':'iso'}")->status, 409);
    check_int(send_data("PUT", "/v2/images/%s/file", id, NULL, data, SIZE), 204);
    static const char *const bodies[] = {"{}", "{'disk_format':'tar'}", "{'disk_format':1}",
                                         "{'disk_format':'raw','x':1}"};
    for (size_t i = 0; i < array_len(bodies); i++) {
        check_int(call("PUT", path, owner.token, bodies[i])->status, 400);
    }
    asked[0] = '\0';
    struct answer *a = call("PUT", path, owner.token, "{'disk_format':'qcow2'}");
    check_int(a->status, 415);
    check_str(message(a), "Image disk_format qcow2 does not match stream data raw");
    check_int(call("PUT", path, other.token, "{'disk_format':'raw'}")->status, 404);
    check_str(asked, "");
    check_int(call("PUT", path, owner.token, "{'disk_format':'raw'}")->status, 200);
    snprintf(want, sizeof(want),
             "image.format {\"disk_format\":\"raw\",\"id\":\"%s\",\"unset\":\"tessera_data_is\","
             "\"virtual_size\":%d}",
             id, SIZE);
    check_str(asked, want);
}

static void administrators_see_where_data_is_and_what_it_is(void **state)
{
    (void)state;
    char id[40], path[100], want[300];
    struct answer *a;
    new_image(owner.token, id);
    a = get(admin(), 409, "/v1/images/%s/inspect", id);
    check_str(message(a), "The image has no data yet.");
    check_int(send_data("PUT", "/v2/images/%s/file", id, NULL, data, SIZE), 204);
    a = get(admin(), 200, "/v1/images/%s/inspect", id);
    check_str(json_str(a->body, "image_id"), id);
    check(json_bool(a->body, "ok", false));
    check_int(json_int(a->body, "virtual_size", -1), SIZE);
    a = get(admin(), 200, "/v1/images/%s/replicas", id);
    const json_t *one = json_array_get(json_arr(a->body, "replicas"), 0);
    check_int(json_array_size(json_arr(a->body, "replicas")), 1);
    check_str(json_str(one, "host"), "holder");
    check_str(json_str(one, "state"), "present");
    check_int(json_int(a->body, "replicas_of_others", -1), 1);
    check(json_is_null(json_object_get(a->body, "replicas_wanted")));
    char manifest[80];
    snprintf(manifest, sizeof(manifest), "%s", json_str_or(a->body, "manifest", ""));
    snprintf(path, sizeof(path), "/v1/images/%s/verify", id);
    check_int(call("POST", path, admin(),
                   "{'host':'holder','from':7,'quick':true,'run':5,'job':{'id':'j'}}")
                  ->status,
              200);
    snprintf(want, sizeof(want),
             "replica.check {\"from\":7,\"host\":1,\"job\":{\"id\":\"j\",\"subject\":\"x\"},"
             "\"manifest\":\"%s\",\"quick\":true,\"walk\":5}",
             manifest);
    check_str(asked, want);
    get(admin(), 404, "/v1/images/none/inspect");
    get(admin(), 404, "/v1/images/none/replicas");
    get(owner.token, 403, "/v1/images/%s/replicas", id);
}

static void counters_are_for_those_who_run_the_hosts(void **state)
{
    (void)state;
    check_int(send_it("GET", "/metrics", (struct sent){.token = owner.token}), 403);
    check_int(send_it("GET", "/metrics", (struct sent){.token = admin()}), 200);
    check_str(reply_header("Content-Type"), "text/plain; version=0.0.4");
    check_ok(buf_append(&last.body, "", 1));
    check(strstr(last.body.data, "\ntessera_requests_total ") != NULL);
    check(strstr(last.body.data, "\ntessera_warnings{") != NULL);
}

/* A client that did not hear the answer sends the same data again. */
static void data_is_uploaded_once_under_a_key(void **state)
{
    (void)state;
    static const char key[] = "Idempotency-Key: once";
    char id[40], path[100];
    new_image(owner.token, id);
    for (int i = 0; i < 2; i++) {
        check_int(send_data("PUT", "/v2/images/%s/file", id, key, data, SIZE), 204);
    }
    data[SIZE - 1] ^= 1;
    check_int(send_data("PUT", "/v2/images/%s/file", id, key, data, SIZE), 422);
    data[SIZE - 1] ^= 1;
    is_downloaded(id, NULL, 0, SIZE);
    snprintf(path, sizeof(path), "/v2/images/%s/file", id);
    struct sent sent = {.token = other.token,
                        .headers = {key},
                        .type = "application/octet-stream",
                        .body = data,
                        .size = SIZE};
    check_int(send_it("PUT", path, sent), 404);
}

/* --- a backup -----------------------------------------------------------------------------------
 */

static void a_backup_comes_whole(void **state)
{
    (void)state;
    check_int(send_it("GET", "/v1/backup", (struct sent){.token = owner.token}), 403);
    check_int(send_it("GET", "/v1/backup?secrets=true", (struct sent){.token = admin()}), 403);
    check(reply_says("A backup with secrets is made on a host, over its local socket."));
    check_int(send_it("GET", "/v1/backup", (struct sent){.token = admin()}), 200);
    check_str(reply_header("Content-Type"), "application/octet-stream");
    check_int(last.body.size, strtoul(reply_header("Content-Length"), NULL, 10));
    check(last.body.size > 1000);
    struct meta_view *view;
    json_t *note = NULL;
    check_ok(meta_view_open(s.meta, &view));
    check_ok(meta_dir_get(view, DIR_BACKUP, "last", &note));
    meta_view_close(view);
    check(!json_bool(note, "secrets", true) && json_int(note, "at", 0) > 0);
    json_decref(note);
    check_int(send_it("POST", "/v1/restore", (struct sent){.token = admin()}), 404);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_uploaded_is_downloaded),
        cmocka_unit_test(data_that_is_too_large_leaves_the_image_queued),
        cmocka_unit_test(staged_data_is_imported),
        cmocka_unit_test(tasks_need_imports_from_the_web),
        cmocka_unit_test(pieces_become_the_image),
        cmocka_unit_test(what_is_no_piece_is_refused),
        cmocka_unit_test(an_image_that_was_made_for_an_upload_goes_with_it),
        cmocka_unit_test(images_are_kept_here_on_request),
        cmocka_unit_test(the_format_of_stored_data_is_set_after_a_look),
        cmocka_unit_test(administrators_see_where_data_is_and_what_it_is),
        cmocka_unit_test(counters_are_for_those_who_run_the_hosts),
        cmocka_unit_test(data_is_uploaded_once_under_a_key),
        cmocka_unit_test(a_backup_comes_whole),
    };
    return cmocka_run_group_tests(tests, open_data, store_close);
}
