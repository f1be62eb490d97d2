/* What a migration's plan says about a folder with Glance's files. */
#include "test.h"

#include <stdio.h>

#include "agents/copy/migrate/glance_rules.h"
#include "tessera/base/scoped.h"

static void put(const char *dir, const char *name, const char *text)
{
    FILE *file = fopen(test_path(dir, name), "w");
    check(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static json_t *plan(const char *dir)
{
    json_t *rules = NULL;
    struct err err = {0};
    check_ok(glance_rules_read(test_path(dir, "glance-api.conf"), &rules, &err));
    return rules;
}

static bool says(const json_t *rules, const char *list, const char *words)
{
    char_auto_t *text = json_text(json_arr(rules, list), NULL);
    return strstr(text, words) != NULL;
}

static void only_expressions_that_hosts_refuse_are_named(void **state)
{
    (void)state;
    const char *dir = test_dir();
    put(dir, "glance.conf", "[DEFAULT]\nproperty_protection_file = p.conf\nimage_tag_quota = 1\n");
    put(dir, "glance-api.conf", "[DEFAULT]\nimage_tag_quota = 2\n");
    json_auto_t *without = plan(dir);
    check(says(without, "unchecked", "p.conf cannot be read"));
    check_str(json_str(json_obj(without, "settings"), "image_tag_quota"), "2");

    put(dir, "p.conf", "[_secret$]\nread = admin\n[^x_]\n#[old]\n[^(?!a)]\n[(?L)b]\n[.*]\n");
    json_auto_t *rules = plan(dir);
    check(says(rules, "changes", "refuses [(?L)b]"));
    check_int(json_array_size(json_arr(rules, "changes")), 1);
}

static void rules_without_effect_are_named(void **state)
{
    (void)state;
    static const char *const policies[] = {
        "#\"add_task\": \"!\"\n\"get_metadef_tag\": \"role:admin\"\nget_image: "
        "rule:metadef_admin\n",
        "{\"get_metadef\": \"@\", \"get_metadef_tag\" : \"role:admin\"}",
        "get_metadef_tag: ! # as add_task: nobody\r\n",
        "{\n\t\"get_metadef_tag\":\"role:admin\"\n}\n"};
    const char *dir = test_dir();
    put(dir, "glance-api.conf", "[DEFAULT]\nworkers = 2\n");
    for (size_t i = 0; i < array_len(policies); i++) {
        put(dir, "policy.yaml", policies[i]);
        json_auto_t *rules = plan(dir);
        check(says(rules, "changes", "get_metadef_tag. Use get_metadef."));
        check_int(json_array_size(json_arr(rules, "changes")), 1);
    }
}

static void rights_that_differ_are_named(void **state)
{
    (void)state;
    const char *dir = test_dir();
    put(dir, "glance-api.conf", "[DEFAULT]\nworkers = 2\n");
    json_auto_t *without = plan(dir);
    check(says(without, "rights", "_member_") && says(without, "rights", "context_is_admin"));

    put(dir, "policy.yaml",
        "curates: role:curator\ndelete_image: rule:curates\nmodify_image: ''\n"
        "deactivate: rule:deactivate\nreactivate: (role:curator\nadd_member: [role:curator]\n");
    json_auto_t *rules = plan(dir);
    check(says(rules, "rights", "the rule delete_image lets"));
    check(says(rules, "rights", "Glance did not allow"));
    check_int(json_array_size(json_arr(rules, "rights")),
              json_array_size(json_arr(without, "rights")) + 1);
}

static void a_policy_that_is_no_yaml_counts_as_unchecked(void **state)
{
    (void)state;
    const char *dir = test_dir();
    put(dir, "glance-api.conf", "[DEFAULT]\nworkers = 2\n");
    put(dir, "policy.yaml", "get_image: role:a\nadd_task: @\n");
    json_auto_t *broken = plan(dir);
    check(says(broken, "unchecked", "policy.yaml, line 2"));
    put(dir, "policy.yaml", "");
    json_auto_t *empty = plan(dir);
    check(!says(empty, "unchecked", "policy.yaml"));
}

static void no_setting_does_the_opposite_or_conflicts(void **state)
{
    (void)state;
    const char *dir = test_dir();
    put(dir, "glance-api.conf",
        "[glance_store]\ndefault_backend = ceph\n[ceph]\nrbd_store_pool = images\n"
        "[import_filtering_opts]\nallowed_ports = []\nallowed_schemes = []\n");
    json_auto_t *rules = plan(dir);
    check_int(json_object_size(json_obj(rules, "settings")), 0);
    check(says(rules, "unmatched", "import_ports") && says(rules, "unmatched", "ceph_pool"));
    check_int(json_array_size(json_arr(rules, "unmatched")), 4);
}

static void disk_formats_become_two_settings(void **state)
{
    (void)state;
    const char *dir = test_dir();
    put(dir, "glance-api.conf",
        "[image_format]\ndisk_formats = qcow2,gpt,raw\n[DEFAULT]\ndisk_formats = vmdk\n");
    json_auto_t *rules = plan(dir);
    check_str(json_str(json_obj(rules, "settings"), "disk_formats"), "qcow2, raw");
    check_str(json_str(json_obj(rules, "settings"), "disk_format_gpt"), "yes");
    put(dir, "glance-api.conf", "[DEFAULT]\ndisk_formats = raw\n");
    json_auto_t *former = plan(dir);
    check_str(json_str(json_obj(former, "settings"), "disk_formats"), "raw");
    check_int(json_object_size(json_obj(former, "settings")), 1);
    put(dir, "glance-api.conf", "[image_format]\ndisk_formats = raw,root-tar\n");
    json_auto_t *unknown = plan(dir);
    check_str(json_str(json_obj(unknown, "settings"), "disk_formats"), "raw");
    check(says(unknown, "unmatched", "root-tar"));
}

static void other_files_are_refused(void **state)
{
    (void)state;
    const char *dir = test_dir();
    json_t *rules = NULL;
    struct err err = {0};
    put(dir, "glance-image-import.conf", "[import_filtering_opts]\nallowed_ports = 80\n");
    put(dir, "paste.ini", "[pipeline:glance-api]\npipeline = cors rootapp\n");
    check_int(glance_rules_read(test_path(dir, "paste.ini"), &rules, &err), TSR_EINVAL);
    check_int(glance_rules_read(dir, &rules, &err), TSR_EINVAL);
    check(strstr(err.msg, "glance-api.conf cannot be read") != NULL);
}

TEST_MAIN(cmocka_unit_test(only_expressions_that_hosts_refuse_are_named),
          cmocka_unit_test(rules_without_effect_are_named),
          cmocka_unit_test(rights_that_differ_are_named),
          cmocka_unit_test(a_policy_that_is_no_yaml_counts_as_unchecked),
          cmocka_unit_test(no_setting_does_the_opposite_or_conflicts),
          cmocka_unit_test(disk_formats_become_two_settings),
          cmocka_unit_test(other_files_are_refused))
