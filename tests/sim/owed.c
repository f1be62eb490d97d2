/* The invariant: no host deletes the last good copy of a chunk or manifest that is owed.
 *
 * Damage by the simulator is no deletion. But it can leave the last copy where nobody keeps it for
 * this image: in a trash, or as a part of another image. Deleting such a stray copy is excused for
 * as long as the cluster cannot know that it is the last. */
#include "owed.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    NEWS_MS = 5000, /* until all hosts have acted on what the records say */
    CLAIM_MS = 5,   /* after an activation, until the image disks have the copy of its claim */
};

/* Each bit of a mask is a place in content_blobs. */
struct debt {
    struct list node; /* in world.debts */
    unsigned image;
    uint32_t content;
    bool staged;
    bool log_forgot, disks_forgot; /* those of the only host went back to before the upload */
    unsigned released;             /* an operator has removed these as orphans */
    uint64_t told_ms;
    unsigned nameless;    /* damage has left a copy on a host without a good manifest */
    unsigned stray;       /* damage has left no copy on a host that has the manifest */
    unsigned erased;      /* of those, the ones that a rollback has made stray */
    uint64_t believed_ms; /* when the records last did not show that something is lacking */
    unsigned before[SIM_HOSTS_MAX + 1]; /* the good copies at owed_damage_begin */
};

#define each_debt(debt, w)                                                     \
    for (struct debt *debt = container_of((w)->debts.next, struct debt, node); \
         &debt->node != &(w)->debts; debt = container_of(debt->node.next, struct debt, node))

/* --- clients and operators ------------------------------------------------------------------ */

static void count_request(struct sim_image *image, enum sim_op op, int change)
{
    image->deletions += op == OP_delete ? change : 0;
    image->imports += op == OP_import ? change : 0;
}

void owed_asked(struct world *w, unsigned image, enum sim_op op)
{
    count_request(&w->images[image], op, 1);
}

void owed_refused(struct world *w, unsigned image, enum sim_op op)
{
    count_request(&w->images[image], op, -1);
}

static void note_early_damage(struct world *w, struct debt *debt, uint64_t began_ms);

/* Data that the host has already is acknowledged without a write to its disks, which then never
 * get the copy of its claim (docs/adr/0016-deleting-needs-a-reason.md). */
static bool takes_no_claims(struct sim_host *h)
{
    each_disk(d, h)
    {
        if (!d->stuck) {
            return false;
        }
    }
    return true;
}

static void owe(struct world *w, unsigned image, uint32_t content, bool staged, uint64_t began_ms)
{
    each_debt(debt, w)
    {
        if (debt->image == image && debt->content == content && debt->staged == staged) {
            return;
        }
    }
    struct debt *debt = malloc(sizeof(*debt));
    tsr_assert(debt != NULL);
    *debt =
        (struct debt){.image = image, .content = content, .staged = staged, .told_ms = world_ms(w)};
    debt->disks_forgot = w->host_count == 1 && takes_no_claims(&w->hosts[1]);
    list_push(&w->debts, &debt->node);
    note_early_damage(w, debt, began_ms);
}

/* Only its record says whether a snapshot is mapped. Without one, it has been deleted. */
static void owe_active(struct sim_host *by, unsigned image, uint32_t plain, uint64_t began_ms)
{
    struct world *w = by->w;
    uint32_t content =
        clients_is_night(w, image) ? records_form(by, w->images[image].id, plain) : plain;
    if (content != 0) {
        w->images[image].mapped = content != plain ? content : 0;
        owe(w, image, content, false, began_ms);
    }
}

void owed_told(struct world *w, struct sim_host *by, unsigned image, const struct sim_event *e,
               uint64_t began_ms)
{
    if (e->outcome == OUTCOME_ABSENT) {
        owed_refused(w, image, e->op);
    } else if (e->outcome == OUTCOME_OK && e->op == OP_stage) {
        owe(w, image, e->value, true, began_ms);
    } else if (e->outcome == OUTCOME_OK && (e->op == OP_upload || e->content != 0)) {
        owe_active(by, image, e->op == OP_upload ? e->value : e->content, began_ms);
    }
}

/* An import that fails discards what was staged. */
static bool is_open(const struct world *w, const struct debt *debt)
{
    const struct sim_image *image = &w->images[debt->image];
    return image->deletions == 0 && !(debt->staged && image->imports > 0);
}

