/* A chunk service over a simulated disk and an in-memory index, with calls that wait. */
#ifndef TEST_CHUNK_FIXTURE_H
#define TEST_CHUNK_FIXTURE_H

#include "sim_fs.h"
#include "tessera/chunk/packing.h"
#include "test.h"
#include "tessera/base/digest.h"
#include "tessera/chunk.h"
#include "tessera/chunk/verify.h"
#include "tessera/chunk/claims.h"
#include "tessera/chunk/index_check.h"
#include "tessera/chunk/orphans.h"
#include "tessera/chunk/pieces.h"
#include "virtual.h"

enum { TEST_CHUNK = 4096 };
/* Some tests open the service thousands of times, and each would clear a table of 8 MiB. */
enum { TEST_VERIFIED_MAX = 32 * 1024 };

struct host_env {
    struct virtual *v;
    struct fs *fs;
    struct kv *kv;
    struct kv_ops kv_ops; /* as the store's, but closing keeps it: the disk outlives the process */
    const struct kv_ops *kv_real;
    uint64_t id;
    struct chunks *chunks;
    int64_t reserve_bytes;
    uint64_t trash_keep_ms, reservation_ms;
};

extern unsigned env_closed; /* how often an index was closed */

void env_init(struct host_env *e, struct virtual *v, uint64_t id);
int env_try_open(struct host_env *e, struct err *err);

/* Lets the check of the index run, if the start has begun one. */
void env_await_check(struct host_env *e);
void env_open(struct host_env *e);
void env_close(struct host_env *e);
void env_end(struct host_env *e);

/* --- calls that wait ------------------------------------------------------------------------ */

struct waiting {
    bool done;
    int status;
};

#define WAITING_CB(name)                                                    \
    static inline void waiting_##name(struct chunk_##name *req, int status) \
    {                                                                       \
        *(struct waiting *)req->arg = (struct waiting){true, status};       \
    }
WAITING_CB(put)
WAITING_CB(have)
WAITING_CB(get)
WAITING_CB(open)
WAITING_CB(seal)
WAITING_CB(session_end)
WAITING_CB(sessions_idle)
WAITING_CB(manifest_get)
WAITING_CB(manifest_has)
WAITING_CB(manifest_mark)
WAITING_CB(manifest_drop)
WAITING_CB(list)
WAITING_CB(collect)
WAITING_CB(pin_change)
WAITING_CB(check)
WAITING_CB(memo_put)
WAITING_CB(piece_keep)
WAITING_CB(pieces_drop)
WAITING_CB(claims_change)
WAITING_CB(orphans_list)
WAITING_CB(orphans_remove)

/* clang-format off */
#define waiting_cb(req) _Generic((req), \
    struct chunk_put *: waiting_put, \
    struct chunk_have *: waiting_have, \
    struct chunk_get *: waiting_get, \
    struct chunk_open *: waiting_open, \
    struct chunk_seal *: waiting_seal, \
    struct chunk_session_end *: waiting_session_end, \
    struct chunk_sessions_idle *: waiting_sessions_idle, \
    struct chunk_manifest_get *: waiting_manifest_get, \
    struct chunk_manifest_has *: waiting_manifest_has, \
    struct chunk_manifest_mark *: waiting_manifest_mark, \
    struct chunk_manifest_drop *: waiting_manifest_drop, \
    struct chunk_list *: waiting_list, \
    struct chunk_collect *: waiting_collect, \
    struct chunk_pin_change *: waiting_pin_change, \
    struct chunk_check *: waiting_check, \
    struct chunk_memo_put *: waiting_memo_put, \
    struct chunk_claims_change *: waiting_claims_change, \
    struct chunk_orphans_list *: waiting_orphans_list, \
    struct chunk_orphans_remove *: waiting_orphans_remove, \
    struct chunk_piece_keep *: waiting_piece_keep, \
    struct chunk_pieces_drop *: waiting_pieces_drop)
/* clang-format on */

/* Starts a request of any kind on loop @on. Its end is noted in the struct waiting at @w. */
#define start_on(on, chunks, call, req, w) \
    ((req)->loop = (on), (req)->cb = waiting_cb(req), (req)->arg = (w), (call)((chunks), (req)))
#define start_call(e, call, req, w) start_on(&(e)->v->loop, (e)->chunks, call, req, w)

int wait_for_end(struct virtual *v, struct waiting *w);

/* Runs a request of any kind, and returns its status. */
#define wait_call(e, call, req) \
    wait_for_end((e)->v, (start_call(e, call, req, &(struct waiting){0}), (req)->arg))

typedef void (*chunk_list_fn)(struct chunks *c, struct chunk_list *req);
typedef void (*chunk_pin_fn)(struct chunks *c, struct chunk_pin_change *req);

void session_id(unsigned session, uint8_t id[SESSION_ID_SIZE]);

/* Content number @n: @size bytes and their name. */
void content(unsigned n, uint8_t *data, size_t size, struct chunk_id *id);
struct chunk_id content_id(unsigned n);
int env_put(struct host_env *e, unsigned session, unsigned n);
int env_get(struct host_env *e, unsigned n);

/* A manifest of these contents; freed by the caller. */
void manifest_of(const unsigned *contents, uint32_t count, char **data, size_t *size,
                 struct chunk_id *id);
int env_seal(struct host_env *e, unsigned session, const unsigned *contents, uint32_t count,
             struct chunk_id *id_out);
int env_manifest_get(struct host_env *e, const struct chunk_id *id);
int env_manifest_has(struct host_env *e, const struct chunk_id *id);
int env_manifest_mark(struct host_env *e, const struct chunk_id *id);
int env_manifest_drop(struct host_env *e, const struct chunk_id *id);
bool env_in_piece(struct host_env *e, const struct chunk_id *id);
int env_session_end(struct host_env *e, unsigned session);
size_t env_collect(struct host_env *e);
void chunk_path(unsigned n, char out[128]);
bool env_has_file(struct host_env *e, unsigned n);
bool env_has_manifest_file(struct host_env *e, const struct chunk_id *id);

#endif
