/* What one archive may cost, and the readers of its names and texts. tests/scenario/lib/archives.py
 * has the shapes of archives. */
#include "test.h"

#include <archive.h>
#include <archive_entry.h>
#include <stdlib.h>
#include <string.h>

#include "archive/contents.h"
#include "tessera/base/buf.h"

#define MIB (INT64_C(1) << 20)

/* --- archives ------------------------------------------------------------------------------- */

struct packer {
    struct archive *writer;
    struct buf bytes;
    const char *disk; /* to choose, or NULL */
};

static la_ssize_t collect(struct archive *writer, void *arg, const void *data, size_t size)
{
    (void)writer;
    check_ok(buf_append(arg, data, size));
    return (la_ssize_t)size;
}

static void pack_begin(struct packer *p, int format)
{
    *p = (struct packer){.writer = archive_write_new()};
    check_ok(archive_write_set_format(p->writer, format));
    check_ok(archive_write_open(p->writer, &p->bytes, NULL, collect, NULL));
}

/* A file of @size bytes: @text, and then a hole. */
static void pack(struct packer *p, const char *name, const char *text, int64_t size)
{
    struct archive_entry *entry = archive_entry_new();
    archive_entry_set_pathname(entry, name);
    archive_entry_set_mode(entry, AE_IFREG | 0644);
    archive_entry_set_size(entry, size);
    archive_entry_sparse_add_entry(entry, 0, (int64_t)strlen(text));
    check_ok(archive_write_header(p->writer, entry));
    check_int(archive_write_data(p->writer, text, strlen(text)), strlen(text));
    archive_entry_free(entry);
}

static void pack_text(struct packer *p, const char *name, const char *text)
{
    pack(p, name, text, (int64_t)strlen(text));
}

struct run {
    int rv;
    struct err err;
    int64_t made, announced;
    unsigned pauses;
    size_t memory;
};

static struct run unpack_packed(struct packer *p, uint64_t size_max)
{
    static char out[1 << 20];
    struct run r = {0};
    struct unpack *u = NULL;
    check_ok(archive_write_free(p->writer));
    const void *in = p->bytes.data;
    size_t left = p->bytes.size;
    check_ok(unpack_new(unpack_detect(in, left), &u));
    unpack_limit(u, size_max);
    unpack_choose(u, p->disk != NULL ? p->disk : "");
    for (bool moved = true; r.rv == 0 && moved;) {
        size_t had = left, made = sizeof(out);
        r.rv = unpack_step(u, &in, &left, true, out, &made, &r.err);
        r.made += r.rv == 0 ? (int64_t)made : 0;
        r.pauses += unpack_paused(u);
        moved = made > 0 || left < had || unpack_paused(u);
    }
    r.announced = unpack_size(u);
    r.memory = unpack_memory(u);
    unpack_free(u);
    buf_free(&p->bytes);
    return r;
}

static void check_refused(struct run r, const char *words)
{
    check_code(r.rv, TSR_EMEDIA);
    check_str(strstr(r.err.msg, words) != NULL ? words : r.err.msg, words);
}

static void steps_stay_short_while_a_file_is_skipped(void **state)
{
    (void)state;
    struct packer p;
    pack_begin(&p, ARCHIVE_FORMAT_TAR_PAX_INTERCHANGE);
    pack(&p, "notes", "\1", 32 * MIB);
    pack(&p, "disk.raw", "\1", MIB);
    struct run r = unpack_packed(&p, MIB);
    check_ok(r.rv);
    check_int(r.made, MIB);
    check_int(r.announced, MIB);
    check(r.pauses >= 7);
}

static void sizes_are_refused_at_the_header(void **state)
{
    (void)state;
    struct packer p;
    pack_begin(&p, ARCHIVE_FORMAT_TAR_PAX_INTERCHANGE);
    pack(&p, "disk.raw", "\1", 8 * MIB + 1);
    struct run r = unpack_packed(&p, 8 * MIB);
    check_code(r.rv, TSR_ETOOBIG);
    check_int(r.made, 0);

    pack_begin(&p, ARCHIVE_FORMAT_TAR_PAX_INTERCHANGE);
    pack(&p, "notes", "\1", 2 * MIB);
    pack(&p, "more", "\1", 1023 * MIB);
    r = unpack_packed(&p, UINT64_MAX);
    check_refused(r, "too much besides a disk");
    check_int(r.pauses, 0);
}

static struct run unpack_small_of_two(uint64_t size_max)
{
    struct packer p;
    pack_begin(&p, ARCHIVE_FORMAT_TAR_PAX_INTERCHANGE);
    pack_text(&p, "vm.ovf",
              "<Envelope><References><File id='a' href='a.raw'/><File id='b' href='b.raw'/>"
              "</References><Disk fileRef='a'/><Disk fileRef='b'/></Envelope>");
    pack_text(&p, "vm.mf", "MD5(a.raw)= 00000000000000000000000000000000");
    pack(&p, "a.raw", "\1", CONTENTS_OTHERS_MAX + MIB);
    pack(&p, "b.raw", "\1", MIB);
    p.disk = "2";
    return unpack_packed(&p, size_max);
}