/* The record of the image, if it names this data. */
static json_t *record_of(struct world *w, const struct debt *debt)
{
    json_t *image = records_image(host_ahead(w), w->images[debt->image].id);
    if (image != NULL && !(record_has_data(image) && record_content(image) == debt->content)) {
        json_decref(image);
        return NULL;
    }
    return image;
}

static bool is_recorded(struct world *w, const struct debt *debt)
{
    json_t *image = record_of(w, debt);
    json_decref(image);
    return image != NULL;
}

static unsigned good_on(struct sim_host *h, uint32_t content)
{
    unsigned mask = 0;
    for (unsigned at = 0; content_blobs(content)[at] != NULL; at++) {
        mask |= (unsigned)copy_is_good(h, content_blobs(content)[at]) << at;
    }
    return mask;
}

void owed_release_loose(struct sim_host *h)
{
    each_debt(debt, h->w)
    {
        unsigned here = good_on(h, debt->content);
        debt->released |= (here & 1) == 0 ? here : here & debt->nameless;
    }
}

void owed_release_all(struct sim_host *h)
{
    owed_release_loose(h);
    each_debt(debt, h->w)
    {
        debt->released |= is_recorded(h->w, debt) ? 0 : good_on(h, debt->content);
    }
}

void owed_release(struct world *w, const char *manifest_hex, uint64_t listed_ms)
{
    each_debt(debt, w)
    {
        if (debt->told_ms <= listed_ms &&
            strstr(content_blobs(debt->content)[0]->path, manifest_hex) && !is_recorded(w, debt)) {
            debt->released = UINT_MAX;
        }
    }
}

/* --- copies --------------------------------------------------------------------------------- */

static unsigned copies_on(const struct sim_disk *d, const struct blob *b)
{
    char path[SIM_DISK_PATH];
    unsigned count = 0;
    each_file(f, b)
    {
        count += sim_fs_holds(d->fs, sim_disk_path(d, f->path, path), f->data, f->size, false);
        count += sim_fs_count(d->fs, sim_disk_path(d, "blobs/trash", path), f->data, f->size);
        count += sim_fs_count(d->fs, sim_disk_path(d, "blobs/quarantine", path), f->data, f->size);
    }
    return count;
}

bool owed_disk_has(const struct sim_disk *d, const struct blob *b)
{
    return copies_on(d, b) > 0;
}

/* Whether more than @count good copies exist on all disks, mounted or not. */
static bool more_copies_than(struct world *w, const struct blob *b, unsigned count)
{
    unsigned found = 0;
    for (unsigned n = 1; n <= w->host_count && found <= count; n++) {
        each_disk(d, &w->hosts[n])
        {
            found += !d->h->gone || d->shelved ? copies_on(d, b) : 0;
        }
    }
    return found > count;
}

/* --- damage --------------------------------------------------------------------------------- */

void owed_damage_begin(struct world *w)
{
    each_debt(debt, w)
    {
        for (unsigned n = 1; n <= w->host_count; n++) {
            debt->before[n] = is_open(w, debt) ? good_on(&w->hosts[n], debt->content) : 0;
        }
    }
}

static void note_damage(struct world *w, struct debt *debt)
{
    unsigned lost = 0, held = 0;
    for (unsigned n = 1; n <= w->host_count; n++) {
        struct sim_host *h = &w->hosts[n];
        unsigned before = debt->before[n], now = before != 0 ? good_on(h, debt->content) : 0;
        lost |= before & ~now;
        held |= (now & 1) != 0 ? now : 0;
        debt->nameless |= (before & ~now & 1) != 0 ? now : 0;
        for (unsigned at = 0; (before & ~now) >> at != 0; at++) {
            if (((before & ~now) >> at & 1) != 0) {
                copies_damaged(h, content_blobs(debt->content)[at], false);
            }
        }
    }
    debt->stray |= lost & ~held;
    debt->believed_ms = lost != 0 ? world_ms(w) : debt->believed_ms;
}

void owed_damage_end(struct world *w)
{
    each_debt(debt, w)
    {
        note_damage(w, debt);
    }
}

static void forget(struct world *w, struct debt *debt, unsigned hosts)
{
    unsigned older = 0, held = 0;
    for (unsigned n = 1; n <= w->host_count; n++) {
        unsigned there = good_on(&w->hosts[n], debt->content);
        if ((hosts >> n & 1) != 0) {
            older |= there;
        } else if ((there & 1) != 0) {
            held |= there;
        }
    }
    debt->erased |= older & ~held & ~debt->stray;
    debt->stray |= older & ~held;
}

