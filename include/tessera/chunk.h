/* Bytes on this host: chunks named by their SHA-256, manifests, and who needs them.
 *
 * `chunk_store` is the small interface of a store, which today keeps files. `struct chunks` is what
 * the layers above use: it is asynchronous and works from any loop. It keeps reservations and
 * references in an index of this host, which is a kv store of its own and is rebuilt from the files
 * when it is lost or damaged.
 *
 * A chunk lives like this. A put or "have" under a session reserves it in the index. The seal of a
 * manifest turns that into a reference. When the manifest is dropped and no reservation is left,
 * collection marks the chunk `deleting` in one index transaction, moves the file to the trash, and
 * removes the row; a put waits meanwhile. A file that the index cannot explain is an orphan, and
 * stays. A file under its final name is always complete. No clock protects anything. */
#ifndef TESSERA_CHUNK_H
#define TESSERA_CHUNK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "tessera/base/buf.h"
#include "tessera/base/digest.h"
#include "tessera/base/err.h"
#include "tessera/base/id.h"
#include "tessera/model/manifest.h"
#include "tessera/chunk/store.h"
#include "tessera/sys/frame_memory.h"
#include "tessera/sys/fs.h"
#include "tessera/sys/kv.h"
#include "tessera/sys/loop.h"

enum { SESSION_ID_SIZE = 16 };

/* --- the service ---------------------------------------------------------------------------- */
struct chunks;
struct buf_budget;
struct chunks_options {
    struct chunk_store *store; /* taken over by the service */
    /* taken over; opened with chunk_index_databases, and it must sync every commit */
    struct kv *index;
    struct pool *disk_pool;  /* any number of threads */
    struct pool *index_pool; /* one thread: the only writer of the index */
    struct pool *cpu_pool;
    struct loop *loop; /* for timers of its own (collection), e.g. the control loop */
    uint32_t chunk_bytes;
    bool verify_always;
    size_t verified_max; /* how many chunks are remembered as verified; 0: about a million */
    /* 24 h after its last use in this process a session expires; after a restart the time starts
     * over */
    uint64_t reservation_ms;
    int64_t reserve_bytes;  /* free space that puts leave alone; below it they get TSR_ENOSPC */
    uint64_t trash_keep_ms; /* how long discarded data stays in the trash; may be 0 */
    struct buf_budget *check_budget; /* for chunks that are checked in batches; NULL: no limit */
    void (*sleep_ms)(unsigned ms);   /* for pauses between attempts to read; NULL: no pauses */
    /* Blocking, any thread: durably keeps older releases from starting on this host. No chunk is
     * stored packed before it has succeeded (chunk/packing.h). It may be NULL. */
    int (*mark_packed)(void *arg);
    void *arg;
};
extern const char *const chunk_index_databases[];
extern const unsigned chunk_index_database_count;
/* Blocking, but it reads only the names of the manifests. An index that is new or was not closed in
 * order is checked afterwards (chunk/index_check.h). After a failure the caller still owns store
 * and index. */
int chunks_open(const struct chunks_options *options, struct chunks **out, struct err *err);
/* Thread: that of options->loop. All requests must have ended; new ones get TSR_ECANCELED. This
 * blocks at the end. A running collection stops at its next step on its pool thread. So free the
 * disk pool and then the index pool after this call, and only then open the index again. */
void chunks_close(struct chunks *c);
uint32_t chunks_chunk_bytes(const struct chunks *c);

/* --- requests ------------------------------------------------------------------------------- */
/* Each kind of request has its own type, which begins with CHUNK_REQ_FIELDS. The caller owns the
 * request, sets `loop`, `cb` and the inputs, and may not touch it until `cb` runs. That happens
 * exactly once, on `loop`, and never before the call returns. */
#define CHUNK_REQ_FIELDS(type)                 \
    struct loop *loop;                         \
    void (*cb)(struct type * req, int status); \
    void *arg;                                 \
    struct chunk_req base

