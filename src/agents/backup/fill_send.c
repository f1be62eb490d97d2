#include "agents/backup/fill_send.h"

#include <stdlib.h>
#include <string.h>

#include "agents/backup/backup_objects.h"
#include "client/transfer/refusal.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/retry.h"

enum { SEAL_MS = 3600 * 1000 /* the hosts sync everything before they answer */ };
enum { RETURN_MS = 7000 /* until the hosts have removed the data of a failed request */ };

struct body {
    struct fill_send *s;
    const struct manifest *m;
    char *chunk;
    uint32_t next;
    size_t size, at; /* in `chunk` */
    int64_t done;
    bool unreadable;
};

static long read_body(void *arg, void *out, size_t room)
{
    struct body *b = arg;
    if (b->at == b->size && b->next < b->m->count) {
        b->s->progress(b->s->arg, b->done);
        if (backup_objects_read_chunk(b->s->dir, b->m, b->next, b->chunk, &b->s->err) != 0) {
            b->unreadable = true;
            return TSR_EIO;
        }
        b->size = manifest_chunk_size(b->m, b->next++);
        b->at = 0;
    }
    size_t size = b->size - b->at < room ? b->size - b->at : room;
    memcpy(out, b->chunk + b->at, size);
    b->at += size;
    b->done += (int64_t)size;
    return (long)size;
}

static enum fill_sent blame_backup(struct fill_send *s)
{
    (void)err_wrap(&s->err, s->err.code, "in the backup");
    return FILL_NOT_IN_BACKUP;
}

static enum fill_sent judge_reply(struct fill_send *s, const struct http_client_reply *reply)
{
    if (reply->status == 204) {
        return FILL_STORED;
    }
    json_auto_t *answer =
        reply->body.size > 0 ? json_parse(reply->body.data, reply->body.size) : NULL;
    site_refusal(s->link->site, reply, &s->err);
    if (upload_lacks_room(reply->status, answer)) {
        return FILL_NO_ROOM;
    }
    return reply->status == 401 || retry_is_busy(reply->status) ? FILL_NOT_NOW : FILL_FAILED;
}

static enum fill_sent put_data(struct fill_send *s, const struct manifest *m)
{
    char path[128];
    struct err why = {0};
    struct http_client_reply reply = {0};
    char_auto_t *chunk = tsr_need(malloc(m->chunk_bytes));
    struct body body = {.s = s, .m = m, .chunk = chunk};
    struct http_client_request request = {.method = "PUT",
                                          .content_type = "application/octet-stream",
                                          .read_body = read_body,
                                          .read_size = (int64_t)m->size,
                                          .stall_timeout_ms = SEAL_MS,
                                          .arg = &body};
    (void)snprintf(path, sizeof(path), "/v1/images/%.64s/data", s->image);
    int status = site_transfer(s->link, path, &request, &reply, &why);
    if (status >= 0) {
        enum fill_sent sent = judge_reply(s, &reply);
        http_client_reply_free(&reply);
        if (sent == FILL_NO_ROOM && body.done > 0) {
            retry_pause(RETURN_MS); /* otherwise the next image would find the disks full */
        }
        return sent;
    }
    if (body.unreadable) {
        return blame_backup(s);
    }
    (void)err_set(&s->err, status, "%s does not answer: %s", s->link->site->name, why.msg);
    return status == TSR_EEOF || status == TSR_EIO ? FILL_NOT_NOW : FILL_NO_ANSWER;
}

/* --- room ----------------------------------------------------------------------------------- */

enum { KEY_BYTES = 8 }; /* if two names begin alike, an image is at worst sent in vain */

void fill_send_forget(struct fill_refused *refused)
{
    json_decref(refused->counted);
    map_free(&refused->chunks);
}

static int read_manifest(const struct backup_dir *dir, const char *hex, struct manifest *out,
                         struct err *err)
{
    struct chunk_id id;
    if (hex_decode(hex, strlen(hex), id.bytes, sizeof(id.bytes)) != 0) {
        return err_set(err, TSR_EPROTO, "its record names no manifest");
    }
    return backup_objects_read_manifest(dir, &id, out, err);
}

