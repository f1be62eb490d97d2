/* The metadata store as a stream of bytes: its format, and a reader.
 *
 *   "TSRSNAP1" | u32 version | u64 index | u64 term | digest[32]       header
 *   01 | u8 database | u32 key size | u32 value size | key | value     records of the primary
 *                                                                      databases, in order
 *   02 | u64 count of records | SHA-256 of everything before           end
 *
 * Numbers are little endian. Values have their CRC (see below), which both sides check, so a
 * damaged record never spreads. Life of a reader: stream_open -> stream_verify -> stream_begin ->
 * stream_next until 0 -> stream_close. One owner. */
#ifndef TESSERA_MODEL_STREAM_H
#define TESSERA_MODEL_STREAM_H

#include "tessera/sys/fs.h"
#include "tessera/sys/kv.h"

enum {
    STREAM_VERSION = 1,
    STREAM_VERSION_MARKS = 2,    /* the same, with mirrored images or such that can be undeleted */
    STREAM_VERSION_SETTINGS = 3, /* the same, with stored settings */
    STREAM_VERSION_MAPS = 4,     /* the same, with mapped images */
    STREAM_MAGIC_SIZE = 8,
    STREAM_RECORD = 1,
    STREAM_END = 2,
    STREAM_VALUE_MAX = 2 * 1024 * 1024,
    /* numbers of databases; meta/schema.h has all of them */
    STREAM_DB_IMAGE = 0,
    STREAM_DB_MEMBER = 2,
    STREAM_DB_HOST = 3,
    STREAM_DB_DIRECTORY = 7,
    STREAM_DB_COUNT = 9,
};
#define STREAM_MAGIC "TSRSNAP1"

struct stream_reader;

/* The state that a stream contains. */
struct stream_point {
    uint64_t index, term;
    uint8_t digest[32];
};

struct stream_record {
    unsigned db;
    struct kv_val key, value;
};

int stream_open(struct fs *fs, const char *path, struct stream_reader **out);
/* Opens the @size bytes of the file that begin at @offset. */
int stream_open_part(struct fs *fs, const char *path, int64_t offset, int64_t size,
                     struct stream_reader **out);
void stream_close(struct stream_reader *r); /* NULL is fine */
/* Reads the whole stream. TSR_ECORRUPT; TSR_ENOTSUP: it is undamaged, but of a newer version. */
int stream_verify(struct stream_reader *r);
/* Starts at the beginning. */
int stream_begin(struct stream_reader *r, struct stream_point *at);
/* 1 = a record, which is valid until the next call; 0 = the end; or an error. */
int stream_next(struct stream_reader *r, struct stream_record *out);

/* A record's value, in the store and in a stream, is  u32 crc | JSON text  with the crc of key and
 * text. */
enum { RECORD_CRC_SIZE = 4 };
uint32_t record_crc(struct kv_val key, const void *text, size_t size);
/* Checks and removes the CRC. TSR_ECORRUPT. */
int record_decode(struct kv_val key, struct kv_val value, const char **text_out, size_t *size_out);

#endif
