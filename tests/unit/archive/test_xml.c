/* What the reader of XML reports, in any encoding and in pieces of any size, and what it refuses.
 */
#include "test.h"

#include <stdlib.h>

#include "archive/ovf.h"
#include "archive/xml.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"

static void on_open(void *arg, const char *element, struct xml *x)
{
    check_ok(buf_printf(arg, "%s[%s]", element, xml_attribute(x, "v")));
}

static void on_close(void *arg, const char *element, const char *text)
{
    check_ok(buf_printf(arg, "%s/%s ", text, element));
}

/* Returns the trouble, or NULL. */
static const char *read_xml(const char *data, size_t size, size_t piece, struct buf *events)
{
    static struct xml x;
    xml_begin(&x, (struct xml_events){on_open, on_close, events});
    for (size_t at = 0; at < size; at += piece) {
        xml_write(&x, data + at, size - at < piece ? size - at : piece);
    }
    return xml_end(&x);
}

static void append_as(struct buf *out, const char *encoding, char *text)
{
    size_t left = strlen(text), room = 4 * left + 8;
    char_auto_t *bytes = malloc(room);
    char *to = bytes;
    iconv_t converter = iconv_open(encoding, "UTF-8");
    check((intptr_t)converter != -1);
    check_int(iconv(converter, &text, &left, &to, &room), 0);
    check_int(iconv_close(converter), 0);
    check_ok(buf_append(out, bytes, (size_t)(to - bytes)));
}

static void a_document_says_the_same_however_it_was_saved(void **state)
{
    (void)state;
    static const struct {
        const char *declared, *saved, *start, *word;
    } forms[] = {
        {"UTF-8", "UTF-8", "", "größe🐧"},
        {"utf8", "UTF-8", "\r\n ", "größe"},
        {"utf-16", "UTF-8", "", "größe"},
        {"windows-1252", "UTF-8", "\xef\xbb\xbf", "größe"},
        {"UTF-16", "UTF-16LE", "\xff\xfe", "größe🐧"},
        {"UTF-8", "UTF-16BE", "\xfe\xff", "größe🐧"},
        {"windows-1252", "UTF-16LE", "", "größe"},
        {"UTF-16", "UTF-16BE", "", "größe🐧一"},
        {"UTF-16", "UTF-16LE", "\xff\xfe\xff\xfe", "一größe"},
        {"ISO-8859-1", "ISO-8859-1", "", "größe"},
        {"windows-1252", "CP1252", "", "größe€"},
        {"KOI8-R", "KOI8-R", "", "диск"},
        {"Shift_JIS", "SHIFT_JIS", "", "ディスク表"},
        {"ISO-2022-JP", "ISO-2022-JP", "", "ディスク"},
        {"GB18030", "GB18030", "", "磁盘🐧"},
        {"of-nobody", "UTF-8", "", "ascii"},
    };
    for (unsigned round = 0; round < 20 * array_len(forms); round++) {
        unsigned seed = round;
        size_t form = round % array_len(forms);
        const char *word = forms[form].word;
        buf_auto_t text = {0}, want = {0}, file = {0}, got = {0};
        check_ok(buf_printf(&text, "%s<?xml version='1.0' encoding='%s'?><r>",
                            rand_r(&seed) % 2 == 0 ? "\r\n " : "", forms[form].declared));
        check_ok(buf_append_str(&want, "r[]"));
        for (int n = rand_r(&seed) % 100; n > 0; n--) {
            check_ok(buf_printf(
                &text,
                "<!--%*s<a>--><p:e xmlns:v='no' p:v='%s&amp;%d'> <![CDATA[<]]>%s&#33;\n</p:e>",
                rand_r(&seed) % 9, "", word, n, word));
            check_ok(buf_printf(&want, "e[%s&%d]<%s!/e ", word, n, word));
        }
        check_ok(buf_append_str(&text, "</r>"));
        check_ok(buf_append_str(&want, "/r "));
        check_ok(buf_append_str(&file, forms[form].start));
        append_as(&file, forms[form].saved, text.data);
        check_ok(buf_append(&file, "\0\0\0", round % 4)); /* as when it is padded to a block */
        check_str(read_xml(file.data, file.size, 1 + (size_t)rand_r(&seed) % 2000, &got), NULL);
        check_str(got.data, want.data);
    }
}

