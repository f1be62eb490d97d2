/* Finds the unfinished upload of a file. The client keeps no notes. The service lists the project's
 * uploads, each with the fingerprint of the file for which it was begun. Nothing shows whether
 * another job still works on an upload, so one that was begun for other data is never continued,
 * even if the pieces that have arrived so far are the same.
 *
 * The first half of a fingerprint stands for the data, and the second half for the options with
 * which the upload began. So it is recognized even if somebody has edited its image since. */
#include <stdio.h>
#include <string.h>

#include "client/transfer/pieces.h"
#include "tessera/base/digest.h"
#include "tessera/base/id.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/metadata.h"
#include "tessera/client/observer.h"
#include "tessera/client/pieces_protocol.h"

/* What a command has asked for when it made @image. The service fills in what it leaves out. */
static json_t *wishes_of(const json_t *image)
{
    json_t *wishes = metadata_of(image, NULL);
    json_auto_t *usual = tsr_need(json_pack("{s:s,s:b,s:i,s:i}", "visibility", "shared",
                                            "os_hidden", false, "min_disk", 0, "min_ram", 0));
    (void)json_object_update_missing(wishes, usual);
    (void)json_object_del(wishes, "owner"); /* the list has the uploads of only one */
    return wishes;
}

static void note_options(struct pieces *p, const json_t *image)
{
    uint8_t sum[DIGEST_MAX];
    json_auto_t *wishes = wishes_of(image);
    char_auto_t *text = tsr_need(json_dumps(wishes, JSON_COMPACT | JSON_SORT_KEYS));
    struct digest *d = tsr_need(digest_new(DIGEST_SHA256));
    digest_update(d, text, strlen(text));
    digest_final(d, sum);
    digest_free(d);
    hex_encode(sum, PIECES_FINGERPRINT_HALF / 2, p->options);
}

const char *pieces_fingerprint(const struct pieces *p, char out[PIECES_FINGERPRINT])
{
    const char *rest =
        p->options[0] != '\0' ? p->options : p->sums.digest + PIECES_FINGERPRINT_HALF;
    (void)snprintf(out, PIECES_FINGERPRINT, "%.32s%.32s", p->sums.digest, rest);
    return out;
}

static bool began_with_options(const struct pieces *p, const json_t *upload)
{
    const char *fingerprint = json_str_or(upload, "fingerprint", "");
    return strlen(fingerprint) == PIECES_FINGERPRINT - 1 &&
           strcmp(fingerprint + PIECES_FINGERPRINT_HALF, p->options) == 0;
}

enum likeness { UNRELATED, SAME_NAME, SAME_WISHES };

/* All fields must be equal, not only the wanted ones. Otherwise a command that is repeated without
 * a mistaken --tag would finish the image that has the tag. */
static enum likeness compare_image(struct pieces *p, const char *id, const json_t *wanted)
{
    char path[128];
    json_auto_t *have = NULL;
    if (p->image[0] != '\0') {
        return strcmp(p->image, id) == 0 ? SAME_WISHES : UNRELATED;
    }
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    if (connection_try(p->conn, "GET", path, NULL, &have) != 200 ||
        strcmp(json_str_or(have, "name", ""), json_str_or(wanted, "name", "")) != 0 ||
        strcmp(json_str_or(have, "owner", ""),
               json_str_or(wanted, "owner", json_str_or(have, "owner", ""))) != 0) {
        return UNRELATED;
    }
    json_auto_t *theirs = wishes_of(have), *ours = wishes_of(wanted);
    return json_equal(theirs, ours) ? SAME_WISHES : SAME_NAME;
}

/* Compares every piece that has arrived. Other clients may give an upload no fingerprint, and then
 * only its pieces say whose it is. */
static bool upload_fits(struct pieces *p, const json_t *upload)
{
    const char *fingerprint = json_str(upload, "fingerprint");
    int64_t chunk_bytes = json_int(upload, "digest_chunk_bytes", 0);
    char path[PIECES_PATH];
    json_t *answer = NULL;
    if (fingerprint != NULL &&
        (pieces_hash(p, PIECES_USUAL, chunk_bytes) != 0 ||
         strncmp(fingerprint, p->sums.digest, PIECES_FINGERPRINT_HALF) != 0)) {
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
    observer_tell(
        NOTICE_REMARK,
        "image %s has the same name, and an unfinished upload with other data or options. "
        "If nobody continues that, the hosts delete both within a day",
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
        enum likeness likeness =
            json_bool(upload, "stage", false) ? UNRELATED : compare_image(p, into, image);
        if (likeness == UNRELATED) {
            continue;
        }
        if ((likeness == SAME_WISHES || began_with_options(p, upload)) &&
            json_int(upload, "size", -1) == p->size && upload_fits(p, upload)) {
            p->resumed = true;
            p->anonymous = json_str(upload, "fingerprint") == NULL;
            (void)str_copy(p->id, sizeof(p->id), id);
            (void)str_copy(p->image, sizeof(p->image), into);
            return true;
        }
        (void)str_copy(other, sizeof(other), into);
    }
    if (other[0] != '\0' && !p->hash_failed && p->image[0] == '\0' && !p->exported) {
        tell_other(other);
    }
    return false;
}

int pieces_list_uploads(struct connection *conn, const char *owner, json_t **answer_out)
{
    char_auto_t *encoded = connection_encode(owner != NULL ? owner : "");
    json_auto_t *path =
        tsr_need(json_sprintf("/v1/uploads%s%s", owner != NULL ? "?owner=" : "", encoded));
    return connection_try_with(conn, RETRY_ELECTION, "GET", json_string_value(path), NULL,
                               answer_out);
}

int64_t pieces_offered_chunk_bytes(struct connection *conn)
{
    json_auto_t *offer = NULL;
    (void)connection_try(conn, "GET", "/v1/uploads", NULL, &offer);
    return json_int(offer, "digest_chunk_bytes", 0);
}

enum pieces_found pieces_find(struct pieces *p, const json_t *image)
{
    json_t *answer = NULL;
    int status = pieces_list_uploads(p->conn, json_str(image, "owner"), &answer);
    const json_t *uploads = json_arr(answer, "uploads");
    enum pieces_found found = PIECES_NOT_TAKEN;
    if (p->image[0] == '\0') {
        note_options(p, image);
    }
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
