/* Frames of peer calls and of consensus links. The codecs are pure and fuzzed. Numbers are
 * little-endian.
 *
 *   Call:       0 version u8 | 1 type u8 | 2 flags u16 | 4 call u32 | 8 length u32
 *               12 head length u32 | 16 head | body; length = 4 + head + body
 *   Consensus:  0 version u8 | 1 kind u8 | 2 zero u16 | 4 length u32 | 8 bytes
 *
 * The flags of a reply have bit 15 and the negated code in bits 0 to 11. In a request, bit 13 says
 * that another one of its type follows at once.
 * Bit 14, in both, says that the body is packed (packed.h). The header then continues with the size
 * of the unpacked body: 16 body size u32 | 20 head | packed body.
 * Bit 12 says that the body is a zstd frame, or in a request without a body, that the reply's may
 * be. Bit 11 in a request for a chunk says that the caller hashes it.
 *
 * The code checks every header completely before it allocates anything for what follows. */
#ifndef PEER_FRAME_H
#define PEER_FRAME_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "peer/packed.h"
#include "tessera/peer.h"

enum {
    FRAME_VERSION = 1,
    FRAME_HEADER = 16,
    FRAME_HEADER_PACKED = 20,
    FRAME_FLAG_REPLY = 0x8000,
    FRAME_FLAG_PACKED = 0x4000,
    FRAME_FLAG_MORE = 0x2000,
    FRAME_FLAG_ZSTD = 0x1000,
    FRAME_FLAG_HASHES = 0x0800,
    FRAME_CODE_MASK = 0x0fff
};

struct frame {
    uint8_t type;
    bool reply;
    bool zstd;
    bool more, caller_hashes; /* requests only */
    int code;                 /* replies: 0 or negative */
    uint32_t call;
    size_t head_size, body_size;
    size_t packed_size; /* size of a packed body on the wire; 0: it is not packed */
};

/* Returns the size of the header: FRAME_HEADER, or FRAME_HEADER_PACKED for a packed body. */
size_t frame_encode(const struct frame *f, uint8_t *out);
/* Decodes the first FRAME_HEADER bytes. TSR_EPROTO: wrong version, type, flags or sizes. The
 * unpacked size of a packed body is not known yet. */
int frame_decode(const uint8_t in[FRAME_HEADER], struct frame *out);

/* A client begins a connection for large bodies with a HELLO. After one that succeeds, frames may
 * have all flags and packed bodies. Only 2.1.0 reads the heads, which have a bit for each of these
 * abilities in a u32. */
#define HELLO_REQUEST "\x01\0\0\0"
#define HELLO_REPLY "\x0f\0\0\0"
enum { HELLO_SIZE = 4 };

/* Cuts a stream of bytes into frames. After FRAME_READY the owner looks at `frame` and provides
 * memory with frame_stream_place, or none, to skip the payload. After FRAME_COMPLETE it takes what
 * it placed and continues. */
enum frame_event { FRAME_MORE = 0, FRAME_READY = 1, FRAME_COMPLETE = 2 };
enum frame_state { FRAME_IN_HEADER, FRAME_UNPLACED, FRAME_IN_PAYLOAD };

struct frame_stream {
    enum frame_state state;
    uint8_t header[FRAME_HEADER_PACKED];
    size_t have; /* bytes of header, then of payload */
    struct frame frame;
    uint8_t *head, *body;
    struct unpacker unpacker;
};

void frame_stream_init(struct frame_stream *s);
/* Takes bytes from *data, and returns an event or TSR_EPROTO. Call it again until it returns
 * FRAME_MORE. */
int frame_stream_feed(struct frame_stream *s, const uint8_t **data, size_t *size);
/* NULL for head or body: that part is skipped. */
void frame_stream_place(struct frame_stream *s, void *head, void *body);
/* What is left of the present frame's body is skipped. */
void frame_stream_skip_body(struct frame_stream *s);
/* Whether a frame is incomplete. */
bool frame_stream_inside(const struct frame_stream *s);

enum { RAFT_FRAME_HEADER = 8, RAFT_FRAME_MAX = 8 * 1024 * 1024, RAFT_HELLO_MAX = 1024 };
enum raft_frame_kind { RAFT_FRAME_HELLO = 1, RAFT_FRAME_MESSAGE = 2, RAFT_FRAME_REFUSED = 3 };
enum { RAFT_REFUSED_SIZE = RAFT_FRAME_HEADER + 4 };

void raft_frame_encode(enum raft_frame_kind kind, size_t size, uint8_t out[RAFT_FRAME_HEADER]);
/* The opposite direction, in answer to a hello: the negated code as u32. */
void raft_refused_encode(int code, uint8_t out[RAFT_REFUSED_SIZE]);
int raft_refused_decode(const uint8_t in[RAFT_REFUSED_SIZE], int *code_out);
/* @size_max: RAFT_HELLO_MAX before the hello, and RAFT_FRAME_MAX afterwards. */
int raft_frame_decode(const uint8_t in[RAFT_FRAME_HEADER], size_t size_max,
                      enum raft_frame_kind *kind_out, size_t *size_out);

enum { RAFT_CLUSTER_ID_MAX = 100, RAFT_ADDRESS_MAX = 128 };
/* The first frame of a consensus link: raft id u64, life (starts, mark, log end: u64 each), cluster
 * id (u32 length, bytes), address (same). */
struct raft_hello {
    uint64_t raft_id;
    struct peer_life life;
    char cluster_id[RAFT_CLUSTER_ID_MAX];
    char address[RAFT_ADDRESS_MAX];
};
/* @out has RAFT_HELLO_MAX bytes. Returns the size. */
size_t raft_hello_encode(const struct raft_hello *hello, uint8_t *out);
int raft_hello_decode(const void *data, size_t size, struct raft_hello *out);

#endif
