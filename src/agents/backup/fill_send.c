#include "agents/backup/fill_send.h"

#include <stdlib.h>
#include <string.h>

#include "agents/backup/backup_objects.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/by_manifest.h"
#include "tessera/client/missing_chunks.h"
#include "tessera/client/retry.h"

enum { RETURN_MS = 7000 /* until the hosts have removed the data of a failed request */ };

struct sending {
    struct fill_send *s;
    struct site_link link;
    struct chunk_id name;
    struct manifest manifest;
    char *chunk;
    struct buf frame;      /* of `chunk` */
    struct id_set damaged; /* chunks whose files are there, but could not be read */
    struct err damage;     /* of the last of these */
    bool found_damage;     /* in the present attempt */
    struct fill_room room; /* of the chunks that the cluster lacks; 0: it has not named any */
    bool sent_part;        /* the backup had only some of them */
};

/* Whether the cluster gives the manifest that its record names. */
static bool fetch_manifest(struct sending *x, struct manifest *out)
{
    const struct by_manifest from = {.link = &x->link, .image = x->s->image, .for_backup = true};
    struct chunk_id name;
    if (by_manifest_fetch(&from, out, &name, NULL) != 0) {
        return false;
    }
    if (!chunk_id_equal(&name, &x->name)) {
        manifest_free(out);
        return false;
    }
    return true;
}

/* --- the backup as the source of chunks ----------------------------------------------------- */

static int read_chunk(void *arg, const struct chunk_choice *choice, uint32_t n,
                      const void **data_out, struct err *err)
{
    struct sending *x = arg;
    (void)choice;
    x->s->progress(x->s->arg, (int64_t)n * x->manifest.chunk_bytes);
    *data_out = x->chunk;
    int rv = backup_objects_read_with_frame(x->s->dir, &x->manifest, n, x->chunk, &x->frame, err);
    if (rv != 0) {
        x->damage = *err;
        x->found_damage = id_set_add(&x->damaged, &x->manifest.chunks[n]) == 0;
    }
    return rv;
}

/* Measures the chosen chunks. Those without a good file leave the choice, and the error names one.
 */
static int measure(const struct sending *x, struct chunk_choice *choice, struct fill_room *out,
                   struct err *err)
{
    const struct manifest *m = &x->manifest;
    char name[BACKUP_OBJECT_NAME];
    struct space_data data = {.length = {(int64_t)m->size}, .measured_as = SPACE_PACKED};
    int rv = 0;
    for (uint32_t n = 0; n < m->count; n++) {
        const struct chunk_id *id = &m->chunks[n];
        if (chunk_id_is_zero(id) || !missing_chunks_is_chosen(choice, n)) {
            continue;
        }
        int64_t size = backup_objects_size(x->s->dir, BACKUP_CHUNK, id);
        if (size >= 0 && !id_set_has(&x->damaged, id)) {
            data.distinct.n += (int64_t)manifest_chunk_size(m, n);
            data.measured.n += size;
            continue;
        }
        rv = size >= 0
                 ? err_set(err, x->damage.code, "%s", x->damage.msg)
                 : err_set(err, (int)size, "%s %s", backup_objects_name(BACKUP_CHUNK, id, name),
                           size == TSR_ENOENT ? "is missing" : "cannot be read");
        if (choice->chosen != NULL) {
            choice->chosen[n] = false;
        }
    }
    out->plain = space_cost(&data, (struct space_host){.form = SPACE_PLAIN}).high;
    out->packed = space_cost(&data, (struct space_host){.form = SPACE_PACKED}).high;
    return rv;
}

/* A damaged replica keeps every chunk that it gets, and another backup may have the rest. A host
 * without the manifest would throw them away. */
static bool part_would_help(struct sending *x)
{
    struct manifest theirs = {0};
    if (x->sent_part || !fetch_manifest(x, &theirs)) {
        return false;
    }
    manifest_free(&theirs);
    return true;
}

static int approve(void *arg, struct chunk_choice *choice, struct err *err)
{
    struct sending *x = arg;
    const struct fill_refused *refused = x->s->refused;
    struct fill_room room;
    int rv = measure(x, choice, &room, err);
    if (choice->chosen == NULL) {
        return rv; /* an older cluster may have most of them, so their room says nothing */
    }
    if (rv != 0 && (room.plain.n == 0 || !part_would_help(x))) {
        return rv;
    }
    x->sent_part = rv != 0;
    x->room = room;
    if (refused->any && room.plain.n >= refused->least.plain.n &&
        room.packed.n >= refused->least.packed.n) {
        return err_set(err, TSR_ENOSPC, "the hosts have no room for it");
    }
    return 0;
}

