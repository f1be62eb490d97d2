#include "tessera/model/stream.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/buf.h"
#include "tessera/base/digest.h"
#include "tessera/base/err.h"

enum {
    DIGEST_SIZE = 32,
    HEADER_SIZE = STREAM_MAGIC_SIZE + 4 + 8 + 8 + DIGEST_SIZE,
    RECORD_HEAD = 1 + 4 + 4, /* after the kind */
    PIECE = 1024 * 1024,
    ROOM = PIECE + STREAM_VALUE_MAX + KV_KEY_MAX,
};

struct stream_reader {
    struct fs *fs;
    struct fs_file *file;
    struct digest *digest; /* NULL once the stream is verified */
    int64_t begin, end;    /* where the stream is in the file */
    int64_t offset;        /* of what is to be read next from the file */
    uint8_t *data;         /* ROOM bytes */
    size_t at, size;
    bool eof;
    uint64_t count; /* records so far */
};

int stream_open(struct fs *fs, const char *path, struct stream_reader **out)
{
    return stream_open_part(fs, path, 0, INT64_MAX, out);
}

int stream_open_part(struct fs *fs, const char *path, int64_t offset, int64_t size,
                     struct stream_reader **out)
{
    struct stream_reader *r = calloc(1, sizeof(*r));
    if (r == NULL) {
        return TSR_ENOMEM;
    }
    r->fs = fs;
    r->begin = offset;
    r->end = size < INT64_MAX - offset ? offset + size : INT64_MAX;
    r->data = malloc(ROOM);
    int rv = r->data == NULL ? TSR_ENOMEM : fs_open(fs, path, FS_READ, &r->file);
    if (rv != 0) {
        stream_close(r);
        return rv;
    }
    *out = r;
    return 0;
}

static void go_to_start(struct stream_reader *r)
{
    digest_free(r->digest);
    r->digest = NULL;
    r->offset = r->begin;
    r->at = r->size = 0;
    r->eof = false;
    r->count = 0;
}

void stream_close(struct stream_reader *r)
{
    if (r == NULL) {
        return;
    }
    digest_free(r->digest);
    fs_close(r->fs, r->file);
    free(r->data);
    free(r);
}

/* --- bytes ------------------------------------------------------------------------------------ */

/* Returns the next @n bytes, which count as read. NULL at the end or after an error (*rv). */
static const uint8_t *take(struct stream_reader *r, size_t n, int *rv)
{
    if (*rv != 0) {
        return NULL;
    }
    while (r->size - r->at < n && !r->eof) {
        memmove(r->data, r->data + r->at, r->size - r->at);
        r->size -= r->at;
        r->at = 0;
        int64_t left = r->end - r->offset;
        size_t room = ROOM - r->size < (uint64_t)left ? ROOM - r->size : (size_t)left;
        long got = fs_pread(r->fs, r->file, r->data + r->size, room, r->offset);
        if (got < 0) {
            *rv = (int)got;
            return NULL;
        }
        r->offset += got;
        r->eof = (size_t)got < room || r->offset == r->end;
        r->size += (size_t)got;
    }
    if (r->size - r->at < n) {
        *rv = TSR_ECORRUPT;
        return NULL;
    }
    const uint8_t *p = r->data + r->at;
    r->at += n;
    return p;
}

static void sum(struct stream_reader *r, const uint8_t *p, size_t n)
{
    if (r->digest != NULL && p != NULL) {
        digest_update(r->digest, p, n);
    }
}

/* --- header, records, end --------------------------------------------------------------------- */

static int read_header(struct stream_reader *s, struct stream_point *out)
{
    int rv = 0;
    const uint8_t *p = take(s, HEADER_SIZE, &rv);
    if (rv != 0) {
        return rv;
    }
    sum(s, p, HEADER_SIZE);
    struct reader r = reader_of(p, HEADER_SIZE);
    const void *magic = read_bytes(&r, STREAM_MAGIC_SIZE);
    uint32_t version = read_u32(&r);
    out->index = read_u64(&r);
    out->term = read_u64(&r);
    const void *digest = read_bytes(&r, DIGEST_SIZE);
    bool ours = memcmp(magic, STREAM_MAGIC, STREAM_MAGIC_SIZE) == 0;
    if (ours && version > STREAM_VERSION_MAPS) {
        return TSR_ENOTSUP; /* its digest was right, so the leader has a newer version */
    }
    if (!ours || version < STREAM_VERSION) {
        return TSR_ECORRUPT;
    }
    memcpy(out->digest, digest, DIGEST_SIZE);
    return 0;
}

