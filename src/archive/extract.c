/* libarchive asks for its input, while our callers push it. So libarchive runs on a thread of its
 * own, which takes turns with the caller: it runs only inside extract_step, until it needs more
 * input or more room for output. Only the readers for tar and zip are enabled, and no filter, so
 * libarchive starts no program. Nothing is written to a file, so names in the archive are harmless.
 */
#include "archive/extract.h"

#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <archive.h>
#include <archive_entry.h>

#include "archive/report.h"
#include "archive/trailer.h"
#include "archive/verdict.h"
#include "tessera/base/buf.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/model/reason.h"

enum {
    BLOCK = 1 << 16,
    STEP_WORK = 4 << 20,  /* bytes that one step reads or skips */
    FILE_WORK = 16 << 10, /* what a file costs, apart from its bytes */
    NAME_WORK = 16,       /* what a byte of its name costs */
    /* libarchive keeps the map of a sparse file in memory. */
    NUMBER_MEMORY = 40,
    HEADER_MAX = 4 << 20,
    HEADER_NUMBERS_MAX = 1 << 19,
    PASSING_MEMORY = 5 << 20, /* of libarchive, and of a look into a compressed file */
    FRAMING_MAX = 64 << 20,   /* the headers, padding and directory of an archive */
};

struct extract {
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t turn;
    bool thread_runs; /* whose turn it is; the other fields belong to that side */
    bool stop, done, paused;

    const uint8_t *in;
    uint8_t *out;
    size_t in_size, out_size;
    bool last;
    uint64_t work; /* of this step */

    struct archive *archive;
    bool zip, in_header, input_ended;
    uint64_t size_max, entries, header_bytes, header_numbers, most_numbers;
    int64_t disk_size; /* see unpack_size */
    int64_t left;      /* of the file, as its header says */
    bool size_known, sparse, data_ended;
    struct buf held; /* see CONTENTS_HOLD_BACK */
    size_t held_index;
    struct contents contents;
    struct trailer trailer;
    struct err err; /* code 0: nothing is wrong */
    uint8_t input[BLOCK];
    char data[MEMBER_HEAD];
};

/* Gives the turn to the thread or to the caller, and waits until it comes back. */
static void pass_turn(struct extract *x, bool to_thread)
{
    pthread_mutex_lock(&x->lock);
    x->thread_runs = to_thread;
    pthread_cond_signal(&x->turn);
    while (x->thread_runs == to_thread) {
        pthread_cond_wait(&x->turn, &x->lock);
    }
    pthread_mutex_unlock(&x->lock);
}

/* --- the thread ----------------------------------------------------------------------------- */

/* These functions return false when the thread must end. x->err then says why, or x->stop. */

static bool refuse(struct extract *x, const char *why)
{
    if (x->err.code == 0) {
        (void)contents_refuse(&x->err, "%s", why);
    }
    return false;
}

static bool damaged(struct extract *x)
{
    return refuse(x, x->input_ended ? "it is truncated" : "it is damaged");
}

/* A few bytes of input may stand for a GiB that is skipped, and the caller must not wait for it. */
static void count_work(struct extract *x, uint64_t bytes)
{
    x->work += bytes;
    if (x->work > STEP_WORK && !x->stop) {
        x->paused = true;
        pass_turn(x, false);
    }
}

static void count_header(struct extract *x, size_t size)
{
    x->header_bytes += size;
    for (size_t n = 0; n < size; n++) {
        x->header_numbers += x->input[n] == '\n' || x->input[n] == ',';
    }
    x->most_numbers = x->header_numbers > x->most_numbers ? x->header_numbers : x->most_numbers;
}

/* Deflate makes data that it cannot compress a little longer. */
static bool has_too_much(const struct extract *x)
{
    uint64_t disk = x->contents.disk.stored + x->contents.sibling_bytes;
    return x->header_bytes > HEADER_MAX || x->header_numbers > HEADER_NUMBERS_MAX ||
           x->trailer.size > disk + disk / 8 + CONTENTS_OTHERS_MAX + FRAMING_MAX;
}

static la_ssize_t read_cb(struct archive *archive, void *arg, const void **data_out)
{
    struct extract *x = arg;
    (void)archive;
    while (x->in_size == 0 && !x->last && !x->stop) {
        pass_turn(x, false);
    }
    if (has_too_much(x)) {
        (void)refuse(x, "it has too much besides a disk");
    }
    if (x->stop || x->err.code != 0) {
        return -1;
    }
    size_t n = x->in_size < BLOCK ? x->in_size : BLOCK;
    memcpy(x->input, x->in, n); /* libarchive reads it after the caller's piece is gone */
    trailer_write(&x->trailer, x->input, n);
    x->in += n;
    x->in_size -= n;
    x->input_ended = n == 0;
    if (x->in_header) {
        count_header(x, n);
    }
    *data_out = x->input;
    return (la_ssize_t)n;
}

