/* Where the disks of an OVA lie. Input: the archive. All ranges are within it. If the unpacker
 * accepts a disk, and the ranges have its size, they have its bytes. */
#include "fuzz.h"

#include <sys/mman.h>
#include <unistd.h>

#include "tessera/archive/layout.h"
#include "tessera/archive/unpack.h"
#include "tessera/base/buf.h"

/* False also if the disk is larger than the archive, as no range can be. */
static bool unpack_disk(const void *data, size_t size, const char *choice, struct buf *out)
{
    struct unpack *u = NULL;
    char block[4096];
    bool whole = false;
    fuzz_check(unpack_new(UNPACK_TAR, &u) == 0);
    unpack_limit(u, size);
    unpack_choose(u, choice);
    for (size_t left = size; !whole && out->size <= size;) {
        size_t had = left, made = sizeof(block);
        if (unpack_step(u, &data, &left, true, block, &made, &(struct err){0}) != 0) {
            break;
        }
        fuzz_check(buf_append(out, block, made) == 0);
        whole = had == 0 && made == 0 && !unpack_paused(u);
    }
    unpack_free(u);
    return whole;
}

static void check_disk(const uint8_t *data, size_t size, const char *choice,
                       const struct layout_disk *disk)
{
    struct buf want = {0};
    bool compared = unpack_disk(data, size, choice, &want) && (int64_t)want.size == disk->size;
    int64_t at = 0;
    for (size_t n = 0; n < disk->view.count; n++) {
        const struct file_range *r = &disk->view.ranges[n];
        fuzz_check(r->offset > 0 && r->size > 0 && r->offset + r->size <= (int64_t)size);
        fuzz_check(!compared || memcmp(want.data + at, data + r->offset, (size_t)r->size) == 0);
        at += r->size;
    }
    fuzz_check(at == disk->size);
    buf_free(&want);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int fd = memfd_create("ova", MFD_CLOEXEC);
    fuzz_check(write(fd, data, size) == (ssize_t)size);
    struct layout *l = layout_of_tar(fd);
    for (size_t n = 0; l != NULL && n < layout_count(l); n++) {
        char choice[24];
        (void)snprintf(choice, sizeof(choice), "%zu", n + 1);
        check_disk(data, size, choice, layout_find(l, choice));
        json_decref(layout_properties(l, choice, NULL));
    }
    layout_free(l);
    (void)close(fd);
    return 0;
}
