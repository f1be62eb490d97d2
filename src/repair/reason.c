/* A restore or a rollback can make the log forget images whose data is still on the disks. So "no
 * image names this manifest" is no reason to delete it. Instead, each manifest has claims, which
 * name the uploads and images for which this host stored it. It may go only if the log records for
 * each claim how that upload or image ended.
 *
 * A claim that the log does not explain belongs to another history, and stays for good. Many images
 * may share one manifest, but the claims need only name the newest of them: a rolled-back log lacks
 * its newest entries, so if it has the ending of the newest image, it also knows all earlier ones.
 *
 * Invariant: a manifest that some image has is in use, whatever its claims say. One without claims,
 * or with an unexplained one, is never given a reason to be deleted. */
#include "tessera/repair/reason.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/chunk/claims.h"
#include "tessera/chunk/pieces.h"
#include "tessera/meta/endings.h"
#include "tessera/model/image_status.h"
#include "tessera/meta/soft_delete.h"

enum { IMAGES_MAX = 8 }; /* that a manifest's claims name */

struct inquiry {
    struct meta_view *view;
    const struct chunk_id *manifest;
    char hex[65];
    struct chunk_claim images[IMAGES_MAX]; /* the claims that the manifest should have */
    size_t image_count;
    struct chunk_claim undeletes[IMAGES_MAX]; /* the same for their last undeletes */
    size_t undelete_count;
    int status;
};

void reason_free(struct manifest_reason *reason)
{
    buf_free(&reason->removed);
    buf_free(&reason->added);
}

struct chunk_claim reason_claim_of(const struct image_data *image, uint64_t index)
{
    bool active = (image->status & IMAGE_COMPLETE) != 0;
    struct chunk_claim claim = {.kind = active ? CLAIM_IMAGE : CLAIM_STAGED, .index = index};
    (void)str_copy(claim.name, sizeof(claim.name), image->id);
    return claim;
}

/* The caller ends the sessions that are not in @sessions, so an unreadable one is an error. */
static int add_session(const json_t *record, struct map *sessions)
{
    struct image_data image;
    size_t size = 0;
    char_auto_t *text = json_text(record, &size);
    if (text == NULL) {
        return TSR_ENOMEM;
    }
    if (image_data_decode(&(struct meta_text){text, size}, &image) != 0 || image.incomplete) {
        return TSR_ECORRUPT;
    }
    size = strlen(image.session);
    return size > 0 ? map_put(sessions, image.session, size, sessions) : 0;
}

/* While an upload or import runs, the log has no ending for its session, just as for a session that
 * the log has never heard of. The difference is that an image names the running one. Callers need
 * that to tell pending data from an orphan, and to end the sessions of dead hosts (sessions.c). */
int reason_open_sessions(struct meta_view *view, struct map *out)
{
    static const enum image_status statuses[] = {IMAGE_SAVING, IMAGE_UPLOADING, IMAGE_IMPORTING};
    json_auto_t *images = json_array();
    int rv = images == NULL ? TSR_ENOMEM : 0;
    for (size_t i = 0; rv == 0 && i < array_len(statuses); i++) {
        rv = meta_images_by_status(view, image_status_name(statuses[i]), images);
    }
    for (size_t i = 0; rv == 0 && i < json_array_size(images); i++) {
        rv = add_session(json_array_get(images, i), out);
    }
    return rv;
}

void reason_recovered_id(struct meta_view *view, const struct chunk_id *manifest,
                         char out[UUID_TEXT + 1])
{
    struct chunk_id seed = *manifest;
    uuid_format(seed.bytes, out);
    while (meta_image_deleted(view, out)) {
        struct chunk_id before = seed;
        digest_of(DIGEST_SHA256, before.bytes, sizeof(before.bytes), seed.bytes);
        uuid_format(seed.bytes, out);
    }
}

/* --- the images that have the data ---------------------------------------------------------- */

static bool is_same(const struct chunk_claim *a, const struct chunk_claim *b)
{
    return a->kind == b->kind && strcmp(a->name, b->name) == 0;
}

static const struct chunk_claim *find_same(const struct chunk_claim *claims, size_t count,
                                           const struct chunk_claim *claim)
{
    for (size_t i = 0; i < count; i++) {
        if (is_same(&claims[i], claim)) {
            return &claims[i];
        }
    }
    return NULL;
}

/* If a user has taken a deletion of @image back, the manifest should have a claim that says when.
 * judge_undelete needs it if the log later forgets that. */
