/* VMDK: which texts are descriptors, and which headers, lines and footers are accepted. */
#include "images.h"

static const char typed[] = "createType=\"monolithicSparse\"\n";
static const char whole[] = "createType=\"monolithicSparse\"\nRW 1 SPARSE \"a\"\n";

static void expect_text(const char *text, bool descriptor)
{
    struct bytes b = zeros(strlen(text));
    put(b, 0, text, b.size);
    expect("raw", b, descriptor ? TSR_EMEDIA : 0, (int64_t)b.size, unsafe);
    free(b.data);
}

static void texts_that_qemu_takes_for_descriptors_are_found(void **state)
{
    (void)state;
    static const char *const descriptors[] = {
        "# Disk DescriptorFile", "version=1\n",   "version=2\r",       "version=3\n",
        "#\nversion=1\n",        "\nversion=1\n", " \r \nversion=1\n", "\r\n# x\n\nversion=3\r\n",
    };
    static const char *const others[] = {
        "# Disk DescriptorFil", "version=0\n",      "version=4\n", "version=1",
        "version=1 \n",         "version=11\n",     "Version=1\n", "#version=1\n",
        "\tversion=1\n",        " version=1\n",     "\n",          "# a\n",
        "#a\nx\nversion=1\n",   "\r x\nversion=1\n"};
    for (size_t n = 0; n < array_len(descriptors); n++) {
        expect_text(descriptors[n], true);
    }
    for (size_t n = 0; n < array_len(others); n++) {
        expect_text(others[n], false);
    }
}

static void only_the_first_sector_is_searched_for_a_text(void **state)
{
    (void)state;
    for (size_t comment = 501; comment < 504; comment++) {
        struct bytes b = zeros(1024);
        memset(b.data, '#', comment);
        b.data[comment] = '\n';
        put(b, comment + 1, "version=1\n", 10);
        expect("raw", b, comment == 501 ? TSR_EMEDIA : 0, 1024, unsafe);
        free(b.data);
    }
}

static void expect_header(size_t at, uint64_t value, size_t bytes, bool good, int64_t size)
{
    struct bytes b = vmdk(whole, 20);
    put_le(b, at, value, bytes);
    expect("vmdk", b, good ? 0 : TSR_EMEDIA, size, unsafe);
    free(b.data);
}

static void headers_are_accepted_up_to_their_bounds(void **state)
{
    (void)state;
    const uint64_t most = INT64_MAX / 512;
    for (uint64_t version = 0; version < 5; version++) {
        expect_header(4, version, 4, version >= 1 && version <= 3, 2048 * 512);
    }
    expect_header(12, 0, 8, false, 0); /* QEMU would open the extents by their names */
    expect_header(12, 1, 8, true, 512);
    expect_header(12, most, 8, true, (int64_t)(most * 512));
    expect_header(12, most + 1, 8, false, 0);
    expect_header(36, 1, 8, true, 2048 * 512);
}

static void the_longest_descriptor_has_a_mebibyte(void **state)
{
    (void)state;
    struct bytes small = vmdk(whole, 2048), b = zeros((1 << 20) + 512);
    memcpy(b.data, small.data, small.size);
    expect("vmdk", b, 0, 2048 * 512, NULL);
    b.size--;
    expect("vmdk", b, TSR_EMEDIA, 0, unsafe); /* the data ends inside */
    free(small.data);
    free(b.data);
}

/* --- lines ---------------------------------------------------------------------------------- */

static void expect_lines(const char *first, const char *then, bool good)
{
    char text[8192];
    (void)snprintf(text, sizeof(text), "%s%s", first, then);
    struct bytes b = vmdk(text, 20);
    expect("vmdk", b, good ? 0 : TSR_EMEDIA, 2048 * 512, unsafe);
    free(b.data);
}

static void each_form_of_a_line_is_accepted(void **state)
{
    (void)state;
    static const char *const extents[] = {"RW 1 SPARSE \"a\"", "rdonly 1 SPARSE \"a\"",
                                          "NOACCESS 1 SPARSE \"a\"", " \tRW 1 SPARSE \"a\" \r\n"};
    for (size_t n = 0; n < array_len(extents); n++) {
        expect_lines(typed, extents[n], true);
    }
    static const char *const types[] = {"createType=monolithicSparse\n",
                                        "createType = \"streamOptimized\" \n",
                                        "\t createType\t=\tSTREAMOPTIMIZED\r\n"};
    for (size_t n = 0; n < array_len(types); n++) {
        expect_lines(types[n], "RW 1 SPARSE \"a\"\n", true);
    }
    static const char *const lines[] = {
        "\n\n \t\n", "# any / thing = ?\n", "ddb.x y / z\n", "DDB\n", "a_b.c-D9 = / any\n",
        "x=\n",      "x==\"\"\n",           "x = 1"};
    for (size_t n = 0; n < array_len(lines); n++) {
        expect_lines(whole, lines[n], true);
    }
}

/* The text ends with a zero, which is no part of its last line. */
static void the_last_line_needs_no_end(void **state)
{
    (void)state;
    expect_lines("RW 1 SPARSE \"a\"\n", "createType=streamOptimized", true);
    expect_lines("RW 1 SPARSE \"a\"\n", "createType=\"streamOptimized\"", true);
}