/* The large disk is not hashed either, or its checksum would be found wrong. */
static void disks_that_are_left_out_have_the_limit_of_an_image(void **state)
{
    (void)state;
    struct run r = unpack_small_of_two(2048 * MIB);
    check_ok(r.rv);
    check_int(r.made, MIB);
    r = unpack_small_of_two(1024 * MIB);
    check_refused(r, "its other disks are larger");
    check_int(r.pauses, 0);
}

static void many_files_take_little_memory(void **state)
{
    (void)state;
    struct packer p;
    char name[16];
    pack_begin(&p, ARCHIVE_FORMAT_TAR_USTAR);
    for (unsigned n = 0; n <= 10000; n++) {
        (void)snprintf(name, sizeof(name), "%u.txt", n);
        pack_text(&p, name, "");
    }
    struct run r = unpack_packed(&p, UINT64_MAX);
    check_refused(r, "more than 10000 files");
    check(r.memory < 16 * MIB);
}

static void a_checksum_that_was_not_computed_is_not_passed_over(void **state)
{
    (void)state;
    struct packer p;
    char line[128] = "SHA1(disk.raw)= ";
    uint8_t sum[DIGEST_MAX];
    struct digest *d = digest_new(DIGEST_SHA1);
    digest_update(d, "\1", 1);
    digest_add_zeros(d, 64 * MIB);
    digest_final(d, sum);
    digest_free(d);
    for (size_t n = 0; n < digest_size(DIGEST_SHA1); n++) {
        (void)snprintf(line + strlen(line), 3, "%02x", sum[n]);
    }
    pack_begin(&p, ARCHIVE_FORMAT_TAR_PAX_INTERCHANGE);
    pack_text(&p, "a.mf", line);
    pack(&p, "disk.raw", "\1", 64 * MIB + 1);
    pack_text(&p, "b.mf", "MD5(disk.raw)= 00000000000000000000000000000000");
    check_refused(unpack_packed(&p, UINT64_MAX), "comes too late");

    pack_begin(&p,
               ARCHIVE_FORMAT_TAR_PAX_INTERCHANGE); /* a list does not narrow what is computed */
    pack_text(&p, "SHA1SUMS", line);
    pack(&p, "disk.raw", "\1", 64 * MIB + 1);
    pack_text(&p, "MD5SUMS", "00000000000000000000000000000000  disk.raw");
    check_refused(unpack_packed(&p, UINT64_MAX), "is damaged");
}

/* --- names and texts ------------------------------------------------------------------------ */

static enum likeness like(const char *beside, const char *a, const char *b)
{
    struct name first = name_of(beside, a, strlen(a)), second = name_of("", b, strlen(b));
    return name_likeness(&first, &second);
}

static void names_are_alike_in_any_encoding(void **state)
{
    (void)state;
    check_int(like("./vm/a.mf", "Disk.img", "vm\\disk.img"), LIKE_PATH);
    check_int(like("", "disk.img", "vm/disk.img"), LIKE_BASE);
    check_int(like("", "gr\x81n", "gr\xc3\xbcn"), LIKE_PATH);       /* code page 437 */
    check_int(like("", "gr\xfcn", "gr\xc3\xbcn"), LIKE_ASCII);      /* Latin-1 */
    check_int(like("", "gru\xcc\x88n", "gr\xc3\xbcn"), LIKE_ASCII); /* a combining mark */
    check_int(like("", "grun", "gr\xc3\xbcn"), LIKE_NOT);
    check_str(name_of("", "a/\x81\033", 4).shown, "\xc3\xbc?");
}

static struct ovf *read_ovf(const char *text)
{
    struct ovf *o = calloc(1, sizeof(*o));
    ovf_begin(o, "vm.ovf");
    ovf_write(o, text, strlen(text));
    ovf_end(o);
    return o;
}

static void a_descriptor_of_virtualbox_is_read(void **state)
{
    (void)state;
    struct ovf *o = read_ovf(
        "<Envelope><!--> <a> --><References><File ovf:id = 'f' "
        "ovf:href=\"a&#x20;&amp;>.vmdk\"></File>"
        "</References><Disk ovf:fileRef='f' ovf:parentRef=''/>"
        "<Item><rasd:InstanceID> 3 </rasd:InstanceID><rasd:ResourceSubType>AHCI"
        "</rasd:ResourceSubType><rasd:ResourceType>20</rasd:ResourceType></Item>"
        "<StorageItem><sasd:Parent>3</sasd:Parent><sasd:ResourceType>17</sasd:ResourceType>"
        "</StorageItem><vbox:Machine><File path='log'/><Firmware type='EFI64'/></vbox:Machine>"
        "</Envelope>");
    check_str(o->trouble, NULL);
    check_int(o->file_count, 1);
    check_str(o->disks[0].file->href.shown, "a &>.vmdk");
    check_str(o->disks[0].machine.firmware, "uefi");
    check_int(o->disks[0].machine.bus, BUS_SATA);
    free(o);
}