/* A replica may be damaged after the activation, but before the client has the answer. There was no
 * debt yet in which note_damage and forget could have noted that. A client may see an imported
 * image much later. Damage from before its request counts only if no disk has the manifest. */
static void note_early_damage(struct world *w, struct debt *debt, uint64_t began_ms)
{
    uint64_t offered_ms = w->images[debt->image].offered_ms;
    bool has_manifest = more_copies_than(w, content_blobs(debt->content)[0], 0);
    if (offered_ms != 0 && !has_manifest) {
        began_ms = offered_ms;
    }
    json_auto_t *image = record_of(w, debt);
    unsigned lost = 0, held = 0, went_back = 0;
    for (unsigned n = 1; image != NULL && n <= w->host_count; n++) {
        /* A host that went back may have reported by now that its replica is missing. */
        bool erased = !has_manifest && record_placed(image, n) && w->hosts[n].forgot_ms >= began_ms;
        if (w->hosts[n].spoiled_ms >= began_ms && (record_present(image, n) || erased)) {
            unsigned now = good_on(&w->hosts[n], debt->content);
            lost |= ~now;
            debt->nameless |= (now & 1) == 0 ? now : 0;
            went_back |= (unsigned)((now & 1) == 0 && w->hosts[n].forgot_ms >= began_ms) << n;
        }
    }
    for (unsigned n = 1; lost != 0 && n <= w->host_count; n++) {
        unsigned now = good_on(&w->hosts[n], debt->content);
        held |= (now & 1) != 0 ? now : 0;
    }
    for (unsigned at = 0; content_blobs(debt->content)[at] != NULL; at++) {
        debt->stray |= lost & ~held & (1u << at);
    }
    if (went_back != 0) {
        forget(w, debt, went_back);
    }
    debt->believed_ms = debt->stray != 0 ? world_ms(w) : 0;
}

void owed_hosts_forget(struct world *w, unsigned hosts, uint64_t at_ms)
{
    for (unsigned n = 1; n <= w->host_count; n++) {
        w->hosts[n].forgot_ms = (hosts >> n & 1) != 0 ? world_ms(w) : w->hosts[n].forgot_ms;
    }
    each_debt(debt, w)
    {
        if (hosts != 0 && debt->told_ms > at_ms && is_open(w, debt)) {
            forget(w, debt, hosts);
        }
    }
}

void owed_only_host_forgets(struct world *w, bool log, bool disks, uint64_t at_ms)
{
    each_debt(debt, w)
    {
        if (debt->told_ms <= at_ms || !is_open(w, debt)) {
            continue;
        }
        debt->log_forgot = debt->log_forgot || log;
        debt->disks_forgot = debt->disks_forgot || disks || world_ms(w) < debt->told_ms + CLAIM_MS;
        if (debt->log_forgot && debt->disks_forgot) {
            forget(w, debt, 1u << 1);
        }
    }
}

/* Nobody can know what an image lacks if it has no record or no manifest, or if a replica that
 * lacks something has not been found out. */
static void note_belief(struct world *w, struct debt *debt)
{
    json_t *image = record_of(w, debt);
    bool believed = image == NULL || !copies_anywhere(w, content_blobs(debt->content)[0], 0);
    for (unsigned n = 1; !believed && n <= w->host_count; n++) {
        believed = record_present(image, n) && copies_lacking(&w->hosts[n], debt->content, true);
    }
    json_decref(image);
    debt->believed_ms = believed ? world_ms(w) : debt->believed_ms;
}

void owed_look(struct world *w)
{
    each_debt(debt, w)
    {
        if ((debt->stray | debt->nameless) != 0 && is_open(w, debt)) {
            note_belief(w, debt);
        }
    }
}

/* --- the verdict ---------------------------------------------------------------------------- */

/* The place of @b in what is owed, or -1 if it is not, or if the faults explain its loss. */
static int place_of(struct world *w, const struct debt *debt, const struct blob *b)
{
    bool judged = is_open(w, debt) && !b->written_off;
    int at = judged ? content_find(debt->content, b) : -1;
    if (at < 0 || (debt->released >> at & 1) != 0) {
        return -1;
    }
    bool explained =
        world_excuse(w, EXCUSE_late_damage, copies_spoiled_after_reading(w, debt->content, b));
    return explained ? -1 : at;
}