static void name_undelete(struct inquiry *q, const struct image_data *image)
{
    struct chunk_claim claim = reason_claim_of(image, (uint64_t)image->undeleted_us);
    claim.kind = CLAIM_UNDELETE;
    if (claim.index != 0 && q->undelete_count < IMAGES_MAX &&
        find_same(q->undeletes, q->undelete_count, &claim) == NULL) {
        q->undeletes[q->undelete_count++] = claim;
    }
}

/* Makes the claim that @image should have on the manifest. TSR_ENOENT: it has other data, or none.
 */
static int read_claim(struct inquiry *q, const struct image_data *image, struct chunk_claim *out)
{
    *out = reason_claim_of(image, meta_view_index(q->view));
    if (strcmp(image->manifest_hex, q->hex) != 0) {
        return TSR_ENOENT;
    }
    name_undelete(q, image);
    return 0;
}

/* Also finds an image that is deleted, as long as it can be undeleted. */
static int read_image(struct inquiry *q, const char *id, struct image_data *out)
{
    struct meta_text record;
    int rv = soft_delete_any_text(q->view, id, &record);
    return rv != 0 ? rv : image_data_decode(&record, out);
}

/* TSR_ENOENT: there is no such image, or it does not have the data. */
static int find_image(struct inquiry *q, const char *id, struct chunk_claim *out)
{
    struct image_data image;
    int rv = read_image(q, id, &image);
    return rv != 0 ? rv : read_claim(q, &image, out);
}

/* Adds @claim to those that the manifest should have. Only the newest IMAGES_MAX are kept, so if
 * there is no room, it replaces the oldest one, unless it is older still. */
static void name_image(struct inquiry *q, const struct chunk_claim *claim)
{
    size_t oldest = 0;
    if (find_same(q->images, q->image_count, claim) != NULL) {
        return;
    }
    if (q->image_count < IMAGES_MAX) {
        q->images[q->image_count++] = *claim;
        return;
    }
    for (size_t i = 1; i < IMAGES_MAX; i++) {
        oldest = q->images[i].index < q->images[oldest].index ? i : oldest;
    }
    if (claim->index > q->images[oldest].index) {
        q->images[oldest] = *claim;
    }
}

static bool name_recorded_image(void *arg, const struct image_data *image)
{
    struct inquiry *q = arg;
    struct chunk_claim claim;
    q->status = read_claim(q, image, &claim);
    if (q->status == 0) {
        name_image(q, &claim);
    }
    return q->status == 0 && q->image_count < IMAGES_MAX;
}

/* --- one claim ------------------------------------------------------------------------------ */

/* Judges a claim that names an image. The data is in use if the image still has it, has ended if
 * the log says so, and is an orphan otherwise.
 *
 * One case needs care. The claim may say that the image was active, while a restored log knows the
 * data as merely staged. The import then happened in a history that the log has forgotten. That the
 * staged data expires, or that its record is deleted, says nothing about that image, so the claim
 * stays unexplained. */
static int judge_image(struct inquiry *q, const struct chunk_claim *claim, enum manifest_state *out)
{
    struct chunk_claim now;
    struct data_ending ending;
    int rv = find_image(q, claim->name, &now);
    if (rv == 0 && (now.kind == CLAIM_IMAGE || claim->kind == CLAIM_STAGED)) {
        now.index = claim->index < now.index ? claim->index : now.index;
        name_image(q, &now);
        *out = MANIFEST_IN_USE;
        return 0;
    }
    *out = MANIFEST_ORPHAN;
    if (rv != TSR_ENOENT) {
        return rv;
    }
    rv = endings_of_data(q->view, q->hex, claim->name, &ending);
    bool staged = claim->kind == CLAIM_STAGED;
    if (rv == 0 && (ending.active || (staged && (ending.deleted || ending.index > claim->index)))) {
        *out = ending.deleted ? MANIFEST_DELETED : MANIFEST_ENDED;
    }
    return rv == TSR_ENOENT ? 0 : rv;
}

/* When the image's last delete_delay began. 0: it is not deleted, or went without a delay. */
static int find_deletion(struct inquiry *q, const char *id, int64_t *us_out)
{
    struct image_data image;
    struct data_ending ending = {0};
    int rv = read_image(q, id, &image);
    if (rv == 0) {
        *us_out = image.deleted_us;
        return 0;
    }
    if (rv != TSR_ENOENT) {
        return rv;
    }
    rv = endings_of_data(q->view, q->hex, id, &ending);
    *us_out = ending.deleted_us;
    return rv;
}

