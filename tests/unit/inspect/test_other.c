/* Data that is no disk gets a name in messages, and only if it certainly is that. */
#include "images.h"

static void expect_name(const char *data, size_t size, const char *want)
{
    struct err err = {0};
    struct inspect *i = inspect_new("raw", "bare");
    check(i != NULL);
    check_ok(inspect_write(i, data, size, &err));
    check_str(inspect_found_other(i).name, want);
    check_int(inspect_type_named(want).kind, inspect_found_other(i).kind); /* as from a record */
    inspect_free(i);
}

static void packed_data_and_archives_have_names(void **state)
{
    (void)state;
    static const struct {
        const char *start;
        size_t size;
        const char *name;
    } table[] = {
        {"\x1f\x8b\x08", 3, "packed with gzip"},
        {"\xfd"
         "7zXZ",
         5, "packed with xz"},
        {"\x28\xb5\x2f\xfd", 4, "packed with zstd"},
        {"BZh", 3, "packed with bzip2"},
        {"\x04\x22\x4d\x18", 4, "packed with lz4"},
        {"7z\xbc\xaf\x27\x1c", 6, "a 7z archive"},
        {"PK\x03\x04", 4, "a zip archive"},
        {"Rar!\x1a\x07", 6, "a rar archive"},
        {"%PDF-", 5, "a PDF document"},
        {"\x5d\x00\x00\x80\x00", 5, "packed with lzma"},
        {"LZIP", 4, "packed with lzip"},
        {"\x89LZO", 4, "packed with lzop"},
        {"\x1f\x9d\x90", 3, "packed with compress"},
        {"VMA\0", 4, "a backup of Proxmox VE"},
        {"<?xml", 5, "an XML document"},
        {"version https://git-lfs", 23, "a pointer of Git LFS"},
    };
    for (size_t n = 0; n < array_len(table); n++) {
        char changed[32];
        expect_name(table[n].start, table[n].size, table[n].name);
        expect_name(table[n].start, table[n].size - 1, NULL);
        memcpy(changed, table[n].start, table[n].size);
        changed[table[n].size - 1] ^= 1;
        expect_name(changed, table[n].size, NULL);
    }
}

static void the_first_file_of_a_tar_archive_tells_an_ova(void **state)
{
    (void)state;
    static const char ova[] = "an OVA", tar[] = "a tar archive";
    static const struct {
        const char *file, *name;
    } table[] = {{"disk.ovf", ova}, {"DISK.OVF", ova}, {"a.ovf", ova},  {".ovf", tar},
                 {"ovf", tar},      {"", tar},         {"a.ovfx", tar}, {"a.img", tar}};
    struct bytes b = zeros(512);
    for (size_t n = 0; n < array_len(table); n++) {
        memset(b.data, 0, b.size);
        put(b, 0, table[n].file, strlen(table[n].file));
        put(b, 257, "ustar", 5);
        expect_name((const char *)b.data, b.size, table[n].name);
        expect_name((const char *)b.data, b.size - 1, NULL);
    }
    memset(b.data, 'a', 100); /* the longest name has no zero behind it */
    put(b, 96, ".ovf", 4);
    put(b, 100, "0000644", 7);
    expect_name((const char *)b.data, b.size, ova);
    b.data[261] = 'R';
    expect_name((const char *)b.data, b.size, NULL);
    free(b.data);
}

static void old_tar_archives_are_known_by_their_sum(void **state)
{
    (void)state;
    struct bytes b = zeros(512);
    put(b, 0, "disk.ovf", 8);
    put(b, 148, "0002044", 8); /* the bytes of the name, and eight spaces */
    expect_name((const char *)b.data, b.size, "an OVA");
    b.data[300] = 1;
    expect_name((const char *)b.data, b.size, NULL);
    free(b.data);
}