/* Machines number their devices alike, and list their disks in any order. */
static void add_machine(struct buf *text, unsigned *seed, size_t first, size_t count, size_t boots)
{
    bool ordered = rand_r(seed) % 2 == 0;
    size_t turn = (size_t)rand_r(seed);
    (void)buf_printf(text,
                     "<VirtualSystem><OperatingSystemSection osType='m%zu'/><Item><InstanceID>c"
                     "</InstanceID><ResourceType>%d</ResourceType></Item>",
                     boots, boots % 2 == 0 ? 5 : 6);
    for (size_t n = 0; n < count; n++) {
        size_t disk = first + (n + turn) % count;
        (void)buf_printf(text,
                         "<Item><AddressOnParent>%zu</AddressOnParent><HostResource>ovf:/disk/d%zu"
                         "</HostResource><InstanceID>%zu</InstanceID><Parent>c</Parent>"
                         "<ResourceType>17</ResourceType></Item>",
                         disk == boots && !ordered ? 0 : disk + 1, disk, disk - first);
    }
    if (ordered) {
        (void)buf_printf(text, "<BootOrderSection type='disk' instanceId='%zu'/>", boots - first);
    }
    (void)buf_append_str(text, "</VirtualSystem>");
}

static void each_machine_boots_from_its_own_disk(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 200; round++) {
        unsigned seed = round;
        size_t machines = 1 + (size_t)rand_r(&seed) % 4, each = 1 + (size_t)rand_r(&seed) % 5;
        size_t boots[4];
        struct buf text = {0};
        (void)buf_append_str(&text, "<Envelope>");
        for (size_t n = machines * each; n-- > 0;) {
            (void)buf_printf(&text,
                             "<References><File id='f%zu' href='%zu'/></References>"
                             "<Disk diskId='d%zu' fileRef='f%zu'/>",
                             n, n, n, n);
        }
        for (size_t n = 0; n < machines; n++) {
            boots[n] = n * each + (size_t)rand_r(&seed) % each;
            add_machine(&text, &seed, n * each, each, boots[n]);
        }
        (void)buf_append_str(&text, "</Envelope>");
        struct ovf *o = read_ovf(text.data);
        check_str(o->trouble, NULL);
        check_int(o->disk_count, machines * each);
        check_int(strtoul(o->disks[0].file->href.shown, NULL, 10), boots[0]);
        for (const struct ovf_disk *d = o->disks; d < o->disks + o->disk_count; d++) {
            size_t number = strtoul(d->file->href.shown, NULL, 10);
            check_int(d->boots, number == boots[number / each]);
            if (d->boots) {
                check_str(d->machine.system + 1, d->file->href.shown);
                check_int(d->machine.bus, number % 2 == 0 ? BUS_IDE : BUS_SCSI);
            }
        }
        free(o);
        buf_free(&text);
    }
}

static void a_descriptor_that_cannot_be_honored_is_refused(void **state)
{
    (void)state;
    static const char *const texts[] = {
        "",
        "<a>",
        "<a/><b/>",
        "<a/><!--",
        "<!DOCTYPE a [<!ENTITY b 'c'>]><a/>",
        "<References><File href='a' size='1G'/></References>",
        "<References><File/></References>",
        "<Disk fileRef='a'/>",
    };
    for (size_t n = 0; n < sizeof(texts) / sizeof(texts[0]); n++) {
        struct ovf *o = read_ovf(texts[n]);
        check_str(o->trouble != NULL ? texts[n] : "accepted", texts[n]);
        free(o);
    }
}

TEST_MAIN(cmocka_unit_test(steps_stay_short_while_a_file_is_skipped),
          cmocka_unit_test(sizes_are_refused_at_the_header),
          cmocka_unit_test(disks_that_are_left_out_have_the_limit_of_an_image),
          cmocka_unit_test(many_files_take_little_memory),
          cmocka_unit_test(a_checksum_that_was_not_computed_is_not_passed_over),
          cmocka_unit_test(names_are_alike_in_any_encoding),
          cmocka_unit_test(a_descriptor_of_virtualbox_is_read),
          cmocka_unit_test(each_machine_boots_from_its_own_disk),
          cmocka_unit_test(a_descriptor_that_cannot_be_honored_is_refused))
