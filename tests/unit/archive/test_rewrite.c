/* The VMDK of an archive is rewritten alike, however its bytes are cut and wherever they wait. */
#include "test.h"

#include <archive.h>
#include <archive_entry.h>
#include <stdlib.h>
#include <string.h>

#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"
#include "tessera/sys/scratch.h"
#include "tessera/archive/unpack.h"

enum { SECTOR = 512, AT_DIRECTORY = 56, AT_NAME = SECTOR + 2, DISK_MAX = 200 * SECTOR };

struct disk {
    uint8_t data[DISK_MAX];
    size_t size;
};

static size_t below(unsigned *seed, size_t limit)
{
    return (size_t)rand_r(seed) % limit;
}

/* Its descriptor has two bytes that are not ASCII, and its data has many. */
static void make_vmdk(struct disk *d, size_t sectors, uint8_t directory)
{
    *d = (struct disk){.data = "KDMV\3", .size = sectors * SECTOR};
    d->data[13] = d->data[28] = d->data[36] = 1; /* the capacity, and the descriptor's place */
    memset(d->data + AT_DIRECTORY, 0xff, 8);
    memcpy(d->data + SECTOR, "#b\xc3\xbcro\n", 8);
    uint8_t *tail = d->data + d->size - VMDK_TAIL, *footer = tail + SECTOR;
    memset(d->data + 2 * SECTOR, 0xab, d->size - VMDK_TAIL - 2 * SECTOR);
    tail[12] = 3;
    memcpy(footer, d->data, AT_DIRECTORY);
    footer[AT_DIRECTORY] = directory;
}

static la_ssize_t collect(struct archive *writer, void *arg, const void *data, size_t size)
{
    (void)writer;
    check_ok(buf_append(arg, data, size));
    return (la_ssize_t)size;
}

static struct buf tar_of(const struct disk *d)
{
    struct buf tar = {0};
    struct archive *writer = archive_write_new();
    struct archive_entry *entry = archive_entry_new();
    check_ok(archive_write_set_format_ustar(writer));
    check_ok(archive_write_open(writer, &tar, NULL, collect, NULL));
    archive_entry_set_pathname(entry, "d.vmdk");
    archive_entry_set_mode(entry, AE_IFREG | 0644);
    archive_entry_set_size(entry, (int64_t)d->size);
    check_ok(archive_write_header(writer, entry));
    check_int(archive_write_data(writer, d->data, d->size), d->size);
    archive_entry_free(entry);
    check_ok(archive_write_free(writer));
    return tar;
}

struct reading {
    int rv;
    bool must_repeat;
    struct disk out;
};

static void read_tar(const struct disk *d, struct unpack_rewrite *plan, unsigned *seed,
                     struct reading *r)
{
    buf_auto_t tar = tar_of(d);
    struct unpack *u = NULL;
    struct err err = {0};
    check_ok(unpack_new(UNPACK_TAR, &u));
    check_ok(unpack_rewrite_vmdk(u, plan));
    r->out.size = 0;
    size_t used = 0;
    for (bool moved = true; moved;) {
        uint8_t out[4000];
        size_t given = 1 + below(seed, 9000), made = 1 + below(seed, sizeof(out));
        given = given < tar.size - used ? given : tar.size - used;
        size_t left = given;
        const void *in = tar.data + used;
        r->rv = unpack_step(u, &in, &left, used + given == tar.size, out, &made, &err);
        if (r->rv != 0) {
            break;
        }
        check(r->out.size + made <= d->size);
        memcpy(r->out.data + r->out.size, out, made);
        r->out.size += made;
        used += given - left;
        moved = left < given || made > 0 || unpack_paused(u);
    }
    r->must_repeat = unpack_must_repeat(u);
    unpack_free(u);
}

static void every_plan_gives_the_same_bytes(void **state)
{
    (void)state;
    static struct disk disk, wanted;
    static struct reading r;
    for (unsigned round = 0, seed = 1; round < 60; round++) {
        struct unpack_rewrite plans[] = {
            {.scratch_dir = scratch_user_dir()},
            {.can_repeat = true},
            {.scratch_dir = scratch_user_dir(), .keep_free = UINT64_MAX / 2, .can_repeat = true}};
        struct unpack_rewrite *plan = &plans[round % array_len(plans)];
        make_vmdk(&disk, 5 + below(&seed, 195), 7);
        bool whole = round % 4 != 0;
        disk.size -= whole ? 0 : 1 + below(&seed, 3 * SECTOR);
        wanted = disk;
        memcpy(wanted.data + AT_NAME, "__", 2);
        if (whole) {
            memcpy(wanted.data + AT_DIRECTORY, "\7\0\0\0\0\0\0\0", 8);
        }
        read_tar(&disk, plan, &seed, &r);
        check_ok(r.rv);
        check_int(r.must_repeat, plan->can_repeat);
        if (r.must_repeat) {
            check_int(r.out.size, 0);
            read_tar(&disk, plan, &seed, &r);
            check_ok(r.rv);
        }
        check_int(r.out.size, wanted.size);
        check(memcmp(r.out.data, wanted.data, wanted.size) == 0);
    }
}

static void a_second_reading_must_find_the_same_footer(void **state)
{
    (void)state;
    static struct disk disk;
    static struct reading r;
    struct unpack_rewrite plan = {.can_repeat = true};
    unsigned seed = 1;
    make_vmdk(&disk, 20, 7);
    read_tar(&disk, &plan, &seed, &r);
    make_vmdk(&disk, 20, 8);
    read_tar(&disk, &plan, &seed, &r);
    check_code(r.rv, TSR_EIO);
}

static void a_pipe_fails_without_room(void **state)
{
    (void)state;
    static struct disk disk;
    static struct reading r;
    struct unpack_rewrite plan = {.scratch_dir = scratch_user_dir(), .keep_free = UINT64_MAX / 2};
    make_vmdk(&disk, 20, 7);
    read_tar(&disk, &plan, &(unsigned){1}, &r);
    check_code(r.rv, TSR_ENOSPC);
    check_int(r.out.size, 0);
}

TEST_MAIN(cmocka_unit_test(every_plan_gives_the_same_bytes),
          cmocka_unit_test(a_second_reading_must_find_the_same_footer),
          cmocka_unit_test(a_pipe_fails_without_room))