static void web_pages_are_known_behind_blanks(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        bool page;
    } table[] = {{"<!doctype html", true},
                 {"<!DOCTYPE HTML>", true},
                 {"<!DOCTYPE\n  html>", true},
                 {"<html", true},
                 {"<Head>", true},
                 {" \t\r\n<html>", true},
                 {"\xef\xbb\xbf<html>", true},
                 {"\xef\xbb\xbf\n<html>", true},
                 {"<!-- a licence -->\n<!-- more --><!DOCTYPE html>", true},
                 {"<?xml version='1.0'?>\n<html xmlns=", true},
                 {"<script>location='/login'", true},
                 {"<meta http-equiv=refresh", true},
                 {"<form method=post>", true},
                 {"\n<DIV>", true},
                 {"<a href='/login'>Found</a>", true},
                 {"<br/>\n<b>Warning</b>", true},
                 {"Notice: no index\r\n<!DOCTYPE html>", true},
                 {"<format>", false},
                 {"<p", false},
                 {"<p>\x01", false},
                 {"\x01\n<html>", false},
                 {"<!-- <html>", false},
                 {"<htm", false},
                 {"<!doctype xml", false},
                 {"x<html>", false},
                 {"\xef\xbb<html>", false},
                 {"\xef\xbb\xbf", false},
                 {"\n", false},
                 {"a", false}};
    for (size_t n = 0; n < array_len(table); n++) {
        expect_name(table[n].text, strlen(table[n].text), table[n].page ? "an HTML page" : NULL);
    }
    expect_name("\0<html>", 7, NULL); /* a zero is no blank */
}

static void expect_name_in_utf16(const char *text, const char *name)
{
    for (size_t low = 0; low <= 1; low++) {
        char wide[200] = {0};
        wide[low] = '\xff';
        wide[1 - low] = '\xfe';
        for (size_t n = 0; text[n] != '\0'; n++) {
            wide[2 + 2 * n + low] = text[n];
        }
        expect_name(wide, 2 + 2 * strlen(text), name);
        expect_name(wide + 2, 2 * strlen(text), name); /* without the byte-order mark */
    }
}

static void web_pages_are_known_in_utf16(void **state)
{
    (void)state;
    expect_name_in_utf16("<!DOCTYPE html>", "an HTML page");
    expect_name_in_utf16("<!-- portal -->\r\n<form>Passw\xf6rter</form>", "an HTML page");
    expect_name_in_utf16("<Envelope>", NULL);
    expect_name("\xff\xfe", 2, NULL);
}

static void data_in_a_disk_format_has_no_other_name(void **state)
{
    (void)state;
    struct bytes b = zeros(40000);
    put(b, 0, "%PDF-", 5);
    expect_name((const char *)b.data, b.size, "a PDF document");
    put(b, 32769, "CD001", 5); /* an ISO image may begin with anything */
    expect_name((const char *)b.data, b.size, NULL);
    free(b.data);
}

static enum data_kind kind_of(const char *head, size_t size, uint64_t total)
{
    struct data_type is = inspect_no_disk((const uint8_t *)head, size, total);
    check_int(inspect_type_named(is.name).kind, is.kind);
    check_int(inspect_is_no_disk(is.kind), is.name != NULL);
    return is.kind;
}

static void only_a_structured_text_may_be_large(void **state)
{
    (void)state;
    enum { LARGE = 2 << 20 };
    check_int(kind_of("", 0, 0), DATA_EMPTY);
    check_int(kind_of("gone\n", 5, 5), DATA_TEXT);
    check_int(kind_of("gone\n", 5, LARGE), DATA_UNREMARKABLE);
    check_int(kind_of(" {\"a\"", 5, LARGE), DATA_TEXT);
    check_int(kind_of("<<<<<", 5, LARGE), DATA_UNREMARKABLE);
    check_int(kind_of("<?xml", 5, LARGE), DATA_TEXT);
    check_int(kind_of("\xff\xfeo\0k\0", 6, 6), DATA_TEXT);
    check_int(kind_of("\033[1m!\n", 6, 6), DATA_TEXT);
    check_int(kind_of("%PDF-", 5, 5), DATA_OTHER);
    check_int(kind_of("\0gone\n", 6, 6), DATA_UNREMARKABLE);
}

TEST_MAIN(cmocka_unit_test(only_a_structured_text_may_be_large),
          cmocka_unit_test(packed_data_and_archives_have_names),
          cmocka_unit_test(the_first_file_of_a_tar_archive_tells_an_ova),
          cmocka_unit_test(old_tar_archives_are_known_by_their_sum),
          cmocka_unit_test(web_pages_are_known_behind_blanks),
          cmocka_unit_test(web_pages_are_known_in_utf16),
          cmocka_unit_test(data_in_a_disk_format_has_no_other_name))
