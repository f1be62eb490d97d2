/* Glance's options become Tessera's settings, however the file is laid out. */
#include "test.h"

#include <stdlib.h>

#include "agents/copy/migrate/glance_conf.h"
#include "tessera/base/buf.h"
#include "tessera/base/scoped.h"

static unsigned seed;

static json_t *match(const char *file)
{
    char_auto_t *text = strdup(file);
    json_auto_t *options = json_object();
    return glance_conf_parse(text, strlen(text), options, NULL) == 0 ? glance_conf_match(options)
                                                                     : NULL;
}

static const char *either(const char *a, const char *b)
{
    return rand_r(&seed) % 2 == 0 ? a : b;
}

static void comments_and_references_are_no_values(void **state)
{
    (void)state;
    json_auto_t *found = match("[CORS]\nallowed_origin = https://a.example # the dashboard\n"
                               "[Oslo_Policy]\npolicy_file = $state_path/policy.yaml\n");
    check_str(json_str_or(json_obj(found, "settings"), "cors_origins", ""), "https://a.example");
    check(json_str(json_obj(found, "settings"), "policy_file") == NULL);
    check_int(json_array_size(json_arr(found, "unmatched")), 1);
}

static void the_layout_does_not_matter(void **state)
{
    (void)state;
    static const char *const rows[][5] = {
        {"DEFAULT", "use_keystone_limits", "True", "keystone_limits", "yes"},
        {"cors", "allowed_origin", "https://a.example,https://b.example", "cors_origins",
         "https://a.example, https://b.example"},
        {"DEFAULT", "image_tag_quota", "-1", "image_tag_quota", "10000"},
        {"DEFAULT", "enabled_import_methods", "['web-download', 'copy-image']", "import_methods",
         "web-download, copy-image"},
    };
    for (unsigned round = 0; round < 100; round++) {
        buf_auto_t text = {0};
        const char *end = either("\n", "\r\n");
        buf_append_str(&text, either("", "\xef\xbb\xbf"));
        for (size_t i = 0; i < 4; i++) {
            const char *quote = either("", "\"");
            buf_printf(&text, "[%s]%s%s%s", rows[i][0], end, either("#image_tag_quota = 1", ""),
                       end);
            buf_printf(&text, "%s%s%s%s%s%s", rows[i][1], either(" = ", either("=", ":\t")), quote,
                       rows[i][2], quote, end);
        }
        json_auto_t *found = match(text.data);
        for (size_t i = 0; i < 4; i++) {
            check_str(json_str(json_obj(found, "settings"), rows[i][3]), rows[i][4]);
        }
        check_int(json_array_size(json_arr(found, "unmatched")), 0);
    }
}

static void what_has_no_match_is_named_without_its_value(void **state)
{
    (void)state;
    json_auto_t *found = match("[DEFAULT]\nimage_size_cap = much\n[database]\nconnection = "
                               "secret\n[vault]\ntoken = secret\n  more\n");
    char_auto_t *text = json_text(json_arr(found, "unmatched"), NULL);
    check_str(text, "[\"[DEFAULT] image_size_cap: image_size_cap does not take this "
                    "value\",\"[vault] token\"]");
}

static void another_kind_of_file_is_refused(void **state)
{
    (void)state;
    check(match("\"get_image\": \"role:reader\"\n") == NULL);
    check(match("[DEFAULT]\nwords\n") == NULL);
}

TEST_MAIN(cmocka_unit_test(the_layout_does_not_matter),
          cmocka_unit_test(comments_and_references_are_no_values),
          cmocka_unit_test(what_has_no_match_is_named_without_its_value),
          cmocka_unit_test(another_kind_of_file_is_refused))
