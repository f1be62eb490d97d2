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

/* It fails if a chunk has no file. */
static int measure(const struct backup_dir *dir, const struct manifest *m, struct fill_room *room,
                   struct err *err)
{
    char name[BACKUP_OBJECT_NAME];
    for (uint32_t n = 0; n < m->count; n++) {
        const struct chunk_id *id = &m->chunks[n];
        int64_t size = chunk_id_is_zero(id) ? 0 : backup_objects_size(dir, BACKUP_CHUNK, id);
        if (size < 0) {
            return err_set(err, (int)size, "%s %s", backup_objects_name(BACKUP_CHUNK, id, name),
                           size == TSR_ENOENT ? "is missing" : "cannot be read");
        }
        room->plain += chunk_id_is_zero(id) ? 0 : (int64_t)manifest_chunk_size(m, n);
        room->packed += size;
    }
    return 0;
}

static enum fill_sent send_manifest(struct fill_send *s, const struct manifest *m)
{
    if (measure(s->dir, m, &s->room, &s->err) != 0) {
        return blame_backup(s);
    }
    if (s->room.plain >= s->too_large.plain && s->room.packed >= s->too_large.packed) {
        (void)err_set(&s->err, TSR_ENOSPC, "the hosts have no room for it");
        return FILL_NO_ROOM;
    }
    return put_data(s, m);
}

enum fill_sent fill_send(struct fill_send *s)
{
    struct chunk_id id;
    struct manifest m = {0};
    s->room = (struct fill_room){0};
    if (hex_decode(s->manifest, strlen(s->manifest), id.bytes, sizeof(id.bytes)) != 0) {
        (void)err_set(&s->err, TSR_EPROTO, "its record names no manifest");
        return FILL_FAILED;
    }
    if (backup_objects_read_manifest(s->dir, &id, &m, &s->err) != 0) {
        return blame_backup(s);
    }
    enum fill_sent sent = send_manifest(s, &m);
    manifest_free(&m);
    return sent;
}