/* The claim says that a user took a deletion of the image back, and its index is the time of that.
 * A restored log may know the deletion, but not the undelete, and would then purge an image that
 * the user wants. So a deletion explains the claim only if it is newer than the undelete. */
static int judge_undelete(struct inquiry *q, const struct chunk_claim *claim,
                          enum manifest_state *out)
{
    int64_t deleted_us = 0;
    int rv = find_deletion(q, claim->name, &deleted_us);
    bool explained = rv == 0 && (deleted_us == 0 || (uint64_t)deleted_us > claim->index);
    *out = explained ? MANIFEST_ENDED : MANIFEST_ORPHAN;
    return rv == TSR_ENOENT ? 0 : rv;
}

/* The log has no ending for the upload. It is still running if some image names it, and otherwise
 * the log has never heard of it. */
static int judge_open_session(struct inquiry *q, const char *session, enum manifest_state *out)
{
    struct map open;
    map_init(&open);
    int rv = reason_open_sessions(q->view, &open);
    *out = map_get(&open, session, strlen(session)) != NULL ? MANIFEST_PENDING : MANIFEST_ORPHAN;
    map_free(&open);
    return rv;
}

/* Judges a claim that names an upload. If the upload ended with this manifest, the claim passes to
 * its image. If it ended with other data or none, nothing ever used this manifest. */
static int judge_session(struct inquiry *q, const char *session, enum manifest_state *out)
{
    struct session_ending ending;
    int rv = endings_of_session(q->view, session, &ending);
    if (rv != 0) {
        return rv == TSR_ENOENT ? judge_open_session(q, session, out) : rv;
    }
    if (strcmp(ending.manifest_hex, q->hex) != 0) {
        *out = ending.deleted ? MANIFEST_DELETED : MANIFEST_ENDED;
        return 0;
    }
    struct chunk_claim claim = {.kind = ending.active ? CLAIM_IMAGE : CLAIM_STAGED,
                                .index = ending.index};
    (void)str_copy(claim.name, sizeof(claim.name), ending.image_id);
    return judge_image(q, &claim, out);
}

static int judge(struct inquiry *q, const struct chunk_claim *claim, enum manifest_state *out)
{
    switch (claim->kind) {
    case CLAIM_SESSION:
        return judge_session(q, claim->name, out);
    case CLAIM_STAGED:
    case CLAIM_IMAGE:
        return judge_image(q, claim, out);
    case CLAIM_UNDELETE:
        return judge_undelete(q, claim, out);
    case CLAIM_PIECE:
        *out = claim->index == CLAIM_PIECE_ASSEMBLED ? MANIFEST_ASSEMBLED : MANIFEST_ENDED;
        return 0;
    case CLAIM_COPY:
        *out = MANIFEST_ENDED;
        return 0;
    case CLAIM_STRAY_PIECE:
        *out = MANIFEST_STRAY_PIECE;
        return 0;
    case CLAIM_REMOVED:
        *out = MANIFEST_REMOVED;
        return 0;
    default:
        *out = MANIFEST_ORPHAN;
        return 0;
    }
}

/* --- all claims ----------------------------------------------------------------------------- */

/* Whether an operator has made a new image of this data (`orphans --recover`). That image takes the
 * place of the claims that the log does not explain. */
static bool was_recovered(struct inquiry *q)
{
    char id[UUID_TEXT + 1];
    struct chunk_claim claim;
    reason_recovered_id(q->view, q->manifest, id);
    return find_image(q, id, &claim) == 0;
}

bool reason_was_recovered(struct meta_view *view, const struct chunk_id *manifest)
{
    struct inquiry q = {.view = view, .manifest = manifest};
    hex_encode(manifest->bytes, sizeof(manifest->bytes), q.hex);
    return was_recovered(&q);
}

/* The manifest is in use. Works out how its stored claims must change so that they name the present
 * images. Claims that have ended are removed. Those that are undecided or unexplained stay, because
 * they must still protect the data when the present images are gone. */
