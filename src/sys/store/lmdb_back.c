#include "sys/store/lmdb_back.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sys/store/lmdb_walk.h"
#include "tessera/base/err.h"
#include "tessera/base/log.h"

enum { HEAD_SIZE = 16, WHY_BYTES = 120 };
static const uint32_t lmdb_magic = 0xBEEFC0DE, lmdb_version = 1;

static int failed(void)
{
    return err_from_errno(errno);
}

static uint32_t page_size_of(const struct lmdb_meta *meta)
{
    uint32_t size;
    memcpy(&size, meta->dbs[0], sizeof(size));
    return size;
}

/* The number of records in the main database, which has one for each named database. */
static uint64_t names_in(const struct lmdb_meta *meta)
{
    uint64_t entries;
    memcpy(&entries, meta->dbs[1] + 32, sizeof(entries));
    return entries;
}

/* --- meta pages ------------------------------------------------------------------------------- */

static int read_meta(int fd, off_t at, struct lmdb_meta *out)
{
    ssize_t n = pread(fd, out, sizeof(*out), at + HEAD_SIZE);
    if (n < 0) {
        return failed();
    }
    if (n != (ssize_t)sizeof(*out) || out->magic != lmdb_magic) {
        return TSR_ECORRUPT;
    }
    return out->version == lmdb_version ? 0 : TSR_ENOTSUP;
}

static int read_metas(int fd, struct lmdb_meta metas[2])
{
    int rv = read_meta(fd, 0, &metas[0]);
    if (rv != 0) {
        return rv;
    }
    uint32_t page_size = page_size_of(&metas[0]);
    return page_size >= 512 && page_size <= 65536 ? read_meta(fd, (off_t)page_size, &metas[1])
                                                  : TSR_ECORRUPT;
}

static unsigned newer_of(const struct lmdb_meta metas[2])
{
    return metas[1].txn > metas[0].txn ? 1 : 0;
}

static int write_meta(int fd, unsigned which, const struct lmdb_meta *meta)
{
    off_t at = (off_t)page_size_of(meta) * which + HEAD_SIZE;
    ssize_t n = pwrite(fd, meta, sizeof(*meta), at);
    return n == (ssize_t)sizeof(*meta) ? 0 : n < 0 ? failed() : TSR_EIO;
}

/* --- the length of the file ------------------------------------------------------------------- */

static int pages_in(int fd, uint32_t page_size, uint64_t *out)
{
    struct stat st;
    *out = 0;
    if (fstat(fd, &st) != 0) {
        return failed();
    }
    *out = (uint64_t)st.st_size / page_size;
    return 0;
}

void lmdb_lengthen(int fd, uint64_t last_page, uint32_t page_size)
{
    uint64_t pages;
    if (pages_in(fd, page_size, &pages) == 0 && pages <= last_page) {
        int rv = ftruncate(fd, (off_t)((last_page + 1) * page_size));
        (void)rv;
    }
}

int lmdb_note_of(int fd, uint64_t txn, struct lmdb_note *out)
{
    struct lmdb_meta metas[2];
    uint64_t pages = 0;
    int rv = read_metas(fd, metas);
    if (rv == 0) {
        rv = pages_in(fd, page_size_of(&metas[0]), &pages);
    }
    if (rv != 0) {
        return rv;
    }
    if (metas[txn & 1].txn != txn) { /* another program had the store open while it was set back */
        log_warn("kv", "another program reads the store: it can be opened when that has ended");
        return TSR_EBUSY;
    }
    const struct lmdb_meta *meta = &metas[txn & 1];
    if (pages > meta->last_page + 1) {
        pages = meta->last_page + 1;
    }
    *out = (struct lmdb_note){.meta = *meta, .pages = (uint32_t)pages};
    return 0;
}

/* --- which tree ------------------------------------------------------------------------------- */

/* A folder while lmdb_settle works on it. */
struct settling {
    const char *path;
    int fd; /* of data.mdb */
    struct lmdb_meta metas[2];
    struct lmdb_note note; /* the valid tree */
    const char *doubt;     /* the reason to doubt it; NULL: none */
    bool check;            /* check the tree even without a doubt */
    bool known;            /* "synced" says the same already */
};

/* There is neither "synced" nor "clean". This happens if a process of commit b0d2e58 opened a file
 * that was closed in order, removed both files, and got no further than its first commit, which
 * created databases or nothing. So if a commit changed their number, it may be torn, and the one
 * before it is valid. Any other commit was synced. */
static unsigned unnoted(const struct lmdb_meta metas[2])
{
    unsigned newer = newer_of(metas);
    return names_in(&metas[0]) == names_in(&metas[1]) ? newer : 1 - newer;
}

static int choose(struct settling *s, struct lmdb_synced *synced)
{
    char mark[LMDB_PATH_BYTES];
    bool damaged = false;
    int rv = lmdb_path(mark, s->path, "clean");
    if (rv == 0) {
        rv = lmdb_synced_open(s->path, synced, &s->note, &damaged);
    }
    if (rv != 0 && rv != TSR_ENOENT) {
        return rv;
    }
    if (access(mark, F_OK) == 0) {
        s->note = (struct lmdb_note){.meta = s->metas[newer_of(s->metas)]};
    } else if (rv == TSR_ENOENT) {
        s->note = (struct lmdb_note){.meta = s->metas[unnoted(s->metas)]};
        s->doubt = "it is not noted where it was last synced";
    } else {
        s->known = true;
        s->doubt = damaged ? "half of the file \"synced\" is damaged" : NULL;
    }
    return 0;
}