static void every_other_line_is_refused(void **state)
{
    (void)state;
    static const char *const types[] = {"createType=\"monolithicSparse\n",
                                        "createType=monolithicSparse\"\n",
                                        "createType=\"\"\n",
                                        "createType=\"\n",
                                        "createType=\n",
                                        "createType\n",
                                        "createType=monolithicSparse2\n",
                                        "createType=vmfsSparse\n",
                                        "CreateType=\"streamOptimized\"\n",
                                        "#createType=monolithicSparse\n",
                                        "xcreateType=monolithicSparse\n"};
    for (size_t n = 0; n < array_len(types); n++) {
        expect_lines(types[n], "RW 1 SPARSE \"a\"\n", false);
    }
    static const char *const lines[] = {"x\n",
                                        "=1\n",
                                        "a b = 1\n",
                                        "a/b=1\n",
                                        "dd = 1 2\nd d=1\n",
                                        "RW\n",
                                        "RDONLY /a\n",
                                        "RW 1 a/b\n",
                                        "# \x7f\n",
                                        "# \x1f\n",
                                        "#createtype\n",
                                        "#PARENTfilenamehint",
                                        "# parentFileNameHint=x\n"};
    for (size_t n = 0; n < array_len(lines); n++) {
        expect_lines(whole, lines[n], false);
    }
}

static void a_line_has_up_to_4096_bytes(void **state)
{
    (void)state;
    char comment[4100];
    memset(comment, '#', sizeof(comment));
    comment[4096] = '\0';
    expect_lines(whole, comment, true); /* the last line may have no end */
    comment[4096] = '\n';
    comment[4097] = '\0';
    expect_lines(whole, comment, true);
    comment[4096] = '#';
    expect_lines(whole, comment, false);
}

/* QEMU leaves the descriptor of a part empty, and VMware leaves it out. */
static void a_part_of_a_split_disk_is_called_that(void **state)
{
    (void)state;
    static const char part[] = "Image failed safety checks: this is one part of a vmdk, whose "
                               "descriptor is another file";
    struct bytes b = vmdk("", 20);
    expect("vmdk", b, TSR_EMEDIA, 0, part);
    put_le(b, 28, 0, 8);
    put_le(b, 36, 0, 8);
    expect("vmdk", b, TSR_EMEDIA, 0, part);
    free(b.data);
}

/* QEMU searches 20 sectors, whatever the header says. */
static void a_descriptor_ends_before_other_data_begins(void **state)
{
    (void)state;
    for (unsigned sectors = 19; sectors < 22; sectors++) {
        struct bytes b = vmdk("", sectors);
        for (size_t at = 512; at < 512 + sectors * 512u; at++) {
            b.data[at] = '\n';
        }
        put(b, 512, whole, strlen(whole));
        expect("vmdk", b, 0, 2048 * 512, NULL); /* the data begins with a zero */
        b.data[512 + sectors * 512u] = '#';
        expect("vmdk", b, sectors >= 20 ? 0 : TSR_EMEDIA, 2048 * 512, unsafe);
        b.data[512 + sectors * 512u - 1] = '\0';
        expect("vmdk", b, 0, 2048 * 512, NULL);
        put(b, 512 + 1000, "\0nonsense", 9); /* behind the end */
        expect("vmdk", b, 0, 2048 * 512, NULL);
        free(b.data);
    }
}

/* --- the footer ----------------------------------------------------------------------------- */

static void every_field_of_a_footer_counts(void **state)
{
    (void)state;
    struct bytes b = vmdk(whole, 20);
    put_le(b, 56, UINT64_MAX, 8);
    size_t marker = b.size - 1536, footer = marker + 512, end = footer + 512;
    put_le(b, marker, 1, 8);
    put_le(b, marker + 12, 3, 4);
    memcpy(b.data + footer, b.data, 512);
    put_le(b, footer + 56, 30, 8);
    expect("vmdk", b, 0, 2048 * 512, NULL);
    const size_t wrong[] = {marker + 8, marker + 11, marker + 12, marker + 15,
                            footer,     footer + 47, end,         end + 7,
                            end + 8,    end + 11,    end + 12,    end + 15};
    for (size_t n = 0; n < array_len(wrong); n++) {
        b.data[wrong[n]] ^= 0x40;
        expect("vmdk", b, TSR_EMEDIA, 0, unsafe);
        b.data[wrong[n]] ^= 0x40;
    }
    const size_t free_bytes[] = {marker,      marker + 7,  marker + 16, footer + 48,
                                 footer + 56, footer + 64, end + 16};
    for (size_t n = 0; n < array_len(free_bytes); n++) {
        b.data[free_bytes[n]] ^= 0x40;
        expect("vmdk", b, 0, 2048 * 512, NULL);
    }
    free(b.data);
}

TEST_MAIN(cmocka_unit_test(texts_that_qemu_takes_for_descriptors_are_found),
          cmocka_unit_test(only_the_first_sector_is_searched_for_a_text),
          cmocka_unit_test(headers_are_accepted_up_to_their_bounds),
          cmocka_unit_test(the_longest_descriptor_has_a_mebibyte),
          cmocka_unit_test(each_form_of_a_line_is_accepted),
          cmocka_unit_test(the_last_line_needs_no_end),
          cmocka_unit_test(every_other_line_is_refused),
          cmocka_unit_test(a_line_has_up_to_4096_bytes),
          cmocka_unit_test(a_part_of_a_split_disk_is_called_that),
          cmocka_unit_test(a_descriptor_ends_before_other_data_begins),
          cmocka_unit_test(every_field_of_a_footer_counts))
