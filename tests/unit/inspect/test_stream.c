/* What the inspection says before and after the data: what it needs, finds and would refuse. */
#include "images.h"

static const char *const all_formats[] = {"raw", "qcow2", "vmdk", "vhd", "vhdx",  "vdi", "iso",
                                          "gpt", "ami",   "ari",  "aki", "ploop", ""};

static bool in_words(const char *words, const char *word)
{
    char all[128], one[32];
    (void)snprintf(all, sizeof(all), " %s ", words);
    (void)snprintf(one, sizeof(one), " %s ", word);
    return word[0] != '\0' && strstr(all, one) != NULL;
}

static void formats_with_a_signature_are_known_by_their_beginning(void **state)
{
    (void)state;
    for (size_t n = 0; n < array_len(all_formats); n++) {
        struct inspect *i = inspect_new(all_formats[n], "bare");
        struct inspect *other = inspect_new(all_formats[n], "ova");
        check(i != NULL && other != NULL);
        check_int(inspect_knows_rest(i), in_words("qcow2 vmdk vhd vhdx vdi iso", all_formats[n]));
        check(!inspect_knows_rest(other));
        inspect_free(i);
        inspect_free(other);
    }
}

static void raw_data_may_hold_what_grows_nowhere(void **state)
{
    (void)state;
    static const char *const names[] = {"raw", "qcow2", "qed",   "vmdk", "vhd", "vhdx",
                                        "vdi", "luks",  "ploop", "iso",  "gpt"};
    for (size_t n = 0; n < array_len(names); n++) {
        check_int(inspect_raw_refuses(names[n]), !in_words("raw luks iso gpt", names[n]));
    }
}

static int finish_empty(const char *format, bool strict, bool may_be_empty, const char **nova)
{
    struct err err = {0};
    int64_t size = 7;
    struct inspect *i = inspect_new(format, "bare");
    check(i != NULL);
    if (strict) {
        inspect_nova_strict(i);
    }
    if (may_be_empty) {
        inspect_may_be_empty(i);
    }
    int rv = inspect_finish(i, 0, &size, &err);
    check_int(size, -1);
    *nova = inspect_nova(i);
    inspect_free(i);
    return rv;
}

static void an_empty_disk_boots_nowhere(void **state)
{
    (void)state;
    for (size_t n = 0; n < array_len(all_formats); n++) {
        const char *nova;
        bool boots = !in_words("qcow2 vmdk vhd vhdx vdi iso", all_formats[n]);
        check_ok(finish_empty(all_formats[n], false, false, &nova));
        check((nova == NULL) == boots);
        check_code(finish_empty(all_formats[n], true, false, &nova), boots ? 0 : TSR_EMEDIA);
        check_ok(finish_empty(all_formats[n], true, true, &nova));
        check(nova == NULL);
    }
}

/* Without a declared format, what Nova says is about the format that was found. */
static void undeclared_data_is_judged_as_what_it_is(void **state)
{
    (void)state;
    const char *wrong, *nova;
    struct bytes b = qcow2(3, 0, 0x10);
    check_ok(run_nova("", b, false, &wrong, &nova));
    check_str(nova, "the qcow2 has extended L2 entries");
    check(wrong == NULL);
    check_ok(run_nova("raw", b, false, &wrong, &nova));
    check_str(nova, NULL);
    check_str(wrong, "qcow2");
    put_be(b, 4, 2, 4); /* version 2 has other data there */
    check_ok(run_nova("", b, true, &wrong, &nova));
    free(b.data);
    b = zeros(50000);
    put(b, 510, "\x55\xaa", 2);
    check_ok(run_nova("", b, false, &wrong, &nova));
    check_str(nova, "the partition table is empty");
    put(b, 0, "LUKS\xba\xbe", 6); /* two formats at once */
    check_code(run_nova("raw", b, false, &wrong, &nova), TSR_EMEDIA);
    put(b, 510, "\0\0", 2);
    check_ok(run_nova("raw", b, true, &wrong, &nova));
    check(wrong == NULL && strstr(nova, "LUKS") != NULL);
    free(b.data);
}

