/* The checksums that vendors publish, in the forms that their tools write. */
#include "test.h"

#include "tessera/base/buf.h"
#include "tessera/base/checksums.h"

#define A "0123456789abcdef0123456789abcdef"
#define UPPER "0123456789ABCDEF0123456789ABCDEF"
#define B "ffffffffffffffffffffffffffffffff"
#define OTHER B B "  my disk.img.xz\n"
#define URL "https://example.org/x86/my%20disk.img?sig=a/b"

#define LIST(text, size) (&(struct checksums_list){text, size, "SUMS", "x"})

static void the_line_of_the_file_is_found(void **state)
{
    (void)state;
    static const char *const lists[] = {
        OTHER A A "  my disk.img\n",
        A A " *my disk.img\r\n" OTHER,
        "\xef\xbb\xbf" UPPER UPPER "\t./my disk.img \r" OTHER,
        "# my disk.img: 5 bytes\nSHA256 (my disk.img) = " A A "\nSHA256 (other) = " B B,
        OTHER "SHA2-256(my disk.img)= " A A "\nMD5 (my disk.img) = " B "\n",
        "SHA3-256 (my disk.img) = " B B "\n" OTHER A A "  build/out/my disk.img",
        B B "  arm/my disk.img\n" A A "  x86/my disk.img\n",
        "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n" OTHER A A "  my disk.img\n"
        "-----BEGIN PGP SIGNATURE-----\n\niQIzBAEBCAAdFiEE\n=abcd\n-----END PGP SIGNATURE-----\n",
        "- " A A "  my disk.img\n" OTHER,
        "# BLAKE2B HASH\n" B B B B "  my disk.img\n# SHA256 HASH\n" A A "  my disk.img\n",
        "### SHA256SUMS:\n" A A "  my disk.img\n\n### B3SUMS:\n" B B "  my disk.img\n",
        "# SHA3_512\n" B B B B "  my disk.img\nSHA256 (my disk.img) = " A A,
        "BLAKE2b (my disk.img) = " B B B B "\n" OTHER A A "  my disk.img",
        "# b2.img: 5 bytes\n# blake3-tools\n" OTHER A A "  my disk.img",
        A A "\n",
        A A "  the name that it had on the build host\n",
    };
    for (size_t n = 0; n < 2 * array_len(lists); n++) {
        struct checksums_found found;
        struct err err = {0};
        const char *list = lists[n / 2];
        char wide[1000] = "\xff\xfe"; /* UTF-16 */
        for (size_t k = 0; list[k] != 0; k++) {
            wide[2 + 2 * k] = list[k];
        }
        if (n % 2 == 1 && list[0] != '\xef') {
            check_ok(checksums_find_url(LIST(wide, 2 + 2 * strlen(list)), URL, &found, &err));
        } else {
            check_ok(checksums_find_url(LIST(list, strlen(list)), URL, &found, &err));
        }
        check_str(found.sum.algo, "sha256");
        check_str(found.sum.hex, A A);
        check_str(found.other_file, strstr(list, "build host") != NULL
                                        ? "the name that it had on the build host"
                                        : "");
    }
}

static void nothing_is_guessed(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"", "not a list"},
        {"<html>Not Found (404) = sorry</html>", "not a list"},
        {A "0  my disk.img", "not a list"},
        {"# BLAKE2B HASH\n" A A A A "  my disk.img", "not a list of MD5, SHA-1"},
        {OTHER A A "  not my disk.img", "no checksum"},
        {A A "  my disk.img\n" B B "  my disk.img", "different checksums"},
        {A A "  arm/my disk.img\n" B B "  ppc/my disk.img", "different checksums"},
    };
    for (size_t n = 0; n < array_len(rows); n++) {
        struct checksums_found found;
        struct err err = {0};
        check_code(checksums_find_url(LIST(rows[n][0], strlen(rows[n][0])), URL, &found, &err),
                   TSR_EINVAL);
        check(strstr(err.msg, rows[n][1]) != NULL);
    }
}

