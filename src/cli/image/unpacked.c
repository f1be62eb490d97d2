#include "cli/image/unpacked.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/image/image_patch.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/meter.h"
#include "tessera/base/digest.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/archive/ovf_folder.h"
#include "tessera/archive/plain.h"
#include "tessera/sys/scratch.h"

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
    char input[1 << 18];
};

struct unpacked *unpacked_new(int fd, struct ovf_folder *folder, struct digest *digest,
                              const char *disk)
{
    struct unpacked *u = tsr_need(calloc(1, sizeof(*u)));
    u->fd = fd;
    u->folder = folder;
    u->disk = disk != NULL ? disk : "";
    u->digest = digest;
    return u;
}

/* Files are read twice, which needs no room. Only a pipe needs a temporary copy. */
void unpacked_rewrite_vmdk(struct unpacked *u, bool quiet)
{
    struct stat st;
    bool is_file =
        u->folder == NULL && fstat(u->fd, &st) == 0 && (S_ISREG(st.st_mode) || S_ISBLK(st.st_mode));
    u->start = is_file ? lseek(u->fd, 0, SEEK_CUR) : -1;
    u->rewrites = true;
    u->rewrite.can_repeat = u->folder != NULL || u->start >= 0;
    u->rewrite.scratch_dir = u->rewrite.can_repeat ? NULL : scratch_user_dir();
    meter_start(&u->meter, "read", 0, quiet);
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
    int rv = image_patch_call(cli, id, changes);
    if (rv != CLI_OK) {
        cli_discard_image(cli, id); /* its guests might not boot */
    }
    return rv;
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

/* The search for a VMDK's footer gives nothing for a long time, so it shows its own progress. */
static int step(struct unpacked *u, void *data, size_t *size, struct err *err)
{
    int rv = unpack_step(u->unpack, &u->next, &u->left, u->ended, data, size, err);
    if (rv != 0 || u->rewrite.searched || unpack_withheld(u->unpack) <= VMDK_HEADER) {
        return rv;
    }
    int64_t total = unpack_size(u->unpack);
    meter_set(&u->meter, (int64_t)unpack_withheld(u->unpack), total > 0 ? total : 0);
    return interrupt_came() ? err_set(err, TSR_ECANCELED, "interrupted") : 0;
}

static long read_once(struct unpacked *u, void *data, size_t size, struct err *err)
{
    for (;;) {
        int rv = u->left == 0 ? fill(u, err) : 0;
        size_t made = size, had = u->left;
        if (rv == 0 && u->unpack != NULL) {
            rv = step(u, data, &made, err);
        } else if (rv == 0) {
            made = u->left < size ? u->left : size;
            memcpy(data, u->next, made);
            u->next = (const char *)u->next + made;
            u->left -= made;
        }
        if (rv != 0 || made > 0 || (u->ended && had == 0 && !unpack_paused(u->unpack))) {
            return rv != 0 ? rv : (long)made;
        }
    }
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

long unpacked_read(struct unpacked *u, void *data, size_t size, struct err *err)
{
    long n = read_once(u, data, size, err);
    meter_end(&u->meter);
    if (n != 0 || !unpack_must_repeat(u->unpack)) {
        return n;
    }
    int rv = start_over(u, err);
    return rv != 0 ? rv : read_once(u, data, size, err);
}