/* Notes the chunks of the whole images that the backup knows, too. */
static void count_whole(struct fill_send *s)
{
    struct fill_refused *refused = s->refused;
    const char *hex;
    json_t *value;
    refused->counted = refused->counted != NULL ? refused->counted : tsr_need(json_object());
    json_object_foreach(s->whole, hex, value)
    {
        struct manifest m = {0};
        struct err ignored = {0};
        if (json_object_get(refused->counted, hex) != NULL) {
            continue;
        }
        json_set_bool(refused->counted, hex, true);
        bool known = read_manifest(s->dir, hex, &m, &ignored) == 0;
        for (uint32_t n = 0; known && n < m.count; n++) {
            if (map_put(&refused->chunks, m.chunks[n].bytes, KEY_BYTES, refused) != 0) {
                tsr_out_of_memory();
            }
        }
        manifest_free(&m);
    }
}

/* Measures the chunks that the cluster is not known to have. It fails if one has no file. */
static int measure(struct fill_send *s, const struct manifest *m, struct fill_room *out)
{
    char name[BACKUP_OBJECT_NAME];
    struct space_seen seen = {0};
    struct space_data data = {.length = {(int64_t)m->size}, .measured_as = SPACE_PACKED};
    int rv = 0;
    for (uint32_t n = 0; n < m->count && rv == 0; n++) {
        const struct chunk_id *id = &m->chunks[n];
        if (!space_seen_add(&seen, m, n)) {
            continue;
        }
        int64_t size = backup_objects_size(s->dir, BACKUP_CHUNK, id);
        if (size < 0) {
            rv = err_set(&s->err, (int)size, "%s %s", backup_objects_name(BACKUP_CHUNK, id, name),
                         size == TSR_ENOENT ? "is missing" : "cannot be read");
        } else if (map_get(&s->refused->chunks, id->bytes, KEY_BYTES) == NULL) {
            data.distinct.n += (int64_t)manifest_chunk_size(m, n);
            data.measured.n += size;
        }
    }
    space_seen_free(&seen);
    out->plain = space_cost(&data, (struct space_host){.form = SPACE_PLAIN}).high;
    out->packed = space_cost(&data, (struct space_host){.form = SPACE_PACKED}).high;
    return rv;
}

static void note_refused(struct fill_send *s, const struct manifest *m)
{
    struct fill_refused *refused = s->refused;
    struct fill_room room, *least = &refused->least;
    count_whole(s);
    if (measure(s, m, &room) == 0) {
        least->plain = !refused->any || room.plain.n < least->plain.n ? room.plain : least->plain;
        least->packed =
            !refused->any || room.packed.n < least->packed.n ? room.packed : least->packed;
        refused->any = true;
    }
}

static enum fill_sent send_manifest(struct fill_send *s, const struct manifest *m)
{
    const struct fill_refused *refused = s->refused;
    struct fill_room room;
    if (refused->any) {
        count_whole(s);
    }
    if (measure(s, m, &room) != 0) {
        return blame_backup(s);
    }
    if (refused->any && room.plain.n >= refused->least.plain.n &&
        room.packed.n >= refused->least.packed.n) {
        (void)err_set(&s->err, TSR_ENOSPC, "the hosts have no room for it");
        return FILL_NO_ROOM;
    }
    enum fill_sent sent = put_data(s, m);
    if (sent == FILL_NO_ROOM) {
        note_refused(s, m);
    }
    return sent;
}

enum fill_sent fill_send(struct fill_send *s)
{
    struct manifest m = {0};
    int rv = read_manifest(s->dir, s->manifest, &m, &s->err);
    if (rv != 0) {
        return rv == TSR_EPROTO ? FILL_FAILED : blame_backup(s);
    }
    enum fill_sent sent = send_manifest(s, &m);
    manifest_free(&m);
    return sent;
}