/* The private part of every request, which carries it between the threads. */
struct chunk_req {
    struct work work;
    struct chunks *chunks;
    struct loop *loop;
    struct chunk_req *next;                     /* in the queue of the index thread */
    int (*step)(struct chunk_req *, void *txn); /* what the index thread does for it */
    void (*then)(struct chunk_req *);    /* what follows on the index thread, after the commit */
    void (*deliver)(struct chunk_req *); /* runs the caller's callback */
    int status;
    int cause; /* the error that the caller gets after the index has recorded a failure */
    const struct chunk_id *lost; /* the chunk that the index shall note as lost */
};

/* A compressor can be wrong, so a frame counts as a copy only when somebody has unpacked it. */
enum frame_check {
    FRAME_CHECKED,     /* `data` was unpacked from it, here or by a peer */
    FRAME_CHECK_HERE,  /* it is new, and the store unpacks it before writing it */
    FRAME_CHECK_THERE, /* it is new, and on its way to a peer: see chunk_put_confirm */
};

/* Stores one chunk under @session. The caller has computed id = SHA-256 of the data, also for data
 * from peers. 0: the chunk is complete here, and the seal makes it durable. TSR_ENOSPC, TSR_EIO.
 *
 * A frame that a peer has proven needs no `data`, but its CRC. If the chunk would then have to be
 * stored plain, the result is TSR_EBUSY. */
struct chunk_put {
    CHUNK_REQ_FIELDS(chunk_put);
    uint8_t session[SESSION_ID_SIZE];
    struct chunk_id id;
    const void *data;
    size_t size;
    const void *frame; /* of `data`, if the caller has one; else the store packs it if need be */
    size_t frame_size;
    enum frame_check check;
    /* The frame's CRC32C from before it was checked. A frame that has changed since is not stored.
     */
    bool has_frame_crc;
    uint32_t frame_crc;
    bool verify; /* hash a copy that is here already, even if it was verified before */
    /* out */
    bool existed;
    size_t room; /* that its new file takes, or would have taken on a disk that is full */
    /* private */
    bool was_lost, unconfirmed;
    unsigned ends_seen;
    uint64_t stamp[4]; /* of the unconfirmed file */
};
void chunk_put(struct chunks *c, struct chunk_put *req);
/* A peer has unpacked the frame of this finished put, and found the chunk's name. Until then, a
 * file that was written with FRAME_CHECK_THERE is not verified, so the seal or its first reader
 * would unpack and hash it. Thread: any. */
void chunk_put_confirm(struct chunks *c, const struct chunk_put *req);

/* Answers which of @ids are here, and reserves these for @session in the same step. A chunk is here
 * only if this host wrote or verified it, so this hashes the others. A bad one goes to the
 * quarantine, and the put that follows heals it. */
struct chunk_have {
    CHUNK_REQ_FIELDS(chunk_have);
    uint8_t session[SESSION_ID_SIZE];
    const struct chunk_id *ids;
    size_t id_count;
    uint8_t *present; /* the caller's array of id_count bytes, which are set to 0 or 1 */
    /* out: the room of those that came out of the trash, which counted as free */
    int64_t from_trash;
};
void chunk_have(struct chunks *c, struct chunk_have *req);

/* Reads one chunk into @buffer and verifies it. It is hashed unless its stamp says that it was
 * hashed after it was written, and its CRC32C is the same. TSR_ENOENT; TSR_ECORRUPT: this copy was
 * bad and is in the quarantine now. */
