/* What the parts of uploads in pieces share. Private to image/pieces/. */
#ifndef IMAGE_PIECES_PIECES_H
#define IMAGE_PIECES_PIECES_H

#include "image/upload/hosts.h"
#include "tessera/base/id.h"
#include "tessera/base/list.h"
#include "tessera/base/map.h"
#include "tessera/chunk/pieces.h"
#include "tessera/image/pieces.h"

/* --- record.c: the directory entry ---------------------------------------------------------- */
/* {id name project_id size piece_bytes state host error error_status error_reason created_at
 * expires_at version}; `name` is the id of the image, and names are unique, so an image has only
 * one entry. `dropped_at` is set while the upload has given its room to others (upload/room.c).
 *
 * Older versions do not know the following members, and copy them when they change an entry:
 *   fingerprint  what the client recognizes the upload by
 *   seal_digest  the digest that the pieces must have, from the last seal
 *   digest       the digest of the pieces that became the image, from the check that read them
 *   unreadable   {number: at_us} of pieces that hosts list and cannot deliver
 *   expired      the version of the entry with which the upload expired (keeper.c) */

enum { PIECES_DIGEST_TEXT = 65 };

enum pieces_state { PIECES_COMING, PIECES_CHECKING, PIECES_COMPLETE, PIECES_FAILED };

/* An entry in parsed form. Texts are borrowed from it. */
struct pieces_upload {
    const char *id, *image;
    uint8_t key[SESSION_ID_SIZE]; /* the bytes of the id, which name its pieces on the hosts */
    enum pieces_state state;
    int64_t size, created_at, expires_at; /* expires_at 0: never */
    int64_t dropped_at;                   /* when its pieces were given up for others; 0: no */
    uint32_t piece_bytes, count;
    uint64_t host;            /* the host that checks */
    bool expired;             /* it only waits until its image is deleted */
    const json_t *unreadable; /* may be NULL */
};
/* TSR_ECORRUPT: the entry is not valid. TSR_ENOTSUP: a newer version has given it a state that is
 * unknown here; everything else in *out is set. */
int pieces_read(const json_t *entry, struct pieces_upload *out);
/* The same for a client's request. @err says what is wrong, and an unknown state is
 * TSR_EUNAVAILABLE. */
int pieces_read_or_say(const json_t *entry, struct pieces_upload *out, struct err *err);
uint32_t pieces_size(const struct pieces_upload *u, uint32_t number);
const char *pieces_state_name(enum pieces_state state);
/* Finds an upload of the caller. *entry_out: a new reference. TSR_ENOENT also if the caller may not
 * upload to its image. */
int pieces_find(struct image_ctx *ctx, const struct caller *caller, const char *id,
                json_t **entry_out, struct err *err);
/* The same for an upload in any state. */
int pieces_find_entry(struct image_ctx *ctx, const struct caller *caller, const char *id,
                      json_t **entry_out, struct err *err);
/* 0 if the caller may see the upload of @entry, which takes the rights to read its image and to
 * upload to it. TSR_ENOENT: the caller may not, or the upload is over. */
int pieces_visible(struct meta_view *view, const struct caller *caller, const json_t *entry);
/* TSR_ECONFLICT if an upload in @state accepts no pieces. */
int pieces_accepted(enum pieces_state state, struct err *err);
/* The same for the upload @id, as the store knows it now. */
int pieces_still_accepted(struct image_ctx *ctx, const char *id, struct err *err);
/* All entries, in the order of their ids. A new reference. @before: what an earlier call returned,
 * or NULL. Entries that are the same since are taken from there, because parsing is most of the
 * work. */
int pieces_entries(struct meta_view *view, const json_t *before, json_t **array_out);
/* The one with this id, borrowed, or NULL. */
json_t *pieces_entry(const json_t *entries, const char *id);
/* How many uploads of a project can be unfinished at a time. */
enum { PIECES_PROJECT_MAX = 1000 };
/* A dir.put that sets the entry's @state, the host that checks (0: none) and the reason (NULL:
 * nothing went wrong), and restarts its life. It only succeeds if nobody else has changed the
 * entry. NULL: out of memory. */
