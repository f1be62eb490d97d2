/* The evidence for a successful upload: the file is still what was hashed, the hosts have exactly
 * its pieces, and so has the image. */
#include <stdio.h>
#include <string.h>

#include "client/transfer/pieces.h"
#include "tessera/client/observer.h"

/* --- the file ------------------------------------------------------------------------------- */

bool pieces_file_changed(const struct pieces *p)
{
    return file_view_change(&p->file) >= FILE_MODIFIED;
}

int pieces_changed(struct pieces *p)
{
    p->changed = true;
    observer_problem("%s changed while it was sent: start again", p->path);
    return TSR_ECONFLICT;
}

int pieces_unreadable(struct pieces *p, int code)
{
    if (code == TSR_EEOF) {
        return pieces_changed(p);
    }
    if (code != TSR_ECANCELED) {
        observer_problem("%s cannot be read: %s", p->path, err_text(code));
    }
    return TSR_EIO;
}

static int read_sums(struct pieces *p, int64_t piece_bytes, int64_t chunk_bytes,
                     struct piece_sums *out)
{
    struct meter meter;
    meter_start(&meter, "read", 0);
    int rv = piece_sums_read(&p->file, p->size, piece_bytes, chunk_bytes, &meter, out);
    meter_end(&meter);
    return rv == 0 ? 0 : pieces_unreadable(p, rv);
}

int pieces_read_for_checksum(const struct file_view *file, int64_t size, piece_sums_take_fn take,
                             void *arg, struct piece_sums *sums)
{
    struct meter meter;
    sums = size > PIECES_FROM ? sums : NULL;
    if (sums != NULL) {
        sums->piece_bytes = PIECES_USUAL;
    }
    meter_start(&meter, "checked", 0);
    int rv = piece_sums_read_along(sums, file, size, &meter, take, arg);
    meter_end(&meter);
    if (sums != NULL) {
        sums->data_bytes = 0; /* all zeros are left out, as without a checksum */
    }
    return rv;
}

int pieces_hash(struct pieces *p, int64_t piece_bytes, int64_t chunk_bytes)
{
    if (!p->hash_failed &&
        (p->sums.piece_bytes != piece_bytes || p->sums.chunk_bytes != chunk_bytes)) {
        struct piece_sums sums = {0};
        /* New sums stand for verified bytes only if the file still has the old ones. */
        p->read_twice = p->read_twice && !p->verified;
        p->hash_failed = read_sums(p, piece_bytes, chunk_bytes, &sums) != 0 ||
                         (p->verified && pieces_compare_file(p) != 0);
        piece_sums_free(&p->sums);
        p->sums = sums;
    }
    return p->hash_failed ? TSR_EIO : 0;
}

/* Programs can put the time of modification back, but not that of the last change. That one also
 * moves when the file is only renamed, so the data decides. Writing to a disk moves neither. */
int pieces_compare_file(struct pieces *p)
{
    struct piece_sums again = {0};
    enum file_change change = file_view_change(&p->file);
    if (change == FILE_RESIZED) {
        return pieces_changed(p);
    }
    if (S_ISREG(p->file.ranges[0].was.st_mode) ? change == FILE_SAME : p->read_twice) {
        return 0;
    }
    file_view_accept_touch(&p->file);
    int rv = read_sums(p, p->sums.piece_bytes, p->sums.chunk_bytes, &again);
    if (rv == 0 && strcmp(again.digest, p->sums.digest) != 0) {
        rv = pieces_changed(p);
    }
    piece_sums_free(&again);
    p->read_twice = true;
    return rv;
}

/* --- the hosts ------------------------------------------------------------------------------ */

static int has_other_data(struct pieces *p, const char *what)
{
    p->foreign = true;
    observer_problem("%s %s has different data from %s: another client wrote to it", what, p->image,
                     p->path);
    return TSR_ECONFLICT;
}

int pieces_compare_sent(struct pieces *p)
{
    json_t *answer = NULL;
    bool differs = pieces_ask(p, "GET", "/pieces", NULL, &answer) == 200 &&
                   !piece_sums_match(&p->sums, json_arr(answer, "pieces"));
    json_decref(answer);
    return differs ? has_other_data(p, "the upload of image") : 0;
}

const char *image_sha512(const json_t *image)
{
    return strcmp(json_str_or(image, "os_hash_algo", ""), "sha512") == 0
               ? json_str(image, "os_hash_value")
               : NULL;
}

static int compare_sha512(struct pieces *p, const char *of_image)
{
    char own[DIGEST_TEXT];
    struct meter meter;
    meter_start(&meter, "compared", 0);
    int rv = range_digest(&p->file, 0, p->size, DIGEST_SHA512, &meter, own);
    meter_end(&meter);
    if (rv != 0) {
        return pieces_unreadable(p, rv);
    }
    if ((rv = pieces_compare_file(p)) != 0) {
        return rv;
    }
    return strcmp(own, of_image) == 0 ? 0 : has_other_data(p, "image");
}

int pieces_compare_digest(struct pieces *p, const char *digest)
{
    return strcmp(digest, p->sums.digest) == 0 ? pieces_compare_file(p)
                                               : has_other_data(p, "image");
}

int pieces_compare_image(struct pieces *p, const json_t *image)
{
    if (image_sha512(image) != NULL) {
        return compare_sha512(p, image_sha512(image));
    }
    if (!p->resumed && p->confirmed >= p->size) { /* by the SHA-256 of each piece */
        return pieces_compare_file(p);
    }
    observer_problem("image %s has no SHA-512, so it cannot be compared with %s", p->image,
                     p->path);
    return TSR_ENOTSUP;
}