/* Behind its kind. */
static int read_end(struct stream_reader *s)
{
    int rv = 0;
    uint8_t own[32];
    const uint8_t *p = take(s, 8, &rv);
    sum(s, p, 8);
    struct reader r = reader_of(p, rv == 0 ? 8 : 0);
    bool right = read_u64(&r) == s->count;
    p = take(s, 32, &rv);
    if (rv == 0 && s->digest != NULL) {
        digest_final(s->digest, own);
        right = right && memcmp(own, p, 32) == 0;
    }
    return rv != 0 ? rv : right && s->eof && s->at == s->size ? 0 : TSR_ECORRUPT;
}

int stream_next(struct stream_reader *s, struct stream_record *out)
{
    int rv = 0;
    const uint8_t *kind = take(s, 1, &rv);
    sum(s, kind, 1);
    if (rv == 0 && *kind == STREAM_END) {
        return read_end(s);
    }
    if (rv != 0 || *kind != STREAM_RECORD) {
        return rv != 0 ? rv : TSR_ECORRUPT;
    }
    const uint8_t *head = take(s, RECORD_HEAD, &rv);
    if (rv != 0) {
        return rv;
    }
    sum(s, head, RECORD_HEAD);
    struct reader r = reader_of(head, RECORD_HEAD);
    out->db = read_u8(&r);
    size_t key_size = read_u32(&r), value_size = read_u32(&r);
    if (out->db >= STREAM_DB_COUNT || key_size == 0 || key_size > KV_KEY_MAX ||
        value_size > STREAM_VALUE_MAX) {
        return TSR_ECORRUPT;
    }
    const uint8_t *p = take(s, key_size + value_size, &rv);
    if (rv != 0) {
        return rv;
    }
    sum(s, p, key_size + value_size);
    out->key = kv_val_of(p, key_size);
    out->value = kv_val_of(p + key_size, value_size);
    s->count++;
    return 1;
}

int stream_begin(struct stream_reader *s, struct stream_point *at)
{
    go_to_start(s);
    return read_header(s, at);
}

int stream_verify(struct stream_reader *s)
{
    struct stream_record record = {0};
    struct stream_point at;
    uint8_t last[KV_KEY_MAX] = {0};
    size_t last_size = 0;
    unsigned last_db = 0;
    const char *text;
    size_t size;
    go_to_start(s);
    s->digest = digest_new(DIGEST_SHA256);
    int rv = s->digest == NULL ? TSR_ENOMEM : read_header(s, &at);
    while (rv == 0 && (rv = stream_next(s, &record)) == 1) {
        tsr_assert(record.key.data != NULL);
        bool longer = record.key.size > last_size;
        int order = memcmp(record.key.data, last, longer ? last_size : record.key.size);
        bool sorted =
            record.db > last_db || (record.db == last_db && (order > 0 || (order == 0 && longer)));
        rv = sorted ? record_decode(record.key, record.value, &text, &size) : TSR_ECORRUPT;
        last_db = record.db;
        last_size = record.key.size;
        memcpy(last, record.key.data, last_size);
    }
    return rv;
}

/* --- one record ----------------------------------------------------------------------------- */

uint32_t record_crc(struct kv_val key, const void *text, size_t size)
{
    return crc32c(crc32c(0, key.data, key.size), text, size);
}

int record_decode(struct kv_val key, struct kv_val value, const char **text_out, size_t *size_out)
{
    const uint8_t *p = value.data;
    if (value.size < RECORD_CRC_SIZE) {
        return TSR_ECORRUPT;
    }
    uint32_t crc = 0;
    for (int i = 0; i < RECORD_CRC_SIZE; i++) {
        crc |= (uint32_t)p[i] << 8 * i;
    }
    if (crc != record_crc(key, p + RECORD_CRC_SIZE, value.size - RECORD_CRC_SIZE)) {
        return TSR_ECORRUPT;
    }
    *text_out = (const char *)p + RECORD_CRC_SIZE;
    *size_out = value.size - RECORD_CRC_SIZE;
    return 0;
}