static bool excused_as_stray(struct world *w, const struct debt *debt, int at)
{
    return world_excuse(w, EXCUSE_erased_upload, (debt->erased >> at & 1) != 0) ||
           world_excuse(w, EXCUSE_stray_copy, (debt->stray >> at & 1) != 0);
}

/* A chunk without its manifest can only have a reason to go if another upload has had it, too. */
static bool is_excused(struct world *w, struct debt *debt, const struct blob *b, int at)
{
    note_belief(w, debt);
    if (world_ms(w) >= debt->believed_ms + NEWS_MS) {
        return false;
    }
    return excused_as_stray(w, debt, at) ||
           world_excuse(w, EXCUSE_no_manifest, b->offers > 1 && (debt->nameless >> at & 1) != 0);
}

static void judge_deletion(struct sim_disk *d, const struct blob *b, const char *path)
{
    struct world *w = d->h->w;
    each_debt(debt, w)
    {
        int at = place_of(w, debt, b);
        if (at >= 0 && !is_excused(w, debt, b, at)) {
            world_fail(w,
                       "acknowledged data is deleted for good: host %u deletes %s, the last copy "
                       "of a part of image %u (%s, %s, manifest %.8s)",
                       d->h->n, path, debt->image, w->images[debt->image].id,
                       is_recorded(w, debt) ? "recorded" : "without a record",
                       strrchr(content_blobs(debt->content)[0]->path, '/') + 1);
        }
    }
}

/* What the file is a good copy of, in whichever of the folders that count it lies. NULL: nothing.
 */
static struct blob *blob_in(const struct sim_disk *d, const char *path)
{
    static const char *const folders[] = {"chunks", "manifests"};
    const char *name = strrchr(path, '/');
    for (size_t i = 0; name != NULL && !strstr(path, "/tmp/") && i < array_len(folders); i++) {
        char usual[BLOB_PATH];
        (void)snprintf(usual, sizeof(usual), "blobs/%s/%.2s/%.64s", folders[i], name + 1, name + 1);
        struct blob *b = blob_at(usual);
        if (b != NULL && copy_is_at(d, path, b)) {
            return b;
        }
    }
    return NULL;
}

void owed_disk_event(struct sim_disk *d, enum sim_fs_event event, const char *path)
{
    struct world *w = d->h->w;
    if (event == SIM_FS_WILL_REPLACE) {
        w->replaced = blob_in(d, path);
    } else if (event == SIM_FS_WAS_MOVED && w->replaced != NULL) {
        if (!more_copies_than(w, w->replaced, 0)) {
            judge_deletion(d, w->replaced, path);
        }
    } else if (event == SIM_FS_WILL_UNLINK || event == SIM_FS_WILL_CHANGE) {
        const struct blob *b = blob_in(d, path);
        if (b != NULL && !more_copies_than(w, b, 1)) {
            judge_deletion(d, b, path);
        }
    }
}

/* The cluster cannot ask a disk that is away, or a host that is off, for its orphans. */
void owed_destroy(struct sim_disk *d, const char *advice)
{
    struct world *w = d->h->w;
    bool seen = !d->away && d->h->up;
    each_debt(debt, w)
    {
        struct blob *const *blobs = content_blobs(debt->content);
        for (unsigned at = 0; is_open(w, debt) && blobs[at] != NULL; at++) {
            unsigned here = copies_on(d, blobs[at]);
            if (here == 0 || more_copies_than(w, blobs[at], here) ||
                place_of(w, debt, blobs[at]) < 0) {
                continue;
            }
            if (!excused_as_stray(w, debt, (int)at) &&
                !world_excuse(w, EXCUSE_unseen_orphan, !seen && !is_recorded(w, debt))) {
                world_fail(w,
                           "acknowledged data is given away: after %s, %s of host %u has the last "
                           "copy of %s, a part of image %u (%s, %s)",
                           advice, d->root, d->h->n, blobs[at]->path, debt->image,
                           w->images[debt->image].id,
                           is_recorded(w, debt) ? "recorded" : "without a record");
            }
        }
    }
    world_note(w, "host %u: disk %s is destroyed", d->h->n, d->root);
    if (d->away) { /* it has failed, perhaps between the seal of an upload and its answer */
        d->h->spoiled_ms = world_ms(w);
    }
    owed_damage_begin(w);
    sim_disk_destroy(d);
    owed_damage_end(w);
}