struct chunk_get {
    CHUNK_REQ_FIELDS(chunk_get);
    struct chunk_id id;
    void *buffer; /* at least chunk_bytes */
    bool verify;  /* hash it even if it was verified before */
    /* The caller hashes the bytes itself if `unverified` says so. If they are wrong, it reads them
     * again with `verify`, which moves a bad copy to the quarantine. */
    bool caller_hashes;
    bool receiver_hashes; /* the same for another machine; `verify_always` overrides it */
    /* The caller may set one of these two, which matter if the chunk is stored packed. */
    struct chunk_frame *frame_out; /* gets the frame as well */
    bool takes_frame;              /* the buffer gets the frame instead of the plain bytes */
    /* out */
    size_t size_out;       /* of the plain chunk */
    size_t frame_size_out; /* not 0: the buffer has a frame */
    bool unverified;       /* the hash was due, and was left to the caller or the receiver */
    /* private */
    struct chunk_place place; /* of the file that was read, which is closed again */
    bool hashes;
};
void chunk_get(struct chunks *c, struct chunk_get *req);
/* The caller has hashed the bytes of that finished get, and they were right. Any thread. */
void chunk_get_verified(struct chunks *c, const struct chunk_get *req);

/* Opens a verified chunk as a file range whose pages are in memory, for sendfile. Fails like
 * chunk_get, and with TSR_ENOTSUP if it is stored packed or there is no file descriptor. `place`
 * then has only its `stamp`, and an `fd` that is negative if the chunk can never be a file range.
 */
struct chunk_open {
    CHUNK_REQ_FIELDS(chunk_open);
    struct chunk_id id;
    bool verify;     /* hash it even if it was verified before */
    bool only_looks; /* read nothing, and answer TSR_ENOTSUP for any file that is there */
    /* out */
    struct chunk_place place; /* return it with chunk_release */
    bool hash_due;            /* the file had not been verified lately */
};
void chunk_open(struct chunks *c, struct chunk_open *req);
void chunk_release(struct chunks *c, struct chunk_place *place); /* any thread */

/* For whom a manifest is stored here (chunk/claims.h). The index stores these letters. */
enum chunk_claim_kind {
    CLAIM_NONE = 0,
    CLAIM_SESSION = 's',  /* it was sealed under the session `name`, in hexadecimal digits */
    CLAIM_STAGED = 'g',   /* at `index` of the log, the image `name` had it as staged data */
    CLAIM_IMAGE = 'i',    /* at `index` of the log, the image `name` was active with it */
    CLAIM_UNDELETE = 'n', /* the image `name` was undeleted; `index` is that time */
    CLAIM_PIECE = 'p',    /* it was sent as a piece, and is needed while a piece's row names it */
    CLAIM_STRAY_PIECE = 'q', /* it is a piece of an upload that the log does not know */
    CLAIM_COPY = 'c',        /* a repair has sealed it, and the disks lack a copy of that claim */
    CLAIM_UNKNOWN = 'u',     /* it was here without a claim when it got its first one */
    CLAIM_REMOVED = 'r',     /* an operator has removed it as an orphan */
};
enum { CHUNK_CLAIM_NAME = 36 };
struct chunk_claim {
    enum chunk_claim_kind kind;
    char name[CHUNK_CLAIM_NAME + 1];
    uint64_t index;
};

/* Makes this host a holder of a manifest. All its chunks must be here, by the rule of chunk_have.
 * They are synced with their directories, the manifest is written and synced, and the references
 * are taken in one transaction. The session's reservations on these chunks end. It can be repeated.
 * TSR_ENOENT: `missing` lists the chunks that are not here. */
struct chunk_seal {
    CHUNK_REQ_FIELDS(chunk_seal);
    uint8_t session[SESSION_ID_SIZE];
    struct chunk_id id; /* the name of the manifest */
    const void *data;   /* the encoded manifest */
    size_t size;
    bool incomplete;          /* succeed although chunks are missing, and note these as lost */
    struct chunk_claim claim; /* of a repair; CLAIM_NONE: the session claims it */
    /* out */
    struct chunk_id *missing; /* malloc'ed */
    size_t missing_count;
    /* private */
    struct manifest manifest;
};
void chunk_seal(struct chunks *c, struct chunk_seal *req);

/* Ends the session's reservations, because its upload succeeded or was aborted. Later calls under
 * this session get TSR_ECANCELED. */