static void a_refusal_says_what_is_wrong(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"\n<a>\n<b></a></b>", "line 3: mismatched tag"},
        {"<a>\n<b/>", "line 2: it ends too early"},
        {"<a/>\n<b/>", "line 2: junk after"},
        {"<a v='1' v='2'/>", "line 1: duplicate attribute"},
        {"<a v='&b;'/>", "line 1: undefined entity"},
        {"<a>\nR & D</a>", "line 2: a character is not allowed there"},
        {"<a>\ngr\xfcn</a>", "not in the encoding UTF-8"},
        {"<?xml version='1.0' encoding='cp1252'?>\n<a>\x81</a>", "line 2: a character"},
        {"<?xml version='1.0' encoding='sjis'?><a/>\x83", "not in the encoding sjis"},
        {"<?xml version='1.0' encoding='mine'?><a>gr\xfcn</a>", "mine, which this system lacks"},
        {"<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>", "can define entities"},
        {"<!DOCTYPE a [<!ENTITY % b SYSTEM 'b.dtd'>%b;]><a/>", "can define entities"},
        {"<!DOCTYPE a SYSTEM 'a.dtd'><a v='&b;'/>", "refers to another file"},
    };
    for (size_t n = 0; n < array_len(rows); n++) {
        buf_auto_t events = {0};
        const char *trouble = read_xml(rows[n][0], strlen(rows[n][0]), 7, &events);
        if (trouble == NULL || strstr(trouble, rows[n][1]) == NULL) {
            fail_msg("%s: %s", rows[n][0], trouble != NULL ? trouble : "accepted");
        }
    }
}

static void memory_is_bounded_and_still_holds_a_long_value(void **state)
{
    (void)state;
    buf_auto_t deep = {0}, wide = {0}, events = {0};
    for (int n = 0; n < 1 << 20; n++) {
        check_ok(buf_append_str(&deep, "<a>"));
    }
    check_str(read_xml(deep.data, deep.size, 1 << 16, &events), "needs too much memory");
    check_ok(buf_printf(&wide, "<a value='%0*d'/>", 4 << 20, 0));
    check_str(read_xml(wide.data, wide.size, 1 << 16, &events), NULL);
}

static void a_file_is_found_by_its_name_in_either_encoding(void **state)
{
    (void)state;
    static char utf8[] = "ディスク.vmdk";
    static struct ovf o;
    buf_auto_t name = {0}, text = {0};
    append_as(&name, "SHIFT_JIS", utf8);
    check_ok(buf_printf(&text,
                        "<?xml version='1.0' encoding='Shift_JIS'?>"
                        "<References><File href='%.*s'/></References>",
                        (int)name.size, (const char *)name.data));
    ovf_begin(&o, "vm.ovf");
    ovf_write(&o, text.data, text.size);
    ovf_end(&o);
    struct name as_written = name_of("", name.data, name.size);
    struct name converted = name_of("", utf8, strlen(utf8));
    check_str(o.trouble, NULL);
    check_str(o.files[0].href.shown, utf8);
    check_int(ovf_likeness(&o.files[0], &as_written), LIKE_PATH);
    check_int(ovf_likeness(&o.files[0], &converted), LIKE_PATH);
}

TEST_MAIN(cmocka_unit_test(a_document_says_the_same_however_it_was_saved),
          cmocka_unit_test(a_refusal_says_what_is_wrong),
          cmocka_unit_test(memory_is_bounded_and_still_holds_a_long_value),
          cmocka_unit_test(a_file_is_found_by_its_name_in_either_encoding))