static void emit(struct extract *x, const char *data, size_t size)
{
    while (size > 0 && !x->stop) {
        size_t n = size < x->out_size ? size : x->out_size;
        memcpy(x->out, data, n);
        x->out += n;
        x->out_size -= n;
        data += n;
        size -= n;
        if (size > 0) {
            pass_turn(x, false);
        }
    }
}

/* Reads the next @room bytes of the file into x->data, or fewer at its end. */
static bool read_data(struct extract *x, size_t room, size_t *size_out)
{
    size_t size = 0;
    while (size < room && !x->data_ended) {
        la_ssize_t n = archive_read_data(x->archive, x->data + size, room - size);
        if (n < 0) {
            return damaged(x);
        }
        x->data_ended = n == 0;
        x->left -= x->left < n ? x->left : n;
        size += (size_t)n;
    }
    if (size < room && x->left > 0) { /* the hole at the end of a sparse file */
        if (!x->sparse) {
            return damaged(x);
        }
        size_t n = (uint64_t)x->left < room - size ? (size_t)x->left : room - size;
        memset(x->data + size, 0, n);
        x->left -= (int64_t)n;
        size += n;
    }
    *size_out = size;
    count_work(x, size);
    return !x->stop;
}

/* Reads what has no meaning, such as the ._NAME that macOS adds to each file. */
static bool skip_data(struct extract *x)
{
    for (size_t size = 1; size > 0; x->contents.other_bytes += size) {
        if (contents_check_room(&x->contents, (uint64_t)x->left, &x->err) != 0 ||
            !read_data(x, BLOCK, &size)) {
            return false;
        }
    }
    return true;
}

/* The disks that are skipped may together take as much work as the one that is passed on. */
static bool check_siblings(struct extract *x, uint64_t more)
{
    return (more <= x->size_max && x->contents.sibling_bytes <= x->size_max - more) ||
           refuse(x, "its other disks are larger than the limit for an image. Unpack it, and "
                     "upload each disk");
}

/* What the header announces is refused at once, because holes cost no input. */
static bool check_size(struct extract *x, enum contents_use use, uint64_t size)
{
    const struct member *m = &x->contents.members[x->contents.count - 1];
    if (m->sibling) {
        return check_siblings(x, size);
    }
    if (use != CONTENTS_PASS_ON) {
        return contents_check_room(&x->contents, size, &x->err) == 0;
    }
    if (x->contents.disk.stored + size > x->size_max) {
        (void)err_set(&x->err, TSR_ETOOBIG,
                      "The disk in the archive is larger than the limit of %llu bytes.",
                      (unsigned long long)x->size_max);
        x->err.setting = "image_size_cap";
        return false;
    }
    if (x->size_known && size <= INT64_MAX && m->chunk < 0 && m->compression == UNPACK_NONE) {
        x->disk_size = (int64_t)size;
    }
    return true;
}

static bool hold_back(struct extract *x, size_t size)
{
    x->held_index = x->contents.count - 1;
    buf_clear(&x->held); /* two such files are refused in the end, unless neither is the disk */
    if (buf_append(&x->held, x->data, size) != 0) {
        (void)err_set(&x->err, TSR_ENOMEM, "%s", err_text(TSR_ENOMEM));
        return false;
    }
    return true;
}

static bool take_file(struct extract *x, const char *path, const char *link)
{
    struct contents *c = &x->contents;
    enum contents_use use;
    size_t size = 0;
    uint64_t other_bytes = c->other_bytes;
    if (!read_data(x, MEMBER_HEAD, &size) ||
        contents_begin(c, path, link, x->data, size, &use, &x->err) != 0 ||
        !check_size(x, use, size + (uint64_t)x->left) ||
        (use == CONTENTS_HOLD_BACK && !hold_back(x, size))) {
        return false;
    }
    count_work(x, c->other_bytes - other_bytes);
    while (size > 0) {
        if (contents_write(c, x->data, size, &x->err) != 0 || !check_siblings(x, 0)) {
            return false;
        }
        if (use == CONTENTS_PASS_ON) {
            emit(x, x->data, size);
        }
        if (!read_data(x, BLOCK, &size)) {
            return false;
        }
    }
    return contents_end(c, &x->err) == 0;
}

static bool check_entry(struct extract *x, struct archive_entry *entry, uint64_t header_end)
{
    if (archive_entry_is_encrypted(entry)) {
        return refuse(x, "it is encrypted");
    }
    /* The other methods of zip take as much memory as the data asks for. */
    const char *method = archive_format_name(x->archive);
    if (x->zip && strstr(method, "(deflation)") == NULL &&
        strstr(method, "(uncompressed)") == NULL) {
        return refuse(x, "its compression method is not deflate");
    }
    if (!x->zip && !x->sparse && trailer_tar_continues(&x->trailer, header_end)) {
        return refuse(x, "it is one of several volumes");
    }
    return x->left >= 0 || damaged(x);
}