json_t *pieces_change(struct image_ctx *ctx, const json_t *entry, enum pieces_state state,
                      uint64_t host, const struct err *why);
/* Adds to a @command of pieces_change that the hosts cannot deliver @piece, so that it counts as
 * missing until it is sent again. */
int pieces_note_unreadable(json_t *command, const struct chunk_piece *piece);
/* The same entry, marked as expired. */
json_t *pieces_expire(const json_t *entry);
/* The same entry for another project, "" for none. */
json_t *pieces_give(const json_t *entry, const char *project);
/* The same entry with its life restarted: the whole, or 1/@part of it. */
json_t *pieces_renew(struct image_ctx *ctx, const json_t *entry, unsigned part);
/* The part of its life that remains for an upload that was refused for lack of room: a quarter of
 * an hour, by default. */
enum { PIECES_LACKS_PART = 96 };
/* The upload was refused for lack of room. It ends soon if its client does not go on. */
void pieces_room_lacks(struct image_ctx *ctx, const json_t *entry);
/* Fails the upload for lack of room. All hosts drop its pieces. */
json_t *pieces_yield(struct image_ctx *ctx, const json_t *entry);
json_t *pieces_delete(const json_t *entry);
/* Sends one of these commands, or nothing for NULL, and ignores the outcome. If it is refused,
 * somebody else has just changed the entry. */
void pieces_submit(struct image_ctx *ctx, json_t *command);
/* What clients see of it, without hosts. A new reference. */
json_t *pieces_render(const json_t *entry);
/* 0: never. */
int64_t pieces_expiry(const struct image_ctx *ctx, unsigned part);

/* --- wire.h's part: heads of the calls, little-endian --------------------------------------- */
/*   PIECE_KEEP  upload 16, number u32, size u32, at u64, manifest 32, sha256 32
 *   PIECE_LIST  upload 16, all u8      -> head: bytes checked u64; body: rows of number u32, size
 *                                         u32, at u64, manifest 32, sha256 32, if all is 1 */
enum { PIECE_ROW = 80, PIECE_KEEP_HEAD = SESSION_ID_SIZE + PIECE_ROW, PIECE_LIST_HEAD = 17 };
void piece_encode(const struct chunk_piece *piece, uint8_t out[PIECE_ROW]);
void piece_decode(const uint8_t in[PIECE_ROW], struct chunk_piece *out);

/* --- holders.c: which hosts take a piece ---------------------------------------------------- */

/* `seals_min` of the hosts must have the piece before the client gets its answer. */
typedef void (*piece_hosts_cb)(void *arg, int status, const struct upload_hosts *hosts,
                               const struct err *err);
/* TSR_EUNAVAILABLE: no host accepts pieces now; TSR_ENOSPC: too few have room for @size bytes. */
void piece_hosts_choose(struct image_ctx *ctx, const struct pieces_upload *u, int64_t size,
                        piece_hosts_cb cb, void *arg);

/* --- holes.c: a piece without its zeros ----------------------------------------------------- */

struct piece_part {
    uint32_t from, to; /* to: the byte after the last one */
};
struct piece_parts {
    struct piece_part *parts; /* in order */
    size_t count;
    uint32_t bytes; /* in all of them */
};
/* Reads X-Tessera-Data of a piece of @size bytes. TSR_EINVAL: it is not valid. After 0, free it
 * with piece_parts_free. */
int piece_parts_parse(const char *text, uint32_t size, struct piece_parts *out);
void piece_parts_free(struct piece_parts *parts);

/* --- ask.c: which hosts have what ----------------------------------------------------------- */

struct piece_found {
    struct chunk_piece piece; /* the newest one; size 0: no host has it */
    uint64_t hosts;           /* bits of piece_set.hosts */
};
struct piece_set {
    uint64_t hosts[CLUSTER_HOSTS_MAX]; /* the hosts that answered */
    size_t host_count;
    uint64_t checked;
    uint32_t count;
    struct piece_found *found; /* by number */
};
/* The callback owns the set, and calls piece_set_free. */
typedef void (*piece_ask_cb)(void *arg, int status, struct piece_set *set);
/* Asks all hosts that are up. */
void piece_ask(struct image_ctx *ctx, const struct pieces_upload *u, piece_ask_cb cb, void *arg);
void piece_set_free(struct piece_set *set);
/* The host that checks the upload: the first choice for the image, as it has most of the pieces.
 * All hosts choose the same one, if they see the same hosts up. @set: only one that answered; NULL:
 * any. */