struct chunk_session_end {
    CHUNK_REQ_FIELDS(chunk_session_end);
    uint8_t session[SESSION_ID_SIZE];
};
void chunk_session_end(struct chunks *c, struct chunk_session_end *req);

/* Lists sessions that may have reservations here and were not used for @idle_ms, including sessions
 * from before a restart. If there are many, the list has some of them. */
struct chunk_sessions_idle {
    CHUNK_REQ_FIELDS(chunk_sessions_idle);
    uint64_t idle_ms;
    /* out */
    uint8_t (*sessions)[SESSION_ID_SIZE]; /* malloc'ed */
    size_t session_count;
};
void chunk_sessions_idle(struct chunks *c, struct chunk_sessions_idle *req);

/* Reads the manifest named @id and verifies it. TSR_ENOENT, TSR_ECORRUPT. */
struct chunk_manifest_get {
    CHUNK_REQ_FIELDS(chunk_manifest_get);
    struct chunk_id id;
    /* out */
    struct manifest manifest; /* free it with manifest_free */
};
void chunk_manifest_get(struct chunks *c, struct chunk_manifest_get *req);

/* Whether a sealed replica of manifest @id is here: 0 or TSR_ENOENT. */
struct chunk_manifest_has {
    CHUNK_REQ_FIELDS(chunk_manifest_has);
    struct chunk_id id;
    /* out, with TSR_ENOENT and several disks: it is sealed, but a chunk is on no working disk */
    bool incomplete;
};
void chunk_manifest_has(struct chunks *c, struct chunk_manifest_has *req);
/* The same from the index alone, without waiting; the replica may be about to be dropped. False
 * also if the index cannot be read. Any thread that may read stores. */
bool chunk_manifest_here(struct chunks *c, const struct chunk_id *id);
/* Whether a replica here needs the chunk, also from the index alone. With @known the answer
 * includes chunks that are known to be lost. */
bool chunk_is_needed(struct chunks *c, const struct chunk_id *id, bool known);
/* A download reads the replica of manifest id, which need not be here. Until the release it is
 * neither marked nor dropped. Any thread. */
void chunk_manifest_hold(struct chunks *c, const struct chunk_id *id);
void chunk_manifest_release(struct chunks *c, const struct chunk_id *id);
/* Takes the list of manifests that were sealed here since the last call, malloc'ed. The replicator
 * looks at them to drop those that no image wants, because a seal whose image was never activated
 * leaves no other trace. Any thread. TSR_ETOOBIG: the list is incomplete, because there were too
 * many or memory ran out, so list them all. */
int chunks_sealed_take(struct chunks *c, struct chunk_id **ids_out, size_t *count_out);

/* The first step of a drop. Marks the manifest if no session and no download needs it now, else
 * TSR_EBUSY. Any seal of it makes the mark invalid. Before the drop, the caller waits for
 * meta_barrier and then checks that no image wants the manifest. This is safe because a session
 * ends only after its activation was decided. The mark adds the claims that only the disks have. */
struct chunk_manifest_mark {
    CHUNK_REQ_FIELDS(chunk_manifest_mark);
    struct chunk_id id;
    /* private */
    struct buf on_disks;
};
void chunk_manifest_mark(struct chunks *c, struct chunk_manifest_mark *req);

enum chunk_drop_reason {
    DROP_SURPLUS, /* other hosts have verified their replicas */
    DROP_ENDED,   /* all claims have ended */
    DROP_DELETED, /* the same, and a user has deleted the image: the data is due in the trash */
};
/* The replica is no longer wanted here. Its references end, and its chunks are collected later.
 * TSR_EBUSY: a session or a download needs it. TSR_ENOENT. */
struct chunk_manifest_drop {
    CHUNK_REQ_FIELDS(chunk_manifest_drop);
    struct chunk_id id;
    enum chunk_drop_reason reason;
    bool if_marked; /* TSR_EBUSY also if its mark is no longer valid */
    /* private */
    bool begun;
    struct manifest manifest;
};
void chunk_manifest_drop(struct chunks *c, struct chunk_manifest_drop *req);

