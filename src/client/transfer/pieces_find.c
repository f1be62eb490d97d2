/* Finds the unfinished upload of a file. The client keeps no notes. The service lists the project's
 * uploads, each with the fingerprint of the file for which it was begun. Nothing shows whether
 * another job still works on an upload, so one that was begun for other data is never continued,
 * even if the pieces that have arrived so far are the same. */
#include <stdio.h>
#include <string.h>

#include "client/transfer/pieces.h"
#include "tessera/base/str.h"
#include "tessera/client/observer.h"
#include "tessera/client/pieces_protocol.h"

static bool has_tag(const json_t *image, const json_t *tag)
{
    const json_t *tags = json_arr(image, "tags");
    for (size_t i = 0; i < json_array_size(tags); i++) {
        if (json_equal(json_array_get(tags, i), tag)) {
            return true;
        }
    }
    return false;
}

/* An upload that was begun with --public is not continued by a command without it. */
bool pieces_image_has_fields(const json_t *have, const json_t *want)
{
    const char *key, *visibility = json_str_or(have, "visibility", "");
    json_t *value;
    size_t i;
    bool same = json_str(want, "visibility") != NULL ||
                (strcmp(visibility, "public") != 0 && strcmp(visibility, "community") != 0);
    json_object_foreach((json_t *)(uintptr_t)want, key, value)
    {
        same = same && (json_is_array(value) || json_equal(json_object_get(have, key), value));
    }
    json_array_foreach(json_arr(want, "tags"), i, value)
    {
        same = same && has_tag(have, value);
    }
    return same;
}

/* Whether the image is as this command would make it. */
static bool image_fits(struct pieces *p, const char *id, const json_t *image)
{
    char path[128];
    json_t *have = NULL;
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    bool fits = connection_try(p->conn, "GET", path, NULL, &have) == 200 &&
                pieces_image_has_fields(have, image);
    json_decref(have);
    return fits;
}

/* Compares every piece that has arrived. Older versions give an upload no fingerprint, and then
 * only its pieces say whose it is. */
static bool upload_fits(struct pieces *p, const json_t *upload)
{
    const char *fingerprint = json_str(upload, "fingerprint");
    int64_t chunk_bytes = json_int(upload, "digest_chunk_bytes", 0);
    char path[PIECES_PATH];
    json_t *answer = NULL;
    if (fingerprint != NULL && (pieces_hash(p, PIECES_USUAL, chunk_bytes) != 0 ||
                                strcmp(fingerprint, p->sums.digest) != 0)) {
        return false;
    }
    (void)pieces_protocol_path(json_str_or(upload, "id", ""), "/pieces", path);
    int status = connection_try(p->conn, "GET", path, NULL, &answer);
    const json_t *pieces = json_arr(answer, "pieces");
    int64_t bytes = json_int(upload, "piece_bytes", 0);
    bool fits = json_array_size(pieces) == 0 /* they are compared again before the seal */
                    ? fingerprint != NULL && status != 404
                    : bytes > 0 && pieces_hash(p, bytes, chunk_bytes) == 0 &&
                          piece_sums_match(&p->sums, pieces);
    json_decref(answer);
    return fits;
}

/* The user may wonder about two images of one name. */
static void tell_other(const char *image)
{
    observer_tell(NOTICE_REMARK,
                  "image %s has the same name, and an unfinished upload of other data. If nobody "
                  "continues that, the hosts delete both within a day",
                  image);
}

static bool find_among(struct pieces *p, const json_t *uploads, const json_t *image)
{
    char other[64] = "";
    json_t *upload;
    size_t i;
    json_array_foreach(uploads, i, upload)
    {
        const char *id = json_str_or(upload, "id", ""), *into = json_str_or(upload, "image", "");
        if (json_bool(upload, "stage", false) || !image_fits(p, into, image)) {
            continue;
        }
        if (json_int(upload, "size", -1) == p->size && upload_fits(p, upload)) {
            p->resumed = true;
            p->anonymous = json_str(upload, "fingerprint") == NULL;
            (void)str_copy(p->id, sizeof(p->id), id);
            (void)str_copy(p->image, sizeof(p->image), into);
            return true;
        }
        (void)str_copy(other, sizeof(other), into);
    }
    if (other[0] != '\0' && !p->hash_failed) {
        tell_other(other);
    }
    return false;
}

enum pieces_found pieces_find(struct pieces *p, const json_t *image)
{
    json_t *answer = NULL;
    int status = connection_try_with(p->conn, RETRY_ELECTION, "GET", "/v1/uploads", NULL, &answer);
    const json_t *uploads = json_arr(answer, "uploads");
    enum pieces_found found = PIECES_NOT_TAKEN;
    if (status == 200 && uploads != NULL) {
        p->offered_chunk_bytes = json_int(answer, "digest_chunk_bytes", 0);
        found = find_among(p, uploads, image) ? PIECES_FOUND : PIECES_NONE;
    } else if (status < 0) { /* one large request would fare no better */
        observer_problem("%s", connection_trouble(p->conn, status, answer));
        found = PIECES_NO_ANSWER;
    }
    json_decref(answer);
    return found;
}

int pieces_join(struct pieces *p, const char *id)
{
    json_auto_t *upload = NULL;
    (void)str_copy(p->id, sizeof(p->id), id);
    int status = pieces_ask(p, "GET", "", NULL, &upload);
    if (status != 200) {
        return pieces_refused(p, status, upload);
    }
    p->resumed = json_int(upload, "size", -1) == p->size && upload_fits(p, upload);
    p->foreign = !p->resumed && !p->hash_failed;
    return p->resumed ? 0 : TSR_ECONFLICT;
}