/* libarchive converts a name to the locale's encoding. If it cannot, it keeps the bytes of a name
 * in a tar, but drops a name in a zip. */
static bool take_entry(struct extract *x, struct archive_entry *entry)
{
    uint64_t header_end = (uint64_t)archive_filter_bytes(x->archive, 0);
    char_auto_t *zip_name = x->zip ? trailer_zip_name(&x->trailer, header_end) : NULL;
    const char *path = zip_name != NULL ? zip_name : archive_entry_pathname(entry);
    const char *link = archive_entry_hardlink(entry);
    link = link != NULL ? link : archive_entry_symlink(entry);
    x->entries++;
    x->left = archive_entry_size(entry);
    x->size_known = x->left > 0; /* a zip may give it only behind the data */
    x->sparse = archive_entry_sparse_count(entry) > 0;
    x->data_ended = false;
    if (path == NULL) {
        return refuse(x, "the name of a file cannot be read");
    }
    if (!check_entry(x, entry, header_end)) {
        return false;
    }
    if (strlen(path) >= BLOCK || (link != NULL && strlen(link) >= BLOCK)) {
        return refuse(x, "the name of a file is too long");
    }
    count_work(x, FILE_WORK + NAME_WORK * strlen(path));
    const char *base = name_base(path);
    if (base[0] == 0 || str_starts(base, "._") ||
        (link == NULL && archive_entry_filetype(entry) != AE_IFREG)) {
        return skip_data(x);
    }
    return take_file(x, path, link);
}

/* Reads what follows the last member, which ends at @files_end. */
static void finish_archive(struct extract *x, uint64_t files_end)
{
    struct contents *c = &x->contents;
    const void *ignored;
    while (!x->input_ended) {
        if (read_cb(x->archive, x, &ignored) < 0) {
            return;
        }
    }
    enum trailer_state end =
        x->zip ? trailer_of_zip(&x->trailer, x->entries) : trailer_of_tar(&x->trailer, files_end);
    if (end == TRAILER_FOLLOWED) {
        (void)refuse(x, "other data follows its end");
    } else if (end == TRAILER_OTHER_FILES) {
        (void)refuse(x, "it is damaged, as its directory lists other files");
    } else if (end == TRAILER_MISSING && (x->zip || !verdict_all_listed(c))) {
        (void)damaged(x); /* an OVA needs no end marker if its manifest shows that it is complete */
    } else if (c->disk.parts == 0 && x->held.size > 0 &&
               contents_is_disk(c, &c->members[x->held_index]) &&
               contents_choose(c, x->held_index, &x->err) == 0) {
        emit(x, x->held.data, x->held.size);
    }
}

static void read_archive(struct extract *x)
{
    uint64_t files_end = 0;
    struct archive_entry *entry = NULL;
    int rv = archive_read_open(x->archive, x, NULL, read_cb, NULL);
    while (rv == ARCHIVE_OK) {
        files_end = (uint64_t)archive_filter_bytes(x->archive, 0);
        x->in_header = true;
        rv = archive_read_next_header(x->archive, &entry);
        x->in_header = false;
        x->header_bytes = x->header_numbers = 0;
        if (rv == ARCHIVE_OK || rv == ARCHIVE_WARN) { /* a name in an unknown encoding */
            rv = take_entry(x, entry) ? archive_read_data_skip(x->archive) : ARCHIVE_FATAL;
        }
    }
    if (rv == ARCHIVE_EOF) {
        finish_archive(x, files_end);
    } else {
        (void)damaged(x);
    }
}

static void *run(void *arg)
{
    struct extract *x = arg;
    pthread_mutex_lock(&x->lock);
    while (!x->thread_runs) {
        pthread_cond_wait(&x->turn, &x->lock);
    }
    pthread_mutex_unlock(&x->lock);
    read_archive(x);
    pthread_mutex_lock(&x->lock);
    x->done = true;
    x->thread_runs = false;
    pthread_cond_signal(&x->turn);
    pthread_mutex_unlock(&x->lock);
    return NULL;
}

/* --- the caller ----------------------------------------------------------------------------- */

static void release(struct extract *x)
{
    (void)archive_read_free(x->archive);
    contents_free(&x->contents);
    buf_free(&x->held);
    pthread_cond_destroy(&x->turn);
    pthread_mutex_destroy(&x->lock);
    free(x);
}