static int confirm(struct settling *s)
{
    const struct lmdb_meta *meta = &s->note.meta;
    char why[WHY_BYTES] = "";
    bool guessed = s->doubt == NULL && s->note.pages == 0; /* LMDB's files may be shorter */
    uint64_t pages, wanted = s->note.pages != 0 ? s->note.pages : meta->last_page + 1;
    int rv = pages_in(s->fd, page_size_of(meta), &pages);
    if (rv != 0) {
        return rv;
    }
    if (pages < wanted && s->doubt == NULL) {
        s->doubt = "the file is short";
    }
    if (s->doubt == NULL && !s->check) {
        return 0;
    }
    rv = lmdb_walk(s->fd, meta, why, sizeof(why));
    if (rv == TSR_ECORRUPT) {
        log_warn("kv", "the store in %s is damaged: %s%s%s", s->path,
                 s->doubt != NULL ? s->doubt : "", s->doubt != NULL ? ", and " : "", why);
    } else if (rv == 0 && (guessed || s->doubt == NULL)) {
        log_info("kv", "the store in %s was checked and is intact", s->path);
    } else if (rv == 0) {
        log_warn("kv", "the store in %s looked damaged (%s), but all of it is there: it is opened",
                 s->path, s->doubt);
    }
    return rv;
}

/* --- going back ------------------------------------------------------------------------------- */

/* Sets both meta pages to @meta, one of them as the transaction before it. This needs no sync,
 * because "synced" says the same and is the one that counts. */
static int put_back(struct settling *s)
{
    const struct lmdb_meta *meta = &s->note.meta;
    unsigned own = (unsigned)(meta->txn & 1);
    uint64_t newest = s->metas[newer_of(s->metas)].txn;
    if (newest == meta->txn && memcmp(&s->metas[own], meta, sizeof(*meta)) == 0) {
        return 0;
    }
    struct lmdb_meta before = *meta;
    before.txn--;
    int rv = write_meta(s->fd, own, meta);
    if (rv == 0) {
        rv = write_meta(s->fd, 1 - own, &before);
    }
    if (rv == 0) {
        log_info("kv", "the store was not closed: opened at transaction=%llu of %llu",
                 (unsigned long long)meta->txn, (unsigned long long)newest);
    }
    return rv;
}

/* Writes the decision even if "synced" says the same, because a process whose sync failed may have
 * left it in memory only. Afterwards both slots are equal, and one bad sector does no harm. */
static int note_down(struct settling *s, struct lmdb_synced *synced)
{
    char mark[LMDB_PATH_BYTES];
    if (s->note.pages == 0) {
        uint64_t pages;
        int rv = pages_in(s->fd, page_size_of(&s->note.meta), &pages);
        if (rv != 0) {
            return rv;
        }
        bool longer = pages > s->note.meta.last_page;
        s->note.pages = (uint32_t)(longer ? s->note.meta.last_page + 1 : pages);
    }
    int rv = lmdb_synced_write(synced, &s->note);
    if (rv == TSR_ENOSPC && s->known) {
        /* The disk is full, and the file system never writes in place. The slot that a killed
         * process wrote last must still become durable, before commits reuse older trees' pages. */
        rv = fdatasync(synced->fd) == 0 ? 0 : failed();
    }
    if (rv == 0) {
        rv = lmdb_path(mark, s->path, "clean");
    }
    if (rv == 0 && unlink(mark) == 0) {
        rv = lmdb_sync_names(s->path);
    }
    return rv;
}

static int settle(struct settling *s, struct lmdb_synced *synced)
{
    int rv = read_metas(s->fd, s->metas);
    if (rv != 0) {
        if (rv == TSR_ECORRUPT) {
            log_warn("kv", "the store in %s is damaged: its meta pages are invalid", s->path);
        }
        return rv;
    }
    rv = choose(s, synced);
    if (rv != 0) {
        return rv;
    }
    const struct lmdb_meta *meta = &s->note.meta;
    if (meta->txn == 0) {
        return TSR_ENOENT;
    }
    if (page_size_of(meta) != page_size_of(&s->metas[0]) ||
        s->metas[newer_of(s->metas)].txn < meta->txn) {
        log_warn("kv", "the store in %s is damaged: data.mdb is older than what \"synced\" says",
                 s->path);
        return TSR_ECORRUPT;
    }
    rv = confirm(s);
    if (rv == 0) {
        rv = note_down(s, synced);
    }
    return rv == 0 ? put_back(s) : rv;
}

static int open_data(const char *path, int *fd_out)
{
    char name[LMDB_PATH_BYTES];
    int rv = lmdb_path(name, path, "data.mdb");
    if (rv != 0) {
        return rv;
    }
    *fd_out = open(name, O_RDWR | O_CLOEXEC);
    return *fd_out < 0 ? failed() : 0;
}

int lmdb_settle(const char *path, bool check, struct lmdb_synced *out)
{
    struct settling s = {.path = path, .fd = -1, .check = check};
    *out = (struct lmdb_synced){.fd = -1};
    int rv = open_data(path, &s.fd);
    if (rv != 0) {
        return rv;
    }
    rv = settle(&s, out);
    if (rv == 0) {
        lmdb_lengthen(s.fd, s.note.meta.last_page, page_size_of(&s.note.meta));
    } else {
        lmdb_synced_close(out);
    }
    close(s.fd);
    return rv;
}

int lmdb_check_file(const char *path, bool check)
{
    struct settling s = {.path = path, .fd = -1, .check = check};
    int rv = open_data(path, &s.fd);
    if (rv != 0) {
        return rv;
    }
    rv = read_metas(s.fd, s.metas);
    if (rv == 0) {
        s.note.meta = s.metas[newer_of(s.metas)];
        rv = confirm(&s);
    }
    if (rv == 0) {
        lmdb_lengthen(s.fd, s.note.meta.last_page, page_size_of(&s.note.meta));
    }
    close(s.fd);
    return rv;
}
