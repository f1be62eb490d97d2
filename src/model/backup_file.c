#include "tessera/model/backup_file.h"

#include <stdlib.h>
#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/digest.h"

#define BACKUP_MAGIC "TSRBACK1"
enum {
    BACKUP_VERSION = 1,
    MAGIC_SIZE = 8,
    HEAD_MAX = 64 * 1024,
    SUM_SIZE = 32,
    PIECE = 1024 * 1024,
};

/* --- writing -------------------------------------------------------------------------------- */

struct backup_writer {
    struct fs *fs;
    struct fs_file *file;
    struct digest *digest;
    int64_t size;
};

static int write_piece(struct backup_writer *w, const void *data, size_t size)
{
    digest_update(w->digest, data, size);
    int rv = fs_pwrite(w->fs, w->file, data, size, w->size);
    w->size += (int64_t)size;
    return rv;
}

static int write_head(struct backup_writer *w, const json_t *head)
{
    size_t size = 0;
    char *text = json_text(head, &size);
    struct buf out;
    buf_init(&out);
    buf_append(&out, BACKUP_MAGIC, MAGIC_SIZE);
    buf_put_u32(&out, BACKUP_VERSION);
    buf_put_u32(&out, (uint32_t)size);
    buf_append(&out, text, size);
    int rv = text == NULL || out.failed ? TSR_ENOMEM : size > HEAD_MAX ? TSR_ETOOBIG : 0;
    rv = rv == 0 ? write_piece(w, out.data, out.size) : rv;
    buf_free(&out);
    free(text);
    return rv;
}

static int write_stream(struct backup_writer *w, backup_source_fn source, void *arg)
{
    char *piece = malloc(PIECE);
    long n = piece == NULL ? TSR_ENOMEM : 1;
    int rv = 0;
    while (rv == 0 && n > 0 && (n = source(arg, piece, PIECE)) > 0) {
        rv = write_piece(w, piece, (size_t)n);
    }
    free(piece);
    return rv != 0 ? rv : (int)n;
}

int backup_file_write(struct fs *fs, struct fs_file *file, const json_t *head,
                      backup_source_fn source, void *arg, int64_t *size_out)
{
    struct backup_writer w = {.fs = fs, .file = file, .digest = digest_new(DIGEST_SHA256)};
    uint8_t sum[DIGEST_MAX];
    int rv = w.digest == NULL ? TSR_ENOMEM : write_head(&w, head);
    rv = rv == 0 ? write_stream(&w, source, arg) : rv;
    if (rv == 0) {
        digest_final(w.digest, sum);
        rv = fs_pwrite(fs, file, sum, SUM_SIZE, w.size);
    }
    digest_free(w.digest);
    *size_out = w.size + SUM_SIZE;
    return rv;
}

/* --- reading -------------------------------------------------------------------------------- */

struct backup_reader {
    struct fs *fs;
    struct fs_file *file;
    int64_t size; /* of the file */
};

static int read_head(const struct backup_reader *r, struct backup_file *out)
{
    uint8_t fixed[MAGIC_SIZE + 8];
    long n = fs_pread(r->fs, r->file, fixed, sizeof(fixed), 0);
    if (n < 0) {
        return (int)n;
    }
    if ((size_t)n < sizeof(fixed) || memcmp(fixed, BACKUP_MAGIC, MAGIC_SIZE) != 0) {
        return n >= MAGIC_SIZE && memcmp(fixed, BACKUP_MAGIC, MAGIC_SIZE) == 0 ? TSR_ECORRUPT
                                                                               : TSR_EINVAL;
    }
    struct reader head = reader_of(fixed + MAGIC_SIZE, 8);
    uint32_t version = read_u32(&head), size = read_u32(&head);
    if (version > BACKUP_VERSION) {
        return TSR_ENOTSUP;
    }
    if (version == 0 || size > HEAD_MAX) {
        return TSR_ECORRUPT;
    }
    char *text = malloc(size + 1);
    n = text == NULL ? TSR_ENOMEM : fs_pread(r->fs, r->file, text, size, sizeof(fixed));
    out->header = n == (long)size ? json_parse(text, size) : NULL;
    free(text);
    out->stream_offset = (int64_t)sizeof(fixed) + size;
    out->stream_bytes = r->size - SUM_SIZE - out->stream_offset;
    return n < 0 ? (int)n : json_is_object(out->header) && out->stream_bytes > 0 ? 0 : TSR_ECORRUPT;
}