uint64_t pieces_checker(struct image_ctx *ctx, const struct pieces_upload *u,
                        const struct piece_set *set);
/* Adds what host @id answered to PIECE_LIST. TSR_EPROTO: it is no valid answer, and nothing was
 * added. */
int piece_set_add(struct piece_set *set, uint64_t id, struct peer_bytes head,
                  struct peer_bytes body);
/* Lists pieces that no host has, as text: "3, 7 to 9 and 12 more". Returns their number. */
uint32_t piece_set_missing(const struct piece_set *set, char *text, size_t size);
/* [[first, last], ...] of the pieces that @host (an index in set->hosts) has; -1: that no host
 * has. */
json_t *piece_set_ranges(const struct piece_set *set, int host);

/* --- history.c: what a check has read ------------------------------------------------------- */

/* A zeroed one is valid. */
struct piece_history {
    struct piece_found *read;  /* by number; NULL while it is closed */
    struct chunk_piece failed; /* the last piece that could not be read */
    unsigned failures;         /* how often in a row */
};
/* The digest over the first @count pieces (docs/uploads.md), in hexadecimal. */
void piece_set_digest(const struct piece_found *found, uint32_t count,
                      char out[PIECES_DIGEST_TEXT]);
/* False: there is no memory. */
bool history_open(struct piece_history *h, uint32_t count);
/* Forgets what was read, and keeps the failures. */
void history_close(struct piece_history *h);
/* Whether @set has another version of one of the first @count pieces. One that no host has any more
 * was read in time. */
bool history_outdated(const struct piece_history *h, uint32_t count, const struct piece_set *set);
/* Notes a failure. Returns whether the piece has failed so often that it must be sent again. */
bool history_read_failed(struct piece_history *h, const struct chunk_piece *piece);

/* --- progress.c ----------------------------------------------------------------------------- */
/* A slot for a check, or -1. */
int checks_begin(struct pieces_host *host, const uint8_t *key);
void checks_set(struct pieces_host *host, int slot, uint64_t bytes);
void checks_end(struct pieces_host *host, int slot);
uint64_t checks_get(struct pieces_host *host, const uint8_t *key);

/* --- assemble.c: the pieces become the image's data ----------------------------------------- */

struct pieces_keeper {
    struct image_ctx *ctx;
    struct timer timer;
    json_t *entries;    /* of all uploads, as long as `directory` is the state of the store's */
    uint64_t directory; /* meta_view_directory */
    size_t next;        /* in entries: where the next round begins */
    int64_t looked_us;  /* wall clock of the last round */
    int64_t back_us;    /* when this host started, or came back from a pause or a lost quorum */
    int64_t grace_us;   /* until then, no upload from before back_us expires */
    struct list checks;
    struct map by_key; /* the same, by the id of the upload */
    unsigned check_count;
    unsigned ahead_count; /* of those that read ahead of a seal */
    bool submitting, dropping, closing;
    struct meta_submit submit;
    struct chunk_pieces_drop drop;
    struct meta_barrier barrier;
    uint8_t orphan[SESSION_ID_SIZE];
    void (*close_cb)(void *arg);
    void *close_arg;
};
struct piece_check;
/* Checks a sealed upload, or one ahead of its seal. Does nothing if there is no memory. The next
 * round tries again. */
void piece_check_start(struct pieces_keeper *k, const json_t *entry);
/* Finds the check of the upload @key on this host, or NULL. */
struct piece_check *piece_check_find(struct pieces_keeper *k, const uint8_t *key);
/* Ends checks whose upload is not in @entries as one that this host checks. */
void piece_checks_review(struct pieces_keeper *k, const json_t *entries);
/* Ends all checks. */
void piece_checks_end(struct pieces_keeper *k);
/* Tells the caller of the close when nothing is under way any more. */
void pieces_keeper_maybe_closed(struct pieces_keeper *k);

#endif