int extract_new(enum unpack_kind kind, struct extract **out)
{
    struct extract *x = calloc(1, sizeof(*x));
    if (x == NULL) {
        return TSR_ENOMEM;
    }
    pthread_mutex_init(&x->lock, NULL);
    pthread_cond_init(&x->turn, NULL);
    x->zip = kind == UNPACK_ZIP;
    x->size_max = UINT64_MAX;
    x->disk_size = -1;
    x->archive = archive_read_new();
    if (x->archive == NULL ||
        (x->zip ? archive_read_support_format_zip_streamable(x->archive)
                : archive_read_support_format_tar(x->archive)) != ARCHIVE_OK ||
        pthread_create(&x->thread, NULL, run, x) != 0) {
        release(x);
        return TSR_ENOMEM;
    }
    *out = x;
    return 0;
}

void extract_free(struct extract *x)
{
    if (x == NULL) {
        return;
    }
    x->stop = true;
    while (!x->done) {
        pass_turn(x, true);
    }
    (void)pthread_join(x->thread, NULL);
    release(x);
}

void extract_limit(struct extract *x, uint64_t size_max)
{
    x->size_max = size_max;
}

void extract_choose(struct extract *x, const char *disk)
{
    contents_want(&x->contents, disk);
}

void extract_leave_siblings(struct extract *x)
{
    x->contents.leaves_siblings = true;
}

int extract_step(struct extract *x, const void **in, size_t *in_size, bool last, void *out,
                 size_t *out_size, struct err *err)
{
    x->in = *in;
    x->in_size = *in_size;
    x->last = last;
    x->out = out;
    x->out_size = *out_size;
    x->paused = false;
    x->work = 0;
    if (!x->done) {
        pass_turn(x, true);
    }
    *in = x->in;
    *in_size = x->in_size;
    *out_size -= x->out_size;
    return x->err.code != 0
               ? reason_set(err, x->err.code, (enum reason)x->err.reason, "%s", x->err.msg)
               : 0;
}

bool extract_paused(const struct extract *x)
{
    return x->paused;
}

void extract_unpacked(struct extract *x, const void *data, size_t size)
{
    contents_write_unpacked(&x->contents, data, size);
}

int extract_verdict(struct extract *x, struct err *err)
{
    return verdict_final(&x->contents, err);
}

bool extract_ended(const struct extract *x)
{
    return x->done;
}

size_t extract_memory(const struct extract *x)
{
    const struct contents *c = &x->contents;
    return sizeof(*x) + PASSING_MEMORY + x->held.capacity + c->capacity * sizeof(*c->members) +
           c->manifest.capacity * sizeof(*c->manifest.lines) + x->most_numbers * NUMBER_MEMORY;
}

int64_t extract_size(const struct extract *x)
{
    return x->disk_size;
}

json_t *extract_properties(const struct extract *x, const json_t *given)
{
    return report_properties(&x->contents, given);
}

char *extract_disks(const struct extract *x)
{
    return report_disks(&x->contents, NULL);
}

void extract_digest_files(const struct extract *x, struct digest *d)
{
    for (size_t n = 0; n < x->contents.count; n++) {
        const struct member *m = &x->contents.members[n];
        digest_update(d, m->name.shown, strlen(m->name.shown) + 1);
        digest_update(d, m->sums.values, sizeof(m->sums.values));
    }
}

/* --- a tar in a file ------------------------------------------------------------------------ */

void extract_list_tar(int fd,
                      void (*each)(void *arg, const char *path, const struct file_range *file),
                      void *arg)
{
    enum { TAR_BLOCK = 512 };
    struct file_range file = {.fd = fd};
    struct archive *archive = tsr_need(archive_read_new());
    bool opened = fstat(fd, &file.was) == 0 && lseek(fd, 0, SEEK_SET) == 0 &&
                  archive_read_support_format_tar(archive) == ARCHIVE_OK &&
                  archive_read_open_fd(archive, fd, TAR_BLOCK) == ARCHIVE_OK;
    for (size_t n = 0; opened && n < CONTENTS_MEMBERS_MAX; n++) {
        struct archive_entry *entry;
        int rv = archive_read_next_header(archive, &entry);
        if (rv != ARCHIVE_OK && rv != ARCHIVE_WARN) { /* it warns of a name's unknown encoding */
            break;
        }
        const char *path = archive_entry_pathname(entry);
        file.offset = archive_filter_bytes(archive, 0);
        file.size = archive_entry_size(entry);
        bool in_place =
            archive_entry_sparse_count(entry) == 0 && file.size <= file.was.st_size - file.offset;
        if (path != NULL && file.size > 0 && archive_entry_filetype(entry) == AE_IFREG &&
            !str_starts(name_base(path), "._")) {
            each(arg, path, in_place ? &file : NULL);
        }
    }
    (void)archive_read_free(archive);
}
