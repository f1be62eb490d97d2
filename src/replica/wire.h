/* Heads of the chunk calls between hosts. They are little-endian and have a fixed layout
 * (docs/internals/protocol.md):
 *
 *   CHUNK_HAVE    session 16, count u32, ids         -> head: one byte for each id (enum wire_have)
 *   CHUNK_PUT     session 16, id 32; body: data      -> head: existed u8
 *   CHUNK_PULL    session 16, id 32, source u64, size u32, batch u8 -> head: existed u8
 *                 body, if the frame or the plain bytes are proven: size u32, CRC32C u32
 *   CHUNK_GET     id 32                              -> body: data
 *   MANIFEST_GET  id 32                              -> body: encoded manifest
 *   SEAL          session 16, id 32; body: manifest  -> 0, or TSR_ENOENT with body: missing ids
 *   SEAL_STEPS    session 16                         -> head: steps u32
 *   SESSION_END   session 16
 *   CHECK         id 32, next u32: the chunk to begin with
 *                 -> head: count u32, next u32, bytes u64, hurt 32; or TSR_ENOENT
 *   NEED          for each entry of a trash: kind u8, id 32
 *                 -> head: partial u8, and one byte for each entry (enum chunk_need_answer) */
#ifndef REPLICA_WIRE_H
#define REPLICA_WIRE_H

#include <endian.h>
#include <string.h>

#include "tessera/chunk.h"

enum {
    WIRE_SESSION_ID = SESSION_ID_SIZE + 32, /* head of CHUNK_PUT and SEAL */
    WIRE_HAVE_ONE = SESSION_ID_SIZE + 4 + 32,
    WIRE_PULL = WIRE_SESSION_ID + 8 + 4 + 1,
    WIRE_PROOF = 4 + 4,
    WIRE_HAVE_MAX = 16 * 1024, /* ids in one question */
    WIRE_NEED_ENTRY = 1 + 32,
    WIRE_NEED_MAX = 1024, /* entries in one question */
    WIRE_CHECK = 32 + 4,
    WIRE_CHECKED = 4 + 4 + 8 + 32,
};

enum wire_have {
    WIRE_HAVE_NOT,
    WIRE_HAVE_FILE, /* not sent any more */
    WIRE_HAVE_VERIFIED,
};

static inline void wire_session_id(uint8_t *out, const uint8_t *session, const struct chunk_id *id)
{
    memcpy(out, session, SESSION_ID_SIZE);
    memcpy(out + SESSION_ID_SIZE, id->bytes, 32);
}

static inline void wire_have_one(uint8_t *out, const uint8_t *session, const struct chunk_id *id)
{
    static const uint8_t one[4] = {1, 0, 0, 0};
    memcpy(out, session, SESSION_ID_SIZE);
    memcpy(out + SESSION_ID_SIZE, one, 4);
    memcpy(out + SESSION_ID_SIZE + 4, id->bytes, 32);
}

/* Whether the digest of a pulled chunk may wait for those of others. */
enum wire_batch {
    WIRE_BATCH_NO,
    WIRE_BATCH_OPEN, /* for the pulls from that source that are under way */
    WIRE_BATCH_MORE, /* also for one that follows soon */
};

static inline void wire_pull(uint8_t *out, const uint8_t *session, const struct chunk_id *id,
                             uint64_t source, uint32_t size, enum wire_batch batch)
{
    wire_session_id(out, session, id);
    memcpy(out + WIRE_SESSION_ID, &(uint64_t){htole64(source)}, 8);
    memcpy(out + WIRE_SESSION_ID + 8, &(uint32_t){htole32(size)}, 4);
    out[WIRE_PULL - 1] = (uint8_t)batch;
}

/* It travels as the body of the call. */
static inline void wire_proof(uint8_t out[WIRE_PROOF], uint32_t size, uint32_t crc)
{
    const uint32_t fields[] = {htole32(size), htole32(crc)};
    memcpy(out, fields, WIRE_PROOF);
}

#endif