/* Checks the digests of the whole file and of the stream in it. */
static int check_sums(const struct backup_reader *r, struct backup_file *out)
{
    struct digest *all = digest_new(DIGEST_SHA256), *stream = digest_new(DIGEST_SHA256);
    uint8_t is[DIGEST_MAX], said[SUM_SIZE];
    char *piece = malloc(PIECE);
    int64_t at = 0, end = r->size - SUM_SIZE;
    int rv = all == NULL || stream == NULL || piece == NULL ? TSR_ENOMEM : 0;
    while (rv == 0 && at < end) {
        int64_t edge = at < out->stream_offset ? out->stream_offset : end;
        size_t want = edge - at < PIECE ? (size_t)(edge - at) : PIECE;
        long n = fs_pread(r->fs, r->file, piece, want, at);
        rv = n < 0 ? (int)n : (size_t)n == want ? 0 : TSR_ECORRUPT;
        if (rv == 0) {
            digest_update(all, piece, want);
            if (at >= out->stream_offset) {
                digest_update(stream, piece, want);
            }
            at += n;
        }
    }
    if (rv == 0) {
        digest_final(all, is);
        memcpy(out->sha256, is, sizeof(out->sha256));
        long n = fs_pread(r->fs, r->file, said, sizeof(said), end);
        rv = n < 0 ? (int)n : n == SUM_SIZE && memcmp(is, said, SUM_SIZE) == 0 ? 0 : TSR_ECORRUPT;
        digest_final(stream, is);
        memcpy(out->stream_sha256, is, sizeof(out->stream_sha256));
    }
    digest_free(all);
    digest_free(stream);
    free(piece);
    return rv;
}

static int open_stream(struct fs *fs, const char *path, const struct backup_file *b,
                       struct stream_reader **out)
{
    return stream_open_part(fs, path, b->stream_offset, b->stream_bytes, out);
}

static int check_stream(struct fs *fs, const char *path, struct backup_file *out)
{
    struct stream_reader *s = NULL;
    int rv = open_stream(fs, path, out, &s);
    rv = rv == 0 ? stream_verify(s) : rv;
    rv = rv == 0 ? stream_begin(s, &out->point) : rv;
    stream_close(s);
    return rv;
}

static int explain(int rv, struct err *err)
{
    switch (rv) {
    case 0:
        return 0;
    case TSR_EINVAL:
        return err_set(err, rv, "this is not a backup of Tessera");
    case TSR_ENOTSUP:
        return err_set(err, rv, "the backup was made by a newer version: install that version");
    case TSR_ECORRUPT:
        return err_set(err, rv, "the backup is damaged, or a part of it is missing");
    default:
        return err_set(err, rv, "the backup cannot be read: %s", err_text(rv));
    }
}

int backup_file_open(struct fs *fs, const char *path, struct backup_file *out, struct err *err)
{
    struct backup_reader r = {.fs = fs};
    struct fs_stat st;
    memset(out, 0, sizeof(*out));
    int rv = fs_open(fs, path, FS_READ, &r.file);
    if (rv == 0) {
        rv = fs_fstat(fs, r.file, &st);
        r.size = rv == 0 ? st.size : 0;
        rv = rv == 0 ? read_head(&r, out) : rv;
        rv = rv == 0 ? check_sums(&r, out) : rv;
        fs_close(fs, r.file);
    }
    rv = rv == 0 ? check_stream(fs, path, out) : rv;
    return explain(rv, err);
}

int backup_file_scan(struct fs *fs, const char *path, const struct backup_file *b,
                     backup_record_cb cb, void *arg)
{
    struct stream_reader *s = NULL;
    struct stream_record raw = {0};
    struct stream_point at;
    int rv = open_stream(fs, path, b, &s);
    rv = rv == 0 ? stream_begin(s, &at) : rv;
    while (rv == 0 && (rv = stream_next(s, &raw)) == 1) {
        bool entry = raw.db == STREAM_DB_DIRECTORY;
        struct backup_record record = {.db = raw.db, .kind = entry ? raw.key.data : ""};
        rv = record_decode(raw.key, raw.value, &record.text, &record.size);
        if (entry && memchr(raw.key.data, 0, raw.key.size) == NULL) {
            rv = TSR_ECORRUPT;
        }
        if (rv == 0 && !cb(arg, &record)) {
            break;
        }
    }
    stream_close(s);
    return rv;
}
