/* Disks that are accepted with a warning. The scenario `consumers` shows that the warnings are
 * true.
 */
#include "images.h"

#define TYPED "CID=1\nparentCID=ffffffff\ncreateType=\"monolithicSparse\"\n"
#define EXTENT "RW 1 SPARSE \"a\"\n"

enum { FIRST_HEADER = 65536, SECOND_HEADER = 131072, METADATA = 300000, LOG = 512 << 10 };

/* The warning must have @words, or be absent if they are NULL, however the stream is cut. */
static void expect_warning(const char *format, struct bytes b, const char *words, bool unreadable)
{
    static const size_t pieces[] = {1 << 20, 513, 7};
    for (size_t p = 0; p < array_len(pieces); p++) {
        struct err err = {0};
        int64_t size;
        struct inspect *i = inspect_new(format, "bare");
        check(i != NULL);
        inspect_nova_strict(i); /* which refuses none of these */
        for (size_t at = 0; at < b.size; at += pieces[p]) {
            size_t n = b.size - at < pieces[p] ? b.size - at : pieces[p];
            check_ok(inspect_write(i, b.data + at, n, &err));
        }
        check_ok(inspect_finish(i, b.size, &size, &err));
        const char *text = inspect_nova(i);
        if (words == NULL) {
            check_str(text, NULL);
        } else {
            check(text != NULL && strstr(text, words) != NULL);
            check(strlen(text) <= 255);
            check_int(inspect_nova_means_unreadable(text), unreadable);
        }
        check_int(inspect_verdict(i)->unreadable, unreadable);
        inspect_free(i);
    }
}

static void descriptors_are_read_as_nova_and_qemu_read_them(void **state)
{
    (void)state;
    static const struct {
        const char *text, *words;
        bool unreadable;
    } rows[] = {{TYPED "   " EXTENT "ddb.adapterType = \"ide\"\n", NULL, false},
                {TYPED "RW 1 SPARSE \"b\xc3\xbcro\"\n", "ASCII", false},
                {TYPED EXTENT "# b\xfcro\n", "ASCII", false},
                {TYPED EXTENT "encoding = \"UTF-8\"\n", "equals sign", false},
                {"createType=\"monolithicSparse\"\n" EXTENT "# b\xfcro\n", "parentCID", true}};
    for (size_t n = 0; n < array_len(rows); n++) {
        struct bytes b = vmdk(rows[n].text, 2);
        b.data[3 * 512] = 0x80; /* the first byte behind the descriptor is data */
        expect_warning("vmdk", b, rows[n].words, rows[n].unreadable);
        expect_warning("", b, rows[n].words, rows[n].unreadable);
        expect_warning("raw", b, NULL, false); /* the wrong format is reported instead */
        free(b.data);
    }
    struct bytes b = vmdk(TYPED EXTENT, 2);
    b.data[1000] = '\n';
    expect_warning("vmdk", b, "behind its end", false);
    free(b.data);
}

static void vhdx_header(struct bytes b, size_t at, uint64_t sequence, uint8_t log_id)
{
    put(b, at, "head\0\0\0\0", 8);
    put_le(b, at + 8, sequence, 8);
    b.data[at + 48] = log_id;
    put_le(b, at + 68, 64 << 10, 4);
    put_le(b, at + 72, LOG, 8);
    put_le(b, at + 4, crc32c(0, b.data + at, 4096), 4);
}

static void a_log_is_pending_if_it_has_an_entry_for_the_newer_header(void **state)
{
    (void)state;
    struct bytes b = vhdx(METADATA, 65536);
    expect_warning("vhdx", b, "both headers", true);
    put(b, LOG + 8192, "loge", 4);
    b.data[LOG + 8192 + 32] = 7;
    vhdx_header(b, FIRST_HEADER, 1, 7);
    vhdx_header(b, SECOND_HEADER, 2, 0);
    expect_warning("vhdx", b, NULL, false);
    vhdx_header(b, FIRST_HEADER, 3, 7);
    expect_warning("vhdx", b, "pending log", true);
    b.data[FIRST_HEADER + 100] = 1; /* it was torn while it was written */
    expect_warning("vhdx", b, NULL, false);
    vhdx_header(b, SECOND_HEADER, 4, 8); /* the disk was opened, but nothing was logged */
    expect_warning("vhdx", b, NULL, false);
    free(b.data);
}

static void the_header_of_a_qcow2_may_stop_its_readers(void **state)
{
    (void)state;
    struct bytes b = qcow2(2, 0, 0);
    expect_warning("qcow2", b, NULL, false);
    put_be(b, 72, 0x6803f857, 4);
    expect_warning("qcow2", b, "header extension", false);
    put_be(b, 32, 2, 4);
    expect_warning("qcow2", b, "encrypted", true);
    free(b.data);
}

TEST_MAIN(cmocka_unit_test(descriptors_are_read_as_nova_and_qemu_read_them),
          cmocka_unit_test(a_log_is_pending_if_it_has_an_entry_for_the_newer_header),
          cmocka_unit_test(the_header_of_a_qcow2_may_stop_its_readers))
