/* A disk must not end before the rest of its archive has been verified, and that rest may be other
 * disks that take an hour to read. Hosts and proxies end a request that is silent for so long. So
 * the newest bytes of the disk are kept in reserve, and leave one by one while nothing else does.
 */
#include "cli/image/unpacked.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/image/image_patch.h"
#include "tessera/archive/ovf_folder.h"
#include "tessera/archive/plain.h"
#include "tessera/base/digest.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/client/interrupt.h"
#include "tessera/client/meter.h"
#include "tessera/sys/clock.h"
#include "tessera/sys/scratch.h"

enum { BLOCK = 1 << 18, RESERVE = 1 << 19, DRIP_MS = 250 }; /* the reserve lasts for 36 hours */

struct unpacked {
    int fd;
    struct ovf_folder *folder;
    const char *disk;
    struct digest *digest;
    bool begun, ended;
    struct unpack *unpack; /* NULL: the data is not packed */
    const void *next;      /* the rest of `input` */
    size_t left;
    struct plain plain; /* of data that is not packed */
    bool rewrites;
    struct unpack_rewrite rewrite;
    off_t start;        /* where the data begins in a file that may be read again */
    struct meter meter; /* of the search for a footer */
    bool complete;      /* all output was made and verified */
    size_t from, to;    /* what `output` has for the caller */
    uint64_t given_ms;  /* when the caller last got something */
    char input[BLOCK], output[8 * RESERVE];
};

struct unpacked *unpacked_new(int fd, struct ovf_folder *folder, struct digest *digest,
                              const char *disk)
{
    struct unpacked *u = tsr_need(calloc(1, sizeof(*u)));
    u->fd = fd;
    u->folder = folder;
    u->disk = disk != NULL ? disk : "";
    u->digest = digest;
    u->given_ms = clock_now_ms();
    return u;
}

/* Files are read twice, which needs no room. Only a pipe needs a temporary copy. */
void unpacked_rewrite_vmdk(struct unpacked *u, const struct unpack_rewrite *known)
{
    struct stat st;
    bool is_file =
        u->folder == NULL && fstat(u->fd, &st) == 0 && (S_ISREG(st.st_mode) || S_ISBLK(st.st_mode));
    u->start = is_file ? lseek(u->fd, 0, SEEK_CUR) : -1;
    u->rewrites = true;
    if (known != NULL) {
        u->rewrite = *known;
    }
    u->rewrite.can_repeat = u->folder != NULL || u->start >= 0;
    u->rewrite.scratch_dir = u->rewrite.can_repeat ? NULL : scratch_user_dir();
    meter_start(&u->meter, "read", 0);
}

void unpacked_free(struct unpacked *u)
{
    if (u != NULL) {
        unpack_free(u->unpack);
        free(u);
    }
}

json_t *unpacked_properties(const struct unpacked *u, const json_t *given)
{
    return unpack_properties(u->unpack, given);
}

bool unpacked_is_archive(const struct unpacked *u)
{
    return unpack_is_archive(u->unpack);
}

int64_t unpacked_size(const struct unpacked *u)
{
    return unpack_size(u->unpack);
}

int unpacked_settle(struct cli *cli, const struct unpacked *u, const json_t *given, json_t *early,
                    const char *id)
{
    json_auto_t *final = unpacked_properties(u, given), *changes = tsr_need(json_array());
    const char *key;
    json_t *value;
    json_object_foreach(final, key, value)
    {
        if (!json_equal(value, json_object_get(early, key))) {
            image_patch_add(changes, "add", key, value);
        }
    }
    json_object_foreach(early, key, value)
    {
        if (json_object_get(final, key) == NULL) {
            image_patch_add(changes, "remove", key, NULL);
        }
    }
    char path[128];
    (void)snprintf(path, sizeof(path), "/v2/images/%.64s", id);
    return json_array_size(changes) > 0 ? cli_call(cli, "PATCH", path, changes, NULL) : CLI_OK;
}

bool unpacked_was_packed(const struct unpacked *u)
{
    return u->unpack != NULL;
}

static bool is_plain_part(struct plain *plain, int fd, int64_t at, int64_t end)
{
    char_auto_t *data = tsr_need(malloc(PLAIN_TAIL));
    size_t size = (size_t)(end - at);
    return pread(fd, data, size, at) == (ssize_t)size &&
           plain_write(plain, data, size, &(struct err){0}) == 0;
}

bool unpacked_is_plain_file(int fd, int64_t size)
{
    struct plain *plain = tsr_need(calloc(1, sizeof(*plain)));
    int64_t head_end = size < PLAIN_HEAD ? size : PLAIN_HEAD;
    int64_t tail_at = size - PLAIN_TAIL > head_end ? size - PLAIN_TAIL : head_end;
    bool is_plain = is_plain_part(plain, fd, 0, head_end) &&
                    is_plain_part(plain, fd, tail_at, size) &&
                    plain_end(plain, &(struct err){0}) == 0;
    free(plain);
    return is_plain;
}