static void the_name_of_a_list_may_say_its_algorithm(void **state)
{
    (void)state;
    static const char *const rows[][2] = {{"B2SUMS", "blake2b"},
                                          {"https://h/b3/b2sums.txt?a=b/c.md5", "blake2b"},
                                          {"v1.2/disk.img.b3", "other"},
                                          {"release-SHA384SUMS.asc", "sha384"},
                                          {"SHA3-256SUMS", "other"},
                                          {"disk.img.sha512", "sha512"},
                                          {"b2/CHECKSUM", NULL},
                                          {"release-b2.txt", NULL},
                                          {"b2.img", NULL},
                                          {"", NULL}};
    for (size_t n = 0; n < array_len(rows); n++) {
        struct checksums_found found;
        struct checksums_list list = {A A A A "  disk.img", 138, rows[n][0], "x"};
        bool usable = rows[n][1] == NULL || strcmp(rows[n][1], "sha512") == 0;
        check_str(checksums_algorithm_of_list(rows[n][0]), rows[n][1]);
        check_code(checksums_find(&list, "disk.img", &found, &(struct err){0}),
                   usable ? 0 : TSR_EINVAL);
    }
}

/* Sections of several algorithms in any order and either style, each with the same three files. */
static void the_strongest_known_section_counts(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        int digits;
        bool known;
    } algos[] = {{"MD5", 32, true},     {"SHA1", 40, true},       {"SHA256", 64, true},
                 {"SHA512", 128, true}, {"BLAKE2B", 128, false},  {"BLAKE3", 64, false},
                 {"RMD160", 40, false}, {"WHIRLPOOL", 128, false}};
    static const char *const files[] = {"disk.img.sig", "disk.img", "other disk.img"};
    uint64_t seed = 1;
    for (int round = 0; round < 2000; round++) {
        struct buf list = {0};
        char want[129] = "", hex[129];
        for (int section = 0; section < 4; section++) {
            seed = seed * 6364136223846793005u + 1442695040888963407u;
            size_t a = (seed >> 33) % array_len(algos);
            bool bsd = seed >> 63;
            check_ok(bsd ? 0 : buf_printf(&list, "# %s HASH\n", algos[a].name));
            for (size_t f = 0; f < array_len(files); f++) {
                (void)snprintf(hex, sizeof(hex), "%0*zx", algos[a].digits, 16 * a + f);
                check_ok(bsd ? buf_printf(&list, "%s (%s) = %s\n", algos[a].name, files[f], hex)
                             : buf_printf(&list, "%s  %s\r\n", hex, files[f]));
                if (f == 1 && algos[a].known && strlen(hex) > strlen(want)) {
                    memcpy(want, hex, sizeof(want));
                }
            }
        }
        struct checksums_found found = {0};
        int rv = checksums_find(LIST(list.data, list.size), "disk.img", &found, &(struct err){0});
        check_int(rv, want[0] != 0 ? 0 : TSR_EINVAL);
        check_str(found.sum.hex, want);
        buf_free(&list);
    }
}

static void a_value_names_its_algorithm_or_shows_it_by_its_length(void **state)
{
    (void)state;
    struct checksum sum;
    check(checksum_parse(" SHA-256: " UPPER UPPER "\n", &sum));
    check_str(sum.hex, A A);
    check(checksum_parse(A A A A, &sum));
    check_str(sum.algo, "sha512");
    check(!checksum_parse("sha256:" A, &sum));
    check(!checksum_parse("", &sum));
    check(!checksum_parse(A A A A A A A A A, &sum));
}

TEST_MAIN(cmocka_unit_test(the_line_of_the_file_is_found), cmocka_unit_test(nothing_is_guessed),
          cmocka_unit_test(the_name_of_a_list_may_say_its_algorithm),
          cmocka_unit_test(the_strongest_known_section_counts),
          cmocka_unit_test(a_value_names_its_algorithm_or_shows_it_by_its_length))