static void undeclared_data_in_two_formats_is_refused(void **state)
{
    (void)state;
    static const char several[] =
        "Image failed safety checks: the data is in several formats at once";
    struct bytes b = qcow2(3, 0, 0);
    put(b, 32769, "CD001", 5);
    expect("", b, TSR_EMEDIA, 0, several);
    expect("raw", b, TSR_EMEDIA, 0,
           "Image disk_format raw does not match stream data of several formats");
    put(b, 32769, "\0", 1);
    expect("", b, 0, 1 << 20, NULL);
    put_le(b, 64, 0xbeda107f, 4); /* and vdi */
    expect("", b, TSR_EMEDIA, 0, several);
    free(b.data);
    b = zeros(50000);
    expect("", b, 0, 50000, NULL);
    put(b, 32769, "CD001", 5);
    expect("", b, 0, 50000, NULL);
    put(b, 510, "\x55\xaa", 2);
    partition(b, 0, 0x80, 0x83, 63);
    expect("", b, 0, 50000, NULL); /* a disc that also boots from a stick */
    free(b.data);
}

static void a_qcow2_has_a_size_that_a_file_can_have(void **state)
{
    (void)state;
    struct bytes b = qcow2(2, 0, UINT64_MAX); /* version 2 has no features */
    expect("qcow2", b, 0, 1 << 20, NULL);
    put_be(b, 24, INT64_MAX, 8);
    expect("qcow2", b, 0, INT64_MAX, NULL);
    put_be(b, 24, (uint64_t)INT64_MAX + 1, 8);
    expect("qcow2", b, TSR_EMEDIA, 0, unsafe);
    free(b.data);
}

static void plain_formats_accept_only_plain_data(void **state)
{
    (void)state;
    static const char *const plain[] = {"ami", "ari", "aki", "ploop"};
    struct bytes b = zeros(50000);
    for (size_t n = 0; n < array_len(plain); n++) {
        memset(b.data, 0, 100);
        expect(plain[n], b, 0, -1, NULL);
        put(b, 0, "LUKS\xba\xbe", 6);
        expect(plain[n], b, TSR_EMEDIA, 0, NULL);
        put(b, 0, "WithoutFreeSpace", 16);
        expect(plain[n], b, strcmp(plain[n], "ploop") == 0 ? 0 : TSR_EMEDIA, -1, NULL);
    }
    free(b.data);
}

/* --- readers that jump ---------------------------------------------------------------------- */

/* Reads what is wanted of @b; @steps gets the first offset of each stretch, up to @max of them. */
static size_t stretches(const char *format, struct bytes b, uint64_t *steps, size_t max)
{
    struct err err = {0};
    struct inspect *i = inspect_new(format, "bare");
    size_t count = 0;
    uint64_t at = 0, seen = UINT64_MAX;
    check(i != NULL);
    while ((at = inspect_wants(i, b.size)) < b.size) {
        if (at != seen) {
            check(count < max);
            steps[count++] = at;
        }
        inspect_skip(i, at);
        check_ok(inspect_write(i, b.data + at, 1, &err));
        seen = at + 1;
    }
    inspect_free(i);
    return count;
}

static void only_the_parts_that_matter_are_read(void **state)
{
    (void)state;
    uint64_t steps[8] = {0};
    struct bytes b = vhdx(400000, 100000);
    check_int(stretches("vhdx", b, steps, 8), 6);
    check_int(steps[0], 0);
    check_int(steps[1], 65536); /* the two headers */
    check_int(steps[2], 131072);
    check_int(steps[3], 196608);
    check_int(steps[4], 400000);
    check_int(steps[5], 500000);
    check_int(stretches("", b, steps, 8), 7); /* it could be a fixed VHD as well */
    check_int(steps[6], b.size - 1536);
    memset(b.data, 0, 8);
    check_int(stretches("raw", b, steps, 8), 1);
    check_int(stretches("vhd", b, steps, 8), 2);
    check_int(steps[1], b.size - 1536);
    b.size = 37000; /* the end has begun already */
    check_int(stretches("vhd", b, steps, 8), 1);
    free(b.data);
    struct inspect *i = inspect_new("qcow2", "ova");
    check(i != NULL);
    check_int(inspect_wants(i, 1000), 1000);
    inspect_free(i);
}

TEST_MAIN(cmocka_unit_test(formats_with_a_signature_are_known_by_their_beginning),
          cmocka_unit_test(raw_data_may_hold_what_grows_nowhere),
          cmocka_unit_test(an_empty_disk_boots_nowhere),
          cmocka_unit_test(undeclared_data_is_judged_as_what_it_is),
          cmocka_unit_test(undeclared_data_in_two_formats_is_refused),
          cmocka_unit_test(a_qcow2_has_a_size_that_a_file_can_have),
          cmocka_unit_test(plain_formats_accept_only_plain_data),
          cmocka_unit_test(only_the_parts_that_matter_are_read))