static int begin(struct unpacked *u, struct err *err)
{
    enum unpack_kind kind = unpack_detect(u->input, u->left);
    u->begun = true;
    if (kind == UNPACK_NONE) {
        return unpack_check_sole(u->disk, err);
    }
    if (unpack_new(kind, &u->unpack) != 0 ||
        (u->rewrites && unpack_rewrite_vmdk(u->unpack, &u->rewrite) != 0)) {
        return err_set(err, TSR_ENOMEM, "%s", err_text(TSR_ENOMEM));
    }
    unpack_demand_plain(u->unpack);
    unpack_choose(u->unpack, u->disk);
    return 0;
}

static long read_input(struct unpacked *u, struct err *err)
{
    char *to = u->input + u->left;
    size_t room = sizeof(u->input) - u->left;
    if (u->folder != NULL) {
        return ovf_folder_read(u->folder, to, room, err);
    }
    ssize_t n = read(u->fd, to, room);
    return n >= 0 ? n : err_set(err, err_from_errno(errno), "%s", strerror(errno));
}

static int fill(struct unpacked *u, struct err *err)
{
    u->next = u->input;
    while (!u->ended && u->left < (u->begun ? 1 : UNPACK_HEAD)) {
        long n = read_input(u, err);
        if (n < 0) {
            return (int)n;
        }
        if (u->digest != NULL) {
            digest_update(u->digest, u->input + u->left, (size_t)n);
        }
        u->ended = n == 0;
        u->left += (size_t)n;
    }
    int rv = u->begun ? 0 : begin(u, err);
    if (rv != 0 || u->unpack != NULL) {
        return rv;
    }
    rv = plain_write(&u->plain, u->input, u->left, err);
    return rv == 0 && u->ended ? plain_end(&u->plain, err) : rv;
}

static bool is_searching(const struct unpacked *u)
{
    return !u->rewrite.searched && unpack_withheld(u->unpack) > VMDK_HEADER;
}

/* The search for a VMDK's footer gives nothing for a long time, so it shows its own progress. */
static int step(struct unpacked *u, void *data, size_t *size, struct err *err)
{
    int rv = unpack_step(u->unpack, &u->next, &u->left, u->ended, data, size, err);
    if (rv != 0 || !is_searching(u)) {
        return rv;
    }
    int64_t total = unpack_size(u->unpack);
    meter_set(&u->meter, (int64_t)unpack_withheld(u->unpack), total > 0 ? total : 0);
    return interrupt_came() ? err_set(err, TSR_ECANCELED, "interrupted") : 0;
}

/* The vendor's checksum begins anew too, so that it covers the very bytes that are sent. */
static int start_over(struct unpacked *u, struct err *err)
{
    unpack_free(u->unpack);
    u->unpack = NULL;
    u->begun = u->ended = false;
    if (u->digest != NULL) {
        digest_reset(u->digest);
    }
    if (u->folder != NULL) {
        ovf_folder_rewind(u->folder);
    } else if (lseek(u->fd, u->start, SEEK_SET) < 0) {
        return err_set(err, err_from_errno(errno), "%s", strerror(errno));
    }
    return 0;
}

/* Does one short step, which may add to the output. That has no more than the reserve now. */
static int produce(struct unpacked *u, struct err *err)
{
    if (sizeof(u->output) - u->to < BLOCK) {
        memmove(u->output, u->output + u->from, u->to - u->from);
        u->to -= u->from;
        u->from = 0;
    }
    int rv = u->left == 0 ? fill(u, err) : 0;
    if (rv != 0) {
        return rv;
    }
    size_t made = BLOCK, had = u->left;
    if (u->unpack == NULL) {
        memcpy(u->output + u->to, u->next, had);
        made = had;
        u->left = 0;
    } else if ((rv = step(u, u->output + u->to, &made, err)) != 0) {
        return rv;
    }
    u->to += made;
    if (made > 0 || !u->ended || had > 0 || unpack_paused(u->unpack)) {
        return 0;
    }
    u->complete = !unpack_must_repeat(u->unpack);
    return u->complete ? 0 : start_over(u, err);
}

int unpacked_find_disk(struct unpacked *u, struct err *err)
{
    int rv = 0;
    while (rv == 0 && u->to == 0 && !u->complete && !is_searching(u)) {
        rv = produce(u, err);
    }
    meter_end(&u->meter);
    return rv != 0 ? rv : is_searching(u);
}

/* How many bytes the caller may have now. */
static size_t spare(const struct unpacked *u)
{
    size_t have = u->to - u->from;
    if (u->complete || u->unpack == NULL) {
        return have;
    }
    if (have > RESERVE) {
        return have - RESERVE;
    }
    uint64_t due = (clock_now_ms() - u->given_ms) / DRIP_MS;
    return due < have ? (size_t)due : have;
}

long unpacked_read(struct unpacked *u, void *data, size_t size, struct err *err)
{
    int rv = 0;
    size_t n = 0;
    while (rv == 0 && (n = spare(u)) == 0 && !u->complete) {
        rv = produce(u, err);
    }
    meter_end(&u->meter);
    if (rv != 0) {
        return rv;
    }
    n = n < size ? n : size;
    memcpy(data, u->output + u->from, n);
    u->from += n;
    u->given_ms = clock_now_ms();
    return (long)n;
}