/* --- the outcome ---------------------------------------------------------------------------- */

static enum fill_sent blame_backup(struct fill_send *s)
{
    (void)err_wrap(&s->err, s->err.code, "in the backup");
    return FILL_NOT_IN_BACKUP;
}

static void note_refused(struct fill_refused *refused, struct fill_room room)
{
    struct fill_room *least = &refused->least;
    least->plain = !refused->any || room.plain.n < least->plain.n ? room.plain : least->plain;
    least->packed = !refused->any || room.packed.n < least->packed.n ? room.packed : least->packed;
    refused->any = true;
}

static enum fill_sent outcome_of(int status)
{
    switch (status) {
    case 0:
        return FILL_STORED;
    case TSR_ENOSPC:
        return FILL_NO_ROOM;
    case TSR_EUNAUTHORIZED:
    case TSR_EUNAVAILABLE:
    case TSR_EEOF:
    case TSR_EIO:
        return FILL_NOT_NOW;
    case TSR_EINVAL:
    case TSR_ECONFLICT:
    case TSR_EFORBIDDEN:
        return FILL_FAILED;
    default:
        return FILL_NO_ANSWER;
    }
}

/* How many of the @had_bytes that the cluster has now came with the attempt @before. */
static int64_t kept_from(const struct fill_attempt *before, int64_t had_bytes)
{
    int64_t gained = had_bytes > before->had_bytes ? had_bytes - before->had_bytes : 0;
    return gained < before->sent_bytes ? gained : before->sent_bytes;
}

static enum fill_sent send_chunks(struct sending *x)
{
    struct fill_send *s = x->s;
    char_auto_t *chunk = tsr_need(malloc(x->manifest.chunk_bytes));
    struct missing_chunks t = {.link = &x->link,
                               .manifest = &x->manifest,
                               .approve = approve,
                               .read = read_chunk,
                               .frame = &x->frame,
                               .arg = x};
    x->chunk = chunk;
    int rv = missing_chunks_refill(&t, s->image, &s->err);
    while (x->found_damage) { /* the chunks behind it may still help */
        x->found_damage = x->sent_part = false;
        rv = missing_chunks_refill(&t, s->image, &s->err);
    }
    int64_t earlier = kept_from(s->attempt, t.had_bytes);
    *s->attempt = (struct fill_attempt){.had_bytes = t.had_bytes, .sent_bytes = t.sent_bytes};
    s->sent_bytes = rv == 0 || (x->sent_part && t.source_failed) ? t.sent_bytes + earlier : 0;
    s->sent_all = rv == 0 && t.had_bytes == earlier;
    if (rv == TSR_ENOSPC && x->room.plain.n > 0) {
        note_refused(s->refused, x->room);
    }
    if (rv == TSR_ENOSPC && t.sent_bytes > 0) {
        retry_pause(RETURN_MS); /* otherwise the next image would find the disks full */
    }
    return t.source_failed && rv != TSR_ENOSPC ? blame_backup(s) : outcome_of(rv);
}

enum fill_sent fill_send(struct fill_send *s)
{
    struct sending x = {.s = s, .link = *s->link};
    x.link.impatient = true; /* the next round tries again */
    if (hex_decode(s->manifest, strlen(s->manifest), x.name.bytes, sizeof(x.name.bytes)) != 0) {
        (void)err_set(&s->err, TSR_EPROTO, "its record names no manifest");
        return FILL_FAILED;
    }
    /* An image that is newer than the backup may have lost a chunk that an older one had, too. */
    if (backup_objects_read_manifest(s->dir, &x.name, &x.manifest, &s->err) != 0 &&
        !fetch_manifest(&x, &x.manifest)) {
        return blame_backup(s);
    }
    turn_auto_t turn = {0};
    turn_take(&turn, s->turns, x.manifest.chunks, x.manifest.count);
    enum fill_sent sent = send_chunks(&x);
    manifest_free(&x.manifest);
    buf_free(&x.frame);
    id_set_clear(&x.damaged);
    return sent;
}