static int plan_change(struct inquiry *q, const struct chunk_claim *claims,
                       const enum manifest_state *states, size_t count, struct manifest_reason *out)
{
    for (size_t i = 0; i < count; i++) {
        bool unexplained = manifest_state_is_orphan(states[i]) && !was_recovered(q);
        bool of_image = claims[i].kind == CLAIM_IMAGE || claims[i].kind == CLAIM_UNDELETE;
        out->forgotten = out->forgotten || (unexplained && of_image);
        bool stays = states[i] == MANIFEST_PENDING || unexplained ||
                     find_same(q->images, q->image_count, &claims[i]) != NULL ||
                     find_same(q->undeletes, q->undelete_count, &claims[i]) != NULL;
        if (!stays) {
            (void)buf_append(&out->removed, &claims[i], sizeof(claims[i]));
        }
    }
    for (size_t i = 0; i < q->image_count; i++) {
        const struct chunk_claim *stored = find_same(claims, count, &q->images[i]);
        if (stored == NULL || stored->index > q->images[i].index) {
            (void)buf_append(&out->added, &q->images[i], sizeof(q->images[i]));
        }
    }
    for (size_t i = 0; i < q->undelete_count; i++) {
        const struct chunk_claim *stored = find_same(claims, count, &q->undeletes[i]);
        if (stored == NULL || stored->index < q->undeletes[i].index) {
            (void)buf_append(&out->added, &q->undeletes[i], sizeof(q->undeletes[i]));
        }
    }
    return out->removed.failed || out->added.failed ? TSR_ENOMEM : 0;
}

/* Judges each claim, and takes the most cautious state. The claims may be outdated, so it then also
 * searches the records for images with this data. */
static int judge_all(struct inquiry *q, const struct chunk_claim *claims,
                     enum manifest_state *states, size_t count, struct manifest_reason *out)
{
    out->state = count == 0 ? MANIFEST_ORPHAN : MANIFEST_ASSEMBLED;
    for (size_t i = 0; i < count; i++) {
        int rv = judge(q, &claims[i], &states[i]);
        if (rv != 0) {
            return rv;
        }
        out->state = states[i] < out->state ? states[i] : out->state;
    }
    if (q->image_count < IMAGES_MAX) {
        int rv = image_data_scan(q->view, q->manifest, name_recorded_image, q);
        if (rv != 0 || q->status != 0) {
            return rv != 0 ? rv : q->status;
        }
    }
    if (q->image_count == 0) {
        tsr_assert(out->state != MANIFEST_IN_USE);
        bool may_go = manifest_state_is_reason_to_delete(out->state);
        tsr_assert(!may_go || count > 0);
        for (size_t i = 0; may_go && i < count; i++) {
            tsr_assert(manifest_state_is_reason_to_delete(states[i]));
        }
        return 0;
    }
    out->state = MANIFEST_IN_USE;
    return plan_change(q, claims, states, count, out);
}

int reason_find(struct chunks *chunks, struct meta_view *view, const struct chunk_id *manifest,
                struct manifest_reason *out)
{
    struct inquiry q = {.view = view, .manifest = manifest};
    struct chunk_claim *claims = NULL;
    size_t count = 0;
    bool in_piece = false;
    *out = (struct manifest_reason){0};
    hex_encode(manifest->bytes, sizeof(manifest->bytes), q.hex);
    int rv = chunk_manifest_in_piece(chunks, manifest, &in_piece);
    if (rv != 0 || (rv = claims_read(chunks, manifest, &claims, &count)) != 0) {
        return rv;
    }
    enum manifest_state *states = calloc(count + 1, sizeof(*states));
    rv = states != NULL ? judge_all(&q, claims, states, count, out) : TSR_ENOMEM;
    free(states);
    free(claims);
    if (rv != 0) {
        reason_free(out);
        return rv;
    }
#ifdef TSR_BREAK_DELETE_REASON
    out->state = manifest_state_is_orphan(out->state) ? MANIFEST_ENDED : out->state;
#endif
    out->state = in_piece ? MANIFEST_IN_USE : out->state;
    return 0;
}

int reason_check_deleted(struct meta_view *view, const struct chunk_id *manifest,
                         const struct chunk_claim *claims, size_t count)
{
    struct inquiry q = {.view = view, .manifest = manifest};
    struct manifest_reason reason = {0};
    hex_encode(manifest->bytes, sizeof(manifest->bytes), q.hex);
    enum manifest_state *states = calloc(count + 1, sizeof(*states));
    int rv = states != NULL ? judge_all(&q, claims, states, count, &reason) : TSR_ENOMEM;
    free(states);
    reason_free(&reason);
    return rv == 0 && reason.state != MANIFEST_DELETED ? TSR_EBUSY : rv;
}