struct chunk_list {
    CHUNK_REQ_FIELDS(chunk_list);
    /* out */
    struct chunk_id *ids; /* malloc'ed */
    size_t count;
};
/* Lists all sealed manifests here. */
void chunk_manifest_list(struct chunks *c, struct chunk_list *req);

/* Moves chunks without references and reservations to the trash now, in slices. */
struct chunk_collect {
    CHUNK_REQ_FIELDS(chunk_collect);
    /* out */
    size_t deleted;
};
void chunk_collect(struct chunks *c, struct chunk_collect *req);

/* --- pins: replicas that this host keeps whatever their placement says ---------------------- */
/* Pins are rows in the index, each with a name. They survive a restart and a rebuild of the other
 * rows. The replicator fetches what is missing of the pinned images. Functions without a request
 * may run on any thread. */
enum { CHUNK_PIN_NAME = 36 };
struct chunk_pin {
    char name[CHUNK_PIN_NAME + 1]; /* the id of the image */
    struct chunk_id manifest;
    int64_t asked_us, here_us,
        read_us; /* wall clock: when it was asked for, complete here, and last read; 0 = never */
    uint64_t reads;
};
struct chunk_pin_change {
    CHUNK_REQ_FIELDS(chunk_pin_change);
    const struct chunk_pin *pins;
    size_t pin_count;
};
/* Adds pins with their name, manifest and asked_us. A pin that exists already stays as it is, or
 * gets the new manifest. Durable at 0. */
void chunk_pin_add(struct chunks *c, struct chunk_pin_change *req);
/* Removes the pins of these names, if they exist. Durable at 0. */
void chunk_pin_remove(struct chunks *c, struct chunk_pin_change *req);
/* Lists all pins in order of name, malloc'ed. Returns 0 or an error of the store. */
int chunk_pins(struct chunks *c, struct chunk_pin **pins_out, size_t *count_out);
bool chunk_pin_exists(struct chunks *c, const char *name);
/* Increases when pins are added or removed. */
unsigned chunk_pin_changes(struct chunks *c);
/* Notes soon that a pinned image was read, or that it is complete here now. Nothing happens if
 * there is no such pin. */
enum chunk_pin_event { CHUNK_PIN_READ, CHUNK_PIN_HERE };
void chunk_pin_note(struct chunks *c, const char *name, enum chunk_pin_event event);

struct chunks_stats {
    int64_t total_bytes, available_bytes;
    enum chunk_disk disk;
    uint64_t disk_bad_ms; /* since when the disk is in trouble (loop_now_ms); 0: it is fine */
    uint64_t chunk_count, manifest_count, bad_count, deleting_count, reserved_count, lost_count;
    uint64_t orphan_count; /* chunks; chunk/orphans.h */
    uint64_t bad_ms;       /* when the last bad one was found (loop_now_ms) */
};
void chunks_stats(struct chunks *c, struct chunks_stats *out); /* any thread, cached values */
/* How many bytes puts may still store, as far as this is known; INT64_MAX if it is unknown. Any
 * thread. */
int64_t chunks_room(struct chunks *c);

/* --- the cutter (pure): a stream into chunks ------------------------------------------------ */
/* Fills buffers of chunk_bytes that the caller provides, and says when one is full. See
 * src/chunk/cutter.c. */
struct cutter {
    uint32_t chunk_bytes;
    uint8_t *buffer; /* being filled; NULL = the caller must set one */
    size_t fill;
    uint64_t total;
};
void cutter_init(struct cutter *c, uint32_t chunk_bytes);
/* Copies as much of *data as fits into the buffer, which must be set. Returns true when it is
 * full. */
bool cutter_feed(struct cutter *c, const uint8_t **data, size_t *size);
/* Whether all bytes are zero, by vector instructions. */
bool chunk_data_is_zero(const void *data, size_t size);

#endif
